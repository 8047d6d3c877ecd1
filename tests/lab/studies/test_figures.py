"""Sweeps make each distinct run once, and their charts can be read in print."""

import itertools
import json

import pytest
from attrs import evolve
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.simulate import command
from gossipfl.lab.simulation.algorithms import PLAIN, TUNED
from gossipfl.lab.simulation.unused import UNUSED
from gossipfl.lab.studies import plot
from gossipfl.lab.studies.run_history import History, Quantity
from tests.lab.simulator.task import clouds

ROWS = clouds(200)
TWO_CLASSES = ROWS.features, ROWS.targets % 2
SWEEP = {"baseline": ["gossip", "hegedus", "fedavg"], "topology": ["ring", "random:4", "complete"]}
USUAL = {"rounds": 6, "churn": 0.3, "away_s": 2.0, "partition": "quantity:1", "speed_spread": 2.0}
OTHER = {
    **{"topology": "ring", "renew_s": 1.5, "repair_s": 1.0, "mixing": "samples", "resend_s": 0.3},
    **{"keep_ratio": 0.5, "scheme": "plain", "partition": "iid", "churn": 0.6, "away_s": 1.0},
    **{"latency_s": 0.9, "latency_spread": 9.0, "jitter_s": 1.0, "bandwidth": 50.0, "loss": 0.5},
    **{"duplication": 0.5, "speed_spread": 1.0},
}


@pytest.fixture(scope="module")
def swept() -> gossipfl.Comparison:
    return gossipfl.compare(TWO_CLASSES, 6, sweep=SWEEP, rounds=3, workers=1)


def look_in_grey(line) -> tuple:
    return line.get_linestyle(), line.get_marker(), line.get_markerfacecolor() == "white"


def test_fedavg_runs_once_in_a_sweep_of_topologies(swept):
    assert [*swept.study.by_setting][-2:] == [
        *("baseline hegedus, topology complete", "baseline fedavg")
    ]
    assert swept.study.plain()["runs"][-1]["changes"] == {"baseline": "fedavg", "topology": None}
    assert {row["setting_topology"] for row in swept.rows} == {*SWEEP["topology"], None}


def test_the_command_says_that_an_option_affects_no_run():
    flags = "4 --data watch --linear --rounds 2 --baseline fedavg --workers 1 --json -"
    done = CliRunner().invoke(command, [*flags.split(), "--sweep", "topology=ring,complete"])
    assert "note: --topology affects none of these runs" in done.stderr
    assert len(json.loads(done.stdout)["runs"]) == 1


def test_each_algorithm_states_its_unused_options():
    assert UNUSED.keys() == {"gossip", "alone", "central", "rule", *PLAIN, *TUNED}


@pytest.mark.parametrize("name", UNUSED)
def test_unused_options_change_no_result(name):
    usual = USUAL | {"baseline": name, "linear": True, "loss_function": "binary"}
    if name == "rule":
        usual |= {"baseline": None, "rule": "median"}
    changed = {key: OTHER[key] for key in UNUSED[name] - {"faults"}}
    if name == "rule":  # with this scheme, it would be the rule of real nodes
        del changed["scheme"]
    first = gossipfl.simulate(TWO_CLASSES, 6, **usual).result
    second = gossipfl.simulate(TWO_CLASSES, 6, **usual | changed).result
    assert evolve(second, experiment=first.experiment) == first


def test_whole_models_have_no_keep_ratio():
    sweep = {"scheme": ["plain", "anchored"], "keep_ratio": [0.1, 0.5]}
    study = gossipfl.compare(TWO_CLASSES, 4, sweep=sweep, rounds=3, workers=1).study
    assert len(study.results) == 3
    other = gossipfl.simulate(TWO_CLASSES, 4, rounds=3, scheme="plain", keep_ratio=0.5)
    assert other.result.curve == study.results[0].curve


def test_a_round_mixes_on_the_graph_on_which_it_has_sent():
    run = gossipfl.simulate(TWO_CLASSES, 7, baseline="choco", renew_s=2.0, **USUAL)
    assert run.result.merged_messages > 0


def test_curves_share_the_colour_of_their_algorithm_and_the_dashes_of_their_topology(swept):
    pytest.importorskip("matplotlib")
    lines = plot.draw(swept.study).legends[0].legend_handles
    colours = [line.get_color() for line in lines]
    dashes = [line.get_linestyle() for line in lines]
    assert [len([*same]) for _, same in itertools.groupby(colours)] == [3, 3, 1]
    assert len(set(colours)) == len(set(dashes)) == 3
    assert dashes[:3] == dashes[3:6]


@pytest.mark.parametrize(("curves", "letters"), [(2, 200), (9, 40), (30, 8)])
def test_curves_differ_in_grey_and_no_labels_collide(curves, letters):
    pytest.importorskip("matplotlib")
    run = History([0, 1000, 2000], [0, 20_000, 4_000_000], [Quantity("", "loss", [3, 2, 1])])
    names = [f"{number} {'setting ' * (letters // 8)}" for number in range(curves)]
    figure = plot.draw_histories(dict.fromkeys(names, (run,)))
    figure.draw_without_rendering()
    (legend,) = figure.legends
    assert len({*map(look_in_grey, legend.legend_handles)}) == curves
    texts = [*legend.get_texts()]
    for axes in figure.axes:
        low, high = axes.get_xlim()
        texts += [x for x in axes.get_xticklabels() if low <= x.get_position()[0] <= high]
        texts += [axes.xaxis.label, axes.yaxis.label]
        assert axes.get_window_extent().height > 2 * figure.dpi
    boxes = [text.get_window_extent() for text in texts]
    assert all(box.count_overlaps(boxes) == 1 for box in boxes)
    assert all(figure.bbox.contains(*corner) for box in boxes for corner in box.corners())
