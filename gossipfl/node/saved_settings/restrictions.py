"""The saved settings that keep data on a device. They hold for each way of starting its node.

A start that does not read the other saved settings can add restrictions, and lifts none. The only
exception is a column or label that it names.
"""

from collections.abc import Mapping
from typing import Any, Final

from attrs import evolve

from gossipfl.common.toml import read_toml
from gossipfl.config import NodeConfig, build_config
from gossipfl.data.cells.words import find_name
from gossipfl.node.saved_settings.reading import read_saved
from gossipfl.runtime.state.settings_file import find_settings_file

_LEFT_OUT: Final = ("without", "columns")
KEYS: Final = (
    *_LEFT_OUT,
    *("labels", "where", "require", "forget_before", "bytes_per_day"),
    *("hide_predictions", "alarm_hide_values", "share_summaries"),
)


def with_saved_restrictions(settings: NodeConfig) -> NodeConfig:
    """Raises ConfigError if saved settings cannot be read, because they could hold one."""
    path = find_settings_file(settings.state)
    if path is None:
        return settings
    saved = read_saved(path)
    settings = _with_restrictions_of(saved.values, settings, str(path))
    if saved.config is None:
        return settings
    table = read_toml(saved.config)
    in_force = {key: table[key] for key in table if key in _LEFT_OUT or key not in saved.values}
    return _with_restrictions_of(in_force, settings, str(saved.config))


def with_left_out_of(table: Mapping[str, Any], settings: NodeConfig, where: str) -> NodeConfig:
    """Adds the columns that a file of settings leaves out, unless `settings` names them."""
    saved = build_config({key: table[key] for key in _LEFT_OUT if key in table}, where)
    without = tuple(dict.fromkeys((*settings.without, *saved.without)))
    named = [*without, *(name for pair in settings.columns for name in pair)]
    columns = [(name, own) for name, own in saved.columns if not (own or find_name(name, named))]
    return evolve(settings, without=without, columns=(*settings.columns, *columns))


def _with_restrictions_of(table: Mapping[str, Any], settings: NodeConfig, where: str) -> NodeConfig:
    saved = build_config({key: table[key] for key in KEYS if key in table}, where)
    named = dict(settings.labels)
    labels = [(label, "") for label, meaning in saved.labels if not meaning and label not in named]
    return evolve(
        with_left_out_of(table, settings, where),
        labels=(*settings.labels, *labels),
        where=settings.where or saved.where,
        require=tuple(dict.fromkeys((*settings.require, *saved.require))),
        forget_before=settings.forget_before or saved.forget_before,
        bytes_per_day=settings.bytes_per_day or saved.bytes_per_day,
        hide_predictions=settings.hide_predictions or saved.hide_predictions,
        alarm_hide_values=settings.alarm_hide_values or saved.alarm_hide_values,
        share_summaries=settings.share_summaries and saved.share_summaries,
    )
