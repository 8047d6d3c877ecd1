"""Chooses the teachers of an own model, and the rows at which they are asked."""

import math
from collections.abc import Sequence
from typing import Final

import attrs
import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array, Float64Array, IndexArray, Mask, solve_ridge
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.learning.models.sequential import VALUE_LOSSES
from gossipfl.learning.own.choice import wrong_classes
from gossipfl.learning.own.history import History
from gossipfl.learning.own.own_model import Term, is_linear
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.small_classes import can_refit
from gossipfl.learning.own.unmet.credible import (
    find_known,
    find_learnt,
    find_recognised,
    has_news,
    knows_values,
)
from gossipfl.learning.own.unmet.probes import (
    are_apart,
    draw_between,
    draw_probes,
    draw_ranges,
    draw_windows,
    quantiles_of,
)
from gossipfl.learning.own.unmet.rare import (
    LOST_SHARE,
    find_handicaps,
    find_rare,
    keep_rare,
    lean_on_shared,
)
from gossipfl.learning.own.unmet.values import keep_values
from gossipfl.learning.report import probabilities
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.rehearsed import joined

DRAWN_ROWS_MAX: Final = 256
# A former model teaches while it has at most this share of the own rows more wrong than the shared
# one. A model that lacks the classes of others has it easier there.
WRONG_SHARE: Final = 0.15

# For `distil_classes`.
# Where classes overlap, their frequencies on the device decide. So a drawn row counts only if
# the shared model is this sure of it, and if it lies apart from the own rows.
# Weight decay keeps a small cluster below 0.9 even where it is always right.
SURE: Final = 0.75
# In logits.
LEAD: Final = 1.0
# Of all own rows, where all drawn ones have 1.
OWN_WEIGHT: Final = 4.0
PENALTY: Final = 1e-3
# Stopping early protects the own rows. A new text cannot harm these, so its fit goes on.
PASSES: Final = 30
TEXT_PASSES: Final = 300


@frozen(eq=False)
class Teacher:
    """A former shared model, for the present inputs.

    quantiles: of the readings that it has learnt, see `quantiles_of`.
    is_known: bool[outputs], the classes or labels that it ever answers. All for values.
    """

    term: Term
    quantiles: Float32Array
    is_known: Mask


@frozen(eq=False)
class Elsewhere:
    """What a device has about the conditions of others.

    drawn: the rows that it rehearses.
    has_gaps: whether the shared model can know something that no exact summary describes.
    former: the shared models from before a protection made the cluster begin anew.
    has_company: whether other rows have taught the shared model, also by a release or a start.
    """

    drawn: ModelRows | None = None
    has_gaps: bool = False
    former: Sequence[Teacher] = ()
    has_company: bool = True


NOWHERE: Final = Elsewhere()


def keep_unmet(
    own: Term,
    shared: Term,
    history: History,
    recipe: Recipe,
    elsewhere: Elsewhere,
    *,
    is_trusted: bool,
) -> Term:
    """The own model with the teachers' answers where the device has no rows.

    is_trusted: whether the shared model suits the device. Otherwise it teaches only rare classes.
    """
    if is_trusted:
        return _distil(own, shared, history, recipe, elsewhere)
    own = _distil(own, None, history, recipe, elsewhere)
    return _keep_faults(own, shared, history, recipe, elsewhere.drawn)


def _distil(
    own: Term, shared: Term | None, history: History, recipe: Recipe, elsewhere: Elsewhere
) -> Term:
    """Knowledge distillation from the shared model, if it is given, and from the former ones."""
    is_rare = find_rare(history.spec, history.targets)
    is_asked = elsewhere.drawn or elsewhere.has_gaps or is_rare.any()
    if not (elsewhere.former or (shared is not None and is_asked)):
        return own
    places, weights = history.sample()
    sample = history.take(places)
    table = recipe.table if recipe.pieces else None
    probes = sample.features[:0]
    drawn = elsewhere.drawn
    if recipe.has_noised_summaries and sample.spec.loss in VALUE_LOSSES:
        # They show where others have rows, but their values are too coarse.
        probes = _some(drawn).features if drawn else probes
        drawn = None
        if table is not None:  # noise hides the rarer ranges
            ranges = draw_ranges(sample.features, table, quantiles_of(table))
            probes = np.concatenate([probes, ranges])
        if shared is not None and not has_news(shared, own, sample, probes):
            probes = probes[:0]
    elif table is not None and elsewhere.has_gaps:
        probes = draw_probes(sample.features, table, quantiles_of(table))
    elif recipe.channels and elsewhere.has_gaps and elsewhere.has_company:
        probes = draw_windows(sample.features, recipe.channels)
    can_bend = not is_linear(sample.spec)
    base_table = recipe.table if recipe.has_base(sample.spec) else None
    is_refitted = can_refit(sample.spec, recipe)
    is_window = recipe.channels > 0
    pupil = _Pupil(sample, weights, is_rare, can_bend, base_table, is_refitted, is_window)
    if shared is not None:
        own = pupil.learn(own, shared, probes, np.ones_like(is_rare), drawn)
    for teacher in elsewhere.former:
        if table is not None and _is_as_good(teacher.term, shared, own, sample):
            probes = draw_probes(sample.features, table, teacher.quantiles)
            own = pupil.learn(own, teacher.term, probes, teacher.is_known)
    return own.plus(-find_handicaps(own, sample, is_rare)) if is_rare.any() else own


