"""Each lesson counts at once, and safely: a thermostat whose owner turns it up in the evenings."""

import re
import runpy
import shutil
from contextlib import asynccontextmanager
from functools import partial
from itertools import batched

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.cli.status import _brief_facts
from gossipfl.exports.export import export_model
from gossipfl.exports.model_files import decode_trained
from gossipfl.fleet.status import NodeStatus
from gossipfl.jobs.answering.quick import keeper
from gossipfl.jobs.concerns import CONVERT_IN_PROGRAM
from gossipfl.jobs.rollouts.releases import Releases
from gossipfl.learning.quick.correction import Correction
from gossipfl.monitoring.own_fleet import OwnFleet
from gossipfl.node.model_loading import answered_model, find_model
from gossipfl.protocol.wire.definitions import DefinitionUpdate, JobFrame
from gossipfl.runtime.status_socket import read_answer
from tests.chance import seeded
from tests.simulation.cluster import until
from tests.simulation.drafted import NOW_S, Drafted, Machine
from tests.simulation.test_answers import facts
from tests.simulation.test_lessons import ask, call, only_calls, rooms, teach
from tests.simulation.test_private import frames

HOURS = 3, 7, 12, 19, 23
EVENING = {"outdoor": 4, "hour": 19}
USUAL = pytest.approx(20.8, abs=0.4)
WARM = pytest.approx(23.3, abs=0.6)
DAY_S = 86_400


@pytest.fixture
def later(autojump_clock, cluster, monkeypatch):
    """Lets the wall clock run with the virtual one. A call sets it ahead by some seconds."""
    skipped = []
    monkeypatch.setattr("time.time", lambda: NOW_S + autojump_clock.current_time() + sum(skipped))
    return skipped.append


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    return Drafted(tmp_path, monkeypatch)


def days(rng, count, evening=0.0, always=0.0):
    lessons = []
    for hour in HOURS * count:
        outdoor = round(rng.uniform(-5, 15), 2)
        usual = 17 if hour in (3, 23) else 21 - 0.05 * outdoor
        value = usual + always + evening * (hour == 19) + rng.normal(0, 0.2)
        lessons.append({"value": round(value, 2), "readings": {"outdoor": outdoor, "hour": hour}})
    return lessons


@asynccontextmanager
async def thermostat(cluster, lessons, **settings):
    machine = cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"), **settings)
    async with cluster.open():
        await teach(machine, lessons)
        await until(lambda: machine.agent.jobs[0].answering.fixed, within_s=90)
        await trio.sleep(45)
        yield machine


async def evening(machine: Machine) -> float:
    return (await ask(machine, EVENING))["value"]


def reported(machine: Machine, **options):
    return answered_model(machine.agent.report_model(), machine.agent.context.agreement, **options)


def exported(model, folder) -> float:
    export_model(model, folder / "chip.py", own=True)
    chip = runpy.run_path(str(folder / "chip.py"))
    return chip["predict"]([[EVENING[name] for name in chip["FEATURES"]]]).item()


