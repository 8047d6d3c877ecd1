"""The result of a simulation."""

from collections.abc import Mapping
from functools import cached_property
from os import PathLike
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.api.model import Model
from gossipfl.common.listing import count_of
from gossipfl.lab.simulation.experiment import Result
from gossipfl.lab.simulation.population import Rows
from gossipfl.lab.studies.live import FinalModels
from gossipfl.lab.studies.outputs import Outputs
from gossipfl.lab.studies.study import Case, Study

Numbers = NDArray[np.float64]


class Simulation:
    """A finished simulation.

    >>> run = gossipfl.simulate("rooms.csv", 4, target="window", rounds=10)
    >>> len(run.models), bool(run.scores[-1] > run.scores[0])
    (4, True)

    The curves have a value for each evaluation, the first before any training. Scores are
    accuracies, or R squared if the target is a value, on rows that no node trains on.

    rounds: rounds that a node has made, f64[k].
    scores, worst: score of the mean and of the worst node, f64[k].
    sent_bytes: bytes that a node has sent, f64[k].
    models: those with which the nodes answer at the end, without attackers. With `own_validation`,
        each is the node's own. Otherwise, algorithms with a server have one.
    shared_models: the cluster's model on each of these nodes, which the scores are of.
    forecasts: with `ahead`, the "error" of the median node in the "unit" of the target, and more.
    anomalies: with `anomalies`, the share of rows "in_alarm", the "events" "found", and more.
    result: all measurements.
    """

    def __init__(
        self,
        result: Result,
        rows: Rows,
        models: FinalModels,
        settings: Mapping[str, Any],
        wall_s: float,
    ) -> None:
        self.result = result
        self.forecasts = result.forecasts
        self.anomalies = result.anomalies
        self.settings = dict(settings)
        self._rows = rows
        self._models = models
        self._wall_s = wall_s

    @cached_property
    def models(self) -> tuple[Model, ...]:
        return tuple(map(Model, self._models))

    @cached_property
    def shared_models(self) -> tuple[Model, ...]:
        return tuple(Model(self._models.shared(node)) for node in range(len(self._models)))

    def __getstate__(self) -> dict[str, Any]:
        """A copy, as scikit-learn makes of estimators, has the models but not the nodes."""
        finished = {"models": self.models, "shared_models": self.shared_models}
        return {name: value for name, value in vars(self).items() if name != "_models"} | finished

    @cached_property
    def rounds(self) -> Numbers:
        return np.array([point.rounds for point in self.result.curve])

    @cached_property
    def scores(self) -> Numbers:
        return np.array([point.average.test.mean for point in self.result.curve])

    @cached_property
    def worst(self) -> Numbers:
        return np.array([point.average.test.worst for point in self.result.curve])

    @cached_property
    def sent_bytes(self) -> Numbers:
        return np.array([point.sent_bytes for point in self.result.curve])

    @property
    def score(self) -> float:
        """Score of the mean node at the end."""
        return float(self.scores[-1])

    def save_plot(self, path: str | PathLike[str], *others: "Simulation") -> None:
        """Draw score and spread over bytes and rounds, as .png or .svg.

        others: simulations to compare with. The settings that differ name the lines, and runs that
        differ in their seed only are drawn with their mean.
        Raises ConfigError if the file cannot be written, or without gossipfl[plot].
        """
        runs = (self, *others)
        texts = [{k: _text(v) for k, v in run.settings.items() if k != "seed"} for run in runs]
        names = sorted({name for each in texts for name in each})
        varied = [name for name in names if len({each.get(name) for each in texts}) > 1]
        cases = [
            Case(run.result.experiment, run._rows, {k: each[k] for k in varied if k in each})
            for run, each in zip(runs, texts, strict=True)
        ]
        wall_s = sum(run._wall_s for run in runs)
        study = Study(cases=cases, results=[run.result for run in runs], wall_s=wall_s)
        Outputs(plot=Path(path)).write(study)

    def __repr__(self) -> str:
        nodes = self.result.experiment.nodes
        warning = f"; warning: {self.result.warning}" if self.result.warning else ""
        return (
            f"<Simulation of {count_of(nodes, 'node')}: score {self.score:.3f}, worst "
            f"node {self.worst[-1]:.3f}, {self.sent_bytes[-1] / 1000:.0f} kB sent by a node"
            f"{warning}>"
        )


def _text(setting: object) -> str:
    """A setting in a label: functions and classes by their names."""
    return "none" if setting is None else str(getattr(setting, "__name__", setting))
