"""Shows the progress of simulations on standard error: as bars in a terminal, or else as lines."""

import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import Factory, define, evolve
from numpy.typing import NDArray
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeRemainingColumn

from gossipfl.answers.assessing.measuring import Met, with_experience
from gossipfl.answers.trained import TrainedModel
from gossipfl.lab.simulation.experiment import Result, Watch, needs_arrays, run
from gossipfl.lab.simulation.measurement import Candidate, Owner, Point
from gossipfl.lab.simulation.own_fit import Answering
from gossipfl.lab.studies.engine import Engine
from gossipfl.lab.studies.study import Case, Study
from gossipfl.lab.studies.sweep import FinishedRuns, run_all
from gossipfl.runtime.kernels import warm_kernels
from gossipfl.tasks.registry import has_plain_outputs, task_of

LINE_S: Final = 10.0


def run_shown(
    cases: Sequence[Case],
    engine: AbstractContextManager[Engine[Any]],
    workers: int | None,
    resume: Path | None,
    *,
    logs: bool = False,
) -> Study:
    """Run all cases with their progress.  resume: a folder for finished runs.  logs: see `Live`."""
    finished = None if resume is None else FinishedRuns(resume)
    simulates = needs_arrays(case.experiment for case in cases)
    warm_kernels(manifest=cases[0].experiment.manifest, simulates=simulates)
    with engine as started, Live(cases, logs=logs) as live:
        return run_all(cases, started, workers, live.show, live.tick, finished)


class Live:
    """One line for each run in progress, and one for all runs if there are several.

    logs: without a terminal, print a line of progress at most every LINE_S seconds.
    """

    def __init__(self, cases: Sequence[Case], *, logs: bool = False) -> None:
        columns = (
            *(TextColumn("{task.description}", markup=False), BarColumn(bar_width=20)),
            TimeRemainingColumn(),
            TextColumn("{task.fields[seen]}", markup=False),
        )
        console = Console(file=sys.stderr)
        # No refresh thread, because processes are forked in the meantime.
        self._progress = Progress(
            *columns,
            console=console,
            transient=True,
            disable=not console.is_terminal,
            auto_refresh=False,
        )
        self._cases = cases
        self._tasks: dict[int, TaskID] = {}
        self._points: dict[int, Point] = {}
        self._started_s = self._logged_s = time.monotonic()
        self._logs = logs and not console.is_terminal
        self._all = self._progress.add_task(
            f"{len(cases)} runs", total=len(cases), visible=len(cases) > 1, seen=""
        )
        if len(cases) == 1:  # the preparation of many nodes takes long
            self._task(0, cases[0].experiment.rounds)

    def __enter__(self) -> Live:
        self._progress.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._progress.stop()

    def show(self, number: int, point: Point) -> None:
        experiment = self._cases[number].experiment
        done = point.time_s / experiment.interval_s
        self._points[number] = point
        task = self._task(number, experiment.rounds)
        self._progress.update(
            task, completed=done, seen=self._seen(number, point), visible=done < experiment.rounds
        )
        self._progress.update(self._all, completed=self._runs(), seen=self._rate(), refresh=True)
        self._log(number, point.time_s, f": {self._seen(number, point)}")

    def tick(self, number: int, time_s: float) -> None:
        """Show how far a run is, between two evaluations."""
        experiment = self._cases[number].experiment
        task = self._task(number, experiment.rounds)
        self._progress.update(task, completed=time_s / experiment.interval_s, refresh=True)
        self._log(number, time_s)

    def _log(self, number: int, time_s: float, seen: str = "") -> None:
        if self._logs and time.monotonic() >= self._logged_s + LINE_S:
            case = self._cases[number]
            self._logged_s = time.monotonic()
            done = f"round {time_s / case.experiment.interval_s:.0f} of {case.experiment.rounds}"
            run = f"run {number + 1} of {len(self._cases)}, " if len(self._cases) > 1 else ""
            print(f"{run}{done}{seen}", file=sys.stderr, flush=True)

    def _task(self, number: int, rounds: int) -> TaskID:
        """A run gets its line with its first result, because there can be a thousand runs."""
        if number not in self._tasks:
            label = self._cases[number].label
            self._tasks[number] = self._progress.add_task(label, total=rounds, seen="")
        return self._tasks[number]

    def _seen(self, number: int, point: Point) -> str:
        held = point.average.validation
        kilobytes = point.sent_bytes / 1000
        write = task_of(self._cases[number].experiment.manifest.schema).score.write
        seen = f"validation {write(held.mean)}, worst {write(held.worst)}"
        seen += f", {kilobytes:.0f} kB a node"
        rate = f", {self._rate()}" if len(self._cases) == 1 else ""
        return f"{seen}, spread {point.spread:.2g}{rate}"

    def _runs(self) -> float:
        """Number of finished runs, including fractions of the current ones."""
        total = 0.0
        for number, point in self._points.items():
            experiment = self._cases[number].experiment
            total += point.time_s / (experiment.interval_s * experiment.rounds)
        return total

    def _rate(self) -> str:
        made = sum(
            point.rounds * self._cases[number].experiment.nodes
            for number, point in self._points.items()
        )
        return f"{made / (time.monotonic() - self._started_s):.0f} node-rounds/s"


