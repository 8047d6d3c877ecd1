"""The component for ESPHome. `scripts/esphome` installs ESPHome, and runs all these tests."""

import json
import os
import runpy
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.errors import ConfigError
from gossipfl.lab.swarm.swarm import Swarm, enrol_devices
from gossipfl.microcontrollers.forecasts import forecast_manifest
from gossipfl.microcontrollers.library import library_files, write_library
from tests.equipment.mosquitto import free_port
from tests.firmware import test_libraries
from tests.firmware.test_libraries import CPP, STANDINS, STUBS, needs_compilers
from tests.firmware.values import TEMPERATURE, facts_for

INSTALLED = Path(__file__).parents[2] / "build/esphome/bin/python"
PYTHON = os.environ.get("ESPHOME_PYTHON", str(INSTALLED) if INSTALLED.exists() else "")
needs_esphome = pytest.mark.skipif(not PYTHON, reason="no ESPHome here: run scripts/esphome")
MANIFEST = forecast_manifest("home", evolve(TEMPERATURE, ahead_s=60))
# Only ends a test that would never end.
DEADLINE_S = 360
# The room warms by 3 degrees in a minute.
HOST = """
esphome:
  name: room
host:
logger:
mdns:
  disabled: true
api:
  port: {api}
external_components:
  - source: components
sensor:
  - platform: template
    id: room
    name: now
    unit_of_measurement: °C
    device_class: temperature
    update_interval: 1s
    lambda: |-
      static const uint32_t start = millis();
      return 10 + (millis() - start) / 20000.0f;
  - platform: gossipfl
    name: later
    source_id: room
    gateway: 127.0.0.1
    port: {udp}
    code: {code}
    error:
      name: error
    naive_error:
      name: naive
    unusual:
      name: unusual
"""


@pytest.fixture
def component(tmp_path: Path) -> Path:
    write_library(tmp_path / "components/gossipfl", library_files("esphome", facts_for(MANIFEST)))
    return tmp_path / "components/gossipfl"


def generate(
    folder: Path, text: str, action: tuple[str, ...] = ("compile", "--only-generate")
) -> subprocess.CompletedProcess[str]:
    """Lets ESPHome write the sources of a device, or take another action."""
    (folder / "room.yaml").write_text(text)
    command = [PYTHON, "-m", "esphome", *action, "room.yaml"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def listen_on_loopback(folder: Path) -> Path:
    """Changes the compiled device, because ESPHome has no setting for it. Returns the program."""
    build = folder / ".esphome/build/room"
    sockets = build / "src/esphome/components/socket/socket.cpp"
    assert "ESPHOME_INADDR_ANY" in sockets.read_text()
    sockets.write_text(sockets.read_text().replace("ESPHOME_INADDR_ANY", "htonl(INADDR_LOOPBACK)"))
    subprocess.run([PYTHON, "-m", "ninja"], cwd=build / ".pioenvs/room", check=True)
    return build / ".pioenvs/room/program"


@contextmanager
def running(*command: str | Path, **options) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, text=True, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def read_states(program: Path, api: int) -> dict[str, list]:
    """Runs the device until it has checked a prediction. Returns the last state of each entity."""
    log, states = program.with_suffix(".log"), dict[str, list]()
    deadline = time.monotonic() + DEADLINE_S
    with (
        log.open("w") as output,
        running("stdbuf", "-oL", program, stdout=output, env={**os.environ, "HOME": log.parent}),
    ):
        while "setup() finished" not in log.read_text():
            assert time.monotonic() < deadline, log.read_text()
            time.sleep(0.2)
        client = Path(__file__).with_name("esphome_client.py")
        with running(PYTHON, "-P", client, str(api), stdout=subprocess.PIPE) as process:
            for line in process.stdout:
                assert time.monotonic() < deadline, states
                name, *states[name] = json.loads(line)
                if name == "naive" and states[name][0] > 0:
                    break
    return states


def test_only_a_cluster_that_forecasts_has_a_component() -> None:
    for facts in (None, test_libraries.FACTS):
        with pytest.raises(ConfigError, match="gossipfl device cluster"):
            library_files("esphome", facts)


@needs_compilers
def test_the_part_for_the_esp32_compiles_with_standins_for_its_headers(component: Path) -> None:
    """ESPHome includes every header of a component in its main.cpp."""
    headers = [f"-include{each}" for each in sorted(component.glob("*.h"))]
    headers.remove(f"-include{component}/forecast_sensor.h")
    flags = ["-DUSE_ESP32", f"-I{STUBS}", f"-I{STANDINS.parent}/esp-idf/stubs", "-fsyntax-only"]
    source = component / "board_esp32.cpp"
    subprocess.run([CPP, "-std=gnu++20", "-Wall", "-Werror", *flags, *headers, source], check=True)


@needs_esphome
@pytest.mark.long
@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("°C", "°F", "the sensor measures in °F, but the cluster in °C: convert"),
        ("°C", '"%"', "in °C: a sensor of anything but temperature needs its own"),
        ("source_id: room", "source_id: own\n    id: own", "not its prediction"),
        (
            "    error:",
            "  - platform: gossipfl\n    name: two\n    source_id: room\n"
            "    gateway: 127.0.0.1\n    code: x\n    error:",
            "a device forecasts one sensor",
        ),
    ],
)
def test_esphome_refuses_a_wrong_entry(
    component: Path, tmp_path: Path, old: str, new: str, message: str
) -> None:
    done = generate(
        tmp_path, HOST.format(api=6053, udp=7412, code="x").replace(old, new), ("config",)
    )
    assert done.returncode
    assert message in done.stdout + done.stderr


