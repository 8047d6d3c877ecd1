"""The state of a release on one node: download, trial, report, adoption.

The next step follows from what the node has stored, so a restart or a late report can only delay
it. During a trial the node uses the release for predictions only, and its exchanges continue
without it. So neighbours in other slices are not affected. All nodes adopt the release after all
slices have passed. If a slice fails after that, they undo it.
"""

import contextlib
from collections.abc import Callable, Iterator
from typing import Any, Final, Literal

from gossipfl.cluster.releases.bounds import Bounds
from gossipfl.cluster.releases.comparison import Comparison
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.release import JUDGES_MAX, Release, place_of, slice_of
from gossipfl.cluster.releases.reports import THOUSAND, Finding, Report
from gossipfl.errors import Untrusted
from gossipfl.protocol.membership.records import Id

Step = Literal["try", "judge", "adopt", "undo"]
Phase = Literal[
    "none", "fetching", "unusable", "waiting", "trying", "judged", "passed", "adopted",
    "rolled-back", "withdrawn",
]  # fmt: skip
_Verdict = Literal["open", "passed", "failed"]
# Twice the number of judges, because devices admitted after the release can be judges too.
AUTHORS_MAX: Final = 2 * JUDGES_MAX


class ReportTable:
    """All reports about one release, one per author, and the verdict that follows from them.

    The set of reports only grows, and a report of "worse" never changes to "better". So a failed
    stage stays failed, and nodes with the same reports reach the same verdict, in whatever order
    these arrived.

    failed: whether any slice found the release worse. Then it ends for all nodes.
    """

    def __init__(self, release: Release) -> None:
        self.release = release
        self._id = release.id
        self._reports: dict[Id, Report] = {}
        self._digests: set[bytes] = set()
        # Counts per stage, updated with each report, because the verdict is needed after each one.
        self._counts, self._worse_counts = ([0] * len(release.stages) for _ in range(2))
        self.failed = False

    def __iter__(self) -> Iterator[Report]:
        """The reports in the order of their authors."""
        return iter([self._reports[author] for author in sorted(self._reports)])

    def add(self, report: Report) -> bool:
        """Add a report. Returns whether it is new.

        Raises Untrusted if it is about another release, or if its author is not a judge.
        """
        self._check(report)
        # A report may change only from "better" to "worse". Otherwise the verdict would depend on
        # the order in which reports arrive.
        held = self._reports.get(report.author)
        if held is not None and not (report.finding.worse and not held.finding.worse):
            return False
        stage = report.finding.stage
        if held is None and self._counts[stage] >= AUTHORS_MAX:
            return False
        self._counts[stage] += held is None
        self._worse_counts[stage] += report.finding.worse
        self._reports[report.author] = report
        self._digests.add(report.digest)
        self.failed |= self._worse_counts[stage] >= self.release.stages[stage].alarm
        return True

    def knows(self, digest: bytes) -> bool:
        """Whether a report with this digest was ever added."""
        return digest in self._digests

    def of_stage(self, stage: int) -> list[Report]:
        """The reports of one slice."""
        return [each for each in self._reports.values() if each.finding.stage == stage]

    @property
    def stage(self) -> int:
        """The first stage that has not passed, or the number of stages if all have."""
        for number, stage in enumerate(self.release.stages):
            if self._counts[number] < stage.quorum:
                return number
        return len(self.release.stages)

    @property
    def verdict(self) -> _Verdict:
        """The verdict on the whole release."""
        if self.failed:
            return "failed"
        return "passed" if self.stage == len(self.release.stages) else "open"

    def _check(self, report: Report) -> None:
        release = self.release
        finding = report.finding
        if finding.release != self._id:
            raise Untrusted(f"the report of {report.name} is about another release")
        if not release.stages:
            raise Untrusted(f"{report.name} sent a report about a release that needs none")
        place = place_of(release.salt, report.author)
        if slice_of(release.stages, place) != finding.stage or not _is_judge(release, place):
            raise Untrusted(
                f"{report.name} sent a report, but is not a judge of stage {finding.stage}"
            )


