"""The agent of a device: it enrols, trains, exchanges with its gateway, and sleeps."""

import struct

from gossipfl_device import messages, state
from gossipfl_device.conversation import Conversation
from gossipfl_device.course import Course
from gossipfl_device.keys import CHANCE_BYTES, first_identity
from gossipfl_device.numbers import Vector, check_arithmetic
from gossipfl_device.phases import (
    ASLEEP,
    EXCHANGING,
    FAILED,
    FALLING_ASLEEP,
    FETCHING,
    GREETING,
    IDLE,
    KEYING,
    RESTING,
    TRAINING,
)
from gossipfl_device.port import Port
from gossipfl_device.room import Room
from gossipfl_device.rounds import Rounds
from gossipfl_device.rows import Rows, WrongClass
from gossipfl_device.state import State
from gossipfl_device.statistics import Statistics
from gossipfl_device.store import Store, StoreError
from gossipfl_device.timer import Timer

_TRIES_MAX = 6
# Pause until a device without samples looks for the first one.
_NO_SAMPLES_MS = 1_000


class Agent:
    """Continues with the state in the port's folder.

    battery: percent; set by the application, shown by the gateway.
    shares_summaries: whether it sends summaries of its samples when the gateway requests them.

    Raises ValueError for samples without features or with one class, and RuntimeError if this build
    of MicroPython cannot compute as both ends of a link must.
    """

    def __init__(self, port: Port, rows: Rows, room: Room | None = None) -> None:
        check_arithmetic()
        if rows.inputs < 1 or rows.classes < 2:
            raise ValueError("samples need a feature and two classes")
        self.battery = messages.BATTERY_UNKNOWN
        self.shares_summaries = not rows.unscaled().standardises
        self.statistics = Statistics()
        self._port = port
        self._rows = rows
        self._room = room or Room()
        self._sleep_s = 0
        self._timer = Timer(port)
        self._state = State(Store(port.directory), self._room)
        self._rounds = self._make_rounds(int.from_bytes(port.random(4), "little"))
        self._conversation = Conversation(
            port, self._state, self._timer, self.statistics, self._room.message
        )
        self._course = Course(
            self._state, self._conversation, self._timer, self._rounds, rows, self._room
        )

    @property
    def phase(self) -> str:
        """The present phase, one of the constants in phases.py."""
        return self._course.phase

    @property
    def refusal(self) -> int:
        """Reason of the last refusal, see docs/reference/device-protocol.md; 0: none."""
        return self._course.refusal

    @property
    def exchanges(self) -> int:
        """Number of exchanges since the checkpoint that was loaded at the start."""
        return self._state.exchanges

    @property
    def enrolled(self) -> bool:
        """Whether the device has an enrolment code or a key."""
        return self._state.enrolled

    def enrol(self, code: str) -> None:
        """Enrols the device with a one-time code of the gateway.

        Raises ValueError if it is invalid, and StoreError.
        """
        self._state.change(state.IDENTITY, first_identity(code).encode())
        self._course.enter(KEYING)

    def sleep(self, seconds: int) -> None:
        """Announces to the gateway that the device will be unreachable, and stores everything.

        Power can be switched off when the phase is ASLEEP.
        """
        self._sleep_s = max(1, seconds)

    def wake(self) -> None:
        """Ends the pause."""
        self._sleep_s = 0
        if self.phase in (ASLEEP, FALLING_ASLEEP):
            self._course.enter(GREETING)

    def classify(self, features: Vector[float]) -> int:
        """The class of a sample, or -1 while there is no model."""
        if not self._state.learning:
            return -1
        return self._rounds.classify(self._state.link, features)

    def poll(self) -> int | None:
        """Does what is due, with at most one training step and one summary.

        Returns the milliseconds until the next call, if no bytes arrive before: 0 for at once, or
        None if nothing is due until the application acts.
        """
        try:
            return None if self.phase in IDLE else self._poll()
        except StoreError:
            self._course.enter(FAILED)
            return None

    def _make_rounds(self, seed: int) -> Rounds:
        if self._rows.values:
            raise ValueError("samples with values need a ValueAgent")
        return Rounds(self._rows, seed)

    def _poll(self) -> int | None:
        for message in self._conversation.hear():
            self._course.take(message)
        self._send_summary()
        if self._conversation.awaiting is not None:
            left_ms = self._timer.left_ms()
            if left_ms:
                return left_ms
            self._retry()
        if self.phase not in IDLE:
            self._act()
        if self.phase in IDLE:
            return None
        waits = self._conversation.awaiting is not None or self.phase == RESTING
        return self._timer.left_ms() if waits else 0

    def _send_summary(self) -> None:
        number = self._course.wanted_summary
        self._course.wanted_summary = messages.NO_SUMMARY
        if number == messages.NO_SUMMARY or not self.shares_summaries:
            return
        try:
            message = self._write_summary(number)
        except MemoryError:  # a board whose model fills the heap goes on training
            self.shares_summaries = False
            self.statistics.problem = "the heap has no room for summaries"
            return
        self._conversation.send(message)

    def _write_summary(self, number: int) -> bytes:
        from gossipfl_device.summary import ROWS_MAX, Group  # after the model has its memory

        group = Group(self._rows.unscaled(), number, self._room.message)
        return group.write(self._port.random(ROWS_MAX))

    def _retry(self) -> None:
        conversation = self._conversation
        conversation.awaiting = None
        if conversation.tries < _TRIES_MAX:
            conversation.tries += 1
        elif self.phase == FALLING_ASLEEP:
            self._course.enter(ASLEEP)
        elif self.phase not in (GREETING, KEYING):
            self._course.enter(GREETING)

    def _act(self) -> None:
        if self._sleep_s and self.phase not in (FALLING_ASLEEP, KEYING):
            self._state.checkpoint()
            self._course.enter(FALLING_ASLEEP)
        elif self.phase == TRAINING:
            self._train()
        elif self.phase != RESTING:
            self._conversation.ask(self._question())
        elif not self._timer.left_ms():
            self._course.enter(GREETING if self.refusal else TRAINING)

    def _train(self) -> None:
        rounds, link = self._rounds, self._state.link
        if not self._rows.count:
            self._course.rest(_NO_SAMPLES_MS)
            return
        if not rounds.steps_done:
            self._course.round_ms = self._timer.now_ms()
        try:
            self.statistics.loss = rounds.step(link)
        except WrongClass as error:
            self.statistics.problem = str(error)
            rounds.steps_done = 0
            self._course.refuse(messages.WRONG_CLASS)
            return
        self.statistics.steps += 1
        if rounds.steps_done >= link.orders.steps:
            rounds.steps_done = 0
            self._offer()

    def _offer(self) -> None:
        link = self._state.link
        half = link.offer(self._rounds.samples, self._room.message - messages.HALF_BYTES)
        if half is None:
            # The numbers are not finite. The next round starts from the intact anchor.
            self.statistics.divergences += 1
            self.statistics.problem = "training diverged: standardise the samples, see scaling.py"
            link.forget_residual()
            self._course.refuse(messages.DIVERGED)
            return
        self._state.change(state.OFFERED, half.encode())
        self._course.enter(EXCHANGING)

    def _question(self) -> bytes:
        """The request of the present phase."""
        if self.phase == KEYING:
            self._course.chance = self._port.random(CHANCE_BYTES)
            return bytes([messages.KEY]) + self._course.chance
        if self.phase == GREETING:
            return self._hello()
        if self.phase == FALLING_ASLEEP:
            return struct.pack("<BI", messages.SLEEP, self._sleep_s)
        link = self._state.link
        if self.phase == FETCHING:
            return struct.pack("<B8sI", messages.FETCH, link.orders.seed, self._state.fetched)
        half = link.pending
        assert half is not None
        half.battery = self.battery
        return half.encode()

    def _hello(self) -> bytes:
        held = self._state
        sequence, digest = 0, messages.HOLDS_NOTHING
        if held.ordered and held.link.seeded:
            sequence, digest = held.link.sequence, held.link.digest
        return messages.write_hello(self._room, self._rows, self.battery, sequence, digest)
