"""Subscribes to a broker, and hands its messages to a `Decoder`. It publishes only requests.

Sessions are clean, with quality of service 0. Rows go by the time of arrival, so the messages that
a persistent session queues would all count for the minute of the reconnection.
"""

import socket
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import ClassVar, Final

import trio

from gossipfl.common.addresses import Address
from gossipfl.common.paths import expand
from gossipfl.data.records.documents.layouts import ABOUT_A_VALUE, SAMPLES
from gossipfl.data.records.documents.loading import INVALID
from gossipfl.data.records.keys import ID, LOG, TIME
from gossipfl.data.records.values import TEXT
from gossipfl.errors import ConfigError, PeerError, Unreachable, Untrusted
from gossipfl.protocol.devices.mqtt import Published
from gossipfl.runtime.mqtt.broker import PORT_PLAIN, PORT_TLS, Broker
from gossipfl.runtime.mqtt.client import Client, LoginRefused
from gossipfl.runtime.mqtt.session import BrokerSession, NotTrusted
from gossipfl.sources.live.driver import Driver, Sink
from gossipfl.sources.mqtt.decoder import Decoder
from gossipfl.sources.mqtt.payloads import BINARY, OTHER_SIZE, TOO_LONG
from gossipfl.sources.mqtt.reader import PACKET_BYTES_MAX, Reader
from gossipfl.sources.mqtt.requests import REFUSED, Requests
from gossipfl.sources.mqtt.route import (
    ABOUT_DEVICE,
    COMMAND,
    EVENT,
    REPEATED,
    SETTING,
    SPARKPLUG,
)
from gossipfl.sources.mqtt.topics import TOPIC_MAX, is_filter
from gossipfl.sources.mqtt.wishes import Wishes
from gossipfl.transports.address import format_address

# Connections in a row that end at a further subscription, before the driver does without those.
HANG_UPS_MAX: Final = 2
_PIPE: Final = "pipe it through a decoder of your own: see Other payloads in docs/sources/mqtt.md"
_KEPT: Final = (
    *(TIME, ID, LOG, COMMAND, EVENT, SETTING, REPEATED, ABOUT_DEVICE),
    *(ABOUT_A_VALUE, SAMPLES),
)
_FILES: Final = ("authority", "certificate", "key")


