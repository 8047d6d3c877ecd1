"""The top of a device's own page, in a real browser."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import numpy as np
import pytest
from attrs import evolve

from gossipfl.answers.assessing.profile import Profile
from gossipfl.data.schema import Schema
from gossipfl.learning.answers.scoring import Scorer
from gossipfl.learning.answers.table import Answers
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.verdicts import Gain
from gossipfl.monitoring.page.answer_routes import ROWS_SHOWN, DeviceAnswers, answer_routes
from gossipfl.monitoring.page.profile_routes import profile_routes
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser
from tests.monitoring.page.client import serving
from tests.monitoring.page.rooms import NOW_S, Rooms
from tests.monitoring.page.test_browser import HOSTILE

pytestmark = [
    pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed"),
    pytest.mark.long,
]

ROWS = 400
REWARD = "document.querySelector('#reward')"
CANNOT_TELL = "Cannot tell yet whether the cluster helps"
GAIN = Gain(
    verdict="gain",
    together=1.64,
    alone=2.0,
    least=0.05,
    most=0.3,
    rows=140,
    basis="last",
    unit="kW",
    ranges_from_others=("outside below -2",),
)


def heat() -> DeviceAnswers:
    rng = np.random.default_rng(0)
    hours = np.arange(ROWS)
    truth = 40 + 12 * np.sin(hours * np.pi / 12) + 8 * np.sin(hours / 30)
    lanes = (np.float32(truth + rng.normal(0, noise, ROWS))[:, None] for noise in (1, 1.3, 1.8))
    return DeviceAnswers(
        schema=Schema(columns=("outside",), target="heat [kW]"),
        scorer=Scorer(Sequential(Dense(1), shape=(1,), loss="squared-error"), "kW"),
        answers=Answers(hours, NOW_S - 3600.0 * hours[::-1], *lanes),
        basis="last",
    )


def states() -> DeviceAnswers:
    """Rows without dates and without a twin. Every 20th answer is wrong."""
    numbers = np.arange(ROWS)
    truth = numbers // 17 % 3
    said = np.eye(3, dtype=np.float32)[(truth + (numbers % 20 == 0)) % 3]
    return DeviceAnswers(
        schema=Schema(columns=("ampere",), target="state", classes=("idle", "running", HOSTILE)),
        scorer=Scorer(Sequential(Dense(3), shape=(1,), loss="cross-entropy")),
        answers=Answers(numbers, numbers - 1e9, np.float32(truth)[:, None], said, said * np.nan),
        basis="newest",
    )


@asynccontextmanager
async def showing(
    rooms: Rooms, found: list[DeviceAnswers], width: int, profile: Profile | None = None
) -> AsyncIterator[Tab]:
    """found: its last entry is served."""

    async def read_profile() -> Profile | None:
        return profile

    offers = {"answers": answer_routes(lambda: found[-1]), "profile": profile_routes(read_profile)}
    async with (
        serving(lambda server: rooms.routes(server, **offers)) as (_, port),
        open_browser() as tab,
    ):
        await tab.resize(width, 900)
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.wait(f"!{REWARD}.hidden")
        yield tab
        assert tab.complaints == []


def count(selector: str) -> str:
    return f"{REWARD}.querySelectorAll('{selector}').length"


async def test_the_page_begins_with_the_gain_both_curves_and_how_to_invite():
    async with showing(Rooms(gain=GAIN), [heat()], 1280) as tab:
        text = await tab.run(f"{REWARD}.textContent")
        assert text.startswith("18 % less error than alone on the last 140 rows")
        assert "only from others: outside below -2" in text
        assert "gossipfl cluster invite" in text
        for line in ("measured", "predicted", "together", "alone"):
            box = f"{REWARD}.querySelector('path.{line}').getBoundingClientRect()"
            assert await tab.run(f"{box}.width > 300 && {box}.bottom < 600")
        steps = f"{REWARD}.querySelector('path.measured').getAttribute('d').split('L').length"
        assert await tab.run(steps) == ROWS_SHOWN
        assert not await tab.run("document.querySelector('#gain').checkVisibility()")


async def test_the_page_says_how_far_lessons_change_the_answers_while_they_do():
    note = f"the newest lessons change the answer for 20 % of the stored rows, by 4 {HOSTILE}"
    line = "document.querySelector('#quick-layer')"
    rooms = Rooms(gain=GAIN)
    async with showing(rooms, [heat()], 1280) as tab:
        await tab.run("location.hash = '#/room1'")
        assert not await tab.run(f"{line}.checkVisibility()")
        rooms.fleet.change("room1", quick_layer=note)
        await tab.wait(f"{line}.checkVisibility()")
        assert await tab.run(f"{line}.textContent") == f"T{note[1:]}."
        rooms.fleet.change("room1", quick_layer="")
        await tab.wait(f"{line}.hidden")


async def test_wide_names_of_classes_stay_within_their_chart_on_a_phone():
    schema = evolve(states().schema, classes=("idle", "running", "WARM WINDOW OPEN"))
    async with showing(Rooms(), [evolve(states(), schema=schema)], 360) as tab:
        lefts = f"[...{REWARD}.querySelectorAll('.targets text')].map((x) => x.getBBox().x)"
        assert min(await tab.run(lefts)) >= 0


async def test_a_lone_device_shows_its_classes_on_a_phone_once_it_has_answers():
    rooms = Rooms(neighbours=())
    found = [evolve(states(), answers=None)]
    async with showing(rooms, found, 390) as tab:
        assert (
            await tab.run(f"{REWARD}.querySelector('h2').textContent") == "This device learns alone"
        )
        assert await tab.run(count("svg")) == 0
        found.append(states())
        for room in ("room1", "room2", "room3"):
            rooms.fleet.change(room, accuracy=0.95)
        await tab.wait(count("circle"))
        assert await tab.run(count("circle.wrong")) == ROWS_SHOWN // 20
        assert "picked for each class" in await tab.run(f"{REWARD}.textContent")
        assert await tab.run(count("img, [data-key=alone]")) == 0
        assert await tab.run("document.documentElement.scrollWidth") == 390


@pytest.mark.parametrize(
    ("verdict", "rows", "heading", "reason", "tone"),
    [
        ("worse", 140, "50 % more error than alone on the last 140 rows", "", "more"),
        ("no gain", 140, CANNOT_TELL, "Chance can explain the difference.", "unknown"),
        ("too few rows", 8, CANNOT_TELL, "Too few rows to tell.", "unknown"),
    ],
)
async def test_a_loss_leads_only_with_its_verdict(verdict, rows, heading, reason, tone):
    gain = evolve(GAIN, verdict=verdict, together=3.0, rows=rows, ranges_from_others=())
    async with showing(Rooms(gain=gain), [heat()], 1280) as tab:
        assert await tab.run(f"{REWARD}.querySelector('h2').textContent") == heading
        text = await tab.run(f"{REWARD}.textContent")
        assert reason in text
        assert re.search(r"3\.00 .*with the cluster, 2\.00 .*alone", text)
        assert await tab.run(f"{REWARD}.dataset.outcome") == tone


async def test_the_profile_of_classes_has_their_names_as_text(tmp_path):
    readings = np.linspace(0, 12, 80)
    profile = Profile(
        schema=states().schema,
        column="ampere",
        readings=readings,
        together=readings // 4.1,
        alone=np.minimum(readings // 4.1, 1),
        own_readings=readings[:50],
        own_targets=readings[:50] // 4.1,
    )
    async with showing(Rooms(gain=GAIN), [states()], 390, profile) as tab:
        await tab.wait(count(".profile path.alone"))
        await tab.draw(tmp_path / "classes.png")
        text = await tab.run(f"{REWARD}.querySelector('.profile').textContent")
        assert f"“{HOSTILE}” with the cluster, and “running” alone" in text
        assert await tab.run(count("img")) == 0
        assert await tab.run("document.documentElement.scrollWidth") == 390


async def test_cases_from_others_lead_and_a_chart_hides_no_outlier():
    found = heat()
    found.answers.targets[-20] = 8500
    rooms = Rooms(gain=evolve(GAIN, verdict="no gain", alone=1.66), faulty_rows=1)
    async with showing(rooms, [found], 1280) as tab:
        text = await tab.run(f"{REWARD}.textContent")
        assert text.startswith("This device has learnt these cases only from others: outside")
        for part in ("error 1.64 kW with the cluster", "Faulty rows in the log: 1.", "8,500 ▲"):
            assert part in text