def _is_judge(release: Release, place: int) -> bool:
    """Whether the node at this place reports its result."""
    return place < release.stages[slice_of(release.stages, place)].judges


class Rollout[T]:
    """The newest release of one subject that a node knows.

    signed: the signed release, to be forwarded. content: the parts of its model. reports: all its
        reports.
    adopted: number of the release that was adopted last and not undone, or 0.
    former: the reports of the release that this one has replaced. Its verdict still holds, because
        nodes learn of it and act on it at different times.  former_signed: that release.
    """

    def __init__(self, own: Id, bounds: Bounds[T]) -> None:
        self._own = own
        self._bounds = bounds
        self.release: Release | None = None
        self.signed = b""
        self.adopted = 0
        self.reports: ReportTable  # only with a release
        self.content: Content  # likewise
        self.former: ReportTable | None = None
        self.former_signed = b""
        self._former_content: Content | None = None  # until it is adopted
        self.comparison: Comparison | None = None
        self._since_s: float | None = None
        self._is_compared = False
        self._is_final = False

    def take(self, signed: bytes, release: Release, content: bytes = b"") -> bool:
        """Take a release. Returns whether it is newer than the present one, which it then replaces.

        Raises Untrusted if it does not fit this node.
        """
        self._bounds.check(release)
        if release.number <= self.number:
            return False
        if self.release is not None and self._former_step() is None:
            self.former = self.reports
            self.former_signed = self.signed
            is_over = self.phase in ("adopted", "rolled-back")
            can_be_adopted = self.release.size > 0 and not is_over and self.value() is not None
            self._former_content = self.content if can_be_adopted else None
        if self.former is not None and 0 < release.withdraws <= self.former.release.number:
            self._former_content = None
        self.release = release
        self.signed = signed
        self.reports, self.content = ReportTable(release), Content(release, content)
        self.comparison = None
        self._since_s = None
        self._is_compared = self._is_final = False
        return True

    @property
    def number(self) -> int:
        """The number of the release, or 0."""
        return self.release.number if self.release else 0

    @property
    def phase(self) -> Phase:
        """The present phase of the release on this node."""
        release = self.release
        if release is None:
            return "none"
        if release.withdraws:
            return "withdrawn"
        if self.reports.failed:
            return "rolled-back"
        if self.adopted == release.number:
            return "adopted"
        if not self.content.is_whole:
            return "fetching"
        if self.value() is None:
            return "unusable"
        if self.reports.verdict == "passed":
            return "passed"
        if self.reports.stage < self.slice:
            return "waiting"
        return "judged" if self._is_final else "trying"

    @property
    def slice(self) -> int:
        """The number of this node's stage."""
        assert self.release is not None
        return slice_of(self.release.stages, self._place)

    def value(self) -> T | None:
        """The model or the settings of the release, or None if they are missing."""
        if self.release is None or self.release.withdraws:
            return None
        return self._bounds.read(self.release, self.content)

    def content_bytes(self) -> bytes:
        """The release's model as bytes, if it is complete."""
        return self.content.encode() if self.release and self.content.is_whole else b""

    @property
    def in_use(self) -> T | None:
        """The release if this node tries it now, to be used instead of its own model or
        settings.
        """
        # Before the first comparison the model is untested, even on this node's own rows.
        tried = self.phase in ("trying", "judged") and self._is_compared
        return self.value() if tried and not (self.comparison and self.comparison.worse) else None

    def step(self, now_s: float) -> Step | None:
        """The next step, if one is due.

        "judge": compare the release, then call `note_judged`. "adopt" or "undo": then call
        `note_done`. "try": continue the trial that the later comparison needs.
        """
        phase = self.phase
        if step := self._former_step():
            return step
        if self.adopted and self._is_ended_by(self.reports):
            return "undo"
        if phase == "passed":
            return "adopt"
        if phase != "trying":
            return None
        assert self.release is not None
        if self._since_s is None:
            self._since_s = now_s
        if self.is_trial_over(now_s):
            return "judge"
        if self._bounds.takes_time:
            return "try" if self.is_judge else None
        return None if self._is_compared else "judge"

    def is_trial_over(self, now_s: float) -> bool:
        """Whether the node has tried the release for long enough to report."""
        assert self.release is not None
        return self._since_s is not None and now_s - self._since_s >= self.release.judge_s

    @property
    def is_judge(self) -> bool:
        """Whether this node reports its result."""
        return self.release is not None and _is_judge(self.release, self._place)

    @property
    def subject(self) -> int:
        """The subject of the releases, MODEL or SETTINGS."""
        return self._bounds.subject

    def to_adopt(self) -> tuple[int, T | None]:
        """The number and the value of the release that the step "adopt" is about."""
        if self.former and self._former_content and self._former_step() == "adopt":
            release = self.former.release
            return release.number, self._bounds.read(release, self._former_content)
        return self.number, self.value()

    def _former_step(self) -> Step | None:
        if self.former is None:
            return None
        if self._is_ended_by(self.former):
            return "undo"
        is_due = self._former_content is not None and self.former.verdict == "passed"
        return "adopt" if is_due else None

    def is_withdrawn(self, number: int) -> bool:
        """Whether the newest release, or the one before it, takes this one back."""
        releases = self.release, self.former and self.former.release
        return any(0 < each.withdraws <= number < each.number for each in releases if each)

    def _is_ended_by(self, reports: ReportTable) -> bool:
        """Whether the adopted release has to be undone because of these reports or their release.

        Releases are taken back from the newest to the oldest, and a node can miss a withdrawal.
        """
        release = reports.release
        is_withdrawn = 0 < release.withdraws <= self.adopted < release.number
        return is_withdrawn or (reports.failed and self.adopted == release.number)

    def note_judged(self, comparison: Comparison | None, now_s: float) -> Finding | None:
        """Store a comparison, or None if there are no validation rows. Returns what to report, if
        anything.

        "Worse" is reported at once, "better" only after the full trial.
        """
        assert self.release is not None
        assert self._since_s is not None
        self._is_compared = True
        self.comparison = comparison
        is_worse = comparison is not None and comparison.worse
        self._is_final = is_worse or self.is_trial_over(now_s)
        if not self._is_final or comparison is None or not self.is_judge:
            return None
        change = round(comparison.change * THOUSAND)
        return Finding(self.release.id, self.slice, comparison.worse, change)

    def note_done(self, step: Step, resumed: int = 0) -> None:
        """A release was adopted or undone.  resumed: the earlier one that an undo returns to."""
        if step == "undo":
            self.adopted = resumed
            return
        self.adopted, _ = self.to_adopt()
        self._former_content = None

    @property
    def _place(self) -> int:
        assert self.release is not None
        return place_of(self.release.salt, self._own)

    def snapshot(self) -> tuple[Any, ...]:
        """The state to store, except for the model's bytes. msgpack can encode it."""
        if self.release is None:
            return ()
        reports = tuple(report.signed for report in self.reports)
        comparison = (self.comparison.worse, self.comparison.change) if self.comparison else ()
        return self.signed, reports, self.reports.failed, self.adopted, self._is_final, comparison

    def former_snapshot(self) -> tuple[tuple[Any, ...], bytes]:
        """The same for the former release, and its model's bytes. Restore it before the newest."""
        if self.former is None:
            return (), b""
        reports = tuple(report.signed for report in self.former)
        content = self._former_content.encode() if self._former_content else b""
        return (self.former_signed, reports, self.former.failed, self.adopted, False, ()), content

    def restore(
        self,
        kept: tuple[Any, ...],
        content: bytes,
        read_release: Callable[[bytes], Release],
        read_report: Callable[[bytes], Report],
    ) -> None:
        """Load a snapshot. A trial that was not finished starts again.

        Raises Untrusted if the release would be refused now.
        """
        if not kept:
            return
        signed, reports, failed, self.adopted, is_final, comparison = kept
        self.take(signed, read_release(signed), content)
        # Stored separately, because the reports below may no longer be enough for the same verdict.
        self.reports.failed = failed
        for report in reports:
            with contextlib.suppress(Untrusted):  # its author may have been revoked meanwhile
                self.reports.add(read_report(report))
        if is_final:
            self._is_compared = self._is_final = True
            self.comparison = Comparison(*comparison) if comparison else None
