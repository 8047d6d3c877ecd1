"""A step's share of the peak counts only the products that its kernels compute."""

import os
import platform
import subprocess
import sys

import numpy as np
import pytest

from gossipfl.kernels import kinds, layout
from gossipfl.kernels.calls import COMPILED
from gossipfl.kernels.entry_points import steps
from gossipfl.kernels.reference import steps as steps_ref
from scripts.bench.common.environments import limited_to
from scripts.bench.subjects.speed.training.models import BATCH, MODELS, REACHED, rows
from scripts.bench.subjects.speed.training.steps import spec_of

compiled = pytest.mark.skipif(not COMPILED, reason="only the compiled kernels skip products")


def has_error_at(model, time):
    """Whether the weights of a channel get a gradient if only this time step has its readings."""
    features, classes = rows(model)
    windows = features[:BATCH].reshape(BATCH, *model.shape)
    windows[:, np.arange(model.shape[0]) != time, 0] = 0
    spec = spec_of(model)
    plan = spec.plan(BATCH)
    vectors = np.zeros((layout.VECTORS, spec.parameters), np.float32)
    vectors[layout.PARAMETERS] = spec.initial(0)
    workspace = np.zeros(plan.workspace, np.float32)
    batch = windows.reshape(BATCH, -1), classes[:BATCH, None].astype(np.float32)
    steps_ref.fill(plan.table, batch, np.arange(BATCH), workspace)
    steps.run_gradient(kinds.program(plan.table, layout.SGD), vectors, workspace, BATCH)
    inputs = spec.bound[0].tensors[0]
    return vectors[layout.GRADIENT][: inputs.size].reshape(inputs.shape)[:, 0].any()


@compiled
@pytest.mark.parametrize("family", REACHED)
def test_the_counted_time_steps_are_about_those_that_an_error_reaches(family):
    model = MODELS[f"{family}_512"]
    assert has_error_at(model, 512 - REACHED[family])
    assert not has_error_at(model, 512 - 3 * REACHED[family] // 2)


def test_time_steps_without_an_error_count_only_forward():
    longer, shorter = MODELS["gru_512"], MODELS["gru_128"]
    forward = spec_of(longer).operations - spec_of(shorter).operations
    assert longer.products - shorter.products == forward


def test_the_gradients_of_pooled_convolutions_count_less_than_their_outputs():
    model = MODELS["cnn_28"]
    spec = spec_of(model)
    assert spec.plan(BATCH).table[:, layout.KIND].tolist().count(layout.POOLED) == 2
    assert spec.operations < model.products < 1.5 * spec.operations


@compiled
@pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86 has narrower vectors")
def test_the_variables_of_a_width_limit_the_kernels_and_numpy_alike():
    program = (
        "from numpy._core._multiarray_umath import __cpu_features__ as features\n"
        "from gossipfl.kernels.simd.vectors import WIDTH\n"
        "print(32 * WIDTH, features['X86_V3'])"
    )
    variables = os.environ | limited_to(128)
    printed = subprocess.check_output([sys.executable, "-c", program], env=variables, text=True)
    assert printed.split() == ["128", "False"]
