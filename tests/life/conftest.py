"""Each test shows one row of the manual's page on the life of a cluster."""

import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossipfl.errors import ConfigError
from tests.life.computers import Computer, Site, open_site
from tests.loopback.test_chip_in_first_cluster import write_rows

PAGE = Path(__file__).parents[2] / "docs/guides/life.md"


@pytest.fixture(scope="session")
def rows() -> dict[str, list[str]]:
    """The commands of each event, by the name of its test."""
    cells = [line.split(" | ") for line in PAGE.read_text().splitlines() if line.startswith("| ")]
    return {
        "test_" + event.strip("| ").replace(" ", "_"): re.findall("`(gossipfl [^`]*)`", commands)
        for event, commands, _ in cells[2:]
    }


@pytest.fixture
def site(request, rows) -> Iterator[Site]:
    """Fails unless the test has typed all commands of its row. Capitals stand for any value."""
    with ExitStack() as stack:
        try:
            opened = stack.enter_context(open_site())
        except ConfigError as error:
            pytest.skip(str(error))
        failures = request.session.testsfailed
        yield opened
    if request.session.testsfailed > failures:
        return
    for command in rows[request.node.name]:
        pattern = re.sub(r"\b[A-Z]+\b", r"\\S+", command) + "( --yes)?"
        assert any(re.fullmatch(pattern, typed) for typed in opened.typed), command


@pytest.fixture
def device(site) -> Callable[[str], Computer]:
    """Makes a wind turbine's computer, with rows of its own."""

    def make(name: str) -> Computer:
        computer = site.add(name)
        write_rows(computer.home / "rows.csv", "power", computer.number)
        return computer

    return make
