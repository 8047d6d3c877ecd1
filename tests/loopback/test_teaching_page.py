"""An owner teaches a real node from nothing, with only its page in a real browser."""

import json
import re
import threading
from contextlib import asynccontextmanager

import pytest
import trio

import gossipfl
from gossipfl.node import device
from tests.equipment.mosquitto import free_port
from tests.monitoring.page.browser import PROGRAM, open_browser
from tests.monitoring.page.client import ask

pytestmark = [pytest.mark.long, pytest.mark.skipif(PROGRAM is None, reason="no Chromium")]

QUICK = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.2}
LISTED = "[...document.querySelectorAll('#lessons strong')].map((each) => each.textContent)"
FIELDS = "[...document.querySelectorAll('#readings [name]')].map((x) => [x.name, x.value])"
NOTE_TOPS = """{
  window.tops = [];
  const top = document.querySelector('#summary');
  new MutationObserver(() => tops.push(top.textContent)).observe(top, { childList: true });
}"""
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
async def running(folder, port, target, **settings):
    node = gossipfl.Node(folder / "state", target=target, page=str(port), **QUICK, **settings)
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


async def read(tab, selector):
    return await tab.run(f"document.querySelector('{selector}').textContent")


async def teach_first_lessons(tab):
    """Only the second reading, `air`, matters. The twelfth lesson has an open window."""
    await name_reading(tab, "window", "closed")
    await click(tab, "#readings > button")
    await name_reading(tab, "air", "3 °C")
    await teach(tab, "ok")
    await tab.wait("!document.querySelector('.added')")
    for place, air in enumerate((4, 25, 2, 27, 5, 22, 1, 29, 6, 24, 26)):
        window = "closed" if place % 3 == 2 else "open"
        await teach(tab, "clogged" if air > 15 else "ok", window=window, air=f"{air} °C")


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
        await see(tab, "#trial-answer", f"class {new_class} yet. It needs 4 more lessons with it.")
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


async def test_the_form_keeps_what_was_typed_when_the_first_model_comes(tmp_path, monkeypatch):
    may_compile = threading.Event()
    monkeypatch.setattr(device, "compile_model", lambda *_: may_compile.wait())
    port = free_port()
    async with running(tmp_path, port, "state"), open_browser() as tab:
        try:
            await tab.open(f"http://127.0.0.1:{port}/")
            assert (await read(tab, "#summary")).endswith(" has not begun to learn.")
            assert "well" not in await read(tab, "#summary")
            await see(tab, "#trial-answer", "it needs 12 more lessons")
            assert await teach(tab, "ok") == "Type at least one reading."
            await teach_first_lessons(tab)
            await see(tab, "#trial-answer", "The model is being made")
            assert "12 stored" in await read(tab, "#lessons h3")
        finally:
            may_compile.set()
        await see(tab, "#trial output", "clogged")
        await see(tab, ".curves", "air")  # they come with the first definition
        assert await tab.run(FIELDS) == [["window", "open"], ["air", "26 °C"]]
        assert (await teach(tab, "ok", window="closed", air="6 °C")).startswith("Stored ok")
        assert await teach(tab, "ok", air="chilly") == "air: must be a number, or empty"

        await tab.open(f"http://127.0.0.1:{port}/?again")
        await see(tab, "#trial-answer", "% sure")
        assert dict(await tab.run(FIELDS))["window"] == "closed"

        await fill(tab, "#readings [name=window]", "tilted")
        await see(tab, "#trial-answer", "window: the model does not know this word yet.")
        for air in range(1, 6):
            assert (await teach(tab, "ok", air=air)).startswith("Stored ok")
            await see(tab, "#lessons h3", f"{13 + air} stored")
        await see(tab, "#trial-answer", "% sure")


async def test_new_classes_and_readings_are_counted_down_and_leave_the_top_alone(tmp_path):
    port = free_port()
    async with running(tmp_path, port, "state") as node, open_browser() as tab:
        await tab.resize(360, 900)
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.run(NOTE_TOPS)
        await teach_first_lessons(tab)
        await see(tab, ".curves", "air")
        await see(tab, "#trial output", "clogged")

        for missing in (4, 3, 2, 1):
            assert "waits" not in await teach(tab, "frozen", air=-60 - missing)
            await see(tab, "#trial-answer", f"class frozen yet. It needs {missing} more lesson")
        status = await trio.to_thread.run_sync(node.status)
        assert (status["problems"], status["predictions"]) == ([], [])
        await teach(tab, "frozen", air=-60)
        await tab.wait(
            "!document.querySelector('#trial-answer').textContent.includes('frozen yet')"
        )

        await click(tab, "#readings > button")
        await name_reading(tab, "vibration", 0.3)
        for missing in range(12, 0, -1):
            air = missing * 7 % 30
            await teach(tab, "clogged" if air > 15 else "ok", air=air, vibration=air % 4 + 0.5)
            await see(tab, "#trial-answer", f"use vibration yet. It needs {missing} more lesson")
        await teach(tab, "ok", air=3, vibration=0.25)
        await see(tab, "#trial-answer ul", "vibration")
        assert [name for name, _ in await tab.run(FIELDS)] == ["window", "air", "vibration"]
        assert [top for top in await tab.run("tops") if "clogged" in top or "class" in top] == []
        assert await tab.find_small_controls() == []


