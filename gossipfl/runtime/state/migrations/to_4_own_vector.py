"""Format 4 stores an own model as one vector. Release 0.6 stored a mixture of networks."""

from typing import Any

import numpy as np
from attrs import frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Mask, Vector, pack_floats, unpack_floats
from gossipfl.errors import GossipFLError
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.own.own_model import can_join
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.runtime.state.saved import UNREADABLE, Saved
from gossipfl.runtime.state.shared_model import stored_parameters


def migrate(saved: Saved, manifest: Manifest | None) -> dict[str, Any]:
    networks = saved.kept.get("own networks")
    mixture = saved.kept.get("own mixture")
    if manifest is None or not (networks and mixture) or saved.kept.get("own vector"):
        return {}
    try:
        offsets = np.array(saved.kept.get("offsets") or (), np.float32)
        shared = with_offsets(stored_parameters(saved, manifest), offsets)
        vectors = (shared, *map(unpack_floats, networks))
        vector, temperature = join_mixture(manifest.model(), vectors, mixture)
    except (GossipFLError, IndexError, *UNREADABLE):  # the next fit replaces the own model
        return {}
    return {
        "own vector": pack_floats(vector),
        "own temperature": temperature,
        "own networks": None,
        "own mixture": None,
    }


def join_mixture(
    spec: Sequential, networks: tuple[Vector, ...], stored: Any
) -> tuple[Vector, float]:
    """The vector and temperature of one model that answers as the stored mixture did.

    networks: the shared model and its copies, f32[d] each.
    """
    weights, is_rare, rivals, lead, handicap, temperature = stored
    flags = np.frombuffer(is_rare, np.bool_)
    mixture = _Mixture(
        weights=tuple(weights),
        is_rare=flags,
        rivals=None if rivals is None else unpack_floats(rivals).reshape(flags.sum(), -1),
        lead=lead,
        handicap=handicap,
    )
    return mixture.parameters(spec, networks), float(temperature)


@frozen(eq=False, kw_only=True)
class _Mixture:
    """The own model of release 0.6: a weighted mean of the shared model and of its copies.

    weights: of the shared model, and then of each network of the copies.
    is_rare: bool[outputs], the classes or labels that the shared model decides.
    rivals: f32[rare, usual], see rare.py. None for labels, whose logits count by themselves.
    lead: factor of their lead, because the mixture is less or more sure than the shared model.
    handicap: subtracted from their outputs.
    """

    weights: tuple[float, ...]
    is_rare: Mask
    rivals: Float32Array | None = None
    lead: float = 1.0
    handicap: float = 0.0

    def parameters(self, spec: Sequential, networks: tuple[Vector, ...]) -> Vector:
        """One model for the shared one and all networks, f32[d] each. See `layers_for`."""
        used = [place for place, weight in enumerate(self.weights) if weight]
        if self.is_rare.any() and 0 not in used:
            used.insert(0, 0)
        if not can_join(spec):
            return networks[used[0]]
        layers = [spec.layer_tensors(networks[place]) for place in used]
        last = [
            [self._part(place, tensor) for tensor in tensors[-1]]
            for place, tensors in zip(used, layers, strict=True)
        ]
        weights, biases = zip(*last, strict=True)
        bias = np.sum(biases, axis=0) - self._handicaps
        if len(spec.layers) == 1:
            return np.concatenate([np.sum(weights, axis=0).ravel(), bias])
        heads = np.hstack(weights)
        is_used = np.abs(heads).max(0) > 0
        is_used[0] = True  # a layer needs a unit
        hidden_weights = np.concatenate([tensors[0][0] for tensors in layers])[is_used]
        hidden_biases = np.concatenate([tensors[0][1] for tensors in layers])[is_used]
        parts = hidden_weights, hidden_biases, heads[:, is_used], bias
        return np.concatenate([part.ravel() for part in parts])

    @property
    def _handicaps(self) -> Float32Array:
        return np.float32(self.handicap) * self.is_rare.astype(np.float32)

    def _part(self, place: int, values: Float32Array) -> Float32Array:
        """What one network adds.  values: f32[outputs, ...], its outputs, or their weights."""
        weight = np.float32(self.weights[place])
        part: Float32Array = weight * values
        if not self.is_rare.any():
            return part
        usual = np.float32(0) if self.rivals is None else self.rivals @ values[~self.is_rare]
        part[self.is_rare] = weight * usual
        if place == 0:
            part[self.is_rare] += np.float32(self.lead) * (values[self.is_rare] - usual)
        return part
