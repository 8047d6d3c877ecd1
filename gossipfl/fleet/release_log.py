"""Turns what devices report of releases into steps, for the journal, the page and its chart."""

from collections.abc import Collection, Iterable
from typing import Final, Protocol

from attrs import evolve, frozen

from gossipfl.fleet.releases import PHASES, HeldRelease
from gossipfl.fleet.timeline import Timeline
from gossipfl.fleet.view import ReleaseStep

# By phase: the result, and its word on the chart. A release passes them only in this order.
_STEPS: Final = {
    "trying": ("began its test", "in test"),
    "adopted": ("was adopted", "adopted"),
    "rolled-back": (PHASES["rolled-back"], "failed"),
    "withdrawn": (PHASES["withdrawn"], "taken back"),
    "ended": ("has ended, because the model got new columns or settings", "ended"),
}
_ORDER: Final = [*_STEPS]
_UNVOTED: Final = HeldRelease(0, "")


class Log(Protocol):
    """Takes events: the `Observer` of the viewer."""

    def emit(self, event_name: str, /, **fields: str | int | None) -> None:
        """Report an event."""


@frozen
class ReleaseLog:
    _timeline: Timeline
    _log: Log

    def note(
        self,
        before: Collection[HeldRelease],
        after: Collection[HeldRelease],
        present: Iterable[HeldRelease],
        now_s: float,
    ) -> None:
        """before, after: what one device has reported.  present: all answering ones have these."""
        for held in after:
            phase = held.phase if held.phase in _STEPS else "trying"
            if held.adopted not in (0, held.subject):  # perhaps while the viewer was off
                self._add(held.name(held.adopted), "adopted", now_s)
            self._add(held.name(held.subject), phase, now_s, held)
        # Only a new definition makes a device forget its releases.
        if before and not after and next(iter(present), None) is None:
            for held in before:
                is_open = held.phase not in ("rolled-back", "withdrawn")
                for number in sorted({held.adopted, held.number if is_open else 0} - {0}):
                    self._add(held.name(number), "ended", now_s)

    def _add(self, release: str, phase: str, now_s: float, voted: HeldRelease = _UNVOTED) -> None:
        """All devices report the same step, and some have more of its votes."""
        steps = self._timeline.releases
        result, word = _STEPS[phase]
        text = f"{release.capitalize()} {result}{voted.votes and f' ({voted.votes})'}"
        step = ReleaseStep(now_s, release, phase, text, voted.voters)
        last = next((each for each in reversed(steps) if each.release == release), None)
        if last is None or _ORDER.index(phase) > _ORDER.index(last.phase):
            steps.append(step)
            self._timeline.mark(now_s, "release", f"{release} {word}")
        elif last.phase == phase and step.voters > last.voters:
            steps[steps.index(last)] = evolve(step, time_s=last.time_s)
        else:
            return
        self._log.emit("fleet.release", release=release, result=phase, text=text)
