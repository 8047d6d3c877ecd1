"""The ridge and logistic regressions with which `compare` compares a cluster."""

import numpy as np
import pytest

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.learning.linear_rival import PENALTY, linear_outputs
from gossipfl.learning.report import probabilities

COLUMNS = "flow", "pressure", "constant"
READINGS = np.random.default_rng(0).normal((5, 1000, 7), (1, 50, 0), (200, 3)).astype(np.float32)
STANDARD = (READINGS[:, :2] - READINGS[:, :2].mean(0)) / READINGS[:, :2].std(0)


def outputs_for(targets, **schema):
    spec = Manifest(cluster="test", schema=Schema(columns=COLUMNS, target="y", **schema)).model()
    known = Dataset(features=READINGS, targets=targets, columns=COLUMNS, source="test")
    return linear_outputs(spec, known, READINGS)


def test_values_are_those_of_the_normal_equations():
    values = (STANDARD @ [[2], [-1]] + 40).astype(np.float32)
    gram = STANDARD.T @ STANDARD + PENALTY * np.eye(2)
    expected = STANDARD @ np.linalg.solve(gram, STANDARD.T @ (values - 40)) + 40
    assert outputs_for(values) == pytest.approx(expected, abs=1e-3)


def test_classes_reach_the_optimum_of_the_penalised_loss():
    classes = np.digitize(STANDARD.sum(1), (-1, 1))
    logits = outputs_for(classes, classes=("low", "usual", "high"))
    inputs = np.column_stack([STANDARD, np.ones(len(classes))])
    coefficients = np.linalg.lstsq(inputs, logits, rcond=None)[0]
    gradient = inputs.T @ (np.eye(3)[classes] - probabilities(logits))
    assert gradient == pytest.approx(PENALTY * coefficients, abs=0.02)


def test_classes_of_fewer_rows_than_inputs_reach_that_optimum_too():
    readings = np.random.default_rng(0).normal(size=(30, 40))
    standard = ((readings - readings[:9].mean(0)) / readings[:9].std(0)).astype(np.float32)
    classes = np.arange(9) % 3
    columns = tuple(f"sensor {number}" for number in range(40))
    schema = Schema(columns=columns, target="y", classes=("low", "usual", "high"))
    known = Dataset(features=standard[:9], targets=classes, columns=columns, source="test")
    logits = linear_outputs(Manifest(cluster="test", schema=schema).model(), known, standard)
    inputs = np.column_stack([standard, np.ones(len(standard))])
    optimum = inputs[:9].T @ (np.eye(3)[classes] - probabilities(logits[:9])) / PENALTY
    assert logits == pytest.approx(inputs @ optimum, abs=0.05)
