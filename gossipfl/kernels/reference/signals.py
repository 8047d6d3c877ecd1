"""The features of windows of fast signals.

A dense layer cannot recognise a wave whose phase changes, so the features do not depend on the
phase. docs/reference/signals.md says what each part is for. The course is the cepstrum on a time
axis that advances with loudness, so that silence around a word hardly counts. The patterns follow
MiniRocket (Dempster et al. 2021, arXiv:2012.08791).

Every feature is a continuous function of the readings, and every logarithm has a floor above the
rounding noise of float32. So other implementations agree closely, also on silence and pure tones.
"""

from typing import Any

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

# Readings in one batch of windows, which bounds the temporary arrays.
BATCH = 32_768
# Readings beyond this multiple of the usual deviation are cut off, so that no square overflows.
REACH = 1e9


def signal_features(plan, windows, out):
    """windows: f32[n, rows, channels], finite.  out: f32[n, features]."""
    step = max(1, BATCH // max(plan.rows * plan.channels, 2048))
    for first in range(0, len(windows), step):
        parts = _parts(plan, windows[first : first + step])
        out[first : first + step] = np.hstack([each.reshape(len(each), -1) for each in parts])


def _parts(plan, windows):
    """Yields the parts of `plan.parts`. Signals are [n, channels, rows]."""
    scaled = np.clip(windows * plan.gains.astype(np.float64), -REACH, REACH).transpose(0, 2, 1)
    mean = scaled.mean(2, keepdims=True)
    centred = np.ascontiguousarray(scaled - mean, np.float32)
    variance = (centred * centred).mean(2, keepdims=True) + 1e-8
    unit = centred / np.sqrt(variance)
    steps, squares = np.diff(unit), unit * unit
    statistics = (
        mean[..., 0],
        np.log(variance[..., 0]) / 2,
        np.arcsinh((squares * unit).mean(2)),
        np.log((squares * squares).mean(2) + 0.1),
        np.log(np.abs(steps).mean(2) + 1e-3),
    )
    yield np.stack(statistics, 2)
    frames = sliding_window_view(unit, plan.spectrum.size, 2)[:, :, :: plan.hop]
    spectrogram = _energies(plan.spectrum, frames)  # [n, channels, frames, bands]
    yield np.log(spectrogram.mean(2) + 1e-6) + np.log(variance)
    yield _correlations(plan.pairs, unit, steps)
    timing = plan.timing
    if timing is not None:
        shares = spectrogram / (spectrogram.mean((2, 3), keepdims=True) + 1e-6)
        levels = np.log(shares + 1e-3)
        cepstra = levels @ timing.cepstrum  # [n, channels, frames, coefficients]
        yield levels.std(2)
        yield _envelope(timing, steps)
        yield _course(timing.courses, shares, cepstra)
    if plan.patterns is not None:
        yield _pooled(plan.patterns, centred)
    if timing is not None and timing.patterns is not None:
        changes = (cepstra - cepstra.mean(2, keepdims=True)).transpose(0, 1, 3, 2)
        yield _pooled(timing.patterns, changes.reshape(len(changes), -1, plan.frames))


def _energies(spectrum, segments):
    found = np.fft.rfft(segments * spectrum.taper, spectrum.size)[..., : len(spectrum.bands)]
    return (found.real**2 + found.imag**2).astype(np.float32) @ spectrum.bands


def _correlations(pairs, unit, steps):
    """[n, pairs, 3]. The last says which channel leads, and so which way something turns."""

    def cosines(first, second):
        products = (first @ second.transpose(0, 2, 1))[:, pairs[:, 0], pairs[:, 1]]
        left, right = (np.sqrt((each * each).sum(2) + 1e-3) for each in (first, second))
        return products / (left[:, pairs[:, 0]] * right[:, pairs[:, 1]])

    leads = cosines(unit[..., 1:-1], unit[..., 2:] - unit[..., :-2])
    return np.stack([cosines(unit, unit), cosines(steps, steps), leads], 2)


def _envelope(timing, steps):
    """The spectrum of the size of the steps, in which repeated knocks show as their rate."""
    length = len(timing.envelope.taper)
    sizes = np.abs(steps[..., : length * timing.block])
    envelope = sizes.reshape(*steps.shape[:2], length, timing.block).mean(3)
    mean = envelope.mean(2, keepdims=True)
    return np.log(_energies(timing.envelope, (envelope - mean) / (mean + 1e-4)) + 1e-3)


def _course(courses, shares, cepstra):
    """Cosines over a time that passes with loudness, so that silence around an event is short."""
    weights = np.sqrt(np.sqrt(shares.mean(3) + 1e-8))
    weights /= weights.sum(2, keepdims=True)
    times = weights.cumsum(2) - weights / 2
    turns = (np.pi * np.arange(courses, dtype=np.float32))[:, None]
    return (np.cos(turns * times[:, :, None]) * weights[:, :, None]) @ cepstra


def _pooled(patterns, signals):
    """[n, d, k, limits + 1]: the share of the outputs above each limit, then the largest output.

    An output counts in part until it is 1 above the limit.
    """
    found = []
    for outputs, limits in zip(convolved(patterns, signals), patterns.limits, strict=True):
        above = [np.clip(outputs - each[:, None], 0, 1).mean(2) for each in limits.T]
        found.append(np.stack([*above, np.arcsinh(outputs.max(2))], 2))
    return np.stack(found, 1)


def convolved(patterns: Any, signals: Any) -> Any:
    """Yields the outputs f32[n, k, positions] for each dilation, from f32[n, channels, rows]."""
    count, width = signals.shape[:2]
    tables = zip(patterns.places, patterns.channels, patterns.weights, strict=True)
    for places, channels, weights in tables:
        dense = np.zeros((len(weights), width, len(places)), np.float32)
        np.add.at(dense, (np.arange(len(weights))[:, None], channels), weights)
        read = signals[:, :, places].reshape(count, -1, places.shape[1])
        yield dense.reshape(len(dense), -1) @ read
