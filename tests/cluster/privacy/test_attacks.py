"""Attacks that read all messages find rows of ordinary clusters, and hardly any of private ones.

They are those of `scripts/bench/privacy`, with less data. `scripts/soak` runs that benchmark.
"""

import math
import subprocess
import sys
from statistics import NormalDist

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import Privacy, parse_privacy
from gossipfl.common.options import read_options
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.lab.simulation.population import Rows, split_rows
from gossipfl.lab.spec import PRIVATE_ROUNDS, SimulationSpec
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.reading import read
from scripts.bench.subjects.privacy.eavesdropping import attack, hearing, invert
from scripts.bench.subjects.privacy.episodes import find_episode

NODES, INPUTS, CLASSES = 8, 64, 4
LIMIT = NormalDist().cdf(math.sqrt(parse_privacy("epsilon=3").budget / 2))


def clouds(rows: int) -> Arrays:
    rng = np.random.default_rng(1)
    targets = rng.integers(CLASSES, size=rows)
    centres = rng.normal(size=(CLASSES, INPUTS)) / 4
    features = (centres[targets] + rng.normal(size=(rows, INPUTS))).astype("f4")
    return Arrays(features, targets, "clouds")


def cluster(**options: object) -> tuple[Manifest, Rows]:
    """The cluster that the command makes, with few rows on each node."""
    data = clouds(500)
    spec = read_options(SimulationSpec, options)
    manifest = make_manifest("clouds", spec.learning, spec.cluster, like=data)
    return manifest, split_rows(read(data, schema=manifest.schema), None, None, 0.3, 0)


@pytest.mark.long
def test_unusual_rows_are_found_only_in_an_ordinary_cluster():
    found = attack(*cluster(), NODES, 100, 0)
    limited = attack(*cluster(privacy="epsilon=3"), NODES, PRIVATE_ROUNDS, 0)
    print(found, limited)
    assert found.area > 0.85
    assert limited.area <= LIMIT


@pytest.mark.long
def test_inputs_are_reconstructed_only_in_an_ordinary_cluster():
    ordinary = cluster(linear=True, standardise="example")
    assert invert(*ordinary, NODES, 20, 0) > 0.9
    assert invert(*cluster(privacy="epsilon=3"), NODES, PRIVATE_ROUNDS, 0) <= LIMIT


def test_an_attack_that_hears_no_message_fails():
    with pytest.raises(RuntimeError, match="heard no message"), hearing(print):
        pass


@pytest.mark.soak
@pytest.mark.parametrize("part", ["accuracy", "watch", "traffic", "attacks", "reconstruction"])
def test_the_benchmark_confirms_the_promises(part):
    command = sys.executable, "-m", "scripts.bench.commands", "privacy", "--only", part
    assert subprocess.run(command, check=False).returncode == 0


def test_days_hide_half_an_hour_that_rows_give_away():
    assert find_episode(Privacy(epsilon=3), 30, 2000) > 0.9
    assert find_episode(Privacy(epsilon=3, per="day"), 30, 2000) < 0.05
