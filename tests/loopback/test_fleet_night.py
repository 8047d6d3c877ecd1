"""Real nodes, `gossipfl watch` and a browser: what the pages remember of the night."""

import json
import subprocess
import tempfile
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import ModelSpec
from gossipfl.topologies.complete import Complete
from tests.equipment.mosquitto import MOSQUITTO, free_port, mosquitto
from tests.loopback.test_alarm_record import ask_quietly
from tests.loopback.test_fleet_page import address_of, element, until
from tests.loopback.test_monitoring import kill
from tests.loopback.test_reminders import GOSSIPFL, ask, publish
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")

FAST = "--interval-s", "0.2", "--settle-s", "0.2", "--folder-interval-s", "0.5"
# Long ago, so that the words for its days do not depend on the time of the test.
MIDNIGHT = datetime(2024, 3, 2, tzinfo=UTC)
ACROSS_MIDNIGHT = "held from 1 March 2024 23:50 to 2 March 2024 00:10"


def add_rows(file: Path, minutes: range, air: float) -> None:
    """minutes: after midnight."""
    with file.open("a") as rows:
        for minute in minutes:
            time = MIDNIGHT + timedelta(minutes=minute)
            wind = minute * 7 % 11
            rows.write(f"{time:%Y-%m-%dT%H:%MZ},{air + minute % 3 / 10},{wind},{3 * wind + 1}\n")


@pytest.fixture
def swarm(monkeypatch, tmp_path) -> Iterator[Swarm]:
    monkeypatch.setenv("TZ", "UTC")
    monkeypatch.setenv("HOME", str(tmp_path))
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as short_path:
        names = "attic", "bath"
        files = [Path(short_path) / f"{name}.csv" for name in names]
        for file in files:
            file.write_text("time,air,wind,power\n")
            add_rows(file, range(-400, -60), 4)
        manifest = make_manifest("home", ModelSpec(target=("power",)), like=files[0])
        manifest = evolve(manifest, show_predictions=True)
        swarm = Swarm(Path(short_path), manifest, from_files(files), names=names)
        swarm.link_by_topology(Complete())
        yield swarm


@asynccontextmanager
async def running(*words: object) -> AsyncIterator[None]:
    """A command that ends as with Ctrl-C."""
    command = [*GOSSIPFL, *map(str, words)]
    run = partial(trio.run_process, stdout=subprocess.DEVNULL, deliver_cancel=kill, check=False)
    async with trio.open_nursery() as nursery:
        process = await nursery.start(run, command)
        yield
        process.terminate()


@asynccontextmanager
async def watching(swarm: Swarm, tab: Tab) -> AsyncIterator[None]:
    port = free_port()
    words = ["watch", "--no-mdns", "--preset", "local", "--cluster", swarm.directory / "cluster"]
    async with running(*words, "--page", port, "--peer", address_of(swarm.members[0])):
        await visit(tab, port)
        yield


async def visit(tab: Tab, port: int) -> None:
    while "errorText" in await tab.call("Page.navigate", url=f"http://127.0.0.1:{port}/"):  # noqa: ASYNC110
        await trio.sleep(0.5)
    await until(tab, element("#rows tr"))


async def see(tab: Tab, selector: str, text: str) -> None:
    shown = f"{element(selector)}?.textContent.replaceAll('\\u2060', '')"
    await until(tab, f"{shown}?.includes({json.dumps(text)})")


async def fleet_journal() -> str:
    done = await trio.run_process([*GOSSIPFL, "journal", "--fleet"], capture_stdout=True)
    return " ".join(done.stdout.decode().split())


async def draw(tab: Tab, path: Path) -> None:
    """On a phone and on a desktop."""
    for width in (390, 1280):
        await tab.resize(width, 1500)
        await until(tab, f"document.documentElement.scrollWidth <= {width}")
        await tab.draw(path.with_name(f"{path.name}-{width}.png"))


async def wait_for_status(state: Path, text: str) -> None:
    while text not in " ".join((await ask_quietly(state)).split()):  # noqa: ASYNC110
        await trio.sleep(0.5)


