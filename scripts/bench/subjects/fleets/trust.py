"""Measures prediction intervals and estimates of a missing input, on real fleets with values.

Each device has its own model from a simulated cluster, which it does not fit again. It answers its
later rows in their order, and gets labels six to eleven rows late, six at a time. Coverage counts
after 30 labels.

covered   devices with over 130 later rows whose 90 % interval holds 85 to 95 % of the values
thirds    those of which that is true in each third of their predicted values
highest   the values that the interval holds, for the highest tenth of each device's answers
beyond    the same for rows beyond the known readings, with a model of `train` that has not met one
          side of the most telling input, and gets no further labels
width     the mean width in deviations of the target; "best" is a constant one, chosen in hindsight
missing   the error without the most telling input, divided by that with a typical reading in its
          place; "never" is `train` without that input
held      the values that the interval holds without that input
limits    the error with all inputs, divided by that without straight lines and the limit of 0
"""

from pathlib import Path
from statistics import fmean, geometric_mean
from typing import Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.assessing.assessment import assess
from gossipfl.answers.measured.intervals import calibrate
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.training import train_alone, train_together
from gossipfl.learning.answers.table import ROWS_MAX
from gossipfl.tasks.holdout import Holdout
from scripts.bench.common.figures import SMOKE, Figures, make_parser, small
from scripts.bench.subjects.fleets.cases import with_gap
from scripts.bench.subjects.fleets.gains import QUICK_DEVICES, QUICK_ROUNDS, ROUNDS, read_source
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP

USUAL: Final = ("air", "heating", "rivers", "towers", "turbines")
DELAY: Final = 6
FIRST_LABELS: Final = small(30, 9)
LATER_MIN: Final = small(130, 20)


@frozen
class Coverage:
    """Of one device. The module's docstring explains the fields."""

    share: float
    thirds: list[float]
    highest: float
    width: float
    best: float
    held: float


@frozen
class Device:
    missing: float
    never: float | None
    limits: float
    beyond: float | None
    coverage: Coverage | None


def main() -> None:
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of each fleet, in fewer rounds")
    parser.add_argument("--only", action="append", choices=USUAL, help="a fleet; repeatable")
    parser.add_argument(
        "--folder",
        action="append",
        nargs=2,
        default=[],
        metavar=("PATH", "TARGET"),
        help="another fleet, with a file for each device; repeatable",
    )
    parser.add_argument("--controls", action="store_true", help="also train without the input")
    asked = parser.parse_args()
    made_up = MADE_UP["classes"]
    sources = {name: FLEETS[name] for name in asked.only or (() if asked.folder else USUAL)}
    for path, target in asked.folder:
        sources[path] = evolve(made_up, convert=None, options={"target": target})
    if SMOKE:
        sources = {"values": evolve(made_up, options={"target": "power"})}
    fleets = {}
    for name, source in sources.items():
        fleet = read_source(name, source, 0, QUICK_DEVICES if asked.quick else None)
        holdouts = [*fleet.holdouts.values()]
        models = train_together(fleet, holdouts, QUICK_ROUNDS if asked.quick else ROUNDS)
        pairs = zip(holdouts, models, strict=True)
        fleets[name] = [_measure(fleet, *pair, asked.controls or SMOKE) for pair in pairs]
        print(_line(Path(name).name, fleets[name]), flush=True)
    devices = [device for fleet in fleets.values() for device in fleet]
    print(_line("all", devices))
    figures = Figures()
    if covered := [_is_right(device.coverage.share) for device in devices if device.coverage]:
        figures.add("devices_covered", 100 * fmean(covered), "%", ">=", 85)
        highest = [fmean(shares) for shares in map(_highest, fleets.values()) if shares]
        figures.add("highest_tenth_covered", fmean(highest), "%", ">=", 80)
        figures.add("highest_tenth_covered_worst_fleet", min(highest), "%", ">=", 80)
    if beyond := [fmean(shares) for shares in map(_beyond, fleets.values()) if shares]:
        figures.add("beyond_covered", fmean(beyond), "%", ">=", 70)
        figures.note("beyond_covered_worst_fleet", [min(beyond)], "%")
    ratios = [geometric_mean(device.missing for device in fleet) for fleet in fleets.values()]
    figures.add("missing_ratio", geometric_mean(ratios), "x", "<=", 0.8)
    figures.finish()


