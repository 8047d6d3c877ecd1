"""`gossipfl service`: keeps a node, seed, gateway or viewer running with systemd."""

import getpass
import json
import os
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from importlib.resources import files
from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli import gateway, node, seed, watch
from gossipfl.cli.options.shared import given_options
from gossipfl.cli.support.lazy import Group
from gossipfl.cli.support.node_settings import load_node
from gossipfl.cli.support.running import take_join, warn_of_replaced
from gossipfl.cli.support.secret_arguments import write_variable
from gossipfl.cli.support.sections import USUAL, SectionedCommand
from gossipfl.cli.support.systemd import PREFIX, UNKNOWN, Manager, own_command, write_unit
from gossipfl.common.addresses import COMMAND, Addresses
from gossipfl.common.files import write_output
from gossipfl.common.systems import IS_LINUX, require_linux
from gossipfl.config import SOURCES, NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.microcontrollers.gateway.settings import load_settings as load_gateway
from gossipfl.node.joining.joining import is_missing_file
from gossipfl.node.saved_settings.secrets import may_be_secret
from gossipfl.node.seeding import load_settings as load_seed
from gossipfl.node.settings import check_data_exists
from gossipfl.operator.places import is_abandoned, known_clusters
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import JOINING, stored_admission

if IS_LINUX:
    import pwd

# (file of --config, options) -> settings. Raises ConfigError.
Load = Callable[[Path | None, dict[str, Any]], NodeConfig]
LINGER: Final = Path("/var/lib/systemd/linger")
OWN: Final = (
    click.Option(
        ["--name"],
        metavar="NAME",
        help="Name of the service, for several on one device. Default: the program's.",
    ),
    click.Option(
        ["--run-as"],
        metavar="USER",
        help="Install the service for the whole system, and run it as this user. Only root can do "
        "that. Default: a service of your own user.",
    ),
    click.Option(["--print", "only_print"], is_flag=True, help="Only print the unit."),
    click.Option(
        ["--no-start"],
        is_flag=True,
        help="Write the unit, but do not start it. If the file of --join does not exist yet, the "
        "service joins at its first start, as an image for many devices needs it. The files of "
        "--data can come later too.",
    ),
)

# Options for a single run.
ONCE: Final = ("text", "as_json", "save")
ABSENT: Final = {"--save": "the service keeps the options that you give here, so leave it out"}
ROLES: Final = {"node": "peer", "seed": "seed", "watch": "viewer"}
_JOIN_KEYS: Final = ("state", "peer", "mdns", "interface", "web_authority")
_TAKE: Final = """
import json, sys
from pathlib import Path
from gossipfl.errors import GossipFLError
from gossipfl.cli.support.running import take_join
from gossipfl.node.settings import given_config
join, role, flags = json.load(sys.stdin)
try:
    take_join(given_config(None, flags), Path(join), role=role)
except GossipFLError as error:
    sys.exit(str(error))
"""


@click.group(cls=Group)
def command() -> None:
    """Keep a node, seed, gateway or viewer running with systemd.

    \b
    gossipfl service install node --data readings.csv     (starts now, and again after a crash)
    gossipfl service show
    gossipfl service remove node
    """


@command.group(cls=Group)
def install() -> None:
    """Start a program now, and again after a failure or a restart of the device.

    The program gets the options that you give here. Relative paths begin in the present folder. To
    change an option, repeat the command. A node also reads what `gossipfl node --save` has saved.
    """


