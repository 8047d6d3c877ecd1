"""Measures whether models are right as often as they claim, and whether they name broken sensors.

Run it as scripts/bench/tables calibration [FOLDER] [--quick].

FOLDER has .csv or .csv.gz files in the order of time, each with a column `target`. Without it,
tables are simulated.
"""

import tempfile
import warnings
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np
from attrs import frozen
from numpy.typing import NDArray

import gossipfl
from gossipfl.answers.trained import UsableModel
from gossipfl.api.data import find_data
from gossipfl.learning.calibration import Claims
from gossipfl.learning.evaluation import evaluate_outputs
from gossipfl.learning.report import probabilities
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.tables.splits import read_table, write_simulated, write_table

DEVICES: Final = 8
ROUNDS: Final = small(150, 5)
# The newest fifth of each device's rows is for testing. It holds back a tenth of the others.
TEST = 0.2
HELD = 0.1
# With fewer rows, the difference between claims and answers is mostly chance.
ROWS_MIN: Final = small(2000, 100)
BINS: Final = 15
PAIRS: Final = small(5, 1)
BROKEN: Final = 6.0  # deviations by which a sensor is wrong
QUICK: Final = 2
# The settings of learning/calibration.py were chosen with the first tables, and those of
# answers/assessing/out_of_range.py with the second ones.
CHOSEN: Final = frozenset(("milling_failure", "phoneme_sound"))
CHOSEN_UNLIKE: Final = frozenset({
    *("air_quality", "appliance_energy", "gamma_telescope", "image_segments", "milling_failure"),
    *("occupancy", "phoneme_sound", "power_plant", "robot_sonar", "room_people", "satellite"),
    "steel_load",
})  # fmt: skip

Floats = NDArray[np.float32]
Places = NDArray[np.int64]
Flags = NDArray[np.bool_]


@frozen
class Rows:
    """features: f32[n, columns].  classes: i64[n]."""

    features: Floats
    classes: Places

    def take(self, chosen: Flags | Places) -> Rows:
        return Rows(self.features[chosen], self.classes[chosen])


def count_held(model: UsableModel, held: Rows) -> UsableModel:
    """The model with the temperature that follows from these rows."""
    outputs = model.outputs(held.features)
    targets = held.classes[:, None].astype(np.float32)
    found = evaluate_outputs("cross-entropy", outputs, targets)
    return attrs.evolve(model, temperature=found.temperature)  # type: ignore[misc]


def ask(model: UsableModel, rows: Rows) -> Claims:
    shares = probabilities(model.outputs(rows.features))
    return Claims(shares.max(1), shares.argmax(1) == rows.classes)


def error_of(parts: list[Claims]) -> float:
    """The mean distance between claimed and true accuracy, in percent (ECE)."""
    claimed, right = (
        np.concatenate([getattr(each, name) for each in parts]) for name in ("claimed", "right")
    )
    places = np.minimum((claimed * BINS).astype(int), BINS - 1)
    return 100 * float(np.abs(np.bincount(places, claimed - right)).sum() / len(right))


def measure_mesh(rows: Rows) -> tuple[float, float]:
    """The errors without and with temperatures, for devices that each have a part of the time."""
    rng = np.random.default_rng(0)
    count = len(rows.classes)
    device = np.arange(count) * DEVICES // count
    within = np.concatenate([np.linspace(0, 1, part) for part in np.bincount(device)])
    is_test = within > 1 - TEST
    is_held = ~is_test & (rng.random(count) < HELD)
    train = ~is_test & ~is_held
    found = gossipfl.simulate(
        (rows.features[train], rows.classes[train]),
        group=device[train],
        rounds=ROUNDS,
        evaluate_every=ROUNDS,
        held_back=0,
    )
    plain = list[Claims]()
    corrected = list[Claims]()
    for number, model in enumerate(found.models):
        own = device == number
        test = rows.take((device == number) & is_test)
        plain.append(ask(model.trained, test))
        corrected.append(ask(count_held(model.trained, rows.take(own & is_held)), test))
    return error_of(plain), error_of(corrected)


