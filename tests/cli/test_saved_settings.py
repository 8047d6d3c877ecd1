"""`gossipfl node --save`, and the commands that read its file."""

import json
import os
import tomllib
from pathlib import Path

import pytest

import gossipfl
from gossipfl.cli import node, watch
from gossipfl.cli.support import saved_start
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.runtime.state.erasing import erase
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.settings_file import MARK, SECRETS
from tests.cli.opened_nodes import opened, write_rows  # noqa: F401


@pytest.fixture
def file(tmp_path) -> Path:
    return tmp_path / ".gossipfl/node/saved.toml"


@pytest.fixture
def start(run, monkeypatch):
    """Runs `gossipfl node` with a device that accepts all. Returns its settings and the notes."""
    started = []
    Path("rows.csv").touch()

    def run_device(settings, join, events, on_open=None, after_join=None):
        Home(settings.state)
        started.append(settings)
        if on_open:
            on_open()

    def run_node(*flags: str) -> tuple[NodeConfig, str]:
        status, _, notes = run("node", *flags)
        assert status == 0, notes
        return started.pop(), notes

    monkeypatch.setattr(node, "run_device", run_device)
    return run_node


@pytest.mark.long
def test_node_doctor_and_service_need_no_flags(run, opened, file, tmp_path, monkeypatch):  # noqa: F811
    rows = write_rows(tmp_path)
    flags = "--data", rows.name, "--target", "state", "--no-mdns", "--listen", "127.0.0.1:0"
    assert run("node", *flags, "--events", "none", "--save")[0] == 0
    assert file.stat().st_mode & 0o777 == 0o600
    monkeypatch.chdir(file.parent)
    note = f"gossipfl: reads the settings in {file}\n"
    assert run("node") == (0, "", note)
    assert (opened[-1].data, opened[-1].target, opened[-1].mdns) == (rows, "state", False)
    assert "rows.csv" in run("doctor", "--no-mdns")[1]

    before = file.read_text()
    for wrong in (("--data", "absent.csv"), ("--view", "0"), ("--topology", "rng")):
        assert run("node", *wrong, "--save")[0] == 2
    assert file.read_text() == before

    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    status, _, notes = run("service", "install", "node", "--no-start")
    assert (status, notes) == (0, note)
    unit = tmp_path / ".config/systemd/user/gossipfl-node.service"
    (line,) = (line for line in unit.read_text().splitlines() if line.startswith("ExecStart="))
    assert line.endswith("gossipfl node")


@pytest.mark.long
def test_a_saved_task_does_not_stop_a_device_in_another_cluster(run, ok, opened, tmp_path):  # noqa: F811
    rows = str(write_rows(tmp_path))
    assert run("node", "--data", rows, "--target", "state", "--no-mdns", "--save")[0] == 0
    run("cluster", "create", "other", "--like", rows, "--target", "state")
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip(), "--cluster", "other")
    for flags in (("--join", "pi.join"), ()):
        status, _, notes = run("node", *flags)
        assert status == 0, notes
        assert "the saved task is not used" in notes


def test_saved_values_come_back_unchanged(start):
    flags = "--data", "mqtt://me@pi/a b/#?prefix=x%26y", "--no-hints", "--settle-s", "1e-7"
    flags += "--columns", 'Tür="a\\b"\n\x7f🚪', "--page", "7480", "--node-config", "partition-id=0"
    assert start(*flags, "--preset", "wan", "--save")[0] == start()[0]


def test_flags_override_the_file_and_change_it_only_with_save(start):
    start("--data", "rows.csv", "--view", "2", "--alarm", "a > 1", "--save")
    settings, notes = start("--view", "3", "--alarm", "b > 1")
    assert (settings.view, settings.alarm) == (3, ("b > 1",))
    assert '"a > 1" is not used' in notes
    start("--environment", "CartPole-v1", "--save")
    settings, _ = start()
    assert (settings.view, settings.data, settings.environment) == (2, None, "CartPole-v1")


@pytest.mark.parametrize(
    ("flag", "given", "saved"),
    [
        ("--data", "rows.csv", "{}/rows.csv"),
        ("--data", "mqtt://me@pi?password_file=word", "mqtt://me@pi?password_file={}/word"),
        ("--data", "modbus://plc?registers=r.csv&unit=2", "modbus://plc?registers={}/r.csv&unit=2"),
        ("--data", "command://./read.py", "command://{}/read.py"),
        ("--data", "command://sensors", "command://sensors"),
        ("--page-password-file", "~/word", "{}/word"),
        ("--alarm-command", "./ring", "{}/ring"),
        ("--alarm-command", "wall", "wall"),
        ("--topology", "edges:links.txt", "edges:{}/links.txt"),
    ],
)
def test_paths_become_absolute(start, file, tmp_path, flag, given, saved):
    start(flag, given, "--save")
    assert f'"{saved.format(tmp_path)}"' in file.read_text()


