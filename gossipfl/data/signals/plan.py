"""Makes the constant tables of the feature extractor from the size of a window.

Stored models depend on every number here. Another definition needs another name of a form.
"""

import math
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.kernels.reference.philox import words
from gossipfl.kernels.signal_plan import Patterns, SignalPlan, Spectrum, Timing

# Longer windows get the features of `Timing` however many channels they have.
LONG: Final = 512
# Random kernels of one set of `Patterns`, the limits of each, and the most channels that one reads.
KERNELS = 256
LIMITS = 4
READS = 3
# A kernel is applied at most this often, so that longer windows cost no more.
POSITIONS: Final = 512
# A channel is compared with this many following ones, so that wide signals have few pairs.
NEIGHBOURS: Final = 8


def plan_for(rows: int, gains: Float32Array, *, is_full: bool) -> SignalPlan:
    """The plan for windows [rows, len(gains)]. Its patterns have no limits yet."""
    channels = len(gains)
    # A second of sound has frames of about 32 ms at all usual rates.
    sound_frame = _power_below(max(1, rows // 31))
    frame = min(_power_below(rows // 2), max(256, sound_frame))
    hop = frame // (2 if rows > LONG else 4)
    band_count = 32 if channels == 1 else 16
    spectrum = _spectrum(length=frame, size=frame, bins=frame // 2 + 1, count=band_count)
    first, second = np.triu_indices(channels, 1)
    all_pairs = np.stack([first, second], axis=1).astype(np.int64)
    timing = None
    if rows > LONG or channels <= 2:
        frames = (rows - frame) // hop + 1
        timing = _timing(rows, channels, frames, spectrum.bands.shape[1], is_full=is_full)
    return SignalPlan(
        rows=rows,
        gains=gains,
        spectrum=spectrum,
        hop=hop,
        pairs=all_pairs[second - first <= NEIGHBOURS],
        timing=timing,
        patterns=_patterns(rows, channels, taps=9, key=1) if is_full else None,
    )


def band_centres(spectrum: Spectrum) -> Float64Array:
    """The middle of each band, f64[bands], in cycles per value of the segment."""
    bins = np.arange(len(spectrum.bands))
    return bins @ spectrum.bands.astype(np.float64) / spectrum.size


def band_range(spectrum: Spectrum, band: int) -> tuple[float, float]:
    """The lowest and highest tone that a band can stand for, in cycles per value of the segment."""
    bins = np.flatnonzero(spectrum.bands[:, band])
    # The taper spreads a tone over the bins around it.
    lowest = (float(bins[0]) - 1.5) / spectrum.size
    highest = (float(bins[-1]) + 1.5) / spectrum.size
    return max(0.0, lowest), min(0.5, highest)


def uniform(shape: tuple[int, ...], key: int, stream: int) -> Float64Array:
    """Numbers in [0, 1) that are the same on all devices and with all versions of NumPy."""
    counters = np.zeros((int(np.prod(shape)), 4), np.uint64)
    counters[:, 0] = np.arange(len(counters))
    first_words = words(counters, (key, stream))[:, 0]
    numbers: Float64Array = first_words.reshape(shape) / 2.0**32
    return numbers


def _timing(rows: int, channels: int, frames: int, bands: int, *, is_full: bool) -> Timing:
    """The tables for the features that show how a window changes over time."""
    # The envelope has a value for each block of rows, and at most 1,024 values.
    block_min = math.ceil((rows - 1) / 1024)
    block = max(1, min(8, rows // 64), block_min)
    length = (rows - 1) // block
    size = _power_below(2 * length - 1)  # the smallest power of two that holds the envelope
    bins = min(size // 2, max(8, size * block // 16)) + 1
    # The cepstrum is a cosine transform of the bands.
    coefficients = min(bands, 12 if channels == 1 else 3)
    band_middles = (np.arange(bands) + 0.5) / bands
    cosines = np.cos(np.pi * np.outer(band_middles, np.arange(coefficients)))
    return Timing(
        block=block,
        envelope=_spectrum(length, size, bins, 32 if channels == 1 else 8),
        cepstrum=(cosines / np.sqrt(bands)).astype(np.float32),
        courses=min(6, frames),
        patterns=_patterns(frames, channels * coefficients, taps=5, key=2) if is_full else None,
    )


def _spectrum(length: int, size: int, bins: int, count: int) -> Spectrum:
    """The tables for a spectrum of `length` values, padded to `size`.

    Its first `bins` bins form `count` triangular bands. Like mels, they are evenly spaced at low
    frequencies and logarithmic above. With few bins, each one except the constant is a band.
    """
    if count < bins - 1:
        edges = bins / 6 * np.expm1(np.linspace(0, np.log(7), count + 2))
        peaks = edges[1:-1]
        offsets = np.arange(bins)[:, None] - peaks
        widths = np.maximum(np.diff(edges), 1)
        distances = np.where(offsets < 0, -offsets / widths[:-1], offsets / widths[1:])
        weights = np.maximum(0, 1 - distances)
    else:
        weights = np.eye(bins)[:, 1:]
    taper = np.hanning(length + 2)[1:-1] / np.sqrt(length)  # without its zeros at both ends
    bands = np.ascontiguousarray(weights / weights.sum(axis=0), np.float32)
    return Spectrum(taper=taper.astype(np.float32), size=size, bands=bands)


def _patterns(rows: int, channels: int, *, taps: int, key: int) -> Patterns:
    """Draw kernels that read one to three channels. Their weights have the sum 0 and length 1."""
    dilation_max = (rows - 1) // (taps - 1)
    dilations = 2 ** np.arange(max(1, dilation_max.bit_length()), dtype=np.int64)
    shape = (len(dilations), KERNELS // len(dilations))
    reads = min(channels, READS)

    # A sum of uniform numbers is nearly normal, and needs no function that libraries round.
    weights = uniform((*shape, reads, taps, 4), key, stream=0).sum(axis=4)
    weights -= weights.mean(axis=3, keepdims=True)
    is_read = np.arange(reads) <= reads * uniform((*shape, 1), key, stream=1)
    weights *= is_read[..., None]
    weights /= np.sqrt((weights * weights).sum(axis=(2, 3), keepdims=True))
    shuffled_channels = uniform((*shape, channels), key, stream=2).argsort(axis=2, kind="stable")

    count = min(rows, POSITIONS)
    positions = np.arange(count, dtype=np.int64) * (rows - 1) // (count - 1)
    tap_offsets = np.outer(dilations, np.arange(taps) - taps // 2)
    return Patterns(
        places=np.clip(positions + tap_offsets[..., None], 0, rows - 1),
        channels=np.ascontiguousarray(shuffled_channels[..., :reads], np.int64),
        weights=weights.astype(np.float32),
        limits=np.empty((*shape, 0), np.float32),
    )


def _power_below(number: int) -> int:
    """The largest power of two that is at most this number."""
    return 1 << (number.bit_length() - 1)
