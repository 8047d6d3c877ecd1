"""The page in a real browser: live, by keyboard, on a phone, and with hostile names."""

from contextlib import AbstractAsyncContextManager
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.cluster.protection import Protection
from gossipfl.fleet.audit.outflow import list_outflow
from gossipfl.fleet.gain import describe_gain
from gossipfl.fleet.view import Alarm, Condition, Silence, Silent
from gossipfl.learning.own.gain import counted_gain
from gossipfl.learning.verdicts import Gain, Helped
from gossipfl.monitoring.disclosing import Choice, Overview
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.messages import Request, Routes, Send, Stream
from gossipfl.monitoring.page.server import PageServer
from gossipfl.monitoring.page.steering_routes import outflow_routes
from gossipfl.tasks.live.predictions import Prediction
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.standin import (
    NOW_S,
    Recorder,
    StandIn,
    make_device,
    make_fleet,
    make_prediction,
    make_pumps,
)

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")

SUMMARY = "document.querySelector('#summary').textContent"
FOCUSED = "document.activeElement.textContent"
MACHINES = "document.querySelector('#machine-rows').children"
HOSTILE = "<img src=x onerror=\"document.title='broken'\">"


def shown(
    fleet: StandIn, steering: Recorder | None = None, password_file: Path | None = None
) -> AbstractAsyncContextManager[tuple[PageServer, int]]:
    return serving(
        lambda server: FleetRoutes(fleet, server.token, steering).routes(), password_file
    )


@pytest.mark.long
async def test_a_device_that_falls_silent_moves_up_at_once() -> None:
    fleet = StandIn(make_fleet(10)[:3])
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.wait("document.querySelector('#live').textContent === 'live'")
        fleet.change("cellar", condition=Condition.SILENT, problem="It is away.")
        await tab.wait(f"{SUMMARY}.includes('cellar')")
        rows = "document.querySelector('#rows').children"
        assert "It is away." in await tab.run(f"{rows}[1].textContent")
        assert tab.complaints == []


@pytest.mark.long
async def test_the_page_says_that_all_is_well_only_while_it_knows() -> None:
    fleet = StandIn(make_fleet(5))
    async with open_browser() as tab:
        async with shown(fleet) as (_, port):
            await tab.open(f"http://127.0.0.1:{port}/")
            assert await tab.run(SUMMARY) == "All 5 devices are well."
            fleet.change("bath", condition=Condition.TROUBLED, problem="Wet.", advice="Dry it.")
            await tab.wait(f"{SUMMARY} === 'bath: Wet.Dry it.4 of 5 devices are well.'")
        await tab.wait(f"{SUMMARY}.startsWith('This page has lost its connection.')")
        assert "well" not in await tab.run(SUMMARY)


@pytest.mark.long
async def test_old_rows_have_their_own_dates() -> None:
    old = [evolve(each, reading_s=1.402e9) for each in make_pumps()]
    fleet = StandIn([*old, make_device("shed", reading_s=None)])
    hours = "document.querySelector('#hours').textContent"
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        assert (await tab.run(hours)).endswith("Jun 2014")
        assert "Jun 2014" in await tab.run(f"{MACHINES}[0].textContent")
        assert "June 2014" in await tab.run(SUMMARY)
        fleet.change("pump2", reading_s=NOW_S)
        await tab.wait(f"{hours}.endsWith('last 24 hours of rows')")


@pytest.mark.long
async def test_a_machine_without_new_rows_is_not_shown_as_well() -> None:
    fleet = StandIn(make_pumps())
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.wait("document.querySelector('#live').textContent === 'live'")
        silences = (Silence(Silent.SENSOR, NOW_S - 600, HOSTILE, why="it is covered"),)
        fleet.change("pump2", condition=Condition.TROUBLED, silences=silences)
        await tab.wait(f"{SUMMARY}.startsWith('Silence at pump2')")
        shown_text = await tab.run(f"{MACHINES}[0].textContent")
        assert f"no readings of {HOSTILE}: it is covered" in shown_text
        assert await tab.run(f"{MACHINES}[0].querySelector('.class') === null")
        assert tab.complaints == []


@pytest.mark.long
async def test_the_page_follows_the_fleet_behind_a_proxy_that_holds_events_back() -> None:
    async def hold_back(_: Request) -> Stream:
        async def write(_: Send) -> None:
            await trio.sleep_forever()

        return Stream(write, "text/event-stream")

    fleet = StandIn(make_fleet(10)[:3])
    routes = FleetRoutes(fleet, "").routes() | {("GET", "/events"): hold_back}
    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        fleet.change("cellar", condition=Condition.SILENT, problem="It is away.")
        await tab.wait(f"{SUMMARY}.includes('cellar')")
        assert await tab.run("document.querySelector('#live').textContent") == "updated every 10 s"
        assert tab.complaints == []