def value_of(model) -> float:
    row = [EVENING[name] for name in model.manifest.schema.row_columns]
    return model.outputs(np.float32([row])).item()


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=["open", "private"])
async def test_a_habit_shows_at_once_everywhere_and_after_a_restart(
    autojump_clock, cluster, later, rng, settings
):
    async with thermostat(cluster, days(rng, 40), **settings) as hall:
        assert await evening(hall) == USUAL
        shared = reported(hall, shared=True).parameters
        await teach(hall, days(rng, 4, 2.5))
        value = await evening(hall)
        assert value == WARM
        assert (await ask(hall, EVENING | {"hour": 12}))["value"] == USUAL
        model = reported(hall)
        assert value_of(model) == pytest.approx(value, abs=1e-4)
        assert value_of(decode_trained(model.unprotected().encode())) == value_of(model)
        assert (model.as_shared().parameters == shared).all()
        assert model.reveals_rows == bool(settings)

        await cluster.stop(hall)
        assert value_of(await trio.to_thread.run_sync(find_model, None, hall.home.path)) == WARM
        cluster.start(hall)
        for _ in range(12):  # it counts nothing twice while the models learn the habit
            await trio.sleep(10)
            assert await evening(hall) == WARM
            await teach(hall, days(rng, 2, 2.5))
            assert await evening(hall) == WARM


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=["open", "private"])
@pytest.mark.parametrize("at_once", [100, 5])
async def test_a_holiday_that_has_ended_leaves_the_model(
    autojump_clock, cluster, later, rng, tmp_path, settings, at_once
):
    holiday = [lesson | {"value": 12} for lesson in days(rng, 14)]
    async with thermostat(cluster, days(rng, 40) + holiday, **settings) as hall:
        for lessons in batched(days(rng, 20), at_once, strict=False):
            await teach(hall, list(lessons))
            await trio.sleep(10)
        await trio.sleep(300)
        assert exported(reported(hall), tmp_path) == USUAL


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=["open", "private"])
async def test_an_export_holds_no_holiday(autojump_clock, cluster, later, rng, tmp_path, settings):
    async with thermostat(cluster, days(rng, 40), **settings) as hall:
        await teach(hall, [lesson | {"value": 12} for lesson in days(rng, 2)])
        running = reported(hall)
        export_model(running, tmp_path / "hall.model", own=True)
        await cluster.stop(hall)
        stopped = await trio.to_thread.run_sync(find_model, None, hall.home.path)
        for model in running, stopped, find_model(tmp_path / "hall.model", tmp_path):
            assert value_of(model) < 13
            assert exported(model, tmp_path) > 19


async def test_an_export_holds_a_habit(autojump_clock, cluster, later, rng, tmp_path):
    async with thermostat(cluster, days(rng, 40)) as hall:
        await teach(hall, days(rng, 8, 2.5))
        assert value_of(hall.agent.jobs[0].answering.model(is_corrected=False)) < 22
        assert exported(reported(hall), tmp_path) == WARM


async def test_withdrawn_and_corrected_lessons_lose_their_effect(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        warm = [lesson | {"id": number} for number, lesson in enumerate(days(rng, 4, 2.5))]
        await teach(hall, warm)
        assert await evening(hall) == WARM
        await teach(hall, [{"id": x["id"], "value": x["value"] - 2.5} for x in warm[3::5]])
        assert await evening(hall) == USUAL
        await teach(hall, [{"id": x["id"], "value": x["value"]} for x in warm[3::5]])
        assert await evening(hall) == WARM
        await call(hall, "learn", [{"id": x["id"], "withdraw": True} for x in warm[3::5]])
        assert await evening(hall) == USUAL


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=["open", "private"])
@pytest.mark.parametrize(("count", "learnt_s"), [(4, 0), (30, 120)], ids=["new", "in the model"])
async def test_a_withdrawal_after_a_start_reaches_the_answers_and_the_store_at_once(
    autojump_clock, cluster, later, rng, settings, count, learnt_s
):
    async with thermostat(cluster, days(rng, 40), **settings) as hall:
        warm = [lesson | {"id": at} for at, lesson in enumerate(days(rng, count, 2.5)[3::5])]
        await teach(hall, warm)
        await trio.sleep(learnt_s)
        assert await evening(hall) == WARM
        await cluster.stop(hall)
        cluster.start(hall)
        await call(hall, "learn", [{"id": x["id"], "withdraw": True} for x in warm])
        assert await evening(hall) == USUAL
        killed = cluster.folder / "killed"  # what a power cut would leave
        shutil.copytree(hall.home.path, killed, ignore=shutil.ignore_patterns("*.sock"))
        assert value_of(await trio.to_thread.run_sync(find_model, None, killed)) == USUAL


async def test_rows_that_are_taught_again_or_older_undo_no_habit(
    autojump_clock, cluster, later, rng
):
    history = days(rng, 40)
    async with thermostat(cluster, history) as hall:
        await teach(hall, days(rng, 4, 2.5))
        await teach(hall, history)
        assert await evening(hall) == WARM
        for lesson in history[:30]:
            await teach(hall, [lesson])
        assert await evening(hall) == WARM
        older = [x | {"time": NOW_S - DAY_S + at} for at, x in enumerate(days(rng, 10))]
        await teach(hall, older)
        assert await evening(hall) == WARM


