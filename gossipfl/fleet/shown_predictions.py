"""The predictions of a node in its vitals, in few bytes.

Viewers know from the manifest what the model predicts, so names and classes are not sent.
"""

import math
import struct
import zlib
from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.fleet.vitals import Vitals
from gossipfl.tasks.live.predictions import DAY_STEPS, Prediction
from gossipfl.tasks.live.targets import Targets

# Predictions of further targets are not sent, so that vitals cost at most 50 bytes a minute.
TARGETS_MAX: Final = 4
# Days that do not fit are not sent either.
DAYS_BYTES_MAX: Final = 128
# Levels of a curve. More are not visible.
LEVELS: Final = 32
# If the cluster shows predictions, but a device that learns sends none.
SOME_UNSHOWN: Final = (
    "Some devices show no predictions: they have none yet, or run with --hide-predictions."
)
NOT_A_VIEWER: Final = (
    "Only viewers get predictions and alarms, and this computer's certificate lacks that role. "
    "To admit it again as a viewer, run `gossipfl cluster invite --role viewer` on the computer "
    "with the signing key. Then run `gossipfl watch --join INVITATION` here."
)
_ONLY_THERE: Final = "only the device itself shows what its model says, with `gossipfl status`"
_RELEASE: Final = "Its owner can release its alarms there: `gossipfl disclose alarms`"
_ALSO_HIDDEN: Final = (
    'Problems with its rows and its progress in training are hidden too, so "learning" can also '
    "mean that it waits for rows. `gossipfl status` on the device shows both"
)
_MINUTE_S: Final = 60
# Compressed data without a header.
RAW: Final = -15
# Number of the class plus 1, and the minute in which its run began, or 0.
_CLASS: Final = struct.Struct("<HI")
# Lowest value, and difference of two levels.
_SCALE: Final = struct.Struct("<ff")
# Bytes of a value: a float32 without its last byte.
_VALUE_BYTES: Final = 3
Steps = NDArray[np.int64]


def explain_unshown(agreement: Agreement, *, is_viewer: bool) -> str:
    """Why `gossipfl watch` gets no predictions, and how to get them. Empty if it gets them.

    is_viewer: whether its certificate has that role.
    """
    if not is_viewer:
        return NOT_A_VIEWER
    if not agreement.protection.is_plain("predictions"):
        reason = "is private" if agreement.promises_privacy else "uses secure aggregation"
        return f"This cluster {reason}, so {_ONLY_THERE}. {_RELEASE}. {_ALSO_HIDDEN}."
    if isinstance(agreement, Draft):
        return "The cluster has no model yet, so there are no predictions."
    if not isinstance(agreement, Manifest):
        return "The outputs of apps of other frameworks have no known meaning, so none are shown."
    if agreement.show_predictions:
        return ""
    remedy = "`gossipfl cluster define --show-predictions` shows it here"
    return f"In this cluster, {_ONLY_THERE}. {remedy}."


