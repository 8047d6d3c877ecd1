"""Finds the files of a device, and the settings with which its node reads them.

`predict`, `evaluate`, `compare` and `replay` all get them here.
"""

import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from attrs import evolve

from gossipfl.common.addresses import Addresses, Files
from gossipfl.common.paths import expand
from gossipfl.common.toml import read_toml
from gossipfl.config import FORMAT_KEYS, NodeConfig, build_config
from gossipfl.data.format import FileFormat
from gossipfl.data.readers.device_formats import MachineFiles, overlaid
from gossipfl.data.readers.endings import SUFFIXES
from gossipfl.data.recordings.folder import tables_in
from gossipfl.errors import ConfigError
from gossipfl.node.saved_settings.paths import paths_from
from gossipfl.node.saved_settings.reading import read_saved
from gossipfl.runtime.state.linked_files import folder_of_links
from gossipfl.runtime.state.moving import ADMISSION
from gossipfl.runtime.state.settings_file import find_settings_file

ENDING: Final = ".toml"
_KEYS: Final = (*FORMAT_KEYS, "data", "machine", "without")
# Stands for addresses that are saved as secrets. All of them have their rows in the recording.
_ANY_ADDRESS: Final = "python://"


def saved_machines(state: Path) -> tuple[MachineFiles, ...]:
    """Empty if no settings are saved. Raises ConfigError."""
    state = expand(state)
    file = find_settings_file(state)
    return () if file is None else machines_of(_read_config(file, state))


def machines_of(config: NodeConfig) -> tuple[MachineFiles, ...]:
    """The path of live sensors is their recording."""
    found = []
    for key, own in config.machines.items():
        name = next(iter(own.machine_names), "")
        path = own.data if isinstance(own.data, Path) else None
        if isinstance(own.data, Files):
            path = folder_of_links(config.state, own.data)
        elif isinstance(own.data, Addresses):
            from gossipfl.sources.live.recording import find_place, readable_folder

            place = find_place(config.state, name or None, is_only=not key)
            path = readable_folder(config.state, place)
        found.append(MachineFiles(name, path, own.format))
    return tuple(found)


def describes_device(path: Path) -> bool:
    """Whether this is a file of settings, a folder with saved ones, or a state directory."""
    if path.is_dir():
        return find_settings_file(path) is not None or _is_state(path)
    return path.suffix.lower() == ENDING


def machines_at(path: Path, given: FileFormat, state: Path) -> list[MachineFiles]:
    """The machines for which a user names this path, with their settings under the options.

    path: a file or folder of rows, or see `describes_device`.
    state: of the node on this computer. Its settings apply to its own files.
    Raises ConfigError.
    """
    if not describes_device(path):
        owners = []
        with suppress(ConfigError):  # then that node does not run, and has no files
            owners = [each for each in saved_machines(state) if each.has(path)]
        if len(owners) != 1:
            return [MachineFiles("", path, given)]
        return [MachineFiles("", path, overlaid(owners[0].format, given))]
    file = find_settings_file(path) if path.is_dir() else path
    folder = path if path.is_dir() else path.parent
    settings = {"data": _ANY_ADDRESS, "state": folder}
    config = build_config(settings, str(path)) if file is None else _read_config(file, folder)
    machines = machines_of(config)
    found = []
    for machine in machines:
        rows = _find_rows(path, machine.path, is_only=len(machines) == 1)
        found.append(evolve(machine, path=rows, format=overlaid(machine.format, given)))
    return found


def _is_state(folder: Path) -> bool:
    return os.path.exists(folder / ADMISSION)


def _find_rows(place: Path, data: Path | None, *, is_only: bool) -> Path:
    """Copies beside the settings come first: on this computer, `data` can be another device's."""
    folder = place if place.is_dir() else place.parent
    candidates = []
    if is_only and not place.is_dir():
        candidates += [place.with_suffix(ending) for ending in (*SUFFIXES, "")]
    if data is not None:
        candidates.append(folder / data.name)
    if is_only and place.is_dir() and not _is_state(place) and tables_in(place):
        candidates.append(place)
    if data is not None:
        candidates.append(data)
    for candidate in candidates:
        if os.path.exists(candidate):
            return candidate
    problem = "names no data"
    if data is not None:
        problem = f"its rows are not at {data}"
    raise ConfigError(
        f"{place}: {problem}; copy the device's file into {folder}, and save its settings with "
        "`gossipfl node --save`"
    )


def _read_config(file: Path, state: Path) -> NodeConfig:
    """Only the settings for reading files, also from the file that --config has named."""
    table = read_toml(file)
    if table.keys() & {"config", "secrets", "unsaved"}:
        saved = read_saved(file)
        table = {"data": _ANY_ADDRESS} if "data" in saved.secrets else {}
        if saved.config is not None:
            copy = file.with_name(saved.config.name)
            written = read_toml(copy if copy.exists() and copy != file else saved.config)
            table |= written | paths_from(saved.config_folder, written)
        table |= saved.values
    return build_config({**_for_reading(table), "state": state}, str(file))


def _for_reading(table: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in table.items() if key in _KEYS}
