"""The files in deploy/ have valid commands, and the tools that read them accept them."""

import importlib.util
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import pytest
import trio

from gossipfl import __version__
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from tests.equipment.mosquitto import free_port
from tests.monitoring.page.client import Answer, ask, serving
from tests.monitoring.page.standin import StandIn, make_fleet
from tests.test_docs import refusal

pytestmark = pytest.mark.smoke
yaml = pytest.importorskip("yaml")

DEPLOY: Final = Path(__file__).parents[2] / "deploy"
APP: Final = DEPLOY / "home-assistant/gossipfl"


def read(path: Path) -> Any:
    return yaml.safe_load(path.read_text("utf-8"))


def test_links_lead_to_files() -> None:
    assert [each for each in DEPLOY.rglob("*") if not each.exists()] == []


def accepts(command: list[str]) -> None:
    """Whether gossipfl knows all options of a container's command."""
    line = " ".join(["gossipfl", *command])
    assert refusal(line) is None, line


def test_the_commands_of_the_compose_file_are_valid():
    services = read(DEPLOY / "compose.yaml")["services"]
    for name in ("seed", "node", "watch"):
        accepts(services[name]["command"])


def test_one_service_builds_the_image_and_none_pulls_it():
    services = read(DEPLOY / "compose.yaml")["services"].values()
    own = [service for service in services if service["image"] == "gossipfl"]
    assert sum("build" in service for service in own) == 1
    assert {service["pull_policy"] for service in own} == {"never"}


def test_only_the_seed_is_published_to_the_network():
    services = read(DEPLOY / "compose.yaml")["services"].values()
    ports = [port for service in services for port in service.get("ports", ())]
    assert [port for port in ports if not port.startswith("127.0.0.1:")] == ["7411:7411"]
    assert "host" not in [service.get("network_mode") for service in services]


def test_prometheus_reaches_the_page_of_all_devices_and_grafana_reaches_prometheus():
    """Prometheus and the viewer use the network of a service that never restarts by itself."""
    services = read(DEPLOY / "compose.yaml")["services"]
    (source,) = read(DEPLOY / "grafana/datasource.yml")["datasources"]
    shared = {services[name]["network_mode"] for name in ("prometheus", "watch")}
    assert shared == {"service:network"}
    assert services["network"]["entrypoint"] == ["sleep", "infinity"]
    assert source["url"] == "http://network:9090"


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="it changes an owner")
def test_prometheus_gets_a_private_copy_of_the_viewers_token(tmp_path):
    """The container's script runs here, with other folders, and without the change of user."""
    services = read(DEPLOY / "compose.yaml")["services"]
    (script,) = services["token"]["command"]
    script = re.sub(r"setpriv .* gossipfl", f"{sys.executable} -m gossipfl", script)
    script = script.replace(" /tmp/", " ").replace(" /monitoring", " volume")
    (tmp_path / "volume").mkdir()
    command = [*services["token"]["entrypoint"], script]
    subprocess.run(command, cwd=tmp_path, env={**os.environ, "HOME": str(tmp_path)}, check=True)
    (job,) = read(DEPLOY.parent / "gossipfl/fleet/prometheus/prometheus.yml")["scrape_configs"]
    copy = tmp_path / "volume" / job["authorization"]["credentials_file"]
    assert copy.read_text() == (tmp_path / ".gossipfl/metrics-token").read_text()
    assert (copy.stat().st_uid, copy.stat().st_mode & 0o777) == (65534, 0o400)
    assert "monitoring:/etc/prometheus" in services["prometheus"]["volumes"]
    assert services["watch"]["volumes"][0] in services["token"]["volumes"]


def test_the_files_that_containers_need_exist():
    for service in read(DEPLOY / "compose.yaml")["services"].values():
        for volume in service.get("volumes", ()):
            source = volume.partition(":")[0]
            if source.startswith(".") and source != "./files":
                assert (DEPLOY / source).is_file(), source
    copied = re.findall(r"^COPY (?!--)(.+) \S+$", (DEPLOY / "Containerfile").read_text(), re.M)
    assert copied
    for name in " ".join(copied).split():
        assert (DEPLOY.parent / name).exists(), name


def test_the_image_gets_all_that_an_installation_without_a_wheel_needs():
    lines = (DEPLOY.parent / ".dockerignore").read_text().splitlines()
    passed = {line[1:] for line in lines if line.startswith("!")}
    assert {"gossipfl", "pyproject.toml", "constraints.txt", "README.md", "LICENSE"} <= passed


@pytest.mark.parametrize(
    "file", [APP / "Dockerfile", DEPLOY.parent / "docs/guides/installation.md"]
)
def test_an_update_installs_only_the_newest_wheel(file, tmp_path):
    versions = ("0.1.0", "0.1.0.post202512310900", "0.1.0.post202601020800")
    names = [f"gossipfl-{version}-py3-none-any.whl" for version in versions]
    for name in reversed(names):
        (tmp_path / name).touch()
    wheels = re.search(r"pip install --no-[\w-]+ (.+?)(?: &&|$)", file.read_text(), re.M)[1]
    command = ["sh", "-c", f"echo {wheels.replace('/tmp/', '')}"]
    assert subprocess.check_output(command, cwd=tmp_path, text=True).split() == names[-1:]


def test_the_commands_of_the_seeds_in_kubernetes_are_valid():
    *_, seeds = yaml.safe_load_all((DEPLOY / "kubernetes/seeds.yaml").read_text())
    pod = seeds["spec"]["template"]["spec"]
    for container in (*pod["initContainers"], *pod["containers"]):
        accepts([each.replace("$(NAME)", "seed-0") for each in container["args"]])


