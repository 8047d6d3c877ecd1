"""A class that only one device has reaches the others soon, and stays while that device is away."""

import attrs
import numpy as np
import pytest
import trio

from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import even_knots
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.learning.trainer.training import Trainer
from tests.firmware.library import Sizes, built
from tests.microcontrollers.gateway.rig import GatewayRig
from tests.simulation.cluster import Cluster
from tests.simulation.test_own_models import model_of
from tests.simulation.test_prior import TABLE

COLUMNS = "ampere", "vibration"
STATES = {"off": (0.1, 0.02), "idle": (1.2, 0.2), "working": (4.0, 1.5)}
OFF, IDLE, WORKING = range(3)
SCHEMA = Schema(columns=COLUMNS, target="state", classes=tuple(STATES), knots=(even_knots(8),) * 2)
WORKSHOP = attrs.evolve(TABLE, schema=SCHEMA, keep_ratio=0.02)


def machine(rng, *states: int) -> Dataset:
    targets = rng.choice(states, 150)
    means = np.array([*STATES.values()])[targets]
    features = rng.normal(means, 0.3 * means).astype(np.float32)
    return Dataset(features=features, targets=targets, columns=COLUMNS, source="")


def workshop(folder, rng, saws: int) -> Cluster:
    """Only the first device, a drill, has ever worked."""
    rows = [machine(rng, OFF, IDLE, WORKING), *(machine(rng, OFF, IDLE) for _ in range(saws))]
    return Cluster(folder, rows, manifest=WORKSHOP)


def recall(device, **options) -> float:
    """The recall of the worst class, so that a constant answer gets 0."""
    model = model_of(device, **options)
    rng = np.random.default_rng(0)
    return min(model.judge(machine(rng, state)).score for state in (WORKING, IDLE, OFF))


@pytest.fixture
def decays(monkeypatch) -> dict:
    """The latest weight decay that each learner has added."""
    latest = {}
    add_decay = Trainer.add_decay

    def note(learner, decay):
        latest[learner] = decay
        add_decay(learner, decay)

    monkeypatch.setattr(Trainer, "add_decay", note)
    return latest


async def test_an_old_node_answers_with_the_class_of_a_newcomer_within_minutes(
    autojump_clock, tmp_path, rng
):
    cluster = workshop(tmp_path, rng, saws=1)
    drill, saw = cluster.devices
    async with cluster.open():
        await cluster.start(saw)
        await trio.sleep(300)
        saw.running.mixer.replica.rounds += 2000  # as after a week
        await trio.sleep(600)
        assert recall(saw) == 0
        await cluster.start(drill)
        await trio.sleep(300)
        assert model_of(saw).shared is not None, "it has an own model"
        assert recall(saw) > 0.85


@pytest.mark.parametrize(
    ("saws", "away_s"), [(1, 900), pytest.param(2, 900, marks=pytest.mark.soak), (2, 0)]
)
async def test_the_class_of_an_absent_device_survives_a_power_cut(
    autojump_clock, tmp_path, rng, saws, away_s
):
    cluster = workshop(tmp_path, rng, saws)
    drill, *others = cluster.devices
    async with cluster.open():
        await cluster.start()
        await trio.sleep(900)
        await cluster.cut_power(drill)
        await trio.sleep(away_s)
        await cluster.cut_power(*others)
        await cluster.start(*others)
        await trio.sleep(300)
        assert recall(others[0], shared=True) > 0.85


async def test_the_decay_goes_on_while_a_newcomer_learns_the_class_of_a_revoked_device(
    autojump_clock, tmp_path, rng, decays
):
    cluster = workshop(tmp_path, rng, saws=2)
    drill, saw, newcomer = cluster.devices
    async with cluster.open():
        await cluster.start(drill, saw)
        await trio.sleep(300)
        await cluster.stop(drill)
        await saw.running.take_revocations(cluster.revoke(drill))
        await trio.sleep(600)
        await cluster.start(newcomer)
        await trio.sleep(300)
        assert decays[newcomer.running.model.training.learner] > 0
        assert recall(newcomer) > 0.85


async def test_the_quick_rounds_of_a_node_keep_the_class_of_a_microcontroller(
    autojump_clock, tmp_path, tmp_path_factory, rng
):
    rows = machine(rng, OFF, IDLE)
    scale = own_scale("feature", rows)
    pairs = tuple(zip(scale.mean, scale.inverse_deviation, strict=True))
    firmware = built(tmp_path_factory, Sizes(batch=32, scale=pairs, knots=SCHEMA.knots))
    manifest = attrs.evolve(WORKSHOP, training=attrs.evolve(WORKSHOP.training, clip_norm=0.0))
    defaults = {"interval_s": None, "validation": 0.1}
    chips = [machine(rng, OFF, IDLE, WORKING)]
    rig = GatewayRig(tmp_path, firmware, chips, [rows], manifest, **defaults)
    saw = rig.machine(1)
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery)
        await trio.sleep(600)
        await rig.cluster.stop(saw)
        await rig.cluster.start(saw)
        recalls = []
        for _ in range(12):
            await trio.sleep(5)
            recalls.append(recall(saw, shared=True))
        nursery.cancel_scope.cancel()
    assert min(recalls) > 0.85
