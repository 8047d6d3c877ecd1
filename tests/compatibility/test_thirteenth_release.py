"""What only 0.13.0 left on disks is opened and continued. README.md lists the stored state."""

import json
import runpy
from contextlib import ExitStack

import numpy as np
import pytest

import gossipfl
from tests.compatibility import thirteenth_release as thirteenth
from tests.compatibility.fifth_release import first_event, status_when
from tests.compatibility.nodes import HERE, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_ninth_release import losses_of, when_started
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed

RELEASED = json.loads((HERE / "frozen" / "thirteenth.json").read_text())
OVEN_STEP_S = 30


@pytest.fixture
def stored(tmp_path_factory):
    return thirteenth.unpack(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize("command", thirteenth.COMMANDS)
def test_model_files_with_running_means_or_a_position_give_the_same_answers(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


def test_an_npz_export_answers_as_the_model_does_for_single_rows(stored):
    log = stored / "files/oven.csv"
    rows = np.loadtxt(log, delimiter=",", skiprows=1, usecols=(1, 2))
    single = gossipfl.load(stored / "files/oven.model").predict(rows)
    assert gossipfl.load(stored / "files/oven.npz").predict(log) == pytest.approx(single, abs=0.01)


def test_a_model_with_running_means_answers_like_its_stored_export(stored):
    log = stored / "files/oven.csv"
    rows = np.loadtxt(log, delimiter=",", skiprows=1, usecols=(1, 2))
    predict_at = runpy.run_path(str(stored / "files/oven.py"))["predict_at"]
    means = {}
    exported = [predict_at(OVEN_STEP_S * number, row, means) for number, row in enumerate(rows)]
    answers = gossipfl.load(stored / "files/oven.model").predict(log)
    assert answers == pytest.approx(np.ravel(exported), abs=0.01)


def test_a_position_stays_an_input_of_the_own_model_only(stored):
    state = stored / "mower" / STATE
    assert [*gossipfl.load(state=state).inputs] == ["speed", "latitude", "longitude"]
    assert [*gossipfl.load(state=state, shared=True).inputs] == ["speed"]


@pytest.mark.long
def test_a_cluster_keeps_its_running_means_its_take_back_and_an_ended_alarm(stored):
    statuses = {}
    with ExitStack() as stack:
        ovens = {x: stack.enter_context(running(stored / x, "node")) for x in ("oven1", "oven2")}
        for name, node in ovens.items():
            state = stored / name / STATE
            assert kept_by(node, state) == RELEASED[name]
            first_event(node, "exchange.first")
            statuses[name] = status_when(node, state, lambda status: status["machines"])
    for name, status in statuses.items():
        assert (status["release"]["phase"], status["release"]["withdraws"]) == ("withdrawn", 1)
        assert losses_of(ovens[name]) == []
        model = gossipfl.load(state=stored / name / STATE, shared=True)
        # Without running means, no model explains more than half of the heat.
        assert model.evaluate(stored / "files/oven.csv").score > 0.8
    (machine,) = statuses["oven2"]["machines"]
    assert machine["limit_units"] == {"air > 90": "°F"}
    assert [(x["rule"], x["is_seen"]) for x in machine["ended_alarms"]] == [("air > 90", False)]


@pytest.mark.long
def test_both_lots_of_a_reused_id_are_kept_and_repeated_lessons_count_once(stored):
    state = stored / "dryer" / STATE
    program = gossipfl.Node(state=state)
    with running(stored / "dryer", "node") as node:
        assert kept_by(node, state) == RELEASED["dryer"]
        for lesson in json.loads((stored / "files/lessons.json").read_text()):
            when_started(node, program.learn, **lesson)
        assert "2" in program.withdraw(id="cart-7")
        assert "3" in program.withdraw(since="2026-10-05T07:00Z", until="2026-10-05T07:10Z")
        status_when(node, state, lambda status: status["readings"] == 30)
    assert losses_of(node) == []


@pytest.mark.long
def test_an_app_goes_on_in_its_group_under_secure_aggregation(stored):
    def slope():
        return gossipfl.load_arrays(state=stored / "shop1" / STATE)["0"][0]

    assert slope() == pytest.approx(0.6414, abs=1e-4)
    homes = [stored / f"shop{number}" for number in (1, 2, 3)]
    with ExitStack() as stack:
        shops = [stack.enter_context(running(home, "node")) for home in homes]
        goal = first_event(shops[0], "node.starting")["resumed_rounds"] + 5
        status_when(shops[0], homes[0] / STATE, lambda x: x["rounds"] >= goal and x["group"])
        assert shops[0].stop() == 0
    assert 0.65 < slope() < 2
    assert [event for shop in shops for event in losses_of(shop)] == []
