"""What `gossipfl predict -` does for a program at the other end of the pipe."""

import csv
import json
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any, Final

import attrs

from gossipfl.answers.trained import UsableModel
from gossipfl.cli.options.model_choice import ModelForm
from gossipfl.cli.output.plain import print_note
from gossipfl.common.paths import expand
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError, GossipFLError, StateError
from gossipfl.jobs.calls.answerer import Answerer, check_task
from gossipfl.jobs.calls.client import call_node
from gossipfl.jobs.calls.limits import Refusal, is_id
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.calls.requests import QUESTION_KEYS, decode, split_batch
from gossipfl.tasks.output import Output
from gossipfl.tasks.registry import has_plain_outputs

# Seconds after which the node is asked for its model again, and the share of time that may take.
FRESH_S: Final = 1.0
LOADING_SHARE: Final = 0.1
# Lines that can be read before their answers are written.
IDS_MAX: Final = 1000


def follow(first: UsableModel, chosen: ModelForm) -> Callable[[], UsableModel]:
    """A function that returns the present model. That of a node learns while the pipe is open."""
    return _PresentModel(first, chosen) if chosen.model is None else lambda: first


class _PresentModel:
    def __init__(self, first: UsableModel, chosen: ModelForm) -> None:
        from gossipfl.node.model_loading import find_model

        fields = attrs.asdict(chosen, recurse=False)
        options = {name: value for name, value in fields.items() if name != "model"}
        self._load = partial(find_model, chosen.model, **options, warn=lambda _: None)
        self._model = first
        self._until_s = 0.0
        self._problem = ""

    def __call__(self) -> UsableModel:
        start_s = time.monotonic()
        if start_s < self._until_s:
            return self._model
        problem = ""
        try:
            model = self._load()
            if _form(model.manifest.schema) == _form(self._model.manifest.schema):
                self._model = model
            else:
                problem = "the node's model has other columns or classes now: start again"
        except GossipFLError as error:
            problem = str(error)
        if problem not in ("", self._problem):
            print_note(f"the former model answers, because {problem}")
        self._problem = problem
        self._until_s = start_s + max(FRESH_S, (time.monotonic() - start_s) / LOADING_SHARE)
        return self._model


def _form(schema: Schema) -> object:
    """What the reader and the writer of a stream rely on."""
    units = [rule.unit for rule in schema.rules], schema.units
    inputs = schema.names, schema.offsets, schema.increases, schema.extractor
    return inputs, units, schema.windowing, schema.target, schema.classes


def has_requests(start: bytes, schema: Schema) -> bool:
    """Whether the first line is a request or a batch, and no row of a log."""
    if any(name.startswith("readings") for name in schema.row_columns):
        return False
    with suppress(Refusal, IndexError):
        first = split_batch(decode(start.lstrip().partition(b"\n")[0]))[0]
        if isinstance(first, dict) and first.keys() <= {*QUESTION_KEYS}:
            return isinstance(first.get("readings"), dict | list)
    return False


def answer_requests(
    lines: Iterable[str], first: UsableModel, chosen: ModelForm, given: FileFormat, output: Output
) -> None:
    """Write a line of JSON for each line, also for a wrong one. Raises DataError for other tasks.

    A running node answers itself, and so remembers the ids, unless options ask for another model.
    """
    check_task(first.manifest.schema)
    reader = Reader(first.manifest.schema, given)
    present = follow(first, chosen)
    is_other = chosen.model or chosen.best or chosen.shared or chosen.int8 or output.sure
    saved = chosen.format_of(PLAIN, lambda _: None)
    saved = saved.as_node(None, chosen.machine) if isinstance(saved, NodeFormat) else saved
    is_as_node = not is_other and attrs.evolve(saved, known=given.known) == given
    address = {"task": chosen.task or "", "machine": chosen.machine or ""}
    defaults = {"range": output.level, "explain": output.explains, **address}

    def answer(requests: list[Any]) -> Any:
        if is_as_node:
            with suppress(StateError):
                return call_node(expand(chosen.directory), "predict", requests)
        answers = Answerer(present(), reader, output.sure).answer(requests, time.time())
        return [reply for reply, _ in answers]

    for line in filter(str.strip, lines):
        try:
            document = decode(line.encode())
            requests = split_batch(document)
            reply = answer([defaults | x if isinstance(x, dict) else x for x in requests])
            if isinstance(reply, list) and not isinstance(document, list):
                reply = reply[0]
        except DataError as error:
            reply = (error if isinstance(error, Refusal) else Refusal("", str(error))).reply()
        print(json.dumps(reply), file=output.file, flush=True)


def answers_all_ids(schema: Schema, given: FileFormat) -> bool:
    """False if lines are skipped on purpose, or if "id" is a reading."""
    formats = [given]
    if isinstance(given, NodeFormat):
        formats += [machine.format for machine in given.machines]
    skips = schema.is_signal or schema.windowing.stride > 1 or any(own.where for own in formats)
    return has_plain_outputs(schema) and not skips and "id" not in schema.row_columns


def note_all_ids(content: bytes, output: Output) -> None:
    """`noting_ids` for an input that has ended."""
    if b"id" in content[: 2**16]:
        lines = content.decode(errors="replace").split("\n")
        deque(noting_ids(lines, output, len(lines) + 1), maxlen=0)


def noting_ids(lines: Iterable[str], output: Output, ready: int) -> Iterator[str]:
    """The same lines. `output.ids` gets the key or the column "id" of each, by its number.

    ready: see `Stream`.
    """
    ids = output.ids.waiting
    header: list[str] = []
    for number, line in enumerate(lines, 1):
        record: Any = None
        with suppress(ValueError, RecursionError, csv.Error):
            if line.startswith("{") and '"id"' in line:
                record = json.loads(line)
            elif number == 1 or "id" in header:
                cells = next(csv.reader([line]), [])
                header = header or cells
                record = None if cells == header else dict(zip(header, cells, strict=True))
        if record is not None and is_id(record.get("id")):
            ids[number] = record["id"]
        ids.pop(number - ready - IDS_MAX, None)
        yield line
        if number >= ready:  # the reader looks no further ahead, and now waits for the caller
            output.ids.refuse_rest(output.file)
