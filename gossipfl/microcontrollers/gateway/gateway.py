"""The gateway process, which runs a node for each device and passes frames to their services.

- The service stores the keys and the result in the agent's journal before it sends the reply. So
  after a crash, all of it is from the same moment.
- A power cut loses the newest counters, because they are in memory only. The next start finds that
  the gateway did not stop, and treats its state like a restored copy.
- Each service has a short queue. Frames that falsely name a device can delay that device, but no
  other.
- Each agent accepts links on its own port, because the handshake sends its static key before the
  peer could say which agent it wants.
"""

from collections.abc import Collection, Sequence
from contextlib import closing, suppress
from functools import partial
from typing import Final

import trio
from attrs import evolve

from gossipfl import __version__
from gossipfl.common.systems.memory import peak_bytes
from gossipfl.common.systems.processes import file_limit
from gossipfl.config import NodeConfig
from gossipfl.errors import (
    ConfigError,
    GossipFLError,
    PeerError,
    RemoteProtocolError,
    StateError,
    first_error,
)
from gossipfl.microcontrollers.gateway.hosted import Hosted, HostedDevice
from gossipfl.microcontrollers.gateway.register import Register
from gossipfl.microcontrollers.gateway.seat import HostedBoard, HostedSeat
from gossipfl.microcontrollers.gateway.service import DeviceService
from gossipfl.microcontrollers.gateway.status import UNKNOWN_ADVICE, GatewayStatus
from gossipfl.microcontrollers.gateway.wires import ReceivedFrame, Wire
from gossipfl.protocol.devices.frames import read_head
from gossipfl.runtime.environment import RunBlocking, run_in_thread
from gossipfl.runtime.eventlog import EventLog
from gossipfl.runtime.observer import Observer, Sink
from gossipfl.runtime.service import running
from gossipfl.runtime.signals import cancel_on_signal
from gossipfl.runtime.state.volatile import warn_if_volatile
from gossipfl.runtime.status_socket import start_status
from gossipfl.runtime.throttled_events import ThrottledEvents

# Seconds between two looks at the devices' folders, and before a lost wire is opened again.
POLL_S: Final = 2.0
# Seconds before a failed device is started again, and the longest pause before a lost wire is
# opened again.
RETRY_S: Final = 30.0
# Seconds between the starts of two devices, and at most if the gateway is busy.
START_S: Final = 0.05
START_MAX_S: Final = 1.0
# Files and sockets of a device's agent, without its links.
FILES_EACH: Final = 13
# Unknown chips that the status shows, and for how many seconds. A chip calls again within 75 s.
UNKNOWN_MAX: Final = 8
UNKNOWN_S: Final = 300.0


