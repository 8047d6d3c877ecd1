"""Evaluates the models of simulated nodes on whole files, as `train` and `evaluate` do.

R squared of single examples says little about multi-step forecasts, and nothing about alarms. Both
need the rows in the order of time.
"""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from attrs import frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.devices import DeviceRows
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.schema import Schema
from gossipfl.tasks.holdout import Holdout

# What a trial has found, as JSON values. Under "worst", the same for the worst node.
Found = Mapping[str, Any]


@frozen(eq=False)
class Trial(ABC):
    """A task's evaluation on the rows of `test`, or without it on those of `data`.

    readings: the examples of `data` that may be learnt, in the order of time.
    held: those of them that no node has trained on.  newest: see `reserve`.
    rounds: for which the nodes learn, if that is known.
    devices: if the nodes are real devices, the rows of each, and its part of `newest`.
    """

    # The name of the results in JSON.
    key: ClassVar[str]
    # Tests models on the later rows of a device, if single examples cannot.
    holdout: ClassVar[type[Holdout] | None] = None
    data: Path | Arrays
    test: Path | Arrays | None
    given: FileFormat
    readings: Dataset
    held: Dataset
    newest: Dataset | None
    rounds: int | None = None
    devices: Sequence[tuple[DeviceRows, Dataset | None]] = ()

    @staticmethod
    def reserve(readings: Dataset, schema: Schema, share: float) -> tuple[Dataset, Dataset | None]:
        """The examples for the nodes, and the newest ones if the trial needs these unlearnt."""
        return readings, None

    def usable(self, model: TrainedModel) -> TrainedModel:
        """The model with the state without which it cannot predict."""
        return model

    @abstractmethod
    def __call__(self, model: TrainedModel) -> dict[str, Any]:
        """What the model achieves, or only the "problem" that prevents it. Raises DataError."""

    @staticmethod
    @abstractmethod
    def lines(found: Found, schema: Schema) -> list[str]:
        """The results of the median and the worst node of one run."""

    @staticmethod
    @abstractmethod
    def cells(runs: Sequence[Found]) -> dict[str, str]:
        """Columns of a comparison, by heading: the means of several runs."""
