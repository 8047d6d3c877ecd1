"""homeassistant://HOST[:8123][/PATH]: finds the server, and logs in. It never calls an action."""

import os
import ssl
from pathlib import Path
from typing import Final
from urllib.parse import quote

import trio

from gossipfl.common.addresses import Address
from gossipfl.common.paths import expand
from gossipfl.errors import ConfigError, PeerError, Unreachable, Untrusted
from gossipfl.sources.homeassistant.connection import NOT_HOME_ASSISTANT, Connection
from gossipfl.sources.homeassistant.entities import number
from gossipfl.sources.homeassistant.house import House, Named
from gossipfl.sources.homeassistant.session import Session
from gossipfl.sources.live.driver import Driver, Sink
from gossipfl.transports.tcp import GONE, Stream, reason_of
from gossipfl.transports.web.address import WebAddress
from gossipfl.transports.web.client import WebClient
from gossipfl.transports.web.websocket import SWITCHED

PORT: Final = 8123
# The host through which apps of Home Assistant OS reach it.
SUPERVISOR: Final = "supervisor"
DAYS_MAX: Final = 365
LOGIN_S: Final = 30.0
# Seconds before a refused token is sent again. Home Assistant counts failed logins until one
# succeeds, however far apart they are, and can ban the address for good after three or five.
REFUSED_S: Final = (60.0, 86_400.0, 7 * 86_400.0)

_NEW_TOKEN: Final = "create a long-lived access token in Home Assistant (your profile, Security)"
_REFUSED: Final = f"the token is refused; {_NEW_TOKEN}, and copy all of it"
_UPGRADE: Final = (
    "a proxy must forward the headers Upgrade and Connection, and be in Home Assistant's "
    "trusted_proxies; if the port uses TLS, write homeassistants://"
)
_REMEDIES: Final = {
    **dict.fromkeys(
        (301, 302, 303, 307, 308), "write its target, such as homeassistants://HOST:443"
    ),
    **dict.fromkeys((400, 426), _UPGRADE),
    401: "a proxy wants a password of its own; connect to Home Assistant directly",
    403: "this device may be banned; remove it from ip_bans.yaml, and restart Home Assistant",
    **dict.fromkeys(
        (502, 503, 504), "the proxy does not reach Home Assistant, which may be starting"
    ),
}


class HomeAssistantDriver(Driver):
    options = {  # noqa: RUF012
        "token_file": "File with a long-lived access token.",
        "password_file": "The same as token_file.",
        "authority": "PEM file of the authority that signed the server's certificate.",
        "days": "Most days of history to read. 0 disables it.",
    }
    secret_variable = "GOSSIPFL_HOMEASSISTANT_TOKEN"

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        self._place = web_address(address)
        days = number(address.option("days") or DAYS_MAX)
        if days is None or not 0 <= days <= DAYS_MAX:
            raise ConfigError(f"{address.place}: days must be a number from 0 to {DAYS_MAX}")
        self._days = days
        self.has_history = days > 0
        self._house: House | None = None
        self._refused = ""
        self._refusals = 0
        self._retry_s = 0.0

    async def run(self, sink: Sink) -> None:
        token = self._token()
        if token == self._refused and trio.current_time() < self._retry_s:
            raise Untrusted(_REFUSED)
        if self._house is None or self._house.sink is not sink:
            only = ",".join(value for name, value in self.address.options if name == "only")
            self._house = House(sink, Named(only.split(",")))
        deadline_s = trio.current_time() + LOGIN_S
        stream = await self._connect(deadline_s)
        try:
            connection = Connection(stream)
            with trio.move_on_at(deadline_s) as waiting:
                await self._log_in(connection, token)
            if waiting.cancelled_caught:
                raise Unreachable(
                    f"no login within {LOGIN_S:.0f} s; check the port, and the server"
                )
            await Session(connection, self._house, self._days).run()
        except BaseExceptionGroup as group:
            if group.split(PeerError)[1] is not None:
                raise
            raise group.exceptions[0] from None
        finally:
            await trio.aclose_forcefully(stream)  # type: ignore[arg-type]

    def _token(self) -> str:
        is_named = self.address.option("token_file") is not None
        token = self.secret("token_file" if is_named else "password_file")
        if token is None and self.address.host == SUPERVISOR:
            token = os.environ.get("SUPERVISOR_TOKEN")
        token = (token or "").strip().strip("\"'").removeprefix("Bearer ")
        if not token:
            raise Untrusted(f"no token; {_NEW_TOKEN}, save it in a file, and add ?token_file=FILE")
        return token

    async def _connect(self, deadline_s: float) -> Stream:
        authority = self.address.option("authority")
        try:
            client = WebClient(None if authority is None else expand(Path(authority)))
            with trio.move_on_at(deadline_s):
                async with client.reach("Home Assistant", self._place) as (stream, _, _):
                    return stream
        except ConfigError as error:
            raise Unreachable(str(error).removeprefix("web ")) from None
        except Unreachable as error:
            raise Unreachable(_explain(error)) from None
        raise Unreachable(f"no connection within {LOGIN_S:.0f} s; check host, port and firewall")

    async def _log_in(self, connection: Connection, token: str) -> None:
        status = await connection.upgrade(self._place)
        if status is None:
            raise Unreachable(
                "the server gives no HTTP answer; check the port, and write homeassistants:// if "
                "it uses TLS"
            )
        if status != SWITCHED:
            raise Unreachable(f"HTTP status {status}: {_REMEDIES.get(status, NOT_HOME_ASSISTANT)}")
        if await connection.log_in(token):
            self._refused = ""
            return
        if self.address.host != SUPERVISOR:  # it checks tokens itself, and bans no app
            self._refusals = self._refusals + 1 if token == self._refused else 0
            pause_s = REFUSED_S[min(self._refusals, len(REFUSED_S) - 1)]
            self._refused = token
            self._retry_s = trio.current_time() + pause_s
        raise Untrusted(_REFUSED)


def web_address(address: Address) -> WebAddress:
    """The place of the WebSocket. Raises ConfigError."""
    has_tls = address.scheme == "homeassistants"
    if not address.host or not address.host.isascii() or address.host in ("http", "https"):
        raise ConfigError(f"{address.scheme}:// needs a host, as in {address.scheme}://192.168.1.5")
    if address.user is not None:
        raise ConfigError(f"{address.place}: Home Assistant takes no user; add ?token_file=FILE")
    if address.option("authority") is not None and not has_tls:
        raise ConfigError(f"{address.place}: an authority is for TLS; write homeassistants://")
    path = quote(address.path).rstrip("/").removesuffix("/websocket").removesuffix("/api")
    if address.host == SUPERVISOR and path in ("", "/core"):
        return WebAddress(SUPERVISOR, address.port or 80, "/core/websocket", has_tls)
    return WebAddress(address.host, address.port or PORT, f"{path}/api/websocket", has_tls)


def _explain(error: Unreachable) -> str:
    """The message of a failed connection, with the remedies that an address offers."""
    cause = error.__cause__
    if isinstance(cause, ssl.SSLCertVerificationError):
        return str(error).replace("with --web-authority", "with ?authority=FILE")
    if isinstance(cause, ssl.SSLError):
        return f"TLS fails ({cause.reason}); check the port, or write homeassistant:// for no TLS"
    if isinstance(cause, GONE) and "resolved" not in reason_of(cause):
        return f"{error}; check that it runs, and its port, which is {PORT} unless you name another"
    return str(error)
