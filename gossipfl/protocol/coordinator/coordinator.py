"""Rounds of FedAvg, or steps of FedBuff: which updates count, and which clients get the new model.

This is a state machine without clock or network. Clients contact the seed with what they have
learnt since its last model. A client is selected by being answered: its reply contains the next
model. So the seed never waits for a client that is not there. A client that disappears delays a
round by its deadline at most.
"""

import math
from collections.abc import Iterable
from enum import Enum, auto
from typing import Final

import msgpack
import numpy as np
from attrs import define, field, frozen
from numpy.typing import NDArray

from gossipfl.errors import StateError
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.coordinator.client_table import Client, ClientTable
from gossipfl.protocol.coordinator.links import HUGE
from gossipfl.protocol.coordinator.names import Name
from gossipfl.protocol.coordinator.rules import make_rule
from gossipfl.protocol.coordinator.settings import CoordinatorSettings

# With fewer other clients, the median of their samples means little.
KNOWN_MIN: Final = 4
_Sum = NDArray[np.float64]


# Of the moments in `ServerOptimizer`.
FIRST_MEMORY: Final = 0.9
SECOND_MEMORY: Final = 0.99


@define
class ServerOptimizer:
    """The optimizer's state.

    Adam and Yogi are those of Reddi et al. 2021 (arXiv:2003.00295), `momentum` is FedAvgM of Hsu,
    Qi and Brown (2019, arXiv:1909.06335). All of them use the mean update as the negative gradient
    of a step.

    learning_rate: 1 with `average` is plain averaging. Adam and Yogi change a parameter by about
        this value per round.
    tau: term in the denominator of Adam and Yogi. A higher value slows parameters that hardly
        change.
    first, second: running means of the updates and of their squares, float64[size].
    """

    name: Name
    learning_rate: float
    tau: float
    size: int
    first: _Sum = field(init=False)
    second: _Sum = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.first = np.zeros(self.size if self.name != "average" else 0)
        self.second = np.full(self.size if self.name in ("adam", "yogi") else 0, self.tau**2)

    def step(self, update: _Sum) -> _Sum:
        """The change of the model, float64[size]."""
        if self.name == "average":
            return self.learning_rate * update
        if self.name == "momentum":
            self.first = FIRST_MEMORY * self.first + update
            return self.learning_rate * self.first
        self.first = FIRST_MEMORY * self.first + (1 - FIRST_MEMORY) * update
        square = update * update
        excess = self.second - square
        if self.name == "yogi":
            excess = square * np.sign(excess)
        self.second = self.second - (1 - SECOND_MEMORY) * excess
        return self.learning_rate * self.first / (np.sqrt(self.second) + self.tau)

    def snapshot(self) -> tuple[bytes, bytes]:
        """Both running means, for `restore`."""
        return self.first.astype("<f8").tobytes(), self.second.astype("<f8").tobytes()

    def restore(self, first: bytes, second: bytes) -> None:
        """Load a snapshot. The state of another optimizer is ignored.

        Raises StateError if the vectors do not fit the model.
        """
        found = [np.frombuffer(each, "<f8").astype(np.float64) for each in (first, second)]
        if not all(len(each) in (0, self.size) and np.isfinite(each).all() for each in found):
            raise StateError("the stored state of the seed's optimizer is damaged; remove it")
        if [len(each) for each in found] == [len(self.first), len(self.second)]:
            self.first, self.second = found


class ReplyTime(Enum):
    """When a client's request is answered: at the end of the round, or now."""

    ROUND_END = auto()
    NOW = auto()


@frozen
class Decision:
    """How a client's update was handled.

    refusal: why the update does not count, in one line; None if it counts.
    """

    reply: ReplyTime
    refusal: str | None = None


@frozen(eq=False)
class RoundResult:
    """The end of a round.

    step: change of the model, float64[d]. updates: number of updates in it.
    receivers: clients that get the new model now, in this order.
    """

    step: NDArray[np.float64]
    updates: int
    receivers: tuple[bytes, ...]


