"""A device works while its inviting device is away, and joins in the background."""

import shutil
import socket
import time
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio
from attrs import evolve

from gossipfl.common.addresses import parse_data
from gossipfl.common.limits import LESSONS_MIN
from gossipfl.config import build_config
from gossipfl.errors import ConfigError, GossipFLError, Unreachable, Untrusted
from gossipfl.fleet.notes.notes import write_notes
from gossipfl.node.applicant import RETRY_S, Applicant
from gossipfl.node.device import Device
from gossipfl.node.joining.joiner import Joiner
from gossipfl.node.joining.patience import COMMAND
from gossipfl.node.joining.request import Search
from gossipfl.node.listeners import Listeners
from gossipfl.operator.directory import Operator
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.operator.invitations.book import Book, Offer
from gossipfl.protocol.invitations.text import write_invitation
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.service import running
from gossipfl.runtime.state.decisions import recorded_terms
from gossipfl.runtime.state.privacy_ledger import DOUBT, REPLACES
from gossipfl.runtime.state.protections import note_leaving
from gossipfl.sources.lessons.calls.places import with_calls
from gossipfl.sources.program.inbox import with_inbox
from tests.simulation.cluster import SEED, until
from tests.simulation.drafted import NOW_S, Drafted, Machine, manifest_of
from tests.simulation.test_checkpoints import broker
from tests.simulation.test_lessons import ask, call, kept, only_calls, rooms, schema_of, teach

__all__ = ["broker"]  # a fixture

DAY_S = 86_400


class Site(Drafted):
    """`hall` invites. All devices have its host name, so an admission renames them."""

    def __init__(self, folder, monkeypatch):
        super().__init__(folder, monkeypatch)
        monkeypatch.setenv("HOME", str(folder))
        monkeypatch.setattr(socket, "gethostname", lambda: "hall")
        monkeypatch.setattr("gossipfl.node.joining.request.fetch_over_network", self._fetch)
        self.hall = self.found_by("hall", target="setpoint", **only_calls(self, "hall"))
        self.machines.clear()  # it is off
        self.book = Book(self.operator)
        self.said = []
        self.errors = []

    async def _fetch(self, request, _, say):
        return await Search(request, self.network.transport("asking"), None).run((), say)

    def invite(self):
        return Path(write_invitation(self.book.issue(1, DAY_S, ["hall:7411"])[1]))

    def newcomer(self, **settings):
        given = {"state": str(self.folder / "pi"), "listen": "pi:7411", "mdns": False, "seed": SEED}
        return Machine("pi", build_config(given | settings, "test"), "peer")

    @asynccontextmanager
    async def joining(self, machine, given, *, goes_on=True):
        """Runs the node as `gossipfl node --join` does."""
        listeners = Listeners(machine.config)
        works = trio.Event()

        def open_device(joining):
            config = with_calls(machine.config, is_invited=True)
            if joining is None:
                open_alone(config)
            more = {"run_blocking": run_inline, "listeners": listeners, "joining": joining}
            machine.device = Device(config, machine.events.append, **more)
            return machine.device

        async def run():
            joiner = Joiner(machine.config, given, self.said.append, goes_on=goes_on)
            async with listeners.open():
                try:
                    assert not await joiner.try_first(run_blocking=run_inline)
                    member = await Applicant(joiner, open_device, works.set, run_inline).run()
                    works.set()
                    await member.serve(None)
                except GossipFLError as error:
                    self.errors.append(error)
                    works.set()

        async with running(run):
            await works.wait()
            yield

    async def admit_waiting(self, machine):
        self.start(self.hall)
        await until(lambda: machine.found("node.ready"), within_s=30)


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def problems(machine):
    return " ".join(each["problem"] for each in machine.status()["problems"])


def journal(machine):
    return " ".join(note.text for note in write_notes(machine.events, lambda _: ""))