def _add(kind: str, program: click.Command, words: Sequence[str], load: Load) -> None:
    """Adds `install KIND`, with the options of the program.

    words: name of the program's command.
    """
    params = [each for each in program.params if each.name not in ONCE]
    sections: Mapping[str, Sequence[str]] = {USUAL: [each.name or "" for each in params]}
    rest = "Help"
    if isinstance(program, SectionedCommand):
        sections = program.sections
        rest = program.rest

    def run(
        name: str | None,
        run_as: str | None,
        only_print: bool,
        no_start: bool,
        config: Path | None = None,
        join: Path | None = None,
        events: str = "",
        **flags: Any,
    ) -> None:
        require_linux("`gossipfl service`")
        manager, user = _choose_manager(run_as, only_print=only_print)
        given = {key: value for key, value in flags.items() if value not in (None, ())}
        settings = load(config, given)
        if kind != "node":  # `load_node` warns itself
            warn_of_replaced(config, flags)
        secret = [x for x in program.params if x.name in given and _is_secret(x, settings)]
        public = [each for each in program.params if each not in secret]
        values = click.get_current_context().params
        command = [*own_command(), *words, *_typed(public, values)]
        secrets = write_variable([*_typed(secret, values)]) if secret else ""
        secrets_file = manager.secrets_path(name or kind) if secret else None
        joins_later = no_start and join is not None and is_missing_file(join)
        if joins_later:
            command.append(f"--join={join}")
        addresses = settings.data if isinstance(settings.data, Addresses) else ()
        runs = settings.alarm_command is not None or any(x.scheme == COMMAND for x in addresses)
        groups = _check_addresses(settings, run_as)
        variables = _weight_variables()
        text = write_unit(
            f"gossipfl {kind}",
            command,
            Path.cwd(),
            run_as,
            runs_programs=runs,
            groups=groups,
            variables=variables,
            secrets_file=secrets_file,
        )
        if only_print:
            click.echo(text, nl=False)
            _warn_of_secrets(secret)
            return
        if kind == "node":
            _check_data(settings, starts_later=no_start)
        if kind == "watch" and not all(map(is_abandoned, known_clusters())):
            if join is not None:
                raise ConfigError(
                    "leave out --join: the service shows the cluster of this computer"
                )
        elif joins_later:
            _refuse_identity(settings.state, str(join))
            click.echo(f"The service joins at its first start. Write an invitation into {join}")
        elif kind != "gateway" and (join is not None or not settings.may_be_alone):
            _check_admission(settings, join, user, ROLES[kind])
        if kind == "node" and user == getpass.getuser() and not joins_later:
            _check_alarms(settings)
        _install(manager, name or kind, text, secrets, start=not no_start)

    install.add_command(
        SectionedCommand(
            kind,
            params=[*OWN, *params],
            sections={"Service": tuple(each.name or "" for each in OWN), **sections},
            rest=rest,
            absent=ABSENT,
            callback=run,
            help=f"Keep `gossipfl {' '.join(words)}` running, with the given options.",
        )
    )


def _is_secret(option: click.Parameter, settings: NodeConfig) -> bool:
    key = option.name or ""
    value = getattr(settings, key, None)
    return value is not None and may_be_secret(key, value)


def _warn_of_secrets(options: Sequence[click.Parameter]) -> None:
    for option in options:
        click.echo(
            f"warning: {option.opts[0]} can hold a secret, so it belongs in the unit's "
            "EnvironmentFile, which is not written with --print. For a unit that you install "
            "yourself, put the setting into the file of --config",
            err=True,
        )


def _weight_variables() -> list[str]:
    """Without them, the service would download the weights of the network for pictures."""
    from gossipfl.data.pictures.weights import VARIABLES

    return [f"{name}={os.environ[name]}" for name in VARIABLES if os.environ.get(name)]


def _choose_manager(run_as: str | None, *, only_print: bool) -> tuple[Manager, str]:
    """The manager of systemd, and the user of the service."""
    is_root = os.geteuid() == 0
    if run_as is None:
        if is_root and not only_print:
            known = os.environ.get("SUDO_USER", "USER")
            raise ConfigError(
                f"say which user runs the service: --run-as {known}. Or install it without root, "
                "as a service of your own"
            )
        return Manager(is_system=False), getpass.getuser()
    try:
        account = pwd.getpwnam(run_as)
    except KeyError:
        raise ConfigError(f"--run-as {run_as}: there is no such user") from None
    if not is_root and not only_print:
        raise ConfigError(
            "only root can install a service for the whole system: leave out --run-as"
        )
    os.environ["HOME"] = account.pw_dir  # the service finds its state there, and so do the checks
    return Manager(is_system=True), run_as


