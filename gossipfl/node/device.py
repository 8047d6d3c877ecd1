"""Runs a node on a real device: sockets, page, and the switch to another definition."""

import time
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Protocol

import numpy as np
import trio

from gossipfl.cluster.draft import CHIP_OFFER, Draft
from gossipfl.cluster.releases.envelope import FILE_MAX
from gossipfl.common.class_files import shared_name
from gossipfl.common.systems.memory import return_unused
from gossipfl.config import USUAL_INTERVAL_S, NodeConfig
from gossipfl.errors import ConfigError, GossipFLError, Untrusted
from gossipfl.fleet.join_wait import JoinWait
from gossipfl.jobs import defined
from gossipfl.jobs.answering.stored import carry_answers
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.opening import JobOpener, open_job
from gossipfl.kernels import engine
from gossipfl.node.agent import Agent
from gossipfl.node.dropped_files import DroppedFile, watch_dropped
from gossipfl.node.listeners import Listeners
from gossipfl.node.opened_device import OpenedDevice, warm_for
from gossipfl.node.own_data import DeviceData
from gossipfl.node.settings import with_answer
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.protocol.security.identity import peer_id
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.clock import NodeStart
from gossipfl.runtime.context import NO_LINKS
from gossipfl.runtime.environment import (
    Environment,
    RunBlocking,
    has_threads,
    run_abandonable,
    run_in_thread,
)
from gossipfl.runtime.kernels import compile_model
from gossipfl.runtime.observer import Observer, Sink, observer_for_threads
from gossipfl.runtime.own_knocks import OwnKnocks
from gossipfl.runtime.service import Service, running
from gossipfl.runtime.signals import cancel_on_signal
from gossipfl.runtime.starting import forget_sources
from gossipfl.runtime.state.carried import carry_alarms, carry_model
from gossipfl.runtime.state.definition import is_lasting
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import noted_inviter, take_admission
from gossipfl.runtime.state.saved import Saved
from gossipfl.runtime.state.store import Store
from gossipfl.runtime.status_socket import Answer, Query
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.base import LINKS_MAX, Link
from gossipfl.transports.discovery import Discovery
from gossipfl.transports.interfaces import interfaces, wait_for_change
from gossipfl.transports.tcp import TcpTransport
from gossipfl.transports.web.transport import WebTransport

# Seconds in which the reply to an owner's answer leaves, before the node stops.
REPLY_S = 0.2
# Seconds after the start of an agent until it has read its files, and nothing refers to the
# former one.
TIDY_S = 10.0


class Program(Service, Protocol):
    """What a device runs: an `Agent`, or a viewer."""

    context: JobContext

    def answers(self) -> Mapping[str, Query]:
        """Functions that answer the queries of the status socket, by name."""

    async def take_revocations(self, signed: bytes) -> None:
        """Adopt a list that the operator copied here. Raises Untrusted."""

    async def take_release(self, file: bytes) -> None:
        """Adopt a release that the operator copied here. Raises Untrusted."""


class KeyCustody(Service, Protocol):
    """Uses the cluster's signing key, if that is on this computer. It outlives the agents."""

    async def answer(self, link: Link, knock: bytes) -> None:
        """Serve a link that began with this knock. Never raises for the peer's faults."""

    async def appoint(self, directory: str = "") -> Answer:
        """Use this operator's directory from now on, also after a restart.

        The answer has the node's `addresses` or an `error`. It is empty until the node listens.
        """


