"""Takes the rows of one machine through all checks, for nodes and for commands.

The checks get no inputs from history. Those would repeat a faulty reading in the rows after it.
"""

from collections.abc import Sequence

import numpy as np
from attrs import evolve, frozen

from gossipfl.common.arrays import IndexArray, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.interludes import Interludes
from gossipfl.data.quality.checks.jumps import Jumps
from gossipfl.data.quality.checks.nonsense import Labels
from gossipfl.data.quality.checks.strays import Strays
from gossipfl.data.quality.checks.stuck import Stuck, StuckInputs
from gossipfl.data.quality.checks.units import Units
from gossipfl.data.quality.finding import POLICY, Action, Check, Finding, Reference
from gossipfl.data.quality.sizes import Lane, lanes_of
from gossipfl.data.schema import Schema


@frozen(eq=False)
class Screened:
    """rows: all that were screened, with limited values.  skipped, limited: bool[n].

    logged: the same rows for a shown error. A limited value can be true, so only codes stay so.
    codes: bool[n], these rows.
    """

    rows: Dataset
    skipped: Mask
    limited: Mask
    logged: Dataset
    codes: Mask
    findings: tuple[Finding, ...] = ()

    @classmethod
    def of(cls, rows: Dataset) -> Screened:
        none = np.zeros(len(rows), np.bool_)
        return cls(rows, none, none, rows, none)

    @property
    def places(self) -> IndexArray:
        """Those of the rows that teach."""
        return np.flatnonzero(~self.skipped)

    @property
    def usable(self) -> Dataset:
        """The rows that teach. If none does, all of them without their labels."""
        if self.skipped.all():
            return evolve(self.rows, targets=np.empty((len(self.rows), 0), np.float32))
        return self.rows.take(self.places) if self.skipped.any() else self.rows

    @property
    def sound(self) -> Dataset | None:
        """The rows without any finding."""
        places = np.flatnonzero(~(self.skipped | self.limited))
        return self.rows.take(places) if places.size else None

    @property
    def answerable(self) -> Dataset | None:
        """The rows whose labels can judge an answer, as they were logged."""
        places = np.flatnonzero(~(self.skipped | self.codes))
        return self.logged.take(places) if places.size else None

    def after(self, finding: Finding, flags: Mask) -> Screened:
        """With the policy applied to the rows that `flags` marks among the usable ones."""
        if not flags.any():
            return self
        places = self.places[flags]
        marked = np.zeros_like(self.skipped)
        marked[places] = True
        noted = evolve(self, findings=(*self.findings, finding))
        if Action.SKIP in POLICY[finding.cause]:
            return evolve(noted, skipped=self.skipped | marked)
        if Action.LIMIT in POLICY[finding.cause]:
            return noted._with_limits(finding, marked)
        return noted

    def _with_limits(self, finding: Finding, marked: Mask) -> Screened:
        assert finding.limited is not None
        assert finding.are_codes is not None
        rows = self.rows
        targets = rows.targets.copy()
        targets[marked] = finding.limited(rows.take(np.flatnonzero(marked)).without_history())
        codes = marked & finding.are_codes(rows.without_history())
        return evolve(
            self,
            rows=evolve(rows, targets=targets),
            limited=marked,
            logged=evolve(rows, targets=np.where(codes[:, None], targets, rows.targets)),
            codes=codes,
        )


class Screen:
    """All checks of one machine.  findings: of the latest `look`. Some may mark no row so far."""

    def __init__(
        self, schema: Schema, lanes: Sequence[Lane], mode: str, *, judges_rows: bool
    ) -> None:
        """lanes, mode: of the input statistics.  judges_rows: whether to find single rows too."""
        self.findings: Sequence[Finding] = ()
        self.labels = Labels(schema)
        self.units = Units(schema, lanes, mode, self.labels if judges_rows else None)
        # Each check gets the rows that those before it have left.
        self._checks: tuple[Check, ...] = (self.units, Stuck())
        if judges_rows:
            stuck = Stuck(schema.value_names), StuckInputs(schema, lanes)
            strays = Strays(schema, self.labels)
            values = self.labels, strays, Interludes(schema)
            self._checks = (Jumps(schema, lanes), *stuck, *values, self.units)

    def look(self, rows: Dataset, new: int | None = None) -> Screened:
        """See `Check`. It blocks."""
        screened = Screened.of(rows)
        findings = []
        for check in self._checks:
            is_whole = not screened.skipped.any()
            for finding in check.look(screened.usable.without_history(), new if is_whole else None):
                assert finding.rows is not None
                screened = screened.after(finding, finding.rows)
                findings.append(finding)
        self.findings = findings
        return screened

    def compare(self, reference: Reference) -> list[Finding]:
        """See `Check`."""
        return [finding for check in self._checks for finding in check.compare(reference)]

    def apply(self, rows: Dataset, *, are_checked: bool = False) -> Screened:
        """Follow the findings.  are_checked: whether these are the rows of the latest `look`."""
        screened = Screened.of(rows)
        for finding in self.findings:
            if are_checked and finding.rows is not None:
                screened = screened.after(finding, finding.rows)
            elif finding.among is not None and not screened.skipped.all():
                flags = finding.among(screened.usable.without_history())
                screened = screened.after(finding, flags)
        return screened


def screen(rows: Dataset, schema: Schema, reference: Reference) -> Screened:
    """Screen a whole log at once."""
    checks = Screen(schema, lanes_of(schema, rows.features.shape[1]), "feature", judges_rows=True)
    screened = checks.look(rows)
    return evolve(screened, findings=(*screened.findings, *checks.compare(reference)))
