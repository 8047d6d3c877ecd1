"""In protected clusters too, a device that the shared model does not suit learns others' faults."""

import numpy as np
import pytest

import gossipfl

CENTRES = {"idle": (0, 0, 0), "busy": (4, 0, 0), "jammed": (2, 5, 5)}
SWAPPED = {"idle": "busy", "busy": "idle"}
USUAL = {state: state for state in CENTRES}


def readings_of(state, count, rng):
    return rng.normal(CENTRES[state], 0.6, (count, 3)).astype(np.float32)


def write_device(path, labels, count, rng):
    lines = [
        f"{x:.3f},{y:.3f},{z:.3f},{label}\n"
        for state, label in labels.items()
        for x, y, z in readings_of(state, count, rng)
    ]
    path.write_text("x,y,z,state\n" + "".join(rng.permutation(lines)))


@pytest.mark.parametrize(
    "protection", [{}, {"secure_aggregation": True}, {"privacy": "epsilon=3"}], ids=str
)
def test_a_device_with_swapped_labels_finds_the_fault_of_others(tmp_path, protection):
    rng = np.random.default_rng(0)
    write_device(tmp_path / "a.csv", SWAPPED, 20, rng)
    for name in "bcd":
        write_device(tmp_path / f"{name}.csv", USUAL, 300, rng)
    options = {"partition": "by-group", "own_validation": 0.1, "rounds": 100, **protection}
    model = gossipfl.simulate(tmp_path, target="state", **options).models[0]
    for state, label in (USUAL | SWAPPED).items():
        assert np.mean(model.predict(readings_of(state, 200, rng)) == label) > 0.9, state
