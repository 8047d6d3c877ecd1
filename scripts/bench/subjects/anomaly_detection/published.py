"""Public recordings with known events, judged through the same calls as a user's files.

Each has a folder of its own, with the files as they are published:

skab/     the folder `data` of github.com/waico/SKAB
batadal/  dataset03.csv, dataset04.csv and test_dataset.csv of the BATADAL competition
boiler/   CEC_compiled_data_4c_updated.csv and CEC_compiled_data_5b_updated.csv of
          github.com/ubco-mds-2020-labs/w2020-data599-capstone-projects-ubc-udl
nab/      `data/realKnownCause` and `labels/combined_windows.json` of github.com/numenta/NAB
tep/      d00.dat and d00_te.dat to d21_te.dat of the Tennessee Eastman process
"""

import csv
import json
import tempfile
import warnings
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

import gossipfl
from gossipfl.common.arrays import stretches

Flags = NDArray[np.bool_]
WEEK_S: Final = 7 * 86_400
# Alarms count as one if they are at most this number of seconds apart.
SAME_ALARM_S: Final = 3600


@frozen(eq=False)
class Recording:
    """rows: the time and the readings of each.  events: whether each row is part of one."""

    names: Sequence[str]
    rows: Sequence[Sequence[object]]
    events: Flags

    def part(self, start: int, end: int | None = None) -> Recording:
        return Recording(self.names, self.rows[start:end], self.events[start:end])

    def write(self, path: Path) -> Path:
        with path.open("w", newline="") as file:
            csv.writer(file).writerows([["time", *self.names], *self.rows])
        return path

    @property
    def seconds(self) -> NDArray[np.int64]:
        return np.array([row[0] for row in self.rows], "datetime64[s]").astype(np.int64)


@frozen(eq=False)
class Machine:
    """normal: the rows to learn from.  tested: each with the number of first rows left out."""

    normal: Recording
    tested: Sequence[tuple[Recording, int]]


@frozen
class Result:
    """f1, in_alarm: by rows; the second is the share of the normal ones.

    false: alarms outside of events in a week of normal rows.
    """

    f1: float
    in_alarm: float
    events: int
    found: int
    false: float


def _read(path: Path, delimiter: str = ",") -> list[list[str]]:
    with path.open(newline="") as file:
        return list(csv.reader(file, delimiter=delimiter))


def skab(folder: Path) -> Iterator[Machine]:
    """By its own protocol: a model for each run, which learns from the first 400 rows."""
    for path in sorted(folder.glob("*/[0-9]*.csv")):
        header, *rows = _read(path, ";")
        events = np.array([float(row[-2]) > 0 for row in rows])
        run = Recording(header[1:-2], [row[:-2] for row in rows], events)
        yield Machine(run.part(0, 400), [(run, 400)])


def write_rig(folder: Path) -> Path:
    """Gives a folder one run in the form of SKAB, for --smoke. Returns the folder."""
    steps = np.arange(500)
    start = np.datetime64("2026-01-01T00:00:00")
    flow = np.sin(steps / 5) + 5 * (steps >= 450) + np.random.default_rng(0).normal(0, 0.1, 500)
    lines = [f"{start + step};{flow[step]:.2f};{int(step >= 450)};0" for step in steps]
    (folder / "skab/valve").mkdir(parents=True)
    (folder / "skab/valve/1.csv").write_text("\n".join(["time;flow;anomaly;change", *lines]))
    return folder


def batadal(folder: Path) -> Iterator[Machine]:
    """A year without attacks, and both files with attacks."""

    def read(name: str) -> Recording:
        header, *rows = _read(folder / name)
        cells = [[datetime.strptime(row[0], "%d/%m/%y %H"), *row[1:-1]] for row in rows]
        return Recording(header[1:-1], cells, np.array([float(row[-1]) > 0 for row in rows]))

    tested = [(read(name), 0) for name in ("dataset04.csv", "test_dataset.csv")]
    yield Machine(read("dataset03.csv"), tested)


