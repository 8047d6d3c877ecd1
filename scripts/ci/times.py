"""Which tests are slow, and how long they take: the file `.ci/slow-tests.json`."""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

SLOW_TESTS: Final = ".ci/slow-tests.json"
# A test function is slow if one of its cases takes this much processor time.
SLOW_S: Final = 0.5
# This real cluster is part of each run, however long it takes.
ALWAYS: Final = "tests/examples/test_first_tutorial.py"
# The slow tests of this file are part of each run until they have passed on the present kernels.
AFTER_EACH_CHANGE: Final = "tests/deploy/test_aarch64.py"
# What has to run before the tests of a file, and its seconds. It installs or tests more.
SCRIPTS: Final = {
    # With these seconds, a run without an option never has the guides' commands.
    "tests/deploy/test_deployment.py": ("scripts/ci/devices", 800),
    "tests/deploy/test_installation.py": ("scripts/ci/devices", 800),
    # The level that most processors have; scripts/soak tests all.
    "tests/deploy/test_release.py": ("scripts/test-wheel x86-64-v3", 300),
    "tests/firmware/test_esphome.py": ("scripts/esphome --install", 60),
    "tests/loopback/test_calls.py": (
        "scripts/install build/schemathesis --no-compile schemathesis==4.32.5",
        20,
    ),
    "tests/systems/test_laptop.py": ("scripts/ci/windows", 400),
}
# These wait for the real clock, so `--all` runs them beside all others.
WAITING_S: Final = {"tests/examples/test_tutorial.py": 1500}


@dataclass(frozen=True)
class Outcome:
    """One case of a test, as `tests.turns` writes it.

    shared_s: the processor time of the fixtures that it shares with other tests.
    """

    test: str
    has_failed: bool
    processor_s: float
    shared_s: float
    has_frameworks: bool = False

    @property
    def file(self) -> str:
        return self.test.partition("::")[0]

    @property
    def function(self) -> str:
        return self.test.partition("[")[0].partition("::")[2]

    @property
    def is_slow(self) -> bool:
        """A shared fixture counts for each test, because any of them may be the first to run."""
        return self.has_frameworks or max(self.processor_s, self.shared_s) >= SLOW_S


@dataclass(frozen=True)
class SlowFile:
    """The slow tests of one file.

    seconds: the processor time of each function, with all its cases.
    needs_frameworks: some are skipped without the environment of `scripts/test-adapters`.
    """

    seconds: dict[str, float]
    needs_frameworks: bool = False


def read_times(root: Path) -> dict[str, SlowFile]:
    """Leaves out files that are gone. A file with a script takes turns even without slow tests."""
    entries = {file: {"seconds": {}} for file in SCRIPTS}
    entries |= json.loads((root / SLOW_TESTS).read_text())
    return {file: SlowFile(**entry) for file, entry in entries.items() if (root / file).exists()}


def find_slow(outcomes: Iterable[Outcome]) -> dict[str, SlowFile]:
    cases: dict[tuple[str, str], list[Outcome]] = defaultdict(list)
    for outcome in outcomes:
        if outcome.function and outcome.file != ALWAYS:
            cases[outcome.file, outcome.function].append(outcome)
    slow: dict[str, SlowFile] = {}
    for (file, function), measured in cases.items():
        if any(case.is_slow for case in measured):
            total_s = round(sum(case.processor_s for case in measured), 1)
            needs_frameworks = any(case.has_frameworks for case in measured)
            slow[file] = _united(slow.get(file), SlowFile({function: total_s}, needs_frameworks))
    return slow


def record_times(root: Path, outcomes: Iterable[Outcome], whole: Collection[str]) -> None:
    """Adds the slow tests among `outcomes`. The files of `whole` lose their earlier entries."""
    times = {file: entry for file, entry in read_times(root).items() if file not in whole}
    for file, entry in find_slow(outcomes).items():
        times[file] = _united(times.get(file), entry)
    entries = {file: asdict(entry) for file, entry in times.items()}
    (root / SLOW_TESTS).write_text(json.dumps(entries, indent=1, sort_keys=True) + "\n")


def _united(earlier: SlowFile | None, later: SlowFile) -> SlowFile:
    if earlier is None:
        return later
    needs_frameworks = earlier.needs_frameworks or later.needs_frameworks
    return SlowFile(earlier.seconds | later.seconds, needs_frameworks)
