"""The manifest of a device that cannot use a definition of its cluster."""

from collections.abc import Callable, Sequence

from attrs import evolve

from gossipfl.cluster.local.definition import is_table
from gossipfl.cluster.manifest import Manifest
from gossipfl.jobs.context import OwnTable
from gossipfl.jobs.definitions import Definitions
from gossipfl.jobs.local.proposing import choices_of, propose_alone
from gossipfl.tasks.draft_options import read_specs, split, without_files
from gossipfl.tasks.manifests import DEFAULT_CLUSTER, default_pieces, manifest_for
from gossipfl.tasks.spec import ModelSpec


def define_alone(
    definitions: Definitions, of_job: Manifest | None, read: Callable[[], Sequence[OwnTable]]
) -> Manifest | None:
    """That of an unprotected lone node, with placeholders for its scales. It blocks.

    of_job: the cluster's, if the job has one. None unless the cluster predicts a target from rows.
    Raises ConfigError or DataError.
    """
    of_cluster = of_job or next(iter(definitions.manifests()), None)
    if of_cluster is not None:
        is_taught = of_cluster.schema.target in definitions.targets()
        if not (is_taught and is_table(of_cluster)):
            return None
        spec = ModelSpec(target=of_cluster.schema.target)
        choices = choices_of(of_cluster.schema)
    elif definitions.draft is not None and definitions.targets():
        *_, options = split(without_files(definitions.draft.options, frozenset()))
        spec, _ = read_specs(options)
        choices = spec.choices()
        if spec.windowing().length > 1:
            return None
    else:
        return None
    schema = propose_alone(read(), spec.target, choices)
    has_pieces = (
        default_pieces(schema, spec, DEFAULT_CLUSTER) if spec.pieces is None else spec.pieces
    )
    schema = evolve(
        schema,
        knots=[()] * schema.width if has_pieces else (),
        target_scale=() if schema.classes else [(0.0, 1.0)] * schema.values,
    )
    return manifest_for(definitions.joined.cluster, schema, spec, DEFAULT_CLUSTER)
