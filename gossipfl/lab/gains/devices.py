"""Finds the devices of a comparison among files, folders and settings, and defines their model."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.toml import read_toml
from gossipfl.config import NodeConfig
from gossipfl.data.datasets.devices import device_files
from gossipfl.data.readers.device_formats import FleetFormat, MachineFiles
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.faults import file_errors
from gossipfl.data.readers.selection import Selection
from gossipfl.data.recordings.folder import has_examples, tables_in
from gossipfl.data.schema_inference.fleet_table import PARTIAL
from gossipfl.data.schema_inference.proposal import Proposal
from gossipfl.data.schema_inference.signals import find_signal
from gossipfl.data.sources import load
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.studies.devices import holdout_of
from gossipfl.node.saved_settings.device_files import describes_device, machines_at
from gossipfl.tasks.manifests import Show, make_manifest
from gossipfl.tasks.reading import are_recordings
from gossipfl.tasks.registry import chosen_task, task_of
from gossipfl.tasks.spec import ModelSpec


def find_devices(named: Sequence[Path], spec: ModelSpec) -> list[MachineFiles]:
    """One for each machine. Empty for a single table, and for recordings, pictures and arrays.

    named: the devices, or one folder with all. Raises ConfigError and DataError.
    """
    if len(named) == 1 and not describes_device(named[0]):
        named = _entries(named[0], spec)
    state = NodeConfig().state
    machines = {path: machines_at(path, spec.format, state) for path in named}
    described = [x for path in named if describes_device(path) for x in machines[path]]
    taken = {each.path.resolve() for each in described if each.path}
    paths = [path for path in named if describes_device(path) or path.resolve() not in taken]
    stems = Counter(map(_stem, paths))
    names = Counter(path.name for path in paths)
    devices = []
    for path in paths:
        name = path.name if names[path.name] == 1 else str(path)
        name = _stem(path) if stems[_stem(path)] == 1 else name
        for machine in machines[path]:
            is_only = len(machines[path]) == 1
            devices.append(evolve(machine, name=name if is_only else f"{name}/{machine.name}"))
    _refuse_repeated(devices)
    return devices


def _stem(path: Path) -> str:
    return path.absolute().name if path.is_dir() else path.stem


def _refuse_repeated(devices: Sequence[MachineFiles]) -> None:
    known: dict[object, MachineFiles] = {}
    for device in devices:
        assert device.path is not None
        first = known.setdefault((device.path.resolve(), device.format.where), device)
        if first is not device:
            raise ConfigError(
                f"{first.name} and {device.name} both read {device.path}: name each device once, "
                "and copy its file beside its settings"
            )


def _entries(folder: Path, spec: ModelSpec) -> list[Path]:
    """The files, folders and settings of the devices in a folder."""
    if not folder.is_dir():
        return []
    with file_errors(folder):
        visible = [each for each in sorted(folder.iterdir()) if not each.name.startswith(".")]
    files = [*device_files(folder).values()]
    stems = {each.stem for each in visible if not describes_device(each)}
    described = [each for each in visible if _is_of_device(each, stems)]
    folders = [x for x in visible if x.is_dir() and x not in described and tables_in(x)]
    logs = [each for each in folders if _is_labelled_log(each, spec)]
    if not (described or logs) and (has_examples(folder) or are_recordings(folder, spec)):
        return []
    if any(map(is_npz, files)):
        return []
    # Beside files, a folder without the target is more probably not a device.
    return sorted([*files, *described, *(folders if logs and not files else logs)])


def _is_of_device(path: Path, stems: set[str]) -> bool:
    """A folder can also have the TOML files of other programs."""
    if not describes_device(path):
        return False
    return path.is_dir() or path.stem in stems or "data" in read_toml(path)


def _is_labelled_log(folder: Path, spec: ModelSpec) -> bool:
    """Whether its files are parts of one table with the target, and not single recordings."""
    given = spec.format
    name = dict(given.columns).get(spec.target[0], spec.target[0])
    file = max(tables_in(folder))
    with suppress(DataError), file_errors(file):
        table, _ = load(file, Selection(target=name, is_new=True), given, None)
        if (target := table.find(name)) is not None:
            signal = find_signal(table, [target.name], (), given.rate)
            return signal is None or not signal.is_sure
    return False


def manifest_of_fleet(devices: Sequence[MachineFiles], spec: ModelSpec, show: Show) -> Manifest:
    """The model to which a cluster of these devices grows. Raises ConfigError and DataError."""
    largest = max(devices, key=_size)
    holdout = holdout_of(chosen_task(spec.choices()))
    if holdout is not None and holdout.is_series:
        own = evolve(spec, format=largest.format)
        return make_manifest("comparison", own, like=largest.path, show=show)
    shown: list[Any] = []

    def propose(*, is_unequal: bool) -> Manifest:
        fleet = FleetFormat(
            devices=tuple(devices),
            is_unequal=is_unequal,
            unit=spec.format.unit,
            time_zone=largest.format.time_zone,
            rate=largest.format.rate,
        )
        own = evolve(spec, format=fleet)
        return make_manifest("comparison", own, like=largest.path, show=shown.append)

    manifest = propose(is_unequal=False)
    notes = shown[-1].examples.timeline.table.notes if isinstance(shown[-1], Proposal) else ()
    proposer = task_of(manifest.schema).outline_proposer
    if any(PARTIAL in note for note in notes) and proposer.takes_optional(manifest.schema):
        manifest = propose(is_unequal=True)
    show(shown[-1])
    return manifest


def _size(device: MachineFiles) -> int:
    assert device.path is not None
    with file_errors(device.path):
        files = tables_in(device.path) if device.path.is_dir() else [device.path]
        return sum(each.stat().st_size for each in files)
