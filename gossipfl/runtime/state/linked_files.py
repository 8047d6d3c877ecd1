"""Shows several files of one machine as a folder of links, which a node reads like any folder."""

import os
import zlib
from pathlib import Path

from attrs import evolve

from gossipfl.common.addresses import Files
from gossipfl.common.machine_names import ONLY
from gossipfl.common.systems import system
from gossipfl.common.systems.links import make_link
from gossipfl.config import NodeConfig
from gossipfl.data.readers.endings import SUFFIXES, kind_of
from gossipfl.data.readers.faults import file_errors
from gossipfl.errors import DataError, StateError
from gossipfl.runtime.state.written import LINKED


def folder_of_links(state: Path, files: Files) -> Path:
    """Each choice of files has its own, so that no command changes what a running node reads."""
    paths = b"\0".join(sorted(os.fsencode(each.absolute()) for each in files))
    return state / LINKED / f"{zlib.crc32(paths):08x}"


def with_linked_files(config: NodeConfig) -> NodeConfig:
    """Replaces the files of one machine with their folder. Raises DataError or StateError."""
    files = config.data
    if not isinstance(files, Files) or ONLY not in config.machines:
        return config
    for file in files:
        with file_errors(file):
            file.stat()
        if file.is_dir() or not kind_of(file).in_folders:
            raise DataError(
                f"{file} cannot be read together with other files: put the rows of one machine "
                "into CSV files, or give --machine NAME for each --data"
            )
    folder = folder_of_links(config.state, files)
    try:
        for each in config.state, folder.parent, folder:
            system.make_private_folder(each, parents=True, exist_ok=True)
        for name, file in zip(_name_links(files), files, strict=True):
            make_link(folder / name, file.absolute())
    except OSError as error:
        raise StateError(f"cannot write to {folder}: {error.strerror}") from None
    return evolve(config, data=folder)


def _name_links(files: Files) -> list[str]:
    """The files' own names if possible, because a node remembers rows by them."""
    names = [x.name if x.suffix.lower() in SUFFIXES else f"{x.name}.csv" for x in files]
    if len({*names}) == len(names) and not any(name.startswith(".") for name in names):
        return names
    return [f"{number}-{name}" for number, name in enumerate(names, 1)]
