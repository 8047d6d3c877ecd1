"""The verdict and the curves at the top of the fleet's page."""

import math

import numpy as np
import pytest
from attrs import evolve

from gossipfl.fleet.timeline import POINTS_MAX, Timeline
from gossipfl.fleet.view import Alarm, Condition
from gossipfl.fleet.vitals import Vitals
from gossipfl.learning.verdicts import Gain
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.timeline_routes import describe_timeline, judge_cluster
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.standin import NOW_S, StandIn, make_device

HOSTILE = "<img src=x>"
LONG_NAMES = [f"waterworks-north-building-7-booster-pump-{letter}" for letter in "xyz"]
# Texts that leave their picture or cell, or that wrap although they are a number.
MISFITS = """[...document.querySelectorAll('#together text, td.number, td.state')].filter((e) => {
    const range = new Range();
    range.selectNodeContents(e);
    const text = range.getBoundingClientRect();
    const box = e.closest('svg, td').getBoundingClientRect();
    const wraps = e.matches('.number') && range.getClientRects().length > 1;
    return wraps || text.left < box.left - 1 || text.right > box.right + 1;
}).map((e) => e.textContent)"""
GAIN = Gain(verdict="gain", together=0.1, alone=0.3, is_share=True, classes_from_others_count=2)


def judged(together: float, rows: int = 1000, ranges: int = 0) -> Gain:
    """A gain whose verdict confirms the errors."""
    gain = evolve(uncertain(together, rows), ranges_from_others_count=ranges)
    if rows < 30:
        return gain
    if 90 <= together <= 110:
        return evolve(gain, verdict="no gain")
    return evolve(gain, verdict="gain" if together < 100 else "worse")


def uncertain(together: float, rows: int = 1000) -> Gain:
    return Gain(verdict="too few rows", together=together, alone=100.0, rows=rows, basis="last")


@pytest.mark.parametrize(
    ("gains", "headline", "rest"),
    [
        ([], "It is not known yet whether the cluster helps.", ""),
        (
            [judged(300, rows=8), None],
            "It is not known yet whether the cluster helps.",
            "a has too few rows for a comparison.",
        ),
        (
            [uncertain(40), uncertain(130), uncertain(101), judged(92)],
            "It is not known yet whether the cluster helps.",
            "For all 4 devices, chance can explain the difference in error.",
        ),
        (
            [judged(80), uncertain(40), uncertain(130), uncertain(40, rows=8)],
            "The cluster has helped a: 20 % less error than alone on the last 1,000 rows.",
            "For b and c, chance can explain the difference in error. "
            "d has too few rows for a comparison.",
        ),
        ([judged(103), judged(98)], "Both devices have about the same error as alone.", ""),
        (
            [judged(40), judged(88, rows=140), judged(50)],
            "The cluster has helped all 3 devices: "
            "12 to 60 % less error than alone on 140 to 1,000 rows each, the most for a.",
            "",
        ),
        (
            [judged(40), judged(114), judged(100), None],
            "The cluster has helped a: 60 % less error than alone on the last 1,000 rows. "
            "b has 14 % more error than alone on the last 1,000 rows.",
            "c has about the same error as alone. For d, the effect on the error is not known yet.",
        ),
        (
            [judged(40), judged(120), judged(120), judged(1e6)],
            "3 of 4 devices have more error than alone on 1,000 rows each. "
            "The cluster has helped a: 60 % less error than alone on the last 1,000 rows.",
            "",
        ),
        (
            [judged(300, rows=8, ranges=2), judged(114)],
            "a has learnt what happens in conditions that only others have met. "
            "b has 14 % more error than alone on the last 1,000 rows.",
            "a has too few rows for a comparison.",
        ),
        (
            [judged(40, ranges=1), evolve(judged(100), classes_from_others_count=2)],
            "Both devices have learnt classes or conditions only from others. "
            "The cluster has helped a: 60 % less error than alone on the last 1,000 rows.",
            "b has about the same error as alone.",
        ),
        (
            [evolve(judged(100, ranges=1), classes_from_others_count=2)],
            "a has learnt 2 classes only from others, and what happens in conditions that only "
            "others have met.",
            "a has about the same error as alone.",
        ),
        (
            [judged(40, ranges=1)],
            "The cluster has helped a: 60 % less error than alone on the last 1,000 rows.",
            "a has learnt what happens in conditions that only others have met.",
        ),
    ],
)
def test_the_headline_has_gains_and_losses_and_begins_with_most_devices(gains, headline, rest):
    devices = [make_device(name, gain=gain) for name, gain in zip("abcd", gains, strict=False)]
    shown = describe_timeline(StandIn(devices).view(), Timeline())
    assert (" ".join(shown["headline"]), shown["rest"]) == (headline, rest)


