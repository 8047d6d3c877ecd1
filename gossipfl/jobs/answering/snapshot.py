"""The models of a node at one moment, and which of them answers.

Live predictions, commands, Python and exports all call `Snapshot.answering`.
"""

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Vector
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import StateError
from gossipfl.learning.learner import NO_OFFSETS
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.trainer.offsets import with_offsets


@frozen(eq=False)
class FixedModel:
    """A model with its own manifest and scale, so that no change of the cluster spoils it.

    base: the shared model as it was. A local model is its own base.
    own: what the device has built on it, if anything.
    """

    base: TrainedModel
    own: OwnModel | None = None

    @classmethod
    def of_local(cls, model: TrainedModel, temperature: float = 1.0) -> FixedModel:
        """model: of a local definition, before the temperature."""
        own = OwnModel(model.manifest.model(), model.parameters, temperature)
        return cls(evolve(model, is_local=True), own)

    @property
    def is_local(self) -> bool:
        return self.base.is_local

    def whole(self) -> TrainedModel:
        if self.own is None:
            return self.base
        if self.is_local:
            return evolve(self.base, parameters=self.own.parameters())
        return self.base.with_own(self.own.parameters())

    def outputs(self, features: Float32Array) -> Float32Array:
        """As `TrainedModel.outputs`, but before the temperature."""
        vector = self.base.parameters if self.own is None else self.own.vector
        return self.base.with_own(vector).outputs(features)

    def translated(self, new: Manifest) -> FixedModel | None:
        """See `translate`."""
        from gossipfl.answers.translating import translate  # most nodes never switch

        base = translate(self.base, new)
        if base is None:
            return None
        if self.own is None:
            return FixedModel(base)
        if self.is_local:
            return FixedModel.of_local(base, self.own.temperature)
        own = translate(self.base.with_own(self.own.vector), new)
        if own is None:
            return None
        spec = base.manifest.model()
        return FixedModel(base, OwnModel(spec, own.parameters, self.own.temperature))


@frozen(eq=False, kw_only=True)
class Snapshot:
    """Later rounds do not change it. Its methods raise StateError if training has diverged.

    parameters: the whole shared model f32[d], or a release on trial.  scale: of its inputs.
    offsets, temperature: adapt it to the device.
    fixed: answers in its place. It is the device's own model, or a former one.
    experience: what the device has measured for the model that answers.
    """

    parameters: Vector
    scale: Scale | None
    offsets: Vector = NO_OFFSETS
    temperature: float = 1.0
    fixed: FixedModel | None = None
    experience: Experience | None = None

    @property
    def adapted(self) -> Vector:
        return with_offsets(self.parameters, self.offsets)

    def shared(self, manifest: Manifest) -> TrainedModel:
        """The cluster's model."""
        return TrainedModel(manifest, self.parameters, self.scale, temperature=self.temperature)

    def answering(self, agreement: Agreement) -> TrainedModel:
        """The model with which the device answers.  agreement: that of its cluster."""
        model = self.chosen(agreement)
        is_private = agreement.promises_privacy or model.manifest.promises_privacy
        if self.experience is None and not (is_private and model.is_local):
            return model
        experience = self.experience or Experience()
        correction = experience.correction
        experience = evolve(experience, correction=None, is_private=is_private)
        model = evolve(model, experience=experience)
        if correction is None:
            return model
        from gossipfl.jobs.answering.quick.folding import Folding  # most tasks have no layer

        folding = Folding(model, is_tight=True)
        corrected = folding.corrected(correction)
        return (
            model if corrected is model else evolve(corrected, lasting=folding.lasting(correction))
        )

    def chosen(self, agreement: Agreement) -> TrainedModel:
        """The same without the experience and the quick layer."""
        fixed = self.fixed
        if not isinstance(agreement, Manifest):
            if fixed is None:
                raise StateError("this device has no model yet: `gossipfl status` says why")
            return fixed.whole()
        shared = self.shared(agreement)
        if fixed is None:
            return shared.with_own(self.adapted, self.temperature) if self.offsets.any() else shared
        if fixed.own is not None and not fixed.is_local and _have_same_inputs(fixed.base, shared):
            return shared.with_own(fixed.own.parameters())
        return evolve(fixed.whole(), stands_for=shared)

    def as_fixed(self, manifest: Manifest) -> FixedModel:
        """The same model, in the form that outlasts this manifest."""
        if self.fixed is not None:
            return self.fixed
        own = OwnModel(manifest.model(), self.adapted, self.temperature)
        return FixedModel(self.shared(manifest), own if self.offsets.any() else None)


def _have_same_inputs(first: TrainedModel, second: TrainedModel) -> bool:
    if first.manifest.id != second.manifest.id:
        return False
    if first.scale is None or second.scale is None:
        return True
    has_same_mean = np.array_equal(first.scale.mean, second.scale.mean)
    inverses = first.scale.inverse_deviation, second.scale.inverse_deviation
    return has_same_mean and np.array_equal(*inverses)
