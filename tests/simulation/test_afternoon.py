"""Three turbines, one of them new, and then its next week: what both pages and `status` say.

The nodes run in virtual time, which stands still while a real Chromium reads their pages.
Its screenshots are left in the test's temporary folder.
"""

import json
import math
import os
import re
from datetime import datetime, timedelta
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import frozen

from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import serving
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted, Machine
from tests.simulation.test_answers import facts

pytestmark = [
    pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed"),
    pytest.mark.long,
]

START = datetime(2025, 6, 1)
DAY_ROWS = 144
CALM = 5.5
# Longer than the time between two reports to a viewer.
REPORT_S = 100
SIZES = {"phone": (390, 1500), "desktop": (1280, 1000)}


def power(wind):
    """In kW. It rises with the cube of the wind, and levels off at the rated power."""
    return 2000 * np.tanh(np.maximum(wind**3 - 20, 0) / 1300)


class Turbine:
    """A log with a row every ten minutes. The air has no effect."""

    def __init__(self, path: Path, seed: int) -> None:
        self.path = path
        self._lines: list[str] = []
        self._rng = np.random.default_rng(seed)

    def add_day(self, weakest: float, strongest: float) -> None:
        rng = self._rng
        swing = (1 + np.sin(np.arange(DAY_ROWS) / 9 + rng.uniform(0, 7))) / 2
        share = 0.85 * swing + rng.uniform(0, 0.15, DAY_ROWS)
        for wind in weakest + (strongest - weakest) * share:
            time = START + timedelta(minutes=10 * len(self._lines))
            measured = power(wind) + rng.normal(0, 3 * wind)
            self._lines.append(f"{time},{rng.normal(15, 3):.1f},{wind:.2f},{measured:.1f}")
        header = "time,air [°C],wind [m/s],power [kW]"
        self.path.write_text("\n".join([header, *self._lines, ""]), "utf-8")
        os.utime(self.path, (1e9 + len(self._lines),) * 2)  # long ago, so it counts as complete


@frozen
class Seen:
    """heading, text: of the part about the gain.  above: all text at the top of the page."""

    heading: str
    text: str
    above: str
    outcomes: dict[str, str]
    data: dict


async def read_page(url: str, part: str, route: str, picture: Path) -> Seen:
    section = f"document.querySelector('{part}')"
    async with open_browser() as tab:
        for name, (width, height) in SIZES.items():
            await tab.resize(width, height)
            await tab.open(f"{url}?{name}")
            drawn = f"{section}?.querySelector('.profile svg, #errors svg')"
            await tab.wait(f"location.search === '?{name}' && {drawn}")
            await tab.draw(picture.with_name(f"{picture.name}-{name}.png"))
            assert await tab.run("document.documentElement.scrollWidth") <= width
            assert await tab.run(f"{section}.getBoundingClientRect().top") < 250
        rows = "[...document.querySelectorAll('#learnt-rows tr')]"
        pairs = f"{rows}.map(({{ dataset }}) => [dataset.name, dataset.outcome])"
        seen = Seen(
            heading=await tab.run(f"{section}.querySelector('h2').textContent"),
            text=await tab.run(f"{section}.innerText"),
            above=await tab.run("document.querySelector('header').innerText"),
            outcomes=dict(await tab.run(pairs)),
            data=json.loads(await tab.run(f"fetch('{route}').then((reply) => reply.text())")),
        )
        assert tab.complaints == []
        return seen


async def look(clock, viewer, device: Machine, folder: Path, number: int) -> tuple[Seen, Seen]:
    """The fleet's page and the device's. The browser has a thread with a real clock."""
    clock.autojump_threshold = math.inf
    own_url = device.found("page.ready")[-1]["address"]
    async with serving(FleetRoutes(viewer, "", timeline=viewer.timeline).routes()) as (_, port):
        pages = (
            (f"http://127.0.0.1:{port}/", "#together", "timeline", folder / f"fleet-{number}"),
            (own_url, "#reward", "profile", folder / f"device-{number}"),
        )
        fleet, own = [await trio.to_thread.run_sync(trio.run, read_page, *each) for each in pages]
    clock.autojump_threshold = 0
    return fleet, own


