"""Runs the predictor of the node's task, for all programs that show what the model says."""

import base64
import math
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any, Final, cast

import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.common.systems.memory import return_freed, return_large_blocks, return_unused
from gossipfl.common.time_units import DAY_S
from gossipfl.errors import ConfigError, StateError
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.learning.own.gain import summed_gain
from gossipfl.protocol.wire.messages import USUAL_ERRORS_MAX, UsualErrors
from gossipfl.runtime.file_watch import FileWatch
from gossipfl.runtime.state.maintenance import MaintenanceFile
from gossipfl.runtime.state.saved import Kept
from gossipfl.sources.source import Source
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.live.deviations import NoiseFilter, with_event
from gossipfl.tasks.live.predictions import Episode, NewestRow, Prediction, Stretch
from gossipfl.tasks.live.predictor import KEPT, Backlog, Effects, Predictor, Setup
from gossipfl.tasks.live.targets import Targets
from gossipfl.tasks.registry import check_sensitivity

# Seconds during which a second question gets the same answer, and at most on slow devices, where
# reading may take this share of the time.
FRESH_S = 1.0
FRESH_MAX_S = 5.0
READING_SHARE: Final = 0.05
# Seconds between two writes to the store.
KEEP_S: Final = 600.0
SHARED_ADVICE: Final = (
    "the cluster's viewers see what the model says about this device; --hide-predictions keeps it "
    "here"
)


