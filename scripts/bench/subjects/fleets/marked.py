"""Fleets of tables whose rows are marked for learning or for the test.

Such a fleet is a folder with a DEVICE.csv.gz for each device, and a set.json that names the
`target`. The column `part` marks each row as `old`, `new` or `test`. A device with few rows has
only its new ones. The column `time` is no input.
"""

import csv
import gzip
import json
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.common.options import read_options
from gossipfl.lab.gains.fleet import Fleet, read_whole_devices
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.runtime.kernels import prepare_model
from gossipfl.tasks.holdout import LAST_QUARTER, Holdout
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.sound_rows import rows_for_scales

EARLIER: Final = "old", "new"
FEW: Final = ("new",)
TEST: Final = ("test",)
Cells = NDArray[np.str_]


@frozen
class Table:
    """The log of one device.  parts: the mark of each row."""

    header: Sequence[str]
    cells: Cells
    parts: Cells

    @classmethod
    def read(cls, path: Path, *, keeps_times: bool = False) -> Table:
        """Without marks, the last quarter is the test."""
        content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
        header, *rows = csv.reader(content.decode().splitlines())
        cells = np.array(rows)
        if "part" in header:
            parts = cells[:, header.index("part")]
        else:
            parts = np.where(np.arange(len(rows)) < LAST_QUARTER.begin * len(rows), "new", "test")
        dropped = ("part",) if keeps_times else ("time", "part")
        names = [name for name in header if name not in dropped]
        return cls(names, cells[:, [*map(header.index, names)]], parts)

    def rows(self, parts: Sequence[str]) -> Cells:
        return self.cells[np.isin(self.parts, parts)]

    def write(self, path: Path, parts: Sequence[str]) -> Path:
        with path.open("w", newline="") as file:
            csv.writer(file).writerows([self.header, *self.rows(parts).tolist()])
        return path


@frozen
class Marked:
    """tables: by the name of each device."""

    target: str
    tables: Mapping[str, Table]

    @classmethod
    def read(
        cls,
        folder: Path,
        devices: int | None = None,
        target: str = "",
        *,
        keeps_times: bool = False,
    ) -> Marked:
        """devices: only this many.  target: replaces set.json."""
        files = sorted(folder.glob("*.csv*"))[:devices]
        tables = {
            file.name.partition(".")[0]: Table.read(file, keeps_times=keeps_times) for file in files
        }
        return cls(target or json.loads((folder / "set.json").read_text())["target"], tables)

    def prepare(self, seed: int) -> tuple[Fleet, dict[str, Holdout]]:
        """The fleet with all earlier rows, and its devices with few. No test row is screened."""
        spec = read_options(TrainSpec, {"target": self.target, "seed": seed})
        whole: dict[str, Holdout] = {}
        few: dict[str, Holdout] = {}
        with tempfile.TemporaryDirectory() as temporary:
            folder = Path(temporary)
            for name, table in self.tables.items():
                table.write(folder / f"{name}.csv", EARLIER)
            manifest, _, _ = read_whole_devices(folder, None, spec)
            schema = manifest.schema
            builder = task_of(schema).builder
            for name, table in self.tables.items():
                later = builder.read(table.write(folder / f"{name}.test.csv", TEST), spec.format)
                new = table.write(folder / f"{name}.new.csv", FEW)
                for holdouts, path in ((whole, folder / f"{name}.csv"), (few, new)):
                    rows = builder.read_examples(path, spec.format).dated
                    usable = rows_for_scales(rows, schema, is_supervised=True)
                    holdouts[name] = Holdout(schema, usable, later, "the marked rows")
        prepare_model(manifest)
        return Fleet(manifest, spec, whole, {}), few


def find_marked(folder: Path) -> dict[str, Path]:
    """The fleets in a folder, by names that begin with its name."""
    described = sorted(folder.glob("*/set.json"))
    return {f"{folder.name}_{file.parent.name}": file.parent for file in described}
