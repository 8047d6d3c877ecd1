"""Devices learn values like other nodes: with floats, with integers, and in MicroPython."""

from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import measure_knots
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.training import Trainer, predict
from gossipfl.microcontrollers.gateway.learner import Proxy
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.protocol.devices.messages import OTHER_CLASSES, OTHER_VALUES, Offer, Report
from tests.firmware.device import Device, Make, device_for
from tests.firmware.library import COMPILER, NO_COMPILER, Firmware
from tests.firmware.values import (
    ValueBoard,
    ValueDevice,
    compile_for,
    connect,
    facts_for,
    floats,
    run_rounds,
)

# A temperature in °C and a pressure in Pa, from three readings in their own units.
_NORMAL = np.random.default_rng(5).normal(size=(200, 3))
FEATURES = floats(_NORMAL * [5, 0.1, 300] + [10, 1, 2000])
TARGETS = floats(np.c_[21 + 2 * _NORMAL[:, 0], 1e5 + 500 * (_NORMAL[:, 1] - _NORMAL[:, 2])])
ROWS = np.hstack([FEATURES, TARGETS])
DATA = Dataset(features=FEATURES, targets=TARGETS, columns=("a", "b", "c"), source="test")
SCALE = own_scale("feature", DATA)
SQUARED = Manifest(
    cluster="home",
    schema=Schema(
        columns=("a", "b", "c"),
        target=("warmth", "pressure"),
        values=2,
        target_scale=((21, 2), (1e5, 700)),
        knots=measure_knots(FEATURES, 2),
    ),
    layers=perceptron((6,)),
    keep_ratio=1.0,
    training=TrainingSettings(learning_rate=0.1, local_steps=10, clip_norm=1, weight_decay=0.002),
)
HUBER = evolve(SQUARED, loss="huber", training=evolve(SQUARED.training, clip_norm=0.2))
# The manifest and the compiler's flags of each kind of device. MicroPython has no flags.
KINDS = {
    "floats": (SQUARED, ()),
    "momentum": (
        evolve(HUBER, training=evolve(HUBER.training, momentum=0.5)),
        ("-DGFL_MOMENTUM=1",),
    ),
    "integers": (SQUARED, ("-DGFL_FIXED_POINT=1",)),
    "integers, huber": (HUBER, ("-DGFL_FIXED_POINT=1",)),
    "micropython": (SQUARED, None),
    "micropython, huber": (HUBER, None),
}
LANGUAGES = pytest.mark.parametrize("kind", ["floats", "micropython"])
Start = Callable[..., ValueDevice | ValueBoard]


@pytest.fixture(scope="module")
def compiled(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Firmware]:
    def build(kind: str) -> Firmware:
        if COMPILER is None:
            pytest.skip(NO_COMPILER)
        manifest, flags = KINDS[kind]
        return compile_for(facts_for(manifest, SCALE), tmp_path_factory.mktemp("values"), *flags)

    return build


@pytest.fixture
def start(kind: str, compiled, request: pytest.FixtureRequest, tmp_path: Path) -> Start:
    manifest, flags = KINDS[kind]
    facts = facts_for(manifest, SCALE)
    if flags is None:
        interpreter = request.getfixturevalue("interpreter")
        return lambda samples: ValueBoard(interpreter, tmp_path, facts, samples)
    return lambda samples: ValueDevice(compiled(kind), facts, samples)


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_a_round_equals_that_of_a_node_and_leaves_faults_out(kind: str, start: Start) -> None:
    manifest, faults = KINDS[kind][0], ROWS[:5].copy()
    faults[[0, 1, 2, 3, 4], [3, 4, 3, 4, 1]] = np.nan, np.inf, 85, -3e38, np.nan
    wire = connect(start(np.vstack([faults, ROWS[:11]])), manifest)
    wire.run_until(lambda look: look.open)
    first, basis = manifest.initial_model(), manifest.input_basis()
    rows = prepare(basis, DATA.take(np.arange(11)), SCALE)
    trainer = Trainer(manifest.model(), rows, None, manifest.training, seed=0)
    expected = trainer.fit(first, np.zeros_like(first)).parameters
    found = wire.device.vector("x", first.size)
    assert np.linalg.norm(found - expected) < 0.005 * np.linalg.norm(expected - first)
    run_rounds(wire, 2)
    assert [each.left_out for each in wire.messages if isinstance(each, Report)] == [5]
    assert {each.samples for each in wire.messages if isinstance(each, Offer)} == {11}


