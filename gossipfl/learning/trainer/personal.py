"""A learner with a shared part of the model, which the node exchanges, and a private part.

The trainer sees the whole model. Exchanges, anchors and messages see only the shared part, so no
private parameter can be sent. Fixed layers (`--train`) are personal layers that never learn.
"""

import copy
from typing import Final

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Vector, pack_floats, unpack_floats
from gossipfl.errors import StateError
from gossipfl.learning.learner import Evaluation, Fit, Learner
from gossipfl.learning.models.personalisation import Personalisation, Split
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.training import Trainer, TrainingDiverged

# Number of fine-tuning steps between two models that enter the running mean, and the weight of
# each.
TUNING_STEPS: Final = 10
TUNING_SHARE: Final = np.float32(0.2)
VERSION: Final = 1


@attrs.frozen(kw_only=True, eq=False)
class Own:
    """The parts of the model that belong to this node.

    private: f32, the private layers.
    tuning: f32[d], the change of the whole model by the latest fine-tuning, if any.
    """

    private: Vector
    tuning: Vector | None = None

    def complete(self, split: Split, shared: Vector) -> Vector:
        """The whole model f32[d] for a shared part."""
        whole = split.join(shared, self.private)
        return whole if self.tuning is None else whole + self.tuning


class PersonalLearner:
    """A Learner of the shared part, which uses a trainer of the whole model.

    One call at a time, from any thread. `complete` can be called at any time.
    """

    def __init__(
        self, trainer: Trainer, split: Split, settings: Personalisation, initial: Vector
    ) -> None:
        """initial: f32[d], with the initial private part."""
        self._trainer = trainer
        self._split = split
        self._personal = settings
        self._own = self._before = Own(private=initial[split.private])
        self._fixed = split.fixed if len(split.fixed) else None

    @property
    def samples(self) -> int:
        return self._trainer.samples

    @property
    def size(self) -> int:
        """Length of the shared part."""
        return self._split.size

    @property
    def step_size(self) -> float:
        """The trainer's step size, because the shared part learns in all its local steps."""
        return self._trainer.step_size

    @property
    def rounds(self) -> int:
        """The number of rounds so far, each with its shared and its private steps."""
        return self._trainer.steps // (self.settings.local_steps + self._personal.private_steps)

    @rounds.setter
    def rounds(self, made: int) -> None:
        self._trainer.steps = made * (self.settings.local_steps + self._personal.private_steps)

    @property
    def settings(self) -> TrainingSettings:
        return self._trainer.settings

    @property
    def constant_loss(self) -> float:
        return self._trainer.constant_loss

    @property
    def rate_limit(self) -> float:
        return self._trainer.rate_limit

    @rate_limit.setter
    def rate_limit(self, limit: float) -> None:
        self._trainer.rate_limit = limit

    def own_rows(self) -> tuple[ModelRows, ModelRows | None]:
        """The training rows, and the validation rows if there are any."""
        return self._trainer.own_rows()

    def is_sound(self, parameters: Vector) -> bool:
        """Whether training can continue from the whole model, without fine-tuning."""
        return self._trainer.is_sound(self._split.join(parameters, self._own.private))

    def relative_loss(self, parameters: Vector) -> float:
        """The relative loss of the whole model, without fine-tuning."""
        return self._trainer.relative_loss(self._split.join(parameters, self._own.private))

    def step_back(self) -> None:
        """Restore the private part from before the latest `fit` as well."""
        self._trainer.step_back()
        self._own = self._before

    def adjust(self, settings: TrainingSettings) -> None:
        self._trainer.adjust(settings)

    def fork(self, settings: TrainingSettings) -> PersonalLearner:
        """A copy with its own private part, which starts with the values of this one."""
        forked = copy.copy(self)
        forked._trainer = self._trainer.fork(settings)
        return forked

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Train both parts, together or one after the other. Returns the shared one.

        Raises TrainingDiverged, and then changes nothing.
        """
        whole = self._split.join(parameters, self._own.private)
        push = self._split.join(correction, np.zeros_like(self._own.private))
        fit = (
            self._fit_in_turn(whole, push)
            if self._personal.private_steps
            else self._trainer.fit(whole, push, frozen=self._fixed)
        )
        self._before = self._own
        self._own = attrs.evolve(self._own, private=fit.parameters[self._split.private])
        return attrs.evolve(fit, parameters=self._split.exchanged(fit.parameters))

    def _fit_in_turn(self, whole: Vector, push: Vector) -> Fit:
        """Train the private part alone, then the shared one (arXiv:2102.07078)."""
        trainer = self._trainer
        split = self._split
        steps = self._personal.private_steps
        others = np.union1d(split.shared, split.fixed)
        before = trainer.snapshot()
        try:
            own = trainer.fit(whole, push, steps=steps, frozen=others)
            return trainer.fit(own.parameters, push, frozen=split.private)
        except TrainingDiverged:
            trainer.restore(before)
            raise

    def evaluate(self, parameters: Vector) -> Evaluation:
        """Fine-tune the whole model again and evaluate it on the validation rows."""
        if self._personal.fine_tune and self.samples:
            whole = self._split.join(parameters, self._own.private)
            self._own = attrs.evolve(self._own, tuning=self._tuned(whole) - whole)
        return self._trainer.evaluate(self.complete(parameters))

    def _tuned(self, whole: Vector) -> Vector:
        """The model after more training on this node's rows. The trainer's state is not changed.

        The result is a running mean, because single steps oscillate.
        """
        before = self._trainer.snapshot()
        nothing = np.zeros_like(whole)
        reached = mean = whole
        left = self._personal.fine_tune
        try:
            while left > 0:
                steps = min(left, TUNING_STEPS)
                fit = self._trainer.fit(reached, nothing, steps=steps, frozen=self._fixed)
                reached = fit.parameters
                mean = mean + TUNING_SHARE * (reached - mean)
                left -= steps
        except TrainingDiverged:
            return whole
        finally:
            self._trainer.restore(before)
        return mean

    def complete(self, parameters: Vector) -> Vector:
        """The whole model for a shared part, with the latest fine-tuning of `evaluate`."""
        return self._own.complete(self._split, parameters)

    def snapshot(self) -> bytes:
        """The trainer's state and this node's own parts."""
        private = self._own.private
        tuning = self._own.tuning
        vectors = pack_floats(private), None if tuning is None else pack_floats(tuning)
        return bytes(msgpack.packb([VERSION, self._trainer.snapshot(), *vectors]))

    def restore(self, snapshot: bytes) -> None:
        """Continue exactly from a snapshot. Raises StateError, and then changes nothing."""
        trainer, own = _decode(snapshot, self._split)
        self._trainer.restore(trainer)
        self._own = self._before = own


def personalise(
    trainer: Trainer, split: Split, settings: Personalisation, initial: Vector
) -> Learner:
    """A learner with these private parts, or the trainer itself if it needs none."""
    if settings == Personalisation() and split.is_plain:
        return trainer
    return PersonalLearner(trainer, split, settings, initial)


def decode_own(snapshot: bytes, split: Split) -> Own:
    """The node's own parts in a snapshot of a PersonalLearner. Raises StateError."""
    return _decode(snapshot, split)[1]


def _decode(snapshot: bytes, split: Split) -> tuple[bytes, Own]:
    try:
        version, trainer, private, tuning = msgpack.unpackb(snapshot)
        if version != VERSION or not isinstance(trainer, bytes):
            raise ValueError("of another version")
        if tuning is not None:
            tuning = unpack_floats(tuning, len(split.private) + split.size)
        return trainer, Own(private=unpack_floats(private, len(split.private)), tuning=tuning)
    except (ValueError, TypeError, msgpack.UnpackException) as error:
        raise StateError(f"snapshot of private layers: damaged ({error}); remove it") from None
