"""Measures whether differential privacy for a stretch of time leaves a model worth sharing.

Run it as scripts/bench/privacy private-series [FOLDER] [--quick] [--only PART].

FOLDER has household_power_hourly.npz, and in machines/ the sets of the benchmark `healthy`. Without
it, homes are simulated. Logs are cut into successive parts, one for each device.

The examples of anomaly detection and forecasts overlap, so one stretch of time changes many. Each
stretch is charged for all of them. Disjoint windows are tried too, if they are short enough.

Each result is the error of the shared private model on the median device, as a share of the error
of the model that this device learns alone. A figure is the median of all sets. Private clusters
refuse these tasks because the shared model gains less than 5 %, so that is the target.
The method favours the private model: it loses nothing in gossip, its inputs have the true scale of
all devices, and its learning rate and its windows are those with the best test result.
"""

import math
import statistics
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.course import plan_course
from gossipfl.cluster.privacy.learner import OwnNoise, PrivateLearner
from gossipfl.cluster.privacy.ledger import Account, Book
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.common.options import read_options
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.data.transforms.targets import measure_scale
from gossipfl.data.windows import Windowing
from gossipfl.learning.trainer.training import Trainer
from gossipfl.tasks.forecasting.evaluation import split_newest
from gossipfl.tasks.forecasting.examples import LEADS
from gossipfl.tasks.forecasting.forecasts import backtest, baseline_errors, calibrate_intervals
from gossipfl.tasks.forecasting.series import Series
from gossipfl.tasks.manifests import DEFAULT_CLUSTER, make_manifest, manifest_for
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ModelSpec
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.anomaly_detection.healthy.logs import DAY_S, HOUR_S, Log, read_set
from scripts.bench.subjects.forecasting.clusters import (
    HELD,
    TEST,
    examples,
    read_home,
    simulate_homes,
)
from scripts.bench.subjects.forecasting.public import STEPS, WEEK, cut

TERMS: Final = Privacy(epsilon=3)
STRETCHES_S: Final = {"hour": HOUR_S, "day": DAY_S}
SETS: Final = ("heating", "solar", "turbines", "servers")
DEVICES_MAX: Final = small(16, 2)
LEARNT_DAYS, TESTED_DAYS = small((14, 3), (5, 2))
HOME_WEEKS: Final = small(15, 3)
# The baseline of a forecast reads this many days before its origin.
BASELINE_DAYS: Final = 59
OWN_ROUNDS: Final = small(400, 2)
BLOCKS: Final = 30
# The learning rate of private steps follows from an epsilon. These span a factor of 100.
RATES: Final = small((0.003, 0.03, 0.3, 3.0), (0.3,))

# The error on the test rows of the device with this number.
Judge = Callable[[TrainedModel, int], float]


@attrs.frozen
class Fleet:
    """The training examples of each device, in the order of time.

    step_s: seconds between two rows.  per_step: examples that end in each row.
    reach: rows that one example reads.
    """

    name: str
    schema: Schema
    parts: Sequence[Dataset]
    judge: Judge
    step_s: float
    per_step: int
    reach: int

    def choices(self, stretch_s: float) -> Iterator[tuple[list[Dataset], int]]:
        """Sets of examples, each with the most of them that one stretch changes on a device."""
        rows = math.ceil(stretch_s / self.step_s)
        most = max(map(len, self.parts))
        yield list(self.parts), min(most, (rows + self.reach - 1) * self.per_step)
        if self.per_step == 1:
            apart = [each.take(np.arange(0, len(each), self.reach)) for each in self.parts]
            yield apart, math.ceil((rows - 1) / self.reach) + 1


def joined(parts: Sequence[Dataset]) -> Dataset:
    features, targets = (
        np.concatenate([getattr(each, name) for each in parts]) for name in ("features", "targets")
    )
    return Dataset(features=features, targets=targets, columns=parts[0].columns, source="all")


