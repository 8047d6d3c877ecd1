"""An owner teaches a real node from nothing, with only its page in a real browser."""

import json
from contextlib import asynccontextmanager

import pytest
import trio

import gossipfl
from tests.equipment.mosquitto import free_port
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import ask

pytestmark = [pytest.mark.long, pytest.mark.skipif(PROGRAM is None, reason="no Chromium")]

QUICK = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.2}
LISTED = "[...document.querySelectorAll('#lessons strong')].map((each) => each.textContent)"
# The next reply to a lesson is lost after the node has stored it.
LOSE_REPLY = """{
  const usual = fetch;
  fetch = async (address, options) => {
    const answer = await usual(address, options);
    if (!String(address).endsWith('/learn')) return answer;
    fetch = usual;
    throw new TypeError('lost');
  };
}"""
NOTE_LOSSES = """{
  window.wasLost = false;
  const note = () => { wasLost ||= document.body.classList.contains('outdated'); };
  new MutationObserver(note).observe(document.body, { attributes: true });
}"""


@asynccontextmanager
async def running(folder, port, target):
    node = gossipfl.Node(folder / "state", target=target, page=str(port), **QUICK)
    await trio.to_thread.run_sync(node.start)
    try:
        yield node
    finally:
        await trio.to_thread.run_sync(node.stop)


async def see(tab, selector, text):
    await tab.wait(
        f"document.querySelector('{selector}')?.textContent.includes({json.dumps(text)})"
    )


async def fill(tab, selector, text):
    await tab.wait(f"document.querySelector('{selector}')")
    await tab.run(f"{{ const x = document.querySelector('{selector}'); x.focus(); x.select(); }}")
    await tab.call("Input.insertText", text=str(text))


async def click(tab, selector):
    await tab.run(f"document.querySelector('{selector}').click()")


async def teach(tab, value, **readings):
    """Returns the receipt."""
    for name, reading in readings.items():
        await fill(tab, f"#readings [name={name}]", reading)
    await fill(tab, "#teach [type=text]", value)
    await tab.run("document.querySelector('#receipt').replaceChildren()")
    await tab.press("Enter", 13)
    await tab.wait("document.querySelector('#receipt').textContent")
    return await tab.run("document.querySelector('#receipt').textContent")


async def name_reading(tab, name, value):
    await fill(tab, ".added:last-child label:first-child input", name)
    await fill(tab, ".added:last-child label:last-child input", value)


async def read_curves(port):
    fleet = json.loads((await ask(port, "/fleet")).text)
    (name,) = fleet["order"]
    now_s = fleet["now_s"]
    query = f"name={name}&since={now_s - 900}&until={now_s + 1}"
    columns = json.loads((await ask(port, f"/curves?{query}")).text)["columns"]
    return {each["name"]: {*each.get("max", each["mean"])} - {None} for each in columns}


async def test_classes_are_taught_from_nothing_on_a_phone(tmp_path):
    port = free_port()
    async with running(tmp_path, port, "state"), open_browser() as tab:
        await tab.resize(360, 900)
        await tab.open(f"http://127.0.0.1:{port}/")
        await see(tab, "#trial-answer", "it needs 12 more lessons")
        assert not await tab.run("document.querySelector('#teach details').checkVisibility()")
        await name_reading(tab, "air", 3)
        assert (await teach(tab, "cold")).startswith("Stored cold")
        await see(tab, "#trial-answer", "it needs 11 more lessons")
        await tab.wait("!document.querySelector('.added')")
        for air in (4, 25, 2, 27, 5, 22, 1, 29, 6, 24, 0):
            await teach(tab, "warm" if air > 15 else "cold", air=air)
        await see(tab, "#trial output", "cold")

        await see(tab, ".curves", "air")  # they come with the first definition
        new_class = "<b>" + "very" * 20
        await click(tab, "#readings > button")
        await name_reading(tab, "door", 1)
        receipt = await teach(tab, new_class, air=60)
        assert receipt.startswith(f"Stored {new_class}")
        assert "It is stored, and waits" in receipt
        assert "`" not in receipt
        await tab.open(f"http://127.0.0.1:{port}/?again")
        await see(tab, "#teach .actions", new_class)
        await see(tab, "#lessons li", "air 60door 1")
        await tab.wait("document.querySelector('#readings [name=door]')")
        assert await tab.run("document.documentElement.scrollWidth") <= 360


async def test_each_press_is_one_lesson_that_can_be_undone_after_a_restart(tmp_path):
    port = free_port()
    async with open_browser() as tab:
        async with running(tmp_path, port, "heat") as node:
            await tab.open(f"http://127.0.0.1:{port}/")
            await tab.run(NOTE_LOSSES)
            rows = [{"air": 10 + number * 7 % 16} for number in range(16)]
            values = [row["air"] / 2 + 15 for row in rows]
            await trio.to_thread.run_sync(lambda: node.learn(values, readings=rows))
            await see(tab, "#trial-answer", "heat:")
            await see(tab, ".curves", "air")  # they come with the first definition
            await see(tab, "#live", "live")
            assert not await tab.run("wasLost")

            assert "repeats" not in await teach(tab, 21.25, air=12.5)
            assert "repeats an earlier lesson" in await teach(tab, 21.25)
            await tab.run(LOSE_REPLY)
            assert "has not replied" in await teach(tab, 210, air=99)
            assert "210 is far from the other" in await teach(tab, 210)
            await see(tab, "#lessons h3", "19 stored")
            curves = await read_curves(port)
            assert 99 in curves["air"]
            assert 210 in curves["heat"]
            await click(tab, "#receipt button")
            await see(tab, "#lessons h3", "18 stored")
            curves = await read_curves(port)
            assert 99 not in curves["air"]
            assert 210 not in curves["heat"]

        async with running(tmp_path, port, "heat"):
            assert (await tab.run(LISTED))[:2] == ["21.25", "21.25"]
            await click(tab, "#lessons li:nth-child(3) button")  # a program's lesson without an id
            await see(tab, "#lessons h3", "17 stored")
            assert (await tab.run(LISTED))[:3] == ["21.25", "21.25", f"{values[-2]:g}"]
            await see(tab, "#live", "live")

            for path in "/teaching", "/undo":
                json_only = {"content_type": "application/json"}
                assert (await ask(port, path, "POST", b"{}", **json_only)).status == 403
                assert (await ask(port, path)).status == 405
