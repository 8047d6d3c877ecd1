"""Makes the flags of commands from classes of settings; see `gossipfl.common.options`."""

from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any, Final, Literal, get_args, get_origin

import attrs
import click

from gossipfl.cli.options.shared import file_or_addresses, machine_data, together
from gossipfl.common.options import (
    Details,
    Field,
    Within,
    element_of,
    flag_of,
    options_of,
    read_options,
)
from gossipfl.config import FORMAT_KEYS, NodeConfig

# The heading of the options of `FileFormat` in the help, for `SectionedCommand`.
FORMAT_SECTION: Final = {"How files are written": FORMAT_KEYS}
# The settings of the viewer that the operator's commands offer as options.
NETWORK_KEYS: Final = ("peer", "mdns", "interface", "web_authority")
# Options with one file. A user who repeats them is warned that only the last one counts.
ONE_FILE: Final = ("data", "like")


def takes(**kinds: Any) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Adds the options of classes of settings. The command gets an instance for each keyword."""

    def decorate(function: Callable[..., Any]) -> Callable[..., Any]:
        @wraps(function)
        def call(*arguments: Any, **flags: Any) -> Any:
            for keyword, kind in kinds.items():
                flags[keyword] = read_options(
                    kind, {key: flags.pop(key) for key in options_of(kind)}
                )
            return function(*arguments, **flags)

        return flags_of(*kinds.values())(call)

    return decorate


def flags_of[F: Callable[..., Any]](*kinds: Any) -> Callable[[F], F]:
    """Adds the options of classes of settings. The command gets their values by name."""
    return together(*map(option, options_of(*kinds).values()))


def config_options[F: Callable[..., Any]](*keys: str, **defaults: str) -> Callable[[F], F]:
    """Like `flags_of`, for some settings of a node.

    defaults: shown in the help instead of the settings' own.
    """
    chosen = [each for each in attrs.fields(NodeConfig) if each.name in keys]
    chosen.sort(key=lambda each: each.name in FORMAT_KEYS)  # after the file
    return together(*(option(each, defaults.get(each.name)) for each in chosen))


def option[F: Callable[..., Any]](field: Field, default: object = None) -> Callable[[F], F]:
    """The option for a setting. Its value is None or empty if it is not given.

    default: shown in the help instead of the setting's own.
    """
    details = Details(**field.metadata)
    flag = flag_of(field.name)
    kind, is_list = (str, False) if details.parse else element_of(field.type)
    more: dict[str, Any] = {"type": _type(kind, field), "multiple": is_list}
    if kind is bool:
        more = {"is_flag": True}
        flag += "" if details.is_switch else f"/--no-{flag[2:]}"
    elif field.name in ONE_FILE:
        is_node = field is attrs.fields(NodeConfig).data
        more |= {"multiple": True, "callback": machine_data if is_node else file_or_addresses}
    more["is_eager"] = field.name == "machine"  # --data depends on it
    default = default or field.default
    is_told = default is False or default in (None, (), "") or "default:" in details.help.lower()
    help_text = details.help + ("" if is_told else f"  [default: {_shown(default)}]")
    names = details.flag or flag, field.name
    return click.option(*names, default=None, metavar=details.metavar, help=help_text, **more)


def _type(kind: Any, field: Field) -> Any:
    if get_origin(kind) is Literal:
        return click.Choice(get_args(kind))
    for each in getattr(field.validator, "_validators", (field.validator,)):
        if isinstance(each, Within) and not each.remedy:
            span: Any = click.IntRange if kind is int else click.FloatRange
            return span(each.low, each.high, each.open_low, each.open_high)
    if kind is Path:  # each instance searches the disk for translations
        return click.Path(readable=False)
    return kind if kind in (int, float) else str


def _shown(default: object) -> str:
    if isinstance(default, tuple):
        return ", ".join(default)
    return "on" if default is True else str(default)
