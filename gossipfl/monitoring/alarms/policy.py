"""Finds the delivery policy and its receivers in the settings of a node."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

from attrs import evolve

from gossipfl.common.machine_names import name_key
from gossipfl.common.suggestion import is_misspelt
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.message import SILENT
from gossipfl.fleet.delivery.routes import (
    DEFAULT,
    Policy,
    Route,
    is_about_silence,
    parse_group_wait,
    parse_interval,
    parse_repeat,
    parse_route,
    split_options,
)

_RECEIVER: Final = re.compile(r" *([\w-]{1,40}) *= *(\S.*)")


def written_rules(config: NodeConfig) -> list[tuple[str | None, str]]:
    """The machine and the condition of each `--alarm`, without options. Raises ConfigError."""
    return [
        (machine, rule)
        for machine, rule, options in _written(config)
        if not is_about_silence(rule, options)
    ]


def _written(config: NodeConfig) -> Iterator[tuple[str | None, str, list[str]]]:
    for text in config.alarm:
        rule, options = split_options(text)
        yield *_scoped(rule, config.machine_names), options


def _scoped(text: str, machines: Sequence[str]) -> tuple[str | None, str]:
    """The machine that a rule such as "room2: air > 8" names, and the rest. Raises ConfigError."""
    given, colon, rest = text.partition(":")
    for name in machines if colon else ():
        if name_key(name) == name_key(given):
            return name, rest
    if rest.startswith(" ") and is_misspelt(given, machines):
        raise ConfigError(
            f"alarm {text[:80]!r}: this device has no machine {given!r}, only {', '.join(machines)}"
        )
    return None, text


def receivers_of(config: NodeConfig) -> dict[str, list[str]]:
    """The addresses of each receiver by its name. Raises ConfigError, without any address."""
    has_default = config.alarm_url or config.alarm_command is not None
    found = {DEFAULT: [*(config.alarm_url or ())]} if has_default else {}
    for text in config.alarm_receiver:
        if (match := _RECEIVER.fullmatch(text)) is None:
            raise ConfigError("alarm_receiver: write NAME=URL, such as guard=https://HOST/PATH")
        found.setdefault(match[1], []).append(match[2])
    return found


def policy_of(config: NodeConfig) -> Policy:
    """Raises ConfigError with the setting and the remedy."""
    with _naming("alarm_repeat_interval"):
        usual = Route(repeat_s=parse_repeat(config.alarm_repeat_interval))
    with _naming("alarm_group_wait"):
        wait_s = parse_group_wait(config.alarm_group_wait)
    with _naming("alarm_quiet_hours"):
        quiet = tuple(map(parse_interval, config.alarm_quiet_hours))
    receivers = receivers_of(config)
    routes = []
    # Silence needs no rule, so it must not go unheard where each rule has its own receiver.
    of_silence = evolve(usual, rule=SILENT)
    if receivers and DEFAULT not in receivers:
        of_silence = evolve(of_silence, receivers=(*receivers,))
    for machine, rule, options in _written(config):
        with _naming(f"alarm {rule.strip()[:80]!r}"):
            given = of_silence if is_about_silence(rule, options) else usual
            route = parse_route(rule, options, given, receivers)
        routes.append(evolve(route, machine=machine if len(config.machine_names) > 1 else None))
    return Policy(
        routes=(*routes,),
        usual=usual,
        of_silence=of_silence,
        quiet_hours=quiet,
        group_wait_s=wait_s,
    )


def check_policy(config: NodeConfig, *, is_viewer: bool) -> None:
    """Raises ConfigError if a setting is wrong, or cannot have its effect."""
    policy = policy_of(config)
    routes = (*policy.routes, policy.usual, policy.of_silence)
    used = {name for each in routes for name in each.receivers}
    for name in (each for each in receivers_of(config) if each not in used and not is_viewer):
        raise ConfigError(
            f"alarm_receiver: no rule sends to {name}: add '; to {name}' to one, as in "
            f"--alarm 'air > 8; to {name}'"
        )


@contextmanager
def _naming(setting: str) -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        raise ConfigError(f"{setting}: {error}") from None
