"""Converts a trained model, so that it gives the same answers on a cluster's devices.

Medians, offsets and scales of the two follow from other rows. These are linear, so the first layer
makes up for them. Other pieces, other layers and ensembles have no exact counterpart, so the result
is trained to imitate the model (distillation, arXiv:1503.02531). In the end, both answer made-up
rows, and the model is refused if their answers differ noticeably.
"""

from operator import eq
from typing import Final, NoReturn

import numpy as np

from gossipfl.answers.combined import first_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray
from gossipfl.common.listing import first_names
from gossipfl.data.cells.opaque_texts import known_form
from gossipfl.data.cells.words import Names
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.basis import ExampleScale
from gossipfl.data.transforms.coarse import round_moments
from gossipfl.data.transforms.history import HALF_LIVES, KNOWN
from gossipfl.data.transforms.pieces import UNIT
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import EXAMPLE, ROW, Scale
from gossipfl.errors import ConfigError
from gossipfl.learning.models.layers import Conv1D, Conv2D, Dense, FakeQuantise
from gossipfl.learning.models.personalisation import PASSING
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.report import probabilities
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.training import Trainer, predict
from gossipfl.operator.releases.differences import are_near, find_differences

# Limits of the made-up rows: their number, and that of their inputs together.
ROWS: Final = 8192
CELLS: Final = 2**22
# Share of a made-up input's variance that is independent of the others. A model's background has
# too few rows to show all directions in which real ones vary.
INDEPENDENT: Final = 0.2
# One in this number of made-up readings lies in each tail, beyond those of the background.
TAIL: Final = 60
# Answers differ noticeably beyond these. Probabilities: by their mean difference. Values: by this
# share of the model's error, which then grows by a fifth, or else of the answers' deviation.
OF_PROBABILITY: Final = 0.06
OF_ERROR: Final = 0.6
OF_DEVIATION: Final = 0.05
# Below this share of a noticeable difference, a conversion counts as exact.
EXACT: Final = 0.001
IMITATION: Final = TrainingSettings(
    optimizer="adam", learning_rate=0.005, schedule="cosine:40000", local_steps=40_000
)


def fitted(model: TrainedModel, cluster: Manifest, scale: Scale | None = None) -> Float32Array:
    """The model's parameters f32[d] for this cluster.

    scale: that on which its nodes have agreed, if it is known.
    Raises ConfigError, which names the remedy, if the model would answer differently.
    """
    model = model.as_shared()
    network = model if model.manifest.layers == cluster.layers else first_of(model)
    # Made-up rows resemble those of a table with a scale, but not windows or pictures.
    is_table = len(cluster.schema.shape) == 1 and cluster.standardise != "none"
    can_imitate = is_table and cluster.weighs_inputs
    has_any_layers = can_imitate and model.experience is not None
    if differences := [*find_differences(network.manifest, cluster, has_any_layers)]:
        _refuse(f"computes something else than the cluster's: {'; '.join(differences[:3])}")
    match = _Match(model, cluster, cluster.given_scale or scale)
    rng = np.random.default_rng(0)
    learnt, taught = match.probes(rng)
    judged, answers = match.probes(rng)

    def gap(parameters: Float32Array, scale: Scale | None = match.scale) -> float:
        inputs = transform(cluster.input_basis(), judged, scale)
        return _gap(model, answers, predict(cluster.model(), parameters, inputs))

    has_layers = network.manifest.layers == cluster.layers
    found = match.rescaled(network) if has_layers else cluster.initial_model()
    if can_imitate and gap(found) > EXACT:
        inputs = transform(cluster.input_basis(), learnt, match.scale)
        found = min(found, _imitating(cluster.model(), found, inputs, taught), key=gap)
    if not gap(found) <= 1:
        lacking = f", and lacks {first_names(match.lacking, 3)}" if match.lacking else ""
        _refuse(f"would give other answers: the cluster has other layers or scales{lacking}")
    # A model that stems from this cluster has its scale. Otherwise even the same rows give another
    # one, because nodes round their statistics.
    is_guess = cluster.pools_statistics and not scale and model.manifest.cluster != cluster.cluster
    if is_guess and match.scale and gap(found, _coarse(match.scale)) > 1:
        _refuse(
            "depends on the scale of the devices' readings, and no device has reported that. Try "
            "again while one runs, if necessary with --peer HOST:PORT"
        )
    return found


def _refuse(reason: str) -> NoReturn:
    raise ConfigError(
        f"the model {reason}. For a model that fits in any case, run `gossipfl export shared.model "
        "--shared` on a device, and publish the result of `gossipfl train FILE --start "
        "shared.model --output better.model`"
    )


