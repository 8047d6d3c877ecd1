"""Finds the profile of a running job's answer. Only the device's own page asks for it."""

from functools import partial

import numpy as np

from gossipfl.answers.assessing.measuring import sample_of
from gossipfl.answers.assessing.profile import Profile, find_profile
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset, mixed_rows
from gossipfl.errors import StateError
from gossipfl.jobs.answering.lone import LoneModel
from gossipfl.jobs.answering.model import AnsweringModel, reads_alike
from gossipfl.jobs.training.training_data import TrainingData


async def read_profile(answering: AnsweringModel) -> Profile | None:
    """None if there is nothing to draw. The work is done in a thread."""
    manifest = answering.rows_manifest
    inputs = answering.rows
    if manifest is None or inputs is None or not (answering.rounds and _can_be_drawn(manifest)):
        return None
    try:
        model = answering.model(is_corrected=False)  # the twin has no quick layer either
    except StateError:  # there is none yet, or training has diverged
        return None
    if not reads_alike(model.manifest, manifest):  # a release is on trial
        return None
    lone = answering.lone
    if lone is not None and not reads_alike(lone.manifest, manifest):
        lone = None
    return await inputs.hold(partial(_find, inputs, model, lone))


def _can_be_drawn(manifest: Manifest) -> bool:
    schema = manifest.schema
    has_several_labels = manifest.claims_probabilities and not schema.classes
    is_table = schema.has_readings_as_inputs and not schema.pictures
    return is_table and not (has_several_labels or schema.windowing.horizon)


def _find(inputs: TrainingData, model: TrainedModel, lone: LoneModel | None) -> Profile | None:
    rows = _sample_rows(inputs, model.manifest.schema.width)
    if rows is None:
        return None
    extent = None if model.experience is None else model.experience.extent
    alone = None if lone is None else lone.outputs
    return find_profile(model.manifest.schema, rows, extent, model.outputs, alone)


def _sample_rows(inputs: TrainingData, width: int) -> Dataset | None:
    """Without faulty rows. Those at the ends of each input are kept, since they show its range."""
    parts = []
    for machine, source in inputs.machines.items():
        for kept in source.readings.kept_once():
            present = inputs.screening.present(machine, kept)
            if present and (sound := inputs.screening.answerable(machine, present)):
                parts.append(sound)
    total = sum(map(len, parts))
    chosen = []
    for rows in parts:
        drawn = sample_of(np.arange(len(rows)), total, rows.features.shape[1])
        latest = rows.features[:, -width:]  # of a window, the last row
        chosen.append(np.unique(np.concatenate([drawn, latest.argmin(0), latest.argmax(0)])))
    return mixed_rows(parts, chosen)
