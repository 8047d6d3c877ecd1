"""`gossipfl leave`: puts this device's membership aside, or erases it."""

import os
import shlex
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from gossipfl.cli.options.shared import state_option
from gossipfl.cli.support.systemd import find_services, how_to_stop
from gossipfl.cli.support.watching import usual_watch_state
from gossipfl.common.paths import expand, readable
from gossipfl.common.toml import read_toml
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.protocol.security.admission import Admission
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.state.moving import ADMISSION, FORMER, finish_move, stored_admission
from gossipfl.runtime.state.settings_file import find_settings_file

USUAL = Path("~/.gossipfl")


@click.command(short_help="Leave the cluster, and optionally erase this device's keys and rows.")
@state_option("State directory of the node, seed or viewer. With --erase, also of a gateway.")
@click.option(
    "--erase",
    is_flag=True,
    help="Also delete the device's key, settings, models, recordings, labels, pictures and logs. "
    "Your own data files stay.",
)
@click.option("--yes", is_flag=True, help="Erase without asking.")
def command(state: Path, erase: bool, yes: bool) -> None:
    """Take this device out of its cluster. Stop its node first.

    It keeps its key, its settings, its rows and what it has learnt, and can come back.

    \b
    Continue in a new cluster:  gossipfl node
    Learn something else:       gossipfl node --data FILE --target COLUMN --save
    Join another cluster:       gossipfl node --join INVITATION
    Give the device away:       gossipfl leave --erase
    """
    from gossipfl.runtime.state.erasing import may_have_device

    path = readable(state)
    if not path.is_dir() or not may_have_device(Home(path)):
        raise ConfigError(f"there is no device in {path}{_other_places()}")
    home = Home(path)
    if is_locked(path):
        raise ConfigError(f"gossipfl runs in {path}: {how_to_stop(path)}, and repeat this command")
    home.lock()
    try:
        finish_move(home)
        if erase:
            _erase(home, is_confirmed=yes)
        else:
            _leave(home)
    finally:
        home.unlock()


def _leave(home: Home) -> None:
    from gossipfl.runtime.state.erasing import is_gateway
    from gossipfl.runtime.state.leaving import leave
    from gossipfl.runtime.state.reading import refuse_unknown_format

    refuse_unknown_format(home.database)
    if is_gateway(home) or (home.path / "enrolment").exists():
        raise ConfigError(
            "a gateway keeps the counters of its microcontrollers in their cluster's files: move "
            "one with the join file of its new cluster and `gossipfl gateway admit`, or add --erase"
        )
    former = home.path / FORMER / ADMISSION
    if home.admission.exists():
        leave(home)
    elif not former.exists():
        raise ConfigError(f"the device in {home.path} is in no cluster{_other_places()}")
    admission = _admission(home, former)
    click.echo(f"This device has left {_cluster(admission)}. It keeps its key, rows and model.")
    program = "node"
    if admission is not None:
        certificate = admission.certificate_of(home.device_key())
        program = "seed" if certificate.is_seed else "watch" if certificate.is_viewer else "node"
        _advise_owner(home, admission, _key_directory(home, admission), is_erased=False)
    start = f"gossipfl {program}{state_flag(home.path, program)}"
    steps = {"To join another cluster": f"{start} --join INVITATION"}
    if program == "node":
        data = "" if find_settings_file(home.path) else " --data FILE"
        steps["To continue in a new cluster of its own"] = start + data
        steps["To learn something else"] = f"{start} --data FILE --target COLUMN --save"
    steps["To come back"] = f"{start} --join {shlex.quote(str(former))}"
    for purpose, step in steps.items():
        click.echo(f"{purpose}:\n      {step}")
    _name_services(home.path)


