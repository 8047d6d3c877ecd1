"""Keeps the quick layer in step with a node's rows and with the model that answers.

The layer begins with the first label that is fresh. So a node with an old file pays nothing for it.
"""

from collections.abc import Callable
from contextlib import suppress
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from attrs import astuple, evolve

from gossipfl.answers.local.definition import is_table
from gossipfl.answers.measured.intervals import find_repeats
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.dataset import Dataset, are_lessons, moments_of_rows
from gossipfl.data.quality.copies import find_copies
from gossipfl.jobs.answering.late_labels import LateLabels
from gossipfl.jobs.answering.quick.age import NO_ARRIVAL, Arrival, age_of
from gossipfl.jobs.answering.quick.folding import resolutions_of
from gossipfl.jobs.answering.quick.rows import NewestRows
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.quick.correction import Correction
from gossipfl.learning.quick.effect import Effect, find_effect
from gossipfl.learning.quick.layer import CLASSES_MAX, VALUES_MAX, QuickLayer
from gossipfl.learning.quick.lessons import Lessons
from gossipfl.learning.quick.outlook import LASTING, Outlook, stage_of
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.locks import QuickLock
from gossipfl.runtime.progress import Progress
from gossipfl.runtime.state.saved import QUICK_LAYER, UNREADABLE

if TYPE_CHECKING:
    from gossipfl.answers.assessing.in_kernel import RowAssessor

# Intervals come from the layer's errors if it has this many, and they differ from the model's own
# by this factor. Otherwise the longer record of the model serves better.
INTERVAL_ROWS: Final = 30
INTERVAL_FACTOR: Final = 1.1

Choice = Callable[[], TrainedModel | None]
"""Makes the model that answers without the layer. None if there is none for its rows."""


def can_have_layer(manifest: Manifest) -> bool:
    spec = manifest.model()
    if spec.loss == "binary" or not (is_table(manifest) and manifest.schema.is_tabular):
        return False
    return spec.outputs <= (CLASSES_MAX if manifest.schema.classes else VALUES_MAX)


class ModelOutputs:
    """The `Model` of a `QuickLayer`. A single lesson takes one kernel, as in `ask`."""

    def __init__(self, model: TrainedModel) -> None:
        self._model = model

    def __call__(self, readings: Float32Array) -> Float64Array:
        if len(readings) == 1 and self._assessor is not None:
            outputs = self._assessor.outputs(readings)
            if outputs is not None:
                return outputs.astype(np.float64)
        with np.errstate(all="ignore"):
            return self._model.outputs(readings).astype(np.float64)

    @cached_property
    def _assessor(self) -> "RowAssessor | None":
        from gossipfl.answers.assessing.in_kernel import RowAssessor  # old files need none

        return RowAssessor.of(self._model)


