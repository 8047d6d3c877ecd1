"""Several tasks in one cluster, from `cluster create` to `cluster define --drop`."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.cluster.draft import open_definition
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey

BOTH = "cluster", "create", "cold", "--anomalies", "--target", "power", "--ahead", "24"


def write(path: Path, hours: int, states: tuple[str, ...] = ("ok", "ok", "iced")) -> str:
    times = np.datetime64("2026-01-05T00:00") + np.arange(hours).astype("timedelta64[h]")
    values = np.random.default_rng(0).normal((4, -8, 300), 1, (hours, 3)).round(2)
    rows = [
        f"{time},{air},{coil},{power},{states[row // 7 % len(states)]}\n"
        for row, (time, (air, coil, power)) in enumerate(zip(times, values, strict=True))
    ]
    path.write_text("time,air,coil,power,state\n" + "".join(rows))
    return str(path)


def bodies() -> dict[str, bytes]:
    definition = Operator(find_cluster(None)).definition
    return dict(zip(definition.names, definition.bodies, strict=True))


def defining(file: str) -> tuple[str, ...]:
    return "cluster", "define", "--no-mdns", "--yes", "--like", file


def test_tasks_come_and_go_while_the_others_keep_their_manifests(ok, refused, tmp_path):
    assert "task power: no model yet" in ok(*BOTH)
    said = ok(*defining(write(tmp_path / "young.csv", 70)), "--without", "state")
    assert "power begins in 8 days, by itself" in said
    first, define = bodies(), defining(write(tmp_path / "room.csv", 300))
    assert list(first) == ["anomalies", "power"]
    assert all(each.show_predictions for each in Operator(find_cluster(None)).manifests)

    assert "with --add" in refused(*define, "--target", "state")
    said = ok(*define, "--add", "--target", "state")
    assert "keep the model of anomalies and power" in said
    assert bodies().items() > first.items()
    assert "tasks anomalies, power and state" in ok("cluster", "list")
    assert "already has the task" in refused(*define, "--add", "--target", "State")

    three = bodies()
    ok(*define, "--without", "coil")
    assert [name for name in three if bodies()[name] == three[name]] == ["power"]

    three = bodies()
    assert "first task" in refused(*define, "--drop", "anomalies")
    assert "anomalies, power and state" in refused(*define, "--drop", "powr")
    assert "forget the model of power" in ok(*define[:-2], "--drop", "power")
    assert bodies() == {name: three[name] for name in ("anomalies", "state")}


def test_a_label_is_no_input_of_other_tasks(ok, tmp_path):
    ok("cluster", "create", "cold", "--target", "power", "--hide-predictions")
    define, operator = defining(write(tmp_path / "room.csv", 100)), Operator(find_cluster(None))
    ok(*define)
    assert "state" in operator.manifest.schema.row_columns
    assert "drops state (power)" in ok(*define, "--add", "--target", "state")
    assert "state" not in operator.manifest.schema.row_columns
    assert "Nothing changes" in ok(*define)


def test_a_task_with_one_class_waits_and_holds_up_no_other(ok, tmp_path):
    ok("cluster", "create", "cold", "--anomalies", "--target", "state")
    said = ok(*defining(write(tmp_path / "calm.csv", 100, ("ok",))))
    assert "state needs another definition later" in said
    assert "task state: no model yet" in ok("cluster", "show")
    first = bodies()
    ok(*defining(write(tmp_path / "room.csv", 100)))
    assert bodies().items() > first.items()


def test_a_mistyped_target_is_corrected(ok, refused, tmp_path):
    ok("cluster", "create", "cold", "--anomalies", "--target", "powr")
    define = defining(write(tmp_path / "room.csv", 100))
    assert refused(*define).startswith("powr: no usable column")
    ok(*define, "--target", "power")
    assert list(bodies()) == ["anomalies", "power"]


def test_join_files_have_a_definition_only_if_it_changes_their_manifest(ok, refused, tmp_path):
    file, key = write(tmp_path / "room.csv", 300), DeviceKey.generate()
    ok("cluster", "create", "cold", "--like", file, "--anomalies", "--target", "state")
    operator = Operator(find_cluster(None))
    assert "state" not in operator.manifest.schema.row_columns
    admission = open_with(key, operator.admit("laptop", key.public, ("viewer",)))
    assert open_definition(admission.definition, admission.authority).names == (
        "anomalies",
        "state",
    )

    define = *defining(file), "--add"
    ok(*define, "--target", "power", "--ahead", "24")
    assert admission.manifest.endswith(bodies()["anomalies"])
    ok(*define[:-1], "--drop", "power", "--drop", "state")
    assert not open_with(key, operator.admit("laptop", key.public, ("viewer",))).definition
    assert "drops coil" in ok(*define[:-1], "--without", "coil")
    assert open_with(key, operator.admit("laptop", key.public, ("viewer",))).definition


@pytest.mark.parametrize("options", [("--privacy", "epsilon=3"), ()])
def test_a_new_target_is_no_longer_an_input_of_a_task_from_a_file(ok, tmp_path, options):
    file = write(tmp_path / "room.csv", 100)
    named = "--use-column", "state"  # a protection leaves other texts out
    ok("cluster", "create", "cold", "--like", file, "--target", "power", *named, *options)
    assert "drops state (power)" in ok(*defining(file), "--add", "--target", "state")


def test_a_task_that_is_added_to_a_private_cluster_has_its_promise(ok, tmp_path):
    file, options = write(tmp_path / "room.csv", 100), ("--without", "state", "--target", "power")
    ok("cluster", "create", "cold", "--like", file, *options, "--privacy", "epsilon=3")
    ok(*defining(file), "--add", "--target", "state", "--range", "power=0:4000")
    first, second = Operator(find_cluster(None)).manifests
    assert second.privacy == first.privacy
    assert second.schema.input_scale[second.schema.row_columns.index("power")][0] == 2000


def test_a_viewer_is_recognised_without_a_role_that_earlier_releases_refuse(ok):
    ok("cluster", "create", "home", "--features", "3")
    operator = Operator(find_cluster(None))
    for role in ("peer", "viewer"):
        key = DeviceKey.generate()
        found = open_with(key, operator.admit(role, key.public, (role,))).certificate_of(key)
        assert (found.roles, found.is_viewer) == (("peer",), role == "viewer")
