"""`gossipfl cluster create` without a file, and `cluster define` without devices."""

from gossipfl.operator.directory import Operator, find_cluster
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


def test_yes_does_not_confirm_too_early(ok, refused, tmp_path):
    ok("cluster", "create", "cold")
    like = *DEFINE, "--like", str(write_rows(tmp_path / "room.csv", cold_room(20))), "--yes"
    assert "add --now" in refused(*like)
    assert "20 of 60 rows (up to 40 min)" in ok(*like, "--now")
