"""Measures what differential privacy costs real fleets, with rows and with days as its unit.

A figure is the error of the nodes' answers in a simulated cluster, divided by that of an
unprotected lone node with the device's rows. `scripts/bench/fleets --help` describes the two cases.
Simulations have exact scales that cost no budget, and learn all rows as one batch.
"days" is the number of days on which the median device has rows to learn from.
"""

import argparse
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from statistics import fmean, geometric_mean, median
from typing import Final

import numpy as np

from gossipfl.common.time_units import DAY_S
from gossipfl.lab.gains.cases import Holdouts
from gossipfl.lab.gains.fleet import Fleet
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.fleets.cases import Measurer, with_gap
from scripts.bench.subjects.fleets.gains import QUICK_DEVICES, read_source
from scripts.bench.subjects.fleets.marked import Marked
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP

TERMS: Final = {"open": None, "rows": "epsilon=3", "days": "epsilon=3,per=day"}
DOWNLOADS: Final = small(("air", "rivers", "towers", "heating", "turbines"), ("classes",))
# The steps of a batch take 200, and the others mix them.
ROUNDS: Final = small(300, 3)
# Their devices have under 80 days, so they stay out of the mean that has a target.
SHORT: Final = "heating", "turbines"
RATIO_MAX: Final = 0.97
# "CASE_UNIT" -> a fleet -> its ratio for each random seed.
Ratios = Mapping[str, Mapping[str, Sequence[float]]]


def _read_options() -> argparse.Namespace:
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of each fleet")
    parser.add_argument(
        "folders",
        nargs="*",
        type=Path,
        metavar="FOLDER",
        help="a fleet with times, as fleets/marked.py describes it. By default, five downloads",
    )
    parser.add_argument(
        "--fleet",
        action="append",
        default=[],
        choices=DOWNLOADS,
        help="only this download, without the means over fleets; repeatable",
    )
    parser.add_argument("--seeds", type=int, default=1, help="number of random seeds")
    parser.add_argument("--only", action="append", choices=TERMS, help="a unit; repeatable")
    return parser.parse_args()


def _read(name: str | Path, seed: int, devices: int | None) -> tuple[Fleet, Holdouts]:
    """The fleet, and its devices with few rows."""
    if isinstance(name, Path):
        return Marked.read(name, devices, keeps_times=True).prepare(seed)
    source = small(FLEETS, MADE_UP)[name]
    fleet = read_source(name, source, seed, devices, is_private=True)
    return fleet, {device: rows.shortened(source.few) for device, rows in fleet.holdouts.items()}


def _measure(fleet: Fleet, few: Holdouts, units: Iterable[str]) -> Iterator[tuple[str, float]]:
    whole = fleet.holdouts
    gaps = {name: with_gap(whole[name], place) for place, name in enumerate(whole)}
    measurer = Measurer(fleet, ROUNDS, has_controls=False)
    for unit in units:
        measurer.privacy = TERMS[unit]
        for case, holdouts in ("newcomer", few), ("unmet", gaps):
            errors = measurer.every_second(holdouts)
            yield f"{case}_{unit}", errors.ratio(errors.together)


def _count_days(fleet: Fleet) -> float:
    """The median number of days on which a device has rows to learn from. NaN without times."""
    counts = []
    for holdout in fleet.holdouts.values():
        spans = holdout.earlier.spans
        if spans is None:
            return math.nan
        counts.append(len(np.unique(spans[:, 1] // DAY_S)))
    return median(counts)


def _add_means(figures: Figures, ratios: Ratios) -> None:
    """Adds the means over the fleets, and the share of the unprotected gain that a unit costs."""
    means = {name: _mean_by_seed(fleets.values()) for name, fleets in ratios.items()}
    for name, fleets in ratios.items():
        case, _, unit = name.partition("_")
        figures.note(f"all_{name}", means[name], "x")
        of_long = [seeds for fleet, seeds in fleets.items() if fleet not in SHORT]
        if of_long and unit == "days":
            figures.add_mean(f"long_{name}", _mean_by_seed(of_long), "x", "<=", RATIO_MAX)
        unprotected = means.get(f"{case}_open")
        if unprotected and unit != "open" and fmean(unprotected) < 1:
            lost = (fmean(means[name]) - fmean(unprotected)) / (1 - fmean(unprotected))
            figures.note(f"all_{name}_gain_lost", [100 * lost], "%", runs=len(unprotected))


def _mean_by_seed(fleets: Iterable[Sequence[float]]) -> list[float]:
    return [geometric_mean(ratios) for ratios in zip(*fleets, strict=True)]


def main() -> None:
    asked = _read_options()
    devices = QUICK_DEVICES if asked.quick else None
    figures = Figures()
    ratios = defaultdict[str, dict[str, list[float]]](lambda: defaultdict(list))
    for source in [*asked.fleet, *asked.folders] or DOWNLOADS:
        name = Path(source).name
        for seed in range(asked.seeds):
            fleet, few = _read(source, seed, devices)
            for case, ratio in _measure(fleet, few, asked.only or TERMS):
                ratios[case][name].append(ratio)
                progress(f"{name} {case} {ratio:.3f}")
        figures.note(f"{name}_days", [_count_days(fleet)], "days", runs=asked.seeds)
    for case, fleets in ratios.items():
        for name, seeds in fleets.items():
            figures.note(f"{name}_{case}", seeds, "x")
    if not asked.fleet:  # a mean over a part would be recorded under the name of the whole
        _add_means(figures, ratios)
    figures.finish(is_repeatable=True)
