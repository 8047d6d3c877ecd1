"""`gossipfl doctor --data` reads a file as the node would, and names what is wrong."""

from pathlib import Path

import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import write_private
from gossipfl.config import FORMAT_KEYS, NodeConfig
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.schema import Schema
from gossipfl.node.checks.data_check import check_data
from gossipfl.node.checks.finding import Finding
from gossipfl.operator.directory import Operator
from gossipfl.runtime.state.home import Home

SCHEMA = Schema(columns=("a", "b"), target="state", classes=("off", "ok"))
ROWS = "1.5,2,off\n2.5,7,ok\n" * 9


@pytest.fixture
def home(tmp_path: Path) -> Home:
    operator = Operator.create(tmp_path / "cluster", Manifest(cluster="home", schema=SCHEMA))
    home = Home(tmp_path / "pi")
    write_private(home.admission, operator.admit("pi", home.device_key().public, ("peer",)))
    return home


def found(home: Home | None, data: Path, given: FileFormat = PLAIN) -> list[Finding]:
    settings = {key: getattr(given, key) for key in FORMAT_KEYS}
    findings = [*check_data(NodeConfig(data=data, **settings), home)]
    assert all(bool(each.remedy) == (each.verdict != "ok") for each in findings)
    assert not home or not (home.path / "split").exists()  # it changes nothing
    return findings


def test_good_data_passes_alone_and_in_a_folder(home: Home, tmp_path: Path) -> None:
    folder = tmp_path / "data"
    folder.mkdir()
    (folder / "a.csv").write_text("a,b,state\n" + ROWS)
    (good,) = found(home, folder / "a.csv")
    assert (good.verdict, good.text[:7]) == ("ok", "18 rows")
    assert "columns a, b, state" in found(None, folder / "a.csv")[0].text


def test_an_unknown_class_is_named(home: Home, tmp_path: Path) -> None:
    data = tmp_path / "a.csv"
    data.write_text("a,b,state\n" + ROWS + "9,9,clogged\n" * 3)
    unknown, usable = found(home, data)
    assert (unknown.verdict, usable.verdict) == ("warning", "ok")
    assert "'clogged', found in 3 rows" in unknown.text
    assert len(found(home, data, FileFormat(labels=(("clogged", ""),)))) == 1


def test_a_stuck_sensor_is_named(home: Home, tmp_path: Path) -> None:
    hours = [f"2026-03-{1 + hour // 24:02} {hour % 24:02}:00" for hour in range(480)]
    readings = [1 + (hour * 7) % 11 if hour < 400 else 5 for hour in range(480)]
    rows = [
        f"{time},{reading},{place * 5 % 13},{'ok' if place % 2 else 'off'}"
        for place, (time, reading) in enumerate(zip(hours, readings, strict=True))
    ]
    (tmp_path / "a.csv").write_text("\n".join(["time,a,b,state", *rows]) + "\n")
    stuck, usable = found(home, tmp_path / "a.csv")
    assert (stuck.text, usable.verdict) == ("a has not changed for 3 days", "ok")


def test_data_without_labels_passes(home: Home, tmp_path: Path) -> None:
    (tmp_path / "a.csv").write_text("a,b\n" + "1.5,2\n2.5,7\n" * 9)
    (good,) = found(home, tmp_path / "a.csv")
    assert good.verdict == "ok"
    assert "learns from the others" in good.text


@pytest.mark.parametrize(
    ("text", "named"), [("a,c,state\n" + ROWS, "no column 'b'"), ("", "empty")]
)
def test_data_without_usable_rows_fails(home: Home, tmp_path: Path, text: str, named: str) -> None:
    (tmp_path / "a.csv").write_text(text)
    (bad,) = found(home, tmp_path / "a.csv")
    assert bad.verdict == "failed"
    assert named in bad.text
    assert found(home, tmp_path / "none.csv")[0].verdict == "failed"
