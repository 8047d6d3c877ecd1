"""Checks what `gossipfl compare` claims, on rows that it has not seen.

The last fifth of each device's rows is held back, and `compare` gets the rest. The truth is the
error on that fifth in a simulated cluster, divided by that of a lone node. A claimed gain holds if
this ratio is below 1. A gain is large if it is below 0.85, where errors of classes count as at
least 5 %. The last release is judged by the same truth: by its text, and by its JSON.

claims    the verdicts for each device with its history, and for the fleet's new devices
shuffled  the verdicts for four devices, of which only the first keeps its targets
time      the processor time for three devices with 10,000 rows, divided by the last release's
"""

import json
import os
import resource
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.lab.gains.cases import Trial, every_second
from gossipfl.lab.gains.evidence import mean_errors
from gossipfl.lab.gains.fleet import Fleet
from scripts.bench.common.environments import ONE_THREAD, ROOT
from scripts.bench.common.figures import SMOKE, Figures, make_parser, progress, small
from scripts.bench.common.versions import unpack, variables_of
from scripts.bench.subjects.fleets.cases import Measurer, error_ratio
from scripts.bench.subjects.fleets.gains import QUICK_DEVICES, QUICK_ROUNDS, ROUNDS
from scripts.bench.subjects.fleets.marked import EARLIER, Marked, Table, find_marked
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP, data_of

RELEASE: Final = "c2b00989e"  # 0.11
KEPT: Final = 0.8
LARGE: Final = 0.85
SHUFFLED_DEVICES: Final = 4
TIMED_ROWS: Final = small(10_000, 100)


@frozen
class Checked:
    """One device. Whether each version has claimed a gain for it, and what was true."""

    claims: Mapping[str, bool]
    holds: bool
    is_large: bool


@frozen
class Result:
    """One fleet.

    history: whether the gain or the loss holds that was claimed for the whole fleet, if any.
    new_devices: whether each gain holds that was claimed for its new devices.
    """

    devices: Sequence[Checked]
    history: bool | None
    new_devices: Sequence[bool]


def with_last_fifth(marked: Marked) -> Marked:
    """Without times, it is the last fifth of each class, because such files are often sorted."""
    tables = {}
    for name, table in marked.tables.items():
        strata = np.zeros(len(table.cells))
        if _is_by_class(marked, table):
            strata = table.cells[:, table.header.index(marked.target)]
        parts = np.full(len(strata), "test")
        for stratum in np.unique(strata):
            rows = np.flatnonzero(strata == stratum)
            parts[rows[: round(KEPT * len(rows))]] = "new"
        tables[name] = evolve(table, parts=parts)
    return evolve(marked, tables=tables)


def _is_by_class(marked: Marked, table: Table) -> bool:
    has_classes = table.cells[0, table.header.index(marked.target)][0].isalpha()
    return has_classes and "time" not in table.header


def with_shuffled_neighbours(marked: Marked) -> Marked:
    """Only the first device keeps its targets.

    The others also swap theirs. Otherwise a hospital with older patients and more disease would
    still teach something true.
    """
    rng = np.random.default_rng(0)
    tables = dict([*marked.tables.items()][:SHUFFLED_DEVICES])
    first, *others = tables
    column = tables[first].header.index(marked.target)
    targets = rng.permutation(np.concatenate([tables[name].cells[:, column] for name in others]))
    for name in others:
        cells = tables[name].cells.astype(object)
        cells[:, column], targets = np.split(targets, [len(cells)])
        tables[name] = evolve(tables[name], cells=cells.astype(str))
    return evolve(marked, tables=tables)


def run_compare(tree: Path, marked: Marked, rounds: int, *options: str) -> str:
    """The output of the package in `tree`, for the earlier rows."""
    with tempfile.TemporaryDirectory() as folder:
        for name, table in marked.tables.items():
            table.write(Path(folder, f"{name}.csv"), EARLIER)
        words = ["compare", folder, "--target", marked.target, "--rounds", str(rounds), *options]
        variables = os.environ | ONE_THREAD | variables_of(tree)
        command = [sys.executable, "-m", "gossipfl", *words]
        return subprocess.run(
            command, env=variables, capture_output=True, check=True
        ).stdout.decode()


def _gaining(found: Mapping[str, Any]) -> set[str]:
    return {device["name"] for device in found["devices"] if device["verdict"] == "gain"}


def check_claims(released: Path | None, rounds: int, name: str, marked: Marked) -> Result:
    found = json.loads(run_compare(ROOT, marked, rounds, "--json"))
    gaining = {"now": _gaining(found)}
    if released is not None:
        lines = run_compare(released, marked, rounds).splitlines()
        gaining["release_text"] = {line.split()[0] for line in lines if line.endswith("less error")}
        gaining["release_json"] = _gaining(
            json.loads(run_compare(released, marked, rounds, "--json"))
        )
    fleet, _ = marked.prepare(seed=0)
    errors = Measurer(fleet, rounds, has_controls=False).everyone(fleet.holdouts)
    devices = []
    for device, together, alone in zip(errors.names, errors.together, errors.alone, strict=True):
        ratio = error_ratio(together, alone, is_share=errors.is_share)
        claims = {version: device in names for version, names in gaining.items()}
        devices.append(Checked(claims, bool(together < alone), ratio < LARGE))
        if ratio < LARGE or any(claims.values()):
            progress(f"{name} {device}: {together:.4g} for {alone:.4g}, claimed by {claims}")
    new_devices = [*_check_new_devices(marked, fleet, rounds, found["cases"])]
    verdicts = {case: each["verdict"] for case, each in found["cases"].items()}
    progress(f"{name}: {verdicts}; gains of new devices hold: {new_devices}")
    ratio = errors.ratio(errors.together)
    history = {"gain": ratio < 1, "worse": ratio > 1}.get(verdicts["history"])
    return Result(devices, history, new_devices)


