"""Finds the sensors that have probably taken the place of one that has stopped."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from attrs import frozen

from gossipfl.common.time_units import DAY_S
from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.cells.senses import words_of
from gossipfl.data.cells.units import scale_between
from gossipfl.sources.live.columns import RecordedColumn
from gossipfl.sources.live.expiry import FIRST_S, PAUSES, VALID_MIN_S
from gossipfl.sources.live.listener import Listener
from gossipfl.sources.live.tracks import Track

# Seconds for which the old sensor can go on beside the new one, while the owner exchanges them.
OVERLAP_S: Final = 3600.0
# Numbers without a unit are alike if they differ by at most this share.
ALIKE: Final = 0.2
# The latest losses, and the first sensors after each, that are compared.
COMPARED_MAX: Final = 32
CANDIDATES_MAX: Final = 3
# Seconds from a possible successor's first reading for which a model waits for the answer.
ANSWER_S: Final = DAY_S


@frozen
class Life:
    """first_s, last_s: Unix times of a sensor's first and latest reading."""

    track: Track
    first_s: float
    last_s: float


@frozen
class Census:
    """recorded: all columns that the recording knows.  started_s: Unix time of the node's start."""

    listener: Listener
    recorded: Mapping[str, RecordedColumn]
    started_s: float

    def columns(self) -> dict[str, Track]:
        """With stand-ins for the recorded columns whose sensors are forgotten."""
        tracks = self.listener.table.tracks
        gone = (x for x in self.recorded.values() if x.has_readings and x.name not in tracks)
        return {each.name: self._stand_in(each) for each in gone} | tracks

    def _stand_in(self, column: RecordedColumn) -> Track:
        track = Track(column.name, (0, ""), column.unit, has_levels=bool(column.unit))
        track.is_switch = column.kind == "state" and not column.unit
        track.last_s = column.day * DAY_S or self.started_s
        return track

    def all_lives(self) -> Iterator[Life]:
        """Of all columns that have had a reading."""
        for track in self.columns().values():
            # A stored track can have only `at_s`, which a sensor without any value has too.
            last_s = track.last_s or (track.at_s if track.recent else None)
            if last_s is not None and track.in_rows:
                column = self.recorded.get(track.name)
                first_s = min(track.first_s or last_s, column.first_seen_s if column else math.inf)
                yield Life(track, first_s, last_s)

    def connected_s(self, track: Track) -> float | None:
        return self.listener.feeds[track.origin[0]].connected_s

    def lives(self, now_s: float) -> tuple[list[Life], list[Life]]:
        """The columns whose sensors have stopped, and the sensors that are free to continue one."""
        stopped = list[Life]()
        living = list[Life]()
        taken = {*self.listener.table.successors.columns.values()}
        for life in self.all_lives():
            if (connected_s := self.connected_s(life.track)) is None:
                continue
            if life.track.value_at(now_s) is not None and life.track.name not in taken:
                living.append(life)
            if _has_stopped(life.track, connected_s, now_s):
                stopped.append(life)
        return stopped, living

    def strangers(self, now_s: float) -> list[Life]:
        """The sensors without the name of any machine, as they come from the factory."""
        found = (x for x in self.listener.table.strangers.values() if x.value_at(now_s) is not None)
        return [Life(x, x.first_s or now_s, now_s) for x in found if x.in_rows]


def _has_stopped(track: Track, connected_s: float, now_s: float) -> bool:
    """connected_s: since when its address is connected. No reading could arrive before."""
    if track.at_s is None:  # a stand-in
        return now_s - connected_s > FIRST_S
    if track.value is None:
        return True
    silent_s = now_s - max(track.at_s, connected_s)
    if track.value_at(now_s) is None and (track.holds or track.at_s >= connected_s):
        return silent_s > VALID_MIN_S or track.at_s >= connected_s
    if track.holds:
        return False
    # A switch never expires, but a day shows its usual pauses.
    pace = track.pace
    valid_s = track.paced_s(is_state=not track.is_number)
    if math.isinf(valid_s) and pace.observed_s >= DAY_S:
        valid_s = PAUSES * max(pace.pauses.values(), default=DAY_S)
    return silent_s > min(valid_s, 2 * DAY_S)


def misfit(old: Track, new: Track) -> str:
    """Why the readings of one sensor cannot continue those of another one, or ""."""
    scale = scale_between(new.unit, old.unit)
    # Only the recording remembers a first unit, to which readings are converted.
    if scale is None or (scale != (1.0, 0.0) and not old.in_rows):
        return f"it measures in {new.unit}, and the column is in {old.unit}"
    before = _sort(old)
    after = _sort(new)
    if before and after and before != after:
        return f"it sends {after}, and the column has {before}"
    ones = [words_of(each.sense)[1][:1] for each in (new, old)]
    if all(ones) and ones[0] != ones[1]:
        return f"its 1 means {ones[0][0]}, and that of the column {ones[1][0]}"
    return ""


def _sort(track: Track) -> str:
    """Nothing shows whether a sensor that has only sent 0 and 1 is a switch."""
    if track.is_switch:
        return "on and off"
    return "numbers" if track.has_levels else "words" if track.words else ""


