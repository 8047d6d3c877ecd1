"""The chain of entries: each one contains the hash of the entry before it.

An entry covers up to an hour of rounds with the same terms. The last entry grows with each
checkpoint of the model, and a new one begins after an hour, after a restart, and when the terms
change. Entry and model are written in one transaction, so a crash cannot separate them.

When there are too many entries, the oldest ones are folded into a `History`. The next entry
contains its hash, so later changes of the history are found as well.
"""

from collections.abc import Sequence
from typing import Annotated, Any, Final

import attrs
import msgpack

from gossipfl.fleet.audit.trail import HASH_BYTES, NO_HASH, Terms, Trail, hash_of

ENTRY_S: Final = 3600
# About half a year, if the node runs without interruption.
ENTRIES_MAX: Final = 4096
FOLDED: Final = 1024
SPANS_MAX: Final = 256
_FORMAT: Final = 1
Hash = Annotated[bytes, HASH_BYTES]


@attrs.frozen(kw_only=True)
class Span:
    """Rounds under the same terms."""

    first_s: int
    last_s: int
    first_round: int
    last_round: int
    terms: Terms


@attrs.frozen(kw_only=True)
class ChainEntry:
    """One entry.

    number: from 1 on.  before: hash of the entry before it.
    run, trace: see `Trail`.
    found: hash of the stored model before this entry.  model: the same at its end.
    history: hash of the `History`, if entries were folded when this one began.
    """

    number: int
    before: Hash
    run: bytes
    trace: Hash
    found: Hash
    model: Hash
    history: Hash
    span: Span

    @property
    def hash(self) -> bytes:
        """Of everything in the entry."""
        return hash_of(encode(self))


@attrs.frozen(kw_only=True)
class History:
    """What is left of the oldest entries.

    number, hash, model: of the last one of them.
    spans: their rounds, joined where the terms are equal. Only the newest are kept.
    """

    number: int
    hash: Hash
    model: Hash
    spans: tuple[Span, ...]

    @property
    def digest(self) -> bytes:
        """The hash that the next entry contains."""
        return hash_of(encode(self))


def extend(
    last: ChainEntry | None, history: History | None, trail: Trail, found: bytes
) -> ChainEntry:
    """The last entry with the new rounds, or a new entry. Its `model` is still that of `found`.

    found: hash of the stored model, or NO_HASH.
    """
    if last is not None and _continues(last, trail, found):
        span = attrs.evolve(last.span, last_s=trail.time_s, last_round=trail.rounds)
        return attrs.evolve(last, trace=trail.trace, span=span)
    before = last or history
    return ChainEntry(
        number=1 if before is None else before.number + 1,
        before=NO_HASH if before is None else before.hash,
        run=trail.run,
        trace=trail.trace,
        found=found,
        model=found,
        history=NO_HASH,
        span=Span(
            first_s=trail.time_s,
            last_s=trail.time_s,
            first_round=_first_round(before, trail, found),
            last_round=trail.rounds,
            terms=trail.terms,
        ),
    )


def _first_round(before: ChainEntry | History | None, trail: Trail, found: bytes) -> int:
    """The first of the rounds that a new entry covers, as far as this is known."""
    if before is None:
        last = 0 if found == NO_HASH else trail.rounds
    else:
        last = (before.span if isinstance(before, ChainEntry) else before.spans[-1]).last_round
    return min(last + 1, trail.rounds)


def _continues(last: ChainEntry, trail: Trail, found: bytes) -> bool:
    is_same = last.run == trail.run and last.span.terms == trail.terms and last.model == found
    return is_same and 0 <= trail.time_s - last.span.first_s < ENTRY_S


def fold(history: History | None, oldest: Sequence[ChainEntry]) -> History:
    """The history with these entries, which follow it."""
    spans = list(history.spans) if history is not None else []
    for entry in oldest:
        if spans and spans[-1].terms == entry.span.terms:
            last = entry.span
            spans[-1] = attrs.evolve(spans[-1], last_s=last.last_s, last_round=last.last_round)
        else:
            spans.append(entry.span)
    end = oldest[-1]
    return History(
        number=end.number, hash=end.hash, model=end.model, spans=tuple(spans[-SPANS_MAX:])
    )


def encode(record: ChainEntry | History) -> bytes:
    """The bytes that are stored and hashed: all fields, in their order."""
    return bytes(msgpack.packb((_FORMAT, *attrs.astuple(record))))


def decode[Record: (ChainEntry, History)](kind: type[Record], data: bytes) -> Record:
    """The reverse of `encode`. Raises ValueError."""
    try:
        fields = msgpack.unpackb(data, use_list=False)
    except (ValueError, msgpack.UnpackException) as error:
        raise ValueError(f"it is damaged: {error}") from None
    if not isinstance(fields, tuple) or fields[:1] != (_FORMAT,):
        raise ValueError("it has another format")
    found: Record = _read(kind, fields[1:])
    return found


def _read(kind: Any, plain: Any) -> Any:
    """A value of the type with which its field is declared. Raises ValueError."""
    if attrs.has(kind) and isinstance(plain, tuple) and len(plain) == len(attrs.fields(kind)):
        pairs = zip(attrs.fields(kind), plain, strict=True)
        return kind(**{field.name: _read(field.type, value) for field, value in pairs})
    if kind == tuple[Span, ...] and isinstance(plain, tuple) and len(plain) <= SPANS_MAX:
        return tuple(_read(Span, each) for each in plain)
    is_hash = kind == Hash and isinstance(plain, bytes) and len(plain) == HASH_BYTES
    if is_hash or (type(plain) is kind and not (kind is int and plain < 0)):
        return plain
    raise ValueError("it has a damaged field")
