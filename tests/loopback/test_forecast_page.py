"""The page of a real node says about its forecast what `gossipfl status` says."""

import math
import re
import sys
import time
from datetime import UTC, datetime

import pytest
import trio

from gossipfl.tasks.forecasting import predictor
from tests.equipment.mosquitto import free_port
from tests.loopback.test_teaching_page import read, running, see
from tests.monitoring.page.browser import PROGRAM, open_browser

pytestmark = [pytest.mark.long, pytest.mark.skipif(PROGRAM is None, reason="no Chromium")]

HEADER = "time,power [W]\n"


def write_hours(first, end, factor=1):
    """first, end: hours from now."""
    present = int(time.time() // 3600)
    lines = []
    for hour in range(present + first, present + end):
        power = factor * (500 + 200 * math.sin(hour * math.pi / 12) + hour * hour % 97)
        lines.append(f"{datetime.fromtimestamp(hour * 3600, UTC).isoformat()},{power:.0f}\n")
    return "".join(lines)


async def read_status(folder):
    command = [sys.executable, "-m", "gossipfl", "status", "--state", str(folder / "state")]
    result = await trio.run_process(command, capture_stdout=True, check=False)
    return " ".join(result.stdout.decode().split())


async def test_a_device_whose_log_has_ended_is_not_called_well(tmp_path):
    log = tmp_path / "home.csv"
    log.write_text(HEADER + write_hours(-40 * 24, -9 * 24))
    port = free_port()
    async with running(tmp_path, port, "power", data=log, ahead=24), open_browser() as tab:
        await tab.open(f"http://127.0.0.1:{port}/")
        reason = "no forecast, because the newest reading is too old"
        await see(tab, "#device .says", reason)
        assert reason in await read(tab, "#summary")
        assert "well" not in await read(tab, "#summary")
        assert reason in await read_status(tmp_path)

        await see(tab, ".journal", "home.csv")
        (examples,) = re.findall(r"of ([\d,]+) read", await read_status(tmp_path))
        assert f"home.csv, which gives {examples} examples" in await read(tab, ".journal")


async def test_the_page_has_the_error_of_a_forecast_and_warns_of_a_wrong_range(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(predictor, "READ_S", 0.0)
    log = tmp_path / "home.csv"
    log.write_text(HEADER + write_hours(-40 * 24, -26))
    port = free_port()
    async with running(tmp_path, port, "power", data=log, ahead=24), open_browser() as tab:
        await tab.resize(360, 900)
        await tab.open(f"http://127.0.0.1:{port}/")
        await see(tab, "#device .says", "too old")
        with log.open("a") as file:
            file.write(write_hours(-26, 0, factor=1.6))
        await see(tab, "#summary", "the forecast's range has held only")
        assert "well" not in await read(tab, "#summary")
        (quality,) = re.findall(r"the forecast error is .*readings", await read(tab, ".ahead"))
        assert quality in await read_status(tmp_path)
        assert "of the seasonal baseline's error" in await read(tab, ".measure")

        for _ in range(30):
            await tab.press("Tab", 9)
            if await tab.run("document.activeElement.matches('.ahead canvas')"):
                break
        await tab.press("ArrowRight", 39)
        assert (await read(tab, ".ahead .value")).endswith(" W")
        assert await tab.find_small_controls() == []
