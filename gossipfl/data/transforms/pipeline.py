"""Converts readings to model inputs: standardises them, then applies the basis.

Nodes, evaluation and predictions all use these functions, so they see the same numbers.
"""

from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset, pieces, room_for
from gossipfl.data.transforms.basis import Basis, Identity
from gossipfl.data.transforms.statistics import MomentSet, Scale, apply, groups_of, moments_of

# Moments are stored by owner. With a single owner, the name does not matter.
SINGLE_OWNER = bytes(8)


def transform(basis: Basis, features: Float32Array, scale: Scale | None) -> Float32Array:
    """f32[n, inputs], a new array, from f32[n, raw].

    Without a scale, only the basis is applied.
    """
    if scale is None:
        return basis.transform(features)
    scaled = apply(scale, features)
    return scaled if isinstance(basis, Identity) else basis.transform(scaled)


def prepare(
    basis: Basis,
    readings: Dataset,
    scale: Scale | None,
    *,
    is_copy: bool = False,
    former: Dataset | None = None,
) -> Dataset:
    """The readings as model inputs. The columns have new names.

    is_copy: the readings can be overwritten, which saves their memory.
    former: with `is_copy`, an earlier result that can be overwritten too.
    """
    features = readings.features
    if is_copy:
        if not isinstance(basis, Identity):
            width = transform(basis, features[:1], scale).shape[1]
            features = room_for((len(features), width), former)
        for each in pieces(*features.shape):
            features[each] = transform(basis, readings.features[each], scale)
    else:
        features = transform(basis, features, scale)
    return readings.with_features(features, tuple(f"input{i}" for i in range(features.shape[1])))


def own_scale(mode: str, readings: Dataset) -> Scale | None:
    """The scale from these readings alone, or None in mode "none"."""
    groups = groups_of(mode, readings.features.shape[1])
    if not groups:
        return None
    moments = MomentSet(groups)
    own = moments_of(readings, SINGLE_OWNER, mode)
    if own is not None:
        moments.add(own)
    return moments.scale()
