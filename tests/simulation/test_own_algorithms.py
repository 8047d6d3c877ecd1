"""A selection and a rule on whole nodes.

Clusters are steady where tests state their times in rounds.
"""

import math

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.plugins import Rule, Selection
from tests.simulation.cluster import MANIFEST, SteadyCluster, until
from tests.simulation.readings import skewed

PLAIN = evolve(MANIFEST, scheme="plain")


def cluster_of(tmp_path, nodes: int, **settings) -> SteadyCluster:
    return SteadyCluster(tmp_path, skewed(np.random.default_rng(1), nodes), **settings)


def recording_mean() -> tuple[type[Rule], list[np.ndarray]]:
    """A rule, and the updates of each of its calls."""
    calls = []

    class Mean(Rule):
        def combine(self, updates, weights):
            calls.append(updates.copy())
            return weights @ updates

    return Mean, calls


async def test_a_node_asks_only_the_neighbour_that_its_selection_returns(tmp_path, autojump_clock):
    seen = []

    class ByName(Selection):
        def choose(self, peers, rng):
            seen.extend(peers)
            return min(peers, key=lambda peer: peer.name)

    cluster = cluster_of(tmp_path, 3)
    first, *others = cluster.devices
    first.config = evolve(first.config, selection=ByName)
    for device in others:  # they open hardly any exchange
        device.config = evolve(device.config, interval_s=10_000.0)
    async with cluster.open():
        await cluster.start()
        await until(lambda: first.running.model.rounds >= 60, within_s=300)
        chosen, shunned = (device.running.mixer.warmth(first.key.public) for device in others)
    assert chosen > 40
    assert shunned < 10
    assert seen[0].delta_norm == math.inf  # although a new link has an exchange at once
    known = [peer for peer in seen if peer.name == "node-1"][-1]
    assert known.rows == 40
    assert known.idle_s < 20
    assert known.delta_norm < math.inf


@pytest.mark.parametrize("with_rule", [4, 2])
async def test_nodes_agree_by_a_rule_also_beside_others(tmp_path, autojump_clock, with_rule):
    rule, calls = recording_mean()
    cluster = cluster_of(tmp_path, 4, manifest=PLAIN)
    for device in cluster.devices[:with_rule]:
        device.config = evolve(device.config, rule=rule)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(80)
        models = np.array([device.average() for device in cluster.devices])
        assert max(map(len, calls)) == 4  # its own model, and one of each neighbour
        await cluster.stop(cluster.devices[-1])
        await trio.sleep(10)
        calls.clear()
        await trio.sleep(20)
    assert max(map(len, calls)) == 3
    mean = models.mean(axis=0)
    assert np.linalg.norm(models - mean, axis=1).max() < 0.25 * np.linalg.norm(mean)


@pytest.mark.parametrize("keeps_rule", [True, False])
async def test_a_restart_applies_nothing_twice(tmp_path, autojump_clock, keeps_rule):
    rule, calls = recording_mean()
    cluster = cluster_of(tmp_path, 3, manifest=PLAIN, checkpoint_interval_s=10_000.0)
    first, *others = cluster.devices
    first.config = evolve(first.config, rule=rule)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        await first.running.model.checkpoints.save()
        saved = first.running.context.journal.position
        first.running.model.checkpoints.write_model()
        stored = first.parameters().copy()
        await trio.sleep(10)  # the journal gets exchanges that are newer than the stored model
        assert first.running.context.journal.position > saved + 5
        await cluster.kill(first)
        await cluster.stop(*others)
        first.config = evolve(first.config, rule=rule if keeps_rule else None)
        calls.clear()
        await cluster.start(first)
        assert first.parameters().tolist() == stored.tolist()
        await trio.sleep(20)
        assert not calls
        await cluster.start(*others)
        await trio.sleep(40)
        assert bool(calls) == keeps_rule


async def test_a_node_keeps_its_rule_until_it_restarts(tmp_path, autojump_clock):
    drawn = {}

    class Drawing(Rule):
        def combine(self, updates, weights):
            drawn.setdefault(self, []).append(self.rng.random())
            return weights @ updates

    cluster = cluster_of(tmp_path, 3, manifest=PLAIN, rule=Drawing)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(60)
        assert len(drawn) == len({numbers[0] for numbers in drawn.values()}) == 3
        assert min(map(len, drawn.values())) > 3
        await cluster.kill(cluster.devices[0])
        await cluster.start(cluster.devices[0])
        await trio.sleep(60)
    assert len(drawn) == 4


async def test_models_from_before_a_release_do_not_undo_it(tmp_path, autojump_clock):
    rule, calls = recording_mean()
    cluster = cluster_of(tmp_path, 3, manifest=PLAIN, rule=rule)
    async with cluster.open():
        await cluster.start()
        await trio.sleep(20)
        for device in cluster.devices:
            device.running.mixer.replica.shift(np.full(6, 50, np.float32))
        calls.clear()
        await trio.sleep(20)
    assert 0 < max(np.abs(updates).max() for updates in calls) < 10
