"""Reads saved flags, and joins them with those of a command."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from attrs import evolve, field, frozen
from attrs.validators import deep_iterable, in_, optional

from gossipfl.common.toml import build, check_keys, read_toml, write_pair
from gossipfl.config import COMMAND_LINE, KEYS, MODEL_KEYS, SOURCES, build_config
from gossipfl.data.cells.words import find_name
from gossipfl.runtime.state.migrations import saved_settings
from gossipfl.runtime.state.settings_file import NAME, SECRETS, find_settings_file

# Keys of the file that are no settings of a node.
OWN_KEYS: Final = ("config", "config_folder", "events", "secrets")
# The place of the file gives the state directory, and consent holds for one start.
NEVER_SAVED: Final = ("state", "allow_downgrade", "unused_rows")
TASK_KEYS: Final = ("anomalies", "target", "ahead", *MODEL_KEYS)


@frozen(kw_only=True)
class SavedSettings:
    """values: settings of a node, as TOML has them.

    config, events: the values of these flags.
    config_folder: where the relative paths in `config` begin, if it has any.
    secrets: the settings that can hold a secret, and so have a file of their own. `values` lacks
        those that are not in it.
    """

    values: dict[str, Any] = field(factory=dict)
    config: Path | None = None
    config_folder: Path | None = None
    events: str | None = field(default=None, validator=optional(in_(("text", "json", "none"))))
    secrets: tuple[str, ...] = field(default=(), validator=deep_iterable(in_(KEYS)))

    def overridden(self, given: Mapping[str, Any]) -> SavedSettings:
        """What remains beside these settings. Any source or task replaces the saved one."""
        replaced = set(given)
        for alternatives in (SOURCES, ("anomalies", "target")):
            if replaced.intersection(alternatives):
                replaced.update(alternatives)
        if "anomalies" in given:
            replaced.add("ahead")
        return SavedSettings(
            values={key: value for key, value in self.values.items() if key not in replaced},
            config=self.config,
            config_folder=self.config_folder,
            events=self.events,
            secrets=tuple(key for key in self.secrets if key not in replaced),
        )

    def with_left_out(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """Those of the given lists that lack a saved restriction, with it added.

        A list replaces the saved one, but lifts no restriction that it does not name.
        Raises ConfigError.
        """
        joined: dict[str, Any] = {}
        keys = {"columns", "without", "labels", "require"}
        if not keys & given.keys():
            return joined
        saved = build_config({key: self.values[key] for key in keys & self.values.keys()}, NAME)
        flags = build_config({key: given[key] for key in keys & given.keys()}, COMMAND_LINE)
        named = [name for pair in flags.columns for name in pair]
        for key in {"without", "require"} & given.keys():
            stored, new = getattr(saved, key), getattr(flags, key)
            if {*stored} - {*new}:
                joined[key] = tuple(dict.fromkeys((*stored, *new)))
        kept = [(name, own) for name, own in saved.columns if not (own or find_name(name, named))]
        if "columns" in given and kept:
            joined["columns"] = tuple(write_pair(*pair) for pair in (*flags.columns, *kept))
        labels = [pair for pair in saved.labels if not (pair[1] or pair[0] in dict(flags.labels))]
        if "labels" in given and labels:
            joined["labels"] = tuple(write_pair(*pair) for pair in (*flags.labels, *labels))
        return joined


def read_saved(path: Path) -> SavedSettings:
    """Raises ConfigError. The values are checked when they are joined with the flags."""
    values = saved_settings.migrate(read_toml(path))
    check_keys(values, [key for key in (*KEYS, *OWN_KEYS) if key not in NEVER_SAVED], str(path))
    own: dict[str, Any] = {key: values.pop(key) for key in OWN_KEYS if key in values}
    return build(SavedSettings, {**own, "values": values}, str(path))


def with_secrets(saved: SavedSettings, state: Path) -> SavedSettings:
    """Adds the values of its secrets, as far as they are stored. Raises ConfigError."""
    path = find_settings_file(state, SECRETS) if saved.secrets else None
    stored = {} if path is None else read_toml(path)
    secrets = {key: stored[key] for key in saved.secrets if key in stored}
    return evolve(saved, values=secrets | saved.values)
