"""Writes predictions as CSV or as JSON lines."""

import csv
import io
import json
import math
from abc import ABC, abstractmethod
from collections import Counter, OrderedDict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, Protocol, TextIO

import numpy as np
from attrs import Factory, define, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array
from gossipfl.data.cells.spreadsheets import as_text
from gossipfl.data.table import Column, count_rows
from gossipfl.learning.report import label_probabilities
from gossipfl.tasks.details import DIGITS, Details
from gossipfl.tasks.predictions import PredictedBatch

NO_ANSWER: Final = {
    "error": "readings: the row has none that the model can read, or completes no window",
    "field": "readings",
    "status": 422,
}


@define
class RowIds:
    """The ids that a caller has given to its lines.

    waiting: those without an answer so far, by the numbers of their lines.
    answers_all: whether an id without a prediction gets an error, because its caller may wait.
    """

    waiting: OrderedDict[int, str | int] = Factory(OrderedDict)
    answers_all: bool = False

    def added_to(self, records: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]:
        """The records with their ids, and between them the errors of skipped lines."""
        for record in records:
            line = record.get("line", 0)
            yield from self._errors_before(line)
            name = self.waiting.pop(line, None)
            yield record if name is None else record | {"id": name}

    def refuse_rest(self, file: TextIO) -> None:
        """Write the errors when all lines so far have been processed."""
        for error in self._errors_before(math.inf):
            print(json.dumps(error), file=file, flush=True)

    def _errors_before(self, end: float) -> Iterator[dict[str, Any]]:
        while self.answers_all and self.waiting and next(iter(self.waiting)) < end:
            line, name = self.waiting.popitem(last=False)
            yield {"line": line, "id": name, **NO_ANSWER}


@frozen(kw_only=True)
class Output:
    """Where and how `gossipfl predict` writes.

    times: whether to write the time of each row.  top: number of classes for each row.
    sure: probability from 0 to 1 below which a class is unknown.
    level: percentage of the values that a prediction interval should hold.
    has_range, explains: whether the user has asked for intervals, and for reasons.
    whole: whether each recording gets one line, instead of each of its windows.
    ids: JSON repeats them.
    """

    file: TextIO
    note: Callable[[str], None]
    now_s: float
    as_json: bool = False
    times: bool = False
    top: int = 1
    sure: float = 0.0
    level: float = 90.0
    has_range: bool = False
    explains: bool = False
    whole: bool = False
    ids: RowIds = Factory(RowIds)

    def named(self, name: str) -> str:
        """A name from the data, so that spreadsheets do not take it for a formula."""
        return name if self.as_json else as_text(name)


class Batch(Protocol):
    """Successive rows of a file with their results."""

    @property
    def lines(self) -> NDArray[np.int64]: ...

    @property
    def times(self) -> Column | None: ...


class Writer[B: Batch](ABC):
    """Writes a line for each row: its number, perhaps its time, and the columns of a task."""

    def __init__(self, output: Output, names: Sequence[str]) -> None:
        self.output = output
        self.names = names

    @abstractmethod
    def cells(self, batch: B) -> list[list[Any]]:
        """The content of each column of the CSV."""

    @abstractmethod
    def records(self, batch: B) -> Iterable[dict[str, Any]]:
        """The JSON object of each row."""

    def headings(self) -> Sequence[str]:
        """The name of each of `cells`."""
        return self.names

    def heads(self, batch: B) -> list[list[Any]]:
        """The content of the first columns."""
        times = [_stamps(batch.times, len(batch.lines))] if self.output.times else []
        return [batch.lines.tolist(), *times]

    def write(self, found: Iterable[B], *, live: bool = False, keys: Sequence[str] = ()) -> None:
        """live: write each batch at once, because the program that reads it may wait for it.

        keys: names of the first columns, if these are not line and time.
        """
        output = self.output
        keys = keys or ("line", "time")[: 1 + self.output.times]
        if not output.as_json:
            _write_lines(output.file, [[*keys, *self.headings()]])
        output.file.flush()
        for batch in found:
            heads = self.heads(batch)
            if output.as_json:
                rows = zip(*heads, self.records(batch), strict=True)
                records = (dict(zip(keys, head, strict=True)) | own for *head, own in rows)
                named = output.ids.added_to(records) if output.ids.waiting else records
                output.file.write("".join(f"{json.dumps(record)}\n" for record in named))
            else:
                _write_lines(output.file, zip(*heads, *self.cells(batch), strict=True))
            if live:
                output.file.flush()
        output.file.flush()


