"""Fits a device's own model on its local rows, on a real node and in a simulation."""

from collections.abc import Callable, Sequence
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.local.definition import Encoding
from gossipfl.answers.local.teachers import as_teacher
from gossipfl.answers.local.translation import Translation
from gossipfl.answers.own_models import recipe_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Vector
from gossipfl.data.dataset import Dataset
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.own.training import OwnTraining, Terms
from gossipfl.learning.own.unmet.keeping import Teacher
from gossipfl.learning.trainer.model_rows import ModelRows, model_rows
from gossipfl.learning.trainer.training import class_weights

# A lone node makes this many rounds in its first seconds. A local learner begins with them.
FIRST_ROUNDS: Final = 200


@frozen(eq=False)
class Knowledge:
    """What a cluster adds to the rows of a device, in the cluster's own inputs.

    shared: None unless it has learnt something.  drawn: the rows that it rehearses.
    former: the shared models from before a protection made the cluster begin anew.
    """

    shared: TrainedModel | None = None
    drawn: ModelRows | None = None
    former: Sequence[TrainedModel] = ()

    @property
    def encodings(self) -> list[Encoding]:
        """Those of all its models."""
        return [Encoding.of(model) for model in (self.shared, *self.former) if model is not None]

    @property
    def edition(self) -> bytes:
        """It changes when a part appears or goes, which calls for another fit."""
        return bytes([self.shared is not None, bool(self.drawn), len(self.former)])


class LocalTraining:
    """An `OwnTraining` that gets the cluster's knowledge in local inputs. One call at a time."""

    def __init__(
        self,
        encoding: Encoding,
        cluster: Manifest | None,
        usual: Callable[[], Float32Array],
        newest: int = 0,
    ) -> None:
        """usual: returns raw local rows f32[n, features].  newest: see `Recipe`."""
        self.encoding = encoding
        self.knowledge = Knowledge()
        self._usual = usual
        self._spec = encoding.manifest.model()
        zeros = np.zeros(self._spec.parameters, np.float32)
        self._blank = TrainedModel(encoding.manifest, zeros, encoding.scale)
        self._rows = model_rows(self._spec, None, None, None)
        self._translated: tuple[Encoding, Translation] | None = None
        self._drawn: tuple[ModelRows, ModelRows] | None = None
        is_noised = cluster is not None and cluster.promises_privacy and cluster.shares_summaries
        recipe = evolve(
            recipe_of(encoding.manifest, newest),
            is_private=cluster is not None and cluster.promises_privacy,
            has_noised_summaries=is_noised,
        )
        terms = Terms(recipe=recipe, first_round=0)
        self.own = OwnTraining(lambda: self._rows, terms, self._draw, self._teachers)

    def replace_rows(self, train: Dataset | None, validation: Dataset | None) -> None:
        """Take rows that are prepared for the encoding."""
        weights = class_weights(self._spec, self.encoding.manifest.training)
        self._rows = model_rows(self._spec, train, validation, weights)

    def shared(self) -> Vector:
        """The shared model f32[d] for `OwnTraining.update`."""
        model = self.knowledge.shared
        if model is None:
            return self._blank.parameters
        return self._translation(model).parameters(model)

    def widen(self, features: Float32Array) -> Float32Array:
        """See `Translation.readings`. Only with a shared model."""
        assert self.knowledge.shared is not None
        return self._translation(self.knowledge.shared).readings(features, self._usual())

    def as_model(self, own: OwnModel) -> TrainedModel:
        """A result of `own` as a model of the local definition, without its temperature."""
        return evolve(self._blank.with_own(own.vector), shared=None, is_local=True)

    def _translation(self, model: TrainedModel) -> Translation:
        """The last one is kept until the cluster's scale moves."""
        old = Encoding.of(model)
        known = self._translated
        if known is None or not np.array_equal(known[0].moments(), old.moments()):
            known = self._translated = old, Translation(old, self.encoding)
        return known[1]

    def _draw(self) -> ModelRows | None:
        model = self.knowledge.shared
        drawn = self.knowledge.drawn
        if model is None or not drawn:
            return None
        if self._drawn is None or self._drawn[0] is not drawn:
            self._drawn = drawn, self._translation(model).rows(drawn, self._usual())
        return self._drawn[1]

    def _teachers(self) -> list[Teacher]:
        return [as_teacher(model, self.encoding) for model in self.knowledge.former]
