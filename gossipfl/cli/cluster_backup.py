"""`gossipfl cluster backup` and `restore`: the signing key in one encrypted file."""

import shlex
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.fields import NETWORK_KEYS, config_options
from gossipfl.cli.options.shared import CLUSTER, path_option, state_option
from gossipfl.cli.output.moments import describe_moment
from gossipfl.cli.support.delivering import catch_up
from gossipfl.cli.support.key_directory import find_key_directory
from gossipfl.cli.support.watching import ask_node
from gossipfl.common.encodings import as_utf8
from gossipfl.common.files import read_start
from gossipfl.common.paths import expand
from gossipfl.errors import ConfigError, StateError
from gossipfl.node.settings import given_config
from gossipfl.operator.directory import Operator
from gossipfl.operator.members.contacts import read_contacts
from gossipfl.operator.places import admission_in, cluster_flag, listed_states

PASSPHRASE_MIN: Final = 8
PASSPHRASE_BYTES_MAX: Final = 1024
PASSPHRASE_FILE = path_option(
    "--passphrase-file",
    help="File whose first line is the passphrase. Default: ask at a terminal, or else read the "
    "first line of standard input.",
)


@click.command()
@click.argument("file", type=click.Path(path_type=Path), required=False)
@PASSPHRASE_FILE
@CLUSTER
@state_option("Directory of this computer's node. Needed only if it holds the key, and is stopped.")
def backup(
    file: Path | None, passphrase_file: Path | None, cluster: str | None, state: Path
) -> None:
    """Write the cluster's signing key and its list of devices to one encrypted FILE.

    Keep the file and its passphrase away from the devices. One backup lasts for the cluster's life,
    because the devices tell a restored key what has happened since. Default: NAME.backup
    """
    from gossipfl.operator.backups.saving import check_target, save

    operator = Operator(find_key_directory(cluster, expand(state).absolute(), "make the backup"))
    file = expand(file or Path(f"{operator.manifest.cluster}.backup"))
    check_target(operator, file)
    passphrase = _read_passphrase(passphrase_file, is_new=True)
    save(operator, file, passphrase, _find_contacts(operator))
    click.echo(f"Wrote {file}. Copy it away from this computer, and keep its passphrase.")
    click.echo("A member, a laptop or a new first device gets the key with")
    click.echo(f"      gossipfl cluster restore {shlex.quote(file.name)}")


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@PASSPHRASE_FILE
@state_option("Directory of this computer's node, if it has or will have one.")
@config_options(*NETWORK_KEYS, mdns="no")
def restore(file: Path, passphrase_file: Path | None, state: Path, **flags: Any) -> None:
    """Bring the signing key in the backup FILE to this computer.

    Then it can invite, revoke, watch and define. On a new device, repeat the command of the first
    device afterwards: it joins this cluster. What this computer knows already is kept.
    """
    from gossipfl.operator.backups import restoring
    from gossipfl.operator.backups.archive import read_sealed

    state = expand(state).absolute()
    peers = given_config(None, flags).peer  # a typing error is refused before any change
    sealed = read_sealed(expand(file))
    restoring.check_member(state, sealed.cluster_id)
    content = sealed.open(_read_passphrase(passphrase_file, is_new=False))
    operator = restoring.restore(content, state)
    made = describe_moment(content.made_s)
    click.echo(f"Restored cluster {operator.manifest.cluster} of {made} to {operator.path}")
    is_member = admission_in(state) is not None
    if is_member:
        click.echo(_hand_to_node(operator, state))
    # Named as peers, so that the next command dials them again even if none answers now.
    if catch_up(operator, {**flags, "peer": (*peers, *read_contacts(operator.path))}):
        click.echo("The members have added what was signed since the backup.")
    else:
        click.echo("What was signed since the backup arrives with the first link to a member.")
    if is_member:
        return
    flag = cluster_flag(operator.path)
    click.echo(f"This computer can now invite, revoke and define. See `gossipfl watch{flag}`.")
    click.echo("To replace the first device, repeat its `gossipfl node` command here.")


def _hand_to_node(operator: Operator, state: Path) -> str:
    """Returns a sentence on the result."""
    with suppress(StateError):
        if "addresses" in ask_node(state, "invite", directory=str(operator.path.absolute())):
            return f"The node in {state} uses the key from now on."
    return f"The node in {state} uses the key from its next start."


def _find_contacts(operator: Operator) -> list[str]:
    """The addresses of the neighbours of this computer's nodes. Those of seeds come first."""
    from gossipfl.transports.relay import parse_relay_address

    neighbours = []
    for state in listed_states(operator.path):
        with suppress(StateError):
            if admission_in(state) is not None:
                neighbours += ask_node(state, "status").get("neighbours", [])
    neighbours.sort(key=lambda neighbour: not neighbour["central"])
    addresses = (neighbour["address"] for neighbour in neighbours)
    return [address for address in addresses if parse_relay_address(address) is None]


def _read_passphrase(file: Path | None, *, is_new: bool) -> str:
    if file is not None:
        characters = PASSPHRASE_BYTES_MAX + 3  # with a byte-order mark and a line ending
        start = read_start(expand(file), 4 * characters, ConfigError)  # UTF-32 has 4 bytes each
        passphrase = _first_line(as_utf8(start))
    elif sys.stdin is not None and sys.stdin.isatty():
        passphrase = click.prompt("Passphrase", hide_input=True, confirmation_prompt=is_new)
    else:
        line = b"" if sys.stdin is None else sys.stdin.buffer.readline(PASSPHRASE_BYTES_MAX + 2)
        passphrase = _first_line(line)
    if not passphrase:
        raise ConfigError("there is no passphrase: use a terminal, or name a --passphrase-file")
    if len(passphrase.encode(errors="surrogateescape")) > PASSPHRASE_BYTES_MAX:
        raise ConfigError(f"a passphrase has at most {PASSPHRASE_BYTES_MAX} bytes, on one line")
    if is_new and not passphrase.isprintable():  # such as bytes of another encoding
        raise ConfigError(
            "the passphrase has characters that no one could type again: save it as UTF-8, or "
            "take words of the letters a to z"
        )
    if is_new and len(passphrase) < PASSPHRASE_MIN:
        raise ConfigError(
            f"the passphrase needs at least {PASSPHRASE_MIN} characters: take five random words"
        )
    return passphrase


def _first_line(content: bytes) -> str:
    line = content.partition(b"\n")[0].removesuffix(b"\r")
    return line.decode("utf-8-sig", "surrogateescape")
