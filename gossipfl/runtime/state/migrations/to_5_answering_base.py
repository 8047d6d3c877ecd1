"""Format 5 stores an own model together with its base: the shared model and scale that it used.

Releases up to 0.7 stored no base, because their own models always used the newest scale.
"""

from typing import Any

import msgpack

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import pack_floats
from gossipfl.errors import GossipFLError
from gossipfl.learning.own.stored import read_own
from gossipfl.runtime.state.saved import UNREADABLE, Saved
from gossipfl.runtime.state.shared_model import stored_parameters, stored_scale


def migrate(saved: Saved, manifest: Manifest | None) -> dict[str, Any]:
    if manifest is None or saved.kept.get("answering base"):
        return {}
    if read_own(saved.kept, manifest.model()) is None:
        return {}
    learnt = saved.model or saved.carried
    try:
        vectors = [stored_parameters(saved, manifest)]
        scale = stored_scale(learnt.moments if learnt else (), manifest)
    except (GossipFLError, *UNREADABLE):  # the next fit replaces the own model
        return {}
    if scale is not None:
        vectors += [scale.mean, scale.inverse_deviation]
    temperature = float(saved.kept.get("temperature") or 1.0)
    same_manifest = b""
    base = [same_manifest, temperature, *map(pack_floats, vectors)]
    return {"answering base": msgpack.packb(base)}
