"""The manifest of a device that cannot use a definition of its cluster."""

from collections.abc import Callable, Sequence

from attrs import evolve

from gossipfl.answers.local.definition import is_table
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.schema import Schema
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
    tables = read()
    if of_cluster is not None:
        tables = [_in_order(own, of_cluster.schema.row_columns) for own in tables]
    schema = propose_alone(tables, spec.target, choices)
    if of_cluster is not None:
        schema = _with_target_of(of_cluster.schema, schema)
    has_pieces = (
        default_pieces(schema, spec, DEFAULT_CLUSTER) if spec.pieces is None else spec.pieces
    )
    schema = evolve(
        schema,
        knots=[()] * schema.width if has_pieces else (),
        target_scale=() if schema.classes else [(0.0, 1.0)] * schema.values,
    )
    return manifest_for(definitions.joined.cluster, schema, spec, DEFAULT_CLUSTER)


def _with_target_of(cluster: Schema, own: Schema) -> Schema:
    """With the cluster's name, unit and spelling of classes, so that programs read one answer."""
    spellings = {label_key(name): name for name in cluster.classes}
    classes = tuple(spellings.get(label_key(name), name) for name in own.classes)
    return evolve(own, target=cluster.target, target_units=cluster.target_units, classes=classes)


def _in_order(own: OwnTable, names: Sequence[str]) -> OwnTable:
    """With these columns first, because programs pass arrays in the cluster's order."""
    own_names = match_columns(names, own.table.names).found
    places = {own_names[name]: place for place, name in enumerate(names) if name in own_names}
    columns = sorted(own.table.columns, key=lambda column: places.get(column.name, len(names)))
    return own._replace(table=evolve(own.table, columns=tuple(columns)))
