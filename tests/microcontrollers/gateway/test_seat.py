"""With secure aggregation, a gateway is one member of a group for all its devices.

Clusters are steady where tests count rounds, and state their times in rounds.
"""

from contextlib import closing
from pathlib import Path

import attrs
import numpy as np
import pytest
import trio

from gossipfl.answers.trained import TrainedModel
from gossipfl.common.files import write_private
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.trainer.execution import predict
from gossipfl.microcontrollers.gateway.gateway import Gateway
from gossipfl.microcontrollers.gateway.handover import hand_over, take_over
from gossipfl.microcontrollers.gateway.register import Register
from gossipfl.microcontrollers.gateway.seat import Boards, HostedBoard
from gossipfl.microcontrollers.gateway.service import KEPT
from gossipfl.microcontrollers.gateway.settings import load_settings
from gossipfl.microcontrollers.gateway.suitability import plan_for
from gossipfl.operator.directory import Operator
from gossipfl.protocol.devices.messages import Offer, Sleep
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.gossip.replica import Replica
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.service import running
from gossipfl.runtime.state.opening import open_store
from gossipfl.runtime.state.saved import Kept
from tests.firmware.device import Device as Chip
from tests.firmware.test_values import DATA, FEATURES, ROWS, SCALE, SQUARED, TARGETS
from tests.firmware.values import ValueDevice, compile_for, facts_for
from tests.microcontrollers.gateway.rig import SimulatedDevice
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.simulation.grouped import form_groups, group_of
from tests.simulation.readings import clouds

GROUPED = attrs.evolve(MANIFEST, secure_aggregation=True)
PLAN = plan_for(GROUPED, NodeConfig(interval_s=1.0))
MODEL = np.arange(6, dtype=np.float32)


def offer(board, samples: int, delta: float) -> None:
    board.inbox.parameters += delta
    board.note(Offer(1, b"ab", 0, samples, b"payload"))


async def test_the_update_is_the_weighted_mean_of_the_boards_that_are_awake(autojump_clock):
    boards, model = Boards(PLAN), Replica(MODEL, samples=1, step_size=0.0, activity=1.0)

    def update():
        return boards.fit(MODEL, np.zeros_like(MODEL)).parameters - MODEL

    with boards.adding(model, None) as fast, boards.adding(model, None) as slow:
        assert not await boards.gather()
        offer(fast, 30, 1.0)
        offer(fast, 30, 3.0)
        offer(slow, 10, 6.0)
        assert await boards.gather()
        assert (boards.samples, trio.current_time()) == (40, 0)
        np.testing.assert_allclose(update(), (30 * 2.0 + 10 * 6.0) / 40)

        offer(fast, 30, 1.0)
        assert await boards.gather()  # it has given up on the silent one
        assert trio.current_time() == pytest.approx(2, abs=0.2)
        np.testing.assert_allclose(update(), 1.0)

        fast.note(Sleep(60))
        assert not await boards.gather()  # no update is used twice
        assert not boards.is_awake
    assert np.array_equal(model.parameters, MODEL)


def admit(register: Register, operator: Operator, name: str, key: bytes) -> str:
    write_private(file := register.home.path / "given.join", operator.admit(name, key, ("peer",)))
    return register.admit(file)


def test_only_a_gateway_with_a_seat_takes_over_a_board(tmp_path: Path):
    here, there = Register(tmp_path / "here"), Register(tmp_path / "there")
    folder, _ = here.enrol("lamp")
    open_store(folder.home.database, GROUPED.id)[0].close()
    hand_over(folder, there.key().public, file := tmp_path / "lamp.device")
    with pytest.raises(ConfigError, match="gossipfl gateway key"):
        take_over(there, file)
    admit(there, Operator.create(tmp_path / "a", GROUPED), "hall", there.key().public)
    take_over(there, file)
    assert there.boards() == ["lamp"]


def test_the_operator_admits_the_gateway_instead_of_its_devices(tmp_path: Path):
    register, operator = Register(tmp_path / "gateway"), Operator.create(tmp_path / "a", GROUPED)
    key = register.enrol("lamp")[0].home.device_key().public
    with pytest.raises(ConfigError, match="gossipfl gateway key"):
        admit(register, operator, "lamp", key)
    plain = Operator.create(tmp_path / "b", MANIFEST)
    with pytest.raises(ConfigError, match="only with secure aggregation"):
        admit(register, plain, "hall", register.key().public)
    pooled = Operator.create(tmp_path / "c", attrs.evolve(GROUPED, standardise="feature"))
    with pytest.raises(ConfigError, match="--start MODEL"):
        admit(register, pooled, "hall", register.key().public)
    assert not register.has_seat
    assert admit(register, operator, "hall", register.key().public) == "hall"
    assert (register.has_seat, register.boards(), register.ready()) == (True, ["lamp"], [])
    with pytest.raises(ConfigError, match="another cluster"):
        admit(register, plain, "lamp", key)


async def serve(register: Register, name: str, seat, board: SimulatedDevice) -> None:
    agent = seat.running
    hosted = HostedBoard(register.place(name), agent, agent.context.observer, takes_samples=False)
    with closing(hosted):
        board.connected = hosted.service().take
        await hosted.run()


