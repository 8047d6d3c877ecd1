"""--history and --no-history in `cluster create` and `cluster define`."""

from pathlib import Path

import numpy as np
import pytest

from gossipfl.cluster.carrying import continues
from gossipfl.data.readers.npz_source import read_npz
from gossipfl.lab.swarm.parts import make_parts
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from tests.equipment.cold_room import cold_room, write_rows

CREATE = "cluster", "create", "cold", "--target", "power"
DEFINE = "cluster", "define", "--no-mdns", "--yes"


@pytest.fixture
def like(tmp_path):
    return "--like", str(write_rows(tmp_path / "room.csv", cold_room(400)))


def manifest():
    return Operator(find_cluster(None)).manifest


def test_the_owner_adds_and_drops_history_and_the_model_continues(ok, like):
    ok(*CREATE, *like)
    plain = manifest()
    assert not plain.schema.history_s
    assert "adds running means of the last 48 minutes" in ok(*DEFINE, *like, "--history")
    assert manifest().schema == plain.schema.with_history(180.0)
    assert continues(plain, manifest())
    assert "Nothing changes" in ok(*DEFINE, *like)
    assert "drops the running means" in ok(*DEFINE, "--no-history")
    assert manifest().schema == plain.schema


def test_history_follows_the_columns_of_later_definitions(ok, like):
    ok(*CREATE, *like, "--history")
    assert "door" in manifest().schema.history_places
    ok(*DEFINE, *like, "--without", "door")
    assert [*manifest().schema.history_places] == ["air [°C]", "coil [°C]"]
    ok(*DEFINE, "--hidden", "9")
    assert manifest().schema.history_s == 180


def test_a_draft_remembers_history(ok, like):
    ok(*CREATE, "--history")
    ok(*DEFINE, *like)
    assert manifest().schema.history_s == 180


@pytest.mark.parametrize("has_file", [False, True])
def test_no_history_lasts(ok, like, has_file):
    ok(*CREATE, *like * has_file, "--no-history")
    ok(*DEFINE, *like, "--hidden", "9")
    assert Operator(find_cluster(None)).choices["power"]["history"] is False


def test_no_history_is_signed_although_the_model_stays(ok, like):
    ok(*CREATE, *like)
    assert "no running means" in ok(*DEFINE, *like, "--no-history")
    assert Operator(find_cluster(None)).choices["power"]["history"] is False
    assert "Nothing changes" in ok(*DEFINE, *like, "--no-history")


def test_privacy_removes_history(ok, refused, like):
    ok(*CREATE, *like, "--history")
    assert "drops the running means" in ok(*DEFINE, *like, "--privacy", "epsilon=3")
    assert manifest().privacy
    assert not manifest().schema.history_s
    assert "a reading would enter" in refused(*DEFINE, *like, "--history")


def test_only_the_tasks_with_a_target_get_history(ok, like):
    ok(*CREATE, *like, "--anomalies", "--history")
    manifests = Operator(find_cluster(None)).manifests
    assert [each.schema.history_s for each in manifests] == [0, 180]


def test_a_further_task_or_another_one_needs_no_word_on_history(ok, like):
    ok(*CREATE, *like, "--history")
    ok(*DEFINE, *like, "--add", "--anomalies")
    ok(*DEFINE, *like, "--drop", "anomalies")
    ok(*DEFINE, *like, "--anomalies")
    assert not manifest().schema.history_s


def test_history_needs_times(ok, refused, tmp_path):
    path = tmp_path / "plain.csv"
    path.write_text("air,power\n" + "".join(f"{n % 17}.5,{n % 23}.25\n" for n in range(200)))
    ok(*CREATE, "--like", str(path))
    assert "needs rows with times" in refused(*DEFINE, "--like", str(path), "--history")


def test_the_parts_of_a_swarm_keep_their_history(ok, like, tmp_path):
    ok(*CREATE, *like, "--history")
    schema = manifest().schema
    parts = make_parts(Path(like[1]), None, schema, "iid", 2, None, tmp_path / "parts", 0)
    rows = read_npz(tmp_path / "parts" / "part-0.npz", schema=schema)
    assert rows.features[:, -1].mean() > 0.5
    assert np.array_equal(rows.features, parts.shares.parts[0].features)
