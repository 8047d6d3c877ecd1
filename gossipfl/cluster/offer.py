"""An offer is the outline of a device's rows, as it is sent to the operator."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Final, get_args

import attrs
import msgpack
import numpy as np

from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.data.cells.opaque_texts import is_opaque
from gossipfl.data.cells.units import find_unit
from gossipfl.data.kinds import KINDS
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema_inference.outline import (
    END_MAX,
    WORD_MAX,
    ColumnOutline,
    Form,
    Outline,
    Range,
    is_word,
)
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.signed import open_signed

BYTES_MAX: Final = 48_000
SHARES_MAX: Final = 32_000
COLUMNS_MAX: Final = 256
# More would leave too few bytes for the columns of each.
MACHINES_MAX: Final = 32
NAME_MAX: Final = 200
NUMBER_MAX: Final = 1e12
# Room for the name of a machine, and for the figures of its device.
MACHINE_BYTES: Final = 200
# The first fields of a `ColumnOutline` that an offer has, and that a bare one has.
FIELDS = 10
BARE_FIELDS = 4
TARGETS_KIND: Final = "targets"


def encode_offer(outline: Outline, most: int = BYTES_MAX, shares: bytes = b"") -> bytes:
    """At most `most` bytes. Columns that do not fit are left out, those without readings first.

    shares: at most SHARES_MAX bytes: an encoded `RangeState`, or in a plain offer `pack_scale`.
    """
    offered = _representatives(outline.machines)
    machines = {
        name: encode_offer(own, (most - len(shares)) // len(offered) - MACHINE_BYTES)
        for name, own in offered.items()
    }
    # The receiver refuses a whole offer for one name that is invalid or repeated.
    columns = [*{e.name: e for e in outline.columns if is_word(e.name, NAME_MAX)}.values()]
    columns = sorted(columns, key=lambda each: each.form == "empty")[:COLUMNS_MAX]
    length = BARE_FIELDS if outline.is_bare else FIELDS
    more = (outline.is_bare, shares, True) if outline.hides_keys else (outline.is_bare, shares)
    while True:
        rows = [attrs.astuple(each)[:length] for each in columns]
        fields = outline.rows, outline.step_s, outline.span_s, rows, machines
        packed = bytes(msgpack.packb((*fields, *more) if outline.is_bare or shares else fields))
        if len(packed) <= most:
            return packed
        columns.pop()


def _representatives(machines: Mapping[str, Outline]) -> Mapping[str, Outline]:
    """At most MACHINES_MAX. Machines with other columns or states than all before come first."""
    if len(machines) <= MACHINES_MAX:
        return machines
    alike = Counter[frozenset[object]]()
    ranks = {}
    for name, own in machines.items():
        columns = frozenset((x.name, x.unit, x.form, x.words) for x in own.columns)
        ranks[name] = alike[columns]
        alike[columns] += 1
    chosen = sorted(machines, key=ranks.__getitem__)[:MACHINES_MAX]
    return {name: machines[name] for name in chosen}


def decode_offer(packed: bytes, *, is_machine: bool = False) -> Outline:
    """Later releases can append fields. Raises RemoteProtocolError."""
    try:
        if len(packed) > BYTES_MAX:
            raise ValueError
        rows, step_s, span_s, columns, *more = msgpack.unpackb(packed, use_list=False)
        machines = more[0] if more and isinstance(more[0], dict) and not is_machine else {}
        if len(machines) > MACHINES_MAX or not all(is_word(name, NAME_MAX) for name in machines):
            raise ValueError
        is_bare = more[1:2] == [True]
        found = tuple(map(_bare_column if is_bare else _column, columns))
        if len(found) > COLUMNS_MAX or len({each.name for each in found}) < len(found):
            raise ValueError
        return Outline(
            columns=found,
            rows=int(_number(rows)),
            step_s=_number(step_s),
            span_s=_number(span_s),
            machines={name: decode_offer(own, is_machine=True) for name, own in machines.items()},
            is_bare=is_bare,
            hides_keys=more[3:4] == [True],
        )
    except ValueError, TypeError, msgpack.UnpackException:
        raise RemoteProtocolError("sent a malformed list of columns") from None


def hidden_columns(outline: Outline) -> set[str]:
    """The columns with an opaque name among their texts, on any machine."""
    columns = (column for own in (outline, *outline.machines.values()) for column in own.columns)
    return {column.name for column in columns if any(map(is_opaque, column.words))}


def sign_targets(authority: Authority, names: Iterable[str]) -> bytes:
    """The operator's word that the texts of these columns are to become classes."""
    return authority.sign(TARGETS_KIND, "\n".join(names).encode())


