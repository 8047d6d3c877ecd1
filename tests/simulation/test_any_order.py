"""One law, told in many ways: a node answers about as well as with the shuffled rows in a file.

Each random seed draws a law, an order, a way, and some mishaps. Stories with a true change must
follow it, so that no node passes without its quick layer.
"""

from contextlib import asynccontextmanager
from dataclasses import dataclass
from itertools import product

import numpy as np
import pytest
import trio

from tests.simulation.drafted import NOW_S, Drafted
from tests.simulation.test_lessons import call, only_calls, teach

INPUTS = "flow", "heat", "noise"
CLASSES = np.array(["ok", "worn", "dry"])
ROWS = 300
ORDERS = "rising", "falling", "runs", "short runs", "mixed, then sorted", "by an input", "shuffled"
WAYS = "list", "lists", "single", "ids", "times", "fresh file"
MISHAPS = "slip", "repetition", "withdrawal", "restart"
# Errors beside those with the file. Wrong classes count as at least this share.
RATIO_MAX = 1.35
WRONG_MIN = 0.1
SETTLING_S = 60


@dataclass
class Rows:
    readings: np.ndarray
    targets: np.ndarray

    def __getitem__(self, places):
        return Rows(self.readings[places], self.targets[places])

    def questions(self):
        rows = self.readings.tolist()
        return [{"readings": dict(zip(INPUTS, row, strict=True))} for row in rows]

    def lessons(self):
        pairs = zip(self.questions(), self.targets.tolist(), strict=True)
        return [question | {"value": value} for question, value in pairs]


class Law:
    """A curved function of three readings with noise. Its thirds are the classes."""

    def __init__(self, rng, *, has_classes):
        self.has_classes = has_classes
        self._rng = rng
        self._slopes = rng.uniform(0.5, 1, 3) * rng.choice([-1, 1], 3)
        self._bend = rng.uniform(0, 0.5)
        self._noise = rng.uniform(0.2, 0.6)
        _, values = self._draw_values(1000)
        self._borders = np.quantile(values, (1 / 3, 2 / 3))
        self.deviation = values.std()

    def _draw_values(self, count):
        readings = self._rng.normal(size=(count, 3))
        values = readings @ self._slopes + self._bend * np.abs(readings[:, 0])
        return (10 + readings).round(2), 20 + values + self._rng.normal(0, self._noise, count)

    def draw(self, count):
        readings, values = self._draw_values(count)
        if self.has_classes:
            return Rows(readings, CLASSES[np.digitize(values, self._borders)])
        return Rows(readings, values.round(2))

    def other_than(self, target):
        """A target that is far from this one."""
        if self.has_classes:
            return str(CLASSES[target != CLASSES][0])
        return round(float(target + self._rng.choice([-1, 1]) * self._rng.uniform(3, 8)), 2)

    def error(self, answers, truth):
        if self.has_classes:
            return max(WRONG_MIN, np.mean(answers != truth))
        return np.sqrt(np.square(answers - truth).mean())


def arranged(rows, order, rng):
    ranks = np.argsort(rows.targets, kind="stable")
    if order in ("runs", "short runs"):
        runs = ranks.reshape(-1, 30 if order == "runs" else 10)
        return rows[rng.permutation(runs).ravel()]
    if order == "mixed, then sorted":
        half = ROWS // 2
        return rows[np.r_[:half, ranks[ranks >= half]]]
    if order == "by an input":  # roughly, since a column that only rises with time is a meter
        return rows[np.argsort(rows.readings[:, 0] + rng.normal(0, 0.3, ROWS))]
    return rows[{"rising": ranks, "falling": ranks[::-1], "shuffled": np.arange(ROWS)}[order]]


