"""What the page shows first: the column of an alarm, spectrograms, and the devices' links."""

from contextlib import asynccontextmanager
from itertools import pairwise

import numpy as np
import pytest
from attrs import evolve

from gossipfl.fleet.timeline import Curve, Point, Timeline
from gossipfl.fleet.view import Alarm, AlarmRecord, Condition, Limit
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.tasks.live.predictions import Prediction
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.rooms import ICED_S, Rooms
from tests.monitoring.page.standin import NOW_S, StandIn, make_device, make_fleet
from tests.monitoring.page.test_browser import shown
from tests.monitoring.page.test_curves_browser import HOSTILE, click, showing, text

pytestmark = [
    pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed"),
    pytest.mark.long,
]

EDGES = (4, 8, 16, 31, 63, 125, 250, 500, 1000, 2000, 4000)
BANDS = [f"bands@v1.{low}-{high}Hz" for low, high in pairwise(EDGES)]
LOUD = "bands@v1.1000-2000Hz"
LINKS = "document.querySelector('#mesh svg').ariaLabel"
FITS = "document.documentElement.scrollWidth <= 390"
# The lightness of each band at the right end of the picture, from the bottom.
LIGHTNESS = """((canvas) => {
    const copy = new OffscreenCanvas(1, canvas.height).getContext('2d', {willReadFrequently: true});
    copy.drawImage(canvas, 9 - canvas.width, 0);
    const pixel = (row) => copy.getImageData(0, 5 + (canvas.height - 24) * (9.5 - row) / 10, 1, 1);
    return Array.from({length: 10}, (_, row) => pixel(row).data.reduce((sum, part) => sum + part));
})(document.querySelector('.spectrogram canvas'))"""


def visible(selector: str) -> str:
    elements = f"[...document.querySelectorAll('{selector}')]"
    return f"{elements}.filter((e) => e.checkVisibility()).map((e) => e.textContent)"


def rooms_with_microphone() -> Rooms:
    """Its columns are sorted as text. Higher bands are quieter, until LOUD drowns all others."""
    levels = {name: -30 - 3 * place for place, name in enumerate(BANDS)}
    levels |= {"bands@v1.level": -22, "bands@v1.peak": -12}
    rooms = Rooms(4 + len(levels), neighbours=("pi2", HOSTILE))
    curves = rooms.curves
    names = (*curves.names[:4], *sorted(levels))
    curves.values[:, 4:] += [levels[name] for name in names[4:]]
    curves.values[curves.times > ICED_S, names.index(LOUD)] = -24
    rooms.curves = evolve(curves, names=names, units=(*curves.units[:4], *["dB"] * len(levels)))
    return rooms


def set_alarms(rooms: Rooms, *columns: str) -> None:
    """They have begun in this order."""
    rooms.limits = tuple(
        Limit(rule=f"{name} > -40", column=name, value=-40, alarms=((ICED_S + place, None),))
        for place, name in enumerate(columns)
    )
    alarms = tuple(Alarm(rule=limit.rule, since_s=ICED_S) for limit in rooms.limits)
    rooms.fleet.change("room2", alarms=alarms)


async def test_alarms_come_first_and_a_microphone_is_one_picture() -> None:
    rooms = rooms_with_microphone()
    charts = visible(".stack strong")
    async with showing(rooms, "#room2", width=390) as tab:
        assert await tab.run(charts) == ["coil", "Spectrogram", "air", "power", "door"]
        await tab.wait(f"{LIGHTNESS}[0] > 0")
        assert np.argsort(await tab.run(LIGHTNESS)).tolist() == [9, 7, 6, 5, 4, 3, 2, 1, 0, 8]
        assert "1k–2k Hz, −24 dB" in await tab.run(text(".spectrogram"))
        assert f"pi1 to pi2; {HOSTILE} to pi1" in await tab.run(LINKS)

        set_alarms(rooms, LOUD, "power")
        await tab.wait(f"{charts}[0] === 'power'")
        assert await tab.run(charts) == ["power", LOUD, "coil", "Spectrogram", "air", "door"]
        assert await tab.run(FITS)
        set_alarms(rooms)
        await tab.wait(f"{charts}[0] === 'coil'")
        await click(tab, ".curves", "Show all 16 columns")
        await tab.wait(f"{charts}.length === 17")
        assert (await tab.run(charts))[-10:] == BANDS
        assert tab.complaints == []


async def test_the_overview_names_all_devices_and_their_links_on_a_phone() -> None:
    async with open_browser() as tab:
        await tab.resize(390, 800)
        for count in (1, 3, 50):
            devices = make_fleet(count)
            async with shown(StandIn(devices)) as (_, port):
                await tab.open(f"http://127.0.0.1:{port}/")
                await tab.wait(f"{text('#mesh-count')}.startsWith('{count} device')")
                names = {device.name for device in devices}
                assert set(await tab.run(visible("#mesh .named text"))) == names
                assert await tab.run(FITS)
                if count == 3:
                    links = (await tab.run(LINKS)).split("; ")[1:]
                    assert links == ["attic to bath", "attic to cellar", "bath to cellar"]


