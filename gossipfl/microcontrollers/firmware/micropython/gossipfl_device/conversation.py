"""Sends one request at a time, and repeats it until a reply arrives."""

import gc

from gossipfl_device.frame import OVERHEAD_BYTES, open_frame, seal_frame
from gossipfl_device.framing import Deframer, enframe
from gossipfl_device.port import Port
from gossipfl_device.state import State
from gossipfl_device.statistics import Statistics
from gossipfl_device.timer import Timer

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Iterator

# Milliseconds before a request is repeated: the first time, and at most.
_PATIENCE_MS = 2_000
_PATIENCE_MS_MAX = 60_000
# Calls of `receive` in one poll, so that a flood of bytes cannot stop the training.
_HEARD_AT_ONCE = 16


class Conversation:
    """awaiting: the counter of the open request, or None.
    tries: number of its repetitions.
    """

    def __init__(
        self, port: Port, state: State, timer: Timer, statistics: Statistics, message_max: int
    ) -> None:
        self.awaiting: int | None = None
        self.tries = 0
        self._port = port
        self._state = state
        self._timer = timer
        self._statistics = statistics
        self._deframer = Deframer(OVERHEAD_BYTES + message_max)

    def close(self) -> None:
        """Ends the open request. Later replies to it are ignored."""
        self.awaiting = None
        self.tries = 0

    def send(self, message: bytes) -> int:
        """Sends a message once, and returns its counter. Raises StoreError."""
        counter = self._state.take_counter()
        content = enframe(seal_frame(self._state.identity, counter, message))
        self._port.send(content)
        self._statistics.messages_sent += 1
        self._statistics.bytes_sent += len(content)
        return counter

    def ask(self, message: bytes) -> None:
        """Sends a request and starts its timeout. Raises StoreError."""
        self.awaiting = self.send(message)
        # Collecting now keeps the heap from fragmenting, so that a model still fits.
        gc.collect()
        self._timer.wait(self._patience_ms())

    def _patience_ms(self) -> int:
        """The timeout doubles with each attempt.

        A random part keeps devices from sending at the same time.
        """
        wait = min(_PATIENCE_MS << self.tries, _PATIENCE_MS_MAX)
        return wait + wait // 4 * self._port.random(1)[0] // 256

    def hear(self) -> Iterator[bytes]:
        """Replies to the open request, from the bytes received so far."""
        for _ in range(_HEARD_AT_ONCE):
            content = self._port.receive()
            if not content:
                return
            self._statistics.bytes_received += len(content)
            for frame in self._deframer.feed(content):
                message = None
                if self.awaiting is not None:
                    message = open_frame(self._state.identity, self.awaiting, frame)
                if message is None:
                    self._statistics.strays += 1
                else:
                    yield message