@pytest.mark.parametrize("size", [1, 300])
async def test_an_exact_schedule_that_is_taught_at_each_start_undoes_no_habit(
    autojump_clock, cluster, later, size
):
    usual = [{"value": 17 if x in (3, 23) else 20.8, "readings": {"hour": x}} for x in HOURS]
    warm = [*usual[:3], usual[3] | {"value": 23.3}, usual[4]]
    history = usual * 60  # longer than the layer's window
    async with thermostat(cluster, history) as hall:
        await teach(hall, warm * 3)
        for _ in range(2):
            await cluster.stop(hall)
            cluster.start(hall)
            await trio.sleep(5)
            for first in range(0, len(history), size):
                await teach(hall, history[first : first + size])
            assert (await ask(hall, {"hour": 19}))["value"] == WARM
        await trio.sleep(60)
        await teach(hall, usual * 4)
        assert (await ask(hall, {"hour": 19}))["value"] == USUAL


@pytest.mark.parametrize("size", [1, 200])
async def test_a_history_in_another_order_counts_once(autojump_clock, cluster, later, rng, size):
    history = days(rng, 40)
    async with thermostat(cluster, history) as hall:
        await teach(hall, days(rng, 4, 2.5))
        await trio.sleep(45)
        rows = hall.agent.jobs[0].answering.rows
        judged = len(hall.agent.context.progress.answers)
        learnt = len(rows.train)
        shuffled = [history[place] for place in rng.permutation(len(history))]
        for first in range(0, len(shuffled), size):
            await teach(hall, shuffled[first : first + size])
        assert await evening(hall) == WARM
        await trio.sleep(45)
        assert rows.seen == 420
        assert len(rows.train) == learnt
        assert len(hall.agent.context.progress.answers) < judged + 5  # with newer held-out rows


async def test_a_fine_lesson_that_is_repeated_on_purpose_is_followed(
    autojump_clock, cluster, later, rng
):
    fine = EVENING | {"outdoor": 4.12345}
    async with thermostat(cluster, days(rng, 30)) as hall:
        for _ in range(12):
            await teach(hall, [{"value": 23.3, "readings": fine}])
        await trio.sleep(30)
        assert await evening(hall) == WARM


async def test_a_loop_that_insists_takes_nothing_back(autojump_clock, cluster, later, rng):
    async with thermostat(cluster, days(rng, 30)) as hall:
        assert hall.status()["quick_layer"] is None
        said = []
        for _ in range(12):
            await teach(hall, [{"value": 23.3, "readings": EVENING}])
            said.append(await evening(hall))
        assert said == [USUAL] + [WARM] * 11


