"""Stores the features of a stream's first training windows, which a restart would lose.

A model that trains on only the newest class forgets the others. Each window is written once, and a
class that has filled its share causes no further writes.
"""

import hashlib
import os
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import Final

import numpy as np

from gossipfl.common.arrays import Float32Array
from gossipfl.common.files import keep_namesake
from gossipfl.common.inventory import note_written
from gossipfl.common.systems import system
from gossipfl.data.schema import Schema

BYTES_MAX: Final = 16 * 2**20
MARK_BYTES: Final = 16


class KeptWindows:
    """A mark of the schema, and a record for each window. Those of another schema are replaced."""

    def __init__(self, path: Path, schema: Schema, renamed: Iterable[str] = ()) -> None:
        """renamed: the labels that `--labels` turns into classes."""
        self._path = path
        # A label can be spelt otherwise than its class, with up to 4 bytes for each character.
        width = 4 * max([32, *map(len, (*schema.classes, *renamed))])
        limits = schema.extractor.limits if schema.extractor else b""
        described = repr((schema.names, schema.classes, schema.target, schema.rate_hz, width))
        scale = np.array(schema.extractor.scale if schema.extractor else ()).tobytes()
        content = described.encode() + scale + limits
        self._mark = hashlib.blake2b(content, digest_size=MARK_BYTES).digest()
        fields = [("whole", "<u8"), ("label", f"S{width}"), ("features", "<f4", (schema.inputs,))]
        self._record = np.dtype(fields)
        self._room = BYTES_MAX // self._record.itemsize // max(1, len(schema.classes))
        self._counts = Counter[int]()

    def load(self) -> Iterator[tuple[int, Float32Array, list[str]]]:
        """The key, features and labels of each stretch. A torn end is left out."""
        records = np.zeros(0, self._record)
        with suppress(OSError), self._path.open("rb") as file:
            if file.read(MARK_BYTES) == self._mark:
                content = file.read(BYTES_MAX)
                records = np.frombuffer(content, self._record, len(content) // records.itemsize)
        records = records[np.isfinite(records["features"]).all(1) & (records["whole"] > 0)]
        for whole, places in groupby(range(len(records)), lambda at: int(records["whole"][at])):
            own = records[[*places]]
            labels = [each.decode(errors="replace") for each in own["label"]]
            yield whole, np.ascontiguousarray(own["features"]), labels

    def count(self, kind: int, windows: int) -> int:
        """How many of these windows of a class there is room for. They then count as stored."""
        found = max(0, min(windows, self._room - self._counts[kind]))
        self._counts[kind] += found
        return found

    def add(self, whole: int, features: Float32Array, labels: Sequence[str]) -> None:
        """Raises OSError."""
        records = np.zeros(len(labels), self._record)
        records["whole"] = whole
        records["features"] = features
        records["label"] = [each.encode() for each in labels]
        keep_namesake(self._path)
        note_written(self._path)
        with open(system.open_private(self._path, os.O_RDWR | os.O_CREAT), "r+b") as file:
            size = os.fstat(file.fileno()).st_size if file.read(MARK_BYTES) == self._mark else 0
            end = size and size - (size - MARK_BYTES) % records.itemsize
            file.truncate(file.seek(end))
            file.write(self._mark * (not end) + records.tobytes())
