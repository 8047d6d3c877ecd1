"""Curves and labels in a real browser, with mouse, fingers and keys."""

import json
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest
from attrs import evolve

from gossipfl.fleet.view import Alarm, Limit
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.messages import Routes
from gossipfl.monitoring.page.server import PageServer
from gossipfl.runtime.service import running
from gossipfl.tasks.live.predictions import Episode, LastingChange
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.rooms import DOOR_S, GAP_S, HOUR_S, ICED_S, PEAK_W, Rooms, make_room
from tests.monitoring.page.standin import DAY_S, NOW_S, Recorder

pytestmark = [
    pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed"),
    pytest.mark.long,
]

HOSTILE = "<img src=x>&word=1"
DRAWN = "(document.querySelector('.curves')?.dataset.drawn ?? '0 0').split(' ').map(Number)"
GUTTER = 44
# A view that ends before the newest row, so that it stands still.
PAST_S = NOW_S - 10 * DAY_S
PAST = f"#machine=room1&since={PAST_S:.0f}&until={PAST_S + 4 * HOUR_S:.0f}"


def text(selector: str) -> str:
    return f"(document.querySelector('{selector}')?.textContent ?? '')"


@asynccontextmanager
async def showing(rooms: Rooms, address: str = "", width: int = 1280) -> AsyncIterator[Tab]:
    """The device's page below a path, as behind a proxy, once it has drawn its curves."""

    def routes(server: PageServer) -> Routes:
        return {(way, f"/pi1{path}"): each for (way, path), each in rooms.routes(server).items()}

    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.call("Emulation.setTimezoneOverride", timezoneId="Europe/Berlin")
        await tab.resize(width, 900)
        await tab.call("Emulation.setTouchEmulationEnabled", enabled=width < 600)
        await tab.open(f"http://127.0.0.1:{port}/pi1/{address}")
        await tab.wait(f"{DRAWN}[0] > 0")
        yield tab


async def click(tab: Tab, within: str, words: str) -> None:
    """Waits for a visible button, and presses it."""
    found = (
        f"[...document.querySelectorAll('{within} button')]"
        f".find((e) => e.textContent === {json.dumps(words)} && e.checkVisibility())"
    )
    await tab.wait(f"((e) => e && (e.click(), true))({found})")


async def answered(tab: Tab, words: str) -> None:
    """The list can have a change earlier, while the form still takes no further one."""
    await tab.wait(f"{text('.answer')}.includes({json.dumps(words)})")


async def points(tab: Tab, *places: float) -> list[dict[str, float]]:
    """Pixels on the first curve, at shares of its time axis."""
    box = await tab.run(
        "((e) => (e.scrollIntoView({block: 'center'}), e.getBoundingClientRect().toJSON()))"
        "(document.querySelector('.stack canvas'))"
    )
    left, width = box["left"] + GUTTER, box["width"] - GUTTER
    return [{"x": left + place * width, "y": box["top"] + 40} for place in places]


async def drag(tab: Tab, start: float, end: float) -> None:
    first, last = await points(tab, start, end)
    for kind, point in (("mousePressed", first), ("mouseMoved", last), ("mouseReleased", last)):
        await tab.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **point)


async def swipe(tab: Tab, starts: list[float], ends: list[float], held_s: float = 0.01) -> None:
    """The events name their times, so a busy computer does not turn a swipe into a hold."""
    first, last = await points(tab, *starts), await points(tab, *ends)
    start_s = time.time()
    for kind, places in (("touchStart", first), ("touchMove", last), ("touchEnd", [])):
        fingers = [{**each, "id": at} for at, each in enumerate(places)]
        at_s = start_s if kind == "touchStart" else start_s + held_s
        await tab.call("Input.dispatchTouchEvent", type=kind, touchPoints=fingers, timestamp=at_s)


async def wait_for_view(tab: Tab, since_s: float, until_s: float) -> None:
    near_s = (until_s - since_s) / 50
    wanted = [since_s, until_s]
    await tab.wait(f"{DRAWN}.every((each, at) => Math.abs(each - {wanted}[at]) < {near_s})")


async def test_a_column_without_readings_has_no_chart() -> None:
    rooms = Rooms()
    rooms.curves.values[-3000:, 2] = float("nan")
    async with showing(rooms, "#room1") as tab:
        shown = await tab.run(text(".stack"))
        assert "coil" in shown
        assert "power" not in shown