@pytest.mark.long
async def test_the_gain_of_a_device_is_listed_and_drawn() -> None:
    fleet = StandIn(make_fleet(3))
    gain = Gain(verdict="gain", together=1.5, alone=2.0, rows=412, unit=HOSTILE)
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/#/bath")
        await tab.wait("document.querySelector('#live').textContent === 'live'")
        assert await tab.run("document.querySelector('#gain').hidden")
        fleet.change("bath", gain=gain)
        await tab.wait("document.querySelector('#gain').textContent.startsWith('25 % less error')")
        assert describe_gain(gain) in await tab.run("document.querySelector('#rows').textContent")
        widths = "[...document.querySelectorAll('#gain .bar')].map((bar) => bar.offsetWidth)"
        together, alone = await tab.run(widths)
        assert together / alone == pytest.approx(0.75, abs=0.02)
        fleet.change("bath", gain=Gain(verdict="too few rows"))
        await tab.wait("document.querySelector('#gain').textContent.includes('Too few rows')")
        fleet.change("bath", gain=Gain(verdict="too few rows", together=1.0, alone=2.0, rows=412))
        await tab.wait("document.querySelector('#gain p').textContent.includes('chance can')")
        together, alone = await tab.run(widths)
        assert together / alone == pytest.approx(0.5, abs=0.02)
        assert "less error" not in await tab.run("document.body.textContent")
        fleet.change("bath", gain=Gain(verdict="no gain", together=1.95, alone=2.0, rows=412))
        await tab.wait("document.querySelector('#gain p').textContent.startsWith('About the same')")
        fleet.change("bath", gain=counted_gain(90, Helped(early=60)))
        await tab.wait("document.querySelector('#gain').textContent.startsWith('Watched earlier')")
        assert tab.complaints == []


@pytest.mark.long
async def test_a_device_opens_and_closes_by_keyboard() -> None:
    async with shown(StandIn(make_fleet(3))) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        while await tab.run(FOCUSED) != "bath":
            await tab.press("Tab", 9)
        await tab.press("Enter", 13)
        await tab.wait(f"{FOCUSED} === 'bath' && document.activeElement.tagName === 'H2'")
        await tab.wait("document.querySelector('#details').textContent.includes('<b>others</b>')")
        assert (
            await tab.run("document.querySelector('#details code').textContent")
            == "gossipfl doctor"
        )
        await tab.press("Escape", 27)
        await tab.wait("document.querySelector('#device').hidden")
        assert await tab.run("document.activeElement.getAttribute('href')") == "#/bath"
        assert tab.complaints == []


@pytest.mark.long
async def test_the_owner_of_an_unusual_machine_can_say_that_this_was_normal() -> None:
    says = Prediction(target="condition", label="normal", learnt=1.0, level=0.3)
    unusual = evolve(
        says, label="unusual", since_s=NOW_S, column="flow", expected=2.1, measured=3.4
    )
    fleet, calls = StandIn([make_device("pump", predictions=(unusual,))]), []

    async def accept() -> str:
        calls.append("accept")
        return "1 event counts as normal from now on"

    async def describe() -> Overview:
        is_released = len(calls) == 2
        choice = Choice(
            name="alarms", title="it", key="k", sentence=HOSTILE, is_released=is_released
        )
        return Overview(tuple(list_outflow(Protection(secure_aggregation=True), {}, {})), (choice,))

    async def change(name: str, key: str | None) -> str:
        calls.append(f"{name} {key}")
        return "Done"

    def routes(server: PageServer) -> Routes:
        outflow = outflow_routes(describe, change)
        return FleetRoutes(fleet, server.token, accept=accept, outflow=outflow).routes()

    shown_text = "document.querySelector('#device').textContent"
    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        assert "flow, expected 2.1, is 3.4" in await tab.run(shown_text)
        await tab.run("document.querySelector('#device .action').click()")
        await tab.wait(f"{shown_text}.includes('counts as normal')")
        assert calls == ["accept"]
        fleet.change("pump", predictions=(evolve(says, label=None, learnt=0.627, level=None),))
        await tab.wait(f"{shown_text}.includes('learning what is normal')")
        assert "62 %" in await tab.run(shown_text)
        assert await tab.run("document.querySelector('#device .action').hidden")

        await tab.run("document.querySelector('#outflow summary').click()")
        for words in ("Release it", "Take back it", "Release it"):
            await tab.wait(f"document.querySelector('#outflow button')?.textContent === '{words}…'")
            if len(calls) < 3:
                await tab.run("document.querySelector('dialog')?.remove()")
                await tab.run("document.querySelector('#outflow button').click()")
                said = await tab.run("document.querySelector('dialog p').textContent")
                assert (said == HOSTILE) == (words == "Release it")
                await tab.run("document.querySelector('dialog .main').click()")
        assert calls[1:] == ["alarms k", "alarms None"]
        assert "group: summed" in await tab.run("document.querySelector('#outflow').textContent")
        assert tab.complaints == []


