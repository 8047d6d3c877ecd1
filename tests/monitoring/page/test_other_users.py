"""What real accounts of this computer get from a page: other users, and web servers."""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import pytest
import trio

from gossipfl.config import NodeConfig
from gossipfl.fleet.view import Condition
from gossipfl.monitoring.own_page import OwnPage
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.guards import make_metrics_token
from gossipfl.tasks.live.predictions import Prediction
from tests.equipment.mosquitto import free_port
from tests.monitoring.page.client import ask, read_answer, serving
from tests.monitoring.page.standin import StandIn, make_fleet

pytestmark = pytest.mark.skipif(
    sys.platform != "linux" or os.geteuid() != 0, reason="only root on Linux can be other users"
)
pwd = pytest.importorskip("pwd")

NOBODY = 65534
OPEN = "/healthz", "/metrics"
ROOT = Path(__file__).parents[3]
NGINX = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
CADDY = shutil.which("caddy")
NO_SERVER = "scripts/web-servers installs nginx and Caddy"


def routes_of(server):
    """Of a device with the reading 9.137, in a problem and in an anomaly."""
    fleet = StandIn(make_fleet(1))
    found = Prediction(target="condition", label="unusual", level=2, column="air", measured=9.137)
    problem = "air is stuck at 9.137"
    fleet.change("attic", condition=Condition.TROUBLED, problem=problem, predictions=(found,))
    return FleetRoutes(fleet, server.token, obey=obey).routes()


async def obey(_):
    return "Acknowledged"


async def ask_as(user, port, path, method="GET", header="Accept: */*"):
    """A connection belongs to the user that has made its socket."""
    os.seteuid(user)
    try:
        made = socket.socket()
    finally:
        os.seteuid(0)
    with trio.socket.from_stdlib_socket(made) as connection:
        await connection.connect(("127.0.0.1", port))
        stream = trio.SocketStream(connection)
        lines = f"{method} {path} HTTP/1.1", "Host: localhost", "Connection: close", header
        await stream.send_all("\r\n".join([*lines, "", ""]).encode())
        return read_answer(b"".join([part async for part in stream]), method)


async def test_another_user_gets_only_the_status_of_health():
    async with serving(routes_of) as (server, port):
        token = f"X-Gossipfl-Token: {server.token}"
        answers = {
            path: await ask_as(NOBODY, port, path, method, token)
            for method, path in routes_of(server)
        }
        for path in "/fleet", "/healthz":
            assert "9.137" in (await ask_as(0, port, path)).text
    served = {path: answer.status for path, answer in answers.items() if answer.status != 403}
    assert served == {"/healthz": 503}
    assert [path for path, answer in answers.items() if "9.137" in answer.text] == []


@pytest.mark.parametrize("has_password", [False, True])
async def test_the_token_opens_the_metrics_and_nothing_else(tmp_path, monkeypatch, has_password):
    monkeypatch.setenv("HOME", str(tmp_path))
    password = tmp_path / "password"
    password.write_text("12345678\n")
    monkeypatch.setattr("gossipfl.monitoring.page.server.GUESS_S", 0)
    refusal = 401 if has_password else 403

    async def status(token, path="/metrics", method="GET"):
        return (await ask_as(NOBODY, port, path, method, f"Authorization: Bearer {token}")).status

    async with serving(routes_of, password if has_password else None) as (server, port):
        assert await status("") == refusal
        token = make_metrics_token()  # after the start
        assert await status(token) == 200
        assert await status(token[:-1]) == refusal
        others = [(path, method) for method, path in routes_of(server) if path not in OPEN]
        assert {await status(token, *each) for each in others} == {refusal}
        (tmp_path / ".gossipfl/metrics-token").write_text("")
        assert [await status(each) for each in ("", token)] == [refusal] * 2


async def test_another_user_gets_in_with_the_password(tmp_path):
    (tmp_path / "password").write_text("12345678\n")
    async with serving(routes_of, tmp_path / "password") as (_, port):
        assert (await ask_as(NOBODY, port, "/fleet")).status == 401
        login = "Authorization: Basic OjEyMzQ1Njc4"
        assert "9.137" in (await ask_as(NOBODY, port, "/fleet", header=login)).text


