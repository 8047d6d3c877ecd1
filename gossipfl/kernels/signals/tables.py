"""A `SignalPlan` as two flat arrays, of integers and of floats, which is how the kernel reads it.

The integers begin with a header whose columns are named here. Each spectrum and each set of
patterns has a header of its own. The kernel trusts all indices, so they are checked here, once. The
tables suit all widths of vectors.
"""

import math

import attrs
import numpy as np
from numpy.typing import ArrayLike

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.errors import LocalProtocolError
from gossipfl.kernels.signal_plan import Patterns, SignalPlan, Spectrum

# Lanes of the widest vectors. Lines of tables and of scratch memory have a multiple of this length.
WIDEST = 16
# Vectors of positions that a convolution computes at once, at most.
TILE = 8
# Stands for the first row of WIDEST positions that do not read consecutive rows.
SCATTERED = -2 * WIDEST
# Numbers in NORMS for each channel.
NORM_COUNT = 5

# Sizes. PITCH is the distance between two channels in CENTRED and UNIT.
ROWS, CHANNELS, FEATURES, SCRATCH, PITCH, FRAMES, HOP, PAIR_COUNT = range(8)
BLOCK, COEFFICIENTS, COURSES = range(8, 11)
# Where tables begin. The last four are headers, or 0 for a part that the plan lacks.
GAINS, PAIRS, CEPSTRUM, SPECTRUM, ENVELOPE, PATTERNS, FRAME_PATTERNS = range(11, 18)
# Where arrays begin in the scratch memory. WORK is used by one step at a time.
CENTRED, UNIT, NORMS, ENERGIES, CEPSTRA, CHANGES, WORK = range(18, 25)
# Where the parts begin among the features.
PARTS = (
    *("statistics", "bands", "correlations", "spread", "envelope", "course"),
    *("patterns", "spectrogram patterns"),
)
TO_STATISTICS, TO_BANDS, TO_CORRELATIONS, TO_SPREAD, TO_ENVELOPE, TO_COURSE = range(25, 31)
TO_PATTERNS, TO_FRAME_PATTERNS = range(31, 33)

# The header of a spectrum. RANGES has the first and the end bin of each band.
LENGTH, SIZE, BANDS, TAPER, TWIDDLES, REVERSED, RANGES, SHARES = range(8)
# The header of patterns. SPAN is the length of a line of PLACES.
DILATIONS, KERNELS, READS, TAPS, LIMITS, POSITIONS, SPAN, PLACES, RUNS, LISTS, WEIGHTS = range(11)
# A kernel's line in LISTS: its number, how many channels it reads, and these channels.
NUMBER, USED, READ = range(3)


@attrs.frozen
class Tables:
    """scratch: the number of floats that the kernel needs as scratch memory."""

    integers: IndexArray
    floats: Float32Array
    scratch: int


def padded(count):
    """The next multiple of WIDEST."""
    return (count + WIDEST - 1) // WIDEST * WIDEST


def pitch_of(rows):
    """The length of a line of `rows` values with a margin of WIDEST on each side."""
    return (rows + 3 * WIDEST - 1) // WIDEST * WIDEST


class _Flat:
    """Arrays one after the other."""

    def __init__(self, dtype):
        self.entries = np.zeros(0, dtype)

    def add(self, array: ArrayLike) -> int:
        """Append the array. Returns where it begins."""
        start = len(self.entries)
        self.entries = np.append(self.entries, np.ravel(array).astype(self.entries.dtype))
        return start


def tables_of(plan: SignalPlan) -> Tables:
    """Raises LocalProtocolError if the tables of the plan do not fit each other."""
    integers, floats = _Flat(np.int64), _Flat(np.float32)
    head = np.zeros(TO_FRAME_PATTERNS + 1, np.int64)
    integers.add(head)
    rows, channels, timing = plan.rows, plan.channels, plan.timing
    _require(plan.hop > 0 and rows > 2 and plan.frames > 0 and _within(plan.pairs, channels))
    head[[ROWS, CHANNELS, PITCH]] = rows, channels, pitch_of(rows)
    head[[FRAMES, HOP, PAIR_COUNT]] = plan.frames, plan.hop, len(plan.pairs)
    head[[GAINS, PAIRS]] = floats.add(plan.gains), integers.add(plan.pairs.reshape(-1, 2))
    head[SPECTRUM] = _spectrum(plan.spectrum, integers, floats)
    bands = plan.spectrum.bands.shape[1]
    room = dict.fromkeys((CENTRED, UNIT), channels * pitch_of(rows))
    room |= {NORMS: NORM_COUNT * channels, ENERGIES: padded(channels * plan.frames) * padded(bands)}
    work = [_spectrum_work(plan.spectrum)]
    if plan.patterns is not None:
        head[PATTERNS] = _patterns(plan.patterns, rows, channels, integers, floats)
        work.append(_patterns_work(plan.patterns, channels))
    if timing is not None:
        envelope, coefficients = timing.envelope, timing.cepstrum.shape[1]
        _require(0 < len(envelope.taper) * timing.block < rows and len(timing.cepstrum) == bands)
        head[[BLOCK, COEFFICIENTS, COURSES]] = timing.block, coefficients, timing.courses
        head[CEPSTRUM] = floats.add(_widened(timing.cepstrum))
        head[ENVELOPE] = _spectrum(envelope, integers, floats)
        room[ENERGIES] = max(room[ENERGIES], padded(channels) * padded(envelope.bands.shape[1]))
        room[CEPSTRA] = plan.frames * padded(coefficients)
        signals = channels * coefficients
        # The envelopes are there before the changes of the cepstra.
        room[CHANGES] = max(signals * pitch_of(plan.frames), channels * padded(envelope.size))
        work += _spectrum_work(envelope), plan.frames + timing.courses * padded(coefficients)
        if timing.patterns is not None:
            head[FRAME_PATTERNS] = _patterns(
                timing.patterns, plan.frames, signals, integers, floats
            )
            work.append(_patterns_work(timing.patterns, signals))
    for column, size in (room | {WORK: max(work)}).items():
        head[column] = head[SCRATCH]
        head[SCRATCH] += padded(size)
    head[SCRATCH] += WIDEST  # to begin at a whole cache line
    for name, shape in plan.parts.items():
        head[TO_STATISTICS + PARTS.index(name)] = head[FEATURES]
        head[FEATURES] += math.prod(shape)
    integers.entries[: len(head)] = head
    return Tables(integers.entries, floats.entries, int(head[SCRATCH]))