async def test_a_stretch_is_marked_named_corrected_and_withdrawn() -> None:
    rooms = Rooms()
    async with showing(rooms, PAST) as tab:
        await wait_for_view(tab, PAST_S - 2 * HOUR_S, PAST_S + 6 * HOUR_S)
        await drag(tab, 0.75, 0.25)
        await tab.wait("document.activeElement.name === 'word'")
        await tab.call("Input.insertText", text=HOSTILE[:5])
        # News arrives in the middle of the word.
        rooms.fleet.change("room1", reading_s=NOW_S + 60, problem="The disk is full.")
        await tab.wait(f"{text('#device .advice')}.includes('full')")
        await tab.call("Input.insertText", text=HOSTILE[5:])
        await tab.press("Enter", 13)
        await tab.wait(f"{text('#events .title')} === {json.dumps(HOSTILE)}")
        await answered(tab, f"room1 has learnt {HOSTILE}")
        (label,) = rooms.given.values()
        stretch = label.since_s - PAST_S, label.until_s - PAST_S
        assert stretch == pytest.approx((0, 4 * HOUR_S), abs=120)

        await click(tab, "#events", "Correct")
        await tab.run(
            "((e) => { e.value = '2026-12-12T15:00'; e.dispatchEvent(new Event('input')); })"
            "(document.querySelector('[name=since_s]'))"
        )
        await click(tab, "#label", "door left open")
        await answered(tab, "is corrected")
        await tab.wait(f"{text('#events .title')} === 'door left open'")
        assert rooms.given == {1: evolve(label, word="door left open", since_s=PAST_S - 300)}

        await click(tab, "#events", "Withdraw")
        await tab.wait("!document.querySelector('#events li')")
        assert rooms.given == {}
        await click(tab, "#label", "Undo")
        await tab.wait(f"{text('#events .title')} === 'door left open'")
        assert await tab.run("document.querySelectorAll('img').length") == 0
        assert tab.complaints == []


async def test_on_a_phone_a_link_to_a_machine_shows_its_first_curve_without_scrolling() -> None:
    async with showing(Rooms(), "#machine=room2", width=390) as tab:
        await tab.wait(
            "document.querySelector('.stack .chart').getBoundingClientRect().bottom < 900"
        )


async def test_curves_show_gaps_and_peaks_and_events_can_be_answered() -> None:
    rooms = Rooms(columns=14)
    first = text(".stack .chart figcaption")
    async with showing(rooms) as tab:
        assert await tab.run(text("#device h2")) == "room2"
        assert (await tab.run(first)).startswith("coil °C")
        assert "about 14 kWh tomorrow" in await tab.run(text("#device .says"))
        (gap,) = await points(tab, 1 - (NOW_S - sum(GAP_S) / 2) / DAY_S)
        await tab.call("Input.dispatchMouseEvent", type="mouseMoved", **gap)
        await tab.wait(f"{first}.endsWith('no reading')")
        await tab.call("Input.dispatchMouseEvent", type="mouseMoved", x=0, y=0)
        await click(tab, ".bar", "Month")
        await tab.wait(f"{text('.stack')}.includes('to {PEAK_W:.0f}')")
        await click(tab, ".curves", "Show all 14 columns")
        await tab.wait("document.querySelectorAll('.stack .chart').length === 14")
        assert await tab.run(text(".chart.switch strong")) == "door"

        await click(tab, "#events li:nth-child(2)", "This was normal")
        await answered(tab, "learnt normal")
        await click(tab, "#device", "This was …")
        await click(tab, "#label", "iced evaporator")
        await answered(tab, "learnt iced")
        given = [(each.word, each.since_s, each.until_s) for each in rooms.given.values()]
        assert given == [("normal", *DOOR_S), ("iced evaporator", ICED_S, NOW_S)]

        await tab.run(f"location.hash = 'machine=room2&since={DOOR_S[0]}&until={DOOR_S[1]}'")
        await tab.wait(f"{first}.startsWith('air')")
        await tab.run("location.hash = 'room9'")
        await tab.wait(f"{text('#unknown')}.includes('room9')")
        assert await tab.run("document.querySelector('#device').hidden")
        assert tab.complaints == []