def _erase(home: Home, *, is_confirmed: bool) -> None:
    from gossipfl.operator.places import unlist_state
    from gossipfl.runtime.state.erasing import erase, remaining_paths

    if not is_confirmed:
        if not sys.stdin.isatty():
            raise ConfigError("--erase needs --yes without a terminal")
        question = f"Erase the keys, settings, models, recordings, labels and logs in {home.path}?"
        click.confirm(question, abort=True)
    admission = _admission(home, home.admission) or _admission(home, home.path / FORMER / ADMISSION)
    if admission is not None:  # first, because a power cut would take the name
        directory = _key_directory(home, admission)
        _advise_owner(home, admission, directory, is_erased=True)
        if directory is not None:  # or the next start would take the state for lost
            unlist_state(directory, home.path)
    files = _data_files(home)
    if home.admission.exists():
        from gossipfl.runtime.state.protections import note_leaving

        note_leaving(home)
    erase(home, files)
    click.echo(f"Erased the keys, settings, models, recordings, labels and logs in {home.path}.")
    named = f": {', '.join(map(str, files))}" if files else "."
    click.echo(f"Your own data files stay{named}")
    if home.ledger.exists() or home.protections.exists():
        click.echo(
            "So the device remembers their protection, and the privacy budget that they have "
            f"spent. If it never gets these rows again, delete the rest of {home.path}."
        )
    remaining = [*remaining_paths(home.path), *_neighbours(home.path)]
    if remaining:
        click.echo("Not erased:")
    for path in sorted(remaining):
        click.echo(f"      {path}")
    _name_services(home.path)


def _admission(home: Home, path: Path) -> Admission | None:
    """None also if the key is lost or damaged."""
    with suppress(StateError):
        if (home.path / "device.key").exists():
            return stored_admission(path, home.device_key())
    return None


def _cluster(admission: Admission | None) -> str:
    from gossipfl.cluster.manifest import open_agreement

    with suppress(Untrusted):  # of another version
        if admission is not None:
            return f"cluster {open_agreement(admission).cluster}"
    return "its cluster"


def _key_directory(home: Home, admission: Admission) -> Path | None:
    from gossipfl.operator.places import find_directory

    found = find_directory(home, admission.authority)
    if found is None and (home.path / FORMER).exists():
        return find_directory(Home(home.path / FORMER), admission.authority)
    return found


def _advise_owner(
    home: Home, admission: Admission, directory: Path | None, *, is_erased: bool
) -> None:
    from gossipfl.operator.directory import Operator
    from gossipfl.operator.places import cluster_flag

    name = admission.certificate_of(home.device_key()).name
    flag = "" if directory is None else cluster_flag(directory)
    click.echo("So that the cluster stops expecting it, run this where its signing key is:")
    click.echo(f"      gossipfl cluster revoke {shlex.quote(name)}{flag}")
    if directory is None:
        return
    click.echo(
        f"That key is on this computer, and stays in {directory}. It may be the only copy. If "
        "other devices stay in the cluster, take it to one of them:"
    )
    click.echo(f"      gossipfl cluster backup{flag}")
    if is_erased:
        folders = [directory]
        with suppress(ConfigError, StateError, Untrusted):  # a damaged one admits no viewer
            folders.append(usual_watch_state(Operator(directory)))
        click.echo("Then delete it and the key of its viewer, before you give this computer away:")
        click.echo(f"      rm -rf {shlex.join(map(str, folders))}")


def _data_files(home: Home) -> list[Path]:
    """Those that the saved settings name."""
    values: list[Any] = []
    with suppress(ConfigError):
        if saved := find_settings_file(home.path):
            table = read_toml(saved)
            values.append(table.get("data"))
            if isinstance(config := table.get("config"), str):
                values.append(read_toml(Path(config)).get("data"))
    texts = [each for value in values for each in (value if isinstance(value, list) else [value])]
    return [Path(text) for text in texts if isinstance(text, str) and os.path.exists(text)]


def _neighbours(state: Path) -> list[Path]:
    """The other directories of gossipfl in the usual place."""
    with suppress(ConfigError, OSError):
        folders = [path for path in expand(USUAL).iterdir() if path.is_dir()]
        return [path for path in folders if any(path.iterdir()) and not path.samefile(state)]
    return []


def _other_places() -> str:
    found = list[Path]()
    with suppress(ConfigError, OSError):
        found = [*expand(USUAL).glob(f"*/{ADMISSION}"), *expand(USUAL).glob(f"watch/*/{ADMISSION}")]
        found += expand(USUAL).glob("gateway/devices")
    flags = sorted(f"--state {shlex.quote(str(path.parent))}" for path in found)
    return f": add {' or '.join(flags)}" if flags else ": name its directory with --state"


def _name_services(state: Path) -> None:
    for manager, name in find_services(state):
        click.echo(f"The service {name} starts again with the computer. To remove it:")
        click.echo(f"      {'sudo ' if manager.is_system else ''}gossipfl service remove {name}")
