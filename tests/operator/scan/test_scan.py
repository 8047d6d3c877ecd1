"""Secrets are found wherever they are shipped, and ordinary files give no alarm."""

import gzip
import json
import os
import subprocess
import tarfile
import zipfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from gossipfl.cli.main import gossipfl
from gossipfl.cli.support.secret_arguments import write_variable
from gossipfl.errors import DataError
from gossipfl.node.saved_settings.reading import SavedSettings
from gossipfl.node.saved_settings.writing import write_saved
from gossipfl.operator.scan import files
from gossipfl.operator.scan.files import Finding, Unreadable, scan
from gossipfl.protocol.devices.keyring import keyring_of
from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.security.marks import new_secret
from tests.compatibility.nodes import unpack
from tests.operator.scan.images import entry, page, text

ROOT = Path(__file__).parents[3]
STATES = (
    "state.tar.gz",
    *(f"{x}.tar.xz" for x in ("second", "third", "fourth", "fifth", "sixth", "seventh")),
    *(f"{x}.tar.xz" for x in ("eighth", "ninth", "tenth", "eleventh", "twelfth", "thirteenth")),
)
CODE = print_code(bytes(range(7, 23, 2)) + bytes(range(8)))
PIECE = 64 * 1024


def found(*paths: Path) -> list[tuple[str, str]]:
    """(place, what) of all findings."""
    findings = []
    for each in scan(paths):
        assert isinstance(each, Finding), each
        findings.append((each.place, each.what))
    return findings


def write(path: Path, content: bytes | str) -> Path:
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    return path


def test_what_the_first_release_stored_is_found_by_names_and_formats(tmp_path):
    folder = unpack(tmp_path / "released")
    secrets = {
        str(Path(each.file).relative_to(folder)): each.what
        for each in scan([folder])
        if isinstance(each, Finding)
    }
    keys = {path for path in folder.rglob("*.key") if path.stat().st_size == 32}
    joins = {*folder.rglob("*.join")}
    assert keys
    assert joins
    assert {str(path.relative_to(folder)) for path in keys | joins} <= secrets.keys()
    assert secrets["clusters/home/authority.key"] == "authority key"
    assert secrets["lamp.flash"] == "keys of a microcontroller"


