"""Describes the arrays of an app, as a cluster's manifest has them."""

from gossipfl.adapters.frameworks import find_named
from gossipfl.cluster.arrays import describe


def find_arrays(framework, source, arrays, context):
    return describe(find_named(framework, source, arrays, context))
