"""The addresses that `--data` takes: SCHEME://[USER@]HOST[:PORT][/PATH][?OPTION=VALUE&...].

They are not parsed as URLs, because `#` is a wildcard of MQTT, and `+` is no blank.
"""

import hashlib
import os
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final
from urllib.parse import quote, unquote

from attrs import evolve, field, frozen

from gossipfl.common.paths import expand
from gossipfl.common.vocabulary.privacy import CAMERA_SECRETS, CAMERA_USERS
from gossipfl.errors import ConfigError

ADDRESSES_MAX: Final = 32
LENGTH_MAX: Final = 4000
STANDARD_INPUT: Final = "stdin://"
# Schemes that can bring a fast signal.
SOUND_CARD = "alsa"
COMMAND = "command"
STREAMS: Final = ("stdin", "serial", SOUND_CARD, COMMAND)
BROKERS: Final = ("mqtt", "mqtts")
RTSP: Final = ("rtsp", "rtsps")
NETWORK_CAMERAS: Final = ("http", "https", *RTSP)
_SCHEME: Final = re.compile(r"([A-Za-z][A-Za-z0-9.+-]+)://")
_HOST: Final = re.compile(r"(?:\[([0-9A-Za-z:.%_-]+)\]|([\w.-]*))(?::([0-9]{1,5}))?")
_SECRETS: Final = ("password", "token")
# Before the name of a camera's parameter that is also an option, or resembles one.
ESCAPE: Final = "camera."
# The name and the value of one in a path, as in XMEye's /user=admin_password=VALUE_channel=1.
PATH_SECRET: Final = re.compile(
    rf"(?i)(?<=[/&_;])({'|'.join(CAMERA_SECRETS)})=(.*?)(?=[/&;]|_[a-z]+=|$)"
)
_MISTYPED: Final = re.compile(
    rf"""(?ix) [\s"'<]* (?:
        [a-z][a-z0-9.+-]+ \s* (?: :\s*[/\\] | ;// )         # rtsp:/HOST, or a blank before it
        | (?: https? | rtsps? | mqtts? )//                  # no colon
        | (?: [\w.-]+:\d+ | \d+(?:\.\d+){{3}} ) [/?]        # HOST:PORT/PATH
        | (?! [a-z]:[/\\] | [.~] | /[^/] ) (?:              # not the start of a file's path, and
            .*:.*@ | .*[?/&_;] (?:{"|".join(CAMERA_SECRETS)})=  # a login
        )
    )"""
)


