"""Encodes the state of a trainer between two fits."""

import math
from contextlib import suppress

import msgpack
import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.errors import StateError
from gossipfl.learning.trainer.sampling import SEED_MAX

VERSION = 1
HEAD_MAX = 256  # largest number of bytes in addition to the vectors
COUNT_MAX = 2**53  # larger counts are not exact as floats


@frozen(kw_only=True, eq=False)
class TrainerState:
    """What the next fit of a trainer depends on, except for parameters and rows.

    optimizer: its name.  step: number of steps so far.  moments: f32[k, d].
    seed, epoch, position: position in the sequence of rows.  rows: number of rows per epoch.
    rate_limit: largest learning rate of this node.
    """

    optimizer: str
    step: int
    moments: NDArray[np.float32]
    seed: int
    epoch: int
    position: int
    rows: int
    rate_limit: float = math.inf


def encode_state(state: TrainerState) -> bytes:
    """A msgpack list with vectors in little-endian float32."""
    numbers = [state.step, state.seed, state.epoch, state.position, state.rows, state.rate_limit]
    return bytes(msgpack.packb([VERSION, state.optimizer, numbers, pack_floats(state.moments)]))


def decode_state(snapshot: bytes, optimizer: str, shape: tuple[int, int]) -> TrainerState:
    """The state, for an optimizer with moments f32`shape`. Raises StateError for other content."""
    if len(snapshot) > 4 * shape[0] * shape[1] + HEAD_MAX:
        raise StateError("trainer snapshot: too long for this model; remove it to start afresh")
    try:
        version, name, numbers, raw = msgpack.unpackb(snapshot, raw=False)
        step, seed, epoch, position, rows, *limits = numbers
        (limit,) = limits or (math.inf,)  # snapshots up to release 0.11 omit an infinite one
    except (ValueError, TypeError, msgpack.UnpackException) as error:
        raise StateError(f"trainer snapshot: damaged ({error}); remove it") from None
    if version != VERSION or name != optimizer or not isinstance(raw, bytes):
        raise StateError(
            f"trainer snapshot: not one of {optimizer!r}, version {VERSION}; remove it or go back "
            "to the old settings"
        )
    _check_numbers(step, seed, epoch, position, rows)
    if type(limit) is not float or not limit > 0:
        raise StateError("trainer snapshot: damaged (impossible learning rate); remove it")
    return TrainerState(
        optimizer=optimizer,
        step=step,
        moments=_vectors(raw, shape),
        seed=seed,
        epoch=epoch,
        position=position,
        rows=rows,
        rate_limit=limit,
    )


def has_steps(snapshot: bytes) -> bool:
    """Whether this is the state of a trainer that has trained."""
    with suppress(ValueError, msgpack.UnpackException):
        match msgpack.unpackb(snapshot):
            case [_, _, [int(step), *_], _]:
                return step > 0
    return False


def _check_numbers(step: int, seed: int, epoch: int, position: int, rows: int) -> None:
    limits = ((step, COUNT_MAX), (seed, SEED_MAX), (epoch, COUNT_MAX), (rows, COUNT_MAX))
    are_counts = all(type(value) is int and 0 <= value <= limit for value, limit in limits)
    is_in_epoch = are_counts and type(position) is int and 0 <= position < max(rows, 1)
    if not is_in_epoch:
        raise StateError("trainer snapshot: damaged (impossible counts); remove it")


def _vectors(raw: bytes, shape: tuple[int, int]) -> NDArray[np.float32]:
    if len(raw) != 4 * shape[0] * shape[1]:
        raise StateError("trainer snapshot: made for another model or momentum; remove it")
    moments = unpack_floats(raw).reshape(shape)
    if not np.isfinite(moments).all():
        raise StateError("trainer snapshot: damaged (not finite); remove it")
    return moments