@pytest.mark.parametrize(
    ("flag", "value"),
    [
        ("--alarm-url", "https://ntfy.example/hunter2"),
        ("--alarm-receiver", "night=tgram://hunter2/1"),
        ("--data", "rtsps://nvr:7441/hunter2"),
        ("--data", "http://cam?_sid=hunter2"),
        ("--data", "command://read?args=hunter2"),
        ("--data", "pond://host?api_key=hunter2"),
        ("--run-config", "wandb=hunter2"),
    ],
)
def test_a_secret_is_saved_in_a_private_file_of_its_own(start, file, flag, value):
    first, notes = start(flag, value, "--view", "2", "--save")
    assert "hunter2" not in file.read_text() + notes
    assert file.with_name(SECRETS).stat().st_mode & 0o777 == 0o600
    start("--view", "2", "--save")
    settings, notes = start()
    assert settings == first
    assert "warning" not in notes
    assert "hunter2" not in file.read_text()


def test_a_saved_camera_keeps_its_query_and_finds_its_file_from_any_folder(start, tmp_path):
    start("--data", "http://me@cam/a%2Fb?size=1%2B2+3&password_file=word", "--save")
    (address,) = start()[0].data
    assert address.written.startswith("/a%2Fb?size=1%2B2+3&")
    assert (address.user, address.option("password_file")) == ("me", f"{tmp_path}/word")


def test_a_replaced_secret_leaves_the_disk(start, file):
    start("--data", "command://read?args=hunter2", "--save")
    start("--data", "rows.csv", "--save")
    assert not file.with_name(SECRETS).exists()
    assert "secrets" not in file.read_text()


def test_erasing_a_device_deletes_its_secrets_also_after_an_edit(start, file):
    start("--alarm-url", "https://ntfy.example/hunter2", "--save")
    secrets = file.with_name(SECRETS)
    secrets.write_text(secrets.read_text().replace("hunter2", "hunter22"))
    erase(Home(file.parent))
    assert not secrets.exists()


def test_a_secret_that_release_0_11_did_not_save_is_asked_for_until_it_is_saved(start, file):
    start()
    file.write_text(f'{MARK}\nunsaved = ["alarm_url"]\n')
    assert "warning: the value of --alarm-url is not saved" in start()[1]
    start("--alarm-url", "https://ntfy.example/hunter2", "--save")
    settings, notes = start()
    assert settings.alarm_url == ("https://ntfy.example/hunter2",)
    assert "warning" not in notes


def test_what_is_for_one_start_is_not_saved(start, tmp_path):
    _, notes = start("--state", "own", "--join", "pi.join", "--allow-downgrade", "--save")
    assert tomllib.loads((tmp_path / "own/saved.toml").read_text()) == {}
    assert "`gossipfl node --state own`" in notes
    assert "--allow-downgrade is not saved" in notes


def test_another_file_of_that_name_is_neither_read_nor_replaced(start, refused, file):
    plain = start()
    file.write_text("view = 2\n")
    assert start() == plain
    assert "rename that file" in refused("node", "--save")
    assert file.read_text() == "view = 2\n"


def test_a_named_file_takes_the_place_of_the_saved_one(start):
    Path("own.toml").write_text("rounds = 3")
    before, notes = start("--config", "own.toml")
    assert not notes
    start("--view", "2", "--save")
    after, notes = start("--config", "own.toml")
    assert after == before
    assert "aside: --view." in notes


def test_a_column_that_saved_settings_leave_out_stays_out_with_a_named_file(start):
    Path("own.toml").write_text("rounds = 3")
    start("--without", "customer", "--columns", "clerk=", "--columns", "a=b", "--save")
    settings, _ = start("--config", "own.toml")
    assert sorted(settings.format.columns) == [("clerk", ""), ("customer", "")]


RESTRICTIONS = {
    "without": ["site"],
    "columns": ["clerk="],
    "labels": ["test="],
    "where": ["consent=yes"],
    "require": ["privacy"],
    "forget_before": "2026-03-01",
    "bytes_per_day": 10_000_000,
    "hide_predictions": True,
    "alarm_hide_values": True,
    "share_summaries": False,
}


@pytest.fixture
def start_in_python(monkeypatch):
    """Returns the settings with which `gossipfl.Node` opens its device."""

    def refuse(settings, *_, **__):
        raise ConfigError(settings)

    def run_node(**settings) -> NodeConfig:
        with pytest.raises(ConfigError) as raised:
            gossipfl.Node(data="rows.csv", **settings).start()
        return raised.value.args[0]

    monkeypatch.setattr("gossipfl.api.node.Device", refuse)
    return run_node


@pytest.mark.parametrize("place", ["saved.toml", "the saved --config"])
@pytest.mark.parametrize("key", RESTRICTIONS)
def test_a_saved_restriction_holds_however_the_node_is_started(
    start, start_in_python, file, key, place
):
    line = f"{key} = {json.dumps(RESTRICTIONS[key])}\n"
    Path("first.toml").write_text(line if place == "the saved --config" else "")
    start("--config", "first.toml", "--save")
    if place == "saved.toml":
        file.write_text(file.read_text() + line)
    restricted = getattr(start()[0], key)
    assert restricted != getattr(NodeConfig(), key)
    Path("own.toml").write_text("rounds = 3")
    assert getattr(start("--config", "own.toml")[0], key) == restricted
    assert getattr(start_in_python(), key) == restricted
    assert getattr(start_in_python(config="own.toml"), key) == restricted