@pytest.fixture
def folder():
    """Unlike `tmp_path`, other users can enter it."""
    with tempfile.TemporaryDirectory() as path:
        Path(path).chmod(0o777)
        yield Path(path)


@asynccontextmanager
async def running(command, port, **options):
    async with trio.open_nursery() as nursery:
        run = partial(trio.run_process, command, stderr=subprocess.DEVNULL, check=False, **options)
        await nursery.start(run)
        with trio.fail_after(60):
            await wait_for(port)
        yield
        nursery.cancel_scope.cancel()


async def wait_for(port):
    while True:
        with suppress(OSError):
            return await (await trio.open_tcp_stream("127.0.0.1", port)).aclose()
        await trio.sleep(0.05)


def run_nginx(folder, port, settings):
    (folder / "nginx.conf").write_text(settings)
    more = f"daemon off; pid {folder}/pid; error_log {folder}/errors;"
    return running([NGINX, "-c", folder / "nginx.conf", "-p", folder, "-g", more], port)


def from_guide(language, page):
    text = (ROOT / "docs/guides/page.md").read_text("utf-8")
    block = text.partition(f"```{language}\n")[2].partition("```")[0]
    return block.replace("127.0.0.1:7480", f"127.0.0.1:{page}")


def nginx_of_guide(folder, port, page):
    site = f"server {{ listen 127.0.0.1:{port}; {from_guide('nginx', page)} }}"
    return run_nginx(folder, port, f"user www-data; events {{}} http {{ access_log off; {site} }}")


def caddy_of_guide(folder, port, page):
    site = f"http://:{port} {{\nbind 127.0.0.1\n{from_guide('caddy', page)}}}\n"
    (folder / "Caddyfile").write_text(f"{{\nadmin off\n}}\n{site}")
    command = [CADDY, "run", "--config", folder / "Caddyfile"]
    return running(command, port, user="caddy", env={"HOME": str(folder)})


@pytest.mark.skipif(not (NGINX and CADDY), reason=NO_SERVER)
@pytest.mark.parametrize(
    ("proxy", "user"), [(nginx_of_guide, "www-data"), (caddy_of_guide, "caddy")]
)
@pytest.mark.parametrize(("url", "status"), [("https://home.example/pi1", 200), (None, 403)])
async def test_a_web_server_can_read_a_page_that_has_an_address_behind_it(
    folder, proxy, user, url, status
):
    if user not in (account.pw_name for account in pwd.getpwall()):
        pytest.skip(f"this computer has no user {user}")
    page = free_port()
    port = free_port()
    server = OwnPage(NodeConfig(page=f"127.0.0.1:{page}", page_url=url))._server
    async with trio.open_nursery() as nursery:
        await nursery.start(server.serve, routes_of(server))
        async with proxy(folder, port, page):
            assert (await ask(port, "/pi1/fleet", host="home.example")).status == status
            change = await ask(port, "/pi1/alarm", "POST", x_gossipfl_token=server.token)
            assert change.status == 403
        assert (await ask_as(NOBODY, page, "/fleet")).status == 403
        nursery.cancel_scope.cancel()


@pytest.mark.skipif(NGINX is None, reason=NO_SERVER)
async def test_the_app_of_home_assistant_can_read_and_press_buttons(folder):
    port = free_port()
    async with serving(routes_of) as (server, page):
        settings = (ROOT / "deploy/home-assistant/gossipfl/nginx.conf").read_text()
        settings = settings.replace("listen 7481", f"listen 127.0.0.1:{port}")
        settings = settings.replace("127.0.0.1:7480", f"127.0.0.1:{page}")
        async with run_nginx(folder, port, settings.replace("172.30.32.2", "127.0.0.1")):
            assert (await ask(port, "/fleet", host="homeassistant.local")).status == 200
            button = "/alarm?name=attic&action=acknowledge"
            assert (await ask(port, button, "POST", x_gossipfl_token=server.token)).status == 200
