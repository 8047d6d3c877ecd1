"""What whole nodes with the product's defaults say about their answers, as their files change."""

import os
from datetime import datetime, timedelta

import numpy as np
import pytest
import trio

from gossipfl import Model
from gossipfl.cli.output.fleet_list import print_fleet
from gossipfl.cli.status import _facts
from gossipfl.fleet.metrics import write_metrics
from gossipfl.fleet.status import NodeStatus
from gossipfl.monitoring import own_page
from gossipfl.monitoring.page.answer_routes import describe_answers
from gossipfl.node.model_loading import answered_model
from gossipfl.runtime.status_socket import read_answer
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine

START = datetime(2025, 6, 1)


class House:
    """An hourly log. The heat follows the temperature outside, and bends below 10 degrees."""

    def __init__(self, path, seed: int) -> None:
        self.path = path
        self.lines: list[str] = []
        self._rng = np.random.default_rng(seed)

    def add(self, hours: int, *, level: float = 0, coldest: float = -10, offset: float = 0) -> None:
        for outside in self._rng.uniform(coldest, 25, hours):
            measured = heat(outside) + level + self._rng.normal()
            time = START + timedelta(hours=len(self.lines))
            self.lines.append(f"{time},{outside + offset:.2f},{measured:.2f}")
        self.save()

    def save(self) -> None:
        self.path.write_text("\n".join(["time,outside,heat", *self.lines, ""]))
        os.utime(self.path, (1e9 + len(self.lines),) * 2)  # long ago, so it counts as complete


def heat(outside):
    return 30 + 4 * np.maximum(10 - outside, 0)


def facts(machine: Machine) -> dict[str, str]:
    return dict(_facts(read_answer(NodeStatus, machine.status())))


def bias(machine: Machine, offset: float = 0) -> float:
    """How far the node's answers lie above the first law."""
    model = answered_model(machine.agent.report_model(), machine.agent.context.job.manifest)
    outside = np.linspace(-5, 20, 50, dtype=np.float32)[:, None]
    return float((model.outputs(outside + offset) - heat(outside)).mean())


async def give(machine: Machine, house: House, hours: int, **options) -> None:
    house.add(hours, **options)
    await until(lambda: machine.status()["readings"] == len(house.lines), within_s=2000, every_s=2)
    await trio.sleep(100)


def first_device(cluster: Drafted, house: House) -> Machine:
    return cluster.found_by("old", data=str(house.path), target="heat", interval_s=None)


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    return Drafted(tmp_path, monkeypatch)


async def test_a_node_says_that_it_is_wrong_and_follows_within_days(
    autojump_clock, cluster, capsys
):
    house = House(cluster.folder / "old.csv", 0)
    house.add(600)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        assert facts(machine)["quality"].endswith("on the newest 60 test rows")
        assert facts(machine)["best"].endswith("on 60 validation rows")
        await give(machine, house, 48)
        assert facts(machine)["quality"].endswith("on the last 48 rows")
        assert machine.status()["error"] == pytest.approx(1, abs=0.4)
        await give(machine, house, 48, level=20)
        status = machine.status()
        assert status["error"] == pytest.approx(20, abs=2)
        assert status["problems"][0]["problem"].startswith("Its error has grown from ")
        assert bias(machine) == pytest.approx(20, abs=2)
        viewer = cluster.watch()
        await until(
            lambda: any(each.has_grown_error for each in viewer.view().devices), within_s=90
        )
        assert "gossipfl_error_grown{" in write_metrics(viewer.view())
        capsys.readouterr()
        print_fleet(viewer.view())
        assert "has clearly grown" in capsys.readouterr().out
        await cluster.stop(machine)
        cluster.start(machine)
        await trio.sleep(30)
        assert machine.status()["growth"] == status["growth"]
        await give(machine, house, 72, level=20)
        assert machine.status()["growth"] is None
        assert machine.status()["error"] < 2
        assert machine.found("error.usual")


