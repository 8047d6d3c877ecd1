"""`gossipfl.compare` repeats simulations with own parts, and gives rows, tables and charts."""

import json
from functools import partial
from itertools import pairwise

import numpy as np
import pytest

import gossipfl
from gossipfl.api import comparison
from gossipfl.errors import ConfigError
from gossipfl.lab.studies.processes import Processes
from tests.api.test_simulation import NODES, Halves, clouds, ring, simulate

SETTINGS = {"rounds": 12, "evaluate_every": 6, "hidden": [8]}


def compare(**options):
    return gossipfl.compare(clouds(), NODES, **{**SETTINGS, **options})


@pytest.fixture(scope="module")
def found():
    return compare(sweep={"topology": ["ring", ring], "scheme": ["anchored", Halves]}, seeds=2)


def test_each_combination_runs_with_each_seed(found):
    settings = {(row["setting_topology"], row["setting_scheme"], row["seed"]) for row in found.rows}
    assert settings == {
        (topology, scheme, seed)
        for topology in ("ring", "ring (2)")
        for scheme in ("anchored", "Halves")
        for seed in (0, 1)
    }


def test_rows_of_all_runs_can_be_grouped_by_round(found):
    rounds = [row["round"] for row in found.rows]
    assert {number: rounds.count(number) for number in rounds} == {0: 8, 6: 8, 12: 8}


def test_a_run_is_the_same_as_a_single_simulation(found):
    alone = simulate(topology=ring, scheme=Halves, seed=1)
    run = found.study.results[-1]
    assert [point.average.test.mean for point in run.curve] == alone.scores.tolist()


def test_runs_in_this_process_have_the_same_results(found):
    here = compare(sweep={"topology": [ring]}, scheme=Halves, seeds=2, workers=1)
    assert [run.scores for run in here.study.results] == [
        run.scores for run in found.study.results[-2:]
    ]


class Broken(Halves):
    def merge(self, model, messages, weights):
        return {}["momentum"]


@pytest.mark.parametrize("workers", [1, 2])
def test_an_error_in_own_code_is_named_and_its_place_printed(workers, capfd):
    found = compare(sweep={"scheme": [Halves, Broken]}, workers=workers)
    assert len(found.study.results) == 1
    assert "failed: scheme Broken, seed 0: KeyError: 'momentum'" in str(found)
    assert 'return {}["momentum"]' in capfd.readouterr().err


def test_finished_runs_are_not_repeated(tmp_path, monkeypatch):
    first = compare(seeds=2, resume=tmp_path / "kept")
    for engine in (comparison.InProcess, Processes):
        monkeypatch.setattr(engine, "start", lambda *_: pytest.fail("a run was repeated"))
    again = compare(seeds=2, resume=tmp_path / "kept")
    assert [run.plain() for run in again.study.results] == [
        run.plain() for run in first.study.results
    ]


def test_other_settings_or_code_are_another_run(tmp_path, monkeypatch):
    compare(scheme=Halves, resume=tmp_path)
    compare(scheme=Halves, resume=tmp_path, learning_rate=0.05)
    monkeypatch.setattr(comparison, "describe_parts", lambda parts: "changed")
    compare(scheme=Halves, resume=tmp_path)
    assert len(list(tmp_path.iterdir())) == 3


def test_an_own_scheme_is_compared_with_built_in_algorithms():
    found = compare(sweep={"baseline": ["dpsgd", Halves]}, workers=1)
    whole, half = (result.curve[-1] for result in found.study.results)
    assert half.spread == simulate(scheme=Halves, topology="random:4").result.curve[-1].spread
    assert half.sent_bytes < 0.6 * whole.sent_bytes
    assert {row["setting_baseline"] for row in found.rows} == {"dpsgd", "Halves"}


