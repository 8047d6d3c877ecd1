"""Measures whether real devices learn better together than alone, on their last quarter.

all         each device has all of its earlier rows
few         each has few: two days of a machine, 20 patients, three rows of each class
newcomer    every second device has few, and only these are judged
unmet       every second device lacks a class, or else the range of its most telling input in which
            half of its later rows lie, and only these are judged; not for forecasts
three days  as newcomer, for forecasts, with three days of readings before each of them

A ratio is an error divided by that of a lone node, which has the device's rows and no neighbour.
"train" is `gossipfl train` on these rows. "cloud" is for tables: extra trees that have the rows of
all devices, and the device's name as an input.
Errors of classes count as at least 5 %. A device is worse off if its error is 2 % higher, or
2 points for classes, and far worse off if it is over 10 % higher. "by chance" is the same for a
lone run with the next random seed. Forecasts, the cloud and the controls take long, so they have
only the first random seed.

"rival" is the error of the best of `gossipfl train`, ridge regression and extra trees on the
device's own rows, chosen on its validation rows. "beside" divides the cluster's error by that.

The untouched fleets run only if --only names them. Never choose a setting by their results.
The group `tables` has them and the fleets of `tuning`.

The errors of each fleet and seed are kept in build/bench/fleet-errors, and are used again while the
code and the options stay the same. So calls for single fleets can run side by side, and a last
call for all of them only sums up. The answers of scikit-learn are kept in
build/bench/rival-answers, and are used again for the same rows, whatever the product's code.
"""

import argparse
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.common.options import read_options
from gossipfl.data.datasets.named import find_file
from gossipfl.lab.gains.cases import Holdouts
from gossipfl.lab.gains.fleet import Fleet, read_fleet
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.runtime.kernels import prepare_model
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.common.private import add_privacy, figures_for
from scripts.bench.subjects.fleets.cases import (
    Errors,
    Measurer,
    always_young,
    with_gap,
)
from scripts.bench.subjects.fleets.cloud import cloud_python
from scripts.bench.subjects.fleets.marked import Marked, find_marked
from scripts.bench.subjects.fleets.sources import (
    FLEETS,
    GROUPS,
    MADE_UP,
    UNTOUCHED,
    Source,
    data_of,
)
from scripts.bench.subjects.fleets.stored import folder_for, load_or_measure
from scripts.bench.subjects.fleets.summary import add_fleets, add_group, add_young, mean_ratio

ROUNDS: Final = 600
QUICK_ROUNDS: Final = small(150, 3)
QUICK_FLEETS: Final = ("hospitals", "london", "watch")
QUICK_DEVICES: Final = 4
YOUNG: Final = "three days"
WORST_MAX: Final = 1.10
# The group of the fleets of `tuning` and `untouched`.
TABLES: Final = "tables"
# The group of the fleets of all folders of --marked.
MARKED: Final = "marked"
CHANGING_OPTIONS: Final = "quick", "controls", "no_cloud", "privacy"
HEADINGS: Final = (
    *("alone", "rival", "together", "ratio", "beside"),
    *("train", "ridge", "trees", "cloud", "pooled", "worse"),
)


def _read_options(names: Sequence[str]) -> argparse.Namespace:
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of three fleets, in fewer rounds")
    parser.add_argument(
        "--only", action="append", default=[], choices=names, help="a group or a fleet; repeatable"
    )
    parser.add_argument(
        "--marked",
        action="append",
        default=[],
        type=Path,
        metavar="FOLDER",
        help="a group of other fleets, as marked.py describes them; repeatable",
    )
    parser.add_argument("--seeds", type=int, default=1, help="number of random seeds")
    parser.add_argument("--controls", action="store_true", help="also train on pooled rows")
    parser.add_argument("--no-cloud", action="store_true", help="leave out the cloud")
    add_privacy(parser)
    asked = parser.parse_args()
    if not all(map(find_marked, asked.marked)):
        parser.error("a folder of --marked has no FLEET/set.json")
    return asked


def _measure(
    name: str, source: Source | Path, seed: int, asked: argparse.Namespace
) -> Iterator[tuple[str, Errors]]:
    devices = QUICK_DEVICES if asked.quick else None
    python = cloud_python() if isinstance(source, Path) or source.is_table else None
    make_measurer = partial(
        Measurer,
        rounds=QUICK_ROUNDS if asked.quick else ROUNDS,
        has_controls=(asked.controls or SMOKE) and not seed,
        cloud=None if seed or asked.no_cloud else python,
        rival=python,
        privacy=asked.privacy,
    )
    if isinstance(source, Path):
        fleet, few = Marked.read(source, devices).prepare(seed)
        yield from _measure_with(make_measurer(fleet), few)
    elif not (source.is_forecast and seed):
        fleet = read_source(name, source, seed, devices, is_private=bool(asked.privacy))
        yield from measure_cases(make_measurer(fleet), source)


