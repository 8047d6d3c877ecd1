"""Each step keeps the meaning of what an earlier release has stored."""

from types import SimpleNamespace

import msgpack
import numpy as np
import pytest
from attrs import astuple

from gossipfl.common.arrays import pack_floats
from gossipfl.fleet.report import DeviceReport, decode_report
from gossipfl.learning.own.stored import read_own
from gossipfl.learning.trainer.execution import forward
from gossipfl.runtime.state.migrations import FORMAT, OLDEST_FORMAT
from gossipfl.runtime.state.migrations.steps import STEPS, find_changes
from gossipfl.runtime.state.saved import Saved
from gossipfl.tasks.anomaly_detection.online.events import Event, Events
from tests.learning.own.devices import CLASSES, classes, model

MIXTURE = {
    "own networks": (pack_floats(CLASSES.initial(1)),),
    "own mixture": ((0.25, 0.75), bytes(4), None, 1.0, 0.0, 2.0),
}


def migrated(kept, spec=CLASSES):
    """The values in the present format, for a shared model with the random seed 0."""
    manifest = SimpleNamespace(
        model=lambda: spec, initial_model=lambda: spec.initial(0), standardises=False
    )
    changes = find_changes(OLDEST_FORMAT, Saved(None, {}, [], kept), manifest)
    return {name: value for name, value in (kept | changes).items() if value is not None}


def test_one_step_leads_to_each_format():
    assert [*STEPS] == [*range(OLDEST_FORMAT + 1, FORMAT + 1)]


def test_alarms_of_each_machine_leave_their_pair_and_get_the_missing_fields():
    early = ("pi", "air > 8", {"row_s": 1e6})
    late = ("pi", "air > 9", {"row_s": 1e6, "is_primed": False, "own_s": 5.0, "spans": ()})
    kept = migrated({"room/alarms": ((early, late), ()), "past alarms": ((), ())})
    completed = {"row_s": 1e6, "is_primed": True, "own_s": 1e6, "spans": ((395_200, 1e6),)}
    assert kept == {"room/alarms": (("pi", "air > 8", completed), late), "past alarms": ((), ())}
    assert migrated(kept) == kept


def test_each_device_in_the_roster_of_an_early_viewer_gets_a_report():
    devices = [(bytes([x]), f"pi{x}", x, 1, 9.0, 5.0, False, {}, (), 1.0) for x in (1, 2)]
    kept = migrated({"fleet": msgpack.packb(devices)})
    rows = msgpack.unpackb(kept["fleet"], use_list=False)
    assert [row[:-1] for row in rows] == devices
    assert [decode_report(row[-1]) for row in rows] == [DeviceReport()] * 2
    assert migrated(kept) == kept


def test_an_event_of_the_third_release_gets_the_defaults_of_later_fields():
    stored = 5.0, 1, 6.0, 2.5, 7.0, 3.0, ((1, 3.0),), None
    kept = migrated({"pump/anomalies": (1.0, None, (), (), (8.0, (stored,)))})
    events = Events()
    events.restore(kept["pump/anomalies"][4], 4, 2)
    expected = Event(5.0, 1, 6.0, expected=2.5, until_s=7.0, score=3.0, columns={1: 3.0})
    assert [*map(astuple, events.known)] == [astuple(expected)]
    assert migrated(kept) == kept


@pytest.mark.parametrize("name", ["fleet", "anomalies"])
@pytest.mark.parametrize("value", [b"\xc1", "text", (7, b"windows", ()), (0, 0, 0, 0, 0)])
def test_a_value_of_another_shape_stays(name, value):
    assert migrated({name: value}) == {name: value}


def test_a_mixture_of_the_sixth_release_answers_as_it_did():
    kept = migrated(MIXTURE)
    own = read_own(kept, CLASSES)
    rows = classes(20, 0)
    shared, copy = (forward(CLASSES, CLASSES.initial(seed), rows.features) for seed in (0, 1))
    np.testing.assert_allclose(own.outputs(rows), 0.25 * shared + 0.75 * copy, atol=1e-4)
    assert own.temperature == 2
    assert kept.keys() == {"own vector", "own temperature", "answering base"}
    assert migrated(kept) == kept


def test_a_vector_and_a_base_are_never_replaced():
    present = {"own vector": pack_floats(CLASSES.initial(2)), "answering base": b"base"}
    assert migrated(MIXTURE | present) == MIXTURE | present


def test_a_mixture_stays_if_its_manifest_is_lost():
    assert find_changes(OLDEST_FORMAT, Saved(None, {}, [], MIXTURE), None) == {}


def test_a_damaged_mixture_gives_no_model_or_a_usable_one():
    rng = np.random.default_rng(0)
    rows = classes(3, 0)
    size = 4 * CLASSES.parameters
    for _ in range(150):
        values = dict(MIXTURE)
        noise = rng.bytes(rng.integers(size))
        damages = noise, [noise], b"\xff" * size, -1.0, "text", (1, 2), ((),) * 6
        values[[*values][rng.integers(2)]] = damages[rng.integers(len(damages))]
        kept = migrated(values)
        own = read_own(kept, CLASSES)
        assert own is None or np.isfinite(own.outputs(rows)).all()
        assert ("answering base" in kept) == (own is not None)


@pytest.mark.parametrize("hidden", [(16,), ()])
@pytest.mark.parametrize("weights", [(0.25, 0.75), (0.0, 1.0)])
def test_a_rare_class_of_the_sixth_release_keeps_its_lead_over_its_rivals(hidden, weights):
    spec = model(4, "cross-entropy", hidden)
    rivals = np.float32([0.5, 0.5, 0])
    values = {
        "own networks": [pack_floats(spec.initial(1))],
        "own mixture": (weights, b"\0\0\0\1", pack_floats(rivals), 2.0, 0.3, 1.0),
    }
    rows = classes(20, 0, spec=spec)
    shared, copy = (forward(spec, spec.initial(seed), rows.features) for seed in (0, 1))
    expected = weights[0] * shared + weights[1] * copy
    lead = shared[:, 3] - shared[:, :3] @ rivals
    expected[:, 3] = expected[:, :3] @ rivals + 2 * lead - 0.3
    own = read_own(migrated(values, spec), spec)
    np.testing.assert_allclose(own.outputs(rows), expected, atol=1e-4)
