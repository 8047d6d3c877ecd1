"""Pictures, and a camera's web server on loopback."""

import io
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import numpy as np
import pytest

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.datasets.cameras import Camera, draw_gate
from gossipfl.data.pictures.decoding import decode, load_pillow
from gossipfl.errors import PeerError
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.drivers import open_driver
from tests.sources.live.sink import ListSink

# The column that the gate's bars are in.
BARS = "scene@v1.centre.vertical"


def encoded(picture: np.ndarray, kind: str = "JPEG", quality: int = 85) -> bytes:
    load_pillow().fromarray(picture).save(file := io.BytesIO(), kind, quality=quality)
    return file.getvalue()


@cache
def gate(*, is_open: bool = False) -> bytes:
    return encoded(Camera(0).take(draw_gate(0, is_open=is_open), 12))


def bars(frame: bytes) -> float:
    """What the front end reads without a driver."""
    found = Scene(parse_source_address("camera:///")).read(decode(frame, 640))
    return next(value for sensor, value in found.items() if BARS.endswith(f".{sensor.name}"))


def driver_of(address: str):
    return open_driver(parse_source_address(address))


async def failure_of(address: str) -> PeerError:
    with pytest.raises(PeerError) as caught:
        await driver_of(address).run(ListSink())
    return caught.value


class Request(BaseHTTPRequestHandler):
    def reply(self, status: int = 200, body: bytes = b"", kind: str = "image/jpeg", **more) -> None:
        self.send_response(status)
        for name, value in {"Content_Type": kind, **more}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def web_camera(answer: Callable[[Request], object], tls=None) -> Iterator[str]:
    """Yields HOST:PORT.  tls: the context of the server."""

    class Handler(Request):
        def do_GET(self) -> None:
            with suppress(OSError):
                answer(self)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        (thread := threading.Thread(target=server.serve_forever, args=(0.005,))).start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
