"""Reads the devices of a comparison, and holds back the later rows of each."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Final

import numpy as np
from attrs import evolve, field, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import first_names
from gossipfl.data.cells.words import find_name
from gossipfl.data.datasets.devices import (
    REMEDY,
    DeviceRows,
    device_files,
    read_devices,
    read_own_files,
)
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.quality.screen import Screened
from gossipfl.data.readers.typed.rows import InMemory
from gossipfl.data.recordings.folder import has_examples
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.fleet_table import PARTIAL
from gossipfl.data.schema_inference.hints import restarting_totals
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.errors import ConfigError, DataError, TooFewRows
from gossipfl.lab.gains.devices import find_devices, manifest_of_fleet
from gossipfl.lab.studies.devices import holdout_of, manifest_of_devices, notes_on_rows
from gossipfl.lab.studies.screening import DEVICES_MIN, FleetScreen
from gossipfl.offline_training.history_choice import HistoryChoice, choose_history
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.conflicts import check, features_of
from gossipfl.tasks.holdout import LAST_QUARTER, SUCCESSIVE, Holdout, Stretch
from gossipfl.tasks.manifests import DEFAULT_CLUSTER
from gossipfl.tasks.registry import chosen_task, task_of
from gossipfl.tasks.sound_rows import describe
from gossipfl.tasks.spec import ClusterSpec

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.recordings import FolderProposal

# More values are hardly those of devices, and training each alone would take hours.
DEVICES_MAX: Final = 1000
# A device with fewer rows in any stretch is tested only once.
STRETCH_ROWS_MIN: Final = 8
Named = Path | Arrays | Sequence[Path]
OTHER_NAMES: Final = (
    "if a device has another name for such a column, put its node's saved.toml beside its file as "
    "DEVICE.toml, with a line such as columns = { wind = 'wind speed' }"
)
TOO_FEW: Final = "too few rows to hold some back"


@frozen(eq=False)
class Fleet:
    """Devices whose rows are ready for a comparison.

    holdouts: by the name of each device that takes part, with the last quarter of its rows.
    successive: the same for the `SUCCESSIVE` stretches, of each device with enough rows.
    left_out: why each other device does not.
    notes: on how the files were read.  history: what the test of running means has found.
    """

    manifest: Manifest
    spec: TrainSpec
    holdouts: Mapping[str, Holdout]
    left_out: Mapping[str, str]
    notes: Sequence[str] = ()
    successive: Mapping[str, Sequence[Holdout]] = field(factory=dict)
    history: HistoryChoice | None = None

    @property
    def dates(self) -> int:
        """The number of dates at which the devices are tested."""
        return len(SUCCESSIVE) if self.successive else 1

    @property
    def holdout_kind(self) -> type[Holdout]:
        return type(next(iter(self.holdouts.values())))

    def at(self, date: int) -> dict[str, Holdout]:
        """All devices at this date. One with few rows always has the same ones."""
        dated = {name: stretches[date] for name, stretches in self.successive.items()}
        return {**self.holdouts, **dated}

    def is_tested(self, name: str, date: int) -> bool:
        """A device with few rows is tested only at the newest date."""
        return name in self.successive or date == self.dates - 1


def read_fleet(
    data: Named, column: str | None, spec: TrainSpec, cluster: ClusterSpec = DEFAULT_CLUSTER
) -> Fleet:
    """data: a path or arrays with all devices, or one path for each; see `find_devices`.

    column: see `read_devices`.  cluster: has the protection that is compared too.
    Raises ConfigError and DataError.
    """
    check(features_of(spec, cluster) & {"history", "privacy"})
    manifest, devices, notes = read_whole_devices(data, column, spec)
    history = HistoryChoice(manifest)
    if spec.history is None and not cluster.privacy:
        is_protected = cluster.secure_aggregation
        history = choose_history(
            manifest, lambda _: devices, spec.format, is_protected=is_protected
        )
    if history.manifest is not manifest:
        manifest = history.manifest
        builder = task_of(manifest.schema).builder
        devices = [device.read_again(builder, spec.format) for device in devices]
    holdouts = {}
    successive = {}
    left_out = {each.name: each.problem for each in devices if each.problem}
    screen = FleetScreen(manifest.schema)
    for device in devices:
        if device.examples is not None:
            given = device.format or spec.format
            screened = screen.join(device.name, device.examples, given)
            if screened.skipped.all():
                left_out[device.name] = "; ".join(map(describe, screened.findings))
                continue
            hold_back = partial(_hold_back, device, screened, manifest.schema, given)
            try:
                holdouts[device.name] = hold_back(LAST_QUARTER)
            except TooFewRows:
                left_out[device.name] = TOO_FEW
                continue
            with suppress(TooFewRows):
                stretches = [*map(hold_back, SUCCESSIVE)]
                if min(len(each.later) for each in stretches) >= STRETCH_ROWS_MIN:
                    successive[device.name] = stretches
    for name, reason in screen.pause([*holdouts]).items():
        del holdouts[name]
        successive.pop(name, None)
        left_out[name] = reason
    notes += screen.notes
    if len(holdouts) < DEVICES_MIN:
        found = [*holdouts, *(f"{name} ({reason})" for name, reason in left_out.items())]
        raise DataError(
            f"a comparison needs two devices with enough labelled rows, but found "
            f"{first_names(found, 4)}; {REMEDY}"
        )
    return Fleet(manifest, spec, holdouts, left_out, notes, successive, history)


def _hold_back(
    device: DeviceRows, screened: Screened, schema: Schema, given: FileFormat, stretch: Stretch
) -> Holdout:
    """Raises TooFewRows."""
    kind = holdout_of(task_of(schema))
    assert kind is not None
    held = kind.of(evolve(device, examples=screened.usable), schema, given, stretch)
    if not screened.limited.any():
        return held
    # Limited values would hide the largest errors.
    logged = evolve(device, examples=screened.logged.take(screened.places))
    tested = kind.of(logged, schema, given, stretch)
    return evolve(held, later=tested.later) if tested.rule == held.rule else held


def read_whole_devices(
    data: Named, column: str | None, spec: TrainSpec
) -> tuple[Manifest, list[DeviceRows], list[str]]:
    """The cluster's manifest, all rows of each device, and notes. See `read_fleet`."""
    has_rows = not any(each.interaction for each in spec.tasks)
    if not has_rows or holdout_of(chosen_task(spec.choices())) is None:
        raise ConfigError(
            "a comparison needs right answers: give --target COLUMN, also with --ahead. For other "
            "tasks, use `gossipfl simulate --sweep baseline=gossip,alone`"
        )
    named = [] if isinstance(data, Arrays) else [data] if isinstance(data, Path) else [*data]
    if len(named) > 1 and column is not None:
        raise ConfigError("--group is for one file with all devices: leave it out")
    files = find_devices(named, spec) if named and column is None else []
    whole = data if isinstance(data, Arrays) else named[0]
    notes = list[str]()

    def show(proposal: "Proposal | FolderProposal") -> None:
        notes.extend(proposal.remarks)
        if isinstance(proposal, Proposal):
            notes.extend(_describe_constants(proposal))
            table = proposal.examples.timeline.table
            totals = restarting_totals(table, proposal.kinds, proposal.findings, proposal.schema)
            notes.extend(totals)
        if isinstance(proposal, Proposal) and (device_files(whole, notes) or files):
            read = proposal.examples.timeline.table.notes
            if lacking := [note for note in read if PARTIAL in note]:
                notes.extend((*lacking, OTHER_NAMES))

    if files:
        _check_count(len(files))
        manifest = manifest_of_fleet(files, spec, show)
        devices = read_own_files(files, task_of(manifest.schema).builder)
        if own := [each.name for each in files if each.format != spec.format]:
            notes.append(f"read with the saved settings of their nodes: {first_names(own, 8)}")
    else:
        is_file = isinstance(whole, InMemory) or (isinstance(whole, Path) and whole.is_file())
        is_one_table = is_file and not has_examples(whole)
        if is_one_table and column is None:
            raise DataError(
                f"{whole}: which rows are of which device? {REMEDY.capitalize()} COLUMN"
            )
        manifest = manifest_of_devices("comparison", whole, column, spec, show=show)
        devices = read_devices(whole, task_of(manifest.schema).builder, column, spec.format)
        _check_count(len(devices))
    notes += notes_on_rows(devices)
    return manifest, devices, [*dict.fromkeys(notes)]


def _describe_constants(proposal: Proposal) -> Iterator[str]:
    """A column such as a machine's size can explain why devices differ, but nodes leave it out."""
    known = (*proposal.schema.row_columns, *proposal.schema.target)
    for finding in proposal.findings:
        column = finding.column
        is_left_out = finding.kind == "constant" and find_name(finding.name, known) is None
        if is_left_out and column.kind == "numbers" and np.ptp(column.values[~column.missing]):
            yield (
                f"{finding.name} differs only between devices, so nodes leave it out; "
                f"--use-column {quote(finding.name)} keeps it, here and in `cluster define`"
            )


def _check_count(devices: int) -> None:
    if devices > DEVICES_MAX:
        raise DataError(
            f"{devices:,} devices, but at most {DEVICES_MAX:,} are compared: choose some, or "
            "correct --group"
        )
