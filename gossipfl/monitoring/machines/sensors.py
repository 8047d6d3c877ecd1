"""Takes the owner's answers about replaced sensors, from the command and from the page."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from attrs import frozen

from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.succession import word_question
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.runtime.status_socket import Answer, Query

if TYPE_CHECKING:
    from gossipfl.sources.live.replacing import Replacements


@frozen
class SensorAnswers:
    """`replace` and `deny` return a sentence, and raise ConfigError or StateError."""

    _machines: Machines

    async def replace(self, machine: str | None, column: str, sensor: str) -> str:
        return await _replacements(self._machines.find(machine)).replace(column, sensor)

    async def deny(self, machine: str | None, column: str, sensor: str) -> str:
        return await _replacements(self._machines.find(machine)).deny(column, sensor)

    def queries(self) -> dict[str, Query]:
        """For the status socket."""
        return {
            "sensors": self._list,
            "replace sensor": _query(self.replace),
            "deny sensor": _query(self.deny),
        }

    def _list(self, machine: str | None = None) -> Answer:
        lines = []
        try:
            for each in [self._machines.find(machine)] if machine else self._machines.values():
                own = _replacements(each)
                name = each.context.machine
                found = [" ".join(word_question(question, name)) for question in own.questions]
                found += [f"{new} continues {old}." for new, old in own.continued.items()]
                lines += [f"{name}: {text}" if name else text for text in found]
        except ConfigError as error:
            return {"error": str(error)}
        return {"lines": lines or ["No sensor seems to have been replaced."]}


def _replacements(machine: Machine) -> "Replacements":
    if (recorder := machine.context.job.recorder) is None:
        raise ConfigError(
            "this node records no sensors. For a file with a renamed column, start it with "
            "--columns OLD=NEW"
        )
    return recorder.replacements


def _query(act: Callable[[str | None, str, str], Awaitable[str]]) -> Query:
    async def answer(column: str = "", sensor: str = "", machine: str | None = None) -> Answer:
        try:
            return {"lines": [f"{await act(machine, str(column), str(sensor))}."]}
        except GossipFLError as error:
            return {"error": str(error)}

    return answer
