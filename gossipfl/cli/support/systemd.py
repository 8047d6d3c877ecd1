"""Units of systemd, for programs that run until they are stopped."""

import itertools
import os
import re
import shlex
import shutil
import subprocess
import sys
import zlib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import click
from attrs import frozen

from gossipfl.common.files import write_output
from gossipfl.common.systems.processes import FILES_MAX
from gossipfl.errors import ConfigError

# First line of all units that `gossipfl service` may replace and remove.
MARK: Final = "# Written by `gossipfl service install`, which also replaces this file.\n"
# Begins the last line, which shows whether the owner has edited a unit.
_CHECKSUM: Final = "# Checksum: "
SYSTEM: Final = Path("/etc/systemd/system")
USER: Final = Path("~/.config/systemd/user")
PREFIX: Final = "gossipfl-"
_NAME: Final = re.compile(r"[A-Za-z0-9_-]{1,63}")
# The state of a service where systemd does not answer. Then it does not run the service either.
UNKNOWN: Final = "unknown"


def write_unit(
    description: str,
    command: Sequence[str],
    folder: Path,
    run_as: str | None = None,
    *,
    runs_programs: bool = False,
    groups: Sequence[str] = (),
    variables: Sequence[str] = (),
    secrets_file: Path | None = None,
) -> str:
    """The text of a unit.

    folder: where relative paths of the command begin.
    run_as: user of a unit for the whole system; None for the unit of a user.
    runs_programs: those of the owner, which may need `sudo` or `sendmail`. Both gain privileges.
    groups: further ones for the user of a unit for the whole system.
    variables: of the environment, each as NAME=VALUE.
    secrets_file: has further variables. systemd shows the rest of a unit to all users.
    Raises ConfigError if the folder's name has a line end, which would begin another setting.
    """
    if "\n" in str(folder):
        raise ConfigError(f"{str(folder)!r}: systemd accepts no line ends in the names of folders")
    unit = [f"Description={description}"]
    service = []
    target = "default.target"
    if run_as is not None:
        target = "multi-user.target"
        unit += ["Wants=network-online.target", "After=network-online.target"]
        service = [f"User={run_as}", "ProtectSystem=full"]
        service += [f"SupplementaryGroups={' '.join(groups)}"] if groups else []
    if secrets_file is not None:
        service.append(f"EnvironmentFile={str(secrets_file).replace('%', '%%')}")
    lines = [
        "[Unit]",
        *unit,
        "",
        "[Service]",
        f"ExecStart={' '.join(map(quoted, command))}",
        f"WorkingDirectory={str(folder).replace('%', '%%')}",
        *service,
        # Unlike in commands, $ has no meaning here.
        *(f"Environment={quoted(each).replace('$$', '$')}" for each in variables),
        *([] if runs_programs else ["NoNewPrivileges=yes"]),
        "Restart=on-failure",
        "RestartSec=30",
        f"LimitNOFILE={FILES_MAX}",
        # Other programs of the device come first.
        "Nice=10",
        "CPUWeight=20",
        "",
        "[Install]",
        f"WantedBy={target}",
    ]
    return _with_checksum(MARK + "\n".join(lines) + "\n")


def _with_checksum(text: str) -> str:
    checksum = zlib.crc32(text.encode(errors="replace"))
    return f"{text}{_CHECKSUM}{checksum:08x}\n"


def quoted(word: str) -> str:
    """A word of a command, so that systemd passes on exactly this text."""
    # See systemd.service(5), "Command lines", and systemd.unit(5), "Specifiers".
    escaped = word.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
    escaped = escaped.replace("%", "%%").replace("$", "$$")
    is_plain = word and not set(word) & set(" \t\n\"'\\;")
    return escaped if is_plain else f'"{escaped}"'


