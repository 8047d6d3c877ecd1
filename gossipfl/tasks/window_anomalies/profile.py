"""What is normal on one device, and how far a window is from it.

A machine has modes, such as off, slow and fast. Three detectors compare a window with each mode,
and the mode that fits best counts. With a single mean and variance, the difference between off and
on would hide every fault.

OVERALL is the best single detector on real recordings. BAND finds a whistle, which moves only one
feature. KNOCKS finds the early damage of a bearing, which adds little energy. The discount is at
most a half, because a fault can also lie in the directions that the autoencoder reproduces.
"""

from collections.abc import Callable
from functools import cached_property
from typing import Final

import attrs
import msgpack
import numpy as np
from attrs import frozen

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, IndexArray, pack_floats, unpack_floats
from gossipfl.data.dataset import pieces
from gossipfl.data.signals.extractor import FeatureExtractor
from gossipfl.errors import ConfigError

# The detectors: all features together, the band that stands out most, and the strongest rhythm.
OVERALL, BAND, KNOCKS = range(DETECTORS := 3)
MODES_MAX: Final = 64


@frozen(eq=False, kw_only=True)
class Profile:
    """The state of a model. It has m modes, for f features.

    centres: f32[m, f], the mean features of each mode.
    limits: f32[m, 3], the threshold of each detector in each mode.
    deviations: f32[f], of the features within a mode.
    remainders: f32[f], the same after `discount`.
    shapes: f32[channels * (bands + 1)], the same of `band_shapes`.
    discount: share of the autoencoder's output that is subtracted from the features. So ways in
        which normal windows of all devices vary count less.
    windows: number of the normal windows that were measured.
    """

    centres: Float32Array
    limits: Float32Array
    deviations: Float32Array
    remainders: Float32Array
    shapes: Float32Array
    discount: float
    windows: int

    def encode(self) -> bytes:
        *arrays, discount, windows = attrs.astuple(self, recurse=False)
        return bytes(msgpack.packb([*(pack_floats(x.ravel()) for x in arrays), discount, windows]))


def decode_profile(content: bytes, extractor: FeatureExtractor) -> Profile:
    """Raises ValueError or TypeError."""
    *packed, discount, windows = msgpack.unpackb(content)
    centres, limits, deviations, remainders, shapes = map(unpack_floats, packed)
    sizes = np.concatenate([limits, deviations, remainders, shapes])
    bands = extractor.places["bands"]
    is_valid = np.isfinite(centres).all() and np.isfinite(sizes).all() and (sizes > 0).all()
    if not (is_valid and 0 <= discount <= 1 and 0 < len(limits) <= DETECTORS * MODES_MAX):
        raise ValueError("a profile has finite numbers")
    return Profile(
        centres=centres.reshape(len(limits) // DETECTORS, extractor.inputs),
        limits=limits.reshape(-1, DETECTORS),
        deviations=deviations.reshape(extractor.inputs),
        remainders=remainders.reshape(extractor.inputs),
        shapes=shapes.reshape(bands.stop - bands.start + extractor.channels),
        discount=float(discount),
        windows=int(windows),
    )


def extractor_of(model: UsableModel) -> FeatureExtractor:
    """The task has checked that there is one."""
    assert model.manifest.schema.extractor is not None
    return model.manifest.schema.extractor


def band_shapes(apart: Float32Array, extractor: FeatureExtractor) -> Float32Array:
    """f32[n, channels * (bands + 1)] from differences f32[n, f]: for each channel, those of the
    bands without their mean, and then that mean, which is the difference in loudness.
    """
    bands = apart[:, extractor.places["bands"]].reshape(len(apart), *extractor.plan.parts["bands"])
    means = bands.mean(2, keepdims=True)
    return np.concatenate([bands - means, means], 2).reshape(len(apart), -1)


def detect(
    profile: Profile, extractor: FeatureExtractor, apart: Float32Array, remaining: Float32Array
) -> Float32Array:
    """f32[n, 3]: the score of each detector, in deviations.

    apart, remaining: f32[n, f], differences from one mode, before and after the discount.
    """
    envelope = extractor.places.get("envelope", slice(0))
    scores = (
        np.sqrt(np.square(remaining / profile.remainders).mean(1)),
        np.abs(band_shapes(apart, extractor) / profile.shapes).max(1),
        (apart[:, envelope] / profile.deviations[envelope]).max(1, initial=0),
    )
    return np.stack(scores, 1)


def discounted(
    network: Callable[[Float32Array], Float32Array], share: float, features: Float32Array
) -> Float32Array:
    """f32[n, f]: the features less this share of what the autoencoder makes of them."""
    return features - np.float32(share) * network(features)


@frozen(eq=False)
class Scores:
    """detectors: f32[n, 3], each 1 at its threshold, in the mode with the lowest level.

    modes: i64[n], the one that is most alike overall, with which findings compare.
    """

    detectors: Float32Array
    modes: IndexArray

    @property
    def levels(self) -> Float32Array:
        """f32[n], the anomaly score of each window. From 1 on it is unusual."""
        found: Float32Array = self.detectors.max(1)
        return found


@frozen(eq=False, slots=False)
class Scorer:
    """A profile, and the model with which it was measured."""

    model: UsableModel
    profile: Profile

    @classmethod
    def of(cls, model: UsableModel) -> Scorer:
        """Raises ConfigError if the model has no profile."""
        if not isinstance(model.state, Profile):
            raise ConfigError(
                "the model does not know yet what is normal here: let its node learn first"
            )
        return cls(model, model.state)

    @cached_property
    def discounted_centres(self) -> Float32Array:
        return discounted(self.model.outputs, self.profile.discount, self.profile.centres)

    def departure(self, features: Float32Array) -> Float32Array:
        """f32[f]: the median distance of windows f32[n, f] from their modes, in deviations."""
        apart = features - self.profile.centres[self.scores(features).modes]
        return np.asarray(np.median(apart, axis=0) / self.profile.deviations)

    def scores(self, features: Float32Array) -> Scores:
        """features: f32[n, f]."""
        profile = self.profile
        extractor = extractor_of(self.model)
        found = np.empty((len(features), len(profile.centres), DETECTORS), np.float32)
        for part in pieces(*features.shape):
            rest = discounted(self.model.outputs, profile.discount, features[part])
            for mode, centre in enumerate(profile.centres):
                remaining = rest - self.discounted_centres[mode]
                found[part, mode] = detect(profile, extractor, features[part] - centre, remaining)
        found /= profile.limits
        best = found[np.arange(len(found)), found.max(2).argmin(1)]
        return Scores(best, found[..., OVERALL].argmin(1).astype(np.int64))
