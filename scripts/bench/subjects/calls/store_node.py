"""One step of `store.py` on the node in HOME. It prints a JSON object.

    store_node KIND ROWS teach FIRST END   gives the results of these rows
    store_node KIND ROWS fill FIRST END    the same, but writes them into the store before the start
    store_node KIND ROWS time RUN          the median processor time of one further result
    store_node KIND ROWS restart           the time until the first answer, and the peak memory

KIND is "lessons", or "results" for the times of a log with ROWS rows.
"""

import json
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from statistics import median
from typing import Any, Final

import numpy as np

import gossipfl
from gossipfl.common.systems.memory import peak_bytes
from gossipfl.data.results.matching import Result
from gossipfl.errors import StateError
from gossipfl.jobs.calls.waiting import APART_S
from gossipfl.sources.lessons.results.store import open_lessons, open_timed
from scripts.bench.common.figures import small

NAMES: Final = [f"sensor.ground_floor_room_{number}_air_temperature" for number in range(30)]
# A result for an old row reads the whole log, so that has few columns.
LOGGED: Final = 3
START_S: Final = 1_700_000_040
STEP_S: Final = 60
# The log has the target in its first rows.
LABELLED: Final = 50
BATCH: Final = 2000
TIMED: Final = small(31, 2)
RUNS_MAX: Final = 3
ROUNDS: Final = small(10, 2)


def _draw(first: int, end: int) -> Iterator[tuple[int, list[float], float]]:
    """The number, the readings and the target of each row."""
    for number in range(first, end):
        readings = (
            np.random.default_rng(LABELLED + number).normal(20, 2, len(NAMES)).round(2).tolist()
        )
        yield number, readings, round(100 - 3 * readings[0], 2)


def _write_log(path: Path, rows: int) -> None:
    with path.open("w") as file:
        print("time", *NAMES[:LOGGED], "power", sep=",", file=file)
        for number, readings, power in _draw(-LABELLED, rows + RUNS_MAX * TIMED):
            moment = np.datetime64(START_S + STEP_S * number, "s")
            target = power if number < 0 else ""
            print(f"{moment}Z", *readings[:LOGGED], target, sep=",", file=file)


class Teacher:
    """rows: of the log, without the newest ones, which `time_ms` uses."""

    def __init__(self, node: gossipfl.Node, kind: str, rows: int) -> None:
        self._node = node
        self._kind = kind
        self._rows = rows

    def prepare(self, first: int, end: int) -> dict[str, Any]:
        """The arguments of `learn` for the rows with these numbers."""
        numbers, readings, values = zip(*_draw(first, end), strict=True)
        if self._kind == "results":
            return {"value": [*values], "time": [START_S + STEP_S * x for x in numbers]}
        rows = [dict(zip(NAMES, row, strict=True)) for row in readings]
        return {"value": [*values], "readings": rows, "id": [*map(_id_of, numbers)]}

    def teach(self, first: int, end: int) -> None:
        for start in range(first, end, BATCH):
            replies = self._node.learn(**self.prepare(start, min(start + BATCH, end)))
            assert all(reply.get("rows") == 1 for reply in replies), replies[0]

    def correct_first(self) -> None:
        """The node then has its index of ids, and prepares all rows again."""
        arguments = self.prepare(0, 1)
        self._node.learn(**arguments | {"value": [arguments["value"][0] + 0.01]})
        self._node.learn(**arguments)

    def time_ms(self, run: int) -> float:
        """The whole process counts. A late result is for one of the newest rows."""
        first = self._rows + run * TIMED
        costs = []
        calls = [self.prepare(number, number + 1) for number in range(first, first + TIMED)]
        for arguments in calls:
            began_s = time.process_time()
            self._node.learn(**arguments)
            costs.append(1000 * (time.process_time() - began_s))
        return median(costs)


def _fill(state: Path, kind: str, first: int, end: int) -> None:
    """Calls would take minutes, because the node trains between them."""
    (file,) = state.glob(f"{kind}-*.db")
    path = file.with_suffix("")
    store = open_lessons(path)
    if kind == "results":
        store = open_timed(path, store)
    ((newest,),) = store.read_parts(1)
    for start in range(first, end, BATCH):
        results = []
        for number, readings, value in _draw(start, min(start + BATCH, end)):
            if kind == "results":
                time_s = float(START_S + STEP_S * number)
                results.append(Result(time_s, time_s, (value,), newest.given_s))
            else:
                time_s = newest.since_s + (number - first + 1) * APART_S
                row = dict(zip(NAMES, readings, strict=True))
                lesson = newest._replace(since_s=time_s, until_s=time_s, values=(value,))
                results.append(lesson._replace(id=_id_of(number), readings=(row,)))
        store.append(results)
    store.close()


def _id_of(number: int) -> str:
    """It is as long as a UUID."""
    return f"batch-{number:030}"


def _wait_for_answer(node: gossipfl.Node) -> None:
    while True:
        with suppress(StateError):
            if node.ask(dict.fromkeys(NAMES, 20))["value"] is not None:
                return
        time.sleep(0.05)


def main() -> None:
    kind, rows, step, *numbers = sys.argv[1:]
    home = Path.home()
    options: dict[str, Any] = {"target": "power", "mdns": False, "listen": "127.0.0.1:0"}
    if kind == "results":
        options["data"] = home / "log.csv"
        if not options["data"].exists():
            home.mkdir(parents=True, exist_ok=True)
            _write_log(options["data"], int(rows))
    if step == "fill":
        _fill(home / "node", kind, *map(int, numbers))
    if step == "time":
        options["interval_s"] = 5
    found = {}
    began_s = time.monotonic()
    with gossipfl.Node(home / "node", **options) as node:
        teacher = Teacher(node, kind, int(rows))
        if step == "teach":
            teacher.teach(*map(int, numbers))
        _wait_for_answer(node)
        found["answer_s"] = time.monotonic() - began_s
        found["processor_s"] = time.process_time()
        if step == "time":
            found["ms"] = teacher.time_ms(int(numbers[0]))
        found["rows"] = node.status()["readings"] - (LABELLED if kind == "results" else 0)
        if step == "restart":
            teacher.correct_first()
        if step != "time":
            node.wait(node.status()["rounds"] + ROUNDS, 600)
        found["mb"] = peak_bytes() / 1e6
    print(json.dumps(found))


if __name__ == "__main__":
    main()