def _spectrum(spectrum: Spectrum, integers: _Flat, floats: _Flat) -> int:
    size, (bins, bands) = spectrum.size, spectrum.bands.shape
    _require(size.bit_count() == 1 and len(spectrum.taper) <= size and bins <= size)
    angles = -2 * np.pi * np.arange(size // 2) / size
    bits = np.arange(size.bit_length() - 1)
    used = spectrum.bands != 0
    header = (
        *(len(spectrum.taper), size, bands),
        floats.add(np.pad(spectrum.taper, (0, padded(size) - len(spectrum.taper)))),
        floats.add(np.stack([np.cos(angles), np.sin(angles)], 1)),
        integers.add((np.arange(bins)[:, None] >> bits & 1) @ (1 << bits[::-1])),
        integers.add(np.stack([used.argmax(0), bins - used[::-1].argmax(0)], 1)),
        floats.add(spectrum.bands),
    )
    return integers.add(header)


def _spectrum_work(spectrum):
    return WIDEST * (2 * padded(spectrum.size) + padded(spectrum.bands.shape[1]))


def _patterns(patterns: Patterns, rows: int, channels: int, integers: _Flat, floats: _Flat) -> int:
    dilations, kernels, reads, taps = patterns.weights.shape
    positions, limits = patterns.places.shape[2], patterns.limits.shape[2]
    _require(_within(patterns.places, rows) and _within(patterns.channels, channels))
    _require(patterns.places.shape[:2] == (dilations, taps))
    _require(patterns.channels.shape == (dilations, kernels, reads))
    span = padded(positions) + TILE * WIDEST
    places = np.pad(patterns.places, ((0, 0), (0, 0), (0, span - positions)), "edge")
    used = (patterns.weights.any(3) * np.arange(1, reads + 1)).max(2)
    # Kernels that read equally many channels follow each other, so that branches are predictable.
    order = used.argsort(1, kind="stable")
    chosen = np.arange(dilations)[:, None], order
    weights = patterns.weights.reshape(dilations, kernels, -1)
    header = (
        *(dilations, kernels, reads, taps, limits, positions, span),
        integers.add(places),
        integers.add(_runs(places, positions, rows)),
        integers.add(np.dstack([order, used[chosen], patterns.channels[chosen]])),
        floats.add(np.dstack([weights, patterns.limits])[chosen]),
    )
    return integers.add(header)


def _runs(places, positions, rows):
    """For each WIDEST positions, the first of the consecutive rows that they read, or SCATTERED.

    Rows in the margins of a line count, too. They repeat its first and its last value.
    """
    groups, lanes = places.reshape(*places.shape[:2], -1, WIDEST), np.arange(WIDEST)
    exists = (np.arange(places.shape[2]) < positions).reshape(-1, WIDEST)
    inside = np.where(exists & (groups > 0), groups - lanes, -WIDEST)
    starts = inside.max(3)
    fits = (np.clip(starts[..., None] + lanes, 0, rows - 1) == groups) | ~exists
    return np.where(fits.all(3), starts, SCATTERED)


def _patterns_work(patterns, channels):
    _, kernels, limits = patterns.limits.shape
    block = (1 + channels * patterns.places.shape[1]) * TILE
    return WIDEST * (block + (limits + 1) * padded(kernels)) + padded(kernels)


def _widened(matrix):
    return np.pad(matrix, ((0, 0), (0, -matrix.shape[1] % WIDEST)))


def _within(indices, count):
    return bool(((indices >= 0) & (indices < count)).all())


def _require(fits):
    if not fits:
        raise LocalProtocolError("signal_features: the tables of the plan do not fit each other")
