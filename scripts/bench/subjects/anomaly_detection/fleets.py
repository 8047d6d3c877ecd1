"""Fleets of similar devices with known events, from files or simulated, and their models.

The models are trained with the exchange of real nodes, in virtual time.
"""

import csv
import io
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.population import Rows
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.training_fields import VALUES_CLIP_NORM
from gossipfl.tasks.anomaly_detection.training import AnomalyFitter
from scripts.bench.common.figures import small
from tests.equipment.heat_pumps import COLUMNS, STEPS, make_heat_pumps

Exact = NDArray[np.float64]
Floats = NDArray[np.float32]
DEVICES: Final = small(8, 2)
EVENT = 1
NORMAL = 0
UNJUDGED = -1
ROUNDS: Final = small(150, 5)
WINDOW: Final = 10
WINDOWING: Final = Windowing(length=WINDOW, stride=1, horizon=1)


@frozen(eq=False)
class Stretch:
    """Successive rows of one device.

    rows: f64[n, c].  labels: i64[n], EVENT, NORMAL or UNJUDGED.
    normal: number of rows at the start from which the device learns.
    scored: number of columns to score, the first ones. The others are switches. None: all.
    """

    rows: Exact
    labels: NDArray[np.int64]
    normal: int
    scored: int | None = None


@frozen(eq=False)
class Fleet:
    """devices: the stretches of each.  new_rows: number of rows that a new device has."""

    name: str
    devices: list[list[Stretch]]
    new_rows: int


def heat_pumps(seed: int) -> Fleet:
    """Many days with a daily rhythm. The machines learn for ten of them."""
    pumps = make_heat_pumps(DEVICES, days=small(30, 18), sound_days=10, seed=seed)
    scored = len(COLUMNS) - 1
    devices = [[Stretch(p.readings, p.faults.astype(np.int64), 10 * STEPS, scored)] for p in pumps]
    return Fleet("heat pumps", devices, 2 * STEPS)


def engines(seed: int) -> Fleet:
    """Engines that wear until they fail, a row a flight, twelve engines a device.

    In C-MAPSS, the sensors move by 0.4, 1.1, 2.6 and 6.3 deviations until 140, 100, 60 and 20
    flights before the failure.
    """
    rng = np.random.default_rng(seed)
    gains = rng.uniform(6, 13, 12) * rng.choice([-1, 1], 12)

    def engine() -> Stretch:
        life = int(rng.integers(130, 340))
        left = np.arange(life)[::-1]
        wear = np.exp(-rng.uniform(0.018, 0.027) * left)
        rows = rng.normal(0, 0.3, 12) + np.outer(wear, gains) + rng.normal(size=(life, 12))
        labels = np.where(left < 20, EVENT, np.where(left < 60, UNJUDGED, NORMAL))
        return Stretch(rows, labels, 60)

    return Fleet("engines", [[engine() for _ in range(small(12, 3))] for _ in range(DEVICES)], 60)


def test_rigs(seed: int) -> Fleet:
    """Water pumps with a row a second, which run at another point each time, until a valve
    closes.
    """
    rng = np.random.default_rng(seed)
    mix = rng.normal(size=(3, 8))

    def run(own: Exact) -> Stretch:
        steps = 1100
        slow = np.empty((1100, 3))
        value = np.zeros(3)
        for step in range(steps):
            value = 0.97 * value + rng.normal(0, 0.24, 3)
            slow[step] = value
        rows = own + rng.normal(0, 1.5, 8) + slow @ mix * 0.5 + rng.normal(size=(steps, 8))
        start = int(rng.integers(500, 650))
        end = int(rng.integers(800, 1000))
        closed = np.clip((np.arange(steps) - start) / 40, 0, 1) * (np.arange(steps) < end)
        shift = np.zeros(8)
        shift[rng.permutation(8)[:3]] = rng.choice([-1, 1], 3) * rng.uniform(1, 3, 3)
        labels = ((np.arange(steps) >= start) & (np.arange(steps) < end)).astype(np.int64)
        return Stretch(rows + np.outer(closed, shift), labels, 400)

    means = rng.normal(0, 3, (DEVICES, 8))
    return Fleet("test rigs", [[run(own) for _ in range(4)] for own in means], 400)


SIMULATED: Final[tuple[Callable[[int], Fleet], ...]] = (heat_pumps, engines, test_rigs)
# Rows from which a device learns, by the name of a file. Other devices learn from a quarter.
LEARNING: Final = {"motes": 375, "engines": 60, "servers": 864, "pump": 400}
NEW: Final = {"motes": 125, "engines": 60, "servers": 288, "pump": 400}
GREY: Final = {"engines": 40}
# Machines, or runs of one, that a device watches. Of many, it is an eighth.
TOGETHER: Final = {"engines": 3, "pump": 4}


