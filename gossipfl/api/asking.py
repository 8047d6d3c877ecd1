"""Answers readings by name with a model of the program's own, as a node would."""

import time
from typing import Any

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.api.batches import as_rows, make_requests
from gossipfl.common.arrays import Mask
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Inputs, notes_on_absent, of_examples
from gossipfl.data.preprocessing.named_rows import SOURCE
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.client import unless_refused
from gossipfl.jobs.calls.reading import Examples, Reader
from gossipfl.jobs.calls.requests import is_level
from gossipfl.jobs.calls.values import as_json
from gossipfl.tasks.registry import task_of


def _open_reader(schema: Schema, given: FileFormat) -> Reader:
    """Raises DataError unless the model takes readings by name."""
    check_task(schema)
    own = given.as_node(None, None) if isinstance(given, NodeFormat) else given
    return Reader(schema, own)


def read_named(rows: list[Any], schema: Schema, given: FileFormat, scale: Scale | None) -> Inputs:
    """An example for each dict, or one for all if the model takes a window. Raises DataError."""
    reader = _open_reader(schema, given)
    examples = reader.read(_as_requests(rows, reader), scale, time.time())
    return evolve(of_examples(SOURCE, examples.inputs), gaps=_find_gaps(examples, reader))


def predict_named(answerer: Answerer, rows: list[Any]) -> NDArray[Any]:
    """`Model.predict` of the same. Raises DataError."""
    examples = answerer.read(_as_requests(rows, answerer.reader), time.time())
    if gaps := _find_gaps(examples, answerer.reader):
        inputs = evolve(of_examples(SOURCE, examples.inputs), gaps=gaps)
        warn_caller(notes_on_absent(inputs, answerer.base.local_columns))
    manifest = answerer.base.manifest
    answers = task_of(manifest.schema).answers
    return answers.from_outputs(manifest, answerer.outputs(examples.inputs))


def _as_requests(rows: list[Any], reader: Reader) -> list[Any]:
    return rows if reader.rows_needed == 1 else [rows]


def _find_gaps(examples: Examples, reader: Reader) -> dict[str, Mask]:
    """It warns of them. Raises the first refusal."""
    if examples.refusals:
        raise examples.refusals[min(examples.refusals)]
    if not np.count_nonzero(examples.states):
        return {}
    gaps = reader.gaps_of(examples.states)
    warn_caller(f"{name} is missing, so the answer is less sure" for name in sorted(gaps))
    return gaps


def open_answerer(model: UsableModel, given: FileFormat) -> Answerer:
    """Raises DataError unless the model takes readings by name."""
    return Answerer(model, _open_reader(model.manifest.schema, given))


def ask_model(answerer: Answerer, readings: Any, explains: Any, level: Any) -> Any:
    """What a node with this model would reply. Raises DataError."""
    rows = as_rows(readings)
    is_batch = isinstance(rows, list)
    if type(explains) is bool and is_level(level):
        replies = answerer.answer_rows(rows if is_batch else [rows], level, explains, time.time())
    else:  # each request has its own, or gets a refusal
        document = as_json(make_requests("readings", rows, explain=explains, range=level))
        answers = answerer.answer(document if is_batch else [document], time.time())
        replies = [reply for reply, _ in answers]
    return replies if is_batch else unless_refused(replies[0])
