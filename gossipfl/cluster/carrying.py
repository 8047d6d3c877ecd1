"""Carries what a model has learnt over to the next definition of its task.

New inputs and new hidden units begin without influence, and a new class gets the mean weights of
the others. So no prediction changes before they are learnt (Net2Net, arXiv:1511.05641).
"""

from collections.abc import Hashable, Sequence
from typing import Final

import numpy as np
from attrs import asdict

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.data.cells.opaque_texts import known_form
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import EXAMPLE
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import perceptron

# The fields of a schema that do not change its task. Each device standardises its inputs anew.
_MAY_DIFFER: Final = frozenset(
    {"columns", "recipe", "knots", "optional", "increases", "kinds", "step_s", "independent"}
    | {"classes", "empty_class", "target_scale", "input_scale", "target_units", "rare", "errors"}
    | {"history_s"}
)


def continues(old: Manifest, new: Manifest) -> bool:
    """Whether the new model can begin where the old one is. The cluster can be another one."""
    # Protected models begin with agreed values. But rows without a budget cannot teach again, and
    # a model of private steps reveals nothing more.
    stays_private = new.has_batches and old.protection.measures == new.protection.measures
    if new.protection.measures and not stays_private:
        return False
    if not all(each.is_shared_whole and each.quantise == "none" for each in (old, new)):
        return False
    if any(getattr(old, name) != getattr(new, name) for name in ("loss", "standardise", "basis")):
        return False
    keeps_classes = {*old.schema.classes} <= {*new.schema.classes}
    has_one_logit = new.loss == "binary" and old.schema.classes != new.schema.classes
    if not keeps_classes or has_one_logit or meaning_of(old.schema) != meaning_of(new.schema):
        return False
    if bool(old.schema.target_scale) != bool(new.schema.target_scale):
        return False
    return _has_same_form(old, new) or _is_wider(old, new)


def carry_over(old: Manifest, new: Manifest, parameters: Float32Array) -> Float32Array | None:
    """The parameters f32[d] of the old model for the new one, or None unless that continues it."""
    if not continues(old, new):
        return None
    *hidden, last = split_layers(old, parameters)
    if _has_same_form(old, new):
        return np.concatenate([*hidden, last_layer(old, new, as_rows(last, old.model().outputs))])
    *fresh, _ = split_layers(new, new.initial())
    layers = []
    known = find_places(continued_names(old, new), input_names(new))
    pairs = zip(hidden_widths(old) or (), hidden_widths(new) or (), hidden, fresh, strict=True)
    for before, after, learnt, initial in pairs:
        rows = as_rows(initial, after)
        rows[:before] = with_inputs(as_rows(learnt, before), known)
        layers.append(flatten(rows))
        known = find_places(range(before), range(after))
    rows = with_inputs(as_rows(last, old.model().outputs), known)
    return np.concatenate([*layers, last_layer(old, new, rows)])


def meaning_of(schema: Schema) -> list[object]:
    """What the outputs mean."""
    fields = asdict(schema, recurse=False, filter=lambda field, _: field.name not in _MAY_DIFFER)
    increases = {*schema.target} & {*schema.increases}
    return [fields, increases, schema.units, bool(schema.classes)]


def _has_same_form(old: Manifest, new: Manifest) -> bool:
    has_same_inputs = input_names(old) == input_names(new)
    has_same_scale = new.standardise != EXAMPLE or old.schema.input_scale == new.schema.input_scale
    return has_same_inputs and has_same_scale and (old.layers, old.shape) == (new.layers, new.shape)


