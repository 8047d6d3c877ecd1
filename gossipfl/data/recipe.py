"""Rules that convert the columns of a file to model inputs.

All nodes of a cluster use the same rules, which are part of the signed manifest.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final, Literal, Self

import attrs

from gossipfl.data.cells.opaque_texts import spelled_out
from gossipfl.errors import ConfigError

Kind = Literal["number", "flag", "category", "clock"]
KINDS: Final = ("number", "flag", "category", "clock")
# The texts of a column in a cluster's definition, of which release 0.12 refuses more, and in a
# model that stays on its device.
CATEGORIES_MAX: Final = 32
LOCAL_CATEGORIES_MAX: Final = 256
# Periods of times in seconds.
PERIODS: Final = {"day": 86_400.0, "week": 604_800.0, "year": 31_556_952.0}
STEP_MIN_S = 1e-3
STEP_MAX_S = 7 * 86_400.0
# A label or a text in fewer rows is probably a typing error, and too rare to learn.
CLASS_ROWS_MIN: Final = 5


def _finite(_: object, attribute: "attrs.Attribute[float]", value: float) -> None:
    if not isinstance(value, (int, float)) or not math.isfinite(value):
        raise ConfigError(f"{attribute.name} of a column is a finite number, not {value!r}")


# Inputs of a multi-step forecast, besides two for each known covariate. Manifests imply them.
CALENDAR: Final = ("sin day", "cos day", "sin half day", "cos half day", "weekend", "days ahead")
FORECAST_INPUTS: Final = (
    *("usual", "yesterday", "same weekday", "newest", "last day", "last week"),
    *CALENDAR,
)


@attrs.frozen(kw_only=True)
class ColumnRule:
    """Converts one column to inputs.

    kind: "number" is one input. "flag" is one input, 0 or 1. "category" is one input for each of
        `values`. "clock" is sine and cosine of the local time within the period in `unit`.
    fill: the input for a missing reading. For a category, each input for an unknown text, and for
        a missing one without a mark. Categories of releases up to 0.5 have 0, and keep it.
    offset: is subtracted from numbers before they are rounded to float32, which would lose the
        differences between readings of a large counter.
    marked: whether an additional input is 1 for a missing reading.
    values: texts of a category, in the order of their inputs. Each is plain, or an opaque name.
    unit: numbers in other units are converted to this one. "" disables conversion.
    is_fill_given: whether the owner has chosen `fill`, so that no estimate replaces it.
    Raises ConfigError.
    """

    kind: Kind = "number"
    fill: float = attrs.field(default=0.0, validator=_finite)
    offset: float = attrs.field(default=0.0, validator=_finite)
    marked: bool = False
    values: tuple[str, ...] = attrs.field(default=(), converter=tuple[str, ...])
    unit: str = ""
    is_fill_given: bool = False

    @classmethod
    def of_texts(cls, values: Sequence[str], *, marked: bool = False) -> Self:
        """A category in which an unknown text gets an equal share of each value."""
        share = 1 / len(values) if values else 0.0
        return cls(kind="category", values=tuple(values), fill=share, marked=marked)

    def __attrs_post_init__(self) -> None:
        if self.kind not in KINDS:
            raise ConfigError(f"a column is {', '.join(KINDS)}, not {self.kind!r}")
        if (self.kind == "category") != bool(self.values):
            raise ConfigError("categories have values, and only they do")
        if len(set(self.values)) != len(self.values) or len(self.values) > LOCAL_CATEGORIES_MAX:
            raise ConfigError(f"a category has up to {LOCAL_CATEGORIES_MAX} distinct values")
        if self.kind == "clock" and self.unit not in PERIODS:
            raise ConfigError(f"the period of a clock is {', '.join(PERIODS)}, not {self.unit!r}")

    @property
    def width(self) -> int:
        """Number of inputs."""
        widths = {"category": len(self.values), "clock": 2}
        return widths.get(self.kind, 1) + self.marked

    @property
    def is_plain(self) -> bool:
        """Whether the input equals the reading, unless that is missing."""
        return self.kind in ("number", "flag") and not self.marked and not self.offset

    @property
    def is_local(self) -> bool:
        """Whether it has too many texts for the definition of a cluster."""
        return len(self.values) > CATEGORIES_MAX

    def with_plain_texts(self, texts: Iterable[str]) -> Self:
        """This rule with each of these texts in place of its opaque name."""
        return attrs.evolve(self, values=spelled_out(self.values, texts))

    def filled_with(self, reading: float | None) -> Self:
        """This rule with the owner's replacement for missing readings, if there is one."""
        if reading is None:
            return self
        return attrs.evolve(self, fill=reading - self.offset, is_fill_given=True)

    def names(self, column: str) -> tuple[str, ...]:
        """Names of the inputs from this column."""
        own: tuple[str, ...] = (column,)
        if self.kind == "category":
            own = tuple(f"{column}={value}" for value in self.values)
        elif self.kind == "clock":
            own = (f"{column} (sine)", f"{column} (cosine)")
        return (*own, f"{column} missing") if self.marked else own


@attrs.frozen(kw_only=True)
class Grid:
    """Rows at regular intervals, made from a log of changes.

    step_s: seconds between two rows.
    hold_s: seconds after which the last known value of a column counts as missing.
    Raises ConfigError.
    """

    step_s: float
    hold_s: float

    def __attrs_post_init__(self) -> None:
        for value in (self.step_s, self.hold_s):
            if not isinstance(value, (int, float)) or not math.isfinite(value):
                raise ConfigError(f"a grid is made of seconds, not {value!r}")
        if not STEP_MIN_S <= self.step_s <= STEP_MAX_S or self.hold_s < self.step_s:
            raise ConfigError(
                "a grid has a step of up to a week, and holds values for a step or more"
            )
