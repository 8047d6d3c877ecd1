"""A real node, broker and browser: the page says what happened during an alarm."""

import json
import os
import signal
import subprocess
from functools import partial
from pathlib import Path

import pytest
import trio

from gossipfl.data.resampling.expiry import READINGS_MIN
from tests.equipment.mosquitto import MOSQUITTO, free_port, mosquitto
from tests.loopback.test_monitoring import kill
from tests.loopback.test_reminders import GOSSIPFL, PATIENCE_S, ask, publish
from tests.monitoring.page.browser import PROGRAM, open_browser


async def see(tab, selector: str, text: str) -> None:
    texts = f"[...document.querySelectorAll('{selector}')].map((each) => each.textContent)"
    await tab.wait(f"{texts}.some((each) => each.replaceAll('\\u00a0', ' ').includes('{text}'))")


@pytest.mark.skipif(MOSQUITTO is None or PROGRAM is None, reason="needs Mosquitto and Chromium")
async def test_a_brief_peak_and_a_gap_stay_on_the_page_after_a_crash(tmp_path: Path):
    broker, page, state = free_port(), free_port(), tmp_path / "state"
    node = [*GOSSIPFL, "node", "--state", state, "--no-mdns", "--listen", "127.0.0.1:0"]
    node += ["--data", f"mqtt://127.0.0.1:{broker}/room/#", "--page", str(page)]
    node += ["--alarm", "air > 8", "--row-s", "2"]
    run = partial(trio.run_process, stdout=subprocess.DEVNULL, deliver_cancel=kill, check=False)
    run = partial(run, node, env={**os.environ, "HOME": str(tmp_path)})
    readings, sent = [5.2], []

    async def measure() -> None:
        """Each reading once, and the last one again and again."""
        while True:
            values, readings[:] = [*readings], readings[-1:]
            for value in values:
                await publish(broker, "room/air", json.dumps({"temperature": value}))
            sent.extend(values)
            await trio.sleep(0.5)

    async def show_pace() -> None:
        """A node notices a gap only after enough readings to know their interval."""
        sent.clear()
        while len(sent) < 2 * READINGS_MIN:  # noqa: ASYNC110
            await trio.sleep(0.5)

    async def open_page() -> None:
        while "air" not in await ask_quietly(state):  # noqa: ASYNC110
            await trio.sleep(0.5)
        await tab.open(f"http://127.0.0.1:{page}/")

    with mosquitto(tmp_path, broker, "allow_anonymous true"), trio.fail_after(PATIENCE_S):
        async with open_browser() as tab, trio.open_nursery() as nursery:
            process = await nursery.start(run)
            nursery.start_soon(measure)
            await tab.resize(360, 1100)
            await open_page()
            await see(tab, ".chart figcaption", "always 5.2")
            readings[:] = [9.4, 11.3, 8.004]
            await see(tab, ".chart figcaption", "5.2 to 11.3 · newest: 8.004")
            await see(tab, "p.alarm", "air > 8, began at 9.4")
            await show_pace()
            readings.clear()
            await see(tab, "p.alarm", "no readings since")
            process.send_signal(signal.SIGKILL)
            await process.wait()
            await nursery.start(run)
            readings.append(4.5)
            await open_page()
            for selector in ("p.alarm", "li .more"):
                for text in ("highest 11.3", "no readings from", "within the limit since"):
                    await see(tab, selector, text)
            await see(tab, ".chart figcaption", "4.5 to 11.3 · newest: 4.5")
            assert await tab.run("document.documentElement.scrollWidth") <= 360
            assert "highest 11.3" in await ask(state, "status")
            assert "alarm “air > 8”, began at 9.4" in await ask(state, "journal")
            nursery.cancel_scope.cancel()


async def ask_quietly(state: Path) -> str:
    """The status, or nothing while the node starts."""
    command = [*GOSSIPFL, "status", "--state", state]
    done = await trio.run_process(command, capture_stdout=True, capture_stderr=True, check=False)
    return done.stdout.decode()
