"""Calls get the same replies before and after the first model."""

import time

import pytest
import trio

from tests.simulation.cluster import until
from tests.simulation.test_early_results import ROW_S, cluster, first_band
from tests.simulation.test_lessons import call, hall, rooms, schema_of, teach

__all__ = ["cluster", "hall"]  # fixtures

pytestmark = pytest.mark.parametrize("has_model", [False, True])


async def begin(hall, rng, has_model):
    await teach(hall, rooms(rng, 40 if has_model else 2))
    if has_model:
        await until(lambda: schema_of(hall), within_s=5)


async def test_the_requests_of_a_call_apply_in_their_order(
    autojump_clock, cluster, hall, rng, has_model
):
    withdrawal = {"id": 7, "withdraw": True}
    async with cluster.open():
        await begin(hall, rng, has_model)
        replies = await call(hall, "learn", [rooms(rng, 1)[0] | {"id": 7}, withdrawal])
        assert replies == [{"id": 7, "rows": 1}, withdrawal | {"rows": 0, "withdrawn": 1}]
        assert (await call(hall, "learn", withdrawal))["status"] == 404
        assert bool(schema_of(hall)) == has_model


async def test_a_repeated_withdrawal_does_not_blame_the_value(
    autojump_clock, cluster, hall, rng, has_model
):
    stated_s = time.time() - 3600
    async with cluster.open():
        await begin(hall, rng, has_model)
        await teach(hall, [rooms(rng, 1)[0] | {"time": stated_s}])
        first, second = await call(hall, "learn", [{"time": stated_s, "withdraw": True}] * 2)
        assert first["withdrawn"] == 1
        assert "no such result is stored" in second["error"]


async def test_a_result_says_that_a_later_one_overrules_it(autojump_clock, cluster, rng, has_model):
    band = first_band(cluster, rng)
    async with cluster.open():
        stretch = await band.wear("rest")
        if has_model:
            await band.wear("walk")
            await until(lambda: schema_of(band.machine), within_s=30)
            await trio.sleep(60)
        inner = {"value": "walk", "time": stretch["since"] + 5 * ROW_S}
        replies = await call(band.machine, "learn", [inner, {"value": "rest", **stretch}])
        assert [reply.get("overruled") for reply in replies] == [True, None]
        assert bool(schema_of(band.machine)) == has_model
