"""Addresses of peers behind a web server: `wss://seed.example/mesh`, or `ws://` without TLS."""

import re

from attrs import frozen

from gossipfl.errors import ConfigError
from gossipfl.transports.address import ADDRESS_MAX, format_address, parse_address

_FORM = re.compile(r"([a-z]+)://([^/?#]*)(.*)", re.DOTALL)
# visible ASCII without "#", because clients do not send fragments
_TARGET = re.compile(r"(/[!-\"$-~]*)?")
_PORTS = {"wss": 443, "ws": 80}


@frozen
class WebAddress:
    """The address of a WebSocket.

    target: path and query.
    """

    host: str
    port: int
    target: str
    has_tls: bool

    @property
    def authority(self) -> str:
        """Host and port in the form of HTTP's Host header."""
        usual = _PORTS["wss" if self.has_tls else "ws"]
        shown = format_address(self.host, self.port)
        return shown.removesuffix(f":{usual}") if self.port == usual else shown


def parse_web_address(text: str) -> WebAddress | None:
    """The parts of a web address; None for other addresses.

    Raises ConfigError, which shows the right form in one line.
    """
    found = _FORM.fullmatch(text)
    if found is None:
        return None
    scheme, place, target = found.groups()
    shown = repr(text[:80])
    if scheme not in _PORTS or len(text) > ADDRESS_MAX or not _TARGET.fullmatch(target):
        raise ConfigError(f"address {shown}: write wss://HOST/PATH, or HOST:PORT without a scheme")
    has_port = re.search(r":[0-9]*\Z", place) and not place.endswith("]")
    host, port = parse_address(place if has_port else f"{place}:{_PORTS[scheme]}")
    if not host or not port or "%" in host:
        raise ConfigError(f"address {shown} names no host: write wss://HOST/PATH")
    return WebAddress(host.rstrip("."), port, target or "/", scheme == "wss")