@define(eq=False)
class FinalModels:
    """The models with which the nodes answer.

    They are created when they are needed, because each own model takes a fraction of a second.
    """

    _case: Case
    _parts: list[tuple[NDArray[np.float32], Owner]] = Factory(list)
    _met: Met | None = None

    def keep(self, candidates: Iterable[Candidate]) -> None:
        """Copy the shared parameters of the nodes."""
        for each in candidates:
            parameters = each.member.complete(each.replica.average)
            self._parts.append((parameters.copy(), each.member))

    def __len__(self) -> int:
        return len(self._parts)

    def __getitem__(self, node: int) -> TrainedModel:
        return self.answering(node).model

    def answering(self, node: int) -> Answering:
        """The node's model, with its lone twin."""
        experiment = self._case.experiment
        shared = self.shared(node)
        if len(self) == 1 and experiment.nodes > 1:  # the model of a server stands for all nodes
            return Answering(shared)
        _, member = self._parts[node]
        found = member.answering(shared, experiment.rounds)
        return evolve(found, model=self._with_experience(found.model, member))

    def _with_experience(self, model: TrainedModel, member: Owner) -> TrainedModel:
        """For tables, whose prepared rows begin with their readings. No answers are recorded."""
        of_rows = model.stands_for or model  # a local model has other scales
        manifest = of_rows.manifest
        schema = manifest.schema
        scale = of_rows.scale
        is_table = schema.is_tabular and manifest.groups == schema.inputs
        is_plain = has_plain_outputs(schema) and not manifest.promises_privacy
        if scale is None or not (is_table and is_plain and scale.inverse_deviation.all()):
            return model
        pooled = self._case.rows.train
        self._met = self._met or Met.in_rows(pooled.features, pooled.targets, schema.width)
        prepared = member.rows
        readings = prepared.features[:, : schema.inputs] / scale.inverse_deviation + scale.mean
        rows = prepared.with_features(readings, schema.names)
        before = [] if self._case.experiment.manifest.start is None else [Met.unknown(schema)]
        return with_experience(model, rows, None, [self._met, *before])

    def shared(self, node: int) -> TrainedModel:
        """The node's version of the cluster's model."""
        parameters, member = self._parts[node]
        model = TrainedModel(self._case.experiment.manifest, parameters, member.scale)
        trial = self._case.rows.trial
        return model if trial is None else trial.usable(model)

    def __iter__(self) -> Iterator[TrainedModel]:
        return (self[node] for node in range(len(self)))


def run_here(
    case: Case, *, logs: bool = False, watch: Watch | None = None
) -> tuple[Result, FinalModels, float]:
    """Shows the progress. Returns the result, the models, and the duration in seconds."""
    warm_kernels(manifest=case.experiment.manifest, simulates=needs_arrays([case.experiment]))
    models = FinalModels(case)
    started_s = time.monotonic()
    with Live([case], logs=logs) as live:
        reports = partial(live.show, 0), models.keep, partial(live.tick, 0)
        result = run(case.experiment, case.rows, *reports, watch)
    return result, models, time.monotonic() - started_s
