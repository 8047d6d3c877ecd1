"""`gossipfl service`: units for systemd, which a stand-in for systemctl starts and stops."""

import getpass
import os
import pwd
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from gossipfl.cli.main import gossipfl
from gossipfl.cli.support import systemd
from gossipfl.cli.support.systemd import quoted, write_unit
from gossipfl.errors import ConfigError

NAME = pwd.getpwuid(os.getuid()).pw_name
PROGRAM = Path(sys.executable).with_name("gossipfl")


@pytest.fixture
def called(tmp_path, monkeypatch) -> Callable[[], list[str]]:
    """Makes this user an ordinary one, with a systemctl that only notes its arguments."""
    programs = tmp_path / "programs"
    programs.mkdir()
    log = tmp_path / "called"
    (programs / "systemctl").write_text(f'#!/bin/sh\necho "$*" >> {log}\necho active\n')
    (programs / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(systemd, "SYSTEM", tmp_path / "system")

    def read() -> list[str]:
        lines = log.read_text().splitlines() if log.exists() else []
        log.unlink(missing_ok=True)
        return lines

    return read


@pytest.fixture
def admitted(ok, tmp_path) -> Path:
    """A join file for the node of this user."""
    ok("cluster", "create", "home", "--features", "3", "--classes", "2")
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    (tmp_path / "readings.csv").write_text("a,b,c,y\n1,2,3,0\n")
    return tmp_path / "pi.join"


def test_a_service_is_installed_shown_changed_and_removed(ok, called, admitted, tmp_path):
    options = "--data", "readings.csv", "--no-mdns", "--peer", "a:1", "--peer", "b:2"
    said = ok("service", "install", "node", "--join", "pi.join", *options)
    unit = tmp_path / ".config/systemd/user/gossipfl-node.service"
    assert f"Wrote {unit}\nStarted gossipfl-node.service." in said
    assert f"sudo loginctl enable-linger {NAME}" in said
    text = unit.read_text()
    assert f"WorkingDirectory={tmp_path}\n" in text
    assert "LimitNOFILE=65536\n" in text
    command = f"{PROGRAM} node --data readings.csv --peer a:1 --peer b:2 --no-mdns"
    assert f"ExecStart={command}\n" in text
    assert "WantedBy=default.target" in text
    assert called() == [
        "--user show-environment",
        "--user daemon-reload",
        "--user enable gossipfl-node.service",
        "--user restart gossipfl-node.service",
    ]
    assert ok("service", "show") == f"node: active\n  {command}\n  {unit}\n"
    ok("service", "install", "node", "--data", "readings.csv", "--interval-s", "9")
    assert "node --data readings.csv --interval-s 9.0\n" in unit.read_text()
    called()
    assert ok("service", "remove", "node") == f"Removed {unit}\n"
    assert not unit.exists()
    assert called() == [
        "--user is-active gossipfl-node.service",
        "--user disable --now gossipfl-node.service",
        "--user daemon-reload",
    ]
    assert (tmp_path / ".gossipfl/node/admission.join").exists()
    assert "No service is installed" in ok("service", "show")


def test_a_service_that_starts_later_needs_no_readings_yet(ok, called, tmp_path):
    options = "--join", "invitation", "--data", "readings.csv", "--no-start"
    assert "no such file or folder yet" in ok("service", "install", "node", *options)
    assert (tmp_path / ".config/systemd/user/gossipfl-node.service").exists()


def test_mistakes_are_found_before_a_service_exists(ok, refused, called, admitted, tmp_path):
    install = "service", "install", "node"
    assert "say what to learn from" in refused(*install)
    assert "no such file" in refused(*install, "--data", "none.csv")
    assert "is in no cluster yet: add --join" in refused(*install, "--data", "readings.csv")
    assert "--listen" in refused(*install, "--data", "readings.csv", "--listen", "x:y:z")
    assert "only root" in refused(*install, "--data", "readings.csv", "--run-as", NAME)
    assert "add --udp" in refused("service", "install", "gateway")
    for name in ("../node", "a b", ""):
        assert "names of services" in refused("service", "remove", name)
    joined = *install, "--data", "readings.csv", "--join", "pi.join"
    assert "no class or column 'clogged'" in refused(*joined, "--alarm", "not clogged")
    unit = tmp_path / ".config/systemd/user/gossipfl-node.service"
    assert not unit.parent.exists()
    assert not called()
    assert "no service 'node' is installed" in refused("service", "remove", "node")
    unit.parent.mkdir(parents=True)
    unit.write_text("[Unit]\n")
    assert "was not written by gossipfl" in refused(
        *install, "--data", "readings.csv", "--join", "pi.join"
    )
    assert "no service 'node'" in refused("service", "remove", "node")
    assert unit.read_text() == "[Unit]\n"


def test_a_viewer_needs_a_join_file_only_away_from_the_operator(
    ok, refused, called, admitted, tmp_path
):
    install = "service", "install", "watch"
    unit = tmp_path / ".config/systemd/user/gossipfl-watch.service"
    assert "needs a --page-password-file" in refused(*install, "--page", "0.0.0.0:7480")
    assert "leave out --join" in refused(*install, "--join", "pi.join")
    ok(*install, "--no-mdns", "--peer", "a:1")
    assert f"ExecStart={PROGRAM} watch --peer a:1 --no-mdns\n" in unit.read_text()
    (tmp_path / ".gossipfl/clusters").rename(tmp_path / "elsewhere")
    assert "is in no cluster yet: add --join" in refused(*install)


def test_values_that_look_like_options_stay_values(ok):
    text = ok("service", "install", "node", "--print", "--data=-x", "--separator", "tab")
    assert "node --data=-x --separator tab\n" in text


def test_root_names_the_user_of_a_service(ok, refused, called, admitted, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("SUDO_USER", "pi")
    options = "service", "install", "node", "--data", "readings.csv"
    assert "--run-as pi" in refused(*options)
    assert "there is no such user" in refused(*options, "--run-as", "no-such-user")
    home = pwd.struct_passwd((NAME, "", 0, 0, "", str(tmp_path), ""))
    monkeypatch.setattr(pwd, "getpwnam", lambda _: home)
    ok("node", "--help")
    ok(*options, "--run-as", NAME, "--join", "pi.join", "--name", "kitchen")
    text = (tmp_path / "system/gossipfl-kitchen.service").read_text()
    assert f"User={NAME}\n" in text
    assert "WantedBy=multi-user.target" in text
    assert "restart gossipfl-kitchen.service" in called()


@pytest.mark.long
@pytest.mark.skipif(os.getuid() != 0, reason="only root can store files as another user")
def test_the_join_file_is_stored_by_the_user_of_the_service(
    ok, refused, called, admitted, tmp_path, monkeypatch
):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(getpass, "getuser", lambda: "another")
    home = pwd.struct_passwd((NAME, "", 0, 0, "", str(tmp_path), ""))
    monkeypatch.setattr(pwd, "getpwnam", lambda _: home)
    install = "service", "install", "node", "--run-as", NAME, "--data", "readings.csv", "--join"
    assert refused(*install, "none.join") == "cannot read none.join: No such file or directory"
    assert not called()
    ok(*install, "pi.join")
    assert (tmp_path / ".gossipfl/node/admission.join").read_bytes() == admitted.read_bytes()


def test_without_a_session_of_systemd_nothing_is_installed(ok, refused, called, admitted, tmp_path):
    systemctl = tmp_path / "programs/systemctl"
    systemctl.write_text("#!/bin/sh\necho no bus >&2\nexit 1\n")
    install = "service", "install", "node", "--data", "readings.csv", "--join", "pi.join"
    assert re.search("failed: no bus; log in as this user without `su`", refused(*install))
    unit = tmp_path / ".config/systemd/user/gossipfl-node.service"
    assert not unit.exists()
    said = ok(*install, "--no-start")
    assert said.endswith("Start it:  systemctl --user enable --now gossipfl-node.service\n")
    wanted = unit.parent / "default.target.wants"
    wanted.mkdir()
    (wanted / unit.name).symlink_to(unit)
    assert "node: unknown" in ok("service", "show")
    ok("service", "remove", "node")
    assert not list(wanted.iterdir())


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="no systemd-analyze here")
@pytest.mark.parametrize("kind", ["node", "seed", "gateway"])
def test_systemd_accepts_the_units(ok, kind, tmp_path):
    odd = ("--state", '100% $HOME\'s "state"; \\n')
    wires = ("--udp", "127.0.0.1:7412") if kind == "gateway" else ()
    text = ok("service", "install", kind, "--print", "--run-as", NAME, *odd, *wires)
    unit = tmp_path / f"gossipfl-{kind}.service"
    unit.write_text(text)
    done = subprocess.run(
        ["systemd-analyze", "verify", unit], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert "Unknown" not in done.stderr
    assert "gnoring" not in done.stderr


def test_files_for_prometheus_and_grafana_are_written_once(ok, refused, tmp_path):
    assert ok("service", "monitoring", "a/b").count("Wrote a/b/") == 4
    assert {path.name for path in (tmp_path / "a/b").iterdir()} == {
        "alerts.yml",
        "grafana.json",
        "metrics-token",
        "prometheus.yml",
    }
    tokens = tmp_path / "a/b/metrics-token", tmp_path / ".gossipfl/metrics-token"
    first = tokens[0].read_text()
    ok("service", "monitoring", "a/b")
    assert {(path.read_text(), path.stat().st_mode & 0o777) for path in tokens} == {(first, 0o600)}
    (tmp_path / "a/b/alerts.yml").write_text("mine")
    assert "a/b/alerts.yml exists with other content" in refused("service", "monitoring", "a/b")
    assert (tmp_path / "a/b/alerts.yml").read_text() == "mine"


def test_the_advised_prometheus_listens_only_on_loopback(ok):
    guide = (Path(__file__).parents[2] / "docs/guides/page.md").read_text().replace("\\\n", "")
    for text in guide, ok("service", "monitoring", "monitoring"):
        (command,) = (x.split() for x in text.splitlines() if x.strip().startswith("prometheus "))
        assert command[1:3] == ["--config.file", "monitoring/prometheus.yml"]
        assert command[3:] == ["--web.listen-address=127.0.0.1:9090"]


def test_words_reach_the_program_as_they_are():
    assert quoted("--data") == "--data"
    assert quoted("") == '""'
    assert quoted("50 % of $HOME") == '"50 %% of $$HOME"'
    assert quoted('a"b\\c\nd') == '"a\\"b\\\\c\\nd"'


def test_the_name_of_a_folder_cannot_add_settings(tmp_path):
    with pytest.raises(ConfigError, match="line ends"):
        write_unit("x", ["x"], tmp_path / "a\nExecStartPre=b")


def test_only_a_service_with_a_program_for_alarms_can_gain_privileges(ok, tmp_path):
    options = "service", "install", "node", "--print", "--data", str(tmp_path)
    assert "NoNewPrivileges=yes" in str(ok(*options))
    assert "NoNewPrivileges" not in str(ok(*options, "--alarm-command", "true"))


def test_a_service_keeps_the_folder_of_the_weights_for_pictures(ok, tmp_path, monkeypatch):
    options = "service", "install", "node", "--print", "--data", str(tmp_path)
    monkeypatch.delenv("GOSSIPFL_WEIGHTS", raising=False)
    assert "Environment" not in str(ok(*options))
    monkeypatch.setenv("GOSSIPFL_WEIGHTS", "/opt/my $weights 100%")
    assert '\nEnvironment="GOSSIPFL_WEIGHTS=/opt/my $weights 100%%"\n' in str(ok(*options))


@pytest.mark.parametrize("is_older", [False, True])
def test_an_edited_unit_is_copied_before_it_goes(tmp_path, called, capsys, is_older):
    manager = systemd.Manager(is_system=True)
    text = write_unit("gossipfl node", ["node"], tmp_path)
    manager.write("node", write_unit("gossipfl node", ["other"], tmp_path))
    unit = manager.write("node", text)
    assert not capsys.readouterr().err
    edited = text.replace("Nice=10", "Nice=5")
    if is_older:
        edited = edited.partition("# Checksum")[0]
    unit.write_text(edited)
    manager.write("node", text)
    assert unit.read_text() == text
    assert f"a copy stays in {unit}.kept-1" in capsys.readouterr().err
    unit.write_text(f"{text}Alias=mine.service\n")
    manager.remove("node")
    copies = [path.read_text() for path in sorted(manager.folder.iterdir())]
    assert copies == [edited, f"{text}Alias=mine.service\n"]


def test_secrets_are_in_a_private_file_and_not_in_the_unit(ok, called, admitted, tmp_path):
    unit = tmp_path / ".config/systemd/user/gossipfl-node.service"
    private = unit.with_suffix(".secrets")
    install = "service", "install", "node", "--data", "readings.csv"
    secrets = "--alarm-url", "https://ntfy.example/s3cret", "--peer", "wss://a.example/?key=s3cret"
    printed = CliRunner().invoke(gossipfl, [*install, *secrets, "--print"])
    assert "s3cret" not in printed.output
    assert "--alarm-url can hold a secret" in printed.stderr
    assert not private.exists()
    ok(*install, "--join", "pi.join", *secrets)
    assert "s3cret" not in unit.read_text()
    assert f"EnvironmentFile={private}\n" in unit.read_text()
    assert "--alarm-url https://ntfy.example/s3cret" in private.read_text()
    assert private.read_text().count("s3cret") == 2
    assert private.stat().st_mode & 0o777 == 0o600
    ok(*install)
    assert "EnvironmentFile" not in unit.read_text()
    assert not private.exists()
    ok(*install, *secrets)
    ok("service", "remove", "node")
    assert not private.exists()


def test_a_unit_has_the_documented_flag_for_own_models(ok):
    unit = ok("service", "install", "node", "--print", "--data", "rows.csv", "--no-own-models")
    assert " --no-own-models" in unit
