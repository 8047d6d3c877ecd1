"""Returns what an app has learnt on a node, as arrays and as files."""

import io
import zipfile
from contextlib import suppress
from pathlib import Path

import numpy as np
import trio

from gossipfl.adapters.learner import read_snapshot
from gossipfl.adapters.running_statistics import averaged_statistics, names_for_app
from gossipfl.adapters.ties import with_ties
from gossipfl.cluster.arrays import Array, ArrayLayout
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import open_agreement
from gossipfl.common.arrays import decode_vector
from gossipfl.common.files import read_bytes, write_output
from gossipfl.common.paths import expand, readable
from gossipfl.errors import ConfigError, StateError
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, open_with
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.reading import read_model
from gossipfl.runtime.state.weights_file import WeightsFile
from gossipfl.runtime.status_socket import ask


def runs_app(state: Path) -> bool:
    """Whether the node with this state directory belongs to the cluster of an app."""
    return _manifest(state) is not None


def _manifest(state: Path) -> ForeignManifest | None:
    if not (readable(state) / "admission.join").exists():
        return None
    home = Home(expand(state))
    found = open_agreement(open_with(home.device_key(), read_bytes(home.admission, JOIN_FILE_MAX)))
    return found if isinstance(found, ForeignManifest) else None


def trained_arrays(state: Path, *, best: bool = False) -> dict[str, Array]:
    """The arrays of a running or stopped node, with the app's names, order, shapes and dtypes.

    Arrays that stay on the node, such as running statistics, are those of its last checkpoint.
    best: the model with the lowest loss in the app's evaluation, not the newest.
    Raises StateError.
    """
    manifest = _manifest(state)
    if manifest is None:
        raise StateError(f"{state} is not the state directory of a node that trains an app")
    home = Home(expand(state))
    if manifest.pieces:
        weights = WeightsFile(home.path, manifest)
        if weights.missing:
            raise StateError(f"the node in {home.path} lacks its first weights: let it fetch them")
        manifest = manifest.reading(weights.read)
    layout = manifest.layout
    answer = None
    with suppress(StateError):  # no node is running
        query = "save" if manifest.has_long_vector else "model"
        answer = trio.run(ask, home.status_socket, query, "node", query == "save")
    if answer is not None and answer.get("saved") is False:
        raise StateError(f"the node cannot store its model in {home.path}: free some space")
    saved = read_model(home.database, manifest.id) if home.database.exists() else None
    vector = None
    if answer is not None and not manifest.has_long_vector:
        encoded = answer.get("best" if best else "average")
        vector = None if encoded is None else decode_vector(encoded)
    elif saved is not None:
        vector = (saved.best.parameters if saved.best else None) if best else saved.vectors[-1]
    if vector is None or (saved is None and layout.local()):
        done = "evaluated" if best else "stored"
        raise StateError(f"the node in {home.path} has {done} no model yet: let it train first")
    local, ties = read_snapshot(layout, saved.trainer) if saved else ([], {})
    arrays = with_ties(layout.join(vector, local), ties)
    check_variances(layout, arrays)
    return dict(zip(names_for_app(layout.names), arrays, strict=True))


def check_variances(layout: ArrayLayout, arrays: list[Array]) -> None:
    """Raises StateError if a merge has made a variance negative, so that outputs would be NaN."""
    for place, first in averaged_statistics(layout).items():
        name = layout.names[place]
        if ("var" in name or (first == 1).all()) and (arrays[place] < 0).any():
            raise StateError(f"the mean of the variances {name!r} is negative: train on, and retry")


def export_arrays(state: Path, path: Path, form: str | None, *, best: bool = False) -> str:
    """Write the node's arrays. Returns a line for the user. Raises StateError and ConfigError."""
    form = form or {".npz": "numpy", ".safetensors": "safetensors"}.get(path.suffix.lower())
    if form not in ("numpy", "safetensors"):
        raise ConfigError(
            "only the app knows the layers of its model: export its arrays to FILE.npz or "
            "FILE.safetensors"
        )
    arrays = trained_arrays(state, best=best)
    content = _npz(arrays) if form == "numpy" else _safetensors(arrays)
    write_output(path, content)
    text = f"wrote {path}: {len(arrays)} arrays, {len(content):,} bytes"
    if form == "safetensors" and all(map(str.isdigit, arrays)):
        text += (
            "\nthe app's arrays have numbers instead of names; for a state_dict, write "
            "{name: loaded[str(i)] for i, name in enumerate(net.state_dict())}"
        )
    return text


def _npz(arrays: dict[str, Array]) -> bytes:
    # np.savez would take arrays named "file" or "allow_pickle" for its own arguments.
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as archive:
        for name, array in arrays.items():
            with archive.open(f"{name}.npy", "w") as member:
                np.save(member, array, allow_pickle=False)
    return content.getvalue()


def _safetensors(arrays: dict[str, Array]) -> bytes:
    try:
        from safetensors.numpy import save
    except ImportError:
        raise ConfigError("this format needs: pip install 'gossipfl[safetensors]'") from None
    return save(arrays)
