"""The processor time of a node's answers. The peers run while there is no node."""

from datetime import datetime
from typing import Final

import lightgbm

from scripts.bench.common.figures import Figures
from scripts.bench.subjects.interfaces.learners import KNOWN, taught_forest, taught_node
from scripts.bench.subjects.interfaces.pump import SENSORS, as_dicts, make_log, sensor_names
from scripts.bench.subjects.interfaces.timing import add_ratio, time_call

ASKED: Final = 1000
WIDE: Final = 200
GAP: Final = {"valve": None}


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    _measure_narrow(figures, seed)
    _measure_wide(figures, seed)


def _measure_narrow(figures: Figures, seed: int) -> None:
    log = make_log(seed, KNOWN + ASKED)
    numbers = as_dicts(log[KNOWN:], [*SENSORS])
    array = log[[*SENSORS]].to_numpy()
    forest = taught_forest(log, [*SENSORS], "power")
    known = lightgbm.Dataset(array[:KNOWN], log["power"][:KNOWN])
    trees = lightgbm.train({"verbose": -1, "num_threads": 1}, known)
    forest_s = time_call(lambda n: forest.predict_one(numbers[n % ASKED]))
    list_s = time_call(lambda _: trees.predict([[*row.values()] for row in numbers]))
    shap_s = time_call(lambda n: trees.predict(array[[n % ASKED]], pred_contrib=True))

    names = [*SENSORS, "mode"]
    rows = as_dicts(log[KNOWN:], names)
    with_gaps = [row | GAP for row in rows]
    with_new_text = [row | {"mode": "service"} for row in rows]
    with_time = [row | {"time": datetime.now().astimezone()} for row in rows]
    with taught_node(log, names, "power") as node:
        cases = {
            "ask-complete": (lambda n: node.ask(rows[n % ASKED]), forest_s, 0.5),
            "ask-gap": (lambda n: node.ask(with_gaps[n % ASKED]), forest_s, 2),
            "ask-new-text": (lambda n: node.ask(with_new_text[n % ASKED]), forest_s, 2),
            "ask-datetime": (lambda n: node.ask(with_time[n % ASKED]), forest_s, 1),
            "predict-dict": (lambda n: node.predict(rows[n % ASKED]), forest_s, 2),
            "ask-list": (lambda _: node.ask(rows), list_s, 4),
            "ask-list-gaps": (lambda _: node.ask(with_gaps), list_s, 4),
            "ask-reasons": (lambda n: node.ask(rows[n % ASKED], explain=True), shap_s, 12),
            "ask-id": (lambda n: node.ask(rows[n % ASKED], id=n), forest_s, 2),
        }
        for name, (call, peer_s, target) in cases.items():
            add_ratio(figures, name, time_call(call), peer_s, target)


def _measure_wide(figures: Figures, seed: int) -> None:
    log = make_log(seed, KNOWN + ASKED, WIDE)
    names = sensor_names(WIDE)
    rows = as_dicts(log[KNOWN:], names)
    with_gaps = [row | GAP for row in rows]
    forest = taught_forest(log, names, "power")
    forest_s = time_call(lambda n: forest.predict_one(rows[n % ASKED]))
    with taught_node(log, names, "power") as node:
        own_s = time_call(lambda n: node.ask(with_gaps[n % ASKED]))
    add_ratio(figures, "ask-wide-gap", own_s, forest_s, 10)
