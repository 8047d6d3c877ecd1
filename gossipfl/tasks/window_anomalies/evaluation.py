"""Compares the scores of windows with their classes, also for simulated nodes."""

from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean
from typing import Any, Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import names_condition
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.recordings.folder import has_examples, has_recordings, testing_part
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.data.sources import load
from gossipfl.data.table import missing_columns
from gossipfl.errors import ConfigError, DataError
from gossipfl.tasks.anomaly_detection.columns import says_events
from gossipfl.tasks.reports import Assessment, Line, Note, TextTable, percent
from gossipfl.tasks.trial import Found, Trial
from gossipfl.tasks.window_anomalies.builder import WindowBuilder
from gossipfl.tasks.window_anomalies.fitting import recordings_of
from gossipfl.tasks.window_anomalies.labels import Labels, find_normal
from gossipfl.tasks.window_anomalies.results import judge
from gossipfl.tasks.window_anomalies.scorers import fit_scorer, scorer_of
from gossipfl.tasks.window_anomalies.subjects import subject_of

UNLABELLED: Final = "without a class"


@frozen(kw_only=True)
class WindowReport:
    """samples, normal: number of all windows, and of the normal ones.

    in_alarm, found: share of the normal windows and of the others that are unusual, or None.
    auc: probability that another window has a higher score than a normal one, or None.
    recordings, recordings_auc: their number, and the same for their mean scores, as in DCASE.
    classes: by name, "windows", "in_alarm", "auc" against the normal ones, and the most frequent
        "finding".
    """

    samples: int
    normal: int
    in_alarm: float | None
    found: float | None
    auc: float | None
    recordings: int
    recordings_auc: float | None
    classes: dict[str, dict[str, Any]]


def area_under_curve(normal: Float32Array, others: Float32Array) -> float | None:
    """The area under the ROC curve of two sets of scores. None if one is empty."""
    if not (len(normal) and len(others)):
        return None
    ranks = [np.searchsorted(np.sort(normal), others, side) for side in ("left", "right")]
    return float(np.mean(ranks) / len(normal))


def read_labelled(
    schema: Schema, data: Path | Arrays, given: FileFormat, events: str | None, note: Note
) -> tuple[Dataset, Labels]:
    """Windows and their classes.  events: the column or field with these. Raises DataError."""
    builder = WindowBuilder(schema)
    if isinstance(data, Path) and not has_examples(data, schema):
        windows, labels = _read_table(builder, data, given, events)
    elif events is not None and not has_recordings(data, schema):
        raise ConfigError("--events names a column of a table; here, y has the classes")
    else:
        if (held := testing_part(data)) is not None:
            note(f"only {held} is evaluated")
        windows, labels = builder.labelled(held or data, given, events)
    for each in windows.notes:
        note(each)
    return windows, labels


def _read_table(
    builder: WindowBuilder, path: Path, given: FileFormat, name: str | None
) -> tuple[Dataset, Labels]:
    """A window has the class of its middle row."""
    with file_errors(path):
        table, _ = load(path, attrs.evolve(builder.selection(given), names=None), given, None)
        if name is not None and table.find(name) is None:
            raise missing_columns(table, [name], "name one of them in --events")
        examples = builder.examples(builder.arranged(table, given), given)
    table = examples.timeline.table
    classes = [column for column in table.columns if names_condition(column.name)]
    named = [table.find(name)] if name else [*filter(says_events, table.columns), *classes]
    column = next((each for each in named if each is not None), None)
    middles = examples.rows - builder.schema.windowing.length // 2
    labels = ["" if column is None else str(column.cell(row) or "0") for row in middles.tolist()]
    return examples.dataset, np.array([x.removesuffix(".0") for x in labels], np.str_)


