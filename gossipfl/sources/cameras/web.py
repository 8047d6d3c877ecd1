"""Frames over HTTP: one for each request, or MJPEG. Their content tells them apart."""

import re
import ssl
import string
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import ClassVar, Final, NoReturn
from urllib.parse import quote, urljoin

import trio
from attrs import evolve

from gossipfl.common.addresses import Address
from gossipfl.common.paths import expand
from gossipfl.data.pictures.decoding import SIGNATURES
from gossipfl.data.readers.endings import EXPORTS, KINDS, PICTURES
from gossipfl.errors import ConfigError, RemoteProtocolError, Unreachable, Untrusted
from gossipfl.sources.cameras.frames import (
    NO_FRAME,
    PATIENCE_S,
    Frames,
    Newest,
)
from gossipfl.sources.cameras.login import Login
from gossipfl.sources.cameras.multipart import START, offer_jpegs, offer_parts
from gossipfl.sources.cameras.query import LOGIN_OPTIONS, target_of, variable_of
from gossipfl.sources.cameras.response import Response
from gossipfl.transports.web.address import WebAddress
from gossipfl.transports.web.client import OtherCertificate, WebClient
from gossipfl.transports.web.posting import parse_url

# Requests for one picture, which redirects and logins can add to.
REQUESTS_MAX: Final = 12
REDIRECTS: Final = (301, 302, 303, 307, 308)
SUCCESS: Final = range(200, 300)
UNAUTHORIZED = 401
FORBIDDEN = 403
SERVER_ERROR_MIN = 500
# Some cameras, such as Hikvision's, are busy for a moment now and then. That is no outage.
BUSY: Final = (429, 503)
BUSY_RETRIES = 2
BUSY_PAUSE_S = 1.0
# The start of a body that shows what it is.
PEEKED_BYTES: Final = 512
NO_PICTURE: Final = (
    "this address brings a page or a document, and no picture; give that of a snapshot or of an "
    "MJPEG stream. Download a file of data first"
)
WEB_PAGE: Final = (
    "this address brings a web page, such as a login or a viewer; give the address of the picture "
    "in it, or of an MJPEG stream"
)
ERROR_MESSAGE: Final = (
    "the camera answers with a message instead of a picture; open the address in a browser to read "
    "it, and check the channel"
)
REFUSED_LOGIN: Final = (
    "the camera answers that the login has failed; check the user and the password, which can "
    "need password_file=FILE&secret_as=password"
)
OFFLINE: Final = (
    "the recorder says that this camera is offline, and has only an old picture; check the camera"
)
_ABOUT_LOGIN: Final = re.compile(rb"(?i)log ?in|passw|unauthori[sz]ed|authenticat|invalid user")
_FIRST_BOUNDARY: Final = re.compile(rb"\s*--(\S{1,200})")
_PART_HEADER: Final = re.compile(rb"(?im)^content-(type: *image/|length:)")
_BOUNDARY: Final = re.compile(r'(?i)boundary="?([^";]{1,200})')
_OF_DATA: Final = (*EXPORTS, *(x for kind in KINDS if kind is not PICTURES for x in kind.endings))
_FLAG: Final = "with --web-authority"


class WebFrames(Frames):
    options: ClassVar = {
        **LOGIN_OPTIONS,
        "token_file": "File with a bearer token, such as one of Home Assistant.",
        "authority": "PEM file with the authority that signed the camera's certificate.",
        "fingerprint": "SHA-256 hash of the camera's certificate, which alone is then trusted.",
    }
    has_query = True

    def __init__(self, address: Address, every_s: float) -> None:
        super().__init__(address, every_s)
        if address.path.lower().endswith(_OF_DATA):
            raise ConfigError(
                f"{address.place}: only cameras are read over HTTP; download this file, and give "
                "its name"
            )
        authority = address.option("authority")
        fingerprint = _fingerprint_of(address)
        if (authority or fingerprint) and address.scheme == "http":
            raise ConfigError(f"{address.place}: certificates need TLS: write https://")
        try:
            self._place = parse_url(address.server).place
        except ConfigError:
            raise ConfigError(f"name the camera, as in {address.scheme}://HOST/capture") from None
        self._client = WebClient(expand(Path(authority)) if authority else None, fingerprint)
        self._is_pinned = fingerprint is not None
        self.secret_variable = variable_of(address)

    async def run(self, newest: Newest, secret: str | None) -> NoReturn:
        first = evolve(self._place, target=target_of(self.address, self.options, secret))
        is_in_query = self.address.option("secret_as") and not self.address.user
        login = Login(self.address.user, None if is_in_query else secret)
        while True:
            await newest.wanted()
            with trio.move_on_after(PATIENCE_S) as patience:
                async with self._open(first, login) as response:
                    await _offer(response, newest, patience)
            if patience.cancelled_caught:
                raise Unreachable(NO_FRAME)

    @asynccontextmanager
    async def _open(self, first: WebAddress, login: Login) -> AsyncIterator[Response]:
        """The successful response. Only the first server gets credentials."""
        place = first
        is_challenged = False
        retries = BUSY_RETRIES
        for _ in range(REQUESTS_MAX):
            is_own = evolve(place, target=first.target) == first
            async with self._connected(place) as response:
                await response.request(place, login.authorization(place.target) if is_own else None)
                if response.status in SUCCESS:
                    yield response
                    return
            if response.status in REDIRECTS:
                place = _redirected(place, response.header("location"))
                is_challenged = False
            elif response.status in BUSY and retries:
                retries -= 1
                is_challenged = False
                await trio.sleep(BUSY_PAUSE_S)
            elif response.status not in (UNAUTHORIZED, FORBIDDEN):
                raise Unreachable(_explain_status(response.status))
            elif not is_own:
                raise Unreachable(
                    f"it redirects to {place.authority}, which needs a login. Credentials go to "
                    "no other server; give that address if you trust it"
                )
            elif is_challenged or response.status == FORBIDDEN:
                raise login.refusal()
            else:
                login.learn(response.all("www-authenticate"))
                is_challenged = True
        raise Unreachable("it redirects again and again; give the picture's own address")

    @asynccontextmanager
    async def _connected(self, place: WebAddress) -> AsyncIterator[Response]:
        is_connected = False
        try:
            async with self._client.reach(place.authority, place) as (stream, _, _):
                is_connected = True
                yield Response(stream)
                await stream.aclose()
        except (ConfigError, Unreachable) as error:
            text = str(error).replace(_FLAG, "with ?authority=FILE")
            if place.has_tls and not is_connected and not self._is_pinned:
                text = await _with_offer_to_pin(text, error.__cause__, place)
            raise Unreachable(text) from None


