"""The command line: its output, and errors of one line that name a remedy."""

import errno
import os
import re
import socket
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import attrs
import click
import numpy as np
import pytest
from click.testing import CliRunner

from gossipfl.cli import main as cli
from gossipfl.cli import node
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.common.options import flag_of
from gossipfl.config import KEYS, NodeConfig
from gossipfl.errors import ConfigError, StateError
from gossipfl.node.settings import given_config
from gossipfl.operator.directory import Operator
from gossipfl.protocol.security.admission import open_with
from gossipfl.protocol.security.identity import DeviceKey, decode_public, encode_public
from gossipfl.runtime.state.home import Home


@pytest.fixture
def cluster(ok) -> None:
    ok("cluster", "create", "home", "--features", "3", "--classes", "2")


@pytest.fixture
def readings(tmp_path) -> Path:
    rng = np.random.default_rng(0)
    rows = [f"{a:.3f},{b:.3f},{c:.3f},{int(a > 0)}" for a, b, c in rng.normal(size=(60, 3))]
    path = tmp_path / "readings.csv"
    path.write_text("\n".join(["a,b,c,y", *rows]) + "\n")
    return path


def test_the_costs_of_a_large_model_are_shown_when_it_is_created(ok):
    created = ok("cluster", "create", "big", "--features", "784", "--hidden", "1200")
    assert " MB of memory, and sends about 21 kB in each exchange" in created
    assert "too large for microcontrollers. Up to 51,200 parameters suit" in created
    assert "is large" not in ok("cluster", "create", "small", "--features", "784")


def test_an_operator_can_create_admit_show_and_revoke(ok, tmp_path):
    created = ok("cluster", "create", "home", "--features", "3", "--classes", "2")
    assert str(tmp_path / ".gossipfl" / "clusters" / "home") in created
    assert "Model: 3 inputs, Dense1 32, ReLU, Dense2 2; 194 parameters" in created
    key = ok("key").strip()
    assert ok("key").strip() == key
    admitted = ok("cluster", "admit", "pi", "--public-key", key, "--role", "seed")
    assert admitted == (
        "Wrote pi.join. Copy it to pi, and run there\n      gossipfl seed --join pi.join\n"
        "If the seed reaches no member, restart one node with --peer SEED:7411 --save\n"
    )
    device = Home(tmp_path / ".gossipfl" / "node").device_key()
    admission = open_with(device, (tmp_path / "pi.join").read_bytes())
    assert decode_public(key) == device.public
    shown = ok("cluster", "show")
    assert re.search(rf"pi +1 +seed +{key} *\n", shown)
    assert "revoked" not in shown
    assert ok("cluster", "revoke", "pi").startswith("pi is revoked.\nWrote revocations")
    assert re.search(rf"pi +1 +seed +{key} +revoked", ok("cluster", "show"))
    again = ok("cluster", "admit", "pi", "--public-key", key, "--output", "second.join")
    assert "second.join" in again
    assert len(admission.certificate) < 300


def test_written_files_are_private(ok, cluster, tmp_path):
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    ok("cluster", "revoke", "pi", "--output", "list")
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "pi.join", tmp_path / "list")} == {
        0o600
    }


def test_a_cluster_can_take_its_columns_from_a_file(ok, readings):
    created = ok("cluster", "create", "home", "--like", str(readings), "--linear")
    assert "Model: 3 inputs, Dense1 2; 8 parameters" in created


@pytest.mark.parametrize(
    ("flags", "agreed"),
    [((), "feature"), (("--trust", "open"), "local:feature"),
     (("--trust", "open", "--standardise", "feature"), "feature")],
)  # fmt: skip
def test_in_open_clusters_each_node_uses_its_own_statistics(ok, tmp_path, flags, agreed):
    ok("cluster", "create", "home", "--features", "3", "--classes", "2", *flags)
    manifest = Operator(tmp_path / ".gossipfl" / "clusters" / "home").manifest
    assert isinstance(manifest, Manifest)
    assert manifest.standardise == agreed


