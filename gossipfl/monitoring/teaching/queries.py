"""The queries of the status socket about labels. `gossipfl label` asks a stopped node the same."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable

import attrs

from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.words import in_zone
from gossipfl.monitoring.teaching.labeller import Labeller
from gossipfl.runtime.status_socket import Answer, Query


def label_queries(labeller: Labeller, device: str) -> dict[str, Query]:
    """Each answer has "done" with a sentence, or "error". That to "labels" has the lists.

    zone: the name of the time zone in which the sentence gives its times.
    """

    async def labels(machine: str | None = None) -> Answer:
        try:
            found = await labeller.labels(None if machine is None else str(machine))
        except GossipFLError as error:
            return {"error": str(error)}
        teachers: dict[str, Counter[str]] = {}
        for teacher, word in labeller.uses():
            teachers.setdefault(key_of(word), Counter())[teacher or device] += 1
        own = await labeller.labels()
        of_targets = [label.number for label in own if labeller.teaches_target(label.number)]
        taught = {key_of(x.word) for x in own if not x.unused or x.number in of_targets}
        taught |= {key_of(word) for teacher, word in labeller.uses() if teacher}
        words = [{"word": each, "devices": dict(teachers[key_of(each)])} for each in labeller.words]
        machines = [name for each in labeller.machines.values() for name in each.names]
        return {
            "labels": [*map(attrs.asdict, found)],
            "growing": [each.label.number for each in labeller.book.entries if each.grows],
            "of_targets": of_targets,
            "words": words,
            "untaught": [each for each in labeller.words if key_of(each) not in taught],
            "machines": machines,
            "models": labeller.models(str(machine) if machine else None),
        }

    async def label(
        word: str = "",
        machine: str = "",
        since_s: float | None = None,
        until_s: float | None = None,
        zone: str = "",
    ) -> Answer:
        times = (since_s, until_s)
        texts = (word, machine)
        return await _answer(lambda: labeller.label(machine, word, *times), texts, times, zone)

    async def failure(
        word: str = "",
        machine: str = "",
        since_s: float = 0.0,
        until_s: float = 0.0,
        before_s: float | None = None,
        zone: str = "",
    ) -> Answer:
        times = (since_s or 0.0, until_s or 0.0, before_s)
        texts = (word, machine)
        return await _answer(
            lambda: labeller.label_failure(machine, word, *times), texts, times, zone
        )

    async def correct(
        number: int = 0,
        word: str | None = None,
        machine: str | None = None,
        since_s: float | None = None,
        until_s: float | None = None,
        zone: str = "",
    ) -> Answer:
        return await _answer(
            lambda: labeller.correct(None, number, word, since_s, until_s, to_machine=machine),
            [each for each in (word, machine) if each is not None],
            (number, since_s, until_s),
            zone,
        )

    async def withdraw(number: int = 0, machine: str | None = None, zone: str = "") -> Answer:
        return await _answer(
            lambda: labeller.withdraw(machine, number), (machine or "",), (number,), zone
        )

    async def rename(word: str = "", new: str = "") -> Answer:
        return await _answer(lambda: labeller.rename(word, new), (word, new), ())

    queries = labels, label, failure, correct, withdraw, rename
    return {each.__name__: each for each in queries}


async def _answer(
    change: Callable[[], Awaitable[str]],
    texts: Iterable[object],
    numbers: Iterable[object],
    zone: str = "",
) -> Answer:
    try:
        if not all(isinstance(each, str) for each in texts):
            raise ConfigError("words and machines are texts")
        if not all(each is None or type(each) in (int, float) for each in numbers):
            raise ConfigError("times and the numbers of labels are numbers")
        with in_zone(str(zone)):
            return {"done": await change()}
    except GossipFLError as error:
        return {"error": str(error)}
