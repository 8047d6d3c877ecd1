"""The gateway process: frames from unknown devices, and wires that are lost and return."""

import errno
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio

from gossipfl.cli.output.devices import print_devices
from gossipfl.errors import ConfigError, Unreachable
from gossipfl.microcontrollers.gateway import gateway as gateway_module
from gossipfl.microcontrollers.gateway.gateway import FILES_EACH, Gateway
from gossipfl.microcontrollers.gateway.register import DeviceFolder, Register
from gossipfl.microcontrollers.gateway.settings import load_settings
from gossipfl.microcontrollers.gateway.uart import Uart
from gossipfl.microcontrollers.gateway.wires import FrameHandler, ReceivedFrame, Wire
from gossipfl.protocol.devices.frames import TO_GATEWAY, seal
from gossipfl.protocol.devices.keyring import keyring_of
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Event


class FakeWire(Wire):
    """Passes on these frames and fails after a second. The second `serve` cannot open it."""

    name = "cable"

    def __init__(self, frames: list[bytes], error: Exception) -> None:
        self._frames, self._error = frames, error
        self.served = 0

    async def serve(
        self, handle: FrameHandler, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED
    ) -> None:
        self.served += 1
        if self.served != 2:
            task_status.started(self.name)
        for frame in self._frames:
            handle(ReceivedFrame(frame, "cable", trio.sleep))
        await trio.sleep(1)
        if self.served < 3:
            raise self._error
        await trio.sleep_forever()


