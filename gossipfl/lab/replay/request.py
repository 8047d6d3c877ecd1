"""One replay as the command and the Python function ask for it, and its result."""

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from attrs import frozen

from gossipfl.common.listing import first_names
from gossipfl.common.options import options_of, read_options
from gossipfl.data.readers.shared_parses import parsing_once
from gossipfl.errors import ConfigError
from gossipfl.lab.replay.cluster import replay
from gossipfl.lab.replay.findings import MachineFindings
from gossipfl.lab.replay.log import LogFile, find_logs
from gossipfl.lab.replay.page import write_page
from gossipfl.runtime.outfile import write_whole
from gossipfl.tasks.sensitivity import FALSE_EVENTS, Sensitivity
from gossipfl.tasks.spec import ModelSpec

# Gets the names of some machines, and returns what shows the share of their rows that is done.
Progress = Callable[[str], Callable[[float], None]]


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


@parsing_once()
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
        machines += replay(cluster, spec, sensitivity, note, show)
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