@frozen
class Manager:
    """The manager of the system's units, or that of this user."""

    is_system: bool

    @property
    def folder(self) -> Path:
        return SYSTEM if self.is_system else USER.expanduser()

    def path(self, name: str) -> Path:
        """The file of a unit. Raises ConfigError if the name cannot be one."""
        if not _NAME.fullmatch(name):
            raise ConfigError(f"{name!r}: names of services have letters, digits, - and _ only")
        return self.folder / f"{PREFIX}{name}.service"

    def secrets_path(self, name: str) -> Path:
        """The private file beside a unit."""
        return self.path(name).with_suffix(".secrets")

    def installed(self) -> list[str]:
        """Names of the units that gossipfl has written."""
        paths = sorted(self.folder.glob(f"{PREFIX}*.service"))
        names = [path.stem.removeprefix(PREFIX) for path in paths if is_ours(path)]
        return [name for name in names if _NAME.fullmatch(name)]

    def write(self, name: str, text: str, secrets: str = "") -> Path:
        """Creates or replaces a unit. Raises ConfigError if it is not ours, or not writable.

        secrets: the content of its private file, or "" if it has none.
        """
        path = self.path(name)
        try:
            if path.exists() and not is_ours(path):
                raise ConfigError(f"{path} was not written by gossipfl: choose another --name")
            if path.exists():
                self._keep_edits(path, text)
            path.parent.mkdir(parents=True, exist_ok=True)
            if secrets:
                write_output(self.secrets_path(name), secrets.encode())
            else:
                self.secrets_path(name).unlink(missing_ok=True)
            path.write_text(text, "utf-8")
        except OSError as error:
            raise ConfigError(f"cannot write {path}: {error.strerror}") from None
        return path

    def remove(self, name: str) -> Path:
        """Raises ConfigError if there is no such unit of gossipfl."""
        path = self.path(name)
        if not path.exists():
            raise ConfigError(f"no service {name!r} is installed, so there is nothing to remove")
        if not is_ours(path):
            raise ConfigError(f"gossipfl has installed no service {name!r}: {path} is not its file")
        try:
            self._keep_edits(path)
            for link in self.folder.glob(f"*.wants/{path.name}"):  # left if systemd was not there
                link.unlink()
            self.secrets_path(name).unlink(missing_ok=True)
            path.unlink()
        except OSError as error:
            raise ConfigError(f"cannot remove {path}: {error.strerror}") from None
        return path

    def _keep_edits(self, path: Path, replacement: str = "") -> None:
        """Copies a unit that its owner may have edited, and says so. Raises OSError."""
        text = path.read_text("utf-8", "replace")
        body, has_checksum, _ = text.partition(_CHECKSUM)  # units up to release 0.7 have none
        if _with_checksum(body) == (text if has_checksum else replacement):
            return
        copies = (path.with_name(f"{path.name}.kept-{number}") for number in itertools.count(1))
        copy = next(place for place in copies if not os.path.lexists(place))
        shutil.copy2(path, copy)
        edited = "was edited" if has_checksum else "may have been edited"
        warning = f"warning: {path.name} {edited}, so a copy stays in {copy}"
        if replacement:
            command = " ".join(self.command("edit", path.name))
            warning += f". Edits no longer apply; make lasting ones with `{command}`"
        click.echo(warning, err=True)

    def command(self, *words: str) -> list[str]:
        """A command of systemctl for this manager."""
        return ["systemctl", *([] if self.is_system else ["--user"]), *words]

    def run(self, *words: str) -> None:
        """Runs systemctl. Raises ConfigError with its message if it fails."""
        done = subprocess.run(
            self.command(*words), stdin=subprocess.DEVNULL, capture_output=True, text=True
        )
        if done.returncode:
            reason = " ".join(done.stderr.split()) or f"it ended with status {done.returncode}"
            raise ConfigError(f"{' '.join(self.command(*words))} failed: {reason}")

    def check(self) -> None:
        """Raises ConfigError, with a remedy, if systemd does not take commands."""
        if shutil.which("systemctl") is None:
            raise ConfigError("this system has no systemd; --print shows the command to run")
        try:
            self.run("show-environment")
        except ConfigError as error:
            if self.is_system:
                raise
            raise ConfigError(
                f"{error}; log in as this user without `su` or `sudo`, or let root install the "
                "service with --run-as"
            ) from None

    def state(self, name: str) -> str:
        """One word of systemd, such as active or failed, or UNKNOWN."""
        if shutil.which("systemctl") is None:
            return UNKNOWN
        command = self.command("is-active", f"{PREFIX}{name}.service")
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        return done.stdout.strip() or UNKNOWN


def is_ours(path: Path) -> bool:
    """Whether the file is a unit that gossipfl has written."""
    try:
        return path.read_text("utf-8", "replace").startswith(MARK)
    except OSError:
        return False


def own_command() -> list[str]:
    """With a full path, for systemd and for terminals in which it is not activated."""
    script = Path(sys.executable).with_name("gossipfl")
    return [str(script)] if os.access(script, os.X_OK) else [sys.executable, "-m", "gossipfl"]


def find_services(state: Path) -> Iterator[tuple[Manager, str]]:
    """The installed services that use this state directory, by their names."""
    for manager in (Manager(is_system=True), Manager(is_system=False)):
        for name in manager.installed():
            with suppress(OSError, ValueError, KeyError, IndexError, RuntimeError):
                if _state_of(manager.path(name)).samefile(state):
                    yield manager, name


def how_to_stop(state: Path) -> str:
    for manager, name in find_services(state):
        return f"stop it with `{_systemctl(manager, 'stop', name)}`"
    return "stop it with Ctrl-C in its terminal, or stop its container"


def _systemctl(manager: Manager, verb: str, name: str) -> str:
    words = manager.command(verb, f"{PREFIX}{name}.service")
    return " ".join(["sudo", *words] if manager.is_system else words)


def _state_of(unit: Path) -> Path:
    """By the flag, or the default of the program. It can raise for a unit that was edited."""
    lines = unit.read_text("utf-8").replace("%%", "%").replace("$$", "$").splitlines()
    keys = dict(line.split("=", 1) for line in lines if "=" in line)
    words = shlex.split(keys["ExecStart"])
    if "--state" in words:
        return Path(keys["WorkingDirectory"]) / words[words.index("--state") + 1]
    program = keys["Description"].removeprefix("gossipfl ")
    return Path(f"~{keys.get('User', '')}/.gossipfl/{program}").expanduser()
