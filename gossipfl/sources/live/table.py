"""The table of all sensors that the addresses have shown."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

import msgpack
from attrs import Factory, evolve, frozen

from gossipfl.common.vocabulary.names import name_key, name_words
from gossipfl.common.vocabulary.privacy import mentions_secret
from gossipfl.data.cells.machines import front_end_of
from gossipfl.data.cells.units import scale_between
from gossipfl.data.readers.recorded import TIME
from gossipfl.data.records.values import scale_by_name
from gossipfl.sources.live.driver import Sensor, Value
from gossipfl.sources.live.selection import NAME_LENGTH_MAX, Selection, kind_of
from gossipfl.sources.live.tracks import Track, printable

SENSORS_MAX: Final = 2000
# Further ones that a rule or a column waits for, so that a flood of names locks none of them out.
SPARE_MAX: Final = 64
STRANGERS_MAX: Final = 500
TOPICS_MAX: Final = 8  # of one sensor
# Names that are kept for each reason to leave something out, and the number of reasons.
LEFT_OUT_MAX = 200
REASONS_MAX = 50
UNIT_LENGTH_MAX: Final = 20
REASON_LENGTH_MAX: Final = 120
TOO_MANY: Final = f"beyond the limit of {SENSORS_MAX} sensors"
RENAMED: Final = "former names"
SAMPLE_LENGTH_MAX: Final = 48

Scale = tuple[float, float] | None
# Name of their note in the recording.
SUCCESSORS: Final = "successors"
# Of each list. The oldest answers are dropped, but no column.
ENTRIES_MAX: Final = 500
# Added to the name of a sensor whose column another one has taken over.
FORMER: Final = "_former"

# A column, and the name of a sensor.
Pair = tuple[str, str]


class Table:
    """tracks: name of the column -> its sensor, in the order of arrival.

    left_out: reason -> the first names -> a sample of each, or "".
    strangers: by their origin, the latest sensors that have the name of no machine.
    awaited: the words of the rules that have no sensor.
    Diagnostics are among the tracks.
    """

    def __init__(self) -> None:
        self.tracks: dict[str, Track] = {}
        self.left_out: dict[str, dict[str, str]] = {}
        self.strangers: dict[tuple[int, str], Track] = {}
        self.successors = Successors()
        self.awaited: tuple[str, ...] = ()
        self._origins: dict[tuple[int, str], list[Track]] = {}
        self._keys = Counter([TIME])

    def __iter__(self) -> Iterator[Track]:
        return iter(self.tracks.values())

    def leave_out(self, name: str, reason: str, sample: str = "") -> None:
        reason = printable(reason, REASON_LENGTH_MAX)
        if reason in self.left_out or len(self.left_out) < REASONS_MAX:
            names = self.left_out.setdefault(reason, {})
            if len(names) < LEFT_OUT_MAX:
                is_shown = sample and not mentions_secret(f"{name} {sample}")
                shown = printable(sample, SAMPLE_LENGTH_MAX) if is_shown else ""
                names[printable(name, NAME_LENGTH_MAX)] = shown

    def retire(self, place: int, name: str) -> None:
        """Removes a sensor whose values have got other names."""
        for names in self.left_out.values():
            names.pop(name, None)
        for track in list(self._origins.get((place, name[: 4 * NAME_LENGTH_MAX]), ())):
            self.remove(track)
            self.leave_out(track.name, RENAMED)

    def has(self, place: int, name: str) -> bool:
        """Whether this sensor of an address has a track."""
        return bool(self._origins.get((place, name[: 4 * NAME_LENGTH_MAX])))

    def of_sensor(self, origin: tuple[int, str]) -> Sequence[Track]:
        """One track for each unit that the sensor has had."""
        return self._origins.get(origin, ())

    def note_stranger(self, place: int, sensor: Sensor, selection: Selection) -> None:
        """It is in no row, but the owner can make it the successor of a column."""
        origin = (place, sensor.name[: 4 * NAME_LENGTH_MAX])
        track = self.strangers.setdefault(origin, Track(selection.full_name(sensor.name), origin))
        track.unit = _unit_of(sensor)
        _describe(track, sensor, None, selection)
        if len(self.strangers) > STRANGERS_MAX:
            del self.strangers[next(iter(self.strangers))]

    def add(self, track: Track) -> None:
        self.tracks[track.name] = track
        self._origins.setdefault(track.origin, []).append(track)
        self._keys[name_key(track.name)] += 1

    def remove(self, track: Track) -> None:
        del self.tracks[track.name]
        self._origins[track.origin].remove(track)
        self._keys[name_key(track.name)] -= 1

    def find(
        self,
        place: int,
        sensor: Sensor,
        value: Value,
        selection: Selection,
        warn: Callable[[str], None],
    ) -> tuple[Track, Scale] | None:
        """The track of a selected sensor, and the conversion to its unit. None if none is free.

        place: of the sensor's address.
        """
        origin = (place, sensor.name[: 4 * NAME_LENGTH_MAX])
        unit = _unit_of(sensor)
        earlier = self._origins.get(origin, [])
        for track in earlier:
            named = scale_by_name(sensor.name, unit, track.unit)
            scale = named or scale_between(unit, track.unit)
            if scale is not None:
                if not named:
                    track.unit = track.unit or unit
                _describe(track, sensor, value, selection)
                _end(each for each in earlier if each is not track)
                return track, None if scale == (1.0, 0.0) else scale
        full = selection.full_name(sensor.name)
        if not self._has_room(full):
            self.leave_out(full, TOO_MANY)
            warn(f"more than {SENSORS_MAX} sensors; select some with --machine NAME or ?only=NAMES")
            return None
        wanted = self.successors.column_of(full, selection.column(sensor.name))
        track = Track(self._free(wanted, selection.rank), origin, unit)
        _describe(track, sensor, value, selection)
        if earlier:
            _end(earlier)
            warn(
                f"{wanted} has changed its unit between {earlier[-1].unit} and {unit}, "
                f"so its readings in {unit} are the column {track.name}"
            )
        elif track.name != wanted and front_end_of(wanted):
            # One sentence covers all columns of the front end.
            warn(
                "another address has or had the same columns, so those of this one end in "
                f"{track.name.removeprefix(wanted)}; add ?prefix=NAME to each address"
            )
        elif track.name != wanted and track.in_rows and name_key(wanted) != TIME:
            warn(
                f"two sensors are named {wanted}, so the later one is {track.name}; "
                "add ?prefix=NAME to an address, or rename a sensor"
            )
        self.add(track)
        return track, None

    def _has_room(self, name: str) -> bool:
        if not SENSORS_MAX <= len(self.tracks) < SENSORS_MAX + SPARE_MAX:
            return len(self.tracks) < SENSORS_MAX
        words = f" {name_words(name)} " if self.awaited else ""
        return name in self.successors.columns or any(f" {x} " in words for x in self.awaited)

    def _free(self, wanted: str, number: int) -> str:
        name = wanted if number == 1 else f"{wanted}_{number}"
        while self._keys[name_key(name)]:
            number += 1
            name = f"{wanted}_{number}"
        return name


def _unit_of(sensor: Sensor) -> str:
    return printable(sensor.unit, UNIT_LENGTH_MAX).replace("[", "(").replace("]", ")")


def _end(tracks: Iterable[Track]) -> None:
    for track in tracks:
        track.until_s = min(track.until_s, track.summed_s)


def _describe(track: Track, sensor: Sensor, value: Value, selection: Selection) -> None:
    """A driver can learn more about a sensor later, such as from a discovery message."""
    # Only the track remembers that the readings of a total have turned out to be amounts.
    is_settled = (track.kind, sensor.kind) == ("amount", "total") and bool(track.cycles.cycle)
    if not is_settled and (sensor.kind is not None or value is not None or track.at_s is None):
        track.kind = kind_of(sensor, track.name, value)
    track.holds, track.valid_s, track.cycle = sensor.holds, sensor.valid_s, sensor.cycle
    track.summary = sensor.summary
    track.sense = sensor.sense or track.sense  # after a start, a value can precede its description
    # After a start, a sensor with two topics has reported in only one of them.
    track.topics = tuple(dict.fromkeys((*sensor.topics, *track.topics)))[:TOPICS_MAX]
    track.in_rows = not track.is_text and (track.kind != "diagnostic" or selection.is_named(sensor))


@frozen
class Successors:
    """Which sensor continues which column. Only the `Table` applies it, so all else sees no change.

    columns: the whole name of a sensor, with prefix and machine -> the column that it continues.

    asked, denied: the pairs that the owner has been asked about, and those with the answer no.
    """

    columns: dict[str, str] = Factory(dict)
    asked: tuple[Pair, ...] = ()
    denied: tuple[Pair, ...] = ()

    @classmethod
    def decode(cls, stored: bytes) -> Successors:
        """Damaged bytes count as none. Then the node asks again."""
        with suppress(ValueError, TypeError):
            lists = [[(str(a), str(b)) for a, b in each] for each in msgpack.unpackb(stored)[:3]]
            columns, asked, denied = lists
            return cls(dict(columns), tuple(asked), tuple(denied))
        return cls()

    def encode(self) -> bytes:
        answers = self.asked[-ENTRIES_MAX:], self.denied[-ENTRIES_MAX:]
        return bytes(msgpack.packb(([*self.columns.items()], *answers)))

    def column_of(self, sensor: str, usual: str) -> str:
        """sensor: its whole name.  usual: that of the column which it would begin."""
        if sensor in self.columns:
            return self.columns[sensor]
        return usual + FORMER * (usual in self.columns.values())

    def continuing(self, column: str, sensor: str) -> Successors:
        """With this sensor in place of any earlier one."""
        others = {name: own for name, own in self.columns.items() if own != column}
        return evolve(self, columns=others | {sensor: column})
