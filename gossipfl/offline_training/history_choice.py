"""Decides by the logs of `train`, `simulate` and `compare` whether their model gets history."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from attrs import evolve

from gossipfl.answers.history_trial import ROWS_MIN, HistoryGain, can_try, find_ratio
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.running_means import find_half_life
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.errors import DataError
from gossipfl.learning.trainer.training import TrainingDiverged
from gossipfl.tasks.manifests import Show
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.recordings import FolderProposal

# The devices with the most rows are tested. More would seldom change the majority.
DEVICES_MAX: Final = 7
# The newest rows of a device that are read for it.
NEWEST_ROWS: Final = 30_000


class Log(NamedTuple):
    """All rows of one device, also those without a target."""

    timeline: Timeline
    given: FileFormat


class HistoryChoice(NamedTuple):
    """gain: None if nothing was tested."""

    manifest: Manifest
    gain: HistoryGain | None = None

    @property
    def notes(self) -> tuple[str, ...]:
        """The sentence for the user, if there is a finding."""
        if self.gain is None:
            return ()
        if self.manifest.schema.history_s:
            return (f"{self.gain.describe()}, so they are inputs; --no-history leaves them out",)
        if self.gain.is_clear:
            return (f"{self.gain.describe()}; with a protection, only --history adds them",)
        return (f"{self.gain.describe()}, so each row is read by itself",)


def choose_history(
    manifest: Manifest,
    read_logs: Callable[[ExampleBuilder], Sequence[Log]],
    *,
    is_protected: bool = False,
) -> HistoryChoice:
    """The manifest with inputs from history if most devices gain by them. Raises DataError."""
    if not can_try(manifest):
        return HistoryChoice(manifest)
    logs = [log for log in read_logs(task_of(manifest.schema).builder) if _is_long(log.timeline)]
    logs = sorted(logs, key=lambda log: -len(log.timeline.table))[:DEVICES_MAX]
    half_life_s = find_half_life(log.timeline for log in logs)
    if not half_life_s:
        return HistoryChoice(manifest)
    schema = manifest.schema.with_history(half_life_s)
    builder = task_of(schema).builder
    ratios: list[float] = []
    for timeline, given in logs:
        count = len(timeline.table)
        newest = timeline.take(np.arange(count) >= count - NEWEST_ROWS)
        with suppress(DataError, TrainingDiverged):  # training reports it
            rows = builder.examples(newest, given).dataset
            ratios += filter(None, [find_ratio(manifest, half_life_s, rows)])
    if not ratios:
        return HistoryChoice(manifest)
    gain = HistoryGain(half_life_s, ratios)
    is_used = gain.is_clear and not is_protected
    return HistoryChoice(evolve(manifest, schema=schema) if is_used else manifest, gain)


def logs_of_file(path: Path, given: FileFormat) -> Callable[[ExampleBuilder], list[Log]]:
    """The argument of `choose_history` for a file or a folder."""
    return lambda builder: [Log(timeline, given) for timeline in builder.read_logs(path, given)]


def logs_of_devices(devices: Sequence[DeviceRows], given: FileFormat) -> list[Log]:
    """given: the format of those without their own."""
    tables = (each for each in devices if each.examples and each.timeline)
    return [Log(each.copy_timeline(), each.format or given) for each in tables]


class TimesSeen:
    """A `Show` that notes whether the proposal has times. Otherwise no file is read again."""

    def __init__(self, show: Show | None) -> None:
        self.has_times = False
        self._show = show

    def __call__(self, proposal: "Proposal | FolderProposal") -> None:
        if isinstance(proposal, Proposal):
            self.has_times = proposal.examples.timeline.times is not None
        if self._show is not None:
            self._show(proposal)


def _is_long(timeline: Timeline) -> bool:
    return timeline.times is not None and len(timeline.times) >= ROWS_MIN
