"""A published answerer is used only while it gives what the node's thread would."""

import pytest
import trio

from gossipfl.data.format import FileFormat
from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.vitals import Trouble
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.quick.keeper import QuickKeeper
from gossipfl.jobs.calls.limits import BURST_S, RATE_MAX, THREADS_BURST_S
from gossipfl.jobs.calls.published import FRESH_S, LASTS_S
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.learning.quick.outlook import LASTING
from gossipfl.sources.lessons.calls.source import CallSource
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


def ask_calls(calls, task="", names=None, row=EVENING):
    replies = calls.answer_rows([row], (90, False, None, names, task, ""), THREADS_BURST_S)
    return replies[0] if isinstance(replies, list) else replies


def ask_published(machine, task=""):
    return ask_calls(machine.agent.parts.calls.built, task)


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
        assert ask_calls(calls) is None


async def test_a_caller_with_pauses_checks_it_itself(
    autojump_clock, cluster, later, rng, monkeypatch
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await teach(hall, days(rng, 4, 2.5))
        answer = await ask(hall, EVENING)
        later(2 * FRESH_S)
        hall.agent.model.mixer.replica.rounds += 1
        assert ask_published(hall) == answer
        later(LASTS_S)
        assert ask_published(hall) is None

        for owner, name, changed in (
            (QuickKeeper, "stage", lambda _: LASTING),
            (AnsweringModel, "fixed", None),
            (CallSource, "own_format", property(lambda _: FileFormat(separator=";"))),
        ):
            assert await ask(hall, EVENING) == ask_published(hall)
            later(2 * FRESH_S)
            with monkeypatch.context() as patch:
                patch.setattr(owner, name, changed)
                assert ask_published(hall) is None
            later(LASTS_S)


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

        for _ in range(RATE_MAX // 4):
            ask_published(hall)
        replies = [await ask(hall, EVENING) for _ in range(RATE_MAX * 3 // 4)]
        assert "value" in replies[-100]
        assert replies[-1]["status"] == 429


async def test_a_thread_that_asks_without_a_pause_leaves_room_for_batches(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await ask(hall, EVENING)
        replies = [ask_published(hall) for _ in range(RATE_MAX)]
        assert "requests a second" in replies[-1]["error"]
        assert (await ask(hall, EVENING))["value"] == USUAL
        replies = await call(hall, "learn", days(rng, 10))
        assert replies == [{"rows": 1}] * 50


async def test_only_lists_from_outside_count_with_each_request(autojump_clock, cluster, later, rng):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await ask(hall, EVENING)
        calls = hall.agent.parts.calls.built
        options = 90, False, None, None, "", ""
        replies = calls.answer_rows([EVENING] * (RATE_MAX + 1), options, THREADS_BURST_S)
        assert replies[-1]["value"] == USUAL
        requests = [{"readings": EVENING}] * 1000
        calls._load.admit(RATE_MAX - 100)
        assert (await call(hall, "predict", requests))["status"] == 429
        assert calls.answer_requests(requests, BURST_S)[-1]["value"] == USUAL
        assert await hall.agent.call("learn", days(rng, 40)) == [{"rows": 1}] * 200


async def test_it_follows_the_trial_of_a_release_between_rounds(
    autojump_clock, cluster, later, rng, monkeypatch
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        parameters = reported(hall, shared=True).parameters
        monkeypatch.setattr(AnsweringModel, "fixed", None)  # as without an own model
        before = await ask(hall, EVENING)
        monkeypatch.setattr(Releases, "in_use", 0 * parameters)
        assert ask_published(hall) is None
        value = (await ask(hall, EVENING))["value"]
        assert value == pytest.approx(value_of(reported(hall)), abs=1e-4)
        assert value != pytest.approx(before["value"], abs=0.1)


async def test_a_lesson_renews_only_what_was_asked_since_the_last_one(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await ask(hall, EVENING, task="setpoint")
        await teach(hall, days(rng, 1))
        assert ask_published(hall, "setpoint")
        await teach(hall, days(rng, 1))
        await ask(hall, EVENING)
        await teach(hall, days(rng, 1))
        assert ask_published(hall)
        assert ask_published(hall, "setpoint") is None


async def test_an_id_that_another_thread_has_asked_gets_its_result_also_after_a_restart(
    autojump_clock, cluster, later, rng
):
    def ask_with(calls, name):
        row = {**EVENING}
        reply = ask_calls(calls, names=[name], row=row)
        row.clear()  # a program can use its dict again
        return reply

    async with thermostat(cluster, days(rng, 40)) as hall:
        await call(hall, "predict", {"readings": EVENING, "id": "opens the store"})
        calls = hall.agent.parts.calls.built
        assert ask_with(calls, "first")["value"] == USUAL
        assert await call(hall, "learn", {"id": "first", "value": 21}) == {"id": "first", "rows": 1}
        assert ask_with(calls, "first") is None  # its new meaning has to reach the disk
        assert ask_with(calls, "second")["id"] == "second"
        published = calls.find_published("", "", calls.clock())
        await cluster.stop(hall)
        assert not published.offer_ids([{"readings": EVENING, "id": "late"}], calls.clock())
        cluster.start(hall)
        await trio.sleep(60)
        assert (await call(hall, "learn", {"id": "second", "value": 21}))["rows"] == 1