def test_the_metrics_token_is_found_under_any_name_and_in_images(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    CliRunner().invoke(gossipfl, ["service", "monitoring", str(tmp_path / "monitoring")])
    assert found(tmp_path) == [("line 1", "metrics token")] * 2
    token = (tmp_path / "monitoring/metrics-token").read_bytes()
    image = write(tmp_path / "disk.img", bytes(700) + token + bytes(700))
    assert found(image) == [("offset 0x2bc", "metrics token")]


def test_a_metrics_token_without_a_mark_is_found_by_its_name(tmp_path):
    assert found(write(tmp_path / "metrics-token", "Ab-" * 14)) == [("line 1", "metrics token")]
    assert found(write(tmp_path / "metrics-token", "")) == []


def test_the_secret_options_of_a_node_and_of_a_service_are_found(tmp_path):
    address = "https://ntfy.sh/q7c1"
    write_saved(tmp_path, SavedSettings(values={"alarm_url": [address]}, secrets=("alarm_url",)))
    write(tmp_path / "gossipfl-node.secrets", write_variable(["--alarm-url", address]))
    assert {Path(each.file).name: each.what for each in scan([tmp_path])} == {
        "saved.secrets": "secret options",
        "gossipfl-node.secrets": "secret options",
    }


def test_a_marked_key_is_found_under_any_name_and_in_images(tmp_path):
    key = new_secret("authority key")
    assert found(write(tmp_path / "notes.bin", key))[0][1] == "authority key"
    image = write(tmp_path / "disk.img", bytes(512 * 99) + key.ljust(512, b"\0") + bytes(7000))
    assert found(image) == [("offset 0xc600", "authority key")]


def test_passwords_in_the_storage_of_an_esp32_are_found_by_name(tmp_path):
    space = entry(0, 0x01, 1, "nvs.net80211", b"\x01")
    stored = page(
        space, text("sta.ssid", "attic"), text("sta.pswd", "correct horse battery staple")
    )
    image = write(tmp_path / "flash.bin", os.urandom(4096 * 9) + stored + os.urandom(100))
    assert found(image) == [("offset 0x90a0", "sta.pswd in the storage of an ESP32")]
    empty = page(space, text("sta.pswd", ""))
    assert found(write(tmp_path / "new.bin", empty)) == []


@pytest.mark.parametrize(
    ("name", "content", "place", "what"),
    [
        ("main.py", f'\nagent.enrol("{CODE}")\n', "line 2", "enrolment code"),
        ("enrolment", keyring_of(bytes(16)).encode(), "offset 0x0", "keys of a microcontroller"),
        ("a.pem", "\n-----BEGIN EC PRIVATE KEY-----\n" + "Ab1/" * 16, "line 2", "private key"),
        (
            "firmware.bin",
            b"\0\n-----BEGIN PRIVATE KEY-----\\n" + b"Ab1/" * 16,
            "offset 0x2",
            "private key",
        ),
        ("node.toml", "\nmqtt_password = 'hunter22'\n", "line 2", "value of mqtt_password"),
        ("wifi.yaml", "wifi:\n  password: hunter22\n", "line 2", "value of password"),
        ("a.json", '{\n  "api_key": "0a1b2c3d4e"}', "line 2", "value of api_key"),
        ("b.json", '{"a": 1,\n"b": {"c": 1, "psk": "0a1b2c3d4e"}}', "line 2", "value of psk"),
        ("notes.txt", "\nghp_" + "aB3" * 12, "line 2", "token of GitHub"),
        (".env", "\nAWS_ID=AKIA" + "ABCD" * 4, "line 2", "access key of AWS"),
    ],
)
def test_secrets_are_named_with_their_place(tmp_path, name, content, place, what):
    assert found(write(tmp_path / name, content)) == [(place, what)]


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("wifi.yaml", "password: !secret wifi_password\ntoken: ${TOKEN}\npsk: <your key>\n"),
        ("node.toml", 'mqtt_password_file = "/etc/mqtt"\nsecret = "changeme"\n'),
        ("tls.bin", b"\0-----BEGIN PRIVATE KEY-----\0-----END PRIVATE KEY-----\0"),
        ("code.py", 'MAGIC = b"GFLJOIN1"\npassword = ask_for_password()\n'),
        ("guide.md", "aaaqe-ayeau-daoca-jbifq-ydiob-4 gfl1-" + "A" * 46),
        ("package.json", '{\n  "auth-token": "^4.0.0",\n  "token": "4.10.2"}'),
        ("zeros.bin", bytes(10_000)),
        ("device.key", "not a key, but 32 letters of text"[:32]),
    ],
)
def test_examples_and_references_give_no_alarm(tmp_path, name, content):
    assert found(write(tmp_path / name, content)) == []


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is no clone")
def test_this_repository_gives_no_alarm(tmp_path):
    """Except for the released state, whose keys are real and public."""
    listed = subprocess.run(
        ["git", "ls-files", "-z"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False
    ).stdout.split("\0")
    assert "README.md" in listed
    # The list of released signatures has one for a method named `secret`.
    exempt = *STATES, "frozen/documented.json"
    paths = [ROOT / name for name in listed if name and not name.endswith(exempt)]
    assert found(*(path for path in paths if path.is_file())) == []


def test_secrets_on_the_border_of_two_pieces_are_found_once(tmp_path, monkeypatch):
    monkeypatch.setattr(files, "PIECE_BYTES", PIECE)
    for offset in (PIECE - 8192, PIECE - 4096, PIECE - 20, PIECE, PIECE + 1, 3 * PIECE - 10):
        content = bytearray(b" " * (4 * PIECE))
        content[offset - 1 : offset + 32] = f"\n{CODE}\n".encode()
        assert found(write(tmp_path / "long.txt", content)) == [("line 2", "enrolment code")]


def test_archives_are_searched_by_members(tmp_path):
    (tmp_path / "in").mkdir()
    key = write(tmp_path / "in" / "device.key", bytes(range(200, 216)) + bytes(range(100, 116)))
    for name, mode in (("a.tar", "w"), ("a.tar.xz", "w:xz")):
        with tarfile.open(tmp_path / name, mode) as tar:
            tar.add(key, "etc/device.key")
    with zipfile.ZipFile(tmp_path / "a.zip", "w", zipfile.ZIP_DEFLATED) as zipped:
        zipped.write(key, "etc/device.key")
    for name in ("a.tar", "a.tar.xz", "a.zip"):
        (finding,) = scan([tmp_path / name])
        assert finding.file == f"{tmp_path / name}!etc/device.key"
    packed = write(tmp_path / "disk.img.gz", gzip.compress(bytes(512) + new_secret("device key")))
    assert found(packed) == [("offset 0x200", "device key")]


def test_damaged_and_endless_archives_are_reported_and_do_not_stop_the_search(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(files, "UNPACKED_MAX", 1024**2)
    write(tmp_path / "bomb.gz", gzip.compress(bytes(3 * 1024**2)))
    write(tmp_path / "cut.gz", gzip.compress(os.urandom(1000))[:500])
    write(tmp_path / "z.py", CODE)
    os.mkfifo(tmp_path / "pipe")
    *bad, good = scan([tmp_path])
    assert [Path(each.file).name for each in bad] == ["bomb.gz", "cut.gz"]
    assert all(isinstance(each, Unreadable) for each in bad)
    assert isinstance(good, Finding)


def test_the_command_names_remedies_and_never_prints_a_secret(tmp_path):
    write(tmp_path / "main.py", CODE)
    write(tmp_path / "node.toml", "password = 'hunter22'")

    def run(*arguments: str) -> tuple[int, str]:
        result = CliRunner().invoke(gossipfl, ["scan", str(tmp_path), *arguments])
        assert CODE not in result.output
        assert "hunter22" not in result.output
        return result.exit_code, result.output

    status, output = run()
    assert status == 1
    assert "main.py, line 1: enrolment code\n    remove it" in output
    status, output = run("--json", "--exclude", "*.toml")
    assert status == 1
    assert [each["what"] for each in json.loads(output)] == ["enrolment code"]
    assert run("--exclude", "*.toml", "--exclude", "main*") == (0, "nothing found\n")


def test_a_missing_path_is_an_error(tmp_path):
    with pytest.raises(DataError, match="does not exist"):
        found(tmp_path / "none")
