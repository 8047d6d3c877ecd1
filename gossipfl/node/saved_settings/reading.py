"""Reads saved flags, and joins them with those of a command."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from attrs import field, frozen
from attrs.validators import deep_iterable, in_, optional

from gossipfl.common.toml import build, check_keys, read_toml
from gossipfl.config import KEYS, MODEL_KEYS, SOURCES

# Keys of the file that are no settings of a node.
OWN_KEYS: Final = ("config", "events", "unsaved")
# The place of the file gives the state directory, and consent holds for one start.
NEVER_SAVED: Final = ("state", "allow_downgrade")
TASK_KEYS: Final = ("anomalies", "target", "ahead", *MODEL_KEYS)


@frozen(kw_only=True)
class SavedSettings:
    """values: settings of a node, as TOML has them.

    config, events: the values of these flags.
    unsaved: the settings that were given, but can hold a secret.
    """

    values: dict[str, Any] = field(factory=dict)
    config: Path | None = None
    events: str | None = field(default=None, validator=optional(in_(("text", "json", "none"))))
    unsaved: tuple[str, ...] = field(default=(), validator=deep_iterable(in_(KEYS)))

    def overridden(self, given: Mapping[str, Any]) -> "SavedSettings":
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
            events=self.events,
            unsaved=tuple(key for key in self.unsaved if key not in replaced),
        )


def read_saved(path: Path) -> SavedSettings:
    """Raises ConfigError. The values are checked when they are joined with the flags."""
    values = read_toml(path)
    check_keys(values, [key for key in (*KEYS, *OWN_KEYS) if key not in NEVER_SAVED], str(path))
    own: dict[str, Any] = {key: values.pop(key) for key in OWN_KEYS if key in values}
    return build(SavedSettings, {**own, "values": values}, str(path))
