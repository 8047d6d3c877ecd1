"""Measures what a cluster keeps after the only device that has met something is revoked.

Three real nodes form README's cluster. Only the third has a class of satellite pictures, or the
rows of a busy computer. After it has gone, the others get as many rows again. The control is the
same cluster with --no-share-summaries. Scores are those of the first node's own model.

The third subject has six nodes and pen digits: 0 to 3 are `ok`, and 4 to 6 are `fault`. Only the
last node has sevens, as a second kind of `fault`.

With --privacy, the few rows of --smoke need epsilon=8 for their noised scales.
"""

import csv
import json
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import fmean
from typing import Final

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

import gossipfl
from gossipfl.common.arrays import Mask
from scripts.bench.common.datasets import pen_digits_files, table_file
from scripts.bench.common.figures import make_parser, progress, small
from scripts.bench.common.private import add_privacy, figures_for, privacy_flags
from tests.loopback.computers import Computer

ROWS: Final = small(600, 80)
# The budget for fits can delay an own model's use of a new device by about 400 rounds.
ROUNDS_BEFORE: Final = small(1000, 3)
ROUNDS_AFTER: Final = 3000
QUICK_ROUNDS_AFTER: Final = small(600, 3)
RUNS: Final = 3
NODE: Final = "node", "--data", "rows.csv", "--state", "state"
PACE: Final = "--interval-s", "0.005", "--folder-interval-s", "0.2"
Cells = NDArray[np.str_]


@frozen
class Subject:
    """is_taught: selects the rows that only the last device has, by their targets.

    read: returns the header and the rows.  rename: gives the targets as the devices log them.
    rounds: the most after the revocation.
    """

    read: Callable[[], list[list[str]]]
    is_taught: Callable[[Cells], Mask]
    has_classes: bool
    rename: Callable[[Cells], Cells] = lambda targets: targets
    devices: int = 3
    rounds: int = ROUNDS_AFTER

    def score(self, answers: NDArray[np.generic], truth: Cells) -> float:
        """The recall in percent, or the mean absolute error."""
        if self.has_classes:
            return 100 * float(np.mean(answers == truth))
        return float(np.abs(answers.astype(float) - truth.astype(float)).mean())


def _is_low(targets: Cells) -> Mask:
    values = targets.astype(float)
    return values < np.quantile(values, 0.2)


def _read_table(name: str) -> list[list[str]]:
    return [*csv.reader(table_file(name).read_text().splitlines())]


def _read_digits() -> list[list[str]]:
    with np.load(pen_digits_files()[0]) as arrays:
        rows = zip(arrays["X"], arrays["y"], strict=True)
    lines = [[*map(str, places), f"digit{digit}"] for places, digit in rows if digit <= 7]
    return [[*(f"p{place}" for place in range(16)), "target"], *lines]


SUBJECTS: Final = {
    "class": Subject(
        partial(_read_table, "satellite"), lambda targets: targets == np.unique(targets)[2], True
    ),
    "range": Subject(partial(_read_table, "computer_load"), _is_low, False),
    "kind": Subject(
        _read_digits,
        lambda targets: targets == "digit7",
        True,
        rename=lambda targets: np.where(targets < "digit4", "ok", "fault"),
        devices=6,
        rounds=810,
    ),
}


def append_rows(path: Path, rows: Cells) -> None:
    with path.open("a", newline="") as file:
        csv.writer(file).writerows(rows)


def _rounds(computer: Computer) -> int:
    lines = (computer.home / "node.log").read_text().split("\n")[:-1]
    events = (json.loads(line) for line in reversed(lines) if line.startswith("{"))
    return next((event["round"] for event in events if event["event"] == "round"), 0)


def learn(computer: Computer, wait: Callable[[str], object], rounds: int) -> None:
    last = _rounds(computer) + rounds
    while _rounds(computer) < last:
        wait("node.ready")  # it fails if the node has ended
        time.sleep(0.5)


