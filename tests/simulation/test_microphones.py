"""A microphone is a sensor like a thermometer, also under secure aggregation."""

import time
from pathlib import Path
from typing import Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.common.addresses import parse_source_address
from gossipfl.errors import Unreachable
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.operator.definitions import task_list
from gossipfl.operator.viewer.proposals import plan_for, read_offers
from gossipfl.sources.front_ends.bands import Bands
from gossipfl.sources.front_ends.driver import FrontEndDriver
from gossipfl.sources.front_ends.front_end import Window
from gossipfl.sources.live.driver import Sink
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.program.inbox import with_inbox
from gossipfl.sources.windows.sound_card import UNPLUGGED
from gossipfl.tasks.anomaly_detection.live import Live
from tests.simulation.drafted import Drafted
from tests.simulation.test_disclosure import release
from tests.simulation.test_grouped_drafts import groups_of, open_cluster, until

START_S, ROW_S, ROWS, RATE_HZ = 1_800_000_000, 60, 1500, 8000
BAND, WORDS = "bands@v1.2000-4000Hz", "louder at 2 to 4 kHz"
MICROPHONE: Final = "alsa://{}?front_end=bands&edges=250,1000,2000,4000"
SLOW: Final = dict.fromkeys(("probe_interval_s", "resend_s", "folder_interval_s"), 30.0)


class Compressor:
    """state: "", "whistles" or "unplugged"."""

    def __init__(self, cluster: Drafted, name: str) -> None:
        self.state, self._rng = "", np.random.default_rng(ord(name))
        self._bands = Bands(parse_source_address(MICROPHONE.format(name)))
        given = {"row_s": float(ROW_S), "alarm": ["unusual"], "interval_s": 8.0, **SLOW}
        self.node = node = cluster.admit(name, data=[MICROPHONE.format(name), "python://"], **given)
        data, self._inbox = with_inbox(node.config.data)
        node.config = evolve(node.config, data=data)
        names = (f"bands@v1.{each.name} [dB]" for each in self._hear())
        lines = [",".join(["time", *names, "oil"])]
        for time_s in range(START_S - ROWS * ROW_S, START_S, ROW_S):
            lines.append(
                ",".join(map(str, [time_text(time_s), *self._hear().values(), self._oil()]))
            )
        Path(node.home.path, "recording").mkdir()
        Path(node.home.path, "recording", "log.csv").write_text("\n".join([*lines, ""]))

    def _oil(self) -> float:
        return round(self._rng.normal(70, 1), 2)

    def _hear(self) -> dict:
        whistle = 0.02 * (self.state == "whistles") * np.sin(np.arange(800) * 2.3)
        noise = np.convolve(self._rng.normal(0, 0.02, 800), np.hanning(7), "same")
        return self._bands.read(Window((noise + whistle)[:, None], RATE_HZ, ("",)))

    async def report(self, driver: FrontEndDriver, sink: Sink) -> None:
        """Stands in for the driver's threads, which virtual time would not wait for."""
        while True:
            self._inbox.put({"oil": self._oil()}, {})
            if self.state == "unplugged":
                await trio.sleep(ROW_S)
                raise Unreachable(UNPLUGGED)
            sink.connected()
            for sensor, value in self._hear().items():
                sink.put(driver.column_of(sensor), value)
            await trio.sleep(ROW_S)


async def test_a_sound_is_worded_named_and_recognised_and_a_lost_microphone_is_a_silence(
    tmp_path, monkeypatch, autojump_clock
):
    autojump_clock.jump(START_S)
    cluster = open_cluster(tmp_path, monkeypatch, anomalies=True)
    monkeypatch.setattr(time, "time", autojump_clock.current_time)
    compressors = {name: Compressor(cluster, name) for name in "abc"}
    monkeypatch.setattr(
        FrontEndDriver, "run", lambda own, sink: compressors[own.address.host].report(own, sink)
    )
    (a, b, c), operator = compressors.values(), cluster.operator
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
        assert {x.agent.jobs[0].context.progress.group.state for x in cluster.machines} == {
            "training"
        }

        a.state, c.state = "whistles", "unplugged"
        await trio.sleep(10 * ROW_S)
        (machine,) = a.node.agent.machines.values()
        assert Live.describe((await machine.newest()).predictions[0], str).endswith(f": {WORDS}")
        assert len(a.node.found("alarm.began")) == 1
        assert any(WORDS in each.text for each in write_notes(a.node.events, str))
        assert {BAND, "oil"} < {*(await machine.curves()).names}
        silences = [each["what"] for each in c.node.found("silence.began")]
        assert not b.node.found("alarm.began") + c.node.found("alarm.began")

        assert "teaches only this device" in await a.node.agent.teaching.label("", "air leak")
        await release(a.node.agent, "label 1")
        a.state, b.state, c.state = "", "whistles", ""
        await until(lambda: b.node.agent.machines.first.fault, within_s=15 * ROW_S)
    assert (b.node.found("fault.suspected") + b.node.found("fault.seen"))[0]["word"] == "air leak"
    assert not c.node.found("fault.suspected") + c.node.found("fault.seen")
    assert (silences, len(c.node.found("silence.ended"))) == (["alsa://c"], 1)
