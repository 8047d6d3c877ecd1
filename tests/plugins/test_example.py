"""The package in examples/plugin is installed into a folder, and runs in real nodes."""

import json
import os
import subprocess
import sys
import tempfile
import time
import tomllib
import tty
import zipfile
from contextlib import ExitStack, suppress
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.errors import StateError
from gossipfl.runtime.status_socket import ask
from tests.examples.conftest import EXAMPLES

EXAMPLE = EXAMPLES / "plugin"
TASK = "gossipfl-weather/direction"
LOCAL = ("--no-mdns", "--listen", "127.0.0.1:0", "--interval-s", "0.1", "--events", "none")
STEP_S, RATE_HZ = 0.1, 200


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    """The wheel is zipped here, because building it would download setuptools."""
    folder = tmp_path_factory.mktemp("plugin")
    project = tomllib.loads((EXAMPLE / "pyproject.toml").read_text())["project"]
    stem = f"{project['name'].replace('-', '_')}-{project['version']}"
    entries = "".join(
        f"[{group}]\n" + "".join(f"{name} = {value}\n" for name, value in named.items())
        for group, named in project["entry-points"].items()
    )
    metadata = {
        "METADATA": "Metadata-Version: 2.1\nName: {name}\nVersion: {version}".format(**project),
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any",
        "entry_points.txt": entries,
        "RECORD": "",
    }
    with zipfile.ZipFile(wheel := folder / f"{stem}-py3-none-any.whl", "w") as archive:
        for path in EXAMPLE.glob("gossipfl_weather/*.py"):
            archive.write(path, path.relative_to(EXAMPLE))
        for name, text in metadata.items():
            archive.writestr(f"{stem}.dist-info/{name}", text)
    install = "install", "--no-index", "--no-deps", "--disable-pip-version-check", "--target"
    subprocess.run([sys.executable, "-m", "pip", *install, folder / "site", wheel], check=True)
    return folder / "site"


@pytest.fixture
def with_plugin(site, tmp_path) -> dict[str, str]:
    path = os.pathsep.join(filter(None, [str(site), os.environ.get("PYTHONPATH")]))
    return os.environ | {"HOME": str(tmp_path), "PYTHONPATH": path}


