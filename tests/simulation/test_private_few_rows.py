"""A private first node serves its programs while it has too few rows for a shared model."""

import pytest

import gossipfl
from gossipfl.api.model import Model
from gossipfl.errors import StateError
from tests.simulation.cluster import until
from tests.simulation.test_one_answer import STATES, cluster, model_of

__all__ = ["cluster"]  # a fixture


def with_heat(row):
    return row | {"heat": round(50 + 7 * row["flow"] % 3, 2)}


def found_with_few_rows(cluster, **settings):
    data = STATES.write(cluster.folder / "first.csv", rows=65, change=with_heat)
    return cluster.found_by("first", data=data, target="power", privacy="epsilon=3", **settings)


async def test_a_private_first_node_with_few_rows_counts_rounds_and_takes_arrays(
    autojump_clock, cluster
):
    first = found_with_few_rows(cluster)
    array = [[0.5, 1.5, 50.5], [9.5, 4.5, 50.5]]
    async with cluster.open():
        await until(lambda: first.status()["rounds"] >= 30, within_s=60)
        assert cluster.operator.definition is None
        running = Model(model_of(first))
        await cluster.stop(first)
        for model in (running, gossipfl.load(state=first.config.state)):
            assert [*model.predict(array)] == ["ok", "dry"]
            for write, name in (model.save, "own.model"), (model.export, "own.h"):
                with pytest.raises(StateError, match="--own, or own=True"):
                    write(cluster.folder / name)
                assert not (cluster.folder / name).exists()
            with pytest.raises(StateError, match="no shared model"):
                model.trained.as_shared()
        running.export(cluster.folder / "own.h", own=True)
        running.save(cluster.folder / "own.model", own=True)
        assert [*gossipfl.load(cluster.folder / "own.model").predict(array)] == ["ok", "dry"]

        STATES.write(first.config.data, rows=600, change=with_heat)
        cluster.start(first)
        await until(lambda: cluster.operator.definition, within_s=120)
        assert cluster.operator.manifest.schema.names == running.inputs
        assert cluster.operator.manifest.schema.classes == running.classes


async def test_a_private_first_node_with_few_rows_ends_after_its_rounds(autojump_clock, cluster):
    first = found_with_few_rows(cluster, rounds=30)
    async with cluster.open():
        await until(first.stopped.is_set, within_s=60)
    assert gossipfl.load(state=first.config.state).classes == ("dry", "ok", "worn")
