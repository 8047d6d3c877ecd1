"""A camera is a sensor like a thermometer, also under secure aggregation."""

import time
from pathlib import Path

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.datasets.cameras import Camera, draw_gate
from gossipfl.data.pictures.decoding import decode
from gossipfl.operator.definitions import task_list
from gossipfl.operator.viewer.proposals import plan_for, read_offers
from gossipfl.sources.cameras.frames import Newest
from gossipfl.sources.cameras.web import WebFrames
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from gossipfl.tasks.anomaly_detection.live import Live
from tests.pretrained import network_or_skip
from tests.simulation.drafted import Drafted
from tests.simulation.test_disclosure import release
from tests.simulation.test_grouped_drafts import groups_of, open_cluster, until
from tests.simulation.test_microphones import ROW_S, ROWS, SLOW, START_S
from tests.sources.cameras.rig import BARS, encoded


class Gate:
    """state: "", "open" or "covered"."""

    def __init__(self, cluster: Drafted, name: str) -> None:
        self.state, self._rng = "", np.random.default_rng(ord(name))
        self._camera, address = Camera(ord(name)), f"http://{name}/capture?every={ROW_S}"
        self._views = {x: draw_gate(0, is_open=x == "open") for x in ("", "open")}
        given = {"row_s": float(ROW_S), "alarm": ["unusual"], "interval_s": 8.0, **SLOW}
        self.node = node = cluster.admit(name, data=[address, "python://"], **given)
        data, self._inbox = with_inbox(node.config.data)
        node.config = evolve(node.config, data=data)
        scene = Scene(parse_source_address(address))
        seen = [scene.read(decode(self._frame(), 640)) for _ in range(200)]
        lines = [",".join(["time", *(f"scene@v1.{each.name}" for each in seen[0]), "motor"])]
        for time_s in range(START_S - ROWS * ROW_S, START_S, ROW_S):
            cells = time_text(time_s), *self._rng.choice(seen).values(), self._motor()
            lines.append(",".join(map(str, cells)))
        Path(node.home.path, "recording").mkdir()
        Path(node.home.path, "recording", "log.csv").write_text("\n".join([*lines, ""]))

    def _motor(self) -> float:
        return round(self._rng.normal(30, 1), 2)

    def _frame(self) -> bytes:
        if self.state == "covered":
            return encoded(np.full((120, 160, 3), 130, np.uint8))
        return encoded(self._camera.take(self._views[self.state], 12))

    async def offer(self, newest: Newest) -> None:
        while True:
            await newest.wanted()
            self._inbox.put({"motor": self._motor()}, {})
            newest.offer(self._frame())


async def test_a_change_is_worded_named_and_recognised_and_a_covered_camera_is_a_silence(
    tmp_path, monkeypatch, autojump_clock
):
    async def inline(function, *arguments, **_):
        """Virtual time would not wait for a thread."""
        return function(*arguments)

    network_or_skip()
    autojump_clock.jump(START_S)
    monkeypatch.setattr(trio.to_thread, "run_sync", inline)
    cluster = open_cluster(tmp_path, monkeypatch, anomalies=True)
    monkeypatch.setattr(time, "time", autojump_clock.current_time)
    gates = {name: Gate(cluster, name) for name in "abc"}
    monkeypatch.setattr(WebFrames, "run", lambda own, x, _: gates[own.address.host].offer(x))
    (a, b, c), operator = gates.values(), cluster.operator
    async with cluster.open():
        await trio.sleep(1.5 * ROW_S)
        viewer = cluster.watch(**SLOW)
        await viewer.settle()
        await viewer.take_release(groups_of(operator))
        offers = read_offers(operator, await viewer.offers())
        planned = plan_for(operator, *offers, task_list.tasks_of(operator))
        await viewer.context.definitions.take(task_list.define(operator, planned.tasks).signed)
        await until(lambda: all(x.found("anomaly.ready") for x in cluster.machines), within_s=900)
        await until(lambda: a.node.status()["rounds"] > 50, within_s=900)
        states = {x.agent.jobs[0].context.progress.group.state for x in cluster.machines}
        assert states == {"training"}

        a.state, c.state = "open", "covered"
        await trio.sleep(10 * ROW_S)
        (machine,) = a.node.agent.machines.values()
        assert "the picture changed" in Live.describe((await machine.newest()).predictions[0], str)
        assert len(a.node.found("alarm.began")) == 1
        assert {BARS, "motor"} < {*(await machine.curves()).names}
        silences = [each["what"] for each in c.node.found("silence.began")]
        assert "than usual: the camera is covered or blinded." in str(c.node.status())
        assert not b.node.found("alarm.began") + c.node.found("alarm.began")

        await a.node.agent.teaching.label("", "gate open")
        await release(a.node.agent, "label 1")
        a.state, b.state, c.state = "", "open", ""
        await until(lambda: b.node.agent.machines.first.fault, within_s=15 * ROW_S)
    assert (b.node.found("fault.suspected") + b.node.found("fault.seen"))[0]["word"] == "gate open"
    assert not c.node.found("fault.suspected") + c.node.found("fault.seen")
    assert (silences, len(c.node.found("silence.ended"))) == (["scene@v1.*"], 1)
