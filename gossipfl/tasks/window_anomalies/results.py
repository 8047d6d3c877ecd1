"""The scores of windows, for `gossipfl predict` and for Python."""

from collections import Counter
from collections.abc import Callable, Iterator
from itertools import chain, groupby
from pathlib import Path
from typing import Any

import attrs
import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.common.warn import warn_caller
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.recordings.examples import reading_all
from gossipfl.data.recordings.media import medium_of
from gossipfl.learning.learner import Evaluation
from gossipfl.tasks.anomaly_detection.answers import Judgement
from gossipfl.tasks.answers import Answers
from gossipfl.tasks.live.entities import significant
from gossipfl.tasks.output import Output, PredictionWriter
from gossipfl.tasks.predictions import PredictedBatch
from gossipfl.tasks.printer import Printer
from gossipfl.tasks.window_anomalies.scorers import AnyScorer, explain_score, scorer_of
from gossipfl.tasks.window_anomalies.subjects import subject_of


def judge(scorer: AnyScorer, features: Float32Array) -> Judgement:
    """The scores of windows f32[n, f]. Only unusual ones have a finding."""
    scores = scorer.scores(features)
    model = scorer.model
    is_unusual = scores.levels >= 1
    findings = [""] * len(features)
    for place in np.flatnonzero(is_unusual):
        found = explain_score(scorer, features[place], int(scores.modes[place]))
        findings[place] = subject_of(model.manifest.schema).describe(found)
    return Judgement(
        rows=np.arange(len(features), dtype=np.int64),
        unusual=is_unusual,
        levels=scores.levels,
        columns=np.array(findings, np.str_),
        expected=np.empty((len(features), 0)),
    )


def whole_recordings(
    model: UsableModel, path: Path, given: FileFormat, note: Callable[[str], object]
) -> Iterator[tuple[str, Float32Array]]:
    """The name of each recording, and the features f32[n, f] of its windows. Raises DataError."""
    reading = reading_all(path, model.manifest.schema, given)
    for number, parts in groupby(reading, lambda part: int(part.clips[0])):
        yield reading.clips[number].name, np.concatenate([part.features for part in parts])
    for each in reading.notes():
        note(each)


class ScoreWriter(PredictionWriter):
    """With `Output.whole`, a batch is one recording. Its level is the mean of its windows."""

    def __init__(self, model: UsableModel, output: Output) -> None:
        super().__init__(output, ("unusual", "level", "finding"))
        self._scorer = scorer_of(model)

    def cells(self, batch: PredictedBatch) -> list[list[Any]]:
        is_unusual, *others = self._found(batch)
        return [["yes" if each else "no" for each in is_unusual], *others]

    def records(self, batch: PredictedBatch) -> Iterator[dict[str, Any]]:
        for cells in zip(*self._found(batch), strict=True):
            yield dict(zip(self.names, cells, strict=True))

    def _found(self, batch: PredictedBatch) -> list[list[Any]]:
        found = judge(self._scorer, batch.features)
        levels = found.levels.tolist()
        findings = found.columns.tolist()
        if self.output.whole:
            levels = [float(found.levels.mean())]
            counts = Counter(filter(None, findings))
            findings = [counts.most_common(1)[0][0] if levels[0] >= 1 else ""]
        return [
            [each >= 1 for each in levels],
            [significant(each, 3) for each in levels],
            [each or None for each in findings],
        ]


class WindowAnswers(Answers):
    """Predictions say whether a window is unusual."""

    @property
    def scored(self) -> tuple[str, ...]:
        return self.model.manifest.schema.extractor_channels

    def predict(self, readings: Any) -> Any:
        return judge(scorer_of(self.model), self.read(readings).values).unusual

    def judge(self, readings: Any) -> Judgement:
        inputs = self.read(readings)
        return attrs.evolve(judge(scorer_of(self.model), inputs.values), rows=self.rows_of(inputs))

    def wholes(self, path: Path) -> dict[str, Any]:
        scorer = scorer_of(self.model)
        found = whole_recordings(self.model, path, self.given, lambda note: warn_caller([note]))
        return {name: bool(scorer.scores(each).levels.mean() >= 1) for name, each in found}

    def describe(self, validation: Evaluation | None) -> str:
        return f"that judges {subject_of(self.model.manifest.schema).by_size}"


class WindowPrinter(Printer):
    def writer(self) -> PredictionWriter:
        return ScoreWriter(self.model, self.output)

    def predict_file(self, builder: ExampleBuilder, path: Path, given: FileFormat) -> None:
        has_pictures = medium_of(self.schema).is_pictures and not is_npz(path)
        if not (self.output.whole or has_pictures):
            return super().predict_file(builder, path, given)
        batches = (
            PredictedBatch(
                np.zeros(1, np.int64), None, each, [""], each, {"file": [self.output.named(name)]}
            )
            for name, each in whole_recordings(self.model, path, given, self.output.note)
        )
        return self.writer().write(chain([next(batches)], batches), keys=["file"])