def test_private_clusters_have_their_own_default_settings(ok, tmp_path):
    said = ok(
        *("cluster", "create", "home", "--features", "3", "--classes", "2"),
        *("--privacy", "epsilon=8,alone"),
    )
    assert "of 100 rows that a device has, others can find at most 25" in said
    manifest = Operator(tmp_path / ".gossipfl" / "clusters" / "home").manifest
    assert isinstance(manifest, Manifest)
    assert manifest.privacy == Privacy(epsilon=8, alone=True)
    assert (manifest.standardise, manifest.layers, manifest.keep_ratio) == ("row", (), 0.1)


def test_a_terminal_shows_the_terms_of_a_private_cluster(ok, readings, monkeypatch):
    ok("cluster", "create", "home", "--like", str(readings), "--privacy", "epsilon=8,alone")
    terminal = SimpleNamespace(stdout=SimpleNamespace(isatty=lambda: True))
    monkeypatch.setattr("gossipfl.cli.cluster.sys", terminal)
    assert "differential privacy: epsilon=8,alone" in ok("cluster", "show")


def test_the_inputs_of_a_private_cluster_are_scaled_by_the_example_file(ok, readings, tmp_path):
    ok("cluster", "create", "home", "--like", str(readings), "--privacy", "epsilon=8,alone")
    manifest = Operator(tmp_path / ".gossipfl" / "clusters" / "home").manifest
    assert isinstance(manifest, Manifest)
    assert manifest.standardise == "example"
    assert len(manifest.schema.input_scale) == manifest.schema.width
    assert manifest.schema.independent


def test_long_keys_are_shown_completely(ok, cluster, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    key = encode_public(DeviceKey.generate().public)
    name = "a-device-with-a-name-of-45-characters-in-all"
    ok("cluster", "admit", name, "--public-key", key, "--output", "x.join")
    assert key in ok("cluster", "show")


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["create", "two words", "--features", "3"], "cluster is 1 to 63 letters"),
        (["create", "..", "--features", "3"], "cluster is 1 to 63 letters"),
        (["create", "x", "--classes", "3"], "Name a file with the same columns with --like FILE"),
        (
            ["create", "x", "--features", "3", "--like", "f"],
            "--like cannot be combined with --features",
        ),
        (["create", "x", "--like", "none.csv"], "none.csv"),
        (
            ["create", "x", "--features", "3", "--privacy", "epsilon=3", "--trust", "open"],
            "add `,alone`",
        ),
        (
            ["create", "x", "--features", "3", "--privacy", "epsilon=8,alone", "--momentum", "0.5"],
            "such as --class-weights",
        ),
        (["create", "x", "--features", "3", "--seed", "-1"], "seed must be a whole number from 0"),
        (["create", "x", "--features", "3", "--keep-ratio", "0"], "keep_ratio is above 0"),
        (["create", "x", "--features", "3", "--hidden", "900000"], "at most 1,000,000 parameters"),
        (["create", "x", "--features", "3", "--hidden", "0"], "positive integer"),
        (["create", "x", "--features", "3", "--classes", "1"], "2 to 1000 classes"),
        (["create", "x", "--features", "3", "--basis", "fft"], "fft"),
        (["create", "x", "--features", "3", "--standardise", "channel:2"], "channel:2"),
        (["create", "home", "--features", "3"], "already contains a cluster; choose another name"),
        (["admit", "pi", "--public-key", "gfl1-short"], "copy all of it"),
        (["revoke", "pi"], "no device named pi is admitted; see `gossipfl cluster show`"),
        (["show", "--cluster", "other"], "contains no cluster: create one with"),
        (["show", "--cluster", "./here"], "cannot read here|here contains no cluster"),
    ],
)
def test_operator_errors_are_one_line(refused, cluster, arguments, said):
    assert re.search(said, refused("cluster", *arguments))


def test_admission_errors_are_one_line(ok, refused, cluster):
    key, other = (encode_public(DeviceKey.generate().public) for _ in range(2))
    assert "name must be" in refused("cluster", "admit", "a b", "--public-key", key)
    assert "a to z" in refused("cluster", "admit", "泵一号", "--public-key", key)
    assert "valid_days" in refused(
        "cluster", "admit", "a", "--public-key", key, "--valid-days", "0"
    )
    typo = key[:-1] + ("A" if key[-1] != "A" else "B")
    assert "typo" in refused("cluster", "admit", "a", "--public-key", typo)
    ok("cluster", "admit", "a", "--public-key", key)
    assert "another key" in refused("cluster", "admit", "a", "--public-key", other)


