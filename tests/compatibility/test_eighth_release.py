"""What only 0.8.0 left on disks is opened and continued. README.md lists the stored state."""

import json
import runpy
from contextlib import closing, suppress

import numpy as np
import pytest

import gossipfl
from gossipfl.errors import StateError
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.protocol.gossip.summaries import job_of_summaries
from gossipfl.runtime.state.store import Store
from gossipfl.runtime.state.summary_slots import SummarySlots
from tests.compatibility import eighth_release as eighth
from tests.compatibility.fifth_release import status_when
from tests.compatibility.nodes import HERE, call, running
from tests.compatibility.seventh_release import STATE
from tests.compatibility.sixth_release import kept_by
from tests.compatibility.test_sixth_release import LOSSES
from tests.compatibility.test_third_release import differences
from tests.compatibility.third_release import last_printed

RELEASED = json.loads((HERE / "frozen" / "eighth.json").read_text())
MILLS = bytes.fromhex("95338e83e27fc539b01a3c39199171cc")  # the id of their manifest


@pytest.fixture
def stored(tmp_path_factory):
    return eighth.unpack(tmp_path_factory.mktemp("s"))


@pytest.mark.parametrize("command", eighth.COMMANDS)
def test_model_files_give_the_same_answers_intervals_and_reasons(command, stored):
    assert list(differences(RELEASED[command], last_printed(stored, command))) == []


@pytest.mark.parametrize("name", ["dryer1", "dryer2"], ids=["former model", "adapted model"])
def test_a_stopped_node_answers_with_the_model_that_it_had_chosen(name, stored):
    model = gossipfl.load(state=stored / name / STATE)
    assert model.evaluate(stored / name / "test.csv").score > 0.95


def test_stored_summaries_describe_the_classes_that_no_log_has_any_more(stored):
    model = gossipfl.load(stored / "files/mill2.model")
    manifest = model.trained.manifest
    with closing(Store(stored / "mill2" / STATE / "state.db", MILLS)) as store:
        slots = SummarySlots(job_of_summaries("state"), store.load(), journal=None)
    codec = SummaryCodec(manifest.schema)
    summaries = [each for entry in slots.stored.values() for each in codec.decode(entry.content)]
    names = [manifest.schema.classes[summary.label] for summary in summaries]
    assert {"jam", "slip"} <= set(names)
    for name, summary in zip(names, summaries, strict=True):
        if name in ("jam", "slip"):
            centre = dict(zip(manifest.schema.names, summary.mean.tolist(), strict=True))
            assert model.ask(centre)["class"] == name


@pytest.mark.long
def test_late_results_still_teach_and_a_waiting_id_takes_its_result(stored):
    state = stored / "dryer3" / STATE

    def give_result():
        with suppress(StateError):  # while the node starts
            return gossipfl.Node(state=state).learn(34.0, id="lot-a")

    with running(stored / "dryer3", "node") as node:
        assert kept_by(node, state) == RELEASED["dryer3"]
        status_when(node, state, lambda status: status["samples"] > 100)
        assert node.until(give_result)["rows"] == 1
    assert [event for event in node.events() if event["event"].endswith(LOSSES)] == []


@pytest.mark.long
def test_an_app_resumes_with_its_frozen_weights(stored):
    home = stored / "loom2"
    with running(home, "node") as node:
        assert kept_by(node, home / STATE) == RELEASED["loom2"]
    app = runpy.run_path(str(home / "loom.py"))
    assert np.array_equal(gossipfl.load_arrays(state=home / STATE)["0"], app["body"]())


def test_erasing_deletes_only_the_recordings_that_the_release_has_written(stored, monkeypatch):
    home = stored / "shed"
    monkeypatch.setenv("HOME", str(home))
    recorded = min((home / STATE).rglob("day-*.csv"))
    own = recorded.with_name("day-2026-06-01.csv")
    own.write_text(recorded.read_text().replace("2026-06-22", "2026-06-01"))
    call(home, "leave", "--state", STATE, "--erase", "--yes")
    assert list((home / STATE).rglob("day-*.csv")) == [own]
