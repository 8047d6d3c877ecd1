"""`gossipfl cluster create` without a file, and `cluster define` without devices."""

import shutil
from itertools import count

import msgpack
import pytest
from attrs import evolve

from gossipfl.cli import cluster_define
from gossipfl.cli.support import devices
from gossipfl.cluster.draft import NUMBER_BYTES, Step, prevailing
from gossipfl.common.files import write_private
from gossipfl.errors import StateError
from gossipfl.operator.definitions.task_list import (
    define,
    keep_restrictions,
    plan,
    revised,
    tasks_of,
)
from gossipfl.operator.directory import Operator
from gossipfl.operator.ledger import write_ledger
from gossipfl.operator.places import find_cluster
from gossipfl.protocol.security.signed import SIGNATURE_BYTES
from gossipfl.tasks.draft_options import for_members
from tests.equipment.cold_room import cold_room, write_rows

DEFINE = "cluster", "define", "--no-mdns"


def test_a_draft_remembers_its_options_and_each_correction(ok, refused, tmp_path):
    created = ok("cluster", "create", "cold", "--target", "power", "--hidden", "7")
    assert "gossipfl cluster define" in created
    assert "no model yet" in ok("cluster", "show")
    assert "no columns are known yet" in refused(*DEFINE, "--yes")
    assert "no model yet" in refused("release", "course")

    like = *DEFINE, "--like", str(write_rows(tmp_path / "room.csv", cold_room(400)))
    assert "needs --yes" in refused(*like)
    assert "left out: --without" in ok(*like, "--without", "door", "--yes", "--output", "signed")
    operator = Operator(find_cluster(None))
    assert operator.manifest.schema.row_columns == ("air [°C]", "coil [°C]")
    assert operator.manifest.layers[0].units == 7
    assert (tmp_path / "signed").read_bytes() == operator.definition.signed

    assert "Nothing changes" in ok(*like, "--yes")
    assert "is for anomaly detection" in ok(*like, "--anomalies", "--yes")
    assert operator.manifest.schema.row_columns == ("air", "coil", "power")
    assert "definition 2" in ok("cluster", "show")


def test_a_definition_that_arrives_during_the_question_is_not_undone(ok, tmp_path, monkeypatch):
    ok("cluster", "create", "cold", "--target", "power")
    like = *DEFINE, "--like", str(write_rows(tmp_path / "room.csv", cold_room(400))), "--yes"
    ok(*like)
    operator = Operator(find_cluster(None))
    confirm = cluster_define._confirm

    def confirm_slowly(*arguments, **options) -> bool:
        if operator.definition.ordinal == 1:
            choices = {name: {**each, "trust": "open"} for name, each in operator.choices.items()}
            operator.define([evolve(operator.manifest, trust="open")], choices)
        return confirm(*arguments, **options)

    monkeypatch.setattr(cluster_define, "_confirm", confirm_slowly)
    assert "has arrived meanwhile" in ok(*like, "--hidden", "9")
    assert (operator.manifest.trust, operator.manifest.layers[0].units) == ("open", 9)


def test_a_copied_folder_that_reaches_no_device_says_what_it_can_undo(ok, tmp_path, monkeypatch):
    ok("cluster", "create", "cold", "--target", "power")
    like = "--like", str(write_rows(tmp_path / "room.csv", cold_room(400))), "--yes"
    assert "undo" not in ok(*DEFINE, *like)
    copy = Operator(shutil.copytree(find_cluster(None), tmp_path / "copy"))
    write_ledger(copy.path, copy.ledger)  # as `cluster restore` does
    searches = []
    monkeypatch.setattr(
        devices, "catch_up", lambda _, flags: searches.append(flags["mdns"]) or set()
    )
    monkeypatch.setattr(devices.Devices, "deliver", lambda *_: [])
    assert "undo" in ok("cluster", "define", *like, "--hidden", "9", "--cluster", str(copy.path))
    assert searches == [True]


def test_yes_does_not_confirm_too_early(ok, refused, tmp_path):
    ok("cluster", "create", "cold")
    like = *DEFINE, "--like", str(write_rows(tmp_path / "room.csv", cold_room(20))), "--yes"
    assert "add --now" in refused(*like)
    assert "20 of 60 rows (up to 40 min)" in ok(*like, "--now")


@pytest.mark.parametrize("writes", [0, 1])
def test_repeating_completes_an_interrupted_definition(ok, refused, tmp_path, monkeypatch, writes):
    like = "--like", str(write_rows(tmp_path / "room.csv", cold_room(400)))
    ok("cluster", "create", "cold", "--target", "power", *like)
    command = *DEFINE, *like, "--hidden", "9", "--without", "door", "--yes"
    done = count()

    def write_some(path, content) -> None:
        if next(done) == writes:
            raise StateError("the disk is full")
        write_private(path, content)

    monkeypatch.setattr("gossipfl.operator.directory.write_private", write_some)
    refused(*command)
    ok(*command)
    assert "Nothing changes" in ok(*DEFINE, *like, "--yes")
    manifest = Operator(find_cluster(None)).manifest
    assert (manifest.layers[0].units, len(manifest.schema.row_columns)) == (9, 2)


