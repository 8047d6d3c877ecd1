"""Secure aggregation in the simulator."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
from attrs import evolve

import gossipfl
from gossipfl import GRU, Conv1D, Dense, LayerNorm, ReLU
from gossipfl.cluster.groups import terms_of
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.churn import OnOff, Trace
from gossipfl.lab.simulation.experiment import Result, run
from gossipfl.lab.simulation.network import FRAME_OVERHEAD_BYTES, Conditions, Network
from gossipfl.lab.simulation.population import Population
from gossipfl.protocol.gossip.allowance import Limits
from gossipfl.protocol.wire.groups import GroupJoin, GroupShare
from gossipfl.protocol.wire.messages import Message, encode
from gossipfl.transports.fault_scripts.events import Restart
from gossipfl.transports.fault_scripts.links import Cut
from gossipfl.transports.fault_scripts.script import FaultScript
from tests.lab.simulator.task import FEATURES, clouds, experiment, manifest, rows

GROUPED = manifest(secure_aggregation=True)
GOOD = 0.9
Sent = list[tuple[int, int, Message]]


def simulate(**changes: Any) -> Result:
    usual = {"manifest": GROUPED, "rounds": 25, "evaluate_every": 100}
    return run(experiment(**usual | changes), rows())


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> Sent:
    found: Sent = []
    send = Network.send

    def record(network: Network, sender: int, receiver: int, message: Message) -> None:
        found.append((sender, receiver, message))
        send(network, sender, receiver, message)

    monkeypatch.setattr(Network, "send", record)
    return found


@pytest.mark.parametrize("algorithm", ["gossip", "seed"])
def test_all_nodes_learn_and_seats_send_only_to_their_host(algorithm: str, sent: Sent) -> None:
    result = simulate(nodes=9, algorithm=algorithm, partition="dirichlet:1")
    assert min(result.scores) > GOOD
    assert len(result.group_sums) == 2
    for sender, receiver, message in sent:
        if sender not in (0, 4, 9):
            assert isinstance(message, GroupJoin | GroupShare)
            assert receiver == (0 if sender < 4 else 4)
    frames = sum(len(encode(message)) + FRAME_OVERHEAD_BYTES for *_, message in sent)
    assert sum(result.sent_bytes) == pytest.approx(frames + 9 * result.agreement_bytes)


def test_equal_experiments_give_equal_results() -> None:
    first, second = (simulate(nodes=3, rounds=5) for _ in range(2))
    assert first == second


def test_groups_learn_although_frames_are_lost_repeated_and_late() -> None:
    conditions = Conditions(loss=0.1, duplication=0.2, jitter_s=0.5)
    result = simulate(conditions=conditions, churn=OnOff(share=0.05, away_s=3), rounds=80)
    assert min(result.group_sums) > 10
    assert min(result.scores) > GOOD


@pytest.mark.parametrize("algorithm", ["gossip", "seed"])
@pytest.mark.parametrize("lost", [4, 6])
def test_a_group_without_a_node_makes_no_sum_and_follows(algorithm: str, lost: int) -> None:
    result = simulate(algorithm=algorithm, churn=Trace([(0.0, lost, False)]), rounds=45)
    assert result.group_sums[1] == 0
    assert min(np.delete(result.scores, lost)) > GOOD
    assert "1 of 2 groups made no sum" in result.warning


@pytest.mark.parametrize("node", [0, 2])
def test_a_restart_begins_a_new_session(node: int, sent: Sent) -> None:
    result = simulate(nodes=4, faults=FaultScript((Restart(at_s=10, nodes=(node,)),)))
    nonces = {each.nonce for at, _, each in sent if at == 1 and isinstance(each, GroupJoin)}
    assert len(nonces) == 2
    assert min(result.scores) > GOOD


def test_a_seat_that_reaches_all_hosts_if_the_first_does_not(sent: Sent) -> None:
    result = simulate(nodes=4, faults=FaultScript((Cut(at_s=0, links=((0, 1),)),)))
    assert {host for _, host, message in sent if isinstance(message, GroupShare)} == {2}
    assert min(result.scores) > GOOD


@pytest.mark.long
@pytest.mark.parametrize(
    "layers",
    [(Conv1D(6, 3), ReLU()), (GRU(8),), (Dense(12), LayerNorm(), ReLU())],
    ids=["convolution", "recurrent", "normalised"],
)
def test_groups_train_other_layers_as_well_as_single_nodes(layers: tuple[Any, ...]) -> None:
    data = clouds().features.reshape(-1, 3, 2), clouds().targets
    model = gossipfl.Sequential([*layers, Dense(4)], shape=(3, 2))
    plain, grouped = (
        gossipfl.simulate(data, 6, model=model, secure_aggregation=each, rounds=60).result.scores
        for each in (False, True)
    )
    assert np.mean(grouped) > max(0.7, np.mean(plain) - 0.05)


@pytest.mark.long
def test_groups_send_nothing_for_layers_that_do_not_learn(tmp_path: Path, sent: Sent) -> None:
    data, start = (clouds().features, clouds().targets), tmp_path / "start.model"
    gossipfl.train((clouds(seed=4).features, clouds(seed=4).targets), epochs=1).save(start)
    found = gossipfl.simulate(
        data, 4, secure_aggregation=True, start=start, train="head", rounds=40
    )
    assert found.result.curve[0].average.test.mean < 0.6 < GOOD < min(found.result.scores)
    shapes = terms_of(found.result.experiment.manifest).shapes
    assert [shape[0] for shape in shapes] == [4, 4]


def test_a_node_with_too_few_rows_stops_its_group() -> None:
    result = simulate(nodes=30, rounds=5)  # 256 rows
    assert set(result.group_sums) == {0}
    assert "each node needs 10 rows" in result.warning


def test_three_nodes_with_rows_train_beside_one_without() -> None:
    data = rows()
    owners = np.minimum(np.arange(len(data.train)) // 84, 3)  # the last has four rows
    options = {"manifest": evolve(GROUPED, continual=True), "nodes": 4, "partition": "by-group"}
    assert min(run(experiment(**options), evolve(data, groups=owners)).scores) > GOOD


@pytest.mark.long
def test_a_group_rehearses_the_classes_of_one_that_is_away() -> None:
    data = rows()
    owners = np.arange(len(data.train)) % 3 + 3 * (data.train.targets >= 2)
    schema = evolve(GROUPED.schema, input_scale=[(0, 1)] * FEATURES)
    options = {"nodes": 6, "partition": "by-group", "own_validation": 0.1, "rounds": 60}
    options["churn"] = Trace([(0.0, 5, False)])
    for continual in (False, True):
        model = evolve(GROUPED, schema=schema, continual=continual)
        result = run(experiment(manifest=model, **options), evolve(data, groups=owners))
        assert (result.scores[0] > 0.8) == continual


@pytest.mark.long
def test_a_strong_weight_decay_does_not_make_the_model_swing() -> None:
    wide = np.tile(clouds().features, 8)
    options = {"rounds": 200, "evaluate_every": 200, "hidden": (32,), "weight_decay": 0.05}
    done = gossipfl.simulate((wide, clouds().targets), 3, secure_aggregation=True, **options)
    assert np.linalg.norm(done.shared_models[0].trained.parameters) < 3  # 3.7 if it swings


def test_the_scale_of_groups_is_that_of_all_rows() -> None:
    found = Population(GROUPED, rows(), "dirichlet:1", 7, 0, groups=[range(3), range(3, 7)])
    scale, features = found.scales[0], rows().train.features
    assert scale is not None
    assert np.abs(scale.mean - features.mean(0)) / features.std(0) == pytest.approx(0, abs=0.3)
    assert scale.inverse_deviation * features.std(0) == pytest.approx(1, abs=0.25)


@pytest.mark.long
def test_private_steps_and_groups_combine() -> None:
    data = clouds(2000)
    options = {"secure_aggregation": True, "privacy": "epsilon=3", "evaluate_every": 300}
    result = gossipfl.simulate((data.features, data.targets), 8, **options).result
    assert result.experiment.manifest.privacy == parse_privacy("epsilon=3")
    assert min(result.scores) > GOOD


def test_the_size_of_groups_is_an_option() -> None:
    data = clouds().features, clouds().targets
    found = gossipfl.simulate(data, 9, secure_aggregation=True, group_size=3, rounds=5)
    assert len(found.result.group_sums) == 3
    with pytest.raises(ConfigError, match="group_size needs secure_aggregation"):
        gossipfl.simulate(data, 9, group_size=3)


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"nodes": 2}, "at least 3 devices"),
        ({"algorithm": "fedavg"}, "a baseline other than seed"),
        ({"attack": "signflip", "attackers": 0.2}, "--attack"),
        ({"topology": "ring"}, "--topology"),
        ({"limits": Limits(10**6, None)}, "limits on bytes"),
    ],
)
def test_what_is_not_simulated_is_refused(changes: dict[str, Any], words: str) -> None:
    with pytest.raises(ConfigError, match=words):
        simulate(**changes)
