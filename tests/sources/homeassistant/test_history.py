"""The recorder's history fills what the rows lack."""

from itertools import pairwise
from types import SimpleNamespace

import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.sources.homeassistant import connection, history, session
from gossipfl.sources.live.listener import Listener
from tests.sources.homeassistant.server import DEGREES, state
from tests.sources.live.sink import ListSink, connected

ADDRESS = "homeassistant://127.0.0.1"
HOUR_S, DAY_S = 3600, 86_400
NOW_S = 20_000 * DAY_S + 12.0 * HOUR_S
HISTORY = "history/history_during_period"


@pytest.fixture(autouse=True)
def clock(monkeypatch):
    monkeypatch.setattr(session, "time", SimpleNamespace(time=lambda: NOW_S))


async def filled(since_s, options=""):
    async with connected(ADDRESS + options, ListSink(since_s)) as sink:
        await trio.sleep(1)
    return sink


def value_at(sink, name, time_s):
    (past,) = (past for past, from_s, until_s in sink.past if from_s <= time_s < until_s)
    found = [value for at_s, value in past.get(sink.sensors[name], ()) if at_s <= time_s]
    return found[-1] if found else None


@pytest.mark.parametrize(
    ("since_s", "options", "days"),
    [
        (0.0, "", 365),
        (0.0, "?days=2", 2),
        (NOW_S - 30 * DAY_S, "", 30),
        (NOW_S - 90, "", 90 / DAY_S),
    ],
)
async def test_spans_cover_the_missing_time_without_a_gap(
    autojump_clock, serve, since_s, options, days
):
    serve(state("sensor.a", "1")).remember({})
    spans = [each[1:] for each in (await filled(since_s, options)).past]
    assert (spans[0][0], spans[-1][1]) == (NOW_S - days * DAY_S, NOW_S)
    assert all(first[1] == second[0] for first, second in pairwise(spans))
    assert all(0 < until_s - from_s <= DAY_S for from_s, until_s in spans)


@pytest.mark.parametrize(("since_s", "options"), [(None, ""), (0.0, "?days=0")])
async def test_no_history_is_requested_if_none_is_needed(autojump_clock, serve, since_s, options):
    server = serve(state("sensor.a", "1"))
    await filled(since_s, options)
    assert not server.asked(HISTORY)


@pytest.mark.parametrize("missing", [(), (("sensor.air", ""),)])
async def test_past_states_follow_the_rules_of_live_ones(autojump_clock, serve, missing):
    server = serve(
        state("sensor.air", "3", DEGREES),
        state("climate.hall", "heat", {"temperature": 20, "valve": 5}),
        state("sensor.excluded", "1"),
    )
    then_s = NOW_S - 2 * HOUR_S + 1
    air = [
        ("2", DEGREES),
        ("50", {"unit_of_measurement": "°F"}),
        ("4", {"unit_of_measurement": "V"}),
    ]
    air += [("unavailable", {}), ("-127", DEGREES), ("4", DEGREES)]
    hall = [("heat", {"temperature": 17}), ("heat", {"valve": 18}), ("unavailable", {})]
    server.remember(
        {
            name: [(then_s + 60 * step, *each) for step, each in enumerate(past)]
            for name, past in {"sensor.air": air, "climate.hall": hall}.items()
        }
    )
    rows = []

    async def keep(more):
        rows.extend(more)

    listener = Listener(
        [parse_source_address(f"{ADDRESS}?only=*,climate.hall.valve")],
        missing=missing,
        clock=lambda: NOW_S + trio.current_time(),
        on_history=keep,
        history_from_s=then_s + 1,
    )
    with trio.move_on_after(5):
        await listener.run()
    by_time = {row.time_s: row.values for row in rows}

    def column(name):
        return [by_time.get(then_s + 59 + 60 * step, {}).get(name) for step in range(6)]

    assert column("air") == [2, 10, None, None, -127 if missing else None, 4]
    assert column("air_2") == [None, None, 4, None, None, None]
    assert (column("hall.setpoint")[:2], column("hall.valve")[:3]) == ([17, None], [None, 18, None])
    assert listener.table.tracks["air"].value_at(listener.now_s()) == 3
    said = "\n".join(listener.feeds[0].warnings)
    assert "in V are the column air_2" in said
    assert "no history of sensor.excluded;" in said
    assert said.count("--missing air=") == (not missing)


@pytest.mark.parametrize("bound", ["states", "size"])
async def test_fast_sensors_get_shorter_spans(autojump_clock, serve, monkeypatch, bound):
    if bound == "states":
        monkeypatch.setattr(history, "STATES_IN_SPAN", 100)
    else:
        monkeypatch.setattr(connection, "MESSAGE_CHARACTERS_MAX", 5000)
    past = [(NOW_S - 30 - 60 * age, str(age), {}) for age in reversed(range(600))]
    serve(state("sensor.a", "0")).remember({"sensor.a": past})
    sink = await filled(0.0, "?days=2")
    assert max(len(each) for found, *_ in sink.past for each in found.values()) < 130
    assert [value_at(sink, "a", time_s) for time_s, *_ in past] == [*reversed(range(600))]


