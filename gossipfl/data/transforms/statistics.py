"""Standardises inputs with statistics of the whole cluster, without sharing data.

Each node publishes count, mean and variance of its own readings, without faults. These moments
spread by gossip as a grow-only set. Each node combines the entries that it has, so nodes with
equal entries use exactly the same scale.

Push-sum averaging would reveal less about each node, but it needs every message to arrive, and
never gives identical results. With sums along a tree, no node could leave out a faulty sensor or
replace an old entry.
"""

import hashlib
from bisect import bisect_left
from collections.abc import Container, Iterable
from functools import reduce
from itertools import accumulate, chain
from operator import or_

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array, Mask
from gossipfl.common.limits import COUNT_MIN as COUNT_MIN
from gossipfl.data.dataset import Dataset, pieces
from gossipfl.data.transforms.coarse import FLOAT32_MAX, noise_floor, pack, round_moments, unpack
from gossipfl.data.transforms.constants import is_constant, round_constant, rounding_step
from gossipfl.data.transforms.imputation import Imputer
from gossipfl.data.transforms.outliers import faulty_nodes, faulty_readings
from gossipfl.data.transforms.steps import (
    Apply,
    Mirror,
    Reshape,
    Steps,
)
from gossipfl.errors import ConfigError, RemoteProtocolError

LOCAL = "local:"
# Modes without statistics of the nodes' rows: each row is scaled by itself, or by the operator's
# example file; see `data/transforms/basis.py`.
ROW = "row"
EXAMPLE = "example"
NO_STATISTICS = ("none", ROW, EXAMPLE)
OWNER_BYTES = 8
DIGEST_BYTES = 8
COUNT_MAX = 2**31
VERSION_MAX = 2**48
# A node publishes new moments when its count has grown by half, or a mean or deviation has changed
# by a tenth of the deviation.
NEWS_GROWTH = 1.5
NEWS_SHIFT = 0.1
# Standardised inputs beyond this limit are mirrored back. So faulty readings count like ordinary
# ones. Otherwise a few of them would dominate a node's training steps.
REACH = 20.0
# Dropped entries that a set remembers, without their numbers.
DROPPED_MAX = 256
# The owner of the entry of `Scale.as_moments`. Its hash is so small that a full set keeps it.
START_OWNER = b"start\x08\xb9q"
# The variance in that entry of an input that the start lacked. It looks like a faulty sensor.
NOT_IN_START = 2.0**80


@attrs.frozen(kw_only=True, eq=False)
class Moments:
    """Summary of one node's readings.

    owner: 8 bytes that identify the node.
    version: highest in an owner's newest entry, 0 to VERSION_MAX.
    count: rows, COUNT_MIN to COUNT_MAX.
    mean, variance: f32[g] per group. float16 would not cover the range of raw sensors.
    """

    owner: bytes
    count: int
    mean: Float32Array
    variance: Float32Array
    version: int = 0

    def encode(self) -> bytes:
        """A msgpack list with vectors in little-endian float32."""
        vectors = [vector.astype("<f4").tobytes() for vector in (self.mean, self.variance)]
        return bytes(msgpack.packb([self.owner, self.version, self.count, *vectors]))

    def pack(self, reference: Moments | None = None) -> bytes:
        """Like `encode`, but shorter if the numbers are rounded.

        reference: an entry that the reader has too.
        """
        packed: bytes | list[bytes] | None = pack(self.mean, self.variance)
        if packed is None:
            return self.encode()
        if reference is not None:
            change = pack(self.mean, self.variance, (reference.mean, reference.variance))
            if change is not None and len(change) < len(packed):
                packed = [change]
        return bytes(msgpack.packb([self.owner, self.version, self.count, packed]))

    def rounded(self, offsets: Float64Array | float = 0, positions: Mask | bool = False) -> Moments:
        """What to publish instead, see `coarse.py` and `constants.py`.

        offsets: f64[g], what was subtracted from the readings.  positions: the coordinates.
        """
        constant = self._constants(offsets, positions)
        readings = round_constant(self.mean.astype(np.float64) + offsets, positions)
        steps = rounding_step(readings, positions)
        # A constant input keeps its unit. With a larger step, it would then be far from 0.
        blur = np.minimum(np.where(steps > 1, steps, 0) ** 2, FLOAT32_MAX)
        mean, variance = round_moments(
            np.where(constant, readings - offsets, self.mean).astype(np.float32),
            np.where(constant, blur, self.variance).astype(np.float32),
        )
        return attrs.evolve(self, mean=mean, variance=variance)

    def shows_constant(self, offsets: Float64Array | float, positions: Mask | bool) -> bool:
        """Whether it has a constant that `rounded` would change, as earlier releases stored."""
        changes = self.rounded(offsets, positions).mean != self.mean
        return bool(changes[self._constants(offsets, positions)].any())

    def _constants(self, offsets: Float64Array | float, positions: Mask | bool) -> Mask:
        mean = self.mean.astype(np.float64) + offsets * positions
        return is_constant(mean, np.sqrt(self.variance, dtype=np.float64), positions)

    def digest(self) -> bytes:
        """A hash of this entry, 8 bytes."""
        return _blake2b(self.encode())

    def is_news(self, known: Moments) -> bool:
        """Whether the readings have changed enough since `known` to publish new moments.

        A few more or fewer rows never count, because they could be derived from the difference.
        """
        if 0 < abs(self.count - known.count) < COUNT_MIN:
            return False
        floor = noise_floor(known.mean.astype(np.float64))
        spread = np.maximum(np.sqrt(known.variance), floor)
        moved = np.abs(self.mean - known.mean) > NEWS_SHIFT * spread
        new_spread = np.maximum(np.sqrt(self.variance), floor)
        widened = np.abs(new_spread - spread) > NEWS_SHIFT * spread
        grown = not known.count / NEWS_GROWTH < self.count < known.count * NEWS_GROWTH
        return grown or bool((moved | widened).any())