def test_no_definition_of_an_old_copy_prevails_over_a_later_one(ok, tmp_path, monkeypatch):
    like = "--like", str(write_rows(tmp_path / "room.csv", cold_room(400)))
    ok("cluster", "create", "cold", "--target", "power", *like)
    original = Operator(find_cluster(None))
    copy = Operator(shutil.copytree(original.path, tmp_path / "copy"))
    assert "Definition 1 " in ok(*DEFINE, "--grow", "--yes")
    assert "Nothing changes" in ok(*DEFINE, "--grow", "--yes")
    # The only device that answers has been admitted by the copy.
    monkeypatch.setattr(devices, "catch_up", lambda *_: {copy.ledger.numbers_from + 99})
    monkeypatch.setattr(devices.Devices, "deliver", lambda *_: [])
    for number in "123":
        said = ok(*DEFINE, *like, "--yes", "--hidden", number, "--cluster", str(copy.path))
        assert f"Definition {number} " in said
    assert prevailing(copy.definition, original.definition).header.grows


def test_earlier_releases_read_a_definition_without_its_header(ok, tmp_path):
    like = "--like", str(write_rows(tmp_path / "room.csv", cold_room(400))), "--yes"
    ok("cluster", "create", "cold", "--target", "power")
    operator = Operator(find_cluster(None))
    ok(*DEFINE, *like)
    parent = operator.definition
    ok(*DEFINE, *like, "--without", "door")
    signed = operator.definition.signed
    assert operator.definition.header.parent == parent.edition
    assert b"door" not in signed
    tasks = msgpack.unpackb(signed[SIGNATURE_BYTES + NUMBER_BYTES :])
    assert tasks == {operator.manifest.task_name: operator.manifest.body}


@pytest.fixture
def holders(ok, tmp_path, monkeypatch):
    """Makes a cluster and a copy of its folder. Only one of three devices answers the copy."""
    like = "--like", str(write_rows(tmp_path / "room.csv", cold_room(400)))
    monkeypatch.setattr(devices.Devices, "deliver", lambda *_: [])
    monkeypatch.setattr(devices, "catch_up", lambda operator, _: {operator.devices[0].serial})

    def make(*options: str) -> tuple[Operator, Operator]:
        ok("cluster", "create", "cold", "--target", "power", *like, *options)
        original = Operator(find_cluster(None))
        for name in "abc":
            original.admit(name, name.encode() * 32, ("peer",))
        return original, Operator(shutil.copytree(original.path, tmp_path / "copy"))

    return make, lambda by, *more: ok(*DEFINE, *like, "--yes", "--cluster", str(by.path), *more)


def unite(winner: Operator, loser: Operator) -> None:
    write_ledger(winner.path, winner.ledger.adding(*loser.ledger.signed))
    assert keep_restrictions(winner)
    assert not keep_restrictions(winner)


def test_one_outdated_device_does_not_let_an_old_copy_prevail(holders):
    make, decide = holders
    original, copy = make()
    decide(original, "--hidden", "9")
    decide(copy, "--hidden", "7")
    decide(copy, "--hidden", "8")
    assert prevailing(copy.definition, original.definition) == original.definition


@pytest.mark.parametrize(
    ("first", "given"),
    [
        ((), {"secure_aggregation": True}),
        (("--privacy", "epsilon=8"), {"privacy": "epsilon=2"}),
    ],
)
def test_a_protection_outlasts_its_definition(holders, first, given):
    make, decide = holders
    original, copy = make(*first)
    decide(original, "--hidden", "9", "--grow")
    tasks = plan("cold", {}, revised(tasks_of(copy), given)).tasks
    define(copy, tasks, Step.UNINFORMED, grows=False)
    assert original.manifest.protection != copy.manifest.protection
    unite(original, copy)
    assert original.manifest.protection == copy.manifest.protection
    assert (original.manifest.layers[0].units, original.definition.header.grows) == (9, False)


def test_a_lost_exclusion_reaches_another_target_and_undoes_nothing_else(holders):
    make, decide = holders
    original, copy = make()
    decide(original, "--target", "air", "--show-predictions")
    decide(copy, "--without", "door")
    assert b"door" in original.manifest.body
    unite(original, copy)
    assert b"door" not in original.definition.signed
    assert original.manifest.show_predictions


def test_no_option_of_a_draft_names_a_left_out_column():
    options = {"without": ("client",), "states": ("client=Ada,Bo", "mode=eco,boost")}
    assert for_members(options) == {"states": ("mode=eco,boost",)}
