"""Adds flags to the saved ones, and writes their files."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import tomli_w
from attrs import evolve

from gossipfl.common.files import write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.node.saved_settings.paths import with_absolute_paths
from gossipfl.node.saved_settings.reading import NEVER_SAVED, SavedSettings
from gossipfl.node.saved_settings.secrets import may_be_secret
from gossipfl.node.settings import check_data_exists
from gossipfl.runtime.state.moving import file_errors
from gossipfl.runtime.state.settings_file import MARK, NAME, SECRETS, find_settings_file

HEAD: Final = f"{MARK} Without this line, the file is not read."


def with_flags(saved: SavedSettings, flags: Mapping[str, Any]) -> SavedSettings:
    """saved: without the settings that these flags override."""
    keys = [key for key in flags if key not in NEVER_SAVED]
    values = {key: with_absolute_paths(key, flags[key]) for key in keys}
    secrets = [key for key in keys if may_be_secret(key, flags[key])]
    return evolve(saved, values=saved.values | values, secrets=(*saved.secrets, *secrets))


def repeated_flags(saved: SavedSettings, flags: Mapping[str, Any]) -> frozenset[str]:
    """Those that would be written as they are saved already."""
    keys = flags.keys() & saved.values.keys()
    written = {key: _toml(with_absolute_paths(key, flags[key])) for key in keys}
    return frozenset(key for key in keys if written[key] == _toml(saved.values[key]))


def check_savable(settings: NodeConfig) -> None:
    """Raises ConfigError if data is missing, or if the owner has another file at the place."""
    check_data_exists(settings)  # some nodes would wait for it
    for name in (NAME, SECRETS):
        path = settings.state / name
        if os.path.lexists(path) and find_settings_file(settings.state, name) is None:
            raise ConfigError(
                f"--save would replace {path}, which it has not written: rename that file"
            )


def write_saved(state: Path, saved: SavedSettings) -> Path:
    """After a crash, each file is the old or the new one. Raises ConfigError or StateError."""
    table = dict(sorted(saved.values.items()))
    secrets = {key: table.pop(key) for key in saved.secrets if key in table}
    if saved.config is not None:
        table["config"] = str(saved.config.absolute())
    if saved.config_folder is not None:
        table["config_folder"] = str(saved.config_folder)
    if saved.events is not None:
        table["events"] = saved.events
    if saved.secrets:
        table["secrets"] = saved.secrets
    content = _encode(table)
    if secrets:  # first, so that the other file names no secret that is missing
        write_private(state / SECRETS, _encode(secrets))
    write_private(state / NAME, content)
    if not secrets:
        with file_errors(state):
            (state / SECRETS).unlink(missing_ok=True)
    return state / NAME


def _encode(table: Mapping[str, Any]) -> bytes:
    try:
        return f"{HEAD}\n{tomli_w.dumps(table)}".encode()
    except UnicodeEncodeError:
        raise ConfigError("--save: a flag or a path is not UTF-8; rename that file") from None


def _toml(value: Any) -> str:
    return tomli_w.dumps({"value": value})
