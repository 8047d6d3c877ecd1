"""In simulated fleets, devices learn what only one has met, and lose nothing by differing."""

import numpy as np
import pytest
import trio

import gossipfl
from gossipfl.node.model_loading import answered_model
from tests.simulation.drafted import Drafted

pytestmark = pytest.mark.long
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 6))]


def own_models(folder, logs, seed):
    """logs: the readings and the targets of each device."""
    names = [f"x{place}" for place in range(logs[0][0].shape[1])]
    lines = [",".join([*names, "y", "device"])]
    for device, log in enumerate(logs):
        for readings, target in zip(*log, strict=True):
            lines.append(",".join(map(str, [*readings.round(4), target, f"d{device}"])))
    path = folder / "fleet.csv"
    path.write_text("\n".join(lines) + "\n")
    division = {"partition": "by-group", "group": "device", "own_validation": 0.1, "held_back": 0}
    course = {"rounds": 300, "evaluate_every": 300, "seed": seed}
    return gossipfl.simulate(path, len(logs), target="y", **division, **course).models


def gearbox(rng):
    """Its play is its own, whatever its many readings."""
    readings = np.exp(rng.normal(0, 0.3, 10) + rng.normal(0, 0.3, (230, 10)))
    return readings, np.full(230, rng.uniform(10, 50))


def compressor(rng):
    """Its power rises with the air, by a factor of its own."""
    readings = rng.normal(size=(230, 4))
    readings[:, 0] = rng.exponential(3, 230)
    return readings, rng.uniform(0.5, 2) * (5 + 2 * readings[:, 0])


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("machine", [gearbox, compressor])
def test_different_devices_with_few_rows_are_about_as_good_as_a_line(tmp_path, machine, seed):
    rng = np.random.default_rng(seed)
    logs = [(x, rng.normal(y, 0.5)) for x, y in (machine(rng) for _ in range(6))]
    models = own_models(tmp_path, [(x[:30], y[:30]) for x, y in logs], seed)
    ratios = []
    for model, (readings, targets) in zip(models, logs, strict=True):
        inputs = np.c_[readings, np.ones(len(readings))]
        line = inputs[30:] @ np.linalg.lstsq(inputs[:30], targets[:30])[0]
        error = np.linalg.norm(model.predict(readings[30:]) - targets[30:])
        ratios.append(error / np.linalg.norm(line - targets[30:]))
    assert np.exp(np.log(ratios).mean()) < 1.3


@pytest.mark.parametrize("seed", SEEDS)
def test_all_pumps_find_a_fault_of_ordinary_readings_that_only_one_has_had(tmp_path, seed):
    rng = np.random.default_rng(seed)

    def pump(count, *states):
        states = rng.choice(states, count)
        load = rng.uniform(2, 10, count)
        centres = np.c_[load, load, np.where(states == "worn", 4, 2)]
        centres[states == "clogged"] = 4, 8, 2
        return rng.normal(centres, 0.4), np.where(states == "ok", "ok", "fault")

    logs = [pump(300, "ok", "worn"), pump(60, "ok", "worn"), pump(300, "ok", "worn", "clogged")]
    for model in own_models(tmp_path, logs, seed):
        for state, least in (("clogged", 0.75), ("ok", 0.9)):
            readings, labels = pump(200, state)
            assert np.mean(model.predict(readings) == labels) > least


@pytest.mark.parametrize("seed", SEEDS)
def test_a_saw_answers_for_a_material_that_only_another_has_cut(tmp_path, seed):
    rng = np.random.default_rng(seed)
    hardness = {"steel": 2, "brass": 0, "nylon": -2}

    def cuts(*materials):
        for material in materials * 70:
            depth, speed = rng.uniform([0, 16], [10, 24]).round(2)
            cut = "heavy" if depth + hardness[material] > 5 else "light"
            yield {"depth": depth, "speed": speed, "material": material}, cut

    lines = ["depth,speed,material,cut,saw"]
    for saw, material in enumerate(["steel", "nylon"]):
        for readings, cut in cuts(material, "brass"):
            lines.append(",".join(map(str, [*readings.values(), cut, f"saw{saw}"])))
    (tmp_path / "saws.csv").write_text("\n".join(lines) + "\n")
    division = {"partition": "by-group", "group": "saw", "own_validation": 0.1, "held_back": 0}
    fleet = gossipfl.simulate(tmp_path / "saws.csv", 2, target="cut", rounds=300, **division)
    for model in fleet.models:
        for material in hardness:
            asked, truth = zip(*cuts(*[material] * 5), strict=True)
            answers = [answer["class"] for answer in model.ask(list(asked))]
            assert np.mean(np.equal(answers, truth)) > 0.88


