"""A target whose MQTT message is stamped with an earlier time."""

import json
from types import SimpleNamespace

import pytest
import trio

from gossipfl.sources.live.report import sensor_views
from gossipfl.sources.live.rows import time_text
from gossipfl.sources.mqtt import values
from gossipfl.sources.mqtt.decoder import Decoder
from tests.sources.live.recorder_rig import START_S, Rig, cells

SAMPLE_S = START_S + 120


@pytest.fixture
def rig(tmp_path, monkeypatch):
    rig = Rig(tmp_path, monkeypatch, target="lab.moisture")
    monkeypatch.setattr(values, "time", SimpleNamespace(time=rig.clock))
    return rig


def publish(rig, topic, **document):
    Decoder(rig.feed).take(topic, json.dumps(document).encode(), False)


async def record(rig, minutes):
    for _ in range(minutes):
        await rig.minute({"flow": 3})


@pytest.mark.parametrize(
    "stamp",
    [
        {"time": time_text(SAMPLE_S)},
        {"ts": 1000 * SAMPLE_S},
        {"time": time_text(START_S + 300), "sampled_at": time_text(SAMPLE_S)},
    ],
)
@pytest.mark.parametrize("value", [33.3, "wet"])
async def test_it_goes_to_its_job_and_to_no_present_row_also_after_a_restart(
    rig, autojump_clock, stamp, value
):
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        await record(rig, 5)
        publish(rig, "lab", **stamp, moisture=value)
        await record(rig, 1)
        assert recorder.late.take("") == [("lab.moisture", SAMPLE_S, value)]
    async with rig.run():
        await record(rig, 1)
    assert not any(cells(rig.card, "lab.moisture"))


async def test_the_other_keys_of_its_message_are_in_no_present_row(rig, autojump_clock):
    async with rig.run():
        await record(rig, 5)
        publish(rig, "lab", status=2, time=SAMPLE_S, moisture=33.3, technician=7)
        await record(rig, 2)
    assert not any(cells(rig.card, "lab.status") + cells(rig.card, "lab.technician"))
    assert all(cells(rig.card, "flow"))


async def test_before_the_first_model_it_goes_into_its_row_or_is_reported(rig, autojump_clock):
    async with rig.run():
        await record(rig, 5)
        publish(rig, "lab", time=SAMPLE_S, moisture=33.3)
        publish(rig, "lab", time=START_S - 3600, moisture=44.4)
        await record(rig, 1)
    assert cells(rig.card, "lab.moisture") == ["", "33.3", "", "", "", "", ""]
    assert "matches no readings" in rig.named("source.warning")[-1]["warning"]


async def test_a_whole_row_from_a_wrong_clock_stays_together(rig, autojump_clock):
    async with rig.run():
        publish(rig, "lab", time=START_S - 3600, flow=3.5, moisture=22.2)
        await rig.minute({})
    assert cells(rig.card, "lab.moisture")[0] == "22.2"


async def send(rig, delays_s, key="time"):
    """One message in each row."""
    for delay_s in delays_s:
        publish(rig, "lab", **{key: round(rig.clock() - delay_s)}, moisture=22.2)
        await record(rig, 1)


@pytest.mark.parametrize("key", ["time", "measured_at"])
@pytest.mark.parametrize("lag_s", [3600, 5 * 3600])
async def test_a_wrong_time_zone_counts_by_arrival_also_after_a_restart(
    rig, autojump_clock, lag_s, key
):
    async with rig.run():
        await send(rig, [lag_s, lag_s + 4, lag_s - 3, lag_s, lag_s + 1], key)
    assert "counts by arrival" in rig.named("source.warning")[-1]["warning"]
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        await send(rig, [lag_s, lag_s], key)
        assert not recorder.late.take("")
    assert cells(rig.card, "lab.moisture")[1:7] == ["22.2"] * 6