def manifest_of(schema: Schema, rows: Dataset, *, linear: bool = False) -> Manifest:
    scaled = attrs.evolve(schema, target_scale=measure_scale(rows.targets.astype(np.float32)))
    return manifest_for("bench", scaled, ModelSpec(linear=linear), DEFAULT_CLUSTER)


def train_plain(schema: Schema, rows: Dataset) -> TrainedModel:
    """The default model of the task, without noise: the best one on a tenth of the rows."""
    manifest = manifest_of(schema, rows)
    scale = own_scale(manifest.standardise, rows)
    inputs = prepare(manifest.input_basis(), rows, scale)
    # In blocks, because neighbouring examples are alike.
    is_held = np.arange(len(rows)) * BLOCKS // len(rows) % 10 == 9
    train, held = (inputs.take(np.flatnonzero(each)) for each in (~is_held, is_held))
    trainer = Trainer(manifest.model(), train, held, manifest.training, seed=0)
    parameters = manifest.initial_model()
    tried = []
    for done in range(OWN_ROUNDS):
        parameters = trainer.fit(parameters, np.zeros_like(parameters)).parameters
        if done % 5 == 0:
            tried.append((trainer.evaluate(parameters).loss, parameters))
    return TrainedModel(manifest, min(tried, key=lambda each: each[0])[1], scale)


def train_private(fleet: Fleet, parts: Sequence[Dataset], changed: int) -> Iterator[TrainedModel]:
    """The mean model of a private training run, for each of RATES.

    changed: the number of examples that the noise has to hide together.
    """
    rows = joined(parts)
    every = joined(fleet.parts)
    manifest = manifest_of(fleet.schema, every, linear=True)  # the default of private clusters
    scale = own_scale(manifest.standardise, every)
    inputs = prepare(manifest.input_basis(), rows, scale)
    members = [(serial, bytes([serial] * 32)) for serial in range(1, max(8, len(parts)) + 1)]
    # The noise of pairs cancels in the mean, and the own noise of each device remains.
    sigma = changed * plan_course(TERMS, members, bytes(16)).own * math.sqrt(len(parts))
    for rate in RATES:
        learner = PrivateLearner(manifest.model(), inputs, None, Privacy(epsilon=rate))
        budget = TERMS.open_budget(Book(Account(), lambda _: None), "bench")
        learner.begin(budget, OwnNoise(sigma, np.random.default_rng(0).bytes))
        parameters = np.zeros_like(manifest.initial_model())
        while not learner.has_ended:
            parameters = learner.fit(parameters, parameters).parameters
        yield TrainedModel(manifest, parameters, scale)


def measure(fleet: Fleet) -> dict[str, float]:
    """The result for each of STRETCHES_S."""
    own = [fleet.judge(train_plain(fleet.schema, each), at) for at, each in enumerate(fleet.parts)]

    def beside_own(model: TrainedModel) -> float:
        return statistics.median(fleet.judge(model, at) / each for at, each in enumerate(own))

    plain = beside_own(train_plain(fleet.schema, joined(fleet.parts)))
    every = manifest_of(fleet.schema, joined(fleet.parts), linear=True)
    scale = own_scale(every.standardise, joined(fleet.parts))
    blank = beside_own(TrainedModel(every, np.zeros_like(every.initial_model()), scale))
    progress(f"{fleet.name}, {len(own)} devices: {plain:.2f} without noise, {blank:.2f} untrained")
    found = dict.fromkeys(STRETCHES_S, math.inf)
    for name, stretch_s in STRETCHES_S.items():
        for parts, changed in fleet.choices(stretch_s):
            error = min(map(beside_own, train_private(fleet, parts, changed)))
            found[name] = min(found[name], error)
            progress(f"  one {name} changes {changed} of {len(parts[0])} examples: {error:.2f}")
    return found


def add_figures(figures: Figures, task: str, results: Sequence[dict[str, float]]) -> None:
    for name in STRETCHES_S:
        error = statistics.median(each[name] for each in results)
        figures.add(f"{task}-{name}", error, "of own error", ">=", 0.95)


