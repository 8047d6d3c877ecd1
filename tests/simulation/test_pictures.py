"""A whole device with a camera: its page gets the picture of an event, and nothing else does."""

import json
from base64 import b64decode, b64encode
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

pytest.importorskip("PIL")

from gossipfl.common.json_records import to_json
from gossipfl.data.pictures.decoding import squared
from gossipfl.monitoring.alarms.hook import Hook
from gossipfl.monitoring.page.messages import Request, Response
from gossipfl.monitoring.page.server import PageServer
from gossipfl.monitoring.pictures.store import FOLDER
from gossipfl.operator.definitions.first_file import make_manifests
from gossipfl.protocol.security.noise_session import Session
from gossipfl.runtime.clock import DeviceClock
from gossipfl.runtime.environment import run_inline
from gossipfl.sources.live import listener
from gossipfl.sources.live.driver import Driver, Sensor
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.live.viewfinder import Viewfinder, crop
from tests.monitoring.pictures.gate import VIEWS
from tests.simulation.cluster import MANIFEST
from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_home_assistant import Broker, connected
from tests.simulation.test_teaching import until
from tests.simulation.test_watched_machines import URL, shown

ROW_S, WORD = 2.0, "gate open"
PICTURES = {state: squared(view, 96) for state, view in VIEWS.items()}


class Gate(Driver):
    """Reads the brightness of four zones, so that it needs no network."""

    is_open = False

    def __init__(self, address) -> None:
        super().__init__(address)
        self.viewfinder = Viewfinder()

    @staticmethod
    def read(picture) -> dict[str, float]:
        zones = squared(picture, 2).mean(axis=2).ravel() + np.random.normal(0, 0.2, 4)
        return dict(zip("abcd", zones.tolist(), strict=True))

    async def run(self, sink) -> None:
        sink.connected()
        while True:
            picture = PICTURES[Gate.is_open]
            self.viewfinder.show(picture, DeviceClock.__call__(None))
            for name, value in self.read(crop(picture, self.viewfinder.region)).items():
                sink.put(Sensor(name), value)
            await trio.sleep(ROW_S)


def write_history(path: Path, until_s: float) -> Path:
    rows = {until_s - ROW_S * at: Gate.read(PICTURES[False]) for at in range(600, 0, -1)}
    lines = [",".join([time_text(at), *map(str, row.values())]) for at, row in rows.items()]
    path.parent.mkdir(exist_ok=True)
    path.write_text("\n".join([",".join(["time", *rows[until_s - ROW_S]]), *lines, ""]))
    return path


def shows(content: bytes, jpeg: bytes) -> bool:
    """Whether it has a piece of the picture: plain, in hexadecimal, or in Base64 at any offset."""
    piece = jpeg[len(jpeg) // 2 :][:26]
    forms = piece, piece.hex().encode(), *(b64encode(piece[at : at + 24]) for at in range(3))
    return any(each in content for each in forms)


async def test_a_picture_reaches_only_the_page_of_its_device(autojump_clock, tmp_path, monkeypatch):
    start_s = NOW_S - trio.current_time()
    monkeypatch.setattr(DeviceClock, "__call__", lambda _: start_s + trio.current_time())
    routes, frames, messages, seal = {}, [], [], Session.seal

    async def serve(*_, task_status) -> None:
        task_status.started("http://page/")

    async def post(path: str, **query: str) -> bytes:
        return (await routes["POST", path](Request("POST", path, {"name": "pi", **query}))).body

    monkeypatch.setattr(trio.to_thread, "run_sync", run_inline)  # virtual time would not wait
    monkeypatch.setattr(PageServer, "serve", serve)
    monkeypatch.setattr(PageServer, "show", lambda _, given, __: routes.update(given))
    monkeypatch.setattr(Session, "seal", lambda own, x: frames.append(bytes(x)) or seal(own, x))
    monkeypatch.setattr(Hook, "put", lambda _, given: messages.extend(x for _, x in given))
    monkeypatch.setattr(listener, "open_driver", Gate)
    monkeypatch.setattr(Gate, "is_open", False)
    like = write_history(tmp_path / "like.csv", start_s + trio.current_time())
    (manifest,) = make_manifests(MANIFEST.cluster, [{"anomalies": True}], like, lambda _: None)
    cluster = Drafted(tmp_path, monkeypatch, evolve(manifest, show_predictions=True))
    settings = {"page": "127.0.0.1:0", "alarm": ["a > 128"], "interval_s": 10.0, "alarm_url": [URL]}
    pi = cluster.admit("pi", data="python://", row_s=ROW_S, folder_interval_s=4.0, **settings)
    write_history(pi.home.path / "recording" / "log.csv", start_s + trio.current_time())
    peer, folder = cluster.admit("peer", data=str(like), interval_s=10.0), pi.home.path / FOLDER
    async with cluster.open():
        viewer = cluster.watch()
        await until(lambda: "pi" in shown(viewer) and pi.found("node.ready"))
        await trio.sleep(10)
        assert not folder.exists()
        Gate.is_open, since_s = True, start_s + trio.current_time() + ROW_S
        await until(lambda: messages and folder.exists() and shown(viewer)["pi"].alarms, 60)
        async with connected(pi.agent, broker := Broker(), monkeypatch):
            await trio.sleep(30)
        assert any(b"a > 128" in text for _, text in broker.messages)
        assert b"teaches all machines" in await post("/label", word=WORD, since=str(since_s))
        await until(lambda: peer.agent.teaching.words == (WORD,))
        (camera,) = json.loads(await post("/cameras"))["cameras"]
        answer = await post("/picture", time_ms=str(*camera["kept_ms"]))
        found = json.loads(answer)
        assert found["marks"]

        others = [
            *frames,
            *messages,
            *(text for _, text in broker.messages),
            str([pi.events, viewer.view(), to_json(await pi.agent.status())]).encode(),
        ]
        for (method, path), handler in routes.items():
            if method == "GET" and isinstance(
                x := await handler(Request(method, path, {"name": "pi"})), Response
            ):
                others.append(x.body)
        await post("/region", region="0.2,0.1,0.9,0.9")
        await cluster.stop(pi)
        files = (each for each in tmp_path.rglob("*") if each.is_file() and each.parent != folder)
        others += [each.read_bytes() for each in files]
        assert any(WORD.encode() in each for each in frames)  # they are not encrypted
        for jpeg in (b64decode(found["jpeg"]), b64decode(found["usual"]["jpeg"])):
            assert shows(answer, jpeg)
            assert not [each[:60] for each in others if shows(each, jpeg)]

        pi.config = evolve(pi.config, pictures_mb=0, page=None)
        cluster.start(pi)
        assert not [*folder.glob("*.picture*")]
        assert pi.device.job.recorder.framing.cameras[""].region == (0.2, 0.1, 0.9, 0.9)
