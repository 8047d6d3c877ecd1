"""What a user says about a file, where the file itself leaves it open."""

from collections.abc import Mapping
from typing import Final, Literal

import attrs

from gossipfl.data.kinds import ColumnKind
from gossipfl.data.schema import Anomalies
from gossipfl.data.signals.choice import Wanted
from gossipfl.data.windows import Windowing


@attrs.frozen(kw_only=True)
class Choices:
    """Choices of the user. Everything else is derived from the file.

    columns: inputs that would be left out otherwise.
    without: columns to leave out.
    predict: "value" or "class", the kind of the target. None derives it from the target's cells.
    clock: "day", "week", "year": inputs from the time.
    every_s: seconds between the rows that are made from a log of changes.
    fills: number that replaces missing readings of a column.
    units: unit that a column is converted to.
    increases: columns with totals, of which the increase since the previous row is used.
    anomalies: see `Schema`. All columns with measurements are then targets. "auto" derives from the
        file whether levels or changes are scored.
    rare: see `Schema`.
    ahead_h: hours to forecast at once, or 0.
    known: columns that are known in advance, for such forecasts. All others are left out.
    kinds: what columns measure.
    empty_class: the class of rows whose label is empty. "": none. None: the file decides.
    front_end: of long windows. With "none", a fast signal gets no window either.
    has_window: whether the user has chosen the window, even if that has one row.
    is_stride_free: whether a log gets the default stride, because the user has chosen none.
    windowing: the user's, before a task has adapted it to the rows of a log.
    plugin: name of an installed task, or "".
    more_classes: those of other devices, which the file lacks.
    keeps_local: whether the `LOCAL` columns of survey.py are inputs. Not for a cluster's model.
    stays_local: whether the schema stays on its device, so that it may hold readings.
    """

    columns: tuple[str, ...] = ()
    without: tuple[str, ...] = ()
    predict: Literal["value", "class"] | None = None
    clock: tuple[str, ...] = ()
    every_s: float | None = None
    fills: Mapping[str, float] = attrs.field(factory=dict)
    units: Mapping[str, str] = attrs.field(factory=dict)
    increases: tuple[str, ...] = ()
    anomalies: Anomalies | Literal["auto"] = ""
    ahead_h: int = 0
    known: tuple[str, ...] = ()
    kinds: Mapping[str, ColumnKind] = attrs.field(factory=dict)
    empty_class: str | None = None
    rare: str = ""
    front_end: Wanted = "none"
    has_window: bool = False
    is_stride_free: bool = False
    windowing: Windowing = attrs.field(factory=Windowing)
    plugin: str = ""
    more_classes: tuple[str, ...] = ()
    keeps_local: bool = False
    stays_local: bool = False

    @property
    def all_kinds(self) -> dict[str, ColumnKind]:
        """The kinds, with those that `increases` names."""
        return {**self.kinds, **dict.fromkeys(self.increases, "total")}

    @property
    def totals(self) -> tuple[str, ...]:
        """The columns that either option calls totals."""
        return tuple(name for name, kind in self.all_kinds.items() if kind == "total")


NO_CHOICES: Final = Choices()
