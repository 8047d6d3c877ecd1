"""The ranges of a group's columns as masked sums, for an operator who has no file of readings.

A viewer takes the place of the host. It collects a `RangeState` from each seat, sends all the same
`RangesWanted`, and adds the shares in their next states. The rule of `promise.py` holds for
each column:

- A seat makes a share only of READINGS_MIN readings or more. Without all shares there is no sum.
- It makes the next one only with new readings, as for an edition of `Census`. Until then it repeats
  the stored bytes, whose masks cancel only with the shares of the same call.
- CHANGES_MIN of these readings differ from their previous one, because a constant can be guessed.
- A share covers a random half of the readings. So each seat is also in the difference to any sum
  that was made for a model.
- All readings of a sum have one scale. Otherwise a viewer could choose a unit in which those of all
  seats but one vanish. A call that names a column only with a unit gets converted readings, and
  none without a unit. A call that names it again without a unit gets only unconverted readings:
  those in this unit, and those without any.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import attrs
import msgpack
import numpy as np
from attrs import field, frozen

from gossipfl.common.arrays import Float64Array
from gossipfl.data.cells.units import conversion, quantity_of
from gossipfl.data.cells.words import Names
from gossipfl.data.schema_inference.outline import END_MAX, Range, usual_range
from gossipfl.data.transforms.statistics import COUNT_MAX, COUNT_MIN
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.groups.columns import CHANGES_MIN
from gossipfl.protocol.groups.promise import GROWTH
from gossipfl.protocol.wire.definitions import RANGES_MAX, RangesWanted
from gossipfl.protocol.wire.fields import octets
from gossipfl.protocol.wire.groups import NONCE_BYTES, SIZE_MAX
from gossipfl.protocol.wire.messages import encode

if TYPE_CHECKING:
    from gossipfl.protocol.groups.masks import Masks

READINGS_MIN: Final = 2 * COUNT_MIN
# Bits after the point of a sum. Squares have twice as many.
POINT: Final = 32
# Bytes of rows and readings, and of the sum and the squares of values and of increases. They hold
# COUNT_MAX readings of END_MAX.
WIDTHS: Final = (8, 8, 17, 28, 17, 28)
TAG_BYTES: Final = 8
# Room for a unit, for another spelling of a name, and for their encoding.
NAMING_BYTES: Final = 20
# A range reaches this number of deviations from the mean; see `OutlineProposer.scale`.
DEVIATIONS: Final = 2


@frozen(eq=False)
class Series:
    """One column of one machine, from its first reading on.

    values: f64[k], its readings.  places: f64[k], their times or row numbers, ascending.
    gaps: number of rows without a reading.
    """

    unit: str
    values: Float64Array
    places: Float64Array
    gaps: int

    @property
    def mark(self) -> float:
        """There are enough new readings if the last share ended before this place."""
        count = len(self.places)
        new = max(COUNT_MIN, math.ceil(GROWTH * count))
        changes = self.places[1:][self.values[1:] != self.values[:-1]]
        if count < READINGS_MIN or len(changes) < CHANGES_MIN:
            return -math.inf
        return float(min(self.places[-new], changes[-CHANGES_MIN]))


@frozen
class Share:
    """name, unit: as in the call.  tag: of the call.  numbers: masked."""

    name: str = field(validator=attrs.validators.instance_of(str))
    unit: str = field(validator=attrs.validators.instance_of(str))
    tag: bytes = field(validator=octets(TAG_BYTES, TAG_BYTES))
    numbers: bytes = field(validator=octets(sum(WIDTHS), sum(WIDTHS)))


@frozen
class RangeState:
    """What a seat tells a viewer.

    wanted: its nonce, and the columns for which it would make a new share.
    answered: the call that it has answered last, for a seat that has missed it.
    """

    wanted: RangesWanted
    answered: RangesWanted
    shares: tuple[Share, ...]

    def encode(self) -> bytes:
        return bytes(msgpack.packb(attrs.astuple(self)))


def state_bytes(column: str | None = None) -> int:
    """The most that a column adds to an encoded state, or the length of one without columns."""
    if column is None:
        return (SIZE_MAX + 2) * (NONCE_BYTES + 4)
    return 3 * (len(column.encode()) + NAMING_BYTES) + TAG_BYTES + sum(WIDTHS)


def read_state(packed: bytes) -> RangeState:
    """Raises RemoteProtocolError."""
    try:
        wanted, answered, shares, *_ = msgpack.unpackb(packed, use_list=False)
        calls = RangesWanted(*wanted), RangesWanted(*answered)
        if len(calls[0].nonces) == 1:
            return RangeState(*calls, tuple(Share(*each) for each in shares))
    except ValueError, TypeError, msgpack.UnpackException:
        pass
    raise RemoteProtocolError("sent malformed shares of ranges")


@frozen
class Shared:
    """What a seat has to store before it sends a share.

    group: its id.  columns: by the device's own name, the share and its last place.
    """

    group: bytes
    answered: RangesWanted = attrs.Factory(lambda: RangesWanted((), ()))
    columns: Mapping[str, tuple[Share, float]] = attrs.Factory(dict)

    def is_due(self, name: str, mark: float) -> bool:
        return mark > (self.columns[name][1] if name in self.columns else -math.inf)

    def stored(self) -> tuple[Any, ...]:
        columns = tuple((name, attrs.astuple(x), end) for name, (x, end) in self.columns.items())
        return self.group, attrs.astuple(self.answered), columns


def restore_shared(stored: Any, group: bytes) -> Shared:
    """What the store has as `Shared.stored`, if it is for this group."""
    if not stored or stored[0] != group:
        return Shared(group)
    columns = {name: (Share(*share), end) for name, share, end in stored[2]}
    return Shared(group, RangesWanted(*stored[1]), columns)


class RangeSeat:
    """Accepts each of its nonces once, and never stores one. So no mask repeats."""

    def __init__(self, random_bytes: Callable[[int], bytes]) -> None:
        self._random_bytes = random_bytes
        self._nonce = random_bytes(NONCE_BYTES)

    def state(self, shared: Shared, marks: Mapping[str, tuple[str, float]]) -> RangeState:
        """marks: for each column its unit, and the highest `Series.mark` of its machines."""
        due = tuple((name, unit) for name, (unit, x) in marks.items() if shared.is_due(name, x))
        shares = tuple(share for name, (share, _) in shared.columns.items() if name in marks)
        return RangeState(RangesWanted((self._nonce,), due), shared.answered, shares)

    def accepts(self, call: RangesWanted) -> bool:
        return self._nonce in call.nonces

    def answer(
        self,
        call: RangesWanted,
        shared: Shared,
        masks: "Masks",
        columns: Mapping[str, Sequence[Series]],
    ) -> Shared:
        """With new shares for those columns of the call that are due."""
        if not self.accepts(call):
            return shared
        self._nonce = self._random_bytes(NONCE_BYTES)
        rng = np.random.default_rng(list(self._random_bytes(NONCE_BYTES)))
        from gossipfl.protocol.groups.masks import hashed  # few clusters need it

        digest = hashed(encode(call), b"ranges")
        find = Names(columns).find
        for place, (name, unit) in enumerate(call.columns):
            own = find(name) or ""
            is_plain = (name, "") in call.columns
            parts = [x for x in columns.get(own, ()) if _fits(x.unit, unit, is_plain=is_plain)]
            if any(shared.is_due(own, each.mark) for each in parts):
                numbers = _numbers(parts, unit, rng)
                for sign, stream in masks.streams(digest + place.to_bytes(2), sum(WIDTHS)):
                    numbers = [a + sign * b for a, b in zip(numbers, _split(stream), strict=True)]
                share = Share(name, unit, digest[:TAG_BYTES], _joined(numbers))
                end = max(float(each.places[-1]) for each in columns[own])
                shared = attrs.evolve(shared, columns={**shared.columns, own: (share, end)})
        kept = {name: each for name, each in shared.columns.items() if name in columns}
        return Shared(shared.group, call, kept)


def next_call(states: Sequence[RangeState]) -> RangesWanted | None:
    """The call for the seats of a group that accept it, or None if there is nothing new to add."""
    nonces = tuple(each.wanted.nonces[0] for each in states)
    for call in (each.answered for each in states):
        if set(call.nonces) & set(nonces):
            return call
    offered = [dict(each.wanted.columns) for each in states]
    finders = [Names(each).find for each in offered]
    columns: list[tuple[str, str]] = []
    for name in offered[0]:
        spellings = [find(name) or "" for find in finders]
        if all(spellings):
            units = [own[spelling] for own, spelling in zip(offered, spellings, strict=True)]
            entries = _entries(name, units)
            if len(columns) + len(entries) <= RANGES_MAX:
                columns += entries
    return RangesWanted(nonces, tuple(columns)) if columns else None


def _entries(name: str, units: Sequence[str]) -> list[tuple[str, str]]:
    """How a call names a column that the seats have in these units. Empty if no call suits all."""
    unit = next(filter(None, units), "")
    is_plain = "" in units
    if not all(_fits(each, unit, is_plain=is_plain) for each in units):
        return []
    return [(name, unit), (name, "")] if unit and is_plain else [(name, unit)]


def _fits(own: str, unit: str, *, is_plain: bool) -> bool:
    """Whether readings in the unit `own` may be part of a sum in `unit`."""
    if own == unit:
        return True
    if is_plain:
        return not own
    # A difference of temperatures converts too, but without the offset that temperatures get.
    return bool(quantity_of(own)) and quantity_of(own) == quantity_of(unit)


@frozen
class Summed:
    """One column of all machines of a group.

    rows: about the number of their rows since their first readings.  share: of those with one.
    bounds, rises: the ranges of the readings, and of their increases from row to row.
    """

    name: str
    unit: str
    rows: int
    share: float
    bounds: Range
    rises: Range


def add_ranges(states: Sequence[RangeState]) -> Iterator[Summed]:
    """The columns whose masks cancel in these states of all seats of a group."""
    known = [{(x.name, x.unit, x.tag): x.numbers for x in each.shares} for each in states]
    for key in (key for key in known[0] if all(key in each for each in known)):
        added = map(sum, zip(*(_split(each[key]) for each in known), strict=True))
        rows, count, *sums = _split(_joined(list(added)))
        if COUNT_MIN * len(states) <= count <= rows <= COUNT_MAX:
            ranges = _range(count, *sums[:2]), _range(count, *sums[2:])
            yield Summed(key[0], key[1], 2 * rows, count / rows, *ranges)


def _numbers(parts: Sequence[Series], unit: str, rng: np.random.Generator) -> list[int]:
    values = []
    rises = []
    for each in parts:
        factor, shift = conversion(each.unit, unit) or (1.0, 0.0)
        found = each.values * factor + shift
        increases = np.maximum(np.diff(found, prepend=found[0]), 0)
        values.append(_clipped(found))
        rises.append(_clipped(increases))
    both = np.stack([np.concatenate(values), np.concatenate(rises)])
    count = max(COUNT_MIN, int(rng.binomial(both.shape[1], 0.5)))
    numbers = [count + int(rng.binomial(sum(each.gaps for each in parts), 0.5)), count]
    for half in both[:, rng.choice(both.shape[1], count, replace=False)]:
        mean = round(float(half.mean()) * 2**POINT)
        numbers += [count * mean, count * (mean**2 + round(float(half.var()) * 4**POINT))]
    return numbers


def _clipped(values: Float64Array) -> Float64Array:
    """One code of a faulty sensor would outweigh all readings."""
    # The range of a machine that runs rarely can lack the reading of its standstill.
    ends = (*usual_range(values), float(np.median(values)))
    return np.clip(values, min(ends), max(ends))


def _range(count: int, total: int, squares: int) -> Range:
    from fractions import Fraction  # plain nodes need only `Series` of this module

    mean = Fraction(total, count)
    reach = DEVIATIONS * math.sqrt(max(0.0, float(Fraction(squares, count) - mean**2)))
    low, high = np.clip(np.array([mean - reach, mean + reach]) / 2**POINT, -END_MAX, END_MAX)
    return float(low), float(high)


def _joined(numbers: Sequence[int]) -> bytes:
    return b"".join((x % 256**n).to_bytes(n) for x, n in zip(numbers, WIDTHS, strict=True))


def _split(packed: bytes) -> list[int]:
    ends = np.cumsum(WIDTHS).tolist()
    return [
        int.from_bytes(packed[x - n : x], signed=True) for x, n in zip(ends, WIDTHS, strict=True)
    ]