async def test_fingers_and_keys_move_the_curves_and_a_refused_word_is_kept() -> None:
    rooms = Rooms()
    async with showing(rooms, PAST, width=390) as tab:
        await swipe(tab, [0.25], [0.75])
        await wait_for_view(tab, PAST_S - 6 * HOUR_S, PAST_S + 2 * HOUR_S)
        await swipe(tab, [0.5, 0.75], [0.5, 0.995])
        await wait_for_view(tab, PAST_S - 4 * HOUR_S, PAST_S)
        await tab.run("document.querySelector('.stack').focus()")
        await tab.press("ArrowRight", 39)
        await wait_for_view(tab, PAST_S - 3 * HOUR_S, PAST_S + HOUR_S)

        await swipe(tab, [0.25], [0.75], held_s=0.5)
        await tab.wait("!document.querySelector('#label').hidden")
        await tab.run("document.querySelector('[name=word]').value = 'refused'")
        await click(tab, "#label", "Save")
        await tab.wait(f"{text('.answer.failed')} === 'this stretch has no rows'")
        assert await tab.run("document.querySelector('[name=word]').value") == "refused"
        await click(tab, "#label", "This was normal")
        await tab.wait(f"{text('#events .title')} === 'normal'")
        stretch = rooms.given[1].since_s - PAST_S, rooms.given[1].until_s - PAST_S
        assert stretch == pytest.approx((-2 * HOUR_S, 0), abs=600)
        assert await tab.run("document.documentElement.scrollWidth") <= 390


async def test_a_viewer_takes_labels_links_to_the_curves_and_steers_devices() -> None:
    rooms, steering = Rooms(page="http://127.0.0.1:8080/"), Recorder()
    rooms.fleet.change("room3", page="javascript:alert(1)")

    def routes(server: PageServer) -> Routes:
        return FleetRoutes(rooms.fleet, server.token, steering, labelling=rooms).routes()

    link = "document.querySelector('#device a.action')"
    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/#room2")
        assert "looks like iced evaporator" in await tab.run(text("#machine-rows li"))
        assert (await tab.run(f"{link}.href")).endswith(f"8080/#machine=room2&since={ICED_S:.0f}")
        assert await tab.run("document.querySelectorAll('.curves, #rows tr').length") == 1
        await click(tab, "#device", "This was normal")
        await tab.wait(f"{text('#events .title')} === 'normal'")
        await tab.run("document.querySelector('#details').open = true")
        await click(tab, "#details", "Renew certificate…")
        await click(tab, "dialog", "Renew")
        await tab.wait(f"{text('dialog')}.includes('Done: renew pi1.')")
        await tab.run("location.hash = 'room3'")
        await tab.wait(f"{text('#device h2')} === 'room3'")
        assert await tab.run(f"{link}.hidden")

        # Clocks go back on 25 October 2026, so that this day has 25 hours.
        await tab.call("Emulation.setTimezoneOverride", timezoneId="Europe/Berlin")
        hours = await tab.run(
            "import(document.querySelector('[href$=\"axes.js\"]').href).then(({ timeTicks }) => {"
            " const ticks = timeTicks({ since_s: 1792879200, until_s: 1792969200 }, 300);"
            " return ticks.map(([time_s]) => (time_s - ticks[0][0]) / 3600); })"
        )
        assert hours == [0, 7, 13, 19, 25]
        assert tab.complaints == []


async def test_wild_readings_are_beyond_the_scale_and_a_limit_has_its_alarms() -> None:
    rooms = Rooms()
    rooms.curves.values[[-400, -900], 0] = 2e8, -2e8
    alarms = (NOW_S - HOUR_S, NOW_S - HOUR_S), (NOW_S - 600, None)
    rooms.limits = (Limit(rule="air > 8", column="Air [°C]", value=8, alarms=alarms),)
    async with showing(rooms, "#room1") as tab:
        await tab.wait("document.querySelectorAll('.lane [data-tone=bad]').length === 2")
        assert await tab.run(text("#events .title")) == "alarm “air > 8”"
        assert "0 s" not in await tab.run(text("#events ul"))
        await tab.wait("!document.querySelector('.legend [data-tone=wild]').hidden")
        # The caption has the digits that the scale needs.
        await tab.wait(f"/^[2-5]([.][0-9]+)? °C$/.test({text('.stack .chart .value')})")
        assert "−200000000 to 200000000" in await tab.run(text(".stack .chart figcaption"))


