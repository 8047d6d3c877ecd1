"""Runs river's models, in their default settings and on scaled readings.

`rivers.py` starts it with a Python that has river. It reads the names of models and a list of
stories as JSON. Each step of a story has the rows to answer, and then the lessons to learn.
"""

import json
import sys
from typing import Any

from river import forest, linear_model, neighbors, preprocessing

# With an unscaled target, a line would need hundreds of rows to reach its level.
MODELS = {
    "linear": preprocessing.TargetStandardScaler(linear_model.LinearRegression()),
    "bayesian": preprocessing.TargetStandardScaler(linear_model.BayesianLinearRegression()),
    "forest": forest.ARFRegressor(seed=0),
    "neighbours": neighbors.KNNRegressor(engine=neighbors.LazySearch(window_size=1000)),
}


def follow(name: str, story: list[Any]) -> list[list[float]]:
    """The answers of each step."""
    model = preprocessing.StandardScaler() | MODELS[name].clone()
    steps = []
    for questions, lessons in story:
        steps.append([model.predict_one(row) for row in questions])
        for row, value in lessons:
            model.learn_one(row, value)
    return steps


def main() -> None:
    names, stories = json.load(sys.stdin)
    json.dump({name: [follow(name, story) for story in stories] for name in names}, sys.stdout)


if __name__ == "__main__":
    main()
