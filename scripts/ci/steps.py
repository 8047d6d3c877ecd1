"""Runs parts of the tests. A failed step does not end the run, so one run shows all failures."""

import json
import os
import shlex
import subprocess
import tempfile
import time
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from scripts.ci.passes import CHECKS
from scripts.ci.times import SCRIPTS, Outcome, SlowFile

NEWCOMER: Final = "scripts/ci/newcomer"
PREPARE: Final = "scripts/ci/prepare"
# With this, the properties of the quick tests get all their examples.
ALL_EXAMPLES: Final = "--hypothesis-profile=same"
# Exit statuses of pytest.
TESTS_FAILED: Final = 1
NO_TESTS: Final = 5  # a file's slow tests can all be gone, or be skipped with their file
# These fork, which JAX forbids in a process in which it has run.
STUDIES: Final = "tests/lab/studies"
# More than cores, because many slow tests wait for other programs.
WORKERS: Final = (os.cpu_count() or 1) + 2
_BEGAN_S: Final = time.monotonic()


@dataclass
class Result:
    """failed: parts, and files in which a fast test has failed."""

    outcomes: list[Outcome] = field(default_factory=list)
    failed: set[str] = field(default_factory=set)


def run_step(root: Path, name: str, *command: str) -> int:
    """Returns the command's exit status."""
    print(f"== {name}", flush=True)
    status = subprocess.run(command, cwd=root, check=False).returncode
    minutes, seconds = divmod(round(time.monotonic() - _BEGAN_S), 60)
    processor_s = sum(os.times()[:4])
    print(
        f"== {name}: status {status} after {minutes} min {seconds} s of the run, "
        f"and {processor_s:.0f} s of processor time",
        flush=True,
    )
    return status


def prepare(root: Path) -> int:
    return run_step(root, "programs and kernels", PREPARE)


def run_parts(root: Path, parts: Collection[str], times: Mapping[str, SlowFile]) -> Result:
    with tempfile.TemporaryDirectory(prefix="gossipfl-ci-") as folder:
        return _Run(root, parts, times, Path(folder)).run()


def select_skipped(
    noted: list[str], files: Collection[str], times: Mapping[str, SlowFile]
) -> list[str]:
    """Of the arguments that `tests.skipped` has noted, those for tests that have their turn.

    Others are only noted because they are quick, or because their whole file was skipped.
    """

    def has_turn(test: str) -> bool:
        file, _, function = test.partition("::")
        if file in files or file not in times:
            return True
        return bool(function) and function not in times[file].seconds

    deselected = [line for line in noted if line.startswith("--")]
    tests = [line for line in noted if line not in deselected and has_turn(line)]
    return [*tests, *deselected] if tests else []


class _Run:
    def __init__(
        self, root: Path, parts: Collection[str], times: Mapping[str, SlowFile], folder: Path
    ) -> None:
        self._root = root
        self._parts = parts
        self._has_checks = CHECKS in parts
        self._files = [part for part in parts if part != CHECKS]
        self._times = times
        self._folder = folder
        self._skipped = folder / "skipped"
        self._skipped_for_newcomer = folder / "skipped-for-newcomer"
        self._result = Result()

    def run(self) -> Result:
        if self._has_checks:
            self._test_as_newcomer()
        with ThreadPoolExecutor() as pool:
            # Installing often waits for the network or the disk, so these run beside it.
            static_checks = pool.submit(self._check_statically)
            if prepare(self._root):
                self._result.failed.update([PREPARE, *self._parts])
            else:
                self._run_tests()
            static_checks.result()
        if self._has_checks and self._result.failed:
            self._result.failed.add(CHECKS)
        return self._result

    def _test_as_newcomer(self) -> None:
        """Runs the quick tests, before `prepare` installs programs that a newcomer lacks."""
        self._skipped_for_newcomer.touch()
        noting = f"--note-skipped={self._skipped_for_newcomer}"
        self._run_pytest("README's test command", NEWCOMER, noting, ALL_EXAMPLES)

    def _check_statically(self) -> None:
        if self._has_checks and run_step(self._root, "static checks", "scripts/check", "--static"):
            self._result.failed.add(CHECKS)

    def _run_tests(self) -> None:
        self._skipped.touch()
        for file, (command, _) in SCRIPTS.items():
            if file in self._files and run_step(self._root, command, *shlex.split(command)):
                self._result.failed.add(file)
        slow = [f"--slow-of={file}" for file in self._files]
        if self._has_checks:
            if self._skipped_for_newcomer.read_text():
                skipped = "--quick", ALL_EXAMPLES, f"@{self._skipped_for_newcomer}"
                self._test("quick tests that were skipped", *skipped, is_measured=False)
            self._test("other tests", "-n", str(WORKERS), "--rest", "--fast", *slow)
        else:
            workers = min(WORKERS, len(self._files))
            self._test("slow tests", "-n", str(workers), *slow, *self._files)
        self._test_with_frameworks()

    def _test(self, name: str, *arguments: str, is_measured: bool = True) -> None:
        outcomes = self._run_pytest(
            name, "scripts/test", f"--note-skipped={self._skipped}", *arguments
        )
        if is_measured:
            self._result.outcomes += outcomes

    def _test_with_frameworks(self) -> None:
        """Repeats the skipped tests with Flower, PyTorch, scikit-learn, JAX and LiteRT."""
        selected = select_skipped(self._skipped.read_text().splitlines(), self._files, self._times)
        if not selected:
            return
        if run_step(self._root, "frameworks", "scripts/test-adapters", "--install"):
            self._result.failed.update(self._parts)
            return
        studies = [line for line in selected if line.startswith(STUDIES)]
        others = [line for line in selected if line not in studies]
        steps = []
        if studies:
            steps.append(("studies", *studies))
        if not all(line.startswith("--") for line in others):
            self._skipped.write_text("".join(f"{line}\n" for line in others))
            steps.append(("tests with frameworks", "-n", "3", f"@{self._skipped}"))
        with ThreadPoolExecutor() as pool:
            for outcomes in pool.map(lambda step: self._run_adapters(*step), steps):
                self._result.outcomes += outcomes

    def _run_adapters(self, name: str, *arguments: str) -> list[Outcome]:
        return self._run_pytest(name, "scripts/test-adapters", *arguments, has_frameworks=True)

    def _run_pytest(
        self, name: str, script: str, *arguments: str, has_frameworks: bool = False
    ) -> list[Outcome]:
        # Without blanks, or scripts/test would take the word "tests" for a folder.
        noted = self._folder / name.replace(" ", "-")
        noted.touch()
        reports = "--time-folders", "--failures-at-once", f"--note-outcomes={noted}"
        status = run_step(self._root, name, script, *reports, *arguments)
        entries = map(json.loads, noted.read_text().splitlines())
        outcomes = [Outcome(**entry, has_frameworks=has_frameworks) for entry in entries]
        failed = {outcome.file for outcome in outcomes if outcome.has_failed}
        self._result.failed |= failed
        has_ended = status in (0, NO_TESTS) or (status == TESTS_FAILED and failed)
        has_collected = all(outcome.function for outcome in outcomes if outcome.has_failed)
        if not (has_ended and has_collected):
            self._result.failed.update(self._parts)
        return outcomes