@asynccontextmanager
async def turbines(width):
    """The two means end close to each other, and between the devices' lines."""
    day = (-1.88, 789.0) * 48
    prediction = Prediction(
        task="regression", target="power", value=412.0, unit="kW", day=day, is_young=True
    )
    ends = {"north": (20, 24), "south": (60, 62), "west": (38, 40)}
    fleet = StandIn([make_device(x, version="0.10.0", predictions=(prediction,)) for x in ends])
    curves = {
        name: Curve("error", "kW", [Point(NOW_S - 600, 90, 95), Point(NOW_S, *errors)])
        for name, errors in ends.items()
    }
    timeline = Timeline(has_target=True, curves=curves)

    def routes(server):
        return FleetRoutes(fleet, server.token, timeline=timeline).routes()

    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.resize(width, 1300)
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.wait("document.querySelector('#errors svg')")
        yield tab
        assert tab.complaints == []


async def test_versions_and_phrases_stay_whole() -> None:
    async with turbines(1280) as tab:
        version = "document.querySelector('td.version')"
        assert await tab.run(f"{version}.checkVisibility()")
        assert await tab.run(f"{version}.scrollWidth <= {version}.clientWidth")
        for width in range(390, 1300, 70):
            await tab.resize(width, 1300)
            phrase = "document.querySelector('.prediction .more > :last-child')"
            assert await tab.run(f"{phrase}.textContent") == "15-min averages -1.88 to 789 kW"
            assert await tab.run(f"{phrase}.offsetHeight") < 30


async def test_a_line_leads_from_each_mean_to_its_text() -> None:
    async with turbines(1280) as tab:
        for name in "together", "alone":
            leader = f"document.querySelector('#errors .leader.{name}')"
            start = await tab.run(f"{leader}.getPointAtLength(0).y")
            end = await tab.run(f"{leader}.getPointAtLength(1000).y")
            dot = f"document.querySelector('#errors .mean circle.{name}').cy.baseVal.value"
            label = f"document.querySelector('#errors .end.{name}').y.baseVal[0].value"
            assert start == pytest.approx(await tab.run(dot), abs=0.1)
            assert end == pytest.approx(await tab.run(label), abs=5)


@asynccontextmanager
async def showing_fleet(fleet: StandIn):
    async with (
        serving(lambda server: FleetRoutes(fleet, server.token).routes()) as (_, port),
        open_browser() as tab,
    ):
        await tab.resize(360, 800)
        await tab.open(f"http://127.0.0.1:{port}/")
        yield tab
        assert tab.complaints == []


async def test_a_device_that_hides_its_predictions_is_listed_so(monkeypatch) -> None:
    fleet = StandIn([evolve(make_device(name), device=name) for name in ("attic", "bath")])
    view = fleet.view
    monkeypatch.setattr(fleet, "view", lambda: evolve(view(), withholding=("bath",)))
    async with showing_fleet(fleet) as tab:
        await tab.wait("document.querySelector('.says')")
        says = await tab.run("[...document.querySelectorAll('.says')].map((x) => x.textContent)")
        assert says == ["no prediction", "predictions hidden"]


async def test_a_filter_ends_with_its_last_device_and_wide_names_stay_in_the_picture() -> None:
    devices = [make_device(f"WWWWWWWWWWW{letter}") for letter in "ABMW"]
    fleet = StandIn(devices)
    fleet.change(devices[0].name, condition=Condition.SILENT)
    rows = "document.querySelectorAll('#rows tr').length"
    async with showing_fleet(fleet) as tab:
        await tab.run("document.querySelector('[data-filter=silent]').click()")
        assert await tab.run(rows) == 1
        fleet.change(devices[0].name, condition=Condition.LEARNING)
        await tab.wait("!document.querySelector('[data-filter=silent]')")
        assert await tab.run(rows) == len(devices)
        (left, right), *names = await tab.run(
            "[...document.querySelectorAll('#mesh svg, #mesh text')]"
            ".map((each) => each.getBoundingClientRect()).map(({left, right}) => [left, right])"
        )
        assert len(names) == len(devices)
        assert all(left <= start < end <= right for start, end in names)


async def test_the_list_has_each_alarm_that_has_ended_with_its_record() -> None:
    rooms = Rooms()
    gap = ICED_S + 60, ICED_S + 300
    record = AlarmRecord(
        unit="°C", value=9.4, value_s=ICED_S, extreme=31.5, extreme_s=gap[0], gaps=(gap,)
    )
    alarms = (ICED_S - 3600, ICED_S - 3000), (ICED_S, gap[1])
    records = None, evolve(record, until_s=gap[1])
    rooms.limits = (Limit(rule="air > 8", column="air", value=8, alarms=alarms, records=records),)
    async with showing(rooms, "#room2", width=360) as tab:
        entries = [each for each in await tab.run(visible("li")) if "air > 8" in each]
        assert ["began at" in each for each in entries] == [True, False]
        assert "5 minbegan at 9.4\u00a0°C, highest 31.5\u00a0°C at " in entries[0]
        assert "no readings from" in entries[0]
        assert "within the limit" not in entries[0]
        assert "to 31.5" in await tab.run("document.querySelector('[aria-label^=air]').ariaLabel")


async def test_the_dot_of_an_extreme_is_at_its_own_time() -> None:
    draw = """(async () => {
      const { Chart } = await import(new URL("chart.js", document.scripts[0].src));
      const dots = [];
      const chart = new Chart();
      chart.grid = { start_s: -30, step_s: 60 };
      chart.extremes = [{ extreme: 19.9, extreme_s: 28 }];
      const pen = { beginPath() {}, fill() {}, arc: (x, y) => dots.push([x, y]) };
      chart.markExtremes({ pen, x: Number, y: Number, use() {} });
      return dots;
    })()"""
    async with showing(Rooms(), "#room2") as tab:
        assert await tab.run(draw) == [[28, 19.9]]
