"""A model with its manifest and scale as bytes, for the store and for a running node's answer."""

from contextlib import suppress

import msgpack
import numpy as np

from gossipfl.answers.measured.experience import Experience, decode_experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest, decode_manifest
from gossipfl.common.arrays import pack_floats, unpack_floats
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import StateError, Untrusted
from gossipfl.runtime.state.saved import UNREADABLE


def encode_base(base: TrainedModel, agreement: Agreement) -> bytes:
    """`FixedModel.base`, for a reader that knows this agreement."""
    body = b"" if base.manifest.id == agreement.id else base.manifest.body
    scale = () if base.scale is None else (base.scale.mean, base.scale.inverse_deviation)
    vectors = map(pack_floats, (base.parameters, *scale))
    return bytes(msgpack.packb([body, float(base.temperature), *vectors]))


def decode_base(packed: bytes, agreement: Agreement) -> TrainedModel:
    """The reverse of `encode_base`. Raises StateError."""
    with suppress(*UNREADABLE, Untrusted):
        body, temperature, parameters, *vectors = msgpack.unpackb(packed)
        own = decode_manifest(body) if body else agreement
        scale = None
        if vectors:
            mean, inverse = map(unpack_floats, vectors)
            scale = Scale(mean=mean, inverse_deviation=inverse)
        if isinstance(own, Manifest) and 0 < temperature < np.inf:
            return TrainedModel(own, unpack_floats(parameters), scale, temperature=temperature)
    raise StateError("the node's model is of another version: restart the node")


def read_experience(manifest: Manifest, packed: bytes | None) -> Experience | None:
    """None if none is stored, or if it is unreadable. The node then measures it again."""
    with suppress(*UNREADABLE):
        return decode_experience(packed, manifest.schema) if packed else None
    return None