def test_a_device_can_be_admitted_again_if_its_join_file_was_not_written(ok, refused, cluster):
    command = ("cluster", "admit", "pi", "--public-key", ok("key").strip(), "--output")
    assert "cannot write none/pi.join" in refused(*command, "none/pi.join")
    ok(*command, "pi.join")


def test_commands_need_the_name_of_one_of_several_clusters(ok, refused, cluster):
    ok("cluster", "create", "work", "--features", "3", "--directory", "elsewhere/work")
    ok("cluster", "create", "hut", "--features", "3")
    assert refused("cluster", "show").endswith("(known here: home, hut)")
    assert "cluster hut," in ok("cluster", "show", "--cluster", "hut")
    assert "cluster work," in ok("cluster", "show", "--cluster", "elsewhere/work")


@pytest.mark.parametrize("arguments", [["--veiw", "3"], ["--view", "x"], ["--events", "loud"]])
def test_invalid_flags_are_usage_errors(run, arguments):
    status, _, errors = run("node", *arguments)
    assert status == 2
    assert "Usage: gossipfl node" in errors


def test_limits_of_training_settings_name_the_flag(run):
    status, _, errors = run("cluster", "create", "x", "--features", "3", "--learning-rate", "99")
    assert status == 2
    assert "'--learning-rate': 99.0 is not in the range 0<x<=10" in errors


def test_every_key_is_a_flag_with_help():
    shown = CliRunner().invoke(node.command, ["--help"]).output
    for attribute in attrs.fields(NodeConfig):
        assert flag_of(attribute.name) in shown
        assert " ".join(attribute.metadata["help"].split()[:3]) in re.sub(r"\s+", " ", shown)


@pytest.mark.parametrize("key", KEYS)
def test_every_flag_reaches_its_setting(key):
    given = {
        "state": ("x", Path("x")),
        "data": ("x", Path("x")),
        "columns": ("warm=Temp (°C)", (("warm", "Temp (°C)"),)),
        "labels": ("1=open", (("1", "open"),)),
        "unit": ("power=kW", (("power", "kW"),)),
        "missing": ("temp=-50", (("temp", "-50"),)),
        "separator": ("tab", "tab"),
        "decimal": (",", ","),
        "encoding": ("cp1250", "cp1250"),
        "sheet": ("Log", "Log"),
        "where": ("room=hall", (("room", "hall"),)),
        "role": ("load=cause", (("load", "cause"),)),
        "silence": ("10 min", "10 min"),
        "day_first": (None, False),
        "time_zone": ("Europe/Berlin", "Europe/Berlin"),
        "flower": ("app:app", "app:app"),
        "numpy_client": ("app:make", "app:make"),
        "sklearn": ("app:make", "app:make"),
        "torch": ("app:make", "app:make"),
        "environment": ("rig:make", "rig:make"),
        "explore": (None, False),
        "run_config": ("lr=0.1", ("lr=0.1",)),
        "node_config": ("partition-id=3", ("partition-id=3",)),
        "listen": (":9", ":9"),
        "listen_web": (":9", ":9"),
        "peer": ("h:9", ("h:9",)),
        "web_authority": ("ca.pem", Path("ca.pem")),
        "mdns": (None, False),
        "interface": ("10.0.0.1", ("10.0.0.1",)),
        "hints": (None, False),
        "own_offsets": (None, False),
        "share_summaries": (None, False),
        "forget_before": ("2026-03-01", "2026-03-01"),
        "advertise": ("h:9", ("h:9",)),
        "probe_timeout_s": ("0.5", 0.5),
        "page": ("[::1]:9", "[::1]:9"),
        "page_password_file": ("secret", Path("secret")),
        "anomalies": ("", True),
        "target": ("power", "power"),
        "without": ("door", ("door",)),
        "hidden": ("64", (64,)),
        "privacy": ("epsilon=3", "epsilon=3"),
        "secure_aggregation": ("", True),
        "machine": ("room2", ("room2",)),
        "preset": ("wan", "wan"),
        "require": ("privacy", ("privacy",)),
        "allow_downgrade": ("", True),
        "unused_rows": ("", True),
        "topology": ("torus", "torus"),
        "train_when": ("charging, 22:00-06:00", "charging, 22:00-06:00"),
        "alarm": ("clogged for 10 min", ("clogged for 10 min",)),
        "alarm_url": ("https://ntfy.example/pumps", ("https://ntfy.example/pumps",)),
        "alarm_receiver": ("guard=https://ntfy.example/a", ("guard=https://ntfy.example/a",)),
        "alarm_repeat_interval": ("1 h", "1 h"),
        "alarm_group_wait": ("30 s", "30 s"),
        "alarm_quiet_hours": ("Sat,Sun 22:00-09:00", ("Sat,Sun 22:00-09:00",)),
        "alarm_hide_values": ("", True),
        "page_url": ("https://home.example/pi", "https://home.example/pi"),
        "alarm_command": ("./tell", "./tell"),
        "mqtt": ("localhost", "localhost"),
        "mqtt_user": ("pi", "pi"),
        "mqtt_password_file": ("secret", Path("secret")),
        "mqtt_authority": ("ca.pem", Path("ca.pem")),
        "mqtt_plain": (None, False),
        "hide_predictions": ("", True),
        "validation": ("0.5", 0.5),
        "drift_warning": ("0.5", 0.5),
        "view_max": ("9", 9),
        "bytes_per_day": ("1000000", 1_000_000),
        "max_message_bytes": ("350", 350),
        "prefer_seed": ("", True),
        **dict.fromkeys(("selection", "rule", "scheme"), ("own.py:Own", "own.py:Own")),
    }
    text, value = given.get(key, ("3", 3))
    flag = key.replace("_", "-")
    arguments = [f"--no-{flag}"] if text is None else [f"--{flag}", *filter(None, [text])]
    context = node.command.make_context("node", arguments)
    flags = {name: each for name, each in context.params.items() if name in KEYS}
    assert getattr(given_config(None, flags), key) == value


