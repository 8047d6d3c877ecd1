"""A real Prometheus on loopback, with the files that gossipfl has for it."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import pytest
import trio

import gossipfl
from tests.equipment.mosquitto import free_port
from tests.monitoring.page.client import ask

FOLDER: Final = Path(gossipfl.__file__).parent / "fleet/prometheus"
START_S: Final = 60
NOBODY: Final = 65534
needs_prometheus = pytest.mark.skipif(
    None in map(shutil.which, ("prometheus", "promtool")),
    reason="no prometheus or promtool here: scripts/apt prometheus installs them",
)


class Prometheus:
    def __init__(self, port: int) -> None:
        self._port = port

    async def get(self, path: str) -> Any:
        answer = json.loads((await ask(self._port, f"/api/v1/{path}")).text)
        assert answer["status"] == "success", answer
        return answer["data"]

    async def query(self, expression: str) -> list[dict[str, Any]]:
        """The samples that an expression has now."""
        found = await self.get(f"query?query={quote(expression)}")
        return list(found["result"])

    async def wait_for(self, expression: str) -> list[dict[str, Any]]:
        """The samples as soon as there are any."""
        with trio.move_on_after(START_S):
            while not (found := await self.query(expression)):  # noqa: ASYNC110
                await trio.sleep(0.1)
            return found
        raise AssertionError(f"no samples of {expression}")


def write_files(folder: Path, home: Path) -> None:
    """Runs `gossipfl service monitoring` for the user with this home folder."""
    command = sys.executable, "-m", "gossipfl", "service", "monitoring", folder
    subprocess.run(command, env={**os.environ, "HOME": str(home)}, capture_output=True, check=True)


@asynccontextmanager
async def scraping(home: Path, target: int) -> AsyncIterator[Prometheus]:
    """Reads the metrics at a port of loopback every second, if possible as another user.

    home: the folder of the user who serves the page.
    """
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_files(folder, home)
        settings = (folder / "prometheus.yml").read_text()
        for usual, own in (("7480", str(target)), ("30s", "1s"), ("1m", "1s")):
            assert usual in settings
            settings = settings.replace(usual, own)
        (folder / "prometheus.yml").write_text(settings)
        user = NOBODY if os.geteuid() == 0 else os.geteuid()
        for path in folder, folder / "metrics-token":
            os.chown(path, user, -1)
        port = free_port()
        command = (
            "prometheus",
            f"--config.file={folder / 'prometheus.yml'}",
            f"--storage.tsdb.path={folder / 'data'}",
            f"--web.listen-address=127.0.0.1:{port}",
        )
        run = partial(trio.run_process, command, stderr=subprocess.DEVNULL, user=user, cwd=folder)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run)
            with trio.fail_after(START_S):
                await _wait_for_start(port)
            yield Prometheus(port)
            nursery.cancel_scope.cancel()


async def _wait_for_start(port: int) -> None:
    while True:
        with suppress(OSError):
            if (await ask(port, "/-/ready")).status == 200:
                return
        await trio.sleep(0.1)
