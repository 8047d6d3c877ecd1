"""How the curves of a chart look. Each has its own marker, so that they differ in grey too."""

from collections.abc import Hashable, Mapping
from typing import Any, Final

from attrs import frozen

# Paul Tol's bright scheme, which readers with colour blindness can tell apart.
COLOURS: Final = ("#4477aa", "#ee6677", "#228833", "#aa3377", "#ccbb44", "#66ccee", "#777777")
DASHES: Final = ("-", "--", ":", "-.")
SHAPES: Final = "os^DvPX*<>"
MARKERS_A_CURVE: Final = 5


@frozen(kw_only=True)
class Look:
    """number: of the curve in its figure, which selects the marker."""

    number: int
    colour: str
    dashes: str

    def line(self) -> dict[str, Any]:
        """The keywords for `plot` of matplotlib, without markers."""
        return {"color": self.colour, "linestyle": self.dashes}

    def marked(self, points: int) -> dict[str, Any]:
        """The same with markers. Curves that overlap have them at different points."""
        step = 1 if points < MARKERS_A_CURVE else max(2, points // MARKERS_A_CURVE)
        return self.line() | _marker(self.number) | {"markevery": (self.number % step, step)}


def choose_looks(families: Mapping[str, tuple[Hashable, Hashable]]) -> dict[str, Look]:
    """A look for each curve, by its name.

    families: the family of each curve, such as its algorithm, and its variant, such as its
        topology. The curves of a family share a colour, and those of a variant share their dashes.
    """
    colours = [*dict.fromkeys(family for family, _ in families.values())]
    dashes = [*dict.fromkeys(variant for _, variant in families.values() if variant)]
    looks = {}
    for number, (name, (family, variant)) in enumerate(families.items()):
        dash = dashes.index(variant) if variant else 0
        looks[name] = Look(
            number=number,
            colour=COLOURS[colours.index(family) % len(COLOURS)],
            dashes=DASHES[(dash if dashes else number) % len(DASHES)],
        )
    return looks


def _marker(number: int) -> dict[str, Any]:
    """Filled shapes come first, then hollow ones, and then numbers."""
    lap, place = divmod(number, len(SHAPES))
    if lap == 0:
        return {"marker": SHAPES[place], "markersize": 6}
    if lap == 1:
        return {"marker": SHAPES[place], "markersize": 6, "markerfacecolor": "white"}
    return {"marker": f"${number + 1}$", "markersize": 11, "markeredgewidth": 0}
