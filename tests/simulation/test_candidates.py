"""Each candidate keeps a kind of change after the quick layer has faded. `-s` shows the errors."""

import attrs
import numpy as np
import pytest
import trio

from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.learning.learner import NO_OFFSETS
from gossipfl.learning.own import ensemble, training
from gossipfl.learning.own.weights import Kind
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.test_answers import House, first_device, give, heat

pytestmark = pytest.mark.long
# The hours, level and offset of each further export, and the most error with the candidate.
STORIES = {
    Kind.CHANGED: ([(72, 20, 0)], 2),
    Kind.SENSOR: ([(72, 0, 10)], 5),
    Kind.PASSED: ([(200, 20, 0), (24, 0, 0)], 2.5),
    Kind.RECENT: ([(72, 0.4 * step, 0) for step in range(1, 7)], 1.2),
}


def error(machine: Machine, level: float, offset: float, *, is_corrected: bool) -> float:
    snapshot = machine.agent.jobs[0].answering.snapshot(is_corrected=is_corrected)
    model = snapshot.answering(machine.agent.context.agreement)
    outside = np.linspace(-5, 20, 50, dtype=np.float32)[:, None]
    return float(np.sqrt(np.square(model.outputs(outside + offset) - heat(outside) - level).mean()))


@pytest.mark.soak
@pytest.mark.parametrize("is_kept", [True, False])
@pytest.mark.parametrize("kind", STORIES, ids=lambda kind: kind.name)
async def test_the_quick_layer_makes_no_candidate_needless(
    autojump_clock, tmp_path, monkeypatch, kind, is_kept
):
    def fit_ensemble(*arguments, **options):
        fitted = ensemble.fit_ensemble(*arguments, **options)
        models = {each: model for each, model in fitted.models.items() if is_kept or each != kind}
        return attrs.evolve(fitted, models=models)

    monkeypatch.setattr(training, "fit_ensemble", fit_ensemble)
    exports, limit = STORIES[kind]
    cluster = Drafted(tmp_path, monkeypatch)
    house = House(tmp_path / "old.csv", 0)
    house.add(600)
    machine = first_device(cluster, house)
    async with cluster.open():
        await trio.sleep(60)
        for hours, level, offset in exports:
            await give(machine, house, hours, level=level, offset=offset)
        with_layer = error(machine, level, offset, is_corrected=True)
        faded = error(machine, level, offset, is_corrected=False)
    print(f"{kind.name}, kept: {is_kept}: {with_layer:.2f} with the layer, {faded:.2f} without")
    assert (faded < limit) == is_kept


@pytest.mark.soak
@pytest.mark.parametrize("is_kept", [True, False])
@pytest.mark.parametrize("settings", [{}, {"validation": 0.0}], ids=["own model", "none"])
async def test_only_a_node_without_an_own_model_needs_its_offsets(
    autojump_clock, tmp_path, monkeypatch, settings, is_kept
):
    if not is_kept:
        monkeypatch.setattr(AnsweringModel, "find_offsets", lambda *_: NO_OFFSETS)
    cluster = Drafted(tmp_path, monkeypatch)
    old = House(tmp_path / "old.csv", 0)
    old.add(600)
    first_device(cluster, old)
    new = House(tmp_path / "new.csv", 1)
    new.add(200, level=10)
    machine = cluster.admit("new", data=str(new.path), interval_s=None, **settings)
    async with cluster.open():
        await trio.sleep(60)
        await give(machine, new, 24, level=10)
        remaining = error(machine, 10, 0, is_corrected=True)
    print(f"offsets with {settings}, kept: {is_kept}: {remaining:.2f}")
    assert (remaining < 2) == (is_kept or not settings)
