"""A published answerer is used only while it gives what the node's thread would."""

import pytest
import trio

from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.vitals import Trouble
from gossipfl.jobs.calls.limits import RATE_MAX, Refusal
from gossipfl.jobs.calls.published import FRESH_S
from tests.simulation.test_lessons import ask, call, teach
from tests.simulation.test_quick_layer import (
    DAY_S,
    EVENING,
    USUAL,
    WARM,
    cluster,
    days,
    later,
    reported,
    thermostat,
    value_of,
)

__all__ = ["cluster", "later"]


def ask_published(machine):
    return machine.agent.parts.calls.built.answer_plain(EVENING, 90, "", "")


async def test_it_follows_lessons_models_and_time(autojump_clock, cluster, later, rng):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await teach(hall, days(rng, 1))
        assert ask_published(hall) is None  # a node that is only taught publishes nothing
        assert await ask(hall, EVENING) == ask_published(hall)
        assert ask_published(hall)["value"] == USUAL
        await teach(hall, days(rng, 4, 2.5))
        assert ask_published(hall)["value"] == WARM

        values = set()
        for step in range(1500):
            await trio.sleep(FRESH_S / 10)
            if step % 300 == 299:
                later(DAY_S)
            answer = ask_published(hall) or await ask(hall, EVENING)
            assert answer["value"] == pytest.approx(value_of(reported(hall)), abs=1e-4)
            values.add(answer["value"])
        assert len(values) > 2

        calls = hall.agent.parts.calls.built
        await cluster.stop(hall)
        assert calls.answer_plain(EVENING, 90, "", "") is None


async def test_it_keeps_warnings_the_time_of_calls_and_the_limit(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        context = hall.agent.jobs[0].context
        await ask(hall, EVENING)
        for words in "it is stuck", "it is stuck for longer":
            doubt = ColumnProblem("outdoor", words, "look at it", Trouble.DOUBT)
            context.concerns.note(context.machine, "test", [doubt])
            assert ask_published(hall) is None
            assert (await ask(hall, EVENING))["warnings"] == [words]
            assert ask_published(hall)["warnings"] == [words]

        later(FRESH_S / 4)
        assert ask_published(hall)
        assert context.job.source.taught.called_s == context.environment.wall_clock()

        with pytest.raises(Refusal, match="requests a second"):
            [ask_published(hall) for _ in range(RATE_MAX + 1)]
        assert (await call(hall, "predict", {"readings": EVENING}))["status"] == 429
