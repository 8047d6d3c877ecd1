"""Makes the paths in flags absolute, so that a node finds its files from any folder."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import attrs

from gossipfl.common.addresses import (
    COMMAND,
    Address,
    is_address,
    parse_option,
    parse_source_address,
)
from gossipfl.common.class_files import split_class_file
from gossipfl.common.options import element_of
from gossipfl.common.paths import expand
from gossipfl.config import CLASS_KEYS, KEYS, NodeConfig

# Options of addresses that name a file, beside those that end with _file.
FILE_OPTIONS: Final = ("authority", "certificate", "key", "registers")


def with_absolute_paths(key: str, value: Any, folder: Path = Path()) -> Any:
    """The value of a flag, as a TOML file takes it.  folder: where relative paths begin."""
    if isinstance(value, tuple | list):
        return [with_absolute_paths(key, entry, folder) for entry in value]
    if isinstance(value, Address):
        return _as_text(value, folder)
    if key == "topology":
        from gossipfl.topologies.named import EDGES  # it loads all topologies

        edges = value.removeprefix(EDGES)
        return EDGES + _absolute(edges, folder) if edges != value else value
    if key in CLASS_KEYS and (file := split_class_file(value)):
        return f"{_absolute(file[0], folder)}:{file[1]}"
    is_path = element_of(attrs.fields_dict(NodeConfig)[key].type)[0] is Path
    is_program_path = key == "alarm_command" and os.sep in value
    return _absolute(value, folder) if is_path or is_program_path else value


def paths_from(folder: Path | None, table: Mapping[str, Any]) -> dict[str, Any]:
    """Those settings of a TOML file that have relative paths, with these beginning at the folder.

    Raises ConfigError for a malformed address.
    """
    if folder is None:
        return {}
    found = {}
    for key in (table.keys() & KEYS) - {"state"}:
        value = table[key]
        entries = value if isinstance(value, list) else [value]
        if all(isinstance(entry, str) for entry in entries):
            moved = [_text_from(folder, key, entry) for entry in entries]
            if moved != entries:
                found[key] = moved if isinstance(value, list) else moved[0]
    return found


def _text_from(folder: Path, key: str, text: str) -> str | Address:
    if key != "data" or not is_address(text):
        moved = str(with_absolute_paths(key, text, folder))
        return text if os.path.isabs(text) or text.startswith("~") else moved
    address = parse_source_address(text)
    absolute = _absolute_address(address, folder)
    return text if absolute == address else absolute  # as text, it would lose its secrets


def _as_text(address: Address, folder: Path) -> str:
    """A camera's path and query stay as they were written, because it can tell `%2B` from `+`."""
    absolute = _absolute_address(address, folder)
    if not address.written:
        return str(absolute)
    moved = dict({*absolute.options} - {*address.options})
    path, _, query = address.written.partition("?")
    parts = []
    for part in query.split("&"):
        name, _ = parse_option(part)
        parts.append(f"{name}={quote(moved[name])}" if name in moved else part)
    server = attrs.evolve(absolute, path="", options=())
    return f"{server}{path}?{'&'.join(parts)}".removesuffix("?")


def _absolute_address(address: Address, folder: Path) -> Address:
    if address.scheme == COMMAND and address.host and address.path:
        address = attrs.evolve(
            address, host="", path=_absolute(address.host + address.path, folder)
        )
    options = tuple(
        (name, _absolute(text, folder) if _names_file(name, text, folder) else text)
        for name, text in address.options
    )
    return attrs.evolve(address, options=options)


def _names_file(option: str, text: str, folder: Path) -> bool:
    if option == "server_certificate":  # or a fingerprint
        return os.path.exists(folder / text)
    return bool(text) and (option in FILE_OPTIONS or option.endswith("_file"))


def _absolute(path: str | Path, folder: Path) -> str:
    """Links stay, because their targets can change."""
    return str((folder / expand(Path(path))).absolute())
