"""The number of rows and the input statistics of a group, as masked sums.

The difference of two sums would show the new rows of one device if only that device had some. So
sums have *editions*. A seat stores its numbers for an edition before it sends them, and contributes
to the next edition only with enough new rows. Once it knows the totals, it only passes these on.

- A seat that has lost its state learns the totals from the others. Its rows count as new only
  beyond the number in these totals.
- In a new group, a seat first repeats the numbers that it last added in its former one. If it has
  missed the totals of its last share, it cannot know which edition the others repeat, and adds
  noise to all inputs.
- An idle seat adds zeros, and stays idle for that edition. Its first rows then enter the sums
  together with new rows of all others.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from typing import Any, Final

import attrs
import numpy as np
from attrs import Factory, field, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, IndexArray, Mask
from gossipfl.data.transforms.coarse import FLOAT32_MAX
from gossipfl.data.transforms.statistics import COUNT_MAX, COUNT_MIN, Moments, MomentSet
from gossipfl.errors import ConfigError, RemoteProtocolError, Untrusted
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX
from gossipfl.protocol.groups.columns import find_blank, recount
from gossipfl.protocol.groups.masks import Masks
from gossipfl.protocol.groups.promise import Pledge, has_grown
from gossipfl.protocol.security.fields import check_size, pack, sized, unpack, whole
from gossipfl.protocol.wire.groups import BODY_MAX, EDITION_MAX, SIZE_MAX
from gossipfl.protocol.wire.messages import SAMPLES_MAX

# Bytes of a whole number, a sum and a sum of squares, and their bits after the point. They hold
# 100,000 readings from 1e-9 to 4e12.
WHOLE = (8, 0)
SUM = (12, 33)
SQUARES = (21, 62)
USUAL_ROWS: Final = 100_000

# Gives the means and variances f64[2, inputs] to use for the blank ones, bool[inputs].
Substitute = Callable[[Mask], Float64Array]


@frozen
class Summary:
    """The rows of one device.

    samples: its weight.  moments: None if none are shared.
    seen: the rows that these two stand for, also those that a full sample has dropped.
    held: the rows that it trains on now.  divisor: of its private steps.
    readings: see `count_readings`. None if they are not counted, and then no input is blank.
    lacks_labels: whether it has too few labelled rows, and its group need not wait for more.
    is_in_course: then it owes noise to its partners, and cannot be idle.
    """

    samples: int
    seen: int
    moments: Moments | None
    held: int = Factory(lambda self: self.samples, takes_self=True)
    pledge: Pledge = Factory(Pledge)
    divisor: int = Factory(lambda self: self.samples, takes_self=True)
    readings: IndexArray | None = field(default=None, eq=False)
    lacks_labels: bool = False
    is_in_course: bool = False


def _check_rehearsed(_: object, __: object, contents: Any) -> None:
    if not isinstance(contents, tuple) or len(contents) > ENTRIES_MAX:
        raise ConfigError(f"a group rehearses from at most {ENTRIES_MAX} entries")
    for content in contents:
        check_size("summaries", content, 0, CONTENT_MAX)


@frozen
class Totals:
    """The result of one edition.

    moments, summaries: packed, or empty.  idle: the number of such seats.
    rehearsed: only in the call that begins a session. The summaries of other groups, from which all
        seats rehearse. If a seat had its own choice, a member could plant one and find its weight.
    """

    edition: int = field(validator=whole(1, EDITION_MAX))
    samples: int = field(validator=whole(1, SAMPLES_MAX))
    moments: bytes = field(validator=sized(0, BODY_MAX))
    idle: int = field(default=0, validator=whole(0, SIZE_MAX))
    summaries: bytes = field(default=b"", validator=sized(0, CONTENT_MAX))
    rehearsed: tuple[bytes, ...] = field(default=(), validator=_check_rehearsed)

    def encode(self) -> bytes:
        """The last three fields are left out if all of them are empty."""
        later = self.idle, self.summaries, self.rehearsed
        return pack(self.edition, self.samples, self.moments, *(later if any(later) else ()))


def read_totals(body: bytes) -> Totals | None:
    """None for no bytes. Raises RemoteProtocolError."""
    names = tuple(attrs.fields_dict(Totals))
    try:
        return unpack("totals", body, Totals, names, optional=3) if body else None
    except Untrusted as error:
        raise RemoteProtocolError(str(error)) from None


@frozen
class Census:
    """What a seat has to store.

    group: its id.  edition: the newest that it has contributed to, or whose totals it knows.
    samples, seen: see `Summary`, at that time.  numbers: its contribution, without masks. The
        sum of squares of a blank input has its bits inverted, and so is negative.
    totals: the newest, encoded.  added: its numbers in the newest sum that it knows, of any group.
    counted: see `recount`.  sums: its contribution to the summaries, beside `numbers`.
    """

    group: bytes
    edition: int = 0
    samples: int = 0
    seen: int = 0
    numbers: bytes = b""
    totals: bytes = b""
    added: bytes = b""
    counted: bytes = b""
    sums: bytes = b""

    @property
    def repeats(self) -> bool:
        """Whether it has yet to finish the first edition of a group, and has had another one."""
        return bool(self.added) and not self.totals

    @property
    def is_idle(self) -> bool:
        """Whether the seat has no rows in its edition."""
        return self.edition > 0 and not self.samples

    def offer(self, seen: int) -> int:
        """The edition that the seat can contribute to, or 0."""
        if self.numbers:
            return self.edition
        is_due = has_grown(self.seen, seen) or not self.edition or self.is_idle
        return self.edition + 1 if is_due and self.edition < EDITION_MAX else 0

    def contributing(self, edition: int, rows: Summary, others_repeat: bool = False) -> Census:
        """With the numbers for this edition, which must be on offer.

        others_repeat: then only this seat would differ from the sum of their former group.
        """
        if self.numbers:
            return self
        if self.added and not self.edition:  # or a change of groups would show one seat's new rows
            return attrs.evolve(self, edition=edition, numbers=self.added)
        own = rows.moments
        values: list[Fraction | int] = [rows.samples]
        if own is not None:
            # The squares are those of the rounded means, or the rounding would look like variance.
            unit = own.count << SUM[1]
            means = [Fraction(round(Fraction(float(each)) * unit), unit) for each in own.mean]
            squares = [Fraction(float(v)) + m * m for m, v in zip(means, own.variance, strict=True)]
            values += [own.count, *(own.count * each for each in (*means, *squares))]
        formats = _formats(0 if own is None else len(own.mean))
        numbers = _joined(map(_fixed, values, formats, strict=False), formats)
        counted = self.counted
        if rows.readings is not None:
            blank = find_blank(counted, rows.readings) | others_repeat
            numbers = _blanked(numbers, blank)
            counted = recount(counted, rows.readings, blank)
        return Census(
            self.group, edition, rows.samples, rows.seen, numbers, self.totals, self.added, counted
        )

    def idling(self, edition: int, inputs: int) -> Census:
        """With zeros for this edition."""
        return attrs.evolve(self, edition=edition, numbers=bytes(census_bytes(inputs)))

    def knowing(self, totals: Totals, rows: Summary) -> Census:
        """With these totals, unless it has newer ones."""
        if totals.edition < self.edition:
            return self
        if totals.edition > self.edition:  # the device has lost its state, or the host lies
            samples = self.samples or rows.samples  # a host must not change the weight of one seat
            # Rows that arrive now can be those that it has contributed and forgotten.
            seen = max(rows.seen, totals.samples)
            counted = b"" if rows.readings is None else recount(self.counted, rows.readings)
            known = Census(self.group, totals.edition, samples, seen, counted=counted)
        elif self.is_idle:
            known = self
        else:
            known = attrs.evolve(self, added=self.numbers or self.added)
        kept = attrs.evolve(totals, rehearsed=())
        return attrs.evolve(known, numbers=b"", sums=b"", totals=kept.encode())

    def with_noise(self, random_bytes: Callable[[int], bytes]) -> Census:
        """What it sends: with noise in each blank input.

        The noise in a sum is uniform. That in the squares is so large and negative that the host
        recognises it, and small enough that the noise of all seats does not overflow.
        """
        inputs = _inputs_in(self.numbers)
        formats = _formats(inputs)
        half = _limit(SQUARES) // 2
        found = _split(self.numbers, formats)
        for place in range(len(found) - inputs, len(found)):
            if found[place] < 0:
                found[place - inputs] = int.from_bytes(random_bytes(SUM[0]))
                found[place] = -half - int.from_bytes(random_bytes(SQUARES[0])) % half
        return attrs.evolve(self, numbers=_joined(found, formats))

    def masked(self, masks: Masks, use: bytes, inputs: int) -> bytes:
        formats = _formats(inputs)
        found = _split(self.numbers, formats)
        for sign, stream in masks.streams(use, len(self.numbers)):
            found = [a + sign * b for a, b in zip(found, _split(stream, formats), strict=True)]
        return _joined(found, formats)


def restore_census(stored: Any, group: bytes) -> Census:
    """What the store has as `attrs.astuple(census)`. Another group only inherits `added`.

    A seat that has missed the totals cannot know which of two editions the others repeat. So all
    its inputs are blank.
    """
    found = Census(*stored) if stored else Census(group)
    if found.group == group:
        return found
    added = found.added or found.numbers
    if found.added and found.numbers not in (b"", found.added):
        added = _blanked(added, np.ones(_inputs_in(added), np.bool_))
    if not added or found.is_idle:
        return Census(group, counted=found.counted)
    return Census(group, 0, found.samples, found.seen, added=added, counted=found.counted)


def census_bytes(inputs: int) -> int:
    """The length of a contribution with this number of input statistics."""
    return sum(width for width, _ in _formats(inputs))


def oversized(own: Moments) -> list[int]:
    """The places of the inputs whose sums are too large for a contribution."""
    is_cut = _is_cut(own.count, own.mean.astype(np.float64), own.variance.astype(np.float64))
    return [int(place) for place in np.flatnonzero(is_cut)]


def unsummable(count: int, scales: Sequence[tuple[float, float]]) -> list[int]:
    """The places of the inputs that are too large or too small for a contribution of these rows.

    scales: mean and deviation of each.
    """
    mean, deviation = np.array(scales, np.float64).reshape(-1, 2).T
    is_lost = _is_cut(count, mean, deviation**2) | (deviation < 2.0 ** -(SQUARES[1] / 2))
    return [int(place) for place in np.flatnonzero(is_lost)]


def _is_cut(count: int, mean: Float64Array, variance: Float64Array) -> NDArray[np.bool_]:
    sums = count * np.abs(mean)
    squares = count * (variance + mean**2)
    sum_max, squares_max = (math.ldexp(_limit(each), -each[1]) for each in (SUM, SQUARES))
    return np.asarray((sums > sum_max) | (squares > squares_max), np.bool_)


def add_statistics(
    shares: Sequence[bytes],
    inputs: int,
    edition: int,
    group: bytes,
    substitute: Substitute | None = None,
) -> Totals:
    """The totals of the masked contributions of all seats.

    substitute: without it, blank inputs stay unscaled.
    Raises RemoteProtocolError if the masks do not cancel.
    """
    formats = _formats(inputs)
    added = _joined(map(sum, zip(*(_split(x, formats) for x in shares), strict=True)), formats)
    samples, *rest = (
        Fraction(each, 2**point)
        for each, (_, point) in zip(_split(added, formats), formats, strict=True)
    )
    count = rest[0] if inputs else COUNT_MIN
    if not 0 < samples <= SIZE_MAX * SAMPLES_MAX or not COUNT_MIN <= count <= SIZE_MAX * COUNT_MAX:
        raise RemoteProtocolError("the statistics of the group do not add up")
    packed = b""
    if inputs:
        means = [each / count for each in rest[1 : 1 + inputs]]
        spreads = [x / count - m * m for m, x in zip(means, rest[1 + inputs :], strict=True)]
        mean = np.array(means, float)
        variance = np.clip(np.array(spreads, float), 0, FLOAT32_MAX)
        variance[variance * float(count) <= SIZE_MAX / 2 ** (SQUARES[1] + 1)] = 0  # only rounding
        # Only noise makes a variance negative, or squares that were cut at their limit.
        limit = Fraction(_limit(SQUARES), 2 ** SQUARES[1])
        squares = zip(spreads, rest[1 + inputs :], strict=True)
        if (blank := np.array([spread < -1 and x < limit for spread, x in squares])).any():
            mean[blank], variance[blank] = substitute(blank)[:, blank] if substitute else (0, 0)
        moments = Moments(
            owner=group,
            version=edition,
            count=min(int(count), COUNT_MAX),
            mean=mean.astype(np.float32),
            variance=variance.astype(np.float32),
        )
        packed = moments.rounded().pack()
    return Totals(edition, min(int(samples), SAMPLES_MAX), packed)


def moments_in(totals: Totals, inputs: int) -> Moments | None:
    """Raises RemoteProtocolError."""
    if totals.moments and not inputs:
        raise RemoteProtocolError("statistics in a cluster that shares none")
    return MomentSet(inputs).decode(totals.moments) if inputs else None


def _formats(inputs: int) -> list[tuple[int, int]]:
    return [WHOLE, *([WHOLE, *[SUM] * inputs, *[SQUARES] * inputs] if inputs else [])]


def _inputs_in(numbers: bytes) -> int:
    return max(0, len(numbers) - 2 * WHOLE[0]) // (SUM[0] + SQUARES[0])


def _blanked(numbers: bytes, blank: Mask) -> bytes:
    formats = _formats(len(blank))
    found = _split(numbers, formats)
    for place in (np.flatnonzero(blank) - len(blank)).tolist():
        found[place] = min(found[place], ~found[place])
    return _joined(found, formats)


def _fixed(value: Fraction | int, form: tuple[int, int]) -> int:
    return max(-_limit(form), min(_limit(form), round(value * (1 << form[1]))))


def _limit(form: tuple[int, int]) -> int:
    """The largest number of one seat with which the sum of a group cannot overflow."""
    return (1 << 8 * form[0] - 1) // SIZE_MAX - 1


def _joined(numbers: Iterable[int], formats: Sequence[tuple[int, int]]) -> bytes:
    pairs = zip(numbers, formats, strict=True)
    return b"".join((x % 256**width).to_bytes(width, "little") for x, (width, _) in pairs)


def _split(packed: bytes, formats: Sequence[tuple[int, int]]) -> list[int]:
    found = []
    start = 0
    for width, _ in formats:
        found.append(int.from_bytes(packed[start : start + width], "little", signed=True))
        start += width
    return found
