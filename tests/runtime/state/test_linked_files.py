"""Several files of one machine."""

from pathlib import Path

import pytest

import gossipfl
from gossipfl.config import build_config
from gossipfl.data.cursors.files import scan
from gossipfl.errors import DataError
from gossipfl.node.saved_settings.device_files import machines_of
from gossipfl.runtime.state.linked_files import with_linked_files
from gossipfl.runtime.state.written import delete_written


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)


def write(name: str, label: str = "dry", first: int = 0) -> str:
    rows = (
        f"{1.7e9 + 60 * n},{n % 10},{label if n % 10 < 5 else 'ok'}"
        for n in range(first, first + 200)
    )
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text("\n".join(["time,flow,state", *rows, ""]))
    return name


def config(*names: str, **settings):
    return build_config({"state": "state", "data": [*names], **settings}, "test")


@pytest.mark.long
def test_a_node_learns_all_its_months_and_no_other_file_of_their_folder():
    months = [write("jan.csv"), write("feb.csv", "clogged", 200)]
    write("mar.csv", "secret", 400)
    events = []
    options = {"mdns": False, "listen": "127.0.0.1:0", "on_event": events.append}
    with gossipfl.Node("state", data=months, target="state", **options) as node:
        node.wait(rounds=1)
        assert {*node.model().classes} == {"dry", "clogged", "ok"}
    assert [each["rows"] for each in events if each["event"] == "data.opened"] == [400]


@pytest.mark.parametrize(
    "names",
    [
        ("jan.csv", "feb.csv"),
        ("2025/log.csv", "2026/log.csv"),
        ("day1.log", "day2.log"),
        (".log-jan.csv", ".log-feb.csv"),
    ],
)
def test_a_folder_shows_each_file_also_as_it_grows(names):
    folder = with_linked_files(config(*map(write, names))).data
    with Path(names[1]).open("a") as file:
        file.write("1800000000,1,ok\n")
    sizes = [Path(name).stat().st_size for name in names]
    assert sorted(stamp.size for stamp in scan(folder).values()) == sizes


def test_other_files_do_not_change_the_folder_of_a_running_node():
    first = with_linked_files(config(write("jan.csv"), write("feb.csv"))).data
    with_linked_files(config("feb.csv", write("mar.csv")))
    assert {*scan(first)} == {"jan.csv", "feb.csv"}


def test_a_missing_file_is_named():
    with pytest.raises(DataError, match=r"cannot read feb\.csv"):
        with_linked_files(config(write("jan.csv"), "feb.csv"))


def test_a_file_that_a_folder_would_skip_is_refused():
    with pytest.raises(DataError, match=r"jan\.csv\.gz cannot be read together"):
        with_linked_files(config(write("jan.csv.gz"), write("feb.csv")))


def test_the_settings_of_the_node_apply_to_its_files():
    given = config(write("jan.csv"), write("feb.csv"))
    with_linked_files(given)
    (machine,) = machines_of(given)
    assert machine.has(Path("jan.csv"))
    assert not machine.has(Path(write("other/jan.csv")))


def test_erasing_a_device_removes_the_links_and_leaves_the_files():
    with_linked_files(config(write("jan.csv"), write("feb.csv")))
    delete_written(Path("state"))
    assert [*Path("state").iterdir()] == []
    assert Path("jan.csv").is_file()
