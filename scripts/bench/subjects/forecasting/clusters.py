"""Measures forecasts of the next 48 hours, and the coverage of their prediction intervals.

Run it as scripts/bench/forecasting [FOLDER] [--quick].

FOLDER has household_power_hourly.npz (one home of four years) and bike_weather.csv.gz (rented
bicycles with the weather). Without it, homes are simulated. public.py lists further homes
and sunshine that it can have. LightGBM is compared if it is installed.
"""

import gzip
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.homes import make_homes
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.lab.simulation.experiment import Experiment, run
from gossipfl.lab.simulation.population import Rows
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.training_fields import VALUES_CLIP_NORM
from gossipfl.tasks.forecasting.evaluation import ForecastFitter, split_newest
from gossipfl.tasks.forecasting.examples import make_pairs
from gossipfl.tasks.forecasting.forecasts import (
    backtest,
    baseline_errors,
    calibrate_intervals,
    first_share,
    with_operators,
)
from gossipfl.tasks.forecasting.intervals import BINS
from gossipfl.tasks.forecasting.series import Series
from scripts.bench.common.environments import CACHE
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.subjects.forecasting.public import (
    STEPS,
    WEEK,
    Tested,
    cut,
    hourly,
    measure_alone,
    print_weights,
    write_home,
)

TEST: Final = small(2 * WEEK, 3 * 24)
ROUNDS: Final = small(400, 5)
HELD: Final = small(10, 3) * 24
TREES: Final = {
    **{"objective": "regression", "learning_rate": 0.05, "num_leaves": 15, "verbose": -1},
    **{"min_data_in_leaf": 50, "bagging_fraction": 0.5, "bagging_freq": 1, "num_threads": 1},
}
# The tested fortnights end this number of weeks before the newest reading.
BACK: Final = (4, 9)


@attrs.frozen
class Fleet:
    """weeks: of history for training.  known: whether the other columns are known in advance."""

    name: str
    devices: Sequence[Series]
    weeks: int


def read_home(path: Path) -> list[Series]:
    """Eight half-years of one home. The first hour is Saturday, 23 December 2006, 17:00."""
    found = np.load(path)
    load = np.concatenate([found["y_train"], found["y_test"]])
    first = 324_137
    length = len(load) // 8  # hours since 1970
    return [hourly(load[i * length :][:length], first=first + i * length) for i in range(8)]


def read_bicycles(path: Path, *, weather: bool) -> list[Series]:
    """Four quarters of a year, from Friday, 1 December 2017, on."""
    with gzip.open(path, "rt") as file:
        names, *rows = [line.strip().split(",") for line in file]
    table = {name: np.array([row[place] for row in rows]) for place, name in enumerate(names)}
    known = [table[name].astype(float) for name in ("temp", "hum", "rain", "sun", "wind", "snow")]
    known += [table["open"] == "Yes", table["holiday"] != "No Holiday"]
    beside = np.stack(known, 1).astype(float)
    target = table["target"].astype(float)
    length = 2190
    return [
        hourly(
            target[i * length :][:length],
            beside[i * length :][:length] if weather else None,
            first=420_024 + i * length,
        )
        for i in range(4)
    ]


def simulate_homes(weeks: int) -> list[Series]:
    """Homes with a heat pump, whose inhabitants use more when they are awake at home."""
    found = []
    for number, home in enumerate(make_homes(small(8, 5), weeks, seed=5)):
        rng = np.random.default_rng(number)
        power = 0.2 + 2.5 * home.heating + 0.4 * home.people * rng.gamma(1, 1, len(home.people))
        found.append(hourly(power.reshape(-1, 12).mean(1)))
    return found


