"""A device asks its owner about what may be another spelling, and spoils nothing meanwhile."""

import os
from contextlib import asynccontextmanager
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.common.machine_names import ONLY
from gossipfl.data.cells.opaque_texts import find_text
from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.vitals import Trouble
from gossipfl.runtime.environment import run_inline
from gossipfl.tasks.registry import task_of
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted
from tests.simulation.test_growing import shared_model
from tests.simulation.unlike import STATES, Device, answer, problems, proposal

PLAIN = ("flow", "pressure", "outside")


@pytest.fixture
def cluster(tmp_path, monkeypatch) -> Drafted:
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def found(cluster, device: Device, **settings):
    data = device.write(cluster.folder)
    return cluster.found_by(device.name, data=data, target=device.target, **settings)


def join(cluster, device: Device, rows: int = 400, **settings):
    machine = cluster.admit(device.name, data=device.write(cluster.folder, rows), **settings)
    cluster.start(machine)
    return machine


def error(machine, device: Device) -> float:
    """That of the shared model on this machine, for new rows of a device."""
    model = shared_model(machine.agent)

    path = Path(device.write(machine.config.state.parent, 200, "-later"))
    rows = task_of(model.manifest.schema).builder.read(path)
    outputs = model.outputs(rows.features)
    if rows.classification:
        return float(np.mean(outputs.argmax(1) != rows.targets))
    return float(np.sqrt(np.mean((outputs - rows.targets) ** 2)))


def trains(machine) -> bool:
    return machine.status()["state"] == "training" and machine.agent.mixer.applied > 0


@pytest.mark.parametrize(
    ("target", "unlike", "flags"),
    [
        ("power", {"names": {"outside": "t_amb"}}, {"columns": ["outside=t_amb"]}),
        ("power", {"names": {"power": "y"}}, {"columns": ["power=y"]}),
        ("power", {"factors": {"power": 1000}}, {"unit": ["power=W:kW"]}),
        ("power", {"factors": {"outside": 0.001}}, {"unit": ["outside=1000"]}),
        (
            "state",
            {"labels": ("<=7", "7-10", ">=10")},
            {"labels": ["7-10=half", r"<\=7=idle", r">\=10=full"]},
        ),
        ("state", {"labels": ("2", "0", "1")}, {"labels": ["0=half", "1=full", "2=idle"]}),
        ("state", {"labels": ("idle", "half", "peak")}, {"labels": ["peak=full"]}),
        (
            "power",
            {"names": {"outside": "t"}, "factors": {"outside": 1000}},
            {"columns": ["outside=t"], "unit": ["outside=0.001"]},
        ),
    ],
)
async def test_another_spelling_is_a_question_whose_answer_lets_the_device_teach(
    cluster, autojump_clock, target, unlike, flags
):
    usual = Device("a", target)
    a = found(cluster, usual)
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 60, within_s=120)
        scale = shared_model(a.agent).scale
        b = join(cluster, Device("b", target, **unlike))
        await until(lambda: proposal(b) == flags and b.agent.mixer.applied > 20, within_s=60)
        assert len(problems(b)) == 1
        assert not trains(b)
        assert not problems(a)
        assert cluster.operator.definition.number == 1
        assert np.array_equal(shared_model(a.agent).scale.mean, scale.mean)
        has_inputs = "outside" not in str(flags)
        assert has_inputs or b.agent.jobs[0].answering.local.stands_alone
        assert has_inputs or await b.agent.predictions.for_others() is None

        await answer(cluster, b, flags)
        await until(lambda: trains(b) and b.found("data.plausible"), within_s=30)
        await trio.sleep(20)
        assert problems(a) + problems(b) == []
        assert cluster.operator.definition.number == 1
        assert error(b, usual) < (0.3 if target == "state" else 1.2)


@pytest.mark.parametrize(
    ("target", "unlike", "change"),
    [
        ("power", {"columns": ("flow", "pressure", "material", "wear")}, "adds wear"),
        ("power", {"factors": {"power": 1000}}, "widens the range of power"),
        ("state", {"labels": ("new", "worn", "torn")}, "adds the classes new, torn and worn"),
    ],
)
async def test_the_other_answer_makes_the_cluster_grow(
    cluster, autojump_clock, target, unlike, change
):
    a = found(cluster, Device("a", target))
    async with cluster.open():
        b = join(cluster, Device("b", target, **unlike))
        await until(lambda: proposal(b) and b.agent.mixer.applied > 20, within_s=60)
        denials = [x for x in (proposal(b), proposal(b, 1)) if "wear" not in str(x)]
        await answer(cluster, b, denials[-1])
        await until(lambda: change in str(a.found("definition.made")), within_s=60)
        await until(lambda: b.runs(cluster.operator.manifest) and trains(b), within_s=60)
        await trio.sleep(10)
        assert not proposal(a)
        assert not proposal(b)