async def test_alarms_of_the_night_stay_until_somebody_has_seen_them(swarm, tmp_path):
    attic, bath = swarm.members
    file, page = swarm.directory / "attic.csv", free_port()
    with trio.fail_after(600):
        async with open_browser() as tab:
            try:
                await swarm.start(attic, *FAST, "--alarm", "air > 8", "--page", str(page))
                await swarm.start(bath, *FAST)
                async with watching(swarm, tab):
                    await wait_for_status(attic.home, "“air > 8” watches")
                    await until(tab, f"{element('#learnt a')}?.checkVisibility()")
                    await tab.run(f"{element('#learnt a')}.focus()")
                    add_rows(file, range(-60, -50), 12)
                    await see(tab, "#summary", "Alarm at attic: air > 8")
                    assert await tab.run("document.activeElement.textContent") == "attic"
                # One alarm ends while `watch` is off, and another one begins and ends.
                add_rows(file, range(-50, -30), 4)
                await wait_for_status(attic.home, "23:00 to 1 March 2024 23:10")
                add_rows(file, range(-30, -10), 4)
                add_rows(file, range(-10, 10), 12)
                await wait_for_status(attic.home, "air > 8, since")
                add_rows(file, range(10, 30), 4)
                text = f"air > 8 held repeatedly, last {ACROSS_MIDNIGHT.removeprefix('held ')}"
                await wait_for_status(attic.home, text)
                await attic.stop()
                await swarm.start(attic, *FAST, "--alarm", "air > 9", "--page", str(page))

                for _ in range(2):  # a restart repeats nothing
                    async with watching(swarm, tab):
                        await see(tab, "#summary", f"Ended alarm at attic: {text}.")
                        await draw(tab, tmp_path / "ended")
                        await tab.run("location.hash = 'attic'")
                        await until(tab, "document.querySelectorAll('#events li').length === 2")
                        await see(tab, ".journal", ACROSS_MIDNIGHT)
                journal = await fleet_journal()
                assert journal.count("attic: alarm “air > 8”") == 2
                assert journal.count("“air > 8” has ended") == 2
                assert ACROSS_MIDNIGHT in journal

                await visit(tab, page)
                await see(tab, "#summary", f"Ended alarm at attic: {text}.")
                await until(tab, "document.querySelectorAll('#events li').length === 2")
                await draw(tab, tmp_path / "device")
                await tab.run(f"{element('.seen')}.click()")
                await until(tab, f"!{element('.seen')}")
                assert "held repeatedly" not in await ask(attic.home, "status")
                async with watching(swarm, tab):
                    await until(tab, f"!{element('.seen')}")
            finally:
                with trio.CancelScope(shield=True):
                    await swarm.stop()


@pytest.mark.skipif(MOSQUITTO is None, reason="needs Mosquitto")
async def test_an_alarm_outlasts_its_broker_and_is_logged_once(swarm, tmp_path):
    state, broker, port = tmp_path / "state", free_port(), free_port()
    node = ["node", "--state", state, "--no-mdns", "--listen", "127.0.0.1:0", "--machine", "room"]
    node += ["--data", f"mqtt://127.0.0.1:{broker}/room/#", "--target", "power"]
    rules = "air > 8", "air > 8 for 1 s"

    async def measure_until(air: float, selector: str, text: str) -> None:
        async def measure() -> None:
            while True:
                await publish(broker, "room/air", json.dumps({"temperature": air}))
                await trio.sleep(0.5)

        with mosquitto(tmp_path, broker, "allow_anonymous true"):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(measure)
                await see(tab, selector, text)
                nursery.cancel_scope.cancel()

    with trio.fail_after(600):
        async with open_browser() as tab, running(*node, *(f"--alarm={x}" for x in rules)):
            while not (state / "status.sock").exists():  # noqa: ASYNC110
                await trio.sleep(0.5)
            async with running("watch", "--no-mdns", "--page", port):
                await visit(tab, port)
                await measure_until(12, "#device", "air > 8 for 1 s")
                await see(tab, "#summary", "Silence at room")
                await see(tab, "#summary", "Alarm at room: air > 8")
                assert "has ended" not in await fleet_journal()
                await measure_until(4, "#device", "within the limit since")
                journal = await fleet_journal()
                assert journal.count("room: alarm “air > 8") == 2
                # An end needs five minutes of rows within the limit, and a gap is not part of them.
                # The silence has ended, which the journal can say already.
                assert "” has ended" not in journal
