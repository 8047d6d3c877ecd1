"""The options of a task whose cluster has not stored them, as far as its manifest shows them.

Clusters from --like of releases up to 0.6 have none. `deriving.py` keeps the other fields of such a
manifest.
"""

from typing import Any

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.carrying import hidden_widths
from gossipfl.cluster.draft import CONTINUAL
from gossipfl.cluster.manifest import Manifest
from gossipfl.operator.definitions.merge import is_outlined
from gossipfl.tasks.draft_options import ANOMALIES, NAMED_COLUMNS, given_only
from gossipfl.tasks.registry import task_of


def recovered_options(manifest: Agreement) -> dict[str, Any]:
    """Those of the cluster, and for a model of layers those of its task."""
    protection = manifest.protection
    options: dict[str, Any] = {
        "scheme": manifest.codec or manifest.scheme,
        "keep_ratio": manifest.keep_ratio,
        "trust": manifest.trust,
        "privacy": protection.privacy.text or None,
        "secure_aggregation": protection.secure_aggregation,
        CONTINUAL: protection.is_continual,
    }
    if isinstance(manifest, Manifest):
        widths = hidden_widths(manifest)
        if widths is not None:
            options["hidden"] = tuple(widths)
            options["linear"] = not (widths or manifest.schema.has_features)
        options |= {"show_predictions": manifest.show_predictions, NAMED_COLUMNS: True}
        options |= _of_task(manifest)
    return given_only(options)


def _of_task(manifest: Manifest) -> dict[str, object]:
    schema = manifest.schema
    if manifest.task_name == ANOMALIES and not is_outlined(schema):
        return {ANOMALIES: True}
    return task_of(schema).outline_proposer.options_for(schema)
