"""Measures what differential privacy costs real fleets, with rows and with days as its unit.

A figure is the error of the nodes' answers in a simulated cluster, divided by that of
`gossipfl train` on the device's own rows. `scripts/bench/fleets --help` describes the two cases.
Simulations have exact scales that cost no budget, and learn all rows as one batch.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from statistics import geometric_mean
from typing import Final

from gossipfl.lab.gains.fleet import Fleet
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.fleets.cases import Holdouts, Measurer, shortened, with_gap
from scripts.bench.subjects.fleets.gains import QUICK_DEVICES, read_source
from scripts.bench.subjects.fleets.marked import Marked
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP

TERMS: Final = {"open": None, "rows": "epsilon=3", "days": "epsilon=3,per=day"}
DOWNLOADS: Final = small(("air", "heating", "turbines"), ("classes",))
# The steps of a batch take 200, and the others mix them.
ROUNDS: Final = small(300, 3)
# Their devices have under 80 days, so they stay out of the mean that has a target.
SHORT: Final = "heating", "turbines"
RATIO_MAX: Final = 0.97


def _read_options() -> argparse.Namespace:
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of each fleet")
    parser.add_argument(
        "folders",
        nargs="*",
        type=Path,
        metavar="FOLDER",
        help="a fleet with times, as fleets/marked.py describes it. By default, three downloads",
    )
    parser.add_argument("--seeds", type=int, default=1, help="number of random seeds")
    parser.add_argument("--only", action="append", choices=TERMS, help="a unit; repeatable")
    return parser.parse_args()


def _read(name: str | Path, seed: int, devices: int | None) -> tuple[Fleet, Holdouts]:
    """The fleet, and its devices with few rows."""
    if isinstance(name, Path):
        return Marked.read(name, devices, keeps_times=True).prepare(seed)
    source = small(FLEETS, MADE_UP)[name]
    fleet = read_source(name, source, seed, devices)
    return fleet, {device: shortened(rows, source.few) for device, rows in fleet.holdouts.items()}


def _measure(fleet: Fleet, few: Holdouts, units: Iterable[str]) -> Iterator[tuple[str, float]]:
    whole = fleet.holdouts
    gaps = {name: with_gap(whole[name], place) for place, name in enumerate(whole)}
    measurer = Measurer(fleet, ROUNDS, has_controls=False)
    for unit in units:
        measurer.privacy = TERMS[unit]
        for case, holdouts in ("newcomer", few), ("unmet", gaps):
            errors = measurer.every_second(holdouts)
            yield f"{case}_{unit}", errors.ratio(errors.together)


def main() -> None:
    asked = _read_options()
    devices = QUICK_DEVICES if asked.quick else None
    ratios = defaultdict[str, dict[str, list[float]]](lambda: defaultdict(list))
    for source in asked.folders or DOWNLOADS:
        name = Path(source).name
        for seed in range(asked.seeds):
            for case, ratio in _measure(*_read(source, seed, devices), asked.only or TERMS):
                ratios[case][name].append(ratio)
                progress(f"{name} {case} {ratio:.3f}")
    figures = Figures()
    for case, fleets in ratios.items():
        means = {name: geometric_mean(runs) for name, runs in fleets.items()}
        for name, mean in {**means, "all": geometric_mean(means.values())}.items():
            figures.note(f"{name}_{case}", [mean], "x", runs=asked.seeds)
        of_long = [mean for name, mean in means.items() if name not in SHORT]
        if of_long and case.endswith("days"):
            mean = geometric_mean(of_long)
            figures.add(f"long_{case}", mean, "x", "<=", RATIO_MAX, runs=asked.seeds)
    figures.finish()
