"""`scripts/test --note-skipped FILE` adds the skipped tests to a file, as arguments of pytest.

CI repeats only these with the optional packages, so that each test runs once.
"""

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--note-skipped", type=Path, help="file to which the skipped tests are added")


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    if (path := config.getoption("--note-skipped")) and not hasattr(config, "workerinput"):
        names = {_name(report.nodeid) for report in terminalreporter.stats.get("skipped", ())}
        passed = [report.nodeid for report in terminalreporter.stats.get("passed", ())]
        names |= {f"--deselect={nodeid}" for nodeid in passed if _name(nodeid) in names}
        if path.exists():
            names.update(path.read_text().splitlines())
        path.write_text("".join(f"{name}\n" for name in sorted(names)))


def _name(nodeid: str) -> str:
    """Drops the case, whose name can differ in another environment."""
    return nodeid.partition("[")[0]