async def test_a_device_with_other_sensors_is_told_that_it_learns_alone(cluster, autojump_clock):
    found(cluster, Device("a", columns=("flow",)))
    async with cluster.open():
        b = join(cluster, Device("b", columns=("wear",)))
        await until(lambda: proposal(b), within_s=60)
        assert "it can only learn alone" in str(problems(b))
        await answer(cluster, b, proposal(b, 1))
        await until(lambda: b.found("definition.unusable"), within_s=60)
        assert "'flow' in 100%" in b.found("definition.unusable")[0]["reason"]
        await until(lambda: b.status()["learns_alone"], within_s=60)


async def test_viewers_see_the_question_with_its_command(cluster, autojump_clock):
    found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b", target="", names={"outside": "t_amb"}))
        viewer = cluster.watch()
        await until(lambda: proposal(b), within_s=60)

        def shown() -> list[str]:
            return [f"{x.problem} {x.advice}" for x in viewer.view().devices if x.problem]

        await until(lambda: shown() == problems(b), within_s=60)
    data = cluster.folder / "b.csv"
    command = f"gossipfl node --state {b.config.state} --data {data} --columns outside=t_amb --save"
    assert f"`{command}`" in problems(b)[0]


async def test_the_model_tells_columns_with_equal_ranges_apart(cluster, autojump_clock):
    def write(name: str, header: str, order: slice) -> str:
        readings = np.random.default_rng([*name.encode()]).normal(5, 1, (300, 3))
        table = np.column_stack([readings[:, order], readings @ (3, -2, 0.5)])
        np.savetxt(cluster.folder / name, table, "%.3f", ",", header=header, comments="")
        return str(cluster.folder / name)

    cluster.found_by("a", data=write("a.csv", "inlet,outlet,room,heat", slice(3)), target="heat")
    b = cluster.admit("b", data=write("b.csv", "u,v,w,heat", slice(None, None, -1)))
    async with cluster.open():
        right = ["inlet=w", "outlet=v", "room=u"]
        await until(lambda: sorted(proposal(b).get("columns", ())) == right, within_s=120)


async def test_texts_of_a_later_device_and_of_later_rows_are_learnt_without_a_loss(
    cluster, autojump_clock
):
    first = Device("a")
    second = Device("b", materials=("steel", "wood", "glass"))
    a = found(cluster, first)
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 100, within_s=200)
        former = a.agent
        before = error(a, first)
        b = join(cluster, second)
        await until(lambda: a.agent is not former and a.agent.model.rounds, within_s=30)
        await until(lambda: error(a, second) < 1.2, within_s=200, every_s=2)
        assert error(a, first) < 1.5 * before
        assert b.found("definition.requested")[0]["names"].startswith("material (")
        first.materials = ("stone",)
        first.write(cluster.folder, 100)
        await until(lambda: b.runs(cluster.operator.manifest) and knows(b, "stone"), within_s=60)
        await until(lambda: error(b, first) < 1.2, within_s=200, every_s=2)
        assert problems(a) + problems(b) == []


def knows(machine, material: str) -> bool:
    rule = machine.agent.context.job.manifest.schema.named_rules["material"]
    return find_text(material, rule.values) >= 0


async def test_too_many_texts_get_a_note_on_a_device_without_an_own_model(cluster, autojump_clock):
    a = found(cluster, Device("a"), own_offsets=False)
    path = cluster.folder / "a.csv"
    async with cluster.open():
        for day in range(3):
            words = [
                f"{tree} {grade}"
                for tree in ("oak", "fir", "ash")[day:][:1]
                for grade in "abcdefghijklmn"
            ]
            with path.open("a") as file:
                file.writelines(f"{5 + n / 9},3,12,{word},9\n" for word in words for n in range(6))
            await trio.sleep(60)
        assert len(cluster.operator.manifest.schema.named_rules["material"].values) <= 32
        await until(lambda: "at most 32 texts" in str(problems(a)), within_s=90)


