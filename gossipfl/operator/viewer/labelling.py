"""Gives labels from a viewer, by asking the node of the machine."""

from collections.abc import Iterator
from itertools import count
from typing import Any, Final

import trio

from gossipfl.errors import ConfigError
from gossipfl.fleet.report import decode_label, readable
from gossipfl.fleet.roster import Roster
from gossipfl.gossip.links.mesh import Mesh, Neighbour
from gossipfl.protocol.wire.viewing import SENTENCE_MAX, LabelAnswer, LabelRequest
from gossipfl.tasks.teaching.labels import Label
from gossipfl.tasks.teaching.words import clean_word

# Seconds that a node can take to read a machine's month, and to store a label.
ANSWER_S: Final = 50.0


class RemoteLabelling:
    """See `Labelling`. No request waits for a device that is away, because the latest event can be
    another one by then.
    """

    def __init__(self, roster: Roster, mesh: Mesh) -> None:
        self._roster = roster
        self._mesh = mesh
        self._tickets: Iterator[int] = count()
        self._waiting: dict[tuple[Neighbour, int], trio.MemorySendChannel[LabelAnswer]] = {}

    async def labels(self, machine: str) -> tuple[Label, ...]:
        answer = await self._ask("labels", machine)
        return tuple(decode_label(each, machine) for each in answer.labels)

    async def label(
        self, machine: str, word: str, since_s: float | None = None, until_s: float | None = None
    ) -> str:
        return await self._change("label", machine, 0, word, since_s, until_s)

    async def correct(
        self,
        machine: str,
        number: int,
        word: str | None = None,
        since_s: float | None = None,
        until_s: float | None = None,
    ) -> str:
        return await self._change("correct", machine, number, word, since_s, until_s)

    async def withdraw(self, machine: str, number: int) -> str:
        return await self._change("withdraw", machine, number, None)

    def take(self, neighbour: Neighbour, answer: LabelAnswer) -> None:
        """Note an answer. Late ones are ignored."""
        if (channel := self._waiting.pop((neighbour, answer.ticket), None)) is not None:
            channel.send_nowait(answer)

    async def _change(
        self, action: str, machine: str, number: int, word: str | None, *times: float | None
    ) -> str:
        word = None if word is None else clean_word(word)
        exact = (None if each is None else float(each) for each in times)
        answer = await self._ask(action, machine, number, word, *exact)
        return readable(answer.sentence, SENTENCE_MAX)

    async def _ask(self, action: str, machine: str, *arguments: Any) -> LabelAnswer:
        member, device, own_name = self._roster.locate(machine)
        neighbour = None if self._roster.is_silent(member) else self._mesh.find(member)
        if neighbour is None:
            raise ConfigError(f"{device} is away, and has the labels: try again when it is back")
        try:
            request = LabelRequest(next(self._tickets), action, own_name, *arguments)
        except ValueError:
            raise ConfigError("a time or the label's number is out of range: check them") from None
        send, receive = trio.open_memory_channel[LabelAnswer](1)
        key = (neighbour, request.ticket)
        answer = None
        self._waiting[key] = send
        try:
            with trio.move_on_after(ANSWER_S):
                await neighbour.try_send(request)
                answer = await receive.receive()
        finally:
            self._waiting.pop(key, None)
        if answer is None:
            raise ConfigError(f"{device} did not answer: look at its labels before you try again")
        if not answer.is_done:
            raise ConfigError(readable(answer.sentence, SENTENCE_MAX))
        return answer
