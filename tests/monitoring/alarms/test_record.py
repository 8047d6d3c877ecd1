"""The record of an alarm says what its readings did, and all that show it agree."""

import time
from unittest.mock import MagicMock

import msgpack
import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.fleet.alarm_rules.board import Board, Step
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.fleet.alarm_rules.message import Origin, describe
from gossipfl.fleet.alarm_rules.rows import Judged
from gossipfl.fleet.home_assistant import write_state
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.fleet.report import DeviceReport, MachineReport, decode_report, encode_report
from gossipfl.fleet.view import GAPS_MAX, Alarm, AlarmRecord, Condition, DeviceView
from gossipfl.fleet.words import describe_alarm
from gossipfl.monitoring.alarms.crossings import KEPT
from gossipfl.tasks.live.predictions import NewestRow, Prediction
from tests.monitoring.alarms import test_readings as files
from tests.monitoring.alarms.test_live import node
from tests.monitoring.alarms.test_readings import NOW_S, at, changes, fridge, rng

__all__ = ["changes", "fridge", "node", "rng"]  # fixtures

WARM = Rule(text="air > 8", subject="air", relation=">", limit=8, unit="°C", is_predicted=False)
RECORD = AlarmRecord(
    column="air",
    unit="°C",
    value=9.4,
    value_s=NOW_S,
    extreme=11.3,
    extreme_s=NOW_S + 60,
    crossings=2,
    gaps=((NOW_S + 60, NOW_S + 300),),
    unread_s=NOW_S + 360,
)


@pytest.fixture(autouse=True)
def _utc():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "UTC")
        time.tzset()
        yield
    time.tzset()


