"""TLS over any stream, as the client."""

import hashlib
import os
import ssl
from functools import lru_cache
from pathlib import Path
from typing import Final

from gossipfl.errors import ConfigError, RemoteProtocolError
from gossipfl.transports.base import Traffic
from gossipfl.transports.tcp import Stream

# Variables that make OpenSSL use other authorities than the system's.
_NAMING: Final = ("SSL_CERT_FILE", "SSL_CERT_DIR")
_READ_BYTES: Final = 16384
# Maximum number of TLS's own replies, such as key updates, that wait for a peer that does not read.
ANSWERS_MAX: Final = 16


def trusting(authority: Path | None) -> ssl.SSLContext:
    """A client context that trusts the authorities in a PEM file, or the system's.

    Raises OSError or ssl.SSLError if the file contains none.
    """
    context = ssl.create_default_context(cafile=authority)
    if authority is not None or any(name in os.environ for name in _NAMING):
        # This flag is Python's default. It refuses private authorities created with
        # the usual openssl commands, because these omit extensions of RFC 5280.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


@lru_cache(
    maxsize=8
)  # a gateway has a node per device, and the system's authorities take a megabyte
def make_context(authority: Path | None) -> ssl.SSLContext:
    """The TLS context that trusts the authorities in a PEM file, or the system's.

    Raises ConfigError if the file contains none.
    """
    try:
        context = trusting(authority)
    except (OSError, ssl.SSLError) as error:
        reason = error.strerror or error
        raise ConfigError(f"web authority {authority}: {reason}; name a PEM file") from None
    return _for_http(context)


def make_pinning_context() -> ssl.SSLContext:
    """A context that takes any certificate. The caller must compare `TlsStream.fingerprint`.

    It also takes old versions and ciphers, such as RSA key exchange, because many cameras have no
    others. The best one that both ends have is still chosen.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.minimum_version = ssl.TLSVersion.MINIMUM_SUPPORTED
    context.set_ciphers("DEFAULT:!aNULL:!eNULL:@SECLEVEL=0")
    context.options |= ssl.OP_LEGACY_SERVER_CONNECT  # for servers without RFC 5746
    return _for_http(context)


def _for_http(context: ssl.SSLContext) -> ssl.SSLContext:
    context.set_alpn_protocols(["http/1.1"])
    # During a renegotiation, a write could need a read first, which `write` cannot do.
    context.options |= ssl.OP_NO_RENEGOTIATION
    return context


class TlsStream:
    """A TLS connection over another stream. Call `shake_hands` before use.

    `write` counts bytes only when their TLS records have been sent. So only the caller's buffer can
    grow, and when it is empty, everything has been sent.
    """

    def __init__(self, below: Stream, traffic: Traffic, context: ssl.SSLContext, host: str) -> None:
        """traffic: TLS's own bytes are added to it."""
        self._below = below
        self._traffic = traffic
        self.socket = getattr(below, "socket", None)
        self._coming = ssl.MemoryBIO()
        self._leaving = ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._coming, self._leaving, server_hostname=host)
        self._records = bytearray()
        self._owed = 0  # number of the caller's bytes in `_records`
        self._answers = 0

    async def shake_hands(self) -> None:
        """Do the TLS handshake. Raises ssl.SSLError, for example if the certificate is not
        trusted.
        """
        is_done = False
        while not is_done:
            try:
                self._tls.do_handshake()
                is_done = True
            except ssl.SSLWantReadError:
                pass
            self._seal()
            while not self._flush():
                await self._below.writable()
            if not is_done:
                await self._receive()

    def fingerprint(self) -> str:
        """The SHA-256 hash of the server's certificate, in hexadecimal."""
        return hashlib.sha256(self._tls.getpeercert(binary_form=True) or b"").hexdigest()

    def write(self, data: bytes | bytearray) -> int:
        if not self._owed:
            self._owed = self._tls.write(data)
            self._traffic.sent_bytes -= self._owed
            self._seal()
        if not self._flush():
            return 0
        taken = self._owed
        self._owed = 0
        return taken

    async def writable(self) -> None:
        await self._below.writable()

    async def read(self, most: int) -> bytes:
        while True:
            try:
                data = self._tls.read(most)
            except ssl.SSLWantReadError:
                self._answer()
                await self._receive()
            except ssl.SSLZeroReturnError, ssl.SSLEOFError:
                return b""  # closed or interrupted; the encrypted link above distinguishes them
            else:
                self._traffic.received_bytes -= len(data)
                return data

    async def aclose(self) -> None:
        await self._below.aclose()

    def _answer(self) -> None:
        """Send the records that a read has produced, such as key updates."""
        if self._leaving.pending:
            self._answers = self._answers + 1 if self._records else 0
            if self._answers > ANSWERS_MAX:
                raise RemoteProtocolError("the TLS peer requests replies but does not read them")
            self._seal()
            self._flush()

    def _seal(self) -> None:
        records = self._leaving.read()
        self._traffic.sent_bytes += len(records)
        self._records += records

    def _flush(self) -> bool:
        """Write waiting records. Returns whether all were written."""
        if self._records:
            del self._records[: self._below.write(self._records)]
        return not self._records

    async def _receive(self) -> None:
        data = await self._below.read(_READ_BYTES)
        self._traffic.received_bytes += len(data)
        if data:
            self._coming.write(data)
        else:
            self._coming.write_eof()
