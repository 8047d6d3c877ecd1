"""Exchanges what the operator has signed with the running members, before and after a command."""

import math
import sys
import time
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
import trio
from attrs import frozen

from gossipfl.cli.support.watching import watch_state
from gossipfl.common.files import write_output
from gossipfl.common.inventory import note_written
from gossipfl.common.listing import first_names
from gossipfl.config import NodeConfig
from gossipfl.errors import StateError, Untrusted
from gossipfl.node.settings import given_config
from gossipfl.operator.beside import local_addresses
from gossipfl.operator.directory import Operator
from gossipfl.operator.members.contacts import read_contacts
from gossipfl.operator.places import cluster_flag
from gossipfl.runtime.state.home import is_locked
from gossipfl.runtime.status_socket import ask, read_answer

if TYPE_CHECKING:
    from gossipfl.fleet.releases import HeldRelease
    from gossipfl.operator.viewer.receipts import Receipt, Receipts

DELIVERY_S: Final = 20.0
LOOK_S: Final = 0.1
# Seconds without a new link after which no further one is expected: at least, and during a search.
QUIET_S: Final = 1.0
SEARCH_S: Final = 3.0
# A file in the viewer's state. For REST_S after no device has answered, scripts dial none again.
UNANSWERED: Final = "unanswered"
REST_S: Final = 60.0
NAMES_MAX: Final = 12


@frozen
class News:
    """What a command has signed."""

    name: str
    is_on: Callable[["Receipt"], bool]


EVERYTHING: Final = News("What is signed", lambda each: each.is_equal)
REVOCATION: Final = News("The revocation", lambda each: each.has_revocations)
FORGETTING: Final = News(
    "The revocation", lambda each: each.has_revocations and each.has_admissions
)
ADMISSION: Final = News("The admission", lambda each: each.has_admissions)


def news_of_release(subject: int) -> News:
    return News("The release", lambda each: subject in each.releases)


def catch_up(operator: Operator, flags: dict[str, Any]) -> set[int]:
    """Merge what other holders of the key have signed into the directory.

    flags: settings of the viewer. It searches by mDNS only if they say so.
    Returns the serial numbers of the members that answer. Raises ConfigError for wrong flags.
    """
    receipts = _collect(operator, flags, EVERYTHING, _names(operator).keys())
    told = {each.serial for each in receipts if each.has_told_releases}
    operator.knows_releases = operator.is_majority(told)
    return {each.serial for each in receipts}


def find_held(operator: Operator, flags: dict[str, Any]) -> "list[HeldRelease]":
    """The model releases of the members that answer. See `catch_up`."""
    receipts = _collect(operator, flags, EVERYTHING, _names(operator).keys())
    return [each.held for each in receipts if each.held]


def deliver(
    operator: Operator, flags: dict[str, Any], news: News = EVERYTHING, *, without: str = ""
) -> bool:
    """Send all that is signed, and print which devices have it. See `catch_up`.

    without: the name of a device that cannot run yet.
    """
    awaited = [serial for serial, name in _names(operator).items() if name != without]
    receipts = _collect(operator, flags, news, awaited)
    print_disputes(operator)
    if not any(news.is_on(each) for each in receipts):
        return False
    names = {serial: name for serial, name in _names(operator).items() if name != without}
    confirmed = {each.serial for each in receipts if news.is_on(each)}
    missing = names.keys() - confirmed
    for sentence, serials in (
        ("is on {}.", confirmed),
        ("is not yet on {}. Devices get it from their neighbours when they are back.", missing),
    ):
        if listed := [name for serial, name in names.items() if serial in serials]:
            click.echo(f"{news.name} {sentence.format(first_names(listed, NAMES_MAX))}")
    return True