def test_the_component_knows_which_units_a_filter_can_convert(component: Path) -> None:
    assert runpy.run_path(str(component / "cluster.py"))["CONVERTIBLE"] == ["°C", "°F", "K"]


@needs_esphome
@pytest.mark.long
def test_esphome_asks_for_the_unit_of_a_source_without_one(component: Path, tmp_path: Path) -> None:
    text = HOST.format(api=6053, udp=7412, code="x").replace("unit_of_measurement: °C", "")
    done = generate(tmp_path, text, ("config",))
    assert not done.returncode
    assert "WARNING gossipfl: the sensor room declares no unit" in done.stdout + done.stderr


@needs_esphome
@pytest.mark.long
def test_esphome_gives_the_example_a_partition(component: Path, tmp_path: Path) -> None:
    secrets = {"wifi_ssid": "home", "wifi_password": "password", "gossipfl_code": "x"}
    (tmp_path / "secrets.yaml").write_text(json.dumps({**secrets, "api_key": "B" * 42 + "A="}))
    done = generate(tmp_path, (component / "example.yaml").read_text())
    assert not done.returncode, done.stdout + done.stderr
    assert "gossipfl, data, 0x40" in (tmp_path / ".esphome/build/room/partitions.csv").read_text()


@needs_esphome
@pytest.mark.long
def test_a_device_learns_behind_a_gateway_and_publishes_its_prediction(
    component: Path, tmp_path: Path
) -> None:
    api, udp = free_port(), free_port()
    flags = "--udp", f"127.0.0.1:{udp}", "--no-mdns", "--interval-s", "1"
    gateway, codes = enrol_devices(Swarm(tmp_path, MANIFEST, []), ["room"], *flags)
    done = generate(tmp_path, HOST.format(api=api, udp=udp, code=codes["room"]), ("compile",))
    assert not done.returncode, done.stdout + done.stderr
    program = listen_on_loopback(tmp_path)

    async def run() -> dict[str, list]:
        await gateway.start([])
        try:
            await gateway.wait_for_answer()
            states = await trio.to_thread.run_sync(read_states, program, api)
            (device,) = (await gateway.ask("status"))["devices"]
        finally:
            await gateway.stop()
        assert device["exchanges"] > 0
        return states

    states = trio.run(run)
    print(states)
    assert states["later"][1:] == ["°C", "temperature"]
    assert states["later"][0] - states["now"][0] == pytest.approx(3, abs=1)
    assert states["naive"] == [pytest.approx(3, abs=0.1), "°C", ""]
    assert states["error"][0] <= states["naive"][0]
    assert states["unusual"][0] is False
