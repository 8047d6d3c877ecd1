"""Samples of a device that cannot train. The gateway trains on them instead.

This is used only if the operator of the device permits it, because the readings leave the device.
"""

from typing import Any

import msgpack
import numpy as np
from numpy.typing import NDArray

from gossipfl.data.sampling.quota import quota_of
from gossipfl.errors import RemoteProtocolError, StateError
from gossipfl.protocol.wire.messages import SAMPLES_MAX


class Uploads:
    """The newest rows of one device.

    inputs, classes: number of features and of classes. rows_max: older rows are removed,
        apart from the newest few of each class.
    wanted: number of the next row.
    """

    def __init__(self, inputs: int, classes: int, rows_max: int) -> None:
        self.wanted = 0
        self._classes = classes
        self._rows_max = rows_max
        self._layout = np.dtype([("class", "<u2"), ("features", "<f4", (inputs,))])
        self._rows = np.empty(0, self._layout)

    @property
    def features(self) -> NDArray[np.float32]:
        """f32[rows, inputs], the oldest first."""
        return np.ascontiguousarray(self._rows["features"], np.float32)

    @property
    def labels(self) -> NDArray[np.int64]:
        """The class of each row."""
        return self._rows["class"].astype(np.int64)

    def take(self, first: int, content: bytes) -> None:
        """Add rows that continue the stored ones. Others are ignored, because the device repeats
        missing rows.

        Raises RemoteProtocolError for invalid rows.
        """
        rows = self._read(content)
        if first != self.wanted or self.wanted + len(rows) > SAMPLES_MAX:
            return
        self._rows = self._limited(np.concatenate([self._rows, rows]))
        self.wanted += len(rows)

    def _limited(self, rows: NDArray[Any]) -> NDArray[Any]:
        excess = len(rows) - self._rows_max
        if excess <= 0:
            return rows
        labels = np.unique(rows["class"])
        quota = quota_of(self._rows_max, len(labels))
        is_spared = np.zeros(len(rows), np.bool_)
        for label in labels:
            is_spared[np.flatnonzero(rows["class"] == label)[::-1][:quota]] = True
        return np.delete(rows, np.flatnonzero(~is_spared)[:excess])

    def _read(self, content: bytes) -> NDArray[Any]:
        if not content or len(content) % self._layout.itemsize:
            raise RemoteProtocolError(f"{len(content)} bytes are not a whole number of samples")
        rows = np.frombuffer(content, self._layout)
        if not np.isfinite(rows["features"]).all() or (rows["class"] >= self._classes).any():
            raise RemoteProtocolError("samples are not finite or have an unknown class")
        return rows

    def encode(self) -> bytes:
        packed: bytes = msgpack.packb([self.wanted, self._rows.tobytes()])
        return packed

    def restore(self, content: bytes) -> None:
        """Load the content of `encode`. Raises StateError."""
        try:
            wanted, rows = msgpack.unpackb(content, use_list=False)
            if type(wanted) is not int or not 0 <= wanted <= SAMPLES_MAX or type(rows) is not bytes:
                raise ValueError
            self._rows = self._limited(self._read(rows)) if rows else self._rows[:0]
            self.wanted = wanted
        except ValueError, TypeError, msgpack.UnpackException, RemoteProtocolError:
            raise StateError(
                "a device's samples are damaged: delete them, and it sends them again"
            ) from None