def _typed(parameters: Sequence[click.Parameter], values: Mapping[str, Any]) -> Iterator[str]:
    """The options that the user has given, except for the join file, which is needed only once."""
    given = given_options() - {"join"}
    for each in parameters:
        name = each.name or ""
        if name not in given:
            continue
        value = values[name]
        if isinstance(value, bool):
            yield each.opts[0] if value else each.secondary_opts[0]
            continue
        for word in value if isinstance(value, tuple) else (value,):
            text = str(word)
            yield from [f"{each.opts[0]}={text}"] if text[:1] == "-" else (each.opts[0], text)


def _check_addresses(settings: NodeConfig, run_as: str | None) -> list[str]:
    """The groups that the service needs for serial ports and sound cards. Raises ConfigError."""
    if not isinstance(settings.data, Addresses):
        return []
    from gossipfl.cli.support.service_sources import check_addresses, lacking_groups, port_groups

    check_addresses(settings.data)
    groups = port_groups(settings.data)
    if run_as is None and os.geteuid() != 0 and (lacking := lacking_groups(groups)):
        click.echo(
            f"warning: the service may not open the port; run `sudo usermod -aG "
            f"{','.join(lacking)} $USER` and restart the computer, or use --run-as",
            err=True,
        )
    return groups


def _check_data(settings: NodeConfig, *, starts_later: bool) -> None:
    if all(getattr(settings, key) is None for key in SOURCES) and not settings.expects_calls:
        raise ConfigError("say what to learn from: --data FILE, such as a .csv or .xlsx, or FOLDER")
    try:
        check_data_exists(settings)
    except ConfigError as error:
        if not starts_later:
            raise
        click.echo(f"{error} yet. The service will try again until there is one.")


def _refuse_identity(state: Path, join: str) -> None:
    if (state / "device.key").exists():
        raise ConfigError(
            f"{join} does not exist. If this is to become an image, its copies would share the key "
            f"in {state}: delete that with `gossipfl leave --erase{state_flag(state)}`"
        )


def _check_admission(settings: NodeConfig, join: Path | None, user: str, role: str) -> None:
    """Stores the join file. Without an admission, the service would fail again and again."""
    state = settings.state
    if join is not None:
        _take_join(settings, join, user, role)
    elif not (state / "admission.join").exists():
        option = "" if role == "peer" else f" --role {role}"
        invited = f"--join INVITATION from `gossipfl cluster invite{option}`, or "
        raise ConfigError(
            f"the device in {state} is in no cluster yet: add {invited}--join FILE, with the file "
            "that the operator gets from `gossipfl cluster admit`"
        )


def _check_alarms(settings: NodeConfig) -> None:
    """Raises ConfigError if the cluster has no such class or column."""
    from gossipfl.node.opened_device import check_alarms
    from gossipfl.runtime.state.definition import (
        current_agreement,
        further_manifests,
        newest_definition,
    )

    home = Home(settings.state)
    admission = stored_admission(home.admission, home.device_key())
    if admission is not None and not (home.path / JOINING).exists():
        further = further_manifests(newest_definition(home, admission)).values()
        check_alarms(settings, current_agreement(home, admission), *further)


def _take_join(settings: NodeConfig, join: Path, user: str, role: str) -> None:
    if user == getpass.getuser():
        take_join(settings, join, role=role)
        return
    # The files must belong to the user of the service.
    account = pwd.getpwnam(user)
    flags = {key: getattr(settings, key) for key in _JOIN_KEYS}
    if len(settings.machine_names) == 1:  # an invited device gets this name
        flags.update(machine=settings.machine_names)
    done = subprocess.run(
        [sys.executable, "-c", _TAKE],
        user=account.pw_uid,
        group=account.pw_gid,
        extra_groups=os.getgrouplist(user, account.pw_gid),
        # Other users could read an invitation among the arguments.
        input=json.dumps([join, role, flags], default=str),
        capture_output=True,
        text=True,
    )
    if done.returncode:
        raise ConfigError(done.stderr.strip().rpartition("\n")[2] or f"{user} cannot run gossipfl")


