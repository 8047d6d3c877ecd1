"""Raw readings in clusters that standardise their inputs, which is the default.

`gossipfl device header cluster.py` writes the scales:

    rows = ScaledRows(RowFile("rows", inputs=3, classes=4), *cluster.SCALE)
"""

from gossipfl_device.numbers import Vector, zeros
from gossipfl_device.rows import Rows

TYPE_CHECKING = False  # type checkers assume True; boards lack these modules
if TYPE_CHECKING:
    from collections.abc import Sequence

# Standardised values beyond this limit are faults of a sensor. They are mirrored, so that they
# count like ordinary ones.
_REACH = 20.0


class ScaledRows(Rows):
    """Standardises samples, and the readings to classify, like the other nodes of the cluster.

    means, inverses: means and inverse deviations of the features, or of the channels of a window.
    pieces: further inputs, each for a part of a feature's range: number of the feature, start,
        slope, least, most and mean.
    """

    standardises = True

    def __init__(
        self,
        rows: Rows,
        means: Sequence[float],
        inverses: Sequence[float],
        pieces: Sequence[Sequence[float]] = (),
    ) -> None:
        self.inputs = rows.inputs + len(pieces)
        self.classes = rows.classes
        self.values = rows.values
        self._rows = rows
        self._means = means
        self._inverses = inverses
        self._pieces = pieces
        self._raw = zeros(rows.inputs)

    @property
    def count(self) -> int:  # type: ignore[override]
        return self._rows.count

    def read(self, place: int, features: Vector[float]) -> int:
        label = self._rows.read(place, self._raw)
        self._prepare(self._raw, features)
        return label

    def read_values(self, place: int) -> Vector[float]:
        return self._rows.read_values(place)

    def unscaled(self) -> Rows:
        return self._rows

    def prepared(self, features: Vector[float]) -> Vector[float]:
        found = zeros(self.inputs)
        self._prepare(features, found)
        return found

    def _prepare(self, features: Vector[float], out: Vector[float]) -> None:
        groups, count = len(self._means), len(features)
        for i in range(count):
            found = (features[i] - self._means[i % groups]) * self._inverses[i % groups]
            out[i] = _REACH * _REACH / found if abs(found) > _REACH else found
        for i, (column, start, slope, least, most, mean) in enumerate(self._pieces):
            share = (out[int(column)] - start) * slope
            out[count + i] = min(max(share, least), most) - mean