@frozen(kw_only=True)
class Address:
    """Its text lacks `password`, but can have a camera's key. Messages use `place`.

    host: "" in `serial:///dev/ttyUSB0`.
    path: with its first slash, or "".
    written: path and query of a camera as they were given, because it can tell `%2B` from `+`.
    """

    scheme: str
    host: str = ""
    port: int | None = None
    path: str = field(default="", repr=False)
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    options: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    written: str = field(default="", repr=False)

    def option(self, name: str) -> str | None:
        """The last value of an option."""
        return dict(self.options).get(name)

    @property
    def front_end(self) -> str | None:
        """The one that turns its signal into readings. A sound card always needs one."""
        name = self.option("front_end")
        return "bands" if name is None and self.scheme == SOUND_CARD else name

    @property
    def server(self) -> str:
        """Scheme, host and port."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        port = "" if self.port is None else f":{self.port}"
        return f"{self.scheme}://{host}{port}"

    @property
    def location(self) -> str:
        """The server with the path. It can have a secret, so messages use `place`."""
        return f"{self.server}{_escaped(self.path, '%?')}"

    @property
    def place(self) -> str:
        """What logs, status, page and messages may show of the address.

        That is never the user or an option. Nor is it the path of a network camera, which is the
        only secret of some, such as those of UniFi Protect.
        """
        return self.server if self.scheme in NETWORK_CAMERAS else self.location

    def __str__(self) -> str:
        user = "" if self.user is None else f"{quote(self.user, safe='')}@"
        shown = (each for each in self.options if each[0] not in _SECRETS)
        options = "&".join(f"{name}={_escaped(value, '%&')}" for name, value in shown)
        return self.location.replace("://", f"://{user}", 1) + (options and f"?{options}")


class Addresses(tuple[Address, ...]):
    """One or more addresses, whose readings become the columns of the same rows."""

    def __str__(self) -> str:
        return ", ".join(names_of(self))


class Files(tuple[Path, ...]):
    """Several files or folders, either one for each machine, or all of the same machine."""


def names_of(addresses: Sequence[Address]) -> list[str]:
    """A name for each address that no other one has, and that can be shown.

    It is the place with the owner's `prefix`, such as "rtsp://nvr (gate)". Addresses that are still
    alike also get their position, counted from 1.
    """
    shown = [(address.place, address.option("prefix") or "") for address in addresses]
    names = []
    for position, (place, prefix) in enumerate(shown, 1):
        marks = [prefix] if prefix else []
        if shown.count((place, prefix)) > 1:
            marks.append(f"address {position}")
        names.append(f"{place} ({', '.join(marks)})" if marks else place)
    return names


def is_camera_secret(name: str) -> bool:
    """Whether a camera's parameter with this name holds a password or a token."""
    return name.removeprefix(ESCAPE).lower() in CAMERA_SECRETS


def stored_text(address: Address) -> str:
    """A text without secrets that shows at the next start whether the address has changed.

    People share the folders that hold it. So a camera's path and query, and the arguments of a
    command, become a hash. Passwords are left out first, because a hash does not hide a weak one.
    """
    if address.scheme not in (*NETWORK_CAMERAS, COMMAND):
        return str(address)
    options = tuple(each for each in address.options if not is_camera_secret(each[0]))
    public = evolve(address, path=PATH_SECRET.sub(r"\1=", address.path), options=options)
    return f"{address.place}#{hashlib.sha256(str(public).encode()).hexdigest()[:12]}"


def check_no_secret(address: Address) -> None:
    """Raises ConfigError if an address on the command line has a password that is not empty."""
    remedy = "add ?password_file=FILE to the address" if address.password else ""
    if address.scheme in NETWORK_CAMERAS:
        for name, value in address.options:
            if value and is_camera_secret(name):
                remedy = f"write password_file=FILE&secret_as={name.removeprefix(ESCAPE)} instead"
        for name, value in PATH_SECRET.findall(address.path):
            if value:
                remedy = (
                    f"leave {name}= empty in the path, and add ?password_file=FILE&secret_as={name}"
                )
    if remedy:
        raise ConfigError(
            f"{address.place}: other users can read a password in the list of processes. Put it "
            f"into a file, and {remedy}. A node's TOML file takes the address as it is"
        )


def _escaped(text: str, signs: str) -> str:
    return "".join(quote(each, safe="") if each in signs else each for each in text)


def is_one_topic(address: Address) -> bool:
    """Whether it names an MQTT topic without wildcards. Several would mix their signals."""
    is_filter = not address.path or address.path.endswith("/") or {*address.path} & {"+", "#"}
    return address.scheme in BROKERS and not is_filter


def describes_signal(address: Address) -> bool:
    """Whether it has options that only the stream for a model of windows takes."""
    own = {"pcm", "rate", "channels", *["names"] * (address.scheme in BROKERS)}
    is_stream = address.scheme in (*STREAMS, *BROKERS) and address.front_end is None
    return is_stream and any(name in own for name, _ in address.options)


def is_address(given: object) -> bool:
    """Whether it is meant as one. A mistyped one counts, because messages repeat a file's name."""
    if not isinstance(given, str):
        return isinstance(given, Address)
    if _SCHEME.match(given):
        return True
    if not _MISTYPED.match(given[:LENGTH_MAX]):
        return False
    return not os.path.lexists(given) and not os.path.lexists(given.partition("/")[0])


