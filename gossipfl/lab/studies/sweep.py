"""Runs many simulations in parallel."""

import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from functools import partial

from gossipfl.errors import GossipFLError
from gossipfl.lab.simulation.experiment import Result
from gossipfl.lab.simulation.measurement import Point
from gossipfl.lab.studies.case_messages import read_message
from gossipfl.lab.studies.engine import Engine
from gossipfl.lab.studies.finished import FinishedRuns
from gossipfl.lab.studies.study import Case, Study

Report = Callable[[int, Point], None]
Tick = Callable[[int, float], None]


def run_all[Handle: Hashable](
    cases: Sequence[Case],
    engine: Engine[Handle],
    workers: int | None = None,
    report: Report = lambda number, point: None,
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
