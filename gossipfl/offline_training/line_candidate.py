"""Lets a straight line take the place of some of the networks that `train` combines."""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np

from gossipfl.answers.own_models import recipe_of
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float64Array
from gossipfl.learning.independence import independence_of
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.choice import FOR_VALUES
from gossipfl.learning.own.history import PARTS, ROWS_MIN, History
from gossipfl.learning.own.line import fit_lines
from gossipfl.learning.own.lone import left_out_outputs, train_lone_networks
from gossipfl.learning.own.networks import train_network
from gossipfl.learning.own.own_model import Term, layers_for
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.small_classes import Candidate, can_refit, find_small, refit_small
from gossipfl.learning.trainer.model_rows import ModelRows

# Fewer validation rows cannot choose by themselves, since they have also stopped the networks.
# Other networks then stand in for these in a cross-validation.
HELD_ROWS_MIN: Final = 30


def with_line(
    models: Sequence[TrainedModel], rows: ModelRows, held: ModelRows | None
) -> Sequence[TrainedModel]:
    """The networks, of which the last are replaced by a line as far as the evidence favours it.

    rows, held: those that have trained and validated them.
    """
    spec = rows.spec
    networks = [Term.of(spec, model.parameters) for model in models]
    if not held or len(rows) < ROWS_MIN or len(networks[0].biases) < 2 * spec.outputs:
        return models
    history = History(rows)
    places, weights = history.sample()
    sample = history.take(places)
    if sample.weighted:
        weights = weights * sample.targets[:, 1]
    recipe = recipe_of(models[0].manifest)
    parts = history.parts[places]
    lines = fit_lines(sample, parts, weights, history.is_old[places], recipe)
    line = Term.sum(lines).times(1 / PARTS)
    mean = Term.sum(networks).times(1 / len(networks))
    worth = independence_of(sample.features)
    odds = _log_odds(held, worth, line.outputs(held.features), mean.outputs(held.features))
    if len(held) < HELD_ROWS_MIN:
        stand_ins = _train_stand_ins(history, sample, recipe)
        odds += _log_odds(
            sample, worth, *(left_out_outputs(fits, sample, parts) for fits in (lines, stand_ins))
        )
    if not math.isfinite(odds):
        return models
    # Beyond the known readings, the logits of even one line outvote all networks.
    if odds < 0 and spec.loss not in VALUE_LOSSES:
        return models
    kept = round(len(models) * (1 - math.tanh(odds / 2)) / 2)
    return [*models[:kept], *(_as_network(line, model) for model in models[kept:])]


def with_small_classes(
    models: Sequence[TrainedModel], rows: ModelRows, held: ModelRows | None
) -> Sequence[TrainedModel]:
    """The networks with the outputs of `refit_small`, whose line takes further hidden units."""
    spec = rows.spec
    history = History(rows, held)
    recipe = recipe_of(models[0].manifest)
    if not can_refit(spec, recipe) or not find_small(history).any():
        return models
    places, _ = history.sample()
    sample = history.take(places)
    stand_ins = _train_stand_ins(history, sample, recipe)
    networks = [Term.of(spec, model.parameters) for model in models]
    mean = Term.sum(networks).times(1 / len(networks))
    candidate = Candidate(mean, mean.outputs(sample.features), trust=0.0)
    refit = refit_small([candidate], stand_ins, history, recipe)
    refitted = []
    for model, network in zip(models, networks, strict=True):
        term = network.times(refit.matrices[0]).plus(refit.line.offsets)
        parameters = attrs.evolve(term, slopes=refit.line.slopes).parameters(spec)
        manifest = attrs.evolve(model.manifest, layers=layers_for(spec, len(parameters)))
        refitted.append(attrs.evolve(model, manifest=manifest, parameters=parameters))
    return refitted


def _train_stand_ins(history: History, sample: ModelRows, recipe: Recipe) -> list[Term]:
    """A network for each part of the rows, which leaves that part out."""
    if recipe.pieces:
        return train_lone_networks(history, sample, recipe)[0]
    # The network of a wide table keeps far more of its random start than a lone one does.
    spec = sample.spec
    stand_ins = []
    for part in range(PARTS):
        start = spec.initial(part, recipe.first_scale)
        is_left_out = history.parts == part
        network = train_network(history, start, recipe.settings, is_left_out=is_left_out, seed=part)
        stand_ins.append(Term.of(spec, network.parameters))
    return stand_ins


def _log_odds(rows: ModelRows, worth: float, *outputs: Float64Array) -> float:
    """Of the first outputs f64[n, k] against the second, as in `Candidates.weigh`."""
    first, second = (rows.judge_outputs(each.astype(np.float32)).loss + 1e-12 for each in outputs)
    count = worth * len(rows)
    evidence = count * FOR_VALUES.evidence / (count + FOR_VALUES.evidence)
    return evidence / 2 * (math.log(second) - math.log(first))


def _as_network(line: Term, model: TrainedModel) -> TrainedModel:
    """The line with this model's layers. Its other units stay, so a cluster can train it on."""
    spec = model.manifest.model()
    network = Term.of(spec, model.parameters)
    idle = slice(2 * spec.outputs, None)
    padded = attrs.evolve(
        line,
        weights=network.weights[idle],
        biases=network.biases[idle],
        heads=np.zeros_like(network.heads[:, idle]),
    )
    return attrs.evolve(model, parameters=padded.parameters(spec))
