"""Scores the rows between the steps of a model, which a fast or uneven logger writes.

Each is scored alone. So it changes neither the scores of other rows nor the length of a run.
"""

import attrs
import numpy as np

from gossipfl.common.arrays import Mask
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import make_features
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import BLOCK
from gossipfl.tasks.anomaly_detection.features import CIRCLE, angles, changing, forecast_places
from gossipfl.tasks.anomaly_detection.readings import Between, measured, reading_scale


@attrs.frozen(eq=False)
class Spikes(Between):
    """The anomalous ones of these rows."""

    scores: Scores


def rows_between(
    timeline: Timeline, kept: Mask, schema: Schema, given: FileFormat, scale: Scale | None
) -> Between:
    """The readings of the rows that are not kept. The first row is kept."""
    levels = make_features(timeline, schema, given, reading_scale(schema, scale))
    places = np.flatnonzero(~kept)
    values = levels.values.copy()
    steps = np.cumsum(kept)[places] - 1
    before = np.flatnonzero(kept)[steps]
    changes, turns = (forecast_places(schema)[each(schema)] for each in (changing, angles))
    values[np.ix_(places, changes)] -= levels.values[np.ix_(before, changes)]
    values[:, turns] -= CIRCLE * np.rint(values[:, turns] / CIRCLE)
    ages = np.ones(len(kept), np.int64)
    found = measured(levels, attrs.evolve(levels, values=values), schema, None, ages)
    own = found.take(places)
    for place, (name, is_change) in enumerate(zip(schema.target, changing(schema), strict=True)):
        if name in schema.increases or schema.kind_of(name) in ("amount", "total"):
            own.lanes[:, place] = np.nan  # what is added counts in the row of the next step
        elif is_change:
            own.lanes[np.isnan(found.readings[before, place]), place] = np.nan
    return Between(timeline, places, steps, own)


def find_spikes(rows: Between | None, schema: Schema, profile: NormalProfile) -> Spikes | None:
    """None if no row is anomalous."""
    normal = profile.readings
    count = len(schema.target)
    if rows is None or normal is None:
        return None
    lanes = rows.measured.lanes.copy()
    size = max(1, BLOCK // count)
    # A part of a step has only a part of its change, so only a larger one says something.
    reach = np.maximum(np.abs(normal.limits.low), np.abs(normal.limits.high))[:count]
    lanes[:, :count][changing(schema) & (np.abs(lanes[:, :count]) <= reach)] = np.nan
    parts = (lanes[start : start + size] for start in range(0, len(lanes), size))
    scores = Scores.joined(map(normal.single, parts))
    hits = np.flatnonzero(scores.is_anomaly)
    if not len(hits):
        return None
    places = rows.places[hits]
    steps = rows.steps[hits]
    return Spikes(rows.timeline, places, steps, rows.measured.take(hits), scores.take(hits))
