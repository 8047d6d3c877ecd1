"""The libraries that `gossipfl device library` writes, built like their build systems do."""

import json
import re
import shutil
import subprocess
import zipfile
from pathlib import Path
from urllib.parse import urlsplit

import numpy as np
import pytest
import yaml
from attrs import evolve

from gossipfl import __version__
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.microcontrollers.header import DeviceFacts, facts_of
from gossipfl.microcontrollers.library import LAYOUTS, PORTS, library_files, write_library
from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.devices.messages import Key, Message, Sleep
from tests.firmware.device import CODE, plan_of, session_for
from tests.firmware.library import COMPILER, NO_COMPILER
from tests.firmware.micropython.board import MICROPYTHON, NO_MICROPYTHON
from tests.firmware.test_ports import exchange, gateway_socket

CPP = shutil.which("c++")
ARM = shutil.which("arm-none-eabi-gcc")
STANDINS = Path(__file__).parent / "arduino"
STUBS = PORTS / "esp-idf" / "stubs"
FOR_CLASSES = [kind for kind in LAYOUTS if kind != "esphome"]  # see test_esphome.py


def facts_for(mean: list[float], inverse_deviation: list[float]) -> DeviceFacts:
    """Facts about a cluster with these features and two classes."""
    columns = tuple(f"x{i}" for i in range(len(mean)))
    schema = Schema(columns=columns, target="state", classes=("busy", "idle"))
    manifest = Manifest(cluster="home", schema=schema, layers=())
    scale = Scale(mean=np.array(mean, "f4"), inverse_deviation=np.array(inverse_deviation, "f4"))
    return facts_of(TrainedModel(manifest, np.zeros(manifest.parameters, np.float32), scale))


FACTS = facts_for([2000, 200], [2e-3, 5e-3])
needs_compilers = pytest.mark.skipif(COMPILER is None or CPP is None, reason=NO_COMPILER)


@pytest.fixture
def arduino(tmp_path: Path) -> Path:
    write_library(tmp_path / "gossipfl", library_files("arduino", FACTS))
    return tmp_path / "gossipfl"


def build_sketch(library: Path, sketch: Path, folder: Path, *linked: Path) -> Path:
    """Builds a sketch like Arduino: all sources below src, and the sketch as C++."""
    source, program = folder / f"{sketch.stem}.cpp", folder / sketch.stem
    source.write_text(f'#include <Arduino.h>\n#line 1 "{sketch}"\n{sketch.read_text()}')
    flags = ["-O1", "-Wall", "-Wextra", "-Werror", "-Wno-unused-parameter", "-DARDUINO=10800"]
    flags += ["-Wno-missing-field-initializers"]
    paths = [f"-I{path}" for path in (library / "src", sketch.parent, STANDINS, STUBS)]
    c, cpp = [str(COMPILER), "-std=gnu17"], [str(CPP), "-std=gnu++17"]
    objects = folder / "objects"
    if not objects.exists():  # the same for all sketches
        objects.mkdir()
        files = sorted((library / "src").glob("*.c"))
        subprocess.run([*c, *flags, *paths, "-c", *files], check=True, cwd=objects)
        files = [library / "src" / "GossipFLDevice.cpp", STANDINS / "board.cpp"]
        subprocess.run([*cpp, *flags, *paths, "-c", *files], check=True, cwd=objects)
    command = [*cpp, *flags, *paths, source, *linked, *objects.glob("*.o"), "-o", program]
    subprocess.run(command, check=True)
    return program


@needs_compilers
@pytest.mark.long
def test_the_sketches_compile_and_the_second_learns_over_udp_and_mqtt(
    arduino: Path, tmp_path: Path
) -> None:
    plan = evolve(
        plan_of((2, 2), learning_rate=0.1, batch_size=8, local_steps=5), standardises=True
    )
    session = session_for(plan)
    with gateway_socket() as wire:
        for sketch in sorted((arduino / "examples").glob("*/*.ino")):
            if sketch.stem == "Temperature":  # see test_forecast_examples.py
                continue
            text = sketch.read_text().replace("192.168.1.10", "127.0.0.1")
            text = text.replace("7412", str(wire.getsockname()[1]))
            text = re.sub('"the code that[^"]*"', f'"{print_code(CODE)}"', text)
            sketch.write_text(text)
            program = build_sketch(arduino, sketch, tmp_path)
            if sketch.stem == "Learn":
                exchange(program, wire, tmp_path, session, 3)
        assert session.state.sequence >= 3

    # Another port, because the first process may have sent a last frame to the old one.
    with gateway_socket() as wire:
        broker = f'gossipfl_broker{{"mqtt://127.0.0.1:{wire.getsockname()[1]}", "board"}}'
        learn = arduino / "examples" / "Learn" / "Learn.ino"
        text = re.sub(r"begin\(GATEWAY, \d+,", "begin(broker,", learn.read_text())
        learn.write_text(
            text.replace("void setup()", f"gossipfl_broker broker = {broker};\nvoid setup()")
        )
        session = session_for(plan)
        exchange(build_sketch(arduino, learn, tmp_path), wire, tmp_path, session, 2)
    assert session.state.sequence >= 2


