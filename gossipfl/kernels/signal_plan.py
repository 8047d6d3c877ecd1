"""The sizes and constant tables from which the features of a window are computed.

`reference/signals.py` defines the arithmetic, and `data/signals/plan.py` makes the tables.
"""

from typing import Final

from attrs import frozen

from gossipfl.common.arrays import Float32Array, IndexArray

STATISTICS: Final = ("mean", "deviation", "skew", "kurtosis", "roughness")
CORRELATIONS: Final = ("correlation", "correlation of steps", "lead")


@frozen(eq=False, kw_only=True)
class Spectrum:
    """Energies in bands: a segment is tapered, padded with zeros to `size`, and transformed.

    taper: f32[length of a segment], divided by the root of that length.
    size: a power of two.
    bands: f32[bins, bands], the weight of each of the lowest frequencies. A column sums to 1, and
        its entries above 0 are contiguous.
    """

    taper: Float32Array
    size: int
    bands: Float32Array


@frozen(eq=False, kw_only=True)
class Patterns:
    """Convolutions with fixed kernels: k for each of d dilations.

    places: i64[d, taps, positions], the row that a tap reads at a position. Beyond the ends of a
        window, it is the first or the last row.
    channels: i64[d, k, reads], the channels that a kernel reads.
    weights: f32[d, k, reads, taps]. Unused reads come last, and have zeros.
    limits: f32[d, k, limits]. There can be none.
    """

    places: IndexArray
    channels: IndexArray
    weights: Float32Array
    limits: Float32Array

    @property
    def features(self) -> int:
        dilations, kernels, limits = self.limits.shape
        return int(dilations * kernels * (limits + 1))


@frozen(eq=False, kw_only=True)
class Timing:
    """What describes how a signal changes within its window.

    block: number of steps from row to row that make one value of the envelope.
    envelope: its segment is the whole envelope.
    cepstrum: f32[bands, coefficients], cosines over the bands of a frame.
    courses: number of cosines over time for each coefficient.
    patterns: over the coefficients of all channels, with frames as rows.
    """

    block: int
    envelope: Spectrum
    cepstrum: Float32Array
    courses: int
    patterns: Patterns | None


@frozen(eq=False, kw_only=True)
class SignalPlan:
    """All constants for windows [rows, channels].

    gains: f32[channels], by which readings are multiplied.
    spectrum: of a frame.  hop: rows from the start of one frame to the next.
    pairs: i64[p, 2], the channels whose correlations are features.
    """

    rows: int
    gains: Float32Array
    spectrum: Spectrum
    hop: int
    pairs: IndexArray
    timing: Timing | None
    patterns: Patterns | None

    @property
    def channels(self) -> int:
        return len(self.gains)

    @property
    def frames(self) -> int:
        return (self.rows - self.spectrum.size) // self.hop + 1

    @property
    def parts(self) -> dict[str, tuple[int, ...]]:
        """The shape of each part of the features, in their order. The small form ends earlier."""
        channels, bands, timing = self.channels, self.spectrum.bands.shape[1], self.timing
        found: dict[str, tuple[int, ...]] = {
            "statistics": (channels, len(STATISTICS)),
            "bands": (channels, bands),
            "correlations": (len(self.pairs), len(CORRELATIONS)),
        }
        if timing is not None:
            found["spread"] = channels, bands
            found["envelope"] = channels, timing.envelope.bands.shape[1]
            found["course"] = channels, timing.courses, timing.cepstrum.shape[1]
        if self.patterns is not None:
            found["patterns"] = (self.patterns.features,)
        if timing is not None and timing.patterns is not None:
            found["spectrogram patterns"] = (timing.patterns.features,)
        return found