async def test_times_added_readings_and_quick_classes_stay_as_the_owner_means_them(tmp_path):
    port = free_port()
    async with running(tmp_path, port, "state"), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        await tab.run(NOTE_TOPS)
        await see(tab, "body", "the call “learn”")
        await name_reading(tab, "wake", "6:15")
        await teach(tab, "cold")
        await tab.wait("!document.querySelector('.added')")
        for hour in range(7, 18):
            await teach(tab, "cold" if hour < 12 else "warm", wake=f"{hour}:45")
        await see(tab, "#trial output", "warm")
        await see(tab, ".curves", "6:15 to 17:45")
        assert await read(tab, "#readings label") == "wake"
        assert "must be a time as H:MM" in await teach(tab, "warm", wake="late")

        await click(tab, "#readings > button")
        await name_reading(tab, "noise", "3 dB")
        await teach(tab, "cold", wake="8:00")
        await tab.wait("!document.querySelector('.added')")
        await click(tab, "#receipt button")
        await see(tab, "#lessons h3", "12 stored")
        assert await tab.run(FIELDS) == [["wake", "8:00"], ["noise", "3 dB"]]

        for minute in range(10, 17):
            await teach(tab, "stuffy", wake=f"23:{minute}")
        await see(tab, ".journal", "definition 2")
        await see(tab, "#trial output", "stuffy")
        await tab.wait("[...document.querySelectorAll('.axis')].at(-1)?.textContent === 'wake'")
        assert "does not know" not in await read(tab, ".journal")
        assert [top for top in await tab.run("tops") if "class" in top] == []
        await tab.open(f"http://127.0.0.1:{port}/?again")
        await see(tab, "#trial-answer", "% sure")
        assert re.fullmatch(r"\d+:\d\d", dict(await tab.run(FIELDS))["wake"])


async def test_an_answer_has_no_signed_zero_and_announces_a_reading(tmp_path):
    port = free_port()
    reply = {"target": "state", "class": "ok", "probability": 0.7, "baseline": 0.5}
    reply |= {"contributions": {"air": 0.2, "door": -0.001}, "missing": [], "outside": []}
    reply |= {"ignored": ["noise", "serial"]}
    async with running(tmp_path, port, "state"), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        address = "new URL('answer.js', document.querySelector('[type=module]').src)"
        await tab.run(f"""void import({address}).then((module) => {{
          window.answer = new module.Answer();
          answer.show({json.dumps(reply)}, {{ new_readings: {{ noise: 0, serial: null }} }});
        }})""")
        await tab.wait("window.answer?.content")
        assert (await tab.run("answer.element.textContent")).endswith(
            "air+20 %door0 %The model does not use noise yet. It has enough lessons with it, "
            "and will add it soon.The model does not use serial yet."
        )


async def test_undo_keeps_the_focus_and_can_be_repeated(tmp_path):
    port = free_port()
    async with running(tmp_path, port, "heat"), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        await name_reading(tab, "air", 3)
        await teach(tab, 21)
        await see(tab, "#lessons h3", "1 stored")
        async with open_browser() as other:
            await other.open(f"http://127.0.0.1:{port}/")
            await see(other, "#lessons h3", "1 stored")
            await other.run("document.querySelector('#lessons button').focus()")
            await other.press("Enter", 13)
            await other.wait("document.querySelector('#lessons').hidden")
            assert await other.run("document.activeElement.id") == "receipt"
        await click(tab, "#receipt button")
        await tab.wait("!document.querySelector('#receipt').textContent.startsWith('Stored')")
        assert (await read(tab, "#receipt")).startswith("Withdrawn: 21")


async def test_a_long_name_fits_below_its_axis(tmp_path):
    name = "Temperature_of_the_Air_at_the_Inlet_of_the_Second_Compressor_in_Hall_B"
    log = tmp_path / "log.csv"
    log.write_text(
        f"{name},heat\n" + "".join(f"{x * 7 % 31},{x * 7 % 31 / 2}\n" for x in range(300))
    )
    port = free_port()
    async with running(tmp_path, port, "heat", data=log), open_browser() as tab:
        await tab.resize(360, 900)
        await tab.open(f"http://127.0.0.1:{port}/")
        title = "[...document.querySelectorAll('.plot .axis')].at(-1)"
        await tab.wait(title)
        box = await tab.run(f"{title}.getBoundingClientRect().toJSON()")
        frame = await tab.run(f"{title}.ownerSVGElement.getBoundingClientRect().toJSON()")
        assert frame["left"] <= box["left"] < box["right"] <= frame["right"]
