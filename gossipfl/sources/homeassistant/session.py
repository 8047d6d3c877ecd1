"""What happens after the login: the states of all entities, their changes, registry and history."""

import time
from typing import Final, NoReturn

import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.errors import RemoteProtocolError, Unreachable
from gossipfl.sources.homeassistant.connection import (
    MESSAGE_CHARACTERS_MAX,
    TOO_LARGE,
    Answer,
    Connection,
    Message,
    as_mapping,
    as_mappings,
    as_text,
)
from gossipfl.sources.homeassistant.entities import unix_s
from gossipfl.sources.homeassistant.history import Backfill
from gossipfl.sources.homeassistant.house import House
from gossipfl.sources.homeassistant.registry import EVENTS, ask_for_registry, read_registry

STATES_S: Final = 120.0
# The first readings wait for the registry: seconds, and further seconds for each entity. A server
# that ignores the requests costs this time once for each connection.
REGISTRY_S: Final = 0.25
REGISTRY_EACH_S: Final = 0.01
WAITING_MAX: Final = 10_000
# Seconds between two looks at what the sink wants, and at least between two reads of the registry.
OFFER_S: Final = 60.0
REVIEW_S: Final = 5.0
# The history waits at most this many seconds for the integrations of a starting server.
START_S: Final = 900.0
# This many states from the same minutes, with none before them, show a start.
START_ENTITIES: Final = 10


class Session:
    """days: how far back the history is read at most."""

    def __init__(self, connection: Connection, house: House, days: float) -> None:
        self._connection = connection
        self._house = house
        self._sink = house.sink
        self._days = days
        self._states = Answer()
        # Changes before the first readings, with whether they arrived before the states.
        self._waiting: list[tuple[Message, bool]] | None = []
        self._described = trio.Event()
        self._started = trio.Event()
        self._registry_changed = False

    async def run(self) -> None:
        """Until cancelled. Raises a group with PeerError."""
        self._house.pause()
        connection = self._connection
        # Subscribing first loses no change between the two requests.
        subscribed = await connection.request("subscribe_events", event_type="state_changed")
        self._states = await connection.request("get_states")
        async with trio.open_nursery() as nursery:
            nursery.start_soon(connection.receive, self._take)
            nursery.start_soon(connection.keep_alive)
            nursery.start_soon(self._follow_registry)
            _check(await self._states.within(STATES_S), "the states of its entities")
            if subscribed.arrived.is_set():
                _check(subscribed, "changes")
            states = as_mappings(self._states.result)
            self._states.result = None
            with trio.move_on_after(REGISTRY_S + REGISTRY_EACH_S * len(states)):
                await self._described.wait()
            self._sink.connected()
            missing_since_s = self._sink.missing_since_s
            now_s = time.time()
            started_s = self._begin(states)
            del states
            if missing_since_s is not None and self._days:
                nursery.start_soon(self._fill, missing_since_s, now_s, started_s)
            while True:
                await trio.sleep(OFFER_S)
                self._house.offer_again()

    def _begin(self, states: list[Message]) -> float:
        """Report the first readings. Returns the Unix time of the server's start, or 0."""
        updated_s = {as_text(each.get("entity_id")): _updated_s(each) for each in states}
        self._house.begin(states)
        waiting = self._waiting or []
        self._waiting = None
        for change, is_early in waiting:
            entity_id, state = _new_state(change)
            if not is_early or _updated_s(state) > updated_s.get(entity_id, 0.0):
                self._house.take(entity_id, state)
        # Each start writes all states anew, and many of them never change afterwards.
        oldest = sorted(filter(None, updated_s.values()))[:START_ENTITIES]
        is_start = len(oldest) == START_ENTITIES and oldest[-1] - oldest[0] < START_S
        return oldest[0] if is_start and oldest[0] < time.time() else 0.0

    def _take(self, event: Message) -> None:
        kind = event.get("event_type")
        change = as_mapping(event.get("data"))
        if kind in EVENTS:
            self._registry_changed = self._house.is_outdated = True
            former_id = as_text(change.get("old_entity_id"))
            self._house.note_renaming(former_id, as_text(change.get("entity_id")))
        elif kind != "state_changed":
            return
        elif self._waiting is None:
            self._house.take(*_new_state(change))
        elif len(self._waiting) < WAITING_MAX:
            change.pop("old_state", None)
            self._waiting.append((change, not self._states.arrived.is_set()))
            if len(self._waiting) > WAITING_MAX // 2:
                self._described.set()
        else:
            raise RemoteProtocolError("Home Assistant sends changes but no states; restart it")

    async def _follow_registry(self) -> NoReturn:
        connection = self._connection
        house = self._house
        answers = await ask_for_registry(connection)
        for kind in EVENTS:
            await connection.request("subscribe_events", event_type=kind)
        while True:
            registry = await read_registry(connection, answers)
            del answers
            house.is_outdated = self._registry_changed
            house.describe(registry)
            self._described.set()
            if not registry.is_starting:
                self._started.set()
            await trio.sleep(REVIEW_S)
            while not (self._registry_changed or registry.is_starting):  # noqa: ASYNC110
                await trio.sleep(REVIEW_S)
            self._registry_changed = False
            answers = await ask_for_registry(connection)

    async def _fill(self, missing_since_s: float, now_s: float, started_s: float) -> None:
        if self._house.registry.is_starting:
            with trio.move_on_after(START_S):
                await self._started.wait()
        backfill = Backfill(self._connection, self._house, started_s)
        await backfill.run(max(missing_since_s, now_s - self._days * DAY_S), now_s)


def _check(answer: Answer, what: str) -> None:
    if answer.error == TOO_LARGE:
        raise RemoteProtocolError(
            f"the states of all entities exceed {MESSAGE_CHARACTERS_MAX >> 20} MB; disable "
            "entities with large attributes"
        )
    if answer.error:
        raise Unreachable(
            f"Home Assistant does not send {what} ({answer.error}); check its log, and the rights "
            "of the token's user"
        )


def _new_state(change: Message) -> tuple[str, Message]:
    return as_text(change.get("entity_id")), as_mapping(change.get("new_state"))


def _updated_s(state: Message) -> float:
    """Unix time of a state by Home Assistant's clock, or 0."""
    return unix_s(as_text(state.get("last_updated"))) or 0.0
