"""Rounds means and variances for the network, and packs rounded ones into few bytes.

Training needs no exact scale. So similar inputs, such as the same reading at successive times of a
window, get common numbers. Then a variance keeps one bit after its leading one, and a mean becomes
a multiple of a power of two between an eighth and a quarter of the deviation. The mean of a
constant input keeps its bits, so `constants.py` has to round it before it leaves a device.

Rounded numbers are ordinary float32. So nodes that know nothing of the packed form get the same
numbers, and all nodes compute the same scale.
"""

import zlib
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask
from gossipfl.errors import RemoteProtocolError

Integers = IndexArray
# Means and variances.
Pair = tuple[Float32Array, Float32Array]

# Spread below this share of the mean is rounding noise, and the feature counts as constant.
RELATIVE_FLOOR: Final = 1e-6
ABSOLUTE_FLOOR: Final = 1e-12
FLOAT32_MAX: Final = float(np.finfo(np.float32).max)
# Inputs are similar if their means differ by less than this share of the deviation, and their
# deviations by less than that one.
SHIFT_MAX = 0.25
SPREAD_MAX = 0.2
# Number of times that similar inputs are looked for. It bounds the time for many inputs.
GROUPS_MAX: Final = 64
# A float32 has 23 bits after its leading one.
MANTISSA_BITS = 23
EXPONENT_BIAS = 127
KEPT_BITS = 1
DROPPED_BITS: Final = MANTISSA_BITS - KEPT_BITS
# The code of the largest finite variance.
CODE_MAX: Final = (2 * EXPONENT_BIAS + 1 << KEPT_BITS) - 1
STEPS_MAX: Final = 2.0**30
# Bytes of a mean and of a variance before compression.
MEAN_BYTES = 4
CODE_BYTES = 2


def noise_floor(mean: Float64Array) -> Float64Array:
    """The deviation that rounding can cause in constant readings."""
    return np.maximum(np.abs(mean) * RELATIVE_FLOOR, ABSOLUTE_FLOOR)


def round_moments(mean: Float32Array, variance: Float32Array) -> Pair:
    """The numbers to publish instead of these."""
    centre = mean.astype(np.float64)
    deviation = np.sqrt(variance, dtype=np.float64)
    varies = deviation > noise_floor(centre)
    _join_similar(centre, deviation, varies.copy())
    rounded = np.where(varies, np.minimum(deviation**2, FLOAT32_MAX), 0).astype(np.float32)
    return _numbers(*_codes(np.where(varies, centre, mean).astype(np.float32), rounded))


def _join_similar(mean: Float64Array, deviation: Float64Array, left: Mask) -> None:
    """Replace the numbers of similar inputs by their average. `left` selects the inputs."""
    shift_max = SHIFT_MAX * deviation
    spread_max = SPREAD_MAX * deviation
    for _ in range(GROUPS_MAX):
        first = int(left.argmax())
        if not left[first]:
            return
        centre = mean[first]
        spread = deviation[first]
        for _ in range(2):  # first around one input, then around the average of its group
            near = left & (np.abs(mean - centre) <= shift_max)
            near &= np.abs(deviation - spread) <= spread_max
            near[first] = True
            members = near.nonzero()[0]
            if len(members) == 1:
                centre = mean[first]
                spread = deviation[first]
                break
            # For few numbers, `np.mean` takes several times as long.
            centre, spread = (np.add.reduce(x[members]) / len(members) for x in (mean, deviation))
        mean[members] = centre
        deviation[members] = spread
        left[members] = False


def pack(mean: Float32Array, variance: Float32Array, reference: Pair | None = None) -> bytes | None:
    """The packed form of numbers from `round_moments`; None for others.

    reference: means and variances that the reader has too. If they are similar, few bytes are left.
    """
    steps, codes = _codes(mean, variance)
    again = _numbers(steps, codes)
    if (again[0].tobytes(), again[1].tobytes()) != (mean.tobytes(), variance.tobytes()):
        return None
    if reference is not None:
        steps = _wrap(steps - _steps(reference[0], codes))
        codes = codes - _codes(*reference)[1]
    # The first bytes of all numbers, then the second ones: almost all high bytes are 0.
    planes = [
        _fold(each).astype(kind).view(np.uint8).reshape(len(mean), -1).T.tobytes()
        for each, kind in ((steps, "<u4"), (codes, "<u2"))
    ]
    return zlib.compress(b"".join(planes))


def unpack(content: bytes, groups: int, reference: Pair | None = None) -> Pair:
    """The means and variances of a packed form. Raises RemoteProtocolError for invalid content."""
    size = (MEAN_BYTES + CODE_BYTES) * groups
    border = MEAN_BYTES * groups
    reader = zlib.decompressobj()
    try:
        planes = reader.decompress(content, size + 1)
    except zlib.error:
        raise RemoteProtocolError("statistics: damaged") from None
    if len(planes) != size or not reader.eof or reader.unused_data:
        raise RemoteProtocolError(f"statistics: {groups} packed numbers are needed")
    steps, codes = (
        _unfold(np.frombuffer(part, np.uint8).reshape(-1, groups).T.copy().view(kind)[:, 0])
        for part, kind in ((planes[:border], "<u4"), (planes[border:], "<u2"))
    )
    if reference is not None:
        codes = codes + _codes(*reference)[1]
    if (codes < 0).any() or (codes > CODE_MAX).any():
        raise RemoteProtocolError("statistics: a variance is not finite")
    if reference is not None:
        steps = _wrap(steps + _steps(reference[0], codes))
    return _numbers(steps, codes)


def _wrap(numbers: Integers) -> Integers:
    """The same numbers in 32 bits, where sums overflow and differences undo it."""
    return numbers.astype(np.int32).astype(np.int64)


def _fold(numbers: Integers) -> Integers:
    """Small numbers without a sign: 0, -1, 1, -2, 2 ... become 0, 1, 2, 3, 4 ..."""
    return np.where(numbers < 0, -2 * numbers - 1, 2 * numbers)


def _unfold(numbers: NDArray[np.unsignedinteger[Any]]) -> Integers:
    wide = numbers.astype(np.int64)
    return np.where(wide & 1, -(wide + 1) // 2, wide // 2)


def _codes(mean: Float32Array, variance: Float32Array) -> tuple[Integers, Integers]:
    """Each mean as a number of steps, and each variance as its first bits.

    The mean of a constant input is given by its own bits.
    """
    bits = variance.view(np.int32).astype(np.int64) + (1 << (DROPPED_BITS - 1))
    codes = np.minimum(bits >> DROPPED_BITS, CODE_MAX)
    return _steps(mean, codes), codes


def _steps(mean: Float32Array, codes: Integers) -> Integers:
    step = _step(codes)
    most = np.minimum(np.floor(FLOAT32_MAX / step), STEPS_MAX)
    steps = np.clip(np.rint(mean / step), -most, most).astype(np.int64)
    return np.where(codes == 0, mean.view(np.int32), steps)


def _numbers(steps: Integers, codes: Integers) -> Pair:
    """The means and variances of these codes."""
    variance = (codes << DROPPED_BITS).astype(np.int32).view(np.float32)
    with np.errstate(over="ignore"):
        mean = (steps * _step(codes)).astype(np.float32)
    return np.where(codes == 0, steps.astype(np.int32).view(np.float32), mean), variance


def _step(codes: Integers) -> Float64Array:
    """The power of two that is an eighth to a quarter of the deviation with this code."""
    exponents = (codes >> KEPT_BITS) - EXPONENT_BIAS
    found: Float64Array = np.ldexp(1.0, (exponents >> 1) - 2)
    return found
