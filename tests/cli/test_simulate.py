"""The command `gossipfl simulate`."""

import json
import re
from pathlib import Path

import click
import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.cli.simulate import command
from gossipfl.cli.train import command as train
from gossipfl.errors import ConfigError, DataError
from gossipfl.lab.simulation.algorithms import PLAIN, TUNED
from gossipfl.lab.simulation.experiment import COMPILED, suits_arrays
from gossipfl.lab.studies import live
from tests.lab.simulator.task import clouds


@pytest.fixture
def data(tmp_path: Path) -> Path:
    rows = clouds()
    path = tmp_path / "clouds.npz"
    np.savez(path, X=rows.features, y=rows.targets, group=np.arange(len(rows)) % 5)
    return path


def simulate(*arguments: object):
    return CliRunner().invoke(command, [*map(str, arguments), "--rounds", "30", "--hidden", "8"])


def runs(shown):
    assert shown.exit_code == 0, shown.output
    return json.loads(shown.stdout)["runs"]


def test_the_output_contains_a_table_traffic_and_duration(data):
    shown = simulate(6, "--data", data, "--keep-ratio", "0.1", "--loss", "0.1", "--churn", "0.2")
    assert shown.exit_code == 0, shown.output
    assert re.search(r"round +kB per node +validation +test +worst node +spread", shown.stdout)
    assert re.search(
        r"sent per node: [\d.]+ of the model's 3,440 bytes, \d+ bytes a frame", shown.stdout
    )
    assert re.search(r"\d+ node-rounds in [\d.]+ s: \d+ a second", shown.stdout)
    assert "102 Dense 8 ReLU 8 Dense 4" in shown.stderr


@pytest.mark.long
def test_runs_on_links_that_are_too_slow_say_so(data):
    arguments = 6, "--data", data, "--sweep", "baseline=gossip,fedavg,dpsgd"
    slow = simulate(*arguments, "--bandwidth", "300")
    warnings = [line for line in slow.stdout.splitlines() if line.startswith("warning: ")]
    assert [line.split(":")[1] for line in warnings] == [" baseline fedavg", " baseline dpsgd"]
    assert all("did not arrive in time: use a longer --interval-s" in each for each in warnings)
    assert "warning" not in simulate(*arguments).stdout
    (alone,) = runs(simulate(6, "--data", data, "--latency-s", "99", "--json", "-"))
    assert alone["warning"].startswith("100% of the messages did not arrive in time")
    assert (alone["merged_messages"], alone["late_messages"]) == (0, alone["frames"])


@pytest.mark.long
def test_a_private_run_that_ends_early_says_so():
    arguments = 8, "--data", Path(__file__).parents[2] / "examples/readings.csv"
    shown = simulate(*arguments, "--target", "activity", "--privacy", "epsilon=3")
    assert "warning: only about 7 of the 50 private steps are done" in shown.stdout
    assert "privacy: epsilon 3: of 100 rows" in shown.stdout


def test_a_simulation_begins_with_a_trained_model(data, tmp_path):
    model = tmp_path / "trained.model"
    settings = "--data", str(data), "--epochs", "5", "--output", str(model)
    assert CliRunner().invoke(train, settings).exit_code == 0
    arguments = [3, "--data", data, "--start", model, "--rounds", 1]
    shown = CliRunner().invoke(command, [*map(str, arguments), "--json", "-"])
    (found,) = runs(shown)
    assert found["curve"][0]["average"]["test"]["mean"] > 0.9
    refused = simulate(3, "--data", data, "--start", model)
    assert "--hidden: its model has its own layers" in str(refused.exception)


def test_large_simulations_with_default_options_run_in_arrays(data, monkeypatch):
    """With objects, they would take ten times as long."""
    seen = []

    def run_all(cases, *_):
        seen.extend(cases)
        raise KeyboardInterrupt

    monkeypatch.setattr(live, "run_all", run_all)
    simulate(5, "--data", data)
    assert [suits_arrays(case.experiment) for case in seen] == [COMPILED]


def test_json_contains_all_settings_and_is_repeatable(data):
    arguments = (5, "--data", data, "--partition", "by-group", "--speed-spread", 3, "--seed", 4)
    (found,) = runs(simulate(*arguments, "--baseline", "dpsgd", "--json", "-"))
    assert found["label"] == "seed 4"
    assert found["experiment"]["algorithm"] == "dpsgd"
    assert found["experiment"]["speed_spread"] == 3
    assert found["experiment"]["seed"] == found["experiment"]["manifest"]["seed"] == 4
    assert len(found["sent_bytes"]) == 5
    assert runs(simulate(*arguments, "--baseline", "dpsgd", "--json", "-")) == [found]


def test_models_are_evaluated_on_the_test_file(data, tmp_path):
    test = tmp_path / "test.npz"
    few = clouds(rows=7, seed=1)
    np.savez(test, X=few.features, y=few.targets)
    (found,) = runs(simulate(3, "--data", data, "--test", test, "--json", "-"))
    scores = np.array(found["scores"]) * 7
    assert np.allclose(scores, scores.round())


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ((3, "--baseline", "magic"), "algorithm 'magic' is unknown: write gossip, fedavg"),
        ((3, "--attack", "magic", "--attackers", "0.4"), "attack 'magic' is unknown"),
        ((3, "--attack", "alie"), "give both"),
        ((3, "--topology", "toros"), "topology 'toros' is unknown"),
        ((6, "--partition", "by-group"), "the data has 5 groups, and each node needs one"),
    ],
)
def test_errors_name_the_invalid_option(data, arguments, said):
    shown = simulate(*arguments, "--data", data)
    assert isinstance(shown.exception, ConfigError | DataError)
    assert said in str(shown.exception)


