"""Writes the most likely classes, and reports how often they are right."""

from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from attrs import evolve

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.common.listing import escaped, first_names
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.learning.quality import describe_classes, doubt
from gossipfl.learning.report import ClassReport, probabilities
from gossipfl.tasks.details import DIGITS
from gossipfl.tasks.outcome import Outcome, Reporter, class_hits
from gossipfl.tasks.output import Output, PredictionWriter
from gossipfl.tasks.predictions import PredictedBatch
from gossipfl.tasks.printer import Printer
from gossipfl.tasks.reports import Assessment, Line, TextTable, accuracy_line, percent

_PAIR: Final = ("class", "probability")


class ClassWriter(PredictionWriter):
    """Writes `Output.top` classes for each row, each with its probability."""

    def __init__(self, output: Output, classes: Sequence[str]) -> None:
        self._top = min(output.top, len(classes))
        more = (f"{name}_{place}" for place in range(2, self._top + 1) for name in _PAIR)
        super().__init__(output, [*_PAIR, *more])
        # Objects, because text of NumPy would be converted again for each row.
        self._classes = np.array(list(map(output.named, classes)), object)

    def columns(self, outputs: Float32Array) -> list[list[Any]]:
        shares = probabilities(outputs)
        best = np.argsort(-shares, axis=1, kind="stable")[:, : self._top]
        found = np.take_along_axis(shares, best, 1)
        names = self._classes[best]
        names[found < self.output.sure] = None
        pairs = zip(names.T, np.round(found, DIGITS).T, strict=True)
        return [column.tolist() for pair in pairs for column in pair]

    def batch_columns(self, batch: PredictedBatch) -> list[list[Any]]:
        softened = batch.assessment.softened if batch.assessment else None
        return self.columns(batch.outputs if softened is None else softened)

    def record(self, cells: Sequence[Any]) -> dict[str, Any]:
        ranked = [dict(zip(_PAIR, cells[i : i + 2], strict=True)) for i in range(0, len(cells), 2)]
        return ranked[0] | ({"top": ranked} if self._top > 1 else {})


def assess_classes(report: ClassReport, classes: Sequence[str], noun: str = "rows") -> Assessment:
    """The accuracy, the confusion matrix, and recall, precision and F1 of each class."""
    scores = {"recall": report.recall, "precision": report.precision, "f1": report.f1}
    rows = zip(classes, report.confusion.tolist(), *scores.values(), strict=True)
    table = TextTable(
        ("true class", *classes, "recall", "precision", "F1"),
        [(name, *map(str, row), *map(percent, shares)) for name, row, *shares in rows],
        f"{noun} by predicted class",
    )
    plain = {
        "samples": report.samples,
        "accuracy": report.accuracy,
        "loss": report.loss,
        **{key: dict(zip(classes, shares, strict=True)) for key, shares in scores.items()},
        "classes": list(classes),
        "confusion": report.confusion.tolist(),
    }
    return Assessment(report, plain, [accuracy_line(report, noun), table])


class ClassReporter(Reporter):
    """Names the classes, and how well each is recognised."""

    @property
    def purpose(self) -> str:
        return f"{super().purpose} ({', '.join(self.schema.classes)})"

    def describe(self) -> str:
        schema = self.schema
        aim = f"one of {len(schema.classes)} classes ({first_names(schema.classes, 6)})"
        return f"Predicts {schema.target[0]}: {aim}, from {schema.describe_inputs()}"

    def describe_outcome(self, outcome: Outcome, kept: str, test: Sequence[Line]) -> list[Line]:
        first, *others = super().describe_outcome(outcome, kept, test)
        classes = describe_classes(class_hits(outcome), self.schema.noun)
        return [first, *[f"recognised: {classes}"] * bool(classes), *others]

    def assess(self, model: UsableModel, examples: Dataset) -> Assessment:
        report = model.judge(examples)
        assert isinstance(report, ClassReport)
        found = assess_classes(report, self.schema.classes, self.schema.noun)
        return self._with_unknown(found, examples)

    def _with_unknown(self, found: Assessment, examples: Dataset) -> Assessment:
        """Rows of a class that the model lacks are wrong answers, so the first line has them."""
        schema = self.schema
        report = found.report
        unknown = examples.unknown
        count = unknown.total()
        # Of windows, only the rows or recordings with such a class were counted.
        are_rows = schema.noun == "rows" and schema.windowing == WHOLE_ROWS
        are_examples = are_rows or schema.noun == "pictures"
        total = report.samples + count
        accuracy = int(report.confusion.trace()) / total if are_examples or not count else None
        plain = found.plain | {"unknown_classes": dict(unknown), "accuracy_with_unknown": accuracy}
        if not count:
            return evolve(found, plain=plain)
        names = escaped(first_names([repr(name[:40]) for name, _ in unknown.most_common()], 3))
        known, *rest = found.lines
        if accuracy is None:
            lines = [f"{known}, but only among the model's classes: it can never answer {names}"]
        else:
            lines = [
                f"accuracy {accuracy:.2%} of {total} {schema.noun}{doubt(total)}, counting as "
                f"wrong {count} with a class that the model does not know: {names}",
                f"among its own classes: {known}",
            ]
        return evolve(found, plain=plain, lines=[*lines, *rest])


class ClassPrinter(Printer):
    def writer(self) -> PredictionWriter:
        return ClassWriter(self.output, self.schema.classes)