async def test_a_larger_machine_widens_the_target_without_a_question(cluster, autojump_clock):
    a = found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b", size=20.0))
        await until(lambda: "widens" in str(a.found("definition.made")), within_s=60)
        await until(lambda: b.runs(cluster.operator.manifest) and trains(b), within_s=60)
        await trio.sleep(10)
    assert not a.found("data.doubtful") + b.found("data.doubtful")


@pytest.mark.parametrize("is_stopped", [False, True])
async def test_the_first_device_can_lose_a_column(cluster, autojump_clock, is_stopped):
    a = found(cluster, Device("a", columns=PLAIN, materials=("steel",)))
    b = cluster.admit(
        "b", data=Device("b", columns=PLAIN, materials=("steel",)).write(cluster.folder)
    )
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 30, within_s=60)
        if is_stopped:
            await cluster.stop(a)
        (cluster.folder / "a.csv").unlink()
        Device("a", columns=PLAIN[:2], materials=("steel",)).write(cluster.folder)
        if is_stopped:
            cluster.start(a)
        await until(lambda: cluster.operator.manifest.schema.optional == ("outside",), within_s=90)
        await until(lambda: all(x.runs(cluster.operator.manifest) for x in (a, b)), within_s=60)
        assert problems(a) == []
    assert cluster.operator.manifest.schema.named_rules["outside"].fill == pytest.approx(12, abs=1)


async def test_a_device_without_labels_says_that_it_lacks_an_input_that_matters(
    cluster, autojump_clock
):
    found(cluster, Device("a", columns=(*PLAIN, "wear"), materials=("steel",)))
    async with cluster.open():
        b = join(cluster, Device("b", "", ("pressure", "outside")))
        await until(lambda: "no readings of flow" in str(problems(b)), within_s=400)
        assert b.agent.model.rounds < 60
        await until(lambda: "wear" not in str(problems(b)), within_s=400)
        assert "no readings of flow" in str(problems(b))


def break_meter(path: Path, device: Device, rows: int, low: float, high: float) -> None:
    rng = np.random.default_rng(1)
    with path.open("a") as file:
        for line in device.lines(rng, rows)[1:]:
            file.write(f"{line.rpartition(',')[0]},{rng.uniform(low, high):.2f}\n")


@pytest.mark.parametrize("bounds", [(0, 65535), (2, 16), (0, 0)])
async def test_a_broken_meter_teaches_nothing_until_it_is_mended(cluster, autojump_clock, bounds):
    device = Device("b")
    a = found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, device)
        c = join(cluster, Device("c", target=""))
        await until(lambda: b.agent.model.rounds > 100, within_s=200)
        before = error(c, device)
        break_meter(cluster.folder / "b.csv", device, 300, *bounds)
        await until(lambda: "do not follow from its readings" in str(problems(b)), within_s=60)
        await trio.sleep(60)
        assert b.status()["samples"] == 0
        assert not trains(b)
        assert error(c, device) < 1.2 * before

        device.write(cluster.folder, 60)
        await until(lambda: trains(b) and b.found("data.plausible"), within_s=120)
        await trio.sleep(60)
        assert error(c, device) < 1.2 * before
        assert problems(a) + problems(c) == []
    assert cluster.operator.definition.number == 1


@pytest.mark.parametrize("bounds", [(2, 16), (0, 0)])
async def test_a_device_that_joins_with_broken_labels_stops_teaching(
    cluster, autojump_clock, bounds
):
    device = Device("b")
    a = found(cluster, Device("a"))
    (cluster.folder / "b.csv").write_text(device.lines(np.random.default_rng(0), 1)[0] + "\n")
    break_meter(cluster.folder / "b.csv", device, 400, *bounds)
    b = cluster.admit("b", data=str(cluster.folder / "b.csv"))
    async with cluster.open():
        await until(lambda: "do not follow from its readings" in str(problems(b)), within_s=120)
        await until(lambda: error(a, device) < 1.0, within_s=200)
        device.write(cluster.folder, 250)
        await until(lambda: trains(b) and b.status()["samples"] < 270, within_s=60)


@pytest.mark.parametrize("factor", [3.6, 0.45])
async def test_any_factor_is_a_question_if_it_has_an_effect(cluster, autojump_clock, factor):
    a = found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b", factors={"pressure": factor}))
        await until(lambda: proposal(b), within_s=60)
        await answer(cluster, b, proposal(b))
        await until(lambda: trains(b) and b.found("data.plausible"), within_s=30)
        assert problems(a) + problems(b) == []
        rows = b.agent.context.job.rows[ONLY].readings.train
        assert rows.features[:, 1].mean() == pytest.approx(3, rel=0.1)


