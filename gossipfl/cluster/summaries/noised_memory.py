"""The noised sums of all batches of a device, added up."""

from typing import Any

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.batches.noised_sums import noised_sums
from gossipfl.cluster.privacy.noise import RandomBytes
from gossipfl.cluster.privacy.units import Units
from gossipfl.cluster.summaries.batch_rehearsal import cells_of
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.learning.rehearsal.encoding import SummaryCodec, key_of
from gossipfl.learning.rehearsal.summary import Summary


class NoisedMemory:
    """All that it holds may leave the device.

    shares: f64[cells] of the newest batch. None before the first one of this definition.
    distils: whether that is a later batch of values; see privacy/batches/distilling.py.
    """

    def __init__(self, manifest: Manifest, stored: Any = None) -> None:
        """stored: a result of `encode`. Sums of other classes or scales stay as their summaries."""
        schema = manifest.schema
        self.shares: Float64Array | None = None
        self.distils = False
        self._codec = SummaryCodec(schema)
        self._cells = cells_of(manifest)
        self._layout = key_of(schema.names, schema.classes, schema.input_scale, schema.target_scale)
        self._sums: Float64Array = np.zeros(self._cells.shape)
        self._earlier: list[Summary] = []
        if stored is None:
            return
        layout, sums, shares, distils, earlier, whole = stored
        self._earlier = self._codec.decode(earlier if layout == self._layout else whole)
        if layout == self._layout:
            self._sums += np.frombuffer(sums, "<f8").reshape(self._cells.shape)
            self.shares = np.array(shares) if shares else None
            self.distils = distils

    def add(
        self,
        rows: Dataset | None,
        cost: float,
        random_bytes: RandomBytes,
        units: Units | None = None,
    ) -> None:
        """Call it once for a batch, after it has paid this cost. See `noised_sums`."""
        units = units or Units.rows(len(rows or ()))
        self.distils = self._cells.has_values and self.shares is not None
        sums, counts = noised_sums(
            self._cells, rows, cost, random_bytes, units=units, distils=self.distils
        )
        self._sums += sums
        self.shares = counts / units.count

    def summaries(self) -> list[Summary]:
        return [*self._cells.summarise(self._sums), *self._earlier][: self._codec.capacity]

    def encode(self) -> tuple[object, ...]:
        """Plain values for the node's store."""
        shares = [] if self.shares is None else self.shares.tolist()
        summaries = map(self._codec.encode, (self._earlier, self.summaries()))
        return self._layout, self._sums.astype("<f8").tobytes(), shares, self.distils, *summaries
