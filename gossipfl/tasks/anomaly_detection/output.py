"""Writes the anomaly scores of rows, as CSV or as JSON lines."""

from collections.abc import Iterator, Sequence
from itertools import chain
from pathlib import Path
from typing import Any

from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.readings import scored_names
from gossipfl.tasks.anomaly_detection.scoring import ScoredBatch, score_parts, score_stream
from gossipfl.tasks.live.entities import significant
from gossipfl.tasks.output import Output, Writer
from gossipfl.tasks.predictions import Stream
from gossipfl.tasks.printer import Printer


class ScoreWriter(Writer[ScoredBatch]):
    """A column is named only if the row is anomalous."""

    def __init__(self, output: Output, columns: Sequence[str]) -> None:
        """columns: names of those that are scored."""
        super().__init__(output, ("unusual", "level", "column"))
        self._columns = list(map(output.named, columns))

    def cells(self, batch: ScoredBatch) -> list[list[Any]]:
        is_anomaly, scores, columns = self._found(batch)
        return [["yes" if each else "no" for each in is_anomaly], scores, columns]

    def records(self, batch: ScoredBatch) -> Iterator[dict[str, Any]]:
        rows = zip(*self._found(batch), batch.scores.columns, batch.expected.tolist(), strict=True)
        for *found, scores, expected in rows:
            # Switches have no score while a device learns.
            own = scores.tolist() + [0.0] * (len(self._columns) - len(scores))
            columns = {
                name: {"level": significant(score, 3), "expected": significant(value, 6)}
                for name, score, value in zip(self._columns, own, expected, strict=True)
            }
            yield dict(zip(self.names, found, strict=True)) | {"columns": columns}

    def _found(self, batch: ScoredBatch) -> tuple[list[bool], list[float | None], list[str | None]]:
        scores = batch.scores
        is_anomaly = scores.is_anomaly.tolist()
        places = zip(is_anomaly, scores.column, strict=True)
        columns = [self._columns[place] if is_set else None for is_set, place in places]
        return is_anomaly, [significant(each, 3) for each in scores.score.tolist()], columns


class ScorePrinter(Printer):
    def predict_file(self, builder: ExampleBuilder, path: Path, given: FileFormat) -> None:
        assert isinstance(builder, NextRowBuilder)
        parts = builder.read_parts(path, given, self.model.row_scale, self.output.note)
        first = next(parts)  # an invalid file leaves no header in the output
        found = score_parts(self.model, chain([first], parts), self.output.note)
        self._score_writer().write(found)

    def predict_stream(self, stream: Stream, given: FileFormat) -> None:
        found = score_stream(self.model, stream, given, self.output.note)
        self._score_writer().write(found, live=True)

    def _score_writer(self) -> ScoreWriter:
        if self.output.has_range:
            self.output.note("--range has no effect: anomaly scores have no intervals")
        return ScoreWriter(self.output, scored_names(self.schema))