async def test_the_answer_corrects_a_unit_that_the_file_states_wrongly(cluster, autojump_clock):
    names = {"power": "power [kW]"}
    cluster.found_by("a", data=Device("a", names=names).write(cluster.folder), target="power")
    async with cluster.open():
        b = join(cluster, Device("b", names=names, factors={"power": 1000}))
        await until(lambda: proposal(b), within_s=60)
        await answer(cluster, b, proposal(b))
        await until(lambda: trains(b), within_s=30)
        assert b.agent.context.job.rows[ONLY].readings.train.targets.max() < 30


def write_day(cluster, device: Device, day: int) -> str:
    folder = cluster.folder / "days"
    folder.mkdir(exist_ok=True)
    header, *lines = device.lines(np.random.default_rng(day), 96)
    start = np.datetime64(f"2025-06-{day:02}T00:00:00")
    rows = [
        f"{start + np.timedelta64(900 * place, 's')},{line}\n" for place, line in enumerate(lines)
    ]
    path = folder / f"{day:02}.csv"  # files are read in the order of their names
    path.write_text("".join([f"time,{header}\n", *rows]))
    # The real clock would decide whether a fresh file is still being written.
    written_s = int(start.astype(int)) + 900 * len(rows)
    os.utime(path, (written_s, written_s))
    return str(folder)


@asynccontextmanager
async def logger_changes(cluster, target: str, **changes):
    """Gives a device whose newest daily files are unlike the earlier ones."""
    found(cluster, Device("a", target or "power"))
    write_day(cluster, Device("b", target), 8)
    b = cluster.admit("b", data=write_day(cluster, Device("b", target), 9))
    async with cluster.open():
        await until(lambda: b.agent.mixer.applied > 20, within_s=60)
        for day in (10, 11):
            write_day(cluster, Device("b", target, **changes), day)
        yield b


@pytest.mark.parametrize(
    ("target", "changes", "flags"),
    [
        ("", {"names": {"outside": "t_amb"}}, {"columns": ["outside=t_amb"]}),
        ("power", {"names": {"power": "y"}}, {"columns": ["power=y"]}),
        ("state", {"labels": ("2", "0", "1")}, {"labels": ["0=half", "1=full", "2=idle"]}),
    ],
)
async def test_another_spelling_in_newer_files_is_a_question(
    cluster, autojump_clock, target, changes, flags
):
    async with logger_changes(cluster, target, **changes) as b:
        await until(lambda: proposal(b) == flags, within_s=120)
        await answer(cluster, b, flags)
        await until(lambda: b.found("data.plausible") and b.agent.mixer.applied, within_s=30)
        assert not proposal(b)
        await until(lambda: b.status()["readings"] == 4 * 96, within_s=30)
    assert cluster.operator.definition.number == 1


async def test_a_column_of_newer_files_is_added(cluster, autojump_clock):
    async with logger_changes(cluster, "power", columns=(*PLAIN, "material", "wear")):
        await until(lambda: cluster.operator.manifest.schema.optional == ("wear",), within_s=120)


async def test_a_device_without_labels_says_that_newer_files_lack_an_input(cluster, autojump_clock):
    async with logger_changes(cluster, "", columns=("pressure", "outside", "material")) as b:
        await until(lambda: "no readings of flow" in str(problems(b)), within_s=400)
        write_day(cluster, Device("b", ""), 12)
        await until(lambda: not problems(b), within_s=60)


async def test_huge_readings_do_not_stop_a_device_that_detects_anomalies(cluster, autojump_clock):
    data = Device("a", columns=PLAIN).write(cluster.folder)
    cluster.found_by("a", data=data, anomalies=True, interval_s=3.0)
    async with cluster.open():
        b = join(cluster, Device("b", columns=PLAIN), interval_s=3.0)
        await until(lambda: b.agent.model.rounds > 1 and trains(b), within_s=60)
        Device("b", columns=PLAIN, factors={"flow": 1000}).write(cluster.folder, 100)
        await until(lambda: "times that of the other" in str(problems(b)), within_s=60)
        assert not b.agent.context.concerns.withholds(ONLY)


