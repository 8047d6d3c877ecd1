"""Commands and functions that take a table also take addresses."""

import json
import os
import shlex
import subprocess
import sys
from pathlib import Path

import click
import numpy as np
import pytest
import trio
from click.testing import CliRunner

import gossipfl as package
from gossipfl.cli.main import gossipfl
from gossipfl.cli.support import service_sources
from gossipfl.cli.support.addressed import Addressed
from gossipfl.common.addresses import parse_data
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, DataError, Unreachable
from gossipfl.node.checks import sources_check
from gossipfl.runtime.state.home import Home
from gossipfl.sources import on_demand
from gossipfl.sources.live import listener
from gossipfl.sources.live.driver import Sensor
from tests.sources.live.bench import Scripted


def sensors(**values):
    async def script(sink):
        sink.connected()
        for name, (value, unit) in values.items():
            sink.put(Sensor(name, unit), value)

    return script


@pytest.fixture
def hosts(monkeypatch, tmp_path):
    """Host -> the script of its driver."""
    scripts = {"pi": sensors(air=(3.0, "°C")), "plc": sensors(fan=(0.5, ""))}
    for module in (listener, on_demand, sources_check):
        monkeypatch.setattr(module, "open_driver", lambda a: Scripted(scripts[a.host], str(a)))
    monkeypatch.chdir(tmp_path)
    return scripts


def run(line, **more):
    return CliRunner().invoke(gossipfl, shlex.split(line), catch_exceptions=False, **more)


@pytest.fixture(scope="module")
def table(tmp_path_factory):
    """wet is ten times air."""
    path, rng = tmp_path_factory.mktemp("table") / "table.csv", np.random.default_rng(0)
    rows = (f"{10 * a:.2f},{10 * b:.2f},{100 * a:.2f}" for a, b in rng.random((300, 2)))
    path.write_text("\n".join(["air [°C],fan,wet", *rows]))
    return path


def commands(group, path=()):
    for name in group.list_commands(click.Context(group)):
        found = group.get_command(click.Context(group), name)
        is_group = isinstance(found, click.Group)
        yield from commands(found, (*path, name)) if is_group else [((*path, name), found)]


def test_each_command_with_a_table_takes_addresses():
    others = {
        " ".join(path)
        for path, command in commands(gossipfl)
        if {"file", "data", "like"} & {each.name for each in command.params}
        and not isinstance(command, Addressed)
    }
    # These listen themselves, or read a database or the files of several devices.
    listening = {"node", "doctor", "service install node", "data show"}
    backups = {"cluster backup", "cluster restore"}  # their file is no table
    assert others == {*listening, *backups, "data homeassistant", "compare"}


def test_several_addresses_are_recorded_and_the_rows_outlast_a_refusal(hosts):
    with pytest.raises((DataError, ConfigError)):
        run("train mqtt://pi modbus://plc --target wet")
    (kept,) = Path().glob("readings-*.csv")
    header, *rows = kept.read_text().splitlines()
    assert sorted(header.split(",")) == ["air [°C]", "fan", "time"]
    assert rows


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("train a.csv mqtt://pi", "not both"),
        ("train mqtt://pi --test mqtt://pi", "--test takes a file"),
        ("evaluate a.csv --for 5", "not for files"),
        ("simulate 3 --data mqtt://me:secret@pi", "password_file"),
    ],
)
def test_wrong_combinations_are_refused_before_anything_is_recorded(hosts, line, words):
    with pytest.raises(ConfigError, match=words):
        run(line)
    assert not list(Path().glob("readings-*"))


def test_a_dash_is_a_table_unless_options_of_addresses_are_given(hosts):
    text = "time,air\n" + "".join(f"2024-01-01 00:{m:02},3\n" for m in range(60))
    assert "2024-01-01" in run("data resample -", input=text).stdout
    hosts[""] = hosts["pi"]
    run("data resample - --for 60 -o out.csv")
    assert list(Path().glob("readings-*"))


def test_predictions_use_the_names_and_units_of_the_sensors(hosts, table):
    package.train(table, target="wet", linear=True, output="wet.model")
    hosts["pi"] = sensors(room2_air=(41.0, "°F"), room2_fan=(2.0, ""))
    line = run("predict mqtt://pi --model wet.model --json").stdout.splitlines()[-1]
    assert json.loads(line)["values"]["wet"] == pytest.approx(50, abs=2)
    assert package.load("wet.model").predict(package.record("mqtt://pi", machine="room2")).ravel()[
        -1
    ] == pytest.approx(50, abs=2)
    with pytest.raises(DataError, match="needs air"):
        run("predict modbus://plc --model wet.model")


def test_python_records_addresses_where_it_takes_a_file(hosts):
    from gossipfl.api.data import find_data

    assert "fan" in find_data(("mqtt://pi", "modbus://plc")).read_text()
    hosts["pi"] = sensors()
    with pytest.raises(DataError, match="no readings"):
        package.record("mqtt://pi", seconds=5)
    with pytest.raises(ConfigError, match="no address"):
        package.record("readings.csv")


