"""Gives river's models the same questions and lessons as a node."""

import json
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np

from gossipfl.common.arrays import Float64Array
from scripts.bench.common.environments import environment
from scripts.bench.subjects.calls.taught import Log

MODELS: Final = "linear", "bayesian", "forest", "neighbours"


class Step(NamedTuple):
    """A learner answers the questions, and then gets the lessons."""

    questions: Log
    lessons: Log


class Outcome(NamedTuple):
    """Of each step of one story."""

    answers: list[Float64Array]


def run_river(
    stories: Sequence[Sequence[Step]], models: Sequence[str] = MODELS
) -> dict[str, list[Outcome]]:
    """Each model begins anew for each story. It is empty if --smoke finds no river."""
    python = environment("river", "river==0.28.0")
    if python is None:
        return {}
    request = json.dumps([models, [[*map(_as_json, story)] for story in stories]])
    program = Path(__file__).with_name("river_models.py")
    replies = json.loads(subprocess.check_output([python, program], input=request.encode()))
    return {name: [*map(_read_outcome, own)] for name, own in replies.items()}


def _as_json(step: Step) -> object:
    lessons = zip(step.lessons.named_readings(), step.lessons.truth.tolist(), strict=True)
    return step.questions.named_readings(), [*lessons]


def _read_outcome(steps: list[list[float]]) -> Outcome:
    return Outcome([np.array(answers, np.float64) for answers in steps])
