"""The files and running nodes that a reader has when the manual shows a command's output."""

import csv
import json
import os
import runpy
import shutil
import socket
import subprocess
import sys
import threading
import time
import wave
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from datetime import datetime, timedelta
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any, Final, NamedTuple

import numpy as np
import pytest

import gossipfl
from gossipfl.data.datasets.homes import make_homes, write_history
from tests.equipment import oven
from tests.manual.pages import DOCS, blocks
from tests.operator.scan import images

NOON: Final = datetime(2026, 12, 24, 12)
RATE_HZ: Final = 12_000
ON_LOOPBACK: Final = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.02}
UNHURRIED: Final = ON_LOOPBACK | {"interval_s": 0.5}


class Reader(NamedTuple):
    """type_in: runs a command, and returns its output.  stack: is closed after the section."""

    type_in: Callable[[str], str]
    stack: ExitStack
    patch: pytest.MonkeyPatch


def write_table(file: str, header: str, rows: Iterable[Sequence[object]]) -> None:
    with open(file, "w", newline="") as table:
        csv.writer(table).writerows([header.split(","), *rows])


def make_it_noon(reader: Reader) -> None:
    """Sets the clock to NOON. Models have the weekday and the time of day among their inputs."""
    reader.patch.setenv("TZ", "CET-1")
    time.tzset()
    offset_s = NOON.timestamp() - time.monotonic()
    reader.patch.setattr(time, "time", lambda: offset_s + time.monotonic())


def write_log(file: str, header: str, rows: Sequence[Sequence[object]]) -> None:
    """A table with a row for each minute until NOON."""
    first = NOON - timedelta(minutes=len(rows) - 1)
    times = (f"{first + timedelta(minutes=row):%Y-%m-%d %H:%M}" for row in range(len(rows)))
    write_table(file, f"time,{header}", ([at, *row] for at, row in zip(times, rows, strict=True)))


def admit(reader: Reader, *names: str) -> None:
    for name in names:
        key = reader.type_in(f"gossipfl key --state {name}").split()[-1]
        reader.type_in(f"gossipfl cluster admit {name} --public-key {key}")


def start_node(reader: Reader, name: str, cluster: str, **settings: Any) -> gossipfl.Node:
    """Creates a cluster with these arguments, and runs its device in the usual state directory."""
    reader.type_in(f"gossipfl cluster create {cluster}")
    key = reader.type_in("gossipfl key").split()[-1]
    reader.type_in(f"gossipfl cluster admit {name} --public-key {key}")
    return reader.stack.enter_context(gossipfl.Node(join=f"{name}.join", **ON_LOOPBACK, **settings))


def running_saw(reader: Reader, **settings: Any) -> gossipfl.Node:
    """Its states are so far apart that every model of some rounds gets all rows right."""
    make_it_noon(reader)
    rng = np.random.default_rng(0)
    states = [("off", 0.0), ("sawing", 4.0)] * 12
    rows = [(round(rng.normal(mean, 0.1), 3), state) for state, mean in states for _ in range(60)]
    write_log("saw.csv", "ampere,state", rows)
    cluster = "workshop --like saw.csv --target state"
    return start_node(reader, "saw", cluster, data="saw.csv", **settings)


def workshop_files(_: Reader) -> None:
    """Runs the first program of the first tutorial."""
    program, _ask = (x.text for x in blocks(DOCS / "tutorial-files.md") if x.language == "python")
    subprocess.run([sys.executable, "-c", program], check=True)


def first_device(reader: Reader, **settings: Any) -> gossipfl.Node:
    """The tutorial's saw makes a cluster, on a computer with the name pi."""
    workshop_files(reader)
    reader.patch.setattr(socket, "gethostname", lambda: "pi")
    node = gossipfl.Node(data="saw.csv", target="state", **UNHURRIED, **settings)
    return reader.stack.enter_context(node)


def workshop(reader: Reader) -> None:
    invitation = first_device(reader, state="saw").invite(2)
    for name in "drill", "lathe":
        node = gossipfl.Node(join=invitation, data=f"{name}.csv", state=name, **UNHURRIED)
        reader.stack.enter_context(node)


def invited_batch(reader: Reader) -> None:
    first_device(reader)
    reader.type_in("gossipfl cluster invite --devices 200 --valid 30d --no-mdns")


def running_dryer(reader: Reader) -> None:
    make_it_noon(reader)
    flow, pressure, noise = np.random.default_rng(0).normal([8, 2, 0], [1, 0.2, 0.2], (600, 3)).T
    rows = np.column_stack([flow, pressure, 8 + 2 * flow + pressure + noise])
    write_log("dryer.csv", "flow,pressure,moisture", rows.round(2).tolist())
    reader.stack.enter_context(gossipfl.Node(data="dryer.csv", target="moisture", **UNHURRIED))
    program = next(x.text for x in blocks(DOCS / "guides/calls.md") if x.language == "python")
    Path("ask.py").write_text(program)


