"""Measures whether real nodes get the gain that a simulation promises.

Each device is a process of README's cluster: the first defines the model, and invites the others.
The simulation is that of `gossipfl compare`, with the same rows and rounds. Each device also runs
as a real lone node. All errors are divided by that of the simulated lone node.
"""

import json
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import numpy as np

import gossipfl
from gossipfl.common.arrays import Float64Array
from scripts.bench.common.figures import Figures, make_parser, progress, small
from scripts.bench.subjects.fleets.cases import Measurer
from scripts.bench.subjects.fleets.gains import QUICK_ROUNDS, ROUNDS
from scripts.bench.subjects.fleets.marked import EARLIER, TEST, Marked
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP, data_of
from tests.loopback.computers import Computer

NAMES: Final = small(("heating", "hospitals", "turbines"), ("classes",))
DEVICES: Final = 4
APART_MAX: Final = 0.1
NODE: Final = "node", "--data", "rows.csv", "--state", "state"
PACE: Final = "--interval-s", "0.005", "--folder-interval-s", "0.2"


def _rounds(computer: Computer) -> int:
    lines = (computer.home / "node.log").read_text().split("\n")[:-1]
    events = (json.loads(line) for line in reversed(lines) if line.startswith("{"))
    return next((event["round"] for event in events if event["event"] == "round"), 0)


def _learn(computer: Computer, wait: Callable[[str], object], rounds: int) -> None:
    last = _rounds(computer) + rounds
    while _rounds(computer) < last:
        wait("node.ready")  # it fails if the node has ended
        time.sleep(0.5)


def errors_of_nodes(fleet: Marked, rounds: int, *, is_share: bool) -> Float64Array:
    """In the order of the devices' names, after the last to join has made these rounds."""
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
        tables = {Computer(folder / name): fleet.tables[name] for name in sorted(fleet.tables)}
        for computer, table in tables.items():
            table.write(computer.home / "rows.csv", EARLIER)
        first, *others = tables
        last = [*tables][-1]
        wait = stack.enter_context(first.serving(*NODE, *PACE, "--target", fleet.target))
        wait("training.started")
        if others:
            joining = str(len(others))
            invitation = first.run("cluster", "invite", "--devices", joining, "--no-mdns").strip()
            for computer in others:
                wait = stack.enter_context(computer.serving(*NODE, *PACE, "--join", invitation))
        _learn(last, wait, rounds)
        errors = []
        for computer, table in tables.items():
            model = gossipfl.load(state=computer.home / "state")
            answers = np.asarray(model.predict(table.write(computer.home / "test.csv", TEST)))
            truth = table.rows(TEST)[:, table.header.index(fleet.target)]
            if is_share:
                errors.append(np.mean(answers != truth))
            else:
                errors.append(np.sqrt(np.square(answers - truth.astype(np.float64)).mean()))
    return np.array(errors)


def errors_of_lone_nodes(fleet: Marked, rounds: int, *, is_share: bool) -> Float64Array:
    """Likewise, with each device in a cluster of its own."""
    apart = [Marked(fleet.target, {name: fleet.tables[name]}) for name in sorted(fleet.tables)]
    return np.concatenate([errors_of_nodes(each, rounds, is_share=is_share) for each in apart])


def _read_public(name: str, devices: int) -> Marked:
    source = small(FLEETS, MADE_UP)[name]
    return Marked.read(Path(data_of(name, source)), devices, source.options["target"])


def main() -> None:
    parser = make_parser(__doc__, "one fleet, in fewer rounds")
    parser.add_argument(
        "--fleet",
        action="append",
        default=[],
        type=Path,
        metavar="FOLDER",
        help="another fleet, as marked.py describes it; repeatable",
    )
    parser.add_argument("--devices", type=int, default=DEVICES, help="number of a fleet's devices")
    asked = parser.parse_args()
    rounds = QUICK_ROUNDS if asked.quick else ROUNDS
    fleets = {folder.name: Marked.read(folder, asked.devices) for folder in asked.fleet}
    if not fleets:
        names = NAMES[:1] if asked.quick else NAMES
        fleets = {name: _read_public(name, asked.devices) for name in names}
    figures = Figures()
    for name, marked in fleets.items():
        fleet, _ = marked.prepare(seed=0)
        errors = Measurer(fleet, rounds, has_controls=False).everyone(fleet.holdouts)
        of_nodes = errors_of_nodes(marked, rounds, is_share=errors.is_share)
        progress(f"{name}: alone {errors.alone}, simulated {errors.together}, real {of_nodes}")
        simulated = errors.ratio(errors.together)
        real = errors.ratio(of_nodes)
        figures.note(f"{name}_simulated", [simulated], "x")
        figures.note(f"{name}_real", [real], "x")
        figures.add(f"{name}_apart", abs(real - simulated), "x", "<=", APART_MAX)
        lone = errors.ratio(errors_of_lone_nodes(marked, rounds, is_share=errors.is_share))
        figures.note(f"{name}_real_alone", [lone], "x")
        figures.add(f"{name}_apart_alone", abs(lone - 1), "x", "<=", APART_MAX)
    figures.finish()
