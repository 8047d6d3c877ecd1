"""Runs the lines of the guide to one image. Each card or container is a folder and a process.

Stand-ins do the work of systemd, scp and podman, by the guide's arguments.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from gossipfl.fleet.notes.sentences import SENTENCES
from tests.cli.test_invite import PATIENCE_S, node, patient_queries, rows  # noqa: F401
from tests.manual.pages import DOCS, blocks, join_continued

SECTIONS = "invite-the-batch", "a-memory-card", "a-container", "if-a-member-was-copied"
INVITE, CARD, RESET, CONTAINERFILE, CONTAINER, MEND, MEND_CONTAINER = (
    join_continued(block.text).strip()
    for block in blocks(DOCS / "guides/deployment.md")
    if block.language != "console" and block.section.partition("#")[2] in SECTIONS
)
YEAR_S = 365 * 86_400
BOOT = """
import os, runpy, socket, sys, time
offset_s = float(sys.argv.pop(1)) - time.monotonic()
time.time = lambda: offset_s + time.monotonic()
socket.gethostname = lambda: "copy"
os.environ["SYSTEMD_EXEC_PID"] = str(os.getpid())
runpy.run_module("gossipfl", run_name="__main__")
"""


@contextmanager
def logged_in(folder):
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        patch.setenv("HOME", str(folder))
        patch.setattr(os, "geteuid", lambda: 1000)
        patch.setattr("socket.gethostname", lambda: "copy")
        yield


def prepare_card(ok, card):
    """Returns the arguments with which systemd starts gossipfl."""
    card.mkdir()
    with logged_in(card):
        for line in CARD.splitlines():
            match shlex.split(line):
                case ["gossipfl", *arguments]:
                    ok(*arguments)
                case ["systemctl", "--user", "enable", name]:
                    unit = Path(f".config/systemd/user/{name}.service").read_text()
                case ["sudo", "loginctl", "enable-linger", "$USER"]:
                    pass
                case ["scp", source, target]:
                    shutil.copy(card.parent / source.partition(":")[2], target)
                case words:
                    assert words[0] == "chmod"
                    subprocess.run(words, check=True)
    words = shlex.split(unit.partition("ExecStart=")[2].splitlines()[0])
    return words[words.index("node") :]


def prepare_container(root):
    """The same for podman. Paths in the container become relative to `root`."""
    build, start, _, _ = map(shlex.split, CONTAINER.splitlines())
    assert build[build.index("--tag") + 1] == start[-1]
    mounts = dict(word.split(":")[:2] for word in start if ":/" in word)
    assert f"VOLUME {mounts['sensor']}\n" in (DOCS.parent / "deploy/Containerfile").read_text()
    steps = dict(line.split(" ", 1) for line in CONTAINERFILE.splitlines())
    copies = steps["COPY"].split()[-2:], ("rows.csv", f"{mounts['$PWD/files']}/readings.csv")
    for source, target in copies:
        path = root / target.lstrip("/")
        path.parent.mkdir(parents=True)
        shutil.copy(source, path)
    return [word.lstrip("/") for word in json.loads(steps["CMD"])]


class Copy:
    def __init__(self, image, name):
        self.folder = image.with_name(name)
        shutil.copytree(image, self.folder, symlinks=True, ignore=shutil.ignore_patterns("*.sock"))

    def boot(self, stack, arguments, clock_s):
        options = "--no-mdns", "--listen=127.0.0.1:0", "--events=json"
        with (self.folder / "log").open("w") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-c", BOOT, str(clock_s), *arguments, *options],
                cwd=self.folder,
                env={**os.environ, "HOME": str(self.folder)},
                stdout=log,
                stderr=log,
            )
        stack.enter_context(self.process)
        stack.callback(self.process.kill)
        return self

    def with_readings(self):
        shutil.copy("rows.csv", self.folder / "readings.csv")
        return self

    def wait_for(self, event):
        end_s = time.monotonic() + 2 * PATIENCE_S
        while True:
            log = (self.folder / "log").read_text()
            for line in log.split("\n")[:-1]:
                if f'"{event}"' in line:
                    return json.loads(line)
            assert self.process.poll() is None, log
            assert time.monotonic() < end_s, log
            time.sleep(0.2)


def test_a_card_loses_the_identity_of_its_system_before_it_is_copied():
    lines = [line for line in RESET.splitlines() if not line.startswith("#")]
    reset_id, stop_saving, remove, power_off = lines
    assert reset_id.endswith("tee /etc/machine-id")
    assert stop_saving.endswith("stop systemd-random-seed")
    assert "/var/lib/systemd/random-seed" in remove
    assert power_off == "sudo poweroff"


def test_a_container_starts_again_after_a_reboot():
    _, start, enable, linger = CONTAINER.splitlines()
    assert "--restart always" in start
    assert enable == "systemctl --user enable podman-restart.service"
    assert linger in CARD.splitlines()


def test_a_container_is_mended_in_its_own_volume():
    start = shlex.split(CONTAINER.splitlines()[1])
    name = start[start.index("--name") + 1]
    volume = start[start.index("--volume") + 1]
    stop, mend, restart = MEND_CONTAINER.splitlines()
    assert (stop, restart) == (f"podman stop {name}", f"podman start {name}")
    assert mend.split()[-6:] == ["--volume", volume, start[-1], *MEND.split()[1:]]


@pytest.mark.long
@pytest.mark.usefixtures("rows")
def test_copies_with_one_host_name_and_wrong_clocks_become_distinct_members(run, ok, tmp_path):
    with node("first", target="state"), ExitStack() as stack:
        _, *invite, _, file = shlex.split(INVITE)
        status, invitation, errors = run(*invite, "--no-mdns")
        assert status == 0, errors
        Path(file).write_text(invitation)
        card = tmp_path / "card"
        container = tmp_path / "container"
        service = prepare_card(ok, card)
        command = prepare_container(container)
        assert not list(card.rglob("device.key"))

        with ExitStack() as power:
            past = Copy(card, "past").boot(power, service, 0)
            # Its logger has not run yet. systemd restarts a service that has failed.
            assert past.process.wait(2 * PATIENCE_S) == 2
            assert "cannot read readings.csv" in (past.folder / "log").read_text()
            past.with_readings().boot(power, service, 0)
            ahead = Copy(container, "ahead").boot(power, command, time.time() + 5 * YEAR_S)
            far = Copy(card, "far").with_readings().boot(power, service, time.time() + 70 * YEAR_S)
            names = {each.wait_for("node.ready")["name"] for each in (past, ahead, far)}
            assert names == {"copy", "copy-2", "copy-3"}
            past.wait_for("exchange.first")
            ahead.wait_for("exchange.first")
            far.wait_for("clock.ahead")
        far.boot(stack, service, time.time())

        twin = Copy(past.folder, "twin")
        assert f"`{MEND}`" in SENTENCES["member.copied"].advice
        with logged_in(twin.folder):
            status, _, errors = run(
                *MEND.replace("INVITATION", invitation).split()[1:], "--no-mdns"
            )
        assert status == 0, errors
        assert twin.boot(stack, service, 0).wait_for("node.ready")["name"] == "copy-4"
        twin.wait_for("exchange.first")
        far.wait_for("exchange.first")
        assert "4 of 200 devices" in ok("cluster", "invite", "--list")
