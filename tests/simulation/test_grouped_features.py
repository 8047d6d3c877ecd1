"""The other features of a cluster, together with secure aggregation.

Clusters are steady where tests run many nodes or restarts, for which 400 quick rounds each would
take too long.
"""

import attrs
import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.errors import Untrusted
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.models.sequential import perceptron
from tests.simulation.cluster import SteadyCluster, until
from tests.simulation.grouped import SECURE, form_groups, group_of
from tests.simulation.readings import clouds

DEEP = attrs.evolve(SECURE, layers=perceptron((8,)))
UNSCALED = attrs.evolve(DEEP, standardise="none")
START = TrainedModel(UNSCALED, -UNSCALED.model().initial(0), None).start()
MANIFESTS = {
    "plain": attrs.evolve(DEEP, scheme="plain"),
    "personal": attrs.evolve(DEEP, personal=Personalisation(private=("head",))),
    "train": attrs.evolve(UNSCALED, start=START, trains=("head",)),
    "int8": attrs.evolve(DEEP, quantise="int8"),
    "exchange basis": attrs.evolve(DEEP, exchange_basis="dct1:2x1"),
    "local scales": attrs.evolve(DEEP, standardise="local:feature"),
}


@pytest.mark.parametrize("feature", MANIFESTS)
async def test_two_groups_learn(autojump_clock, tmp_path, rng, feature):
    cluster = SteadyCluster(
        tmp_path, [clouds(rng, 60) for _ in range(6)], manifest=MANIFESTS[feature]
    )
    devices, test = cluster.devices, clouds(rng, 300)
    async with cluster.open():
        await cluster.start()
        assert min(cluster.accuracy(each, test) for each in devices) < 0.85
        await form_groups(cluster, devices[:3], devices[3:])
        await until(lambda: all(group_of(each)["sums"] >= 25 for each in devices), within_s=120)
        assert min(cluster.accuracy(each, test) for each in devices) > 0.88


async def test_a_group_continues_from_a_released_model_and_refuses_settings(
    autojump_clock, tmp_path, rng
):
    manifest = attrs.evolve(SECURE, standardise="none")
    cluster = SteadyCluster(
        tmp_path, [clouds(rng, 60) for _ in range(3)], manifest=manifest, validation=0.3
    )
    first, plan = cluster.devices[0], Plan(stages=(1.0,), judge_s=5)
    model = np.array([-50, 50, -30, 30, 0, 0], np.float32)  # training never gets this large

    def is_near(device) -> bool:
        return np.linalg.norm(device.agent.mixer.replica.parameters - model) < 5

    async with cluster.open():
        await cluster.start()
        await form_groups(cluster, cluster.devices)
        with pytest.raises(Untrusted, match="cannot change"):
            await first.running.take_release(cluster.settings_release(1, plan, learning_rate=0.01))
        await first.running.take_release(cluster.release(1, model, plan))
        await until(lambda: all(map(is_near, cluster.devices)), within_s=120)
        sums = group_of(first)["sums"]
        await until(lambda: group_of(first)["sums"] > sums + 10, within_s=60)
        assert all(map(is_near, cluster.devices))
