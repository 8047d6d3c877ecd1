"""Reads data files as the task of a schema needs them. All functions raise DataError."""

from pathlib import Path

import attrs

from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.arrays import Arrays, infer_array_schema
from gossipfl.data.preprocessing.examples import WHOLE_ROWS
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.npz_source import infer_npz_schema
from gossipfl.data.recordings.folder import has_named_classes, has_recordings
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import NO_CHOICES, Choices
from gossipfl.data.schema_inference.proposal import UNNAMED, Proposal
from gossipfl.data.transforms.statistics import Scale
from gossipfl.data.windows import Windowing
from gossipfl.errors import DataError
from gossipfl.tasks.registry import chosen_task, task_of, with_plugin
from gossipfl.tasks.spec import ModelSpec


def read(path: Path | Arrays, *, schema: Schema, given: FileFormat = PLAIN) -> Dataset:
    """Training examples from a file, or from arrays of a program."""
    return task_of(schema).builder.read(path, given)


def read_inputs(path: Path, schema: Schema, given: FileFormat, scale: Scale | None) -> Inputs:
    """The examples of a file for predictions; see `ExampleBuilder.inputs`."""
    return task_of(schema).builder.read_inputs(path, given, scale)


def infer_schema(path: Path | Arrays, target: str | tuple[str, ...] | None = None) -> Schema:
    """The schema that fits a file. All files except NPZ need the name of their `target` column."""
    if isinstance(path, Arrays):
        return infer_array_schema(path)
    if is_npz(path):
        return infer_npz_schema(path)
    if target is None:
        raise DataError(f"{path}: name the column to predict, as target")
    targets = (target,) if isinstance(target, str) else target
    return propose_schema(path, targets).schema


def propose_schema(
    path: Path,
    target: tuple[str, ...],
    windowing: Windowing = WHOLE_ROWS,
    choices: Choices = NO_CHOICES,
    given: FileFormat = PLAIN,
) -> Proposal:
    """The schema with the reasons for it. Not for NPZ files."""
    with file_errors(path):
        proposer = chosen_task(choices).proposer(target, windowing, choices, given)
        found = proposer.propose(path, lambda schema: task_of(with_plugin(schema, choices)).builder)
    totals = [name for name in found.schema.increases if name not in choices.totals]
    if not totals:
        return attrs.evolve(found, schema=with_plugin(found.schema, choices))
    # Read once more, because small differences of totals count.
    del found
    choices = attrs.evolve(choices, increases=(*choices.increases, *totals))
    return propose_schema(path, target, windowing, choices, given)


def are_recordings(like: Path, spec: ModelSpec) -> bool:
    """Whether a new model takes each file as a recording, and not as rows of one table."""
    is_supervised = chosen_task(spec.choices()).is_supervised and not spec.horizon
    target = () if spec.target == UNNAMED else spec.target
    if has_recordings(like) or (is_supervised and has_named_classes(like, target)):
        return True
    return has_bursts(like, spec, may_differ=spec.front_end in ("small", "full"))


def has_bursts(like: Path, spec: ModelSpec, *, may_differ: bool) -> bool:
    if spec.choices().anomalies != "auto" or spec.front_end == "none" or not like.is_dir():
        return False
    from gossipfl.data.recordings.captures import are_bursts

    return are_bursts(like, may_differ=may_differ)
