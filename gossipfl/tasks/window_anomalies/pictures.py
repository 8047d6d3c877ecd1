"""What is normal in pictures, and how far one is from it.

The score joins two Mahalanobis distances. That of the network's statistics finds changes of the
whole picture (Rippel et al. 2020). That of the three most unusual patches finds small defects
(PaDiM, Defard et al. 2020, here with one covariance for all places).
"""

import math
from collections.abc import Sequence
from typing import Any, Final, cast

import attrs
import msgpack
import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, pack_floats, unpack_floats
from gossipfl.data.dataset import pieces
from gossipfl.data.pictures.near_equal import near_equal
from gossipfl.data.transforms.picture_inputs import PATCH_CHANNELS, STATISTICS
from gossipfl.errors import TooFewRows
from gossipfl.tasks.window_anomalies.findings import PLACES, Finding, Kind
from gossipfl.tasks.window_anomalies.fitting import FOLDS, evenly
from gossipfl.tasks.window_anomalies.profile import MODES_MAX, Scores

PICTURES_MIN = 4
PICTURES_MAX = 2048
# Added to the variance in each direction of the standardised statistics, and of the patches.
SHRINKAGE = 0.1
PATCH_SHRINKAGE = 0.01
DIRECTIONS = 128
PATCHES = 3
# Identical pictures have no deviation.
FLOOR: Final = np.float32(1e-3)
# Share of the autoencoder's output that is subtracted from the statistics; see `Profile`.
DISCOUNT: Final = 0.5
# The logarithm of the threshold is above the median of the held-back pictures by a multiple of
# their spread: REACH + REACH_FEW / sqrt(groups).
REACH = 1.6
REACH_FEW = 2.0
SPREAD_MIN = 0.05
# A finding names a place if the worst patch has this multiple of the median squared distance.
LOCAL: Final = 3.0
# Pictures of an accepted event that become centres.
ACCEPTED: Final = 3


@frozen(eq=False, kw_only=True)
class PictureProfile:
    """The state of a model, for pictures with f inputs.

    centres: f32[m, f], the mean of the normal pictures, and then those that the owner has accepted.
    deviations: f32[STATISTICS].
    directions: f32[k, STATISTICS], in which standardised statistics vary, and so count less.
    whitening: f32[PATCH_CHANNELS, PATCH_CHANNELS], after which normal patches have variance 1.
    limit: the threshold.  windows: number of the normal pictures that were measured.
    """

    centres: Float32Array
    deviations: Float32Array
    directions: Float32Array
    whitening: Float32Array
    limit: float = 1.0
    windows: int

    def encode(self) -> bytes:
        *arrays, limit, windows = attrs.astuple(self, recurse=False)
        return bytes(msgpack.packb([*(pack_floats(x.ravel()) for x in arrays), limit, windows]))

    def distances(self, apart: Float32Array) -> tuple[Float32Array, Float32Array]:
        """The squared ones f32[n] of the statistics, and f32[n, patches], from f32[n, f]."""
        whole = apart[:, :STATISTICS] / self.deviations
        squares = np.square(whole).sum(1) - np.square(whole @ self.directions.T).sum(1)
        patches = apart[:, STATISTICS:].reshape(len(apart), -1, PATCH_CHANNELS) @ self.whitening
        return np.maximum(squares, 0), np.square(patches).sum(2)

    def levels(self, apart: Float32Array) -> Float32Array:
        """f32[n]: the geometric mean of both distances, 1 at the threshold."""
        whole, patches = self.distances(apart)
        return np.asarray((whole * np.sort(patches)[:, -PATCHES:].mean(1)) ** 0.25 / self.limit)


def decode_picture_profile(content: bytes, inputs: int) -> PictureProfile:
    """Raises ValueError or TypeError."""
    *packed, limit, windows = msgpack.unpackb(content)
    centres, deviations, directions, whitening = arrays = [*map(unpack_floats, packed)]
    is_valid = all(np.isfinite(each).all() for each in arrays) and (deviations > 0).all()
    if not (is_valid and 0 < limit < math.inf and 0 < len(centres) <= MODES_MAX * inputs):
        raise ValueError("a profile has finite numbers")
    return PictureProfile(
        centres=centres.reshape(-1, inputs),
        deviations=deviations.reshape(STATISTICS),
        directions=directions.reshape(-1, STATISTICS),
        whitening=whitening.reshape(PATCH_CHANNELS, PATCH_CHANNELS),
        limit=float(limit),
        windows=int(windows),
    )


