"""The pages of all demos, in a real browser, on a phone and on a desktop."""

import re

import pytest
import trio

from gossipfl.cli.demo_machines import KINDS
from gossipfl.lab.swarm import demo, pumps, rooms, thermostats, watched
from gossipfl.lab.swarm.page import SwarmPage
from gossipfl.operator.viewer import labelling
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.pretrained import network_or_skip

pytestmark = [pytest.mark.long, pytest.mark.skipif(PROGRAM is None, reason="no Chromium")]

# What a page shows if a script has met a value that it did not expect, or a sentence a 0.
LEAKED = re.compile(r"\b(undefined|null|NaN|Infinity)\b|\[object|`|judged 0 rows")


async def read_page(tab, address, ready):
    """Its text on a desktop.  ready: the selector of what is drawn last."""
    for width in (360, 1280):
        await tab.resize(width, 900)
        await tab.open(f"{address}?{width}")
        await tab.wait(f"document.querySelector('{ready}')")
        text = await tab.run("document.body.innerText")
        assert LEAKED.findall(text) == []
        assert await tab.run("document.documentElement.scrollWidth") <= width
        assert width > 360 or await tab.find_small_controls() == []
    assert tab.complaints == []
    return text


@pytest.mark.parametrize(
    ("name", "fault", "own_pages"),
    [("rooms", "iced evaporator", 2), ("pumps", "clogged", 0), ("cameras", "gate open", 2)],
)
async def test_the_pages_of_a_demo_show_its_fault(tmp_path, monkeypatch, name, fault, own_pages):
    if name == "cameras":
        network_or_skip()
    monkeypatch.setattr(rooms, "READ_S", 0.0)
    monkeypatch.setattr(pumps, "LEARN_S", 5.0)
    monkeypatch.setattr(pumps, "INTERVAL_S", 0.3)
    monkeypatch.setattr(watched, "ADDRESS", "127.0.0.1:0")
    monkeypatch.setattr(watched, "PATIENCE_S", 900.0)
    monkeypatch.setattr(labelling, "ANSWER_S", 900.0)
    shown = {}
    concluded = trio.Event()

    def show(view, event):
        shown[event] = view
        if event.startswith("The page stays"):
            concluded.set()

    demonstration = KINDS[name](tmp_path, 0, show, lambda *_: None)
    async with trio.open_nursery() as nursery, open_browser() as tab:
        nursery.start_soon(demonstration.run, 900.0)
        with trio.fail_after(900):
            await concluded.wait()
        (address,) = re.findall(r"Watch the machines at (\S+)", " ".join(shown))
        assert fault in await read_page(tab, address, "#machine-rows li")
        pages = {each.page for each in shown[""].devices} - {""}
        assert len(pages) == own_pages
        texts = [await read_page(tab, page, ".curves[data-drawn]") for page in pages]
        assert not pages or fault in " ".join(texts)
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("name", ["wearables", "thermostats"])
async def test_the_page_of_a_swarm_demo_has_its_chart(tmp_path, monkeypatch, name):
    monkeypatch.setattr(demo, "TRAINED_ON", (1, 3, 4))
    page = SwarmPage(demo.TESTED_ON if name == "wearables" else "")
    with page.served("127.0.0.1:0"):
        if name == "wearables":
            await trio.to_thread.run_sync(demo.run_demo, tmp_path, 0, page)
        else:
            await trio.to_thread.run_sync(
                lambda: thermostats.run_thermostats(tmp_path, 0, 3, page=page)
            )
        async with open_browser() as tab:
            assert "This run has ended" in await read_page(tab, page.address, "#errors svg")
