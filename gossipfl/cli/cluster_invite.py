"""`gossipfl cluster invite`: issues, lists and withdraws invitations."""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.any_size import ANY_SIZE
from gossipfl.cli.options.fields import NETWORK_KEYS, config_options
from gossipfl.cli.options.shared import CLUSTER, given_options, state_option
from gossipfl.cli.output.moments import describe_moment
from gossipfl.cli.support.key_directory import find_key_directory
from gossipfl.cli.support.watching import ask_node, watch_state
from gossipfl.common.listing import join
from gossipfl.common.paths import readable
from gossipfl.errors import ConfigError, StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.book import Book, Offer
from gossipfl.operator.invitations.terms import Terms, read_terms
from gossipfl.operator.ledger import Member
from gossipfl.operator.places import cluster_flag, listed_states
from gossipfl.protocol.invitations.messages import Verdict
from gossipfl.protocol.invitations.rules import DEVICES_MAX, Issued
from gossipfl.protocol.invitations.text import GATEWAY, JOIN_COMMANDS, PEER, SEAT, write_invitation

VALID: Final = "1h"
VALID_S: Final = 3600.0
ENDS: Final = {
    Verdict.USED: "used",
    Verdict.EXPIRED: "expired",
    Verdict.WITHDRAWN: "withdrawn",
    Verdict.EXPOSED: "withdrawn, since a revoked device knows it",
    Verdict.RESTORED: "withdrawn, since this directory may be from a backup",
}
RENEW: Final = (
    "Devices that have not joined yet need a new one from `gossipfl cluster invite{flag}`: replace "
    "the invitation's file on each prepared card, and in the image."
)


@click.command()
@click.option(
    "--devices",
    type=click.IntRange(1, DEVICES_MAX),
    default=1,
    show_default=True,
    metavar="N",
    help="Number of devices that the invitation admits.",
)
@click.option(
    "--valid",
    default=VALID,
    show_default=True,
    metavar="DURATION",
    help="Time until the invitation expires, such as 10min or 2d; at most 30 days.",
)
@click.option(
    "--role",
    type=click.Choice([PEER, "seed", GATEWAY, "viewer"]),
    help="Role of the invited devices. A peer trains, a seed is an optional server, a gateway "
    "serves microcontrollers, and a viewer only runs `gossipfl watch`. Default: peer, or the role "
    "of the device that --replace names.",
)
@click.option(
    "--replace",
    metavar="NAME",
    help="Name of a device to replace. The invited device takes over the name, and the old one is "
    "revoked when the new one joins.",
)
@ANY_SIZE
@click.option("--list", "lists", is_flag=True, help="List the invitations and their devices.")
@click.option(
    "--withdraw",
    type=int,
    metavar="NUMBER",
    help="Number of an invitation to withdraw, as --list shows it.",
)
@CLUSTER
@state_option(
    "State directory of the node that admits the devices. Needed only if the command does not "
    "find it."
)
@config_options(*NETWORK_KEYS)
def invite(
    devices: int,
    valid: str,
    role: str | None,
    replace: str | None,
    any_size: bool,
    lists: bool,
    withdraw: int | None,
    cluster: str | None,
    state: Path,
    **flags: Any,
) -> None:
    """Print an invitation that lets other devices join the cluster.

    The node on this computer admits the devices, either directly or through a seed. If no node runs
    here, the command keeps running and admits them through the cluster's members. Keep the
    invitation secret: any device that has it can join.

    \b
    here:         gossipfl cluster invite --devices 2
    each device:  gossipfl node --join INVITATION --data readings.csv --save

    With --role seed, give the seed's address as --peer HOST:PORT. The members then connect to the
    seed, so they need no open port.
    """
    issues = bool(given_options() & {"devices", "valid", "role", "replace"})
    if [issues, lists, withdraw is not None].count(True) > 1:
        raise ConfigError("--list and --withdraw stand alone: run one command for each")
    if replace is not None and devices > 1:
        raise ConfigError("--replace is for one device: leave out --devices")
    state = readable(state).absolute()
    book = Book(Operator(find_key_directory(cluster, state, "invite")))
    if lists:
        _print_list(book)
    elif withdraw is not None:
        _withdraw(book, withdraw)
    else:
        given = {key: value for key, value in flags.items() if value not in (None, ())}
        if replace is not None and book.operator.ledger.has_copies:
            from gossipfl.cli.support.delivering import catch_up

            catch_up(book.operator, given)  # another holder of the key can have admitted that name
        offer = _make_offer(book.operator, role, replace)
        if role == GATEWAY:
            _check_chips(book.operator, any_size)
        issue = partial(_issue, book, offer, devices, _read_duration(valid))
        peers = given.get("peer", ()) if offer.role == "seed" else ()
        _invite(book, issue, state, given, _check_seed(peers[-1]) if peers else "")


def _check_seed(address: str) -> str:
    """Raises ConfigError if it is no address."""
    from gossipfl.node.settings import given_config

    return given_config(None, {"peer": (address,)}).peer[0]


def _read_duration(text: str) -> float:
    if text == VALID:
        return VALID_S
    from gossipfl.fleet.alarm_rules.language import parse_duration  # it needs NumPy

    seconds = parse_duration(text)
    if not seconds:
        raise ConfigError("--valid must be longer than 0 s, such as 10min")
    return seconds