@pytest.mark.parametrize(
    ("key", "delays_s"),
    [
        ("time", [3600, 4000, 3700, 5000, 3600]),
        ("time", [3600, 3660, 3720, 3780, 3840]),  # one result, repeated
        ("time", [90] * 5),  # an analyser with a fixed cycle
        ("time", [540] * 5),  # and one whose samples pass through a long pipe
        ("sampled_at", [3600] * 5),
    ],
)
async def test_many_results_stay_late_and_the_status_says_so(rig, autojump_clock, key, delays_s):
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        await send(rig, delays_s, key)
        assert len(recorder.late.take("")) == 5
        assert any("earlier row" in view.text for view in sensor_views(recorder))
    assert not any(cells(rig.card, "lab.moisture"))


async def report(rig, stamp_of, every_s, count, key="time"):
    """A board sends a changing value. Returns whether each message was taken for a late result."""
    are_late = []
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        for number in range(count):
            publish(rig, "lab", **{key: stamp_of(rig.clock())}, moisture=20.5 + number % 7)
            are_late.append(bool(recorder.late.take("")))
            await trio.sleep(every_s)
    return are_late


CLOCKS = {
    "nine days behind": lambda now_s: int(now_s) - 9 * 86_400 - 4321,
    "years behind": lambda now_s: int(now_s) - 123_456_789,
    "since 1970": lambda now_s: int(now_s - START_S) + 5,
    "ahead": lambda now_s: int(now_s) + 4321,
    "stopped": lambda _: START_S - 4321,
    "with only minutes": lambda now_s: (now_s - 43_210) // 60 * 60,
    "drifting": lambda now_s: int(now_s - 43_210 - (now_s - START_S) / 100),
}


@pytest.mark.parametrize(("every_s", "count"), [(1, 150), (15, 30), (600, 10)])
@pytest.mark.parametrize("clock", CLOCKS)
async def test_a_board_with_a_wrong_clock_labels_the_present_rows(
    rig, autojump_clock, clock, every_s, count
):
    are_late = await report(rig, CLOCKS[clock], every_s, count)
    assert not any(are_late[count // 2 :])
    assert cells(rig.card, "lab.moisture")[-1]


async def test_a_clock_may_be_minutes_behind_and_be_set_later(rig, autojump_clock):
    def stamp_of(now_s):
        return int(now_s) - (150, 7777, 0)[int(now_s - began_s) // 60]

    began_s = rig.clock()
    are_late = await report(rig, stamp_of, 1, 170)
    assert not any(are_late[25:55] + are_late[85:])


@pytest.mark.parametrize("clock", ["nine days behind", "stopped"])
async def test_the_time_of_a_sample_is_always_believed(rig, autojump_clock, clock):
    assert all(await report(rig, CLOCKS[clock], 15, 10, "sampled_at"))


async def test_a_result_that_is_corrected_twice_stays_late(rig, autojump_clock):
    assert all(await report(rig, CLOCKS["stopped"], 60, 3))


async def test_a_batch_of_results_is_no_steady_lag(rig, autojump_clock):
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        for second in range(9):
            publish(rig, "lab", time=START_S - 3600 + second, moisture=20.5 + second)
        assert len(recorder.late.take("")) == 9


@pytest.mark.parametrize("mark", [{"status": "Cancelled"}, {"valid": False}])
@pytest.mark.parametrize("value", [33.3, None])
async def test_a_cancelled_one_reaches_its_job_without_a_value(rig, autojump_clock, mark, value):
    async with rig.run() as recorder:
        recorder.late.follow("", lambda: ["lab.moisture"])
        await record(rig, 5)
        decoder = Decoder(rig.feed)
        for document in {"moisture": 33.3}, {"moisture": value, **mark}:
            decoder.take("lab", json.dumps({"sampled_at": SAMPLE_S, **document}).encode(), False)
        await record(rig, 1)
        assert [value for _, _, value in recorder.late.take("")] == [33.3, None]
    assert not any(cells(rig.card, "lab.moisture"))


async def test_before_the_first_model_a_cancelled_one_leaves_its_row(rig, autojump_clock):
    async with rig.run():
        await record(rig, 5)
        for status in "ok", "cancelled":
            publish(rig, "lab", sampled_at=SAMPLE_S, moisture=33.3, status=status)
            await record(rig, 1)
    assert not any(cells(rig.card, "lab.moisture"))
    assert cells(rig.card, "flow")[:7] == ["3"] * 7
    assert not rig.named("recording.edited", "recording.failed")
