"""Converts a trained model, so that it computes the same from the readings of a cluster's devices.

Medians, offsets and scales follow from a file: those of the cluster from the one with which it was
created, those of the model from the one with which it was trained. All of them are linear, so the
first layer can make up for the difference.
"""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.answers.combined import first_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.answers.translating import without_history, without_local_columns
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array
from gossipfl.data.cells.opaque_texts import known_form
from gossipfl.data.cells.words import Names
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import SCALED_MAX, ExampleScale
from gossipfl.data.transforms.history import HALF_LIVES, KNOWN
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.statistics import EXAMPLE, REACH, ROW, Scale
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Dense, FakeQuantise
from gossipfl.learning.models.personalisation import PASSING
from gossipfl.operator.releases.differences import find_differences, loses_history

MARK: Final = "missing"
# Deviations by which an input may differ: without a conversion, and if none is possible.
EQUAL: Final = 1e-9
NEAR: Final = 0.1


@frozen
class Lane:
    """One of the inputs that a row gives.

    part: distinguishes the inputs of one column.
    offset: what is subtracted from readings.
    fill: the input for a missing reading.
    mark: number of the input that is 1 for a missing reading, or None.
    """

    column: str
    part: str = ""
    offset: float = 0.0
    fill: float = 0.0
    mark: int | None = None


@frozen
class Source:
    """An input of the model as a sum of the cluster's inputs.

    factors: by the number of the cluster's input.
    """

    factors: dict[int, float]
    constant: float

    def is_near(self, place: int, most: float) -> bool:
        """Whether the cluster's input number `place` differs by at most `most` deviations."""
        return abs(self.factors.get(place, 0.0) - 1) <= most and abs(self.constant) <= most


def fitted(model: TrainedModel, cluster: Manifest) -> Float32Array:
    """The model's parameters f32[d] for this cluster.

    Raises ConfigError, which names the differences, if the model would compute something else.
    """
    model = model.as_shared()
    if model.manifest.layers != cluster.layers:
        model = first_of(model)
    model = without_local_columns(model, cluster.schema.row_columns)
    if loses_history(model.manifest.schema, cluster.schema):
        model = without_history(model)
    _refuse([*find_differences(model.manifest, cluster)])
    sources = _sources(model, cluster)
    width = cluster.schema.inputs
    found = model.learnt_at(cluster.schema.target_scale)
    spec = model.manifest.model()

    same_knots = model.manifest.schema.knots == cluster.schema.knots

    def are_near(most: float) -> bool:
        same_width = len(sources) == width
        return same_width and all(each.is_near(i, most) for i, each in enumerate(sources))

    if same_knots and are_near(EQUAL) and all(len(each.factors) == 1 for each in sources):
        return found
    first = next(each for each in spec.layers if not isinstance(each, PASSING))
    is_linear = cluster.basis == "identity" and cluster.standardise != ROW
    is_dense = is_linear and isinstance(first, Dense) and not first.each
    if not (is_dense and first is spec.layers[0]):
        if not are_near(NEAR) or not (same_knots or is_dense):
            _refuse(["its inputs have another order or scale, which only a Dense layer can undo"])
        if same_knots:
            return found
    skipped = int(isinstance(spec.layers[0], FakeQuantise))  # its one parameter stays
    (_, start, middle), (_, _, end) = spec.tensors[skipped : skipped + 2]
    weights = found[start:middle].reshape(-1, spec.inputs).astype(np.float64)
    fresh = np.zeros((len(weights), width))
    bias = found[middle:end].astype(np.float64)
    for column, source in zip(weights.T, sources, strict=False):
        bias += source.constant * column
        for place, factor in source.factors.items():
            fresh[:, place] += factor * column
    if cluster.schema.knots:
        pieces = model.manifest.pieces(), cluster.pieces()
        more, constants = _fitted_pieces(*pieces, weights[:, len(sources) :], sources)
        fresh = np.hstack([fresh, more])
        bias = bias + constants
    return np.concatenate([found[:start], fresh.ravel(), bias, found[end:]]).astype(np.float32)


def _fitted_pieces(
    own: Pieces, wanted: Pieces, weights: Float64Array, sources: list[Source]
) -> tuple[Float64Array, Float64Array]:
    """The weights [units, pieces] for the cluster's pieces, and what to add to the biases.

    Both stand for the same curves at the knots of the cluster. Between them, curves differ a little
    if the knots do.
    """
    fresh = np.zeros((len(weights), len(wanted.columns)))
    constants = np.zeros(len(weights))
    for column, source in enumerate(sources):
        here = own.columns == column
        if not here.any() or not source.factors:
            continue
        place, factor = next(iter(source.factors.items()))
        there = wanted.columns == place
        low, slope, *_, mean = wanted.table[:, there].astype(np.float64)
        end = low[-1:] + wanted.size / slope[-1:]
        knots = np.append(low, end) if there.any() else np.zeros(1)
        curves = weights[:, here] @ own.curves(column, factor * knots + source.constant)
        fresh[:, there] = np.diff(curves) / wanted.size
        constants += curves[:, 0] + fresh[:, there] @ mean if there.any() else curves[:, 0]
    return fresh, constants


