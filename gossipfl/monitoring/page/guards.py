"""Which requests are answered at all, and what slows down guesses of the password."""

import hmac
import ipaddress
import secrets
from base64 import b64decode
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import asynccontextmanager
from functools import lru_cache
from http import HTTPStatus
from pathlib import Path
from typing import Final

import trio

from gossipfl.common.encodings import as_utf8
from gossipfl.common.files import write_private
from gossipfl.common.paths import expand
from gossipfl.common.systems import IS_LINUX, system
from gossipfl.errors import ConfigError
from gossipfl.monitoring.page.messages import CALLS, JSON, Request, Response, say
from gossipfl.transports.address import is_loopback

# A header that pages of other sites cannot send.
TOKEN_HEADER: Final = "x-gossipfl-token"
PASSWORD_MIN: Final = 8
PASSWORD_BYTES_MAX: Final = 1024
# One customer of a provider, or one network, has this many bits of an IPv6 address in common.
_NETWORK_BITS: Final = 64
# Monitoring programs run under accounts of their own. They get the HTTP status of this path.
HEALTH: Final = "/healthz"
METRICS: Final = "/metrics"
# Lets Prometheus read METRICS of each page that this user serves, and nothing else.
METRICS_TOKEN: Final = Path("~/.gossipfl/metrics-token")
# Returns the user of this computer who sends a request, or None if it is unknown.
UserOf = Callable[[], int | None]


class Guard:
    """Refuses requests of other users, of other sites, and those without the password.

    token: must accompany all that a browser posts. It is in the page, which no other site can read.
    proxies: the users of reverse proxies on this computer. They can read without a password.

    Without a password, the Host header must name this machine. Otherwise a site could make its own
    name point to this machine, and read the page through a visitor's browser. With a password it
    could not, because browsers send passwords only to the name for which they were entered.
    """

    def __init__(self, token: str, password: str | None, proxies: Collection[int]) -> None:
        self._token = token
        self._password = password
        self._owners = (system.user(), system.ADMINISTRATOR)
        self._readers = (*self._owners, *proxies)

    def refuse(self, request: Request, user_of: UserOf) -> Response | None:
        """The answer to a request that is refused, otherwise None."""
        if request.path == METRICS and _has_metrics_token(request.headers):
            return None
        if refused := self._refuse_visitor(request.headers):
            return refused
        if request.method not in ("GET", "HEAD"):
            return self._refuse_other_site(request) or self._refuse_change(user_of)
        if request.path == HEALTH or self.may_read(user_of):
            return None
        if request.path == METRICS:
            return say(
                HTTPStatus.FORBIDDEN,
                "Other users need a token for the metrics. `gossipfl service monitoring FOLDER` "
                "writes it, if the user who started gossipfl runs it.",
            )
        return _refuse_user("open this page", user_of())

    def may_read(self, user_of: UserOf) -> bool:
        """Whether the sender of a request with the right host or password may see readings."""
        # Other systems cannot tell another user from an own program whose sockets they hide.
        if self._password is not None or not IS_LINUX:
            return True
        return user_of() in self._readers

    def _refuse_other_site(self, request: Request) -> Response | None:
        """Browsers name the origin of each POST, and send JSON only to sites that allow it."""
        headers = request.headers
        if _is_equal(headers.get(TOKEN_HEADER, ""), self._token):
            return None
        if request.path not in CALLS or "origin" in headers:
            return say(HTTPStatus.FORBIDDEN, "The page is out of date. Load it again.")
        kind = headers.get("content-type", "").partition(";")[0].strip().lower()
        if request.method == "POST" and kind != JSON:
            return say(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"send the header Content-Type: {JSON}")
        return None

    def _refuse_visitor(self, headers: Mapping[str, str]) -> Response | None:
        if self._password is None:
            if names_this_machine(headers.get("host", "")):
                return None
            return say(
                HTTPStatus.MISDIRECTED_REQUEST,
                "open this page by an address of this machine, such as http://localhost",
            )
        if self._knows_password(headers.get("authorization", "")):
            return None
        return say(
            HTTPStatus.UNAUTHORIZED,
            "the password is missing or wrong; any user name is accepted",
            ("WWW-Authenticate", 'Basic realm="gossipfl", charset="UTF-8"'),
        )

    def _refuse_change(self, user_of: UserOf) -> Response | None:
        """`/predict` counts as a change: its id decides which readings a later result teaches."""
        if self._password is not None or user_of() in self._owners:
            return None
        return _refuse_user("ask the model or change something here", user_of())

    def _knows_password(self, header: str) -> bool:
        scheme, _, encoded = header.partition(" ")
        if scheme.lower() != "basic" or self._password is None:
            return False
        try:
            given = b64decode(encoded, validate=True).decode()
        except ValueError:
            return False
        return _is_equal(given.partition(":")[2], self._password)


