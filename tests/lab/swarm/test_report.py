"""The HTML report of a run: its content, and the escaping of names."""

import re
from xml.etree import ElementTree

import attrs
import numpy as np
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from gossipfl.lab.plots.charts import Curve, Mark, chart, ticks
from gossipfl.lab.studies import plot
from gossipfl.lab.studies.run_history import History, Quantity
from gossipfl.lab.studies.tables import learning_curve
from gossipfl.lab.swarm.record import FaultRecord, NodePoint, Point, Result
from gossipfl.lab.swarm.report import as_html
from gossipfl.lab.swarm.swarm_history import history_by_rounds, swarm_history

APP = object()  # an agreement that is no manifest of a built-in model
NASTY = '<script>alert("&")</script>'


def look(number: int, score: float) -> NodePoint:
    return NodePoint(
        name=f"node-{number}", score=score, distance=0.1, rounds=3, exchanges=4, sent_bytes=500
    )


def point(time_s: float, *looks: NodePoint) -> Point:
    mean = sum(each.score for each in looks) / len(looks)
    return Point(
        time_s=time_s,
        rounds=3,
        mean=mean,
        worst=mean,
        consensus_distance=0.1,
        sent_bytes=500 * len(looks),
        nodes=looks,
    )


def result() -> Result:
    both = (look(0, 0.5), look(1, 0.75))
    return Result(
        title=NASTY,
        names=("node-0", "node-1"),
        scores=(0.5, 0.75),
        sent_bytes=(500, 500),
        rounds=(3, 3),
        model_bytes=1000,
        links=(("node-0", "node-1"),),
        faults=[FaultRecord(time_s=1.2, what="kill 1"), FaultRecord(time_s=2.2, what="restart 1")],
        curve=[point(1, *both), point(2, both[0]), point(3, *both)],
    )


def pictures(page: str) -> list[ElementTree.Element]:
    return [ElementTree.fromstring(each) for each in re.findall("<svg.*?</svg>", page, re.DOTALL)]


def test_the_page_is_complete_and_needs_no_other_files() -> None:
    page = as_html(result(), "unseen readings")
    assert NASTY not in page
    assert page.count("&lt;script&gt;") == 2
    assert not re.search(r"https?:|<script|<link|@import|url\(", page)
    scores, distances, sent, mesh = pictures(page)
    for picture in (scores, distances, sent):
        assert {"node-0", "node-1"} <= {title.text for title in picture.iter("title")}
        marks = [text.text for text in picture.iter("text") if text.get("class") == "mark"]
        assert marks == ["1", "2"]
    assert [title.text for title in mesh.iter("title")] == [
        "node-0 - node-1",
        "node-0: 50.0%",
        "node-1: 75.0%",
    ]
    assert "kill 1" in page


def test_a_run_without_accuracies_shows_losses() -> None:
    def bare(each: NodePoint) -> NodePoint:
        return attrs.evolve(each, score=None, loss=0.25)

    curve = [
        attrs.evolve(each, mean=None, worst=None, nodes=tuple(map(bare, each.nodes)))
        for each in result().curve
    ]
    page = as_html(attrs.evolve(result(), scores=(None, None), curve=curve), "own checks")
    assert "%</" not in page
    assert "Score of each node" not in page
    assert "Loss of each node, on own checks" in page
    assert "no accuracy is measured; mean loss 0.25" in page
    assert "<title>node-1: up</title>" in page


def with_metric(name: str) -> Result:
    """The metric is the score. The second node does not respond at the second time."""
    curve = []
    for each in result().curve:
        looks = tuple(attrs.evolve(x, metrics={name: x.score}) for x in each.nodes)
        curve.append(attrs.evolve(each, nodes=looks, metrics={name: 0.7}))
    return attrs.evolve(result(), curve=curve)


def test_the_page_has_an_apps_metrics_for_each_node_and_over_all() -> None:
    page = as_html(with_metric(NASTY), "own checks")
    assert NASTY not in page
    lines = {title.text for title in pictures(page)[1].iter("title")}
    assert lines == {"node-0", "node-1", "weighted mean"}
    assert "<td>node-1</td><td>0.75</td></tr><tr><td>weighted mean</td><td>0.7</td>" in page


