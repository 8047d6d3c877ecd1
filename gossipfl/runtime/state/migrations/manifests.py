"""Finds the manifest of a database, which releases up to 0.6 did not store in it."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import open_definition
from gossipfl.cluster.manifest import Manifest, decode_manifest, open_agreement
from gossipfl.common.files import read_bytes
from gossipfl.errors import GossipFLError
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, Admission, open_with
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.state.saved import Saved

# The deepest database is `former/jobs/ID/state.db`.
_DEPTH_MAX: Final = 4


def find_manifest(database: Path, owner: bytes | None, saved: Saved) -> Manifest | None:
    """The manifest with the id `owner`. None if it is lost, or has no model of layers."""
    for agreement in _candidates(database, saved):
        if agreement.id == owner:
            return agreement if isinstance(agreement, Manifest) else None
    return None


def _candidates(database: Path, saved: Saved) -> Iterator[Agreement]:
    """That of the join file comes first, because only it has the content of a start."""
    bodies = [saved.kept.get("manifest body")]
    with suppress(GossipFLError):
        folder, admission = _find_admission(database)
        with suppress(GossipFLError):
            bodies += open_definition(admission.definition, admission.authority).bodies
        with suppress(GossipFLError):
            adopted = read_bytes(folder / "definition.adopted", SIGNED_MAX)
            bodies += open_definition(adopted, admission.authority).bodies
        yield open_agreement(admission)
    for body in filter(None, bodies):
        with suppress(GossipFLError):
            yield decode_manifest(body)


def _find_admission(database: Path) -> tuple[Path, Admission]:
    """The nearest folder with a join file, and its content. Raises GossipFLError."""
    key = read_bytes(_find_above(database, "device.key"))
    if len(key) != 32:
        raise GossipFLError("the device's key is damaged")
    path = _find_above(database, "admission.join")
    return path.parent, open_with(DeviceKey(key), read_bytes(path, JOIN_FILE_MAX))


def _find_above(database: Path, name: str) -> Path:
    for folder in database.absolute().parents[:_DEPTH_MAX]:
        with suppress(OSError):  # a folder of another user
            if (folder / name).exists():
                return folder / name
    raise GossipFLError(f"there is no {name}")
