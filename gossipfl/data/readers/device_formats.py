"""Formats for the files of devices whose owners have saved how they are written."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import attrs

from gossipfl.common.machine_names import name_key
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import PLAIN, FileFormat, FormatFields
from gossipfl.errors import DataError


@attrs.frozen
class MachineFiles:
    """name: "" for the only machine of a device.  path: its file or folder, if it is known."""

    name: str
    path: Path | None
    format: FileFormat

    def has(self, path: Path) -> bool:
        """Whether this is its file or folder, or a file that is in that folder or linked there."""
        own = [self.path, self.path / path.name] if self.path else []
        return os.path.realpath(path) in map(os.path.realpath, own)


@attrs.frozen(kw_only=True)
class NodeFormat(FileFormat):
    """The options of a command, beside the settings with which a node reads its machines' files."""

    machines: tuple[MachineFiles, ...]

    def as_node(self, path: Path | None, machine: str | None) -> FileFormat:
        """The settings of the machine with this name or path, under the options.

        Raises DataError if the settings of machines differ, and neither says which one is meant.
        """
        named = _named(self.machines, machine)
        owners = named or [x for x in self.machines if path and x.has(path)] or self.machines
        formats = [each.format for each in owners]
        if any(each.where != formats[0].where for each in formats):  # they share one file
            formats = [attrs.evolve(each, where=()) for each in formats]
        if any(each != formats[0] for each in formats):
            names = " or ".join(each.name for each in owners)
            raise DataError(f"the files of this device's machines differ: give --machine {names}")
        folders = (each for each in owners if each.path and each.path.is_dir())
        is_of_folder = path is not None and any(each.has(path) for each in folders)
        return attrs.evolve(overlaid(formats[0], self), is_of_folder=is_of_folder)


@attrs.frozen(kw_only=True)
class FleetFormat(FileFormat):
    """Makes a proposal read the files of all these devices, each with its own settings.

    is_unequal: whether a column that only some have becomes an optional input.
    """

    devices: tuple[MachineFiles, ...]
    is_unequal: bool = False


@attrs.frozen(kw_only=True)
class DividedFormat(FileFormat):
    """Tells a proposal that its file or folder has the rows of several devices.

    device_column: has the device of each row.  device_files: or else the file of each device.
    """

    device_column: str | None = None
    device_files: tuple[Path, ...] = ()


def beside_node(
    given: FileFormat, machines: Sequence[MachineFiles], machine: str | None = None
) -> FileFormat:
    """The options for `read_matched`, which then reads files as the node of these machines does.

    machine: the only one whose files are read.
    """
    machines = _named(machines, machine) or machines
    if all(each.format == PLAIN for each in machines):
        return given
    return NodeFormat(**attrs.asdict(given, recurse=False), machines=tuple(machines))


def _named(machines: Sequence[MachineFiles], name: str | None) -> list[MachineFiles]:
    return [each for each in machines if name and name_key(each.name) == name_key(name)]


def overlaid(saved: FileFormat, given: FileFormat) -> FileFormat:
    """The saved settings under the options. A pair replaces only those with its name."""
    settings: dict[str, Any] = {}
    for key in attrs.fields_dict(FormatFields):
        option = getattr(given, key)
        own = getattr(saved, key)
        if isinstance(option, tuple):
            kept = (pair for pair in own if not find_name(pair[0], dict(option)))
            settings[key] = (*kept, *option)
        else:
            settings[key] = own if option is None else option
    names = saved.machine_names
    return FileFormat(**settings, known=given.known, before_s=given.before_s, machine_names=names)