def audited_saw(reader: Reader) -> None:
    node = running_saw(reader, rounds=40)
    node.wait()
    node.stop()


def journal(reader: Reader) -> None:
    make_it_noon(reader)
    events = [
        {"event": "round", "round": 812, "accuracy": 0.881},
        {"event": "round", "round": 4930, "accuracy": 0.914},
        {"event": "member.died", "peer": "attic"},
    ]
    file = Path(".gossipfl/node/events.jsonl")
    file.parent.mkdir(parents=True)
    file.write_text("".join(json.dumps({"time_s": time.time(), **each}) + "\n" for each in events))


def running_pump(reader: Reader, newest: float = 2.0, **settings: Any) -> None:
    """Clogging shows in the pressure only at times. The last ten rows have no label."""
    make_it_noon(reader)
    rng = np.random.default_rng(0)
    # State, pressure and minutes. At 4 bar, both states alternate. A long run would be a change.
    day = [("ok", 2.0, 1000), ("cavitation", 0.5, 200), ("clogged", 2.0, 35), ("clogged", 3.0, 5)]
    day += [("ok", 4.0, 1), ("cavitation", 4.0, 1)] * 20 if "sure" in settings else []
    rows = [
        (round(rng.normal(bar, 0.02), 4), state)
        for state, bar, minutes in day * 6
        for _ in range(minutes)
    ]
    write_log("like.csv", "pressure,state", rows)
    write_log(
        "readings.csv", "pressure,state", rows + [(newest + row / 1000, "") for row in range(10)]
    )
    cluster = "pumps --like like.csv --target state"
    start_node(reader, "pump3", cluster, data="readings.csv", **settings)


def running_rooms(reader: Reader) -> None:
    """Three days of two rooms. The second one was too warm in the last night."""
    make_it_noon(reader)
    rng, minutes = np.random.default_rng(0), 3 * 1440
    for room, warmer in ("room1", 0), ("room2", 5):
        air = rng.normal(4, 0.3, minutes) + warmer * (abs(np.arange(minutes) - minutes + 670) < 320)
        write_log(f"{room}.csv", "air", air.round(2)[:, None].tolist())
    start_node(reader, "pi1", "cold --like room1.csv --anomalies", data=["room1.csv", "room2.csv"])


def vibration(rng: np.random.Generator, seconds: float, *, is_damaged: bool) -> np.ndarray:
    """A shaft at 30 Hz. A damaged bearing rings at 3.4 kHz."""
    angles = 2 * np.pi * np.arange(int(seconds * RATE_HZ)) / RATE_HZ
    ringing = 0.1 * is_damaged * np.sin(3400 * angles)
    return 0.1 * np.sin(30 * angles) + ringing + rng.normal(0, 0.03, len(angles))


def write_wave(file: Path, samples: np.ndarray) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    with wave.open(str(file), "wb") as sound:
        sound.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        sound.writeframes((32767 * samples).astype("<i2").tobytes())


def recordings(_: Reader) -> None:
    """The bearing in today.wav is damaged from the second window on."""
    rng = np.random.default_rng(0)
    for number in range(6):
        for folder in "normal", "recordings/healthy", "recordings/outer race":
            samples = vibration(rng, 3, is_damaged="race" in folder)
            write_wave(Path(folder, f"{number}.wav"), samples)
    before, after = (vibration(rng, 1, is_damaged=each) for each in (False, True))
    write_wave(Path("today.wav"), np.concatenate([before[:2048], after]))


def bearing_table(_: Reader) -> None:
    rng = np.random.default_rng(0)
    faults = ["none", "outer race"] * 2
    samples = [(x, each) for each in faults for x in vibration(rng, 3, is_damaged=each != "none")]
    rows = ((f"{row / RATE_HZ:.7f}", f"{x:.4f}", each) for row, (x, each) in enumerate(samples))
    write_table("bearing.csv", "time_s,vibration,fault", rows)


def pump_logs(_: Reader) -> None:
    """In later.csv, the flow drops in line 606."""
    rng = np.random.default_rng(0)
    for file, fault in ("pump.csv", 0), ("later.csv", 5):
        power, flow = rng.normal([400, 20], [5, 0.5], (1000, 2)).T
        flow[604:] -= fault
        write_table(file, "power,flow", zip(power.round(1), flow.round(2), strict=True))


def oven_logs(_: Reader) -> None:
    rows = oven.make_rows(3000, 0)
    oven.write_log(Path("oven.csv"), rows[:2000])
    oven.write_log(Path("later.csv"), rows[2000:])


def model_of_a_plugin(_: Reader) -> None:
    """Another process trains it, for which alone the plug-in is installed."""
    example, info = DOCS.parent / "examples/plugin", Path("site/gossipfl_weather-1.dist-info")
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: gossipfl-weather\nVersion: 1\n")
    entry = "direction = gossipfl_weather.direction:Direction"
    (info / "entry_points.txt").write_text(f"[gossipfl.tasks]\n{entry}\n")
    runpy.run_path(str(example / "make_wind.py"), run_name="__main__")
    train = "train wind.csv --target direction --plugin direction --epochs 1 --output wind.model"
    path = os.pathsep.join(["site", str(example), str(DOCS.parent)])
    command = [sys.executable, "-m", "gossipfl", *train.split()]
    subprocess.run(command, env=os.environ | {"PYTHONPATH": path}, check=True)