def _make_offer(operator: Operator, role: str | None, replace: str | None) -> Offer:
    """Raises ConfigError for an unknown name."""
    former = None if replace is None else _find_former(operator, replace)
    if role is None and former is not None:
        role = next((each for each in ("viewer", "seed") if each in former.roles), PEER)
        return Offer(role, tuple(former.roles), former)
    if role == GATEWAY:
        return Offer(SEAT if operator.manifest.has_groups else GATEWAY, (PEER,), former)
    return Offer(role or PEER, (role or PEER,), former)


def _find_former(operator: Operator, name: str) -> Member:
    named = [member for member in operator.members if member.name == name]
    if not named:
        show = f"gossipfl cluster show{cluster_flag(operator.path)}"
        raise ConfigError(f"no device named {name} was ever admitted; see `{show}`")
    return max(named, key=lambda member: member.serial)


def _check_chips(operator: Operator, any_size: bool) -> None:
    """Raises ConfigError if chips cannot train the cluster's model."""
    from gossipfl.microcontrollers.gateway.register import check_trainable

    check_trainable(operator.manifest, any_size)


def _invite(
    book: Book, issue: Callable[..., Issued], state: Path, flags: dict[str, Any], seed: str
) -> None:
    """Let a node or `gossipfl watch` answer, or else this command.  seed: an address to call."""
    import trio

    from gossipfl.operator.invitations.finding import appoint, describe_absence

    def note_wait(starting: Path) -> None:
        click.echo(f"Waiting for the node in {starting}, which is starting.", err=True)

    operator = book.operator
    listed = listed_states(operator.path)
    found = trio.run(appoint, operator, [state, *listed, watch_state(operator)], note_wait)
    if found.state is not None:
        issue(found.addresses, found.terms)
        with suppress(StateError):  # it has just stopped, and answers after its start
            digests, until_s = book.announcement()
            ask_node(found.state, "announce", digests=digests, until_s=until_s, seed=seed)
        return
    if len(operator.devices) <= len(listed) and not operator.ledger.numbers_from:
        raise StateError(describe_absence(operator, found.refusals))  # no member is elsewhere
    from gossipfl.cli.support.inviting import Inviting

    if sys.stderr.isatty():
        click.echo("Looking for members that pass the invitation on.", err=True)
    Inviting(book, flags, found.refusals, seed).run(issue)


def _issue(
    book: Book,
    offer: Offer,
    devices: int,
    valid_s: float,
    addresses: Sequence[str],
    terms: Terms | None = None,
) -> Issued:
    """Only the invitation goes to standard output, so that a file or a variable can take it."""
    issued, invitation = book.issue(devices, valid_s, addresses, offer)
    click.echo(write_invitation(invitation))
    for line in _describe_use(book.operator, issued, offer, terms or read_terms(book.operator)):
        click.echo(line, err=True)
    return issued


def _describe_use(operator: Operator, issued: Issued, offer: Offer, terms: Terms) -> Iterator[str]:
    is_gateway = offer.role in (GATEWAY, SEAT)
    yield (
        f"Invitation {issued.number} admits {_count(issued.devices)} until "
        f"{describe_moment(issued.expires_s)}. Keep it secret, and run on "
        f"{'the gateway' if is_gateway else 'each device'}"
    )
    if offer.role == GATEWAY:
        yield "      gossipfl gateway enrol NAME      (for each microcontroller)"
    source = f" {terms.source} --save" if offer.role == PEER else ""
    yield f"      {JOIN_COMMANDS[offer.role]}{source}"
    if offer.former is not None:
        revoked = "" if offer.former.revoked else " Its former certificate is revoked then."
        yield f"That device becomes {offer.former.name}.{revoked}"
        from gossipfl.cli.support.viewers import describe_viewers

        yield from describe_viewers(operator, offer.former)
    if terms.has_groups and PEER in offer.roles:
        if offer.former is None and terms.forms_groups:
            yield "Invited devices train only in a group. A node on this computer forms it a minute"
            yield "after the last one has joined, or ten minutes after it while an invitation has"
            yield "open places. To form or choose groups before, run"
        elif offer.former is None:
            yield "Invited devices train only in a group. Check their names, then form it"
        else:
            yield "It trains only in a group. Once it has joined, form the groups anew"
        yield f"      gossipfl release groups{cluster_flag(operator.path)}"


def _withdraw(book: Book, number: int) -> None:
    names = book.names(book.withdraw(number))
    click.echo(f"Withdrew invitation {number}.")
    if names:
        command = f"gossipfl cluster revoke NAME{cluster_flag(book.operator.path)}"
        click.echo(f"It has admitted {join(names)}. `{command}` removes a device.")


def _print_list(book: Book) -> None:
    invitations = book.current()
    for issued in invitations:
        state = f"open until {describe_moment(issued.expires_s)}"
        if issued.end is not None:
            state = ENDS[issued.end]
        line = f"{issued.number}  {state}, {len(issued.used_by)} of {_count(issued.devices)}"
        names = book.names(issued)
        click.echo(f"{line}: {', '.join(names)}" if names else line)
    if invitations and invitations[-1].end is Verdict.RESTORED:
        click.echo("After chmod or chown of its files, the directory also looks like a backup.")
        click.echo(RENEW.format(flag=cluster_flag(book.operator.path)))
    if not invitations:
        click.echo("No invitations.")


def _count(devices: int) -> str:
    return "1 device" if devices == 1 else f"{devices} devices"