def _measure(fleet: Fleet, holdout: Holdout, model: TrainedModel, has_control: bool) -> Device:
    later = holdout.later
    schema = holdout.schema
    plain = evolve(model, experience=None)

    def error(model: TrainedModel, rows: Dataset) -> float:
        return float(np.sqrt(np.square(assess(model, rows.features).answers - rows.targets).mean()))

    lanes = zip(schema.rules, schema.places, strict=True)
    numbers = [places[0] for rule, places in lanes if rule.kind == "number"]
    means = holdout.earlier.features.mean(0)
    telling = max(numbers, key=lambda place: error(plain, _with(later, place, means[place])))
    blind = _with(later, telling, np.nan)
    never = None
    if has_control:
        without = train_alone(fleet, evolve(holdout, earlier=_with(holdout.earlier, telling, 0)))
        never = error(without, _with(later, telling, 0)) / error(plain, blind)
    return Device(
        missing=error(model, blind) / error(plain, blind),
        never=never,
        limits=error(model, later) / error(plain, later),
        beyond=_cover_beyond(train_alone(fleet, with_gap(holdout, 0)), later),
        coverage=_cover(model, later, blind.features) if len(later) > LATER_MIN else None,
    )


def _with(rows: Dataset, place: int, reading: float) -> Dataset:
    features = rows.features.copy()
    features[:, place] = reading
    return evolve(rows, features=features)


def _cover(model: TrainedModel, later: Dataset, blind: Float32Array) -> Coverage:
    assert model.experience is not None
    answers = model.outputs(later.features)
    first = FIRST_LABELS + DELAY
    bounds = []
    for row in range(first, len(later), DELAY):
        known = slice(max(0, row - DELAY + 1 - ROWS_MAX), row - DELAY + 1)
        intervals = calibrate(answers[known], later.targets[known])
        present = evolve(model, experience=evolve(model.experience, intervals=intervals))
        rows = np.stack([later.features[row : row + DELAY], blind[row : row + DELAY]], axis=1)
        assessment = assess(present, np.concatenate(rows))
        bounds.append(np.array([assessment.low, assessment.high]).reshape(2, -1, 2))
    low, high = np.concatenate(bounds, axis=1)
    targets = later.targets[first:]
    holds, holds_blind = ((low <= targets) & (targets <= high)).T
    by_answer = holds[np.argsort(answers[first:, 0])]
    thirds = np.array_split(by_answer, 3)
    return Coverage(
        share=holds.mean(),
        thirds=[third.mean() for third in thirds],
        highest=by_answer[-len(holds) // 10 :].mean(),
        width=(high - low)[:, 0].mean() / targets.std(),
        best=2 * np.quantile(np.abs(answers[first:] - targets), 0.9) / targets.std(),
        held=holds_blind.mean(),
    )


def _cover_beyond(model: TrainedModel, later: Dataset) -> float | None:
    assessment = assess(model, later.features)
    extent = model.experience.extent if model.experience else None
    if extent is None or assessment.low is None or assessment.high is None:
        return None
    is_beyond = (later.features != np.clip(later.features, *extent)).any(1)
    holds = (assessment.low <= later.targets) & (later.targets <= assessment.high)
    return float(holds[is_beyond].mean()) if is_beyond.sum() >= FIRST_LABELS else None


def _highest(devices: list[Device]) -> list[float]:
    return [100 * device.coverage.highest for device in devices if device.coverage]


def _beyond(devices: list[Device]) -> list[float]:
    return [100 * device.beyond for device in devices if device.beyond is not None]


def _is_right(share: float) -> bool:
    return bool(0.85 <= share <= 0.95)


def _line(name: str, devices: list[Device]) -> str:
    cells = [f"{name:10}"]
    for field in "missing", "never", "limits":
        ratios = [getattr(device, field) for device in devices]
        if None not in ratios:
            cells.append(f"{field} {geometric_mean(ratios):.2f}")
    if long := [device.coverage for device in devices if device.coverage]:
        shares = [coverage.share for coverage in long]
        cells += [
            f"covered {sum(map(_is_right, shares))} of {len(long)}",
            f"({min(shares):.0%} to {max(shares):.0%})",
            f"thirds {sum(all(map(_is_right, coverage.thirds)) for coverage in long)}",
            f"highest {fmean(_highest(devices)):.0f}%",
            f"width {fmean(coverage.width for coverage in long):.2f}",
            f"best {fmean(coverage.best for coverage in long):.2f}",
            f"held {fmean(coverage.held for coverage in long):.0%}",
        ]
    if beyond := _beyond(devices):
        cells.append(f"beyond {fmean(beyond):.0f}%")
    return "  ".join(cells)