def _keep_faults(
    own: Term, doubted: Term, history: History, recipe: Recipe, drawn: ModelRows | None
) -> Term:
    """The own model with the rare classes of a shared model that does not suit the usual ones.

    An unusual wearer still falls like the others. The drawn rows have to confirm each such class.
    """
    spec = history.spec
    if not drawn or spec.loss != "cross-entropy" or not recipe.has_base(spec):
        return own
    places, _ = history.sample()
    sample = history.take(places)
    is_rare = find_rare(spec, history.targets)
    is_known = find_recognised(doubted, drawn) & find_known(doubted, sample, drawn, is_rare)
    classes = drawn.targets[:, 0].astype(np.int64)
    faults = drawn.take(np.flatnonzero((is_rare & is_known)[classes]))
    usual = drawn.take(np.flatnonzero(~is_rare[classes]))
    if not faults:
        return own
    # Not `keep_rare`: it needs both models to agree on the usual classes.
    kept = joined(sample, _some(usual)) if usual else sample
    return distil_classes(own, doubted, kept, _some(faults))


def is_taught(before: Term, after: Term, history: History, elsewhere: Elsewhere) -> bool:
    """Whether `keep_unmet` has given a model other answers to the rows of other devices.

    Values have to move by more than the device's own ones vary, and classes in most rows.
    """
    if not elsewhere.drawn or history.spec.loss == "binary":
        return False
    features = _some(elsewhere.drawn).features
    old = before.outputs(features)
    new = after.outputs(features)
    if history.spec.loss in VALUE_LOSSES:
        return bool((np.square(new - old).mean(0) > history.targets.var(0)).any())
    return bool((new.argmax(1) != old.argmax(1)).mean() > 0.5)


@frozen(eq=False)
class _Pupil:
    """A device.  is_rare: see `find_rare`.  can_bend: whether its model may have hidden units.

    weights: f64[n] of the sample.
    table: if it `has_base`. Its rows and the drawn ones then have to confirm a teacher.
    is_refitted: see `can_refit`.
    """

    sample: ModelRows
    weights: Float64Array
    is_rare: Mask
    can_bend: bool
    table: Pieces | None
    is_refitted: bool
    is_window: bool

    def learn(
        self,
        own: Term,
        teacher: Term,
        probes: Float32Array,
        is_known: Mask,
        drawn: ModelRows | None = None,
    ) -> Term:
        """probes: f32[m, inputs].  is_known: see `Teacher`."""
        sample = self.sample
        asked = _some(drawn) if drawn else sample.take(slice(0))
        if sample.spec.loss in VALUE_LOSSES:
            between = None if self.table is None else draw_between(sample.features, self.table)
            if self.table is not None and asked and not knows_values(teacher, sample, asked):
                return own
            return keep_values(
                own,
                teacher,
                sample,
                asked,
                probes,
                can_bend=self.can_bend,
                between=between,
                is_window=self.is_window,
            )
        if self.table is not None and sample.spec.loss == "cross-entropy":
            is_known = is_known & find_known(teacher, sample, drawn, self.is_rare)
        if self.is_refitted:
            is_known = is_known & ~find_learnt(own, sample, self.weights, self.is_rare)
        if self.is_rare.any():
            own = keep_rare(own, teacher, sample, self.is_rare, is_known)
        if sample.spec.loss == "binary":
            return own
        if len(teacher.biases):
            probes = probes[is_known[own.outputs(probes).argmax(1)]]
            targets = np.ones((len(probes), asked.targets.shape[1]), np.float32)
            targets[:, 0] = teacher.outputs(probes).argmax(1)
            asked = joined(asked, ModelRows(asked.spec, probes, targets, asked.weighted))
            readings = len(self.table.knots) if self.table else 0
            own = distil_classes(own, teacher, sample, asked, readings) if asked else own
        if not drawn:
            return own
        kept = None if self.table is None else sample
        return lean_on_shared(own, teacher, drawn, self.is_rare & is_known, kept)


