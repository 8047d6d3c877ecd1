"""The memory and the disk space that the node of a large app needs, besides the app's own."""

from typing import Final

from attrs import frozen

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.systems.memory import memory_bytes
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER
from gossipfl.runtime.state.home import Home

# Memory of a node without its model, and its vectors of the model's length besides one for each
# link.
NODE_BYTES: Final = 90_000_000
VECTORS: Final = 13
# More with secure aggregation, for the sessions of a host and of its seat.
GROUP_VECTORS: Final = 6
# The newest, the averaged and the best model, in the database and in its write-ahead log.
STORED_VECTORS: Final = 6


@frozen
class Needs:
    """All are bytes.  memory: without links.  link: memory for each one."""

    memory: int
    link: int
    disk: int

    def describe(self, links: int) -> str:
        return (
            f"about {_mb(self.memory + links * self.link)} of memory with {links} links, besides "
            f"the app's own, and {_mb(self.disk)} on the disk"
        )


def needs_of(manifest: ForeignManifest) -> Needs:
    vector = BYTES_PER_PARAMETER * manifest.parameters
    beside = manifest.layout.bytes - vector  # the app gets them, and returns them
    weights = manifest.layout.bytes if manifest.pieces else 0
    vectors = VECTORS + (GROUP_VECTORS if manifest.has_groups else 0)
    memory = NODE_BYTES + vectors * vector + 2 * beside
    return Needs(memory, vector, weights + STORED_VECTORS * vector)


def check_room(config: NodeConfig, manifest: ForeignManifest) -> None:
    """Raises ConfigError if this device is too small."""
    needs = needs_of(manifest)
    needed = f"this model needs {needs.describe(config.view_max)}"
    memory = memory_bytes()
    if memory and memory < needs.memory + config.view_max * needs.link:
        links = (memory - needs.memory) // needs.link
        remedy = f"add --view {links} --view-max {links}" if links > 0 else "use a larger one"
        raise ConfigError(
            f"{needed}. This device has {_mb(memory)} of memory: {remedy}, or train fewer layers"
        )
    home = Home(config.state)
    if home.database.exists():  # a member goes on with a full disk, and reports it
        return
    weights = sum(path.stat().st_size for path in home.path.glob("first-weights-*"))
    free = home.free_bytes()
    if free + weights < needs.disk:
        raise ConfigError(
            f"{needed}. {home.path} has {_mb(free)} free: free some, or choose another --state"
        )


def _mb(size: int) -> str:
    return f"{size / 1e6:,.0f} MB"
