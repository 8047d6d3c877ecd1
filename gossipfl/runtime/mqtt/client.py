"""Logs in to an MQTT broker."""

import secrets
from typing import Final

import trio

from gossipfl.common.systems.forks import withhold
from gossipfl.errors import PeerError, RemoteProtocolError, Unreachable
from gossipfl.protocol.devices.mqtt import USER_REFUSALS, Connected, Will, connect
from gossipfl.runtime.mqtt.broker import Broker
from gossipfl.runtime.mqtt.session import KEEP_ALIVE_S, BrokerSession, NotTrusted
from gossipfl.transports.address import format_address

CONNECT_TIMEOUT_S: Final = 15


class LoginRefused(PeerError):
    """is_about_user: the user name or the password is wrong or missing."""

    def __init__(self, refusal: str) -> None:
        super().__init__(f"the broker {refusal}")
        self.is_about_user = refusal in USER_REFUSALS


class Client:
    """Opens sessions with one broker.

    packet_bytes_max: longer packets are skipped.
    client_id: as in `Broker`, for the sessions that are opened from now on.
    """

    def __init__(self, broker: Broker, packet_bytes_max: int) -> None:
        """Raises ConfigError if the address or the certificates are invalid."""
        self._host, self._port = broker.endpoint()
        self._broker = broker
        self._tls = broker.tls()
        self._packet_bytes_max = packet_bytes_max
        self.client_id = broker.client
        self.name = f"mqtt {format_address(self._host, self._port)}"

    async def open(self, pattern: str | None, will: Will | None = None) -> BrokerSession:
        """A session that is subscribed to the topics that match the pattern, if there is one.

        will: the message that the broker sends when the connection breaks.
        Raises Unreachable, with the broker's reason if it refuses. Its cause is the first error.
        """
        try:
            with trio.fail_after(CONNECT_TIMEOUT_S):
                return await self._open(pattern, will)
        except trio.TooSlowError as error:
            raise Unreachable(f"{self.name} does not answer") from error

    async def _open(self, pattern: str | None, will: Will | None) -> BrokerSession:
        session = BrokerSession(await self._stream(), self._packet_bytes_max)
        try:
            await self._log_in(session, pattern, will)
        except BaseException as error:
            await trio.aclose_forcefully(session.stream)
            if not isinstance(error, PeerError):
                raise
            # Not a ConfigError, which would end the program. Refusals can end: a starting broker
            # refuses all clients, and no certificate is valid before the clock is set.
            remedy = f"; {self._remedy(error)}" if isinstance(error, NotTrusted) else ""
            raise Unreachable(f"{self.name}: {error}{remedy}") from error
        return session

    def _remedy(self, error: NotTrusted) -> str:
        for_authority = "name the authority that signed it: --mqtt-authority"
        if self._broker.authority is not None:
            for_authority = f"check that {self._broker.authority} has the authority that signed it"
        return error.remedy("give --mqtt the host name that is in the certificate", for_authority)

    async def _stream(self) -> trio.abc.Stream:
        try:
            stream = withhold(await trio.open_tcp_stream(self._host, self._port))
        except (OSError, UnicodeError) as error:
            raise Unreachable(f"{self.name}: the broker cannot be reached") from error
        if self._tls is None:
            return stream
        name = self._broker.server_name or self._host
        return trio.SSLStream(stream, self._tls, server_hostname=name, https_compatible=True)

    async def _log_in(self, session: BrokerSession, pattern: str | None, will: Will | None) -> None:
        """Logs in and subscribes. Raises PeerError."""
        broker = self._broker
        # Brokers may reject client ids with more than 23 letters and digits [MQTT-3.1.3-5].
        client = self.client_id or f"gossipfl{secrets.token_hex(7)}"
        await session.send(connect(client, KEEP_ALIVE_S, broker.user, broker.password, will))
        connected = await session.receive()
        if not isinstance(connected, Connected):
            raise RemoteProtocolError(
                "this is not an MQTT broker: it sent another packet before CONNACK"
            )
        if connected.refusal is not None:
            raise LoginRefused(connected.refusal)
        # Senders repeat the messages that arrive before the reply.
        if pattern is not None and not await session.subscribe_first(pattern, lambda _: None):
            raise Unreachable(f"the broker does not permit this client to subscribe to {pattern}")
