"""What only a chip with the C library has met outlasts that chip and its gateway."""

from contextlib import asynccontextmanager

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pieces import even_knots
from gossipfl.data.transforms.pipeline import own_scale
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.protocol.devices.messages import NO_SUMMARY
from gossipfl.runtime.credentials import DeviceCredentials
from tests.firmware.library import COMPILER, NO_COMPILER, Sizes, built
from tests.firmware.values import ValueDevice, compile_for, facts_for
from tests.microcontrollers.gateway.rig import GatewayRig
from tests.simulation.cluster import until
from tests.simulation.test_coming_and_going import IDLE, OFF, WORKING, WORKSHOP, machine, recall
from tests.simulation.test_own_models import model_of

pytestmark = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)
DRILLS = evolve(WORKSHOP, training=evolve(WORKSHOP.training, clip_norm=0.0))
FANS = evolve(
    WORKSHOP,
    schema=Schema(
        columns=("speed",),
        target=("flow",),
        values=1,
        target_scale=((40, 20),),
        knots=(even_knots(8),),
    ),
)
DEFAULTS = {"interval_s": None, "validation": 0.1}


@pytest.fixture
def workshop(tmp_path, tmp_path_factory):
    """Makes a chip that has worked, and two nodes that have not."""

    def make(manifest=DRILLS, *, uploads: bool = False, **settings) -> GatewayRig:
        rng = np.random.default_rng(0)
        saws = [machine(rng, OFF, IDLE) for _ in range(2)]
        scale = own_scale("feature", saws[0])
        pairs = tuple(zip(scale.mean, scale.inverse_deviation, strict=True))
        sizes = Sizes(batch=32, scale=pairs, knots=DRILLS.schema.knots, upload=uploads)
        firmware = built(tmp_path_factory, sizes)
        chips = [machine(rng, OFF, IDLE, WORKING)]
        return GatewayRig(
            tmp_path, firmware, chips, saws, manifest, uploads, **DEFAULTS, **settings
        )

    return make


@asynccontextmanager
async def running(rig: GatewayRig):
    """Starts all but the last node."""
    async with rig.cluster.open(), trio.open_nursery() as nursery:
        await rig.start(nursery, [rig.machine(1)])
        yield nursery
        nursery.cancel_scope.cancel()


async def replace_by_newcomer(rig: GatewayRig) -> None:
    """The revocation lets the added weight decay go on."""
    await rig.kill_agent(0)
    await rig.machine(1).running.take_revocations(rig.cluster.revoke(rig.machine(0)))
    await rig.cluster.start(rig.machine(2))


def held_classes(rig: GatewayRig) -> set[int]:
    """Those of the chip's summaries on the first node."""
    content = rig.machine(1).running.jobs[0].summaries.others().get(rig.machine(0).key.public, b"")
    return {summary.label for summary in SummaryCodec(DRILLS.schema).decode(content)}


@pytest.mark.parametrize("kind", ["training", "uploads", "forgotten"])
async def test_a_newcomer_learns_the_class_of_a_dead_chip(
    autojump_clock, workshop, monkeypatch, kind
):
    rig = workshop(uploads=kind == "uploads")
    async with running(rig):
        await trio.sleep(60)
        if kind == "forgotten":  # test_summaries.py shows how the order travels
            chip = rig.machine(0).credentials().certificate.serial
            monkeypatch.setattr(DeviceCredentials, "is_forgotten", lambda _, serial: serial == chip)
        await replace_by_newcomer(rig)
        await trio.sleep(400)
        found = recall(rig.machine(2))
    assert found < 0.5 if kind == "forgotten" else found > 0.85


def fan(rng, fastest: float) -> Dataset:
    """It stalls above a speed of 8."""
    speeds = rng.uniform(1, fastest, (200, 1)).astype(np.float32)
    flows = rng.normal(80 - 10 * np.abs(speeds - 8), 1).astype(np.float32)
    return Dataset(features=speeds, targets=flows, columns=("speed",), source="")


@pytest.mark.parametrize("has_summaries", [True, False], ids=["summaries", "control"])
async def test_a_newcomer_learns_the_range_of_a_dead_chip(autojump_clock, tmp_path, has_summaries):
    rng = np.random.default_rng(0)
    fast, *slow = (fan(rng, fastest) for fastest in (13, 6, 6))
    facts = facts_for(FANS, own_scale("feature", slow[0]))
    firmware = compile_for(facts, tmp_path, f"-DGFL_SUMMARIES={has_summaries:d}")
    chip = ValueDevice(firmware, facts, np.c_[fast.features, fast.targets])
    rig = GatewayRig(tmp_path, firmware, [chip], slow, FANS, **DEFAULTS)
    async with running(rig):
        await trio.sleep(200)
        rehearsing = rig.machine(1).running.jobs[0].rehearsing
        assert not rehearsing.may_decay, "beside a chip"
        await replace_by_newcomer(rig)
        await trio.sleep(600)
        assert rehearsing.may_decay
        flows = model_of(rig.machine(2)).outputs(np.float32([[3], [9], [12]]))[:, 0]
    error = np.abs(flows - (30, 70, 40)).max()
    assert error < 4 if has_summaries else error > 8


@pytest.mark.parametrize("setting", [{"share_summaries": False}, {"forget_before": "2100-01-01"}])
async def test_summaries_outlast_samples_and_restarts_until_they_are_withdrawn(
    autojump_clock, workshop, setting
):
    rig = workshop()
    async with running(rig) as nursery:
        await until(lambda: len(held_classes(rig)) == 3, within_s=100)
        rig.devices[0].chip.keep_samples(5)
        for changes, expected in (({}, 3), (setting, 0)):
            await rig.kill_agent(0)
            rig.machine(0).config = evolve(rig.machine(0).config, **changes)
            await rig.start_agent(nursery, 0)
            await trio.sleep(60)
            assert len(held_classes(rig)) == expected


async def test_a_gateway_of_an_open_cluster_requests_none(autojump_clock, workshop):
    scale = own_scale("feature", machine(np.random.default_rng(0), OFF, IDLE))
    start = TrainedModel(DRILLS, DRILLS.initial_model(), scale).start()
    rig = workshop(evolve(DRILLS, trust="open", start=start))
    async with running(rig):
        await until(lambda: rig.exchanges(0) > 0, within_s=60)
        assert rig.services[0].session.wanted_summary == NO_SUMMARY