@pytest.fixture
def python(with_plugin, tmp_path):
    def run(*arguments: object) -> str:
        command = [sys.executable, *map(str, arguments)]
        done = subprocess.run(
            command, env=with_plugin, cwd=tmp_path, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return run


def test_the_package_is_short_and_imports_only_public_names():
    lines = [x for path in EXAMPLE.rglob("*.py") for x in path.read_text().splitlines()]
    assert len(lines) + len((EXAMPLE / "pyproject.toml").read_text().splitlines()) < 200
    modules = {line.split()[1] for line in lines if line.startswith("from gossipfl")}
    assert modules == {"gossipfl.plugins", "gossipfl.plugins.checks", "gossipfl.errors"}


@pytest.mark.long
def test_its_own_tests_pass(python):
    assert "4 passed" in python("-m", "pytest", "-p", "no:cacheprovider", EXAMPLE)


@pytest.mark.long
def test_its_task_learns_angles_that_regression_cannot(python, refused):
    python(EXAMPLE / "make_wind.py")
    program = """
import json, gossipfl, numpy as np
true = np.loadtxt("wind.csv", delimiter=",", skiprows=1)[:, 2]
errors = []
for plugin in (None, "direction"):
    model = gossipfl.train("wind.csv", target="direction", plugin=plugin, models=1, epochs=20)
    errors.append(abs((model.predict("wind.csv") - true + 180) % 360 - 180).mean())
model.save("wind.model")
print(json.dumps([*errors, model.evaluate("wind.csv")["targets"]["direction"]["mae"]]))
"""
    plain, own, reported = json.loads(python("-c", program))
    assert own < 5 < 15 < plain
    assert reported == pytest.approx(own, rel=1e-3)
    head, first, *_ = python(
        "-m", "gossipfl", "predict", "wind.csv", "--model", "wind.model"
    ).split()
    assert head == "line,direction"
    assert 0 <= float(first.split(",")[1]) < 360
    assert "update the package gossipfl-weather" in refused(
        "predict", "wind.csv", "--model", "wind.model"
    )


def direction(air: np.ndarray, speed: np.ndarray) -> np.ndarray:
    return (6 * (air - 15) + 4 * (speed - 7)) % 360


@pytest.mark.long
def test_nodes_run_its_task_source_and_front_end_and_one_without_it_says_what_to_install(
    python, with_plugin, ok, refused, tmp_path
):
    rng, probe = np.random.default_rng(0), tmp_path / "w1" / "28-01" / "temperature"
    air, speed = rng.uniform(5, 25, 1000), rng.uniform(2, 12, 1000)
    rows, header = [air, speed, direction(air, speed)], "28-01,gusts@v1.mean,direction"
    np.savetxt("mast.csv", np.column_stack(rows), "%.1f", ",", header=header, comments="")
    probe.parent.mkdir(parents=True)
    probe.write_text("12000\n")
    create = "cluster", "create", "masts", "--like", "mast.csv", "--directory", "masts"
    python("-m", "gossipfl", *create, "--target", "direction", "--plugin", "direction")

    # The path of a Unix socket is limited to about 100 bytes.
    with ExitStack() as stack:
        states = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipfl-")))
        for name in ("old", "new"):
            key = ok("key", "--state", str(states / name)).strip()
            admit = "cluster", "admit", name, "--public-key", key, "--cluster", "./masts"
            python("-m", "gossipfl", *admit)

        def node(name: str, *more: str) -> tuple[str, ...]:
            return "node", "--join", f"{name}.join", "--state", str(states / name), *LOCAL, *more

        def start(*arguments: str) -> subprocess.Popen:
            command = [sys.executable, "-m", "gossipfl", *arguments]
            process = subprocess.Popen(command, env=with_plugin, stdin=subprocess.PIPE, bufsize=0)
            stack.enter_context(process)
            stack.callback(process.terminate)
            return process

        def wait(name: str, holds, feed=lambda: None) -> dict:
            status = None
            for step in range(600):
                feed()
                with suppress(StateError):
                    socket = states / name / "status.sock"
                    if step % 5 == 0 and holds(status := trio.run(ask, socket, "status")):
                        return status
                time.sleep(STEP_S)
            raise AssertionError(status)

        assert refused(*node("old", "--data", "mast.csv")) == (
            "the task 'direction' is not installed here. It is a plug-in: install or update the "
            "package gossipfl-weather, from the same place as the cluster's operator"
        )

        start(*node("old", "--data", "mast.csv"))
        peer = wait("old", lambda status: status.get("address"))["address"]
        vane, port = os.openpty()
        stack.callback(os.close, vane)
        stack.callback(os.close, port)
        tty.setraw(port)
        sources = (
            f"onewire://{tmp_path / 'w1'}?every={STEP_S}",
            f"stdin://?front_end=gusts&pcm=f32le&rate={RATE_HZ}&window={STEP_S}",
            f"serial://{os.ttyname(port)}",
        )
        data = [word for each in sources for word in ("--data", each)]
        fast = "--row-s", str(STEP_S), "--folder-interval-s", "0.2"
        new = start(*node("new", *data, *fast, "--peer", peer))

        def feed() -> None:
            new.stdin.write(rng.normal(6, 0.5, int(RATE_HZ * STEP_S)).astype("<f4").tobytes())
            os.write(vane, b"direction:%.1f\n" % rng.normal(338, 2))

        def has_learnt(status: dict) -> bool:
            values = [each["value"] for each in status.get("predictions", ())]
            exchanges = sum(each["exchanges"] for each in status.get("neighbours", ()))
            return exchanges > 5 and values == [pytest.approx(338, abs=10)]

        (prediction,) = wait("new", has_learnt, feed)["predictions"]
        assert (prediction["task"], prediction["target"]) == (TASK, "direction")
        assert "direction: 3" in ok("status", "--state", str(states / "new"))  # without the plug-in


def test_the_guide_shows_the_code_of_the_package():
    guide = (EXAMPLES.parent / "docs/guides/plugins.md").read_text()
    assert (EXAMPLE / "pyproject.toml").read_text() in guide
    for name in ("direction", "onewire", "gusts"):
        code = (EXAMPLE / "gossipfl_weather" / f"{name}.py").read_text()
        assert code.split('"""\n\n', 1)[1] in guide


SMALL = ("--data", "sides.csv", "--target", "side", "--hidden", "8", "--keep-ratio", "0.2")


@pytest.fixture
def sides(tmp_path) -> None:
    points = np.random.default_rng(0).normal(size=(600, 2))
    rows = (f"{x + np.sign(x):.3f},{y:.3f},{'left' if x < 0 else 'right'}\n" for x, y in points)
    (tmp_path / "sides.csv").write_text("x,y,side\n" + "".join(rows))


@pytest.mark.long
def test_its_codec_and_its_rule_learn_in_the_simulator(python, sides, tmp_path):
    simulate = "-m", "gossipfl", "simulate", 6, *SMALL, "--rounds", 20, "--json", "runs.json"
    for sweep in ("scheme=anchored,largest", "rule=mean,clipped"):
        table = python(*simulate, "--reach", 0.95, "--sweep", sweep).splitlines()
        built_in, plugin = json.loads((tmp_path / "runs.json").read_text())["runs"]
        assert plugin["curve"] != built_in["curve"]
        good = [point for point in plugin["curve"] if point["average"]["test"]["mean"] >= 0.95]
        assert good[-1] == plugin["curve"][-1]
        assert plugin["reach"] == {"score": 0.95, "sent_bytes": good[0]["sent_bytes"]}
        assert table[0].endswith("kB until 95.0%")
        assert table[2].endswith(f" {good[0]['sent_bytes'] / 1000:.1f}")


# Counts the calls in the processes of nodes and seeds.
SPY = """
import pathlib, sys
if {{"node", "seed"}} & set(sys.orig_argv):
    from gossipfl_weather.clipped import Clipped
    from gossipfl_weather.largest import Largest

    def spy(method):
        def call(*arguments):
            with pathlib.Path({folder!r}, method.__name__).open("a") as calls:
                calls.write(".")
            return method(*arguments)
        return call

    Clipped.combine = spy(Clipped.combine)
    Largest.decode = spy(Largest.decode)
"""


@pytest.mark.long
def test_its_codec_and_its_rule_run_in_a_swarm(python, with_plugin, sides, tmp_path, refused):
    (tmp_path / "sitecustomize.py").write_text(SPY.format(folder=str(tmp_path)))
    with_plugin["PYTHONPATH"] += os.pathsep + str(tmp_path)
    own = "--scheme", "largest", "--rule", "clipped", "--with-seed", "--trust", "open"
    endless = "swarm", "2", "--rounds", "100000", "--keep", "kept"
    command = [sys.executable, "-m", "gossipfl", *endless, *SMALL, *own]
    calls = [tmp_path / "decode", tmp_path / "combine"]
    deadline_s = time.monotonic() + 240
    with subprocess.Popen(command, env=with_plugin, cwd=tmp_path) as swarm:
        try:
            while not all(file.exists() and file.stat().st_size >= 10 for file in calls):
                assert swarm.poll() is None
                assert time.monotonic() < deadline_s
                time.sleep(0.2)
        finally:
            swarm.terminate()
    # This process lacks the package.
    node = "node", "--state", str(tmp_path / "kept/node-0"), "--data", str(tmp_path / "sides.csv")
    assert "install or update the package gossipfl-weather" in refused(*node, *LOCAL)