def test_train_is_about_as_good_as_a_line_with_few_rows(tmp_path):
    rng = np.random.default_rng(0)
    readings, power = compressor(rng)
    rows = np.c_[readings, rng.normal(power, 0.1)][:40]
    np.savetxt(tmp_path / "a.csv", rows, "%.4f", ",", header="a,b,c,d,y", comments="")
    model = gossipfl.train(tmp_path / "a.csv", target="y")
    assert np.median(np.abs(model.predict(readings) - power)[40:]) < 0.08


def heat_pump(rng, count: int, outdoor: tuple[float, float], level: float = 0.0):
    readings = rng.uniform([outdoor[0], 0, 30], [outdoor[1], 10, 80], (count, 3))
    power = level + 1 + np.maximum(16 - readings[:, 0], 0) * (0.25 + 0.015 * readings[:, 1])
    return readings, rng.normal(power, 0.25)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("level", "most"), [(0, 0.32), (2, 1.0)], ids=["alike", "higher"])
def test_a_small_device_takes_the_curve_of_a_large_one_at_its_level(tmp_path, level, most, seed):
    rng = np.random.default_rng(seed)
    frost = -15, 5
    mild = 5, 22
    logs = [heat_pump(rng, 60, frost, level), heat_pump(rng, 3000, mild)]
    models = own_models(tmp_path, logs, seed)

    def error(model, outdoor) -> float:
        readings, power = heat_pump(rng, 1000, outdoor, level)
        return np.sqrt(np.square(model.predict(readings) - power).mean())

    small = min(models, key=lambda model: error(model, frost))
    assert error(small, frost) < 0.35
    assert error(small, mild) < most


def sensor_rows(rng, count: int, is_two_sided: bool = False, columns: int = 8):
    """A fault shifts three readings in 1 % of the rows."""
    is_fault = rng.permutation(count) < count // 100
    shifts = is_fault * (rng.choice([-1.3, 1.3], count) if is_two_sided else 1)
    readings = rng.normal(size=(count, columns))
    readings[:, :3] += np.outer(shifts, [2.2, -1.8, 1.6])
    return readings, np.where(is_fault, "fault", "ok")


def f1_of(model, readings, states) -> float:
    is_alarm = model.predict(readings) == "fault"
    is_fault = states == "fault"
    return 2 * (is_alarm & is_fault).sum() / (is_alarm.sum() + is_fault.sum())


@pytest.mark.parametrize(("devices", "count"), [(1, 3000), (1, 12_000), (2, 1200)])
@pytest.mark.parametrize("is_two_sided", [False, True])
def test_nodes_find_a_rare_fault_as_well_as_a_line_or_better(
    tmp_path, devices, count, is_two_sided
):
    """The best line has an F1 score of 0.69, or of 0 if the fault has two sides."""
    rng = np.random.default_rng(0)
    logs = [sensor_rows(rng, count, is_two_sided) for _ in range(devices)]
    later = sensor_rows(rng, 30_000, is_two_sided)
    for model in own_models(tmp_path, logs, 0):
        assert f1_of(model, *later) > 0.55


def test_train_finds_a_rare_fault_as_well_as_a_line():
    rng = np.random.default_rng(0)
    model = gossipfl.train(sensor_rows(rng, 3000))
    assert f1_of(model, *sensor_rows(rng, 30_000)) > 0.65


