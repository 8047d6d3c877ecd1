"""Finds the normal ones among recordings, by the words in their paths."""

import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Mask
from gossipfl.tasks.teaching.words import means_normal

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


def find_faults(names: Sequence[str], meant: Mapping[str, str]) -> Mask:
    """Which paths are not normal, although others are. See `choose_labels`."""
    is_normal = find_normal(choose_labels(names, np.full(len(names), ""), meant))
    return ~is_normal & is_normal.any()


def inner_folders(names: Sequence[str]) -> list[str]:
    """The folders that are beside some of these recordings, and have others of them."""
    folders = {PurePosixPath(name).parent for name in names}
    return sorted(f"{each}/" for each in folders if folders & {*each.parents})
