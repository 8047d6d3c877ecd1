"""python run_tests.py REPORT ARGUMENT... runs pytest, and writes its failures as JSON.

It writes nothing if pytest was interrupted or ran no test. `examples.py` starts it in the folder of
a release, so it can import no script of this checkout.
"""

import json
import re
import sys
from pathlib import Path

import pytest


class Outcomes:
    def __init__(self) -> None:
        self.failures: dict[str, str] = {}
        self.passed = 0

    def pytest_runtest_logreport(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if report.failed:
            errors = re.findall(r"(?m)^E +(.+)", report.longreprtext)
            self.failures[report.nodeid] = errors[0] if errors else "see pytest's output"
        elif report.passed and report.when == "call":
            self.passed += 1

    pytest_collectreport = pytest_runtest_logreport


def main() -> None:
    report, *arguments = sys.argv[1:]
    outcomes = Outcomes()
    options = ["-q", "--tb=short", "--continue-on-collection-errors"]
    status = pytest.main([*options, *arguments], plugins=[outcomes])
    has_passed = status == pytest.ExitCode.OK and outcomes.passed
    has_failed = status == pytest.ExitCode.TESTS_FAILED and outcomes.failures
    if has_passed or has_failed:
        Path(report).write_text(json.dumps(outcomes.failures), "utf-8")


if __name__ == "__main__":
    main()