async def test_status_and_the_page_say_how_far_lessons_change_the_answers(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall, trio.open_nursery() as nursery:
        fleet = OwnFleet(hall.agent, hall.home.events)
        nursery.start_soon(fleet.run)
        await trio.sleep(3)
        assert "lessons" not in facts(hall)
        assert fleet.view().devices[0].quick_layer == ""

        for lesson in days(rng, 4, evening=4):
            await teach(hall, [lesson])
        await trio.sleep(3)
        line = facts(hall)["lessons"]
        words = r"the newest lessons change .* (\d+) % of the stored rows, by (.+) on average"
        share, size = map(float, re.fullmatch(words, line).groups())
        assert share == pytest.approx(20, abs=8)
        assert size == pytest.approx(4, abs=1)
        assert ("lessons", line) in _brief_facts(read_answer(NodeStatus, hall.status()), ())
        assert fleet.view().devices[0].quick_layer == line
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3,alone"}], ids=["open", "private"])
async def test_weeks_of_one_setpoint_teach_also_after_a_restart(
    autojump_clock, cluster, later, rng, settings
):
    async def stay_away(count):
        for _ in range(count):
            replies = await teach(hall, [lesson | {"value": 12} for lesson in days(rng, 1)])
            assert replies == [{"rows": 1}] * 5
            await trio.sleep(5)
        return [(await ask(hall, EVENING | {"hour": hour}))["value"] for hour in HOURS]

    async with thermostat(cluster, days(rng, 60), **settings) as hall:
        await teach(hall, [x | {"value": 12} for x in days(rng, 1)[1:4]])
        night = EVENING | {"hour": 3}
        assert 12 <= (await ask(hall, night))["value"] < 17.5  # not 9 degrees less, as by day
        errors = np.abs(np.array([await stay_away(1) for _ in range(4)]) - 12)
        assert errors.mean() < 0.6
        assert errors.max() < 2  # of 9 degrees; single days can lag
        layer = hall.status()["quick_layer"]
        assert layer["changed_share"] == 1
        assert layer["mean_change"] == pytest.approx(7, abs=1)
        assert f"for 100 % of the stored rows, by {layer['mean_change']:.2g} on" in layer["note"]
        await stay_away(17)
        await cluster.stop(hall)
        cluster.start(hall)
        await trio.sleep(30)
        assert await stay_away(3) == [pytest.approx(12, abs=0.7)] * 5
        assert hall.status()["problems"] == []


@pytest.mark.parametrize(("held", "hours"), [(0, HOURS), (800, (7, 12, 19))])
async def test_a_constant_follows_a_week_of_exact_hourly_values(
    autojump_clock, cluster, later, held, hours
):
    """Between both levels, the nights need a second change, which is followed only roughly."""

    def lesson(hour, watts):
        moment = NOW_S - 10 * DAY_S + 3600 * hour
        return {"value": watts, "readings": {"hour": hour % 24}, "time": moment}

    week = [lesson(hour, 1500 if 6 < hour % 24 < 22 else 300) for hour in range(168)]
    async with thermostat(cluster, week) as hall:
        for hour in range(168, 240):
            await teach(hall, [lesson(hour, held)])
            await trio.sleep(1)
            if hour % 24 == 23:
                answers = [(await ask(hall, {"hour": at}))["value"] for at in hours]
                assert answers == [pytest.approx(held, abs=150)] * len(hours), hour


async def test_the_reply_says_which_lessons_a_check_leaves_out(autojump_clock, cluster, later, rng):
    def wild(count):
        return [x | {"value": float(rng.integers(65535))} for x in days(rng, count)]

    async with thermostat(cluster, days(rng, 40)) as hall:
        for lessons in wild(10), wild(1)[:1]:
            for reply in await teach(hall, lessons):
                assert "left out: the labels in setpoint do not follow" in reply["note"]
        assert await teach(hall, days(rng, 10)) == [{"rows": 1}] * 50


async def test_a_correction_of_the_former_release_is_computed_anew(
    autojump_clock, cluster, later, rng, monkeypatch
):
    def as_then(correction):
        return encode(evolve(correction, level=correction.level + 10, bounds=None))

    encode = Correction.encode
    async with thermostat(cluster, days(rng, 40)) as hall:
        monkeypatch.setattr(Correction, "encode", as_then)
        await teach(hall, days(rng, 4, 2.5))
        await cluster.stop(hall)
        stored = await trio.to_thread.run_sync(find_model, None, hall.home.path)
        assert value_of(stored) == pytest.approx(33.3, abs=0.6)
        cluster.start(hall)
        said = []
        for _ in range(100):
            await trio.sleep(0.05)
            said.append((await ask(hall, EVENING)).get("value") or 0)
        assert max(said) == WARM
        assert said[-1] == WARM


async def test_a_drift_narrows_the_intervals_and_fades_without_labels(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, days(rng, 40)) as hall:
        for day in range(30):
            await teach(hall, days(rng, 1, always=2 * np.sin(day / 1.95)))
        await trio.sleep(3)
        answering = hall.agent.jobs[0].answering
        answer = await ask(hall, EVENING)
        low, high = answer["interval"]
        assert low < answer["value"] < high < low + 3.2  # without the layer, errors reach 2
        assert answering.quick.correction() is not None
        later(30 * DAY_S)
        await trio.sleep(3)
        uncorrected = value_of(answering.model(is_corrected=False))
        assert await evening(hall) == pytest.approx(uncorrected, abs=0.05)
        assert np.ptp((await ask(hall, EVENING))["interval"]) > high - low


async def test_a_release_on_trial_has_no_layer(autojump_clock, cluster, later, rng, monkeypatch):
    async with thermostat(cluster, days(rng, 40)) as hall:
        released = reported(hall, shared=True)
        await teach(hall, days(rng, 4, 2.5))
        assert value_of(reported(hall, best=True)) < 22 < value_of(reported(hall))
        monkeypatch.setattr(Releases, "in_use", released.parameters)
        assert value_of(reported(hall)) < 22


async def test_a_class_follows_at_once(autojump_clock, cluster, later, rng):
    def modes(count, evening=0.0):
        lessons = days(rng, count, evening)
        return [x | {"value": "off" if x["value"] < 19 else "on"} for x in lessons]

    async with thermostat(cluster, modes(40)) as hall:
        await teach(hall, modes(1, -4))
        assert (await ask(hall, EVENING))["class"] == "on"
        await teach(hall, modes(3, -4))
        answers = [await ask(hall, EVENING | {"hour": hour}) for hour in HOURS]
        assert [answer["class"] for answer in answers] == ["off", "on", "on", "off", "off"]


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3"}], ids=["open", "private"])
async def test_a_lesson_with_a_misnamed_reading_gets_a_note(
    autojump_clock, cluster, later, rng, settings
):
    rows = {"outdoor": 4, "huor": 19}, {"outdoor": 4, "setpoint": 21}, EVENING | {"wind": 3}
    lessons = days(rng, 10)
    lessons[0]["readings"]["outdoor"] = None  # so the definition allows gaps
    async with thermostat(cluster, lessons, **settings) as hall:
        misnamed, *others = await call(hall, "learn", [{"value": 21, "readings": x} for x in rows])
        assert "without hour, and the model does not know huor" in misnamed["note"]
        assert others == [{"rows": 1}] * 2


async def test_notes_in_an_object_change_neither_the_inputs_nor_later_calls(
    autojump_clock, cluster, later, rng
):
    lessons = days(rng, 20)
    for lesson in lessons:
        lesson["readings"]["meta"] = {"dial": round(lesson["value"]), "rssi": rng.normal()}
    async with thermostat(cluster, lessons) as hall:
        assert {*reported(hall).manifest.schema.row_columns} == {*EVENING}
        answer = await ask(hall, EVENING | {"meta": {"rssi": "weak"}})
        assert (answer["value"], answer["missing"], answer["ignored"]) == (USUAL, [], ["meta"])


def append(path, lessons, first_s):
    with path.open("a") as file:
        for number, lesson in enumerate(lessons):
            outdoor, hour = lesson["readings"].values()
            moment = np.datetime64(int(first_s + number * DAY_S // 5), "s")
            file.write(f"{moment}Z,{outdoor},{hour},{lesson['value']}\n")


async def test_a_slow_log_counts_at_once_without_any_call(autojump_clock, cluster, tmp_path, rng):
    log = tmp_path / "hall.csv"
    log.write_text("time,outdoor,hour,setpoint\n")
    append(log, days(rng, 60), NOW_S - 70 * DAY_S)
    hall = cluster.found_by("hall", target="setpoint", data=str(log), interval_s=None)
    look_s = hall.config.folder_interval_s
    counts = []
    async with cluster.open():
        for day, looks in enumerate((70, 70, 0)):
            await trio.sleep(looks * look_s)
            append(log, days(rng, 1), NOW_S - (10 - day) * DAY_S)
            await trio.sleep(5 * look_s)
            counts.append(hall.status()["readings"])
    assert counts == [305, 310, 310]  # a fast log does not keep the node busy


async def test_a_node_with_a_file_has_the_provisional_answer_in_its_refusal(
    autojump_clock, cluster, tmp_path
):
    folder = tmp_path / "history"
    folder.mkdir()
    cluster.found_by("attic", target="setpoint", **only_calls(cluster, "attic"))
    hall = cluster.admit("hall", data=str(folder))
    async with cluster.open():
        await trio.sleep(15)
        await teach(hall, [{"value": 21, "readings": EVENING}])
        reply = await call(hall, "predict", {"readings": EVENING})
        assert (reply["status"], reply["provisional"]) == (503, 21)


async def test_rows_of_a_file_count_and_a_departure_is_still_seen(
    autojump_clock, cluster, tmp_path, rng
):
    log = tmp_path / "hall.csv"
    first_s = NOW_S - 200 * DAY_S
    log.write_text("time,outdoor,hour,setpoint\n")
    append(log, days(rng, 60), first_s)
    hall = cluster.found_by("hall", target="setpoint", data=str(log))

    def has_read(count):
        return hall.agent.jobs[0].answering.rows.seen == count

    async def live(first, count, **changes):
        for day in range(first, first + count, 4):
            append(log, days(rng, 4, **changes), first_s + day * DAY_S)
            await until(partial(has_read, 5 * (day + 4)), within_s=30)
            await trio.sleep(5)

    async with cluster.open():
        await trio.sleep(45)
        assert hall.agent.jobs[0].answering.quick.correction() is None
        assert await evening(hall) == USUAL
        await live(60, 24)
        await live(84, 4, evening=2.5)
        assert await evening(hall) == WARM
        await live(88, 12, evening=2.5, always=3)
        assert hall.found("error.grown")
        # The gain compares these answers, so it owes nothing to the layer.
        answers = hall.agent.context.progress.answers
        assert np.abs(answers.together - answers.targets)[-80:-60].max() > 2
        assert (np.abs(answers.together - answers.targets)[-60:-40] > 2).all()


@pytest.mark.parametrize("settings", [{}, {"privacy": "epsilon=3"}], ids=["open", "private"])
def test_the_layer_changes_no_message(tmp_path, monkeypatch, sent, settings):
    received = []

    async def live(folder, has_layer):
        monkeypatch.setenv("HOME", str(folder))
        monkeypatch.setattr(keeper, "can_have_layer", lambda _: has_layer)
        cluster = Drafted(folder, monkeypatch)
        rng = np.random.default_rng(0)
        hall = cluster.found_by(
            "hall", target="setpoint", **only_calls(cluster, "hall"), **settings
        )
        attic = cluster.admit("attic", **only_calls(cluster, "attic"))
        async with cluster.open():
            await teach(hall, days(rng, 40))
            await trio.sleep(45)
            await teach(hall, days(rng, 4, 2.5))
            assert (await evening(hall) == WARM) == has_layer
            await trio.sleep(15)
            received.append(attic.agent.report_model()["parameters"])

    runs = []
    for has_layer in True, False:
        with seeded("both"):
            messages = frames(sent, partial(live, tmp_path / str(has_layer), has_layer))
        # These two have parts that are encrypted or signed anew.
        sizes = (len(x.frame) if isinstance(x, JobFrame) else x for x in messages)
        runs.append([x for x in sizes if not isinstance(x, DefinitionUpdate)])
    first, second = runs
    assert len(first) > 50
    assert first == second
    assert received[0] == received[1]


@pytest.mark.parametrize(
    ("values", "wanted"),
    [((20, 18, 16, 14), pytest.approx(16, abs=0.5)), (("heat", "heat", "off", "off"), "off")],
)
async def test_a_provisional_answer_comes_from_the_first_lesson_on(
    autojump_clock, cluster, later, values, wanted
):
    hall = cluster.found_by("hall", target="setpoint", **only_calls(cluster, "hall"))
    lessons = [
        {"id": number, "value": value, "readings": {"outdoor": 5 * number, "mode": "eco"}}
        for number, value in enumerate(values)
    ]
    asked = partial(ask, hall, {"outdoor": "10", "mode": "away", "other": [1, 2]})
    async with cluster.open():
        assert (await asked())["provisional"] is None
        await teach(hall, lessons[:1])
        assert (await asked())["provisional"] == values[0]
        await teach(hall, lessons[1:])
        answer = await asked()
        assert (answer["provisional"], answer["value"], answer["class"]) == (wanted, None, None)
        assert await hall.agent.machines.first.predictions[0].newest() is None
        assert "no_model" in hall.agent.report_model()
        await call(hall, "learn", [{"id": number, "withdraw": True} for number in (0, 1, 2)])
        assert (await asked())["provisional"] == values[3]


def with_readings(lessons, **readings):
    """With a text among them, the model estimates missing readings."""
    return [
        lesson | {"readings": lesson["readings"] | {"mode": ("eco", "day")[number % 2]} | readings}
        for number, lesson in enumerate(lessons)
    ]


async def evening_in_eco(machine: Machine) -> float:
    return (await ask(machine, EVENING | {"mode": "eco"}))["value"]


@pytest.mark.parametrize("is_list", [False, True])
async def test_true_lessons_that_lack_a_reading_move_no_other_answer(
    autojump_clock, cluster, later, rng, is_list
):
    nights = [each for each in days(rng, 2) if each["value"] < 18]
    gaps = with_readings(nights, hour=None)
    async with thermostat(cluster, with_readings(days(rng, 40))) as hall:
        for lessons in [gaps] if is_list else [[each] for each in gaps]:
            assert "note" not in (await teach(hall, lessons))[0]
        noon = EVENING | {"hour": 12, "mode": "eco"}
        assert (await ask(hall, noon))["value"] == USUAL
        await cluster.stop(hall)
        cluster.start(hall)
        await trio.sleep(10)
        await teach(hall, gaps[:1])
        assert (await ask(hall, noon))["value"] == USUAL


@pytest.mark.parametrize("is_withdrawn", [False, True])
async def test_lessons_that_are_sent_again_or_withdrawn_make_no_gap_last(
    autojump_clock, cluster, later, rng, is_withdrawn
):
    nights = [each for each in days(rng, 4) if each["value"] < 18]
    gaps = [each | {"id": number} for number, each in enumerate(with_readings(nights, hour=None))]
    async with thermostat(cluster, with_readings(days(rng, 40))) as hall:
        await teach(hall, gaps[:4])
        for _ in range(2):
            withdrawals = [{"id": each["id"], "withdraw": True} for each in gaps[:4]]
            await call(hall, "learn", withdrawals if is_withdrawn else gaps[:4])
            if is_withdrawn:
                gaps = [each | {"id": each["id"] + 100} for each in gaps]
                await teach(hall, gaps[:4])
        await teach(hall, gaps[4:7])
        assert (await ask(hall, EVENING | {"hour": 12, "mode": "eco"}))["value"] == USUAL


async def test_a_habit_is_followed_while_a_sensor_stays_away(autojump_clock, cluster, later, rng):
    async with thermostat(cluster, with_readings(days(rng, 40))) as hall:
        for lesson in with_readings(days(rng, 5, 2.5), outdoor=None):
            await teach(hall, [lesson])
        assert await evening_in_eco(hall) == WARM


async def test_a_repeated_lesson_leaves_the_intervals_of_other_rows(
    autojump_clock, cluster, later, rng
):
    resting = {"value": 20.8, "readings": {"outdoor": 4, "hour": 12}}
    async with thermostat(cluster, days(rng, 40)) as hall:
        for lesson in days(rng, 8) + [resting] * 270:
            await teach(hall, [lesson])
            await trio.sleep(2)
        await trio.sleep(600)
        low, high = (await ask(hall, {"outdoor": 12, "hour": 7}))["interval"]
        assert 0.4 < high - low < 1.2  # the noise alone needs 0.66


async def test_a_question_on_the_unit_of_lessons_names_no_file(autojump_clock, cluster, later, rng):
    async with thermostat(cluster, days(rng, 40)) as hall:
        for lesson in days(rng, 8):
            lesson["readings"]["outdoor"] *= 1000
            await teach(hall, [lesson])
        await until(lambda: hall.agent.context.concerns.question(""), within_s=60)
        advice = hall.agent.context.concerns.question("").advice
        assert "--data" not in advice
        assert advice.endswith(CONVERT_IN_PROGRAM)
        for lesson in days(rng, 8):
            await teach(hall, [lesson])
        await until(lambda: not hall.agent.context.concerns.question(""), within_s=60)
        assert await evening(hall) == USUAL


async def test_lessons_of_a_stuck_sensor_leave_the_correction_once_they_are_found(
    autojump_clock, cluster, later, rng
):
    async with thermostat(cluster, rooms(rng, 200)) as hall:
        for lesson in rooms(rng, 100, -5, 3):
            lesson["readings"]["outdoor"] = 10.0
            reply = await call(hall, "learn", lesson)
            if "outdoor was stuck" in reply.get("note", ""):
                break
            await trio.sleep(0.05)
        else:
            pytest.fail("no receipt names the sensor")
        await call(hall, "learn", lesson | {"value": 22.5})
        answer = await ask(hall, {"outdoor": 10.0, "pressure": 1010})
        assert answer["value"] == pytest.approx(19.5, abs=1)
