"""Noised sums and scales: they are useful, and no row costs more than was paid."""

import math

import numpy as np
import pytest

from gossipfl.cluster.privacy import scales
from gossipfl.cluster.privacy.batches import noised_sums
from gossipfl.cluster.privacy.noise import blurred
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.privacy.units import Units
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.learning.rehearsal.sums import Cells

BUDGET = Privacy(epsilon=3).budget
CLASSES = Schema(columns=("x", "y"), target="state", classes=("a", "b", "c"))
VALUES = Schema(columns=("x", "y"), target="power", target_scale=[(0, 1)])


def loss_between(monkeypatch, module, first, second) -> float:
    """The mu squared of two runs. The second gets the noised results of the first.

    Equal final results show that nothing else has read the rows.
    """
    calls = []
    losses = []

    def note(values, sigma, random_bytes):
        calls.append((values, sigma, blurred(values, sigma, random_bytes)))
        return calls[-1][2]

    def repeat(values, sigma, _):
        former, former_sigma, noised = calls[len(losses)]
        assert sigma == former_sigma
        losses.append(np.square((values - former) / sigma).sum())
        return noised

    monkeypatch.setattr(module, "blurred", note)
    result = first()
    monkeypatch.setattr(module, "blurred", repeat)
    np.testing.assert_equal(second(), result)
    return math.fsum(losses)


def rows_for(schema, rng, count) -> Dataset:
    features = rng.normal(size=(count, 2)).astype(np.float32)
    targets = np.int64(features[:, 0] > 0) if schema.classes else features[:, :1].copy()
    return Dataset(features=features, targets=targets, columns=("x", "y"), source="")


def cells_for(schema) -> Cells:
    return Cells(schema, np.zeros(2), np.ones(2), is_paired=False)


@pytest.mark.parametrize("schema", [CLASSES, VALUES], ids=["classes", "values"])
def test_an_extreme_row_costs_exactly_what_sums_have_paid(monkeypatch, rng, schema):
    rows = rows_for(schema, rng, 1000)
    rows.features[0] = 1e30
    rows.targets[0] = 0

    def add_up(first):
        some = rows.take(np.arange(first, len(rows)))
        return lambda: noised_sums.noised_sums(cells_for(schema), some, BUDGET, rng.bytes)

    assert loss_between(monkeypatch, noised_sums, add_up(0), add_up(1)) == pytest.approx(BUDGET)


def test_noised_sums_describe_the_classes_that_there_are(rng):
    cells = cells_for(CLASSES)
    sums, _ = noised_sums.noised_sums(cells, rows_for(CLASSES, rng, 1000), BUDGET / 3, rng.bytes)
    first, second = cells.summarise(sums)
    np.testing.assert_allclose([first.mean, second.mean], [[-0.8, 0], [0.8, 0]], atol=0.2)
    np.testing.assert_allclose(second.deviation, [0.6, 1], atol=0.2)


MEANS = np.array([10, 1013, 0, 0.002, -5e4])
DEVIATIONS = np.array([1.5, 5, 300, 0.001, 100])


@pytest.mark.parametrize("distance", [0, 4, 1e30])
def test_no_row_costs_more_than_scales_have_paid(monkeypatch, rng, distance):
    readings = rng.normal(MEANS, DEVIATIONS, (500, 5))
    readings[0] = MEANS + distance * DEVIATIONS
    blank = readings.copy()
    blank[0] = np.nan
    runs = [lambda x=x: scales.noised_scales(x, BUDGET, rng.bytes) for x in (readings, blank)]
    assert 0.4 * BUDGET < loss_between(monkeypatch, scales, *runs) <= BUDGET * (1 + 1e-9)


def test_scales_suit_columns_of_any_size(rng):
    readings = rng.normal(MEANS, DEVIATIONS, (1000, 5))
    cost = scales.cost_of_scales(*readings.shape, BUDGET)
    means, deviations = np.transpose(scales.noised_scales(readings, cost, rng.bytes))
    assert (np.abs(means - MEANS) < DEVIATIONS).all()
    assert (np.abs(np.log(deviations / DEVIATIONS)) < math.log(2)).all()


# 400 days, of which the first has 300 rows and each other one 3.
DAYS = np.repeat(np.arange(400), [300, *[3] * 399])


@pytest.mark.parametrize("schema", [CLASSES, VALUES], ids=["classes", "values"])
def test_an_extreme_day_costs_exactly_what_sums_have_paid(monkeypatch, rng, schema):
    rows = rows_for(schema, rng, len(DAYS))
    rows.features[DAYS == 0] = 1e30
    rows.targets[DAYS == 0] = 0

    def add_up(first):
        places = np.flatnonzero(first <= DAYS)
        given = cells_for(schema), rows.take(places), BUDGET, rng.bytes
        return lambda: noised_sums.noised_sums(*given, units=Units(DAYS[places], 400))

    assert loss_between(monkeypatch, noised_sums, add_up(0), add_up(1)) == pytest.approx(BUDGET)


@pytest.mark.parametrize("distance", [0, 4, 1e30])
def test_no_day_costs_more_than_scales_have_paid(monkeypatch, rng, distance):
    readings = rng.normal(MEANS, DEVIATIONS, (len(DAYS), 5))
    readings[DAYS == 0] = MEANS + distance * DEVIATIONS

    def measure(first):
        units = Units(DAYS[first <= DAYS], 400)
        return lambda: scales.noised_scales(readings[first <= DAYS], BUDGET, rng.bytes, units)

    loss = loss_between(monkeypatch, scales, measure(0), measure(1))
    assert 0.4 * BUDGET < loss <= BUDGET * (1 + 1e-9)
