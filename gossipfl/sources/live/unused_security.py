"""Finds the secrets and certificates in an address that its driver does not use."""

from collections.abc import Iterator
from typing import Final

from gossipfl.common.addresses import NETWORK_CAMERAS, RTSP, STREAMS, Address
from gossipfl.runtime.mqtt.broker import PORT_TLS

_WITHOUT_LOGIN: Final = (*STREAMS, "python", "camera")


def find_unused(address: Address) -> Iterator[str]:
    """A sentence for each. Drivers refuse the options that they do not know, except cameras."""
    option = address.option
    files = [name for name in ("token_file", "password_file") if option(name)]
    if len(files) > 1:
        yield "password_file has no effect beside token_file; remove one of them"
    if address.password and files:
        yield f"the password in the address has no effect beside {files[0]}; remove one of them"
    if address.scheme in _WITHOUT_LOGIN and (address.password or address.user):
        yield f"{address.scheme}:// has no login, so a user or a password has no effect"
    if address.scheme == "mqtt" and address.port == PORT_TLS:
        yield f"port {PORT_TLS} is meant for TLS, but mqtt:// encrypts nothing; mqtts:// does"
    if address.scheme in NETWORK_CAMERAS:
        yield from _of_camera(address, has_secret=bool(files or address.password))


def _of_camera(address: Address, *, has_secret: bool) -> Iterator[str]:
    """A camera gets all unknown options as its own parameters."""
    option = address.option
    is_rtsp = address.scheme in RTSP
    for name in ("authority", "fingerprint") if is_rtsp else ():
        if option(name):
            yield f"{name} has no effect, because ffmpeg checks no certificate; https:// does"
    if not is_rtsp and option("authority") and option("fingerprint"):
        yield "authority has no effect beside fingerprint, which alone is trusted"
    if option("certificate"):
        yield "certificate has no effect, because cameras get no client certificate"
    if is_rtsp and has_secret and not (address.user or option("secret_as")):
        yield "a password or token has no effect without a user name: write USER@HOST"
