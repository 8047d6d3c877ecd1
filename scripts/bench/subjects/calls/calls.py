"""Measures the calls `predict` and `learn` on real nodes.

late     the error with labels that come six hours late, divided by that with them in the file
held     the share of true values in the 90 % intervals, if labels come four to eight hours late
paced    processor time and written bytes with both calls once a second, beside the last release
speed    single requests a second over HTTP while the node trains, beside FastAPI
memory   what a node that is never asked needs more than in the last release
lessons  the error after 30, 300 and 3,000 lessons, divided by that with the same rows in a file
orders   the error after a history in three orders and three ways, divided by that with a file
stream   the error of each next row on three devices that begin without rows, beside river
habits   how much of a lasting change in a part of its conditions a node follows, beside river
store    memory, restart and the cost of one `learn` with 100,000 lessons, or results for times
"""

import argparse
import tempfile
from functools import partial
from pathlib import Path

from scripts.bench.common.figures import SMOKE, Figures, make_parser, measure_part
from scripts.bench.subjects.calls import (
    habits,
    late,
    late_intervals,
    lessons,
    memory,
    orders,
    paced,
    speed,
    store,
    stream,
)
from scripts.bench.subjects.calls.taught import Log, read_logs
from scripts.bench.subjects.fleets.sources import FLEETS, data_of
from tests.equipment.dryer import write_log

PARTS = {"late": late.measure, "speed": speed.measure, "memory": memory.measure}
PARTS_OF_FLEETS = {
    "lessons": lessons.measure,
    "orders": orders.measure,
    "stream": stream.measure,
    "habits": habits.measure,
    "held": late_intervals.measure,
}
TAUGHT_FLEETS = "turbines", "heating", "air"


def _read_fleets(asked: argparse.Namespace, part: str) -> dict[str, list[Log]]:
    if asked.fleet:
        return {folder.name: read_logs(folder) for folder in asked.fleet}
    if asked.folder:
        folder, target = asked.folder
        return {"folder": read_logs(Path(folder), target)}
    fleets = {}
    for name in TAUGHT_FLEETS[:1] if asked.quick or part == "paced" else TAUGHT_FLEETS:
        source = FLEETS[name]
        fleets[name] = read_logs(Path(data_of(name, source)), source.options["target"])
    return fleets


def _measure(name: str, asked: argparse.Namespace, figures: Figures, place: Path) -> None:
    if name in PARTS_OF_FLEETS:
        PARTS_OF_FLEETS[name](figures, _read_fleets(asked, name))
        return
    if name == "paced":
        paced.measure(figures, _read_fleets(asked, name), is_quick=asked.quick)
        return
    if name == "store":
        store.measure(figures, place, asked.quick)
        return
    folder, target = asked.folder or (data_of("turbines", FLEETS["turbines"]), "P_avg")
    files = sorted(Path(folder).resolve().glob("*.csv"))
    place.mkdir()
    PARTS[name](figures, files, target, place, asked.quick)


def main() -> None:
    parser = make_parser(__doc__, "one device or fleet, in fewer rounds and seconds")
    names = [*PARTS, *PARTS_OF_FLEETS, "paced", "store"]
    parser.add_argument("--only", choices=names, help="run only this part")
    parser.add_argument(
        "--folder",
        nargs=2,
        metavar=("PATH", "TARGET"),
        help="another fleet than the turbines: a CSV file for each device, with ISO times first",
    )
    parser.add_argument(
        "--fleet",
        action="append",
        type=Path,
        metavar="FOLDER",
        help="another fleet for the parts without files, as in fleets/marked.py; repeatable",
    )
    asked = parser.parse_args()
    figures = Figures()
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as temporary:
        if SMOKE:
            write_log(Path(temporary, "dryer.csv"), 900, 900)
            asked.folder = temporary, "moisture"
        for name in [asked.only] if asked.only else names:
            measure_part(name, partial(_measure, name, asked, figures, Path(temporary, name)))
    figures.finish()
