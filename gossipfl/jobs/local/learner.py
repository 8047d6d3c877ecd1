"""Calls the `OwnLearner` of local rows on its own clock. It waits for no round and delays none."""

from collections.abc import Sequence
from typing import Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.answers.assessing.measuring import Met, met_before
from gossipfl.answers.local.columns import widen
from gossipfl.answers.local.training import FIRST_ROUNDS, Knowledge, LocalTraining
from gossipfl.answers.own_models import Rehearses
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Vector
from gossipfl.errors import StateError
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.learner import OwnLearner, SharedModel
from gossipfl.jobs.answering.model import AnsweringModel, LocalRows
from gossipfl.jobs.answering.others import Others
from gossipfl.jobs.answering.snapshot import FixedModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.local.rows import LocalReader
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.own.training import Moment
from gossipfl.learning.rehearsal.claims import Claim
from gossipfl.runtime.flags import until_set
from gossipfl.runtime.locks import QuickLock

# The least seconds between two updates, and the most usual intervals while nothing changes.
UPDATE_S: Final = 1.0
QUIET_INTERVALS: Final = 64
# The shared model is news when it has moved by this share of its length.
MOVED_SHARE: Final = 0.01
# The scales are measured again when the rows have grown by the first factor. At the second one,
# they are replaced even if they still suit, because more rows give better knots.
MEASURED_GROWTH: Final = 1.1
RENEWED_GROWTH: Final = 3.0
MEASURED_AGAIN_ROWS: Final = 1000


