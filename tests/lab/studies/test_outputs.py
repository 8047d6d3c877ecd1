"""The files that simulations write: JSON, Parquet and plots."""

import json
import sys
import xml.etree.ElementTree as ET

import numpy as np
import pytest
from attrs import evolve

from gossipfl.errors import ConfigError
from gossipfl.lab.studies import parquet, plot
from gossipfl.lab.studies.outputs import Outputs, as_json
from gossipfl.lab.studies.processes import Processes
from gossipfl.lab.studies.study import Case, Study
from gossipfl.lab.studies.sweep import run_all
from gossipfl.lab.studies.tables import summary
from tests.lab.simulator.task import experiment, manifest, rows


@pytest.fixture(scope="module")
def study() -> Study:
    """Two keep ratios, two seeds each, 3 looks a run."""
    held = rows()
    cases = [
        Case(
            experiment(
                manifest=manifest(keep_ratio=ratio), rounds=6, evaluate_every=3, seed=seed, nodes=3
            ),
            held,
            {"keep_ratio": ratio},
        )
        for ratio in (0.1, 0.5)
        for seed in (7, 8)
    ]
    with Processes() as processes:
        return run_all(cases, processes, 1)


def test_results_are_grouped_by_setting(study):
    labels = [case.label for case in study.cases]
    assert labels[:2] == ["keep_ratio 0.1, seed 7", "keep_ratio 0.1, seed 8"]
    assert study.by_setting == {
        "keep_ratio 0.1": list(study.results[:2]),
        "keep_ratio 0.5": list(study.results[2:]),
    }
    assert study.rate * study.wall_s == pytest.approx(study.node_rounds)


def test_json_contains_all_settings_and_evaluations(study):
    found = json.loads(as_json(study))
    assert found["node_rounds_per_s"] == study.rate
    for run, case, result in zip(found["runs"], study.cases, study.results, strict=True):
        assert run["changes"] == case.changes
        assert run["experiment"]["seed"] == case.experiment.seed
        assert run["experiment"]["manifest"]["layers"][0] == {"layer": "Dense", "units": 16}
        assert run["sent_bytes"] == list(result.sent_bytes)
        tests = [look["average"]["test"]["worst"] for look in run["curve"]]
        assert tests == [point.average.test.worst for point in result.curve]


def test_json_has_the_bytes_until_a_score_if_one_is_given(study):
    def first_run(reach):
        return json.loads(as_json(evolve(study, reach=reach)))["runs"][0]

    best = max(study.results[0].curve, key=lambda point: point.average.test.mean)
    score = best.average.test.mean
    assert first_run(score)["reach"] == {"score": score, "sent_bytes": best.sent_bytes}
    assert first_run(score + 0.001)["reach"]["sent_bytes"] is None
    assert "reach" not in first_run(None)


@pytest.mark.parametrize("falls", [True, False])
def test_a_score_that_is_lost_again_is_marked(study, falls):
    result = study.results[0]
    curve = sorted(result.curve, key=lambda point: point.average.test.mean, reverse=falls)
    single = evolve(study, cases=study.cases[:1], results=(evolve(result, curve=tuple(curve)),))
    best = max(point.average.test.mean for point in curve)
    assert summary(single, best).endswith("then lost") == falls


def test_rows_of_a_table_have_the_same_columns(study):
    found = list(parquet.rows(study))
    assert len(found) == 4 * 3
    assert len({tuple(row) for row in found}) == 1
    last, point = found[-1], study.results[-1].curve[-1]
    assert (last["run"], last["seed"], last["setting_keep_ratio"]) == (3, 8, 0.5)
    assert last["sent_bytes"] == point.sent_bytes
    assert last["current_validation_worst"] == point.current.validation.worst
    assert last["own_mean"] is None


def test_swept_values_of_different_types_become_texts(study):
    cases = [
        Case(case.experiment, case.rows, {"churn": value})
        for case, value in zip(study.cases, (0.1, "trace.csv", 0.2, 0.3), strict=True)
    ]
    mixed = Study(cases=cases, results=study.results, wall_s=1.0)
    assert [row["setting_churn"] for row in parquet.rows(mixed)][::3] == [
        *("0.1", "trace.csv", "0.2", "0.3")
    ]


def test_a_parquet_file_can_be_read_again(study, tmp_path):
    pq = pytest.importorskip("pyarrow.parquet")
    path = tmp_path / "looks.parquet"
    Outputs(parquet=path).write(study)
    table = pq.read_table(path)
    assert table.to_pylist() == list(parquet.rows(study))
    settings = json.loads(table.schema.metadata[parquet.METADATA_KEY.encode()])
    assert [each["seed"] for each in settings] == [7, 8, 7, 8]
    assert list(tmp_path.iterdir()) == [path]


