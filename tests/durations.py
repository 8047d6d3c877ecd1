"""`scripts/test --name-long` names the tests that should be marked `long`.

It measures processor time with child processes, which changes little beside other programs. Run it
twice in a new clone, because the first run also compiles the kernels.
"""

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

import pytest

# Seconds of processor time for one case of a test function, and for all of its cases.
CASE_S: Final = 1.5
FUNCTION_S: Final = 4.0


def soaked(cases: Iterable[object]) -> list[object]:
    """These cases of a test, for `scripts/soak` only."""
    return [pytest.param(each, marks=pytest.mark.soak) for each in cases]


def with_smoke(cases: Iterable[object], *chosen: object) -> list[object]:
    """All these cases of a test, of which the chosen ones are among the quick tests."""
    return [pytest.param(x, marks=[pytest.mark.smoke] if x in chosen else []) for x in cases]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--name-long", action="store_true", help="name the tests that should be marked `long`"
    )


def pytest_configure(config: pytest.Config) -> None:
    # `-m long` replaces the default `-m "not soak"`, and would then start hours of tests.
    if config.option.markexpr and "soak" not in config.option.markexpr:
        config.option.markexpr = f"({config.option.markexpr}) and not soak"
    if config.getoption("--name-long"):
        config.pluginmanager.register(Durations())


def _processor_s() -> float:
    return sum(os.times()[:4])


class Durations:
    """Measures in each worker, and sums up in the process that receives the reports."""

    def __init__(self) -> None:
        self._began_s = 0.0
        self._cases_s: dict[str, list[float]] = defaultdict(list)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_setup(self) -> None:
        self._began_s = _processor_s()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item) -> Iterator[None]:
        report = yield
        if report.when == "teardown" and not any(map(item.get_closest_marker, ("long", "smoke"))):
            report.processor_s = _processor_s() - self._began_s
        return report

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, "processor_s"):
            self._cases_s[report.nodeid.partition("[")[0]].append(report.processor_s)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section("tests to make faster, or to mark `long`")
        for name, cases_s in sorted(self._cases_s.items()):
            if max(cases_s) >= CASE_S or sum(cases_s) >= FUNCTION_S:
                terminalreporter.line(f"{sum(cases_s):6.1f} s  {name}")
