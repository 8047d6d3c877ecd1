"""What the cluster knows that tells whether a device merely spells something differently."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

import numpy as np
from attrs import Factory, evolve, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.quality.sizes import is_comparable, lanes_of
from gossipfl.data.transforms.coarse import noise_floor
from gossipfl.data.transforms.statistics import OWNER_BYTES, Moments
from gossipfl.errors import StateError
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.summary import Summary

# After this many exchanges, a new device has the cluster's model.
EXCHANGES_MIN: Final = 8


@frozen(eq=False)
class Evidence:
    """others: the input statistics of other devices.  model: the shared one, once it is here.

    has_taught: whether the cluster has learnt from this device's rows.
    summaries: those of other devices, by their classes.
    """

    manifest: Manifest
    others: tuple[Moments, ...] = ()
    model: TrainedModel | None = None
    has_taught: bool = False
    summaries: Mapping[str, Sequence[Summary]] = Factory(dict)

    def usual_readings(self) -> Mapping[str, tuple[float, float]]:
        """(mean, deviation) of each column of numbers, on the other devices that have it."""
        schema = self.manifest.schema
        found = dict(zip(schema.target, schema.target_scale, strict=False))
        for lane in lanes_of(schema, self.manifest.groups) if self.others else ():
            means = np.array([each.mean[lane.place] for each in self.others], np.float64)
            variances = np.array([each.variance[lane.place] for each in self.others], np.float64)
            varies = np.sqrt(variances) > noise_floor(means)
            if varies.any():
                variance = variances[varies].mean() + means[varies].var()
                found[lane.name] = float(means[varies].mean()) + lane.offset, float(variance**0.5)
        return found


def evidence_of(job: RunningJob) -> Evidence:
    """What a job with a manifest knows now."""
    manifest = job.context.job.manifest
    assert manifest is not None
    owner = job.context.own_key[:OWNER_BYTES]
    entries = job.sharing.moments.entries() if job.sharing.pooled else ()
    others = tuple(each for each in entries if each.owner != owner and is_comparable(each))
    rows = rows_of(job.training)
    has_taught = rows is not None and not rows.screening.is_new
    summaries: dict[str, list[Summary]] = {}
    if job.rehearsing is not None and (classes := manifest.schema.classes):
        for decoded in map(SummaryCodec(manifest.schema).decode, job.summaries.others().values()):
            for summary in decoded:
                summaries.setdefault(classes[summary.label], []).append(summary)
    found = Evidence(manifest, others, has_taught=has_taught, summaries=summaries)
    if job.model.mixer.applied >= EXCHANGES_MIN:
        vector, scale = job.model.to_predict_with(None)
        with suppress(StateError):  # training has diverged
            model = TrainedModel(manifest, vector.copy(), scale)
            return found if model.is_initial else evolve(found, model=model)
    return found
