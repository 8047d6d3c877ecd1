"""Spreads definitions over the links of a node or a viewer."""

from collections.abc import Iterable, Iterator
from weakref import WeakKeyDictionary

import trio

from gossipfl.cluster.lineage import NO_EDITION, Edition
from gossipfl.errors import RemoteProtocolError
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.spreading import Topic
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.definitions import Definitions
from gossipfl.protocol.wire.definitions import DefinitionUpdate, KnownDefinition
from gossipfl.protocol.wire.messages import Message


class DefinitionTopic(Topic):
    """Both ends of a link announce their number, and the one with the higher number sends.

    A viewer gets an announcement only after it has sent its own.
    """

    messages = (KnownDefinition, DefinitionUpdate)

    def __init__(self, context: JobContext) -> None:
        self._context = context
        self._definitions = context.definitions
        self._announced = WeakKeyDictionary[Neighbour, Edition]()
        # The summary of an archive tells two definitions with one number apart.
        self.editions = WeakKeyDictionary[Neighbour, Edition]()

    @property
    def edition(self) -> Edition:
        newest = None if self._definitions is None else self._definitions.newest
        return NO_EDITION if newest is None else newest.edition

    async def update(self) -> Iterable[trio.Event]:
        return [] if self._definitions is None else [self._definitions.changed]

    async def greet(self, neighbour: Neighbour) -> Iterable[Message]:
        return self._announce(neighbour)

    def missing(self, neighbour: Neighbour) -> Iterator[Message]:
        newest = None if self._definitions is None else self._definitions.newest
        if neighbour.definition is None:
            return
        if newest is not None:
            theirs = self.editions.get(neighbour, newest.edition)
            loses_tie = theirs[0] == newest.number and theirs < newest.edition
            if neighbour in self.editions:
                self.editions[neighbour] = max(theirs, newest.edition)
            if neighbour.definition < newest.number or loses_tie:
                neighbour.is_switching |= neighbour.definition < newest.number
                neighbour.definition = max(neighbour.definition, newest.number)
                yield DefinitionUpdate(newest.signed)
        if self._announced.get(neighbour) != self.edition:
            yield from self._announce(neighbour)

    def _announce(self, neighbour: Neighbour) -> Iterator[Message]:
        if (definitions := self._definitions) is not None:
            self._announced[neighbour] = self.edition
            yield KnownDefinition(definitions.number, _runs_all(self._context, definitions))

    async def accept(self, neighbour: Neighbour, message: Message) -> Iterable[Message]:
        if self._definitions is None:
            raise RemoteProtocolError("this program keeps no definitions")
        if isinstance(message, DefinitionUpdate):
            await self._definitions.adopt(message.signed)
            return ()
        assert isinstance(message, KnownDefinition)
        is_first = neighbour.definition is None
        neighbour.is_switching |= not is_first and message.number > (neighbour.definition or 0)
        # Never lower than before, so that a peer gets each definition only once.
        neighbour.definition = max(neighbour.definition or 0, message.number)
        is_other = neighbour.hello.manifest_id != self._definitions.manifest_id
        if is_first and is_other and message == KnownDefinition(self._definitions.number, True):
            self._context.observer.emit(
                "definition.differs", peer=neighbour.name, number=self._definitions.ordinal
            )
        return self.missing(neighbour)


def _runs_all(context: JobContext, definitions: Definitions) -> bool:
    """Whether the device runs the newest definition. Without rows, it has only the first task."""
    job = context.job
    if not job.has_model or job.agreement.id != definitions.manifest_id or definitions.obstacles:
        return False
    further = {each.task: each.job.agreement.body for each in context.further}
    return further == definitions.further or not job.sources