def test_the_history_moves_with_a_clock_that_is_set_back():
    timeline = Timeline()
    timeline.mark(5000, "back", "a")
    for name, time_s in (("a", 5000), ("b", 5010), ("a", 100), ("b", 110)):
        timeline.note(name, Vitals(error=1.0), time_s)
    times = [[point.time_s for point in curve.points] for curve in timeline.curves.values()]
    assert times == [[89, 100], [99, 110]]
    assert timeline.marks[0].time_s == 89


def test_the_last_gain_of_a_silent_device_does_not_count():
    silent = make_device("pi", Condition.SILENT, gain=GAIN)
    assert judge_cluster([silent], Timeline()).headline[0].startswith("It is not known")


def test_a_long_curve_keeps_its_ends_and_the_gap_of_a_restart():
    before = Timeline()
    before.note("pi", Vitals(error=9.0), 0)
    before.mark(0, "back", "pi")
    timeline = Timeline()
    timeline.restore(b"damaged")
    timeline.restore(before.encode())
    for time_s in range(1, 1001):
        timeline.note("pi", Vitals(error=1.0), time_s)
    times, errors, *_ = zip(*timeline.curves["pi"].points, strict=True)
    assert (len(times), times[-1], errors[:3]) == (POINTS_MAX, 1000, (9, None, 1))
    assert np.diff(times).max() < 2 * 1000 / POINTS_MAX
    assert timeline.marks == before.marks


def test_errors_of_different_measures_never_share_a_chart():
    timeline = Timeline()
    for name in "abc":
        timeline.note(name, Vitals(error=5.0), 1)
    for name in "ab":
        timeline.note(name, Vitals(gain=GAIN), 2)
    shown = describe_timeline(StandIn([*map(make_device, "abc")]).view(), timeline)
    assert shown["curves"] == [{"name": name, "points": [[2, 10, 30, "few"]]} for name in "ab"]


def learning_fleet(count: int) -> tuple[StandIn, Timeline]:
    rng = np.random.default_rng(0)
    names = [HOSTILE, *(f"pi-{number}" for number in range(1, count))]
    timeline = Timeline(settled_s=0, has_target=True)
    timeline.mark(NOW_S - 900, "joined", HOSTILE)
    timeline.mark(NOW_S - 2000, "definition", "2")
    for name in names:
        best = rng.uniform(0.05, 0.2)
        for step in range(30):
            gain = evolve(GAIN, together=best + 0.4 * math.exp(-step / (40 * best)))
            timeline.note(name, Vitals(gain=gain), NOW_S - 90 * (30 - step))
    devices = [make_device(x, gain=GAIN, neighbours=tuple(rng.choice(names, 2))) for x in names]
    return StandIn(devices), timeline


@pytest.mark.long
@pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")
async def test_a_large_fleet_is_folded_and_gives_way_to_alarms_and_protections(tmp_path):
    fleet, timeline = learning_fleet(200)
    panel = "document.querySelector('#together')"
    leads = f"{panel}.offsetTop < document.querySelector('main').offsetTop"
    routes = FleetRoutes(fleet, "", timeline=timeline).routes()
    async with serving(routes) as (_, port), open_browser() as tab:

        async def reload(name: str) -> str:
            await tab.open(f"http://127.0.0.1:{port}/?{name}")
            await tab.wait(f"location.search === '?{name}' && {panel}?.hidden === false")
            await tab.draw(tmp_path / f"{name}.png")
            return await tab.run(f"{panel}.innerText")

        await tab.resize(1280, 840)
        text = await reload("large")
        assert text.count("2 classes") == 20
        assert f"{HOSTILE} joined" in text
        assert "new columns or settings" in text
        assert await tab.run(f"{panel}.querySelectorAll('.curve').length") == 200
        assert await tab.run(leads)
        timeline.has_target = False
        await reload("forecasts")
        assert not await tab.run(leads)
        timeline.has_target = True
        timeline.hidden_by = "secure aggregation"
        text = await reload("protected")
        assert text.startswith("With secure aggregation, only each device knows")
        assert "%" not in text
        fleet.change("pi-1", alarms=(Alarm(rule="hot", since_s=NOW_S),))
        await tab.wait(f"!({leads})")
        assert tab.complaints == []


