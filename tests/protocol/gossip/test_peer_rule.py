"""A rule merges the own model with the newest one of each neighbour."""

import numpy as np
import pytest

from gossipfl.errors import ConfigError
from gossipfl.plugins import Rule
from gossipfl.protocol.compression import DenseCodec
from gossipfl.protocol.coordinator.whole_models import merge_of
from gossipfl.protocol.gossip.health import CLAIM_ALL
from gossipfl.protocol.gossip.history import History
from gossipfl.protocol.gossip.link import Applied, Side
from gossipfl.protocol.gossip.peer_rule import UnmergedGossip, merge_newest
from gossipfl.protocol.gossip.replica import Replica

SCHEME = UnmergedGossip(DenseCodec(2))
RNG = np.random.default_rng(0)


def hear(history: History, model: list[float], rows: int) -> History:
    ours = Side(10, 0, bytes(8))
    history.note(Applied(2, ours, Side(rows, 0, np.float32(model).tobytes())), 0.0)
    return history


@pytest.fixture
def replica() -> Replica:
    return Replica(np.zeros(2, np.float32), samples=10, step_size=0.0, activity=0.0)


def test_the_newest_models_count_by_rows_and_only_after_news(replica):
    histories = [hear(History(), [100, 0], 10), hear(History(), [0, 8], 20), History()]
    hear(histories[0], [4, 0], CLAIM_ALL)
    for _ in range(2):
        merge_newest(merge_of("mean", 2, RNG), replica, SCHEME, histories)
        assert replica.parameters.tolist() == replica.start().tolist() == [1, 4]


def test_the_delta_of_a_whole_model_is_its_distance():
    assert hear(History(), [3, 4], 10).delta_norm(SCHEME) == 5


def test_a_huge_model_does_not_overflow_a_rule(replica):
    class Shortest(Rule):
        def combine(self, updates, weights):
            assert np.isfinite(np.linalg.norm(updates, axis=1)).all()
            return updates[0]

    merge = merge_of(Shortest, 2, RNG)
    merge_newest(merge, replica, SCHEME, [hear(History(), [3e38, -3e38], 10)])


@pytest.mark.parametrize("result", [[1.0], [np.nan, 0], [1e39, 0], None])
def test_a_wrong_result_leaves_the_model_as_it_is(replica, result):
    class Wrong(Rule):
        def combine(self, updates, weights):
            return result

    with pytest.raises(
        ConfigError, match=r"Wrong \(.*test_peer_rule.py:\d+\) must return 2 finite"
    ):
        merge_newest(merge_of(Wrong, 2, RNG), replica, SCHEME, [hear(History(), [1, 1], 10)])
    assert not replica.parameters.any()
