"""What is known of the quality of the model that the devices of a cluster have in common."""

import math
from collections.abc import Sequence
from typing import Final

from attrs import evolve

from gossipfl.fleet.view import DeviceView
from gossipfl.learning.quality import ROWS_MIN
from gossipfl.tasks.live.predictions import reading
from gossipfl.tasks.live.registry import maker_of

# A class of which the model recognises a smaller share is worth a remark.
WEAK_SHARE: Final = 0.5


def with_others_accuracy(devices: Sequence[DeviceView]) -> list[DeviceView]:
    """Adds what the others measure to each device with too few validation rows.

    Together they know the accuracy of the shared model. A device that reports a gain has a model
    of its own, about which theirs says little.
    """
    known = {
        device.serial: (device.accuracy * device.validation_rows, device.validation_rows)
        for device in devices
        if device.is_current and device.accuracy is not None and device.validation_rows is not None
    }
    right = sum(pair[0] for pair in known.values())
    rows = sum(pair[1] for pair in known.values())

    def completed(device: DeviceView) -> DeviceView:
        own_right, own = known.get(device.serial, (0.0, ROWS_MIN))
        if own >= ROWS_MIN or rows - own < ROWS_MIN or device.gain is not None:
            return device
        accuracy = (right - own_right) / (rows - own)
        return evolve(device, others_accuracy=min(1.0, max(0.0, accuracy)))

    return [completed(device) for device in devices]


def describe_score(device: DeviceView) -> tuple[str, str]:
    """The quality of its model, and what that is a measure of. Both can be ""."""
    value, meaning = _score(device)
    if meaning and device.faulty_rows:
        meaning += f"; faulty rows left out or limited: {device.faulty_rows:,}"
    return value, meaning


def _score(device: DeviceView) -> tuple[str, str]:
    for first in device.predictions[:1]:
        if score := maker_of(first).score(first):
            return score
    if device.accuracy is not None:
        return _accuracy(device.accuracy, device.validation_rows, device.others_accuracy)
    if device.error is not None and math.isfinite(device.error):
        naive = device.naive_error
        beside = f"; repeating the last value has ± {reading(naive)}" if naive else ""
        return f"± {reading(device.error)}", f"typical error{beside}"
    if device.loss is not None and math.isfinite(device.loss):
        return reading(device.loss), "loss"
    return "", ""


def _accuracy(own: float, rows: int | None, others: float | None) -> tuple[str, str]:
    """rows: None if the node names no number."""
    if rows is None or rows >= ROWS_MIN:
        return f"{100 * own:.1f} %", f"accuracy on {rows:,} rows" if rows else "accuracy"
    few = f"too few test rows ({rows})"
    if others is None:
        return "", few
    return f"{100 * others:.1f} %", f"accuracy on the other devices; {few}"


def remark_on(device: DeviceView) -> str:
    """A sentence about a class that the model of this device hardly recognises, or ""."""
    if device.weakest_share is None or device.weakest_share >= WEAK_SHARE:
        return ""
    share = f"{100 * device.weakest_share:.0f} %"
    return (
        f"Its model recognises one of the classes in {share} of the rows. `gossipfl status` there "
        "names it."
    )