@pytest.mark.long
@pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")
async def test_texts_fit_and_agree_with_each_other(tmp_path):
    timeline = Timeline(settled_s=0, has_target=True)
    timeline.mark(NOW_S - 50, "definition", "2")
    for name in LONG_NAMES:
        timeline.mark(NOW_S - 55, "joined", name)
        timeline.note(name, Vitals(error=0.00008), NOW_S - 90)
        timeline.note(name, Vitals(error=0.0000586), NOW_S)
    fields = {"hides_alarms": True, "exchanges": 222, "drift": None}
    fleet = StandIn([make_device(name, **fields) for name in LONG_NAMES])
    routes = FleetRoutes(fleet, "", timeline=timeline).routes()
    async with serving(routes) as (_, port), open_browser() as tab:

        async def reload(name: str, width: int = 1280) -> str:
            await tab.resize(width, 1200)
            await tab.open(f"http://127.0.0.1:{port}/?{name}")
            await tab.wait(f"location.search === '?{name}' && document.querySelector('.mean')")
            await tab.draw(tmp_path / f"{name}.png")
            return await tab.run("document.body.innerText")

        await tab.call("Emulation.setTimezoneOverride", timezoneId="Pacific/Marquesas")
        for width in (390, 1280):
            text = await reload(f"small-{width}", width)
            assert await tab.run(MISFITS) == []
        for part in (
            "3 devices joined",
            "new columns or settings",
            "666 model updates",
            "UTC−09:30",
        ):
            assert part in text
        assert "Drift" not in text

        timeline.has_ended = True
        for name in LONG_NAMES:
            fleet.change(name, hides_alarms=False)
            timeline.note(name, Vitals(accuracy=15 / 16), NOW_S)
        text = await reload("ended")
        assert "6.2 %" in text
        for part in ("6.3 %", "yet", "learning", "Last seen"):
            assert part not in text

        timeline.tested_on = "other people"
        assert "together" not in (await reload("demo")).lower()
        assert tab.complaints == []


@pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")
async def test_the_chart_colours_only_what_the_table_confirms():
    timeline = Timeline(settled_s=0, has_target=True)
    gains = {"a": uncertain(104), "b": uncertain(102), "new": judged(20, rows=5)}
    fleet = StandIn([make_device(name, gain=gain) for name, gain in gains.items()])
    routes = FleetRoutes(fleet, "", timeline=timeline).routes()
    async with serving(routes) as (_, port), open_browser() as tab:

        async def draw(name: str) -> list[object]:
            timeline.curves.clear()
            for time_s in (NOW_S - 90, NOW_S):
                for device, gain in gains.items():
                    timeline.note(device, Vitals(gain=gain), time_s)
            await tab.open(f"http://127.0.0.1:{port}/?{name}")
            await tab.wait(f"location.search === '?{name}' && document.querySelector('.mean')")
            find = "document.querySelector('#errors .{}')".format
            bands = (f"Boolean({find(x)}.getAttribute('d'))" for x in ("saved", "lost"))
            return await tab.run(f"[{find('end.together')}?.textContent, {', '.join(bands)}]")

        assert await draw("uncertain") == ["103", False, False]
        gains["a"] = judged(50)
        assert await draw("sure") == ["76.0", True, False]
        gains |= {"a": gains["new"], "b": gains["new"]}
        assert await draw("few") == [None, False, False]
        assert tab.complaints == []


@pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")
async def test_hidden_alarms_are_counted_and_rules_are_shown_as_written():
    column = "temperature_of_the_`main`_bearing_on_the_drive_side"
    alarms = tuple(Alarm(rule=f"{column} > {80 + x}", since_s=NOW_S) for x in range(7))
    away = make_device("shed", condition=Condition.SILENT)
    routes = FleetRoutes(StandIn([make_device("pump", alarms=alarms), away]), "").routes()
    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        text = await tab.run("document.querySelector('#summary').innerText")
        assert "2 more alarms" in text
        assert [f"{column} > {80 + x}" in text for x in range(7)] == [True] * 5 + [False] * 2
