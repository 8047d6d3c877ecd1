"""Made-up logs for the tests of this folder."""

import numpy as np

from gossipfl.data.dataset import FIRST_NUMBER, Dataset
from gossipfl.data.schema import Schema
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import draw_rehearsal
from gossipfl.learning.rehearsal.grouping import summarise_rows

PUMPS = Schema(columns=("noise", "flow"), target="state", classes=("ok", "worn", "leak"))
TURBINES = Schema(columns=("wind", "air"), target="power", target_scale=((300, 300),))
OK, WORN, LEAK = range(3)
CENTRES = np.array([(10, 50), (16, 50), (10, 58)])
START_S = 1_750_000_000


def log_of(features, targets, first_hour: int | None = 0) -> Dataset:
    """A row for each hour. Without a first hour, the rows have no dates."""
    numbers = np.arange(len(targets))
    moments = (
        FIRST_NUMBER + numbers if first_hour is None else START_S + 3600 * (first_hour + numbers)
    )
    features = np.ascontiguousarray(features, np.float32)
    columns = tuple(map(str, range(features.shape[1])))
    stamps = np.column_stack([np.ones(len(targets)), moments])
    return Dataset(features=features, targets=targets, columns=columns, source="", stamps=stamps)


def pump(rng, *states: int, count: int = 300, first_hour: int | None = 0) -> Dataset:
    targets = rng.choice(states, count)
    return log_of(rng.normal(CENTRES[targets]), targets, first_hour)


def power(wind):
    return np.minimum(wind**3, 1000)


def turbine(rng, low: float, high: float, count: int = 600, factor: float = 1.0) -> Dataset:
    features = rng.uniform((low, 0), (high, 20), (count, 2))
    return log_of(features, np.float32(rng.normal(factor * power(features[:, :1]), 10)))


def summaries_of(rows: Dataset, rng) -> list:
    return [summary for summary, _ in summarise_rows(rows, np.arange(len(rows)), rng)]


def rehearsal_of(schema: Schema, own: Dataset, summaries: list, rng):
    return draw_rehearsal([summaries], Coverage(schema, [own], rng), schema.inputs, rng)