def _gap(model: TrainedModel, answers: Float32Array, found: Float32Array) -> float:
    """The difference of outputs f32[n, k] from the model's answers. It is noticeable above 1."""
    if model.manifest.schema.classes:
        moved = np.abs(probabilities(answers) - probabilities(found)).sum(1) / 2
        return float(moved.mean() / OF_PROBABILITY)
    allowed = OF_DEVIATION * answers.std(0)
    if intervals := model.experience and model.experience.intervals:
        # The error is about half of what a prediction interval of 95 % reaches to each side.
        allowed = OF_ERROR * np.sqrt(np.square(intervals.half_widths(answers, 95) / 2).mean(0))
    rounding = 1e-5 * np.abs(answers).max(0) + 1e-30
    return float(np.max(np.sqrt(np.square(found - answers).mean(0)) / (allowed + rounding)))


def _imitating(
    spec: Sequential, start: Float32Array, inputs: Float32Array, answers: Float32Array
) -> Float32Array:
    """The parameters after training on these values or logits f32[n, k]."""
    values = Sequential(
        *spec.layers, shape=spec.shape, loss="squared-error", target_scale=spec.target_scale
    )
    names = tuple(map(str, range(spec.inputs)))
    rows = Dataset(features=inputs, targets=answers, columns=names, source="probes")
    return Trainer(values, rows, None, IMITATION, seed=0).fit(start, 0 * start).parameters


