"""`gossipfl gateway`: connects microcontrollers to a cluster."""

import re
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.node import REST
from gossipfl.cli.options.any_size import ANY_SIZE
from gossipfl.cli.options.fields import config_options, flags_of
from gossipfl.cli.options.shared import AS_JSON, path_option, state_option
from gossipfl.cli.support.lazy import Group
from gossipfl.cli.support.running import (
    CONFIG,
    EVENTS,
    prepare_to_stay,
    say,
    warn_of_replaced,
    warn_of_unused,
)
from gossipfl.cli.support.sections import SectionedCommand
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.register import GATEWAY, Register
from gossipfl.microcontrollers.gateway.settings import (
    AGENT_KEYS,
    DEFAULTS,
    GatewayConfig,
    load_settings,
)
from gossipfl.node.unused_security import find_unused, find_unused_of_broker
from gossipfl.runtime.starting import keep_kernels_in
from gossipfl.runtime.state.commands import state_flag

STATE = state_option("Directory for the devices' keys, models and links.", GATEWAY)


@click.group(cls=Group)
def command() -> None:
    """Run a gateway, with a node for each microcontroller.

    \b
    gateway   gossipfl gateway enrol thermostat       (prints a code)
    operator  gossipfl cluster invite --role gateway
    gateway   gossipfl gateway admit INVITATION
    gateway   gossipfl gateway run --uart /dev/ttyUSB0
    device    store the code on it, once
    """


@command.command()
@click.argument("name")
@STATE
@ANY_SIZE
def enrol(name: str, state: Path, any_size: bool) -> None:
    """Add the device NAME to this gateway and print a one-time code for it.

    Repeat the command if the device has lost its flash memory. The previous code becomes invalid.
    The device keeps its certificate and its place in the cluster. A device that still has a key
    takes the new code only after its flash memory is erased.
    """
    from gossipfl.protocol.security.identity import encode_public

    register = Register(state)
    if name not in register.names():
        register.check_model(any_size=any_size)
        if not (any_size or register.has_seat or register.ready()):
            _check_local_clusters()
    place, code = register.enrol(name)
    click.echo(f"code        {code}   (for the device, once)")
    if register.has_seat and not place.home.admission.exists():
        click.echo("The gateway is a member for all its devices, so this one needs no admission.")
        return
    key = encode_public(place.home.device_key().public)
    click.echo(f"public key  {key}")
    if not place.home.admission.exists():
        click.echo("Next: on a computer with the cluster's signing key, run")
        click.echo("      gossipfl cluster invite --role gateway")
        click.echo("Then run here, with the invitation that it prints")
        click.echo(f"      gossipfl gateway admit INVITATION{state_flag(state, 'gateway')}")
        click.echo("If no node of the cluster runs yet, write a join file on that computer instead")
        click.echo(f"      gossipfl cluster admit {name} --public-key {key}")
        click.echo(f"Copy {name}.join to this gateway, and run here")
        click.echo(f"      gossipfl gateway admit {name}.join{state_flag(state, 'gateway')}")


def _check_local_clusters() -> None:
    """Raises ConfigError if the models on this computer are too large for a chip.

    Other obstacles only cause a warning, because the chip can be for a cluster elsewhere.
    """
    from gossipfl.cluster.draft import Draft
    from gossipfl.cluster.manifest import Manifest
    from gossipfl.microcontrollers.gateway.suitability import plan_for
    from gossipfl.microcontrollers.room import check_memory
    from gossipfl.operator.beside import local_agreements

    too_large = []
    obstacles = []
    for agreement in local_agreements():
        if isinstance(agreement, Draft):
            return
        try:
            plan_for(agreement, NodeConfig())
        except ConfigError as error:
            obstacles.append(f"cluster {agreement.cluster} takes no chips: {error}")
            continue
        assert isinstance(agreement, Manifest)
        try:
            check_memory(agreement)
            return
        except ConfigError as error:
            too_large.append(f"in cluster {agreement.cluster}, {error}")
    if too_large:
        raise ConfigError(f"{too_large[0]}. Add it also if the chip is for another cluster")
    if obstacles:
        click.echo(f"Warning: {obstacles[0]}", err=True)


@command.command()
@click.argument("join", type=click.Path(path_type=Path), metavar="INVITATION_OR_JOIN_FILE")
@STATE
@ANY_SIZE
@config_options("peer", "mdns", "interface", "web_authority")
def admit(join: Path, state: Path, any_size: bool, **flags: Any) -> None:
    """Admit all enrolled devices by an invitation, or one by its join file.

    With secure aggregation, either admits the gateway. A running gateway uses it immediately.
    """
    from gossipfl.microcontrollers.gateway.invited import admit_invited
    from gossipfl.node.joining.joining import read_join
    from gossipfl.node.settings import given_config

    register = Register(state)
    given = read_join(join)
    if isinstance(given, bytes):
        _print_admitted(register, register.admit(join, any_size=any_size))
        return
    for name in admit_invited(register, given, given_config(None, flags), say, any_size=any_size):
        _print_admitted(register, name)