@pytest.mark.long
async def test_an_unsure_answer_is_no_class_of_the_user() -> None:
    unknown = make_prediction("unknown")
    unsure = evolve(unknown, label=None, share=0.62, unusual="flow")
    devices = [
        make_device("one", predictions=(unknown,)),
        make_device("two", predictions=(unsure,)),
    ]
    async with shown(StandIn(devices)) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        texts = (
            "[...document.querySelectorAll('#machine-rows .prediction p')].map(p => p.textContent)"
        )
        first, second = (await tab.run(f"{texts}.join('|')")).split("|")
        assert first.startswith("unknown97 %")
        assert second.startswith("not sure62 %, unusual: flow")
        assert tab.complaints == []


@pytest.mark.long
async def test_forecasts_without_a_past_have_no_hours_of_the_last_day() -> None:
    power = Prediction(target="power (kW)", value=0.5, unit="kW")
    fleet = StandIn([make_device("one", predictions=(power,))])
    hours = "document.querySelectorAll('#hours span').length"
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        assert await tab.run(hours) == 0
        fleet.change("one", predictions=(evolve(power, day=(0.4, 0.5)),))
        await tab.wait(f"{hours} > 0")
        assert tab.complaints == []


@pytest.mark.long
async def test_hostile_names_are_text() -> None:
    says = (make_prediction(HOSTILE, before="constructor"), make_prediction("__proto__"))
    alarms = (Alarm(rule=HOSTILE, since_s=NOW_S),)
    devices = [
        make_device(
            HOSTILE,
            Condition.TROUBLED,
            problem=HOSTILE,
            neighbours=(HOSTILE, "other"),
            predictions=says,
            alarms=alarms,
        ),
        make_device("other", neighbours=(HOSTILE, '"><script>document.title="broken"</script>')),
    ]
    async with shown(StandIn(devices)) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.run("document.querySelector('#rows a').click()")
        await tab.wait("!document.querySelector('#device').hidden")
        for place in ("#rows a", "#machine-rows a", "#device .prediction strong"):
            assert await tab.run(f"document.querySelector('{place}').textContent") == HOSTILE
        assert await tab.run("document.querySelector('#device h2').textContent") == HOSTILE
        assert (
            await tab.run("document.querySelectorAll('img, body script:not(#fleet)').length") == 0
        )
        assert await tab.run("document.title") == "(1) home – gossipfl"
        assert tab.complaints == []


@pytest.mark.long
async def test_nothing_is_cut_on_narrow_and_wide_screens() -> None:
    says = make_prediction("b" * 80), make_prediction("ok")
    devices = [*make_fleet(10), make_device("a" * 63, Condition.SILENT, predictions=says)]
    rows = "document.querySelectorAll('tbody tr, #machine-rows li, #classes')"
    fits = f"[...{rows}].every((e) => e.scrollWidth <= e.clientWidth)"
    async with shown(StandIn(devices)) as (_, port), open_browser() as tab:
        for width in (360, 800, 1000, 1200, 1400):
            await tab.resize(width, 700)
            for place in ("", f"#/{'a' * 63}"):
                await tab.open(f"http://127.0.0.1:{port}/{place}")
                await tab.run("document.querySelectorAll('details').forEach((e) => e.open = true)")
                assert await tab.run("document.documentElement.scrollWidth") <= width
                assert await tab.run(fits), width


@pytest.mark.long
async def test_machines_come_before_learning() -> None:
    fleet = StandIn(make_pumps())
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        assert "3 pumps are ok" in await tab.run(SUMMARY)
        first = f"{MACHINES}[2].textContent"
        assert (await tab.run(first)).startswith("pump3clogged")
        assert await tab.run(
            "document.querySelector('#machine-rows').checkVisibility()"
            " && document.querySelector('#rows').checkVisibility()"
        )
        fleet.change("pump4", alarms=(Alarm(rule="clogged for 10 min", since_s=NOW_S - 60),))
        await tab.wait(f"{MACHINES}[0].textContent.startsWith('pump4Alarm')")
        assert (await tab.run(SUMMARY)).startswith("Alarm at pump4: clogged since")
        quiet = Alarm(rule="clogged", since_s=NOW_S - 60, quiet_since_s=NOW_S - 30)
        fleet.change("pump4", alarms=(quiet,))
        await tab.wait(f"{MACHINES}[0].textContent.includes('clogged, but no new rows since')")
        assert await tab.run("document.querySelectorAll('.changed').length") == 0
        fleet.change("pump1", predictions=(make_prediction("clogged"),))
        await tab.wait("document.querySelector('.changed a')?.textContent === 'pump1'")
        assert await tab.run("document.title") == "(1) home – gossipfl"
        assert tab.complaints == []


