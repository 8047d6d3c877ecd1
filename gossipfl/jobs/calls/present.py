"""The `Answerer` of the model that answers for one job and one machine now."""

import math
from http import HTTPStatus
from typing import Final

import trio

from gossipfl.cluster.assessing.assessment import assess_like
from gossipfl.cluster.trained import TrainedModel
from gossipfl.data.format import FileFormat
from gossipfl.errors import StateError
from gossipfl.jobs.answering.quick.folding import Folding
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.limits import Refusal
from gossipfl.jobs.calls.reading import Reader
from gossipfl.jobs.running import RunningJob
from gossipfl.learning.quick.correction import Correction
from gossipfl.sources.source import Source

# Seconds after which the model is taken again, even without a round.
FRESH_S: Final = 1.0


class PresentAnswerer:
    """Keeps the last one until the model changes."""

    def __init__(self, job: RunningJob, machine: str) -> None:
        self._answering = job.answering
        self._context = job.context.of_machine(machine)
        self._answerer: Answerer | None = None
        self._sure = (self._context.config.sure or 0) / 100
        self._folding: Folding | None = None
        self._corrected: tuple[Correction, Answerer] | None = None
        self._version: object = None
        self._until_s = -math.inf

    @property
    def source(self) -> Source | None:
        """The one that has the columns of the model, or else that of the cluster's definition."""
        job = self._answering.job or self._context.job
        return job.sources.get(self._context.job.machines[0])

    @property
    def _format(self) -> FileFormat:
        source = self.source
        return self._context.config.format if source is None else source.own_format

    def get(self) -> Answerer:
        """Raises Refusal without a model."""
        plain = self._get_plain()
        correction = self._answering.correction()
        if correction is None:
            return plain
        if self._corrected is None or self._corrected[0] is not correction:
            assert isinstance(plain.model, TrainedModel)
            self._folding = self._folding or Folding(plain.model)
            model = self._folding.corrected(correction)
            if model.experience is plain.model.experience:
                assess_like(model, plain.model)
            self._corrected = correction, Answerer(model, plain.reader, self._sure)
        return self._corrected[1]

    def _get_plain(self) -> Answerer:
        """That of the model without the quick layer, which changes less often."""
        version = self._answering.rounds, self._answering.fixed
        now_s = trio.current_time()
        if self._answerer is not None and version == self._version and now_s < self._until_s:
            return self._answerer
        try:
            model = self._answering.model(is_corrected=False)
        except StateError as error:
            raise Refusal("", str(error), HTTPStatus.SERVICE_UNAVAILABLE) from None
        schema = model.manifest.schema
        given = self._format
        reader = None if self._answerer is None else self._answerer.reader
        if reader is None or (reader.schema, reader.given) != (schema, given):
            reader = Reader(schema, given)
        self._answerer = Answerer(model, reader, self._sure)
        self._folding = self._corrected = None
        self._version = version
        self._until_s = now_s + FRESH_S
        return self._answerer
