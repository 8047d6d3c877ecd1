"""Answers readings by name with a model of the program's own, as a node would."""

import json
import time
from typing import Any

import numpy as np
from attrs import evolve

from gossipfl.answers.trained import UsableModel
from gossipfl.api.batches import split_requests
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Inputs, of_examples
from gossipfl.data.preprocessing.named_rows import SOURCE
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.client import encode, unless_refused
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import read_question


def _open_reader(schema: Schema, given: FileFormat) -> Reader:
    """Raises DataError unless the model takes readings by name."""
    check_task(schema)
    own = given.as_node(None, None) if isinstance(given, NodeFormat) else given
    return Reader(schema, own)


def read_named(rows: list[Any], schema: Schema, given: FileFormat, scale: Scale | None) -> Inputs:
    """An example for each dict, or one for all if the model takes a window. Raises DataError."""
    reader = _open_reader(schema, given)
    examples = []
    for readings in rows if reader.rows_needed == 1 else [rows]:
        question = read_question(json.loads(encode({"readings": readings})), reader.zone)
        examples.append(reader.read(question, scale, time.time()))
    names = sorted({name for example in examples for name in example.gaps})
    warn_caller(f"{name} is missing, so the answer is less sure" for name in names)
    gaps = {name: np.array([name in example.gaps for example in examples]) for name in names}
    inputs = np.array([example.inputs for example in examples])
    return evolve(of_examples(SOURCE, inputs), gaps=gaps)


def open_answerer(model: UsableModel, given: FileFormat) -> Answerer:
    """Raises DataError unless the model takes readings by name."""
    return Answerer(model, _open_reader(model.manifest.schema, given))


def ask_model(answerer: Answerer, document: Any) -> Any:
    """What a node with this model would reply. Raises DataError."""
    is_batch = isinstance(document, list)
    replies = []
    for body in split_requests(document if is_batch else [document]):
        replies += [reply for reply, _ in answerer.answer(json.loads(body), time.time())]
    return replies if is_batch else unless_refused(replies[0])