class Coordinator:
    """The coordinator of one seed. Clients are identified by their keys.

    round: number of steps made.
    """

    def __init__(self, settings: CoordinatorSettings, size: int, rng: np.random.Generator) -> None:
        """size: length of the model. rng: selects among waiting clients, and seeds the rule."""
        self._settings = settings
        self._rng = rng
        self._size = size
        self._rule = make_rule(settings.rule, size, rng.spawn(1)[0])
        self._optimizer = ServerOptimizer(
            settings.optimizer, settings.learning_rate, settings.tau, size
        )
        self._clients = ClientTable(settings.clients_max)
        self._expected: set[bytes] = set()
        self._idle = 0
        self._waiting: dict[bytes, None] = {}
        self._opened_s = math.inf
        self.round = 0

    @property
    def clients_max(self) -> int:
        return self._settings.clients_max

    @property
    def is_buffered(self) -> bool:
        """Whether steps follow from a number of updates (FedBuff) instead of rounds."""
        return self._settings.buffer > 0

    @property
    def updates(self) -> int:
        """The number of updates that count in this round so far."""
        return self._rule.count

    @property
    def weight(self) -> int:
        """The samples of all coordinated clients, at least 1. This is the weight of the seed's
        model.
        """
        oldest = max(0, self.round - self._settings.staleness_max)
        return max(1, self._clients.weight(oldest))

    def due_s(self, now_s: float) -> float:
        """When to check again whether the round is over; inf before its first update."""
        if self.is_buffered:
            return math.inf
        due_s, late_s = self._deadlines
        return due_s if now_s < due_s else late_s

    def check_samples(self, client: bytes, samples: int) -> str | None:
        """Why this number of samples is not plausible, or None."""
        if samples > self._settings.samples_max:
            return f"claims {samples} samples, more than {self._settings.samples_max}"
        others, usual = self._clients.usual(client)
        if others >= KNOWN_MIN and samples > HUGE * usual:
            return f"claims {samples} samples, where {usual:.0f} are usual"
        return None

    def join(self, client: bytes, samples: int) -> None:
        """The client has received the newest model, and is coordinated from now on."""
        self._clients.note(self._clients.get_or_add(client), samples=samples)
        self._send_model(client)

    def leave(self, client: bytes) -> int:
        """The client is no longer coordinated, because it has left or joins again.

        Returns the samples to subtract from the seed's model, which keeps the weighted mean of the
        cluster unchanged. This is 0 if the client does not have the newest model.
        """
        known = self._clients.get(client)
        taken = 0
        if known is not None:
            taken = known.samples if known.base == self.round else 0
            self._clients.note(known, base=-1)
        self.unlinked(client)
        return taken

    def add_update(
        self, client: bytes, sequence: int, samples: int, delta: Delta, now_s: float
    ) -> Decision:
        """Handle the update of the client's exchange number `sequence`. A repeated request
        counts once.
        """
        known = self._clients.get_or_add(client)
        if known.counted == sequence:
            return self._repeat(client, known)
        refusal = self.check_samples(client, samples)
        if refusal is not None:
            return Decision(ReplyTime.NOW, refusal)
        self._clients.note(known, samples=samples)
        refusal = self._check_age(known)
        if refusal is not None:
            # the reply contains the newest model, from which the client continues
            self._send_model(client)
            return Decision(ReplyTime.NOW, refusal)
        self._count(known, samples, delta)
        known.counted_in = self.round
        known.counted = sequence
        self._expected.discard(client)
        self._opened_s = min(self._opened_s, now_s)
        if self._settings.buffer:
            self._send_model(client)
            return Decision(ReplyTime.NOW)
        self._waiting[client] = None
        return Decision(ReplyTime.ROUND_END)

    def unlinked(self, client: bytes) -> None:
        """The client's link has ended. Its update still counts. It gets the reply when it
        repeats the request.
        """
        self._expected.discard(client)
        self._waiting.pop(client, None)

    def is_over(self, now_s: float) -> bool:
        if self._settings.buffer:
            return self.updates >= self._settings.buffer
        answers = self.updates + self._idle
        if not answers:
            return False
        expected = answers + len(self._expected)
        wanted = min(self._settings.cohort or expected, expected)
        return answers >= self._share(now_s) * wanted

    @property
    def _deadlines(self) -> tuple[float, float]:
        deadline_s = self._settings.deadline_s
        return self._opened_s + deadline_s, self._opened_s + 2 * deadline_s

    def _share(self, now_s: float) -> float:
        """The share of the expected updates that ends the round now."""
        due_s, late_s = self._deadlines
        if now_s >= late_s:
            # clients that are still silent count as gone, even if their links exist
            return 0.0
        return self._settings.quorum if now_s >= due_s else 1.0

    def close(self) -> RoundResult:
        """End the round. `is_over` must be true."""
        updates = self.updates
        # Without an update, an optimizer with momentum would still move.
        step = self._optimizer.step(self._rule.finish()) if updates else np.zeros(self._size)
        self._idle = 0
        self.round += 1
        self._opened_s = math.inf
        chosen = self._choose()
        self._expected = set()
        for client in chosen:
            del self._waiting[client]
            self._send_model(client)
        return RoundResult(step, updates, chosen)

    def snapshot(self) -> bytes:
        """The state at the start of this round, for `restore`.

        Updates of the open round are omitted. They have no reply yet, so their clients repeat them.
        """
        clients = list(self._clients)
        return bytes(msgpack.packb([self.round, *self._optimizer.snapshot(), clients]))

    def restore(self, snapshot: bytes) -> None:
        """Load a snapshot. Raises StateError, without any change, if it is damaged."""
        try:
            round_, first, second, rows = msgpack.unpackb(snapshot)
            # Updates of the round that was open have no reply yet. They are repeated and must count
            # again.
            known = [
                (key, base, samples, 0 if counted_in == round_ else counted, counted_in)
                for key, base, samples, counted, counted_in in rows
            ]
            clients = ClientTable(self._settings.clients_max, known)
            self._optimizer.restore(first, second)
        except (ValueError, TypeError, msgpack.UnpackException) as error:
            raise StateError(f"the seed's stored client table is damaged: {error}") from None
        self.round = round_
        self._clients = clients

    def replay(
        self, client: bytes, sequence: int, samples: int, delta: Delta
    ) -> RoundResult | None:
        """Apply an update from the journal. Returns the result if it completed a step.

        Only buffered updates are answered before a snapshot is taken, so only these are replayed.
        """
        if not self._settings.buffer:
            return None
        self.add_update(client, sequence, samples, delta, 0.0)
        return self.close() if self.is_over(0.0) else None

    def _send_model(self, client: bytes) -> None:
        """The client gets the newest model now, and its next update is expected."""
        self._clients.note(self._clients.get_or_add(client), base=self.round)
        self._expected.add(client)

    def _repeat(self, client: bytes, known: Client) -> Decision:
        """Handle a repeated request whose update counted already."""
        if known.counted_in == self.round:
            self._waiting[client] = None
            return Decision(ReplyTime.ROUND_END)
        self._send_model(client)
        return Decision(ReplyTime.NOW)

    def _check_age(self, known: Client) -> str | None:
        if known.base < 0:
            return "the client has not joined"
        age = self.round - known.base
        if age > self._settings.staleness_max:
            return f"it started from the model of round {known.base}, {age} rounds ago"
        return None

    def _count(self, known: Client, samples: int, delta: Delta) -> None:
        # FedBuff's weight for late updates; it is 1 for an update of the newest model.
        factor = 1 / math.sqrt(1 + self.round - known.base)
        norm = delta.norm()
        longest = self._settings.clip_norm
        if longest and norm > longest:
            factor *= longest / norm
        # A client that may not train now only wants the next model.
        if len(delta.indices):
            self._rule.add(delta, samples, factor)
        else:
            self._idle += 1

    def _choose(self) -> tuple[bytes, ...]:
        """The waiting clients that get the next model: a random cohort, or all of them."""
        waiting = tuple(self._waiting)
        cohort = self._settings.cohort
        # Some clients disappear during a round, so more than a cohort are selected.
        most = math.ceil(cohort * (1 + self._settings.over_selection)) if cohort else len(waiting)
        if len(waiting) <= most:
            return waiting
        order: Iterable[int] = np.sort(self._rng.permutation(len(waiting))[:most])
        return tuple(waiting[number] for number in order)
