"""Runs replays in worker processes, and keeps their events."""

import json
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Executor, as_completed
from pathlib import Path
from typing import Any

from attrs import astuple, field, frozen

from gossipfl.errors import GossipFLError
from scripts.bench.common.figures import progress
from scripts.bench.subjects.anomaly_detection.replay import ReplayError
from scripts.bench.subjects.anomaly_detection.scoring import Event

Events = list[list[Event]]  # of each machine


@frozen
class Run:
    """A function of `replay`, its argument, and a name for each list of events that it returns."""

    replay: Callable[[Any], Events]
    given: Sequence[Any]
    names: Sequence[str]


@frozen
class Runner:
    """folder: gets a file NAME.json for each run.  failed: the names of runs without a result."""

    workers: Executor
    folder: Path | None
    failed: list[str] = field(factory=list)

    def run(self, runs: Mapping[str, Run]) -> dict[str, Events]:
        """The events of each run by its name. A run that fails is reported and left out."""
        start_s = time.monotonic()
        found = {}
        names = {self.workers.submit(run.replay, run.given): name for name, run in runs.items()}
        for count, future in enumerate(as_completed(names), 1):
            name = names[future]
            try:
                found[name] = future.result()
            except (ReplayError, GossipFLError, OSError) as error:
                self.failed.append(name)
                progress(f"{name} FAILED: {error}")
                continue
            self._keep(name, dict(zip(runs[name].names, found[name], strict=True)))
            progress(f"{name}: {count} of {len(runs)}, after {time.monotonic() - start_s:.0f} s")
        return found

    def _keep(self, name: str, events: Mapping[str, Sequence[Event]]) -> None:
        if self.folder is not None:
            plain = {machine: list(map(astuple, own)) for machine, own in events.items()}
            (self.folder / f"{name}.json").write_text(json.dumps(plain))
