"""Tells the owner of a protected cluster's first device what its model shows to all members."""

from collections.abc import Iterator, Sequence
from typing import Final

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import first_names
from gossipfl.operator.definitions.merge import is_row_model
from gossipfl.operator.definitions.task_list import Task

NAMED_MAX: Final = 32
TEXTS_LEFT_OUT: Final = "columns of texts are left out, unless --columns NAME=NAME discloses them"
FROM_FIRST_ROWS: Final = (
    "the scales of this kind of model follow from this device's rows, and all members get them "
    "without protection. `gossipfl cluster create --like FILE` takes them from other rows"
)


def can_hide(manifest: Manifest) -> bool:
    """Whether noise hides the scales of this model: classes or values from the rows of a table."""
    return manifest.continual and is_row_model(manifest.schema)


def describe_published(tasks: Sequence[Task]) -> Iterator[str]:
    """Nothing for models without a protection."""
    for manifest in (task.manifest for task in tasks):
        if not (isinstance(manifest, Manifest) and manifest.protection.measures):
            continue
        if classes := manifest.schema.classes:
            names = first_names([*map(repr, classes)], NAMED_MAX)
            if manifest.privacy:
                yield f"all members get these classes, and noise hides rarer ones: {names}"
            else:
                yield f"all members get the names of these classes without protection: {names}"
        if not can_hide(manifest):
            yield FROM_FIRST_ROWS
