"""The list of the steps, and the function that applies them."""

from collections.abc import Callable
from typing import Any, Final

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.runtime.state.migrations import (
    to_3_alarms,
    to_4_own_vector,
    to_5_answering_base,
    to_6_complete_fields,
)
from gossipfl.runtime.state.saved import Saved

# Gets the stored model and values, and their manifest if the device still has it. Returns the
# values that change, by name. None deletes one.
Step = Callable[[Saved, Manifest | None], dict[str, Any]]

# By the format that each one leads to.
STEPS: Final[dict[int, Step]] = {
    3: to_3_alarms.migrate,
    4: to_4_own_vector.migrate,
    5: to_5_answering_base.migrate,
    6: to_6_complete_fields.migrate,
}


def find_changes(number: int, saved: Saved, manifest: Manifest | None) -> dict[str, Any]:
    """The changed values after all steps that follow the format with this number."""
    changes: dict[str, Any] = {}
    for target, step in STEPS.items():
        if target > number:
            changes |= step(evolve(saved, kept=saved.kept | changes), manifest)
    return changes