@frozen(eq=False)
class PictureScorer:
    """A profile, and the model with which it was measured. All inputs are f32[n, f]."""

    model: UsableModel
    profile: PictureProfile

    def scores(self, features: Float32Array) -> Scores:
        """There is one detector. The modes are the centres."""
        centres = self.profile.centres
        found = np.empty((len(features), len(centres)), np.float32)
        for part in pieces(*features.shape):
            rest = _discounted(self.model, features[part])
            for mode, centre in enumerate(centres):
                found[part, mode] = self.profile.levels(rest - centre)
        found[:, 1:] /= math.sqrt(2)  # a picture is so much further from another than from a mean
        return Scores(found.min(1, keepdims=True), found.argmin(1).astype(np.int64))

    def departure(self, features: Float32Array) -> Float32Array:
        """f32[f]: the median distance from the mean, in deviations. Places do not count."""
        apart = np.median(_discounted(self.model, features), axis=0) - self.profile.centres[0]
        apart[:STATISTICS] /= self.profile.deviations
        apart[STATISTICS:] = 0
        return np.asarray(apart)

    def explain(self, features: Float32Array, mode: int) -> Finding:
        """Where one picture f32[f] differs."""
        (patches,) = self.profile.distances((features - self.profile.centres[mode])[None])[1]
        if patches.max() < LOCAL * np.median(patches):
            return Finding(Kind.PATTERN, place=len(PLACES) - 1)
        side = math.isqrt(len(patches))
        row, column = (int(3 * (x + 0.5) / side) for x in divmod(int(patches.argmax()), side))
        return Finding(Kind.PATTERN, place=3 * row + column)


def fit_pictures(
    model: UsableModel,
    features: Float32Array,
    groups: NDArray[Any] | None = None,
    accepted: Sequence[Float32Array] = (),
) -> PictureScorer:
    """Measures normal pictures f32[n, f]. Raises TooFewRows.

    groups: of each, which are held back together. Without several, the near-equal pictures are.
    accepted: the pictures of events that the owner has called normal.
    """
    chosen = evenly(len(features), PICTURES_MAX)
    if len(chosen) < PICTURES_MIN:
        raise TooFewRows(
            f"only {len(chosen)} of the {PICTURES_MIN} pictures that show what is normal; add some"
        )
    rest = _discounted(model, features[chosen])
    count = len(chosen)
    own = np.zeros(count, np.int64) if groups is None else groups[chosen]
    if len(np.unique(own)) < FOLDS:
        own = near_equal(features[chosen, :STATISTICS], np.zeros(count, np.int64))
    names, numbers = np.unique(own, return_inverse=True)
    folds = numbers % FOLDS if len(names) >= PICTURES_MIN else np.arange(count) * FOLDS // count
    held = np.empty(count, np.float32)
    for fold in np.unique(folds):
        others = _measure(rest[folds != fold])
        held[folds == fold] = others.levels(rest[folds == fold] - others.centres[0])
    # A few faults among the normal pictures must not hide all others.
    median, most = np.quantile(np.log(held + FLOOR), (0.5, 0.9))
    reach = REACH + REACH_FEW / math.sqrt(len(names))
    profile = _measure(rest)
    limit = math.exp(median + reach * max(most - median, SPREAD_MIN))
    kept = accepted[-((MODES_MAX - 1) // ACCEPTED) :]
    more = (_discounted(model, each[evenly(len(each), ACCEPTED)]) for each in kept)
    centres = np.vstack([profile.centres, *more])
    return PictureScorer(model, attrs.evolve(profile, centres=centres, limit=limit))


def _discounted(model: UsableModel, features: Float32Array) -> Float32Array:
    found = features.copy()
    found[:, :STATISTICS] -= np.float32(DISCOUNT) * model.outputs(features)
    return found


def _measure(pictures: Float32Array) -> PictureProfile:
    """The profile without a threshold."""
    centre = pictures.mean(0, keepdims=True)
    apart = pictures - centre
    deviations = apart[:, :STATISTICS].std(0) + FLOOR
    variances, directions = _main_axes(apart[:, :STATISTICS] / deviations)
    # By Woodbury's identity, this gives the inverse of the covariance, up to a factor.
    weights = np.sqrt(variances / (variances + SHRINKAGE))[:DIRECTIONS, None]
    patches = apart[:, STATISTICS:].reshape(-1, PATCH_CHANNELS)
    sizes = patches.std(0) + FLOOR
    spreads, axes = _main_axes(patches / sizes)
    return PictureProfile(
        centres=centre,
        deviations=deviations,
        directions=(weights * directions[:DIRECTIONS]).astype(np.float32),
        whitening=(axes.T / np.sqrt(spreads + PATCH_SHRINKAGE) / sizes[:, None]).astype(np.float32),
        windows=len(pictures),
    )


def _main_axes(points: Float32Array) -> tuple[Float32Array, Float32Array]:
    """The variances f32[k] of centred points, the largest first, and their axes f32[k, d]."""
    _, sizes, axes = np.linalg.svd(points, full_matrices=False)
    return cast(Float32Array, np.square(sizes) / len(points)), axes