async def test_the_question_of_a_dropped_task_ends(cluster, autojump_clock):
    a = found(cluster, Device("a"))
    async with cluster.open():
        await until(lambda: a.agent.model.rounds, within_s=15)
        stale = ColumnProblem("wear", "Is it?", "Say so.", Trouble.QUESTION, withholds=True)
        a.agent.context.concerns.note("", "rows wear", [stale])
        await cluster.stop(a)
        cluster.start(a)
        await until(lambda: a.found("data.plausible"), within_s=5)


@pytest.mark.parametrize("factors", [{"power": 1000}, {"power": 0.001}, {"outside": 1000}])
async def test_another_unit_in_later_rows_is_a_question(cluster, autojump_clock, factors):
    usual = Device("a")
    a = found(cluster, usual)
    async with cluster.open():
        b = join(cluster, Device("b"))
        await until(lambda: b.agent.model.rounds > 20, within_s=120)
        Device("b", factors=factors).write(cluster.folder, 150)
        await until(lambda: proposal(b), within_s=60)
        (unit,) = proposal(b)["unit"]
        assert unit.startswith(*factors)
        assert "by a factor of 1,000, unless you convert them" in str(problems(b))
        # Readings near 0 suit both units.
        assert b.status()["rows_left_out"] == pytest.approx(400, abs=10)
        await until(lambda: b.status()["is_held"], within_s=10)
        await answer(cluster, b, proposal(b))
        await until(lambda: trains(b), within_s=30)
        await trio.sleep(60)
        assert not problems(a)
        assert not proposal(b)
        assert b.status()["samples"] <= 150
        assert error(a, usual) < 1
        assert cluster.operator.definition.number == 1


async def test_a_converted_column_is_offered_as_the_cluster_has_it(cluster, autojump_clock):
    found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b", factors={"power": 1000}), unit=["power=W:kW"])
        power = (await b.device.offering.outline(run_inline)).columns[-1]
    assert (power.unit, power.bounds[1]) == ("", pytest.approx(15, abs=3))


@pytest.mark.parametrize(
    ("first", "earlier", "labels", "flags"),
    [
        (("No", "Yes", "Yes"), None, ("-1", "+1", "+1"), ["-1=No"]),
        (STATES, STATES, ("idle.", "half.", "full."), ["full.=full", "half.=half", "idle.=idle"]),
        (STATES, STATES, ("leer", "halb", "voll"), ["halb=half", "leer=idle", "voll=full"]),
    ],
)
async def test_labels_that_replace_known_ones_are_a_question(
    cluster, autojump_clock, first, earlier, labels, flags
):
    found(cluster, Device("a", "state", labels=first))
    async with cluster.open():
        b = join(cluster, Device("b", "state", labels=earlier or labels))
        await trio.sleep(30)
        Device("b", "state", labels=labels).write(cluster.folder, 100)
        await until(lambda: proposal(b) == {"labels": flags}, within_s=90)
    assert cluster.operator.definition.number == 1


async def test_a_few_words_after_many_numbered_labels_are_a_question(cluster, autojump_clock):
    codes = "1", "2", "7"
    found(cluster, Device("a", "state", labels=codes))
    async with cluster.open():
        b = join(cluster, Device("b", "state", labels=codes), rows=1500)
        await trio.sleep(30)
        Device("b", "state").write(cluster.folder, 30)
        flags = ["full=7", "half=2", "idle=1"]
        await until(lambda: proposal(b) == {"labels": flags}, within_s=90)
    assert cluster.operator.definition.number == 1


async def test_a_change_of_unit_is_a_question_beside_a_larger_machine(cluster, autojump_clock):
    """The wider scale of the target is less than 150 times below the new values."""
    a = found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b"))
        join(cluster, Device("c", size=20.0))
        await until(lambda: "widens" in str(a.found("definition.made")), within_s=60)
        await until(lambda: b.runs(cluster.operator.manifest) and trains(b), within_s=60)
        await until(lambda: b.agent.model.rounds > 20, within_s=60)
        Device("b", factors={"power": 1000}).write(cluster.folder, 120)
        await until(lambda: proposal(b) == {"unit": ["power=0.001"]}, within_s=60)
        await answer(cluster, b, proposal(b))
        await until(lambda: trains(b) and not problems(b), within_s=60)
    assert cluster.operator.definition.number == 2