def errors_at(profile: dict, wind: float) -> tuple[float, float]:
    """How far the lines with the cluster and alone lie from the power curve."""
    lines = (np.interp(wind, profile["readings"], profile[name]) for name in ("together", "alone"))
    together, alone = (abs(each - power(wind)) for each in lines)
    return together, alone


def saving_in(text: str) -> int:
    match = re.search(r"(\d+) % less error than alone on (the last 1,000|1,000 recent) rows", text)
    assert match, text
    return int(match[1])


def check_calm_days(fleet: Seen, own: Seen, status: str) -> None:
    """Its own rows cannot show the gain yet."""
    learnt = r"learnt these cases only from others: wind[^,]* above 5\.\d+"
    assert re.search(f"{learnt}$", status)
    assert re.search(learnt, own.heading)
    assert "young has learnt what happens in conditions that only others have met" in fleet.heading
    assert "wind" not in fleet.text + json.dumps(fleet.data)
    assert fleet.outcomes["young"] == "unknown"
    assert "predict" not in fleet.above

    for part in ("power in kW", "wind in m/s", "with the cluster", "alone", "its own rows"):
        assert part in own.text
    assert re.search(r"at [\d.]+ m/s it answers [\d,]+ kW with the cluster, and", own.text)
    assert own.data["own_range"][1] <= CALM
    together, alone = errors_at(own.data, 10)
    assert together < 150
    assert alone > 400


def check_next_week(fleet: Seen, own: Seen, status: str) -> None:
    saving = saving_in(status)
    assert saving > 30
    assert saving_in(own.heading) == saving
    # The old turbines are near the limit of "about the same", and can stand in the headline too.
    named = r"The cluster has helped (young: |.*, the most for young\.)"
    assert re.match(named, fleet.heading)
    shown = re.search(r"(\d+) % less error than alone on .*1,000", fleet.heading)
    assert abs(int(shown[1]) - saving) <= 1  # errors are sent with three digits
    assert fleet.outcomes["young"] == "less"
    # The outcome of an old turbine is chance, but it rests on enough rows.
    assert fleet.outcomes.keys() == {"north", "south", "young"}
    assert "too few" not in fleet.text.lower()
    assert own.data["own_range"][1] > 11
    assert max(errors_at(own.data, 10)) < 150


async def test_the_pages_and_the_status_say_what_a_new_turbine_gains(
    tmp_path, monkeypatch, autojump_clock
):
    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    monkeypatch.setattr("time.time", lambda: NOW_S + autojump_clock.current_time())
    north, south, young = (Turbine(tmp_path / f"{seed}.csv", seed) for seed in range(3))
    for strongest in (9, 14, 6, 12, 8, 15, 7, 11, 13, 10) * 2:
        north.add_day(1, strongest)
        south.add_day(1, strongest)
    for _ in range(2):
        young.add_day(0.5, CALM)
    cluster.found_by("north", data=str(north.path), target="power", machine=["north"])
    cluster.admit("south", data=str(south.path))
    device = cluster.admit("young", data=str(young.path), page="127.0.0.1:0")
    async with cluster.open():
        await trio.sleep(30)
        viewer = cluster.watch()
        await until(lambda: "only from" in facts(device).get("gain", ""), within_s=300, every_s=5)
        await trio.sleep(2 * REPORT_S)
        pages = await look(autojump_clock, viewer, device, tmp_path, 1)
        check_calm_days(*pages, facts(device)["gain"])

        for strongest in (6, 7, 10, 8, 13, 9, 7):
            young.add_day(2, strongest)
            await trio.sleep(40)
        await trio.sleep(REPORT_S)
        pages = await look(autojump_clock, viewer, device, tmp_path, 2)
        check_next_week(*pages, facts(device)["gain"])
