"""Derives the manifest of a task: for a first node, `create`, `define` and growth."""

from collections.abc import Collection, Sequence, Set
from itertools import starmap
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import numpy as np
from attrs import Factory, evolve, frozen

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.carrying import hidden_widths
from gossipfl.cluster.draft import CONTINUAL
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.opaque_texts import is_opaque, known_form
from gossipfl.data.cells.words import find_name
from gossipfl.data.format import FileFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.constants import coarse_scale, public_scale
from gossipfl.data.transforms.history import half_life_for
from gossipfl.data.transforms.pieces import even_knots, respaced, usual_pieces
from gossipfl.errors import ConfigError
from gossipfl.learning.settings import TrainingSettings
from gossipfl.operator.definitions.merge import (
    OF_PIECES,
    Needs,
    is_outlined,
    is_row_model,
    next_schema,
)
from gossipfl.operator.definitions.named_texts import is_protected, named_by_operator, unnamed_texts
from gossipfl.tasks.conflicts import explained
from gossipfl.tasks.draft_options import (
    ANOMALIES,
    NAMED_COLUMNS,
    Options,
    given_only,
    read_specs,
    unnamed,
    without_files,
)
from gossipfl.tasks.manifests import PERSONAL, TRAINING, default_pieces, manifest_for, schema_like
from gossipfl.tasks.registry import task_name, task_of
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

if TYPE_CHECKING:
    from gossipfl.tasks.manifests import Show

_OF_LAYERS: Final = frozenset({"hidden", "linear", "model", "front_end", "privacy"})
# The values of these suit only one optimizer.
_OF_OPTIMIZER: Final = frozenset({"learning_rate", "weight_decay", "momentum", "nesterov"})
# These can ask for a model that ridge regression cannot fit.
_AGAINST_RIDGE: Final = frozenset({"hidden", "model", "loss_function", "quantise"})
# The fields of a manifest, and the options that set each. `training` and `personal` have an option
# for each of their own fields.
_SET_BY: Final = {
    "layers": _OF_LAYERS,
    "shape": _OF_LAYERS,
    "first_scale": _OF_LAYERS | OF_PIECES,
    "standardise": {"standardise", "window", "front_end", "privacy", "trust", "secure_aggregation"},
    "loss": {"loss_function"},
    "keep_ratio": {"keep_ratio", "privacy"},
    "codec": {"scheme"},
    **{name: {name} for name in ("basis", "quantise", "seed", "exchange_basis", "scheme", "trust")},
}


@frozen
class Former:
    """The present manifest of a task.  named: the options that the operator has just given.

    released: see `released_settings`.
    """

    manifest: Manifest
    named: frozenset[str] = frozenset()
    released: Options = Factory(dict)


def derive_from_file(
    name: str,
    options: Options,
    like: Path,
    former: Former | None = None,
    *,
    given: FileFormat | None = None,
    classes: tuple[str, ...] = (),
    show: "Show | None" = None,
) -> Manifest:
    """`derive` for the schema of a file. Raises ConfigError and DataError.

    given: how the file is written, unless the options say it.  classes: those that it lacks.
    """
    spec, cluster = read_specs(options if former is None else without_files(options, former.named))
    spec = evolve(spec, format=given or spec.format)
    if is_protected(options):
        named = [*spec.target] if given else named_by_operator(spec, options)
        named += former.manifest.schema.row_columns if former else ()
        texts = unnamed_texts(like, spec.format, next(iter(spec.target), ""), named)
        spec = evolve(spec, without=(*spec.without, *texts))
    schema = schema_like(like, spec, cluster, show, more_classes=classes)
    is_listed = isinstance(options.get(NAMED_COLUMNS), tuple) and is_outlined(schema)
    if is_listed and (others := unnamed(options, schema.row_columns)):
        spec = evolve(spec, without=(*spec.without, *others))
        schema = schema_like(like, spec, cluster, more_classes=classes)
    schema = _with_coarse_scales(schema)
    if former is not None:
        schema = _with_known_forms(schema, former.manifest.schema)
    return derive(name, Needs(schema), options, former, like)


def _with_coarse_scales(schema: Schema) -> Schema:
    """All members get them. With exact ones, the knots would be readings too."""
    targets = schema.target_scale
    if schema.has_measured_target and not schema.offsets:  # they are rounded as inputs
        named = zip(schema.target, targets, strict=False)
        targets = tuple(public_scale(*each, is_coordinate(name)) for name, each in named)
    inputs = starmap(coarse_scale, schema.input_scale)
    return evolve(schema, input_scale=inputs, target_scale=starmap(coarse_scale, targets))


def _with_known_forms(schema: Schema, present: Schema) -> Schema:
    """The plain texts of a file must not replace their opaque names."""
    rules = present.named_rules
    recipe = []
    for column, rule in zip(schema.row_columns, schema.recipe, strict=False):
        name = find_name(column, rules)
        hidden = tuple(filter(is_opaque, rules[name].values)) if name else ()
        recipe.append(evolve(rule, values=[known_form(text, hidden) for text in rule.values]))
    return evolve(schema, recipe=recipe)


