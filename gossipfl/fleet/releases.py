"""What a device knows of the newest release, and the words for it in `status` and on the pages."""

from collections.abc import Collection, Iterable
from typing import Final

from attrs import frozen

PHASES: Final = {
    "fetching": "is on its way",
    "waiting": "waits for its turn",
    "trying": "is being tested",
    "judged": "has been tested",
    "passed": "has passed its test",
    "adopted": "is in use",
    "unusable": "cannot be used",
    "rolled-back": "was worse, and was taken back",
    "withdrawn": "was taken back by the operator",
}


@frozen
class HeldRelease:
    """number, phase: of the newest release.  withdraws, adopted: see `Release` and `Rollout`.

    votes: who has voted how, and the effect on the error.  voters: their number.
    """

    number: int
    phase: str
    is_settings: bool = False
    withdraws: int = 0
    adopted: int = 0
    votes: str = ""
    voters: int = 0

    def name(self, number: int) -> str:
        """The vitals of a device do not say which release was withdrawn."""
        kind = "settings release" if self.is_settings else "release"
        return f"{kind} {number}" if number else f"the newest {kind}"

    @property
    def subject(self) -> int:
        """The release that the phase is about. A withdrawal has a number of its own."""
        return self.withdraws if self.phase == "withdrawn" else self.number


def describe_held(releases: Iterable[HeldRelease]) -> str:
    """Such as "release 4 is in use; release 5 is being tested"."""
    parts = []
    for each in releases:
        if each.adopted not in (0, each.subject):
            parts.append(f"{each.name(each.adopted)} is in use")
        parts.append(f"{each.name(each.subject)} {PHASES.get(each.phase, each.phase)}")
    return "; ".join(parts)


def describe_effect(change: float | None, *, is_share: bool) -> str:
    """change: see `Comparison`.  is_share: whether it is one of the accuracy."""
    if change is None:
        return ""
    if change <= -1:  # the limit of a report
        return "the error at least doubled"
    size = f"{100 * abs(change):.3g} {'percentage points' if is_share else '%'}"
    return f"the error {'fell' if change > 0 else 'rose'} by {size}" if change else "the same error"


def to_take_back(newest: HeldRelease, held: Collection[HeldRelease]) -> int:
    """The newest release, or after its end the one that devices still use. 0 if there is none."""
    has_failed = any(each.number == newest.number and each.phase == "rolled-back" for each in held)
    if newest.phase != "withdrawn" and not has_failed:
        return newest.number
    return max((each.adopted for each in held if each.adopted < newest.subject), default=0)
