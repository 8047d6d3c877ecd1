"""Builds the requests of `Node.ask` and `Model.ask`."""

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from attrs import evolve

from gossipfl.cluster.trained import UsableModel
from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.common.warn import warn_caller
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import Inputs, of_examples
from gossipfl.data.preprocessing.named_rows import SOURCE
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.client import encode, unless_refused
from gossipfl.jobs.calls.limits import BATCH_MAX
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import read_question, split_batch


def make_requests(key: str, content: Any, **fields: Any) -> Any:
    """One request, or a batch if the content is a list. Then a field can be a list too."""
    if hasattr(content, "to_dict") and getattr(content, "ndim", 0) == 2:  # a data frame of pandas
        content = content.to_dict("records")
    if not _is_list(content):
        return {key: content} | {name: value for name, value in fields.items() if value is not None}
    requests = [{key: each} for each in content]
    for name, value in fields.items():
        if value is None:
            continue
        if name == "id" and not _is_list(value):
            raise DataError("id: a batch needs a list, with one for each request")
        values = [*value] if _is_list(value) else [value] * len(requests)
        if len(values) != len(requests):
            raise DataError(f"{name}: has {len(values)} entries for {len(requests)} requests")
        for request, own in zip(requests, values, strict=True):
            request[name] = own
    return requests


def make_lessons(value: Any, readings: Any, **fields: Any) -> Any:
    """The requests of `learn`. Without other arguments, rows have the target among their keys."""
    if getattr(value, "ndim", 0) == 1 and hasattr(value, "tolist"):  # also a column of pandas
        value = value.tolist() if _is_table(readings) or _is_list(fields.get("id")) else value
    is_placed = any(fields.get(key) is not None for key in ("id", "time", "since", "until"))
    if readings is None and not is_placed and (_is_table(value) or hasattr(value, "keys")):
        return make_requests("readings", value, **fields)
    if readings is None:
        return make_requests("value", value, **fields)
    if _is_table(readings) and not _is_list(value):
        raise DataError("value: several rows need a list, with one for each")
    return make_requests("readings", readings, value=value, **fields)


def split_requests(requests: list[Any]) -> Iterator[list[Any]]:
    """Batches within the limits of a call. Raises DataError."""
    batch: list[Any] = []
    size = 1
    for request in requests:
        own = len(encode(request)) + 1
        if len(batch) == BATCH_MAX or size + own > CALL_BYTES_MAX:
            yield batch
            batch = []
            size = 1
        batch.append(request)
        size += own
    yield batch


def _is_table(rows: Any) -> bool:
    if _is_list(rows):
        return all(hasattr(row, "keys") or _is_list(row) for row in rows)
    return getattr(rows, "ndim", 0) == 2


def _is_list(value: object) -> bool:
    if isinstance(value, str | Mapping) or hasattr(value, "keys"):
        return False
    return isinstance(value, Sequence) or getattr(value, "ndim", 0) == 1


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


def ask_model(model: UsableModel, given: FileFormat, document: Any) -> Any:
    """What a node with this model would reply. Raises DataError."""
    requests = split_batch(json.loads(encode(document)))
    answers = Answerer(model, _open_reader(model.manifest.schema, given)).answer(
        requests, time.time()
    )
    replies = [reply for reply, _ in answers]
    return replies if isinstance(document, list) else unless_refused(replies[0])