def measure_people() -> tuple[float, float]:
    """The same for people from whose exercises the model has not learnt."""
    watch: Any = find_data("watch")
    features = watch.examples
    classes = np.unique(watch.targets, return_inverse=True)[1]
    rows = Rows(features.reshape(len(features), -1), classes)
    plain = list[Claims]()
    corrected = list[Claims]()
    for pair in range(PAIRS):
        is_new = (watch.groups - 1) // 2 == pair
        known = features[~is_new], classes[~is_new]
        options = {"front_end": "none", **small({}, {"epochs": 1})}
        model = gossipfl.train(known, group=watch.groups[~is_new], **options)
        assert model.validation is not None
        # The last layer contains the temperature.
        cold = attrs.evolve(model.trained, temperature=1 / model.validation.temperature)  # type: ignore[misc]
        plain.append(ask(cold, rows.take(is_new)))
        corrected.append(ask(model.trained, rows.take(is_new)))
    return error_of(plain), error_of(corrected)


def measure_sensors(header: list[str], rows: list[list[str]], folder: Path) -> tuple[float, float]:
    """The share of the newest rows that are called unusual, and that of broken sensors that are
    named, in percent.
    """
    cut = round((1 - TEST) * len(rows))
    rng = np.random.default_rng(0)
    newest = np.array(rows[cut:], object)
    numbers = {
        place: np.array([row[place] for row in rows], float)
        for place, name in enumerate(header)
        if name != "target" and all(map(is_number, {row[place] for row in rows}))
    }
    places = [place for place, each in numbers.items() if len(np.unique(each)) > 2]
    broken = newest.copy()
    named = list[str]()
    for row, sign in zip(broken, rng.choice([-1, 1], len(broken)), strict=True):
        place = int(rng.choice(places))
        row[place] = str(float(row[place]) + sign * BROKEN * numbers[place].std())
        named.append(header[place])
    for name, part in (("learnt", rows[:cut]), ("newest", newest), ("broken", broken)):
        write_table(folder / f"{name}.csv", header, part)
    model = gossipfl.train(folder / "learnt.csv", target="target", epochs=1, models=1)
    usual, found = (model.unusual(folder / f"{name}.csv") for name in ("newest", "broken"))
    return 100 * float((usual != "").mean()), 100 * float((found == named).mean())


def is_number(text: str) -> bool:
    try:
        return bool(np.isfinite(float(text)))
    except ValueError:
        return False


def main() -> None:
    parser = make_parser(__doc__, f"only {QUICK} tables of each kind")
    parser.add_argument("folder", nargs="?", type=Path, help="tables with a column `target`")
    arguments = parser.parse_args()
    figures = Figures()
    warnings.simplefilter("ignore")  # of guesses about files
    people = measure_people()
    progress(f"new people: {people[0]:.1f} %, corrected {people[1]:.1f} %")
    errors = [people]
    sensors = list[tuple[float, float]]()
    with tempfile.TemporaryDirectory() as made, tempfile.TemporaryDirectory() as work:
        if arguments.folder is None:
            write_simulated(Path(made))
        most = QUICK if arguments.quick else None
        paths = sorted((arguments.folder or Path(made)).glob("*.csv*"))
        tables = [(path.name.partition(".")[0], path, *read_table(path)) for path in paths]
        large = [each for each in tables if len(each[3]) >= ROWS_MIN]
        words = [each for each in large if not is_number(each[3][0][each[2].index("target")])]
        for name, path, *_ in [each for each in words if each[0] not in CHOSEN][:most]:
            table = gossipfl.read(path, target="target")
            classes = np.unique(table.targets, return_inverse=True)[1]
            errors.append(measure_mesh(Rows(table.features, classes)))
            progress(f"{name}: {errors[-1][0]:.1f} %, corrected {errors[-1][1]:.1f} %")
        fresh = [each for each in large if each[0] not in CHOSEN_UNLIKE]
        for name, _, header, rows in fresh[:most]:
            sensors.append(measure_sensors(header, rows, Path(work)))
            usual, found = sensors[-1]
            progress(f"{name}: {usual:.1f} % of the newest rows unusual, {found:.0f} % if broken")
    plain, corrected = np.mean(errors, 0).tolist()
    progress(f"mean: {plain:.1f} %, corrected {corrected:.1f} %")
    if arguments.folder is not None and not arguments.quick:
        figures.add("calibration-error", corrected, "%", "<=", 3)
    tables_alone = float(np.mean([error for _, error in errors[1:]]))
    figures.add("calibration-error-known-machines", tables_alone, "%", "<=", 3)
    figures.add("calibration-error-new-people", people[1], "%", "<=", 10)
    usual, found = np.mean(sensors, 0).tolist()
    figures.add("usual-rows-called-unusual", usual, "%", "<=", 2)
    figures.add("broken-sensors-named", found, "%", ">=", 80)
    figures.finish()