def learn(parts: Sequence[Dataset], schema: Schema, seed: int) -> tuple[list[TrainedModel], float]:
    """The models of all devices after ROUNDS exchanges, and the bytes that one has sent."""
    counts = list(map(len, parts))
    features, targets = (
        np.concatenate([getattr(each, part) for each in parts]) for part in ("features", "targets")
    )
    rows = Dataset(features=features, targets=targets, columns=schema.names, source="the fleet")
    schema = attrs.evolve(schema, target_scale=measure_scale(parts[0].targets.astype(np.float32)))
    manifest = Manifest(
        cluster="bench",
        schema=schema,
        training=TrainingSettings(
            **{"clip_norm": VALUES_CLIP_NORM, **ForecastFitter.tuned_training}
        ),
        seed=seed,
    )
    few = rows.take(np.arange(0, len(rows), max(1, len(rows) // 200)))
    experiment = Experiment(
        manifest=manifest,
        nodes=len(counts),
        partition="by-group" if len(counts) > 1 else "iid",
        rounds=ROUNDS,
        evaluate_every=ROUNDS,
        seed=seed,
    )
    found = list[TrainedModel]()

    def keep(candidates: Any) -> None:
        for each in candidates:
            parameters = each.member.complete(each.replica.average)
            found.append(TrainedModel(manifest, parameters.copy(), each.member.scale))

    groups = np.repeat(np.arange(len(counts)), counts)
    result = run(experiment, Rows(train=rows, validation=few, test=few, groups=groups), finish=keep)
    return found, float(np.mean(result.sent_bytes))


def examples(series: Series, schema: Schema) -> Dataset:
    _, inputs, targets = make_pairs(series, schema, "a device")
    return Dataset(features=inputs, targets=targets, columns=schema.names, source="a device")


class Test:
    """The forecasts for one fortnight, by devices of a mesh and by new ones."""

    def __init__(self, fleet: Fleet, back: int, new: Sequence[Series] = ()) -> None:
        fleet = small(fleet, attrs.evolve(fleet, devices=fleet.devices[:2], weeks=2))
        known = fleet.devices[0].known.shape[1]
        columns = ("power", *(f"known{place}" for place in range(known)))
        self.schema = Schema(
            columns=columns,
            target=("power",),
            windowing=Windowing(horizon=1),
            step_s=3600.0,
            ahead=STEPS,
            kinds=tuple((name, "level") for name in columns),
        )
        ends = [len(each) - back * WEEK for each in (*fleet.devices, *new)]
        begins = [end - TEST - (fleet.weeks + 1) * WEEK for end in ends]
        whole = [
            cut(each, begin, end)
            for each, begin, end in zip((*fleet.devices, *new), begins, ends, strict=True)
        ]
        past = [cut(each, 0, len(each) - TEST) for each in whole]
        mesh = len(fleet.devices)
        self.schema = attrs.evolve(self.schema, errors=baseline_errors(past[0], self.schema))
        self.parts = [examples(each, self.schema) for each in past[:mesh]]
        kept = [split_newest(each, self.schema, 0.1)[0] for each in self.parts]
        self.models, self.sent = learn(kept, self.schema, seed=back)
        self.mesh = list[Tested]()
        self.new = list[Tested]()
        for series, before, model in zip(whole, past, self.models, strict=False):
            held = backtest(model, before, STEPS, max(0, len(before) - HELD))
            intervals = calibrate_intervals(held, 24, self.schema)
            tested = backtest(model, series, STEPS, len(before))
            self.mesh.append(Tested(tested, intervals))
        none = np.zeros(BINS)
        for series in whole[mesh:]:
            # A week of readings is all that it has.
            week = cut(series, len(series) - TEST - WEEK, len(series))
            tested = backtest(self.models[0], week, STEPS, WEEK)
            self.new.append(
                Tested(tested, with_operators(none, none, self.schema, first_share(self.schema)))
            )
        self.whole = whole
        self.past = past


def errors(tested: Sequence[Tested]) -> tuple[float, float]:
    """Root mean squared errors of the model and of the usual day."""
    ours = [(each.past.truth - each.past.values(each.intervals.share)).ravel() for each in tested]
    seasonal = [(each.past.truth - each.past.seasonal).ravel() for each in tested]
    model, plain = (float(np.sqrt(np.nanmean(np.concatenate(e) ** 2))) for e in (ours, seasonal))
    return model, plain


def boosted_trees(test: Test) -> float | None:
    """The error of LightGBM on each device alone, with the same inputs. None without it."""
    try:
        import lightgbm
    except ImportError:
        return None
    apart = []
    for series, past, rows in zip(test.whole, test.past, test.parts, strict=False):
        learnt = lightgbm.Dataset(rows.features, rows.targets[:, 0], params=TREES)
        model = lightgbm.train(TREES, learnt, 150)
        found = backtest(_Trees(model, test.models[0].manifest), series, STEPS, len(past))  # type: ignore[arg-type]
        apart.append((found.truth - found.values(1.0)).ravel())
    return float(np.sqrt(np.nanmean(np.concatenate(apart) ** 2)))


@attrs.frozen
class _Trees:
    model: Any
    manifest: Manifest

    def outputs(self, inputs: NDArray[np.float32]) -> NDArray[np.float64]:
        return np.asarray(self.model.predict(inputs))[:, None]


def measure(figures: Figures, fleet: Fleet, backs: Sequence[int], most: float) -> list[float]:
    """Error beside the usual day.  Returns how often the ranges of each device held."""
    results = list[float]()
    trees = list[float]()
    rivals = list[float]()
    shares = [list[float]() for _ in fleet.devices]
    for back in backs:
        test = Test(fleet, back)
        ours, seasonal = errors(test.mesh)
        rival = boosted_trees(test)
        results.append(ours / seasonal)
        trees += [] if rival is None else [ours / rival]
        rivals += [] if rival is None else [rival / seasonal]
        for own, each in zip(shares, test.mesh, strict=True):
            own.append(each.held())
        used = np.mean([each.intervals.share for each in test.mesh])
        progress(
            f"{fleet.name}, {back} weeks earlier: error {ours:.3f}, usual day {seasonal:.3f}, "
            f"LightGBM {rival or np.nan:.3f}; {used:.0%} of the model; range held "
            f"{np.mean([own[-1] for own in shares]):.1f} %"
        )
    name = fleet.name.replace(" ", "-")
    figures.add(
        f"{name}-error", float(np.mean(results)), "of usual day", "<=", most, runs=len(backs)
    )
    figures.note(f"{name}-range-held", np.mean(shares, 0).tolist(), "%")
    if rivals:
        figures.note(f"{name}-lightgbm-error", rivals, "of usual day")
    if trees and fleet.weeks == 4:
        figures.add(f"{name}-beside-lightgbm", float(np.mean(trees)), "of its error", "<=", 0.98)
    return [float(np.mean(own)) for own in shares]


def main() -> None:
    parser = make_parser(__doc__, "one fortnight: under a minute")
    parser.add_argument("folder", nargs="?", type=Path, help="folder with real readings")
    parser.add_argument("--only", choices=("mesh", "alone"), help="clusters, or single devices")
    parser.add_argument(
        "--tuning", action="store_true", help="the data on which to choose settings"
    )
    parser.add_argument("--fit", action="store_true", help="print first weights of the baseline")
    arguments = parser.parse_args()
    folder = arguments.folder
    figures = Figures()
    if folder is None and (arguments.fit or arguments.only == "alone"):
        parser.error("name a folder with real readings")
    if arguments.fit:
        print_weights(folder)
        return
    if arguments.only != "alone":
        measure_mesh(figures, folder, BACK[:1] if arguments.quick else BACK)
    if SMOKE and folder is None:
        folder = write_home(CACHE, simulate_homes(20)[0])
    if arguments.only != "mesh" and folder is not None:
        measure_alone(figures, folder, quick=arguments.quick, tuning=arguments.tuning)
    figures.finish()


def measure_mesh(figures: Figures, folder: Path | None, backs: Sequence[int]) -> None:
    """Devices that learn together."""
    if folder is None:
        homes = simulate_homes(20)
        shares = measure(figures, Fleet("simulated homes", homes[: small(None, 2)], 7), backs, 1.0)
    else:
        homes = read_home(folder / "household_power_hourly.npz")
        shares = measure(figures, Fleet("home", homes, 15), backs, 0.93)
        shares += measure(figures, Fleet("home with 4 weeks", homes, 4), backs, 1.0)
        path = folder / "bike_weather.csv.gz"
        path = path if path.exists() else folder / "tables" / path.name
        bikes = Fleet("bicycles with weather", read_bicycles(path, weather=True), 7)
        shares += measure(figures, bikes, (2,), 0.68)
    new = [each for back in backs for each in Test(Fleet("", homes[:4], 7), back, homes[4:]).new]
    figures.add("range-held-least", float(np.mean(shares)), "%", ">=", 87)
    figures.add("range-held-most", float(np.mean(shares)), "%", "<=", 93)
    figures.add("range-held-worst-device", min(shares), "%", ">=", 82)
    figures.add("range-held-best-device", max(shares), "%", "<=", 97)
    found = [each.held() for each in new]
    figures.add("range-held-new-device-least", float(np.mean(found)), "%", ">=", 85)
    figures.add("range-held-new-device-most", float(np.mean(found)), "%", "<=", 95)
    short = Test(Fleet("", homes[:4], 4), backs[0])
    figures.add("parameters", short.models[0].parameters.size, "numbers", "<=", 1000)
    figures.add("sent", short.sent / 1000, "kB", "<=", 40)
