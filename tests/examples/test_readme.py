"""The blocks of README.md, as they stand, on computers in network namespaces."""

import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossipfl.errors import ConfigError
from tests.life.computers import open_site
from tests.loopback.computers import until
from tests.manual.pages import PARTS, typed_lines

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text("utf-8")
# Commands that install or take minutes: the files that run them, and the text that does.
RUN_ELSEWHERE = {
    "./scripts/demo": {
        "tests/cli/test_demo.py": '"scripts/demo"',
        "tests/loopback/test_wearables.py": '"demo"',
    },
    "./scripts/test": {".ci/run": "scripts/ci/newcomer", "scripts/ci/newcomer": "./scripts/test"},
}


def read_blocks() -> list[tuple[str, re.Match[str]]]:
    """Each block with the heading above it."""
    blocks = []
    heading = ""
    for part in PARTS.finditer(README):
        if part["heading"]:
            heading = part["heading"]
        else:
            blocks.append((heading, part))
    return blocks


BLOCKS = dict(read_blocks())
PROGRAM = BLOCKS["Python"]["fenced"]
PROTECTED = typed_lines(BLOCKS["A protected cluster"][0])


@pytest.fixture
def site():
    with ExitStack() as stack:
        try:
            opened = stack.enter_context(open_site())
        except ConfigError as error:
            pytest.skip(str(error))
        yield opened


def add_device(site, name):
    device = site.add(name)
    rows = (ROOT / "examples/readings.csv").read_text().replace("activity", "state")
    header, *lines = rows.splitlines(keepends=True)
    (device.home / "rows.csv").write_text(header + "".join(lines[device.number :: 3]))
    (device.home / "new.csv").write_text((ROOT / "examples/new.csv").read_text())
    return device


def paste(device, program):
    """The output and the errors of an interactive interpreter, which needs blank lines."""
    done = subprocess.run(
        [*device.enter, sys.executable, "-q", "-i"],
        cwd=device.home,
        env=device.variables,
        input=program,
        capture_output=True,
        text=True,
        check=True,
    )
    return done.stdout, re.sub(r">>> |\.\.\. ", "", done.stderr).strip()


def test_each_block_has_a_test():
    headings = [heading for heading, _ in read_blocks()]
    assert headings == ["gossipfl", "Three devices", "Python", "A protected cluster"]
    assert typed_lines(BLOCKS["gossipfl"][0]) == [*RUN_ELSEWHERE]
    for command, places in RUN_ELSEWHERE.items():
        for file, text in places.items():
            assert text in (ROOT / file).read_text(), f"{file} no longer runs {command}"


@pytest.mark.long
def test_three_devices_find_each_other_and_predict(site):
    found, invite, join, watch, status, predict = typed_lines(BLOCKS["Three devices"][0])
    first, *others = (add_device(site, name) for name in ("saw", "drill", "lathe"))
    first.start(found)
    first.wait_for("node.ready")
    invitation = first.run(invite)
    for device in others:
        device.start(join.replace("INVITATION", invitation))
    for device in others:
        device.wait_for("exchange.first")
    first.start(watch)
    (address,) = re.findall(r"http://[\d.]+:\d+", BLOCKS["Three devices"][0])
    first.wait_for(address, "watch")
    until(lambda: "accuracy" in others[0].run(status))
    for device in first, others[0]:
        answers = device.run(predict).splitlines()[1:]
        assert {line.split(",")[1] for line in answers} <= {"rest", "walk", "run"}
        assert len(answers) == 10


@pytest.mark.long
def test_the_pasted_python_gives_an_answer(site):
    output, errors = paste(site.add("thermostat"), PROGRAM)
    assert not errors
    promised = [*map(float, re.findall(r"about ([\d.]*\d)", PROGRAM))]
    printed = [*map(float, output.splitlines()[-len(promised) :])]
    assert printed == pytest.approx(promised, abs=1)


@pytest.mark.long
def test_each_protection_makes_a_new_cluster_and_a_member_needs_another_state(site):
    private, summed = PROTECTED
    device = add_device(site, "saw")
    device.start(summed)
    device.wait_for("node.ready")
    assert "group" in device.run("gossipfl status")
    device.stop()

    assert device.attempt(private).returncode == 2
    assert "Choose another --state" in paste(device, PROGRAM)[1]
    (call,) = re.findall(r"`(gossipfl.Node\(.*\))`", README)
    output, errors = paste(device, re.sub(r"gossipfl.Node\(.*?\)", call, PROGRAM))
    assert float(output.splitlines()[-1]), errors
    (advised,) = re.findall(r"`(--state \w+)`", README)
    device.start(f"{private} {advised}")
    device.wait_for("training.started")
    assert "epsilon" in device.run(f"gossipfl status {advised}")