def _check_new_devices(
    marked: Marked, fleet: Fleet, rounds: int, cases: Mapping[str, Any]
) -> Iterator[bool]:
    holdouts = {
        name: evolve(holdout, is_by_class=_is_by_class(marked, marked.tables[name]))
        for name, holdout in fleet.holdouts.items()
    }
    trial = Trial(evolve(fleet, holdouts=holdouts), rounds)
    is_share = bool(fleet.manifest.schema.classes)
    tests = ("few_rows", trial.with_few_rows, "alone"), ("no_labels", trial.without_labels, "fixed")
    for case, test, rival in tests:
        if cases[case]["verdict"] == "gain":
            devices = [[losses] for new in every_second(holdouts) for _, losses in test(new)]
            yield mean_errors(devices, "together", rival, is_share=is_share).change < 0


def count_false_gains(rounds: int, name: str, marked: Marked) -> int:
    """The gains that are claimed for the one right device or for the fleet, in the three cases."""
    shuffled = with_shuffled_neighbours(marked)
    cases = json.loads(run_compare(ROOT, shuffled, rounds, "--json"))["cases"]
    first = next(iter(shuffled.tables))
    claimed = [case for case, found in cases.items() if first in _gaining(found)]
    of_fleet = [case for case, found in cases.items() if found["verdict"] == "gain"]
    progress(f"{name}, shuffled: gains of {first} in {claimed}, and of the fleet in {of_fleet}")
    return len(claimed) + len(of_fleet)


def measure_time(released: Path, rounds: int) -> float:
    rng = np.random.default_rng(0)
    tables = {}
    for name in "abc":
        readings = rng.normal(size=(TIMED_ROWS, 8))
        power = readings[:, 0] * readings[:, 1] + readings[:, 2] + rng.normal(0, 0.3, TIMED_ROWS)
        cells = np.column_stack([readings, power]).round(3).astype(str)
        tables[name] = Table([*"abcdefgh", "power"], cells, np.full(TIMED_ROWS, "new"))
    seconds = []
    for tree in ROOT, released:
        run_compare(tree, Marked("power", tables), 1)  # compiles the kernels
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        run_compare(tree, Marked("power", tables), rounds)
        seconds.append(sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before)
    progress(f"{seconds[0]:.1f} s now, and {seconds[1]:.1f} s in the last release")
    return seconds[0] / seconds[1]


def add_claims(figures: Figures, results: Sequence[Result]) -> None:
    devices = [device for result in results for device in result.devices]
    large = [device for device in devices if device.is_large]
    figures.note("devices", [len(devices)], "devices")
    figures.note("large_gains", [len(large)], "devices")
    for version in devices[0].claims:
        holding = [device.holds for device in devices if device.claims[version]]
        named = [device.claims[version] for device in large]
        figures.note(f"{version}_claims", [len(holding)], "devices")
        for name, cases, aim in ("claims_that_hold", holding, 90), ("large_gains_named", named, 60):
            if cases and version == "now":
                figures.add(f"{version}_{name}", 100 * fmean(cases), "%", ">=", aim)
            elif cases:
                figures.note(f"{version}_{name}", [100 * fmean(cases)], "%")
    history = [result.history for result in results if result.history is not None]
    figures.note("fleet_claims", [len(history)], "claims")
    figures.note("fleet_claims_that_hold", [sum(history)], "claims")
    new_devices = [holds for result in results for holds in result.new_devices]
    figures.note("new_device_claims", [len(new_devices)], "claims")
    figures.note("new_device_claims_that_hold", [sum(new_devices)], "claims")


def main() -> None:
    sources = {name: each for name, each in small(FLEETS, MADE_UP).items() if each.is_table}
    parser = make_parser(__doc__, f"{QUICK_DEVICES} devices of one fleet, in fewer rounds")
    parser.add_argument("--only", choices=("claims", "shuffled", "time"), help="only this part")
    parser.add_argument(
        "--marked",
        action="append",
        default=[],
        type=Path,
        metavar="FOLDER",
        help="other fleets instead, as marked.py describes them; repeatable",
    )
    asked = parser.parse_args()
    rounds = QUICK_ROUNDS if asked.quick else ROUNDS
    read = partial(Marked.read, devices=QUICK_DEVICES if asked.quick else None, keeps_times=True)
    fleets = {name: read(path) for each in asked.marked for name, path in find_marked(each).items()}
    for name in [] if fleets else [*sources][: 1 if asked.quick else None]:
        source = sources[name]
        fleets[name] = read(Path(data_of(name, source)), target=source.options["target"])
    cut = [*map(with_last_fifth, fleets.values())]
    released = None if SMOKE else unpack(RELEASE)
    figures = Figures()
    if asked.only in (None, "time") and released is not None:
        figures.add("time", measure_time(released, rounds), "x", "<=", 5)
    with ProcessPoolExecutor() as pool:
        if asked.only in (None, "claims"):
            add_claims(figures, [*pool.map(partial(check_claims, released, rounds), fleets, cut)])
        if asked.only in (None, "shuffled"):
            false_gains = sum(pool.map(partial(count_false_gains, rounds), fleets, cut))
            figures.note("shuffled_fleets", [len(fleets)], "fleets")
            figures.add("gains_beside_shuffled", false_gains, "claims", "<=", 0)
    figures.finish()