@pytest.mark.parametrize(("others", "words"), [("refuse", "`history:`"), ("ignore", "timeout")])
async def test_readings_go_on_without_a_history(autojump_clock, serve, others, words):
    server = serve(state("sensor.a", "1"), others=others)
    async with connected(ADDRESS, ListSink(0.0)) as sink:
        server.change("sensor.a", "2")
        await trio.sleep(1)
        assert sink.latest == {"a": 2}
        await trio.sleep(200)
    assert words in sink.warnings[0]


async def test_the_history_waits_for_the_entities_of_a_starting_server(autojump_clock, serve):
    server = serve()
    server.register([], state="STARTING")
    server.remember({"sensor.late": [(NOW_S - 100, "5", {})]})
    async with connected(ADDRESS, ListSink(NOW_S - 200)) as sink:
        await trio.sleep(100)
        server.change("sensor.late", "6")
        server.register([])
        await trio.sleep(11)
    assert value_at(sink, "late", NOW_S - 1) == 5


@pytest.mark.parametrize(("step_s", "during"), [(60, None), (2 * HOUR_S, 1)])
async def test_the_time_in_which_the_server_was_off_stays_missing(
    autojump_clock, serve, step_s, during
):
    """Slow sensors cannot show it, so their values are kept."""
    off_s, on_s = int(NOW_S - 20 * HOUR_S), NOW_S - HOUR_S
    server = serve(*(state(f"sensor.s{each}", "1", updated_s=on_s + each) for each in range(10)))
    times_s = range(off_s - 6 * HOUR_S, off_s + 1, step_s)
    server.remember({"sensor.s0": [(each + 0.5, "1", {}) for each in times_s]})
    sink = await filled(off_s - HOUR_S)
    times_s = (off_s, off_s + HOUR_S, on_s - 1, on_s + 1)
    assert [value_at(sink, "s0", each) for each in times_s] == [1, during, during, 1]


@pytest.mark.parametrize("column", ["busy", "steady"])
@pytest.mark.parametrize(("is_start", "during"), [(True, None), (False, 1)])
async def test_each_outage_is_a_gap_but_a_machine_that_rests_is_none(
    autojump_clock, serve, column, is_start, during
):
    """The second outage crosses midnight, and a short run separates it from the third."""
    runs_h = [(-40, -30), (-24, -14), (-8, -7.95), (-3, 0)]
    runs_s = [(int(NOW_S + a * HOUR_S), int(NOW_S + b * HOUR_S)) for a, b in runs_h]
    busy = [(at_s + 0.5, "1", {}) for run in runs_s for at_s in range(*run, 120)]
    busy = [(at_s, f"1.{'0' * (1 + place % 2)}", {}) for place, (at_s, *_) in enumerate(busy)]
    steady = [(at_s + 1, "1", {}) for at_s, _ in (runs_s if is_start else runs_s[:1])]
    server = serve(state("sensor.busy", "1"), state("sensor.steady", "1"))
    server.remember({"sensor.busy": busy, "sensor.steady": steady})
    rows = {}

    async def keep(more):
        rows.update({row.time_s: row.values.get(column) for row in more})

    listener = Listener(
        [parse_source_address(f"{ADDRESS}?only=sensor.{column}")],
        row_s=600,
        clock=lambda: NOW_S + trio.current_time(),
        on_history=keep,
        history_from_s=NOW_S - 2 * DAY_S,
    )
    with trio.move_on_after(5):
        await listener.run()
    assert {rows.get(NOW_S + each * HOUR_S) for each in (-27, -13, -10, -5)} == {during}
    assert {rows.get(NOW_S + each * HOUR_S) for each in (-31, -23, -15, -2)} == {1}
    assert any("was off" in each for each in listener.feeds[0].warnings) == is_start


async def test_home_assistant_gets_only_reading_requests(autojump_clock, serve):
    server = serve(state("switch.pump", "on"), state("climate.hall", "heat"))
    server.register([])
    server.remember({})
    async with connected(ADDRESS, ListSink(NOW_S - DAY_S)):
        server.change("switch.pump", "off")
        await trio.sleep(100)
    assert {each["type"] for each in server.requests} == {
        *("subscribe_events", "get_states", "get_config", "ping", HISTORY),
        *("config/area_registry/list", "config/device_registry/list"),
        "config/entity_registry/list_for_display",
    }


@pytest.mark.parametrize(("every", "kind"), [(1, "amount"), (96, "total")])
async def test_last_reset_tells_amounts_from_a_meter(autojump_clock, serve, every, kind):
    def about(step):
        return {
            "unit_of_measurement": "kWh",
            "state_class": "total",
            "last_reset": str(step // every),
        }

    past = [(NOW_S - 900 * (200 - at) + 1, str(1 + at % every), about(at)) for at in range(200)]
    serve(state("sensor.used", *past[-1][1:])).remember({"sensor.used": past})
    sink = await filled(NOW_S - 2 * DAY_S)
    values = [value for each, *_ in sink.past for own in each.values() for _, value in own]
    assert sink.sensors["used"].kind == kind
    assert sum(values) == 192 if kind == "amount" else max(values) == 96


async def test_device_classes_give_differences_and_senses(autojump_clock, serve):
    delta = {"device_class": "temperature_delta", "unit_of_measurement": "°F"}
    serve(
        state("sensor.lift", "9", delta), state("binary_sensor.a", "on", {"device_class": "lock"})
    )
    sensors = (await filled(None)).sensors
    assert (sensors["lift"].unit, sensors["a"].sense) == ("Δ°F", "lock")
