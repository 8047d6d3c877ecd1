"""Shows a node in Home Assistant, through the MQTT broker that both use."""

import hashlib
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.limits import CALL_BYTES_MAX
from gossipfl.config import NodeConfig
from gossipfl.errors import PeerError, Unreachable
from gossipfl.fleet.home_assistant import (
    OFFLINE,
    ONLINE,
    STATUS_TOPIC,
)
from gossipfl.monitoring.home_assistant.call_topics import CallTopics
from gossipfl.monitoring.home_assistant.shown import ShownNode
from gossipfl.monitoring.own_fleet import MonitoredNode, OwnFleet
from gossipfl.protocol.devices.mqtt import Published, Will, publish
from gossipfl.runtime.gate import WhenReady
from gossipfl.runtime.mqtt.broker import Broker, is_plain, read_password
from gossipfl.runtime.mqtt.client import Client
from gossipfl.runtime.mqtt.session import BrokerSession, NotTrusted
from gossipfl.runtime.service import running
from gossipfl.tasks.live.entities import PRESSED

# Seconds between two looks at the node, or less if it looks for new rows more often. Only changes
# are sent.
INTERVAL_S: Final = 5.0
# Seconds before a lost broker is tried again: the first time, and at most.
PAUSE_S: Final = 2.0
PAUSE_MAX_S: Final = 10.0
# Seconds before everything is sent again, so that many greetings count as one.
GREETED_S: Final = 1.0
# Seconds until the broker has sent the messages that it stores.
STORED_S: Final = 1.0
OUTAGE: Final = "mqtt"
# The reason names the remedy. This broker uses TLS, so --mqtt-plain is none.
_UNTRUSTED_ADVICE: Final = "The node connects as soon as it can verify the broker's certificate."
# The longest message is a call with its topic.
_PACKET_BYTES_MAX: Final = CALL_BYTES_MAX + 1024
# Commands that wait for the present one. Further ones are dropped.
COMMANDS_MAX: Final = 32
UNAVAILABLE: Final = "Refused: the node was loading a new model: try again"

# For `_Reach`.
# A session that lasts this many seconds has used all its topics.
ACCEPTED_S: Final = 5.0
# Short sessions in a row before the node tries fewer topics. A broker that restarts ends one.
ATTEMPTS: Final = 3
_STAGES: Final = (0, 1, 2)
_ALL, _OWN, _WRITE_ONLY = _STAGES


class _Reach:
    """Goes from all topics to the node's own ones, then to no subscriptions, and starts again.

    MQTT 3.1.1 has no reply to a forbidden message, and lets the broker close the connection
    [MQTT-3.3.5-2].
    """

    def __init__(self) -> None:
        self._short = 0

    def note_end(self, lasted_s: float) -> None:
        """A session has ended after this time."""
        self._short = self._short + 1 if lasted_s < ACCEPTED_S else 0

    @property
    def describes(self) -> bool:
        """Whether the node writes to the topics of Home Assistant."""
        return self._stage == _ALL

    def subscribes(self, *, is_own: bool) -> bool:
        """Whether the node reads one of its own topics, or one of Home Assistant."""
        return self._stage == _ALL or (is_own and self._stage == _OWN)

    @property
    def _stage(self) -> int:
        return self._short // ATTEMPTS % len(_STAGES)


