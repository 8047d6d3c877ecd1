"""A fixed map from a window of readings to features, and the constants that a cluster signs for it.

A dense layer cannot recognise a wave whose phase changes. These features do not depend on the
phase, so a linear model behind them is enough. Nothing in the feature extractor learns or travels.

One kernel computes all features, one window at a time, so a window has the same features alone and
in a batch. It subtracts means in float64, so a large offset costs no precision. If a signal is flat
and a billion times its usual size, rounding decides some shares above limits.
"""

import math
from collections.abc import Iterable
from functools import cached_property
from typing import TYPE_CHECKING, Final, Literal, cast

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.errors import ConfigError

if TYPE_CHECKING:
    from gossipfl.kernels.signal_plan import SignalPlan

Form = Literal["full", "small"]
ROWS_MIN: Final = 16
# From this number of rows in a window on, new models get a feature extractor by default.
ROWS_USUAL: Final = 64
CHANNELS_MAX: Final = 128
# Windows of the example file from which the limits are taken.
SAMPLED: Final = 32
# An output passes a limit gradually, within this share of the kernel's usual limit.
SOFTNESS: Final = 0.1


def as_pairs(scale: Iterable[Iterable[float]]) -> tuple[tuple[float, float], ...]:
    return tuple((float(mean), float(deviation)) for mean, deviation in scale)


@attrs.frozen(kw_only=True, slots=False, getstate_setstate=True)
class FeatureExtractor:
    """Computes the features of windows [rows, channels].

    form: "small" has statistics, spectra and correlations. "full" adds convolutions.
    scale: (mean, deviation) of each channel in the example file.
    limits: of the convolutions of the full form, as little-endian float16.
    Raises ConfigError.
    """

    form: Form
    rows: int
    scale: tuple[tuple[float, float], ...] = attrs.field(converter=as_pairs)
    limits: bytes = attrs.field(default=b"", repr=False)

    def __attrs_post_init__(self) -> None:
        _check_size(self.rows, self.channels)
        if not all(math.isfinite(mean) and 1e-30 < each < 1e30 for mean, each in self.scale):
            raise ConfigError("a scale is a finite mean and a deviation above 0")
        if self.form not in ("full", "small") or (self.form == "small" and self.limits):
            raise ConfigError(
                "a feature extractor is full or small, and only the full one has limits"
            )
        _ = self.plan

    @classmethod
    def measure(cls, form: Form, windows: Float32Array) -> FeatureExtractor:
        """The feature extractor for signals like f32[n, rows, channels]. Raises ConfigError."""
        from gossipfl.data.signals.plan import LIMITS, plan_for, uniform
        from gossipfl.kernels.reference.signals import convolved

        _check_size(*windows.shape[1:])
        sample = windows[np.linspace(0, len(windows) - 1, min(len(windows), SAMPLED)).astype(int)]
        means = sample.mean(1, dtype=np.float64, keepdims=True)
        centred = sample - means
        # The median ignores windows with a faulty reading. Most windows can be silent, too.
        spreads = centred.std(1)
        deviations = np.array([np.median(x[x > 0]) if x.any() else 1.0 for x in spreads.T])
        scale = np.stack([np.median(means[:, 0], 0), np.clip(deviations, 1e-20, 1e20)], 1)
        small = cls(form="small", rows=windows.shape[1], scale=scale.astype(np.float32).tolist())
        patterns = plan_for(small.rows, small.plan.gains, is_full=form == "full").patterns
        if patterns is None:
            return small
        signals = np.clip(centred * small.plan.gains, -1e3, 1e3).astype(np.float32)
        signals = signals[spreads.any(1) if spreads.any() else [0]].transpose(0, 2, 1)
        limits = []
        for number, outputs in enumerate(convolved(patterns, signals)):
            # As in MiniRocket, each limit is a quantile of the outputs in one window.
            count, kernels, positions = outputs.shape
            chosen, within = uniform((2, kernels, LIMITS), 3, number)
            ranks = ((np.arange(LIMITS) + within) / LIMITS * positions).astype(int)
            each = (chosen * count).astype(int), np.arange(kernels)[:, None], ranks
            limits.append(np.sort(outputs)[each])
        return attrs.evolve(small, form=form, limits=np.array(limits, "<f2").tobytes())

    @property
    def channels(self) -> int:
        return len(self.scale)

    @cached_property
    def plan(self) -> "SignalPlan":
        from gossipfl.data.signals.plan import LIMITS, plan_for

        gains = (1 / np.array(self.scale)[:, 1]).astype(np.float32)
        plan = plan_for(self.rows, gains, is_full=self.form == "full")
        if plan.patterns is None:
            return plan
        shape = (*plan.patterns.limits.shape[:2], LIMITS)
        is_whole = len(self.limits) == 2 * math.prod(shape)
        if not is_whole or not np.isfinite(np.frombuffer(self.limits, "<f2")).all():
            raise ConfigError(f"the feature extractor needs {math.prod(shape)} finite limits")
        limits = np.frombuffer(self.limits, "<f2").astype(np.float32).reshape(shape)
        sizes = np.abs(limits).mean(2, keepdims=True) + np.float32(1e-3)
        # NumPy's stubs take a Python float for float64.
        units = cast(Float32Array, SOFTNESS * sizes)
        weights = plan.patterns.weights / units[..., None]
        patterns = attrs.evolve(plan.patterns, weights=weights, limits=limits / units)
        return attrs.evolve(plan, patterns=patterns)

    @cached_property
    def places(self) -> dict[str, slice]:
        """Where each part is among the features."""
        found = {}
        end = 0
        for name, shape in self.plan.parts.items():
            found[name] = slice(end, end := end + math.prod(shape))
        return found

    @cached_property
    def inputs(self) -> int:
        """Number of features."""
        return sum(map(math.prod, self.plan.parts.values()))

    def names(self, channels: tuple[str, ...]) -> tuple[str, ...]:
        """A name for each feature, from those of the channels."""
        from gossipfl.kernels.signal_plan import CORRELATIONS, STATISTICS

        found = list[str]()
        for part, (first, *others) in self.plan.parts.items():
            if part == "statistics":
                found += (f"{name} {each}" for name in channels for each in STATISTICS)
            elif part == "correlations":
                pairs = [f"{channels[i]}, {channels[j]}" for i, j in self.plan.pairs]
                found += (f"{pair} {each}" for pair in pairs for each in CORRELATIONS)
            elif others:
                numbers = range(math.prod(others))
                found += (f"{name} {part} {i}" for name in channels for i in numbers)
            else:
                found += (f"{part} {i}" for i in range(first))
        return tuple(found)

    def features(self, windows: Float32Array) -> Float32Array:
        """f32[n, inputs] from finite readings f32[n, rows * channels]."""
        from gossipfl.kernels import engine

        shaped = np.ascontiguousarray(windows, np.float32).reshape(-1, self.rows, self.channels)
        found = np.empty((len(shaped), self.inputs), np.float32)
        engine.signals().signal_features(self.plan, shaped, found)
        return found


def _check_size(rows: int, channels: int) -> None:
    if not (ROWS_MIN <= rows <= 65_536 and 1 <= channels <= CHANNELS_MAX):
        raise ConfigError(
            f"a feature extractor takes windows of {ROWS_MIN} rows or more, with up to "
            f"{CHANNELS_MAX} columns, not {rows} of {channels}: change --window, or say "
            "--front-end none"
        )