@pytest.mark.parametrize("settings", [{"target": "setpoint"}, {}], ids=["target", "no target"])
async def test_lessons_and_ids_outlast_a_restart_and_teach_after_the_admission(
    autojump_clock, site, rng, settings
):
    pi = site.newcomer(**settings)
    invitation = site.invite()
    async with site.open():
        async with site.joining(pi, invitation):
            await teach(pi, rooms(rng, 30))
            await ask(pi, id="early")
        async with site.joining(pi, invitation):
            await teach(pi, rooms(rng, 10))
            await trio.sleep(10)
            assert "hall:7411" in pi.status()["joining"]
            assert "is waiting for the inviting device at hall:7411" in journal(pi)
            assert (problems(pi), pi.found("node.ready")) == ("", [])
            await site.admit_waiting(pi)
            await teach(site.hall, rooms(rng, LESSONS_MIN))
            await until(lambda: schema_of(pi), within_s=30)
            await teach(pi, [{"id": "early", "value": 23}])
            await trio.sleep(30)
            assert len(kept(pi)) == 41
            assert (await ask(pi))["value"] == pytest.approx(23, abs=0.4)
            assert (pi.status()["name"], pi.status()["joining"]) == ("hall-2", None)
    assert (pi.found("lessons.unused"), site.errors) == ([], [])
    assert not pi.home.unadmitted.exists()


async def test_with_a_target_it_answers_before_during_and_after_the_admission(
    autojump_clock, site, rng
):
    pi = site.newcomer(target="setpoint")
    invitation = site.invite()
    async with site.open():
        async with site.joining(pi, invitation):
            assert (await ask(pi))["lessons_missing"] == LESSONS_MIN
            await teach(pi, rooms(rng, 40))
            await trio.sleep(30)
            answer = (await ask(pi))["value"]
            assert answer == pytest.approx(23, abs=0.3)
        async with site.joining(pi, invitation):
            site.start(site.hall)
            await trio.sleep(1)
            await teach(site.hall, rooms(rng, LESSONS_MIN))
            for _ in range(60):
                assert (await ask(pi))["value"] == pytest.approx(23, abs=0.3)
                await trio.sleep(1)
            assert schema_of(pi)


async def test_without_a_target_a_lesson_needs_its_value_apart(autojump_clock, site):
    pi = site.newcomer()
    async with site.open(), site.joining(pi, site.invite()):
        reply = await call(pi, "learn", {"readings": {"outdoor": 3, "setpoint": 21}})
        assert "does not know its target" in reply["error"]


async def test_an_alarm_and_the_entities_go_on_under_the_admitted_name(
    autojump_clock, site, broker, monkeypatch
):
    monkeypatch.setattr(time, "time", lambda: NOW_S + autojump_clock.current_time())
    data, inbox = with_inbox(parse_data("python://"))
    pi = site.newcomer(data=data, row_s=5.0, alarm=["air > 8"], mqtt="localhost")

    async def measure(air, seconds):
        for _ in range(seconds):
            inbox.put({"air": air}, {})
            await trio.sleep(1)

    async with site.open(), site.joining(pi, site.invite()):
        await measure(4, 10)
        await measure(9, 2)
        assert pi.found("alarm.began")
        await measure(9, 10)
        provisional = broker.stored().keys()
        assert any(topic.startswith("homeassistant/") for topic in provisional)
        site.start(site.hall)
        await measure(9, 60)
        assert pi.found("node.ready")
        assert [each["rule"] for each in pi.status()["alarms"]] == ["air > 8"]
        await measure(4, 330)
        assert "gossipfl/hall/hall-2/state" in broker.stored()
        assert not provisional & broker.stored().keys()
    assert (len(pi.found("alarm.began")), len(pi.found("alarm.ended"))) == (1, 1)
    assert (broker.sessions, pi.found("mqtt.lost"), pi.found("clock.ahead")) == (2, [], [])