class QuickKeeper:
    """That of one job.

    choose: makes the present model.  inherited: the correction that was stored with it.
    late: gets all labelled values before the layer does.
    """

    def __init__(
        self, context: JobContext, choose: Choice, inherited: Correction | None, late: LateLabels
    ) -> None:
        self._late = late
        self._run_blocking = context.run_blocking
        self._clock = context.environment.wall_clock
        self._started_s = self._clock()
        self._choose = choose
        self._lock = QuickLock()
        # A stored correction without bounds is from release 0.10, and can depend on the order of
        # the lessons. The layer computes it anew.
        self._is_outdated = inherited is not None and inherited.bounds is None
        self._inherited = None if self._is_outdated else inherited
        self._first_answers, self._arrival = _decode(context.saved.kept.get(QUICK_LAYER))
        self._delay_s = 0.0
        self._feed: _Feed | None = None
        self._progress = self._job_progress = context.progress
        self._outlook: Outlook | None = None
        self._stored: Outlook | None = None
        self._corrected: tuple[object, Correction | None] = None, None
        self._whole: tuple[Correction | None, Correction | None] = None, None
        self._judged: tuple[Float64Array | None, int, Answers | None] = None, 0, None

    def use(
        self, inputs: TrainingData | None, manifest: Manifest | None, progress: Progress
    ) -> None:
        """Learn these rows from now on, or none.  progress: of reading them."""
        former = self._feed
        if former is not None and former.inputs is inputs:
            return
        if former is not None:
            former.inputs.after_change = None
            former.inputs.wants_each_row = lambda _: False
            self._inherited = self.whole_correction()
            self._first_answers = _first_answers(self._outlook) or self._first_answers
            self._late.forget_models()
        self._outlook = self._feed = None
        self._progress = progress
        if inputs is not None and manifest is not None and can_have_layer(manifest):
            self._feed = _Feed(inputs, manifest)
            inputs.after_change = partial(self._learn, self._feed)
            # Each reading ends the rest of a quiet node, so a fast log needs a program that asks.
            inputs.wants_each_row = lambda has_rested: has_rested or self._job_progress.is_asked

    def forget_model(self) -> None:
        """Another model answers now, so there is no correction until the layer has followed it."""
        self._inherited = self._outlook = None
        self._late.forget_models()
        if self._feed is not None:
            self._feed.version = None

    def correction(self) -> Correction | None:
        """That of this moment."""
        outlook = self._outlook
        if outlook is None:
            return self._inherited
        version = outlook, self._stage(outlook.lessons)
        if version != self._corrected[0]:
            self._corrected = version, outlook.correction(version[1])
        return self._corrected[1]

    def whole_correction(self) -> Correction | None:
        """The same with its lasting part, which exports need."""
        correction = self.correction()
        outlook = self._outlook
        if outlook is None or correction is None:
            return correction
        if correction is not self._whole[0]:
            self._whole = correction, evolve(correction, lasting=outlook.correction(LASTING))
        return self._whole[1]

    def stamp(self) -> object:
        """It differs whenever `correction` does, unless that only fades. Any thread can ask."""
        return self._outlook, self._inherited

    def stage(self) -> int | None:
        """It differs whenever `correction` fades. Any thread can ask."""
        outlook = self._outlook
        return None if outlook is None else self._stage(outlook.lessons)

    def effect(self) -> Effect | None:
        """That of the present correction."""
        outlook = self._outlook
        correction = self.correction()
        return None if outlook is None or correction is None else find_effect(outlook, correction)

    def answers(self) -> Answers | None:
        """Those with the layer to unlearnt rows, if the intervals should follow them."""
        outlook = self._outlook
        if outlook is None or outlook.has_classes:
            return None
        stage = self._stage(outlook.lessons)
        said, former_stage, answers = self._judged
        if said is not outlook.said or stage != former_stage:
            answers = _telling_answers(outlook, stage)
            self._judged = outlook.said, stage, answers
        return answers

    def _stage(self, lessons: Lessons) -> int:
        age = age_of(
            lessons.moments,
            self._arrival,
            started_s=self._started_s,
            now_s=self._clock(),
            newest_row_s=self._progress.newest_row_s,
            delay_s=self._delay_s,
        )
        return stage_of(age)

    async def follow(self, version: object, choose: Choice) -> None:
        """Correct another model. The caller lets it answer before its next checkpoint.

        version: is equal for equal models.
        """
        feed = self._feed
        if feed is None:
            self._inherited = None
            return
        state = feed.inputs.screening.state
        has_same_rows = state == feed.screened
        if has_same_rows and (feed.layer is None or version == feed.version):
            return
        model = choose()
        if model is None:
            self.forget_model()
            return
        if has_same_rows and feed.has_lessons:
            async with self._lock:
                await self._run_blocking(feed.follow, model)
        else:
            await feed.inputs.hold(partial(self._load, feed, model))
        feed.screened = state
        feed.version = version
        self._publish(feed)

    async def _learn(self, feed: _Feed, machine: str, new: Dataset | None, lost: bool) -> None:
        """See `TrainingData.after_change`."""
        new = new if new is not None and new.is_labelled else None
        corrects = feed.layer is not None or self._inherited is not None
        if new is None and not (lost and corrects):
            return
        async with self._lock:
            if new is None:
                self._late.forget()
            elif not new.classification:
                await self._late.note(feed.inputs, machine, new, self._progress.newest_row_s)
            if not lost and new is not None:
                self._arrival = self._arrival.followed_by(len(new), self._clock())
                asked_s = float(moments_of_rows(new).max())
                self._delay_s = self._clock() - asked_s if are_lessons(new).all() else 0.0
            # Rows that the screening has rejected since must not wait for the next model.
            state = feed.inputs.screening.state
            is_rescreened = feed.screened not in (None, state)
            if not feed.has_lessons or feed.version is None or lost or is_rescreened:
                model = self._choose()
                if model is None:
                    feed.screened = None
                    return
                await self._run_blocking(self._load, feed, model, None if lost else new, True)
                feed.version = model
                if is_rescreened:
                    feed.screened = state
            if new is not None and not lost:
                # A thread would take longer than one step of the layer.
                run = run_inline if len(new) == 1 else self._run_blocking
                await run(feed.learn, machine, new)
            self._publish(feed)

    def _load(
        self, feed: _Feed, model: TrainedModel, without: Dataset | None = None, must: bool = False
    ) -> None:
        lessons = feed.rows.read(without)
        has_worked = feed.layer is not None or self._inherited is not None or self._is_outdated
        if must or has_worked or (lessons is not None and self._stage(lessons) < LASTING):
            first_answers = _first_answers(feed.outlook) or self._first_answers
            feed.restart(model, lessons, first_answers, without)

    def _publish(self, feed: _Feed) -> None:
        if feed is self._feed:
            self._outlook = feed.outlook
            self._inherited = None

    def encode_changes(self) -> dict[str, Any]:
        """The values for the store. A restart finds the lessons themselves among the rows."""
        outlook = self._outlook
        if outlook is None or (self._stored is not None and outlook.first is self._stored.first):
            return {}
        self._stored = outlook
        keys = outlook.lessons.keys.astype("<u8").tobytes()
        return {QUICK_LAYER: (keys, outlook.first.astype("<f4").tobytes(), astuple(self._arrival))}