def _print_admitted(register: Register, name: str) -> None:
    member = register.member_name(name)
    if member == name:
        click.echo(f"{name} is admitted")
        return
    click.echo(f"{name} is admitted as {member}. The commands of this gateway call it {name}.")
    if re.fullmatch(rf"{re.escape(name)}-\d+", member):
        click.echo(
            f"The cluster has or had another {name}. If that one is gone, run beside the key"
        )
        click.echo(f"      gossipfl cluster revoke {name}")
        click.echo(f"`gossipfl cluster invite --replace {name} --role gateway` passes a name on.")


@command.command()
@click.argument("name")
@STATE
def rotate(name: str, state: Path) -> None:
    """Replace the key of the device NAME as soon as it sends a message."""
    Register(state).place(name).ask_for_rotation()
    click.echo(f"{name} replaces its key when it sends its next message")


@command.command("hand-over")
@click.argument("name")
@click.option(
    "--to", required=True, help="Key that `gossipfl gateway key` prints on the other gateway."
)
@path_option("--output", help="Transfer file to write. Default: NAME.device")
@STATE
def hand_over(name: str, to: str, output: Path | None, state: Path) -> None:
    """Move the device NAME to another gateway, with its model, links and keys.

    This gateway stops serving the device and writes a transfer file. The file is encrypted for the
    other gateway, so you can send it over any channel.
    """
    from gossipfl.microcontrollers.gateway.handover import hand_over
    from gossipfl.protocol.security.identity import decode_public

    path = output or Path(f"{name}.device")
    hand_over(Register(state).place(name), decode_public(to), path)
    click.echo(f"Wrote {path}; there: gossipfl gateway take-over {path.name}")


@command.command("take-over")
@click.argument("transfer_file", type=click.Path(path_type=Path))
@STATE
def take_over(transfer_file: Path, state: Path) -> None:
    """Serve a device that another gateway has handed over.

    TRANSFER_FILE contains its model, links and keys.
    """
    from gossipfl.microcontrollers.gateway.handover import take_over

    register = Register(state)
    folder = take_over(register, transfer_file)
    when = "now" if folder.is_ready or register.has_seat else "once the operator has admitted it"
    click.echo(f"{folder.name} is served here {when}")


@command.command()
@STATE
def key(state: Path) -> None:
    """Print this gateway's public key.

    Other gateways need it for `gossipfl gateway hand-over`. With secure aggregation, the operator
    admits this key instead of each device.
    """
    from gossipfl.protocol.security.identity import encode_public

    click.echo(encode_public(Register(state).key().public))


RUN_SECTIONS: Final = {
    "Usual options": (
        *("udp", "uart", "mqtt", "config", "state", "events", "peer", "mdns", "interval_s"),
        *("preset", "allow_sample_upload", "share_summaries", "forget_before"),
    ),
    "MQTT broker": (
        *("mqtt_user", "mqtt_password_file", "mqtt_authority", "mqtt_certificate", "mqtt_key"),
        *("mqtt_client_id", "mqtt_topic", "mqtt_plain"),
    ),
    "Network": (
        *("listen", "interface", "hints", "web_authority", "view", "view_max", "topology"),
        *("bytes_per_day", "max_message_bytes"),
    ),
}


@command.command(cls=SectionedCommand, sections=RUN_SECTIONS, rest=REST)
@CONFIG
@EVENTS
@config_options(*AGENT_KEYS, **DEFAULTS)
@flags_of(GatewayConfig)
def run(config: Path | None, events: str, **flags: Any) -> None:
    """Serve all admitted devices, until Ctrl-C or SIGTERM.

    The gateway runs a node for each device, with the device's own certificate and links. The
    options for these nodes are those of `gossipfl node`. After a restart they continue where they
    stopped, even after kill -9.
    """
    given = {key: value for key, value in flags.items() if value not in (None, ())}
    settings, own = load_settings(config, given)
    warn_of_replaced(config, flags)
    warn_of_unused([*find_unused(settings), *find_unused_of_broker(own)])
    keep_kernels_in(settings.state)
    prepare_to_stay()
    import trio

    from gossipfl.microcontrollers.gateway.gateway import Gateway
    from gossipfl.runtime.event_printers import SINKS
    from gossipfl.runtime.kernels import warm_kernels

    sink = SINKS[events]
    # Before the event loop starts, because it could not be stopped during compilation.
    warm_kernels(trains=bool(own.allow_sample_upload))
    gateway = Gateway(
        Register(settings.state),
        settings,
        own.wires(),
        *([sink] if sink else []),
        takes_samples=own.allow_sample_upload,
    )
    trio.run(gateway.run)


@command.command()
@STATE
@AS_JSON
def status(state: Path, as_json: bool) -> None:
    """Show the state, battery and link of each device, and when it was last seen."""
    from gossipfl.cli.status import show_status

    show_status(state, as_json=as_json, starts="gateway run")
