"""The list of processes shows no secret of a command."""

import os
import shlex
import subprocess
import sys

import psutil
import pytest

from gossipfl.cli.support.secret_arguments import (
    VARIABLE,
    mask_secrets,
    protect_arguments,
    write_variable,
)

pytestmark = pytest.mark.smoke


@pytest.mark.parametrize(
    ("given", "shown"),
    [
        ("node --join abc --save", "node --join *** --save"),
        ("node --join=abc --target y", "node --join=*** --target y"),
        ("node GFLI1-abc", "node *********"),
        ("watch --alarm-url é --alarm-receiver a=b", "watch --alarm-url ** --alarm-receiver ***"),
        ("node --run-config k=v --node-config=k=v", "node --run-config *** --node-config=***"),
        ("data record rtsp://c/k --state s", "data record ********** --state s"),
        ("node --data=a://b?c=d --mqtt u:p@h", "node --data=********* --mqtt *****"),
        ("node --data log.csv --peer pi:7411", "node --data log.csv --peer pi:7411"),
    ],
)
def test_values_that_can_hold_a_secret_are_masked(given, shown):
    assert b" ".join(mask_secrets(given.split())).decode() == shown


@pytest.mark.long
@pytest.mark.skipif(sys.platform == "win32", reason="Windows shows no arguments to other users")
@pytest.mark.parametrize(
    "start", [("-m", "gossipfl"), ("-c", "import gossipfl.__main__ as m; m.main()")]
)
def test_a_running_node_shows_no_secret(start, tmp_path):
    command = [sys.executable, *start, "node", "--target", "y", "--state", str(tmp_path / "é")]
    command += ["--no-mdns", "--listen", "127.0.0.1:0", "--events", "json"]
    secret = "http://127.0.0.1:9/s3cret"
    with subprocess.Popen([*command, "--alarm-url", secret], stdout=subprocess.PIPE) as node:
        try:
            assert any(b"node.ready" in line for line in node.stdout)
            shown = psutil.Process(node.pid).cmdline()
            assert psutil.Process(node.pid).name().lower().startswith("python")
        finally:
            node.kill()
    assert " ".join(shown).strip() == " ".join([*command, "--alarm-url", "*" * len(secret)])


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
@pytest.mark.parametrize("environment", [{}, {"LC_CTYPE": "C", "HOME": "/"}])
def test_secrets_are_hidden_without_an_environment(environment, tmp_path):
    program = tmp_path / "gossipfl"
    program.write_text(
        f"#!{sys.executable}\n"
        "import os, sys\n"
        "from gossipfl.cli.support.secret_arguments import protect_arguments\n"
        "protect_arguments()\n"
        "print(*(open(f'/proc/self/{x}').read() for x in ('comm', 'cmdline')), sys.argv[-1])\n"
    )
    program.chmod(0o700)
    output = subprocess.check_output([program, "--join", "abc"], env=environment, text=True)
    shown = output.replace("\0", " ").split()
    assert shown == ["gossipfl", sys.executable, str(program), "--join", "***", "abc"]


def test_a_service_gets_its_secrets_as_arguments_and_passes_them_to_no_child(monkeypatch):
    secrets = ["--alarm-url", "https://a.example/%41 \"b\" $c \\ 'd'\né\udcff"]
    (setting,) = shlex.split(write_variable(secrets))
    monkeypatch.setenv(*setting.split("=", 1))
    monkeypatch.setattr(sys, "argv", ["gossipfl", "node"])
    protect_arguments()
    assert sys.argv == ["gossipfl", "node", *secrets]
    assert VARIABLE not in os.environ
