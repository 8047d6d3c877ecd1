"""Runs many simulations in parallel."""

import inspect
import json
import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from functools import cache, partial
from hashlib import sha256
from pathlib import Path
from typing import Final

import cattrs

import gossipfl
from gossipfl.common.class_files import files_beside
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.lab.simulation.experiment import Experiment, Result, converter
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.studies.case_messages import read_message
from gossipfl.lab.studies.engine import Engine
from gossipfl.lab.studies.origin import CHANGED, digest_of, find_commit
from gossipfl.lab.studies.study import Case, Study
from gossipfl.protocol.compression.plugin import CODECS
from gossipfl.protocol.coordinator.plugin import PLUGIN_RULES
from gossipfl.protocol.gossip.selection import SELECTIONS
from gossipfl.runtime.outfile import write_whole
from gossipfl.topologies.named import EDGES

OnCasePoint = Callable[[int, Point], None]
Tick = Callable[[int, float], None]
RESULT_BYTES_MAX: Final = 256_000_000


class FinishedRuns:
    """Keeps finished runs in a folder, so that an interrupted study continues where it stopped.

    A run is known again by its settings, its rows, the version of gossipfl, and the code of
    parts that a program supplies.
    """

    def __init__(self, folder: Path) -> None:
        """Create the folder if it does not exist. Raises ConfigError."""
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise ConfigError(f"cannot use the folder {folder}: {error.strerror}") from None
        self._folder = folder
        self._digests: dict[int, str] = {}

    def find(self, case: Case) -> Result | None:
        """The result of an earlier run. None if there is none, or if its file is damaged."""
        path = self._path(case)
        try:
            if path.stat().st_size > RESULT_BYTES_MAX:
                return None
            return read_message(path.read_bytes(), case, lambda point: None)
        except OSError, ValueError, TypeError, LookupError, cattrs.BaseValidationError:
            return None

    def keep(self, case: Case, message: bytes) -> None:
        """Store the last message of a run. Raises ConfigError if the disk refuses it."""
        write_whole(self._path(case), lambda path: path.write_bytes(message))

    def _path(self, case: Case) -> Path:
        if id(case.rows) not in self._digests:
            self._digests[id(case.rows)] = digest_of(case.rows)
        settings = converter.unstructure(case.experiment)
        rows = self._digests[id(case.rows)]
        code = case.code + _plugin_code(case.experiment)
        described = _version(), code, rows, settings, _links(case.experiment.topology)
        name = sha256(json.dumps(described, sort_keys=True, default=str).encode()).hexdigest()
        return self._folder / f"{name[:32]}.json"


def _plugin_code(experiment: Experiment) -> str:
    """A hash of the files that define its codec, rule and selection, if they are plug-ins."""
    _, _, rule = str(experiment.algorithm).partition(":")
    named = (
        (CODECS, experiment.codec or experiment.manifest.codec),
        (PLUGIN_RULES, experiment.rule or rule),
        (SELECTIONS, experiment.selection),
    )
    hashes = ""
    for registry, name in named:
        if isinstance(name, str):  # `Case.code` has a program's classes
            with suppress(ConfigError, OSError):
                plugin = registry.load(name)
                file = Path(inspect.getfile(plugin.kind))
                for each in (file, *(files_beside(file) if plugin.is_own else ())):
                    hashes += sha256(each.read_bytes()).hexdigest()
    return hashes


def _links(topology: object) -> str:
    """A hash of the file that lists the links, because the file can change."""
    if not isinstance(topology, str) or not topology.startswith(EDGES):
        return ""
    with suppress(OSError):  # the run itself says what is wrong with the file
        return sha256(Path(topology.removeprefix(EDGES)).read_bytes()).hexdigest()
    return ""


@cache
def _version() -> tuple[str, str | None, int]:
    """Of gossipfl. In a clone with changes, also the time of the newest one."""
    commit = find_commit()
    package = Path(gossipfl.__file__).parent
    is_changed = commit is not None and commit.endswith(CHANGED)
    times = (path.stat().st_mtime_ns for path in package.rglob("*.py"))
    return gossipfl.__version__, commit, max(times) if is_changed else 0


def run_all[Handle: Hashable](
    cases: Sequence[Case],
    engine: Engine[Handle],
    workers: int | None = None,
    report: OnCasePoint = lambda number, point: None,
    tick: Tick = lambda number, time_s: None,
    finished: FinishedRuns | None = None,
) -> Study:
    """Run all cases. The results do not depend on the engine or the number of workers.

    workers: number of parallel runs; None: one per core of the engine.
    report: called with the number of the case and each evaluation.
    tick: called with the number of the case and its virtual time, in long runs.
    finished: where earlier runs are found, and new ones are kept.
    If some runs fail, the study has the others, and says why they are missing. If all fail, the
    error of the first one is raised.
    """
    started_s = time.monotonic()
    results = dict[int, Result]()
    errors = dict[int, GossipFLError]()
    for number, case in enumerate(cases):
        if finished is not None and (earlier := finished.find(case)) is not None:
            results[number] = earlier
            report(number, earlier.curve[-1])

    def take_message(number: int, handle: Handle) -> None:
        try:
            message = engine.receive(handle)
            result = read_message(
                message, cases[number], partial(report, number), partial(tick, number)
            )
        except GossipFLError as error:
            errors[number] = error
            return
        if result is not None:
            results[number] = result
            if finished is not None:
                finished.keep(cases[number], message)

    waiting = deque(number for number in range(len(cases)) if number not in results)
    running = dict[Handle, int]()
    most = workers or engine.cores
    try:
        while waiting or running:
            while waiting and len(running) < most:
                number = waiting.popleft()
                running[engine.start(cases[number])] = number
            for handle in engine.wait(list(running)):
                take_message(running[handle], handle)
                if running[handle] in results or running[handle] in errors:
                    del running[handle]
                    engine.stop(handle, has_ended=True)
    finally:
        for handle in running:
            engine.stop(handle)
    if not results:
        raise errors[min(errors)]
    return Study(
        cases=[cases[number] for number in sorted(results)],
        results=[results[number] for number in sorted(results)],
        wall_s=time.monotonic() - started_s,
        failed={
            (label := cases[number].label): str(error).removeprefix(f"{label}: ")
            for number, error in sorted(errors.items())
        },
    )