def read_fleets(folder: Path) -> Iterator[Fleet]:
    """A fleet for each .csv file. It has a column `device`, and the events in its last column."""
    for path in sorted(folder.glob("*.csv")):
        header, *lines = csv.reader(io.StringIO(path.read_text()))
        place = header.index("device")
        name = path.stem
        devices: dict[str, list[list[float]]] = {}
        for line in lines:
            cells = [cell for number, cell in enumerate(line) if number > max(1, place)]
            devices.setdefault(line[place], []).append(list(map(float, cells)))
        found = []
        for each in devices.values():
            table = np.array(each)
            labels = (table[:, -1] != 0).astype(np.int64)
            for start in np.flatnonzero(np.diff(labels, prepend=0) == 1):
                labels[max(0, start - GREY.get(name, 0)) : start] = UNJUDGED
            normal = LEARNING.get(name, len(table) // 4)
            found.append([Stretch(table[:, :-1], labels, normal)])
        size = max(TOGETHER[name], len(found) // DEVICES) if name in TOGETHER else 1
        parts = [found[start : start + size] for start in range(0, len(found), size)]
        found = [[stretch for device in part for stretch in device] for part in parts]
        yield Fleet(name, found, NEW.get(name, found[0][0].normal // 2))


@frozen(eq=False)
class Learnt:
    """models: of each device.  sent: bytes that a node has sent."""

    models: list[TrainedModel]
    sent: float


def changes(rows: NDArray[np.float64]) -> NDArray[np.float64]:
    """See gossipfl/tasks/anomaly_detection/features.py."""
    return np.diff(rows, axis=0, prepend=rows[:1])


def examples(rows: NDArray[np.float64], scored: int | None = None) -> tuple[Floats, Floats]:
    """(inputs, targets) of the forecasts of all rows from WINDOW on.

    scored: see `Stretch`. The others have their value in the next row, as in features.py.
    """
    features = rows.astype(np.float32)
    if scored is not None:
        features[:-1, scored:] = features[1:, scored:]
    firsts = WINDOWING.firsts(len(features), np.zeros(1, np.int64))
    return WINDOWING.cut_at(features, firsts), features[firsts + WINDOW, :scored]


def normal_examples(device: Sequence[Stretch]) -> Dataset:
    """The examples of a device's learning phase."""
    pairs = [examples(stretch.rows[: stretch.normal], stretch.scored) for stretch in device]
    features, targets = (np.concatenate(each) for each in zip(*pairs, strict=True))
    names = tuple(f"x{number}" for number in range(features.shape[1]))
    return Dataset(
        features=features,
        targets=targets,
        columns=names,
        source="a device",
        reach=WINDOWING.reach,
    )


def learn(
    devices: Sequence[Dataset],
    *,
    rounds: int = ROUNDS,
    standardise: str = "",
    hidden: Any = None,
    seed: int = 0,
    **training: Any,
) -> Learnt:
    """devices: the training rows of each."""
    features, targets = (
        np.concatenate([getattr(each, part) for each in devices])
        for part in ("features", "targets")
    )
    counts = list(map(len, devices))
    names = tuple(f"c{number}" for number in range(features.shape[1] // WINDOW))
    scored = names[: targets.shape[1]]
    schema = Schema(
        columns=names,
        target=scored,
        values=len(scored),
        windowing=WINDOWING,
        anomalies="levels",
        kinds=[(name, "level" if name in scored else "state") for name in names],
        # The operator creates the cluster from the file of one device.
        target_scale=measure_scale(devices[0].targets.astype(np.float32)),
    )
    parts = {} if hidden is None else {"layers": hidden}
    manifest = Manifest(
        cluster="bench",
        schema=schema,
        standardise=standardise or f"channel:{len(names)}",
        training=TrainingSettings(
            **{"clip_norm": VALUES_CLIP_NORM, **AnomalyFitter.tuned_training, **training}
        ),
        seed=seed,
        **parts,
    )
    rows = Dataset(features=features, targets=targets, columns=schema.names, source="the fleet")
    few = rows.take(np.arange(0, len(rows), max(1, len(rows) // 200)))
    groups = np.repeat(np.arange(len(counts)), counts)
    experiment = Experiment(
        manifest=manifest,
        nodes=len(counts),
        partition="by-group" if len(counts) > 1 else "iid",
        rounds=rounds,
        evaluate_every=rounds,
        seed=seed,
    )
    found = list[TrainedModel]()

    def keep(candidates: Any) -> None:
        for each in candidates:
            parameters = each.member.complete(each.replica.average)
            found.append(TrainedModel(manifest, parameters.copy(), each.member.scale))

    result = run(experiment, Rows(train=rows, validation=few, test=few, groups=groups), finish=keep)
    return Learnt(found, float(np.mean(result.sent_bytes)))


def errors_of(model: TrainedModel, rows: NDArray[np.float64]) -> Floats:
    """f32[n, c]: the forecast errors, with NaN for rows without a forecast."""
    scored = model.manifest.schema.values
    found = np.full((len(rows), scored), np.nan, np.float32)
    if len(rows) > WINDOW:
        inputs, targets = examples(rows, scored)
        found[WINDOW:] = targets - model.outputs(inputs)
    return found
