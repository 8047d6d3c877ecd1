"""Measures a cluster that gets its rows in the order of time.

Three real nodes form README's cluster, with the longest logs of a fleet. Rows are scored before
they are appended. They arrive in eight exports, or all at first but the last ten days, and these
day by day. The figures are geometric means over all looks at all devices:

twin      the error beside that of the lone twin, as `gossipfl status` shows both
cloud     the error beside that of extra trees on the rows of all devices, refitted for each look
shared    the same for the shared model
problems  the share of the looks in which `gossipfl status` has a problem
"""

import csv
import json
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import pairwise
from pathlib import Path
from statistics import fmean, geometric_mean
from typing import Final

import numpy as np
from attrs import frozen

import gossipfl
from gossipfl.common.arrays import Float64Array
from scripts.bench.common.figures import make_parser, progress, small
from scripts.bench.common.private import add_privacy, figures_for, privacy_flags
from scripts.bench.subjects.fleets.cloud import cloud_answers, cloud_python
from scripts.bench.subjects.fleets.sources import FLEETS, MADE_UP, data_of
from scripts.bench.subjects.rehearsal.absence import NODE, PACE, Cells, append_rows, learn
from tests.loopback.computers import Computer

# No setting was chosen by the last two.
NAMES: Final = "heating", "turbines", "air", "inverters", "seoul"
DEVICES: Final = small(3, 2)
EXPORTS: Final = small(8, 2)
DAYS: Final = 10
# The highest ratios: of the answers, of those of a private cluster, and of the shared model.
OWN_MAX: Final = 1.03
PRIVATE_MAX: Final = 1.07
SHARED_MAX: Final = 1.35
ROUNDS: Final = small(120, 15)
# Rounds pay for fits. A node gets this many times ROUNDS to learn new rows.
PATIENCE: Final = small(3, 1)
# The steps of a private batch take these.
BATCH_ROUNDS: Final = small(200, 1)


@frozen
class Logs:
    """cells: the rows of each device. Their first column is the time."""

    header: list[str]
    target: str
    cells: Sequence[Cells]

    @classmethod
    def read(cls, folder: Path, target: str) -> Logs:
        files = sorted(folder.glob("*.csv"))
        tables = [[*csv.reader(file.read_text().splitlines())] for file in files]
        longest = sorted(tables, key=len, reverse=True)[:DEVICES]
        return cls(tables[0][0], target, [np.array(table[1:]) for table in longest])

    def divide(self, *, is_daily: bool) -> Iterator[list[Cells]]:
        """The rows of all devices for each arrival. Their logs can cover different months."""
        devices = (_divide_log(rows, is_daily=is_daily) for rows in self.cells)
        return map(list, zip(*devices, strict=True))

    def targets(self, rows: Cells) -> Float64Array:
        return rows[:, self.header.index(self.target)].astype(np.float64)

    def named_inputs(self, parts: Sequence[Cells]) -> Float64Array:
        """See `with_names`."""
        inputs = np.delete(np.vstack(parts), [0, self.header.index(self.target)], axis=1)
        names = np.repeat(np.eye(len(parts)), [*map(len, parts)], axis=0)
        return np.hstack([inputs.astype(np.float64), names])


