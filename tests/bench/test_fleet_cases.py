"""The cases, the rival and the figures of the benchmark of fleets."""

import sys
from pathlib import Path

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl.common.options import read_options
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.offline_training.spec import TrainSpec
from scripts.bench.common.figures import Figures
from scripts.bench.subjects.fleets import gains, sklearn_runs
from scripts.bench.subjects.fleets.cases import Errors, Measurer, with_gap
from scripts.bench.subjects.fleets.cloud import with_names
from scripts.bench.subjects.fleets.marked import EARLIER, TEST, Marked
from scripts.bench.subjects.fleets.rival import Outputs, choose
from scripts.bench.subjects.fleets.sources import FLEETS, GROUPS
from scripts.bench.subjects.fleets.stored import folder_for, load_or_measure
from scripts.bench.subjects.fleets.summary import add_group


@pytest.fixture
def holdouts(tmp_path):
    """Reads two devices whose `load` is higher in their later rows, and tells their `power`."""

    def read(target):
        rng = np.random.default_rng(0)
        for name in "ab":
            loads = np.r_[rng.uniform(0, 10, 150), rng.uniform(6, 10, 50)]
            lines = [f"noise,load,{target}"]
            for row, load in enumerate(loads):
                answer = f"{-2 * load:.3f}" if target == "power" else f"mode{row % 3}"
                lines.append(f"{rng.normal():.3f},{load:.3f},{answer}")
            (tmp_path / f"{name}.csv").write_text("\n".join(lines))
        spec = read_options(TrainSpec, {"target": target})
        return [*read_fleet(tmp_path, None, spec).holdouts.values()]

    return read


def test_a_private_cluster_is_measured_on_a_fleet_whose_target_lags(tmp_path, monkeypatch):
    rng = np.random.default_rng(0)
    for name in "ab":
        loads = rng.uniform(0, 100, 40).repeat(15)
        heats = np.convolve(loads, 0.07 * 0.93 ** np.arange(60))[: len(loads)]
        times = np.datetime64("2026-03-02T00:00:00") + 10 * np.arange(len(loads))
        lines = map("{},{:.2f},{:.2f}".format, times, loads, heats, strict=True)
        (tmp_path / f"{name}.csv").write_text("\n".join(["time,load,heat", *lines]))
    monkeypatch.setattr(gains, "data_of", lambda *_: str(tmp_path))
    source = evolve(FLEETS["air"], options={"target": "heat"})
    assert gains.read_source("motors", source, 0, None).manifest.schema.history_s
    fleet = gains.read_source("motors", source, 0, None, is_private=True)
    errors = Measurer(fleet, 3, has_controls=False, privacy="epsilon=3").everyone(fleet.holdouts)
    assert np.isfinite(errors.together).all()


def test_a_device_lacks_the_range_of_half_of_its_later_rows(holdouts):
    whole = holdouts("power")[0]
    load = whole.earlier.columns.index("load")
    gapped = with_gap(whole, 0)
    middle = np.median(whole.later.features[:, load])
    assert gapped.earlier.features[:, load].max() <= middle
    assert gapped.rows == (whole.earlier.features[:, load] <= middle).sum()
    assert gapped.later is whole.later


def test_each_device_lacks_another_class(holdouts):
    gapped = [with_gap(each, place) for place, each in enumerate(holdouts("mode"))]
    assert [set(each.earlier.targets) for each in gapped] == [{1, 2}, {0, 2}]


def test_the_cloud_knows_the_device_of_each_row(holdouts):
    first, second = (each.later for each in holdouts("power"))
    rows = with_names([first, second.newest(3)])
    assert (rows[:50, :-2] == first.features).all()
    assert rows[:, -2:].tolist() == [[1, 0]] * 50 + [[0, 1]] * 3


def test_only_the_validation_rows_choose_the_rival(holdouts):
    device = holdouts("power")[0]
    held = device.earlier.newest(10)
    lucky = Outputs(held.targets + 2, device.later.targets)
    validated = Outputs(held.targets + 1, device.later.targets + 9)
    assert choose([lucky, validated], held) is validated


def test_marks_divide_the_rows_and_are_no_input(tmp_path):
    rng = np.random.default_rng(0)
    parts = ["old"] * 40 + ["new"] * 20 + ["test"] * 10
    for name in "ab":
        lines = [f"{rng.normal():.3f},{rng.normal():.3f},{part}" for part in parts]
        (tmp_path / f"{name}.csv").write_text("\n".join(["load,power,part", *lines]))
    fleet, few = Marked.read(tmp_path, target="power").prepare(seed=0)
    assert (fleet.holdouts["a"].rows, few["a"].rows) == (60, 20)
    assert few["a"].later.features.shape == (10, 1)


