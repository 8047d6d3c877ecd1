"""`gossipfl cluster admit` and `revoke`."""

import shlex
import sys
from pathlib import Path
from typing import Any

import click

from gossipfl.cli.cluster_invite import RENEW
from gossipfl.cli.options.fields import NETWORK_KEYS, config_options
from gossipfl.cli.options.shared import (
    CLUSTER,
    path_option,
)
from gossipfl.cli.output.next_commands import join_command, takes_gateways
from gossipfl.cli.support.delivering import (
    ADMISSION,
    FORGETTING,
    REVOCATION,
    catch_up,
    deliver,
    write_copy,
)
from gossipfl.cli.support.viewers import describe_viewers
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import read_bytes, write_output
from gossipfl.errors import ConfigError, StateError
from gossipfl.operator.beside import running_states
from gossipfl.operator.directory import PEER, Operator
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.ledger import Member
from gossipfl.operator.members.forgetting import forget
from gossipfl.operator.places import NODES, cluster_flag, find_cluster
from gossipfl.protocol.invitations.messages import Verdict
from gossipfl.protocol.security.certificates import SEED
from gossipfl.protocol.security.identity import decode_public
from gossipfl.protocol.security.revocations import KEY_STAYS
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.tasks.registry import task_of


@click.command()
@click.argument("name")
@click.option(
    "--public-key",
    required=True,
    help="Key that `gossipfl key` prints on the device.",
)
@click.option(
    "--role",
    multiple=True,
    type=click.Choice(["peer", "seed", "gateway", "viewer"]),
    default=("peer",),
    show_default=True,
    help="Role of the device: a node that trains, a seed node, a gateway, or a computer that only "
    "runs `gossipfl watch`; repeatable.",
)
@click.option(
    "--valid-days",
    type=int,
    default=3650,
    show_default=True,
    help="Days until the device's certificate expires. One for less than the default is not "
    "renewed by itself.",
)
@path_option("--output", help="Join file to write. Default: NAME.join")
@CLUSTER
@config_options(*NETWORK_KEYS, mdns="no")
def admit(
    name: str,
    public_key: str,
    role: tuple[str, ...],
    valid_days: int,
    output: Path | None,
    cluster: str | None,
    **flags: Any,
) -> None:
    """Admit the device NAME and write its join file.

    The file is encrypted for that device, so you can send it over any channel.
    """

    operator = open_cluster(cluster)
    key = decode_public(public_key)
    if operator.ledger.has_copies:
        catch_up(operator, flags)
    join_file = operator.admit(name, key, role, valid_days)
    path = output or Path(f"{name}.join")
    write_output(path, join_file)
    click.echo(f"Wrote {path}. Copy it to {name}, and run there")
    click.echo(f"      {join_command(operator, path.name, role)}")
    if "seed" in role:
        click.echo("If the seed reaches no member, restart one node with --peer SEED:7411 --save")
    if not {"seed", "viewer"} & set(role) and takes_gateways(operator.draft or operator.manifest):
        click.echo("For a microcontroller, copy it to the gateway instead, and run there")
        click.echo(f"      gossipfl gateway admit {shlex.quote(path.name)}")
    if not {"seed", "viewer"} & set(role):  # those are in no group
        _print_advice(operator)
    deliver(operator, flags, ADMISSION, without=name)


def _print_advice(operator: Operator) -> None:
    """What the operator has to do for the groups of secure aggregation."""
    if operator.manifest.has_groups:
        from gossipfl.operator.releases.grouping import advise, current_groups

        for line in advise(operator, current_groups(operator)):
            click.echo(line)


