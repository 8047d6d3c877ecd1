"""Address and credentials of an MQTT broker."""

import ssl
from pathlib import Path
from typing import Final, NoReturn

from attrs import field, frozen

from gossipfl.common.addresses import BROKERS, parse_source_address
from gossipfl.common.encodings import as_utf8
from gossipfl.common.files import read_bytes
from gossipfl.errors import ConfigError
from gossipfl.transports.address import is_loopback, parse_address
from gossipfl.transports.web.tls import trusting

PORT_TLS: Final = 8883
PORT_PLAIN: Final = 1883
TOPIC_BYTES_MAX: Final = 200
_GENERAL_FORM: Final = "leave out the rest, and log in with --mqtt-user and --mqtt-password-file"


def is_on_this_device(address: str) -> bool:
    """Whether only programs of this device can connect to the address HOST or HOST:PORT."""
    host = address if address.count(":") > 1 else address.partition(":")[0]
    if address.startswith("["):
        host = address[1:].partition("]")[0]
    return is_loopback(host.lower())


def is_plain(address: str, chosen: bool | None, authority: Path | None) -> bool:
    """Whether a node connects without TLS.  chosen: by --mqtt-plain, or None."""
    if chosen is not None:
        return chosen
    return is_on_this_device(address) and authority is None


def read_password(file: Path | None) -> str | None:
    """The password in a file, which can end with a line end. Raises StateError or ConfigError."""
    if file is None:
        return None
    try:
        return as_utf8(read_bytes(file)).decode().rstrip("\r\n")
    except UnicodeDecodeError:
        raise ConfigError(f"{file} is not a text file with a password") from None


def _as_options(text: str, *, has_certificates: bool) -> str:
    """How to write an address in the form of --data. It never repeats a password."""
    try:
        address = parse_source_address(text if "://" in text else f"mqtts://{text}")
    except ConfigError:
        return _GENERAL_FORM
    # A slash in a password can make its start look like a host with a port.
    if address.scheme not in BROKERS or not address.host or "@" in address.path:
        return _GENERAL_FORM
    words = ["--mqtt", address.server.partition("://")[2]]
    # Certificates ask for TLS, and --mqtt-plain would disable them.
    wants_tls = address.scheme != "mqtt" or has_certificates or address.option("authority")
    words.append("--no-mqtt-plain" if wants_tls else "--mqtt-plain")
    if address.user:
        words.append("--mqtt-user USER")
    if address.password or address.option("password_file"):
        words.append("--mqtt-password-file FILE")
    if address.option("authority"):
        words.append("--mqtt-authority FILE")
    return f"write {' '.join(words)}"


def _check_topic(_: object, __: object, topic: str) -> None:
    if not topic or len(topic.encode()) > TOPIC_BYTES_MAX or set(topic) & set("+#\0"):
        raise ConfigError(
            f"the prefix of MQTT topics must have 1 to {TOPIC_BYTES_MAX} bytes, without + and #"
        )


@frozen(kw_only=True)
class Broker:
    """Address and credentials of an MQTT broker.

    address: `host:port`, or `host` alone for the default port: 8883 with TLS, 1883 without.
    topic: prefix of all topics.
    authority: PEM file with the trusted certificate authorities; None: those of the system.
    certificate, key: PEM files with the client certificate.
    plain: without TLS.
    client: MQTT client id; None: a random one for each connection.
    server_name: the name in the broker's certificate; None: its host.
    """

    address: str
    topic: str = field(default="gossipfl", validator=_check_topic)
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    authority: Path | None = None
    certificate: Path | None = None
    key: Path | None = None
    plain: bool = False
    client: str | None = None
    server_name: str | None = None

    def endpoint(self) -> tuple[str, int]:
        """(host, port). Raises ConfigError if the address is invalid."""
        if "/" in self.address or "@" in self.address:
            has_certificates = bool(self.authority or self.certificate)
            advice = _as_options(self.address, has_certificates=has_certificates)
            raise ConfigError(f"--mqtt takes HOST or HOST:PORT: {advice}")
        port = PORT_PLAIN if self.plain else PORT_TLS
        bare = ":" not in self.address or self.address.endswith("]")
        host, port = parse_address(f"{self.address}:{port}" if bare else self.address)
        if not host or not port:
            raise ConfigError(
                f"{self.address!r} is not an address of an MQTT broker: write HOST or HOST:PORT"
            )
        return host, port

    def tls(self) -> ssl.SSLContext | None:
        """The context that checks the broker's certificate; None with `plain`.

        Raises ConfigError if a file contains no certificate or key, or the key has a passphrase.
        """
        if self.plain:
            return None
        try:
            context = trusting(self.authority)
            if self.certificate is not None:
                context.load_cert_chain(self.certificate, self.key, self._refuse_passphrase)
        except (OSError, ssl.SSLError) as error:
            files = filter(None, (self.authority, self.certificate, self.key))
            raise ConfigError(
                f"cannot read the certificates for MQTT: {error.strerror or error} "
                f"({', '.join(map(str, files))}); name PEM files"
            ) from None
        return context

    def _refuse_passphrase(self) -> NoReturn:
        """OpenSSL calls this for an encrypted key. It would otherwise ask on the terminal."""
        file = self.key or self.certificate
        raise ConfigError(
            f"the key in {file} is encrypted with a passphrase; use a copy without one: "
            f"openssl pkey -in {file} -out NEW.key"
        )