class PredictionWriter(Writer[PredictedBatch]):
    """Writes the values of a model, or the probability of each label.

    Only JSON names the input that is out of range for each row, because programs know the columns
    of the CSV by their places. With CSV, a note counts these rows.
    """

    def __init__(self, output: Output, names: Sequence[str], *, is_binary: bool = False) -> None:
        super().__init__(output, list(map(output.named, names)))
        self._is_binary = is_binary
        self._out_of_range = Counter[str]()
        self._details: Details | None = None

    def adding(self, details: Details) -> PredictionWriter:
        """This writer, which from now on also writes the assessment of each batch."""
        self._details = details
        return self

    def headings(self) -> Sequence[str]:
        further = () if self._details is None else self._details.headings()
        return [*self.names, *map(self.output.named, further)]

    def batch_columns(self, batch: PredictedBatch) -> list[list[Any]]:
        """The `columns` of a batch."""
        return self.columns(batch.outputs)

    def columns(self, outputs: Float32Array) -> list[list[Any]]:
        """The content of each column for a model's outputs f32[n, k]."""
        if self._is_binary:
            return [each.tolist() for each in np.round(label_probabilities(outputs), DIGITS).T]
        # The shortest text of a float32.
        return [[float(str(value)) for value in column] for column in outputs.T]

    def record(self, cells: Sequence[Any]) -> dict[str, Any]:
        """The JSON object for one row of these columns."""
        what = "probabilities" if self._is_binary else "values"
        return {what: dict(zip(self.names, cells, strict=True))}

    def cells(self, batch: PredictedBatch) -> list[list[Any]]:
        self._out_of_range.update(filter(None, batch.out_of_range))
        if self._details is None or batch.assessment is None:
            return self.batch_columns(batch)
        return self.batch_columns(batch) + self._details.cells(batch.assessment)

    def records(self, batch: PredictedBatch) -> Iterator[dict[str, Any]]:
        details: Iterable[dict[str, Any]] = [{}] * len(batch.outputs)
        if self._details is not None and batch.assessment is not None:
            details = self._details.records(batch.assessment)
        rows = zip(*self.batch_columns(batch), batch.out_of_range, details, strict=True)
        for *cells, column, further in rows:
            yield self.record(cells) | ({"unusual": column} if column else {}) | further

    def heads(self, batch: PredictedBatch) -> list[list[Any]]:
        return [*batch.heads.values()] or super().heads(batch)

    def write(
        self, found: Iterable[PredictedBatch], *, live: bool = False, keys: Sequence[str] = ()
    ) -> None:
        super().write(found, live=live, keys=keys)
        if self._out_of_range:
            columns = ", ".join(
                f"{name} in {rows:,}" for name, rows in self._out_of_range.most_common(3)
            )
            self.output.note(
                f"readings in {count_rows(self._out_of_range.total())} are unlike all from which "
                f"the model has learnt ({columns}); --json says which"
            )


def _write_lines(file: TextIO, rows: Iterable[Sequence[Any]]) -> None:
    """Write CSV at once, because standard output is slow for many short texts.

    rows: with names as `Output.named` returns them. Repeating that for each row would take long.
    """
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(rows)
    file.write(text.getvalue())


def _stamps(times: Column | None, rows: int) -> list[str | float | None]:
    """The time of each row as text, or None. Without a date, seconds since a start are numbers."""
    if times is None:
        return [None] * rows
    missing = times.missing
    seconds = np.where(missing, 0.0, times.values)
    texts: list[Any] = seconds.tolist()
    if times.daily or times.has_dates:
        moments = np.datetime_as_string(np.round(seconds * 1000).astype("datetime64[ms]"))
        first = 11 if times.daily else 0
        end = "Z" if times.utc else ""
        texts = [f"{t[first:].removesuffix('.000').replace('T', ' ')}{end}" for t in moments]
    return [None if gap else text for gap, text in zip(missing.tolist(), texts, strict=True)]