def open_targets(signed: bytes, authority: bytes) -> tuple[str, ...]:
    """The reverse of `sign_targets`. Raises Untrusted."""
    body = open_signed(signed, kind=TARGETS_KIND, authority=authority)
    return tuple(body.decode(errors="replace").split("\n"))


def shares_in(packed: bytes) -> bytes:
    """The `shares` of an offer. They are empty if it is malformed."""
    with suppress(ValueError, TypeError, LookupError, msgpack.UnpackException):
        if isinstance(shares := msgpack.unpackb(packed)[6], bytes):
            return shares
    return b""


def pack_scale(manifest_id: bytes, scale: Scale) -> bytes:
    """The scale of the cluster's inputs, which a release has to fit. Empty if it is too long."""
    packed = manifest_id + pack_floats(scale.mean) + pack_floats(scale.inverse_deviation)
    return packed if len(packed) <= SHARES_MAX else b""


def scale_in(offer: bytes, manifest_id: bytes, groups: int) -> Scale | None:
    """The reverse of `pack_scale`. None unless the offer has a valid one for this manifest."""
    packed = shares_in(offer)
    if not packed.startswith(manifest_id) or len(packed) != len(manifest_id) + 8 * groups:
        return None
    mean, inverse = vectors = unpack_floats(packed.removeprefix(manifest_id)).reshape(2, groups)
    is_valid = np.isfinite(vectors).all() and inverse.min() > 0
    return Scale(mean=mean, inverse_deviation=inverse) if is_valid else None


def by_machine(offers: Mapping[str, Outline]) -> dict[str, Outline]:
    """The outlines of these devices by their machines, as `pi1/room1` if a name is ambiguous."""
    uses = Counter(name for device, each in offers.items() for name in each.machines or [device])
    found: dict[str, Outline] = {}
    for device, offer in offers.items():
        found |= {} if offer.machines else {device: offer}
        for name, own in offer.machines.items():
            key = name if uses[name] == 1 else f"{device}/{name}"
            found[key] = attrs.evolve(own, machine=name, is_behind=2 * own.rows < offer.rows)
    return found


def _bare_column(fields: Any) -> ColumnOutline:
    name, unit, kind, form, *_ = fields
    is_valid = (
        is_word(name, NAME_MAX)
        and isinstance(unit, str)
        and unit == find_unit(unit)
        and (kind in KINDS and form in get_args(Form))
    )
    if not is_valid:
        raise ValueError
    return ColumnOutline(name=name, unit=unit, kind=kind, form=form, has_range=False)


def _column(fields: Any) -> ColumnOutline:
    column = _bare_column(fields)
    words, share, known_s, silent_s, bounds, rises = fields[BARE_FIELDS:FIELDS]
    is_valid = (
        isinstance(words, tuple)
        and all(is_word(each, WORD_MAX) for each in words)
        and len(set(words)) == len(words) <= CATEGORIES_MAX
        and (words or column.form != "words")
    )
    if not is_valid:
        raise ValueError
    return attrs.evolve(
        column,
        has_range=True,
        words=words,
        share=_number(share, 1.0),
        known_s=_number(known_s),
        silent_s=_number(silent_s),
        bounds=_range(bounds),
        rises=_range(rises),
    )


def _range(ends: Any) -> Range:
    low, high = ends
    if not -END_MAX <= low <= high <= END_MAX:
        raise ValueError
    return float(low), float(high)


def _number(value: Any, most: float = NUMBER_MAX) -> float:
    if not (math.isfinite(value) and 0 <= value <= most):
        raise ValueError
    return float(value)