def test_a_first_node_on_folders_is_told_their_target(refused, tmp_path):
    (tmp_path / "parts" / "good").mkdir(parents=True)
    assert "--target folder1" in refused("node", "--data", str(tmp_path / "parts"), "--no-mdns")
    assert "folder1" not in refused("node", "--data", "x.csv", "--no-mdns")


def test_a_seed_without_admission_is_sent_to_an_invitation_first(refused):
    line = refused("seed", "--no-mdns")
    assert line.index("cluster invite --role seed") < line.index("cluster admit")
    assert line.count("--role seed") == 2


def test_a_device_without_admission_shows_its_key_and_the_next_command(refused, ok):
    line = refused("node", "--data", "x.csv")
    assert ok("key").strip() in line
    assert "in no cluster yet" in line
    assert "gossipfl cluster admit" in line
    assert "--join" in line


def test_node_errors_are_one_line(refused, ok, cluster, readings, tmp_path):
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    (tmp_path / "node.toml").write_text("veiw = 3\n")
    (tmp_path / "late.toml").write_text('listen = "nowhere"\n')
    (tmp_path / "junk.join").write_bytes(b"junk")
    stranger = encode_public(DeviceKey.generate().public)
    ok("cluster", "admit", "other", "--public-key", stranger)
    for arguments, said in [
        (["--config", "none.toml"], "cannot read none.toml: No such file"),
        (["--config", "node.toml"], "node.toml: unknown key 'veiw'; did you mean 'view'?"),
        (["--config", "late.toml"], "late.toml: listen: address 'nowhere' has no port"),
        (["--listen", "nowhere"], "--listen: address 'nowhere' has no port"),
        (["--peer", "a:1", "--peer", "b"], "--peer: address 'b' has no port"),
        (["--peer", "https://a/mesh"], "--peer: address 'https://a/mesh': write wss://HOST/PATH"),
        (["--listen-web", "web"], "--listen-web: address 'web' has no port"),
        (["--advertise", "wss://a/mesh"], "--advertise: address 'wss://a/mesh' has no port"),
        (["--view", "0"], "the command line: 'view' must be >= 1"),
        (["--preset", "moon"], "the command line: 'preset' must be in"),
        (["--join", "none.join"], "cannot read none.join"),
        (["--join", "junk.join"], "this is not a join file"),
        (["--join", "other.join"], "for another device"),
    ]:
        assert said in refused("node", "--events", "none", *arguments)


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ([], "say what to learn from: --data FILE"),
        (["--data", "none.csv"], "none.csv"),
        (["--data", "short.csv"], "short.csv"),
    ],
)
def test_data_errors_are_one_line(refused, ok, cluster, tmp_path, arguments, said):
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    (tmp_path / "short.csv").write_text("a,b,y\n1,2,0\n")
    assert said in refused("node", "--events", "none", "--join", "pi.join", *arguments)