def parse_source_address(text: str) -> Address:
    """Raises ConfigError. Its message repeats nothing that can be a password."""
    found = _SCHEME.match(text)
    if found is None:
        raise ConfigError(
            "this is neither a file nor an address. An address is SCHEME://HOST/PATH, as in "
            "rtsp://cam/stream, with a colon, two slashes, and no blank before it"
        )
    if len(text) > LENGTH_MAX or not text.isprintable():
        raise ConfigError(f"an address is SCHEME://HOST/PATH, with at most {LENGTH_MAX} characters")
    scheme = found[1].lower()
    (rest, _, query) = text[found.end() :].partition("?")
    authority, slash, path = rest.partition("/")
    login, at, place = authority.rpartition("@")
    user, colon, password = login.partition(":")
    host = _HOST.fullmatch(place)
    if host is None or not 0 < int(host[3] or 1) < 2**16:
        form = "write HOST, HOST:PORT or [IPV6]:PORT, with a port from 1 to 65535"
        secret = "put the password into a file, and write USER@HOST?password_file=FILE"
        remedy = f"{secret}. For the host, {form}" if "@" in text else form
        raise ConfigError(f"{scheme}://...: {remedy}")
    options = [parse_option(each) for each in query.split("&") if each]
    secrets = [value for name, value in options if name in _SECRETS]
    withheld: Sequence[str] = _SECRETS
    if scheme in NETWORK_CAMERAS:
        names = {name.lower() for name, _ in options}
        withheld = () if colon else _login_options(names, has_user=bool(user))
        if names & CAMERA_USERS and not withheld:  # the whole login is in the query
            secrets = []
    return Address(
        scheme=scheme,
        host=host[1] or host[2],
        port=int(host[3]) if host[3] else None,
        path=unquote(slash + path),
        user=unquote(user) if at and user else None,
        password=unquote(password) if colon else next(iter(secrets), None),
        options=tuple(each for each in options if each[0] not in withheld),
        written=f"{slash}{path}?{query}" if scheme in NETWORK_CAMERAS else "",
    )


def parse_option(written: str) -> tuple[str, str]:
    """The name and the value of one part of a query."""
    name, _, value = written.partition("=")
    return name.replace("-", "_"), unquote(value)


def _login_options(names: set[str], *, has_user: bool) -> Sequence[str]:
    """Those of `_SECRETS` that only give the login's password. The camera gets the others."""
    if names & {"password_file", "token_file"}:
        return ()
    if "secret_as" in names:
        return _SECRETS
    return ("password",) if has_user else ()


def parse_data(given: object) -> Path | Files | Addresses:
    """One or more files or folders, or addresses. `-` is standard input. Raises ConfigError."""
    values = list(given) if isinstance(given, list | tuple) else [given]
    if any(getattr(each, "ndim", 0) for each in values):
        raise ConfigError("a node takes no arrays: write them to a CSV file with named columns")
    values = [STANDARD_INPUT if each == "-" else each for each in values]
    if values and all(map(is_address, values)):
        if len(values) > ADDRESSES_MAX:
            raise ConfigError(f"give at most {ADDRESSES_MAX} addresses, not {len(values)}")
        found = (
            each if isinstance(each, Address) else parse_source_address(str(each))
            for each in values
        )
        return Addresses(dict.fromkeys(found))
    if any(map(is_address, values)):
        raise ConfigError("give either a file or addresses, not both")
    names = [each for each in values if isinstance(each, str | os.PathLike)]
    if not values or len(names) < len(values) or any("\0" in str(each) for each in names):
        raise ConfigError("give a file or folder in quotes, or a list of files or of addresses")
    paths = Files(dict.fromkeys(expand(Path(each)) for each in names))
    return paths if len(paths) > 1 else paths[0]