class _Feed:
    """The layer for one set of rows. Its methods block.

    layer: None until it begins.  screened, version: of the rows and the model that it has.
    """

    def __init__(self, inputs: TrainingData, manifest: Manifest) -> None:
        self.inputs = inputs
        self.rows = NewestRows(inputs, manifest.schema)
        self.layer: QuickLayer | None = None
        self.screened: object = None
        self.version: object = None
        schema = manifest.schema
        self._has_classes = bool(schema.classes)
        columns = zip(schema.rules, schema.places, strict=True)
        self._clocks = tuple(places[0] for rule, places in columns if rule.kind == "clock")

    @property
    def outlook(self) -> Outlook | None:
        return None if self.layer is None else self.layer.outlook

    @property
    def has_lessons(self) -> bool:
        return self.layer is not None and self.layer.has_lessons

    def restart(
        self,
        model: TrainedModel,
        lessons: Lessons | None,
        first: dict[int, Float64Array],
        without: Dataset | None,
    ) -> None:
        self.layer = QuickLayer(
            ModelOutputs(model),
            has_classes=self._has_classes,
            clocks=self._clocks,
            resolutions=resolutions_of(model),
        )
        if lessons is not None:
            self.layer.restart(lessons, first, self.rows.read_stored(without))

    def follow(self, model: TrainedModel) -> None:
        assert self.layer is not None
        self.layer.follow(ModelOutputs(model), resolutions_of(model))

    def learn(self, machine: str, rows: Dataset) -> None:
        layer = self.layer
        assert layer is not None
        new, has_lost = self.rows.add(machine, rows)
        if has_lost:  # single lessons show only after a while that they are taught again
            # They have pushed older lessons out of the layer, which count again now.
            lessons = self.rows.read()
            if lessons is not None:
                layer.restart(lessons, _first_answers(layer.outlook), self.rows.read_stored())
        elif new is not None:
            layer.learn(new)


def _first_answers(outlook: Outlook | None) -> dict[int, Float64Array]:
    return {} if outlook is None else outlook.first_answers()


def _telling_answers(outlook: Outlook, stage: int) -> Answers | None:
    lessons = outlook.lessons
    is_repeat = find_repeats(lessons.keys[:, None]) | find_copies(lessons.readings, lessons.targets)
    targets, first, corrected = outlook.answers(stage, ~is_repeat)
    count = len(targets)
    if count < INTERVAL_ROWS:
        return None
    errors = np.abs(np.stack([first, corrected]) - targets).mean(1)
    if (errors.max(0) <= INTERVAL_FACTOR * errors.min(0)).all():
        return None
    answers = corrected.astype(np.float32)
    return Answers(np.arange(count), np.zeros(count), targets.astype(np.float32), answers, answers)


def _decode(stored: Any) -> tuple[dict[int, Float64Array], Arrival]:
    """The first answers by their keys, and the newest arrival. Nothing if they are unreadable."""
    with suppress(*UNREADABLE):
        packed_keys, packed_answers, (rows, at_s, gap_s) = stored
        keys = np.frombuffer(packed_keys, "<u8").tolist()
        answers = np.frombuffer(packed_answers, "<f4").reshape(len(keys), -1).astype(np.float64)
        return dict(zip(keys, answers, strict=True)), Arrival(int(rows), float(at_s), float(gap_s))
    return {}, NO_ARRIVAL
