"""The fleet's page in a real browser, while real nodes join, learn, use a seed and die."""

import socket
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import numpy as np
import pytest
import trio

from gossipfl.config import NodeConfig
from gossipfl.lab.swarm.member import Member
from gossipfl.lab.swarm.page import SwarmPage
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.operator.viewer.opening import ViewerDevice, admit_itself, run_viewer
from gossipfl.tasks.manifests import make_manifest
from gossipfl.tasks.spec import ModelSpec
from gossipfl.transports.address import parse_address
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser
from tests.monitoring.page.client import serving

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")

PATIENCE_S = 600  # nodes dial a seed that was absent only every two minutes
NAMES = "attic", "bath", "cellar"
ROWS = 400
HELD_OUT = 40
FLAGS = "--interval-s", "0.15"
# Otherwise each step would wait 90 s for a report.
FREQUENT_REPORTS = "import gossipfl.fleet.feed\ngossipfl.fleet.feed.INTERVAL_S = 2.0\n"
ATTIC_ERROR = "parseFloat(document.querySelector('#learnt [data-name=attic] td')?.textContent)"


@pytest.fixture
def swarm() -> Iterator[Swarm]:
    """Only the held-out rows of the attic have frost, so it needs the others for them."""
    rng = np.random.default_rng(0)
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as short_path, ExitStack() as stack:
        folder = Path(short_path)
        files = [folder / f"{name}.csv" for name in NAMES]
        for file in files:
            outside, wind = rng.uniform(-10, 10, (2, ROWS))
            if file.stem == "attic":
                outside = np.abs(outside)
                outside[-HELD_OUT:] *= -1
            power = np.abs(outside) + 0.2 * wind + rng.normal(0, 0.3, ROWS)
            table = np.c_[outside, wind, power]
            np.savetxt(file, table, "%.3f", ",", header="outside,wind,power", comments="")
        manifest = make_manifest("home", ModelSpec(target=("power",)), like=files[1])
        swarm = Swarm(folder, manifest, from_files(files), names=NAMES)
        swarm.link_by_peers(view=2, with_seed=True)
        (folder / "sitecustomize.py").write_text(FREQUENT_REPORTS)
        for member in swarm.members:
            member.variables["PYTHONPATH"] = short_path
        # The swarm reserves its ports for a minute, but some nodes start later.
        for member in (*swarm.members, swarm.seed):
            holder = stack.enter_context(socket.socket())
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(parse_address(address_of(member)))
        yield swarm


def address_of(member: Member) -> str:
    return member.arguments[member.arguments.index("--listen") + 1]


def element(selector: str) -> str:
    return f"document.querySelector('{selector}')"


async def until(tab: Tab, condition: str) -> None:
    with trio.move_on_after(PATIENCE_S):
        while not await tab.run(f"Boolean({condition})"):  # noqa: ASYNC110
            await trio.sleep(0.2)
        return
    pytest.fail(f"never {condition}: {await tab.run('document.body.innerText')}")


async def see_the_curve_fall(tab: Tab, swarm: Swarm, viewer) -> None:
    await until(tab, f"{ATTIC_ERROR} > 4")
    assert "The cluster has helped" not in await tab.run(f"{element('#verdict')}.textContent")
    viewer.timeline.settled_s = 0
    for member in swarm.members[1:]:
        await swarm.start(member, *FLAGS)
    await until(tab, f"{ATTIC_ERROR} < 3")
    curve = element(".curve[data-name=attic] .together")
    await until(tab, f"{curve}.getPointAtLength(1e6).y > {curve}.getPointAtLength(0).y")
    # Which verdict it is depends on how much the attic's own model happens to use the shared one.
    verdict = element("#learnt [data-name=attic] .verdict")
    await until(tab, f"{verdict}.textContent.includes(' rows')")
    await until(tab, f"{element('#errors')}.textContent.includes('bath joined')")


async def see_exchanges(tab: Tab) -> None:
    await until(tab, f"{element('#mesh .exchange')}?.getAnimations().length")
    calm = {"name": "prefers-reduced-motion", "value": "reduce"}
    await tab.call("Emulation.setEmulatedMedia", features=[calm])
    await until(tab, f"{element('#mesh .busy')} && !document.getAnimations().length")


async def see_the_first_screen(tab: Tab, pictures: Path) -> None:
    chart = element("#errors svg")
    # A problem of this computer, such as a nearly full disk, rightly stands above the chart.
    problems = f"({element('#summary [data-tone=well]')} ? 0 : {element('#summary')}.offsetHeight)"
    for width in (390, 1280):
        for theme in ("light", "dark"):
            await tab.resize(width, 840, is_dark=theme == "dark")
            await until(tab, f"{chart}.viewBox.baseVal.width === {chart}.clientWidth")
            await until(tab, f"document.documentElement.scrollWidth <= {width}")
            await until(tab, f"{chart}.getBoundingClientRect().bottom < innerHeight + {problems}")
            await tab.draw(pictures / f"{width}-{theme}.png")


async def see_that_the_cellar_is_dead(tab: Tab) -> None:
    await until(tab, element("#mesh [data-name=cellar][data-condition=silent]"))
    await until(tab, f"{element('#errors')}.textContent.includes('cellar fell silent')")
    await until(tab, element("#learnt [data-name=cellar][data-outcome=silent]"))


async def follow(swarm: Swarm, page: SwarmPage, pictures: Path, viewer, _) -> None:
    async def show_swarm() -> None:
        page.show(swarm, [view.status for view in await swarm.views()], {})

    routes = FleetRoutes(viewer, "", timeline=viewer.timeline).routes()
    async with serving(routes) as (_, port), open_browser() as tab:
        await tab.call("Page.navigate", url=f"http://127.0.0.1:{port}/")
        await see_the_curve_fall(tab, swarm, viewer)
        await see_exchanges(tab)
        await see_the_first_screen(tab, pictures)
        assert not await tab.run(f"Boolean({element('#mesh .central')})")
        await swarm.start(swarm.seed)
        await until(tab, element("#mesh .central .to-seed"))
        for member in swarm.members:
            await member.wait_for_answer()
        await show_swarm()
        await swarm.members[2].kill()
        await see_that_the_cellar_is_dead(tab)
        await tab.draw(pictures / "killed.png")
        await show_swarm()
        await tab.open(page.address)
        await see_that_the_cellar_is_dead(tab)
        assert tab.complaints == []


async def test_one_sees_the_cluster_learn(swarm, tmp_path, monkeypatch):
    monkeypatch.setattr("gossipfl.runtime.status_socket.TIMEOUT_S", PATIENCE_S)
    attic = swarm.members[0]
    attic.arguments += ["--validation", str(HELD_OUT / ROWS)]
    state = swarm.directory / "viewer"
    admit_itself(state, swarm.operator)
    page = SwarmPage()
    try:
        await swarm.start(attic, *FLAGS)
        await attic.wait_for_answer()
        device = ViewerDevice(NodeConfig(state=state, peer=(address_of(attic),), mdns=False))
        with page.served("127.0.0.1:0"):
            await run_viewer(device, None, partial(follow, swarm, page, tmp_path))
    finally:
        with trio.CancelScope(shield=True):
            await swarm.stop()
        print(*(file.read_text() for file in swarm.directory.glob("*/stderr")))
