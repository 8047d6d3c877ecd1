"""A rule that has been watching never stops or changes its column without a message.

Whatever applies the rules says for each one what it watches now, or what it lacks. `Coverage`
compares that with what the owner knows, so a new cause needs no message of its own.
"""

from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from typing import Any, Final

from attrs import Factory, astuple, define, frozen

from gossipfl.fleet.alarm_rules.board import Step
from gossipfl.fleet.words import day_and_hour

# Seconds without a look that are reported. An update or a reboot takes less.
PAUSE_S: Final = 300.0
# Seconds after which a rule keeps its column, although its name has come to fit further ones.
SETTLED_S: Final = 60.0
# What a rule watches that is about predictions.
MODEL: Final = "the model"
UNRULED: Final = "its rule was removed"

# The text of a rule, and whether this is its part for predictions.
Key = tuple[str, bool]


class Turn(StrEnum):
    """The values are the names of the events."""

    LOST = "watch.lost"
    RESUMED = "watch.resumed"
    MOVED = "watch.moved"
    DOUBTED = "watch.doubted"
    PAUSED = "watch.paused"
    ASKED = "sensor.asked"


@frozen(kw_only=True)
class Lapse:
    """A change of what a rule protects.

    since_s: Unix time at which it began.
    column: the one that the rule has watched last.
    reason: why. For MOVED the former column, and for ASKED the question with its command.
    """

    device: str
    rule: str
    turn: Turn
    since_s: float
    column: str = ""
    reason: str = ""

    @property
    def step(self) -> Step:
        """Only a loss lasts."""
        return {Turn.LOST: Step.BEGAN, Turn.RESUMED: Step.ENDED}.get(self.turn, Step.NAMED)


@frozen(kw_only=True)
class Watch:
    """What a rule does now.

    column: beside a lack, only if its source reports it as missing.
    lack: why it cannot judge, or "".  patience_s: for how long that is usual.
    is_excused: another message reports the lack, or the owner wants none.
    doubts: kind -> why it may miss something. Each kind is reported when it appears.
    """

    column: str = ""
    lack: str = ""
    patience_s: float = 0.0
    is_excused: bool = False
    doubts: Mapping[str, str] = Factory(dict)


@define
class _Known:
    """watched_s, lacked_s: seconds observed.  since_s: Unix time at which the lack began."""

    column: str
    watched_s: float = 0.0
    lacked_s: float = 0.0
    since_s: float | None = None
    is_lost: bool = False
    doubts: tuple[str, ...] = ()


