"""`gossipfl alarm`: sends a test message, and gives orders about the alarms of a running node."""

import json
import socket
import time
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Final

import click
import trio

from gossipfl.cli.options.fields import config_options
from gossipfl.cli.options.shared import AS_JSON, state_option
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.node_settings import load_node
from gossipfl.cli.support.running import CONFIG
from gossipfl.cli.support.watching import ask_node
from gossipfl.common.local_time import timestamp
from gossipfl.common.paths import readable
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.local_zone import local_zone
from gossipfl.fleet.view import Delivery, OpenAlarm
from gossipfl.fleet.words import day_and_hour, moment, stretch
from gossipfl.runtime.status_socket import Answer, read_answer

RULE: Final = click.argument("words", metavar="[RULE]", nargs=-1)
MACHINE: Final = click.option("--machine", metavar="NAME", help="The machine. Default: all.")


@click.group()
def command() -> None:
    """Acknowledge and snooze alarms, set maintenance windows, and test messages."""


@command.command()
@CONFIG
@config_options("alarm_url", "alarm_receiver", "alarm_command", "alarm_hide_values")
@config_options("state", "web_authority", "page", "page_url")
def test(config: Path | None, **flags: Any) -> None:
    """Send a test message to each service, and say what happened.

    Give the node's file of settings or its options, unless it has saved them. No node has to run.
    The exit status is 1 if a service did not accept the message.

    \b
    gossipfl alarm test --config node.toml
    gossipfl alarm test --alarm-url https://ntfy.example/pumps
    """

    settings = load_node(config, flags)
    if not (settings.alarm_url or settings.alarm_receiver) and settings.alarm_command is None:
        raise ConfigError(
            "say where messages go: --alarm-url URL or --alarm-command PROGRAM, or --config with "
            "the node's file of settings"
        )
    if not trio.run(_send_all, settings):
        raise SystemExit(1)


async def _send_all(settings: NodeConfig) -> bool:
    """Returns whether all have accepted it."""
    from gossipfl.fleet.alarm_rules.message import describe_test
    from gossipfl.monitoring.alarms.outlets import open_outlets, own_origin
    from gossipfl.monitoring.alarms.program import run_program

    hooks, program = open_outlets(settings)
    origin = own_origin(settings, "test", socket.gethostname())
    message = describe_test(origin, time.time())
    reasons = []
    click.echo(f"{message['text']}\n")
    for hook in hooks:
        reasons.append(await hook.service.send(message))
        click.echo(f"{hook.name}: {f'failed: {reasons[-1]}' if reasons[-1] else 'accepted'}")
    if program is not None:
        reasons.append(await run_program(program, message))
        click.echo(f"{program.name}: {f'failed: {reasons[-1]}' if reasons[-1] else 'ran'}")
    if not all(reasons[: len(hooks)]):
        click.echo(
            "If an accepted message does not appear, check the topic or chat in its address."
        )
    if origin.is_local:
        click.echo(
            "A phone cannot open this link. Use --page :PORT with --page-password-file, or name "
            "your reverse proxy with --page-url."
        )
    elif not origin.page:
        click.echo("Messages have a link if the node has a --page with a fixed port.")
    return not any(reasons)


@command.command("list")
@AS_JSON
@state_option()
def show(as_json: bool, state: Path) -> None:
    """Show the present alarms, and what holds messages back."""
    answer = _ask(state, "alarms")
    if as_json:
        print_json(answer)
        return
    now_s = time.time()
    for name, each in read_answer(dict[str, Delivery], answer["machines"]).items():
        lines = [_describe(alarm, now_s) for alarm in each.alarms] or ["no alarm"]
        for subject, until_s in each.snoozes:
            what = f"“{subject}” is" if subject else "all alarms are"
            lines.append(f"{what} snoozed until {moment(until_s, now_s)}")
        lines += [f"maintenance {stretch(*window, now_s)}" for window in each.maintenance]
        lines += ["quiet hours: only urgent alarms are sent"] * each.is_quiet
        click.echo("\n".join(f"{name}: {line}" for line in lines))


def _describe(alarm: OpenAlarm, now_s: float) -> str:
    state = "acknowledged" if alarm.is_acknowledged else "not acknowledged"
    held = ", its message is held back" * alarm.is_held
    return f"“{alarm.subject}” since {day_and_hour(alarm.since_s, now_s)}, {state}{held}"


@command.command()
@RULE
@MACHINE
@state_option()
def acknowledge(words: tuple[str, ...], machine: str | None, state: Path) -> None:
    """Stop the reminders of an alarm.

    The alarm stays on, and its end is reported. RULE is its condition, or "silent". Without RULE,
    it applies to all present alarms.
    """
    _order(state, machine, {"action": "acknowledge", "rule": " ".join(words) if words else None})


@command.command()
@RULE
@click.option("--for", "length", metavar="DURATION", help="Up to 30 days, or off. Default: 1 h.")
@MACHINE
@state_option()
def snooze(words: tuple[str, ...], length: str | None, machine: str | None, state: Path) -> None:
    """Hold back the messages of a rule for a time.

    Without RULE, it applies to all rules. An alarm that lasts is reported again afterwards.

    \b
    gossipfl alarm snooze "air > 8" --for "30 min"
    """
    rule = " ".join(words) if words else None
    _order(state, machine, {"action": "snooze", "rule": rule, "for": length})


@command.command()
@click.option("--for", "length", metavar="DURATION", help="Up to 30 days, or off. Default: 2 h.")
@click.option("--at", metavar="TIME", help="Start: 08:00 or '2027-01-12 08:00'. Default: now.")
@click.option("--machine", metavar="NAME", help="Needed only if the device has several.")
@state_option()
def maintenance(length: str | None, at: str | None, machine: str | None, state: Path) -> None:
    """Set a maintenance window.

    No messages are sent in it, and its rows teach nothing.
    `--for off` ends the present window, or else cancels the planned ones.
    """
    at_s = None if at is None else _parse_start(at, time.time())
    _order(state, machine, {"action": "maintenance", "for": length, "at": at_s})


def _parse_start(text: str, now_s: float) -> float:
    """Unix time. A time of day alone is the next such minute. Raises ConfigError."""
    try:
        if len(text) > len("08:00"):
            return timestamp(datetime.fromisoformat(text))
        now = datetime.fromtimestamp(now_s // 60 * 60)
        then = datetime.combine(now, datetime.strptime(text, "%H:%M").time())
        return (then + timedelta(days=then < now)).timestamp()
    except ValueError, OverflowError:
        raise ConfigError(f"{text[:40]!r} is no time: write 08:00 or '2027-01-12 08:00'") from None


def _order(state: Path, machine: str | None, keys: dict[str, str | float | None]) -> None:
    given = {key: each for key, each in keys.items() if each is not None}
    payload = json.dumps(given, ensure_ascii=False)
    answer = _ask(state, "order", payload=payload, machine=machine or "", zone=local_zone() or "")
    for sentence in answer["done"]:
        click.echo(f"{sentence}.")


def _ask(state: Path, what: str, **more: str) -> Answer:
    if not readable(state).is_dir():
        raise StateError(f"no node has run in {state}: name its directory with --state")
    answer = ask_node(state, what, "node", works=True, **more)
    if "error" in answer:
        is_other = str(answer["error"]).startswith("ask one of")
        other = f"the program in {state} is starting, or takes no such order: ask again, or restart"
        raise ConfigError(f"{other} it as `gossipfl node`" if is_other else answer["error"])
    return answer
