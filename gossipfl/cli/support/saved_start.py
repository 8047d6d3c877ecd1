"""The start of a node that reads or saves its flags, and what the owner is told about them."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Final

from attrs import evolve, frozen

from gossipfl.cli.support.running import say, warn_of_replaced
from gossipfl.cli.support.watching import ask_node
from gossipfl.common.options import flag_of
from gossipfl.common.toml import read_toml, write_pair
from gossipfl.config import COMMAND_LINE, SOURCES, NodeConfig, build_config
from gossipfl.errors import ConfigError
from gossipfl.node.saved_settings.paths import paths_from, with_absolute_paths
from gossipfl.node.saved_settings.reading import TASK_KEYS, SavedSettings, read_saved, with_secrets
from gossipfl.node.saved_settings.restrictions import with_left_out_of
from gossipfl.node.saved_settings.writing import repeated_flags, with_flags, write_saved
from gossipfl.node.settings import ANSWER_KEYS, given_config
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.moving import FORMER, JOINING, stored_admission
from gossipfl.runtime.state.settings_file import NAME, SECRETS, find_settings_file

# Settings that can name a Python module.
MODULES: Final = tuple(key for key in SOURCES if key != "data")
# Settings that name the columns, classes or members of one cluster, or suit only its task.
OF_FORMER_TASK: Final = (
    *("ahead", "alarm", "columns", "false_events", "labels", "role", "sure", "hidden"),
    *("peer", "topology"),
)


@frozen
class Start:
    """saved: what remains of the saved settings beside `flags`, which are the given ones.

    repeated: the flags that were saved with the same values.
    """

    settings: NodeConfig
    saved: SavedSettings
    flags: dict[str, Any]
    repeated: frozenset[str] = frozenset()

    def without_former_task(self, *, joins: bool) -> Start:
        """A saved task must not stop a device that has moved into another operator's cluster.

        joins: whether it moves now.
        """
        keys = self.saved.values.keys() & TASK_KEYS
        if not keys or not (joins or _has_other_operator(self.settings.state)):
            return self
        say("the saved task is not used, because the cluster's operator chooses it")
        return self._without(keys)

    def after_leaving(self) -> Start:
        """Without the saved options of the former cluster's task, if the device has another one.

        The value of --join has to be taken before, because only its cluster knows the task.
        """
        keys = sorted(self.saved.values.keys() & OF_FORMER_TASK)
        state = self.settings.state
        if not (keys and (state / FORMER / NAME).exists()):
            return self
        from gossipfl.operator.first_node.refounding import has_other_task
        from gossipfl.runtime.state.leaving import has_former_settings

        if not has_former_settings(Home(state)):
            return self
        if _is_back(Home(state)) or not has_other_task(Home(state), self.settings):
            return self
        flags = ", ".join(map(flag_of, keys))
        say(f"these saved options are not used, because they belong to the former task: {flags}")
        return self._without(keys)

    def _without(self, keys: Iterable[str]) -> Start:
        defaults = {key: getattr(NodeConfig(), key) for key in keys}
        flags = self.flags
        # What the owner has kept from one cluster stays on the device in the next one.
        left_out = tuple(pair for pair in self.settings.columns if not pair[1])
        if "columns" in defaults and left_out:
            defaults = dict(defaults, columns=left_out)
            flags = dict(flags, columns=tuple(write_pair(name, "") for name, _ in left_out))
        settings = evolve(self.settings, **defaults)
        return Start(settings, self.saved.overridden(defaults), flags, self.repeated)

    def is_answer(self) -> bool:
        """Whether the flags say how the files of a running node are written, and nothing new."""
        keys = self.flags.keys()
        is_only = keys <= {*ANSWER_KEYS, *self.repeated, "state", "data"}
        return is_only and bool(keys & {*ANSWER_KEYS}) and is_locked(self.settings.state)

    def send_answer(self) -> None:
        """Give these flags to the running node. Raises StateError."""
        pairs = {key: getattr(self.settings, key) for key in ANSWER_KEYS if key in self.flags}
        reply = ask_node(self.settings.state, "answer", pairs=json.dumps(pairs))
        if reply.get("restarts"):
            say("the running node starts again with them")
        else:
            say("restart the running node, so that it takes them")

    def save(self, events: str | None) -> None:
        """Write the files, and name each flag that a later start will lack."""
        state = self.settings.state
        saved = with_flags(self.saved, self.flags)
        path = write_saved(state, evolve(saved, events=events))
        say(f"saved the settings in {path}, for `gossipfl node{state_flag(state)}`")
        for key in saved.secrets:
            if key in self.flags:
                say(f"{flag_of(key)} can hold a secret, so it is in the private file {SECRETS}")
        if self.flags.get("allow_downgrade"):
            say("--allow-downgrade is not saved, because it is consent to one move")
        if self.flags.get("unused_rows"):
            say("--unused-rows is not saved, because this start uses the rows")
        for key in MODULES:
            if ":" in self.flags.get(key, ""):
                say(f"unless the module of {flag_of(key)} is installed, start in {Path.cwd()}")


def read_start(config: Path | None, flags: dict[str, Any]) -> Start:
    """Flags have priority, then `config`, the saved flags, and the file that these name.

    Raises ConfigError.
    """
    given = {key: value for key, value in flags.items() if value not in (None, ())}
    chosen = _read_config(config) | given
    place = {"state": chosen["state"]} if "state" in chosen else {}
    state = build_config(place, str(config or COMMAND_LINE)).state
    saved = SavedSettings()
    where = COMMAND_LINE
    repeated = frozenset[str]()
    if path := find_settings_file(state):
        saved = with_secrets(read_saved(path), state)
        given |= saved.with_left_out(chosen)
        repeated = repeated_flags(saved, given)
        saved = saved.overridden(chosen)
        where = f"{path} with {COMMAND_LINE}" if given.keys() - {"state"} else str(path)
    if config is not None:
        has_relative_paths = paths_from(Path.cwd(), _read_config(config))
        saved = evolve(saved, config_folder=Path.cwd() if has_relative_paths else None)
    config = config or saved.config
    if path:
        say(f"reads the settings in {path}" + (f" and {config}" if config else ""))
        warn_of_replaced(path, {key: with_absolute_paths(key, given[key]) for key in given})
    table = _read_config(config)
    secrets = tuple(key for key in saved.secrets if key in saved.values or key not in table)
    saved = evolve(saved, config=config, secrets=secrets)
    for key in secrets:
        if key not in saved.values:
            say(
                f"warning: the value of {flag_of(key)} is not saved. Give it once more, with "
                f"--save. To do without it, remove {key} from {NAME}"
            )
    joined = {**saved.values, **given, "state": state}
    paths = paths_from(saved.config_folder, table)
    settings = with_left_out_of(table, given_config(config, paths | joined, where), str(config))
    warn_of_replaced(config, joined | {"without": settings.without})
    return Start(settings, saved, given, repeated)


def _read_config(config: Path | None) -> dict[str, Any]:
    if config is None:
        return {}
    table = read_toml(config)
    if not config.is_file():
        raise ConfigError(f"--config {config} cannot be read again: --save needs an ordinary file")
    return table


def _is_back(home: Home) -> bool:
    """Whether the device has returned to the cluster that it left, or does so at this start."""
    from gossipfl.runtime.state.leaving import former_admission, has_former_settings

    if not has_former_settings(home):  # a return takes all files out of `former`
        return True
    former = former_admission(home)
    joining = stored_admission(home.path / JOINING, home.device_key())
    return former is not None and joining is not None and joining.authority == former.authority


def _has_other_operator(state: Path) -> bool:
    from gossipfl.operator.first_node.own_cluster import own_operator

    home = Home(state)
    return home.admission.exists() and own_operator(home) is None
