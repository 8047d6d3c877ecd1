"""Finds the normal ones among recordings, by the words in their paths."""

import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import means_normal
from gossipfl.data.known_format import Doubt

if TYPE_CHECKING:
    from gossipfl.data.recordings.clips import Collection

Labels = NDArray[np.str_]


def find_normal(labels: Labels) -> Mask:
    """Which labels are words such as "normal" and "healthy", or 0."""
    return np.isin(labels, [x for x in np.unique(labels) if x == "0" or means_normal(x)])


def choose_labels(names: Sequence[str], usual: Labels, meant: Mapping[str, str]) -> Labels:
    """The first that call some recording normal: its folders, its usual label, or its file name.

    names: paths of the recordings.  meant: the words that `--labels` replaces.
    """
    paths = [*map(PurePosixPath, names)]
    folders = [tuple(meant.get(x, x) for x in each.parts[:-1]) for each in paths]
    # The innermost folder that is called normal, or is beside such a one, is the class. So
    # normal/monday/ is normal, but not normal/outer race/ beside normal/healthy/.
    parents = {x[:at] for x in {*folders} for at, word in enumerate(x) if means_normal(word)}
    if parents:
        found = ([word for at, word in enumerate(x) if x[:at] in parents] for x in folders)
        return np.array([x[-1] if x else other for x, other in zip(found, usual, strict=True)])
    if find_normal(usual).any():
        return usual
    parts = [[meant.get(x, x) for x in re.split(r"[-._\s]+", each.stem)] for each in paths]
    places = [at for x in parts for at, word in enumerate(x) if means_normal(word)]
    if not places:
        return usual
    # Later parts often describe the operation, as in anomaly_load_normal.wav.
    first = min(places)
    words = ("".join(each[first : first + 1]) for each in parts)
    return np.array(["" if word.isdigit() else word for word in words])


def labels_of_clips(found: "Collection", meant: Mapping[str, str]) -> Labels:
    """Those of a table that calls some recording normal, or else see `choose_labels`."""
    if is_listed(found):
        return given_labels(found)
    return choose_labels([clip.name for clip in found.clips], given_labels(found), meant)


def given_labels(found: "Collection") -> Labels:
    """The label that each recording would have in a classifier, or ""."""
    return np.array(["/".join(clip.labels) for clip in found.clips])


def is_listed(found: "Collection") -> bool:
    """Whether a table has the labels, and calls some recording normal."""
    return bool({*found.target} & {*found.columns} and find_normal(given_labels(found)).any())


def describe_left_out(labels: Sequence[str]) -> Doubt:
    """The note about these classes, which are not normal."""
    return Doubt(f"left out, because not normal: {first_names(labels, 5)}")


def inner_folders(names: Sequence[str]) -> list[str]:
    """The folders that are beside some of these recordings, and have others of them."""
    folders = {PurePosixPath(name).parent for name in names}
    return sorted(f"{each}/" for each in folders if folders & {*each.parents})
