"""Fault scripts on real processes: the faults happen, and the record of the run lists them."""

import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.lab.swarm.evaluation import Evaluator
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.record import Result
from gossipfl.lab.swarm.run import Convergence, run_swarm
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.tasks.reading import read
from gossipfl.topologies.complete import Complete
from gossipfl.transports.fault_scripts.script import parse_script

NODES: Final = 3
PATIENCE_S: Final = 300.0
JUMP_S: Final = 20 * 365 * 86_400
MANIFEST: Final = Manifest(
    cluster="faults", schema=Schema(columns=3, target="y", classes=("0", "1")), keep_ratio=0.3
)
SCRIPT: Final = [
    {"at_s": 0.5, "do": "kill", "nodes": [1]},
    {"at_s": 0.5, "do": "pause", "nodes": [2]},
    {"at_s": 1.0, "do": "resume", "nodes": [2]},
    {"at_s": 1.0, "do": "clock", "nodes": [0], "jump_s": JUMP_S},
    {"at_s": 1.2, "do": "restart", "nodes": [1]},
]


@pytest.fixture
def directory() -> Iterator[Path]:
    """A short path, since the path of a Unix socket is limited to about 100 bytes."""
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as path:
        yield Path(path)


def make_swarm(directory: Path) -> Swarm:
    for number in range(NODES):
        rng = np.random.default_rng(number)
        targets = rng.integers(0, 2, 60)
        points = rng.normal(size=(60, 3)) + targets[:, None]
        np.savez(directory / f"{number}.npz", X=points.astype("f4"), y=targets)
    return Swarm(directory, MANIFEST, from_files([directory / f"{i}.npz" for i in range(NODES)]))


def events(member: Member, kind: str) -> list[dict[str, Any]]:
    found = [json.loads(line) for line in member.events.read_text().splitlines()]
    return [event for event in found if event["event"] == kind]


async def run(swarm: Swarm) -> Result:
    script = parse_script({"events": SCRIPT}, "the test")
    swarm.link_by_topology(Complete())
    judge = Evaluator(MANIFEST, read(swarm.directory / "0.npz", schema=MANIFEST.schema))
    flags, rounds = ("--interval-s", "0.1"), Convergence(rounds_min=10, rounds_max=20)
    with trio.fail_after(PATIENCE_S):
        result, _, _ = await run_swarm(
            swarm, judge, rounds, flags, "test", trio.lowlevel.checkpoint, script
        )
    return result


@pytest.mark.long
async def test_a_fault_script_is_executed_and_reported(directory: Path) -> None:
    swarm = make_swarm(directory)
    result = await run(swarm)
    reported = [(happened.what, happened.time_s) for happened in result.faults]
    assert [what for what, _ in reported] == [
        "kill 1",
        "pause 2",
        "resume 2",
        f"clock 0 by +{JUMP_S:g} s",
        "restart 1",
    ]
    assert all(time_s >= event["at_s"] for (_, time_s), event in zip(reported, SCRIPT, strict=True))
    # The killed node logged no stop; after its restart it resumed from its stored state.
    one = swarm.members[1]
    assert len(events(one, "node.starting")) == 2
    assert len(events(one, "node.stopped")) == 1
    # Only the events of that node show the jump of its clock.
    for member in swarm.members:
        (stop,) = events(member, "node.stopping")
        (first, *_) = events(member, "node.starting")
        assert (stop["time_s"] - first["time_s"] > JUMP_S) == (member is swarm.members[0])
    assert result.names == ("node-0", "node-1", "node-2")
    assert min(result.rounds) >= 10
    assert json.loads(result.as_json())["curve"][-1]["nodes"][1]["name"] == "node-1"
    sent = [[look.sent_bytes for look in point.nodes] for point in result.curve]
    assert sum(sent[-1]) == result.curve[-1].sent_bytes > 0
    assert all(member.process and member.process.poll() is not None for member in swarm.members)


@pytest.mark.long
def test_churn_takes_a_process_offline_and_the_baselines_have_it_too(directory: Path) -> None:
    (directory / "edges.csv").write_text("0,1\n1,2\n0,2\n")
    (directory / "online.csv").write_text("node,from_s,to_s\n2,5000,5001\n")
    flags = "3 --data watch --linear --rounds 60 --interval-s 0.1 --topology edges:edges.csv"
    flags += " --churn online.csv --baseline fedavg --json -"
    command = [sys.executable, "-m", "gossipfl", "swarm", *flags.split()]
    done = subprocess.run(command, cwd=directory, capture_output=True, check=True, text=True)
    found = json.loads(done.stdout)
    absent = {point["nodes"][2]["rounds"] for point in found["curve"]}
    assert absent == {found["rounds"][2]}
    assert min(found["rounds"][:2]) >= 30
    assert found["baselines"]["fedavg"]["rounds"][2] == 0


def test_link_faults_are_refused_on_loopback(directory: Path) -> None:
    script = parse_script({"events": [{"at_s": 1, "do": "cut", "nodes": [0]}]}, "f.toml")
    with pytest.raises(ConfigError, match=r"f\.toml: 'cut around 0' .* --network namespaces"):
        make_swarm(directory).prepare(script)
