"""Real nodes, `gossipfl watch` and a browser: which release is in use, and taking it back."""

from pathlib import Path

import pytest
import trio

from tests.loopback.test_fleet_night import (
    FAST,
    draw,
    fleet_journal,
    see,
    swarm,  # noqa: F401
    wait_for_status,
    watching,
)
from tests.loopback.test_fleet_page import address_of, element, until
from tests.loopback.test_reminders import GOSSIPFL, ask
from tests.monitoring.page.browser import PROGRAM, open_browser

pytestmark = pytest.mark.skipif(PROGRAM is None, reason="no Chromium is installed")


async def run(*words: object) -> str:
    done = await trio.run_process([*GOSSIPFL, *map(str, words)], capture_stdout=True)
    return done.stdout.decode()


async def train(folder: Path, name: str, offset: float) -> Path:
    """A model whose answers are too high by this offset."""
    header, *rows = (folder / "attic.csv").read_text().splitlines()
    cells = (row.rpartition(",") for row in rows)
    shifted = [f"{start},{float(power) + offset}" for start, _, power in cells]
    data, model = folder / f"{name}-rows.csv", folder / f"{name}.model"
    data.write_text("\n".join([header, *shifted]) + "\n")
    await run("train", data, "--target", "power", "--output", model)
    return model


@pytest.mark.parametrize("by", ["page", "command"])
async def test_the_release_in_use_can_be_taken_back_after_a_failed_one(swarm, tmp_path, by):  # noqa: F811
    attic = swarm.members[0]
    options = "--cluster", swarm.directory / "cluster", "--output", tmp_path / "release"
    options += "--peer", address_of(attic)
    plan = "--stages", "50%,100%", "--judge-s", "2", "--tolerance"
    with trio.fail_after(600):
        async with swarm.running(*FAST), open_browser() as tab:
            model = await train(swarm.directory, "high", 2)
            worse = await train(swarm.directory, "higher", 50)
            async with watching(swarm, tab):
                await run("release", "publish", model, *plan, "1", *options)
                await see(tab, "#releases", "Release 1 is in use: attic, bath")
                await see(tab, "#releases", "Release 1 was adopted (accepted by attic, bath; the")
                await run("release", "publish", worse, *plan, "0.1", *options)
                state = "Release 1 is in use; release 2 was worse, and was taken back: attic, bath"
                await see(tab, "#releases", state)
                await see(tab, "#errors", "release 2 failed")
                await draw(tab, tmp_path / "failed")
                await wait_for_status(attic.home, "1 is in use")
                assert "the error at least doubled" in await ask(attic.home, "release", "status")
                if by == "page":
                    await see(tab, "#releases .grave", "Take back release 1")
                    await tab.run(f"{element('#releases .grave')}.focus()")
                    await tab.press("Enter", 13)
                    await tab.run(f"{element('dialog .main')}.click()")
                    await see(tab, "dialog", "Release 1 is withdrawn")
                    await until(tab, f"!{element('#releases .grave')}")
                    await tab.press("Escape", 27)
                    await until(tab, "document.activeElement.id === 'releases'")
            if by == "command":
                assert "takes release 1 back" in await run("release", "rollback", *options)
            async with watching(swarm, tab):
                await see(tab, "#releases", "Release 1 was taken back by the operator: attic, bath")
            journal = await fleet_journal()
            assert journal.count("Release 1 was adopted") == 1
            assert "Release 2 was worse, and was taken back (found worse by " in journal
            assert "Release 1 was taken back by the operator" in journal


async def test_after_a_take_back_the_earlier_release_is_in_use_and_can_follow(swarm, tmp_path):  # noqa: F811
    options = "--cluster", swarm.directory / "cluster", "--output", tmp_path / "release"
    options += "--peer", address_of(swarm.members[0])
    plan = "--stages", "100%", "--judge-s", "1", "--tolerance", "1"
    with trio.fail_after(600):
        async with swarm.running(*FAST), open_browser() as tab, watching(swarm, tab):
            model = await train(swarm.directory, "high", 2)
            await run("release", "publish", model, *plan, *options)
            await see(tab, "#releases", "Release 1 is in use: attic, bath")
            await tab.run(f"{element('#releases .grave')}.click()")
            await see(tab, "dialog", "Take back release 1?")
            await run("release", "publish", model, *plan, *options)
            # The open dialog is about release 1, so it must not withdraw release 2.
            await tab.run(f"{element('dialog .main')}.click()")
            await see(tab, "dialog", "nothing was taken back")
            await tab.press("Escape", 27)
            await see(tab, "#releases", "Release 2 is in use: attic, bath")
            assert "takes release 2 back" in await run("release", "rollback", *options)
            state = "Release 1 is in use; release 2 was taken back by the operator: attic, bath"
            await see(tab, "#releases", state)
            await see(tab, "#releases .grave", "Take back release 1")
            assert "takes release 1 back" in await run("release", "rollback", *options)
            await see(tab, "#releases", "Release 1 was taken back by the operator: attic, bath")
            await until(tab, f"!{element('#releases .grave')}")