def measure(
    subject: Subject, seed: int, rounds: int, privacy: str | None, *options: str
) -> dict[str, float]:
    """The scores on the taught rows and on the rest, before and after the last device goes."""
    header, *lines = subject.read()
    cells = np.random.default_rng(seed).permutation(lines)
    is_taught = subject.is_taught(cells[:, -1])
    cells[:, -1] = subject.rename(cells[:, -1])
    test = cells[: 2 * ROWS]
    usual = cells[3 * ROWS :][~is_taught[3 * ROWS :]]
    parts = subject.devices + 1
    *starts, later_first, later_second = np.array_split(usual[: parts * ROWS], parts)
    scores = {}
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
        computers = [Computer(folder / name) for name in "abcdef"[: subject.devices]]
        first, second, *_, last = computers
        for computer, rows in zip(computers, [*starts, cells[2 * ROWS : 3 * ROWS]], strict=True):
            append_rows(computer.home / "rows.csv", np.vstack([header, rows]))
        append_rows(folder / "test.csv", np.vstack([header, test]))

        def look(when: str) -> None:
            model = gossipfl.load(state=first.home / "state")
            answers = np.asarray(model.predict(folder / "test.csv"))
            for name, chosen in (("taught", is_taught), ("rest", ~is_taught)):
                rows = chosen[: len(test)]
                scores[f"{name}-{when}"] = subject.score(answers[rows], test[rows, -1])

        node = *NODE, *PACE, *options
        task = "--target", "target", *privacy_flags(privacy)
        wait = stack.enter_context(first.serving(*node, *task))
        wait("training.started")
        if privacy and subject.has_classes and {*cells[:, -1]} != {*starts[0][:, -1]}:
            classes = "target=" + ",".join(np.unique(cells[:, -1]))  # no device discloses a class
            first.run("cluster", "define", "--categories", classes, "--yes", "--now", "--no-mdns")
        joining = str(subject.devices - 1)
        invitation = first.run("cluster", "invite", "--devices", joining, "--no-mdns").strip()
        for computer in computers[1:-1]:
            stack.enter_context(computer.serving(*node, "--join", invitation))
        with last.serving(*node, "--join", invitation) as wait_for_last:
            learn(last, wait_for_last, ROUNDS_BEFORE)
            look("before")
            name = wait_for_last("node.ready")["name"]
        first.run("cluster", "revoke", name, "--no-mdns")
        append_rows(first.home / "rows.csv", later_first)
        append_rows(second.home / "rows.csv", later_second)
        learn(first, wait, min(rounds, subject.rounds))
        look("after")
    return scores


def main() -> None:
    parser = make_parser(__doc__, f"one run of {QUICK_ROUNDS_AFTER} rounds")
    parser.add_argument("--subject", choices=SUBJECTS, help="measure only this one")
    add_privacy(parser)
    asked = parser.parse_args()
    seeds = range(1 if asked.quick else RUNS)
    rounds = QUICK_ROUNDS_AFTER if asked.quick else ROUNDS_AFTER
    figures = figures_for(asked.privacy)
    for name in [asked.subject] if asked.subject else small([*SUBJECTS], ["class"]):
        subject = SUBJECTS[name]
        runs = []
        for seed in seeds:
            progress(f"{name}, run {seed + 1} of {len(seeds)}")
            runs.append(measure(subject, seed, rounds, asked.privacy))
        progress(f"{name}, control")
        control = measure(subject, 0, rounds, asked.privacy, "--no-share-summaries")
        unit = "%" if subject.has_classes else "points"
        for key, score in control.items():
            figures.note(f"{name}-{key}", [run[key] for run in runs], unit)
            figures.note(f"{name}-{key}-control", [score], unit)
        before = fmean(run["taught-before"] for run in runs)
        kept = fmean(run["taught-after"] for run in runs) / (before or 1)
        if name == "kind":
            figures.add("kind-found", kept * before, "%", ">=", 65, runs=len(runs))
        elif subject.has_classes:
            figures.add("recall-kept", kept, "x", ">=", 0.85, runs=len(runs))
        else:
            figures.add("error-growth", kept, "x", "<=", 2, runs=len(runs))
    figures.finish()