def test_a_program_adds_to_saved_restrictions_and_lifts_only_a_column_that_it_names(
    start, start_in_python
):
    start("--without", "site", "--without", "dose", "--hide-predictions", "--save")
    settings = start_in_python(without=["clerk"], columns=["dose=dose"], hide_predictions=False)
    assert ({*settings.format.left_out}, settings.hide_predictions) == ({"site", "clerk"}, True)


def test_a_program_does_not_start_if_its_restrictions_cannot_be_read(start, start_in_python):
    Path("own.toml").write_text('without = ["site"]')
    start("--config", "own.toml", "--save")
    Path("own.toml").unlink()
    assert "own.toml" in start_in_python()


def test_a_file_and_the_saved_flags_both_leave_their_columns_out(start):
    start("--without", "site", "--columns", "clerk=", "--save")
    Path("own.toml").write_text('without = ["dose"]\ncolumns = { air = "temp" }')
    start("--config", "own.toml", "--save")
    Path("own.toml").write_text('without = ["dose", "blend"]\ncolumns = { air = "temp" }')
    settings, _ = start()
    assert {*settings.format.left_out} == {"site", "clerk", "dose", "blend"}
    assert ("air", "temp") in settings.columns


def test_the_relative_paths_of_a_saved_file_hold_in_another_folder(start, tmp_path, monkeypatch):
    Path("own.toml").write_text('data = "rows.csv"\npage_password_file = "word"')
    start("--config", "own.toml", "--save")
    monkeypatch.chdir(tmp_path / ".gossipfl")
    settings, _ = start()
    assert settings.data == tmp_path / "rows.csv"
    assert settings.page_password_file == tmp_path / "word"


def test_a_left_out_column_stays_out_until_a_flag_names_it(start):
    start("--columns", "client=", "--without", "dose", "--save")
    start("--columns", "air=temp", "--without", "blend", "--save")
    assert {*start()[0].format.left_out} == {"client", "dose", "blend"}
    settings, _ = start("--columns", "client=client", "--columns", "dose=dose")
    assert settings.format.left_out == ("blend",)


def test_a_flag_lifts_no_saved_restriction_that_it_does_not_name(start):
    start("--labels", "worn=", "--require", "privacy", "--save")
    settings, _ = start("--labels", "good=ok", "--require", "secure-aggregation")
    assert dict(settings.labels) == {"good": "ok", "worn": ""}
    assert {*settings.require} == {"privacy", "secure-aggregation"}
    assert dict(start("--labels", "worn=worn")[0].labels) == {"worn": "worn"}


@pytest.mark.parametrize(
    "line", ["view = 0", "veiw = 2", "view =", 'events = "all"', "secrets = 1", "config = 1"]
)
def test_a_mistake_in_the_file_names_it(run, start, file, line):
    start()
    file.write_text(f"{MARK}\n{line}\n")
    status, _, errors = run("node")
    assert status == 2
    assert errors.splitlines()[-1].startswith(f"gossipfl: {file}")


def test_the_test_of_alarms_uses_the_saved_program(run, start):
    start("--alarm-command", "true", "--save")
    assert "true: ran" in run("alarm", "test")[1]


def test_watch_takes_a_file_that_flags_override(ok, refused, monkeypatch):
    for name in ("barn", "dairy"):
        ok("cluster", "create", name, "--features", "3", "--classes", "2")
    watched = []
    monkeypatch.setattr(watch, "_watch", lambda settings, *_: watched.append(settings))
    monkeypatch.setattr(watch, "prepare_to_stay", lambda **_: None)
    monkeypatch.setattr("gossipfl.kernels.toolchain.executable.decline", lambda _: None)
    Path("watch.toml").write_text('cluster = "dairy"\nmdns = false\nsilence = "off"')
    ok("watch", "--config", "watch.toml", "--silence", "5 min")
    (settings,) = watched
    assert (settings.state.name, settings.mdns, settings.silence) == ("dairy", False, "5 min")
    Path("watch.toml").write_text('cluster = "dairy"\npage = ":7490"')
    assert "password" in refused("watch", "--config", "watch.toml")
    Path("watch.toml").write_text('data = "rows.csv"')
    assert "watch.toml: unknown key 'data'" in refused("watch", "--config", "watch.toml")


@pytest.mark.parametrize(("view", "is_answer"), [("2", True), ("3", False)])
def test_an_answer_to_a_running_node_may_repeat_saved_flags(
    start, run, monkeypatch, view, is_answer
):
    flags = (
        "--data",
        "rows.csv",
        "--target",
        "state",
        "--no-mdns",
        "--peer",
        "127.0.0.1:9",
        "--save",
    )
    start(*flags, "--view", "2")
    sent = []
    monkeypatch.setattr(saved_start, "is_locked", lambda _: True)
    monkeypatch.setattr(saved_start.Start, "send_answer", lambda own: sent.append(own.settings))
    assert run("node", *flags, "--view", view, "--columns", "a=b")[0] == 0
    assert bool(sent) == is_answer