class Coverage:
    """What the owner knows about the rules of one machine."""

    def __init__(self, device: str, stored: Any = None, *, is_live: bool = False) -> None:
        """stored: what `encode` returned. Anything else counts as nothing.

        is_live: whether readings are lost while the node is off. Those of a file wait.
        """
        self._device = device
        self._is_live = is_live
        self._known: dict[Key, _Known] = {}
        self._looked_s: float | None = None
        with suppress(ValueError, TypeError):
            looked_s, rows = stored
            self._known = {(text, is_model): _Known(*rest) for text, is_model, *rest in rows}
            self._looked_s = float(looked_s)

    def encode(self) -> tuple[Any, ...] | None:
        rows = [(*key, *astuple(each)) for key, each in self._known.items()]
        return (self._looked_s, rows) if rows else None

    @property
    def columns(self) -> dict[Key, tuple[str, bool]]:
        """What each rule has watched last, and whether that has lasted SETTLED_S."""
        return {key: (x.column, x.watched_s >= SETTLED_S) for key, x in self._known.items()}

    @property
    def lasting(self) -> list[Lapse]:
        """The losses that have been reported, and have not ended. They lack their reason."""
        lost = ((key, each) for key, each in self._known.items() if each.is_lost)
        return [self._lapse(key, each, Turn.LOST, each.since_s) for key, each in lost]

    def is_lost(self, key: Key) -> bool:
        return key in self._known and self._known[key].is_lost

    def look(self, watches: Mapping[Key, Watch], step_s: float, wall_s: float) -> list[Lapse]:
        """watches: of all rules.  step_s: seconds that the node has run since the last look."""
        before_s = self._looked_s or wall_s
        self._looked_s = wall_s
        found = []
        has_paused = self._is_live and wall_s - before_s > PAUSE_S
        for key in [key for key in self._known if key not in watches]:
            if (known := self._known.pop(key)).is_lost:
                found.append(self._lapse(key, known, Turn.RESUMED, known.since_s, UNRULED))
        for key, watch in watches.items():
            if key not in self._known:
                if watch.lack and not watch.column:
                    continue  # it has never watched, which the status says
                self._known[key] = _Known(watch.column)
            elif has_paused and not self.is_lost(key) and not any(x.rule == key[0] for x in found):
                found.append(self._lapse(key, self._known[key], Turn.PAUSED, before_s))
            follow = self._lack if watch.lack else self._watch
            found += follow(key, self._known[key], watch, step_s, wall_s)
        return found

    def _lack(
        self, key: Key, known: _Known, watch: Watch, step_s: float, wall_s: float
    ) -> list[Lapse]:
        if known.since_s is None:
            known.since_s = wall_s
        elif not watch.is_excused:
            known.lacked_s += step_s
        if known.is_lost or watch.is_excused or known.lacked_s < watch.patience_s:
            return []
        known.is_lost = True
        return [self._lapse(key, known, Turn.LOST, known.since_s, watch.lack)]

    def _watch(
        self, key: Key, known: _Known, watch: Watch, step_s: float, wall_s: float
    ) -> list[Lapse]:
        found = []
        former = known.column
        known.watched_s = known.watched_s + step_s if former == watch.column else 0.0
        known.column = watch.column
        if known.is_lost:
            found.append(self._lapse(key, known, Turn.RESUMED, known.since_s))
        if former != watch.column:
            found.append(self._lapse(key, known, Turn.MOVED, wall_s, former))
        new = (text for kind, text in watch.doubts.items() if kind not in known.doubts)
        found += [self._lapse(key, known, Turn.DOUBTED, wall_s, text) for text in new]
        known.is_lost = False
        known.since_s = None
        known.lacked_s = 0.0
        known.doubts = tuple(watch.doubts)
        return found

    def _lapse(
        self, key: Key, known: _Known, turn: Turn, since_s: float | None, reason: str = ""
    ) -> Lapse:
        assert since_s is not None
        place = {"device": self._device, "rule": key[0], "column": known.column}
        return Lapse(**place, turn=turn, since_s=since_s, reason=reason)


def word_lapse(lapse: Lapse, now_s: float) -> tuple[str, str]:
    """Title and body of its message."""
    alarm = f"alarm “{lapse.rule}”"
    reason = lapse.reason.rstrip(".")
    since = day_and_hour(lapse.since_s, now_s)
    sentence = f"{reason}." if reason else ""
    match lapse.turn:
        case Turn.LOST:
            return f"{alarm} is no longer watched, since {since}", sentence
        case Turn.RESUMED if reason:
            return f"{alarm} needs no sensor any more, because {reason}", ""
        case Turn.RESUMED:
            return f"{alarm} is watched again", f"It watches {lapse.column}."
        case Turn.MOVED:
            remedy = "If that is wrong, write the whole name in the rule."
            return f"{alarm} now watches {lapse.column}", f"Before, it watched {reason}. {remedy}"
        case Turn.DOUBTED:
            return f"{alarm} still watches {lapse.column}, but can miss something", sentence
        case Turn.PAUSED:
            body = "The node was off or suspended. A power cut can have begun 15 minutes later."
            return f"{alarm} was not watched from {since} until now", body
        case Turn.ASKED:
            return f"{lapse.column} may have been replaced or renamed", lapse.reason
