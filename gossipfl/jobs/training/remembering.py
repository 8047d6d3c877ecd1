"""Keeps the summaries of a device's machines up to date, and stores them."""

from collections.abc import Mapping
from typing import Final

import numpy as np

from gossipfl.data.sampling.readings import Readings
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.screening import Screening
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.memory import Log, Memory
from gossipfl.runtime.context import Context
from gossipfl.runtime.environment import Environment
from gossipfl.runtime.state.saved import OWN_SUMMARIES, Kept

SECRET_BYTES: Final = 16


def secret_rng(environment: Environment) -> np.random.Generator:
    """For the weights of a summary's rows, which no other member may guess."""
    return np.random.default_rng(int.from_bytes(environment.random_bytes(SECRET_BYTES)))


class Remembering:
    """memories: of each machine, also of those that the node no longer reads.

    summarised: keys of the classes that have ever had a summary here, from any device.
    """

    def __init__(self, context: JobContext, device: Context, codec: SummaryCodec) -> None:
        """device: the context of the first job, whose database outlasts all definitions."""
        self._context = context
        self._journal = device.journal
        self._codec = codec
        self._name = f"{codec.task}/{OWN_SUMMARIES}"
        stored, summarised = device.saved.kept.get(self._name) or ({}, ())
        self.memories = {machine: Memory(codec, fields) for machine, fields in stored.items()}
        self.summarised: set[int] = set(summarised)
        if len(self.memories) == len(context.machines) == 1:  # the only one can get a new name
            self.memories = dict(zip(context.machines, self.memories.values(), strict=True))
        self._removed: dict[str, int] = {}
        self._screened: dict[str, object] = {}

    def update(self, readings: Mapping[str, Readings], screening: Screening) -> bool:
        """Renew what is outdated. Returns whether a summary has changed. It blocks."""
        renewed = [self._renew(name, rows, screening) for name, rows in readings.items()]
        before_s = self._context.config.forget_before_s
        for machine in self.memories.keys() - readings.keys():
            self.memories[machine].retire()
        forgotten = [memory.forget_before(before_s) for memory in self.memories.values()]
        return any(renewed) or any(forgotten)

    def _renew(self, machine: str, readings: Readings, screening: Screening) -> bool:
        rows = readings.train
        if rows is None:
            return False
        marked = screening.apply(machine, rows)
        teaches = ~(marked.skipped | marked.limited) & screening.teaches(machine)
        was_edited = readings.removed != self._removed.get(machine, 0)
        source = self._context.job.sources.get(machine)
        log = Log(
            parts=readings.kept_once(),
            teaching=np.flatnonzero(teaches),
            was_edited=was_edited,
            find_times=np.asarray if source is None else source.taught.find_times,
        )
        # A full sample replaces rows all the time, so the checksum counts only after these events.
        screened = screening.state[machine], screening.teaches(machine)
        may_differ = was_edited or screened != self._screened.get(machine)
        self._removed[machine] = readings.removed
        self._screened[machine] = screened
        memory = self.memories.setdefault(machine, Memory(self._codec))
        is_due = (may_differ and memory.has_changed(log)) or memory.has_grown(log)
        if is_due:
            environment = self._context.environment
            memory.renew(log, environment.wall_clock(), secret_rng(environment))
        return is_due

    def store(self) -> None:
        """Queue all for the database."""
        memories = {machine: memory.encode() for machine, memory in self.memories.items()}
        self._journal.put(Kept(self._name, (memories, sorted(self.summarised)), can_wait=True))
