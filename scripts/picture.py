"""Runs demos, and draws their pages into docs/images. The arguments name the pictures.

fleet: the page of `gossipfl demo wearables` at its end.
page: both devices of `gossipfl demo rooms`, after one has taught the other.
teaching: the form of a node without data, after its first lessons.
"""

import base64
import json
import sys
import tempfile
from pathlib import Path
from typing import Final

import trio

from gossipfl.fleet.view import FleetView
from gossipfl.lab.swarm.demo import TESTED_ON, run_demo
from gossipfl.lab.swarm.page import SwarmPage
from gossipfl.lab.swarm.rooms import PUPIL, TAUGHT, TEACHER, RoomsDemonstration
from tests.equipment.mosquitto import free_port
from tests.loopback.test_teaching_page import click, name_reading, running, see, teach
from tests.monitoring.page.browser import Tab, open_browser

FLEET_WIDTH = 1280
WIDTH = 700
HEIGHT = 940
GAP = 24
CAPTION = 48
CAPTIONS: Final = {
    TEACHER: "1. On pi1, the owner says what an event of room2 was.",
    PUPIL: "2. pi2 recognises it in room5. No reading has left pi1.",
}
FORM_WIDTH = 1100
# The air's temperature, the humidity, and the state.
LESSONS: Final = ((3.5, 71, "cold"), (24, 48, "warm"), (5, 66, "cold"), (27.5, 41, "warm"))
STYLE: Final = f"""
body {{ margin: 0 {GAP}px; display: flex; gap: {GAP}px; background: #e4e7eb; color: #1b1f24 }}
p {{ margin: 0; font: 600 19px/{CAPTION}px sans-serif }}
img {{ width: {WIDTH}px; border-radius: 10px }}
"""


async def draw_page(tab: Tab, view: FleetView, room: str, file: Path) -> str:
    """The page of a room's device with its caption, as HTML."""
    (page,) = (each.page for each in view.devices if each.name == room)
    await tab.resize(WIDTH, HEIGHT)
    await tab.open(f"{page}#{room}")
    await tab.wait('document.querySelector(".curves")?.dataset.drawn')
    await tab.draw(file)
    picture = base64.b64encode(await trio.Path(file).read_bytes()).decode()
    return f'<div><p>{CAPTIONS[room]}</p><img src="data:image/webp;base64,{picture}"></div>'


async def draw_rooms(picture: Path, directory: Path) -> None:
    send, taught = trio.open_memory_channel[FleetView](1)

    def show(view: FleetView, event: str) -> None:
        if event.startswith(TAUGHT):
            send.send_nowait(view)

    demonstration = RoomsDemonstration(directory, 0, show, lambda *_: None)
    async with trio.open_nursery() as nursery, open_browser() as tab:
        nursery.start_soon(demonstration.run, 600.0)
        view = await taught.receive()
        await tab.call("Emulation.setScrollbarsHidden", hidden=True)
        parts = [await draw_page(tab, view, room, directory / "part.webp") for room in CAPTIONS]
        await tab.resize(2 * WIDTH + 3 * GAP, CAPTION + HEIGHT + GAP)
        await tab.call("Page.navigate", url="about:blank")
        await tab.wait("location.href === 'about:blank'")
        await tab.run(f"document.write({json.dumps(f'<style>{STYLE}</style>' + ''.join(parts))})")
        await tab.wait("[...document.images].every((each) => each.complete)")
        await tab.draw(picture)
        nursery.cancel_scope.cancel()


async def draw_fleet(picture: Path, directory: Path) -> None:
    page = SwarmPage(TESTED_ON)
    with page.served("127.0.0.1:0"):
        await trio.to_thread.run_sync(run_demo, directory, 0, page)
        async with open_browser() as tab:
            await tab.call("Emulation.setScrollbarsHidden", hidden=True)
            await tab.resize(FLEET_WIDTH, HEIGHT)
            await tab.open(page.address)
            await tab.wait("document.querySelector('#errors svg')")
            await tab.resize(FLEET_WIDTH, await tab.run("document.querySelector('main').offsetTop"))
            await tab.draw(picture)


async def draw_teaching(picture: Path, directory: Path) -> None:
    port = free_port()
    async with running(directory, port, "state"), open_browser() as tab:
        await tab.call("Emulation.setScrollbarsHidden", hidden=True)
        await tab.resize(FORM_WIDTH, HEIGHT)
        await tab.open(f"http://127.0.0.1:{port}/")
        await name_reading(tab, "air", 4)
        await click(tab, "#readings > button")
        await name_reading(tab, "humidity", 69)
        await teach(tab, "cold")
        for air, humidity, state in LESSONS:
            await trio.sleep(2)
            await teach(tab, state, air=air, humidity=humidity)
        await see(tab, "#lessons h3", "5 stored")
        await tab.run("document.activeElement.value = ''; document.activeElement.blur()")
        box = await tab.run("document.querySelector('#trial').getBoundingClientRect().toJSON()")
        await tab.resize(FORM_WIDTH, round(box["height"]) + GAP)
        await tab.run(f"scrollTo(0, {box['top'] - GAP / 2})")
        await tab.draw(picture)


PICTURES: Final = {"fleet": draw_fleet, "page": draw_rooms, "teaching": draw_teaching}

if __name__ == "__main__":
    for name in sys.argv[1:] or PICTURES:
        with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
            trio.run(PICTURES[name], Path(f"docs/images/{name}.webp"), Path(folder))