class Predictions:
    """Those of one job for one machine, with the same model as `gossipfl predict`.

    Without a question it reads nothing.

    latest: the answer to the last question.
    backlog: gets the predictions for all new rows, once it is open.
    words_from_others: the faults that only other devices have taught.
    """

    def __init__(
        self,
        context: JobContext,
        model: NodeModel,
        answering: AnsweringModel,
        mesh: Mesh,
        machine: str,
    ) -> None:
        """context: of the job. Raises ConfigError for a setting that does not suit the model."""
        self._machines = len(context.machines)
        self._place = context.machines.index(machine)
        is_new = context.saved.model is None
        has_rows = context.job.source is not None
        if is_new and has_rows and context.shares_predictions and not self._place:
            context.observer.emit(
                "prediction.shared", cluster=context.agreement.cluster, advice=SHARED_ADVICE
            )
        context = context.of_machine(machine)
        self.latest: NewestRow | None = None
        self.backlog = Backlog()
        self.words_from_others: tuple[str, ...] = ()
        self.source = context.job.source
        self._read_with: Source | None = None  # by the predictor
        self._context = context
        self._model = model
        self._answering = answering
        self._mesh = mesh
        self.task = context.job.task
        self._inputs = rows_of(model.training)
        self._nursery: trio.Nursery | None = None
        self._looking: trio.Event | None = None
        self._lock = trio.Lock()  # threads use the predictor
        self._predictor: Predictor | None = None
        self._noise: NoiseFilter | None = None
        self._until_s = -math.inf
        self._kept_s = math.inf
        model.checkpoints.before_save.append(self._keep_soon)
        if context.config.sure is not None and context.job.has_model:
            check_sure(*context.manifests)
        if context.job.has_model:
            schemas = (each.schema for each in context.manifests)
            check_sensitivity(context.config.sensitivity, *schemas)
        if self.task.is_continuous:
            self._resume()

    def _open(self) -> Predictor | None:
        """None without a source. Each local definition has its own."""
        context = self._context
        job = self._answering.job
        if job is None or job.manifest is None:
            return None
        source = job.sources.get(context.job.machines[0])
        if source is not None and source is not self._read_with:
            kept = self._kept_for(job.manifest)
            self._read_with = source
            self.task = job.task
            self.backlog.batches.clear()
            setup = Setup(
                job.manifest,
                source,
                kept=kept,
                sure=(context.config.sure or 0) / 100,
                backlog=self.backlog,
                is_early=context.begins_early,
                place=self._place,
                shares_predictions=context.shares_predictions,
                sensitivity=context.config.sensitivity,
                maintenance=MaintenanceFile(context.config.state, context.machine).windows,
            )
            self._predictor = self.task.open_predictor(setup)
            self._kept_s = trio.current_time()
        return self._predictor

    def _kept_for(self, manifest: Manifest) -> Mapping[str, Any]:
        """What a new predictor continues. The day of other classes is predicted anew."""
        former = self._predictor
        if former is None:
            return self._context.saved.kept
        has_same_classes = former.manifest.schema.classes == manifest.schema.classes
        return {KEPT: former.encode()} if has_same_classes else {}

    @property
    def lone_manifest(self) -> Manifest | None:
        """That of the model that answers, if the cluster has none or lacks one of its classes."""
        fixed = self._answering.fixed
        if fixed is None or not fixed.is_local:
            return None
        local = fixed.base.manifest
        cluster = self._context.job.manifest
        has_more = cluster is None or {*local.schema.classes} - {*cluster.schema.classes}
        return local if has_more else None

    @property
    def shown_targets(self) -> Targets | None:
        """Those of the cluster's definition, to which a local class is unknown."""
        return self._context.job.task.targets

    def _resume(self) -> None:
        """Before the first round, so that it trains on the rows that the predictor allows."""
        predictor = self._open()
        if predictor is None or predictor.find_excluded is None or self._inputs is None:
            return
        self._inputs.find_excluded[self._context.machine] = predictor.find_excluded
        self._note_rows(is_paused=self.source is not None and not self.source.is_live)
        return_large_blocks()  # training rows are chosen again and again
        if self._context.saved.model or self._context.saved.carried:
            vector, scale = self._model.to_predict_with(None)
            with suppress(StateError):  # training has diverged
                predictor.resume(TrainedModel(predictor.manifest, vector, scale))
            self._inputs.renew(self._context.machine)

    def _note_rows(self, *, is_paused: bool = False) -> None:
        if self._predictor is not None and self._inputs is not None:
            readings = self._inputs.machines[self._context.machine].readings
            now_s = self._context.environment.wall_clock()
            self._predictor.note_rows(readings, now_s, is_paused=is_paused)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Answer questions until cancelled."""
        async with trio.open_nursery() as self._nursery:
            task_status.started()
            try:
                if self.task.is_continuous:
                    await self._follow_rows()
                await trio.sleep_forever()
            finally:  # during a switch to a new definition, the former agent still gets questions
                self._nursery = None

    async def _follow_rows(self) -> None:
        context = self._context
        with FileWatch(context.watched_paths, context.config.folder_interval_s) as watch:
            while True:
                await self.newest()
                await watch.wait(self._model.progress.stirred.wait, within_s=self.calm_s)

    @property
    def calm_s(self) -> float:
        """Seconds until a round is likely to change the predictions.

        0 for a forecast, which is for the present time.
        """
        return self._model.progress.interval_s if self.task.predicts_rows else 0.0

    async def newest(self) -> NewestRow | None:
        """None before the first round, without a valid row, and if only an app knows the rows."""
        if self._nursery is not None and trio.current_time() >= self._until_s:
            if self._looking is None:
                self._looking = trio.Event()
                # In a task of its own, so that a caller that gives up does not stop it.
                self._nursery.start_soon(self._look, self._looking)
            await self._looking.wait()
        return self.latest

    async def for_others(self) -> NewestRow | None:
        """`newest`, unless its readings may mean something else than those of the cluster."""
        context = self._context
        if context.concerns.withholds(context.machine) or not context.job.has_model:
            return None
        return await self.newest()

    async def _look(self, done: trio.Event) -> None:
        start_s = trio.current_time()
        try:
            self.latest = await self._predict()
        finally:
            now_s = trio.current_time()
            pause_s = (now_s - start_s) / READING_SHARE
            self._until_s = now_s + min(max(FRESH_S, pause_s), FRESH_MAX_S)
            self._looking = None
            done.set()

    async def _predict(self) -> NewestRow | None:
        context = self._context
        rounds = self.rounds
        inputs = self._answering.rows
        if self._answering.withholds(context.machine):
            return None
        predictor = self._open() if rounds else None
        self._note_rows()
        now_s = context.environment.wall_clock()
        learner = context.job.learner
        if predictor is None or inputs is None:
            return (
                None
                if learner is None or self._answering.fixed
                else self.task.observe(learner, now_s)
            )
        if self._read_with is not None and self._read_with.taught.ends_with_typed:
            return None  # an example that the owner has typed is not the machine's state
        models = self._answering.snapshot()
        choose = partial(models.answering, context.agreement)
        if self.task.can_accept:
            self._noise = NoiseFilter(predictor.manifest.schema, models.scale)
        first_s = context.progress.oldest_row_s
        last_s = context.progress.newest_row_s
        span_s = None if first_s is None or last_s is None else last_s - first_s

        async with self._lock:
            if predictor.wants_rows(inputs.seen_of(context.machine)):
                return_freed()  # large arrays of a review cannot use it
                await inputs.read(
                    lambda readings: predictor.study(readings, span_s, rounds),
                    context.machine,
                )
            if predictor.effects.renews_rows:
                return_unused()  # of the review, before the history is read
            async with context.bulk:
                await context.run_blocking(_look_with, predictor, choose, rounds, now_s)
            if predictor.effects.renews_rows:
                return_unused()  # measuring what is normal takes much memory for a moment
            await self._act(predictor)
            self._note_gain(predictor)
        if trio.current_time() - self._kept_s >= KEEP_S:
            self.keep()
        if predictor.newest is None:
            return None
        found = tuple(map(self._shown, predictor.describe(now_s)))
        # Only a cluster without a file begins with so few rows. Anomalies have their own phase.
        if context.begins_early and span_s is not None and span_s < DAY_S:
            found = tuple(
                evolve(each, is_young=each.is_young or each.learnt is None) for each in found
            )
        return evolve(predictor.newest, predictions=found)

    def _note_gain(self, predictor: Predictor) -> None:
        """Counts are summed over the machines, and the first one's errors stand for the device.

        A lone node has no cluster to gain from.
        """
        progress = self._model.progress
        gain = predictor.gain() if self._model.has_company else None
        if gain is None:
            return
        if gain.helped is not None:
            progress.machine_gains[self._place] = gain
            progress.gain = summed_gain(progress.machine_gains.values(), self.words_from_others)
        elif not self._place:
            progress.gain = gain

    def _shown(self, prediction: Prediction) -> Prediction:
        """While an event lasts, one row within the thresholds does not make a machine normal."""
        if prediction.column and prediction.label and (targets := self.task.targets):
            prediction = evolve(prediction, label=targets.notable or prediction.label)
        if prediction.column:
            prediction = with_event(prediction, self.episodes())
        return prediction if self._noise is None else self._noise.apply(prediction)

    def episodes(self) -> tuple[Episode, ...]:
        """See `Predictor.episodes`."""
        if self._predictor is None:
            return ()
        found = self._predictor.episodes()
        return found if self._noise is None else tuple(map(self._noise.apply, found))

    def departures(self) -> tuple[tuple[Episode, Float32Array], ...]:
        """See `Predictor.departures`."""
        return () if self._predictor is None else self._predictor.departures()

    async def accept(self, from_s: float | None = None, until_s: float | None = None) -> str:
        """Call events normal: the latest one, or all between these Unix times.

        Returns a sentence. Raises ConfigError if there is none, or if the task has no events.
        """
        predictor = self._open() if self.task.can_accept else None
        if predictor is None:
            raise ConfigError(
                "this device does not learn what is normal: its cluster was created for a column "
                "with answers, and not with --anomalies"
            )
        return await self._change(predictor, partial(predictor.accept, from_s, until_s or math.inf))

    async def take_back(self, from_s: float, until_s: float | None) -> None:
        """Undo `accept` for the events between these Unix times."""
        if self.task.can_accept and (predictor := self._open()) is not None:
            await self._change(predictor, partial(predictor.take_back, from_s, until_s or math.inf))

    def note_faulty(self, labelled: tuple[Stretch, ...], since_s: float) -> None:
        """See `Faulty`."""
        if (predictor := self._predictor) is not None:
            predictor.faulty = evolve(predictor.faulty, labelled=labelled, since_s=since_s)
            self.renew()

    def note_beyond(self, stretches: tuple[Stretch, ...]) -> None:
        """See `Faulty`."""
        if (predictor := self._predictor) is not None:
            predictor.faulty = evolve(predictor.faulty, beyond=stretches)

    def note_recognised(self, stretches: tuple[Stretch, ...]) -> None:
        """See `Faulty`."""
        if (predictor := self._predictor) is not None:
            predictor.faulty = evolve(predictor.faulty, recognised=stretches)

    async def _change[T](self, predictor: Predictor, change: Callable[[], T]) -> T:
        async with self._lock:
            found = await self._context.run_blocking(change)
            await self._act(predictor)
        self.renew()
        await self._context.journal.save()
        return cast("T", found)

    async def _act(self, predictor: Predictor) -> None:
        effects = predictor.effects
        predictor.effects = Effects()
        for name, fields in effects.events:
            self._context.observer.emit(name, **fields)
        if effects.renews_rows and self._inputs is not None:
            self._inputs.renew(self._context.machine)
        for name, stored in effects.kept.items():
            self._context.journal.put(Kept(name, stored))
        for neighbour in self._mesh.alike if 0 < len(effects.message) <= USUAL_ERRORS_MAX else ():
            await neighbour.try_send(UsualErrors(effects.message))

    async def greet(self, neighbour: Neighbour) -> None:
        """Send the task's messages about all machines to a new neighbour."""
        for place in range(self._machines):
            greeting = self.task.greeting(place)
            if 0 < len(greeting) <= USUAL_ERRORS_MAX:
                await neighbour.send(UsualErrors(greeting))

    async def handle(self, neighbour: Neighbour, message: UsualErrors) -> None:
        """Pass a message to the task. Raises RemoteProtocolError."""
        self.task.receive(neighbour.id, message.packed)

    def model_state(self) -> dict[str, str]:
        """What the task's model needs beside its parameters, as Base64 text by its key."""
        state = self._predictor and self._predictor.state(self.rounds)
        return {self.task.state_key: base64.b64encode(state.encode()).decode()} if state else {}

    @property
    def rounds(self) -> int:
        return self._answering.rounds

    @property
    def manifest_id(self) -> bytes:
        return self._context.agreement.id

    def renew(self) -> None:
        """Answer the next question anew."""
        self._until_s = -math.inf

    def _keep_soon(self) -> None:
        if self._looking is None:
            self.keep()
        else:  # a thread changes the rows now
            self._kept_s = -math.inf

    def keep(self) -> None:
        """Store what is known of the last day."""
        if self._predictor is not None:
            self._kept_s = trio.current_time()
            self._context.journal.put(Kept(KEPT, self._predictor.encode(), can_wait=True))


def _look_with(
    predictor: Predictor, choose: Callable[[], TrainedModel], rounds: int, now_s: float
) -> None:
    with suppress(StateError):  # training has diverged, and the node will restore the model
        predictor.look(choose(), rounds, now_s)


def check_sure(*manifests: Manifest | None) -> None:
    """Raises ConfigError if the setting `sure` suits none of the models."""
    if not any(each is not None and each.claims_probabilities for each in manifests):
        refuse("sure", "values")