class HomeAssistant:
    """Describes the node to Home Assistant, and sends its state when that changes."""

    def __init__(self, config: NodeConfig) -> None:
        """Raises ConfigError or StateError if the settings of the broker are invalid."""
        self._config = config
        broker = make_broker(config)
        self._client = Client(broker, _PACKET_BYTES_MAX)
        self._advice = "Check the address, --mqtt-user and --mqtt-password-file."
        if not broker.plain:
            self._advice += " If the broker does not use TLS, add --mqtt-plain."
        elif config.mqtt_plain:
            self._advice += " If the broker uses TLS, leave out --mqtt-plain."
        else:
            self._advice += " If the broker uses TLS, add --no-mqtt-plain or --mqtt-authority."
        self._interval_s = min(INTERVAL_S, config.folder_interval_s)
        self._greeted = trio.Event()
        self._renamed = trio.Event()  # by an admission; the session's will and calls are outdated
        self._reach = _Reach()
        self._commands = CommandQueue()
        self._limited = ""
        self._is_started = False
        self._calls = CallTopics(self._warn)
        self._link: BrokerSession | None = None
        self._link_changed = trio.Event()

    async def run(
        self,
        agent: MonitoredNode,
        log: Path,
        lasting: trio.Nursery | None = None,
        when_ready: WhenReady = lambda call: call(),
        *,
        task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Until cancelled. The broker can be absent at any time.

        log: the node's event log.  lasting: gets the session, which also serves later agents.
        """
        fleet = OwnFleet(agent, log)
        node = ShownNode(agent, fleet, self._config, self._commands.answers)
        if self._is_started and node.id.topics.alive != self._node.id.topics.alive:
            self._note_link(None)
            self._renamed.set()
        self._node: ShownNode = node
        self._observer = agent.context.observer
        self._client.client_id = client_id(agent.context.own_key)
        task_status.started()
        async with running(fleet) as nursery:
            await fleet.changed()  # until the state is known
            if not self._is_started:
                self._is_started = True
                (lasting or nursery).start_soon(self._connect)
                (lasting or nursery).start_soon(self._calls.run, partial(self._call, when_ready))
                (lasting or nursery).start_soon(self._commands.run, self._obey, when_ready)
            while True:
                changed = self._link_changed
                link = self._link
                async with running(None if link is None else partial(self._publish, link, node)):
                    await changed.wait()

    async def _obey(self, message: Published) -> str:
        return await self._node.obey(message)

    async def _connect(self) -> None:
        reported = None
        pause_s = PAUSE_S
        while True:
            will = Will(self._node.id.topics.alive, OFFLINE)
            self._renamed = trio.Event()
            advice = self._advice
            try:
                session = await self._client.open(None, will)
            except PeerError as error:
                reason = str(error)
                if isinstance(error.__cause__, NotTrusted):
                    advice = _UNTRUSTED_ADVICE
            else:
                self._observer.emit("mqtt.connected", broker=self._client.name)
                self._observer.outages.pop(OUTAGE, None)
                reported = None
                pause_s = PAUSE_S
                began_s = trio.current_time()
                lost = await self._serve(session)
                if lost is None:
                    continue
                reason = f"{self._client.name}: {lost}"
                self._reach.note_end(trio.current_time() - began_s)
            problem = f"The MQTT broker brings no calls, and gets no predictions: {reason}."
            self._observer.outages[OUTAGE] = problem, advice
            if reason != reported:  # once for each reason, not for each attempt
                self._observer.emit("mqtt.lost", reason=reason, advice=advice)
                reported = reason
            await trio.sleep(pause_s)
            pause_s = min(2 * pause_s, PAUSE_MAX_S)

    async def _call(self, when_ready: WhenReady, name: str, body: bytes) -> object:
        return await when_ready(lambda: self._node.call(name, body))

    def _warn(self, warning: str) -> None:
        self._observer.emit("data.warning", warning=warning)

    async def _serve(self, session: BrokerSession) -> PeerError | None:
        """Returns why the session has ended, or None if the node has other topics now."""

        async def end_if_renamed() -> None:
            await self._renamed.wait()
            nursery.cancel_scope.cancel()

        self._calls.begin_session(session, self._node)
        self._note_link(session)
        error = None
        async with running(end_if_renamed) as nursery:
            error = await session.run(self._receive)
        self._note_link(None)
        return error

    def _note_link(self, link: BrokerSession | None) -> None:
        self._link = link
        self._link_changed.set()
        self._link_changed = trio.Event()

    def _receive(self, message: Published) -> None:
        """Everything is sent again when Home Assistant has started, or has wrong information."""
        node = self._node
        if message.topic in self._calls.topics:
            self._calls.take(message)
            return
        if message.topic in node.commands:
            self._commands.take(node.commands[message.topic].name, message)
            return
        told = message.topic, message.payload.decode(errors="replace")
        greets = told == (STATUS_TOPIC, ONLINE)
        # The will of a former session can arrive late. A stored one is older than this session.
        is_denied = told == (node.id.topics.alive, OFFLINE) and not message.retained
        is_stale = [node.id.note(message), node.note_entities(message)]
        if greets or is_denied or any(is_stale):
            self._greeted.set()

    async def _publish(self, session: BrokerSession, node: ShownNode) -> None:
        own = (node.id.topics.alive, *node.commands, *self._calls.topics)
        wanted = (*own, STATUS_TOPIC, *node.descriptions)
        tried = [topic for topic in wanted if self._reach.subscribes(is_own=topic in own)]
        with suppress(Unreachable):
            # At once, because the broker has just announced the end of the former session.
            await _send(session, node.id.topics.alive, ONLINE)
            for topic in tried:
                await session.subscribe(topic)
            await trio.sleep(STORED_S)
            self._report([t for t in wanted if t not in tried or t in session.refused])
            while True:
                self._greeted = trio.Event()
                for topic, text in node.removals() if self._reach.describes else ():
                    await _send(session, topic, text)
                await self._send_changes(session, node)
                await trio.sleep(GREETED_S)

    def _report(self, lacking: list[str]) -> None:
        """Once for each set of topics that the node cannot read."""
        topics = ", ".join(lacking)
        if topics and topics != self._limited:
            self._observer.emit("mqtt.limited", topics=topics)
        self._limited = topics

    async def _send_changes(self, session: BrokerSession, node: ShownNode) -> None:
        """Until everything has to be sent again."""
        sent = dict[str, str]()
        while not self._greeted.is_set():
            messages = node.describe() if self._reach.describes else {}
            messages |= {node.id.topics.alive: ONLINE} | await node.states()
            for topic, text in messages.items():
                if text != sent.get(topic):
                    await _send(session, topic, text)
                    sent[topic] = text
            if self._reach.describes:
                for topic in node.replace_topics(messages):
                    await _send(session, topic, "")
            await self._calls.report_losses()
            with trio.move_on_after(self._interval_s):
                await self._greeted.wait()


async def _send(session: BrokerSession, topic: str, text: str) -> None:
    # Retained, so that Home Assistant has everything at once when it connects later.
    await session.post(publish(topic, text.encode(), retain=True))


def client_id(public_key: bytes) -> str:
    """The MQTT client id of a node.

    It is fixed, so that the broker ends the former session when the node connects again. Otherwise
    the broker publishes the will of that session a minute later.
    """
    # Brokers may reject ids with more than 23 letters and digits [MQTT-3.1.3-5].
    return f"gossipfl{hashlib.blake2s(public_key, digest_size=7).hexdigest()}"


def make_broker(config: NodeConfig) -> Broker:
    """The broker in the node's settings. By default, only one on this device has no TLS."""
    assert config.mqtt is not None
    return Broker(
        address=config.mqtt,
        user=config.mqtt_user,
        password=read_password(config.mqtt_password_file),
        authority=config.mqtt_authority,
        plain=is_plain(config.mqtt, config.mqtt_plain, config.mqtt_authority),
    )


class CommandQueue:
    """Commands from the broker, such as labels. They wait here while a node replaces its agent.

    answers: to the newest command for each machine, by its name.
    """

    def __init__(self) -> None:
        self.answers: dict[str, str] = {}
        self._arrived, self._waiting = trio.open_memory_channel[tuple[str, Published]](COMMANDS_MAX)

    def take(self, machine: str, message: Published) -> None:
        """A stored command has been carried out before, or was meant for an earlier event."""
        is_text = message.topic.endswith(("/label", "/alarm")) and message.payload.strip()
        if not message.retained and (is_text or message.payload == PRESSED.encode()):
            with suppress(trio.WouldBlock):
                self._arrived.send_nowait((machine, message))

    async def run(self, obey: Callable[[Published], Awaitable[str]], when_ready: WhenReady) -> None:
        """Carry out commands in their order, until cancelled."""
        async for machine, message in self._waiting:
            answer = await when_ready(partial(obey, message))
            self.answers[machine] = answer if isinstance(answer, str) else UNAVAILABLE
