"""Rows get the same words however they arrive: at once, one by one, or across restarts."""

import math
from collections.abc import Iterable
from functools import cache
from types import SimpleNamespace

import msgpack
import numpy as np
import pytest
import trio

from gossipfl.data.streaming.curves import Curves
from gossipfl.monitoring.teaching.recognising import Recognising, Taught
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.teaching.baseline import Baseline
from gossipfl.tasks.teaching.signature import make_signature

pytestmark = pytest.mark.long
START_S = 1.8e9
HEALTHY = 280
ADDED = {"": (0, 0, 0, 0), "worn bearing": (0, 0, 25, 15), "leak": (-20, 15, 0, 0)}
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.soak) for seed in range(1, 20))]


def compressor(seed: int, *plan: tuple[str, int]) -> Curves:
    """A row a second.  plan: faults and their numbers of rows, after the healthy ones."""
    added = np.array([ADDED[word] for word, rows in (("", HEALTHY), *plan) for _ in range(rows)])
    values = np.random.default_rng(seed).normal(50 + added).astype(np.float32)
    names = "pressure", "current", "oil", "hiss"
    return Curves(names=names, times=START_S + np.arange(len(values)), values=values)


@cache
def lesson(word: str) -> Taught:
    curves = compressor(99, (word, 45))
    marked = START_S + HEALTHY, curves.times[-1]
    return word, b"", make_signature(curves, Baseline(curves, [marked]), *marked).encode(), None


class Compressor:
    """What `Recognising` needs of a machine that has no events yet, as on its first day."""

    name = "compressor"
    framing = fault = None
    beyond = unlearnt = ()
    episodes = tuple

    def __init__(self, rows: Curves) -> None:
        self._rows = rows
        self._now_s = 0.0
        self.context = SimpleNamespace(
            environment=SimpleNamespace(wall_clock=lambda: self._now_s),
            run_blocking=run_inline,
            bulk=trio.Lock(),
            observer=Observer(),
            saved=SimpleNamespace(kept={}),
            journal=self,
        )

    def put(self, kept: Kept) -> None:
        self.context.saved.kept[kept.name] = msgpack.unpackb(msgpack.packb(kept.value))

    async def curves(self) -> Curves:
        return self._rows.between(0, self._now_s)

    def note_fault(self, fault) -> None:
        self.fault = fault

    def note_recognised(self, stretches) -> None:
        self.unlearnt = stretches

    async def words(self, counts: Iterable[int], *, restarts: bool = False) -> list[tuple]:
        """Word, sureness and times of each fault, after looks at these numbers of rows and all."""
        recognising = Recognising(self)
        for count in (*counts, len(self._rows.times)):
            if restarts:
                self.fault = None
                recognising = Recognising(self)
            self._now_s = self._rows.times[count - 1]
            await recognising.look([lesson("worn bearing"), lesson("leak")], [])
        return [(x.word, x.is_sure, x.since_s, x.until_s) for x in recognising.recognised]


@pytest.mark.parametrize("seed", SEEDS)
async def test_words_do_not_depend_on_how_rows_arrive(seed, sized):
    rng = np.random.default_rng(seed)
    first, second = rng.permutation(["worn bearing", "leak"]).tolist()
    plan = [(word, rng.integers(60, 110)) for word in (first, "", second, "")]
    rows = compressor(seed, ("", rng.integers(30)), *plan)
    every = range(HEALTHY, len(rows.times))
    some = np.unique([HEALTHY, *rng.choice(every, 15)])
    machine = Compressor(rows)
    at_once = await machine.words([HEALTHY])
    assert [each[:2] for each in at_once] == [(first, True), (second, True)]
    assert [*machine.unlearnt] == [each[2:] for each in at_once]
    assert await Compressor(rows).words(every[: sized(len(every) // 2, None)]) == at_once
    assert await Compressor(rows).words(some, restarts=True) == at_once


async def test_a_word_stays_when_its_fault_has_outlasted_the_healthy_history():
    machine = Compressor(compressor(0, ("leak", 4 * HEALTHY)))
    await machine.words(range(HEALTHY, 5 * HEALTHY, 200), restarts=True)
    assert (machine.fault.word, machine.fault.is_sure) == ("leak", True)


async def test_a_fault_that_comes_and_goes_between_two_looks_is_listed():
    rows = compressor(0, ("", 3000), ("leak", 70), ("", 60))
    assert [word for word, *_ in await Compressor(rows).words([HEALTHY + 3000])] == ["leak"]


async def test_rows_beyond_a_limit_get_a_word_that_is_taught_later():
    machine = Compressor(compressor(0, ("worn bearing", 2 * HEALTHY)))
    machine.beyond = ((START_S + HEALTHY, math.inf),)
    await machine.words([])
    assert machine.fault.word == "worn bearing"