def own_selection(_: Reader) -> None:
    shutil.copy(DOCS.parent / "examples/own_selection.py", ".")


def home_power(_: Reader) -> None:
    """Four weeks of a home with a peak in each evening, until 2026-01-05 13:00."""
    rng, hours = np.random.default_rng(0), np.arange(28 * 24 + 14)
    power = (0.5 + 1.5 * np.exp(-(((hours % 24 - 18) / 3) ** 2))) * rng.lognormal(
        0, 0.3, len(hours)
    )
    times = (datetime(2025, 12, 8) + timedelta(hours=int(hour)) for hour in hours)
    write_table("home.csv", "time,power", zip(times, power.round(2), strict=True))


def thermostat(reader: Reader, *steps: str) -> None:
    """Runs the commands of the guide that begin like this, with a simulated home."""
    with open("history.csv", "w") as file:
        write_history(make_homes(1, 5, 3)[0], file)
    typed = [block.text.replace("\\\n", "") for block in blocks(DOCS / "guides/thermostat.md")]
    for start in steps:
        reader.type_in(next(line for line in typed if line.startswith(start)))


def firmware_with_password(_: Reader) -> None:
    space = images.entry(0, 1, 1, "nvs.net80211", b"\x01")
    stored = images.page(
        space, images.text("sta.ssid", "attic"), images.text("sta.pswd", "a b c d")
    )
    Path("firmware.bin").write_bytes(bytes(9 * 4096) + stored)


def cluster_with_shed(reader: Reader) -> None:
    workshop_files(reader)
    reader.type_in("gossipfl cluster create home --like saw.csv --target state")
    admit(reader, "attic", "shed")


def group_of_four(reader: Reader) -> None:
    like = DOCS.parent / "examples/readings.csv"
    reader.type_in(
        f"gossipfl cluster create home --like '{like}' --target activity --secure-aggregation"
    )
    admit(reader, "attic", "bath", "cellar", "shed")
    reader.type_in("gossipfl release groups --group attic,bath,cellar,shed")


class Forbidding(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(403)

    def log_message(self, *_: object) -> None:
        """The log would count as output of the command."""


def refusing_service(reader: Reader) -> None:
    server = reader.stack.enter_context(HTTPServer(("127.0.0.1", 0), Forbidding))
    threading.Thread(target=server.serve_forever).start()
    reader.stack.callback(server.shutdown)
    reader.patch.setattr(socket, "gethostname", lambda: "pi1")
    url = f"http://127.0.0.1:{server.server_port}/cold"
    Path("node.toml").write_text(f'alarm_url = ["{url}"]\npage_url = "https://home.example/pi1"\n')


PREPARATIONS: Final[dict[str, Callable[[Reader], object]]] = {
    "guides/alarms.md#send-a-test-message": refusing_service,
    "guides/anomalies.md#on-one-computer": pump_logs,
    "guides/protections.md#audit": audited_saw,
    "guides/calls.md#in-python": running_dryer,
    "guides/cluster.md#check-a-device": running_saw,
    "guides/cluster.md#the-journal": journal,
    "guides/forecasting.md#accuracy": home_power,
    "guides/forecasting.md#forecasting-with-prediction-intervals": home_power,
    "guides/history.md#from-the-log-to-a-c-header": oven_logs,
    "guides/anomalies.md#name-a-fault": running_rooms,
    "guides/cluster.md#revoke": cluster_with_shed,
    "guides/deployment.md#invite-the-batch": invited_batch,
    "guides/experiments.md#simulate-it": own_selection,
    "guides/plugins.md#a-task": model_of_a_plugin,
    "guides/models.md#confidence-threshold": partial(running_pump, newest=4.0, sure=90),
    "guides/models.md#out-of-range-inputs": partial(running_pump, newest=29.0),
    "guides/protections.md#differential-privacy": partial(first_device, privacy="epsilon=3"),
    "guides/models.md#recall-of-each-class": running_pump,
    "guides/deployment.md#secret-scanning": firmware_with_password,
    "guides/protections.md#add-replace-and-remove-devices": group_of_four,
    "guides/signals.md#anomaly-detection": recordings,
    "guides/signals.md#tables-and-arrays": bearing_table,
    "guides/signals.md#train-on-recordings": recordings,
    "guides/thermostat.md#2-make-a-table": lambda reader: thermostat(reader, "gossipfl data"),
    "guides/thermostat.md#3-train-on-one-home": lambda reader: thermostat(
        reader, "gossipfl data", "gossipfl train"
    ),
    "tutorial-files.md#1-make-three-files": workshop_files,
    "tutorial-files.md#4-see-what-the-drill-has-learnt": workshop,
}
