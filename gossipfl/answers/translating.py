"""Lets a trained model read the rows of a later definition of its task, with the same answers.

The result has the columns and classes of the new definition. It keeps its own layers, pieces and
scales. So it cannot be exchanged, unlike the result of carrying.py, but no protection limits it.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import cast

import numpy as np
from attrs import evolve

from gossipfl.answers.local.columns import as_read
from gossipfl.answers.local.narrowing import narrow_experience
from gossipfl.answers.trained import TrainedModel, UsableModel, needed_start
from gossipfl.cluster import carrying
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, IndexArray
from gossipfl.common.vocabulary.privacy import is_coordinate
from gossipfl.data.cells.opaque_texts import known_form
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import ExampleScale
from gossipfl.data.transforms.constants import is_constant
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import EXAMPLE, Scale
from gossipfl.errors import ConfigError


def translate(model: TrainedModel, new: Manifest) -> TrainedModel | None:
    """The model for the rows of `new`. None if it cannot read them, or predicts something else.

    A new column has no influence, a dropped one counts as typical, and a new class never wins.
    Running means that `new` lacks count as in a single row.
    """
    old = model.manifest
    if not _can_translate(old, new.schema):
        return None
    places = carrying.find_places(carrying.continued_names(old, new), new.schema.names)
    try:
        manifest = _translate_manifest(old, new, places)
    except ConfigError:  # its layers or its privacy do not allow these columns
        return None
    layers = carrying.split_layers(old, model.parameters)
    if old.schema.names != new.schema.names:
        layers[0] = _first_layer(model, manifest, layers[0])
    last = carrying.as_rows(layers[-1], old.model().outputs)
    layers[-1] = carrying.last_layer(old, manifest, last)
    scale = model.scale and translate_scale(model.scale, old, manifest)
    return TrainedModel(manifest, np.concatenate(layers), scale, temperature=model.temperature)


def without_history[Model: UsableModel](model: Model) -> Model:
    """The model that takes only present readings, and answers as this one does for single rows."""
    schema = model.manifest.schema
    if not (schema.history_s and isinstance(model, TrainedModel)):
        return model
    plain = schema.with_history(0.0)
    single = translate(model, evolve(model.manifest, schema=plain, start=None, trains=()))
    assert single is not None  # a manifest checks that
    is_kept = np.arange(schema.width) < plain.width
    experience = model.experience and narrow_experience(model.experience, is_kept)
    return cast("Model", evolve(single, known=model.known, experience=experience))


def without_local_columns(model: TrainedModel) -> TrainedModel:
    """Without the columns with too many texts, and the positions that hardly moved in its rows.

    Their scales and pieces would show all members where the device is. Raises ConfigError.
    """
    schema = model.manifest.schema
    if model.scale is None or schema.windowing.rows > 1:
        return model
    inverses = model.scale.inverse_deviation.astype(np.float64)
    deviations = np.where(inverses == 1, 0.0, 1 / inverses)  # a constant input keeps its unit
    rules = schema.named_rules
    for (name, rule), (place, *_) in zip([*rules.items()], schema.places, strict=False):
        is_secret = rule.kind == "number" and is_coordinate(name)
        mean = model.scale.mean[place] + rule.offset
        is_fixed = is_secret and is_constant(mean, deviations[place], is_coordinate=True)
        if is_fixed or rule.is_local or name in schema.machine_columns:
            del rules[name]
    if len(rules) == len(schema.row_columns):
        return model
    narrow = None
    with suppress(ConfigError):  # no input is left, or another setting needs the column
        fewer = evolve(as_read(schema), columns=rules, recipe=schema.recipe and rules.values())
        narrow = translate(model, evolve(model.manifest, schema=fewer))
    if narrow is None:
        name = next(name for name in schema.row_columns if name not in rules)
        raise ConfigError(f"only own models can have a column like {name}: train it --without that")
    return narrow


def _can_translate(old: Manifest, schema: Schema) -> bool:
    if carrying.meaning_of(old.schema) != carrying.meaning_of(schema):
        return False
    if old.loss == "binary" and old.schema.classes != schema.classes:
        return False
    rules = schema.named_rules
    for column, rule in old.schema.named_rules.items():
        has_same_kind = (column in old.schema.increases) == (column in schema.increases)
        if column in rules and not (has_same_kind and rules[column].unit == rule.unit):
            return False
    if (old.schema.names, old.schema.offsets) == (schema.names, schema.offsets):
        return True
    has_offsets = old.schema.offsets or schema.offsets
    if old.standardise == "none" and has_offsets and old.schema.recipe != schema.recipe:
        return False
    return old.weighs_inputs and schema.has_readings_as_inputs


def _translate_manifest(old: Manifest, new: Manifest, places: IndexArray) -> Manifest:
    """places: of each new feature among the old ones, or -1."""
    before = old.schema
    of_row = places[: new.schema.scaled_width]
    pairs = _take(before.input_scale, of_row, (0.0, 1.0))
    shifts = zip(pairs, _shifts(before, new.schema, of_row), strict=False)
    schema = evolve(
        new.schema,
        knots=_take(before.knots, of_row, ()),
        input_scale=[(mean + shift, deviation) for (mean, deviation), shift in shifts],
        target_scale=before.target_scale,
        independent=before.independent or new.schema.independent,
    )
    return evolve(
        old,
        cluster=new.cluster,
        schema=schema,
        standardise=old.standardise.replace(f":{before.width}", f":{schema.width}"),
        start=needed_start(old),
        trains=(),
    )


def translate_scale(scale: Scale, old: Manifest, new: Manifest) -> Scale:
    """The scale for the inputs of `new`. It is the identity for those that `old` lacks."""
    names = new.schema.names[: new.groups]
    places = carrying.find_places(carrying.continued_names(old, new), names)
    shifts = _shifts(old.schema, new.schema, places)
    mean = np.add(_take(scale.mean.tolist(), places, 0.0), shifts)
    inverse = _take(scale.inverse_deviation.tolist(), places, 1.0)
    return Scale(mean=mean.astype(np.float32), inverse_deviation=np.array(inverse, np.float32))


def _take[T](values: Sequence[T], places: IndexArray, absent: T) -> list[T]:
    """The rows of a window can share their values."""
    if not values:
        return []
    return [absent if place < 0 else values[place % len(values)] for place in places]


def _shifts(old: Schema, new: Schema, places: IndexArray) -> list[float]:
    """How much larger each feature has become, because its column has another offset."""
    before = _take(old.offsets or (0.0,), places, 0.0)
    after = np.resize(new.offsets or (0.0,), len(places))
    shifts: list[float] = np.where(places < 0, 0.0, before - after).tolist()
    return shifts


def _first_layer(model: TrainedModel, new: Manifest, layer: Float32Array) -> Float32Array:
    old = model.manifest
    before = carrying.as_rows(layer, len(layer) // (old.model().inputs + 1))
    places = carrying.find_places(carrying.continued_names(old, new), carrying.input_names(new))
    rows = carrying.with_inputs(before, places)
    _weigh_new_texts(model, new.schema, before, rows)
    if old.schema.history_s:
        lost = np.setdiff1d(np.arange(old.schema.present_width, old.schema.width), places)
        zeros = np.zeros((1, old.schema.width), np.float32)
        rows[:, -1] += before[:, lost] @ transform(old.input_basis(), zeros, model.scale)[0, lost]
    if old.standardise == EXAMPLE:
        factor = ExampleScale.factor(old.schema.inputs) / ExampleScale.factor(new.schema.inputs)
        rows[:, :-1] *= factor
    return carrying.flatten(rows)


def _weigh_new_texts(
    model: TrainedModel, new: Schema, before: Float32Array, rows: Float32Array
) -> None:
    """Give a new text the effect that it had while it was unknown: a share of each known one.

    before, rows: the old and the new first layer, f32[units, inputs + 1]. It changes the second.
    """
    old = model.manifest.schema
    factors = np.ones(1) if model.scale is None else model.scale.inverse_deviation
    if model.manifest.standardise == EXAMPLE:
        factors = 1 / np.array(old.input_scale)[:, 1]
    effects = before[:, : old.inputs] * np.resize(factors, old.inputs)
    effects = effects.reshape(len(before), -1, old.width)
    for (column, rule), places in zip(old.named_rules.items(), old.places, strict=True):
        grown = new.named_rules.get(column, rule)
        if not rule.values or grown == rule:
            continue
        unknown = rule.fill * effects[:, :, places[: len(rule.values)]].sum(2)
        continued = {*rule.values, *(known_form(text, grown.values) for text in rule.values)}
        for text in {*grown.values} - continued:
            place = new.row_names.index(f"{column}={text}")
            rows[:, place : new.inputs : new.width] = unknown