async def test_a_logger_that_no_longer_needs_its_unit_is_a_question(cluster, autojump_clock):
    found(cluster, Device("a"))
    async with cluster.open():
        b = join(cluster, Device("b", factors={"power": 1000}), unit=["power=W:kW"])
        await until(lambda: trains(b), within_s=60)
        Device("b").write(cluster.folder, 120)
        await until(lambda: "--unit still right" in str(problems(b)), within_s=60)
        await until(lambda: b.status()["is_held"], within_s=10)
        await answer(cluster, b, {"unit": ["power=1"]})
        await until(lambda: trains(b) and not problems(b), within_s=60)


async def test_a_unit_that_is_lost_at_a_restart_is_a_question_again(cluster, autojump_clock):
    names = {"outside": "temperature"}
    cluster.found_by("a", data=Device("a", names=names).write(cluster.folder), target="power")
    header, *lines = Device("b", names=names).lines(np.random.default_rng(0), 400)
    rows = [line.split(",") for line in lines]
    lines = [",".join([*x[:2], f"{float(x[2]) * 1.8 + 32:.1f}", *x[3:]]) for x in rows]
    (cluster.folder / "b.csv").write_text("\n".join([header, *lines, ""]))
    b = cluster.admit("b", data=str(cluster.folder / "b.csv"), unit=["temperature=°F:°C"])
    async with cluster.open():
        await until(lambda: trains(b) and b.agent.model.rounds > 20, within_s=60)
        await answer(cluster, b, {"unit": []})
        await until(lambda: proposal(b) == {"unit": ["temperature=°F:°C"]}, within_s=30)
        await trio.sleep(30)
        assert not trains(b)


async def test_columns_that_come_and_go_get_a_note_and_stay_out(cluster, autojump_clock):
    found(cluster, Device("a"))
    rng = np.random.default_rng(0)
    header, *lines = Device("b").lines(rng, 400)
    with (cluster.folder / "b.csv").open("w") as file:
        print(header, *(f"pid{number}" for number in range(20)), sep=",", file=file)
        for row, line in enumerate(lines):
            loads = (f"{rng.random():.2f}" * (0 <= row // 20 - at < 3) for at in range(20))
            print(line, *loads, sep=",", file=file)
    b = cluster.admit("b", data=str(cluster.folder / "b.csv"))
    async with cluster.open():
        await until(lambda: "columns come and go" in str(problems(b)) and trains(b), within_s=60)
        await trio.sleep(30)
    assert cluster.operator.definition.number == 1


async def test_a_grown_error_outlasts_a_new_definition(cluster, autojump_clock):
    a = found(cluster, Device("a"))
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 100, within_s=200)
        Device("a", factors={"power": -1}).write(cluster.folder, 100)
        await until(lambda: a.status()["growth"], within_s=60)
        former = a.agent
        join(cluster, Device("b", columns=(*PLAIN, "material", "wear")))
        await until(lambda: a.agent is not former and trains(a), within_s=60)
        await until(lambda: a.status()["growth"], within_s=30)


@pytest.mark.parametrize(
    "states", [("0", "1", "2", "3"), ("off", "heat", "turbo"), ("0", "1.25", "3.5")]
)
async def test_a_switch_gets_the_states_of_a_later_device(cluster, autojump_clock, states):
    first = Device("a", booster=("false", "true"))
    second = Device("b", booster=states)
    a = found(cluster, first)
    async with cluster.open():
        b = join(cluster, second)
        await until(lambda: "booster" in str(b.found("definition.requested")), within_s=60)
        await trio.sleep(100)
        assert max(error(a, first), error(a, second)) < 0.8
        assert problems(a) + problems(b) == []


async def test_texts_in_a_column_of_numbers_are_a_problem(cluster, autojump_clock):
    found(cluster, Device("a", booster=("0", "1")))
    async with cluster.open():
        b = join(cluster, Device("b", booster=("off", "on", "turbo")))
        await until(lambda: "The cluster has numbers there" in str(problems(b)), within_s=60)


async def test_answers_to_an_unknown_text_count_only_until_it_is_added(cluster, autojump_clock):
    a = found(cluster, Device("a"))
    async with cluster.open():
        await until(lambda: a.agent.model.rounds > 100, within_s=200)
        Device("a", materials=("steel", "stone")).write(cluster.folder, 200)
        await until(lambda: knows(a, "stone"), within_s=60)
        await trio.sleep(60)
        answers = a.agent.context.progress.answers
        assert np.sqrt(np.mean((answers.together - answers.targets) ** 2)) < 1
        assert not a.status()["growth"]