def derive(
    name: str,
    needs: Needs,
    options: Options,
    former: Former | None = None,
    like: Path | None = None,
) -> Manifest:
    """The manifest for `next_schema`. It keeps all of the former one that is not named.

    name: of the cluster.  like: the file from which the schema is. Raises ConfigError.
    """
    spec, cluster = read_specs(options if former is None else without_files(options, former.named))
    # The inputs from history follow from the columns, so they are added last.
    plain = evolve(needs, proposed=needs.proposed and needs.proposed.with_history(0.0))
    if former is None:
        schema = next_schema(None, plain, options, frozenset())
    else:
        present = former.manifest.schema.with_history(0.0)
        schema = next_schema(present, plain, options, former.named)
        if schema is present and not needs.history_s:
            return former.manifest
    if is_row_model(schema):
        schema = evolve(schema, knots=_knots(schema, plain, former, spec, cluster))
    if spec.history is not False and not cluster.privacy:
        schema = _with_history(schema, needs, former, is_asked=bool(spec.history))
    fresh = manifest_for(name, schema, spec, cluster, like)
    is_continued = former is not None and task_name(former.manifest.schema) == task_name(schema)
    kept = _kept_fields(former, fresh, spec) if former and is_continued else {}
    kept["continual"] = fresh.continual and bool(options.get(CONTINUAL))
    with explained():
        return evolve(fresh, show_predictions=bool(options.get("show_predictions")), **kept)


def _with_history(schema: Schema, needs: Needs, former: Former | None, *, is_asked: bool) -> Schema:
    """A half-life stays, and so does what the model has learnt of it. Raises ConfigError."""
    half_life_s = (former and former.manifest.schema.history_s) or needs.history_s
    if is_asked and not half_life_s:
        proposed = needs.proposed or schema
        if not (proposed.history_s or proposed.step_s):
            raise ConfigError(
                "--history needs rows with times: name a file of them with --like, or give "
                "--no-history"
            )
        half_life_s = proposed.history_s or half_life_for(proposed.step_s)
    return schema.with_history(half_life_s) if is_asked or schema.can_have_history else schema


def _knots(
    schema: Schema, needs: Needs, former: Former | None, spec: ModelSpec, cluster: ClusterSpec
) -> list[tuple[int, ...]]:
    """Each input keeps its knots. Without rows, those of a new one are evenly spaced."""
    pieces = default_pieces(schema, spec, cluster) if spec.pieces is None else spec.pieces
    proposed = needs.proposed or schema
    known = dict(zip(proposed.row_names, proposed.knots, strict=False))
    known |= {each.name: () for each in needs.additions.columns}  # most machines lack these
    is_named = False
    if former is not None and is_row_model(old := former.manifest.schema):
        is_named = bool(former.named & OF_PIECES)
        if not is_named:
            most = max(map(len, old.knots), default=0)
            pieces = (most - 1 if most else usual_pieces(schema.width)) if old.knots else 0
        # Knots count deviations, and a private model takes its deviations from ranges.
        if former.manifest.privacy or not cluster.privacy:
            known |= zip(old.row_names, old.knots, strict=False)
    if not pieces:
        return []
    rules = schema.named_rules.items()
    numbers = {name for name, rule in rules if rule.kind == "number"}
    numbers |= {x for name, rule in rules if rule.kind == "clock" for x in rule.names(name)}

    def knots_of(name: str) -> tuple[int, ...]:
        if (spelt := name if name in known else find_name(name, known)) is None:
            return even_knots(pieces) if name in numbers else ()
        return respaced(known[spelt], pieces) if is_named else known[spelt]

    return [knots_of(name) for name in schema.row_names]


def _kept_fields(former: Former, fresh: Manifest, spec: ModelSpec) -> dict[str, Any]:
    old = former.manifest
    named = former.named
    if "model" in named and spec.model is not None:
        named |= spec.model.settings.keys() | spec.model.training.keys()
    if bool(old.privacy) == bool(fresh.privacy):  # another budget asks for no other model
        named -= {"privacy"}
    kept = {field: getattr(old, field) for field, keys in _SET_BY.items() if named.isdisjoint(keys)}
    if "channel:" in old.standardise and old.schema.width != fresh.schema.width:
        kept.pop("standardise", None)
    # Privacy changes only the default layers, and not those of a file.
    if hidden_widths(old) is None and named & _OF_LAYERS == {"privacy"}:
        kept |= {"layers": old.layers, "shape": old.shape}
    kept["personal"] = evolve(old.personal, **spec.chosen(named.intersection(PERSONAL)))
    if named.isdisjoint({"privacy", "front_end"}):
        kept["training"] = _training(former, fresh, named)
    return kept


def _training(former: Former, fresh: Manifest, named: Set[str]) -> TrainingSettings:
    old = former.manifest
    renewed = {*TRAINING} & {*named}
    ends_ridge = old.training.is_implicit and not named.isdisjoint(_AGAINST_RIDGE)
    if old.training.optimizer != fresh.training.optimizer and ("optimizer" in named or ends_ridge):
        has_ridge = old.training.is_implicit or fresh.training.is_implicit
        renewed |= {*TRAINING} - {"class_weights"} if has_ridge else _OF_OPTIMIZER
    values = {name: getattr(fresh.training, name) for name in renewed}
    values.setdefault("class_weights", _class_weights(old, fresh.schema.classes))
    return evolve(old.training, **{**former.released, **values})


def _class_weights(old: Manifest, classes: Sequence[str]) -> Collection[float]:
    """A new class gets the mean weight."""
    weights = old.training.class_weights
    known = dict(zip(old.schema.classes, weights, strict=False))
    return tuple(known.get(name, float(np.mean(weights))) for name in classes) if weights else ()


def recovered_options(manifest: Agreement) -> dict[str, Any]:
    """The options of a cluster that has not stored them, as far as its manifest shows them.

    Clusters from --like of releases up to 0.6 have none. `derive` keeps the other fields of such a
    manifest. Only a model of layers has options of its task.
    """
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
