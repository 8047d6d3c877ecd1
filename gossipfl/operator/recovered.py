"""The options of a task whose cluster has not stored them, as far as its manifest shows them.

Releases up to 0.6 stored none with --like. `deriving.py` keeps the other fields of such a manifest.
"""

from typing import Any

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cells.words import without_unit
from gossipfl.data.schema import Schema
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import perceptron
from gossipfl.tasks.draft_options import ANOMALIES, NAMED_COLUMNS, given_only


def recovered_options(manifest: Agreement) -> dict[str, Any]:
    """Those of the cluster, and for a model of layers those of its task."""
    protection = manifest.protection
    options: dict[str, Any] = {
        "scheme": manifest.codec or manifest.scheme,
        "keep_ratio": manifest.keep_ratio,
        "trust": manifest.trust,
        "privacy": protection.privacy.text or None,
        "secure_aggregation": protection.secure_aggregation,
    }
    if isinstance(manifest, Manifest):
        hidden = tuple(each.units for each in manifest.layers if isinstance(each, Dense))
        if manifest.layers == perceptron(hidden):
            options |= (
                {"hidden": hidden} if hidden else {"linear": not manifest.schema.has_features}
            )
        options |= {"show_predictions": manifest.show_predictions, NAMED_COLUMNS: True}
        options |= _of_task(manifest.schema)
    return given_only(options)


def _of_task(schema: Schema) -> dict[str, Any]:
    if schema.anomalies or schema.window_anomalies:
        return {ANOMALIES: True, "judge": schema.anomalies or None, "rare": schema.rare or None}
    target = tuple(map(without_unit, schema.target))
    if schema.ahead:
        known = tuple(without_unit(x) for x in schema.row_columns if x not in schema.target)
        hours = max(1, round(schema.ahead * schema.step_s / 3600))
        return {"target": target, "ahead": hours, "known": known}
    options: dict[str, Any] = {
        "target": target,
        "plugin": schema.plugin or None,
        "clock": tuple(rule.unit for rule in schema.recipe if rule.kind == "clock"),
        "horizon": schema.windowing.horizon or None,
    }
    if (windowing := schema.windowing).length > 1:
        label = "majority" if windowing.label == "majority" else None
        options |= {"window": windowing.length, "stride": windowing.stride, "window_label": label}
    return options
