"""The rival of a cluster: extra trees in a cloud, which has all rows and each device's name."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.data.dataset import Dataset
from gossipfl.tasks.holdout import Holdout
from scripts.bench.common.environments import environment
from scripts.bench.subjects.fleets.sklearn_runs import REQUIREMENT, TREES, answers_of


def cloud_python() -> Path | None:
    """A Python with scikit-learn. See `environment`."""
    return environment("trees", REQUIREMENT)


def cloud_answers(
    python: Path, known: NDArray[Any], targets: NDArray[Any], asked: NDArray[Any]
) -> NDArray[Any]:
    """See trees.py."""
    problem = {"known": known, "targets": targets, "asked": asked}
    return np.array(answers_of(python, TREES, [problem]))


def cloud_errors(python: Path, holdouts: Sequence[Holdout]) -> list[float]:
    """For each device, the share of wrong classes or the root mean squared error."""
    answers = cloud_answers(
        python,
        with_names([each.earlier for each in holdouts]),
        np.concatenate([each.earlier.targets.ravel() for each in holdouts]),
        with_names([each.later for each in holdouts]),
    )
    ends = np.cumsum([len(each.later) for each in holdouts])
    errors = []
    for holdout, own in zip(holdouts, np.split(answers, ends[:-1]), strict=True):
        truth = holdout.later.targets.ravel()
        if holdout.later.classification:
            errors.append(float(np.mean(own != truth)))
        else:
            errors.append(float(np.sqrt(np.mean(np.square(own - truth)))))
    return errors


def with_names(devices: Sequence[Dataset]) -> NDArray[np.float32]:
    """The features of all rows, and a column for each device that is 1 in its own rows."""
    names = np.repeat(np.eye(len(devices), dtype=np.float32), [*map(len, devices)], axis=0)
    return np.hstack([np.concatenate([each.features for each in devices]), names])