def _is_as_good(former: Term, shared: Term | None, own: Term, sample: ModelRows) -> bool:
    """Whether the own rows support a former model. A changed law ends that.

    Without a shared model, it has to beat a constant value, or come near the own classes.
    """
    has_values = sample.spec.loss in VALUE_LOSSES
    rival = shared or (own.times(0.0) if has_values else own)
    outputs = np.stack([term.outputs(sample.features) for term in (former, rival)])
    if has_values:
        of_former, of_shared = (outputs - sample.targets).var(1).sum(1)
        return bool(of_former <= of_shared)
    of_former, of_shared = wrong_classes(sample, outputs).mean(1)
    return bool(of_former <= of_shared + WRONG_SHARE)


def _some(rows: ModelRows) -> ModelRows:
    return rows.take(slice(None, None, math.ceil(len(rows) / DRAWN_ROWS_MAX)))


def distil_classes(
    own: Term, shared: Term, sample: ModelRows, drawn: ModelRows, readings: int = 0
) -> Term:
    """Distil the shared model's confident classes into an extra output layer of the own model.

    A further head on the teacher's hidden units minimises a squared hinge loss: drawn rows gain a
    lead for their class, and the own rows keep the lead of their answer.

    readings: number of the first inputs of a table, which are no pieces.
    Returns `own` if that is not needed. The shared model must have a hidden layer.
    """
    drawn = drawn.take(np.flatnonzero(are_apart(drawn.features, sample.features)))
    if not drawn:
        return own
    classes = drawn.targets[:, 0].astype(np.int64)
    beliefs = probabilities(shared.outputs(drawn.features).astype(np.float32))
    # The text of another device gets a slope, which costs the own rows nothing. And they have no
    # frequencies for it.
    is_new = _find_new_texts(drawn.features[:, :readings], sample.features[:, :readings])
    is_known = beliefs[np.arange(len(classes)), classes] > np.where(is_new.any(1), 0.5, SURE)
    at_drawn = own.outputs(drawn.features)
    is_lost = is_known & (at_drawn.argmax(1) != classes)
    if (np.bincount(classes, is_lost) <= LOST_SHARE * np.bincount(classes)).all():
        return own

    at_own = own.outputs(sample.features)
    outputs = np.concatenate([at_own, at_drawn[is_known]])
    answers = np.concatenate([at_own.argmax(1), classes[is_known]])
    wanted, _ = _find_leads(outputs, answers)
    wanted[len(sample) :] = LEAD
    weights = np.full(len(outputs), 1 / len(drawn))
    weights[: len(sample)] = OWN_WEIGHT / len(sample)
    features = np.concatenate([sample.features, drawn.features[is_known]])
    unmet = np.flatnonzero(is_new.any(0))
    units = np.hstack([shared.hidden(features), features[:, unmet]], dtype=np.float64)
    passes = TEXT_PASSES if unmet.size else PASSES
    heads, offsets = _fit_head(units, outputs, answers, wanted, weights, passes)
    slopes = np.zeros_like(shared.slopes)
    heads, slopes[:, unmet] = np.hsplit(heads, [len(shared.biases)])
    return Term.sum([own, attrs.evolve(shared, heads=heads, slopes=slopes, offsets=offsets)])


def _find_new_texts(drawn: Float32Array, own: Float32Array) -> Mask:
    """bool[m, k]: where the drawn rows switch on an input that is off in all own rows."""
    is_on = drawn == drawn.max(0)
    is_switch = (is_on | (drawn == own[0])).all(0)
    return np.asarray((drawn > own[0]) & is_switch & (np.ptp(own, axis=0) == 0))


def _fit_head(
    units: Float64Array,
    outputs: Float64Array,
    answers: IndexArray,
    wanted: Float64Array,
    weights: Float64Array,
    passes: int,
) -> tuple[Float64Array, Float64Array]:
    """Heads f64[classes, units] and offsets f64[classes] that give each answer its wanted lead.

    Each pass raises the leads that fall short, and fits the result by least squares.
    """
    middle = units.mean(0)
    spread = math.sqrt(units.var(0).mean()) or 1.0
    values = np.column_stack([(units - middle) / spread, np.ones(len(units))])
    weighted = values.T * weights
    projection = solve_ridge(weighted @ values, weighted, PENALTY)
    rows = np.arange(len(units))
    coefficients = np.zeros((len(weighted), outputs.shape[1]))
    for _ in range(passes):
        added = values @ coefficients
        leads, rivals = _find_leads(outputs + added, answers)
        deficits = np.maximum(wanted - leads, 0)
        added[rows, answers] += deficits / 2
        added[rows, rivals] -= deficits / 2
        coefficients = projection @ added
    heads = coefficients[:-1].T / spread
    return heads, coefficients[-1] - heads @ middle


def _find_leads(outputs: Float64Array, answers: IndexArray) -> tuple[Float64Array, IndexArray]:
    """The lead f64[n] of each answer over the strongest other class, and that class."""
    rows = np.arange(len(outputs))
    others = outputs.copy()
    others[rows, answers] = -np.inf
    rivals = others.argmax(1)
    return outputs[rows, answers] - outputs[rows, rivals], rivals
