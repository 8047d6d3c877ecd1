"""Tied weights, frozen layers, buffers and half precision."""

import sys
from types import SimpleNamespace

import msgpack
import numpy as np
import pytest

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.frameworks import make_learner
from gossipfl.adapters.learner import ForeignLearner, Trained, read_snapshot
from gossipfl.adapters.spec import AppSpec
from gossipfl.adapters.torch import ModuleTask, module_arrays
from gossipfl.cluster.arrays import ArrayLayout, ArraySpec
from gossipfl.errors import StateError
from gossipfl.tasks.spec import ClusterSpec

PAIR = ArrayLayout([ArraySpec(name=name, shape=(2,)) for name in "ab"])


def pair(train, samples: int = 5) -> ForeignLearner:
    """Two arrays that begin equal."""
    model = SimpleNamespace(train=lambda x: Trained(arrays=train(*x), samples=samples, loss=0))
    learner = ForeignLearner(PAIR, model, corrected=True)
    learner.try_out(PAIR.initial(0))
    return learner


def ties(learner: ForeignLearner) -> dict[int, int]:
    return read_snapshot(PAIR, learner.snapshot())[1]


@pytest.mark.parametrize(
    ("train", "samples", "found"),
    [
        (lambda a, b: [b + 1, b + 1], 5, {0: 1}),
        (lambda a, b: [b, b], 0, {0: 1}),
        (lambda a, b: [a + 1, b + 1], 5, {}),  # clones
        (lambda a, b: [a, b], 5, {}),  # frozen clones
        (lambda a, b: [0 * a, 0 * b], 0, {}),
        (lambda a, b: [], 0, {}),
    ],
)
def test_only_arrays_that_become_equal_are_tied(train, samples, found):
    assert ties(pair(train, samples)) == found


def test_the_copy_of_a_tied_array_rests_and_has_no_effect():
    fit = pair(lambda a, b: [a + 1, a + 1]).fit(np.array([9, 9, 1, 2], "f4"), np.ones(4, "f4"))
    assert fit.parameters.tolist() == [9, 9, 3, 4]


def test_a_tie_by_coincidence_ends():
    results = iter(([np.ones(2), np.ones(2)], [np.ones(2), np.full(2, 2.0)]))
    learner, zeros = pair(lambda a, b: next(results)), np.zeros(4, "f4")
    assert ties(learner)
    assert learner.fit(zeros, zeros).parameters.tolist() == [1, 1, 2, 2]
    assert not ties(learner)


@pytest.mark.parametrize("stored", [[[0, 7]], [[0, 1.0]], [[0, []]], [0], 3])
def test_impossible_stored_ties_are_refused(stored):
    with pytest.raises(StateError):
        read_snapshot(PAIR, msgpack.packb([1, [], stored]))


def network(torch, kind: str):
    nn = torch.nn
    net = nn.Sequential(nn.Embedding(4, 3), nn.Linear(3, 4, bias=False))
    if kind == "tied":
        net[1].weight = net[0].weight
    elif kind == "frozen":
        net[0].requires_grad_(False)
    elif kind == "mask":
        net.register_buffer("mask", torch.ones(3, 3).tril())
    elif kind == "positions":
        net.register_buffer("positions", torch.arange(5))
    elif kind == "statistics":
        net.append(nn.BatchNorm1d(4))
    else:
        net.to(getattr(torch, kind))
    return net


@pytest.mark.parametrize("framework", ["torch", "numpy_client"])
@pytest.mark.parametrize(
    "kind", ["tied", "frozen", "mask", "positions", "statistics", "float16", "bfloat16"]
)
def test_modules_learn_and_keep_what_is_not_trained(framework, kind, monkeypatch):
    torch = pytest.importorskip("torch")
    torch.manual_seed(0)
    net, rows = network(torch, kind), torch.arange(4)
    before = module_arrays(net)

    def train(net):
        net.zero_grad()
        (loss := torch.nn.functional.cross_entropy(net(rows).float(), rows)).backward()
        for each in net.parameters():
            if each.requires_grad:
                each.data -= 0.5 * each.grad
        return loss.item()

    def fit(arrays, config):
        net.load_state_dict(dict(zip(before, map(torch.from_numpy, arrays), strict=True)))
        loss = train(net)
        return client.get_parameters(), 4, {"loss": loss}

    client = SimpleNamespace(
        fit=fit, evaluate=fit, get_parameters=lambda: list(module_arrays(net).values())
    )
    app = SimpleNamespace(
        torch=lambda: ModuleTask(module=net, samples=4, train=train), numpy_client=client
    )
    monkeypatch.setitem(sys.modules, "special", app)
    source = f"special:{framework}"
    manifest = AppSpec(**{framework: source}).manifest("lab", 0, ClusterSpec(), set())
    frozen = [place for place, spec in enumerate(manifest.arrays) if spec.is_frozen]
    assert frozen == ([0] if kind == "frozen" else [])
    learner, parameters = make_learner(manifest, source, NodeContext(0)), manifest.initial()
    losses = []
    for _ in range(30):
        found = learner.fit(parameters, np.zeros_like(parameters))
        parameters, losses = found.parameters, [*losses, found.loss]
    assert losses[-1] < losses[0] / 2
    assert read_snapshot(manifest.layout, learner.snapshot())[1] == (
        {0: 1} if kind == "tied" else {}
    )
    if name := {"frozen": "0.weight", "mask": "mask", "positions": "positions"}.get(kind):
        np.testing.assert_array_equal(module_arrays(net)[name], before[name])