class Gateway:
    """Serves all enrolled and admitted devices, also those that are admitted while it runs.

    config: settings of every agent, except for its state directory.
    run_blocking: see Device.
    """

    def __init__(
        self,
        register: Register,
        config: NodeConfig,
        wires: Sequence[Wire],
        *sinks: Sink,
        run_blocking: RunBlocking = run_in_thread,
        takes_samples: Collection[str] = (),
    ) -> None:
        """takes_samples: names of devices whose samples the gateway accepts and trains on.

        Raises StateError if another gateway uses the register.
        """
        register.home.lock()
        self._register = register
        self._config = config
        self._wires = wires
        self._sinks = sinks
        self._run_blocking = run_blocking
        self._takes_samples = takes_samples
        self._log = EventLog(register.home.events, run_blocking)
        self._observer = Observer(self._log, *sinks)
        self._throttled = ThrottledEvents(self._observer)
        self._services: dict[str, DeviceService] = {}
        self._seat: HostedSeat | None = None
        # By the seat that they are behind, or None.
        self._ready: dict[HostedSeat | None, set[str]] = {}
        self._seat_failure: str | None = None
        self._hosted: set[str] = set()
        self._failed_s: dict[str, float] = {}
        self._failures: dict[str, str] = {}
        self._lost: dict[str, str] = {}
        self._addresses: dict[str, str] = {}  # of the nodes that are about to be opened again
        self._unknown: dict[bytes, tuple[str, float]] = {}  # by id: link, and time of the last call
        self._has_advised = False
        self._waiting: set[bytes] = set()
        self._waiting_s = -POLL_S

    async def run(self) -> None:
        """Runs until SIGTERM or Ctrl-C. Raises ConfigError if a wire cannot work as configured."""
        warn_if_volatile(self._register.home.path, self._observer)
        async with running(writers=[self._log.run]):
            try:
                async with trio.open_nursery() as nursery:
                    await nursery.start(cancel_on_signal, nursery.cancel_scope, self._observer)
                    socket = self._register.home.status_socket
                    await start_status(nursery, socket, {"status": self.status}, self._observer)
                    for wire in self._wires:
                        nursery.start_soon(self._serve, wire)
                    nursery.start_soon(self._hold_seat)
                    await self._watch_register(nursery)
            finally:
                self._observer.emit("gateway.stopped")

    async def _serve(self, wire: Wire) -> None:
        """Serves a wire, and opens it again after each loss: USB adapters and brokers come and go.

        A ConfigError ends the gateway only on the first attempt. Later it can be temporary, for
        example while an adapter is replaced.
        """
        first = True
        connections = 0
        pause_s = POLL_S
        while True:
            try:
                async with trio.open_nursery() as nursery:
                    name = await nursery.start(wire.serve, self._dispatch)
                    self._observer.emit("wire.up", link=name)
                    self._lost.pop(wire.name, None)
                    first = False
                    connections = connections + 1
                    pause_s = POLL_S
            except* (PeerError, ConfigError) as group:
                error = first_error(group)
                if isinstance(error, ConfigError) and first:
                    raise
                self._lost[wire.name] = str(error)
                # Each loss of a working wire is reported, but failed attempts after it are only
                # counted.
                kind = f"{wire.name} {connections}"
                self._throttled.emit("wire.down", kind, link=wire.name, reason=str(error))
            first = False
            await wire.wait_to_serve(pause_s)
            pause_s = min(2 * pause_s, RETRY_S)

    def _dispatch(self, received: ReceivedFrame) -> None:
        """Passes a frame to the service of the device that it names.

        The service checks the key.
        """
        try:
            claimed = read_head(received.frame).id
        except RemoteProtocolError as error:
            self._throttled.emit("frame.refused", "", link=received.origin, reason=str(error))
            return
        for service in self._services.values():
            if service.session.keyring.identity.id == claimed:
                service.take(received)
                return
        self._note_unknown(claimed, received.origin)

    def _note_unknown(self, claimed: bytes, link: str) -> None:
        # The frame can be from a device whose service is about to start.
        is_starting = bool(self._unserved() - self._failures.keys())
        is_known = is_starting or claimed in self._waiting_ids()
        if not is_known:
            self._unknown.pop(claimed, None)
            self._unknown[claimed] = (link, trio.current_time())
            if len(self._unknown) > UNKNOWN_MAX:
                del self._unknown[next(iter(self._unknown))]
        advice = None if is_known or self._has_advised else UNKNOWN_ADVICE
        self._has_advised |= not is_known
        kind = "known" if is_known else ""
        self._throttled.emit("frame.unknown", kind, link=link, id=claimed.hex(), advice=advice)

    def _waiting_ids(self) -> set[bytes]:
        """The ids of enrolled chips without a service: not admitted yet, or failed to start."""
        # Strangers cause this call, so it rarely reads the disk.
        if trio.current_time() - self._waiting_s >= POLL_S:
            self._waiting_s = trio.current_time()
            with suppress(OSError):
                self._waiting = self._register.chip_ids(without=self._services.keys())
        return self._waiting

    def _unknown_links(self) -> list[str]:
        served = {service.session.keyring.identity.id for service in self._services.values()}
        links = set()
        for claimed, (link, called_s) in self._unknown.items():
            if claimed not in served and trio.current_time() - called_s < UNKNOWN_S:
                links.add(link)
        return sorted(links)

    def _unserved(self) -> set[str]:
        return set[str]().union(*self._ready.values()) - self._services.keys()

    async def _hold_seat(self) -> None:
        """Runs the gateway's own node and its boards, once it is admitted."""
        register = self._register
        config = self._config
        while True:
            pause_s = 0.0
            try:
                if not register.has_seat:
                    await trio.sleep(POLL_S)
                    continue
                open_seat = partial(HostedSeat, register, config, run_blocking=self._run_blocking)
                seat = await self._run_blocking(open_seat, *self._sinks)
                seat.begin()
                self._seat = seat
                self._seat_failure = seat.obstacle or None
                async with running() as nursery:
                    if not seat.obstacle:
                        nursery.start_soon(self._watch_register, nursery, seat)
                    config = evolve(config, listen=await seat.run())
            except* (GossipFLError, OSError) as group:
                config = self._config
                pause_s = RETRY_S
                name = register.seat.name
                self._seat_failure = str(first_error(group))
                self._throttled.emit("device.failed", name, device=name, reason=self._seat_failure)
            self._ready = {None: self._ready.get(None, set())}
            self._seat = None
            await trio.sleep(pause_s)

    async def _watch_register(self, nursery: trio.Nursery, seat: HostedSeat | None = None) -> None:
        """Starts each device that is admitted, or else behind this seat, also after a failure."""
        while True:
            with suppress(OSError):  # for example, because too many files are open
                self._ready[seat] = set(self._register.boards() if seat else self._register.ready())
            for name in sorted(self._ready.get(seat, set()) - self._hosted):
                if trio.current_time() - self._failed_s.get(name, -RETRY_S) >= RETRY_S:
                    self._hosted.add(name)
                    nursery.start_soon(self._host, name, seat)
                    await _wait_until_idle()
            await trio.sleep(POLL_S)

    async def _host(self, name: str, seat: HostedSeat | None) -> None:
        """Runs one device and its agent.

        An error ends only this device, which is tried again after RETRY_S.
        """
        try:
            with closing(await self._run_blocking(self._open, name, seat)) as hosted:
                self._failures.pop(name, None)
                if (service := hosted.service()) is not None:
                    self._services[name] = service
                else:
                    self._note_failure(name, hosted.obstacle)
                if address := await hosted.run():
                    self._addresses[name] = address
        except* (GossipFLError, OSError) as group:
            self._failed_s[name] = trio.current_time()
            self._note_failure(name, str(first_error(group)))
        finally:
            self._services.pop(name, None)
            self._hosted.discard(name)

    def _note_failure(self, name: str, reason: str) -> None:
        self._failures[name] = reason
        self._throttled.emit("device.failed", name, device=name, reason=reason)

    def _open(self, name: str, seat: HostedSeat | None) -> Hosted:
        most = file_limit() / (FILES_EACH + (0 if seat else self._config.view_max))
        if len(self._hosted) > most:
            raise StateError(
                f"this process may open only {file_limit():,} files and sockets, which is enough "
                f"for {int(most)} devices. Permit more: LimitNOFILE= in the unit of a service, "
                "`ulimit -Hn` in a shell"
            )
        folder = self._register.place(name)
        takes_samples = name in self._takes_samples
        if seat is not None:
            return HostedBoard(folder, seat.agent, self._observer, takes_samples=takes_samples)
        return HostedDevice(
            folder,
            evolve(self._config, listen=self._addresses.pop(name, self._config.listen)),
            *self._sinks,
            run_blocking=self._run_blocking,
            takes_samples=takes_samples,
        )

    def status(self) -> GatewayStatus:
        services = sorted(self._services.items())
        unserved = self._unserved()
        return GatewayStatus(
            version=__version__,
            wires=[wire.name for wire in self._wires],
            devices=[
                evolve(service.status(), enrolled_as=None if name == service.name else name)
                for name, service in services
            ],
            lost=dict(self._lost),
            starting=len(unserved),
            failures={name: why for name, why in self._failures.items() if name in unserved},
            seat=self._seat.agent.report_status() if self._seat else None,
            seat_failure=self._seat_failure,
            note=self._seat.note if self._seat else "",
            unknown=self._unknown_links(),
            memory_bytes=peak_bytes(),
            events=dict(sorted(self._observer.counts.items())),
        )


async def _wait_until_idle() -> None:
    """Waits until the event loop keeps up with its tasks.

    If hundreds of devices start together, their handshakes delay each other until all time out.
    """
    with trio.move_on_after(START_MAX_S):
        late_s = START_S
        while late_s >= START_S:
            due_s = trio.current_time() + START_S
            await trio.sleep_until(due_s)
            late_s = trio.current_time() - due_s