def evaluate_windows(model: UsableModel, windows: Dataset, labels: Labels) -> WindowReport:
    """Without any class, all windows count as normal. Raises DataError if no class is normal."""
    is_normal = find_normal(labels) | (not any(labels))
    names = np.unique(labels).tolist()
    if len(names) > 1 and not is_normal.any():
        raise DataError(
            f"{windows.source}: which of {first_names(names, 5)} is normal? Call it so, or say "
            f'--labels "{names[-1]}=normal"'
        )
    found = judge(scorer_of(model), windows.features)
    classes = {}
    for name in sorted(names, key=lambda name: not is_normal[labels == name].any()):
        own = labels == name
        findings = Counter(found.columns[own & found.unusual].tolist())
        classes[name or UNLABELLED] = {
            "windows": int(own.sum()),
            "in_alarm": float(found.unusual[own].mean()),
            "auc": area_under_curve(found.levels[is_normal], found.levels[own & ~is_normal]),
            "finding": max(findings, key=findings.__getitem__, default=None),
        }
    false, true = (found.unusual[each] for each in (is_normal, ~is_normal))
    wholes = np.empty((2, 0), np.float32)
    if windows.recordings is not None and not medium_of(model.manifest.schema).is_pictures:
        places = np.unique(windows.recordings, return_inverse=True)[1]
        sums = [np.bincount(places, each) for each in (found.levels, is_normal)]
        wholes = (sums / np.bincount(places)).astype(np.float32)
    means = wholes[0]
    is_usual = wholes[1] > 0.5
    return WindowReport(
        recordings=len(means),
        recordings_auc=area_under_curve(means[is_usual], means[~is_usual]),
        samples=len(labels),
        normal=len(false),
        in_alarm=float(false.mean()) if len(false) else None,
        found=float(true.mean()) if len(true) else None,
        auc=area_under_curve(found.levels[is_normal], found.levels[~is_normal]),
        classes=classes,
    )


def assess_windows(report: WindowReport, noun: str = "windows") -> Assessment:
    """A line for all windows, and a table of the classes."""
    plain = attrs.asdict(report)
    lines: list[Line] = [f"{_summary(plain, noun)}, on {report.samples:,} {noun}"]
    if report.recordings_auc is not None:
        lines.append(f"whole recordings: AUC {report.recordings_auc:.3f}, on {report.recordings:,}")
    if [*report.classes] == [UNLABELLED]:
        has_files = report.recordings or noun == "pictures"
        where = "part of a file name, such as name2" if has_files else "column"
        lines.append(
            f"the {noun} have no classes, so all count as normal; --events can name their {where}"
        )
    if len(report.classes) > 1:
        rows = [
            (
                name,
                f"{x['windows']:,}",
                percent(x["in_alarm"]),
                "-" if x["auc"] is None else f"{x['auc']:.3f}",
                x["finding"] or "-",
            )
            for name, x in report.classes.items()
        ]
        lines.append(TextTable(("class", noun, "in alarm", "AUC", "mostly"), rows))
    return Assessment(report, plain, lines)


def _summary(found: Found, noun: str) -> str:
    shares = (
        (found["in_alarm"], f"the normal {noun}"),
        (found["found"], "those that are not normal"),
    )
    text = " and ".join(f"{share:.1%} of {what}" for share, what in shares if share is not None)
    return ("" if found["auc"] is None else f"AUC {found['auc']:.3f}; ") + f"in alarm: {text}"


class WindowTrial(Trial):
    """Measures a profile with a node's model on all normal windows, and evaluates that."""

    key = "anomalies"

    def usable(self, model: TrainedModel) -> TrainedModel:
        scorer = fit_scorer(model, self.readings.features, recordings_of(self.readings))
        return attrs.evolve(model, state=scorer.profile)

    def __call__(self, model: TrainedModel) -> dict[str, Any]:
        schema = model.manifest.schema
        data = self.test or self.data
        labelled = read_labelled(schema, data, self.given, None, lambda _: None)
        report = evaluate_windows(self.usable(model), *labelled)
        return attrs.asdict(report) | {"is_test": self.test is not None}

    @staticmethod
    def lines(found: Found, schema: Schema) -> list[str]:
        noun = subject_of(schema).noun
        learnt = f"{noun} of --data, whose normal ones nodes have learnt (name others with --test)"
        return [
            f"on {found['samples']:,} {f'test {noun}' if found['is_test'] else learnt}:",
            f"median node: {_summary(found, noun)}",
            f"worst node: {_summary(found['worst'], noun)}",
        ]

    @staticmethod
    def cells(runs: Sequence[Found]) -> dict[str, str]:
        forms = ("AUC", "auc", ".3f"), ("in alarm", "in_alarm", ".1%"), ("found", "found", ".1%")
        known = (each for each in forms if runs[0][each[1]] is not None)
        return {name: format(fmean(x[key] for x in runs), form) for name, key, form in known}
