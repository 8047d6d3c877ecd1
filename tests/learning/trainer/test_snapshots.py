"""A trainer continues exactly from its snapshot, and refuses a damaged one."""

import msgpack
import numpy as np
import pytest

from gossipfl.errors import StateError
from gossipfl.learning.trainer.training import TrainingSettings
from tests.learning.trainers import OPTIMIZERS, SPEC, blobs, run, trainer


@pytest.mark.parametrize("settings", OPTIMIZERS)
def test_a_restored_trainer_continues_exactly(settings):
    whole, halves = trainer(settings), trainer(settings)
    start = SPEC.initial(0)
    middle = run(halves, start, 7)
    fresh = trainer(settings, seed=99)
    fresh.restore(halves.snapshot())
    np.testing.assert_array_equal(run(fresh, middle, 9), run(whole, start, 16))
    assert fresh.snapshot() == whole.snapshot()


def test_a_snapshot_survives_new_rows():
    learner = trainer()
    start = run(learner, SPEC.initial(0), 3)
    grown = trainer(data=blobs(130))
    grown.restore(learner.snapshot())
    assert np.isfinite(run(grown, start, 3)).all()


def test_a_snapshot_of_an_earlier_release_has_no_limit_of_the_rate():
    learner = trainer(TrainingSettings(momentum=0.9))
    present = learner.snapshot()
    version, name, numbers, raw = msgpack.unpackb(present)
    assert numbers[5:] == [np.inf]
    learner.restore(msgpack.packb([version, name, numbers[:5], raw]))
    assert learner.snapshot() == present


def damaged_snapshots():
    good = trainer(TrainingSettings(momentum=0.9)).snapshot()
    version, name, numbers, raw = msgpack.unpackb(good)
    nan = np.full(SPEC.parameters, np.nan, "<f4").tobytes()
    lists = [
        [version + 1, name, numbers, raw],
        [version, "adam", numbers, raw],
        [version, name, numbers[:4], raw],
        [version, name, None, raw],
        [version, name, numbers, raw[:-4]],
        [version, name, numbers, raw.hex()],
        [version, name, numbers, nan],
        [version, name, [-1, *numbers[1:]], raw],
        [version, name, [1.5, *numbers[1:]], raw],
        [version, name, [True, *numbers[1:]], raw],
        [version, name, [0, 0, 0, 500, 120], raw],
        [version, name],
    ]
    packed = [msgpack.packb(item) for item in lists]
    return [*packed, b"", b"\xc1", good[:-1], good + b"\0", bytes(10**6), b"\xdb\xff\xff\xff\xff"]


@pytest.mark.parametrize("snapshot", damaged_snapshots())
def test_damaged_snapshots_are_refused_and_change_nothing(snapshot):
    learner = trainer(TrainingSettings(momentum=0.9))
    run(learner, SPEC.initial(0), 1)
    before = learner.snapshot()
    with pytest.raises(StateError):
        learner.restore(snapshot)
    assert learner.snapshot() == before