def _has_metrics_token(headers: Mapping[str, str]) -> bool:
    """It reads the file each time, so that a new or deleted token counts without a restart."""
    scheme, _, given = headers.get("authorization", "").partition(" ")
    try:
        return scheme.lower() == "bearer" and _is_equal(given, read_password(expand(METRICS_TOKEN)))
    except ConfigError:
        return False


def make_metrics_token() -> str:
    """Creates this user's token, unless it exists. Raises ConfigError, StateError or OSError."""
    path = expand(METRICS_TOKEN)
    system.make_private_folder(path.parent, parents=True, exist_ok=True)
    write_private(path, f"gflm1-{secrets.token_urlsafe()}".encode(), replace=False)  # for `scan`
    return read_password(path)


def _refuse_user(action: str, user: int | None) -> Response:
    unknown = ", and this system does not say who you are" if user is None else ""
    return say(
        HTTPStatus.FORBIDDEN,
        f"Only the user who started gossipfl can {action}{unknown}. With a "
        "--page-password-file, all who know the password can.",
    )


@lru_cache(maxsize=8)
def names_this_machine(host: str) -> bool:
    """Whether a Host header has a loopback address or "localhost", with any port."""
    name = host.strip().lower()
    return is_loopback(
        name[1:].partition("]")[0] if name.startswith("[") else name.partition(":")[0]
    )


def read_password(path: Path) -> str:
    """The first line of a file. Raises ConfigError if it is no usable password."""
    try:
        with path.open("rb") as file:
            text = as_utf8(file.read(PASSWORD_BYTES_MAX)).decode()
    except OSError as error:
        raise ConfigError(f"password file {path}: {error.strerror}") from None
    except UnicodeDecodeError:
        raise ConfigError(f"password file {path} must be text in UTF-8") from None
    password = text.partition("\n")[0].strip()
    if len(password) < PASSWORD_MIN:
        raise ConfigError(
            f"password file {path}: its first line must have at least {PASSWORD_MIN} characters"
        )
    return password


def _is_equal(given: str, expected: str) -> bool:
    """In the same time for every wrong text."""
    return hmac.compare_digest(given.encode(), expected.encode())


class Turns:
    """Checks the passwords from one source one after the other, on all of its connections.

    Only sources with open connections are kept.
    """

    def __init__(self) -> None:
        self._locks: dict[str, trio.Lock] = {}

    @asynccontextmanager
    async def take(self, source: str) -> AsyncIterator[None]:
        """Waits until no earlier password from this source is checked."""
        lock = self._locks.setdefault(source, trio.Lock())
        try:
            async with lock:
                yield
        finally:
            if not lock.locked():
                self._locks.pop(source, None)


def source_of(host: str) -> str:
    """The address of a client, or the network of an IPv6 address."""
    address = ipaddress.ip_address(host.partition("%")[0])
    if isinstance(address, ipaddress.IPv4Address):
        return str(address)
    if address.ipv4_mapped is not None:
        return str(address.ipv4_mapped)
    return str(ipaddress.ip_network((address, _NETWORK_BITS), strict=False))
