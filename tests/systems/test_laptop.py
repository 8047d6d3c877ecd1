"""What owners do on a laptop with Windows or macOS; see `computers` for the system that runs."""

import json
import os
import shutil
import subprocess
import urllib.request
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.equipment.mosquitto import NO_BROKER, TOOLS, free_port, mosquitto
from tests.loopback.computers import until
from tests.systems.computers import HERE, ROOT, WINE_PYTHON, Computer

ROWS = "--data readings.csv"
TASK = f"{ROWS} --target activity"
NODE = "node --no-mdns --events json --listen 127.0.0.1"
PASSPHRASE = "--passphrase-file passphrase"
FAULTS = """events = [
    {at_s = 1, do = "pause", nodes = [0]},
    {at_s = 2, do = "resume", nodes = [0]},
    {at_s = 3, do = "kill", nodes = [1]},
    {at_s = 4, do = "restart", nodes = [1]},
]"""


def with_files(computer: Computer) -> Computer:
    for name in ("readings.csv", "new.csv"):
        shutil.copy(ROOT / "examples" / name, computer.home)
    (computer.home / "passphrase").write_text("seven quiet pumps by the river")
    return computer


@pytest.fixture
def laptop(tmp_path):
    # On Wine's other drive, paths such as /proc would exist.
    drive = Path(os.environ["WINEPREFIX"], "drive_c") if WINE_PYTHON else tmp_path
    with TemporaryDirectory(prefix="an owner ", dir=drive) as home:
        yield with_files(Computer(Path(home), is_laptop=True))


@pytest.fixture
def device(tmp_path):
    return with_files(Computer(tmp_path / "device"))


@pytest.fixture
def peer(laptop, device):
    """The device runs a cluster, whose key the laptop restores. Yields the options to reach it."""
    port = free_port()
    options = f"--no-mdns --peer 127.0.0.1:{port}"
    with device.running(f"{NODE}:{port} {TASK}") as first:
        first.event("training.started")
        device.run(f"cluster backup key.backup {PASSPHRASE}")
        shutil.copy(device.home / "key.backup", laptop.home)
        laptop.run(f"cluster restore key.backup {PASSPHRASE} {options}")
        yield options


def status_of(computer: Computer) -> dict:
    return json.loads(computer.run("status --json"))


def has_learnt_with_others(line: str) -> bool:
    event = json.loads(line) if '"event": "round"' in line else {}
    return bool(event.get("exchanges")) and (event["accuracy"] or 0) > 0.8


def test_keys_locks_sockets_and_help_work(laptop):
    shutil.copy(HERE / "inside.py", laptop.home)
    laptop.python("inside.py")


@pytest.mark.long
def test_it_restores_a_backup_invites_learns_and_revokes(laptop, device, peer, tmp_path):
    second = with_files(Computer(tmp_path / "second"))
    joining = device.run("cluster invite --no-mdns").strip()
    with laptop.running(f"{NODE}:0 {ROWS} --join {joining}") as own:
        assert own.event("node.starting")["kernels"] == "Numba"
        own.event("exchange.first")
        invitation = laptop.run("cluster invite --no-mdns").strip()
        with second.running(f"{NODE}:0 {ROWS} --join {invitation}") as invited:
            invited.event("exchange.first")
            laptop.run(f"cluster revoke {invited.event('node.starting')['name']} {peer}")
            invited.event("node.revoked")
        until(lambda: any(map(has_learnt_with_others, own.lines)))
        assert status_of(laptop)["memory_bytes"] > 10**7
    own.event("node.stopping")
    assert own.process.returncode == 0


@pytest.mark.soak
def test_it_manages_and_watches_a_cluster_without_a_node(laptop, device, peer, tmp_path):
    second = with_files(Computer(tmp_path / "second"))
    with laptop.running(f"cluster invite {peer}") as inviting:
        (invitation,) = (x for x in inviting.wait_for("gfli1-").split() if "gfli1-" in x)
        with second.running(f"{NODE}:0 {ROWS} --join {invitation}") as invited:
            invited.event("exchange.first")
    name = status_of(device)["name"]
    assert name in laptop.run(f"watch --text {peer}")
    port = free_port()
    with laptop.running(f"watch --page 127.0.0.1:{port} {peer}") as watching:
        watching.wait_for(f"http://127.0.0.1:{port}")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://127.0.0.1:{port}/") as page:
            assert b"<html" in page.read()
    log = device.home / ".gossipfl/node/events.jsonl"
    laptop.run(f"cluster define --hidden 7 --yes --now {peer}")
    until(lambda: log.read_text().count('"definition.used"') > 1)


