"""The transitions between the phases of a device, which follow from the gateway's replies."""

from gossipfl_device import messages, state
from gossipfl_device.conversation import Conversation
from gossipfl_device.keys import CHANCE_BYTES, EPOCH_MAX
from gossipfl_device.messages import Orders
from gossipfl_device.phases import (
    ASLEEP,
    EXCHANGING,
    FALLING_ASLEEP,
    FETCHING,
    GREETING,
    KEYING,
    REPORTING,
    RESTING,
    TRAINING,
    UNENROLLED,
)
from gossipfl_device.room import Room
from gossipfl_device.rounds import Rounds
from gossipfl_device.rows import Rows
from gossipfl_device.state import State
from gossipfl_device.timer import Timer

# Pause after a refusal. The operator may have changed a setting by then.
_REFUSED_MS = 60_000
# A reset repeats at most this number of exchanges from the journal.
_EXCHANGES_PER_CHECKPOINT = 32


class Course:
    """phase: one of the constants in phases.py.
    refusal: reason of the last refusal; 0: none.
    chance: the device's random bytes for the requested key.
    round_ms: start of the present round.
    reported: checked and left out samples in the last report, see values.py.
    wanted_summary: the number of the SUMMARY to send now.
    """

    def __init__(
        self,
        held: State,
        conversation: Conversation,
        timer: Timer,
        rounds: Rounds,
        rows: Rows,
        room: Room,
    ) -> None:
        self.phase = UNENROLLED
        self.refusal = 0
        self.chance = b""
        self.round_ms = self.reported = 0
        self.wanted_summary = messages.NO_SUMMARY
        self._state = held
        self._conversation = conversation
        self._timer = timer
        self._rounds = rounds
        self._rows = rows
        self._room = room
        self._handlers = {
            messages.GRANT: self._on_grant,
            messages.ORDERS: self._on_orders,
            messages.CHUNK: self._on_chunk,
            messages.REPLY: self._on_reply,
            messages.GOOD_NIGHT: self._on_good_night,
            messages.NOTED: self._on_noted,
            messages.REFUSAL: self._on_refusal,
        }
        if held.enrolled:
            self.phase = GREETING if held.identity.epoch else KEYING

    def enter(self, phase: str) -> None:
        """Changes the phase and ends the open request."""
        self.phase = phase
        self._conversation.close()

    def take(self, message: bytes) -> None:
        """Processes a reply. Raises StoreError.

        Unexpected replies are ignored. The device then repeats its request after the timeout.
        """
        handler = self._handlers.get(message[0])
        if handler is not None:
            handler(message)

    def _on_grant(self, message: bytes) -> None:
        if self.phase != KEYING or len(message) != 1 + CHANCE_BYTES:
            return
        identity = self._state.identity.next(self.chance, message[1:])
        self._state.change(state.IDENTITY, identity.encode())
        self.enter(GREETING)

    def _on_orders(self, message: bytes) -> None:
        held = self._state
        if self.phase in (KEYING, FALLING_ASLEEP):
            return
        try:
            orders = Orders(message, self._room)
        except ValueError:
            self.refuse(messages.CANNOT_OBEY)
            return
        widths = orders.model.widths
        if (widths[0], widths[-1]) != (self._rows.inputs, self._rows.values or self._rows.classes):
            self.refuse(messages.CANNOT_OBEY)
            return
        # The same initial anchor can be ordered again after a complete download, to fetch it again.
        if held.is_news(message) or (orders.seed_bytes and held.link.seeded):
            held.change(state.ORDERS, message)
        self.refusal = self.reported = 0  # a gateway that has started again has lost the report
        if orders.rotate and held.identity.epoch < EPOCH_MAX:
            self.enter(KEYING)
        else:
            self._go_on()

    def _go_on(self) -> None:
        """Enters the phase that follows from the stored orders and link."""
        self._rounds.steps_done = 0
        if self._state.lacks_seed:
            self.enter(FETCHING)
        elif not self._state.link.seeded:
            self.refuse(messages.CANNOT_OBEY)
        else:
            self.enter(TRAINING if self._state.link.pending is None else EXCHANGING)

    def _on_chunk(self, message: bytes) -> None:
        if self.phase != FETCHING:
            return
        try:
            self._state.change(state.CHUNK, message)
        except ValueError:
            return
        if self._state.fetched:
            self._go_on()
        else:
            self.refuse(messages.CANNOT_OBEY)  # complete, but with another digest

    def _on_reply(self, message: bytes) -> None:
        if self.phase != EXCHANGING:
            return
        try:
            self._state.change(state.APPLIED, message)
        except ValueError:
            self.enter(GREETING)
            return
        self.wanted_summary = messages.read_half(message).battery
        if self._state.exchanges % _EXCHANGES_PER_CHECKPOINT == 0:
            self._state.checkpoint()
        gone_ms = self._timer.now_ms() - self.round_ms
        self.rest(max(0, 1000 * self._state.link.orders.interval_s - gone_ms))

    def _on_good_night(self, message: bytes) -> None:
        if self.phase == FALLING_ASLEEP:
            self.enter(ASLEEP)

    def _on_noted(self, message: bytes) -> None:
        if self.phase == REPORTING:
            self.enter(TRAINING)

    def _on_refusal(self, message: bytes) -> None:
        self.refuse(message[1] if len(message) > 1 and message[1] else messages.CANNOT_OBEY)

    def refuse(self, reason: int) -> None:
        """Returns to GREETING: at once for GREET_ME, and after a minute for other reasons."""
        if reason == messages.GREET_ME:
            self.enter(GREETING)
        else:
            self.refusal = reason
            self.rest(_REFUSED_MS)

    def rest(self, wait_ms: int) -> None:
        """Waits until the next round, or until the next attempt after a refusal."""
        self.enter(RESTING)
        self._timer.wait(wait_ms)
