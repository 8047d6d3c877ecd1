"""Divides one data file into parts for the nodes of a swarm, and test rows."""

from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.data.dataset import Dataset, draw_validation
from gossipfl.data.datasets.groups import read_groups
from gossipfl.data.datasets.partition import parse_partition, share_rows, split_table
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.preprocessing.arrays import Arrays, raw_readings
from gossipfl.data.recordings.folder import testing_part
from gossipfl.data.schema import Schema
from gossipfl.data.signals.choice import is_long
from gossipfl.errors import DataError
from gossipfl.tasks.reading import read
from gossipfl.tasks.registry import task_of

TEST_SHARE: Final = 0.2


@frozen
class Parts:
    """files: one NPZ file per node. test: rows that no node has. table: the division as text.
    shares: the same rows in memory, with readings instead of features.
    """

    files: tuple[Path, ...]
    test: Dataset
    table: str
    shares: Shares


@frozen
class Shares:
    """The rows of each node, the test rows, and all rows that were divided.

    They have readings, also for a model with a feature extractor. Each node runs it itself.
    """

    schema: Schema
    parts: list[Dataset]
    test: Dataset
    rows: Dataset

    def table(self) -> str:
        """The number of rows per node, and per class if there are classes."""
        counts = [part.targets for part in self.parts]
        if not self.schema.classes:
            return "\n".join(f"node {i}: {len(rows)} rows" for i, rows in enumerate(counts))
        return split_table([targets.astype(np.int64) for targets in counts], self.schema.classes)


def make_parts(
    data: Path | Arrays,
    test: Path | Arrays | None,
    schema: Schema,
    spec: str,
    nodes: int,
    group: str | None,
    directory: Path,
    seed: int,
    given: FileFormat = PLAIN,
) -> Parts:
    """Write one NPZ file per node into `directory`; see `share_out`."""
    shares = share_out(data, test, schema, spec, nodes, group, seed, given)
    judged = shares.test.with_features(schema.features_of(shares.test.features), schema.names)
    return Parts(_write_parts(shares, directory), judged, shares.table(), shares)


def write_shares(shares: Shares, directory: Path) -> None:
    """Write one file per node, and test.npz. Raises DataError."""
    try:
        _write_parts(shares, directory)
        _write(directory / "test.npz", shares.test, shares.schema)
    except OSError as error:
        raise DataError(f"cannot write in {directory}: {error.strerror}") from None


def _write_parts(shares: Shares, directory: Path) -> tuple[Path, ...]:
    directory.mkdir(parents=True, exist_ok=True)
    parts = enumerate(shares.parts)
    return tuple(_write(directory / f"part-{i}.npz", part, shares.schema) for i, part in parts)


def share_out(
    data: Path | Arrays,
    test: Path | Arrays | None,
    schema: Schema,
    spec: str,
    nodes: int,
    group: str | None,
    seed: int,
    given: FileFormat = PLAIN,
) -> Shares:
    """Divide a data file as `spec` defines (see data/datasets/partition.py).

    Without `test`, the published test rows are used, or a fifth of the rows. Raises DataError or
    ConfigError.
    """
    if test is None:
        test = data.test if isinstance(data, Arrays) else testing_part(data)
    name, _ = parse_partition(spec)
    shape = schema.shape if schema.extractor else ()
    schema = schema.without_extractor()
    rng = np.random.default_rng(seed)
    if name == "by-group":
        rows, groups = read_groups(data, task_of(schema).builder, group, given)
    else:
        rows = read(data, schema=schema, given=given)
        groups = None
    kept = np.arange(len(rows))
    if test is None:
        kept, held = draw_validation(rows, TEST_SHARE, rng)
        if not (kept.size and held.size):
            raise DataError(f"{rows.source}: too few rows for a test; add --test FILE")
        judged = rows.take(held)
    else:
        judged = read(test, schema=schema, given=given)
    rows = rows.take(kept)
    chosen = None if groups is None else groups[kept]
    channels = shape[1] if len(shape) == 2 else schema.inputs // schema.windowing.length
    return Shares(schema, list(share_rows(spec, rows, chosen, nodes, channels, rng)), judged, rows)


def _write(path: Path, part: Dataset, schema: Schema) -> Path:
    readings = raw_readings(part.features, schema)
    if schema.is_signal or is_long(schema.shape):
        windows = readings.reshape(-1, *schema.shape)
        np.savez(path, X=windows, y=part.targets, rate=schema.rate_hz)
    else:
        np.savez(path, X=readings, y=part.targets)
    return path