@attrs.frozen(kw_only=True, eq=False)
class Scale:
    """The scale is applied as (x - mean) * inverse_deviation; both are f32[g].

    imputer: estimates missing readings. Only the `row_scale` of a model has one.
    codes: see `Fill`. The same holds for them.
    """

    mean: Float32Array
    inverse_deviation: Float32Array
    imputer: Imputer | None = None
    codes: Float32Array | None = None

    def is_measured(self, place: int) -> bool:
        """Whether readings gave the scale of an input. Without any, it is the identity."""
        return bool(self.mean[place] != 0 or self.inverse_deviation[place] != 1)

    def as_moments(self) -> Moments:
        """The entry by which a redefined cluster keeps this scale of its start.

        Its count outweighs all devices, so nodes of release 0.13 arrive at this scale too.
        """
        is_known = [*map(self.is_measured, range(len(self.mean)))]
        variance = np.where(is_known, self.inverse_deviation**-2, np.float32(NOT_IN_START))
        return Moments(owner=START_OWNER, count=COUNT_MAX, mean=self.mean, variance=variance)

    def distances(self, values: Float32Array, place: int) -> Float32Array:
        """f32[n]: of inputs at one place from their mean, in deviations."""
        found: Float32Array = np.abs(values - self.mean[place]) * self.inverse_deviation[place]
        return found

    def steps(self, raw: int) -> Steps:
        """The same as `apply` for one example, for exported models."""
        scaled = Apply("subtract", self.mean), Apply("multiply", self.inverse_deviation)
        return Reshape((raw // len(self.mean), len(self.mean))), *scaled, Mirror(REACH)


def is_local(mode: str) -> bool:
    """Whether a node uses only the statistics of its own readings, and publishes none."""
    return mode.startswith(LOCAL)


def groups_of(mode: str, features: int) -> int:
    """Number of groups with a common scale: 0 without statistics, one per "feature", C for
    "channel:C".

    Channels are for windows flattened from [T, C]. The last two modes can have the prefix
    "local:". Raises ConfigError.
    """
    if mode in NO_STATISTICS:
        return 0
    grouping = mode.removeprefix(LOCAL)
    if grouping == "feature":
        return features
    name, _, text = grouping.partition(":")
    channels = int(text) if text.isascii() and text.isdecimal() and len(text) < 6 else 0
    if name != "channel" or channels < 1:
        raise ConfigError(
            "standardisation is none, row, example, feature or channel:C, the last two also as "
            f"local:feature or local:channel:C, not {mode!r}"
        )
    if features % channels:
        raise ConfigError(f"standardisation {mode}: {features} features are no multiple of it")
    return channels


def moments_of(dataset: Dataset, owner: bytes, mode: str) -> Moments | None:
    """The moments to publish for these rows. None in mode "none" and for too few rows."""
    groups = groups_of(mode, dataset.features.shape[1])
    if not groups or len(dataset) < COUNT_MIN:
        return None
    values = dataset.features.reshape(-1, groups)
    # float64 can hold the sum of squares of any float32 numbers. Only the result may need
    # clipping.
    mean = values.mean(0, dtype=np.float64)
    squares = [np.square(values[each] - mean).sum(0) for each in pieces(*values.shape)]
    variance = np.sum(squares, axis=0) / len(values)
    if len(dataset) > COUNT_MIN:  # a column without its faults can have fewer rows
        for column, faults in faulty_readings(values).items():
            sound = values[~faults, column]
            mean[column] = sound.mean(dtype=np.float64)
            variance[column] = sound.var(dtype=np.float64)
    return Moments(
        owner=owner,
        count=min(len(dataset), COUNT_MAX),
        mean=mean.astype(np.float32),
        variance=np.minimum(variance, FLOAT32_MAX).astype(np.float32),
    )


@attrs.frozen
class _Outline:
    """An entry without its numbers.

    order: the hash of its owner.  varying: a bit for each group whose readings are not constant.
    """

    order: bytes
    version: int
    varying: int
    digest: bytes


def _outline(moments: Moments) -> _Outline:
    varying = int.from_bytes(np.packbits(_varies(moments)).tobytes())
    return _Outline(_blake2b(moments.owner), moments.version, varying, moments.digest())


def _varies(moments: Moments) -> Mask:
    return np.sqrt(moments.variance) > noise_floor(moments.mean.astype(np.float64))


class MomentSet:
    """A set with the newest moments of each owner. Additions are idempotent.

    With more than `limit` owners, it keeps those with the smallest hashes. So all nodes keep the
    same sample of a large cluster, and joining early is no advantage. For each group that is
    constant in that sample, it also keeps the first owner on which it varies, up to `limit` more.
    The order of additions does not matter, if the `missed` entries are added again.

    Known limit: a group that is constant on each owner gets the scale of the sample alone.
    """

    def __init__(self, groups: int, limit: int = 64, given: Scale | None = None) -> None:
        """groups: number of means in each entry.

        given: the scale if it is known already. Then the entries do not influence it.
        """
        self._given = given
        self.groups = groups
        self.limit = limit
        self._entries: dict[bytes, Moments] = {}
        self._outlines: dict[bytes, _Outline] = {}
        self._dropped: dict[bytes, _Outline] = {}
        # Owners on which a group has become constant. Other nodes may keep an older version for it.
        self._narrowed: set[bytes] = set()
        # Those among them that add nothing, and are only passed on.
        self._passing: set[bytes] = set()

    def add(self, moments: Moments) -> bool:
        """Add one entry. Returns whether the set changed."""
        before = self._entries.get(moments.owner)
        if before is not None and _rank(moments) <= _rank(before):
            return False
        self._entries[moments.owner] = moments
        outline = _outline(moments)
        dropped = self._dropped.get(moments.owner)
        former = self._outlines.get(moments.owner, dropped)
        if former is not None and former.varying & ~outline.varying:
            self._narrowed.add(moments.owner)
        self._outlines[moments.owner] = outline
        if dropped is not None and dropped.version <= moments.version:
            del self._dropped[moments.owner]
        if len(self._entries) > self.limit:
            self._make_room(newest=moments.owner)
        return before is not None or moments.owner in self._entries

    def _make_room(self, newest: bytes) -> None:
        sample, further = self._choose()
        unused = self._entries.keys() - {*sample, *further}
        passing = sorted(unused & self._narrowed, key=lambda owner: (owner != newest, owner))
        self._passing = set(passing[: self.limit - len(further)])
        for owner in sorted(unused - self._passing):
            del self._entries[owner]
            self._narrowed.discard(owner)
            self._dropped.setdefault(owner, self._outlines.pop(owner))
            if len(self._dropped) > DROPPED_MAX:
                del self._dropped[next(iter(self._dropped))]

    def _choose(self) -> tuple[list[bytes], list[bytes]]:
        """The owners in the sample, and the further ones that add a group."""
        owners = sorted(self._outlines, key=lambda owner: self._outlines[owner].order)
        further = []
        covered = 0
        for place, owner in enumerate(owners):
            varying = self._outlines[owner].varying
            if place >= self.limit and varying & ~covered:
                further.append(owner)
            covered |= varying
        return owners[: self.limit], further[: self.limit]

    def missed(self) -> list[bytes]:
        """The digests of dropped entries that would now be kept."""
        if not self._dropped:
            return []
        used = [self._outlines[owner] for owner in chain(*self._choose())]
        orders = [outline.order for outline in used]
        covered = [0, *accumulate((outline.varying for outline in used), or_)]
        missed = []
        for owner, dropped in self._dropped.items():
            place = bisect_left(orders, dropped.order)
            adds_group = place < 2 * self.limit and dropped.varying & ~covered[place]
            if adds_group or owner in self._entries:  # an older version has arrived later
                missed.append(dropped.digest)
        return missed

    def left_out(self) -> tuple[int, int]:
        """The number of known entries without a place, and of those among them that add a group."""
        covered = reduce(or_, (outline.varying for outline in self._outlines.values()), 0)
        adding = sum(bool(outline.varying & ~covered) for outline in self._dropped.values())
        return len(self._dropped), adding

    @staticmethod
    def ranked(owners: Iterable[bytes]) -> list[bytes]:
        """The owners, the ones that a full set keeps first."""
        return sorted(owners, key=_blake2b)

    def publish(self, own: Moments) -> bool:
        """Replace an owner's entries by its newest one. Returns whether the set changed."""
        before = self._dropped.get(own.owner) or self._outlines.get(own.owner)
        version = 0 if before is None else before.version + 1
        return self.add(attrs.evolve(own, version=min(version, VERSION_MAX)))

    def of(self, owner: bytes) -> Moments | None:
        return self._entries.get(owner)

    def entries(self) -> tuple[Moments, ...]:
        """All entries, sorted by owner."""
        return tuple(self._entries[owner] for owner in sorted(self._entries))

    def digests(self) -> tuple[bytes, ...]:
        return tuple(self._outlines[owner].digest for owner in sorted(self._outlines))

    def digest(self) -> bytes:
        """A hash of all entries that count for the scale, 8 bytes."""
        owners = sorted(self._outlines.keys() - self._passing)
        return _blake2b(b"".join(self._outlines[owner].digest for owner in owners))

    def missing_from(self, known: Container[bytes]) -> list[Moments]:
        """The entries that a peer with these digests lacks."""
        return [
            entry for entry in self.entries() if self._outlines[entry.owner].digest not in known
        ]

    def scale(self) -> Scale:
        """The scale from all entries, weighted by count, without those of faulty sensors.

        Without entries, it is the identity.

        It is computed in float64 and in the order of owners, so that equal sets give equal bits on
        all nodes.
        """
        if self._given is not None:
            return self._given
        sample, further = self._choose()
        sample = [owner for owner in sample if owner != START_OWNER]
        mean, variance = self._pool(sample) if sample else np.zeros((2, self.groups))
        if further:  # these owners count only for groups that are constant in the sample
            is_sampled = np.any([_varies(self._entries[owner]) for owner in sample], axis=0)
            mean, variance = np.where(is_sampled, (mean, variance), self._pool(sample + further))
        if start := self.of(START_OWNER):
            is_known = start.variance != NOT_IN_START
            mean, variance = np.where(is_known, (start.mean, start.variance), (mean, variance))
        return _scale(mean, np.sqrt(variance))

    def _pool(self, owners: Iterable[bytes]) -> tuple[Float64Array, Float64Array]:
        """Mean and variance f64[g] of these owners together."""
        entries = tuple(self._entries[owner] for owner in sorted(owners))
        shares = _shares(entries)
        mean = np.zeros(self.groups)
        variance = np.zeros(self.groups)
        for entry, share in zip(entries, shares, strict=True):
            mean += entry.mean * share
        for entry, share in zip(entries, shares, strict=True):
            offset = entry.mean - mean
            variance += (entry.variance + offset * offset) * share
        return mean, variance

    def decode(self, content: bytes, reference: Moments | None = None) -> Moments:
        """Decode an entry, packed or not. Raises RemoteProtocolError for invalid content.

        reference: the entry with which the sender can have packed it.
        """
        try:
            owner, version, count, *vectors = msgpack.unpackb(content, raw=False)
        except ValueError, TypeError, msgpack.UnpackException:
            raise RemoteProtocolError("statistics: not a list") from None
        if not isinstance(owner, bytes) or len(owner) != OWNER_BYTES:
            raise RemoteProtocolError(f"statistics: an owner has {OWNER_BYTES} bytes")
        if type(count) is not int or not COUNT_MIN <= count <= COUNT_MAX:
            raise RemoteProtocolError(f"statistics: a count is {COUNT_MIN} to {COUNT_MAX}")
        if type(version) is not int or not 0 <= version <= VERSION_MAX:
            raise RemoteProtocolError(f"statistics: a version is 0 to {VERSION_MAX}")
        mean, variance = self._vectors(vectors, reference)
        if not (np.isfinite(mean).all() and np.isfinite(variance).all()):
            raise RemoteProtocolError("statistics: not finite")
        if (variance < 0).any():
            raise RemoteProtocolError("statistics: a variance is negative")
        found = Moments(owner=owner, version=version, count=count, mean=mean, variance=variance)
        if len(vectors) == 2 and found.encode() != content:
            raise RemoteProtocolError("statistics: not in the one legal encoding")
        return found

    def _vectors(
        self, raw: list[object], reference: Moments | None
    ) -> tuple[Float32Array, Float32Array]:
        """Means and variances, which are packed together or not at all."""
        match raw:
            case [bytes(packed)]:
                return unpack(packed, self.groups)
            case [[bytes(packed)]] if reference is not None:
                return unpack(packed, self.groups, (reference.mean, reference.variance))
            case [bytes(mean), bytes(variance)] if len(mean) == len(variance) == 4 * self.groups:
                first, second = (np.frombuffer(each, "<f4") for each in (mean, variance))
                return first.astype(np.float32), second.astype(np.float32)
        raise RemoteProtocolError(f"statistics: {self.groups} means and variances are needed")


def apply(scale: Scale, features: Float32Array) -> Float32Array:
    """f32[n, f], a new array with mean 0 and deviation 1 in each group.

    Feature i is in group i % g.

    Inputs beyond `REACH` are mirrored: x becomes REACH ** 2 / x.
    """
    groups = len(scale.mean)
    grouped = features.reshape(len(features), features.shape[1] // groups, groups)
    with np.errstate(over="ignore"):
        found = grouped - scale.mean
        found *= scale.inverse_deviation  # in place, since these can be all rows of a node
    found = found.reshape(features.shape)
    # Looking for far inputs takes a fraction of the time of a masked division.
    if not -REACH <= found.min(initial=0) <= found.max(initial=0) <= REACH:
        far = (found > REACH) | (found < -REACH)
        np.divide(np.float32(REACH**2), found, out=found, where=far)
    return found


def _shares(entries: tuple[Moments, ...]) -> Float64Array:
    """f64[k, g]: weight of each entry in each group."""
    counts = np.array([[entry.count] for entry in entries], np.float64)
    means = np.array([entry.mean for entry in entries], np.float64)
    spreads = np.sqrt(np.array([entry.variance for entry in entries], np.float64))
    spreads[spreads <= noise_floor(means)] = 0
    faulty = faulty_nodes(means, spreads)
    counts = np.repeat(counts, means.shape[1] if faulty else 1, axis=1)
    for group, faults in faulty.items():
        counts[faults, group] = 0
    shares: Float64Array = counts / counts.sum(0)
    return shares


def _scale(mean: Float64Array, deviation: Float64Array) -> Scale:
    floor = noise_floor(mean)
    # Constant features keep their unit, unless their rounding noise is large.
    inverse = 1 / np.where(deviation > floor, deviation, np.maximum(floor, 1.0))
    return Scale(mean=mean.astype(np.float32), inverse_deviation=inverse.astype(np.float32))


def _rank(moments: Moments) -> tuple[int, bytes]:
    return moments.version, moments.encode()


def _blake2b(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=DIGEST_BYTES).digest()
