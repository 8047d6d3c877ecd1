"""The columns of a recording. They outlast restarts, and keep their first unit."""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from typing import Final

import attrs
import msgpack
from attrs import evolve, frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.data.cells.units import scale_between
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.records.values import scale_by_name
from gossipfl.sources.live.day import Line
from gossipfl.sources.live.rows import Row, cell_text, heading
from gossipfl.sources.live.table import SENSORS_MAX, Table
from gossipfl.sources.live.tracks import Track

# Name of their note in the recording.
COLUMNS: Final = "columns"
# Days after which new files no longer have the column of a sensor that is gone.
GONE_DAYS: Final = 30


@frozen(kw_only=True)
class RecordedColumn:
    """unit: or "".  first_seen_s: Unix time of the first row in which its sensor was known.

    day: days since 1970 of the last such row. 0 if the addresses have changed since.
    """

    name: str
    unit: str = ""
    kind: ColumnKind | None = None
    has_readings: bool = False
    first_seen_s: float = 0.0
    day: int = 0

    @property
    def heading(self) -> str:
        return heading(self.name, self.unit)


class Columns:
    """present: those of sensors that are not gone. It is replaced, so that threads can read it.

    warnings: sentences that the reader removes.
    """

    def __init__(self, stored: bytes, settings: str | None = None) -> None:
        """stored: what `encode` returned. Damaged bytes count as none.

        settings: those that select and name the sensors. None: as before.
        """
        self._known: dict[str, RecordedColumn] = {}
        self._settings = settings
        self.warnings: list[str] = []
        with suppress(ValueError, TypeError):
            before, known = msgpack.unpackb(stored)
            for fields in known:
                column = RecordedColumn(**fields)
                is_same = settings is None or before == settings
                self._known[column.name] = column if is_same else evolve(column, day=0)
        self._renew()

    @property
    def known(self) -> Mapping[str, RecordedColumn]:
        """By their names, also those that are gone."""
        return self._known

    def encode(self) -> bytes:
        known = [attrs.asdict(each) for each in self._known.values()]
        encoded: bytes = msgpack.packb((self._settings, known))
        return encoded

    @property
    def headings(self) -> list[str]:
        """Of the columns that a file needs."""
        return [each.heading for each in self.present if each.has_readings]

    def forget(self, names: Collection[str]) -> None:
        """These sensors have turned out to belong to another machine, or have new names."""
        if self._known.keys() & names:
            self._known = {name: each for name, each in self._known.items() if name not in names}
            self._renew()

    def lines(self, rows: Iterable[Row], table: Table) -> list[Line]:
        """The cells of those rows that have any, and learn their columns."""
        lines: list[Line] = []
        before = dict(self._known)
        for row in rows:
            cells = {}
            for name, unit in row.units.items():
                column, (factor, offset) = self._find(name, unit, row, table)
                if (value := row.values.get(name)) is not None:
                    number = value if isinstance(value, str) else value * factor + offset
                    cells[column.heading] = cell_text(number)
            lines += [(row.time_s, cells)] if cells else []
        if self._known != before:
            self._renew()
        return lines

    def _find(
        self, name: str, unit: str, row: Row, table: Table
    ) -> tuple[RecordedColumn, tuple[float, float]]:
        """The column of a sensor, and factor and offset to its unit."""
        own = name
        number = 1
        while True:
            known = self._known.get(own) or RecordedColumn(name=own, first_seen_s=row.time_s)
            named = None if unit else scale_by_name(name, unit, known.unit)
            scale = named or scale_between(unit, known.unit)
            if scale is not None and (own == name or own not in row.units):
                break
            number += 1
            own = f"{name}_{number}"
        if own != name and own not in self._known:
            self.warnings.append(
                f"{name} has changed its unit from {self._known[name].unit} to {unit}, so it "
                f"continues as {own}"
            )
        track = table.tracks.get(name)
        news = {
            "unit": known.unit or unit,
            "kind": _kind(track, known.kind),
            "has_readings": known.has_readings or name in row.values,
            "first_seen_s": min(known.first_seen_s, row.time_s),
            "day": max(known.day, int(row.time_s // DAY_S)),
        }
        if known.has_readings and (known.kind, news["kind"]) == ("total", "amount"):
            self.warnings.append(
                f"{own} restarts with each reading, so it is recorded as amounts from now on; its "
                "earlier rows repeat each amount, so do not rely on sums or forecasts from them"
            )
        if own not in self._known or any(getattr(known, key) != each for key, each in news.items()):
            known = self._known[own] = evolve(known, **news)  # type: ignore[arg-type]
        return known, scale

    def _renew(self) -> None:
        by_age = sorted(self._known.values(), key=lambda each: each.day)
        for column in by_age[: -2 * SENSORS_MAX]:
            del self._known[column.name]
        oldest = max(1, by_age[-1].day - GONE_DAYS if by_age else 0)
        self.present = tuple(each for each in self._known.values() if each.day >= oldest)


def _kind(track: Track | None, known: ColumnKind | None) -> ColumnKind | None:
    """Rows do not show that a column is a switch, because they have its share of the time."""
    if track is None or not (track.kind or track.is_switch or track.is_number):
        return known
    return track.kind or ("state" if track.is_switch else None)
