"""Divides a data set among several nodes, for demonstrations and experiments."""

import math
from collections.abc import Sequence
from typing import overload

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.data.dataset import Dataset, Targets
from gossipfl.errors import ConfigError

Rows = IndexArray
HELP = "a partition is iid, dirichlet:ALPHA, shards:K, quantity:ALPHA, feature:SIGMA or by-group"
# name -> (name of its argument or "", lowest value, highest value)
ARGUMENTS = {
    "iid": ("", 0.0, 0.0),
    "dirichlet": ("ALPHA", 1e-3, 1e6),
    "shards": ("K", 1, 1000),
    "quantity": ("ALPHA", 1e-3, 1e6),
    "feature": ("SIGMA", 0, 10),
    "by-group": ("", 0.0, 0.0),
}


def parse_partition(spec: str) -> tuple[str, float]:
    """The name and the argument of a partition.

    The argument is 0 if it takes none. Raises ConfigError.
    """
    name, colon, text = spec.partition(":")
    if name not in ARGUMENTS:
        raise ConfigError(f"{HELP}, not {spec[:40]!r}")
    letter, low, high = ARGUMENTS[name]
    if not letter:
        if colon:
            raise ConfigError(f"the partition {name} takes no argument, not {text[:40]!r}")
        return name, 0.0
    try:
        value = float(text)
    except ValueError:
        value = math.nan
    if not low <= value <= high or (letter == "K" and not value.is_integer()):
        kind = "a whole number" if letter == "K" else "a number"
        raise ConfigError(f"{HELP}, {letter} {kind} {low:g} to {high:g}, not {spec[:40]!r}")
    return name, value


