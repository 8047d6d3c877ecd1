"""Derives the schema of anomaly detection from a file of normal operation."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.common.vocabulary.conditions import names_condition
from gossipfl.data.cells.words import find_name
from gossipfl.data.cleaning.survey import Finding, is_flag, survey, used_words
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.kinds import ColumnKind
from gossipfl.data.recipe import ColumnRule, Grid
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.resampling.pace import main_step
from gossipfl.data.schema import Anomalies, Schema
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.schema_inference.columns import spelling
from gossipfl.data.schema_inference.proposal import Proposal, Proposer
from gossipfl.data.schema_inference.rows import windows_in_rows
from gossipfl.data.signals.extractor import ROWS_USUAL
from gossipfl.data.table import Column, Table
from gossipfl.data.transforms.picture_inputs import STATISTICS
from gossipfl.data.windows import Windowing
from gossipfl.tasks.anomaly_detection.columns import (
    find_scored,
    says_events,
    unscored_hints,
)
from gossipfl.tasks.anomaly_detection.long_logs import sampled
from gossipfl.tasks.conflicts import refuse

# A shorter file can miss even the daily range of its readings. In longer ones, slow columns only
# get wider limits, because their changes do not show a fault that lasts.
SHORT_S: Final = 2 * 86_400
WANDERING: Final = (
    "most readings rise or fall so slowly that the file does not show their whole range, so only "
    "their changes are scored (--judge levels scores the readings themselves)"
)


def window_schema(schema: Schema) -> Schema:
    """The schema of `window_anomalies` for the same windows. Raises ConfigError."""
    if medium_of(schema).is_pictures:
        target = "features of the picture"
        return attrs.evolve(schema, target=target, values=STATISTICS, window_anomalies=True)
    if schema.extractor is None:
        refuse("anomalies", "plain arrays")
    small = attrs.evolve(schema.extractor, form="small", limits=b"")
    target = "features of the window"
    return attrs.evolve(
        schema, front_end=small, target=target, values=small.inputs, window_anomalies=True
    )


class AnomalyProposer(Proposer):
    """All columns with measurements are targets."""

    is_series = True

    def __init__(
        self, targets: Sequence[str], windowing: Windowing, choices: Choices, given: FileFormat
    ) -> None:
        super().__init__((), windowing, choices, given)
        self._asked = choices
        self._steady: tuple[str, ...] = ()
        self._kind: Anomalies = "levels" if choices.anomalies == "auto" else choices.anomalies

    def whole_windows(self, table: Table) -> tuple[Schema, str] | None:
        if self.choices.anomalies != "auto" or self.choices.rare:  # options for separate sensors
            return None
        found = windows_in_rows(table, self.choices, self.given.rate)
        return found and (window_schema(found[0]), found[1])

    def signal_windowing(self) -> Windowing | None:
        return None if self.choices.front_end == "none" else self.choices.windowing

    @staticmethod
    def for_signal(schema: Schema) -> Schema:
        return window_schema(schema)

    def is_channel(self, column: Column) -> bool:
        if column.kind != "numbers" or says_events(column):
            return False
        return not names_condition(column.name) or bool(np.nansum(column.numbers() % 1))

    def followed_kinds(self, kinds: Mapping[str, ColumnKind]) -> Mapping[str, ColumnKind]:
        return kinds

    def choose(self, whole: Timeline) -> Timeline:
        whole = sampled(whole)
        choices = self.choices
        remedy = "name one of them in --without"
        without = [spelling(name, whole.table, remedy) for name in choices.without]
        findings = survey(whole.table, ())
        found = find_scored(findings, choices.increases, without, whole.table.source, choices.kinds)
        totals = (f.name for f in findings if f.name in choices.increases)
        self.targets = found.names
        self.choices = attrs.evolve(
            choices,
            columns=(*choices.columns, *found.constant),
            without=(*without, *(name for name in found.unused if name not in choices.columns)),
            increases=(*found.totals, *(name for name in totals if name not in found.names)),
            predict="value",
        )
        is_short = whole.elapsed is None or np.ptp(whole.elapsed) < SHORT_S
        if choices.anomalies == "auto" and found.wander and is_short:
            self._kind = "changes"
            self._steady = found.steady
        return whole

    def rule(self, finding: Finding) -> ColumnRule:
        """A switch that never changes in this file is still a switch."""
        is_still = finding.kind == "constant" and finding.column.kind == "words"
        if is_still and is_flag(used_words(finding.column)):
            finding = attrs.evolve(finding, kind="flag")
        return super().rule(finding)

    def schema(self, timeline: Timeline, findings: Sequence[Finding], grid: Grid | None) -> Schema:
        schema = super().schema(timeline, findings, grid)
        if grid is None and timeline.elapsed is not None:
            schema = attrs.evolve(schema, step_s=main_step(timeline.elapsed))
        return attrs.evolve(
            schema, anomalies=self._kind, steady=self._steady, rare=self._asked.rare
        )

    def hints(self, timeline: Timeline, found: Proposal) -> Iterator[str]:
        yield from super().hints(timeline, found)
        if timeline.times is None:
            yield (
                "the file has no times, so its rows are taken as successive readings of one "
                "machine: for independent rows, an outlier also flags the normal rows after it"
            )
        if timeline.times is None and len(self.targets) >= ROWS_USUAL:
            yield (
                f"its {len(self.targets):,} columns count as separate sensors; if each row is a "
                "window of a signal, add --front-end small"
            )
        if self._asked.anomalies == "auto" and self._kind == "changes":
            yield WANDERING
        without = [find_name(name, timeline.table.names) or name for name in self._asked.without]
        yield from unscored_hints(found.findings, found.schema, found.kinds, without)
