"""`compare` names its inputs, and finds one that gives the target away."""

import json

import numpy as np
import pytest

from gossipfl.common.options import read_options
from gossipfl.lab.gains.comparison import find_revealing, find_summands
from gossipfl.lab.gains.fleet import read_fleet
from gossipfl.offline_training.spec import TrainSpec
from tests.lab.gains.device_files import write_folder
from tests.lab.gains.test_compare_command import compare

ROWS = 200


def room(seed: int, kind: str) -> dict[str, list]:
    """The column `extra` tells more or less about `target`."""
    rng = np.random.default_rng(seed)
    people = rng.poisson(1.0, ROWS)
    presence = np.where(people > 0, "present", "absent")
    energy = rng.uniform(1, 9, ROWS)
    rising = energy + np.arange(ROWS)
    noise = rng.normal(0, 1, ROWS)
    extra, target = {
        "count": (people, presence),
        "text": (np.array(["dark", "dim", "bright"])[people.clip(0, 2)], presence),
        "gaps": (np.where(people > 0, noise.round(2).astype(str), ""), presence),
        "own price": ((1 + 4 * seed) * rising, rising),
        "curve": ((energy - 0.5) ** 4, energy),
        "noisy count": (people + 0.4 * noise, presence),
        "close reading": (energy + 0.3 * noise, energy),
        "drift": (np.arange(ROWS) + noise, np.sin(np.arange(ROWS) / 15).round(3)),
        "rare class": (noise, np.where(np.arange(ROWS) % 70 == 3, "leak", "dry")),
    }[kind]
    return {"air": rng.normal(20, 1, ROWS).tolist(), "extra": [*extra], "target": [*target]}


def rooms(folder, kind: str):
    return write_folder(folder, {"north": room(0, kind), "south": room(1, kind)})


@pytest.mark.parametrize(
    ("kind", "is_revealing"),
    [
        *((kind, True) for kind in ("count", "text", "gaps", "own price", "curve")),
        *((kind, False) for kind in ("noisy count", "close reading", "drift", "rare class")),
    ],
)
def test_only_an_input_that_tells_later_targets_almost_exactly_reveals(
    tmp_path, kind, is_revealing
):
    spec = read_options(TrainSpec, {"target": "target"})
    fleet = read_fleet(rooms(tmp_path / "rooms", kind), None, spec)
    assert "extra" in fleet.manifest.schema.row_columns
    revealing = find_revealing(fleet.manifest.schema, [*fleet.holdouts.values()])
    assert revealing == (["extra"] if is_revealing else [])


@pytest.mark.long
def test_the_table_names_the_inputs_and_its_advice_ends_the_warning(tmp_path):
    arguments = rooms(tmp_path / "rooms", "count"), "--target", "target"
    printed = compare(*arguments, rounds=2).stdout
    assert "Inputs: air, extra." in printed
    assert "extra alone gives the target away" in printed
    assert "--without extra" in printed
    found = json.loads(compare(*arguments, "--without", "extra", "--json", rounds=2).stdout)
    assert (found["inputs"], found["revealing_inputs"]) == (["air"], [])


@pytest.mark.parametrize(("noise", "summands"), [(0.0, ["casual", "regular"]), (1.0, [])])
def test_parts_reveal_their_sum(tmp_path, noise, summands):
    def station(seed: int) -> dict[str, list]:
        rng = np.random.default_rng(seed)
        air, casual, regular = rng.integers(0, 99, (3, ROWS))
        total = casual + regular + noise * rng.normal(size=ROWS)
        return {"air": [*air], "casual": [*casual], "regular": [*regular], "target": [*total]}

    folder = write_folder(tmp_path / "bikes", {"a": station(0), "b": station(1)})
    fleet = read_fleet(folder, None, read_options(TrainSpec, {"target": "target"}))
    assert find_summands(fleet.manifest.schema, [*fleet.holdouts.values()]) == summands
