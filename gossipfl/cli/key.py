"""`gossipfl key`: this device's public key."""

from pathlib import Path

import click

from gossipfl.cli.options.shared import path_option, state_option
from gossipfl.common.paths import expand
from gossipfl.protocol.security.identity import encode_public
from gossipfl.runtime.state.home import Home


@click.command()
@state_option("Directory for keys, model and links.")
@path_option(
    "--replace",
    metavar="INVITATION",
    help="Give this device a new key and name, if its state is a copy of another member's. "
    "Settings, recordings and labels stay. Models, journal and alarms begin again.",
)
@click.option(
    "--peer", multiple=True, metavar="HOST:PORT", help="With --replace: a further member to ask."
)
@click.option(
    "--mdns/--no-mdns", default=None, help="With --replace: find members on the local network."
)
def command(state: Path, replace: Path | None, peer: tuple[str, ...], mdns: bool | None) -> None:
    """Print this device's public key. The first call creates the key pair.

    An invitation from `gossipfl cluster invite` works without this step. A join file from
    `gossipfl cluster admit` needs the public key. The private key never leaves the device.
    """
    if replace is not None:
        from gossipfl.cli.support.replacing_key import replace_key

        replace_key(replace, {"state": state, "peer": peer, "mdns": mdns})
    elif peer or mdns is not None:
        raise click.UsageError("--peer and --mdns need --replace")
    click.echo(encode_public(Home(expand(state)).device_key().public))