@pytest.fixture
def register() -> Iterator[Register]:
    """Shorter than tmp_path: the names of sockets are bounded."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Register(Path(path) / "gateway")


async def test_unknown_frames_are_reported_once_and_a_lost_wire_is_opened_again(
    autojump_clock: trio.testing.MockClock, register: Register
) -> None:
    unknown = seal(keyring_of(bytes(16)).identity, TO_GATEWAY, 1, b"\x05\0\0\0\0")
    cable = FakeWire([b"noise", unknown] * 100, ConfigError("no cable"))
    events: list[Event] = []
    config, _ = load_settings(None, {})
    gateway = Gateway(register, config, [cable], events.append, run_blocking=run_inline)
    # Only this method: the others read files in threads, for which virtual time does not wait.
    with trio.move_on_after(9.5):
        await gateway._serve(cable)
    kinds = [event["event"] for event in events]
    assert kinds.count("wire.up") == 2
    assert kinds.count("wire.down") == 1  # the second follows too soon and is only counted
    assert kinds.count("frame.refused") == kinds.count("frame.unknown") == 1
    assert cable.served == 3
    assert gateway.status().devices == []


async def test_a_chip_with_another_code_is_shown_while_it_calls_and_advised_once(
    autojump_clock: trio.testing.MockClock, register: Register, capsys: pytest.CaptureFixture[str]
) -> None:
    frame = seal(keyring_of(bytes(16)).identity, TO_GATEWAY, 1, b"\x05\0\0\0\0")
    events: list[Event] = []
    config, _ = load_settings(None, {})
    gateway = Gateway(register, config, [], events.append, run_blocking=run_inline)
    for _ in range(3):
        gateway._dispatch(ReceivedFrame(frame, "cable", trio.sleep))
        await trio.sleep(75)
    assert ["erase_flash" in str(event) for event in events] == [True, False, False]
    print_devices(gateway.status())
    text = " ".join(capsys.readouterr().out.split())
    assert "An unknown chip is calling from cable" in text
    assert "Erase its flash memory" in text
    await trio.sleep(300)
    assert gateway.status().unknown == []


async def test_an_enrolled_chip_that_waits_for_its_admission_is_not_to_be_erased(
    autojump_clock: trio.testing.MockClock, register: Register
) -> None:
    folder, _ = register.enrol("lamp")
    frame = seal(folder.enrolment().identity, TO_GATEWAY, 1, b"\x05\0\0\0\0")
    events: list[Event] = []
    config, _ = load_settings(None, {})
    gateway = Gateway(register, config, [], events.append, run_blocking=run_inline)
    gateway._dispatch(ReceivedFrame(frame, "cable", trio.sleep))
    assert gateway.status().unknown == []
    assert "erase_flash" not in str(events)
    register.enrol("lamp")
    await trio.sleep(75)
    gateway._dispatch(ReceivedFrame(frame, "cable", trio.sleep))
    assert gateway.status().unknown == ["cable"]


async def test_a_gateway_waits_for_a_broker_that_starts_later(
    autojump_clock: trio.testing.MockClock, register: Register
) -> None:
    class Late(FakeWire):
        async def serve(
            self,
            handle: FrameHandler,
            *,
            task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED,
        ) -> None:
            self.served += 1
            if self.served < 3:
                raise Unreachable("no broker yet")
            await super().serve(handle, task_status=task_status)

    wire, events = Late([], ConfigError("")), list[Event]()
    config, _ = load_settings(None, {})
    gateway = Gateway(register, config, [wire], events.append, run_blocking=run_inline)
    with trio.move_on_after(0.01):
        await gateway._serve(wire)
    assert gateway.status().lost == {wire.name: "no broker yet"}
    with trio.move_on_after(9.5):
        await gateway._serve(wire)
    assert [event["event"] for event in events] == ["wire.down", "wire.up"]
    assert gateway.status().lost == {}


async def test_a_serial_adapter_is_opened_each_time_it_is_plugged_in(
    autojump_clock: trio.testing.MockClock, register: Register, tmp_path: Path
) -> None:
    adapter, events = tmp_path / "ttyUSB0", list[Event]()

    def plug_in() -> int:
        ours, line = os.openpty()
        adapter.symlink_to(os.ttyname(line))
        os.close(line)
        return ours

    def new_events() -> list[str]:
        found = [event["event"] for event in events]
        events.clear()
        return found

    config, _ = load_settings(None, {})
    wire = Uart(str(adapter))
    gateway = Gateway(register, config, [wire], events.append, run_blocking=run_inline)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(gateway._serve, wire)
        await trio.sleep(3600)
        assert [event["reason"] for event in events] == [
            f"{adapter} is not plugged in; the gateway opens it as soon as it appears"
        ]
        assert new_events() == ["wire.down"]
        for _ in range(2):
            ours = plug_in()
            await trio.sleep(4)
            assert new_events() == ["wire.up"]
            os.close(ours)
            adapter.unlink()
            await trio.sleep(4)
            assert new_events() == ["wire.down"]
        nursery.cancel_scope.cancel()


async def test_a_wire_with_an_invalid_configuration_ends_the_gateway(
    autojump_clock: trio.testing.MockClock, register: Register
) -> None:
    cable = FakeWire([], ConfigError("no such cable"))
    cable.served = 1
    config, _ = load_settings(None, {})
    with pytest.RaisesGroup(ConfigError, flatten_subgroups=True):
        await Gateway(register, config, [cable], run_blocking=run_inline)._serve(cable)


class FakeHosted:
    """Stands for the agent of a device. One of them cannot open its files."""

    def __init__(self, folder: DeviceFolder, *_: object, **__: object) -> None:
        if folder.name == "b":
            raise OSError(errno.EMFILE, "Too many open files")

    def service(self) -> object:
        return object()

    async def run(self) -> None:
        await trio.sleep_forever()

    def close(self) -> None:
        pass


async def test_a_device_that_cannot_start_leaves_the_others_alone(
    autojump_clock: trio.testing.MockClock, register: Register, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(gateway_module, "HostedDevice", FakeHosted)
    monkeypatch.setattr(Register, "place", lambda _, name: SimpleNamespace(name=name))
    answers = iter([OSError(errno.EMFILE, "Too many open files")])

    def ready(_: Register) -> list[str]:
        for error in answers:
            raise error
        return ["a", "b", "c", "d"]

    monkeypatch.setattr(Register, "ready", ready)
    # Enough for three devices.
    config, events = load_settings(None, {})[0], list[Event]()
    monkeypatch.setattr(gateway_module, "file_limit", lambda: 3 * (FILES_EACH + config.view_max))
    gateway = Gateway(register, config, [], events.append, run_blocking=run_inline)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(gateway._watch_register, nursery)
        await trio.sleep(10)
        assert gateway._services.keys() == {"a", "c", "d"}
        assert [event["device"] for event in events] == ["b"]
        monkeypatch.setattr(Register, "ready", lambda _: ["a", "c", "d", "e"])
        await trio.sleep(10)
        assert "enough for 3 devices" in str(events[-1]["reason"])
        nursery.cancel_scope.cancel()
