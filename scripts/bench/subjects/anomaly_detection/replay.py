"""Runs gossipfl's commands on logs, with its default detection, and collects the events."""

import csv
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from scripts.bench.subjects.anomaly_detection.logs import DAY_S, Log
from scripts.bench.subjects.anomaly_detection.scoring import Event


class ReplayError(Exception):
    """gossipfl has refused a log."""


def by_cluster(logs: Sequence[Log]) -> list[list[Event]]:
    """The events of each log, from `gossipfl replay`. The first one defines the cluster."""
    return _replay(logs)


def by_lone_nodes(logs: Sequence[Log]) -> list[list[Event]]:
    """The events of each log, from `gossipfl replay --alone`."""
    return _replay(logs, "--alone")


def _replay(logs: Sequence[Log], *options: str) -> list[list[Event]]:
    with _folder() as folder:
        arguments: list[str | Path] = ["--json", "--time-zone", "UTC", *options]
        for log in logs:
            days = (log.times_s[log.first_judged] - log.times_s[0]) / DAY_S
            arguments.append(log.write(folder / f"{log.name}.csv"))
            arguments.append(f"--history-days={log.name}={days}")
        machines = json.loads(_command("replay", *arguments))["machines"]
    return [list(_events(machine)) for machine in machines]


def _events(machine: Any) -> Iterator[Event]:
    for event in machine["events"]:
        until_s = event["until_s"] or machine["until_s"]
        yield Event(event["since_s"], until_s, ", ".join(event["columns"]))


def by_files(logs: Sequence[Log]) -> list[list[Event]]:
    """The runs of unusual rows in each log, from `train` on its first days and `predict`."""
    return [_predict(log) for log in logs]


def _predict(log: Log) -> list[Event]:
    with _folder() as folder:
        history = log.write(folder / "first.csv", end=log.first_judged)
        model = folder / "model"
        _command("train", "--data", history, "--anomalies", "--output", model)
        answers = _command("predict", log.write(folder / "all.csv"), "--model", model)
    events: list[Event] = []
    previous = None
    for answer in csv.DictReader(answers.splitlines()):
        if answer["unusual"] == "yes":
            row = int(answer["line"]) - 2  # lines count from 1, and the header is one
            time_s = float(log.times_s[row])
            begun = events.pop() if previous == row - 1 else Event(time_s, 0, answer["column"])
            events.append(Event(begun.since_s, time_s, begun.columns))
            previous = row
    return events


def _command(*arguments: str | Path) -> str:
    command = [sys.executable, "-m", "gossipfl", *map(str, arguments)]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode:
        raise ReplayError(f"gossipfl {arguments[0]}: {done.stderr.strip()[-400:]}")
    return done.stdout


@contextmanager
def _folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as name:
        yield Path(name)