def main() -> None:
    fleets = dict[str, Source | Path](small(FLEETS, MADE_UP))
    groups = dict[str, Sequence[str]](small(GROUPS, {"tuning": ("classes",)}))
    groups[TABLES] = [*groups["tuning"], *groups.get("untouched", ())]
    asked = _read_options([*groups, *fleets])
    usual = [name for name in fleets if name not in UNTOUCHED]
    for folder in asked.marked:
        marked = find_marked(folder)
        fleets.update(marked)
        groups[folder.name] = [*marked]
        groups[MARKED] = [*groups.get(MARKED, ()), *marked]
    named = [*asked.only, *groups.get(MARKED, ())]
    chosen = named or (small(QUICK_FLEETS, usual) if asked.quick else usual)
    names = dict.fromkeys(name for each in chosen for name in groups.get(each, [each]))
    results = defaultdict[str, dict[str, list[Errors]]](lambda: defaultdict(list))
    lines = [_line("fleet", "rows", *HEADINGS)]
    stored = folder_for({option: getattr(asked, option) for option in CHANGING_OPTIONS})
    for name in names:
        for seed in range(asked.seeds):
            measure = partial(_measure, name, fleets[name], seed, asked)
            if isinstance(fleets[name], Path):  # its files can change
                cases = dict(measure())
            else:
                cases = load_or_measure(stored / f"{name}-{seed}.json", measure)
            for case, errors in cases.items():
                results[case][name].append(errors)
                lines.append(_line(name, case, *_cells(errors)))
                progress(lines[-1])
    print(*lines, sep="\n")
    _sum_up(results, groups, figures_for(asked.privacy))


def _sum_up(
    results: dict[str, dict[str, list[Errors]]],
    groups: Mapping[str, Sequence[str]],
    figures: Figures,
) -> None:
    """results: by case and fleet."""
    for (errors,) in results.pop(YOUNG, {}).values():
        add_young(figures, errors)
    for case, runs in results.items():
        add_fleets(figures, case, runs)
    for group, members in groups.items():
        # A mean over a part of a group would be recorded under the name of the whole.
        if group != "series" and results["all"].keys() >= {*members}:
            cases = {case: {name: runs[name] for name in members} for case, runs in results.items()}
            add_group(figures, group, cases)
    worst = max(mean_ratio(seeds) for runs in results.values() for seeds in runs.values())
    figures.add("worst_ratio", worst, "x", "<=", WORST_MAX)
    figures.finish(is_repeatable=True)


def read_source(
    name: str, source: Source, seed: int, devices: int | None, *, is_private: bool = False
) -> Fleet:
    """A private cluster has no running means, so the models beside it get none either."""
    data = find_file(data_of(name, source))
    progress(f"reading {name}")
    options = {**source.options, "seed": seed} | ({"history": False} if is_private else {})
    fleet = read_fleet(data, None, read_options(TrainSpec, options))
    prepare_model(fleet.manifest)
    return evolve(fleet, holdouts=dict(islice(fleet.holdouts.items(), devices)))


def measure_cases(measurer: Measurer, source: Source) -> Iterator[tuple[str, Errors]]:
    whole = measurer.fleet.holdouts
    few = {
        name: each.shortened(source.few, is_by_class=source.is_by_class)
        for name, each in whole.items()
    }
    return _measure_with(measurer, few, is_forecast=source.is_forecast)


def _measure_with(
    measurer: Measurer, few: Holdouts, *, is_forecast: bool = False
) -> Iterator[tuple[str, Errors]]:
    whole = measurer.fleet.holdouts
    yield "all", measurer.everyone(whole)
    yield "few", measurer.everyone(few)
    yield "newcomer", measurer.every_second(few)
    if is_forecast:
        yield YOUNG, measurer.every_second({name: always_young(x, 3) for name, x in whole.items()})
    else:
        gaps = {name: with_gap(whole[name], place) for place, name in enumerate(whole)}
        yield "unmet", measurer.every_second(gaps)


def _line(fleet: str, case: str, *cells: str) -> str:
    return f"{fleet:16} {case:10} " + " ".join(f"{cell:>8}" for cell in cells)


def _cells(errors: Errors) -> list[str]:
    means = errors.alone.mean(), errors.rival.mean(), errors.together.mean()
    others = errors.train, errors.ridge, errors.trees, errors.cloud, errors.pooled
    ratios = mean_ratio([errors]), mean_ratio([errors.beside_rival]), *map(errors.ratio, others)
    cells = [
        *(f"{mean:.1%}" if errors.is_share else f"{mean:.4g}" for mean in means),
        *(f"{ratio:.3f}" for ratio in ratios),
        f"{errors.worse(errors.together)} of {len(errors.names)}",
    ]
    return ["-" if cell.startswith("nan") else cell for cell in cells]
