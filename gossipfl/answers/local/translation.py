"""Brings a model of the cluster, and rows that were prepared for it, to a device's local inputs.

Each input is a piecewise linear function of one reading. So the old inputs of a column are a linear
function of its new ones: exactly if the new knots include the old ones, and otherwise nearly.
"""

from typing import Final

import numpy as np

from gossipfl.answers.local.columns import widen
from gossipfl.answers.local.definition import Encoding
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Vector
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.targets import from_scale
from gossipfl.learning.own.own_model import Term
from gossipfl.learning.trainer.model_rows import ModelRows

# Readings at which the inputs of a column are compared, and the deviations of one without knots.
POINTS: Final = 256
REACH: Final = 3.0
# The logit by which a class that the model lacks lies below the mean of the others.
UNKNOWN_CLASS: Final = 4.0


class Translation:
    """From one encoding to another, whose schema extends the first one."""

    def __init__(self, old: Encoding, new: Encoding) -> None:
        self._old = old
        self._new = new
        names = new.manifest.schema.row_names
        self._places = [names.index(name) for name in old.manifest.schema.row_names]
        self._slopes, self._levels = self._compare()

    def _compare(self) -> tuple[Float64Array, Float64Array]:
        """The old inputs are slopes f64[old, new] @ new inputs + levels f64[old]."""
        old = self._old
        new = self._new
        readings = _spread(new)
        before = _inputs(old, readings[:, self._places])
        after = _inputs(new, readings)
        slopes = np.zeros((before.shape[1], after.shape[1]))
        levels = np.zeros(before.shape[1])
        old_features = _features_of_inputs(old)
        new_features = _features_of_inputs(new)
        for feature, place in enumerate(self._places):
            wanted = old_features == feature
            given = new_features == place
            values = np.column_stack([after[:, given], np.ones(POINTS)])
            solved, *_ = np.linalg.lstsq(values, before[:, wanted], rcond=1e-6)
            slopes[np.ix_(wanted, given)] = solved[:-1].T
            levels[wanted] = solved[-1]
        self._add_texts(slopes, levels)
        return slopes, levels

    def _add_texts(self, slopes: Float64Array, levels: Float64Array) -> None:
        """To the old model, a further text is an equal share of each text that it knows."""
        old = self._old.manifest.schema
        new = self._new.manifest.schema
        means, deviations = self._new.moments()
        for (column, rule), lane in zip(old.named_rules.items(), old.places, strict=False):
            for text in new.named_rules[column].values[len(rule.values) :]:
                place = new.row_names.index(f"{column}={text}")
                for feature in lane[: len(rule.values)]:
                    known = self._places[feature]
                    rise = rule.fill * slopes[feature, known] / deviations[known]
                    slopes[feature, place] += rise * deviations[place]
                    levels[feature] += rise * means[place]

    def term(self, model: TrainedModel) -> Term:
        """The function of a model with the old encoding, for the new inputs and outputs."""
        spec = self._new.manifest.model()
        old = Term.of(model.manifest.model(), model.learnt_at(spec.target_scale))
        term = Term(
            weights=(old.weights @ self._slopes).astype(np.float32),
            biases=(old.biases + old.weights @ self._levels).astype(np.float32),
            heads=old.heads,
            slopes=old.slopes @ self._slopes,
            offsets=old.offsets + old.slopes @ self._levels,
        )
        known = len(term.offsets)
        if known == spec.outputs:
            return term
        factors = np.full((spec.outputs, known), 1 / known)
        factors[:known] = np.eye(known)
        handicaps = np.zeros(spec.outputs)
        handicaps[known:] = UNKNOWN_CLASS
        return term.times(factors).plus(-handicaps)

    def parameters(self, model: TrainedModel) -> Vector:
        """The same function as parameters f32[d] of the new manifest. Spare units are 0."""
        spec = self._new.manifest.model()
        term = self.term(model)
        parameters = np.zeros(spec.parameters, np.float32)
        *hidden, (heads, offsets) = spec.layer_tensors(parameters)
        offsets[:] = term.offsets
        if not hidden:
            heads[:] = term.slopes
            return parameters
        weights, biases = hidden[0]
        if len(term.biases):
            weights[:] = term.weights
            biases[:] = term.biases
            heads[:] = term.heads
        else:  # a slope takes two units, since x = relu(x) - relu(-x)
            ones = np.eye(spec.outputs)
            weights[: 2 * spec.outputs] = np.concatenate([term.slopes, -term.slopes])
            heads[:, : 2 * spec.outputs] = np.hstack([ones, -ones])
        return parameters

    def readings(self, features: Float32Array, usual: Float32Array) -> Float32Array:
        """Raw rows of the old schema for the new one.  usual: rows that give further columns."""
        widened = widen(features, self._old.manifest.schema, self._new.manifest.schema)
        others = usual[np.random.default_rng(0).integers(len(usual), size=len(features))]
        return np.where(np.isnan(widened), others, widened)

    def rows(self, rows: ModelRows, usual: Float32Array) -> ModelRows:
        """The same for rows that the old model can read, which the new one then can."""
        old = self._old
        means, deviations = old.moments()
        standardised = rows.features[:, : len(means)] / old.manifest.pieces().size
        raw = (means + deviations * standardised).astype(np.float32)
        spec = self._new.manifest.model()
        targets = rows.targets
        if spec.target_scale:
            levels, sizes = np.array(spec.target_scale).T
            values = from_scale(rows.spec.target_scale, targets.copy())
            targets = ((values - levels) / sizes).astype(np.float32)
        features = _inputs(self._new, self.readings(raw, usual)).astype(np.float32)
        return ModelRows(spec, features, targets, rows.weighted)


def _inputs(encoding: Encoding, readings: Float32Array) -> Float64Array:
    basis = encoding.manifest.input_basis()
    features = np.ascontiguousarray(readings, np.float32)
    return transform(basis, features, encoding.scale).astype(np.float64)


def _features_of_inputs(encoding: Encoding) -> IndexArray:
    """i64[inputs]: the feature from which each input is computed."""
    manifest = encoding.manifest
    return np.concatenate([np.arange(manifest.schema.width), manifest.pieces().columns])


def _spread(encoding: Encoding) -> Float32Array:
    """f32[POINTS, features]: as many readings in each piece, and some beyond the outer ones."""
    columns = []
    schema = encoding.manifest.schema
    rules = [rule for rule in schema.rules for _ in range(rule.width)]
    rules += [ColumnRule()] * schema.history_width
    described = zip(rules, encoding.borders(), *encoding.moments(), strict=True)
    for rule, borders, mean, deviation in described:
        if borders.size:
            below = borders[0] - 2 * (borders[1] - borders[0])
            above = borders[-1] + 2 * (borders[-1] - borders[-2])
            ends = np.concatenate([[below], borders, [above]])
        elif rule.kind in ("flag", "category"):
            ends = np.array([0.0, 1.0])
        else:
            ends = mean + deviation * np.array([-REACH, REACH])
        places = np.linspace(0, len(ends) - 1, POINTS)
        spread = np.interp(places, np.arange(len(ends)), ends)
        is_switch = not borders.size and rule.kind in ("flag", "category")
        columns.append(spread.round() if is_switch else spread)
    return np.column_stack(columns).astype(np.float32)
