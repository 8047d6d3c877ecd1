"""The settings of this device's node, for all commands that take them."""

from pathlib import Path
from typing import Any

import click

from gossipfl.cli.support.running import warn_of_replaced
from gossipfl.common.options import flag_of
from gossipfl.config import NodeConfig
from gossipfl.node.settings import given_config
from gossipfl.runtime.state.settings_file import find_settings_file


def load_node(config: Path | None, flags: dict[str, Any]) -> NodeConfig:
    """The settings with which `gossipfl node` would run. Raises ConfigError."""
    if uses_saved(config, **flags):
        from gossipfl.cli.support.saved_start import read_start

        return read_start(None, flags).settings
    settings = given_config(config, flags)
    warn_of_replaced(config, flags)
    return settings if config is None else _beside_saved(config, settings)


def _beside_saved(config: Path, settings: NodeConfig) -> NodeConfig:
    """Of the saved settings, only the restrictions still apply."""
    if (path := find_settings_file(settings.state)) is None:
        return settings
    from gossipfl.node.saved_settings.reading import read_saved
    from gossipfl.node.saved_settings.restrictions import KEYS, with_saved_restrictions

    saved = read_saved(path)
    keys = (*saved.values, *saved.secrets)
    unused = [flag_of(key) for key in keys if key not in KEYS]
    unused += [f"the renaming by {flag_of(key)}" for key in ("columns", "labels") if key in keys]
    if saved.config is not None and saved.config.resolve() != config.resolve():
        unused.append(str(saved.config))
    if unused:
        click.echo(
            f"gossipfl: --config sets the saved settings in {path} aside: {', '.join(unused)}. "
            "To use both, add --save",
            err=True,
        )
    return with_saved_restrictions(settings)


def uses_saved(config: Path | None, state: Path | None = None, **_: object) -> bool:
    """Whether saved settings apply. The file of --config takes their place."""
    if config is not None:
        return False
    state = Path(state or NodeConfig().state)
    try:
        return find_settings_file(state.expanduser()) is not None
    except RuntimeError:  # the settings report a missing home directory
        return False