def test_a_plot_has_one_line_per_random_seed_and_one_for_the_mean(study):
    pytest.importorskip("matplotlib")
    figure = plot.draw(study)
    by_bytes, by_rounds = figure.axes[:2]
    assert [axes.get_ylabel() for axes in figure.axes[::2]] == [
        *("accuracy, mean node", "accuracy, worst node", "spread of the models")
    ]
    assert len(by_bytes.lines) == len(by_rounds.lines) == 2 * 3
    for line, result in zip(by_rounds.lines[:2], study.results, strict=False):
        assert line.get_xdata().tolist() == [point.rounds for point in result.curve]
        assert line.get_ydata().tolist() == [point.average.test.mean for point in result.curve]
    seeds = [line.get_ydata() for line in by_rounds.lines[:2]]
    assert by_rounds.lines[2].get_ydata() == pytest.approx(sum(seeds) / 2)
    sent = [result.curve[-1].sent_bytes / 1000 for result in study.results[2:]]
    assert by_bytes.lines[-1].get_xdata()[-1] == pytest.approx(sum(sent) / 2)


def test_three_random_seeds_have_a_band(study):
    pytest.importorskip("matplotlib")
    cases = [Case(case.experiment, case.rows) for case in study.cases[:3]]
    axes = plot.draw(Study(cases=cases, results=study.results[:3], wall_s=1)).axes[1]
    assert len(axes.lines) == len(axes.collections) == 1
    scores = np.array([[p.average.test.mean for p in run.curve] for run in study.results[:3]])
    widths = 4.30 * scores.std(0, ddof=1) / 3**0.5
    border = axes.collections[0].get_paths()[0].vertices[:, 1]
    assert border.max() == pytest.approx(min(1, (scores.mean(0) + widths).max()))
    assert border.min() == pytest.approx(max(0, (scores.mean(0) - widths).min()))


def test_the_plot_of_a_single_run_has_no_legend(study):
    pytest.importorskip("matplotlib")
    one = Study(
        cases=[Case(study.cases[0].experiment, rows())], results=study.results[:1], wall_s=1
    )
    figure = plot.draw(one)
    assert not figure.legends
    assert len(figure.axes[0].lines) == 1


def test_plots_have_the_format_of_their_suffix_and_are_reproducible(study, tmp_path):
    pytest.importorskip("matplotlib")
    for kind in ("svg", "pdf", "PNG"):
        first, again = tmp_path / f"first.{kind}", tmp_path / f"again.{kind}"
        for path in (first, again):
            Outputs(plot=path).write(study)
        assert first.read_bytes() == again.read_bytes()
    first, png = tmp_path / "first.svg", tmp_path / "first.PNG"
    texts = "".join(ET.parse(first).getroot().itertext())
    assert "keep_ratio 0.5" in texts
    assert "kB sent by a node" in texts
    assert png.read_bytes().startswith(b"\x89PNG")


@pytest.mark.parametrize(("name", "package"), [("parquet", "pyarrow"), ("plot", "matplotlib")])
def test_errors_name_missing_extras(monkeypatch, tmp_path, name, package):
    for module in (package, f"{package}.parquet"):
        monkeypatch.setitem(sys.modules, module, None)
    with pytest.raises(ConfigError, match=rf"{package} is not installed.*gossipfl\[{name}\]"):
        Outputs(**{name: tmp_path / "it.png"})


def test_paths_that_cannot_be_written_are_refused_before_the_run(tmp_path):
    with pytest.raises(ConfigError, match="cannot write"):
        Outputs(json=tmp_path)
    with pytest.raises(ConfigError, match="cannot write"):
        Outputs(json=tmp_path / "no" / "it.json")


def test_plots_with_other_suffixes_are_refused(tmp_path):
    pytest.importorskip("matplotlib")
    with pytest.raises(ConfigError, match=r"\.png, \.svg or \.pdf"):
        Outputs(plot=tmp_path / "it.gif")


def test_a_failed_write_leaves_no_file(study, tmp_path, monkeypatch):
    path = tmp_path / "found.json"
    outputs = Outputs(json=path)
    path.mkdir()
    with pytest.raises(ConfigError, match="cannot write"):
        outputs.write(study)
    assert list(tmp_path.iterdir()) == [path]
