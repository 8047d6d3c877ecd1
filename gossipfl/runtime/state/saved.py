"""The stored items of a node, and their encoding with checksums."""

import hashlib
import struct
from collections.abc import Iterable
from operator import attrgetter
from typing import Any, Final

import msgpack
import numpy as np
from attrs import Factory, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.fleet.audit.trail import Trail
from gossipfl.learning.trainer.best import BestModel
from gossipfl.protocol.gossip.link import Applied, LinkState, Offered, Record, Resynced, Side

# Exceptions that damaged bytes can cause.
UNREADABLE: Final = (ValueError, TypeError, msgpack.UnpackException)
# Name under which a new database keeps the model that it continues, until it has its own.
CARRIED: Final = "carried"
# The end of the names under which `SummarySlots` keeps its entries.
SIGNED_SUMMARIES: Final = "signed summaries"
# The same for the summaries of the device's own machines.
OWN_SUMMARIES: Final = "own summaries"
# The name of the shared model within the one that answers, see jobs/answering/stored.py.
ANSWERING_BASE: Final = "answering base"
# The names of a local model and of its measurements, see jobs/answering/stored.py.
LOCAL_MODEL: Final = "local model"
LOCAL_STATE: Final = "local state"
# What the quick layer cannot find in the rows after a restart.
QUICK_LAYER: Final = "quick layer"
_KINDS: Final[tuple[type[Record], ...]] = (Offered, Applied, Resynced)
_CHECKSUM_BYTES: Final = 16
# The first bytes, in msgpack, of an array with up to 15 entries, and of bytes with a 32-bit length.
_SHORT_ARRAY: Final = 0x90
_LONG_BYTES: Final = 0xC6
_side_fields: Final = attrgetter("samples", "activity", "payload")
_pack: Final = msgpack.Packer().pack  # faster than packb, which creates a Packer per call


@frozen
class Row:
    """One journal row: a change of the link to `peer` (public key)."""

    position: int
    peer: bytes
    record: Record


@frozen
class ModelCheckpoint:
    """The whole model after journal row `position`.

    vectors: parameters, control variate and average, float32[3, d]. A large model has no
        control variate here, and its two vectors can be a list.
    robust: state of robust mixing; empty if neighbours are trusted.
    best: the averaged model with the lowest loss on validation rows, if there are any.
    trail: the rounds since the start, for `gossipfl audit`. It is not a part of the model.
    """

    position: int
    vectors: NDArray[np.float32] | list[NDArray[np.float32]]
    rounds: int
    phi: float
    gain: float
    robust: bytes
    trainer: bytes
    moments: tuple[bytes, ...]
    best: BestModel | None = None
    trail: Trail | None = None


@frozen
class LinksCheckpoint:
    """All links after journal row `position`. Older rows are no longer needed for links."""

    position: int
    links: dict[bytes, LinkState]


@frozen
class Kept:
    """State that a service gets back after a restart. It replaces the previous value.

    name: name of the service.
    value: any value that msgpack can encode; lists are returned as tuples.
    can_wait: whether a power cut may lose the changes since the last `Save`.
    """

    name: str
    value: Any
    can_wait: bool = False


@frozen
class Save:
    """Saves what is in memory to the disk, so that it survives a power cut."""


Buffer = bytes | memoryview
Parts = list[Buffer]
Item = Row | ModelCheckpoint | LinksCheckpoint | Kept | Save


def has_to_last(item: Item) -> bool:
    """Whether a power cut must not lose the item, nor what was written before it."""
    return isinstance(item, Save) or (isinstance(item, Kept) and not item.can_wait)


@frozen
class Carried:
    """The shared model f32[d] from an earlier definition or cluster, and its input statistics."""

    parameters: NDArray[np.float32]
    rounds: int
    moments: tuple[bytes, ...]

    def encode(self) -> tuple[Any, ...]:
        """The value under `CARRIED`."""
        return pack_floats(self.parameters), self.rounds, self.moments


@frozen
class Saved:
    """Everything that was stored.  kept: values of `Kept`, by name."""

    model: ModelCheckpoint | None
    links: dict[bytes, tuple[int, LinkState]]
    rows: list[Row]
    kept: dict[str, Any] = Factory(dict)

    @property
    def carried(self) -> Carried | None:
        """The model to begin with, if none is stored. See `carried.py`."""
        if self.model is not None or not (found := self.kept.get(CARRIED)):
            return None
        parameters, rounds, moments = found
        return Carried(unpack_floats(parameters), rounds, moments)

    @property
    def position(self) -> int:
        """The newest journal position in the store."""
        known = [position for position, _ in self.links.values()]
        known += [self.model.position] if self.model else []
        known += [self.rows[-1].position] if self.rows else []
        return max(known, default=0)

    def prefixed(self, prefix: str) -> Saved:
        """With only the values that were kept through `Journal.prefixed`."""
        own = (name for name in self.kept if name.startswith(prefix))
        kept = {name.removeprefix(prefix): self.kept[name] for name in own}
        if CARRIED in self.kept:  # all machines share it, like the model
            kept[CARRIED] = self.kept[CARRIED]
        return Saved(self.model, self.links, self.rows, kept)


def with_checksum(body: bytes, *about: object) -> bytes:
    """The body after a checksum, which also covers the values that are stored beside it."""
    return _checksum((body,), about) + body


