"""Reports about machines: their bytes, their pace, and what a viewer makes of them."""

from contextlib import suppress

import msgpack
import numpy as np
import pytest
from attrs import evolve

from gossipfl.errors import RemoteProtocolError
from gossipfl.fleet.feed import URGENT_REPORTS_MAX, ReportFeed
from gossipfl.fleet.releases import HeldRelease
from gossipfl.fleet.report import DeviceReport, MachineReport, decode_report, encode_report
from gossipfl.fleet.roster import Device, Roster
from gossipfl.fleet.view import Alarm, Condition
from gossipfl.fleet.vitals import Trouble, Vitals
from gossipfl.operator.viewer.links import can_open
from gossipfl.protocol.wire.viewing import REPORT_MAX
from gossipfl.runtime.observer import Observer
from gossipfl.tasks.teaching.labels import Fault

ICED = MachineReport(
    name="room1",
    tasks=((b"abcd", Vitals(rounds=3, shares=b"\x07")),),
    alarms=(Alarm(rule="unusual", since_s=1.7e9),),
    fault=Fault(word="iced", is_sure=True, since_s=1.7e9),
    answer="iced",
    outlooks=(("power", "about 14 kWh tomorrow"),),
)
QUIET = MachineReport(name="room2", vitals=Vitals(troubles=Trouble.NO_ROWS, silent_s=1.8e9))
REPORT = DeviceReport(machines=(ICED, QUIET), words=("iced",), rules=("unusual",), addresses=(7,))


def test_a_damaged_report_is_read_or_refused():
    packed, rng = encode_report(REPORT), np.random.default_rng(0)
    assert decode_report(packed) == REPORT
    for _ in range(3000):
        damaged = bytearray(packed)
        damaged[rng.integers(len(packed))] = rng.integers(256)
        with suppress(RemoteProtocolError):
            encode_report(decode_report(bytes(damaged)))
    with pytest.raises(RemoteProtocolError):
        decode_report(encode_report(evolve(REPORT, machines=(ICED, ICED))))
    assert decode_report(msgpack.packb([*msgpack.unpackb(packed), "later"])) == REPORT


def test_texts_control_no_terminal_and_name_no_other_device():
    odd = evolve(ICED, name="pi2/room1", answer="\x1b[2J")
    found = decode_report(encode_report(evolve(REPORT, machines=(odd, QUIET)))).machines[0]
    assert (found.name, found.answer) == ("pi2-room1", "?[2J")


def test_a_large_report_loses_its_days_before_any_machine():
    tasks = ((b"abcd", Vitals(days=bytes(128), shares=b"1")),) * 8
    many = tuple(evolve(ICED, name=f"room{number}", tasks=tasks) for number in range(64))
    packed = encode_report(DeviceReport(machines=many))
    assert len(packed) <= REPORT_MAX
    assert len(decode_report(packed).machines) == 64


def test_alarms_are_sent_at_once_within_a_limit_and_other_changes_wait():
    feed, calm = ReportFeed(0), evolve(REPORT, machines=(evolve(ICED, alarms=()), QUIET))
    assert feed.is_due(REPORT, 0)
    assert not feed.is_due(REPORT, 1000)
    moved = evolve(REPORT, page="http://a/")
    assert (feed.is_due(moved, 1000), feed.is_due(REPORT, 1005)) == (True, False)
    flaps = [feed.is_due((calm, REPORT)[number % 2], 1006) for number in range(100)]
    assert sum(flaps) == URGENT_REPORTS_MAX


def test_each_machine_has_its_own_state_also_after_a_restart():
    before, after = Roster("cold", Observer()), Roster("cold", Observer())
    for name in ("pi1", "room2"):
        before.note_admitted(name.encode(), Device(name, heard_s=1.0))
    before.note_report(b"pi1", REPORT, 0.0)
    after.restore(before.encode())
    after.note_heard(b"pi1", 2.0)
    views = {each.name: each for each in after.view(2.0).devices}
    assert views.keys() == {"room1", "pi1/room2", "room2"}
    assert (views["room1"].fault, views["room1"].silences) == (ICED.fault, ())
    assert views["pi1/room2"].condition is Condition.TROUBLED
    assert after.locate("pi1/room2") == (b"pi1", "pi1", "room2")
    assert after.locate("room2") == (b"room2", "room2", "")


def test_a_single_machine_keeps_its_name_also_after_a_restart():
    before, after = Roster("cold", Observer()), Roster("cold", Observer())
    before.note_admitted(b"pi1", Device("pi1", heard_s=1.0))
    before.note_report(b"pi1", decode_report(encode_report(DeviceReport(title="freezer"))), 0.0)
    after.restore(before.encode())
    assert [(each.name, each.device) for each in after.view(2.0).devices] == [("freezer", "pi1")]
    assert after.locate("freezer") == after.locate("pi1") == (b"pi1", "pi1", "")


@pytest.mark.parametrize(
    ("page", "address", "is_linked"),
    [
        ("http://192.0.2.7:8080/", "192.0.2.7:7411", True),
        ("http://127.0.0.1:8080/", "127.0.0.1:7411", True),
        ("http://127.0.0.1:8080/", "198.51.100.77:7411", False),
        ("http://pi:8080/?token=abc", "192.0.2.7:7411", False),
        ("http://me:secret@pi/", "192.0.2.7:7411", False),
        ("javascript:alert(1)", "192.0.2.7:7411", False),
    ],
)
def test_only_plain_pages_that_this_computer_reaches_are_linked(page, address, is_linked):
    assert can_open(page, address) == is_linked


@pytest.mark.long
def test_a_report_has_256_machines_and_one_with_an_alarm_is_never_left_out():
    def read(tasks):
        normal = [MachineReport(name=f"room{number}", tasks=tasks) for number in range(255)]
        report = DeviceReport(machines=(*normal, evolve(ICED, name="last")))
        return [machine.name for machine in decode_report(encode_report(report)).machines]

    assert len(read(())) == 256
    shortened = read(((b"abcd", Vitals(shares=b"1")),) * 64)
    assert shortened[0] == "last"
    assert len(shortened) < 256


def test_a_new_definition_ends_the_release_once_no_device_has_it():
    roster = Roster("home", Observer())
    failed = HeldRelease(5, "rolled-back", adopted=4, votes="found worse by pi1", voters=1)
    held = DeviceReport(releases=(failed,))
    for name in ("pi1", "pi2"):
        roster.note_admitted(name.encode(), Device(name))
        roster.note_report(name.encode(), decode_report(encode_report(held)), 1.0)
    roster.note_report(b"pi1", DeviceReport(), 2.0)
    roster.note_report(b"pi2", DeviceReport(), 3.0)
    assert [(each.time_s, each.text) for each in roster.view(4.0).releases] == [
        (1.0, "Release 4 was adopted"),
        (1.0, "Release 5 was worse, and was taken back (found worse by pi1)"),
        (3.0, "Release 4 has ended, because the model got new columns or settings"),
    ]
