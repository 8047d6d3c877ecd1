"""Predicts and evaluates the windows of recordings, and recordings as a whole."""

from collections import Counter
from collections.abc import Iterator
from itertools import chain, groupby
from pathlib import Path

import attrs
import numpy as np

from gossipfl.answers.assessing.out_of_range import RangeCheck
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import FileFormat
from gossipfl.data.recordings.examples import Reading, reading_all
from gossipfl.data.recordings.media import medium_of
from gossipfl.learning.report import probabilities
from gossipfl.tasks.outcome import wholes_line
from gossipfl.tasks.output import Output, PredictionWriter
from gossipfl.tasks.predictions import PredictedBatch
from gossipfl.tasks.reports import Assessment


def predict_recordings(
    model: UsableModel, path: Path, given: FileFormat, writer: PredictionWriter
) -> None:
    """Write a line for each window, or with `Output.whole` for each recording."""
    output = writer.output
    reading = reading_all(path, model.manifest.schema, given)
    is_whole = output.whole or medium_of(model.manifest.schema).is_pictures
    batches = _wholes(model, reading, output) if is_whole else _windows(model, reading, output)
    first = next(batches)
    writer.write(chain([first], batches), keys=[*first.heads])
    for note in reading.notes():
        output.note(note)


def _windows(model: UsableModel, reading: Reading, output: Output) -> Iterator[PredictedBatch]:
    check = RangeCheck(model)
    for part in reading:
        name = output.named(reading.clips[part.clips[0]].name)
        starts = [None if np.isnan(each) else round(each, 6) for each in part.starts_s.tolist()]
        heads = {"file": [name] * len(starts), "row": part.starts.tolist(), "start_s": starts}
        outputs = model.outputs(part.features)
        yield PredictedBatch(
            part.starts, None, outputs, check.find(part.features), part.features, heads
        )


def _wholes(model: UsableModel, reading: Reading, output: Output) -> Iterator[PredictedBatch]:
    for name, outputs, unusual in whole_outputs(model, reading):
        heads = {"file": [output.named(name)]}
        features = np.empty((1, 0), np.float32)  # no window has these outputs
        yield PredictedBatch(np.zeros(1, np.int64), None, outputs[None], [unusual], features, heads)


def whole_outputs(model: UsableModel, reading: Reading) -> Iterator[tuple[str, Float32Array, str]]:
    """The name of each recording, its outputs f32[k], and what is out of range in most windows.

    As in training, padding with zeros does not count.
    """
    check = RangeCheck(model)
    for number, parts in groupby(reading, lambda part: int(part.clips[0])):
        found = [(model.outputs(x.features), check.find(x.features), x.is_flat) for x in parts]
        outputs, unusual, is_flat = map(np.concatenate, zip(*found, strict=True))
        counts = ~is_flat | is_flat.all()
        most = Counter(unusual[counts].tolist()).most_common(1)[0][0]
        yield reading.clips[number].name, _mean(model, outputs[counts]), most


def _mean(model: UsableModel, outputs: Float32Array) -> Float32Array:
    """The mean of values, or outputs that give the mean of the probabilities of classes."""
    if not model.manifest.schema.classes:
        return np.asarray(outputs.mean(0))
    logs = np.log(probabilities(outputs).mean(0) + 1e-30).astype(np.float32)
    return np.asarray(logs if outputs.shape[1] > 1 else np.diff(logs))


def count_wholes(model: UsableModel, windows: Dataset) -> tuple[int, int] | None:
    """The recordings that get the right class, and all of them. None without such."""
    has_windows = not medium_of(model.manifest.schema).is_pictures
    if windows.recordings is None or not windows.classification or not has_windows:
        return None
    firsts = np.unique(windows.recordings, return_index=True)[1]
    means = [_mean(model, each) for each in np.split(model.outputs(windows.features), firsts[1:])]
    right = int((probabilities(np.array(means)).argmax(1) == windows.targets[firsts]).sum())
    return right, len(firsts)


def with_wholes(found: Assessment, model: UsableModel, windows: Dataset) -> Assessment:
    """The assessment of windows, with the accuracy for their recordings."""
    if (counts := count_wholes(model, windows)) is None:
        return found
    plain = found.plain | {"recordings": counts[1], "recordings_right": counts[0]}
    return attrs.evolve(found, plain=plain, lines=[*found.lines, wholes_line(*counts)])