async def send(node, value, seconds):
    """A reading every 2 s. Returns the time of the first one."""
    first_s = node.clock()
    for _ in range(seconds // 2):
        await node.put({"air": value}, "°C", wait_s=2)
    return first_s


def only_alarm(node):
    ((limit,),) = [node.alarms.limits]
    ((since_s, until_s),) = limit.alarms
    return since_s, until_s, limit.records[0]


@pytest.mark.parametrize("away", ["sensor", "broker", "stop", "kill"])
async def test_an_alarm_lasts_until_a_reading_is_back_and_names_its_gap(node, autojump_clock, away):
    async with node.watch("air > 8"):
        await send(node, 5.2, 30)
        began_s = await send(node, 9.4, 10)
        peak_s = await send(node, 11.3, 50)
        lost_s = node.clock() - 2
        killed = dict(node.kept)
        if away == "broker":
            node.fail("the broker is off")
        if away in ("sensor", "broker"):
            await trio.sleep(400)
            assert node.alarms.present[0].record.unread_s == pytest.approx(lost_s, abs=1.1)
    if away in ("stop", "kill"):
        node.kept = killed if away == "kill" else node.kept
        await trio.sleep(400)
    async with node.watch("air > 8"):
        await trio.sleep(20)
        assert node.on == ["air > 8"]
        back_s = await send(node, 4.5, 310)
        found = only_alarm(node)
    since_s, until_s, record = found
    assert (since_s, until_s) == pytest.approx((began_s, back_s), abs=0.6)
    assert (record.value, record.extreme, record.unit, record.crossings) == (9.4, 11.3, "°C", 1)
    assert record.extreme_s == pytest.approx(peak_s, abs=0.6)
    (gap,) = record.gaps
    assert gap == pytest.approx((lost_s, back_s), abs=35 if away == "kill" else 3)
    (began, ended) = node.named("alarm.began", "alarm.ended")
    assert (began["value"], ended["until_s"]) == (9.4, round(until_s))
    assert (ended["extreme"], ended["gaps"]) == (11.3, [[*gap]])
    async with node.watch("air > 8"):
        await send(node, 4.5, 2)
        assert only_alarm(node) == found


@pytest.mark.parametrize("away_s", [3, 14, 50])
async def test_a_short_crash_is_a_gap_of_each_alarm(node, autojump_clock, away_s):
    rules = "air > 8", "air < 5", "air > 7 for 20 s"
    async with node.watch(*rules):
        for value, seconds in ((4.0, 10), (9.0, 30), (12.0, 2)):
            lost_s = await send(node, value, seconds)
        killed = dict(node.kept)
    node.kept = killed
    await trio.sleep(away_s)
    async with node.watch(*rules):
        back_s = await send(node, 9.0, 4)
        records = [each.record for each in node.alarms.present]
    gaps = [pytest.approx((lost_s, back_s), abs=2.1)] if away_s >= 10 else []
    assert [([*each.gaps], each.unread_s) for each in records] == [(gaps, None)] * 3


async def test_loading_a_model_is_no_gap(node, autojump_clock):
    async with node.watch("air > 8"):
        await send(node, 9.0, 10)
        async with node.replacing_alarms():
            await trio.sleep(15)
        await send(node, 9.0, 4)
        assert node.alarms.present[0].record.gaps == ()


async def test_the_journal_names_no_extreme_of_an_alarm_that_lasts(node, autojump_clock):
    async with node.watch("air > 8 for 20 s"):
        for value, seconds in ((12.0, 6), (9.0, 30), (15.0, 4)):
            await send(node, value, seconds)
    (began,) = write_notes(node.named("alarm.began"), lambda _: "")
    assert began.text == "attic: alarm “air > 8 for 20 s”, began at 9 °C."


async def test_a_duration_is_raised_by_the_reading_that_completes_it(node, autojump_clock):
    async with node.watch("air < 2 for 1 min"):
        await send(node, -9.0, 10)  # too brief for an alarm
        await send(node, 5.0, 60)
        for value, seconds in ((0.5, 20), (1.5, 60), (3.0, 20), (1.0, 20)):
            await send(node, value, seconds)
        back_s = await send(node, 5.0, 320)
        _, until_s, record = only_alarm(node)
    assert (record.value, record.extreme, record.crossings) == (1.5, 0.5, 2)
    assert (record.is_below, record.gaps, until_s) == (True, (), pytest.approx(back_s, abs=0.6))


async def test_alarms_that_an_earlier_release_has_stored_stay(node, autojump_clock):
    node.kept[KEPT] = (("air > 8", ((100.0, 160.0),)),)
    async with node.watch("air > 8"):
        await send(node, 5.0, 4)
        assert only_alarm(node) == (100.0, 160.0, None)
    old = {"event": "alarm.ended", "time_s": 460, "peer": "a", "rule": "air > 8", "since_s": 100}
    assert write_notes([old], str)[0].text == "a: “air > 8” has ended."


def fridge_rows(*runs):
    return "".join(
        f"{at(second)},{value},50,3.6,0,closed,fridge\n"
        for first, end, value in runs
        for second in range(first, end, 10)
    )


@pytest.mark.parametrize("missing", [[], [(70, 300, "")]])
@pytest.mark.parametrize("together", [False, True])
def test_the_rows_of_a_file_give_the_same_record_however_they_arrive(fridge, missing, together):
    node = files.Node(fridge, "temperature > 8")
    node.look(0)
    rows = fridge_rows((0, 60, 9.4), (60, 70, 11.3), *missing, (300, 620, 4.5))
    parts = [rows] if together else rows.splitlines(keepends=True)
    *_, ended = (text for part in parts for text in node.look(620, part))
    assert ended.endswith(
        "has ended. It lasted 5 min, from 08:00. Began at 9.4 °C, highest 11.3 °C at 08:01, "
        "no readings from 08:01 to 08:05."
    )


def test_a_switch_in_a_log_of_changes_is_unread_only_while_it_is_unavailable(changes):
    node = files.Node(changes, "door")
    node.look(0)
    states = {0: "on", 1500: "unavailable", 1800: "off"}
    rows = "".join(
        f"sensor.room,21,{at(second)}\n"
        + f"binary_sensor.door,{states.get(second)},{at(second)}\n" * (second in states)
        for second in range(0, 2500, 300)
    )
    *_, ended = node.look(2400, rows)
    assert ended.endswith("It lasted 30 min, from 08:00. No readings from 08:25 to 08:30.")


def judge(board, rule, values, step_s=60.0):
    values = np.array(values, np.float64)
    times = NOW_S + step_s * np.arange(len(values))
    rows = Judged(times=times, verdicts=rule.judge(values), values=values, holds=True)
    board.prime("a", rule, 0.0)
    return board.see("a", rule, rows, 0.0, times[-1])


def test_each_alarm_of_a_batch_has_its_own_record():
    found = judge(Board([WARM]), WARM, [5, 12, 9, *[5] * 7, 8.5, 10, *[5] * 7])
    ended = [each for each in found if each.step is Step.ENDED]
    facts = [(x.record.value, x.record.extreme, (x.until_s - NOW_S) / 60) for x in ended]
    assert facts == [(12, 12, 3), (8.5, 10, 12)]


def test_a_record_keeps_the_longest_gaps():
    board = Board([WARM])
    judge(board, WARM, [9, *[np.nan] * 3, *[9, np.nan] * 50, 9])
    gaps = board.of("a")[0].record.gaps
    assert (len(gaps), gaps[0]) == (GAPS_MAX, (NOW_S + 60, NOW_S + 240))


def test_a_message_has_the_record_and_hides_its_readings_on_request():
    *_, ended = judge(Board([WARM]), WARM, [9.4, 11.3, np.nan, np.nan, *[5] * 7])
    message = describe(ended, Origin(cluster="home"), NOW_S + 600)
    assert (message["value"], message["extreme"], message["until_s"]) == (9.4, 11.3, NOW_S + 240)
    assert message["gaps"] == [[NOW_S + 120, NOW_S + 240]]
    hidden = str(describe(ended, Origin(cluster="home", hides_values=True), NOW_S + 600))
    assert "no readings from 08:02 to 08:04" in hidden.lower()
    assert "9.4" not in hidden
    assert "11.3" not in hidden


async def test_the_journal_has_the_start_and_end_of_each_alarm_with_its_record(
    node, autojump_clock
):
    async with node.watch("air > 8"):
        for value in (12.0, 9.4):
            await send(node, value, 46)
            await send(node, 6.1, 310)
    events = sorted(node.named("alarm.began", "alarm.ended"), key=lambda each: each["time_s"])
    first, _, began, ended = write_notes(events, lambda _: "")
    assert began.text == "attic: alarm “air > 8”, began at 9.4 °C."
    assert ended.text.startswith("attic: “air > 8” has ended. It held from ")
    assert first.text == "attic: alarm “air > 8”, began at 12 °C."


def test_viewers_get_the_times_of_a_record_and_no_reading():
    alarm = Alarm(rule="air > 8", since_s=NOW_S, record=RECORD)
    packed = encode_report(DeviceReport(machines=(MachineReport(alarms=(alarm,)),)))
    (received,) = decode_report(packed).machines[0].alarms
    assert describe_alarm(received, NOW_S + 400) == (
        "since 08:00: air > 8, crossed the limit 2 times, no readings from 08:01 to 08:05, "
        "no readings since 08:06"
    )
    (sent,) = msgpack.unpackb(packed)[0][0][3]
    assert sent[:3] == ["air > 8", NOW_S, None]  # all that earlier releases read
    view = DeviceView(name="a", serial=1, condition=Condition.LEARNING, alarms=(alarm,))
    for text in (
        str(sent),
        str(write_state(view, MagicMock(**{"entity_values.return_value": {}}))),
    ):
        assert "9.4" not in text
        assert "11.3" not in text


def test_the_record_of_the_readings_outlasts_them_while_a_prediction_keeps_the_alarm_on():
    rule = evolve(WARM, is_predicted=True, measured_s=0.0)
    predicted, measured = rule.parts
    board = Board([rule])

    def predict(minute, value):
        row = NewestRow(
            row_s=NOW_S + 60 * minute, predictions=(Prediction(target="air", value=value),)
        )
        return board.look("a", row, 0.0, [predicted])

    (began,) = predict(0, 9.0)
    assert (began.record, judge(board, measured, [12, *[5] * 7])) == (None, [])
    (ended,) = (change for minute in range(20, 40) for change in predict(minute, 9 * (minute < 25)))
    assert (ended.record.value, ended.record.extreme) == (None, 12)
    assert ended.until_s == NOW_S + 60 * 24
