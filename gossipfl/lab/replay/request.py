"""One replay as the command and the Python function ask for it, and its result."""

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import first_names
from gossipfl.common.options import options_of, read_options
from gossipfl.common.time_units import DAY_S, HOUR_S
from gossipfl.data.dataset import mixed_rows
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.data.transforms.statistics import MomentSet, groups_of
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.replay.findings import MachineFindings
from gossipfl.lab.replay.log import GrowingLog, LogFile, find_logs
from gossipfl.lab.replay.machine import ReplayedMachine
from gossipfl.lab.replay.page import write_page
from gossipfl.learning.trainer.rate_control import RateControl
from gossipfl.learning.trainer.training import Trainer
from gossipfl.runtime.outfile import write_whole
from gossipfl.tasks.anomaly_detection.detectors.peers import OTHERS_MIN
from gossipfl.tasks.anomaly_detection.online import phase
from gossipfl.tasks.anomaly_detection.online.predictor import AnomalyPredictor
from gossipfl.tasks.live.predictor import Setup
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.sensitivity import FALSE_EVENTS, Sensitivity
from gossipfl.tasks.spec import ModelSpec

# Gets the names of some machines, and returns what shows the share of their rows that is done.
Progress = Callable[[str], Callable[[float], None]]
# Rounds for each day, and at the start of a machine, whose learning phase needs them.
ROUNDS: Final = phase.ROUNDS
# A node predicts with the average of about this number of its last models.
AVERAGED: Final = 10


def _replay(
    files: Sequence[LogFile],
    spec: ModelSpec,
    sensitivity: Sensitivity,
    on_note: Callable[[str], None] = lambda _: None,
    on_progress: Callable[[float], None] = lambda _: None,
) -> list[MachineFindings]:
    """The events of each machine. The history of the first one defines the cluster.

    The machines share one model and their profiles, like those of one node. No link is simulated.
    A predictor gives the same events however its rows arrive, so most steps are a whole day.

    on_note: gets remarks on how the logs are read.
    on_progress: gets the share of the rows that is done. Raises ConfigError and DataError.
    """
    manifest = _define(files[0], spec, on_note)
    task = live_task(manifest)
    machines = []
    for place, file in enumerate(files):
        log = GrowingLog(file, manifest.schema, file.format)
        for doubt in log.doubts:
            on_note(f"{file.machine}: {doubt}")
        setup = Setup(manifest, log, place=place, sensitivity=sensitivity, is_restartable=False)
        predictor = task.open_predictor(setup)
        assert isinstance(predictor, AnomalyPredictor)
        machines.append(ReplayedMachine(file.machine, log, predictor, manifest.seed))
    cluster = _Cluster(manifest, machines)
    rows = sum(len(machine.log.times) for machine in machines)
    while cluster.advance():
        on_progress(sum(machine.log.count for machine in machines) / rows)
    return [machine.findings(cluster.model) for machine in machines]


def _define(file: LogFile, spec: ModelSpec, on_note: Callable[[str], None]) -> Manifest:
    """As `cluster create --like`. Later rows have no say in columns and scales."""

    def show(proposal: object) -> None:
        if isinstance(proposal, Proposal):
            for note in (*proposal.remarks, *proposal.hints):
                on_note(f"{file.machine}: {note}")

    history = evolve(spec, format=file.history_format())
    manifest = make_manifest("replay", history, like=file.path, show=show)
    if live_task(manifest).has_departures:  # in place of the scores of rows
        raise DataError(
            f"{file.path}: has windows of a fast signal, and a replay needs the rows of sensors; "
            "use `gossipfl train --anomalies` and `gossipfl predict`"
        )
    return manifest