def test_the_settings_of_an_own_part_are_in_its_label_and_distinguish_finished_runs(tmp_path):
    class Rounded(Halves):
        def __init__(self, initial, digits):
            super().__init__(initial)
            self.digits = digits

        def send(self, model):
            return super().send(np.round(model, self.digits))

    coarse, fine = (partial(Rounded, digits=digits) for digits in (0, 3))
    found = compare(sweep={"scheme": [coarse, fine]}, resume=tmp_path, workers=1)
    assert found.rows[0]["setting_scheme"] == "Rounded(digits=0)"
    first, second = (result.curve[-1].spread for result in found.study.results)
    assert first != second
    alone = compare(scheme=fine, resume=tmp_path, workers=1).study.results[0]
    assert alone.curve[-1].spread == second


def test_finished_runs_are_used_only_for_equal_parts(tmp_path):
    def star(centre):
        return lambda nodes: [(centre, node) for node in range(nodes) if node != centre]

    topologies = [ring(NODES), ring(NODES)[1:], star(0), star(1)]
    for count, topology in enumerate(topologies, 1):
        for _ in range(2):
            compare(topology=topology, resume=tmp_path, workers=1, rounds=1)
            assert len(list(tmp_path.iterdir())) == count


def test_a_class_with_annotations_is_recognised_after_a_restart():
    def load():
        class Annotated(Halves):
            digits: int = 3

            def send(self, model):
                return model

        return Annotated

    first, second = load(), load()
    assert comparison._describe(first) == comparison._describe(second)


def test_a_changed_file_of_links_is_another_topology(tmp_path):
    links = tmp_path / "links.csv"
    for count, order in enumerate(([0, 1, 2, 3, 4, 5], [0, 2, 1, 3, 4, 5]), 1):
        lines = [f"{one},{other}" for one, other in pairwise(order)]
        links.write_text("\n".join(["source,target", *lines]))
        compare(topology=f"edges:{links}", resume=tmp_path / "kept", workers=1, rounds=1)
        assert len(list((tmp_path / "kept").iterdir())) == count


def test_code_without_a_file_is_not_resumed(tmp_path):
    typed = type("Typed", (Halves,), {"__module__": "typed"})
    with pytest.raises(ConfigError, match="Typed only if it is in a file"):
        compare(scheme=typed, resume=tmp_path)
    assert compare(scheme=typed, rounds=1, workers=1).rows


def test_a_damaged_file_is_written_again(tmp_path):
    first = compare(resume=tmp_path)
    (path,) = tmp_path.iterdir()
    whole = path.read_bytes()
    for damaged in (b"", b'["result", {}]', whole[:-9]):
        path.write_bytes(damaged)
        assert compare(resume=tmp_path).rows == first.rows
        assert path.read_bytes() == whole


def test_results_say_how_they_can_be_repeated(found, tmp_path):
    found.save(tmp_path / "all.json")
    origin = json.loads((tmp_path / "all.json").read_text())["origin"]
    assert origin["gossipfl"] == gossipfl.__version__
    assert [(data["rows"], len(data["sha256"])) for data in origin["data"]] == [(300, 64)] * 2


def test_tables_for_latex_have_a_row_for_each_setting(found, tmp_path):
    found.save(tmp_path / "scores.tex")
    lines = (tmp_path / "scores.tex").read_text().splitlines()
    rows = [line for line in lines if line.startswith("topology")]
    assert rows[1].startswith("topology ring, scheme Halves & $")
    assert [line.count("&") for line in rows] == [3] * 4
    assert "2 random seeds" in lines[0]


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"sweep": {"topology": []}}, "at least one value"),
        ({"sweep": {"topology": ["ring"]}, "topology": "ring"}, "topology is varied"),
        ({"sweep": {"learning_rate": np.linspace(0.1, 1, 600)}, "seeds": 2}, "more than 1000 runs"),
        ({"sweep": {"colour": ["red"]}}, "there is no option colour"),
    ],
)
def test_errors_name_what_to_change(options, error):
    with pytest.raises(ConfigError, match=error):
        compare(**options)


def test_other_endings_are_refused(found, tmp_path):
    with pytest.raises(ConfigError, match=r"results end with \.json, \.parquet, \.tex"):
        found.save(tmp_path / "scores.docx")


def test_the_number_of_nodes_can_be_varied():
    results = compare(sweep={"nodes": [3, 4]}, topology="ring", workers=1).study.results
    assert [result.experiment.nodes for result in results] == [3, 4]