def partition(
    spec: str,
    targets: Targets,
    groups: NDArray[np.generic] | None,
    nodes: int,
    rng: np.random.Generator,
    minimum: int = 10,
) -> list[Rows]:
    """Ascending row indices i64 for each node. The parts are disjoint and contain all rows.

    "iid": equal random parts. "feature:SIGMA" as well; see `skew_features`.
    "dirichlet:ALPHA": each class is divided in proportions from a Dirichlet distribution (Hsu et
    al. 2019, arXiv:1909.06335). With a small ALPHA, each node has few classes.
    "shards:K": the rows are sorted by target and cut into K shards per node, which are distributed
    at random (McMahan et al. 2017, arXiv:1602.05629). With a small K, each node has few classes.
    "quantity:ALPHA": the sizes of the parts are from a Dirichlet distribution (Li et al. 2022,
    arXiv:2102.02079). With a small ALPHA, a few nodes have most rows.
    "by-group": one node per distinct value of `groups`, for example per person. Fewer nodes get
    several whole groups each.
    Except for "shards" and "by-group", each node has at least `minimum` rows, or an equal part if
    there are too few. Raises ConfigError.
    """
    name, value = parse_partition(spec)
    if not 1 <= nodes <= len(targets):
        raise ConfigError(f"{len(targets)} rows cannot be shared out to {nodes} nodes")
    if name == "by-group":
        return _by_group(groups, len(targets), nodes)
    if name in ("iid", "feature"):
        return _equal_parts(rng.permutation(len(targets)), nodes)
    if name == "shards":
        parts = _shards(int(value), targets, nodes, rng)
    else:
        share_out = _dirichlet if name == "dirichlet" else _quantity
        parts = share_out(value, targets, nodes, rng)
        _even_out(parts, min(minimum, len(targets) // nodes), rng)
    return [np.sort(part) for part in parts]


def _equal_parts(rows: Rows, nodes: int) -> list[Rows]:
    """Like `numpy.array_split`, with ascending rows in each part."""
    size, longer = divmod(len(rows), nodes)
    end = longer * (size + 1)
    blocks = rows[:end].reshape(-1, size + 1), rows[end:].reshape(nodes - longer, size)
    return [part for block in blocks for part in np.sort(block, axis=1)]


class Parts(Sequence[Dataset]):
    """The data of each node, copied on access, so that a million nodes need no copy of all rows.

    places: ascending row indices of each node.
    """

    def __init__(self, rows: Dataset, places: Sequence[Rows]) -> None:
        self._rows = rows
        self.places = places

    def __len__(self) -> int:
        return len(self.places)

    @overload
    def __getitem__(self, node: int) -> Dataset: ...
    @overload
    def __getitem__(self, node: slice) -> Parts: ...
    def __getitem__(self, node: int | slice) -> Dataset | Parts:
        if isinstance(node, slice):
            return Parts(self._rows, self.places[node])
        return self._rows.take(self.places[node])

    @property
    def sizes(self) -> list[int]:
        """Number of rows of each node."""
        return list(map(len, self.places))

    def joined(self) -> Dataset:
        """The rows of all nodes, one after the other."""
        return self._rows.take(np.concatenate(self.places))


def share_rows(
    spec: str,
    rows: Dataset,
    groups: NDArray[np.generic] | None,
    nodes: int,
    channels: int,
    rng: np.random.Generator,
) -> Sequence[Dataset]:
    """The data of each node: `partition`, and for "feature:SIGMA" also `skew_features`.

    channels: number of columns of one reading. A window's features repeat them.
    """
    name, value = parse_partition(spec)
    parts = Parts(rows, _places(spec, rows, groups, nodes, rng))
    if name != "feature":
        return parts
    return [
        part.with_features(skew_features(part.features, value, channels, rng), part.columns)
        for part in parts
    ]


def _places(
    spec: str,
    rows: Dataset,
    groups: NDArray[np.generic] | None,
    nodes: int,
    rng: np.random.Generator,
) -> list[Rows]:
    """`partition`. Recordings stay whole if there are enough for all nodes and their shards."""
    name, value = parse_partition(spec)
    if rows.recordings is not None and name != "by-group":
        _, firsts, own = np.unique(rows.recordings, return_index=True, return_inverse=True)
        if len(firsts) >= nodes * (value if name == "shards" else 1):
            minimum = math.ceil(10 * len(firsts) / len(rows))
            parts = partition(spec, rows.targets[firsts], None, nodes, rng, minimum)
            return [np.flatnonzero(np.isin(own, part)) for part in parts]
    return partition(spec, rows.targets, groups, nodes, rng)


def skew_features(
    features: Float32Array, sigma: float, channels: int, rng: np.random.Generator
) -> Float32Array:
    """f32[n, f] as measured by another sensor, with a gain and an offset per channel.

    Feature i belongs to channel i % channels. Gains are log-normal, offsets are normal. `sigma`
    is the spread of both, for offsets in standard deviations of the channel.
    """
    grouped = features.reshape(-1, channels).astype(np.float64)
    gains = np.exp(sigma * rng.normal(size=channels))
    offsets = sigma * rng.normal(size=channels) * grouped.std(0)
    limit = np.finfo(np.float32).max
    skewed = np.clip(grouped * gains + offsets, -limit, limit)
    return np.ascontiguousarray(skewed.reshape(features.shape), np.float32)


def shift_of(part: Float32Array, features: Float32Array) -> float:
    """Mean distance of a part's features from those of all rows, in standard deviations."""
    varies = np.ptp(features, axis=0) > 0
    return float(np.abs(shifts_of(part, features)[varies]).mean()) if varies.any() else 0.0


def shifts_of(part: Float32Array, features: Float32Array) -> Float64Array:
    """f64[f]: distance of each feature's mean in a part from that in all rows, in deviations."""
    deviation = features.std(0, dtype=np.float64)
    offset = part.mean(0, dtype=np.float64) - features.mean(0, dtype=np.float64)
    found: Float64Array = offset / np.where(deviation > 0, deviation, 1.0)
    return found


def split_table(parts: Sequence[IndexArray], names: Sequence[str]) -> str:
    """A text table with the number of rows per node and class."""
    counts = [np.bincount(part, minlength=len(names)).tolist() for part in parts]
    body = [[str(i), *map(str, row), str(sum(row))] for i, row in enumerate(counts)]
    lines = [["node", *names, "rows"], *body]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    return "\n".join(
        "  ".join(cell.rjust(width) for cell, width in zip(line, widths, strict=True))
        for line in lines
    )


def _dirichlet(alpha: float, targets: Targets, nodes: int, rng: np.random.Generator) -> list[Rows]:
    if targets.ndim != 1:
        raise ConfigError("a dirichlet partition needs classes; share values out with iid")
    shares: list[list[Rows]] = [[] for _ in range(nodes)]
    for label in np.unique(targets):
        rows = rng.permutation(np.flatnonzero(targets == label))
        ends = np.cumsum(rng.dirichlet(np.full(nodes, alpha)))[:-1]
        for share, part in zip(shares, np.split(rows, (ends * len(rows)).astype(int)), strict=True):
            share.append(part)
    return [np.concatenate(share) for share in shares]


def _shards(count: int, targets: Targets, nodes: int, rng: np.random.Generator) -> list[Rows]:
    if nodes * count > len(targets):
        raise ConfigError(
            f"{len(targets)} rows make no {nodes * count} shards; use fewer nodes or a smaller K"
        )
    mixed = rng.permutation(len(targets))
    keys = targets.reshape(len(targets), -1)[mixed, 0]
    shards = np.array_split(mixed[np.argsort(keys, kind="stable")], nodes * count)
    dealt = rng.permutation(nodes * count).reshape(nodes, count)
    return [np.concatenate([shards[i] for i in hand]) for hand in dealt]


def _quantity(alpha: float, targets: Targets, nodes: int, rng: np.random.Generator) -> list[Rows]:
    ends = np.cumsum(rng.dirichlet(np.full(nodes, alpha)))[:-1]
    return np.split(rng.permutation(len(targets)), (ends * len(targets)).astype(int))


def _even_out(parts: list[Rows], minimum: int, rng: np.random.Generator) -> None:
    """Move random rows from the largest part to the smallest until each has `minimum`."""
    while True:
        sizes = [len(part) for part in parts]
        poor = int(np.argmin(sizes))
        rich = int(np.argmax(sizes))
        if sizes[poor] >= minimum:
            return
        place = int(rng.integers(sizes[rich]))
        parts[poor] = np.append(parts[poor], parts[rich][place])
        parts[rich] = np.delete(parts[rich], place)


def _by_group(groups: NDArray[np.generic] | None, rows: int, nodes: int) -> list[Rows]:
    if groups is None or len(groups) != rows:
        raise ConfigError("by-group needs a group for every row; use iid or dirichlet:ALPHA")
    values, own = np.unique(groups, return_inverse=True)
    if len(values) < nodes:
        raise ConfigError(
            f"the data has {len(values)} groups, and each node needs one: use at most as many "
            f"nodes, not {nodes}, or another partition, such as iid"
        )
    return [np.flatnonzero(own % nodes == node) for node in range(nodes)]