def boiler(folder: Path) -> Iterator[Machine]:
    """Gas pressure and oxygen in the exhaust of one boiler. It learns for eight weeks."""
    gas, oxygen = (
        {row[0]: row for row in _read(folder / f"CEC_compiled_data_{name}_updated.csv")[1:]}
        for name in ("4c", "5b")
    )
    times = sorted(gas.keys() & oxygen.keys())
    rows = [[time, gas[time][1], oxygen[time][1]] for time in times]
    events = np.array(["TRUE" in (gas[time][3], oxygen[time][3]) for time in times])
    whole = Recording(("gas pressure", "oxygen"), rows, events)
    learnt = 8 * WEEK_S // 900  # a row every quarter of an hour
    yield Machine(whole.part(0, learnt), [(whole, learnt)])


def nab(folder: Path) -> Iterator[Machine]:
    """Single series with known causes. Each learns from at most 15 % of its rows."""
    windows = json.loads((folder / "labels" / "combined_windows.json").read_text())
    for path in sorted(folder.glob("data/realKnownCause/*.csv")):
        if path.name.startswith("rogue"):  # key presses, without a rhythm
            continue
        rows = _read(path)[1:]
        times = np.array([row[0] for row in rows], "datetime64[s]")
        events = np.zeros(len(rows), np.bool_)
        for start, end in np.array(windows[f"realKnownCause/{path.name}"], "datetime64[s]"):
            events |= (start <= times) & (times <= end)
        whole = Recording(("value",), rows, events)
        learnt = min(len(rows) * 15 // 100, int(events.argmax()))
        yield Machine(whole.part(0, learnt), [(whole, learnt)])


def tep(folder: Path) -> Iterator[Machine]:
    """A row every three minutes. Each of the 21 faults begins after 160 rows."""

    def recording(table: NDArray[np.float64], first: int) -> Recording:
        start = datetime(2026, 1, 1)
        rows = [[start + timedelta(minutes=3 * i), *row] for i, row in enumerate(table.tolist())]
        names = [f"x{number}" for number in range(table.shape[1])]
        return Recording(names, rows, np.arange(len(rows)) >= first)

    runs = [np.loadtxt(folder / f"d{number:02}_te.dat") for number in range(22)]
    tested = [(recording(run, 160 if i else len(run)), 0) for i, run in enumerate(runs)]
    normal = np.loadtxt(folder / "d00.dat").T
    yield Machine(recording(normal, len(normal)), tested)


PUBLISHED: Final[dict[str, Callable[[Path], Iterator[Machine]]]] = {
    each.__name__: each for each in (skab, boiler, batadal, tep, nab)
}


def score_machine(machine: Machine) -> Iterator[tuple[Recording, Flags]]:
    """The tested rows, and which of them are unusual. Those without a level are not."""
    with tempfile.TemporaryDirectory() as folder, warnings.catch_warnings(action="ignore"):
        model = gossipfl.train(machine.normal.write(Path(folder, "normal.csv")), anomalies=True)
        for recording, first in machine.tested:
            found = model.judge(recording.write(Path(folder, "later.csv")))
            unusual = np.zeros(len(recording.rows), np.bool_)
            unusual[found.rows] = found.unusual
            yield recording.part(first), unusual[first:]


def summarise(scored: Sequence[tuple[Recording, Flags]]) -> Result:
    unusual = np.concatenate([each for _, each in scored])
    events = np.concatenate([recording.events for recording, _ in scored])
    found = list[bool]()
    false = 0
    normal_s = 0.0
    for recording, alarms in scored:
        seconds = recording.seconds
        found += [bool(alarms[start:end].any()) for start, end in stretches(recording.events)]
        times = seconds[alarms & ~recording.events]
        false += int((np.diff(times, prepend=-np.inf) > SAME_ALARM_S).sum())
        normal_s += float(np.median(np.diff(seconds))) * int((~recording.events).sum())
    return Result(
        f1=2 * int((unusual & events).sum()) / int(unusual.sum() + events.sum()),
        in_alarm=float(unusual[~events].mean()),
        events=len(found),
        found=sum(found),
        false=false * WEEK_S / normal_s,
    )
