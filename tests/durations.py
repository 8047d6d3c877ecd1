"""Where the time of tests goes.

`scripts/test --time-folders` prints that of each folder, and the slowest files. `--name-long` names
the tests that should be marked `long`. Both measure processor time with child processes, which
changes little beside other programs. The first run in a new clone also compiles the kernels.
"""

import os
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from pathlib import PurePosixPath
from typing import Final

import pytest

# Seconds of processor time for one case of a test function, and for all of its cases.
CASE_S: Final = 1.5
FUNCTION_S: Final = 4.0
SLOWEST_FILES: Final = 25
_BEGAN_S: Final = pytest.StashKey[float]()


def soaked(cases: Iterable[object]) -> list[object]:
    """These cases of a test, for `scripts/soak` only."""
    return [pytest.param(each, marks=pytest.mark.soak) for each in cases]


@pytest.fixture(params=["small_form", *soaked(["large_form"])])
def sized(request: pytest.FixtureRequest) -> Callable[[object, object], object]:
    """`sized(60, 240)` is 60 in CI. `scripts/soak` runs the same test with 240."""
    return lambda small, large: small if request.param == "small_form" else large


def with_smoke(cases: Iterable[object], *chosen: object) -> list[object]:
    """All these cases of a test, of which the chosen ones are among the quick tests."""
    return [pytest.param(x, marks=[pytest.mark.smoke] if x in chosen else []) for x in cases]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--name-long", action="store_true", help="name the tests that should be marked `long`"
    )
    parser.addoption("--time-folders", action="store_true", help="print the time of each folder")


def pytest_configure(config: pytest.Config) -> None:
    # `-m long` replaces the default `-m "not soak"`, and would then start hours of tests.
    if config.option.markexpr and "soak" not in config.option.markexpr:
        config.option.markexpr = f"({config.option.markexpr}) and not soak"
    if config.getoption("--name-long"):
        config.pluginmanager.register(LongTests())
    if config.getoption("--time-folders"):
        config.pluginmanager.register(FolderTimes())


def _processor_s() -> float:
    return sum(os.times()[:4])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    item.stash[_BEGAN_S] = _processor_s()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    """Each worker measures, and the process that receives the reports sums up."""
    report = yield
    if report.when == "teardown" and _BEGAN_S in item.stash:
        report.processor_s = _processor_s() - item.stash[_BEGAN_S]
        report.is_marked = any(map(item.get_closest_marker, ("long", "smoke")))
    return report


class LongTests:
    def __init__(self) -> None:
        self._cases_s: dict[str, list[float]] = defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, "processor_s") and not report.is_marked:
            self._cases_s[report.nodeid.partition("[")[0]].append(report.processor_s)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section("tests to make faster, or to mark `long`")
        for name, cases_s in sorted(self._cases_s.items()):
            if max(cases_s) >= CASE_S or sum(cases_s) >= FUNCTION_S:
                terminalreporter.line(f"{sum(cases_s):6.1f} s  {name}")


class FolderTimes:
    def __init__(self) -> None:
        self._processor_s: Counter[str] = Counter()
        self._elapsed_s: Counter[str] = Counter()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        path = PurePosixPath(report.nodeid.partition("::")[0])
        folder = "/".join(path.parent.parts[:2]) + "/"
        for name in (folder, str(path)):
            self._processor_s[name] += getattr(report, "processor_s", 0.0)
            self._elapsed_s[name] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        names = [name for name, _ in self._processor_s.most_common()]
        folders = [name for name in names if name.endswith("/")]
        files = [name for name in names if not name.endswith("/")]
        for title, chosen in (("folders", folders), ("slowest files", files[:SLOWEST_FILES])):
            terminalreporter.section(f"{title}: processor time, elapsed time")
            for name in chosen:
                times = f"{self._processor_s[name]:7.1f} s {self._elapsed_s[name]:7.1f} s"
                terminalreporter.line(f"{times}  {name}")
        total_s = sum(self._processor_s[name] for name in folders)
        terminalreporter.line(f"{total_s:7.1f} s of processor time in all folders")