class _Cluster:
    def __init__(self, manifest: Manifest, machines: Sequence[ReplayedMachine]) -> None:
        groups = groups_of(manifest.standardise, manifest.schema.inputs)
        unknown = MomentSet(groups).scale() if groups else None
        self.model = TrainedModel(manifest, manifest.initial_model(), unknown)
        self._machines = machines
        self._trainer = Trainer(manifest.model(), None, None, manifest.training, seed=manifest.seed)
        self._rates = RateControl(self._trainer, manifest.initial_model)
        self._rounds = 0

    def advance(self) -> bool:
        """Go on to the next midnight, or to the start of a machine. False after the last row."""
        waiting = [machine for machine in self._machines if math.isfinite(machine.next_s)]
        if not waiting:
            return False
        running = [machine for machine in waiting if machine.log.count]
        next_s = min((machine.next_s for machine in running), default=math.inf)
        ends = [machine.log.start_s for machine in waiting if machine not in running]
        if running:
            step_s = HOUR_S if any(machine.is_learning for machine in running) else DAY_S
            # The first row after midnight renews the thresholds, which `foresee` needs.
            ends.append(step_s * (next_s // step_s + 1) + self.model.manifest.schema.step_s)
        until_s = min(ends)
        if len(running) > OTHERS_MIN:
            self._pass_anomalies(running, until_s)
        self._pass(running, until_s)
        starting = [machine for machine in waiting if machine.receive(until_s)]
        self._train()
        for machine in starting:
            machine.judge(self.model, self._rounds)
        return True

    def _pass_anomalies(self, machines: Sequence[ReplayedMachine], until_s: float) -> None:
        """Stop at anomalies that the others can excuse, because what they know by then decides."""
        outlooks = [outlook for machine in machines if (outlook := machine.foresee(until_s))]
        stops = set[float]()
        for outlook in outlooks:
            for time_s in outlook.excused([other for other in outlooks if other is not outlook]):
                stops |= {time_s, math.nextafter(time_s, math.inf)}
        for stop_s in sorted(stops):
            self._pass(machines, stop_s)

    def _pass(self, machines: Sequence[ReplayedMachine], until_s: float) -> None:
        for machine in machines:
            if machine.receive(until_s):
                machine.judge(self.model, self._rounds)

    def _train(self) -> None:
        manifest = self.model.manifest
        rows = mixed_rows([rows for machine in self._machines if (rows := machine.trained.rows)])
        if rows is None:
            return
        scale = own_scale(manifest.standardise, rows)
        self._trainer.replace_rows(prepare(manifest.input_basis(), rows, scale), None)
        models = [self.model.parameters]
        no_correction = np.zeros_like(self.model.parameters)
        for _ in range(ROUNDS):
            models.append(self._rates.fit(models[-1], no_correction).parameters)
        self._rounds += ROUNDS
        self.model = TrainedModel(manifest, np.mean(models[-AVERAGED:], axis=0), scale)


@frozen
class Replayed:
    """The findings of all machines.  is_cluster: whether they were judged together."""

    machines: Sequence[MachineFindings]
    is_cluster: bool
    false_events: float

    def plain(self) -> dict[str, Any]:
        """The result as JSON values."""
        return {"cluster": self.is_cluster, "machines": [each.plain() for each in self.machines]}

    def lines(self) -> Iterator[str]:
        """Each machine, with its notes and events."""
        for machine in self.machines:
            yield f"{machine.name}: {machine.describe()}"
            for note in machine.remarks():
                yield f"  {note}"
            times = [event.describe_time(machine.zone) for event in machine.events]
            width = max(map(len, times), default=0)
            for time, event in zip(times, machine.events, strict=True):
                yield f"  {time:{width}}  {event.describe()}"

    def write_page(self, path: Path) -> None:
        """Raises ConfigError."""
        way = "as a cluster" if self.is_cluster else "alone"
        setting = f"Judged {way}, with --false-events {self.false_events:g}."
        page = write_page(self.machines, setting)
        write_whole(path, lambda file: file.write_text(page, "utf-8", "replace"))


def replay_logs(
    paths: Sequence[Path],
    options: Mapping[str, Any],
    *,
    alone: bool,
    history_days: Mapping[str, float],
    state: Path | None,
    note: Callable[[str], None],
    progress: Progress = lambda _: lambda _: None,
) -> Replayed:
    """Raises ConfigError and DataError.

    options: those of `Sensitivity` and `ModelSpec`.
    history_days: by the name of a machine, and under "" for all others.  state: see `find_logs`.
    """
    own = options_of(Sensitivity).keys()
    sensitivity = read_options(Sensitivity, {key: options[key] for key in own & options.keys()})
    others = {key: value for key, value in options.items() if key not in own}
    spec = read_options(ModelSpec, {**others, "anomalies": True})
    logs = find_logs(paths, spec.format, state)
    _check_days(history_days, [each.name for each in logs])
    if saved := [each.name for each in logs if each.format != spec.format]:
        note(f"read with the saved settings of their nodes: {first_names(saved, 8)}")
    files = []
    for log in logs:
        assert log.path is not None
        days = history_days.get(log.name, history_days[""])
        files.append(LogFile(log.name, log.path, days, log.format))
    machines = []
    for cluster in [[file] for file in files] if alone else [files]:
        show = progress(first_names([file.machine for file in cluster], 3))
        machines += _replay(cluster, spec, sensitivity, note, show)
    is_cluster = len(files) > 1 and not alone
    false_events = sensitivity.false_events or FALSE_EVENTS
    return Replayed(machines, is_cluster, false_events)


def _check_days(days: Mapping[str, float], machines: Collection[str]) -> None:
    for machine, number in days.items():
        option = f"--history-days {machine[:60]}={number:g}" if machine else "--history-days"
        if machine and machine not in machines:
            known = first_names([*machines], 8)
            raise ConfigError(f"{option}: no such machine; the logs are {known}")
        if not 0 <= number < math.inf:
            raise ConfigError(f"{option}: give a number from 0, such as 14")