def _divide_log(rows: Cells, *, is_daily: bool) -> list[Cells]:
    dates = rows[:, 0].astype("U10")
    days = sorted(set(dates))
    exports = [days[len(days) * part // EXPORTS] for part in range(1, EXPORTS)]
    cuts = days[-DAYS - 1 :] if is_daily else [*exports, days[-1]]
    return [rows[(first <= dates) & (dates < end)] for first, end in pairwise(["", *cuts])]


def _ask(
    computer: Computer, header: list[str], rows: Cells, *, shared: bool = False
) -> Float64Array:
    path = computer.home / "asked.csv"
    path.unlink(missing_ok=True)
    append_rows(path, np.vstack([header, rows]))
    model = gossipfl.load(state=computer.home / "state", shared=shared)
    return np.asarray(model.predict(path), np.float64)


def _beside_cloud(
    python: Path,
    logs: Logs,
    past: Sequence[Cells],
    new: Sequence[Cells],
    answers: Mapping[str, Sequence[Float64Array]],
) -> Iterator[tuple[str, float]]:
    targets = logs.targets(np.vstack(past))
    of_trees = cloud_answers(python, logs.named_inputs(past), targets, logs.named_inputs(new))
    ends = np.cumsum([*map(len, new)])
    for figure, of_devices in answers.items():
        for rows, own, rival in zip(new, of_devices, np.split(of_trees, ends[:-1]), strict=True):
            truth = logs.targets(rows)
            yield figure, float(np.linalg.norm(own - truth) / np.linalg.norm(rival - truth))


def measure(
    logs: Logs, python: Path | None, privacy: str | None, *, is_daily: bool
) -> dict[str, float]:
    """python: see `cloud_python`."""
    past, *arrivals = logs.divide(is_daily=is_daily)
    ratios = defaultdict[str, list[float]](list)
    has_problem = []
    looks = []
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
        first, *others = computers = [Computer(folder / name) for name in "abc"[:DEVICES]]
        for computer, rows in zip(computers, past, strict=True):
            append_rows(computer.home / "rows.csv", np.vstack([logs.header, rows]))
        task = "--target", logs.target, *privacy_flags(privacy)
        wait = stack.enter_context(first.serving(*NODE, *PACE, *task))
        wait("training.started")
        invitation = first.run("cluster", "invite", "--devices", "2", "--no-mdns").strip()
        for computer in others:
            wait = stack.enter_context(computer.serving(*NODE, *PACE, "--join", invitation))
        learn(others[-1], wait, 3 * ROUNDS)
        for new in arrivals:
            pairs = [*zip(computers, new, strict=True)]
            answers = [_ask(computer, logs.header, rows) for computer, rows in pairs]
            shared = [_ask(computer, logs.header, rows, shared=True) for computer, rows in pairs]
            for computer, rows in pairs:
                append_rows(computer.home / "rows.csv", rows)
            looks.append((past, new, {"cloud": answers, "shared": shared}))
            past = [np.vstack(both) for both in zip(past, new, strict=True)]
            if privacy:
                learn(others[-1], wait, BATCH_ROUNDS)
            for _ in range(PATIENCE):
                learn(others[-1], wait, ROUNDS)
                later = (_ask(computer, logs.header, rows) for computer, rows in pairs)
                if not any(map(np.array_equal, answers, later, strict=False)):
                    break
            for computer in computers:
                status = json.loads(computer.run("status", "--state", "state", "--json"))
                has_problem.append(bool(status["problems"]))
                gain = status["gain"] or {}
                if gain.get("basis") in ("last", "recent") and gain["alone"]:
                    ratios["twin"].append(gain["together"] / gain["alone"])
    if python is not None:  # afterwards, or the nodes would make more rounds meanwhile
        for look in looks:
            for figure, ratio in _beside_cloud(python, logs, *look):
                ratios[figure].append(ratio)
    means = {rival: geometric_mean(values) for rival, values in ratios.items()}
    return means | {"problems": 100 * fmean(has_problem)}


def main() -> None:
    parser = make_parser(__doc__, "one fleet, only in exports")
    parser.add_argument("--only", action="append", choices=NAMES, help="a fleet; repeatable")
    parser.add_argument("--rows", choices=("exports", "daily"), help="only this way to arrive")
    add_privacy(parser)
    asked = parser.parse_args()
    names = small(asked.only or (NAMES[:1] if asked.quick else NAMES), ["forecasts"])
    paces = ["exports"] if asked.quick else ["exports", "daily"]
    python = small(cloud_python, lambda: None)()
    figures = figures_for(asked.privacy)
    own_max = PRIVATE_MAX if asked.privacy else OWN_MAX
    for name in names:
        source = small(FLEETS, MADE_UP)[name]
        logs = Logs.read(Path(data_of(name, source)), source.options["target"])
        for pace in [asked.rows] if asked.rows else paces:
            progress(f"{name}, {pace}")
            results = measure(logs, python, asked.privacy, is_daily=pace == "daily")
            figures.add(f"{name}_{pace}_problems", results.pop("problems"), "%", "<=", 10)
            for rival, ratio in results.items():
                most = SHARED_MAX if rival == "shared" else own_max
                figures.add(f"{name}_{pace}_{rival}", ratio, "x", "<=", most)
    figures.finish()