class Device(OpenedDevice):
    """Runs an agent, and replaces it for each definition.

    agent: the one that `serve` runs.
    next_config: the settings with the owner's answer, if `run` has ended to start again with it.
    is_serving: set once the first agent has started.
    """

    def __init__(
        self,
        config: NodeConfig,
        *sinks: Sink,
        run_blocking: RunBlocking = run_in_thread,
        opener: JobOpener = open_job,
        links_max: int = LINKS_MAX,
        may_move: bool = True,
        open_custody: Callable[[Device], KeyCustody] | None = None,
        listeners: Listeners | None = None,
        joining: JoinWait | None = None,
    ) -> None:
        """Raises ConfigError, DataError or StateError. See `OpenedDevice` for the other arguments.

        links_max: maximum number of links to accept at a time.
        listeners: those of the device that this one replaces.
        """
        self.agent: Agent | None = None
        self.next_config: NodeConfig | None = None
        self.is_serving = trio.Event()
        self._answered_config = config
        self._answered: trio.Event | None = None
        self._links_max = links_max
        self._listen = config.listen
        self._has_started = False
        self._start = NodeStart()
        self.listeners = listeners or Listeners(config)
        super().__init__(
            config,
            *sinks,
            run_blocking=run_blocking,
            opener=opener,
            may_move=may_move,
            joining=joining,
        )
        self.own_knocks = OwnKnocks(self.home.path)
        self.custody = open_custody(self) if open_custody and self.has_cluster else None
        if not config.pictures_mb:  # also without a page or a camera
            from gossipfl.monitoring.pictures.store import PictureStore

            PictureStore(config.state, 0).trim()

    async def take_definition(self, signed: bytes) -> None:
        """Adopt a definition from the operator. Raises Untrusted if it is forged or outdated."""
        await self.definitions.take(signed)

    async def run(self) -> None:
        """Until SIGTERM or Ctrl-C, the last of the configured rounds, or `next_config`."""
        async with running() as nursery:
            await nursery.start(cancel_on_signal, nursery.cancel_scope, self.observer)
            self._answered = trio.Event()
            nursery.start_soon(self._stop_when_answered, self._answered, nursery.cancel_scope)
            await self.serve(None if self.is_pending else self.make_agent())

    def _take_answer(self, pairs: str = "") -> Answer:
        """pairs: JSON with new values of --columns, --labels or --unit."""
        assert self._answered is not None
        try:
            self._answered_config = with_answer(self.config, pairs)
        except ConfigError as error:
            return {"error": str(error)}
        self._answered.set()
        return {"restarts": True}

    async def _stop_when_answered(self, answered: trio.Event, scope: trio.CancelScope) -> None:
        await answered.wait()
        await trio.sleep(REPLY_S)  # a signal meanwhile stops the node for good
        await self.prepare_to_hand_on()
        scope.cancel()

    async def prepare_to_hand_on(self) -> None:
        """Let requests end. Further ones and the lasting work are left to the next device."""
        await self.listeners.pause()
        self.next_config = self._answered_config

    async def serve(self, agent: Agent | None) -> None:
        """Like `live`, with page and MQTT entities. A new definition replaces the agent.

        agent: None if the device is pending. Then it can raise the errors of a start.
        """
        refusal = None
        self._start.running_s()
        async with self._living():
            try:
                self.agent = agent or await self._open_agent()
            except GossipFLError as error:  # raised below, so that it is in no group
                refusal = error
            del agent  # its rows would outlive it
            while self.agent is not None and await self._serve_until_replaced(self.agent):
                try:
                    await self._replace_agent(self.agent)
                except GossipFLError as error:  # such as of an app that has awaited its weights
                    refusal = error
                    break
        if refusal is not None:
            raise refusal

    async def _open_agent(self) -> Agent:
        if self.is_pending:
            from gossipfl.node.early_node import Starting  # only addresses need it

            node = Starting(self.make_context())
            await node.run_during(self._load, self.listeners)
            self._end_pending()
        return self.make_agent()

    async def _load(self) -> None:
        await self._compile()
        await trio.lowlevel.checkpoint()
        await self.run_blocking(self._load_pending, self._from_thread())

    async def _serve_until_replaced(self, agent: Agent) -> bool:
        """Returns False if the agent is done."""
        forget_sources()
        if self.has_several:
            return_unused()
        with trio.CancelScope() as replacing:
            replace = partial(self._cancel_for_another_job, agent, replacing)
            tidy = _return_unused_soon if has_threads(self.run_blocking) else None
            async with self.listeners.showing(agent), running(replace, tidy):
                await self._run_agent(agent)
        return replacing.cancel_called

    async def _cancel_for_another_job(self, agent: Agent, scope: trio.CancelScope) -> None:
        # Half a start would leave listeners closed, and what the agent has reported unstored.
        await agent.started.wait()
        self.is_serving.set()
        await self._prepare_another_job()
        await self.listeners.pause()
        scope.cancel()

    async def _prepare_another_job(self) -> None:
        """Returns when another job can replace the present one."""
        if self.weights is not None and not self.job.has_model:
            await self.definitions.weights_arrived.wait()
            return
        choices = [each for each in (self._jobs, self.further) if each is not None]
        await defined.wait_for_change(self.definitions, choices, self.run_blocking)
        self.observer.emit("definition.switching", number=self.definitions.ordinal)
        if self.job.coordinator is None:
            await self._compile()
        elif not self.job.has_model:
            with suppress(Untrusted):  # of a newer version
                manifest = self.definitions.agreement()
                warm = partial(warm_for, manifest, self._from_thread(), trains=False)
                await self.run_blocking(warm)

    async def _compile(self) -> None:
        """It can take a minute, in which alarms, page and Ctrl-C have to work."""
        run = run_abandonable if has_threads(self.run_blocking) else self.run_blocking
        for manifest in self.definitions.manifests():
            await run(compile_model, manifest, self._from_thread())

    async def _replace_agent(self, former: Agent) -> None:
        # Peers know this port, also if the system has chosen it.
        host, port = parse_address(self._listen)
        self._listen = format_address(host, port or former.peers.handshakes.port)
        await self.run_blocking(self._close_stores)
        await self.run_blocking(self._open_job_state, self._from_thread())
        await trio.lowlevel.checkpoint()
        self.agent = await self._open_agent()

    def _open_store(self, observer: Observer) -> tuple[Store, Saved]:
        """With what the device has learnt before, if the database is new."""
        store, saved = super()._open_store(observer)
        if self._has_readings:
            saved = carry_alarms(self.home, store, saved)
        manifest = None if self.job.is_viewer else self.job.manifest
        return store, carry_model(self.home, store, saved, manifest, carry_answers)

    def _from_thread(self) -> Observer:
        return observer_for_threads(self.observer, trio.lowlevel.current_trio_token().run_sync_soon)

    async def live(self, agent: Program) -> None:
        """Run the agent, its log file and its status socket, until it is cancelled or done."""
        async with self._living():
            await self._run_agent(agent)

    @asynccontextmanager
    async def _living(self) -> AsyncIterator[None]:
        """Runs all that outlives an agent."""
        try:
            async with (
                running(writers=[self.log.run]),
                self._reporting_stop(),
                running(
                    self.clock.keep_noting,
                    partial(self.clock.watch, self.observer, self.config.usual_interval_s),
                    *(each.run for each in self.recorders.values()),  # `_release` closes them
                    self.custody,
                ),
                self.listeners.open(),
            ):
                yield
        finally:
            self._close_stores()
            self._release()

    @asynccontextmanager
    async def _reporting_stop(self) -> AsyncIterator[None]:
        """A real stop ends the lasting work while the log can still say so."""
        work = self.listeners.work
        with work.reporting_to(self.observer):
            try:
                yield
            finally:
                if self.next_config is None:
                    await work.end()
                self.observer.emit("node.stopped")

    def make_agent(self, extra_links: Mapping[bytes, Scheme] = NO_LINKS) -> Agent:
        """Make the node, in a trio loop.  extra_links: see `JobContext`."""
        if self.is_pending:
            self._load_pending(self.observer)
            self._end_pending()
        try:
            agent = Agent(self.make_context(extra_links))
        except GossipFLError as error:
            if not self.job.has_model:
                raise
            self.job = self._jobs.give_up(error, self.observer)
            agent = Agent(self.make_context(extra_links))
        contexts = [each.context for each in agent.jobs]
        schemas = [each.job.manifest.schema for each in contexts if each.job.manifest is not None]
        for recorder in self.recorders.values() if schemas else ():
            recorder.follow(*schemas)
        for each in contexts:
            if each.begins_early and each.job.has_model and each.saved.model is None:
                each.observer.emit("definition.used", number=self.definitions.ordinal)
        return agent

    @property
    def watches_files(self) -> bool:
        """Watches are scarce, and a node that always wakes often gains nothing from them."""
        return has_threads(self.run_blocking) and self.config.usual_interval_s >= USUAL_INTERVAL_S

    def make_context(self, extra_links: Mapping[bytes, Scheme] = NO_LINKS) -> JobContext:
        """What the services of a program on this device share.  extra_links: see `JobContext`."""
        config = self.config
        is_real = has_threads(self.run_blocking)  # not in virtual time
        environment = Environment(
            transport=WebTransport(
                TcpTransport(self._listen, links_max=self._links_max),
                config.listen_web,
                config.web_authority,
                self._links_max,
            ),
            discovery=self._discovery(),
            run_blocking=self.run_blocking,
            observer=self.observer,
            rng=_make_rng(config.seed, self.key.public),
            wall_clock=self.clock,
            interfaces=interfaces,
            processor_clock=time.process_time if is_real else lambda: 0.0,
            watches_files=self.watches_files,
            earlier_requests=self.listeners.earlier_requests,
            moved=wait_for_change,
            answer_knock=None if self.custody is None else self.custody.answer,
            own_knocks=self.own_knocks,
            start=self._start,
            inviter_address=noted_inviter(self.home, self.credentials.cluster_id),
            lasting_work=self.listeners.work,
        )
        saved = self.saved
        if not self.job.has_model:  # a stored model stays for the day on which the rows suit again
            kept = {name: value for name, value in saved.kept.items() if is_lasting(name)}
            saved = Saved(None, {}, [], kept)
        if not self._has_started:
            self._has_started = True
            self.observer.emit(
                "node.starting",
                name=self.credentials.certificate.name,
                id=peer_id(self.key.public),
                cluster=self.manifest.cluster,
                private=", ".join(self.manifest.private) or None,
                kernels=engine.NAME,
                selection=shared_name(config.selection or "") or None,
                rule=shared_name(config.rule or "") or None,
                scheme=shared_name(config.scheme or "") or None,
                resumed_rounds=saved.model.rounds if saved.model else 0,
            )
        return JobContext(
            config=config,
            credentials=self.credentials,
            job=self.job,
            store=self.store,
            saved=saved,
            environment=environment,
            extra_links=extra_links,
            is_drafted=isinstance(self.definitions.starting, Draft),
            definitions=self.definitions,
            joining=self.joining,
            weights=self.weights,
            offer=_offer_of_chip if extra_links else self._offer,
            open_columns=lambda: self.offering,
            own_data=self._open_own_data(),
            further=() if self.further is None else tuple(self.further.opened),
        )

    def _open_own_data(self) -> DeviceData | None:
        if not self._has_readings or self.config.data is None:
            return None
        return DeviceData(self.config, self.recorders, self.definitions, self.key.public)

    async def _offer(self, targets: Collection[str], scale: bytes) -> bytes:
        promised = self.definitions.promised
        if self.offering is None or promised is None:
            return b""
        text_key = self.credentials.text_key
        return await self.offering.encoded(self.run_blocking, text_key, promised, targets, scale)

    def _discovery(self) -> Discovery | None:
        if not self.config.mdns:
            return None
        from gossipfl.transports.mdns import MdnsDiscovery  # other nodes do without zeroconf

        config = self.config
        saves_bytes = config.preset in ("wan", "battery") or config.bytes_per_day is not None
        return MdnsDiscovery(
            config.interface, announces=not self.job.is_viewer, refreshes=not saves_bytes
        )

    async def _run_agent(self, agent: Program) -> None:
        async with running() as nursery:
            answers = dict(agent.answers())
            if self.custody is not None:
                answers["invite"] = self.custody.appoint
                answers["announce"] = self.own_knocks.replace
            if self._answered is not None and self.config.data is not None:
                answers["answer"] = self._take_answer
            dropped = (
                DroppedFile(self.home.revocations, SIGNED_MAX, agent.take_revocations),
                DroppedFile(self.home.release, FILE_MAX, agent.take_release),
                DroppedFile(self.home.groups, FILE_MAX, agent.take_release),
                DroppedFile(self.home.definition, SIGNED_MAX, self.take_definition),
            )
            watch = partial(watch_dropped, has_events=agent.context.environment.watches_files)
            if self.has_cluster:
                nursery.start_soon(watch, dropped, self.run_blocking, self.observer)
            async with self.listeners.answering(answers, self.observer):
                await agent.run()


async def _offer_of_chip(_targets: Collection[str], _scale: bytes) -> bytes:
    await trio.lowlevel.checkpoint()
    return CHIP_OFFER


def _make_rng(seed: int | None, public_key: bytes) -> np.random.Generator:
    """Devices with the same random seed must still differ, above all in their instance ids."""
    if seed is None:
        return np.random.default_rng()
    return np.random.default_rng([seed, *public_key])


def take_join_file(state: Path, join_file: Path) -> None:
    """See `take_admission`. Raises ConfigError for an invitation."""
    from gossipfl.node.joining.joining import read_join

    given = read_join(join_file)
    if not isinstance(given, bytes):
        raise ConfigError("this needs a join file, from `gossipfl cluster admit`")
    take_admission(Home(state), given)


async def _return_unused_soon() -> None:
    """A former agent and its rows are a cycle, which a quiet node would not find for hours."""
    await trio.sleep(TIDY_S)
    return_unused()
