"""Describes the arrays of an app, as a cluster's manifest has them."""

import math

import numpy as np
from attrs import evolve

from gossipfl.adapters.frameworks import find_named
from gossipfl.cluster.arrays import describe


def find_arrays(framework, source, arrays, context):
    return describe_by_spread(find_named(framework, source, arrays, context))


def describe_by_spread(named):
    """As in agreements without a start: each array by its constant, or by its mean and spread."""
    specs = []
    for spec, array in zip(describe(named), named.values(), strict=True):
        exact = np.asarray(array, np.float64)
        is_constant = exact.max() == exact.min()
        limit = 0.0 if is_constant else math.sqrt(3.0) * exact.std()
        fill = exact.flat[0] if is_constant else exact.mean()
        specs.append(evolve(spec, fill=float(np.float32(fill)), limit=float(np.float32(limit))))
    return tuple(specs)
