"""What a node has begun outlives its inner restarts. A real stop reports what it cuts short."""

import shutil

import pytest
import trio
from attrs import Factory, define, evolve

from gossipfl.monitoring.alarms import hook, program_runs
from gossipfl.monitoring.alarms.desk import Desk
from gossipfl.node.device import Device
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.service import running
from gossipfl.runtime.state.reading import read_kept
from tests.equipment.mosquitto import free_port
from tests.simulation.cluster import until
from tests.simulation.drafted import Drafted, Machine
from tests.simulation.test_checkpoints import FIRST, SECOND, broker, cluster, request, send

__all__ = ["broker", "cluster"]  # fixtures

SLOW_S = 40.0


@define
class Outlet:
    """A program or a server that takes its time.  begun, ended: the rules of the messages."""

    seconds: float = SLOW_S
    reason: str = ""
    begun: list[str] = Factory(list)
    ended: list[str] = Factory(list)

    async def __call__(self, *arguments) -> str:
        rule = arguments[-1]["rule"]
        self.begun.append(rule)
        await trio.sleep(self.seconds)
        self.ended.append(rule)
        return self.reason


@pytest.fixture
def program(monkeypatch) -> Outlet:
    monkeypatch.setattr(program_runs, "run_program", outlet := Outlet())
    return outlet


@pytest.fixture
def server(monkeypatch) -> Outlet:
    monkeypatch.setattr(hook.WebService, "send", outlet := Outlet())
    return outlet


RULES = ["x > 8", "y > 8"]
PROGRAM = {"alarm_command": "true"}
SERVER = {"alarm_url": "http://127.0.0.1:9/"}


def admit(cluster: Drafted, **outlets) -> Machine:
    return cluster.admit("pi", "x", "y", "z", alarm=RULES, silence="off", **outlets)


async def raise_alarms(pi: Machine, outlet: Outlet) -> None:
    await trio.sleep(10)
    with pi.config.data.open("a") as file:
        file.write("9,9,1,left\n")
    await until(lambda: outlet.begun, within_s=30)


def reasons(pi: Machine) -> list[str]:
    return [each["reason"] for each in pi.found("alarm.failed")]


async def test_new_definitions_neither_cut_nor_repeat_a_program_or_a_message(
    autojump_clock, cluster, program, server
):
    pi = admit(cluster, **PROGRAM, **SERVER, interval_s=30.0)
    async with cluster.open():
        await raise_alarms(pi, program)
        for number, manifest in enumerate((FIRST, SECOND), 1):
            await pi.device.take_definition(cluster.sign(number, manifest))
            await trio.sleep(2)
            assert pi.job_of(manifest)  # it has not waited for them
        await trio.sleep(SLOW_S - 10)
        assert program.begun == server.begun == RULES[:1]
        await trio.sleep(2 * SLOW_S)
    assert program.begun == program.ended == server.begun == server.ended == RULES
    assert (len(pi.found("alarm.sent")), reasons(pi)) == (2, [])


async def test_a_new_definition_repeats_no_message_that_was_sent_before_the_present_one(
    autojump_clock, cluster, server
):
    pi = admit(cluster, **SERVER, interval_s=30.0)
    async with cluster.open():
        await raise_alarms(pi, server)
        await until(lambda: server.begun == RULES, within_s=2 * SLOW_S, every_s=1)
        await pi.device.take_definition(cluster.sign(1, FIRST))
        await trio.sleep(3 * SLOW_S)
    assert server.begun == server.ended == RULES


async def test_a_program_outlives_the_restart_for_an_answer(autojump_clock, cluster, program):
    program.reason = "it ended with status 3"
    pi = admit(cluster, **PROGRAM)
    device = Device(pi.config, run_blocking=run_inline)
    listeners = device.listeners
    async with listeners.open():
        async with running(lambda: device.serve(device.make_agent())):
            await raise_alarms(pi, program)
            device.next_config = evolve(pi.config)
        await trio.sleep(2 * SLOW_S)
        assert program.begun == program.ended == RULES[:1]
        device = Device(pi.config, pi.events.append, run_blocking=run_inline, listeners=listeners)
        async with running(lambda: device.serve(device.make_agent())):
            await trio.sleep(2 * SLOW_S)
    assert program.begun == program.ended == RULES
    assert reasons(pi) == [program.reason] * 2


