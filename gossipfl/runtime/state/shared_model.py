"""Computes the shared model and the scale of its inputs from what a database has stored."""

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.data.transforms.statistics import MomentSet, Scale
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.runtime.state.saved import ModelCheckpoint, Saved


def stored_parameters(saved: Saved, manifest: Manifest) -> Vector:
    """The shared model f32[d] that was stored last, or that with which the node will begin."""
    if saved.model is not None:
        return completed(saved.model, manifest)
    return saved.carried.parameters if saved.carried else manifest.initial_model()


def completed(saved: ModelCheckpoint, manifest: Manifest) -> Vector:
    """The whole averaged model f32[d], with private layers and fine-tuning."""
    average: Vector = saved.vectors[2].copy()
    if manifest.personal == Personalisation() and manifest.split().is_plain:
        return average
    from gossipfl.learning.trainer.personal import decode_own  # few clusters need it

    return decode_own(saved.trainer, manifest.split()).complete(manifest.split(), average)


def stored_scale(entries: tuple[bytes, ...], manifest: Manifest) -> Scale | None:
    """The scale of the inputs that follows from these encoded statistics."""
    if not manifest.standardises:
        return None
    moments = MomentSet(manifest.groups, given=manifest.given_scale)
    for entry in entries:
        moments.add(moments.decode(entry))
    return moments.scale()
