"""Tells the owner what a local definition has beyond the cluster's."""

from gossipfl.answers.local.columns import additions_of
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import NAMES_MAX, first_names


def describe_local(local: Manifest, cluster: Manifest | None) -> str:
    """A clause, or "" if it only cleans and scales the rows in its own way."""
    if cluster is None:
        columns = first_names(local.schema.row_columns, NAMES_MAX)
        return f"it learns alone so far, from {columns}"
    inputs, classes = additions_of(cluster.schema, local.schema)
    parts = []
    if inputs:
        parts.append(f"reads {first_names(inputs, NAMES_MAX)}")
    if classes:
        parts.append(f"knows {first_names(classes, NAMES_MAX)}")
    return f"its own model also {', and '.join(parts)}, unlike the cluster's" if parts else ""