@pytest.mark.long
def test_alone_is_the_error_of_a_real_lone_node_and_not_that_of_train(tmp_path):
    rng = np.random.default_rng(0)
    parts = ["new"] * 25 + ["test"] * 200
    for name in "ab":
        inputs = rng.normal(size=(len(parts), 6))
        powers = inputs @ [3, -2, 1, 0, 0, 0] + rng.normal(0, 0.5, len(parts))
        cells = np.column_stack([inputs.round(3), powers.round(3), parts])
        lines = ["a,b,c,d,e,f,power,part", *map(",".join, cells)]
        (tmp_path / f"{name}.csv").write_text("\n".join(lines))
    marked = Marked.read(tmp_path, target="power")
    fleet, _ = marked.prepare(seed=0)
    rounds = 100
    errors = Measurer(fleet, rounds, has_controls=False).everyone(fleet.holdouts)
    local = {"listen": "127.0.0.1:0", "mdns": False, "interval_s": 0.005}
    real = []
    for name, table in marked.tables.items():
        rows = table.write(tmp_path / f"{name}.earlier.csv", EARLIER)
        with gossipfl.Node(tmp_path / name, data=rows, target="power", **local) as node:
            node.wait(rounds, timeout_s=300)
            answers = node.model().predict(table.write(tmp_path / "test.csv", TEST))
        truth = table.rows(TEST)[:, -1].astype(float)
        real.append(np.sqrt(np.square(answers - truth).mean()))
    assert errors.alone == pytest.approx(real, rel=0.05)
    assert errors.train != pytest.approx(real, rel=0.05)
    assert errors.together != pytest.approx(real, rel=0.05)


def test_a_rival_is_fitted_again_only_for_other_rows_or_another_program(tmp_path, monkeypatch):
    monkeypatch.setattr(sklearn_runs, "FOLDER", tmp_path / "answers")
    program = tmp_path / "rival.py"
    program.write_text("import uuid; print(uuid.uuid4().int)")

    def answer(*rows: float) -> int:
        return sklearn_runs.answers_of(Path(sys.executable), program, [{"known": np.array(rows)}])

    first = answer(1, 2)
    assert answer(1, 2) == first
    assert answer(1, 3) != first
    program.write_text("print(0)")
    assert answer(1, 2) == 0


def test_each_fleet_is_in_one_group():
    assert sorted(name for names in GROUPS.values() for name in names) == sorted(FLEETS)


def errors_with(*ratios: float) -> Errors:
    """Devices whose errors in the cluster are these multiples of those alone."""
    names = [f"device{place}" for place in range(len(ratios))]
    unmeasured = [np.full(len(ratios), np.nan)] * 6
    return Errors(names, False, np.ones(len(ratios)), np.array(ratios), *unmeasured)


def test_a_group_counts_gaining_fleets_and_worse_devices_for_each_seed(capsys):
    runs = {
        "gains": [errors_with(0.5, 0.5), errors_with(0.5, 1.1)],
        "varies": [errors_with(0.9), errors_with(1.1)],
    }
    equal = {name: [errors_with(1.0)] * 2 for name in runs}
    add_group(Figures(), "both", {"all": runs, "few": equal})
    assert {
        "both_all_gaining_fleets 1 fleets",
        "both_all_gaining_fleets_by_seed 2 1 fleets",
        "both_all_losing_fleets 0 fleets",
        "both_all_losing_fleets_by_seed 0 1 fleets",
        "both_all_worse_devices 0 75 %",
        "both_worse_devices 0 37.5 %",
    } <= {*capsys.readouterr().out.splitlines()}


def test_a_lone_run_with_another_seed_is_the_control_of_worse_devices(capsys):
    first = errors_with(1.0, 1.05, 1.2, 1.3)
    second = evolve(first, alone=np.array([0.5, 1.0, 1.05, 1.0]))
    add_group(Figures(), "one", {"all": {"pumps": [first, second]}})
    assert {
        "one_all_far_worse_devices 50 75 %",
        "one_all_worse_by_chance 25 25 %",
        "one_all_far_worse_by_chance 0 25 %",
    } <= {*capsys.readouterr().out.splitlines()}


def test_a_later_call_uses_the_stored_errors_of_the_same_options(tmp_path):
    path = tmp_path / "errors" / "pumps-0.json"
    load_or_measure(path, lambda: [("few", errors_with(0.5, 1.1))])
    errors = load_or_measure(path, lambda: pytest.fail("measured again"))["few"]
    assert errors.together.tolist() == [0.5, 1.1]
    assert np.isnan(errors.cloud).all()
    assert folder_for({"quick": True}) != folder_for({"quick": False})
