"""One machine of a node, as its page, status, entities and viewers get it."""

import math
from collections.abc import Iterable, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING

import trio

from gossipfl.data.streaming.curves import Curves
from gossipfl.errors import ConfigError
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.predictions import Predictions
from gossipfl.tasks.live.predictions import Episode, NewestRow, Stretch
from gossipfl.tasks.teaching.labels import Fault

if TYPE_CHECKING:
    from gossipfl.fleet.delivery.orders import Order
    from gossipfl.monitoring.alarms.service import Alarms
    from gossipfl.sources.live.framing import Framing
    from gossipfl.sources.past import Past


class Machine:
    """name: the device's own if it has only one machine.  title: see `JobContext.title`.

    context: see `JobContext.of_machine`.
    predictions: one for each job.
    fault: the word that fits the machine now.
    """

    def __init__(
        self, context: JobContext, predictions: Sequence[Predictions], alarms: "Alarms | None"
    ) -> None:
        self.context, self.name, self.title = context, context.name, context.title
        self.predictions = predictions
        self.alarms = alarms
        self.fault: Fault | None = None
        self._labelled: tuple[Stretch, ...] = ()
        self._open_past = cache(partial(_open_past, context, predictions))
        self._changed = trio.Event()

    @property
    def names(self) -> tuple[str, ...]:
        """A single machine also has the name that `--machine` gives it."""
        return (self.name, *self.context.config.machine_names)

    @property
    def framing(self) -> "Framing | None":
        """Its cameras, if it has any."""
        recorder = self.context.job.recorder
        return None if recorder is None else recorder.framing

    @property
    def latest(self) -> NewestRow | None:
        """What `newest` has returned last, without reading."""
        rows = [each.latest for each in self.predictions if each.latest is not None]
        if not rows:
            return None
        return NewestRow(
            row_s=rows[0].row_s,
            predictions=tuple(each for row in rows for each in row.predictions),
            readings={name: each for row in rows for name, each in row.readings.items()},
            fault=self.fault,
        )

    async def newest(self) -> NewestRow | None:
        """The newest row with the predictions of all jobs. None as long as none has any."""
        for each in self.predictions:
            await each.newest()
        return self.latest

    @property
    def can_accept(self) -> bool:
        """Whether a job detects anomalies."""
        return any(each.task.can_accept for each in self.predictions)

    @property
    def _detecting(self) -> Predictions:
        found = (each for each in self.predictions if each.task.can_accept)
        return next(found, self.predictions[0])

    async def accept(self, from_s: float | None = None, until_s: float | None = None) -> str:
        """See `Predictions.accept`."""
        return await self._detecting.accept(from_s, until_s)

    async def take_back(self, from_s: float, until_s: float | None = None) -> None:
        """The accepted events between two Unix times are unusual again."""
        await self._detecting.take_back(from_s, until_s)

    async def obey(self, order: "Order") -> str:
        """See `Desk.obey`."""
        if self.alarms is not None:
            return await self.alarms.desk.obey(order)
        if self.context.watches_silence and order.action != "acknowledge":
            return f"{self.title}: no rule and no new rows, so there is no alarm to hold back"
        raise ConfigError("this node watches nothing: give it --alarm, and no --silence off")

    async def curves(self, since_s: float | None = None, until_s: float = math.inf) -> Curves:
        """See `Past.read`."""
        past = self._open_past()
        if past is None:
            return Curves()
        return await past.read(since_s, until_s)

    def episodes(self) -> tuple[Episode, ...]:
        """The unusual events of the last month, by their start. Only with anomaly detection."""
        return tuple(each for job in self.predictions for each in job.episodes())

    def note_fault(self, fault: Fault | None) -> None:
        """Set `fault`."""
        if fault != self.fault:
            self.fault = fault
            self.note_faulty(self._labelled)
            if self.alarms is not None:
                self.alarms.note_fault(fault)
            self._changed.set()
            self._changed = trio.Event()

    def note_faulty(self, stretches: Iterable[Stretch]) -> None:
        """People have called these stretches a fault. So their rows are never normal."""
        self._labelled, fault = tuple(stretches), self.fault
        since_s = fault.since_s if fault is not None and fault.is_sure else math.inf
        self._detecting.note_faulty(self._labelled, since_s)

    def note_recognised(self, stretches: tuple[Stretch, ...]) -> None:
        """See `Faulty.recognised`."""
        self._detecting.note_recognised(stretches)

    @property
    def beyond(self) -> tuple[Stretch, ...]:
        """See `Faulty.beyond`."""
        return () if self.alarms is None else self.alarms.beyond

    async def fault_changed(self) -> None:
        """Returns after the next change of `fault`."""
        await self._changed.wait()


def _open_past(context: JobContext, predictions: Sequence[Predictions]) -> "Past | None":
    """None for seeds, apps and NPZ files, which have no dated rows."""
    sources = [each.source for each in predictions if each.source is not None]
    if context.job.recorder is None and not any(source.can_grow for source in sources):
        return None
    from gossipfl.sources.past import Past

    return Past(sources, context.job.recorder, context.environment)
