"""Piecewise-linear inputs: a small model learns curves and steps of a column, as trees do.

Beside its value, a column gives one input for each piece between two of its knots. The input rises
from 0 to 1 within the piece (Gorishniy et al. 2022, arXiv:2203.05556). The knots are quantiles of
the operator's file, so that the pieces have equal numbers of its rows.

- A row has about 160 pieces. Finer ones make narrow tables more accurate, but in wide ones they
  only cost bytes.
- The first layer begins with about a third of the usual random weights (`first_scale` in the
  manifest). A message has 2 % of the parameters, so exchanges correct large random weights only
  slowly.
- In private clusters, pieces are scaled by the same factor as the other inputs.
- The outer pieces go on for one more width, so that values beyond the file still count.
- A released model can have other borders than the cluster, because it was trained on another file.
  `operator/releases/fitting.py` then fits the weights of the cluster's pieces to its answers.
"""

import itertools
from typing import Final

import attrs
import numpy as np

from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.common.limits import PIECES_MAX
from gossipfl.data.dataset import pieces
from gossipfl.data.transforms.outliers import faulty_readings
from gossipfl.data.transforms.steps import (
    UNLIMITED,
    Apply,
    Clip,
    Reshape,
    Steps,
    Take,
)
from gossipfl.errors import ConfigError

# Of each feature of a row. Empty: the feature has no pieces.
Knots = tuple[tuple[int, ...], ...]

# Knots are whole thousandths of a deviation, which are short in a manifest.
UNIT: Final = 1000
# Usual number of pieces: of a whole row, and the least and the most of a column. Narrow tables gain
# from finer pieces, and wide ones only cost bytes with them (scripts/bench/tables).
ROW_PIECES = 160
FEWEST = 4
MOST = 16
KNOT_MAX: Final = 1_000_000
# The outer pieces go on beyond their knots, by this multiple of their width.
BEYOND: Final = 1.0
# Readings that stand for a range. They are evenly spread over it.
SPREAD: Final = 101


def usual_pieces(width: int) -> int:
    """The default number of pieces of each column, for rows with `width` features."""
    return min(max(ROW_PIECES // width, FEWEST), MOST)


def measure_knots(features: Float32Array, pieces: int) -> Knots:
    """The knots for features f32[n, width]. Columns with two values have none.

    Faults, such as one 3e9 among 21 °C, are ignored.
    """
    found = list[tuple[int, ...]]()
    faults = faulty_readings(features)
    for place, column in enumerate(features.T):
        readings = column[~faults[place]] if place in faults else column
        sound = np.sort(readings).astype(np.float64)  # several times as fast as many quantiles
        places = np.linspace(0, len(sound) - 1, pieces + 1)
        borders = np.interp(places, np.arange(len(sound)), sound)
        scaled = (borders - sound.mean()) / (sound.std() or 1.0) * UNIT
        knots = np.unique(np.clip(scaled, -KNOT_MAX, KNOT_MAX).round()).astype(int).tolist()
        found.append(tuple(knots) if len(knots) > 2 else ())
    return tuple(found)


def even_knots(pieces: int) -> tuple[int, ...]:
    """The knots of a column whose readings are evenly spread over their range."""
    return measure_knots(np.linspace(0, 1, SPREAD, dtype=np.float32)[:, None], pieces)[0]


def respaced(knots: tuple[int, ...], pieces: int) -> tuple[int, ...]:
    """About the same quantiles, for another number of pieces."""
    if not knots:
        return ()
    places = np.linspace(0, len(knots) - 1, pieces + 1)
    found = np.unique(np.interp(places, np.arange(len(knots)), knots).round()).astype(int)
    return tuple(found.tolist()) if len(found) > 2 else ()


def check_knots(knots: Knots, width: int) -> None:
    """Raises ConfigError unless these are knots for rows with `width` features."""
    for each in knots:
        rises = all(low < high for low, high in itertools.pairwise(each))
        if not rises or len(each) not in (0, *range(3, PIECES_MAX + 2)):
            raise ConfigError(f"knots of a feature rise, and there are 3 to {PIECES_MAX + 1}")
        if not all(isinstance(knot, int) and abs(knot) <= KNOT_MAX for knot in each):
            raise ConfigError("knots are whole thousandths of a deviation")
    if knots and len(knots) != width:
        raise ConfigError("there are knots for each feature of a row, or for none")


@attrs.frozen
class Pieces:
    """A `Basis` that adds the pieces to standardised features.

    size: the deviation of the features, and how much a piece rises.
    table: f32[5, pieces]: start, slope, least and most input, and its mean.
    """

    knots: Knots
    size: float = 1.0
    columns: IndexArray = attrs.field(init=False, eq=False, repr=False)
    table: Float32Array = attrs.field(init=False, eq=False, repr=False)

    def __attrs_post_init__(self) -> None:
        columns, rows = [], []
        for column, knots in enumerate(self.knots):
            last = len(knots) - 2
            for place, (low, high) in enumerate(itertools.pairwise(knots)):
                least = -BEYOND if place == 0 else 0.0
                most = 1 + BEYOND if place == last else 1.0
                # The pieces have equal numbers of rows, so this is the mean.
                mean = 1 - (place + 0.5) / (last + 1)
                start, *levels = (self.size * each for each in (low / UNIT, least, most, mean))
                rows.append((start, UNIT / (high - low), *levels))
                columns.append(column)
        object.__setattr__(self, "columns", np.array(columns, np.int64))
        object.__setattr__(self, "table", np.array(rows, np.float32).reshape(-1, 5).T.copy())

    def inputs(self, raw: int) -> int:
        return raw + len(self.columns)

    def shape(self, raw: tuple[int, ...]) -> tuple[int, ...]:
        return (self.inputs(int(np.prod(raw))),)

    def transform(self, features: Float32Array) -> Float32Array:
        width = features.shape[1]
        found = np.empty((len(features), self.inputs(width)), np.float32)
        found[:, :width] = features
        low, slope, least, most, mean = self.table
        for rows in pieces(*found.shape):  # bounds the temporary arrays
            shares = features[rows, self.columns]  # become the share of each piece below the value
            shares -= low
            shares *= slope
            np.maximum(shares, least, out=shares)  # np.clip is slower with a limit for each column
            np.minimum(shares, most, out=shares)
            np.subtract(shares, mean, out=found[rows, width:])
        return found

    def steps(self, raw: int) -> Steps:
        """The features themselves pass as pieces without limits."""
        unchanged = np.array([[0], [1], [-UNLIMITED], [UNLIMITED], [0]], np.float32)
        low, slope, least, most, mean = np.hstack([unchanged.repeat(raw, 1), self.table])
        taken = Reshape((raw,)), Take(np.concatenate([np.arange(raw), self.columns]))
        shares = Apply("subtract", low), Apply("multiply", slope), Clip(least, most)
        return *taken, *shares, Apply("subtract", mean)