@pytest.fixture
def node_with(autojump_clock, tmp_path, monkeypatch):
    """Starts the only node of a new cluster. Its wall clock runs with the virtual one."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr("gossipfl.operator.first_node.founding.suits_usual_place", lambda _: False)

    @asynccontextmanager
    async def start(name, rows=None, *, is_fresh=False):
        (tmp_path / name).mkdir()
        cluster = Drafted(tmp_path / name, monkeypatch)
        monkeypatch.setattr("time.time", lambda: NOW_S + autojump_clock.current_time())
        data = only_calls(cluster, name)
        if rows is not None:
            end_s = NOW_S + autojump_clock.current_time() if is_fresh else None
            data = {"data": write_log(tmp_path / name / "rows.csv", rows, end_s)}
        node = cluster.found_by(name, target="target", **data)
        async with cluster.open():
            yield cluster, node

    return start


def write_log(path, rows, end_s):
    columns = dict(zip(INPUTS, rows.readings.T, strict=True)) | {"target": rows.targets}
    if end_s is not None:
        times = np.datetime64(int(end_s), "s") - np.arange(ROWS)[::-1]
        columns = {"time": [f"{time}Z" for time in times]} | columns
    lines = [columns, *zip(*columns.values(), strict=True)]
    path.write_text("".join(",".join(map(str, line)) + "\n" for line in lines))
    return str(path)


async def answers_of(node, rows):
    replies = await call(node, "predict", rows.questions())
    return np.array([reply.get("class") or reply["value"] for reply in replies])


async def tell(node, lessons, way):
    if way == "ids":
        lessons = [lesson | {"id": number} for number, lesson in enumerate(lessons)]
    if way == "times":
        first_s = NOW_S + trio.current_time() - 10 * len(lessons)
        lessons = [lesson | {"time": first_s + 10 * at} for at, lesson in enumerate(lessons)]
    size = {"list": len(lessons), "lists": 25, "times": 5}.get(way, 1)
    for first in range(0, len(lessons), size):
        await teach(node, lessons[first : first + size])
        await trio.sleep(0.02 * size)


async def suffer(mishap, cluster, node, law, history):
    wrong = law.draw(1).lessons()[0]
    wrong["value"] = law.other_than(wrong["value"])
    if mishap == "slip":
        await teach(node, [wrong])
    elif mishap == "repetition":
        await teach(node, history[-100:])
    elif mishap == "withdrawal":
        await teach(node, [wrong | {"id": f"wrong {number}"} for number in range(4)])
        withdrawals = [{"id": f"wrong {number}", "withdraw": True} for number in range(4)]
        await call(node, "learn", withdrawals)
    else:
        await cluster.stop(node)
        cluster.start(node)
        await trio.sleep(10)


async def check_story(node_with, seed, *, has_classes, order, way):
    rng = np.random.default_rng(seed)
    law = Law(rng, has_classes=has_classes)
    rows = law.draw(ROWS)
    fresh = law.draw(400)
    async with node_with("file", rows) as (_, node):
        await trio.sleep(SETTLING_S)
        usual = law.error(await answers_of(node, fresh), fresh.targets)

    history = arranged(rows, order, rng)
    log = history if way == "fresh file" else None
    async with node_with("told", log, is_fresh=True) as (cluster, node):
        if log is None:
            await tell(node, history.lessons(), way)
        await trio.sleep(SETTLING_S)
        for mishap in None, *rng.permutation(MISHAPS)[:2]:
            if mishap:
                await suffer(mishap, cluster, node, law, history.lessons())
            ratio = law.error(await answers_of(node, fresh), fresh.targets) / usual
            print(f"{order}; {way}; classes {has_classes}; after {mishap}: {ratio:.2f}")
            assert ratio <= RATIO_MAX, mishap


def story(number):
    """Successive numbers go through all orders, and all ways."""
    order = ORDERS[number // 2 % len(ORDERS)]
    return {"has_classes": bool(number % 2), "order": order, "way": WAYS[number // 2 % len(WAYS)]}


@pytest.mark.parametrize("seed", range(2 * len(ORDERS)))
async def test_the_answers_hold_in_any_order(autojump_clock, node_with, seed):
    await check_story(node_with, seed, **story(seed))


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(2 * len(ORDERS), 2 * len(ORDERS) * len(WAYS)))
async def test_the_large_form_has_each_order_in_each_way(autojump_clock, node_with, seed):
    await check_story(node_with, seed, **story(seed))


@pytest.mark.parametrize(("has_classes", "order"), [*product((False, True), ORDERS[::6])])
async def test_a_true_change_is_followed_after_any_history(
    autojump_clock, node_with, has_classes, order
):
    """From now on, the highest third of the flows has another value or class."""
    rng = np.random.default_rng(ORDERS.index(order))
    law = Law(rng, has_classes=has_classes)
    fresh = law.draw(400)
    later = law.draw(40)
    is_changed = later.readings[:, 0] > 10.5
    inside = fresh[fresh.readings[:, 0] > 10.8]
    outside = fresh[fresh.readings[:, 0] < 10]
    async with node_with("told") as (_, node):
        await tell(node, arranged(law.draw(ROWS), order, rng).lessons(), "list")
        await trio.sleep(SETTLING_S)
        before = await answers_of(node, inside)
        elsewhere = law.error(await answers_of(node, outside), outside.targets)
        rarest = min(CLASSES, key=[*before].count)
        if has_classes:
            later.targets[is_changed] = rarest
        else:
            later.targets[is_changed] += 3 * law.deviation
        for lesson in later.lessons():  # no round comes between them, and so no refit
            await teach(node, [lesson])
        after = await answers_of(node, inside)
        followed = after == rarest if has_classes else (after - before) / (3 * law.deviation)
        assert followed.mean() > 0.7
        assert law.error(await answers_of(node, outside), outside.targets) < 1.5 * elsewhere
        assert node.status()["quick_layer"]["changed_share"] == pytest.approx(0.3, abs=0.15)