class LocalLearner:
    """Follows the rows, their scales and the cluster, as long as its local definition lasts."""

    def __init__(
        self,
        context: JobContext,
        reader: LocalReader,
        *,
        model: NodeModel,
        answering: AnsweringModel,
        rehearsing: Rehearsing | None,
    ) -> None:
        """The context, the model and the rehearsal are those of the cluster's job."""
        self._context = context
        self._reader = reader
        self._inputs = reader.inputs
        self._model = model
        self._answering = answering
        self._rehearsing = rehearsing
        self._interval_s = context.config.usual_interval_s
        self._started_s = trio.current_time()
        self._first_round = model.rounds
        self._updates = 0
        self._updating = QuickLock()
        self._quiet_intervals = 1
        self._knowledge = self._read_knowledge()
        self._measured_rows = self._encoded_rows = self._inputs.seen
        assert reader.encoding.scale is not None
        self._usual = reader.encoding.scale.mean[None]
        self._training, self._learner = self._open()

    def _open(self) -> tuple[LocalTraining, OwnLearner]:
        """The parts that depend on the scales."""
        context = self._context
        cluster = context.job.manifest
        newest = context.config.newest_rows
        training = LocalTraining(self._reader.encoding, cluster, lambda: self._usual, newest)
        training.knowledge = self._knowledge
        self._inputs.replace_rows = training.replace_rows
        learner = OwnLearner(
            evolve(context, job=self._reader.job),
            self._inputs,
            self._answering,
            _LocalOthers(context, self._model, self._rehearsing, training),
            model=self._model,
            own=training.own,
            grown_model=lambda: None if self._answering.fixed is None else training.shared(),
        )
        return training, learner

    def _read_knowledge(self) -> Knowledge:
        if self._reader.definition.stands_alone:
            return Knowledge()
        return read_knowledge(self._context, self._model, self._answering)

    async def run(self) -> None:
        """Run until cancelled."""
        await self._announce()
        while True:
            self._reader.progress.news = trio.Event()
            await self.update()
            await self._wait()

    async def _announce(self) -> None:
        """Let these rows teach the own model from now on."""
        inputs = self._inputs
        await inputs.hold(lambda: self._training.replace_rows(inputs.train, inputs.held_back))
        reader = self._reader
        own = self._training.own
        is_alone = reader.definition.stands_alone
        local = LocalRows(reader.job, inputs, own, reader.progress, is_alone)
        await self._answering.use(local)

    async def update(self) -> None:
        """Any task can call this."""
        async with self._updating:
            await self._update()

    async def _update(self) -> None:
        context = self._context
        inputs = self._inputs
        await context.gate.measure()
        await self._reader.follow_results()
        self._knowledge = self._training.knowledge = self._read_knowledge()
        if self._knowledge.shared is not None:  # after a start, a refresh can already fit a model
            self._usual = await self._reader.read_usual()
        await inputs.review(self._training.shared, rounds=1)
        await inputs.refresh()
        await self._follow_scales()
        self._updates += 1
        now = self._moment()
        await self._learner.update(
            now,
            find_shared=lambda: SharedModel(self._training.shared()),
            fix=self._fix,
            waited_rounds=self._first_round + now.usual_rounds - FIRST_ROUNDS,
        )
        if not context.job.has_model:  # otherwise the checkpoints of the rounds do that
            self._answering.write()

    def _fix(self, own: OwnModel) -> FixedModel:
        return FixedModel.of_local(self._training.as_model(own), own.temperature)

    def _moment(self) -> Moment:
        intervals = (trio.current_time() - self._started_s) / self._interval_s
        return Moment(
            rounds=FIRST_ROUNDS + self._updates,
            edition=self._inputs.edition + self._knowledge.edition,
            may_train=self._context.gate.pause is None,
            spared_rounds=max(0.0, intervals - self._updates),
            has_shared=self._knowledge.shared is not None,
        )

    async def _follow_scales(self) -> None:
        """Begin again with other scales, if the rows or the cluster have left the present ones."""
        rows = self._inputs.seen
        covered = self._knowledge.encodings
        has_more_models = len(covered) > self._reader.covered
        due_rows = min(
            MEASURED_GROWTH * self._measured_rows, self._measured_rows + MEASURED_AGAIN_ROWS
        )
        if rows < due_rows and not has_more_models:
            return
        self._measured_rows = rows
        encoding = await self._reader.measure(covered)
        has_grown = rows >= RENEWED_GROWTH * self._encoded_rows
        if encoding is None or not (
            has_more_models or has_grown or self._reader.encoding.differs(encoding)
        ):
            return
        self._encoded_rows = rows
        self._learner.close()
        self._reader.encode_with(encoding, len(covered))
        self._inputs.replace_rows = None
        await self._inputs.refresh()
        self._training, self._learner = self._open()
        await self._announce()

    async def _wait(self) -> None:
        """Until there is news. Without any, the pauses double, since a fit can still be due."""
        progress = self._reader.progress
        await trio.sleep(UPDATE_S)
        due_s = trio.current_time() + self._quiet_intervals * self._interval_s
        while not (progress.news.is_set() or self._has_cluster_news()):
            if trio.current_time() >= due_s:
                self._quiet_intervals = min(2 * self._quiet_intervals, QUIET_INTERVALS)
                return
            with until_set(progress.stirred):
                await trio.sleep(max(self._interval_s, UPDATE_S))
                await self._wait_for_round(due_s)
        self._quiet_intervals = 1

    async def _wait_for_round(self, due_s: float) -> None:
        """While the rounds rest, the shared model seldom changes without a message."""
        cluster = self._context.progress
        if cluster.interval_s > self._interval_s and not self._has_cluster_news():
            with until_set(cluster.stirred):
                await trio.sleep_until(due_s)

    def _has_cluster_news(self) -> bool:
        before = self._knowledge
        now = self._read_knowledge()
        if self._answering.is_replaced or now.edition != before.edition:
            return True
        if before.shared is None or now.shared is None:
            return False
        return now.drawn is not before.drawn or _has_moved(
            before.shared.parameters, now.shared.parameters
        )


def _has_moved(former: Vector, present: Vector) -> bool:
    return bool(np.linalg.norm(present - former) > MOVED_SHARE * np.linalg.norm(former))


def read_knowledge(context: JobContext, model: NodeModel, answering: AnsweringModel) -> Knowledge:
    """A copy of what the cluster has learnt so far. It changes nothing in the cluster's job."""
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


class _LocalOthers(Others):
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