def test_the_plot_has_an_apps_metrics_for_each_node_and_over_all() -> None:
    pytest.importorskip("matplotlib")
    both = {"node-0": {"$f_$": 0.5}, "node-1": {"$f_$": 0.75}}
    nodes = both, {"node-0": both["node-0"]}, both
    rounds = [{"round": n, "mean": {"$f_$": 0.7}, "nodes": x} for n, x in enumerate(nodes, 1)]
    runs = {"swarm": [history_by_rounds(attrs.evolve(result(), history=rounds))]}
    axes = plot.draw_histories(runs).axes[1]
    assert axes.lines[-1].get_xdata().tolist() == [1, 2, 3]
    lines = [line.get_ydata() for line in axes.lines]
    np.testing.assert_equal(lines, [[0.5] * 3, [0.75, np.nan, 0.75], [0.7] * 3])
    assert (axes.get_ylabel(), axes.yaxis.label.get_parse_math()) == ("$f_$, weighted mean", False)


@pytest.mark.parametrize(
    ("loss", "score", "headings", "cells"),
    [
        (0.25, 0.5, "own rows worst node", "50.0% 50.0%"),
        (0.25, None, "loss", "0.25"),
        (None, None, "loss", "-"),
    ],
)
def test_the_learning_curve_of_an_app_has_what_it_measures(loss, score, headings, cells) -> None:
    looks = (attrs.evolve(look(0, 0.5), loss=loss),)
    curve = [attrs.evolve(point(1, *looks), mean=score, worst=score)]
    table = learning_curve(swarm_history(attrs.evolve(result(), curve=curve), APP))
    assert " ".join(table.split()) == f"round kB per node {headings} spread 3 0.5 {cells} 0.1"


def test_a_run_without_faults_has_no_list_of_faults() -> None:
    assert "What went wrong" not in as_html(attrs.evolve(result(), faults=[]), "unseen readings")


def test_curves_have_gaps_where_a_node_did_not_respond() -> None:
    curve = Curve("node-1", [1.0, 2.0, None, 4.0])
    (path,) = ElementTree.fromstring(chart([1, 2, 3, 4], [curve], [])).iter("path")
    assert [part[0] for part in re.findall(r"[ML][^ML]+", path.get("d", ""))] == ["M", "L", "M"]


def test_long_curves_are_thinned_out_and_keep_the_last_point() -> None:
    times, values = [float(i) for i in range(1, 5001)], [float(i) for i in range(5000)]
    (path,) = ElementTree.fromstring(chart(times, [Curve("", values)], [])).iter("path")
    steps = re.findall(r"[ML]([\d.]+) ([\d.]+)", path.get("d", ""))
    assert 350 < len(steps) < 450
    assert float(steps[-1][0]) == pytest.approx(840, abs=0.1)


@given(st.floats(-1e9, 1e9), st.floats(0, 1e9))
@example(0.0, 5e-324)
@example(-1e9, 1e-7)
def test_ticks_are_few_and_cover_the_whole_range(low: float, span: float) -> None:
    found = ticks(low, low + span)
    slack = 1e-6 * (found[-1] - found[0])
    assert found[0] <= low + slack
    assert found[-1] >= low + span - slack
    assert 2 <= len(found) <= 8
    assert found == sorted(set(found))


@given(
    st.lists(st.one_of(st.none(), st.floats(-1e6, 1e6)), min_size=1, max_size=20),
    st.lists(st.floats(0, 100), max_size=3),
)
def test_any_curve_can_be_drawn_within_its_frame(
    values: list[float | None], marks: list[float]
) -> None:
    times = [float(number + 1) for number in range(len(values))]
    drawn = chart(times, [Curve("a", values)], [Mark(each, NASTY) for each in marks])
    if all(value is None for value in values):
        assert drawn == ""
        return
    picture = ElementTree.fromstring(drawn)
    points = re.findall(r"[ML]([-\d.]+) ([-\d.]+)", next(picture.iter("path")).get("d", ""))
    assert points
    for x, y in points:
        assert 60 <= float(x) <= 840.1
        assert 21.9 <= float(y) <= 210.1


@pytest.mark.parametrize("last", [1300, 8000, 90_000, 10**7])
def test_labels_of_the_byte_axis_do_not_overlap(last) -> None:
    pytest.importorskip("matplotlib")
    run = History([1, 2], [700, last], [Quantity("", "loss", [2, 1], nodes=[[2, 1]], names=["pi"])])
    figure = plot.draw_histories({"swarm": [run]})
    figure.draw_without_rendering()
    axes = figure.axes[0]
    low, high = axes.get_xlim()
    labels = [x for x in axes.get_xticklabels(which="both") if x.get_text()]
    boxes = [x.get_window_extent() for x in labels if low <= x.get_position()[0] <= high]
    assert len(boxes) >= 2
    assert all(box.count_overlaps(boxes) == 1 for box in boxes)
    assert [text.get_text() for text in figure.legends[0].get_texts()] == ["pi", "swarm"]
