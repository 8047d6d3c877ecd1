"""The processor time of `Model.predict`, beside a perceptron in a pipeline of scikit-learn."""

import warnings
from typing import Any, Final

import pandas as pd
from sklearn.compose import make_column_transformer
from sklearn.neural_network import MLPRegressor
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler

import gossipfl
from scripts.bench.common.figures import Figures, small
from scripts.bench.subjects.interfaces.pump import SENSORS, as_dicts, make_log
from scripts.bench.subjects.interfaces.timing import add_ratio, time_beside

ROWS: Final = small(30_000, 300)
TRAINING_ROWS: Final = small(2000, 200)


def measure(figures: Figures, seed: int, is_quick: bool) -> None:
    log = make_log(seed, ROWS)
    numbers = [*SENSORS]
    mixed = [*SENSORS, "mode"]
    known = log[:TRAINING_ROWS]
    own_plain = gossipfl.train(known[[*numbers, "power"]], target="power")
    own_mixed = gossipfl.train(known[[*mixed, "power"]], target="power")
    columns = make_column_transformer((StandardScaler(), numbers), (OneHotEncoder(), ["mode"]))
    peer_plain = _fit_peer(StandardScaler(), known[numbers].to_numpy(), known["power"])
    peer_mixed = _fit_peer(columns, known[mixed], known["power"])
    for size, rows, target in (("many", log, 1.8), ("one", log[:1], None)):
        cases = {
            "array": (own_plain, peer_plain.predict, rows[numbers].to_numpy()),
            "frame": (own_mixed, peer_mixed.predict, rows[["time", *mixed]]),
            "dicts": (
                own_mixed,
                lambda dicts: peer_mixed.predict(pd.DataFrame(dicts)),
                as_dicts(rows, mixed),
            ),
        }
        for name, (model, peer, given) in cases.items():
            add_ratio(figures, f"model-{name}-{size}", *_time_with(model, peer, given), target)


def _time_with(model: gossipfl.Model, peer: Any, given: Any) -> tuple[float, float]:
    return time_beside(lambda _: model.predict(given), lambda _: peer(given))


def _fit_peer(preparation: Any, inputs: Any, targets: Any) -> Any:
    """Its accuracy does not matter here, so it has few epochs."""
    with warnings.catch_warnings(action="ignore"):
        return make_pipeline(preparation, MLPRegressor(max_iter=5)).fit(inputs, targets)
