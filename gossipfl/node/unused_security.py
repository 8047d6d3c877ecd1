"""Finds the settings for security that have no effect beside the other settings.

They cause warnings and no errors, so that a node with such saved settings still starts.
"""

import os
import re
from collections.abc import Iterator
from typing import Final

from gossipfl.common.addresses import BROKERS, Address, Addresses
from gossipfl.common.listing import join
from gossipfl.common.options import flag_of
from gossipfl.config import NodeConfig

_LOGIN: Final = ("mqtt_user", "mqtt_password_file")
_CERTIFICATES: Final = ("mqtt_authority", "mqtt_certificate", "mqtt_key")
_OWN_SETTINGS: Final = (
    "An address of --data has its own: mqtts://USER@HOST?password_file=FILE&authority=FILE"
)
_PASSWORD_VARIABLE: Final = "GOSSIPFL_MQTT_PASSWORD"
_SCHEME: Final = re.compile(r"[A-Za-z0-9]{1,32}://")
_WITH_TLS: Final = ("https", "wss")
_WITHOUT_TLS: Final = ("http", "ws")


def find_unused(config: NodeConfig) -> list[str]:
    """A sentence for each such setting of a node, a seed, a gateway or a viewer."""
    addresses = config.data if isinstance(config.data, Addresses) else ()
    sentences = [*_of_own_broker(config, addresses), *_of_web_authority(config, addresses)]
    if config.page_password_file is not None and config.page is None:
        sentences.append("--page-password-file has no effect without --page")
    return sentences


def find_unused_of_broker(settings: object) -> list[str]:
    """settings: those of a node or a gateway, whose `mqtt` keys mean the same."""
    if getattr(settings, "mqtt", None) is None:
        return _say(_given(settings, *_LOGIN, *_CERTIFICATES), "without --mqtt")
    if _given(settings, "mqtt_plain"):
        return _say(_given(settings, *_CERTIFICATES), "with --mqtt-plain, which turns TLS off")
    if not _given(settings, "mqtt_certificate"):
        return _say(_given(settings, "mqtt_key"), "without --mqtt-certificate")
    return []


def _given(settings: object, *keys: str) -> list[str]:
    return [flag_of(key) for key in keys if getattr(settings, key, None)]


def _say(flags: list[str], reason: str) -> list[str]:
    verb = "has" if len(flags) == 1 else "have"
    return [f"{join(flags)} {verb} no effect {reason}"] if flags else []


def _of_own_broker(config: NodeConfig, addresses: tuple[Address, ...]) -> Iterator[str]:
    sources = [address for address in addresses if address.scheme in BROKERS]
    sentences = find_unused_of_broker(config)
    if config.mqtt is None:
        if config.mqtt_plain is False:
            sentences.append("turning --mqtt-plain off has no effect without --mqtt")
        yield from (f"{each}. {_OWN_SETTINGS}" if sources else each for each in sentences)
        return
    yield from sentences
    yield from _of_tls_port(config.mqtt, config)
    if os.environ.get(_PASSWORD_VARIABLE) and not (config.mqtt_password_file or sources):
        yield (
            f"{_PASSWORD_VARIABLE} has no effect on --mqtt, only on an address of --data: "
            "log in with --mqtt-user and --mqtt-password-file"
        )
    if config.mqtt_plain:
        return
    for address in sources:
        host = f"[{address.host}]" if ":" in address.host else address.host
        is_same = f"{config.mqtt}:".lower().startswith(f"{host}:".lower())
        if is_same and config.mqtt_authority and not address.option("authority"):
            yield f"--mqtt-authority has no effect on {address.server}. {_OWN_SETTINGS}"


def _of_tls_port(address: str, config: NodeConfig) -> Iterator[str]:
    """The port suggests TLS, but a broker on this device gets none by default."""
    from gossipfl.runtime.mqtt.broker import PORT_TLS, is_plain  # most nodes have no broker

    is_unasked = config.mqtt_plain is None and is_plain(address, None, config.mqtt_authority)
    if is_unasked and address.endswith(f":{PORT_TLS}"):
        exposed = ", so its password is not encrypted" if config.mqtt_password_file else ""
        yield (
            f"port {PORT_TLS} is meant for TLS, but the node connects to a broker on this device "
            f"without it{exposed}. Add --no-mqtt-plain or --mqtt-authority for TLS, or confirm "
            "with --mqtt-plain"
        )


def _of_web_authority(config: NodeConfig, addresses: tuple[Address, ...]) -> Iterator[str]:
    """Without any address it can still serve the seeds that other members report."""
    if config.web_authority is None:
        return
    for address in addresses:
        is_checked = address.option("authority") or address.option("fingerprint")
        if address.scheme in ("https", "homeassistants") and not is_checked:
            yield f"--web-authority has no effect on {address.server}: add ?authority=FILE to it"
    receivers = (text.partition("=")[2].strip() for text in config.alarm_receiver)
    urls = (*config.peer, *(config.alarm_url or ()), *receivers)
    # Only the scheme is shown, because the rest of an alarm's address is a secret.
    schemes = {url.partition("://")[0].lower() for url in urls if _SCHEME.match(url)}
    for scheme in sorted(schemes.difference(_WITH_TLS)):
        reason = "which has no TLS" if scheme in _WITHOUT_TLS else "which Apprise connects to"
        yield f"--web-authority has no effect on {scheme}://, {reason}"