@pytest.mark.parametrize(
    "command",
    [
        ("docker-compose", "--file", DEPLOY / "compose.yaml", "config", "--quiet"),
        ("kubectl", "kustomize", DEPLOY / "kubernetes"),
    ],
    ids=["compose", "kustomize"],
)
def test_the_tools_accept_their_files(command):
    if shutil.which(command[0]) is None:
        pytest.skip(f"no {command[0]} here")
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, "")


@pytest.fixture
def app(monkeypatch, tmp_path) -> ModuleType:
    """The program that starts the node in Home Assistant OS."""
    spec = importlib.util.spec_from_file_location("run", APP / "run.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    monkeypatch.setattr(module, "PASSWORD", tmp_path / "password")
    return module


@pytest.fixture
def supervisor(app, monkeypatch) -> Iterator[dict[str, Any]]:
    """Answers like Home Assistant with the value of `data`."""
    found: dict[str, Any] = {}

    class Supervisor(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            is_known = self.headers["Authorization"] == "Bearer secret" and found
            self.send_response(200 if is_known else 400)
            self.end_headers()
            self.wfile.write(json.dumps({"result": "ok", "data": found}).encode())

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Supervisor) as server:
        monkeypatch.setattr(app, "SERVICES", f"http://127.0.0.1:{server.server_port}/")
        monkeypatch.setenv("SUPERVISOR_TOKEN", "secret")
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield found
        server.shutdown()
        thread.join()


def test_the_app_uses_the_broker_of_home_assistant(app, supervisor, tmp_path):
    options = read(APP / "config.yaml")["options"]
    command = app.make_command(options, app.find_broker())
    assert not [word for word in command if "mqtt" in word]
    accepts(command[1:])
    (tmp_path / "home.join").touch()
    options |= {"join": str(tmp_path / "home.join"), "more": ["--interval-s=9"]}
    supervisor.update(host="core-mosquitto", port=1883, ssl=False, username="apps", password="p q")
    command = app.make_command(options, app.find_broker())
    accepts(command[1:])
    assert command[-6:] == [
        f"--join={tmp_path / 'home.join'}",
        "--mqtt=core-mosquitto:1883",
        "--mqtt-plain",
        "--mqtt-user=apps",
        f"--mqtt-password-file={tmp_path / 'password'}",
        "--interval-s=9",
    ]
    assert (tmp_path / "password").read_text() == "p q"
    assert (tmp_path / "password").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("stored", "data"),
    [
        ({}, "homeassistant://supervisor"),
        (
            {"entities": ["sensor.a*", "Bed & Bath"], "without": ["b"], "days": 0, "machine": "m"},
            "homeassistant://supervisor?only=sensor.a*,Bed%20%26%20Bath&without=b&days=0",
        ),
        ({"data": "/share/own.csv"}, "/share/own.csv"),
        ({"data": "mqtt://core-mosquitto"}, "mqtt://core-mosquitto"),
    ],
)
def test_the_app_reads_entities_unless_it_has_other_data(app, stored, data):
    config = read(APP / "config.yaml")
    command = app.make_command(config["options"] | stored, None)
    accepts(command[1:])
    assert command[2] == f"--data={data}"
    assert config["homeassistant_api"]
    explained = read(APP / "translations/en.yaml")["configuration"]
    assert stored.keys() <= config["schema"].keys() == explained.keys()


def test_the_former_default_file_of_the_app_is_read_if_it_exists(app, monkeypatch, tmp_path):
    file = tmp_path / "readings.csv"
    monkeypatch.setattr(app, "FORMER_DATA", str(file))
    stored = {"data": str(file), "join": str(tmp_path / "home.join"), "more": []}
    assert app.make_command(stored, None)[2] == "--data=homeassistant://supervisor"
    file.touch()
    assert app.make_command(stored, None)[2] == f"--data={file}"


NGINX: Final = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")


@pytest.mark.skipif(NGINX is None, reason="no nginx here: scripts/web-servers installs it")
async def test_home_assistant_can_show_the_page_in_a_frame(tmp_path):
    assert NGINX is not None
    fleet, port = StandIn(make_fleet(1)), free_port()
    async with serving(lambda server: FleetRoutes(fleet, server.token).routes()) as (_, page):
        settings = (APP / "nginx.conf").read_text()
        assert "listen 7481" in settings
        settings = settings.replace("listen 7481", f"listen 127.0.0.1:{port}")
        more = f"daemon off; pid {tmp_path}/pid; error_log {tmp_path}/errors;"
        file = tmp_path / "nginx.conf"
        for allowed, shown, status in (
            ("172.30.32.2", page, 403),
            ("127.0.0.1", free_port(), 503),  # while the node starts
            ("127.0.0.1", page, 200),
        ):
            assert "127.0.0.1:7480" in settings
            own = settings.replace("127.0.0.1:7480", f"127.0.0.1:{shown}")
            file.write_text(own.replace("allow 172.30.32.2", f"allow {allowed}"))
            async with trio.open_nursery() as nursery:
                command = [NGINX, "-c", file, "-p", tmp_path, "-g", more]
                process = await nursery.start(
                    partial(trio.run_process, command, stderr=subprocess.DEVNULL)
                )
                with trio.fail_after(30):
                    answer = await _answer(port)
                assert answer.status == status
                process.terminate()
        assert "frame-ancestors 'self'" in answer.headers["content-security-policy"]


async def _answer(port: int) -> Answer:
    while True:
        with suppress(OSError):
            return await ask(port, host="homeassistant.local:8123")
        await trio.sleep(0.05)


def test_the_app_has_the_version_of_gossipfl():
    assert read(APP / "config.yaml")["version"] == __version__
