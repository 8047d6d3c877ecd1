"""Sets up the own model of a device for its cluster, on a real node and in a simulation."""

from collections.abc import Callable, Iterable
from typing import Protocol, runtime_checkable

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data.transforms.pieces import Pieces
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import EXAMPLE, Moments, Scale
from gossipfl.data.transforms.targets import from_scale
from gossipfl.learning.learner import Learner
from gossipfl.learning.own.recipe import Recipe
from gossipfl.learning.own.training import FIRST_ROUND, OwnTraining, Terms
from gossipfl.learning.own.twin import Twin
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.prior import prior_decay
from gossipfl.learning.training_fields import TUNED_FOR_CLASSES, TUNED_FOR_VALUES


@runtime_checkable
class HasRows(Protocol):
    """A learner of a built-in model."""

    def own_rows(self) -> tuple[ModelRows, ModelRows | None]:
        """The training rows, and the validation rows if there are any."""


@runtime_checkable
class Rehearses(Protocol):
    """A learner that also gets rows from the summaries of other devices."""

    def drawn_rows(self) -> ModelRows | None:
        """These rows, if there are any."""


def open_own_training(
    manifest: Manifest,
    learner: Learner,
    *,
    adapts: bool,
    holds_out: bool,
    newest: int = 0,
) -> OwnTraining | None:
    """For a device that learns from labelled rows. None if only an app knows the rows.

    adapts, holds_out: see `Terms`. Private layers and fine-tuning take the place of an own model.
    """
    if not isinstance(learner, HasRows):
        return None
    terms = Terms(
        recipe=recipe_of(manifest, newest),
        adapts=adapts and manifest.is_shared_whole,
        holds_out=holds_out,
        # A protected model stays untrained for minutes, or until other devices join.
        first_round=0 if manifest.continual else FIRST_ROUND,
    )
    if isinstance(learner, Rehearses):
        return OwnTraining(learner.own_rows, terms, learner.drawn_rows)
    return OwnTraining(learner.own_rows, terms)


def recipe_of(manifest: Manifest, newest: int = 0) -> Recipe:
    """newest: see `Recipe`."""
    schema = manifest.schema
    groups = manifest.groups
    basis = manifest.input_basis()
    if manifest.standardise == EXAMPLE and schema.knots:
        groups = schema.inputs
        basis = manifest.pieces()
    # Privacy dictates layers and settings of the shared model, but not of what stays on the device.
    is_private = manifest.promises_privacy and schema.is_tabular
    tuned = TUNED_FOR_CLASSES if schema.classes else TUNED_FOR_VALUES
    has_channels = schema.has_log_windows and not schema.has_measured_target
    has_channels &= manifest.standardises and manifest.basis == "identity"
    return Recipe(
        settings=TrainingSettings(**tuned) if is_private else manifest.training,
        pieces=tuple(manifest.pieces().columns.tolist()),
        table=basis if isinstance(basis, Pieces) else None,
        channels=schema.width if has_channels else 0,
        groups=groups if manifest.basis == "identity" else 0,
        has_prior=is_private or _has_prior(manifest),
        is_private=is_private,
        has_noised_summaries=manifest.promises_privacy and manifest.shares_summaries,
        first_scale=manifest.first_scale,
        newest=newest,
        history=schema.history_width,
        start=None if manifest.start is None else manifest.initial_model(),
    )


def cluster_decay(
    manifest: Manifest, statistics: Iterable[Moments], noise: Callable[[], float]
) -> float:
    """See `prior_decay`.  statistics: those of the cluster's inputs, which count its rows."""
    rows = sum(entry.count for entry in statistics)
    return prior_decay(manifest.model(), rows, noise) if rows and _has_prior(manifest) else 0.0


def _has_prior(manifest: Manifest) -> bool:
    """Other clusters do not count their rows, or have models for which nothing was measured."""
    is_plain = manifest.is_shared_whole and manifest.quantise == "none"
    is_table = manifest.schema.is_tabular and not manifest.training.is_implicit
    return is_table and is_plain and manifest.pools_statistics


def twin_outputs(
    twin: Twin, manifest: Manifest, scale: Scale | None, readings: Float32Array
) -> Float32Array:
    """The logits, or values in their unit, of a device's twin.  scale: of the inputs at its fit."""
    spec = manifest.model()
    features = transform(manifest.input_basis(), readings, scale)
    no_targets = np.zeros((len(features), spec.target_columns), np.float32)
    return from_scale(spec.target_scale, twin.outputs(ModelRows(spec, features, no_targets)))
