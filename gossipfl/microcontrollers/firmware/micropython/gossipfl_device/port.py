"""Functions that a board provides: send, receive, clock, random numbers and storage."""

import os
import time

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Protocol

    class Stream(Protocol):
        """The used methods of machine.UART."""

        def any(self) -> int: ...

        def read(self, count: int) -> bytes | None: ...

        def write(self, content: memoryview) -> int | None: ...

    class Datagrams(Protocol):
        """The used methods of socket.socket."""

        def send(self, content: bytearray) -> int: ...

        def readinto(self, room: bytearray) -> int | None: ...

    class Broker(Protocol):
        """The used methods of umqtt.simple.MQTTClient."""

        def set_callback(self, taker: Callable[[bytes, bytes], None]) -> None: ...

        def connect(self) -> object: ...

        def subscribe(self, topic: bytes) -> None: ...

        def publish(self, topic: bytes, content: bytearray) -> None: ...

        def check_msg(self) -> object: ...


_STALLED_MS = 1_000
_RECONNECT_MS = 10_000


class Port:
    """The base class of `SerialPort`, `UdpPort` and your own ports.

    directory: folder on the board's filesystem, which contains only the state.
    problem: why there is no connection; empty if there is one, or if the port cannot know it.
    """

    def __init__(self, directory: str = "gossipfl") -> None:
        self.directory = directory
        self.problem = ""

    def send(self, content: bytearray) -> None:
        """Sends one encoded frame, delimiter included. The frame may be lost."""
        raise NotImplementedError

    def receive(self) -> bytes:
        """Received bytes, at most a few hundred; empty if there are none. Must not block."""
        raise NotImplementedError

    def clock_ms(self) -> int:
        """Milliseconds, like time.ticks_ms."""
        return int(time.ticks_ms())  # type: ignore[attr-defined]

    def random(self, count: int) -> bytes:
        """Unpredictable random bytes, on which the keys depend.

        An ESP32 needs its radio on for this.
        """
        return os.urandom(count)


class SerialPort(Port):
    """stream: a machine.UART, or any object with the methods any, read and write."""

    def __init__(self, stream: Stream, directory: str = "gossipfl") -> None:
        super().__init__(directory)
        self._stream = stream

    def send(self, content: bytearray) -> None:
        """Waits while the stream's buffer is full, but gives up after a second without progress.

        The device repeats requests whose frame was cut off.
        """
        place = waited_ms = 0
        while place < len(content) and waited_ms < _STALLED_MS:
            count = self._stream.write(memoryview(content)[place:])
            if count:
                place, waited_ms = place + count, 0
            else:
                time.sleep_ms(1)  # type: ignore[attr-defined]
                waited_ms += 1

    def receive(self) -> bytes:
        """The bytes that the stream has buffered, at most 512."""
        count = min(self._stream.any(), 512)
        return (self._stream.read(count) or b"") if count else b""


class UdpPort(Port):
    """Sends one frame per datagram.

    wire: a non-blocking socket that is connected to the gateway.
    datagram_max: bytes of the longest datagram, about 40 more than those of a message, see Room.
    """

    def __init__(
        self, wire: Datagrams, directory: str = "gossipfl", datagram_max: int = 384
    ) -> None:
        super().__init__(directory)
        self._wire = wire
        self._datagram = bytearray(datagram_max)

    def send(self, content: bytearray) -> None:
        """Ignores errors, because the device repeats lost requests."""
        try:
            self._wire.send(content)
        except OSError:
            pass

    def receive(self) -> bytes:
        """One datagram, or nothing."""
        try:
            count = self._wire.readinto(self._datagram)
        except OSError:
            count = 0
        return bytes(memoryview(self._datagram)[:count]) if count else b""


class MqttPort(Port):
    """Sends one frame per message of a broker.

    broker: a umqtt.simple.MQTTClient, not yet connected.
    name: the device's name on the gateway.
    """

    def __init__(self, broker: Broker, name: str, directory: str = "gossipfl") -> None:
        super().__init__(directory)
        self._broker = broker
        self._topic = b"gossipfl/" + name.encode()
        self._received = b""
        self._is_connected = False
        self._tried_ms = self.clock_ms() - _RECONNECT_MS
        broker.set_callback(self._take)

    def send(self, content: bytearray) -> None:
        """Ignores errors, because the device repeats lost requests."""
        if self._connect():
            try:
                self._broker.publish(self._topic + b"/up", content)
            except OSError:
                self._is_connected = False

    def receive(self) -> bytes:
        """One message, or nothing."""
        self._received = b""
        if self._connect():
            try:
                self._broker.check_msg()
            except (OSError, IndexError):  # IndexError: the broker hung up within a message
                self._is_connected = False
        return self._received

    def _take(self, _: bytes, content: bytes) -> None:
        self._received = content

    def _connect(self) -> bool:
        """Whether there is a connection. Tries at most every ten seconds."""
        now_ms = self.clock_ms()
        waited_ms = time.ticks_diff(now_ms, self._tried_ms)  # type: ignore[attr-defined]
        if not self._is_connected and waited_ms >= _RECONNECT_MS:
            self._tried_ms = now_ms
            try:
                self._broker.connect()
                self._broker.subscribe(self._topic + b"/down")
                self._is_connected, self.problem = True, ""
            except Exception as error:
                # The client raises ValueError for a wrong certificate, MQTTException for a refused
                # login, and IndexError if the broker hangs up. All of them can pass.
                self.problem = f"{type(error).__name__}: {error}"
        return self._is_connected
