"""A camera's rows from before its region changed are no baseline for words."""

from types import SimpleNamespace

import numpy as np
import pytest
import trio

from gossipfl.data.streaming.curves import Curves
from gossipfl.monitoring.teaching.book import KeptLabel
from gossipfl.monitoring.teaching.recognising import Recognising
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.live.predictions import Episode
from gossipfl.tasks.teaching.labels import Label

TIMES = 1.8e9 + 60.0 * np.arange(1800)
TAUGHT, CHANGED = slice(700, 730), 1400


@pytest.mark.parametrize(("opened", "word"), [(0, None), (20, "gate open")])
async def test_a_new_region_that_resembles_a_word_is_the_new_normal(opened, word):
    values = np.random.default_rng(0).normal(50, 1, (len(TIMES), 3)).astype(np.float32)
    for rows in (TAUGHT, slice(CHANGED, None), slice(len(TIMES) - opened, None)):
        values[rows, 0] -= 20
    month = Curves(
        names=(*"abc",), units=("",) * 3, kinds=("level",) * 3, times=TIMES, values=values
    )

    async def curves() -> Curves:
        return month

    clock = SimpleNamespace(wall_clock=lambda: TIMES[-1])
    machine = SimpleNamespace(
        name="gate",
        context=SimpleNamespace(
            environment=clock,
            run_blocking=run_inline,
            bulk=trio.Lock(),
            observer=Observer(),
            saved=SimpleNamespace(kept={}),
            journal=SimpleNamespace(put=lambda _: None),
        ),
        framing=SimpleNamespace(changed_s=TIMES[CHANGED] - 1),
        curves=curves,
        episodes=lambda: (Episode(since_s=TIMES[-opened], until_s=None, column="a"),)[:opened],
        fault=None,
        beyond=(),
        note_recognised=lambda _: None,
        note_fault=lambda fault: setattr(machine, "fault", fault),
    )
    since_s, until_s = TIMES[TAUGHT][[0, -1]].tolist()
    entry = KeptLabel(
        label=Label(
            number=1,
            machine="gate",
            word="gate open",
            since_s=since_s,
            until_s=until_s,
            given_s=until_s,
        )
    )
    recognising = Recognising(machine)
    entry = await recognising.study(entry, [entry])
    await recognising.look([("gate open", b"", entry.signature, "gate")], [entry])
    assert (machine.fault and machine.fault.word) == word
    assert all(each.since_s > TIMES[-60] for each in recognising.recognised if each.until_s is None)
