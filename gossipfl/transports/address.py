"""Addresses as text: `host:port`, `[IPv6]:port`, and `:port` for all addresses of this device."""

import ipaddress
import re

from gossipfl.errors import ConfigError

ADDRESS_MAX = 300
# Labels of RFC 1123. Underscores are accepted too, because container networks use them.
_LABEL = r"[A-Za-z0-9_][A-Za-z0-9_-]{0,62}"
_HOST = re.compile(rf"(?=.{{1,253}}\Z){_LABEL}(\.{_LABEL})*\.?")
_PORT = re.compile(r"[0-9]{1,5}")
_ZONE = re.compile(r"[A-Za-z0-9._-]{1,32}")


def parse_address(text: str) -> tuple[str, int]:
    """The host and the port (0-65535) of `host:port` or `[IPv6]:port`. The host of `:port` is
    empty.

    Raises ConfigError, which shows the right form in one line.
    """
    shown = repr(text[:80])
    if len(text) > ADDRESS_MAX:
        raise ConfigError(f"address {shown}... is longer than {ADDRESS_MAX} characters")
    host, colon, port = text.rpartition(":")
    has_port = bool(colon and _PORT.fullmatch(port))
    may_have_secret = "@" in text or "?" in text
    if "://" in text and (has_port or may_have_secret):
        raise ConfigError("this address takes no scheme and no path: write HOST:PORT")
    if not has_port:
        raise ConfigError(f"address {shown} has no port: write HOST:PORT or [IPV6]:PORT")
    if int(port) > 65535:
        raise ConfigError(f"address {shown}: the port must be a number from 0 to 65535")
    return _parse_host(host, shown), int(port)


def format_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def _parse_host(host: str, shown: str) -> str:
    if host.startswith("[") and host.endswith("]") and _is_ipv6(host[1:-1]):
        return host[1:-1]
    if ":" in host or "[" in host:
        raise ConfigError(f"address {shown}: write an IPv6 address in brackets, as [fd00::1]:7400")
    if host and not _HOST.fullmatch(host):
        raise ConfigError(
            f"address {shown}: {host[:60]!r} is neither a host name nor an IP address"
        )
    return host


def _is_ipv6(host: str) -> bool:
    bare, percent, zone = host.partition("%")
    if percent and not _ZONE.fullmatch(zone):
        return False
    try:
        ipaddress.IPv6Address(bare)
    except ValueError:
        return False
    return True


def is_loopback(host: str) -> bool:
    """Whether only programs on this machine reach a host."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
