"""A node tests running means after its first round, unless that was its last one."""

from types import SimpleNamespace

import pytest
import trio

from gossipfl.jobs.training import history_watch
from gossipfl.jobs.training.history_watch import FIRST_ROWS, ROUND_S, watch_history


@pytest.mark.parametrize(("rounds", "tests"), [(0, 1), (2, 1), (1, 0)])
async def test_no_test_begins_after_the_last_round(monkeypatch, autojump_clock, rounds, tests):
    begun = []

    async def note_test(*arguments):
        begun.append(arguments)

    machine = SimpleNamespace(readings=SimpleNamespace(seen_labelled=FIRST_ROWS))
    monkeypatch.setattr(history_watch, "rows_of", lambda _: SimpleNamespace(machines={"": machine}))
    monkeypatch.setattr(history_watch, "_test", note_test)
    context = SimpleNamespace(
        job=SimpleNamespace(manifest=SimpleNamespace(schema=SimpleNamespace(lacks_history=True))),
        progress=SimpleNamespace(stirred=trio.Event()),
        config=SimpleNamespace(rounds=rounds),
        definitions=None,
    )
    model = SimpleNamespace(training=None, rounds=0)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(watch_history, context, model)
        await trio.sleep(1)
        model.rounds = 1
        await trio.sleep(ROUND_S)
        nursery.cancel_scope.cancel()
    assert len(begun) == tests
    assert not context.progress.tests_history