async def test_a_program_that_a_stop_cuts_short_has_failed_and_is_not_repeated(
    autojump_clock, cluster, program
):
    pi = admit(cluster, **PROGRAM)
    async with cluster.open():
        await raise_alarms(pi, program)
        await cluster.stop(pi)
        assert program_runs.STOPPED in pi.home.events.read_text()
        cluster.start(pi)
        await trio.sleep(2 * SLOW_S)
    assert (program.begun, program.ended) == (RULES, RULES[1:])
    assert reasons(pi) == [program_runs.STOPPED]


async def test_a_program_that_a_power_cut_ends_is_reported_once_and_not_repeated(
    autojump_clock, cluster, program, tmp_path
):
    pi = admit(cluster, **PROGRAM)
    disk = tmp_path / "disk"
    disk.mkdir(mode=0o700)
    async with cluster.open():
        await raise_alarms(pi, program)
        for path in pi.home.path.iterdir():  # without what lies in memory
            if path.is_file() and not path.is_symlink():
                shutil.copy(path, disk)
        await cluster.stop(pi)
        waiting = read_kept(disk / "state.db", pi.agent.context.agreement.id, program_runs.RUNS)
        assert [each["rule"] for each in waiting] == RULES[1:]
        pi.config = evolve(pi.config, state=disk)
        pi.events.clear()
        for _ in range(2):
            cluster.start(pi)
            await trio.sleep(2 * SLOW_S)
            await cluster.stop(pi)
    assert (program.begun, program.ended) == (RULES, RULES[1:])
    assert reasons(pi) == [program_runs.LOST]


async def test_orders_from_the_page_and_the_broker_outlive_a_new_definition(
    autojump_clock, cluster, broker, monkeypatch
):
    obey = Desk.obey

    async def obey_slowly(desk, order):
        await trio.sleep(3)
        return await obey(desk, order)

    async def snooze_on_page():
        statuses.append((await request(pi, "POST /alarm?name=pi&action=snooze"))[0])

    monkeypatch.setattr(Desk, "obey", obey_slowly)
    pi = admit(cluster, page=f"127.0.0.1:{free_port()}", mqtt="localhost", mqtt_user="pi")
    statuses = []
    async with cluster.open(), trio.open_nursery() as nursery:
        await until(lambda: pi.found("mqtt.connected"), within_s=10)
        await trio.sleep(2)
        for _ in range(3):
            send(broker, "alarm", "snooze")
        await trio.sleep(1)
        nursery.start_soon(snooze_on_page)
        await trio.sleep(1)
        await pi.device.take_definition(cluster.sign(1, FIRST))
        await trio.sleep(15)
        assert pi.job_of(FIRST)
    assert (statuses, len(pi.found("alarm.snoozed"))) == ([200], 4)


async def test_the_status_names_a_program_that_has_failed(autojump_clock, cluster, program):
    program.reason = "it ended with status 3"
    pi = admit(cluster, **PROGRAM)
    async with cluster.open():
        await raise_alarms(pi, program)
        await trio.sleep(3 * SLOW_S)
        problems = [each["problem"] for each in pi.status()["problems"]]
    assert "The program true failed at the last alarm: it ended with status 3." in problems


@pytest.mark.parametrize("failing", [{"alarm.ended"}, {"alarm.began", "alarm.ended"}])
async def test_only_a_failure_when_an_alarm_begins_is_a_problem(
    autojump_clock, cluster, monkeypatch, failing
):
    events = []

    async def run(_, message) -> str:
        events.append(message["event"])
        return f"it dislikes {message['event']}" if message["event"] in failing else ""

    monkeypatch.setattr(program_runs, "run_program", run)
    data = cluster.folder / "log.csv"
    data.write_text("time,x\n2024-03-01T10:00Z,1\n2024-03-01T10:01Z,1\n")
    pi = cluster.admit("pi", data=str(data), alarm=RULES[:1], silence="off", **PROGRAM)
    async with cluster.open():
        for minute, reading in enumerate([1, 9, 9] + [1] * 10, start=2):
            with data.open("a") as file:
                file.write(f"2024-03-01T10:{minute:02}Z,{reading}\n")
            await trio.sleep(30)
        problems = [each["problem"] for each in pi.status()["problems"]]
    assert events == ["alarm.began", "alarm.ended"]
    assert reasons(pi) == [f"it dislikes {event}" for event in sorted(failing)]
    of_begin = ["The program true failed at the last alarm: it dislikes alarm.began."]
    assert problems == (of_begin if "alarm.began" in failing else [])