def _explain_status(status: int) -> str:
    if status in BUSY:
        advice = "it is busy or offline; lower its number of viewers, or raise every="
    elif status >= SERVER_ERROR_MIN:
        advice = "it has no picture now; check the camera, or its connection to the recorder"
    else:
        advice = "check the path, and that the address shows a picture in a browser"
    return f"the camera answers with the status {status}; {advice}"


def _fingerprint_of(address: Address) -> str | None:
    """Browsers and OpenSSL write it with colons or blanks. Raises ConfigError."""
    text = address.option("fingerprint")
    digits = None if text is None else re.sub("[: ]", "", text).lower()
    if digits is not None and not re.fullmatch("[0-9a-f]{64}", digits):
        raise ConfigError(
            f"{address.place}: fingerprint has the 64 hexadecimal digits of SHA-256; without the "
            "option, the refusal shows them"
        )
    return digits


async def _with_offer_to_pin(text: str, cause: BaseException | None, place: WebAddress) -> str:
    """Adds the fingerprint to the message of a failed handshake, if it would help.

    A camera's factory certificate has no authority, and is for no name that can be dialled.
    A camera that shares no cipher with us sends an alert, or only ends the connection.
    """
    if not isinstance(cause, ssl.SSLError | ConnectionResetError | trio.BrokenResourceError):
        return text
    try:
        async with WebClient(None, fingerprint="").reach(place.authority, place):
            return text
    except OtherCertificate as certificate:
        offer = (
            f"if you are sure that this is the camera, add ?fingerprint={certificate.fingerprint}"
        )
    except Unreachable:
        return text
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"{text}. Or, {offer}"
    return f"the camera has only old ciphers of TLS, which need a pinned certificate; {offer}"


async def _offer(response: Response, newest: Newest, patience: trio.CancelScope) -> None:
    if response.header("x-frigate-offline").lower() == "true":
        raise Unreachable(OFFLINE)
    kind = response.header("content-type")
    if boundary := await _boundary_of(response, kind):
        patience.deadline = float("inf")
        await offer_parts(response.read, boundary, newest)
        raise Unreachable("the camera has ended its stream; check it, and its number of viewers")
    start = await response.peek(PEEKED_BYTES)
    can_be_endless = start.startswith(START) and not response.header("content-length")
    if can_be_endless or _PART_HEADER.match(start.lstrip()):
        await offer_jpegs(response.read, newest, patience)
        return
    _check_start(start, kind.lower())
    newest.offer(await response.body())


async def _boundary_of(response: Response, kind: str) -> bytes | None:
    """The boundary of an MJPEG stream. Some servers, such as ffmpeg, have it only in the body."""
    is_multipart = kind.lower().startswith("multipart/")
    if is_multipart and (stated := _BOUNDARY.search(kind)):
        return stated[1].strip().encode("latin-1")
    start = await response.peek(PEEKED_BYTES)
    first = _FIRST_BOUNDARY.match(start)
    has_parts = is_multipart or START in start or _PART_HEADER.search(start)
    return first[1] if first and has_parts else None


def _check_start(start: bytes, kind: str) -> None:
    """Raises PeerError for a body that is no picture. Cameras often state a wrong content type."""
    start = start.lstrip()
    if start.startswith(tuple(SIGNATURES)):
        return
    is_page = start.lower().startswith((b"<!doctype html", b"<html"))
    if is_page:
        raise RemoteProtocolError(WEB_PAGE)
    if start.startswith((b"{", b"[", b"<")):
        if _ABOUT_LOGIN.search(start):
            raise Untrusted(REFUSED_LOGIN)
        raise RemoteProtocolError(ERROR_MESSAGE)
    if kind and not kind.startswith(("image/", "application/octet-stream")):
        raise RemoteProtocolError(NO_PICTURE)


def _redirected(place: WebAddress, location: str) -> WebAddress:
    scheme = "https" if place.has_tls else "http"
    # Cameras leave blanks and other characters unescaped.
    location = quote(location, safe=string.punctuation, encoding="latin-1")
    try:
        found = parse_url(urljoin(f"{scheme}://{place.authority}{place.target}", location)).place
    except ConfigError, ValueError:
        raise RemoteProtocolError("it redirects to an invalid address; check the path") from None
    if place.has_tls and not found.has_tls:
        raise Unreachable(
            "it redirects from https:// to http://; give that address if you trust it"
        )
    return found
