"""The task of a microcontroller, adapted to the limits of each device."""

import struct
import zlib
from itertools import pairwise
from typing import Final

import numpy as np
from attrs import field, frozen

from gossipfl.data.transforms.chip_forecast import ChipForecast
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Dense, ReLU
from gossipfl.learning.models.sequential import VALUE_LOSSES, Sequential
from gossipfl.learning.settings import TrainingSettings
from gossipfl.protocol.compression import DenseCodec, SparseCodec
from gossipfl.protocol.compression.limited import LimitedCodec
from gossipfl.protocol.compression.sparse import ONE_BIT_RATIO_MAX
from gossipfl.protocol.devices.messages import (
    HALF_BYTES,
    INTERVAL_S_MAX,
    MODEL_TOO_LARGE,
    OTHER_CLASSES,
    OTHER_EXTRACTOR,
    OTHER_HEADER,
    OTHER_INPUTS,
    OTHER_SCALING,
    OTHER_VALUES,
    PREDICTS_VALUES,
    RATE_MIN,
    STEPS_MAX,
    Hello,
    Orders,
)
from gossipfl.protocol.devices.scheme import DeviceScheme, Swing, ValueScheme
from gossipfl.protocol.wire.messages import LINK_DIGEST_BYTES

NO_SEED: Final = bytes(LINK_DIGEST_BYTES)


@frozen(kw_only=True)
class DevicePlan:
    """The model and the training of devices. Raises ConfigError for what the firmware does not
    support.

    keep_ratio: share of the entries in a delta, if the device has enough memory.
    interval_s: seconds between the starts of two rounds of a device.
    standardises: whether the model's inputs are standardised, which devices then do themselves.
    has_extractor: whether they are features of windows. Such firmware also knows the weight decay.
    fingerprint: of the header that firmware needs.
    needs_fingerprint: whether to refuse firmware that states none, since it can be for an earlier
        model.
    forecast: what the devices make their samples from, if they forecast their own sensor.
    unit: of the errors that devices report, if it is known.
    """

    spec: Sequential
    settings: TrainingSettings
    keep_ratio: float = 0.02
    interval_s: int = 10
    standardises: bool = False
    has_extractor: bool = False
    fingerprint: int = 0
    needs_fingerprint: bool = False
    forecast: ChipForecast | None = None
    unit: str = ""
    widths: tuple[int, ...] = field(init=False)

    def __attrs_post_init__(self) -> None:
        if not 0 <= self.interval_s <= INTERVAL_S_MAX:
            raise ConfigError(f"interval_s must be 0 to {INTERVAL_S_MAX}, not {self.interval_s}")
        _check_settings(self.settings, decays=self.has_extractor, has_values=self.has_values)
        object.__setattr__(self, "widths", widths_of(self.spec))

    @property
    def has_values(self) -> bool:
        """Whether the model predicts values, and not a class."""
        return self.spec.loss in VALUE_LOSSES

    @property
    def classes(self) -> int:
        """What a suitable device states as its classes.

        For values, it is a checksum of what the firmware has from its header and not from Orders.
        """
        if not self.has_values:
            return self.widths[-1]
        numbers = [self.widths[-1], self.spec.loss == "huber", self.settings.clip_norm]
        numbers += [self.settings.weight_decay, *(x for p in self.spec.target_scale for x in p)]
        if self.forecast:
            numbers += [self.forecast.low, self.forecast.high, self.forecast.ahead_s]
        checksum = zlib.crc32(struct.pack(f"<{len(numbers)}d", *numbers))
        return PREDICTS_VALUES + checksum % PREDICTS_VALUES

    @property
    def step_size(self) -> float:
        """How far the steps of one round go along a constant gradient."""
        settings = self.settings
        return settings.learning_rate / (1 - settings.momentum) * settings.local_steps

    def reason_against(self, hello: Hello) -> int | None:
        """Why the device cannot take part, as the reason of a Refusal; None if it can."""
        reason = self.reason_against_rows(hello)
        if reason is not None:
            return reason
        fits = (
            self.spec.parameters <= hello.parameters
            and len(self.widths) - 1 <= hello.layers
            and sum(self.widths[1:]) <= hello.units_max
        )
        return None if fits else MODEL_TOO_LARGE

    def reason_against_rows(self, hello: Hello) -> int | None:
        """Why the device's samples cannot be used, as the reason of a Refusal; None if they can."""
        if self.has_values and hello.classes != self.classes:
            return OTHER_VALUES
        if not self.has_values and hello.classes >= PREDICTS_VALUES:
            return OTHER_CLASSES
        if hello.has_extractor != self.has_extractor:
            return OTHER_EXTRACTOR
        if hello.inputs != self.widths[0]:
            return OTHER_INPUTS
        if hello.classes != self.classes:
            return OTHER_CLASSES
        if hello.standardises != self.standardises:
            return OTHER_SCALING
        is_compared = self.needs_fingerprint or bool(hello.fingerprint and self.fingerprint)
        return OTHER_HEADER if is_compared and hello.fingerprint != self.fingerprint else None

    def keep(self, hello: Hello) -> int:
        """The number of entries in a delta of this device."""
        if self.has_values:  # training repeats what stays in the residual, and overshoots
            return min(self.spec.parameters, hello.entries_max)
        return min(max(1, round(self.keep_ratio * self.spec.parameters)), hello.entries_max)

    def orders(self, hello: Hello, *, rotate: bool) -> Orders:
        """The orders for a suitable device whose link has an anchor."""
        settings = self.settings
        rate = self.settings.learning_rate
        keep = self.keep(hello)
        if not hello.momentum:
            # Without momentum, a step has to go as far as a gradient moves the model in total with
            # momentum.
            rate = min(10.0, rate / (1 - settings.momentum))
        batch = min(settings.batch_size, hello.batch_max)
        steps = settings.local_steps
        if self.has_values:
            # A smaller batch has more noise, which their error shows at once. So steps are shorter,
            # and more of them let a round see as many rows and go as far as that of a node.
            rate = max(RATE_MIN, rate * batch / settings.batch_size)
            steps = min(STEPS_MAX, round(steps * settings.batch_size / batch))
        return Orders(
            rotate=int(rotate),
            batch=batch,
            steps=steps,
            interval_s=self.interval_s,
            learning_rate=float(np.float32(rate)),
            momentum=settings.momentum if hello.momentum else 0.0,
            keep=keep,
            mark_bits=1 if keep <= ONE_BIT_RATIO_MAX * self.spec.parameters else 2,
            seed=NO_SEED,
            seed_bytes=0,
            widths=self.widths,
        )

    def scheme(self, hello: Hello, swing: Swing | None = None) -> DeviceScheme:
        """The gateway's end of the link.

        Its deltas are as long as the device can read, because the gateway bears their cost.
        swing: that of earlier schemes of this link.
        """
        sparse = self._codec(min(hello.entries_max, self.spec.parameters))
        room = hello.message_max - HALF_BYTES
        limited = LimitedCodec(sparse, sparse.keep_ratio, lambda: room)
        dense = DenseCodec(self.spec.parameters)
        if self.has_values:
            return ValueScheme(limited, dense, self.step_size, swing or Swing(dense.size))
        return DeviceScheme(limited, dense, self.step_size)

    def replayed(self) -> DeviceScheme:
        """The scheme with which journal records are replayed."""
        return DeviceScheme(self._codec(1), DenseCodec(self.spec.parameters), self.step_size)

    def _codec(self, entries: int) -> SparseCodec:
        size = self.spec.parameters
        tensors = tuple((start, stop) for _, start, stop in self.spec.tensors)
        return SparseCodec(size, tensors, entries / size)


