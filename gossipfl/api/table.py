"""Shows the rows of a file as arrays."""

from collections.abc import Iterable, Mapping
from itertools import islice
from pathlib import Path
from typing import Any, Final, Unpack

import numpy as np
from numpy.typing import NDArray

from gossipfl.api.data import Data, find_data
from gossipfl.api.keywords import ReadOptions
from gossipfl.common.options import keywords_in_errors, read_options
from gossipfl.data.cleaning.survey import Finding
from gossipfl.data.dataset import Dataset
from gossipfl.data.preprocessing.arrays import Arrays, raw_readings
from gossipfl.data.recordings.folder import has_examples, has_pictures
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.opening import survey_file
from gossipfl.data.table import Column, count_rows
from gossipfl.errors import DataError
from gossipfl.tasks.manifests import propose_for_recordings, schema_like
from gossipfl.tasks.reading import are_recordings, infer_schema, propose_schema
from gossipfl.tasks.reading import read as read_dataset
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import ModelSpec

MS: Final = 1000
SHOWN_MAX: Final = 12
TEXT_MAX: Final = 256


class Table:
    """A file as gossipfl reads it.

    >>> table = gossipfl.read("rooms.csv", target="window")
    >>> table.kinds["celsius"], table.features.shape
    ('number', (300, 3))

    columns: an array for each column of the file, by name. Missing readings are NaN, NaT or "".
    kinds: "number", "flag" or "category" for inputs. For other columns, the reason why not.
    notes: corrections, and rows that were left out.

    The training data, if a target was given:
    inputs: names of the features of a row.
    features: [n, features], with missing readings filled in; a window of rows lies flat.
    targets: labels [n], or values f32[n] or f32[n, values].
    classes: the different labels, or empty for values.
    """

    def __init__(
        self,
        columns: Mapping[str, NDArray[Any]],
        kinds: Mapping[str, str],
        schema: Schema | None = None,
        examples: Dataset | None = None,
    ) -> None:
        self.columns = dict(columns)
        self.kinds = dict(kinds)
        self.notes = () if examples is None else examples.notes
        self._parts = None if schema is None or examples is None else (schema, examples)

    @property
    def inputs(self) -> tuple[str, ...]:
        return self._learnt[0].present_names

    @property
    def classes(self) -> tuple[str, ...]:
        return self._learnt[0].classes

    @property
    def features(self) -> NDArray[np.floating[Any]]:
        schema, examples = self._learnt
        return raw_readings(examples.features, schema)

    @property
    def targets(self) -> NDArray[Any]:
        schema, examples = self._learnt
        if schema.classes:
            return np.array(schema.classes)[examples.class_indices]
        return examples.targets[:, 0] if schema.values == 1 else examples.targets

    def __repr__(self) -> str:
        rows = len(next(iter(self.columns.values()), ()))
        shown = [f"{name}: {kind}" for name, kind in islice(self.kinds.items(), SHOWN_MAX)]
        more = ", ..." if len(self.kinds) > SHOWN_MAX else ""
        return f"<Table of {count_rows(rows)}; {', '.join(shown)}{more}>"

    @property
    def _learnt(self) -> tuple[Schema, Dataset]:
        if self._parts is None:
            raise DataError('name the column to predict: gossipfl.read(path, target="...")')
        return self._parts


@keywords_in_errors()
def read(
    data: "Data", target: str | Iterable[str] | None = None, **options: "Unpack[ReadOptions]"
) -> Table:
    """Read a file as `train` and all nodes do.

    data: as for `train`.
    target: the column to predict, or several with values.
    options: the options of `gossipfl data show`, with underscores: separator=";", window=24.
    Raises ConfigError for wrong options, and DataError, which names the place in the file.
    """
    targets = (target,) if isinstance(target, str) else tuple(target or ())
    spec = read_options(ModelSpec, {"target": targets, **options})
    file = find_data(data)
    if isinstance(file, Arrays) or has_examples(file) or are_recordings(file, spec):
        if has_pictures(file):
            schema = schema_like(file, spec)
        elif isinstance(file, Path) and are_recordings(file, spec):
            schema = propose_for_recordings(file, spec).schema
        else:
            schema = infer_schema(file)
        examples = read_dataset(file, schema=schema, given=spec.format)
        columns = dict(zip(schema.names, examples.features.T, strict=True))
        return Table(columns, dict.fromkeys(columns, "number"), schema, examples)
    if not targets:
        return _table(survey_file(file, spec.format))
    proposal = propose_schema(file, targets, spec.windowing(), spec.choices(), spec.format)
    schema = proposal.schema.without_extractor()
    made = proposal.examples
    if schema is not proposal.schema:  # `Model.predict` takes the readings
        made = task_of(schema).builder.examples(made.timeline, spec.format)
    return _table(proposal.findings, schema, made.dataset)


def _table(
    findings: Iterable[Finding], schema: Schema | None = None, examples: Dataset | None = None
) -> Table:
    named = [each for each in findings if each.name]
    kinds = {each.name: each.reason or each.kind for each in named}
    return Table({each.name: _cells(each.column) for each in named}, kinds, schema, examples)


def _cells(column: Column) -> NDArray[Any]:
    """The cells as a NumPy array. Times without a date become seconds."""
    if column.kind == "words":
        # A NumPy text takes as much memory as the longest one of its array.
        is_long = max(map(len, column.words), default=0) > TEXT_MAX
        return np.array([*column.words, ""], object if is_long else str)[column.values]
    if column.has_dates:
        return np.where(column.missing, np.nan, column.values * MS).astype("datetime64[ms]")
    return column.numbers() if column.offset else column.in_seconds().values
