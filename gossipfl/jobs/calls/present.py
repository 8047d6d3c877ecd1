"""The `Answerer` of the model that answers for one job and one machine now."""

import threading
from functools import cache, partial
from http import HTTPStatus
from typing import Final

from attrs import evolve

from gossipfl.answers.assessing.assessment import assess_like
from gossipfl.answers.assessing.in_kernel import Units
from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.running_means import RunningMeans
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.jobs.answering.quick.folding import Folding
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.jobs.calls.published import FRESH_S, Published
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.running import RunningJob
from gossipfl.learning.quick.correction import Correction
from gossipfl.runtime.state.saved import Kept
from gossipfl.sources.source import Source
from gossipfl.sources.taught import Taught

# Begins the name under which the store keeps the running means of a machine.
MEANS: Final = "running means"


class CorrectedAnswerers:
    """Those of one model. A correction only adds units, until NumPy needs the whole model."""

    def __init__(self, plain: Answerer) -> None:
        assert isinstance(plain.model, TrainedModel)
        self._plain = plain
        self._model = plain.model
        self._folding = Folding(plain.model)
        self._limited: tuple[bytes, Answerer] | None = None
        self._corrected: tuple[Correction, Answerer] | None = None

    def get(self, correction: Correction) -> Answerer:
        if self._corrected is None or self._corrected[0] is not correction:
            limited = self._get_limited(correction)
            units = Units(*self._folding.units(correction))
            fold = cache(partial(_fold, self._folding, correction, limited.model))
            self._corrected = correction, limited.corrected(units, fold)
        return self._corrected[1]

    def _get_limited(self, correction: Correction) -> Answerer:
        """That with the experience of this correction. Few lessons move its limits."""
        parts = correction.readings, correction.values, correction.bounds
        limits = b"".join(part.tobytes() for part in parts if part is not None)
        if self._limited is None or self._limited[0] != limits:
            experience = self._folding.experience(correction)
            limited = self._plain
            if experience is not self._model.experience:
                limited = limited.with_model(evolve(self._model, experience=experience))
            self._limited = limits, limited
        return self._limited[1]


def _fold(folding: Folding, correction: Correction, limited: UsableModel) -> TrainedModel:
    folded = folding.corrected(correction)
    if folded is not folding.model:  # otherwise it has overflowed
        assess_like(folded, limited)
    return folded


class PresentAnswerer:
    """Keeps the last one until the model changes."""

    def __init__(self, job: RunningJob, machine: str) -> None:
        self._answering = job.answering
        self._context = job.context.of_machine(machine)
        self._concerns = self._context.concerns
        self._clock = self._context.environment.wall_clock
        self._answerer: Answerer | None = None
        self._sure = (self._context.config.sure or 0) / 100
        self._corrected: CorrectedAnswerers | None = None
        self._version: object = None
        self._since_s = 0.0

    @property
    def source(self) -> Source | None:
        """The one that has the columns of the model, or else that of the cluster's definition."""
        job = self._answering.job or self._context.job
        return job.sources.get(self._context.job.machines[0])

    @property
    def _format(self) -> FileFormat:
        source = self.source
        return self._context.config.format if source is None else source.own_format

    def publish(self, warnings: list[str], taught: Taught | None) -> Published:
        """See `Published`. Raises Refusal without a model."""
        stage = self._answering.quick.stage()  # first, because it can change meanwhile
        answerer = self.get()
        # Rounds change no fixed model, and only the first one ends a warning.
        is_settled = self._answering.fixed_in_use is not None and self._answering.rounds > 0
        read_stamp = self._read_stamp if is_settled else self._read_stamp_with_rounds
        return Published(
            answerer=answerer,
            warnings=warnings,
            taught=taught,
            read_stamp=read_stamp,
            stamp=read_stamp(),
            since_s=self._since_s,
            has_lasted=partial(
                self._has_lasted, self._answering.local, answerer.reader.given, stage
            ),
            checked_s=self._since_s,
        )

    def _has_lasted(self, local: object, given: FileFormat, stage: int | None) -> bool:
        """Any thread can ask."""
        answering = self._answering
        if answering.fixed_in_use is None:  # exchanges can change the shared model at any time
            return False
        if answering.local is not local:
            return False
        source = self.source
        if source is None or (source.is_live and source.has_log):
            return False  # only the node's thread may match sensors to columns
        return answering.quick.stage() == stage and source.own_format == given

    def _read_stamp(self) -> object:
        answering = self._answering
        return answering.stamp(), answering.quick.stamp(), self._concerns.changes

    def _read_stamp_with_rounds(self) -> object:
        return self._read_stamp(), self._answering.rounds

    def get(self) -> Answerer:
        """Raises Refusal without a model."""
        plain = self._get_plain()
        correction = self._answering.correction()
        if correction is None:
            return plain
        if self._corrected is None:
            self._corrected = CorrectedAnswerers(plain)
        return self._corrected.get(correction)

    def _get_plain(self) -> Answerer:
        """That of the model without the quick layer, which changes less often."""
        answering = self._answering
        fixed = answering.fixed_in_use
        # Exchanges change the shared model also between rounds. They leave a fixed one as it is.
        version = answering.stamp(), fixed or answering.rounds
        now_s = self._clock()
        answerer = self._answerer
        is_same = answerer is not None and version == self._version
        if answerer is not None and is_same and 0 <= now_s - self._since_s < FRESH_S:
            return answerer
        given = self._format
        if answerer is None or not is_same or fixed is None or answerer.reader.given != given:
            answerer = self._answerer = self._make_plain(given)
            self._corrected = None
        self._version = version
        self._since_s = now_s
        return answerer

    def _make_plain(self, given: FileFormat) -> Answerer:
        try:
            model = self._answering.model(is_corrected=False)
        except StateError as error:
            raise Refusal("", str(error), HTTPStatus.SERVICE_UNAVAILABLE) from None
        schema = model.manifest.schema.for_machine(self._context.machine)
        reader = None if self._answerer is None else self._answerer.reader
        if reader is None or (reader.schema, reader.given) != (schema, given):
            reader = Reader(schema, given, self._open_means(schema))
        return Answerer(model, reader, self._sure)

    def _open_means(self, schema: Schema) -> RunningMeans | None:
        if not schema.history_s:
            return None
        source = self.source
        means = None if source is None else source.means
        if means is None or not means.suits(schema):  # a release is on trial
            means = RunningMeans(schema, threading.Lock())
        means.restore(self._context.saved.kept.get(self._means_name))
        return means

    @property
    def _means_name(self) -> str:
        return f"{MEANS} {self._context.machine}"

    def save_means(self) -> None:
        """Logs and lessons are read again at a start, but questions are not."""
        history = self._answerer and self._answerer.reader.history
        state = history and history.means and history.means.encode()
        kept = self._context.saved.kept
        if state and state != kept.get(self._means_name):
            kept[self._means_name] = state
            self._context.journal.put(Kept(self._means_name, state, can_wait=True))
