"""A computer in a cluster of chips makes their examples from its log, and forecasts with them."""

from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.format import PLAIN
from gossipfl.data.store.examples import GrowingFile
from gossipfl.errors import DataError, OptionError
from gossipfl.jobs.opening import open_job
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.reading import read, read_inputs
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.regression.own_sensor.steps import make_steps
from tests.firmware.library import Firmware
from tests.firmware.test_forecast import DAY, FACTS, library, room, sunshine  # noqa: F401
from tests.firmware.values import FORECASTING, TEMPERATURE, ValueDevice
from tests.microcontrollers.gateway.rig import GatewayRig
from tests.simulation.device import START_S

SCHEMA = FORECASTING.schema
END_S = int(START_S) // 900 * 900


def lines(times_s: np.ndarray, readings: np.ndarray) -> str:
    times = times_s.astype("datetime64[s]")
    return "".join(f"{t}Z,{x:.4f},7\n" for t, x in zip(times, readings, strict=True))


def write_log(path: Path, readings: np.ndarray, heading: str = "temperature") -> Path:
    """A reading each quarter of an hour, until the start of simulated nodes."""
    times_s = END_S - 900 * np.arange(len(readings))[::-1]
    path.write_text(f"time,{heading},other\n{lines(times_s, readings)}")
    return path


def examples_of(path: Path) -> np.ndarray:
    found = read(path, schema=SCHEMA)
    return np.hstack([found.features, found.targets])


def test_a_log_with_faults_and_pauses_gives_the_examples_of_a_chip(
    library: Firmware,  # noqa: F811
    tmp_path: Path,
) -> None:
    rng = np.random.default_rng(0)
    pauses_s = np.r_[0, rng.integers(60, 1500, 400)]
    pauses_s[[100, 200]] = 4000, 20_000
    times_s = END_S + np.cumsum(pauses_s)
    readings = np.round(21 + 3 * np.sin(times_s / 13_751) + rng.normal(0, 0.1, 401), 4)
    readings[[20, 40, 60, 61, 80]] = np.nan, 85, 70, 70, -127
    readings[[120, 125, 126, 130]] = 5.33
    readings[230:280] = 21
    readings[300:] += 35
    chip = ValueDevice(library, FACTS, "forecast")
    for reading, pause_s in zip(readings, pauses_s, strict=True):
        chip.observe(reading, 1000 * int(pause_s))
    (tmp_path / "log.csv").write_text(f"time,temperature,other\n{lines(times_s, readings)}")
    assert examples_of(tmp_path / "log.csv") == pytest.approx(chip.examples()[::-1], abs=2e-3)


def test_a_computer_predicts_no_change_for_a_reading_at_rest() -> None:
    readings = sunshine(3 * DAY)
    steps = make_steps(900.0 * np.arange(3 * DAY), readings, TEMPERATURE)
    moving = np.flatnonzero(steps.output_units()[2 * DAY :])
    assert moving.tolist() == list(range(5 * 4 + 1, 19 * 4))


def test_readings_in_another_unit_are_converted(tmp_path: Path) -> None:
    celsius = write_log(tmp_path / "c.csv", 30 + room(DAY))
    fahrenheit = write_log(tmp_path / "f.csv", 86 + 1.8 * room(DAY), "temperature (°F)")
    assert examples_of(fahrenheit) == pytest.approx(examples_of(celsius), abs=2e-3)


def test_each_new_step_of_a_growing_log_is_one_new_example(tmp_path: Path) -> None:
    path = write_log(tmp_path / "log.csv", room(9 * DAY))
    growing = GrowingFile(path, task_of(SCHEMA).builder)
    assert len(growing.read(path.stat().st_size)) == 9 * DAY - 4
    with path.open("a") as file:
        file.write(lines(END_S + np.array([600, 1200, 1800]), np.array([21.1, 21.3, 21.4])))
    new = growing.read_on().dataset
    assert new.features == pytest.approx(examples_of(path)[-2:, :-1], abs=0.01)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("temperature\n20\n21\n22\n", "a column with the time"),
        ("time,temperature\n2026-01-01 10:00,293\n2026-01-01 11:00,294\n", "within -20 to 100 °C"),
        ("time,temperature\n2026-01-01 10:00,20\n2026-01-01 11:00,20\n", "readings that change"),
        ("time,temperature\n2026-01-01 10:01,20\n2026-01-01 10:02,21\n", "too few readings"),
        ("time,humidity\n2026-01-01 10:00,50\n2026-01-01 11:00,51\n", "temperature"),
    ],
)
def test_a_log_without_examples_says_why(tmp_path: Path, content: str, message: str) -> None:
    (tmp_path / "log.csv").write_text(content)
    with pytest.raises(DataError, match=message):
        read(tmp_path / "log.csv", schema=SCHEMA)


def test_no_command_shows_the_output_of_the_model_as_a_reading(tmp_path: Path) -> None:
    path, task = write_log(tmp_path / "log.csv", room(DAY)), task_of(SCHEMA)
    model = TrainedModel(FORECASTING, FORECASTING.initial_model(), None)
    for command in (
        lambda: read_inputs(path, SCHEMA, PLAIN, None),
        lambda: task.evaluate(model, path, PLAIN),
        lambda: task.wrapper(model),
    ):
        with pytest.raises(OptionError, match="gossipfl status"):
            command()


async def test_a_new_chip_learns_from_a_computer_and_both_forecast(
    autojump_clock,
    library: Firmware,  # noqa: F811
    tmp_path: Path,
) -> None:
    autojump_clock.jump(START_S)
    readings, chip = room(3 * DAY + 4), ValueDevice(library, FACTS, "forecast")
    log = write_log(tmp_path / "log.csv", readings[:-4])
    rig = GatewayRig(tmp_path, library, [chip], [None], manifest=FORECASTING, validation=0.1)
    computer = rig.machine(1)
    computer.clock_off_s = rig.machine(0).clock_off_s = -START_S
    computer.directory.chmod(0o700)
    computer.config = attrs.evolve(computer.config, data=log, time_zone="UTC")
    computer.readings = open_job(computer.config, FORECASTING, computer.key.public, Observer())
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        device = rig.devices[0]
        connected, device.connected = device.connected, None  # until the computer has learnt
        await trio.sleep(30)
        device.connected = connected
        await trio.sleep(30)
        later = [chip.observe(each) for each in readings[:-4]][-1]  # before it can train
        (prediction,) = (await computer.running.predictions.newest()).predictions
        error = computer.running.context.progress.error
        nursery.cancel_scope.cancel()
    for found in (later, prediction.value):
        assert abs(found - readings[-1]) < 0.3 * abs(readings[-5] - readings[-1])
    assert (prediction.target, prediction.unit, error) == ("temperature in 60 min", "°C", None)