def _is_wider(old: Manifest, new: Manifest) -> bool:
    """Whether both are perceptrons of one depth, and their common inputs have the same pieces."""
    before = hidden_widths(old)
    after = hidden_widths(new)
    if before is None or after is None or len(before) != len(after) or new.basis != "identity":
        return False
    names = continued_names(old, new)[: old.schema.inputs]
    knots = dict(zip(names, old.schema.knots or [()] * old.schema.inputs, strict=True))
    pairs = zip(new.schema.names, new.schema.knots or [()] * new.schema.inputs, strict=True)
    common = [(knots[name], own) for name, own in pairs if name in knots]
    keeps_pieces = all(was in ((), now) for was, now in common)
    grows = all(was <= now for was, now in zip(before, after, strict=True))
    return bool(common) and keeps_pieces and grows and new.standardise != EXAMPLE


def hidden_widths(manifest: Manifest) -> list[int] | None:
    """The units of each hidden layer. None unless the model is a perceptron."""
    widths = [each.units for each in manifest.layers if isinstance(each, Dense)]
    return widths if manifest.layers == perceptron(widths) else None


def input_names(manifest: Manifest) -> list[Hashable]:
    """The features, and then their pieces."""
    schema = manifest.schema
    knots = zip(schema.names, schema.knots, strict=False)
    return [*schema.names, *((name, own, start) for name, own in knots for start in own[:-1])]


def continued_names(old: Manifest, new: Manifest) -> list[Hashable]:
    """The new names of the old inputs."""
    of_row = _renamed_features(old.schema, new.schema)
    renamed: dict[Hashable, str] = {}
    for name in old.schema.names:
        feature = name if name in of_row else name.rpartition("@")[0]  # a window adds the row
        if feature in of_row:
            renamed[name] = of_row[feature] + name.removeprefix(feature)
    return [renamed.get(name, name) for name in input_names(old)]


def _renamed_features(old: Schema, new: Schema) -> dict[str, str]:
    """A switch that has got more states lives on as "on". A text can become plain or opaque."""
    renamed = {}
    rules = new.named_rules
    for column, rule in old.named_rules.items():
        values = rules[column].values if column in rules else ()
        if rule.kind == "flag" and values:
            renamed[column] = f"{column}=on"
        for text in rule.values:
            form = known_form(text, values)
            if form not in rule.values:
                renamed[f"{column}={text}"] = f"{column}={form}"
    return renamed


def find_places(old: Sequence[Hashable], new: Sequence[Hashable]) -> IndexArray:
    """For each new name, its place among the old ones, or -1."""
    places = {name: place for place, name in enumerate(old)}
    return np.array([places.get(name, -1) for name in new], np.int64)


def split_layers(manifest: Manifest, parameters: Float32Array) -> list[Float32Array]:
    """The parameters of each layer that has some."""
    sizes = [each.parameters for each in manifest.model().bound if each.parameters]
    return np.split(parameters, np.cumsum(sizes)[:-1])


def as_rows(layer: Float32Array, units: int) -> Float32Array:
    """f32[units, inputs + 1]: the weights and the bias of each unit of a dense layer."""
    return np.column_stack([layer[:-units].reshape(units, -1), layer[-units:]])


def flatten(rows: Float32Array) -> Float32Array:
    return np.concatenate([rows[:, :-1].ravel(), rows[:, -1]])


def with_inputs(rows: Float32Array, places: IndexArray) -> Float32Array:
    weights = np.where(places >= 0, rows[:, places], np.float32(0))
    return np.column_stack([weights, rows[:, -1]])


def last_layer(old: Manifest, new: Manifest, rows: Float32Array) -> Float32Array:
    if old.schema.classes != new.schema.classes:
        by_class = dict(zip(old.schema.classes, rows, strict=True))
        rows = np.stack([by_class.get(name, rows.mean(0)) for name in new.schema.classes])
    elif old.schema.target_scale != new.schema.target_scale:
        old_mean, old_deviation = np.array(old.schema.target_scale).T
        mean, deviation = np.array(new.schema.target_scale).T
        rows = (rows * (old_deviation / deviation)[:, None]).astype(np.float32)
        rows[:, -1] += (old_mean - mean) / deviation
    return flatten(rows)