@pytest.mark.parametrize("restarts", [False, True])
async def test_two_odd_days_pass(autojump_clock, cluster, restarts):
    house = House(cluster.folder / "old.csv", 0)
    house.add(600)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        await give(machine, house, 48, level=20)
        assert bias(machine) == pytest.approx(20, abs=2)
        if restarts:  # the rows arrive while the node is off
            await cluster.stop(machine)
            house.add(24)
            cluster.start(machine)
            await trio.sleep(60)
        else:
            await give(machine, house, 24)
        assert abs(bias(machine)) < 0.5
        await give(machine, house, 48)
        assert machine.status()["problems"] == []


async def test_a_change_shortly_before_the_first_start_is_followed(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(400)
    house.add(48, level=20)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(30)
        assert bias(machine) == pytest.approx(20, abs=2)
        assert machine.status()["problems"] == []


async def test_a_new_sensor_is_named_once_and_followed(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(600)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        for _ in range(2):
            await give(machine, house, 72, offset=10)
        (event,) = machine.found("data.corrected")
        assert (event["column"], event["risen"]) == ("outside", pytest.approx(10, abs=1.5))
        assert bias(machine, offset=10) == pytest.approx(0, abs=2)


async def test_corrected_rows_leave_no_trace(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(600)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        await give(machine, house, 48, level=20)
        assert machine.status()["growth"] is not None
        del house.lines[600:]
        house.add(48)
        await until(lambda: machine.found("data.replaced"), within_s=2000)
        await trio.sleep(200)
        status = machine.status()
        assert (status["growth"], status["readings"]) == (None, 648)
        assert status["error"] < 1.5
        assert abs(bias(machine)) < 1


@pytest.mark.parametrize("left", [10, 60])
async def test_a_drift_ends_when_its_rows_are_deleted(autojump_clock, cluster, left):
    house = House(cluster.folder / "old.csv", 0)
    house.add(300)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(20)
        house.add(left)
        await give(machine, house, 100, level=40)
        assert machine.found("data.drifted")
        del house.lines[-5]
        await give(machine, house, 0)
        assert not machine.found("data.usual")
        del house.lines[300 + left :]
        house.save()
        await until(lambda: machine.found("data.usual"), within_s=2000)
        assert (machine.status()["label_drift"] or 0) < 0.2


async def test_a_newcomer_is_told_its_gain_when_the_cold_comes(autojump_clock, cluster):
    old = House(cluster.folder / "old.csv", 0)
    old.add(1000)
    first_device(cluster, old)
    new = House(cluster.folder / "new.csv", 1)
    new.add(200, coldest=12)
    machine = cluster.admit("new", data=str(new.path), interval_s=None)
    async with cluster.open():
        await trio.sleep(120)
        assert machine.status()["gain"]["verdict"] != "gain"
        assert "has learnt these cases only from others: outside below 12" in facts(machine)["gain"]
        await cluster.stop(machine)
        new.add(100)  # while the node is off
        cluster.start(machine)
        await trio.sleep(60)
        gain = machine.status()["gain"]
        assert (gain["verdict"], gain["rows"]) == ("gain", 100)
        assert 0 < gain["least"] < 1 - gain["together"] / gain["alone"] <= gain["most"]
        assert "less error than alone on" in facts(machine)["gain"]
        (target,) = describe_answers(own_page._read_answers(machine.agent))["targets"]
        assert target["measured"] == [float(line.split(",")[2]) for line in new.lines[200:]]
        past = await own_page._read_past(machine.agent, "new", 0, 2e9)
        assert past.wanted.names == ("heat", "outside")
        assert np.isfinite(past.wanted.values).all()


async def test_new_rows_are_answered_at_the_scale_that_the_model_has_learnt(
    autojump_clock, cluster
):
    house = House(cluster.folder / "old.csv", 0)
    house.add(300)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        await give(machine, house, 300, coldest=15)
        assert machine.status()["error"] < 1.5
        await cluster.stop(machine)
        house.add(1200, coldest=15)
        cluster.start(machine)
        await trio.sleep(60)
        assert machine.status()["error"] < 1.5
        assert not machine.found("error.grown")
        assert not machine.found("definition.made")  # one fit of these rows gains by history


async def test_rows_that_were_learnt_are_not_answered_after_a_new_export(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(300)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        await cluster.stop(machine)
        house.lines = [f"{line}1" for line in house.lines]  # one more digit
        house.add(48)
        cluster.start(machine)
        await trio.sleep(60)
        assert facts(machine)["quality"].endswith("on the last 48 rows")


async def test_deleted_rows_end_their_problem_also_in_a_full_sample(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(300)
    machine = cluster.found_by("old", data=str(house.path), target="heat", rows_max=100)
    async with cluster.open():
        await trio.sleep(60)
        await give(machine, house, 100, level=20)
        assert machine.status()["growth"] is not None
        del house.lines[300:]
        house.save()
        await until(lambda: machine.status()["growth"] is None, within_s=500)


@pytest.mark.parametrize("seed", range(3))
async def test_a_small_sample_of_a_long_log_teaches_two_rare_states(autojump_clock, cluster, seed):
    rng = np.random.default_rng(seed)
    centres = {"on": (1400, 300), "off": (20, 10), "dragging": (650, 160), "blocked": (20, 650)}
    states = ["off" if row % 50 >= 35 else "on" for row in range(20_000)]
    states[10_000:10_020] = ["dragging"] * 20
    states[15_000:15_020] = ["blocked"] * 20
    readings = rng.normal([centres[state] for state in states], [30, 8]).round(1)
    lines = (f"{x},{y},{state}\n" for (x, y), state in zip(readings, states, strict=True))
    log = cluster.folder / "fan.csv"
    log.write_text("speed,power,state\n" + "".join(lines))
    machine = cluster.found_by("fan", data=str(log), target="state", rows_max=1000)
    async with cluster.open():
        await trio.sleep(60)
        model = answered_model(machine.agent.report_model(), machine.agent.context.agreement)
    for state, centre in centres.items():
        answers = Model(model).predict(rng.normal(centre, [30, 8], (100, 2)))
        assert np.mean(answers == state) > 0.9


async def test_a_node_and_its_twin_both_follow_a_step_down_to_the_noise(autojump_clock, cluster):
    house = House(cluster.folder / "old.csv", 0)
    house.add(400)
    machine = first_device(cluster, house)
    other = House(cluster.folder / "new.csv", 1)
    other.add(200)
    cluster.admit("new", data=str(other.path), interval_s=None)
    async with cluster.open():
        await trio.sleep(30)
        await give(machine, house, 72, level=20)
        await give(machine, house, 100, level=20)
        gain = machine.status()["gain"]
        assert gain["verdict"] != "gain"
        newest = machine.agent.context.progress.answers.take(slice(-100, None))
        for outputs in (newest.together, newest.alone):
            assert np.square(outputs - newest.targets).mean() ** 0.5 == pytest.approx(1, abs=0.35)


@pytest.mark.parametrize("restarts", [False, True])
async def test_the_rows_that_first_teach_a_class_do_not_count_against_it(
    autojump_clock, cluster, restarts
):
    rng = np.random.default_rng(0)
    means = {"closed": (3, 100), "open": (7, 100), "iced": (5, 160)}

    def write(path, *states):
        rows = [(*rng.normal(means[state], (0.5, 8)).round(2), state) for state in states]
        path.write_text("air,power,state\n" + "".join(f"{a},{b},{c}\n" for a, b, c in rows))
        os.utime(path, (1e9 + len(rows),) * 2)

    days = cluster.folder / "days"
    days.mkdir()
    write(days / "1.csv", *["closed", "open"] * 100, *["iced"] * 3)
    means["iced"] = 5, 40  # unlike the earlier cases
    options = {"target": "state", "interval_s": None}
    machine = cluster.found_by("room", data=str(days), **options)
    async with cluster.open():
        await until(lambda: machine.status()["rounds"] > 40, within_s=2000, every_s=2)
        if restarts:
            await cluster.stop(machine)
        write(days / "2.csv", *["iced"] * 200)
        if restarts:
            cluster.start(machine)
        await trio.sleep(600)
        status = machine.status()
    assert status["readings"] == 403
    right, count = status["recognised"]["iced"]
    assert right > 0.8 * count
    assert status["accuracy"] > 0.9
    assert not machine.found("error.grown")
