"""Checks that a service can read its addresses. It lacks the user's terminal and environment."""

import grp
import os
import shutil

from gossipfl.common.addresses import COMMAND, SOUND_CARD, Address, Addresses, describes_signal
from gossipfl.data.format import PLAIN
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.sources.live.child import Command
from gossipfl.sources.live.driver import Driver
from gossipfl.sources.live.drivers import open_driver
from gossipfl.sources.serial.port import find_port, port_group
from gossipfl.sources.windows.address import parse_stream

USUAL_GROUP = "dialout"
SOUND_GROUP = "audio"
VIDEO_GROUP = "video"
# Where systemd lets a service find programs.
SERVICE_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def check_addresses(addresses: Addresses) -> None:
    """Raises ConfigError. Connects to nothing, because a device may be off for now."""
    for address in addresses:
        if address.scheme == "stdin":
            raise ConfigError(
                "a service has no standard input; give the program as command://PROGRAM, or a "
                "microphone as alsa://"
            )
        if address.scheme == COMMAND:
            _check_program(address)
        driver = _open(address)
        if driver is None:
            continue
        program = driver.required_program
        if program and shutil.which(program, path=SERVICE_PATH) is None:
            raise ConfigError(
                f"{address.place}: a service does not find {program}; install it, or put a "
                "link to it into /usr/local/bin"
            )
        files = [name for name, _ in address.options if name in ("password_file", "token_file")]
        if os.environ.get(driver.secret_variable) and not files and address.password is None:
            option = "token_file" if "token_file" in driver.options else "password_file"
            raise ConfigError(
                f"{address.place}: a service does not get {driver.secret_variable}; put its value "
                f"into a file, and add ?{option}=FILE to the address"
            )
        try:
            for option in files:
                driver.secret(option)
        except Unreachable as error:
            raise ConfigError(f"{address.place}: {error}") from None


def _open(address: Address) -> Driver | None:
    """None for a stream that only a model of windows reads. Raises ConfigError."""
    if describes_signal(address):
        stream = parse_stream(address, PLAIN)
        return stream.topic
    return open_driver(address)


def _check_program(address: Address) -> None:
    program = Command(address).words[0]
    if shutil.which(program, path=SERVICE_PATH) is None:
        found = shutil.which(program)
        remedy = f"write command://{found}" if found else "check its path, and its right to execute"
        raise ConfigError(f"{address.place}: a service does not find this program; {remedy}")


def port_groups(addresses: Addresses) -> list[str]:
    """The groups that may read the devices. Absent ones have the usual group."""
    groups = []
    for address in addresses:
        if address.scheme == SOUND_CARD:
            groups.append(SOUND_GROUP if _has_group(SOUND_GROUP) else None)
        elif not address.host and address.path.startswith("/dev/"):
            try:
                groups.append(port_group(find_port(address.path)))
            except Unreachable:
                usual = VIDEO_GROUP if address.scheme == "camera" else USUAL_GROUP
                groups.append(usual if _has_group(usual) else None)
    return sorted(set(filter(None, groups)))


def _has_group(name: str) -> bool:
    return any(each.gr_name == name for each in grp.getgrall())


def lacking_groups(groups: list[str]) -> list[str]:
    """Those that this user is not in. A user's own service cannot get them from its unit."""
    return [name for name in groups if grp.getgrnam(name).gr_gid not in os.getgroups()]