def examined(data, home=None, *, running=False):
    config = NodeConfig(data=parse_data(data))

    async def check():
        return await sources_check.check_sources(config, home, running=running, seconds=5)

    found = trio.run(check, clock=trio.testing.MockClock(autojump_threshold=0))
    return [f"{each.verdict} {each.text}: {each.remedy}" for each in found]


def test_the_doctor_says_what_each_address_gives(hosts):
    async def refuse(sink):
        raise Unreachable("refused; start the broker")

    hosts.update(off=refuse, mute=sensors())
    heard, off, mute = examined(["mqtt://pi", "mqtt://off", "mqtt://mute"])
    assert heard.startswith("ok mqtt://pi: 1 of 1 sensors reported in 5 s: air")
    assert off == "failed mqtt://off: refused: start the broker"
    assert mute.startswith("warning mqtt://mute: connected, but no reading")


@pytest.mark.parametrize(
    ("live", "said"),
    [
        ({}, "warning mqtt://pi: 0 of 2 sensors reported in 5 s. Only retained values"),
        ({"air": 3.0}, "ok mqtt://pi: 1 of 2 sensors reported in 5 s: air. Only retained values"),
        ({"air": 3.0, "on": True}, "ok mqtt://pi: 2 of 2 sensors"),
    ],
)
def test_the_doctor_tells_retained_values_from_new_ones(hosts, live, said):
    async def script(sink):
        sink.connected()
        sink.reveal(Sensor("air"), 3.0)
        sink.reveal(Sensor("on"), True)
        for name, value in [("on", True), *live.items()]:
            sink.put(Sensor(name), value)

    hosts["pi"] = script
    assert examined(["mqtt://pi"])[0].startswith(said)


def test_the_doctor_leaves_ports_to_a_running_node(hosts):
    found = examined(["serial:///dev/ttyUSB0", "modbus:///dev/ttyUSB1"], running=True)
    assert all("is not opened" in each for each in found)


def test_the_doctor_compares_the_sensors_with_the_cluster(hosts, table, ok):
    from gossipfl.node.device import take_join_file

    ok("cluster", "create", "cold", "--like", str(table), "--target", "wet")
    ok("cluster", "admit", "room2", "--public-key", ok("key", "--state", "state").strip())
    take_join_file(Path("state"), Path("room2.join"))
    home = Home(Path("state"))
    assert "all 2 columns" in examined(["mqtt://pi", "modbus://plc"], home)[-1]
    hosts["pi"] = sensors(room2_air=(3.0, "W"), room3_fan=(1.0, ""))
    *_, missing, unit = examined("mqtt://pi", home)
    assert "needs fan" in missing
    assert unit.startswith("failed air is in W")


def test_a_unit_has_the_addresses_as_given_and_the_group_of_the_port(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(service_sources, "find_port", str)
    monkeypatch.setattr(service_sources, "port_group", lambda _: "uucp")
    Path("secret").write_text("hunter2")
    broker = "mqtt://me@pi/a b/#?password_file=secret&only=x%25*"
    unit = run(
        f"service install node --print --run-as root --data '{broker}' --data serial:///dev/x"
    )
    assert f'--data "{broker.replace("%", "%%")}" --data serial:///dev/x\n' in unit.stdout
    assert f"WorkingDirectory={os.getcwd()}\n" in unit.stdout
    assert "SupplementaryGroups=uucp\n" in unit.stdout


def test_a_unit_can_reach_an_unplugged_camera_and_needs_ffmpeg(monkeypatch, tmp_path):
    pytest.importorskip("PIL")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(service_sources, "SERVICE_PATH", str(tmp_path))
    monkeypatch.setattr(service_sources, "_has_group", bool)
    command = "service install node --print --run-as root --data camera:///dev/v4l/by-id/absent"
    with pytest.raises(ConfigError, match="a service does not find ffmpeg"):
        run(command)
    (tmp_path / "ffmpeg").touch(0o755)
    unit = run(command).stdout
    assert "SupplementaryGroups=video\n" in unit
    assert not any(each in unit for each in ("PrivateDevices", "DevicePolicy", "NoExecPaths"))


@pytest.mark.parametrize(
    ("address", "words"),
    [
        ("-", "no standard input"),
        ("mqtt://me@pi", "does not get"),
        ("mqtt://me@pi?password_file=absent", "absent"),
        ("serial:///dev/x?baud=1", "speed"),
    ],
)
def test_addresses_that_a_service_cannot_read_are_refused(address, words, monkeypatch):
    monkeypatch.setenv("GOSSIPFL_MQTT_PASSWORD", "hunter2")
    with pytest.raises(ConfigError, match=words):
        run(f"service install node --print --data {address}")


def test_help_does_not_wait_for_standard_input():
    command = [sys.executable, "-m", "gossipfl", "train", "--data", "-", "--help"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
        assert process.wait(60) == 0