def with_predictions(vitals: Vitals, targets: Targets, predictions: Sequence[Prediction]) -> Vitals:
    """The vitals of a node with what its model says."""
    numbers = {label: number for number, label in enumerate(targets.classes, 1)}
    classes = bytearray()
    shares = bytearray()
    days = bytearray()
    for each in predictions[:TARGETS_MAX]:
        if targets.classes:
            since = int((each.since_s or 0) // _MINUTE_S)
            classes += _CLASS.pack(numbers.get(each.label or "", 0), since)
            shares.append(round(100 * (each.share or each.learnt or 0)))
            scale = b""
            steps = [numbers.get(step, 0) if isinstance(step, str) else 0 for step in each.day]
        else:
            value = math.nan if each.value is None else each.value
            shares += np.array(value, ">f4").tobytes()[:_VALUE_BYTES]
            scale, steps = _pack_curve(each.day)
        # The newest step changes all the time. The viewer adds it.
        day = scale + _pack_steps(np.array(steps[:-1], np.int64))
        if steps and len(days) + 1 + len(day) <= DAYS_BYTES_MAX:
            days += bytes([len(day)]) + day
        else:
            days.append(0)
    details = targets.pack_details(predictions[0]) if predictions else b""
    return evolve(
        vitals, classes=bytes(classes), shares=bytes(shares), days=bytes(days), unusual=details
    )


def _pack_curve(day: Sequence[str | float | None]) -> tuple[bytes, list[int]]:
    """The scale, and the level of each step from 1, or 0 without a value."""
    values = np.array([math.nan if each is None else each for each in day], np.float64)
    if np.isnan(values).all():
        return b"", []
    low = float(np.nanmin(values))
    high = float(np.nanmax(values))
    scale = _SCALE.pack(low, (high - low) / (LEVELS - 1))
    levels = np.round((values - low) / ((high - low) or 1) * (LEVELS - 1)) + 1
    return scale, np.nan_to_num(levels).astype(int).tolist()


def predictions_in(vitals: Vitals, targets: Targets) -> tuple[Prediction, ...]:
    """What the model of another node says. Malformed parts count as unknown."""
    size = 1 if targets.classes else _VALUE_BYTES
    count = min(len(vitals.shares) // size, len(targets.names), TARGETS_MAX)
    days = _split(vitals.days, count)
    if not targets.classes:
        return tuple(
            _unpack_value(targets, place, vitals.shares[size * place :][:size], days[place])
            for place in range(count)
        )
    if len(vitals.classes) < count * _CLASS.size:
        return ()
    found = tuple(
        _unpack_class(
            targets,
            place,
            _CLASS.unpack_from(vitals.classes, place * _CLASS.size),
            vitals.shares[place],
            days[place],
        )
        for place in range(count)
    )
    return tuple(targets.with_details(each, vitals.unusual) for each in found)


def _unpack_value(targets: Targets, place: int, sent: bytes, day: bytes) -> Prediction:
    value = _rounded(float(np.frombuffer(sent + b"\0", ">f4")[0]))
    levels = _steps(day[_SCALE.size :])
    scale = (math.nan, math.nan)
    if len(day) > _SCALE.size:
        scale = _SCALE.unpack_from(day)
    curve = np.where(levels > 0, scale[0] + (levels - 1.0) * scale[1], math.nan)
    codes = [*map(_rounded, curve.tolist()), value] if levels.size else []
    return targets.describe(place, value, 0.0, None, codes)


def _rounded(value: float) -> float:
    """A value without the digits that were not sent."""
    return float(f"{value:.4g}")


def _unpack_class(
    targets: Targets, place: int, sent: tuple[int, int], share: int, day: bytes
) -> Prediction:
    number, minute = sent
    steps = _steps(day)
    code = number - 1.0
    codes = [*(steps - 1.0).tolist(), code] if steps.size else []
    since_s = float(minute * _MINUTE_S) if minute else None
    return targets.describe(place, code, min(1.0, share / 100), since_s, codes)


def _split(days: bytes, count: int) -> list[bytes]:
    """The day of each target, or b"" without one."""
    found = []
    for _ in range(count):
        length = days[0] if days else 0
        found.append(days[1 : 1 + length])
        days = days[1 + length :]
    return found


def _pack_steps(steps: Steps) -> bytes:
    """Differences are more alike than numbers. The second half is for classes above 255."""
    changes = np.diff(steps % 256, prepend=0) % 256
    packer = zlib.compressobj(9, wbits=RAW)
    return packer.compress(bytes([*changes, *steps // 256])) + packer.flush()


def _steps(day: bytes) -> Steps:
    """The steps of a day except for the newest, or none if they are damaged."""
    size = 2 * (DAY_STEPS - 1)
    try:
        found = zlib.decompressobj(RAW).decompress(day, size + 1)
    except zlib.error:
        found = b""
    halves = np.frombuffer(found if len(found) == size else b"", np.uint8).astype(np.int64)
    changes, high = np.split(halves, 2)
    steps: Steps = np.cumsum(changes) % 256 + 256 * high
    return steps