@pytest.mark.parametrize(
    ("rule", "low", "high"),
    [("level > 5", 2, 8), ("full", "empty", "full")],
    ids=["value", "class"],
)
async def test_an_alarm_on_predictions_needs_no_cluster(
    autojump_clock, site, rng, monkeypatch, broker, rule, low, high
):
    monkeypatch.setattr(time, "time", lambda: NOW_S + autojump_clock.current_time())
    data, inbox = with_inbox(parse_data("python://"))
    pi = site.newcomer(data=data, target="level", row_s=30.0, alarm=[rule], mqtt="localhost")
    pressures = rng.uniform(0, 10, 60).tolist()
    invitation = site.invite()

    async def measure(pressure, minutes):
        for _ in range(2 * minutes):
            inbox.put({"pressure": pressure + rng.normal(0, 0.1)}, {})
            await trio.sleep(30)

    async with site.open():
        async with site.joining(pi, invitation):
            values = [high if pressure > 5 else low for pressure in pressures]
            lessons = zip(values, pressures, strict=True)
            await teach(pi, [{"value": y, "readings": {"pressure": x}} for y, x in lessons])
            await measure(1, 4)
            assert not pi.found("alarm.began")
            await measure(9, 4)
            assert pi.status()["machines"][0]["rules"][rule] == ["prediction"]
            assert pi.found("alarm.began")
            assert broker.sent_to("/state")[-1]["predictions"][0]["target"] == "level"
            assert pi.status()["learns_alone"]
        async with site.joining(pi, invitation):
            await measure(9, 2)
            assert not pi.found("alarm.ended")
            await measure(1, 8)
    assert (len(pi.found("alarm.began")), len(pi.found("alarm.ended"))) == (1, 1)


async def test_a_command_works_until_its_patience_ends(autojump_clock, site, rng):
    pi = site.newcomer(target="setpoint")
    async with site.open(), site.joining(pi, site.invite(), goes_on=False):
        await trio.sleep_until(COMMAND.absent_s - 1)
        await teach(pi, rooms(rng, 1))
        await trio.sleep(3)
        assert [*map(type, site.errors)] == [Unreachable]
    assert pi.found("node.stopped")


@pytest.mark.parametrize("goes_on", [False, True], ids=["command", "service"])
async def test_a_late_refusal_ends_a_command_and_is_a_problem_of_a_service(
    autojump_clock, site, rng, goes_on
):
    pi = site.newcomer(target="setpoint")
    file = site.folder / "invitation"
    file.write_text(str(site.invite()))
    site.book.withdraw(1)
    async with site.open(), site.joining(pi, file, goes_on=goes_on):
        site.start(site.hall)
        await trio.sleep(30)
        assert [*map(type, site.errors)] == ([] if goes_on else [Untrusted])
        if goes_on:
            assert "withdrawn" in problems(pi)
            assert "cannot join" in journal(pi)
            await teach(pi, rooms(rng, 1))
            file.write_text(str(site.invite()))
            await until(lambda: pi.found("node.ready"), within_s=30)
            assert not problems(pi)


async def test_a_refusal_ends_only_a_service_that_has_never_run(autojump_clock, site):
    pi = site.newcomer(target="setpoint")
    invitation = site.invite()
    site.book.withdraw(1)
    async with site.open():
        site.start(site.hall)
        await trio.sleep(1)
        async with site.joining(pi, invitation):
            assert [*map(type, site.errors)] == [Untrusted]
        async with site.joining(pi, site.folder / "missing"):
            pass
        async with site.joining(pi, invitation):
            await until(lambda: "withdrawn" in problems(pi), within_s=10)


async def test_a_service_waits_for_its_file(autojump_clock, site):
    pi = site.newcomer(target="setpoint")
    file = site.folder / "invitation"
    async with site.open(), site.joining(pi, file):
        assert str(file) in pi.status()["joining"]
        file.write_text(str(site.invite())[:-1])
        await until(lambda: "mistyped" in problems(pi), within_s=10)
        file.write_text(str(site.invite()))
        await site.admit_waiting(pi)


async def test_copies_of_a_card_that_has_run_without_an_invitation_are_different_members(
    autojump_clock, site, rng
):
    master = site.newcomer(target="setpoint")
    file = site.folder / "invitation"
    names = []
    async with site.open():
        async with site.joining(master, file):
            await teach(master, rooms(rng, 40))
            await trio.sleep(10)
        site.start(site.hall)
        for folder in (site.folder / "a", site.folder / "b"):
            shutil.copytree(master.home.path, folder)
            copy = site.newcomer(target="setpoint", state=str(folder))
            async with site.joining(copy, file):
                await trio.sleep(1)
                assert (await ask(copy))["value"] == pytest.approx(23, abs=0.3)
                file.write_text(str(site.invite()))
                await until(lambda copy=copy: copy.found("node.ready"), within_s=30)
                assert not problems(copy)
                names.append(copy.status()["name"])
            file.unlink()
    assert names == ["hall-2", "hall-3"]