def write_copy(
    operator: Operator, signed: bytes, output: Path, name: str, *, has_arrived: bool
) -> None:
    """Write the file that can be copied to a device, as `name` in its state directory.

    It comes after `deliver`, so that a full or read-only folder holds nothing back.
    """
    search = f"`gossipfl watch --text{cluster_flag(operator.path)}` looks for them, and sends it"
    try:
        write_output(output, signed)
    except StateError as error:
        if not has_arrived:
            raise StateError(
                f"{error}. It is signed, but on none of the devices: {search}"
            ) from None
        click.echo(f"warning: {error}. The devices do not need that file.", err=True)
        return
    if has_arrived:
        click.echo(f"Wrote {output}")
    elif is_locked(watch_state(operator)):
        click.echo(f"Wrote {output}; `gossipfl watch` sends it to the devices")
    else:
        click.echo(f"Wrote {output}. Copy it to one running device, as {NodeConfig().state / name}")
        click.echo(f"No device has confirmed it yet. {search}.")


def print_disputes(operator: Operator) -> None:
    for dispute in operator.disputes():
        click.echo(f"warning: {dispute.problem} {dispute.advice}", err=True)


def _names(operator: Operator) -> dict[int, str]:
    return {each.serial: each.name for each in operator.devices}


def _collect(
    operator: Operator, flags: dict[str, Any], news: News, awaited: Collection[int]
) -> "list[Receipt]":
    """Through `gossipfl watch` if it runs, and else as a viewer if a member can be found."""
    state = watch_state(operator)
    flags = {**flags, "mdns": bool(flags.get("mdns"))}  # a command uses it only on request
    is_asked = bool(given_config(None, flags).peer) or flags["mdns"]
    try:
        if is_locked(state):
            return trio.run(await_receipts, lambda: _ask_watch(operator), news, awaited, QUIET_S)
        if is_asked or trio.run(local_addresses, operator):
            return _visit(operator, flags, news, awaited)
        if not _may_remember(operator):
            return []
        receipts = _visit(operator, flags, news, awaited)
    except (StateError, Untrusted) as error:  # what is signed stays signed
        click.echo(f"warning: cannot reach the devices: {error}", err=True)
        return []
    if not receipts:
        with suppress(OSError):
            note_written(state / UNANSWERED)
            (state / UNANSWERED).touch(0o600)
    return receipts


def _may_remember(operator: Operator) -> bool:
    """Whether an earlier viewer or a backup has left addresses that are worth a try."""
    state = watch_state(operator)
    with suppress(OSError):
        if 0 <= time.time() - (state / UNANSWERED).stat().st_mtime < REST_S:
            return sys.stdout.isatty()
    return (state / "state.db").exists() or bool(read_contacts(operator.path))


async def _ask_watch(operator: Operator) -> "Receipts":
    from gossipfl.operator.viewer.receipts import Receipts

    socket = watch_state(operator) / "status.sock"
    return read_answer(Receipts, await ask(socket, "receipts", "watch"))


def _visit(
    operator: Operator, flags: dict[str, Any], news: News, awaited: Collection[int]
) -> "list[Receipt]":
    from gossipfl.cli.support.visiting import visit  # it takes a second to import

    quiet_s = SEARCH_S if flags["mdns"] else QUIET_S
    return visit(
        operator, flags, lambda _, holder: await_receipts(holder.receipts, news, awaited, quiet_s)
    )


async def await_receipts(
    read: "Callable[[], Awaitable[Receipts]]", news: News, awaited: Collection[int], quiet_s: float
) -> "list[Receipt]":
    """Returns when all awaited devices have answered, or when no further one is found."""
    until_s = trio.current_time() + DELIVERY_S
    linked: set[int] | None = None
    grown_s = -math.inf
    while True:
        receipts = await read()
        now_s = trio.current_time()
        serials = {each.serial for each in receipts.members}
        if linked is None or not serials <= linked:
            linked = serials | (linked or set())
            grown_s = now_s
        is_answered = all(news.is_on(each) for each in receipts.members)
        is_complete = bool(serials) and serials.issuperset(awaited)
        # A dial turns to a seed's relay only after the direct addresses have timed out.
        is_quiet = now_s - grown_s >= quiet_s and not receipts.is_dialling
        if now_s >= until_s or (is_answered and (is_complete or is_quiet)):
            return receipts.members
        await trio.sleep(LOOK_S)
