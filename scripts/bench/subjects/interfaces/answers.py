"""The processor time of a node's answers."""

from datetime import datetime
from tempfile import TemporaryDirectory
from typing import Any, Final

import lightgbm
import pandas as pd

import gossipfl
from scripts.bench.common.figures import SMOKE, Figures
from scripts.bench.subjects.interfaces.learners import (
    FIRST_ROUNDS,
    KNOWN,
    PATIENCE_S,
    taught_forest,
    taught_node,
)
from scripts.bench.subjects.interfaces.pump import SENSORS, as_dicts, make_log, sensor_names
from scripts.bench.subjects.interfaces.timing import Call, add_ratio, time_beside

ASKED: Final = 1000
WIDE: Final = 200
GAP: Final = {"valve": None}


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    _measure_narrow(figures, seed)
    _measure_class(figures, seed)
    _measure_wide(figures, seed)
    _measure_history(figures, seed)


def _measure_narrow(figures: Figures, seed: int) -> None:
    log = make_log(seed, KNOWN + ASKED)
    numbers = as_dicts(log[KNOWN:], [*SENSORS])
    array = log[[*SENSORS]].to_numpy()
    forest = _asking_forest(log, [*SENSORS], "power")
    known = lightgbm.Dataset(array[:KNOWN], log["power"][:KNOWN])
    trees = lightgbm.train({"verbose": -1, "num_threads": 1}, known)

    def predict_list(_: int) -> Any:
        return trees.predict([[*row.values()] for row in numbers])

    def explain(n: int) -> Any:
        return trees.predict(array[[n % ASKED]], pred_contrib=True)

    names = [*SENSORS, "mode"]
    rows = as_dicts(log[KNOWN:], names)
    with_gaps = [row | GAP for row in rows]
    with_new_text = [row | {"mode": "service"} for row in rows]
    with_time = [row | {"time": datetime.now().astimezone()} for row in rows]
    with TemporaryDirectory() as state, taught_node(log, names, "power", state) as node:
        client = gossipfl.Node(state)  # it does not start, so it asks by the socket
        cases = {
            "ask-complete": (lambda n: node.ask(rows[n % ASKED]), forest, 0.5),
            "ask-gap": (lambda n: node.ask(with_gaps[n % ASKED]), forest, 2),
            "ask-new-text": (lambda n: node.ask(with_new_text[n % ASKED]), forest, 2),
            "ask-datetime": (lambda n: node.ask(with_time[n % ASKED]), forest, 1),
            "predict-dict": (lambda n: node.predict(rows[n % ASKED]), forest, 2),
            "ask-list": (lambda _: node.ask(rows), predict_list, 1),
            "ask-list-gaps": (lambda _: node.ask(with_gaps), predict_list, 1.3),
            "ask-reasons": (lambda n: node.ask(rows[n % ASKED], explain=True), explain, 12),
            "ask-socket": (lambda n: client.ask(rows[n % ASKED]), forest, 9),
            "ask-id": (lambda n: node.ask(rows[n % ASKED], id=n), forest, 2),
        }
        for name, (call, peer, target) in cases.items():
            add_ratio(figures, name, *time_beside(call, peer), target)


def _measure_class(figures: Figures, seed: int) -> None:
    log = make_log(seed, KNOWN + ASKED)
    rows = as_dicts(log[KNOWN:], [*SENSORS])
    forest = _asking_forest(log, [*SENSORS], "state")
    with taught_node(log, [*SENSORS], "state") as node:
        times_s = time_beside(lambda n: node.ask(rows[n % ASKED]), forest)
    add_ratio(figures, "ask-class", *times_s, 1.5)


def _measure_wide(figures: Figures, seed: int) -> None:
    log = make_log(seed, KNOWN + ASKED, WIDE)
    names = sensor_names(WIDE)
    rows = as_dicts(log[KNOWN:], names)
    with_gaps = [row | GAP for row in rows]
    forest = _asking_forest(log, names, "power")
    with taught_node(log, names, "power") as node:
        gap_s = time_beside(lambda n: node.ask(with_gaps[n % ASKED]), forest)
        id_s = time_beside(lambda n: node.ask(rows[n % ASKED], id=n), forest)
    add_ratio(figures, "ask-wide-gap", *gap_s, 10)
    add_ratio(figures, "ask-wide-id", *id_s, 5)


def _measure_history(figures: Figures, seed: int) -> None:
    """The target lags, so the node takes running means. Each question moves them by a minute."""
    log = make_log(seed, KNOWN + ASKED)
    log["power"] += 20 * log["flow"].ewm(halflife=3).mean()
    rows = as_dicts(log[KNOWN:], [*SENSORS])
    forest = _asking_forest(log, [*SENSORS], "power")
    start_s = log["time"][KNOWN].timestamp()
    with taught_node(log, ["time", *SENSORS], "power") as node:
        node.wait(3 * FIRST_ROUNDS, PATIENCE_S)  # for the switch, and the new model's first rounds
        reasons = node.ask(rows[0], time=start_s, explain=True)["contributions"]
        assert SMOKE or len(reasons) > len(SENSORS), "the model has no running means"
        times_s = time_beside(lambda n: node.ask(rows[n % ASKED], time=start_s + 60 * n), forest)
    add_ratio(figures, "ask-history", *times_s)


def _asking_forest(log: pd.DataFrame, names: list[str], target: str) -> Call:
    forest = taught_forest(log, names, target)
    rows = as_dicts(log[KNOWN:], names)
    return lambda n: forest.predict_one(rows[n % ASKED])
