"""Answers each next row with river's models, in their default settings and on scaled readings.

`stream.py` runs it with a Python that has river. It reads the readings and the true values of each
device as JSON, and writes the answers of each model.
"""

import json
import sys
from collections.abc import Iterator
from typing import Any

from river import forest, linear_model, preprocessing


def answer(model: Any, rows: list[dict[str, float]], truth: list[float]) -> Iterator[float]:
    for row, value in zip(rows, truth, strict=True):
        yield model.predict_one(row)
        model.learn_one(row, value)


def main() -> None:
    # With an unscaled target, the line would need hundreds of rows to reach its level.
    line = preprocessing.TargetStandardScaler(linear_model.LinearRegression())
    models = {
        "linear": preprocessing.StandardScaler() | line,
        "forest": preprocessing.StandardScaler() | forest.ARFRegressor(seed=0),
    }
    streams = json.load(sys.stdin)
    answers = {}
    for name, model in models.items():
        answers[name] = [[*answer(model.clone(), *stream)] for stream in streams]
    json.dump(answers, sys.stdout)


if __name__ == "__main__":
    main()
