"""All machines of a node."""

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from gossipfl.common.machine_names import name_key
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.predictions import Predictions
from gossipfl.monitoring.machines.choice import find_machine
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.runtime.state.definition import TITLED
from gossipfl.runtime.state.saved import Kept

if TYPE_CHECKING:
    from gossipfl.monitoring.alarms.device import DeviceAlarms


class Machines(Mapping[str, Machine]):
    """By their names, in the order of the settings.

    words: those that people have taught, the most used first.
    is_titled: whether programs get the title as the name. Otherwise they know the device's name.
    """

    def __init__(self, context: JobContext, jobs: Sequence[Mapping[str, Predictions]]) -> None:
        """jobs: the predictions of each for each machine. Raises ConfigError for a wrong alarm."""
        self.words: tuple[str, ...] = ()
        kept = context.saved.kept
        self.is_titled = TITLED in kept or (context.saved.model is None and not kept)
        if self.is_titled and (context.title != context.name or not context.has_cluster):
            context.journal.put(Kept(TITLED, True))
        self._alarms = _open_alarms(context, jobs)
        self._machines = {
            name: Machine(
                context.of_machine(name),
                [job[name] for job in jobs],
                None if self._alarms is None else self._alarms.machines[name],
            )
            for name in context.machines
        }

    def __getitem__(self, name: str) -> Machine:
        return self._machines[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._machines)

    def __len__(self) -> int:
        return len(self._machines)

    @property
    def first(self) -> Machine:
        """The only one of most devices."""
        return next(iter(self._machines.values()))

    def find(self, name: str | None) -> Machine:
        """The machine that a person means. A single one needs no name. Raises ConfigError."""
        if not name and len(self) == 1:
            return self.first
        is_own = len(self) == 1 and name_key(str(name)) in map(name_key, self.first.names)
        return self.first if is_own else self[find_machine(name, [*self])]

    def titled(self, title: str) -> Machine | None:
        """The machine with this name on the page, or in the store."""
        return next((each for each in self.values() if title in (each.title, each.name)), None)

    def note_words(self, words: Sequence[str]) -> None:
        """Set `words`."""
        self.words = tuple(words)
        for alarms in self._alarms.machines.values() if self._alarms else ():
            alarms.words = self.words

    async def finish(self) -> None:
        """See `DeviceAlarms.finish`."""
        if self._alarms is not None:
            await self._alarms.finish()

    async def run(self) -> None:
        """Watch the alarms of all machines until cancelled."""
        if self._alarms is not None:
            await self._alarms.run()


def _open_alarms(
    context: JobContext, jobs: Sequence[Mapping[str, Predictions]]
) -> "DeviceAlarms | None":
    if not context.has_alarms:
        return None
    from gossipfl.monitoring.alarms.device import DeviceAlarms  # seeds need no memory for it

    return DeviceAlarms(context, jobs)
