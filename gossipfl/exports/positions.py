"""Chooses the inputs and classes that the export of a local model has.

Firmware passes features and reads outputs by position, in arrays of a fixed size. So a file has the
cluster's, unless its name asks for the local ones.
"""

from pathlib import Path
from typing import Final

from gossipfl.answers.trained import NO_POSITIONS, TrainedModel, UsableModel
from gossipfl.common.listing import NAMES_MAX, first_names
from gossipfl.errors import StateError

LOCAL: Final = ".local"


def gives_shared(model: UsableModel, path: Path) -> bool:
    """Whether only the shared model has the positions, as while a device has a question."""
    if not (isinstance(model, TrainedModel) and model.is_local) or LOCAL in path.suffixes:
        return False
    return model.has_shared and model.cluster_schema is None


def with_positions(model: UsableModel, path: Path) -> tuple[UsableModel, list[str]]:
    """The model to write, and lines for the user. Raises StateError."""
    if not (isinstance(model, TrainedModel) and model.is_local):
        return model, []
    from gossipfl.answers.local.columns import additions_of  # few models are local
    from gossipfl.answers.local.narrowing import narrow

    wants_local = LOCAL in path.suffixes
    local_name = f"{path.stem}{LOCAL}{path.suffix}"
    if gives_shared(model, path):
        note = (
            "it is the cluster's model, because this device learns alone with other inputs or "
            f"classes; for this device's answers, export to {local_name}"
        )
        return model.as_shared().folded(), [note]
    base = model.cluster_schema
    if base is None:
        if wants_local:
            return model, []
        raise StateError(f"{NO_POSITIONS}. For its present order, export to {local_name}")
    inputs, classes = additions_of(base, model.manifest.schema)
    if not (inputs or classes):
        return model, []
    names = first_names([*inputs, *(f"the class {name}" for name in classes)], NAMES_MAX)
    if wants_local:
        return model, [f"unlike the cluster's model, it also has {names}"]
    note = (
        f"it has the cluster's inputs and classes, and lacks {names}; for this device's answers, "
        f"export to {local_name}"
    )
    return narrow(model, base), [note]
