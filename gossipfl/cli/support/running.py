"""Functions of all commands that run until they are stopped."""

import os
import signal
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from gossipfl.cli.options.shared import path_option
from gossipfl.cli.support.tolerant_output import tolerate_lost_readers
from gossipfl.common.options import flag_of
from gossipfl.common.systems.memory import share_free_blocks
from gossipfl.common.systems.processes import raise_file_limit
from gossipfl.config import SOURCES, NodeConfig
from gossipfl.errors import GossipFLError
from gossipfl.node.settings import replaced_lists
from gossipfl.node.unused_security import find_unused
from gossipfl.runtime.starting import (
    keep_kernels_in,
    lasting_imports,
    look_for_numba,
    undisturbed_start,
)

if TYPE_CHECKING:
    from gossipfl.fleet.join_wait import JoinWait
    from gossipfl.node.applicant import OpenDevice
    from gossipfl.node.device import Device
    from gossipfl.node.joining.joiner import Joiner
    from gossipfl.runtime.observer import Sink

INVITATION_VARIABLE: Final = "GOSSIPFL_INVITATION"


def _join_or_variable(context: click.Context, _: click.Parameter, join: Path | None) -> Path | None:
    """The value of --join, or else for a node the invitation in the environment."""
    if context.resilient_parsing:
        return join
    # Removed, so that no child process inherits it, such as the program for alarms.
    text = os.environ.pop(INVITATION_VARIABLE, "")
    if join is not None or not text or context.info_name != "node":
        return join
    from gossipfl.protocol.invitations.text import read_invitation, write_invitation

    return Path(write_invitation(read_invitation(text)))


CONFIG = path_option(
    "--config",
    help="TOML file with settings. Its keys are the names of these flags, with underscores "
    "instead of hyphens.",
)
JOIN = path_option(
    "--join",
    help="Invitation from `gossipfl cluster invite`, a file that contains one, or a join file. "
    f"A node also reads the environment variable {INVITATION_VARIABLE}. You need it only at the "
    "first start, or to move the device to another cluster.",
    callback=_join_or_variable,
)
EVENTS = click.option(
    "--events",
    type=click.Choice(["text", "json", "none"]),
    default="text",
    show_default=True,
    help="Format of the log: text on stderr, JSON lines on stdout, or none. A terminal shows only "
    "changes.",
)


def warn_of_replaced(config: Path | None, flags: dict[str, Any]) -> None:
    """Print a line on standard error for each list of the file that loses entries to a flag."""
    for key, sentence in replaced_lists(config, flags).items():
        click.echo(f"gossipfl: {flag_of(key)} {sentence}", err=True)


def warn_of_unused(sentences: Iterable[str]) -> None:
    """sentences: on settings for security that have no effect."""
    for sentence in sentences:
        click.echo(f"gossipfl: warning: {sentence}", err=True)


def run_device(
    settings: NodeConfig,
    join: Path | None,
    events: str,
    on_open: Callable[[], None] | None = None,
    after_join: Callable[[], NodeConfig] | None = None,
    **brought: Any,
) -> None:
    """Run a node or a seed until it is stopped.

    on_open: called when the member has accepted its settings.
    after_join: gives the settings that count once the cluster is known.
    brought: additional arguments of `Device`.
    """
    warn_of_unused(find_unused(settings))
    has_only_data = not any(getattr(settings, name) for name in SOURCES if name != "data")
    keep_kernels_in(settings.state)
    look_for_numba()
    prepare_to_stay()
    share_free_blocks()
    with undisturbed_start():
        is_node = "opener" not in brought
        has_work = is_node and has_only_data and bool(settings.data or settings.expects_calls)
        joiner = None
        # Before the long imports, so a refusal comes at once.
        if join is not None and has_work:
            joiner = _try_joining(settings, join)
        elif join is not None:
            take_join(settings, join, role="peer" if is_node else "seed")

        with lasting_imports():
            import trio

            from gossipfl.node.device import Device
            from gossipfl.node.listeners import Listeners
            from gossipfl.operator.custody import Custody

        sinks = _open_sinks(settings, events)

        def reopen(config: NodeConfig, joining: "JoinWait | None" = None) -> Device:
            return Device(
                config,
                *sinks,
                open_custody=Custody,
                listeners=listeners,
                joining=joining,
                **brought,
            )

        def open_device(joining: "JoinWait | None") -> Device:
            config = after_join() if after_join and joining is None else settings
            device = reopen(_prepare_node(config, joining) if is_node else config, joining)
            if on_open is not None and joining is None:
                on_open()
            return device

        listeners = Listeners(settings)
        device = open_device(None) if joiner is None else None

    async def run() -> str | None:
        """Returns the name of a signal that has ended the wait for the admission."""
        nonlocal device
        refusal = None
        async with listeners.open():
            try:
                if device is None:
                    assert joiner is not None
                    found = await _await_admission(joiner, open_device)
                    if isinstance(found, str):
                        return found
                    device = found
                    del found
                await device.run()
                while (answered := device.next_config) is not None:
                    say("starts again with your answer")
                    del device  # with its rows
                    device = await trio.to_thread.run_sync(reopen, answered)
                    await device.run()
            except GossipFLError as error:  # raised below, so that it is in no group
                refusal = error
        if refusal is not None:
            raise refusal
        return None

    if (name := trio.run(run)) is not None:
        signal.raise_signal(signal.Signals[name])  # the exit status says that it has not joined