def _refuse(differences: list[str]) -> None:
    if differences:
        raise ConfigError(
            "the model computes something else than the cluster's: "
            f"{'; '.join(differences[:3])}. Train it with the options with which the cluster was "
            "created, or create a new cluster"
        )


def _sources(model: TrainedModel, cluster: Manifest) -> list[Source]:
    """How each of the model's inputs follows from those of the cluster."""
    own = _lanes(model.manifest.schema)
    wanted = _lanes(cluster.schema)
    names = Names(lane.column for lane in wanted)
    numbers = {(lane.column, lane.part): number for number, lane in enumerate(wanted)}
    rules = cluster.schema.named_rules
    known = []
    for lane in own:
        column = names.find(lane.column) or ""
        texts = rules[column].values if column in rules else ()
        known.append(numbers.get((column, known_form(lane.part, texts))))
    mean, inverse = _scale(model.manifest, model.scale)
    their_mean, their_inverse = _scale(cluster, cluster.given_scale)
    pairs = [
        (step * len(own) + place, step * len(wanted) + number, lane, wanted[number])
        for step in range(len(mean) // len(own))
        for place, (lane, number) in enumerate(zip(own, known, strict=True))
        if number is not None
    ]
    if cluster.standardises and cluster.given_scale is None:
        # The nodes agree on a scale of their own. The model's is like it if their rows are alike.
        for here, there, lane, other in pairs:
            their_inverse[there] = inverse[here]
            their_mean[there] = mean[here] + lane.offset - other.offset
    # Without a pair, an input marks missing readings, which the cluster does not. It counts as 0.
    sources = [Source({}, constant) for constant in (-mean * inverse).tolist()]
    for here, there, lane, other in pairs:
        constant = (their_mean[there] + other.offset - lane.offset - mean[here]) * inverse[here]
        factors = {there: inverse[here] / their_inverse[there]}
        # In windows, the last reading usually replaces a missing one.
        if lane.mark is not None and other.mark is not None and len(mean) == len(own):
            usual = _seen(model.manifest, (lane.fill - mean[here]) * inverse[here])
            found = _seen(cluster, (other.fill - their_mean[there]) * their_inverse[there])
            gap = usual - factors[there] * found - constant
            if abs(gap) > EQUAL:
                factors[other.mark] = gap / their_inverse[other.mark]
                constant += gap * their_mean[other.mark]
        sources[here] = Source(factors, constant)
    return sources


def _seen(manifest: Manifest, value: float) -> float:
    """What a model sees of a standardised input, because far values are limited."""
    if manifest.standardise == EXAMPLE:
        limit = SCALED_MAX * ExampleScale.factor(manifest.schema.inputs)
        return min(limit, max(-limit, value))
    return REACH**2 / value if manifest.standardises and abs(value) > REACH else value


def _lanes(schema: Schema) -> list[Lane]:
    if schema.extractor:
        return [Lane(f"feature {place}") for place in range(schema.inputs)]
    if isinstance(schema.columns, int):
        return [Lane(name) for name in schema.row_names]
    lanes: list[Lane] = []
    for column, rule in schema.named_rules.items():
        count = rule.width - rule.marked
        mark = len(lanes) + count if rule.marked else None
        parts = rule.values or map(str, range(count))
        fill = 0.0 if rule.values else rule.fill  # beside a mark, a missing text has zeros
        lanes += [Lane(column, part, rule.offset, fill, mark) for part in parts]
        lanes += [Lane(column, MARK)] * rule.marked
    for column in schema.history_places:
        lanes += [Lane(column, f"mean {span}") for span in HALF_LIVES]
    return [*lanes, Lane(KNOWN)] if schema.history_s else lanes


def _scale(manifest: Manifest, scale: Scale | None) -> tuple[Float64Array, Float64Array]:
    """Mean and inverse deviation f64[inputs] with which inputs are standardised."""
    inputs = manifest.schema.inputs
    mean = np.zeros(1)
    inverse = np.ones(1)
    if scale is not None:
        mean, inverse = (each.astype(np.float64) for each in (scale.mean, scale.inverse_deviation))
    elif manifest.standardise == EXAMPLE:
        mean, deviation = np.array(manifest.schema.input_scale).T
        inverse = ExampleScale.factor(inputs) / deviation
    return np.resize(mean, inputs), np.resize(inverse, inputs)