async def test_a_lasting_change_is_accepted_for_its_alarm_or_named_up_to_now() -> None:
    rooms, since_s = Rooms(), NOW_S - 4 * DAY_S
    facts = {"column": "power", "way": "higher", "since_s": since_s}
    rooms.episodes = (Episode(until_s=since_s + DAY_S, is_lasting=True, **facts),)
    says = evolve(make_room("room2").predictions[0], changes=(LastingChange(**facts),))
    rooms.fleet.change("room2", predictions=(says,), fault=None)
    async with showing(rooms, "#room2") as tab:
        for part in ("#summary", "#device .says", "#events ul"):
            await tab.wait(f"{text(part)}.includes('power has been higher since Friday')")
        await click(tab, "#events", "This is normal")
        await answered(tab, "has learnt normal")
        await click(tab, "#events", "Withdraw")
        await answered(tab, "withdrawn")
        await click(tab, "#events", "This is …")
        await click(tab, "#label", "door left open")
        await answered(tab, "has learnt door")
        assert [(x.since_s, x.until_s) for x in rooms.given.values()] == [(since_s, NOW_S)]
        assert not tab.complaints


async def test_a_machine_is_not_just_normal_while_it_is_young_or_has_an_alarm() -> None:
    rooms, says = Rooms(), text("#device .says")
    young = evolve(make_room("room1").predictions[0], is_young=True)
    rooms.fleet.change("room1", predictions=(young,))
    async with showing(rooms, "#room1") as tab:
        assert "still unsure, reports only gross deviations" in await tab.run(says)
        rooms.fleet.change("room1", alarms=(Alarm(rule="air > 8", since_s=NOW_S - 600),))
        await tab.wait(f"{says}.includes('Alarm')")
        assert "normal" not in await tab.run(text("#device .prediction p"))


async def test_an_event_is_named_by_its_picture_and_a_region_is_drawn(tmp_path) -> None:
    pytest.importorskip("PIL")
    from tests.monitoring.pictures.gate import Gate

    gate = Gate(tmp_path)
    gate.film(NOW_S - 600, ".......ooo")
    gate.episodes = (Episode(since_s=NOW_S - 180, until_s=None, column=HOSTILE),)
    view, picture = "document.querySelector('.camera')?.dataset.view", ".camera .picture"
    async with showing(gate, "#room2", width=390) as tab, running(gate.album):
        await tab.wait(f"{view} === 'Event' && document.querySelector('.thumbnail .differs')")
        shown = f"document.querySelector('{picture} canvas')"
        assert await tab.run(f"{shown}.getContext('2d').getImageData(80, 5, 1, 1).data[3]") == 255
        assert await tab.run("document.documentElement.scrollWidth <= innerWidth")
        await click(tab, ".camera", "Usual")
        await tab.wait(f"{view} === 'Usual' && document.querySelector('{picture} .differs')")
        await click(tab, ".camera", "door left open")
        await answered(tab, "has learnt door left open")
        assert (gate.given[1].word, gate.given[1].since_s) == ("door left open", NOW_S - 180)
        await tab.wait(f"{text('.camera h4')} === 'door left open'")
        await click(tab, ".camera", "iced evaporator")
        await answered(tab, "Label 1 of room2 is corrected")

        await click(tab, ".camera", "Choose the region…")
        await tab.wait(f"{view} === 'Now'")
        await tab.run(f"{shown}.scrollIntoView({{block: 'start'}})")
        box = await tab.run(f"{shown}.getBoundingClientRect().toJSON()")
        for kind, places in (("Start", [(0.8, 0.6)]), ("Move", [(0.25, 0.1)]), ("End", [])):
            fingers = [
                {"x": box["left"] + x * box["width"], "y": box["top"] + y * box["height"]}
                for x, y in places
            ]
            await tab.call("Input.dispatchTouchEvent", type=f"touch{kind}", touchPoints=fingers)
        await tab.wait("document.querySelector('[name=Left]').value === '25'")
        await click(tab, ".camera", "Save")
        await tab.wait(f"{text('.camera')}.includes('now reads a new region')")
        assert gate.viewfinder.region == (0.25, 0.1, 0.8, 0.6)
        assert tab.complaints == []
