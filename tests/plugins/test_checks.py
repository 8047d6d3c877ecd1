"""The public checks pass all built-in classes, and name each planted mistake."""

import os
import socket
import threading
import tty
from importlib import import_module

import pytest
import trio

from gossipfl.common.addresses import parse_data
from gossipfl.errors import ConfigError
from gossipfl.plugins.checks import check_front_end, check_source, check_task
from gossipfl.sources.front_ends.front_end import FRONT_ENDS
from gossipfl.sources.live.drivers import CAMERA, DRIVERS, run_driver
from gossipfl.sources.program import driver as program
from gossipfl.sources.program.inbox import with_inbox
from gossipfl.tasks.registry import TASKS
from tests.examples.conftest import EXAMPLES
from tests.pretrained import network_or_skip
from tests.tasks.test_all_tasks import WITHOUT_FILES, write_house

PATIENCE_S = 60
DIRECTION, ONEWIRE, GUSTS = (
    (EXAMPLES / "plugin" / "gossipfl_weather" / f"{name}.py").read_text() + f"\nPlugin = {kind}\n"
    for name, kind in (("direction", "Direction"), ("onewire", "OneWire"), ("gusts", "Gusts"))
)


@pytest.mark.long
@pytest.mark.parametrize("name", TASKS)
def test_each_built_in_task_passes(name, tmp_path):
    if name in WITHOUT_FILES:
        return check_task(name)
    sample = import_module(f"tests.tasks.{name}.sample")
    words = [each for each in sample.OPTIONS if each != "--anomalies"]
    options = {flag[2:]: value for flag, value in zip(words[::2], words[1::2], strict=True)}
    data = getattr(sample, "write", write_house)(tmp_path / "house.csv", 0)
    check_task(name, data, anomalies="--anomalies" in sample.OPTIONS, time_zone="UTC", **options)


def first_readings(address: str, monkeypatch) -> dict:
    """`check_source`, which listens until the driver has reported, however late that is."""

    async def run_until_put(driver, sink) -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(run_driver, driver, sink)
            while not sink.put.called:  # noqa: ASYNC110
                await trio.sleep(0.2)
            nursery.cancel_scope.cancel()

    monkeypatch.setattr("gossipfl.plugins.checks.run_driver", run_until_put)
    return check_source(address, PATIENCE_S)


@pytest.mark.parametrize("scheme", DRIVERS)
@pytest.mark.usefixtures("patient_check")
def test_each_built_in_source_passes(scheme, monkeypatch, tmp_path):
    """Each protocol's own tests read a real server. Here, its port refuses the connection."""
    if scheme == "python":
        (address,), inbox = with_inbox(parse_data("python://"))
        inbox.put({"air": 3.5}, {})
        assert first_readings(str(address), monkeypatch) == {"air": 3.5}
    elif scheme in ("stdin", "serial"):
        board, port = os.openpty()
        tty.setraw(port)
        monkeypatch.setattr(program, "STANDARD_INPUT", port)
        stop = threading.Event()

        def send() -> None:
            while not stop.wait(0.05):
                os.write(board, b"air:3.5\n")

        (sender := threading.Thread(target=send)).start()
        try:
            path = os.ttyname(port) * (scheme == "serial")
            assert first_readings(f"{scheme}://{path}", monkeypatch) == {"air": 3.5}
        finally:
            stop.set()
            sender.join()
            os.close(board)
            os.close(port)
    else:
        if scheme == "opc.tcp":
            pytest.importorskip("asyncua")
        (file := tmp_path / "registers.csv").write_text("name,address,type\nair,0,int16\n")
        option = f"registers={file}" if scheme == "modbus" else "token=t" * ("home" in scheme)
        if DRIVERS[scheme] == CAMERA:
            network_or_skip()
            option = "verify=no" * (scheme == "rtsps")
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            is_path = scheme in ("camera", "alsa", "command")
            place = tmp_path / "no" if is_path else f"127.0.0.1:{closed.getsockname()[1]}"
            check_source(f"{scheme}://{place}?{option}", PATIENCE_S, fails=True)


@pytest.mark.parametrize("name", FRONT_ENDS.built_in)
@pytest.mark.parametrize("channels", [("",), ("x", "y", "z")])
def test_each_built_in_front_end_passes(name, channels):
    assert check_front_end(name, channels=channels)


