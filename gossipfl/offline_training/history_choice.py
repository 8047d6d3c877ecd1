"""Decides by the logs of `train`, `simulate` and `compare` whether their model gets history."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from attrs import evolve

from gossipfl.answers.history_trial import (
    NEWEST_ROWS,
    ROWS_MIN,
    HistoryGain,
    Sample,
    can_try,
    find_gain,
)
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.running_means import find_half_life
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.errors import DataError
from gossipfl.tasks.manifests import Show
from gossipfl.tasks.registry import task_of

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.recordings import FolderProposal

# The devices with the most rows are tested. More would seldom change the majority.
DEVICES_MAX: Final = 7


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
    read_logs: Callable[[ExampleBuilder], Sequence[DeviceRows]],
    given: FileFormat,
    *,
    is_protected: bool = False,
) -> HistoryChoice:
    """The manifest with inputs from history if most devices gain by them. Raises DataError.

    given: the format of the devices without their own.
    """
    if not can_try(manifest):
        return HistoryChoice(manifest)
    devices = read_logs(task_of(manifest.schema).builder)
    devices = sorted(filter(_count_timed, devices), key=_count_timed, reverse=True)[:DEVICES_MAX]
    half_life_s = find_half_life(each.timeline for each in devices if each.timeline)
    if not half_life_s:
        return HistoryChoice(manifest)
    schema = manifest.schema.with_history(half_life_s)
    gain = find_gain(manifest, _read_samples(devices, schema, given))
    is_used = gain and gain.is_clear and not is_protected
    return HistoryChoice(evolve(manifest, schema=schema) if is_used else manifest, gain)


def _read_samples(logs: list[DeviceRows], schema: Schema, given: FileFormat) -> Iterator[Sample]:
    builder = task_of(schema).builder
    for log in logs:
        with suppress(DataError):  # training reports it
            examples = builder.examples(log.copy_timeline(NEWEST_ROWS), log.format or given)
            yield schema.history_s, examples.dataset


def read_series(path: Path, given: FileFormat, builder: ExampleBuilder) -> list[DeviceRows]:
    """The logs for `choose_history`, if the user has not said which rows are of which device."""
    return [DeviceRows("", None, timeline) for timeline in builder.read_logs(path, given)]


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


def _count_timed(device: DeviceRows) -> int:
    """Its rows with times, or 0 if they are too few for a test."""
    times = None if device.timeline is None else device.timeline.times
    return len(times) if times is not None and len(times) >= ROWS_MIN else 0
