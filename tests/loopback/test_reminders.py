"""A real node, broker and browser: a reminder comes, and a person acknowledges it."""

import json
import os
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest
import trio

from tests.equipment.mosquitto import MOSQUITTO, free_port, mosquitto
from tests.equipment.web_hook import WebHook
from tests.monitoring.page.browser import PROGRAM, open_browser

PATIENCE_S = 180
GOSSIPFL = sys.executable, "-m", "gossipfl"
RULE = "temperature > 8"


async def publish(broker: int, topic: str, text: str) -> None:
    address = "-h", "127.0.0.1", "-p", str(broker)
    await trio.run_process(["mosquitto_pub", *address, "-t", topic, "-m", text])


async def ask(state: Path, *words: str) -> str:
    done = await trio.run_process([*GOSSIPFL, *words, "--state", state], capture_stdout=True)
    return done.stdout.decode()


async def until(hook: WebHook, event: str) -> None:
    while not any(each["event"] == event for each in hook.documents):
        await hook.wait(len(hook.documents) + 1)


@pytest.mark.skipif(MOSQUITTO is None or PROGRAM is None, reason="needs Mosquitto and Chromium")
async def test_a_reminder_is_acknowledged_in_a_browser(tmp_path: Path) -> None:
    broker, page, hook, state = free_port(), free_port(), WebHook(), tmp_path / "state"

    async def measure() -> None:
        while True:
            await publish(broker, "zigbee2mqtt/fridge", '{"temperature": 9.5}')
            await trio.sleep(0.5)

    with mosquitto(tmp_path, broker, "allow_anonymous true"), trio.fail_after(PATIENCE_S):
        async with open_browser() as tab, trio.open_nursery() as nursery:
            url = f"http://127.0.0.1:{await nursery.start(hook.serve)}/"
            node = [*GOSSIPFL, "node", "--state", state, "--no-mdns", "--listen", "127.0.0.1:0"]
            node += ["--data", f"mqtt://127.0.0.1:{broker}/zigbee2mqtt/#", "--page", str(page)]
            node += ["--alarm", f"{RULE}; repeat 2 s", "--alarm-url", url]
            home = {**os.environ, "HOME": str(tmp_path)}  # a node alone creates its cluster there
            await nursery.start(
                partial(trio.run_process, node, env=home, stdout=subprocess.DEVNULL)
            )
            nursery.start_soon(measure)
            await until(hook, "alarm.reminder")
            await tab.resize(1280, 800)
            await tab.open(f"http://127.0.0.1:{page}/")

            async def click(selector: str, result: str) -> None:
                await tab.wait(f"document.querySelector('{selector}')")
                await tab.run(f"document.querySelector('{selector}').click()")
                await tab.wait(f"document.querySelector('{result}')")

            await click("button.maintain", ".delivery .length")
            await click(".delivery .length", ".delivery .finish")
            await click(".delivery .acknowledge", ".delivery .acknowledged")
            (listed,) = json.loads(await ask(state, "alarm", "list", "--json"))["machines"].values()
            assert [(x["subject"], x["is_acknowledged"]) for x in listed["alarms"]] == [
                (RULE, True)
            ]
            assert listed["is_maintained"]
            assert "ended the maintenance" in await ask(
                state, "alarm", "maintenance", "--for", "off"
            )
            assert tab.complaints == []
            nursery.cancel_scope.cancel()
    assert [each["event"] for each in hook.documents].count("alarm.began") == 1
