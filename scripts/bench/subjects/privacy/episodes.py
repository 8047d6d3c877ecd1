"""Looks for a short episode of a known class in a home's day, which has a row each minute.

The attacker knows all rows of both possible days. It reads the noised counts of the summary and the
noised sum of each step, which show more than any message, and computes their likelihood ratio.
"""

from contextlib import ExitStack
from typing import Final
from unittest import mock

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy import learner as private
from gossipfl.cluster.privacy.batches import noised_sums
from gossipfl.cluster.privacy.batches.days import DAYS_MIN
from gossipfl.cluster.privacy.noise import blurred
from gossipfl.cluster.privacy.terms import FALSE_ALARMS, STEPS, Privacy
from gossipfl.cluster.summaries.noised_memory import NoisedMemory
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.lab.simulation.private import begin_batch

MINUTES: Final = 1440
SCHEMA: Final = Schema(
    columns=("motion", "noise"),
    target="state",
    classes=("asleep", "awake", "away"),
    input_scale=[(0, 1)] * 2,
    independent=True,
)
# The exact values of a Gaussian mechanism, and the deviation of its noise.
Mechanism = tuple[Float64Array, float]


def find_episode(terms: Privacy, minutes: int, draws: int) -> float:
    """The share of the draws in which the attack finds it, with 1 % of false alarms."""
    rng = np.random.default_rng(0)
    usual = _mechanisms(terms, _month(0))
    unusual = _mechanisms(terms, _month(minutes))
    scores = np.zeros((2, draws))
    for (without, sigma), (within, _) in zip(usual, unusual, strict=True):
        for world, values in enumerate((without, within)):
            noised = blurred(np.tile(values, draws), sigma, rng.bytes).reshape(draws, -1)
            scores[world] += noised @ (within - without) / sigma**2
    return float(np.mean(scores[1] > np.quantile(scores[0], 1 - FALSE_ALARMS)))


def _month(minutes_away: int) -> Dataset:
    minutes = np.arange(DAYS_MIN * MINUTES)
    states = (minutes % MINUTES > MINUTES / 3).astype(np.int64)
    states[:minutes_away] = 2
    centres = np.array([[-1, -1], [1, 1], [-2, 2]])
    readings = np.random.default_rng(0).normal(centres[states], 0.3).astype(np.float32)
    spans = 60.0 * minutes[:, None].repeat(2, 1)
    return Dataset(features=readings, targets=states, columns=SCHEMA.names, source="", spans=spans)


def _mechanisms(terms: Privacy, rows: Dataset) -> list[Mechanism]:
    """The counts and the steps of one batch. The neighbours keep the model at 0."""
    manifest = Manifest(
        cluster="homes",
        schema=SCHEMA,
        standardise="example",
        layers=(),
        privacy=terms,
        continual=True,
    )
    mechanisms: list[Mechanism] = []

    def note(values: Float64Array, sigma: float, _: object) -> Float64Array:
        mechanisms.append((values, sigma))
        return values

    learner = private.PrivateLearner(manifest.model(), None, None, terms)
    zeros = np.zeros(learner.size, np.float32)
    with ExitStack() as stack:
        for module in (private, noised_sums):
            stack.enter_context(mock.patch.object(module, "blurred", note))
        rng = np.random.default_rng(0)
        begin_batch(manifest, learner, rows, rng, devices=1, memory=NoisedMemory(manifest))
        while not learner.has_ended:
            learner.fit(zeros, zeros)
    return [mechanisms[0], *mechanisms[-STEPS:]]