def _checked(blob: bytes, about: tuple[object, ...]) -> memoryview:
    """The body, without a copy. Raises ValueError if any bit has changed."""
    body = memoryview(blob)[_CHECKSUM_BYTES:]
    if _checksum((body,), about) != blob[:_CHECKSUM_BYTES]:
        raise ValueError("a stored checksum does not match")
    return body


def unpack_checked(blob: bytes, *about: object) -> Any:
    """The value whose packed bytes `with_checksum` got.

    Raises one of UNREADABLE if any bit has changed.
    """
    return msgpack.unpackb(_checked(blob, about), use_list=False)


def move_model(blob: bytes, before: tuple[object, ...], after: tuple[object, ...]) -> Parts:
    """A stored model, to be stored beside other values. Raises ValueError if it is damaged.

    before, after: the present and the new values.
    """
    body = _checked(blob, before)
    return [_checksum((body,), after), body]


def _checksum(parts: Iterable[Buffer], about: tuple[object, ...]) -> bytes:
    hash_ = hashlib.blake2b(_pack(about), digest_size=_CHECKSUM_BYTES)
    for part in parts:
        hash_.update(part)
    return hash_.digest()


def encode_model(item: ModelCheckpoint, *about: object) -> Parts:
    """The encoded model with its checksum, in parts, so that large vectors are not copied."""
    vectors = item.vectors
    rest = (item.rounds, item.phi, item.gain, item.robust, item.trainer, item.moments)
    counted = [] if len(vectors) == 3 else [_pack(len(vectors))]
    head = bytes([_SHORT_ARRAY | 2 + len(rest) + len(counted)])
    body = [head, *_pack_vectors(*vectors), *map(_pack, rest), *_pack_best(item.best), *counted]
    return [_checksum(body, about), *body]


def decode_model(position: int, blob: bytes, *about: object) -> ModelCheckpoint:
    """The reverse of `encode_model`. Raises one of UNREADABLE."""
    fields = unpack_checked(blob, *about)
    vectors, rounds, phi, gain, robust, trainer, moments, best, *counted = fields
    return ModelCheckpoint(
        position=position,
        vectors=unpack_floats(vectors).reshape(counted[0] if counted else 3, -1),
        rounds=rounds,
        phi=phi,
        gain=gain,
        robust=robust,
        trainer=trainer,
        moments=moments,
        best=_decode_best(best),
    )


def _pack_vectors(*vectors: NDArray[np.float32]) -> Parts:
    """All their values as one entry of bytes in msgpack, without a copy."""
    raw = [np.ascontiguousarray(each, "<f4").view(np.uint8).data for each in vectors]
    return [struct.pack(">BI", _LONG_BYTES, sum(map(len, raw))), *raw]


def _pack_best(best: BestModel | None) -> Parts:
    if best is None:
        return [_pack(None)]
    rest = best.loss, best.round, best.inputs
    head = bytes([_SHORT_ARRAY | 1 + len(rest)])
    return [head, *_pack_vectors(best.parameters), *map(_pack, rest)]


def _decode_best(packed: tuple[Any, ...] | None) -> BestModel | None:
    if packed is None:
        return None
    parameters, loss, round_, inputs = packed
    return BestModel(parameters=unpack_floats(parameters), loss=loss, round=round_, inputs=inputs)


def _record_fields(record: Record) -> tuple[Any, ...]:
    if isinstance(record, Resynced):
        return (record.payload,)
    sides: Iterable[Side] = (record.ours,)
    if isinstance(record, Applied):
        sides = (record.ours, record.theirs)
    # Nearly all exchanges are merged, so only the others store that flag.
    rest = () if isinstance(record, Offered) or record.merged else (record.merged,)
    return (record.sequence, *map(_side_fields, sides), *rest)


def encode_row(row: Row) -> bytes:
    """The encoded row, with a checksum over position and peer."""
    fields = (_KINDS.index(type(row.record)), *_record_fields(row.record))
    return with_checksum(_pack(fields), row.position, row.peer)


def decode_row(position: int, peer: bytes, blob: bytes) -> Row:
    """The reverse of `encode_row`. Raises one of UNREADABLE."""
    return Row(position, peer, _build_record(*unpack_checked(blob, position, peer)))


def _build_record(kind: int, first: Any, *sides: Any) -> Record:
    if _KINDS[kind] is Resynced:
        return Resynced(first)
    if _KINDS[kind] is Offered:
        return Offered(first, Side(*sides[0]))
    return Applied(first, Side(*sides[0]), Side(*sides[1]), *sides[2:])


def encode_link(link: LinkState, *about: object) -> bytes:
    pending = _side_fields(link.pending) if link.pending else None
    last = _record_fields(link.last) if link.last else None
    marks = (link.sequence, link.digest, link.before, link.base)
    anchor = pack_floats(link.anchor)
    return with_checksum(msgpack.packb((anchor, *marks, pending, last, link.resync)), *about)


def decode_link(blob: bytes, *about: object) -> LinkState:
    """The reverse of `encode_link`. Raises one of UNREADABLE."""
    anchor, sequence, digest, before, base, pending, last, resync = unpack_checked(blob, *about)
    link = LinkState(unpack_floats(anchor), sequence, digest, before, base, resync=resync)
    link.pending = Side(*pending) if pending else None
    if last:
        link.last = Applied(last[0], Side(*last[1]), Side(*last[2]))
    return link