@pytest.mark.long
@pytest.mark.skipif(ARM is None, reason="not installed here: arm-none-eabi-gcc")
def test_arduino_builds_round_like_the_other_end_of_a_link(arduino: Path) -> None:
    """Arduino gives libraries no flags, and its compiler would fuse products with sums."""
    target = ["-mcpu=cortex-m4", "-mthumb", "-mfloat-abi=hard", "-mfpu=fpv4-sp-d16"]
    files = [path for path in (arduino / "src").glob("*.c") if "gossipfl_esp" not in path.name]
    command = [str(ARM), "-std=gnu17", "-Os", *target, "-DARDUINO=10800", "-S", "-o", "-"]
    for path in files:
        found = subprocess.run([*command, path], capture_output=True, text=True, check=True).stdout
        assert not re.search(r"\bvfn?m[as]", found), path.name


@pytest.mark.parametrize("kind", FOR_CLASSES)
def test_a_library_is_complete_and_has_an_example(kind: str, tmp_path: Path) -> None:
    files = library_files(kind, FACTS)
    write_library(tmp_path / "library.zip", files)
    with zipfile.ZipFile(tmp_path / "library.zip") as archive:
        assert set(archive.namelist()) == {f"gossipfl/{name}" for name in files}
    if kind == "micropython":
        urls = json.loads(files["package.json"])["urls"]
        assert {source for _, source in urls} == set(files) - {"package.json", "main.py", "LICENSE"}
        return
    assert "src/gossipfl_cluster.h" in files
    assert any(name.startswith("examples/") for name in files)
    for name, content in files.items():
        if name.endswith((".yml", ".json")):
            assert yaml.safe_load(content)


def test_the_arduino_library_follows_the_rules_of_its_registries() -> None:
    """The rules of arduino-lint and of PlatformIO that can be checked without them."""
    files = library_files("arduino", None)
    lines = files["library.properties"].decode().splitlines()
    fields = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
    assert all(fields.values())
    assert re.fullmatch(r"[a-z][\w.-]{0,15}", fields["name"])
    assert urlsplit(fields["url"]).scheme
    assert f"src/{fields['includes']}" in files
    assert {"README.md", "LICENSE"} <= set(files)
    described = json.loads(files["library.json"])
    examples = {
        f"{each['base']}/{name}" for each in described["examples"] for name in each["files"]
    }
    assert examples == {name for name in files if name.startswith("examples/")}
    for name in ("name", "version"):
        assert described[name] == fields[name]


def test_all_libraries_have_the_version_of_the_package() -> None:
    for kind in FOR_CLASSES:
        files = library_files(kind, None)
        for name in ("library.properties", "library.json", "idf_component.yml", "package.json"):
            assert __version__.encode() in files.get(name, __version__.encode()), name


def check_pause(messages: list[Message]) -> None:
    """Checks that the device announced a pause, and still had its key afterwards."""
    pause = next(i for i, message in enumerate(messages) if isinstance(message, Sleep))
    assert not any(isinstance(message, Key) for message in messages[pause:])


@pytest.mark.skipif(MICROPYTHON is None, reason=NO_MICROPYTHON)
@pytest.mark.parametrize(
    ("port", "arguments"),
    [("UdpPort", "(connect())"), ("MqttPort", '(board.Client(connect()), "board")')],
)
def test_the_example_for_micropython_learns_and_sleeps(
    port: str, arguments: str, tmp_path: Path
) -> None:
    write_library(tmp_path, library_files("micropython", FACTS))
    plan = plan_of((2, 2), learning_rate=0.1, batch_size=8, local_steps=5)
    session = session_for(evolve(plan, standardises=True))
    with gateway_socket() as wire:
        (tmp_path / "board.py").write_text(BOARD)
        text = (tmp_path / "main.py").read_text()
        text = text.replace('"192.168.1.10", 7412', repr(wire.getsockname()))
        text = text.replace("the code that `gossipfl gateway enrol` printed", print_code(CODE))
        text = text.replace("UdpPort(connect())", port + arguments).replace("UdpPort", port)
        text = text.replace("os.uname().machine", '"Generic ESP32 module with ESP32"')
        text = text.replace("AWAKE_S, SLEEP_S = 600, 600", "AWAKE_S, SLEEP_S = 1.5, 1")
        text = text.replace("READINGS = 50", "READINGS = 5")  # a busy computer would miss some
        (tmp_path / "main.py").write_text(f"import board\n{text}")
        program = tmp_path / "run"
        program.write_text(f'#!/bin/sh\ncd "{tmp_path}"\nexec "{MICROPYTHON}" main.py\n')
        program.chmod(0o700)
        messages = exchange(program, wire, tmp_path, session, 3)
    check_pause(messages)
    assert (tmp_path / "samples").stat().st_size > 6


