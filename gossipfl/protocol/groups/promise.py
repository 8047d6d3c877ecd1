"""The promise of a group, and the rule by which each seat keeps it.

**A sum has a contribution from the rows of every seat, or of none.** So no sum, and no difference
of two sums, is that of one device because the others had nothing to add. The only exception is an
*idle* seat, which has had too few labels from the start. It adds only its masks, and the rule holds
for the others, of which there are at least three.

| a seat could add nothing, because | rule |
| --- | --- |
| it has too few labelled rows, or cannot train | It sends no share: `has_enough`. |
| it is idle | All count the others: `may_sum`. It begins with an edition, or with consent. |
| its summed rows are those of the last edition | It offers no next one: `has_grown`. |
| it has too few new readings of an input | It adds noise to that input: `columns.py`. |
| it has no new rows since its former group | All repeat their numbers: `Census.added`. |
| it repeats them, and another seat cannot | That one adds noise to all inputs: `Pledge.repeats`. |
| its private steps are used up, or have not begun | No seat makes a step: `joint`. |
| it has no rows for a course | All add only noise: `Pledge.is_only_noise`. |
| its schedule is ahead of one that was reset | All count the same rounds: `joint`. |
| its rows are in the sums of another task too | Each task sums its own half: `half_for`. |

The limits are in docs/reference/protections.md.

Each seat writes a `Pledge` into its nonce. The call that begins a session has all nonces, and the
masks depend on that call. So a host can change a pledge only for all seats alike.
"""

import hashlib
from collections.abc import Iterable
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import IndexArray
from gossipfl.data.transforms.statistics import COUNT_MIN
from gossipfl.protocol.wire.groups import NONCE_BYTES, SIZE_MIN

# New rows that a seat needs for the next edition: this share, and at least COUNT_MIN.
GROWTH: Final = 0.1
# The beginning of a nonce that is always random. The rest is a number below 2 * _IDLE, or random
# too, without a pledge. One such nonce in a million looks like a pledge.
RANDOM_BYTES: Final = 10
_PRIVATE = 2**24
_KNOWS_BLANKS = 2**25
_REPEATS = 2**26
_IDLE = 2**27
_STEP_VALUES: Final = 2**12


def has_enough(rows: int) -> bool:
    """Whether a seat that trains on this number of rows may send a share."""
    return rows >= COUNT_MIN


def has_grown(then: int, now: int) -> bool:
    """Whether a seat may contribute to statistics again.

    then, now: number of rows that its statistics are made of. Rows without a label and validation
        rows do not count.
    """
    return now - then >= max(COUNT_MIN, GROWTH * then)


def half_for(secret: bytes, rows: int) -> IndexArray:
    """The places of about half of these rows. Further rows do not change them.

    The statistics of two tasks or definitions would otherwise differ only in the rows that one of
    them lacks, and a single device can have all of those.

    secret: random, and stored for as long as the task's `Census`. The id of the manifest would not
        do: its editions begin again if a definition returns to it, and members know its halves.
    """
    drawn = np.frombuffer(hashlib.shake_128(secret).digest(rows // 8 + 1), np.uint8)
    return np.flatnonzero(np.unpackbits(drawn, count=rows))


@frozen
class Steps:
    """The private steps that are left.

    total: all of them, fewer than 4096.
    with_rows: those for which enough rows have a budget. The others add only the noise that the
        partners in a course need.
    """

    total: int
    with_rows: int

    def after(self, made: int) -> Steps:
        return Steps(max(0, self.total - made), max(0, self.with_rows - made))


@frozen
class Pledge:
    """Where the training of a seat stands. It does not depend on what the rows say.

    rounds: those that its schedule and its order of batches have counted.
    steps: None without differential privacy.
    knows_blanks: seats of release 0.11 add noise to their statistics only if all pledge this.
    repeats: whether its next statistics are those that it has added in a former group.
    is_idle: whether it adds only its masks.
    """

    rounds: int = 0
    steps: Steps | None = None
    knows_blanks: bool = False
    repeats: bool = False
    is_idle: bool = False

    @property
    def is_only_noise(self) -> bool:
        """Whether the seat owes noise to the partners in its course, and has no rows for that."""
        return self.steps is not None and self.steps.total > 0 and not self.steps.with_rows

    def written_into(self, nonce: bytes) -> bytes:
        number = min(self.rounds, _PRIVATE - 1)
        if self.steps is not None:
            number = _PRIVATE + self.steps.total * _STEP_VALUES + self.steps.with_rows
        number += self.knows_blanks * _KNOWS_BLANKS + self.repeats * _REPEATS
        number += self.is_idle * _IDLE
        if not number:
            return nonce
        return nonce[:RANDOM_BYTES] + number.to_bytes(NONCE_BYTES - RANDOM_BYTES, "big")


def pledge_in(nonce: bytes) -> Pledge:
    number = int.from_bytes(nonce[RANDOM_BYTES:], "big")
    if number >= 2 * _IDLE:
        return Pledge()
    flags = (bool(number & _KNOWS_BLANKS), bool(number & _REPEATS), bool(number & _IDLE))
    value = number % _PRIVATE
    if number & _PRIVATE:
        return Pledge(0, Steps(*divmod(value, _STEP_VALUES)), *flags)
    return Pledge(value, None, *flags)


def count_idle(nonces: Iterable[bytes]) -> int:
    return sum(pledge_in(nonce).is_idle for nonce in nonces)


def may_sum(size: int, idle: int) -> bool:
    """Whether a group of this size hides its other seats, although this number of them is idle."""
    return size - idle >= SIZE_MIN


def joint(pledges: Iterable[Pledge]) -> Pledge:
    """What all seats of a session follow: the latest round, and the steps that each can make."""
    found = list(pledges)
    left = [each.steps for each in found if each.steps is not None]
    steps = Steps(min(x.total for x in left), min(x.with_rows for x in left)) if left else None
    return Pledge(max(each.rounds for each in found), steps)