def widths_of(spec: Sequential) -> tuple[int, ...]:
    """The number of inputs, and of units per layer. Raises ConfigError unless the model is a
    perceptron.
    """
    shape = (Dense, *(kind for _ in range(len(spec.layers) // 2) for kind in (ReLU, Dense)))
    if tuple(map(type, spec.layers)) != shape or spec.loss == "binary":
        raise ConfigError(
            "microcontrollers learn linear models and perceptrons (Dense, ReLU, Dense, ...) with "
            "the loss cross-entropy, squared-error or huber; choose such a model for their cluster"
        )
    outputs = [bound.shape[-1] for bound in spec.bound[::2]]
    widths = (spec.inputs, *outputs)
    assert sum((a + 1) * b for a, b in pairwise(widths)) == spec.parameters
    return widths


def _check_settings(settings: TrainingSettings, *, decays: bool, has_values: bool) -> None:
    plain = TrainingSettings(
        learning_rate=settings.learning_rate,
        momentum=settings.momentum,
        batch_size=settings.batch_size,
        local_steps=settings.local_steps,
        weight_decay=settings.weight_decay if decays or has_values else 0.0,
        clip_norm=settings.clip_norm if has_values else 0.0,
    )
    if settings != plain:
        raise ConfigError(
            "microcontrollers train by sgd with a constant learning rate and momentum, and nothing "
            "else; remove schedules, decay, clipping, class weights and similar settings"
        )