def machines(name: str, logs: Sequence[Log], folder: Path) -> Fleet:
    """Anomaly detection. Its error is that of the next row, in which all columns count equally."""
    days = LEARNT_DAYS + TESTED_DAYS
    files = []
    for block in range(DEVICES_MAX):
        for log in logs:
            start_s = log.times_s[0] + block * days * DAY_S
            ends = [log.row_at(start_s + each * DAY_S) for each in (0, LEARNT_DAYS, days - 0.5)]
            if ends[0] < ends[1] < ends[2] < len(log) and len(files) < DEVICES_MAX:
                last = log.row_at(start_s + days * DAY_S)
                learnt = log.write(folder / f"{len(files)}-learnt.csv", ends[0], ends[1])
                files.append((learnt, log.write(folder / f"{len(files)}.csv", ends[1], last)))
    spec = read_options(ModelSpec, {"anomalies": True, "time_zone": "UTC"})
    schema = make_manifest(name, spec, like=files[0][0]).schema
    parts, tests = ([read(each[at], schema=schema) for each in files] for at in (0, 1))
    spread = joined(parts).targets.std(0)
    spread[spread == 0] = np.inf

    def judge(model: TrainedModel, device: int) -> float:
        rows = tests[device]
        return float(np.mean(np.abs(model.outputs(rows.features) - rows.targets) / spread))

    reach = schema.windowing.length + 1 + (schema.anomalies == "changes")
    return Fleet(f"anomalies-{name}", schema, parts, judge, schema.step_s, 1, reach)


def homes(series: Sequence[Series]) -> Fleet:
    """Forecasts of 48 hours. Each device finds by itself which share of the model it uses."""
    schema = Schema(
        columns=("power",),
        target=("power",),
        windowing=Windowing(horizon=1),
        step_s=float(HOUR_S),
        ahead=STEPS,
        kinds=(("power", "level"),),
    )
    wholes = [cut(each, 0, HOME_WEEKS * WEEK + TEST) for each in series]
    pasts = [cut(each, 0, len(each) - TEST) for each in wholes]
    schema = attrs.evolve(schema, errors=baseline_errors(pasts[0], schema))
    parts = [split_newest(examples(each, schema), schema, 0.1)[0] for each in pasts]

    def judge(model: TrainedModel, device: int) -> float:
        past = pasts[device]
        held = backtest(model, past, STEPS, len(past) - HELD)
        share = calibrate_intervals(held, 24, schema).share
        return backtest(model, wholes[device], STEPS, len(past)).root_mean_square(share)

    return Fleet("forecasts-homes", schema, parts, judge, HOUR_S, LEADS, BASELINE_DAYS * 24)


def _as_log(series: Series) -> Log:
    return Log("home", ("power",), series.times.astype(np.float64), series.values[:, None])


def main() -> None:
    parser = make_parser(__doc__, "two of the four sets of machines: under a minute")
    parser.add_argument("folder", nargs="?", type=Path, help="folder with real readings")
    parser.add_argument("--only", choices=("anomalies", "forecasts"), help="measure one task")
    arguments = parser.parse_args()
    folder = arguments.folder
    figures = Figures()
    if folder is None:
        series = simulate_homes(HOME_WEEKS + 3)[: small(None, 2)]
    else:
        series = read_home(folder / "household_power_hourly.npz")
    if arguments.only != "forecasts":
        sets = {"homes": [_as_log(each) for each in series]}
        for name in SETS[: 2 if arguments.quick else None] if folder else ():
            sets[name] = list(read_set(folder / "machines" / name).logs)
        results = []
        for name, logs in sets.items():
            with tempfile.TemporaryDirectory() as files:
                results.append(measure(machines(name, logs, Path(files))))
        add_figures(figures, "anomalies", results)
    if arguments.only != "anomalies":
        add_figures(figures, "forecasts", [measure(homes(series))])
    figures.finish()