@pytest.mark.long
async def test_a_machine_opens_and_closes_by_keyboard() -> None:
    async with shown(StandIn(make_pumps())) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        while await tab.run(FOCUSED) != "pump3":
            await tab.press("Tab", 9)
        await tab.press("Enter", 13)
        await tab.wait("document.querySelector('#device .prediction')")
        assert "clogged" in await tab.run("document.querySelector('#device .says').textContent")
        await tab.press("Escape", 27)
        await tab.wait("document.querySelector('#device').hidden")
        assert await tab.run("!!document.activeElement.closest('#machine-rows')")
        assert tab.complaints == []


@pytest.mark.long
async def test_a_class_has_one_colour_and_selects_its_machines() -> None:
    async with shown(StandIn(make_pumps())) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        drawn = (
            "[...new Set([...document.querySelectorAll('.strip rect')].map((e) => {look}))].length"
        )
        assert await tab.run(drawn.replace("{look}", "getComputedStyle(e).fill")) == 3
        assert await tab.run(drawn.replace("{look}", "e.textContent.split(',')[0]")) == 3
        await tab.run("[...document.querySelectorAll('#classes button')].at(-1).click()")
        assert await tab.run(f"[...{MACHINES}].map((e) => e.querySelector('a').textContent)") == [
            "pump3"
        ]
        assert tab.complaints == []


async def test_without_predictions_the_page_says_why() -> None:
    fleet = StandIn(make_fleet(3), unshown="Use `gossipfl cluster create`.")
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        assert await tab.run("document.querySelector('#machines').hidden")
        assert await tab.run("document.querySelector('#devices #unshown code').textContent") == (
            "gossipfl cluster create"
        )


@pytest.mark.long
async def test_a_change_is_confirmed_first() -> None:
    steering = Recorder()
    async with shown(StandIn(make_fleet(3)), steering) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/#/attic")
        await tab.run("document.querySelector('#details .action.grave').click()")
        assert "invite it again" in await tab.run("document.querySelector('dialog').textContent")
        assert steering.calls == []
        await tab.run("document.querySelector('dialog .main').click()")
        await tab.wait(
            "document.querySelector('dialog').textContent.includes('Done: revoke attic.')"
        )
        await tab.press("Escape", 27)
        await tab.wait("!document.querySelector('dialog')")
        assert steering.calls == ["revoke attic"]
        assert tab.complaints == []


@pytest.mark.long
async def test_an_address_can_contain_the_password(tmp_path: Path) -> None:
    file = tmp_path / "password"
    file.write_text("correct-horse\n")
    async with (
        shown(StandIn(make_fleet(3)), password_file=file) as (_, port),
        open_browser() as tab,
    ):
        await tab.open(f"http://me:correct-horse@127.0.0.1:{port}/#/attic")
        await tab.wait("document.querySelector('#details').textContent.includes('<b>others</b>')")


@pytest.mark.long
async def test_a_web_server_can_show_the_page_below_any_path() -> None:
    fleet = StandIn(make_fleet(3))

    def routes(server: PageServer) -> Routes:
        table = FleetRoutes(fleet, server.token).routes()
        return {(method, f"/app/x{path}"): handler for (method, path), handler in table.items()}

    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/app/x/#/attic")
        await tab.wait("document.querySelector('#live').textContent === 'live'")
        await tab.wait("document.querySelector('#details').textContent.includes('<b>others</b>')")
        assert tab.complaints == []


@pytest.mark.long
async def test_a_large_fleet_is_folded_until_a_device_is_searched_or_has_a_problem() -> None:
    says = (make_prediction("ok"),)
    fleet = StandIn(
        [make_device(f"pump{x}", Condition.LEARNING, predictions=says) for x in range(200)]
    )
    unfold = "document.querySelector('#machines .unfold').click()"
    search = "document.querySelector('#search')"
    async with shown(fleet) as (_, port), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        fleet.change("pump150", condition=Condition.TROUBLED, problem="Wet.")
        await tab.wait(f"{MACHINES}[0].textContent.startsWith('pump150')")
        assert await tab.run(f"{unfold}, {MACHINES}.length") == 200
        assert await tab.run(f"{unfold}, {MACHINES}.length") == 20
        await tab.run(f"{search}.value = 'pump199', {search}.dispatchEvent(new Event('input'))")
        assert await tab.run(f"{MACHINES}.length") == 1
        assert tab.complaints == []