@pytest.mark.parametrize(("unused_rows", "doubt"), [(False, REPLACES), (True, None)])
async def test_a_replacement_doubts_the_budget_of_its_rows_unless_they_are_unused(
    autojump_clock, site, unused_rows, doubt
):
    site.admit("broken")
    site.machines.clear()
    offer = Offer(former=site.operator.members[-1])
    _, invitation = site.book.issue(1, DAY_S, ["hall:7411"], offer)
    pi = site.newcomer(target="setpoint", unused_rows=unused_rows)
    async with site.open(), site.joining(pi, Path(write_invitation(invitation))):
        await site.admit_waiting(pi)
        assert pi.status()["name"] == "broken"
    assert recorded_terms(pi.home, DOUBT) == doubt


async def test_a_service_stays_out_of_a_cluster_that_lacks_a_required_protection(
    autojump_clock, site, rng
):
    pi = site.newcomer(target="setpoint", require=["privacy"])
    invitation = site.invite()
    async with site.open():
        for _ in range(2):
            async with site.joining(pi, invitation):
                assert not pi.agent.context.protection.is_plain("predictions")
                site.start(site.hall)
                await trio.sleep(2 * RETRY_S)
                assert "--require" in problems(pi)
                await teach(pi, rooms(rng, 1))
                assert site.hall.status()["members"]["living"] == 0
                await site.stop(site.hall)
    assert (pi.found("node.ready"), site.errors) == ([], [])


async def test_waiting_keeps_the_protection_that_a_device_has_had(autojump_clock, site):
    pi = site.newcomer(target="setpoint")
    pi.home.protections.write_text("privacy")
    note_leaving(pi.home)
    async with site.open(), site.joining(pi, site.invite(), goes_on=False):
        site.start(site.hall)
        await until(lambda: site.errors, within_s=30)
    assert "--allow-downgrade" in str(site.errors[0])


async def test_lessons_for_another_target_than_the_clusters_are_reported(autojump_clock, site, rng):
    pi = site.newcomer(target="power")
    invitation = site.invite()
    async with site.open():
        async with site.joining(pi, invitation, goes_on=False):
            await teach(pi, rooms(rng, 7))
            site.start(site.hall)
            await until(lambda: site.errors, within_s=30)
        assert isinstance(site.errors[0], ConfigError)
        pi.config = evolve(pi.config, target=None)
        async with site.joining(pi, invitation):
            await until(lambda: pi.found("node.ready"), within_s=30)
    assert "7 lessons for power do not teach" in journal(pi)


async def test_a_member_trains_in_its_cluster_until_it_can_move(autojump_clock, site):
    site.operator = Operator.create(site.folder / "former", manifest_of("x", "y"))
    pi = site.admit("pi", "x", "y")
    site.machines.clear()
    async with site.open(), site.joining(pi, site.invite(), goes_on=False):
        await trio.sleep(30)
        assert pi.status()["rounds"]
        assert pi.status()["joining"]
        assert not pi.found("node.ready")
        await site.admit_waiting(pi)
        assert pi.status()["cluster"] == "hall"


async def test_a_device_without_a_cluster_can_join_one_that_has_no_draft(autojump_clock, site):
    operator = Operator.create(site.folder / "other", manifest_of("x", "y"))
    pi = site.newcomer(data=str(site.folder / "pi.csv"))
    file = site.folder / "pi.join"
    async with site.open(), site.joining(pi, file):
        file.write_bytes(operator.admit("pi", pi.home.device_key().public, ("peer",)))
        await until(lambda: "pi.csv" in problems(pi), within_s=10)
        pi.write_rows("x", "y")
        await until(lambda: pi.found("round"), within_s=2 * RETRY_S)
    assert not (pi.home.path / "former").exists()