@click.command()
@click.argument("name", required=False)
@click.option(
    "--serial",
    type=int,
    help="Serial number of the device, instead of NAME: if two devices have one name, or if this "
    "computer does not know the device. `gossipfl status --json` on its neighbours shows it.",
)
@click.option(
    "--forget",
    "forgets",
    is_flag=True,
    help="Also make all members drop the summaries of its rows, from which they rehearse what it "
    "has taught. This cannot be undone. The device can be revoked or replaced already.",
)
@path_option(
    "--output", default=Path("revocations"), help="Revocation list to write. Default: revocations"
)
@CLUSTER
@config_options(*NETWORK_KEYS, mdns="in a terminal")
def revoke(
    name: str | None,
    serial: int | None,
    forgets: bool,
    output: Path,
    cluster: str | None,
    mdns: bool | None,
    **flags: Any,
) -> None:
    """Revoke the device NAME, and send the new list to all devices that can be reached.

    The devices pass it on. If none answers, copy the written file to one of them, as
    ~/.gossipfl/node/revocations, or into the directory of its --state.
    """

    if (name is None) == (serial is None):
        raise ConfigError("name the device, or give its --serial")
    operator = open_cluster(cluster)
    if mdns is None:
        mdns = sys.stdout.isatty() and not running_states(operator)
    flags |= {"mdns": mdns}
    has_answer = catch_up(operator, flags)
    is_unknown = name is not None and name not in {each.name for each in operator.members}
    if is_unknown and operator.ledger.has_copies and not has_answer:
        click.echo(
            "No device has answered, so later admissions are unknown here. Add --mdns, or name a "
            "device with --peer HOST:PORT.",
            err=True,
        )
    known = read_bytes(output, SIGNED_MAX) if output.exists() else None
    devices = operator.devices
    were_open = _invitations(operator, end=None)
    device = name if serial is None else serial
    assert device is not None
    if forgets:
        signed = forget(operator, device, known)
    elif isinstance(device, str):
        signed = operator.revoke(device, known)
    else:
        signed = operator.revoke_serial(device, known)
    subject = name or f"Certificate no. {serial}"
    click.echo(f"{subject} is revoked.")
    for number in sorted(were_open & _invitations(operator, end=Verdict.EXPOSED)):
        click.echo(f"This withdraws invitation {number}, with which that device could join again.")
        click.echo(RENEW.format(flag=cluster_flag(operator.path)))
    has_arrived = deliver(operator, flags, FORGETTING if forgets else REVOCATION)
    write_copy(operator, signed, output, "revocations", has_arrived=has_arrived)
    if forgets and not has_arrived:
        click.echo("The file only revokes. The order to forget needs that command, or a node here.")
    if forgets:
        click.echo(
            "All members drop its summaries for good. What only it has taught fades as the models "
            "train on, but nothing proves that. Its input statistics, the names of its classes, "
            "and exported models stay."
        )
    for member in devices:
        if member.name == name or member.serial == serial:
            for line in describe_viewers(operator, member):
                click.echo(line)
            if not forgets:
                _tell_what_stays(operator, member)
            _warn_of_key(operator, member)
    _print_advice(operator)


def _invitations(operator: Operator, end: Verdict | None) -> set[int]:
    """The numbers of those with this end. An unreadable list must not prevent a revocation."""
    try:
        return {issued.number for issued in Book(operator).current() if issued.end is end}
    except StateError:
        return set()


def _tell_what_stays(operator: Operator, revoked: Member) -> None:
    manifest = operator.manifest
    has_labels = isinstance(manifest, Manifest) and task_of(manifest.schema).is_supervised
    if SEED not in revoked.roles and has_labels and manifest.shares_summaries:
        options = f"--serial {revoked.serial} --forget{cluster_flag(operator.path)}"
        click.echo(f"What {revoked.name} has taught stays. To drop its summaries, run")
        click.echo(f"      gossipfl cluster revoke {options}")


def _warn_of_key(operator: Operator, revoked: Member) -> None:
    first = next((member.serial for member in operator.members if PEER in member.roles), None)
    if (operator.path / NODES / str(revoked.serial)).exists():
        click.echo(f"{revoked.name} has run beside the cluster's folder. {KEY_STAYS}.")
    elif revoked.serial == first and operator.ledger.has_copies:
        click.echo(
            f"{revoked.name} is the first device, and may have made the cluster. {KEY_STAYS}."
        )


def open_cluster(cluster: str | None) -> Operator:
    """The cluster with this name, or the only one.

    Prints a note if its directory is from a backup.
    """

    operator = Operator(find_cluster(cluster))
    if operator.ledger.restored:
        click.echo(
            f"{operator.path} was restored from a backup: it lists later devices once it has "
            "reached a member. New serial numbers start far above the existing ones.",
            err=True,
        )
    return operator