@pytest.mark.soak
def test_it_makes_and_removes_a_cluster(laptop, device):
    laptop.run("cluster create plant --like readings.csv --target activity")
    laptop.run(f"cluster admit pump --public-key {device.run('key').strip()} --no-mdns")
    assert "pump" in laptop.run("cluster show")
    assert "plant" in laptop.run("cluster list")
    laptop.run(f"cluster backup key.backup {PASSPHRASE}")
    laptop.run("cluster remove plant --yes")
    assert not (laptop.home / ".gossipfl/clusters/plant").exists()


@pytest.mark.soak
def test_its_model_gives_the_same_answers_on_a_device(laptop, device):
    laptop.run(f"train {TASK} --output my.model")
    shutil.copy(laptop.home / "my.model", device.home)
    answers = device.run("predict new.csv --model my.model")
    assert laptop.run("predict new.csv --model my.model") == answers
    rows = (laptop.home / "new.csv").read_text()
    assert laptop.run("predict - --model my.model", typed=rows) == answers
    scores = json.loads(laptop.run("evaluate readings.csv --model my.model --json"))
    assert scores["accuracy"] > 0.85
    for computer in (laptop, device):
        computer.run("export model.h --to c --model my.model")
    assert (laptop.home / "model.h").read_text() == (device.home / "model.h").read_text()


@pytest.mark.soak
def test_it_compares_replays_and_simulates(laptop):
    header, *rows = (laptop.home / "readings.csv").read_text().splitlines(keepends=True)
    (laptop.home / "logs").mkdir()
    for number in range(2):
        (laptop.home / f"logs/pump{number}.csv").write_text("".join([header, *rows[number::2]]))
    assert "pump1" in laptop.run("compare logs --target activity --rounds 10")
    hours = [f"2026-03-{1 + x // 24:02} {x % 24:02}:00,{4 + x * x % 17 / 10}" for x in range(240)]
    (laptop.home / "room.csv").write_text("\n".join(["time,air", *hours]))
    assert "room" in laptop.run("replay room.csv --time-zone Europe/Berlin")
    assert "fedavg" in laptop.run(f"simulate 3 {TASK} --rounds 5 --sweep baseline=gossip,fedavg")


@pytest.mark.soak
def test_a_swarm_survives_faults(laptop):
    (laptop.home / "faults.toml").write_text(FAULTS)
    laptop.run(f"swarm 2 {TASK} --rounds 10 --faults faults.toml --keep kept")
    logs = [path.read_text() for path in laptop.home.glob("kept/*/events.jsonl")]
    assert ["node.stopping" in log for log in logs] == [True, True]


@pytest.mark.soak
@pytest.mark.parametrize("name", ["wearables", "rooms"])
def test_the_demo_runs(laptop, name):
    assert json.loads(laptop.run(f"demo {name} --json"))


@pytest.mark.soak
@pytest.mark.skipif(None in TOOLS, reason=NO_BROKER)
def test_a_node_records_mqtt_also_after_a_crash_and_is_erased(laptop, tmp_path):
    port = free_port()
    state = laptop.home / ".gossipfl/node"
    node = f"{NODE}:0 --data mqtt://127.0.0.1:{port}/room/# --row-s 1"

    def is_recorded(value: str) -> bool:
        publish = "mosquitto_pub", "-h", "127.0.0.1", "-p", str(port), "-t", "room/air", "-m", value
        subprocess.run(publish, check=True)
        return any(value in path.read_text() for path in state.glob("latest/*.csv"))

    with mosquitto(tmp_path, port, "allow_anonymous true"):
        with laptop.running(node) as crashing:
            until(lambda: is_recorded("4.25"))
            crashing.process.kill()
        with laptop.running(node):
            until(lambda: is_recorded("5.75"))
            assert "another gossipfl runs" in laptop.run(node, status=2)
    saved = "".join(path.read_text() for path in state.glob("recording/*.csv"))
    assert "4.25" in saved
    assert "5.75" in saved
    laptop.run("leave --erase --yes")
    assert not [*state.rglob("*.csv"), *state.glob("device.key")]