def likely_pairs(census: Census, now_s: float) -> Iterator[tuple[Track, Track]]:
    """(old, new): the latest loss first, and its likeliest successor first."""
    stopped, living = census.lives(now_s)
    strangers = census.strangers(now_s) if stopped else []
    devices = _by_hardware(census.all_lives()) if stopped else {}
    for old in sorted(stopped, key=lambda each: -each.last_s)[:COMPARED_MAX]:
        # Nothing remembers strangers, so all seem new after a start.
        foreign = (each for each in strangers if each.first_s > old.last_s > census.started_s)
        later = [each for each in (*living, *foreign) if _follows(old, each)]
        yield from ((old.track, each.track) for each in _likeliest(old, later, devices))


def pending_pairs(
    census: Census, now_s: float, is_wanted: Callable[[str], object]
) -> Iterator[tuple[Life, Life]]:
    """(old, new): the likely pairs, and those that become likely if the old sensor stays silent.

    A value can be valid for hours after its sensor has stopped. A lost connection ends no pair.
    is_wanted: selects the old columns by their names.
    """
    lives = [*census.all_lives()]
    devices = _by_hardware(lives)
    taken = {*census.listener.table.successors.columns.values()}
    ending = (
        each
        for each in lives
        if is_wanted(each.track.name)
        and _has_stopped(each.track, census.connected_s(each.track) or now_s, now_s + ANSWER_S)
    )
    free = [each for each in lives if each.track.name not in taken and each.track.at_s is not None]
    for old in sorted(ending, key=lambda each: each.last_s)[:COMPARED_MAX]:
        later = [each for each in free if _follows(old, each) and _is_quiet(old, each, now_s)]
        yield from ((old, each) for each in _likeliest(old, later, devices))


def _is_quiet(old: Life, new: Life, now_s: float) -> bool:
    """Whether the old sensor has missed reports, or been silent for longer than both overlapped."""
    usual_s = PAUSES * max(old.track.pace.gaps, default=math.inf)
    return now_s - old.last_s > min(usual_s, old.last_s - new.first_s)


def _by_hardware(lives: Iterable[Life]) -> dict[str, list[Life]]:
    """The address of a device -> its sensors, under all names that it has had."""
    devices: dict[str, list[Life]] = {}
    for life in lives:
        if life.track.hardware:
            devices.setdefault(life.track.hardware, []).append(life)
    return devices


def _continues_another(old: Life, new: Life, devices: Mapping[str, Sequence[Life]]) -> bool:
    """Whether `new` is the new name of a device that has worked beside `old`.

    The former name need not have expired yet. A device that has itself come after `old` can be its
    successor, because owners pair a spare under its factory name and then rename it.
    """
    if new.track.hardware == old.track.hardware:
        return False
    return any(
        _device(former.track) != _device(new.track)
        and _follows(former, new)
        and not _follows(old, former)
        for former in devices.get(new.track.hardware, ())
    )


def _likeliest(
    old: Life, later: Sequence[Life], devices: Mapping[str, Sequence[Life]]
) -> list[Life]:
    if renamed := [each for each in later if is_renamed(old.track, each.track)]:
        return renamed[:1]
    free = [each for each in later if not _continues_another(old, each, devices)]
    first = sorted(free, key=lambda each: each.first_s)[:COMPARED_MAX]
    found = [each for each in first if _resembles(old.track, each.track)]
    key = _key(old.track)
    # A device that has the old key needs no other one.
    same = {_device(each.track) for each in found if _key(each.track) == key} - {""}
    found = [x for x in found if _key(x.track) == key or _device(x.track) not in same]
    return sorted(found, key=lambda each: _distance(old.track, each.track))[:CANDIDATES_MAX]


def is_renamed(old: Track, new: Track) -> bool:
    """Whether both are the same value of the same hardware."""
    is_same_device = bool(old.hardware) and old.hardware == new.hardware
    keys = {each.origin[1].rpartition(".")[2] for each in (old, new)}
    return is_same_device and len(keys) == 1 and not misfit(old, new)


def _follows(old: Life, new: Life) -> bool:
    """Sensors that have begun together, as at the first start, are no successors."""
    alone_s = new.first_s - old.first_s
    return alone_s > 0 and old.last_s - new.first_s <= min(OVERLAP_S, alone_s / 2)


def _resembles(old: Track, new: Track) -> bool:
    if misfit(old, new) or old.origin[1] == new.origin[1]:
        return False
    if (old.unit and new.unit) or _sort(old) == _sort(new) == "on and off":
        return True
    words = _words(old.name), _words(new.name)
    if "." in old.name and "." in new.name:  # such as `air.temperature` and `probe.humidity`
        return _key(old) == _key(new)
    return bool({*words[0]} & {*words[1]} or {*old.words} & {*new.words}) or _gap(old, new) <= ALIKE


def _distance(old: Track, new: Track) -> tuple[bool, int, float]:
    common = {*_words(old.name)} & {*_words(new.name)}
    return _key(old) != _key(new), -len(common), _gap(old, new)


def _gap(old: Track, new: Track) -> float:
    """The difference of their latest numbers, as a share of the larger one."""
    if not (old.has_levels and old.recent and isinstance(new.value, float)):
        return math.inf
    factor, offset = scale_between(new.unit, old.unit) or (1.0, 0.0)
    before = old.recent[-1]
    after = new.value * factor + offset
    return abs(after - before) / max(abs(before), abs(after), 1e-9)


def _device(track: Track) -> str:
    return track.origin[1].rpartition(".")[0]


def _key(track: Track) -> str:
    return track.name.rpartition(".")[2].casefold()


def _words(name: str) -> Sequence[str]:
    return [each for each in name_words(name).split() if not each.isdigit()]
