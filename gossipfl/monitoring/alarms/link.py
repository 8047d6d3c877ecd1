"""The address of a device's page for links, as other devices reach it."""

import re
from typing import Final
from urllib.parse import urlsplit
from zlib import crc32

from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.interfaces import outward_addresses

# No user, query or fragment, where a password or token would be.
_PLAIN: Final = re.compile(r"https?://[\w.:\[\]-]{1,260}(/[\w./~%+-]{0,200})?", re.ASCII)
_LOCAL: Final = re.compile(r"localhost|127(\.\d+){3}|::1")


def public_page(config: NodeConfig) -> str:
    """Empty without a page, or if its port is chosen at the start. Raises ConfigError."""
    if config.page_url is not None:
        if not is_plain(config.page_url):
            raise ConfigError(
                "page_url: write https://HOST/PATH, without a password, ? or #, because each "
                "message contains it"
            )
        return config.page_url.rstrip("/") + "/"
    if config.page is None:
        return ""
    host, port = parse_address(config.page)
    if host in ("", "0.0.0.0", "::"):
        # Phones rarely resolve the name of a computer.
        found = sorted(outward_addresses(), key=lambda each: ":" in each)
        host = found[0] if found else "localhost"
    return f"http://{format_address(host, port)}/" if port else ""


def is_plain(page: str) -> bool:
    """Whether it is a web address without a place for a secret."""
    return bool(_PLAIN.fullmatch(page) and _host_of(page))


def address_key(url: str) -> int:
    """Tells the addresses of messages apart, without their secrets."""
    return crc32(ascii(url).encode())


def is_local(page: str) -> bool:
    """Whether only the device itself can open this address."""
    return _LOCAL.fullmatch(_host_of(page)) is not None


def _host_of(page: str) -> str:
    try:
        return urlsplit(page).hostname or ""
    except ValueError:
        return ""
