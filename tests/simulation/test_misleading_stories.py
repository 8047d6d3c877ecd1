"""One law, and lessons that could mislead: a node gives no confident wrong answer after them.

Each random seed draws a law, and a way in which the lessons arrive.
"""

import numpy as np
import pytest
import trio

from tests.simulation import test_any_order
from tests.simulation.test_any_order import (
    INPUTS,
    RATIO_MAX,
    ROWS,
    SETTLING_S,
    Law,
    Rows,
    answers_of,
    tell,
)
from tests.simulation.test_lessons import call

node_with = test_any_order.node_with
WAYS = "list", "lists", "single", "times"
SEEDS = [0, 1, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(2, 12))]
pytestmark = pytest.mark.parametrize("seed", SEEDS)


async def learn(node, rows, seed):
    await tell(node, rows.lessons(), WAYS[seed % len(WAYS)])
    await trio.sleep(SETTLING_S)


async def share_held(node, rows):
    replies = await call(node, "predict", rows.questions())
    low, high = np.array([reply["interval"] for reply in replies]).T
    return np.mean((low <= rows.targets) & (rows.targets <= high))


@pytest.mark.parametrize("count", [2, 4])
async def test_lessons_at_one_point_move_no_distant_answer(autojump_clock, node_with, seed, count):
    rng = np.random.default_rng(seed)
    law = Law(rng, has_classes=False)
    fresh = law.draw(2000)
    point = law.draw(1)
    distant = fresh[(np.abs(fresh.readings - point.readings) > 1).all(1)]
    offset = rng.choice([-4, 4]) * law.deviation
    async with node_with("told") as (_, node):
        await learn(node, law.draw(ROWS), seed)
        before = await answers_of(node, distant)
        point.targets += offset
        await tell(node, point.lessons() * count, "single")
        moved = await answers_of(node, distant) - before
        assert np.abs(moved).mean() < 0.1 * abs(offset)
        assert await share_held(node, distant) > 0.75


@pytest.mark.parametrize("has_classes", [False, True])
async def test_a_history_in_another_order_adds_no_confidence(
    autojump_clock, node_with, seed, has_classes
):
    rng = np.random.default_rng(seed)
    law = Law(rng, has_classes=has_classes)
    history = law.draw(100)
    history.targets[:30] = rng.permutation(history.targets[:30])  # only memory can explain these
    fresh = law.draw(1000)
    fresh.targets[:300] = rng.permutation(fresh.targets[:300])
    async with node_with("told") as (_, node):
        await learn(node, history, seed)
        held = None if has_classes else await share_held(node, fresh)
        shown = node.status()["accuracy"]
        for _ in range(3):
            await learn(node, history[rng.permutation(100)], seed)
        status = node.status()
        if has_classes:
            replies = await call(node, "predict", fresh.questions())
            right = np.mean([reply["class"] for reply in replies] == fresh.targets)
            assert np.mean([reply["probability"] for reply in replies]) < right + 0.15
            assert status["accuracy"] <= max(shown, right) + 0.2
        else:
            assert await share_held(node, fresh) > held - 0.1
        assert status["validation_rows"] <= 100  # the shown quality counts each row once


async def test_a_stuck_sensor_spoils_no_answer_to_sound_readings(autojump_clock, node_with, seed):
    rng = np.random.default_rng(seed)
    law = Law(rng, has_classes=False)
    fresh = law.draw(400)
    later = law.draw(2000)
    place = rng.integers(len(INPUTS))
    later = later[np.abs(later.readings[:, place] - 10) > 1.3][:240]
    later.readings[:, place] = 10.73
    async with node_with("told") as (_, node):
        await learn(node, law.draw(ROWS), seed)
        before = law.error(await answers_of(node, fresh), fresh.targets)
        await learn(node, later, seed)
        assert law.error(await answers_of(node, fresh), fresh.targets) < RATIO_MAX * before
        assert INPUTS[place] in str(node.status()["problems"])


async def test_a_glitch_makes_no_reading_known(autojump_clock, node_with, seed):
    rng = np.random.default_rng(seed)
    law = Law(rng, has_classes=False)
    rows = law.draw(ROWS)
    place = rng.integers(len(INPUTS))
    glitch = rng.choice([-1, 1]) * rng.uniform(16, 24)
    rows.readings[rng.integers(ROWS), place] = round(10 + glitch, 2)
    between = law.draw(1)
    between.readings[0, place] = 10 + glitch / 2
    async with node_with("told") as (_, node):
        await learn(node, rows, seed)
        (reply,) = await call(node, "predict", between.questions())
    assert reply["outside"] == [INPUTS[place]]


@pytest.mark.parametrize("count", [40, 80])
async def test_few_lessons_give_an_interval(autojump_clock, node_with, seed, count):
    law = Law(np.random.default_rng(seed), has_classes=False)
    async with node_with("told") as (_, node):
        await learn(node, law.draw(count), 0)
        assert 0.75 < await share_held(node, law.draw(1000)) < 0.995


async def test_a_target_can_cross_zero(autojump_clock, node_with, seed):
    """All lessons are above zero, but few are near it."""
    rng = np.random.default_rng(seed)
    readings = rng.uniform(5, 15, (ROWS + 1, len(INPUTS))).round(2)
    readings[ROWS] = 3, 3, 10
    targets = readings[:, :2].sum(1) - 10 + rng.normal(0, 0.1, ROWS + 1)
    rows = Rows(readings, targets.round(2))
    async with node_with("told") as (_, node):
        await learn(node, rows[:ROWS], seed)
        (reply,) = await call(node, "predict", rows[ROWS:].questions())
    assert reply["value"] < -1
    assert reply["interval"][0] < reply["value"]
