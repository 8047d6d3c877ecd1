"""Chips that predict values, in a cluster in virtual time."""

from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cli.output.devices import print_devices
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.learning.trainer.training import predict
from gossipfl.microcontrollers.gateway.status import GatewayStatus
from tests.firmware.library import COMPILER, NO_COMPILER
from tests.firmware.test_forecast import DAY, FACTS, room
from tests.firmware.test_values import DATA, FEATURES, ROWS, SCALE, SQUARED, TARGETS
from tests.firmware.values import FORECASTING, ValueDevice, compile_for, facts_for
from tests.microcontrollers.gateway.rig import GatewayRig

pytestmark = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)


@pytest.mark.long
async def test_a_chip_and_a_computer_learn_from_each_other(autojump_clock, tmp_path: Path) -> None:
    """The chip has only cold rows, a tenth of them faults. The computer has the warm ones."""
    is_cold, facts = TARGETS[:, 0] < 21, facts_for(SQUARED, SCALE)
    rows, firmware = ROWS[is_cold], compile_for(facts, tmp_path)
    rows[::10, 3] = 85
    chip = ValueDevice(firmware, facts, rows)
    warm = DATA.take(np.flatnonzero(~is_cold))
    # A start gives the computer the scale that the chip has from its header.
    manifest = evolve(SQUARED, start=TrainedModel(SQUARED, SQUARED.initial_model(), SCALE).start())
    rig = GatewayRig(tmp_path, firmware, [chip], [warm], manifest=manifest)
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        await trio.sleep(40)
        model = rig.machine(1).running.mixer.replica.average
        score = rig.services[0].status().score
        nursery.cancel_scope.cancel()
    inputs = prepare(SQUARED.input_basis(), DATA, SCALE).features
    for found in ([chip.predict(x) for x in FEATURES], predict(SQUARED.model(), model, inputs)):
        assert (np.sqrt(np.square(found - TARGETS).mean(0)) < 0.15 * TARGETS.std(0)).all()
    assert score.left_out == len(rows[::10])


@pytest.mark.long
async def test_a_broken_sensor_does_not_spoil_the_forecasts_that_the_gateway_shows(
    autojump_clock, tmp_path: Path, rng, capsys: pytest.CaptureFixture[str]
) -> None:
    firmware, good = compile_for(FACTS, tmp_path), room(3 * DAY)
    # Much of the noise within a small part of the range passes the checks of single readings.
    broken = np.where(rng.random(len(good)) < 0.2, np.nan, rng.uniform(10, 35, len(good)))
    series = [good, good[::-1] + 4, broken]
    chips = [ValueDevice(firmware, FACTS, "forecast", number) for number in range(3)]
    rig = GatewayRig(tmp_path, firmware, chips, [], manifest=FORECASTING)
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        for readings in zip(*series, strict=True):
            for chip, reading in zip(chips, readings, strict=True):
                chip.observe(reading)
            await trio.sleep(1 / 8)
        chips[1].observe(series[1][-1] - 5)  # far off, but no jump
        await trio.sleep(5)
        devices = [service.status() for service in rig.services]
        progress = rig.machine(0).running.context.progress
        nursery.cancel_scope.cancel()
    score = devices[0].score
    assert score.error < 0.5 * score.naive_error
    assert score.errors[-1] < score.errors[2]
    assert (progress.error, progress.naive_error) == (score.error, score.naive_error)
    assert np.isnan(broken).sum() < devices[2].score.left_out < len(broken)  # and some jumps
    assert rig.events(1, "device.unusual")
    assert rig.events(2, "device.left_out")
    print_devices(GatewayStatus(version="", wires=[], devices=devices, memory_bytes=0, events={}))
    shown = capsys.readouterr().out
    assert f'error {score.error:.3g} °C, "the same as now" {score.naive_error:.3g} °C' in shown
    for words in ("error over the rounds: ", "prediction: 1, also the newest", "were left out: "):
        assert words in shown


@pytest.mark.long
async def test_the_status_says_why_a_chip_does_not_learn(
    autojump_clock, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    firmware = compile_for(FACTS, tmp_path)
    series = [
        room(2),
        [293.15] * 5,
        [21] * (2 * DAY + 1),
        [*room(9), *[0] * (3 + 33)],  # a step costs three readings
        [float("nan")] * 600,
    ]
    chips = [ValueDevice(firmware, FACTS, "forecast", number) for number in range(5)]
    rig = GatewayRig(tmp_path, firmware, chips, [], manifest=FORECASTING)
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        for chip, readings in zip(chips, series, strict=True):
            for reading in readings:
                chip.observe(reading)
        await trio.sleep(20)
        devices = [service.status() for service in rig.services]
        rig.devices[0].connected = None
        await trio.sleep(30)  # eight rounds, which exchanges with the absent chip prolong
        assert rig.services[0].status().state == "silent"
        nursery.cancel_scope.cancel()
    assert [(each.state, each.samples) for each in devices[:3]] == [("collecting", 0)] * 3
    assert devices[3].state == "learning"
    shown = []
    for each in devices:
        print_devices(
            GatewayStatus(version="", wires=[], devices=[each], memory_bytes=0, events={})
        )
        shown.append(" ".join(capsys.readouterr().out.split()))
    assert "collects readings" in shown[0]
    assert "all of the last 5 readings are above the range" in shown[1]
    assert "its unit is the cluster's °C" in shown[1]
    assert "has not changed for 2 d: check the sensor" in shown[2]
    assert "has not changed for 8 h" in shown[3]
    assert "check the" not in shown[0] + shown[3]
    assert "left out: 600; check the sensor and its wiring" in shown[4]
    assert " collecting " in shown[4]
    assert "…" not in shown[4]