def test_errors_of_a_running_node_are_one_line(refused, ok, readings):
    ok("cluster", "create", "home", "--like", str(readings))
    ok("cluster", "admit", "pi", "--public-key", ok("key").strip())
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        line = refused(
            *("node", "--join", "pi.join", "--data", str(readings), "--events", "none"),
            *("--no-mdns", "--listen", f"127.0.0.1:{port}"),
        )
    assert f"port {port} on 127.0.0.1 is in use" in line


def test_status_without_a_running_node_is_one_line(refused):
    assert "no node runs in" in refused("status")
    assert "Start one with `gossipfl node`" in refused("status", "--json")
    line = refused("gateway", "status")
    assert line.startswith("no gateway runs in")
    assert "Start one with `gossipfl gateway run`" in line


def test_the_installed_program_reports_errors_in_the_same_way(tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "gossipfl", "status", "--state", str(tmp_path / "s")],
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.startswith("gossipfl: no node runs")
    assert done.stderr.count("\n") == 1


def fail_with(error: BaseException) -> click.Command:
    @click.command()
    def command() -> None:
        raise error

    return command


@pytest.mark.parametrize(
    ("error", "status", "said"),
    [
        (ConfigError("do this"), 2, "gossipfl: do this\n"),
        (ExceptionGroup("", [StateError("do that")]), 2, "gossipfl: do that\n"),
        (ExceptionGroup("", [ExceptionGroup("", [StateError("a"), ConfigError("b")])]), 2, "a\n"),
        (MemoryError(), 1, f"{cli.NO_MEMORY}\n"),
        (ExceptionGroup("", [MemoryError()]), 1, f"{cli.NO_MEMORY}\n"),
        (OSError(errno.ENOMEM, "Cannot allocate memory"), 1, f"{cli.NO_MEMORY}\n"),
        (KeyboardInterrupt(), 130, ""),
        (BaseExceptionGroup("", [KeyboardInterrupt(), StateError("x")]), 130, ""),
    ],
)
def test_each_kind_of_error_has_its_exit_status(run, monkeypatch, error, status, said):
    monkeypatch.setattr(cli, "gossipfl", fail_with(error))
    ended, _, errors = run()
    assert ended == status
    assert errors.endswith(said)


@pytest.mark.parametrize(
    "error", [ValueError("a bug"), ExceptionGroup("", [StateError("x"), ValueError("a bug")])]
)
def test_bugs_are_not_hidden(run, monkeypatch, error):
    monkeypatch.setattr(cli, "gossipfl", fail_with(error))
    with pytest.raises(ValueError, match="a bug"):
        run()


def test_a_crash_ends_with_its_cause_however_deep_its_groups_are(run, monkeypatch, capsys):
    error = OSError("the cause")
    error.__context__ = KeyError("before it")
    for _ in range(15):
        error = ExceptionGroup("", [error])
    monkeypatch.setattr(cli, "gossipfl", fail_with(ExceptionGroup("", [error, TypeError("too")])))
    with pytest.raises(OSError, match="the cause") as caught:
        run()
    assert isinstance(caught.value.__context__, KeyError)
    assert "TypeError: too" in capsys.readouterr().err


@pytest.mark.parametrize("chosen", [None, "4"])
def test_numpy_uses_one_thread_unless_the_user_chooses(run, monkeypatch, chosen):
    monkeypatch.setattr("os.environ", {} if chosen is None else {"OPENBLAS_NUM_THREADS": chosen})
    found = []
    monkeypatch.setattr(cli, "gossipfl", lambda: None)
    monkeypatch.setattr(
        cli.gossipfl, "main", lambda **_: found.append(os.environ["OPENBLAS_NUM_THREADS"]), False
    )
    run()
    assert found == [chosen or "1"]
