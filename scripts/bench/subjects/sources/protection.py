"""How long limits go unwatched: at a start with a long recording, and in a flood of names."""

import time
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import Final

import numpy as np
import trio

from gossipfl.common.time_units import DAY_S
from gossipfl.sources.live.day import day_name
from gossipfl.sources.live.recording import RECORDING
from scripts.bench.common.counters import cpu_s
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.sources.rig import (
    HOST,
    MACHINE,
    PATIENCE_S,
    Cluster,
    Rig,
    is_connected,
    line_at,
    message,
    open_rig,
    publisher,
    running,
    until,
)
from tests.equipment.mosquitto import free_port
from tests.equipment.web_hook import WebHook

NAMES: Final = ("air", *(f"probe{each}" for each in range(9)))
DAYS = small(300, 1)
FLOOD = small(20_000, 20)
TARGET_S = 5.0
MODEL_S = 120.0
# Those without a sensor search all new names.
RULES: Final = ("air > 8", "water > 8", *(f"absent{each} > 1" for each in range(6)))


def measure(figures: Figures, quick: bool) -> None:
    del quick
    for part in (_start, _flood):
        with open_rig() as rig:
            found = trio.run(part, rig)
        for name, seconds in found.items():
            figures.add(name, seconds, "s", "<=", MODEL_S if name.endswith("model") else TARGET_S)


async def _start(rig: Rig) -> dict[str, float]:
    """Seconds from the start of the process, with DAYS recorded and a limit crossed all along."""
    hook = WebHook()
    port = free_port()
    found = {}
    cluster = await Cluster.create(rig, NAMES)

    async def note(name: str, wait: Callable[[], Awaitable[object]]) -> None:
        await wait()
        found[f"start-to-{name}"] = trio.current_time() - start_s

    async with trio.open_nursery() as nursery:
        url = f"http://{HOST}:{await nursery.start(hook.serve)}/"
        flags = "--alarm", RULES[0], "--alarm-url", url, "--page", f"{HOST}:{port}"
        node = cluster.admit(rig.node("long", "--data", rig.address, "--machine", MACHINE, *flags))
        _write_days(node.home / RECORDING)
        nursery.start_soon(_keep_hot, rig.port)
        start_s = trio.current_time()
        async with running(node), trio.open_nursery() as waits:
            waits.start_soon(note, "alarm", partial(_alarm, hook, RULES[0]))
            waits.start_soon(note, "page", partial(_page, port))
            waits.start_soon(note, "status", partial(until, node, bool, 0.2))
            waits.start_soon(note, "model", partial(until, node, lambda now: now["address"], 0.5))
        nursery.cancel_scope.cancel()
    return found


async def _flood(rig: Rig) -> dict[str, float]:
    """Seconds from the first of FLOOD new topics to the alarms of the two readings behind them."""
    hook = WebHook()
    found = {}
    flood = b"".join(message(f"noise/n{each}", {"air_value": 1}) for each in range(FLOOD))
    async with trio.open_nursery() as nursery:
        url = f"http://{HOST}:{await nursery.start(hook.serve)}/"
        flags = ["--alarm-url", url, *(f"--alarm={rule}" for rule in RULES)]
        node = rig.node("flooded", "--data", rig.address, *flags)
        async with running(node), publisher(rig.port) as stream:
            await until(node, is_connected)
            await stream.send_all(message("air", 4))
            await until(node, lambda now: now["limits"].get(RULES[0]))
            assert node.process is not None
            start_s = trio.current_time()
            before_s = cpu_s(node.process.pid)
            await stream.send_all(flood)
            nursery.start_soon(_keep_hot, rig.port, ("air", "water"))
            for name, rule in zip(("known", "new"), RULES, strict=False):
                await _alarm(hook, rule)
                found[f"flood-to-alarm-of-{name}-sensor"] = trio.current_time() - start_s
            # Other programs on the computer hardly change it.
            found["flood-processor-time"] = cpu_s(node.process.pid) - before_s
        nursery.cancel_scope.cancel()
    return found


def _write_days(folder: Path) -> None:
    folder.mkdir()
    rng = np.random.default_rng(2)
    today_s = time.time() // DAY_S * DAY_S
    lines = [line_at(60.0 * minute, len(NAMES), rng)[10:] for minute in range(1440)]
    for age in range(DAYS, 0, -1):
        name = day_name(today_s - age * DAY_S)
        rows = "".join(name[4:14] + each for each in lines)
        (folder / name).write_text(f"time,{','.join(NAMES)}\n{rows}")


async def _keep_hot(port: int, topics: tuple[str, ...] = (f"{MACHINE}/air",)) -> None:
    """A broker drops messages for a client that is behind, so sensors repeat theirs."""
    async with publisher(port) as stream:
        while True:
            await stream.send_all(b"".join(message(topic, 9) for topic in topics))
            await trio.sleep(0.2)


async def _alarm(hook: WebHook, rule: str) -> None:
    """Alarms that begin together are one message."""
    with trio.fail_after(PATIENCE_S):
        while not any(x["event"] == "alarm.began" and rule in x["text"] for x in hook.documents):
            await hook.wait(len(hook.documents) + 1)


async def _page(port: int) -> None:
    with trio.fail_after(PATIENCE_S):
        while True:
            try:
                async with await trio.open_tcp_stream(HOST, port) as stream:
                    await stream.send_all(f"GET / HTTP/1.1\r\nHost: {HOST}\r\n\r\n".encode())
                    if b" 200 " in await stream.receive_some():
                        return
            except OSError, trio.BrokenResourceError:
                await trio.sleep(0.1)
