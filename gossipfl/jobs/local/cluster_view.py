"""What a local learner reads of its cluster's job. It changes nothing there."""

from collections.abc import Sequence

import numpy as np
from attrs import evolve

from gossipfl.answers.assessing.measuring import Met, met_before
from gossipfl.answers.local.columns import widen
from gossipfl.answers.local.training import Knowledge, LocalTraining
from gossipfl.answers.own_models import Rehearses
from gossipfl.answers.trained import TrainedModel
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.rehearsal.claims import Claim


def read_knowledge(context: JobContext, model: NodeModel, answering: AnsweringModel) -> Knowledge:
    """A copy of what the cluster has learnt so far."""
    manifest = context.job.manifest
    inputs = rows_of(model.training)
    if manifest is None or inputs is None:
        return Knowledge()
    former = () if answering.is_replaced else answering.teachers
    # Rounds and exchanges go on before a protected cluster trains, with the random first weights.
    if manifest.start is None and np.array_equal(
        model.mixer.replica.parameters, manifest.initial()
    ):
        return Knowledge(former=former)
    parameters, _ = model.to_predict_with(None)
    try:
        shared = TrainedModel(manifest, parameters.copy(), inputs.scale)
    except StateError:  # training has diverged
        return Knowledge(former=former)
    learner = model.training.learner
    drawn = learner.drawn_rows() if isinstance(learner, Rehearses) else None
    return Knowledge(shared, drawn, former)


class LocalOthers(Others):
    """Its results have the local columns. Without a shared model, the others have met nothing."""

    def __init__(
        self,
        context: JobContext,
        model: NodeModel,
        rehearsing: Rehearsing | None,
        training: LocalTraining,
    ) -> None:
        super().__init__(context, model, rehearsing)
        self._training = training
        self._widened: tuple[Sequence[Claim], list[Claim]] = (), []

    @property
    def edition(self) -> object:
        return super().edition, self._training.knowledge.edition

    def claims(self) -> Sequence[Claim]:
        claims = super().claims()
        if self._training.knowledge.shared is None:
            return ()
        if claims is not self._widened[0]:
            self._widened = claims, [*map(self._widen_claim, claims)]
        return self._widened[1]

    def _widen_claim(self, claim: Claim) -> Claim:
        features = self._training.widen(claim.rows.features)
        names = self._training.encoding.manifest.schema.names
        rows = claim.rows.with_features(features, names)
        return evolve(claim, rows=rows, inside=self._training.widen(claim.inside))

    def met(self) -> list[Met]:
        knowledge = self._training.knowledge
        cluster = self._context.job.manifest
        if cluster is None or not (knowledge.shared or knowledge.former):
            return []
        local = self._training.encoding.manifest.schema
        met = []
        for each in (*super().met(), *met_before(cluster)):
            extent = widen(each.extent.astype(np.float32), cluster.schema, local)
            met.append(evolve(each, extent=extent.astype(np.float64)))
        return met