@pytest.mark.parametrize("place", [0, 2], ids=["host", "member"])
@pytest.mark.long
async def test_boards_teach_their_group_and_it_waits_only_while_all_sleep(
    autojump_clock, tmp_path: Path, rng, firmware, place
):
    # Only the boards have rows of the second class, but for one on each node.
    test, rows = clouds(rng, 500), [clouds(rng, count, share=1) for count in (50, 30)]
    readings = [clouds(rng, 40, share=0), clouds(rng, 40, share=0)]
    readings.insert(place, Boards(PLAN))
    cluster, register = (
        SteadyCluster(tmp_path, readings, manifest=GROUPED),
        Register(tmp_path / "hall"),
    )
    seat, other = cluster.devices[place], cluster.devices[1]
    boards = {
        f"board-{at}": SimulatedDevice(Chip(firmware, each.features, each.targets, chance=at))
        for at, each in enumerate(rows)
    }

    def accuracy(board: SimulatedDevice) -> float:
        scores = predict(GROUPED.model(), board.chip.vector("R", len(MODEL)), test.features)
        return float((scores.argmax(1) == test.targets).mean())

    async def goes_on() -> None:
        sums = group_of(other)["sums"]
        await until(lambda: group_of(other)["sums"] >= sums + 10, within_s=60)

    async with cluster.open(), trio.open_nursery() as nursery:
        await cluster.start()
        for name, board in boards.items():
            assert board.chip.enrol(register.enrol(name)[1])
            nursery.start_soon(serve, register, name, seat, board)
            nursery.start_soon(board.run)
        await until(lambda: seat.status()["samples"] == 80, within_s=30)
        await form_groups(cluster, cluster.devices)
        await until(lambda: group_of(other)["sums"] > 60, within_s=200)
        assert min(*map(accuracy, boards.values()), cluster.accuracy(other, test)) > 0.88
        own = sum(each.status()["samples"] for each in cluster.devices)
        assert other.running.mixer.replica.samples == own
        assert not other.count("group.waits")

        first, second = boards.values()
        first.chip.sleep(3600)
        await goes_on()
        second.chip.sleep(3600)
        await until(lambda: group_of(other)["waits_for"] == {seat.name: "no_boards"}, within_s=60)
        first.chip.wake()
        first.wake()
        await goes_on()
        nursery.cancel_scope.cancel()


@pytest.mark.long
async def test_a_board_that_predicts_values_learns_in_its_group(autojump_clock, tmp_path: Path):
    """The board has only cold rows, and the other members have the warm ones."""
    start = TrainedModel(SQUARED, SQUARED.initial_model(), SCALE).start()
    manifest = attrs.evolve(SQUARED, secure_aggregation=True, start=start)
    facts, is_cold = facts_for(SQUARED, SCALE), TARGETS[:, 0] < 21
    board = SimulatedDevice(ValueDevice(compile_for(facts, tmp_path), facts, ROWS[is_cold]))
    warm = [DATA.take(each) for each in np.array_split(np.flatnonzero(~is_cold), 2)]
    boards = Boards(plan_for(manifest, NodeConfig(interval_s=1.0)))
    cluster = SteadyCluster(tmp_path, [boards, *warm], manifest=manifest)
    seat, register = cluster.devices[0], Register(tmp_path / "hall")
    async with cluster.open(), trio.open_nursery() as nursery:
        await cluster.start()
        assert board.chip.enrol(register.enrol("board")[1])
        nursery.start_soon(serve, register, "board", seat, board)
        nursery.start_soon(board.run)
        await until(lambda: seat.status()["samples"] == is_cold.sum(), within_s=30)
        await form_groups(cluster, cluster.devices)
        await until(lambda: group_of(seat)["sums"] > 40, within_s=200)
        nursery.cancel_scope.cancel()
    errors = [board.chip.predict(each) for each in FEATURES] - TARGETS
    assert (np.sqrt(np.square(errors).mean(0)) < 0.15 * TARGETS.std(0)).all()


def test_devices_move_behind_the_seat_when_a_definition_adds_secure_aggregation(tmp_path: Path):
    register, operator = Register(tmp_path / "gateway"), Operator.create(tmp_path / "a", MANIFEST)
    admit(register, operator, "lamp", register.enrol("lamp")[0].home.device_key().public)
    operator.define([GROUPED], {})
    admit(register, operator, "hall", register.key().public)
    assert (register.boards(), register.ready()) == (["lamp"], [])


async def test_a_board_keeps_its_key_and_counter_when_its_seat_gets_another_model(tmp_path: Path):
    register, operator = Register(tmp_path / "gateway"), Operator.create(tmp_path / "a", GROUPED)
    admit(register, operator, "hall", register.key().public)
    folder, _ = register.enrol("lamp")
    used = attrs.evolve(folder.enrolment(), counter=7)
    with closing(open_store(folder.home.database, GROUPED.id)[0]) as store:
        store.write([Kept(KEPT, used.encode())])
    flags = {"mdns": False, "listen": "127.0.0.1:0"}
    gateway = Gateway(register, load_settings(None, flags)[0], [], run_blocking=run_inline)

    def plan() -> DevicePlan | None:
        service = gateway._services.get("lamp")
        return service and service._learner.plan

    wider = attrs.evolve(GROUPED, layers=perceptron((5,)))
    async with running(gateway._hold_seat):
        await until(plan, within_s=120)
        assert not plan().needs_fingerprint
        await gateway._seat.agent.context.definitions.adopt(operator.define([wider], {}).signed)
        await until(lambda: plan() and plan().spec == wider.model(), within_s=120)
        assert gateway._services["lamp"].session.keyring == used