# Stand-ins for the modules of a board. The state changes with each reading of the button.
BOARD = """
import sys


class Module:
    def __init__(self, **members):
        for name, member in members.items():
            setattr(self, name, member)


class Pin:
    IN, PULL_UP = 0, 1
    busy = 0

    def __init__(self, number, *settings):
        pass

    def value(self):
        Pin.busy ^= 1
        return Pin.busy


class ADC:
    def __init__(self, pin):
        pass

    def read_u16(self):
        return 30000 + 10000 * Pin.busy


class WLAN:
    def __init__(self, interface):
        pass

    active = connect = lambda *_: None
    isconnected = lambda _: True


class Client:
    # A broker that passes each message to the gateway as a datagram.

    def __init__(self, wire):
        self.wire = wire

    def set_callback(self, taker):
        self.taker = taker

    def connect(self):
        pass

    def subscribe(self, topic):
        assert topic == b"gossipfl/board/down"

    def publish(self, topic, content):
        assert topic == b"gossipfl/board/up"
        self.wire.send(content)

    def check_msg(self):
        try:
            self.taker(b"", self.wire.recv(2048))
        except OSError as error:
            assert error.errno == 11  # no message


def deepsleep(ms):
    # The board starts again without its memory.
    exec(open("main.py").read(), {"__name__": "__main__"})


sys.modules["machine"] = Module(Pin=Pin, ADC=ADC, deepsleep=deepsleep)
sys.modules["network"] = Module(WLAN=WLAN, STA_IF=0)
"""
WARNINGS = ["-std=gnu17", "-Wall", "-Wextra", "-Werror", "-Wno-unused-parameter"]


def sensor_flags(
    port: int, code: str = print_code(CODE), awake_s: int = 5, sleep_s: int = 1
) -> list[str]:
    """The settings of the examples for ESP-IDF and Zephyr, as definitions."""
    settings = {"GATEWAY": '"127.0.0.1"', "GATEWAY_PORT": port, "CODE": f'"{code}"'}
    settings |= {"CHANNEL": 0, "BUTTON": 0, "AWAKE_S": awake_s, "SLEEP_S": sleep_s}
    return [f"-DCONFIG_SENSOR_{name}={value}" for name, value in settings.items()]


@pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)
def test_the_example_for_esp_idf_compiles_with_standins_for_its_headers(tmp_path: Path) -> None:
    write_library(tmp_path, library_files("esp-idf", FACTS))
    paths = tmp_path / "src", tmp_path / "ports/esp-idf/include", STUBS
    flags = [f"-I{path}" for path in (*paths, STANDINS.parent / "esp-idf/stubs")]
    source = tmp_path / "examples/esp-idf/main/main.c"
    flags += [*sensor_flags(7412), "-DCONFIG_EXAMPLE_CONNECT_WIFI=1"]
    command = [str(COMPILER), *WARNINGS, "-fsyntax-only", *flags, source]
    assert subprocess.run(command, check=False).returncode == 0


def build_zephyr_sample(folder: Path, facts: DeviceFacts, settings: list[str]) -> Path:
    write_library(folder, library_files("zephyr", facts))
    sources = [*(folder / "src").glob("*.c"), STANDINS.parent / "zephyr/board.c"]
    sources += [folder / "ports/zephyr/gossipfl_zephyr.c", folder / "examples/zephyr/src/main.c"]
    flags = [f"-I{path}" for path in (folder / "src", folder / "ports/zephyr")]
    flags += [f"-I{STANDINS.parent / 'zephyr'}", "-D_GNU_SOURCE", "-ffp-contract=off", *settings]
    subprocess.run(
        [str(COMPILER), *WARNINGS, *flags, *sources, "-o", folder / "sensor"], check=True
    )
    return folder / "sensor"


@pytest.mark.long
@pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)
def test_the_sample_for_zephyr_learns_and_sleeps(tmp_path: Path) -> None:
    facts = facts_for([3, 3, 3], [0.5, 0.5, 0.5])
    plan = plan_of((3, 2), learning_rate=0.1, batch_size=8, local_steps=5)
    session = session_for(evolve(plan, standardises=True))
    with gateway_socket() as wire:
        program = build_zephyr_sample(tmp_path, facts, sensor_flags(wire.getsockname()[1]))
        messages = exchange(program, wire, tmp_path, session, 10)
    check_pause(messages)