def changed(code: str, old: str, new: str) -> str:
    assert old in code
    return code.replace(old, new)


@pytest.mark.parametrize(
    ("old", "new", "remedy"),
    [
        ("def decode", "def decoding", "has to define decode"),
        ("values=2", "values=3", r"encode gives the shape \(600, 2\), not \(600, 3\)"),
        (
            "outputs[:, :1], outputs[:, 1:]",
            "outputs[:, 0], outputs[:, 1]",
            "decode gives the shape",
        ),
        ("np.degrees(", "np.radians(", r"reverse of `encode`: power = [\d.]+ comes back as \d"),
        ("np.arctan2(", "0 * np.arcsin(outputs[:, :1]) + np.arctan2(", "finite values also"),
        (
            "    @classmethod",
            "    printer = print\n    @classmethod",
            "printer a subclass of Printer",
        ),
    ],
)
def test_a_mistake_in_a_task_is_named(old, new, remedy, offer, tmp_path):
    offer("acme", "gossipfl.tasks", "direction", changed(DIRECTION, old, new))
    with pytest.raises((AssertionError, ConfigError), match=remedy):
        check_task("direction", write_house(tmp_path / "house.csv", 0), target="power")


@pytest.mark.parametrize(
    ("old", "new", "remedy"),
    [
        ("super().__init__(address)", "pass", r"call `super\(\).__init__"),
        ("sink.connected()", "pass", r"call `sink.connected\(\)` before"),
        ("for file in files", "for file in ()", "call `sink.put"),
        ("sink.put(sensor,", "sink.put(sensor.name,", r"give Sensor\(NAME\), not '28-01'"),
        ("int(await self.read(file)) / 1000", "b'21'", "give 28-01 as float"),
        ("sink.connected()", "raise Unreachable('no wire')", "has failed: no wire"),
    ],
)
@pytest.mark.usefixtures("patient_check")
def test_a_mistake_in_a_source_is_named(old, new, remedy, offer, tmp_path):
    reads_once = changed(ONEWIRE, "await trio.sleep(self.every_s)", "return")
    offer("acme", "gossipfl.sources", "onewire", changed(reads_once, old, new))
    (tmp_path / "28-01").mkdir()
    (tmp_path / "28-01" / "temperature").write_text("21500\n")
    with pytest.raises(AssertionError, match=remedy):
        check_source(f"onewire://{tmp_path}", PATIENCE_S)


def test_a_source_that_blocks_the_node_is_named(offer):
    body = (
        "        while True:\n            time.sleep(0.1)\n            sink.put(Sensor('a'), 1.0)\n"
    )
    code = changed(ONEWIRE, "        while files", f"{body}        while files")
    offer("acme", "gossipfl.sources", "onewire", f"import time\n{code}")
    with pytest.raises(AssertionError, match="blocks the node"):
        check_source("onewire://")


@pytest.mark.parametrize(
    ("new", "error", "remedy"),
    [
        ("raise KeyError(", KeyError, "would end a node"),
        ("print(", AssertionError, "raise Unreach"),
    ],
)
def test_a_source_has_to_report_a_missing_device(new, error, remedy, offer, tmp_path):
    offer("acme", "gossipfl.sources", "onewire", changed(ONEWIRE, "raise Unreachable(", new))
    with pytest.raises(error, match=remedy):
        check_source(f"onewire://{tmp_path}", PATIENCE_S, fails=True)


@pytest.mark.parametrize(
    ("old", "new", "remedy"),
    [
        ("version = 1", "version = '1.0'", "make `version` an integer"),
        ("return {", "{", "let `read` return"),
        ("float(speeds.max())", "speeds.max()", "give gust as float.*float32"),
        ('Sensor("gust"', 'Sensor(f"gust {speeds.max()}"', "the same sensors"),
        ("float(speeds.max())", "__import__('time').perf_counter()", "equal readings"),
        ("window.samples[:, 0]", "window.samples[:, 0] * 0", "other readings for a tone"),
    ],
)
def test_a_mistake_in_a_front_end_is_named(old, new, remedy, offer):
    offer("acme", "gossipfl.front_ends", "gusts", changed(GUSTS, old, new))
    with pytest.raises(AssertionError, match=remedy):
        check_front_end("gusts")