def _install(manager: Manager, name: str, text: str, secrets: str, *, start: bool) -> None:
    if start:
        manager.check()
    unit = f"{PREFIX}{name}.service"
    click.echo(f"Wrote {manager.write(name, text, secrets)}")
    if not start:
        click.echo(f"Start it:  {' '.join(manager.command('enable', '--now', unit))}")
        return
    manager.run("daemon-reload")
    manager.run("enable", unit)
    manager.run("restart", unit)
    log = f"journalctl {'-u' if manager.is_system else '--user-unit'} {unit}"
    click.echo(f"Started {unit}. Its log:  {log}")
    user = getpass.getuser()
    if not manager.is_system and not (LINGER / user).exists():
        click.echo("It runs while you are logged in. To start it with the device:")
        click.echo(f"  sudo loginctl enable-linger {user}")


@command.command()
@click.argument("name")
def remove(name: str) -> None:
    """Stop the service NAME and remove it. Its key and its model stay."""
    require_linux("`gossipfl service`")
    manager = Manager(is_system=os.geteuid() == 0)
    unit = f"{PREFIX}{name}.service"
    if name not in manager.installed():
        manager.remove(name)  # raises the reason
    runs = manager.state(name) != UNKNOWN
    if runs:
        manager.run("disable", "--now", unit)
    click.echo(f"Removed {manager.remove(name)}")
    if runs:
        manager.run("daemon-reload")


@command.command()
def show() -> None:
    """Show the services that were installed here, and whether they run."""
    require_linux("`gossipfl service`")
    found = 0
    for manager in (Manager(is_system=True), Manager(is_system=False)):
        for name in manager.installed():
            path = manager.path(name)
            starts = next(
                line for line in path.read_text("utf-8").splitlines() if "ExecStart=" in line
            )
            click.echo(f"{name}: {manager.state(name)}")
            click.echo(f"  {starts.removeprefix('ExecStart=')}")
            click.echo(f"  {path}")
            found += 1
    if not found:
        click.echo("No service is installed. Begin with:  gossipfl service install node --help")


@command.command()
@click.argument("folder", type=click.Path(path_type=Path))
def monitoring(folder: Path) -> None:
    """Write files for Prometheus and Grafana to FOLDER: settings, alerts and a dashboard.

    The private file metrics-token lets Prometheus read /metrics of your pages, and nothing else.
    """
    from gossipfl.monitoring.page.guards import METRICS_TOKEN, make_metrics_token

    try:
        folder.mkdir(parents=True, exist_ok=True)
        token = folder / METRICS_TOKEN.name
        write_output(token, make_metrics_token().encode())
        click.echo(f"Wrote {token}. If Prometheus runs as another user, give it this file (chown).")
        for file in sorted(files("gossipfl.fleet").joinpath("prometheus").iterdir(), key=str):
            path = folder / file.name
            if path.exists() and path.read_bytes() != file.read_bytes():
                raise ConfigError(f"{path} exists with other content: choose another folder")
            path.write_bytes(file.read_bytes())
            click.echo(f"Wrote {path}")
    except OSError as error:
        raise ConfigError(f"cannot write to {error.filename or folder}: {error.strerror}") from None
    settings = shlex.quote(str(folder / "prometheus.yml"))
    click.echo("Keep Prometheus and Grafana (http_addr) on loopback, or the network can read them:")
    click.echo(f"      prometheus --config.file {settings} --web.listen-address=127.0.0.1:9090")


def _load_gateway(path: Path | None, flags: dict[str, Any]) -> NodeConfig:
    settings, own = load_gateway(path, flags)
    own.wires()  # raises ConfigError if there is none
    return settings


_add("node", node.command, ("node",), load_node)
_add("seed", seed.command, ("seed",), lambda path, flags: load_seed(path, flags)[0])
_add("watch", watch.command, ("watch",), watch.load_service)
_add("gateway", gateway.run, ("gateway", "run"), _load_gateway)
