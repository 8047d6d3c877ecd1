"""Measures the calls `predict` and `learn` on real nodes.

speed    single requests a second over HTTP while the node trains, beside FastAPI
stream   the error of each next row on three devices that begin without rows, beside river
habits   how much of a lasting change in a part of its conditions a node follows, beside river
"""

import argparse
import tempfile
from functools import partial
from pathlib import Path

from scripts.bench.common.figures import SMOKE, Figures, make_parser, measure_part
from scripts.bench.subjects.calls import habits, speed, stream
from scripts.bench.subjects.calls.taught import Log, read_logs
from scripts.bench.subjects.fleets.sources import FLEETS, data_of
from tests.equipment.dryer import write_log

PARTS_OF_FLEETS = {"stream": stream.measure, "habits": habits.measure}
TAUGHT_FLEETS = "turbines", "heating", "air"


def _read_fleets(asked: argparse.Namespace) -> dict[str, list[Log]]:
    if asked.fleet:
        return {folder.name: read_logs(folder) for folder in asked.fleet}
    if asked.folder:
        folder, target = asked.folder
        return {"folder": read_logs(Path(folder), target)}
    fleets = {}
    for name in TAUGHT_FLEETS[:1] if asked.quick else TAUGHT_FLEETS:
        source = FLEETS[name]
        fleets[name] = read_logs(Path(data_of(name, source)), source.options["target"])
    return fleets


def _measure(name: str, asked: argparse.Namespace, figures: Figures, place: Path) -> None:
    if name in PARTS_OF_FLEETS:
        PARTS_OF_FLEETS[name](figures, _read_fleets(asked))
        return
    folder, target = asked.folder or (data_of("turbines", FLEETS["turbines"]), "P_avg")
    files = sorted(Path(folder).resolve().glob("*.csv"))
    place.mkdir()
    speed.measure(figures, files, target, place, asked.quick)


def main() -> None:
    parser = make_parser(__doc__, "one device or fleet, in fewer rounds and seconds")
    names = ["speed", *PARTS_OF_FLEETS]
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