@pytest.mark.parametrize("kind", ["floats"])
def test_a_round_with_a_smaller_batch_goes_as_far_as_that_of_a_node(start: Start) -> None:
    manifest = evolve(SQUARED, training=evolve(SQUARED.training, batch_size=64, learning_rate=0.01))
    wire = connect(start(ROWS), manifest)
    wire.run_until(lambda look: look.open)
    first, rows = manifest.initial_model(), prepare(manifest.input_basis(), DATA, SCALE)
    trainer = Trainer(manifest.model(), rows, None, manifest.training, seed=0)
    expected = trainer.fit(first, np.zeros_like(first)).parameters
    found = wire.device.vector("x", first.size)
    assert np.linalg.norm(found - expected) < 0.3 * np.linalg.norm(expected - first)


@LANGUAGES
def test_a_device_learns_from_a_ring_and_predicts_in_the_units_of_the_data(start: Start) -> None:
    device = start("ring")
    wire = connect(device, SQUARED)
    assert device.predict(FEATURES[0]) is None
    for number, (features, targets) in enumerate(zip(FEATURES, TARGETS, strict=True)):
        assert device.learn(features, targets)
        run_rounds(wire, number % 20 == 19)
    inputs = prepare(SQUARED.input_basis(), DATA, SCALE).features
    expected = predict(SQUARED.model(), device.vector("R", SQUARED.parameters), inputs)
    np.testing.assert_allclose([device.predict(x) for x in FEATURES[:9]], expected[:9], rtol=1e-5)
    assert ((expected - TARGETS).std(0) < 0.4 * TARGETS.std(0)).all()
    reports = [each for each in wire.messages if isinstance(each, Report)]
    assert reports[-1].checked == 180  # the first 20 came before the model
    assert 0 < reports[-1].error < 0.7 * reports[0].error
    assert reports[-1].naive_error is None


@LANGUAGES
def test_a_device_with_only_faults_reports_them_and_offers_nothing(start: Start) -> None:
    device = start("ring")
    wire = connect(device, SQUARED)
    for value in (np.nan, -np.inf, 85, -127):
        assert not device.learn(FEATURES[0], [value, 1e5])
    assert not device.learn([1, np.nan, 3], TARGETS[0])
    for _ in range(100):
        wire.step()
    assert device.predict([1, np.inf, 3]) is None
    sent = [each for each in wire.messages if isinstance(each, Offer | Report)]
    assert set(sent) == {Report(0, 5, 0, 0, 0, 0, 0, 0)}
    assert len(sent) > 1  # one in place of each round


@LANGUAGES
def test_the_firmware_of_another_cluster_is_refused(start: Start) -> None:
    schema = evolve(SQUARED.schema, target_scale=((70, 4), (1e5, 700)))
    wire = connect(start(ROWS), evolve(SQUARED, schema=schema))
    assert wire.run_until(lambda look: look.refusal > 0).refusal == OTHER_VALUES


@pytest.mark.parametrize("kind", ["floats"])
def test_firmware_for_values_is_refused_in_a_cluster_of_classes(start: Start) -> None:
    schema = Schema(columns=("a", "b", "c", "d"), target="state", classes=("on", "off"))
    wire = connect(start(ROWS), Manifest(cluster="home", schema=schema, layers=()))
    assert isinstance(wire.device, Device)
    lines = wire.device.log()
    assert wire.run_until(lambda look: look.refusal > 0).refusal == OTHER_CLASSES
    assert "predicts values, but the cluster classes" in lines[-1]


def test_firmware_for_classes_is_refused_even_if_the_widths_fit(make: Make) -> None:
    schema = evolve(SQUARED.schema, knots=())
    manifest = evolve(SQUARED, schema=schema, layers=(), standardise="none")
    wire = connect(device_for(make, (3, 2)), manifest)
    assert wire.run_until(lambda look: look.refusal > 0).refusal == OTHER_VALUES


def test_what_firmware_cannot_do_with_values_is_refused() -> None:
    with pytest.raises(ConfigError, match="--allow-sample-upload"):
        Proxy(plan_for(SQUARED, NodeConfig()), 0)
    windowing = Windowing(length=2, stride=1, horizon=1)
    schema = Schema(columns=("a",), target="a", windowing=windowing, anomalies="levels")
    with pytest.raises(ConfigError, match="gossipfl device cluster"):
        plan_for(Manifest(cluster="home", schema=schema), NodeConfig())