class MqttDriver(Driver):
    options: ClassVar[Mapping[str, str]] = {
        "password_file": "File with the password.",
        "authority": "PEM file with the authority that signed the broker's certificate.",
        "certificate": "PEM file with the certificate of this client.",
        "key": "PEM file with the key of that certificate.",
        "server_name": "The name in the broker's certificate, if it is not the host.",
        "client_id": "The client id, for brokers that require a certain one.",
        "id": "Keys that tell the devices in one topic apart, separated by commas, or none.",
        "keep": "Names or topics to read although they look like ids, settings or commands.",
        "decimal": "comma or point: whether 23,45 is one number or two.",
        "binary": "The types of the numbers in binary payloads, such as int16be,float32be.",
        "request": "TOPIC or TOPIC=PAYLOAD to publish, for devices that must be asked; or none.",
        "poll": "Seconds between requests.",
    }
    remedies: ClassVar[Mapping[str, str]] = {
        **dict.fromkeys(_KEPT, "to read one of these, add ?keep=NAME"),
        TEXT.reason: f"?keep=NAME reads the numbers in one. For hex or base64, {_PIPE}",
        BINARY.reason: f"give its topic and its types, as in ?binary=int16be,float32be, or {_PIPE}",
        OTHER_SIZE.reason: "the types must cover all bytes; add a skip for each other byte",
        **dict.fromkeys((SPARKPLUG, INVALID.reason, TOO_LONG.reason), _PIPE),
    }
    silence_remedy = "check the devices, and whether the broker's ACL still permits their topics"
    secret_variable = "GOSSIPFL_MQTT_PASSWORD"

    def __init__(self, address: Address) -> None:
        super().__init__(address)
        pattern = address.path[1:]
        self._pattern = pattern + "#" if pattern.endswith("/") or not pattern else pattern
        self._is_plain = address.scheme == "mqtt"
        self._port = address.port or (PORT_PLAIN if self._is_plain else PORT_TLS)
        self._decoder: Decoder | None = None
        self._hang_ups = 0
        try:
            self._check()
            decimal = address.option("decimal") or ""
            ids, keep, binary = map(self._listed, ("id", "keep", "binary"))
            self._wishes = Wishes(ids, keep, decimal, binary)
            self._requests = Requests(address, self._pattern)
        except ConfigError as error:
            reason = str(error).removeprefix(f"{address.place}: ")
            raise ConfigError(f"{address.place}: {reason}") from None

    def _check(self) -> None:
        option = self.address.option
        if not self.address.host:
            raise ConfigError("name the broker, as in mqtt://192.168.1.10")
        if not is_filter(self._pattern):
            raise ConfigError(
                f"a filter has at most {TOPIC_MAX} characters, + stands for a whole level, and # "
                "for all last levels, as in mqtt://HOST/tele/+/SENSOR or mqtt://HOST/home/#"
            )
        if self._is_plain and any(map(option, (*_FILES, "server_name"))):
            raise ConfigError("certificates need TLS: write mqtts://")
        if option("key") and not option("certificate"):
            raise ConfigError("a key needs its certificate: add ?certificate=FILE")
        self._client(None)

    def _client(self, password: str | None) -> Client:
        """Reads the certificates. Raises ConfigError."""
        option = self.address.option
        authority, certificate, key = (
            expand(Path(file)) if (file := option(name)) else None for name in _FILES
        )
        broker = Broker(
            address=format_address(self.address.host, self._port),
            user=self.address.user,
            password=password,
            authority=authority,
            certificate=certificate,
            key=key,
            plain=self._is_plain,
            client=option("client_id"),
            server_name=option("server_name"),
        )
        return Client(broker, PACKET_BYTES_MAX)

    async def run(self, sink: Sink) -> None:
        if self._decoder is None or self._decoder.sink is not sink:
            self._decoder = Decoder(sink, self._pattern, self._wishes)
            self._decoder.inherit(self.inherited)
            for topic, _ in self._requests.given:
                self._decoder.note_command(topic)
        self._decoder.reconnected()
        session = await self._log_in()
        if self.address.option("password_file") and not self.address.user:
            sink.warn("password_file has no effect without a user name: write USER@HOST")
        reader = Reader(session, self._decoder, self._pattern, self._requests)
        try:
            await reader.subscribe()
            sink.connected()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(reader.watch, self._hang_ups < HANG_UPS_MAX)
                nursery.start_soon(self._requests.run, session)
                lost = await session.run(reader.take)
                nursery.cancel_scope.cancel()
        finally:
            await trio.aclose_forcefully(session.stream)
        self._requests.note_end()
        if self._requests.is_refused:
            sink.warn(REFUSED)
        if self._hang_ups < HANG_UPS_MAX:
            self._hang_ups = self._hang_ups + 1 if session.is_waiting else 0
        advice = "; check the broker and the network"
        if self.address.option("client_id"):
            advice += ", and that no other client has this client_id"
        if self._requests.given:
            advice += ", and that its ACL permits the topics of request="
        raise Unreachable(f"{lost}{advice}")

    async def pass_on(
        self, handle: Callable[[Published], None], connected: Callable[[], None] = lambda: None
    ) -> None:
        """Instead of `run`: decodes nothing. Raises PeerError when the connection ends."""
        session = await self._log_in()
        try:
            if not await session.subscribe_first(self._pattern, handle):
                raise Unreachable("the broker does not permit this topic; check its ACL")
            connected()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._requests.run, session)
                lost = await session.run(handle)
                nursery.cancel_scope.cancel()
            raise lost
        finally:
            await trio.aclose_forcefully(session.stream)

    def _listed(self, option: str) -> tuple[str, ...]:
        return tuple(filter(None, map(str.strip, (self.address.option(option) or "").split(","))))

    async def _log_in(self) -> BrokerSession:
        password = self.secret()
        try:
            return await self._client(password).open(None)
        except ConfigError as error:
            raise Unreachable(str(error)) from None
        except Unreachable as error:
            raise self._explained(error.__cause__, has_password=password is not None) from None

    def _remedy(self, error: NotTrusted) -> str:
        for_name = "add ?server_name=NAME with the name in it"
        if self.address.option("server_name"):
            for_name = "change server_name= to the name in it"
        for_authority = "add ?authority=FILE with the one that signed it"
        if self.address.option("authority"):
            for_authority = "check that authority= has the one that signed it"
        return error.remedy(for_name, for_authority)

    def _explained(self, cause: BaseException | None, *, has_password: bool) -> PeerError:
        """A port of the other kind hangs up, resets or sends an alert. All get one sentence."""
        if isinstance(cause, socket.gaierror | UnicodeError):
            return Unreachable("no host has this name; check it, or give the broker's IP address")
        if isinstance(cause, OSError | trio.TooSlowError):
            other = "with TLS, write mqtts://" if self._is_plain else "without TLS, write mqtt://"
            return Unreachable(
                f"no broker can be reached on port {self._port}; check that it runs, and that it "
                f"listens on the network (Mosquitto: listener {self._port}). For a broker {other}"
            )
        if isinstance(cause, NotTrusted):
            return Untrusted(f"{cause}; {self._remedy(cause)}")
        if isinstance(cause, LoginRefused):
            if not cause.is_about_user:
                return Unreachable(f"{cause}; look into its log")
            if self.address.user and has_password:
                return Untrusted("the broker refuses this user name or password; check both")
            return Untrusted(
                "the broker needs a user name and a password; write "
                f"{self.address.scheme}://USER@HOST?password_file=FILE"
            )
        if self._is_plain:
            return Unreachable(
                f"port {self._port} does not answer in plain MQTT; if the broker uses TLS there, "
                "write mqtts://. WebSockets are not supported"
            )
        return Unreachable(
            f"no TLS session on port {self._port}; if the broker has no TLS there, write mqtt://. "
            "If it requires a client certificate, give a valid one: ?certificate=FILE&key=FILE"
        )