def test_only_honest_nodes_are_evaluated(data):
    arguments = (10, "--data", data, "--attack", "signflip", "--attackers", "0.3", "--json", "-")
    for trust in ("open", "closed"):
        (found,) = runs(simulate(*arguments, "--trust", trust))
        assert found["experiment"]["manifest"]["trust"] == trust
        assert found["experiment"]["attack"] == "signflip"
        assert len(found["scores"]) == len(found["rounds"]) == 7
        assert len(found["sent_bytes"]) == 10


@pytest.mark.parametrize("flag", ["--loss", "--churn", "--attackers"])
def test_shares_must_be_below_one(run, data, flag):
    status, _, errors = run("simulate", "3", "--data", str(data), flag, "1")
    assert status == 2
    assert flag in errors
    assert "0<=x<1" in errors


def test_a_sweep_runs_each_setting_with_several_random_seeds(data):
    arguments = (4, "--data", data, "--sweep", "keep-ratio=0.1,0.2", "--seeds", 2, "--seed", 5)
    shown = simulate(*arguments, "--workers", 2)
    assert shown.exit_code == 0, shown.output
    assert re.search(r"keep_ratio 0.1, seed 5 .*\n.*keep_ratio 0.1, seed 6 ", shown.stdout)
    assert re.search(r"mean keep_ratio 0.2 +[\d.]+ +[\d.]+% ± [\d.]+%", shown.stdout)
    assert re.search(r"\d+ node-rounds in", shown.stdout)
    found = runs(simulate(*arguments, "--workers", 1, "--json", "-"))
    assert [each["changes"] for each in found] == [{"keep_ratio": r} for r in (0.1, 0.1, 0.2, 0.2)]
    assert [each["experiment"]["manifest"]["keep_ratio"] for each in found] == [0.1, 0.1, 0.2, 0.2]
    assert [each["experiment"]["seed"] for each in found] == [5, 6, 5, 6]


@pytest.mark.parametrize(
    ("sweep", "said"),
    [
        ("colour=red", "write an option and its values"),
        ("seed=1,2", "write an option and its values"),
        ("loss", "write an option and its values"),
        ("json=a", "write an option and its values"),
        ("linear=1", "options without a value"),
    ],
)
def test_sweeps_need_a_flag_with_a_value(data, sweep, said):
    shown = simulate(3, "--data", data, "--sweep", sweep)
    assert isinstance(shown.exception, ConfigError)
    assert said in str(shown.exception)


def test_values_of_a_sweep_are_checked_like_those_of_the_flag(data):
    shown = simulate(3, "--data", data, "--sweep", "loss=0.1,2")
    assert shown.exit_code == 2
    assert "0<=x<1" in shown.output


def test_results_can_also_be_written_to_a_file(data, tmp_path):
    path = tmp_path / "found.json"
    shown = simulate(3, "--data", data, "--json", path)
    assert "node-rounds in" in shown.stdout
    (found,) = json.loads(path.read_text())["runs"]
    assert found["experiment"]["nodes"] == 3


def test_an_output_path_that_is_not_writable_is_refused_before_the_run(data, tmp_path):
    shown = simulate(3, "--data", data, "--json", tmp_path / "nowhere" / "found.json")
    assert isinstance(shown.exception, ConfigError)
    assert "cannot write" in str(shown.exception)
    assert not shown.output


def test_nodes_join_and_leave_as_in_the_trace(data, tmp_path):
    trace = tmp_path / "trace.csv"
    trace.write_text("node,from_s,to_s\n0,0,0.001\n1,0,10\n")
    (found,) = runs(simulate(3, "--data", data, "--churn", trace, "--json", "-"))
    never, third, always = found["rounds"]
    assert never == 0
    assert 0 < third < always
    swept = simulate(3, "--data", data, "--sweep", f"churn=0.1,{trace}", "--json", "-")
    assert [each["changes"]["churn"] for each in runs(swept)] == [0.1, str(trace)]


def test_help_names_every_baseline():
    words = re.sub(r"\s", "", CliRunner().invoke(command, ["--help"]).output)
    for name in (*PLAIN, *TUNED):
        assert name in words


def test_help_lists_every_option_once():
    shown = CliRunner().invoke(command, ["--help"])
    for option in command.params:
        if isinstance(option, click.Option):
            # `--history DAYS` is another option than `--history`.
            pattern = rf"^  (-h, )?{option.opts[-1]}\b(?!-| DAYS)"
            assert len(re.findall(pattern, shown.output, re.M)) == 1
    headings = [
        "Data and model:",
        "Runs:",
        "Nodes:",
        "Links:",
        "Results:",
        "Training:",
        "Messages and trust:",
    ]
    places = [shown.output.index(f"\n{heading}") for heading in headings]
    assert places == sorted(places)


def test_a_run_with_a_feature_extractor_is_written_as_json(tmp_path):
    windows = np.random.default_rng(0).normal(size=(60, 64, 3))
    np.savez(tmp_path / "windows.npz", X=windows, y=np.arange(60) % 2)
    arguments = ["2", "--data", str(tmp_path / "windows.npz"), "--rounds", "2", "--json", "-"]
    (found,) = runs(CliRunner().invoke(command, arguments))
    assert found["experiment"]["manifest"]["schema"]["front_end"]["form"] == "full"


def test_the_score_of_values_is_named(tmp_path):
    rows = np.random.default_rng(0).normal(size=(200, 3))
    np.savez(tmp_path / "values.npz", X=rows, y=rows.sum(1))
    assert "worst node: R squared;" in simulate(2, "--data", tmp_path / "values.npz").stdout
