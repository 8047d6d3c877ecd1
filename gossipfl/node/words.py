"""Spreads the signed lists of words. A node loads their code only for the first one."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

import trio

from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.gossip.links.spreading import Topic
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.wire.messages import Message
from gossipfl.protocol.wire.teaching import KnownWords, WordsUpdate, WordsWanted
from gossipfl.runtime.context import Context
from gossipfl.runtime.parts import PartUnavailable, ServicePart

if TYPE_CHECKING:
    from gossipfl.monitoring.teaching.service import Teaching


class WordTopic(Topic):
    """Each end announces its editions, and requests the lists that it lacks, each once."""

    messages = (KnownWords, WordsWanted, WordsUpdate)
    is_from_key = False
    pause_s = 1.0  # limits what a member costs that signs one list after another

    def __init__(self, context: Context, teaching: "ServicePart[Teaching]") -> None:
        self._credentials = context.credentials
        self._teaching = teaching
        self._announced = WeakKeyDictionary[Neighbour, dict[Id, int]]()
        self._sent = WeakKeyDictionary[Neighbour, dict[Id, int]]()

    async def update(self) -> Iterable[trio.Event]:
        if self._teaching.built is None:
            return [self._teaching.was_built]
        store = self._teaching.built.word_store
        if store.lists.drop_revoked():
            store.note_change()
        return store.changed, self._credentials.changed

    def missing(self, neighbour: Neighbour) -> Iterator[Message]:
        teaching = self._teaching.built
        if teaching is not None:
            announced = self._announced.get(neighbour, {}).items()
            editions = {words.id: words.edition for words in teaching.word_store.lists}
            self._announced[neighbour] = editions
            if news := tuple(edition for edition in editions.items() if edition not in announced):
                yield KnownWords(news)

    async def accept(self, neighbour: Neighbour, message: Message) -> Iterable[Message]:
        updates = []
        with suppress(PartUnavailable):  # after the restart, neighbours announce their words again
            store = (await self._teaching.need()).word_store
            match message:
                case KnownWords(editions):
                    if wanted := tuple(each[0] for each in editions if store.lists.lacks(*each)):
                        await neighbour.send(WordsWanted(wanted))
                case WordsWanted(members):
                    sent = self._sent.setdefault(neighbour, {})
                    for words in filter(None, map(store.lists.get, members)):
                        if sent.get(words.id) != words.edition:
                            sent[words.id] = words.edition
                            updates.append(WordsUpdate(words.signed))
                case WordsUpdate(signed):
                    if store.lists.take(signed):
                        store.note_change()
        return updates