def _try_joining(settings: NodeConfig, join: Path) -> "Joiner | None":
    """None if the device can start as a member."""
    import trio

    from gossipfl.node.joining.joiner import Joiner
    from gossipfl.node.joining.patience import is_service

    joiner = Joiner(settings, join, say, goes_on=is_service())
    return None if trio.run(joiner.try_first) else joiner


async def _await_admission(joiner: "Joiner", open_device: "OpenDevice") -> "Device | str":
    """The member, or the name of the signal that has stopped the node."""
    from gossipfl.node.applicant import Applicant
    from gossipfl.runtime.observer import Event, Observer
    from gossipfl.runtime.service import running
    from gossipfl.runtime.signals import cancel_on_signal

    applicant = Applicant(joiner, open_device)
    signals: list[str] = []
    member = None

    def note(event: Event) -> None:
        signals.append(str(event["signal"]))
        if applicant.device is not None:
            applicant.device.observer.emit("node.stopping", signal=signals[0])

    async with running() as nursery:
        await nursery.start(cancel_on_signal, nursery.cancel_scope, Observer(note))
        member = await applicant.run()
    if member is not None and not signals:
        return member
    if member is not None:
        member.close()
    return signals[0]


def _prepare_node(settings: NodeConfig, joining: "JoinWait | None") -> NodeConfig:
    """Its settings with calls as data. A device that is in no cluster and joins none makes one."""
    from gossipfl.runtime.state.home import Home
    from gossipfl.runtime.state.linked_files import with_linked_files
    from gossipfl.runtime.state.moving import FORMER, settle_move
    from gossipfl.sources.lessons.calls.places import with_calls

    home = Home(settings.state)
    settle_move(home)
    settings = with_linked_files(settings)
    if settings.expects_calls:
        settings = with_calls(settings, is_invited=joining is not None)
    may_found = settings.may_be_alone or (home.path / FORMER).exists()
    makes_cluster = may_found and not home.admission.exists()
    if joining is None and (settings.task_options or settings.model_options or makes_cluster):
        # Other members do without the operator's code, which takes 2 MB.
        from gossipfl.operator.first_node.founding import open_alone

        open_alone(settings, say)
    return settings


def _open_sinks(settings: NodeConfig, events: str) -> "list[Sink]":
    from gossipfl.runtime.event_printers import SINKS

    sink = SINKS[events]
    if events == "text" and sys.stderr.isatty():
        from gossipfl.cli.options.local_state import status_command
        from gossipfl.runtime.terminal_events import TerminalPrinter

        sink = TerminalPrinter(status_command(settings.state))
    return [sink] if sink else []


def take_join(settings: NodeConfig, join: Path, *, role: str) -> None:
    """Take the value of --join.  role: that which an invitation must have."""
    from gossipfl.node.joining.joining import join_cluster
    from gossipfl.node.joining.patience import COMMAND, SERVICE, is_service

    join_cluster(settings, join, say, role, SERVICE if is_service() else COMMAND)


def say(text: str) -> None:
    """Print a sentence on the progress of a start."""
    click.echo(f"gossipfl: {text}", err=True)


def prepare_to_stay(*, prints_events: bool = True) -> None:
    """Make the process ready to run for months.

    prints_events: standard output is a log too.
    """
    # Without a handler, the first process of a container ignores SIGTERM.
    if os.getpid() == 1:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    tolerate_lost_readers(events=prints_events)
    raise_file_limit()
