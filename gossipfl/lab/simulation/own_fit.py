"""Fits the own model of a simulated node as a real node does for the rows of its first start."""

from collections.abc import Callable
from typing import Final

from attrs import evolve, frozen

from gossipfl.answers.local.definition import local_manifest, measure
from gossipfl.answers.local.training import FIRST_ROUNDS, Knowledge, LocalTraining
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array, IndexArray, Vector
from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.learning.own.ensemble import Change
from gossipfl.learning.own.training import Moment, OwnTraining


@frozen(eq=False)
class Division:
    """How a node has divided its rows for training and validation.

    order: see `History`.  is_block: whether the validation rows are the newest ones.
    """

    order: IndexArray | None = None
    is_block: bool = False


UNDIVIDED: Final = Division()


@frozen(eq=False)
class Answering:
    """How a node answers.

    uses_shared: whether the model owes anything to the shared one; see `OwnModel`.
    twin: returns the outputs of the lone twin for raw readings, if the node has a twin.
    """

    model: TrainedModel
    uses_shared: bool = True
    twin: Callable[[Float32Array], Float32Array] | None = None


def without_local_texts(rows: Dataset, schema: Schema) -> Dataset:
    """One device's raw rows as the shared model of a real cluster would read them.

    That lacks the texts beyond its limit, and all those of a device that has too many by itself.
    """
    for rule, places in zip(schema.rules, schema.places, strict=True):
        if rule.is_local:
            rows = rows.with_features(rows.features.copy(), rows.columns)
            texts = rows.features[:, places.start : places.stop - rule.marked]
            has_too_many = (texts == 1).any(0).sum() > CATEGORIES_MAX
            is_unknown = texts[:, 0 if has_too_many else CATEGORIES_MAX :].any(1)
            texts[is_unknown] = rule.fill
    return rows


def fit_once(own: OwnTraining, shared: Vector, now: Moment, division: Division) -> None:
    """Fit the candidates and weigh them by the validation rows, as `RowExaminer` does."""
    changed = own.count_changed(division.order) if division.is_block else 0
    change = Change(-changed, changed) if changed else None
    # The validation rows of a lone node change no weight.
    now = evolve(now, order=lambda: division.order, change=change, judges_held=now.has_company)
    own.finish(shared, now)


def fit_locally(
    cluster: Manifest,
    knowledge: Knowledge,
    train: Dataset,
    held: Dataset | None,
    rounds: int,
    division: Division = UNDIVIDED,
) -> Answering | None:
    """What the learner of jobs/local/ fits to these raw rows. None with too few rows."""
    shared = knowledge.shared
    rows = train if held is None else joined_rows(train, held)
    encoding = measure(
        local_manifest(cluster, cluster.schema),
        rows,
        knowledge.encodings,
        has_pieces=cluster.schema.is_tabular,
    )
    training = LocalTraining(encoding, cluster, lambda: rows.features)
    training.knowledge = knowledge
    basis = encoding.manifest.input_basis()
    judged = None if held is None else prepare(basis, held, encoding.scale)
    training.replace_rows(prepare(basis, train, encoding.scale), judged)
    now = Moment(
        rounds=FIRST_ROUNDS + rounds,
        has_company=shared is not None,
        has_gaps=True,
        has_shared=shared is not None,
    )
    fit_once(training.own, training.shared(), now, division)
    own = training.own.model
    if own is None:
        return None
    return Answering(evolve(training.as_model(own), parameters=own.parameters()), own.uses_shared)