def test_a_rare_fault_is_found_in_a_table_that_is_too_wide_for_pieces(tmp_path):
    rng = np.random.default_rng(0)
    log = sensor_rows(rng, 3000, columns=60)
    later = sensor_rows(rng, 20_000, columns=60)
    for model in (gossipfl.train(log), *own_models(tmp_path, [log], 0)):
        assert f1_of(model, *later) > 0.45


def pump_rows(rng, subject: str, count: int, share: float):
    """Readings and targets, of which this share shows what only one pump meets."""
    is_special = rng.random(count) < share
    is_worn = rng.random(count) < 0.5
    load = rng.uniform(2, 10, count)
    if subject == "range":  # it stalls
        load[is_special] = rng.uniform(13, 16, is_special.sum())
    centres = np.c_[load, load, np.where(is_worn, 4, 2)]
    if subject == "range":
        return rng.normal(centres, 0.2), rng.normal(110 - 10 * np.abs(load - 11), 1).round(2)
    centres[is_special] = (4, 8, 2) if subject == "combination" else (6, 6, 7)
    labels = np.where(is_worn, "fault", "ok")
    labels[is_special] = "fault" if subject == "combination" else "leak"
    return rng.normal(centres, 0.4), labels


SUBJECTS = "combination", "range", "class"
FATES = "goes", "stays without summaries", "rotates its log", "stays"


@pytest.mark.parametrize(
    "seed", [0, 9, 10, *(pytest.param(seed, marks=pytest.mark.soak) for seed in (*range(1, 9), 11))]
)
async def test_answers_keep_three_quarters_of_what_only_one_device_has_taught(
    tmp_path, monkeypatch, autojump_clock, seed
):
    """Twelve successive seeds draw each pair of a subject and a fate."""
    rng = np.random.default_rng(seed)
    subject = SUBJECTS[seed % len(SUBJECTS)]
    fate = FATES[seed % len(FATES)]
    readings, truth = pump_rows(rng, subject, 200, 1)

    def write(name: str, share: float) -> str:
        inputs, targets = pump_rows(rng, subject, rng.integers(150, 300), share)
        cells = np.c_[inputs.round(3), targets]
        np.savetxt(tmp_path / name, cells, "%s", ",", header="flow,head,noise,y", comments="")
        return str(tmp_path / name)

    def right_share(**which) -> float:
        agent = pupil.agent
        model = answered_model(agent.report_model(), agent.context.job.manifest, **which)
        outputs = model.outputs(np.float32(readings))
        if subject == "range":
            return np.mean(np.abs(outputs[:, 0] - truth) < 20)
        return np.mean(np.array(model.manifest.schema.classes)[outputs.argmax(1)] == truth)

    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    pupil = cluster.found_by("a", data=write("a.csv", 0), target="y")
    shares = fate != "stays without summaries"
    teacher = cluster.admit("b", data=write("b.csv", 0.3), share_summaries=shares)
    async with cluster.open():
        await trio.sleep(150)
        taught = right_share(shared=True)
        if not fate.startswith("stays"):
            await cluster.stop(teacher)
        if fate == "rotates its log":
            write("next.csv", 0)
            (tmp_path / "next.csv").replace(tmp_path / "b.csv")
            cluster.start(teacher)
        await trio.sleep(400)
        assert taught > 0.7
        assert right_share() >= 0.75 * taught


@pytest.mark.parametrize("seed", range(3))
def test_two_rare_faults_on_one_side_are_told_apart(tmp_path, seed):
    rng = np.random.default_rng(seed)
    centres = {"ok": (8, 2), "idle": (0.5, 1), "clogged": (3, 5), "dry": (0.5, 7)}
    states = rng.permutation(np.repeat([*centres], [1400, 600, 20, 20]))
    readings = rng.normal([centres[state] for state in states], 0.15)
    (model, _) = own_models(tmp_path, [(readings, states)] * 2, seed)
    for fault in "clogged", "dry":
        assert np.mean(model.predict(rng.normal(centres[fault], 0.15, (50, 2))) == fault) > 0.9