class _Match:
    """The inputs that a model and a cluster both have.

    scale: the cluster's. If it is unknown, the one that nodes would measure on the model's rows.
    lacking: the names of the model's other inputs.
    """

    def __init__(self, model: TrainedModel, cluster: Manifest, scale: Scale | None) -> None:
        schema = model.manifest.schema
        self._model = model
        self._cluster = cluster
        self._here, self._there = _common_inputs(schema, cluster.schema)
        names = schema.names[: schema.inputs - schema.history_width]
        names += ("running means",) * schema.history_width
        self.lacking = [*dict.fromkeys(np.delete(names, self._here).tolist())]
        self._shifts = schema.input_offsets[self._here] - cluster.schema.input_offsets[self._there]
        self._mean, self._inverse = _scale(model.manifest, model.scale)
        if scale is None and cluster.standardises:
            mean, inverse = (each.astype(np.float32) for each in _scale(cluster, None))
            mean[self._there] = self._mean[self._here] + self._shifts
            inverse[self._there] = self._inverse[self._here]
            scale = Scale(mean=mean[: cluster.groups], inverse_deviation=inverse[: cluster.groups])
        self.scale = scale

    def probes(self, rng: np.random.Generator) -> tuple[Float32Array, Float32Array]:
        """Made-up rows f32[n, inputs] as the cluster reads them, and the model's outputs."""
        model = self._model
        count = min(ROWS, CELLS // self._cluster.model().inputs)
        own = _with_fills(self._make_up(count, rng), model.manifest.schema)
        # Inputs that only the cluster has vary too, so that they get no influence.
        mean, inverse = _scale(self._cluster, self.scale)
        rows = rng.normal(mean, 1 / inverse, (count, len(mean)))
        rows[:, self._there] = own[:, self._here] + self._shifts
        inputs = transform(model.manifest.input_basis(), own, model.scale)
        outputs = predict(model.manifest.model(), model.parameters, inputs)
        return _with_fills(rows, self._cluster.schema), outputs

    def _make_up(self, count: int, rng: np.random.Generator) -> Float64Array:
        """Rows that are distributed like the model's, as far as its file shows that."""
        manifest, mean = self._model.manifest, self._mean
        deviation = manifest.pieces().size / self._inverse
        background = self._model.experience.background if self._model.experience else None
        scores = rng.standard_normal((count, len(mean)))
        if background is not None and background.shape[1] == len(mean):
            centred = (background - background.mean(0)) / np.maximum(background.std(0), 1e-30)
            common = rng.normal(0, len(centred) ** -0.5, (count, len(centred))) @ centred
            scores = np.sqrt(1 - INDEPENDENT) * common + np.sqrt(INDEPENDENT) * scores
        ranks = (scores.argsort(0).argsort(0) + 0.5) / count
        # Switches and texts give inputs of 0 or 1, whose variance follows from their mean.
        is_binary = np.isclose(mean * (1 - mean), deviation**2, rtol=0.05, atol=0)
        is_binary |= np.resize(
            [part == "missing" for _, part in _lanes(manifest.schema)], len(mean)
        )
        rows = np.where(is_binary, ranks > 1 - mean, mean + scores * deviation)
        for place, knots in enumerate(manifest.schema.knots):
            values = mean[place] + np.array(knots) / UNIT * deviation[place]
            if knots and background is not None:  # it shows better which readings are frequent
                usual = np.quantile(background[:, place], np.linspace(0, 1, TAIL), method="hazen")
                values = np.r_[values[0], usual, values[-1]]
            if knots:
                rows[:, place] = np.quantile(values, ranks[:, place])
        return rows

    def rescaled(self, network: TrainedModel) -> Float32Array:
        """Its parameters, with a first layer for the order and scale of the cluster's inputs."""
        cluster = self._cluster
        found = network.learnt_at(cluster.schema.target_scale)
        spec = network.manifest.model()
        first = next(each for each in spec.layers if not isinstance(each, PASSING))
        is_linear = cluster.basis == "identity" and cluster.standardise != ROW
        if not (is_linear and isinstance(first, Dense | Conv1D | Conv2D)):
            return found if len(found) == cluster.model().parameters else cluster.initial_model()
        skipped = int(isinstance(spec.layers[0], FakeQuantise))  # its one parameter stays
        (_, start, middle), (_, _, end) = spec.tensors[skipped : skipped + 2]
        weights = found[start:middle].reshape(end - middle, -1)
        size = cluster.model().tensors[skipped][2] - start
        fresh = np.zeros(size).reshape(len(weights), -1)
        mean, inverse = _scale(cluster, self.scale)
        if all(map(eq, network.manifest.schema.knots, cluster.schema.knots, strict=False)):
            pieces = weights[:, len(self._mean) :][:, : len(cluster.pieces().columns)]
            fresh[:, len(mean) : len(mean) + pieces.shape[1]] = pieces
        is_seen = self._here < weights.shape[1]  # a filter has only the first rows of a window
        here, there = self._here[is_seen], self._there[is_seen]
        fresh[:, there] = weights[:, here] * (self._inverse[here] / inverse[there])
        # The model's inputs where those of the cluster are 0. A reading that it lacks has its mean,
        # and running means are 0, as for a single row.
        readings = self._mean.copy()
        readings[len(readings) - network.manifest.schema.history_width :] = 0
        readings[self._here] = mean[self._there] - self._shifts
        constants = ((readings - self._mean) * self._inverse)[: weights.shape[1]]
        bias = found[middle:end] + weights[:, : len(constants)] @ constants
        # The mark of a missing number makes up for another replacement.
        own_fills = _seen_fills(network.manifest, network.scale)
        fills = _seen_fills(cluster, self.scale)
        for own, other in zip(here.tolist(), there.tolist(), strict=True):
            if own in own_fills and other in fills:
                seen = fills[other] * self._inverse[own] / inverse[other] + constants[own]
                effect = weights[:, own] * (own_fills[own] - seen)
                fresh[:, other + 1] += effect / inverse[other + 1]
                bias += effect * mean[other + 1]
        return np.concatenate([found[:start], fresh.ravel(), bias, found[end:]], dtype=np.float32)


def _seen_fills(manifest: Manifest, scale: Scale | None) -> dict[int, float]:
    """For the input of each number with a mark, what the model sees if the reading is missing."""
    schema = manifest.schema
    rules = zip(schema.recipe, schema.places, strict=False)
    numbers = [places[0] for rule, places in rules if rule.marked and not rule.values]
    row = _with_fills(np.ones((1, schema.inputs)), schema)
    seen = transform(manifest.input_basis(), row, scale)[0]
    return {place: float(seen[place]) for place in numbers if schema.inputs == schema.width}


def _with_fills(rows: Float64Array, schema: Schema) -> Float32Array:
    """Readings that are marked as missing get their replacement, unless they are in a window."""
    for rule, places in zip(schema.recipe, schema.places, strict=False):
        if rule.marked and rows.shape[1] == schema.width:
            # Beside a mark, a missing text has zeros.
            rows[rows[:, places[-1]] == 1, places[0] : places[-1]] = 0 if rule.values else rule.fill
    return rows.astype(np.float32)


def _common_inputs(model: Schema, cluster: Schema) -> IndexArray:
    """i64[2, n]: the numbers of these in the model and in the cluster."""
    own = _lanes(model)
    wanted = _lanes(cluster)
    names = Names(column for column, _ in wanted)
    # Running means of a similar half-life will do.
    usable = None if are_near(model.history_s, cluster.history_s) else cluster.present_width
    numbers = {lane: number for number, lane in enumerate(wanted[:usable])}
    rules = cluster.named_rules
    pairs = []
    for place, (name, part) in enumerate(own):
        column = names.find(name) or ""
        texts = rules[column].values if column in rules else ()
        if (number := numbers.get((column, known_form(part, texts)))) is not None:
            steps = range(model.inputs // len(own))
            pairs += [(step * len(own) + place, step * len(wanted) + number) for step in steps]
    return np.array(pairs, np.int64).reshape(-1, 2).T


def _coarse(scale: Scale) -> Scale:
    mean, variance = round_moments(scale.mean, scale.inverse_deviation**-2)
    variance[variance == 0] = 1  # a constant input keeps its unit
    return Scale(mean=mean, inverse_deviation=np.reciprocal(np.sqrt(variance)))


def _lanes(schema: Schema) -> list[tuple[str, str]]:
    """The inputs that a row gives: the column of each, and which part of that it is."""
    if schema.extractor or isinstance(schema.columns, int):
        return [(f"feature {place}", "") for place in range(schema.inputs)]
    lanes = []
    for column, rule in schema.named_rules.items():
        parts = rule.values or map(str, range(rule.width - rule.marked))
        lanes += [(column, part) for part in parts] + [(column, "missing")] * rule.marked
    for column in schema.history_places:
        lanes += [(column, f"mean {span}") for span in HALF_LIVES]
    return [*lanes, (KNOWN, "")] if schema.history_s else lanes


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
