"""Chooses between the scorer of signals and that of pictures."""

from collections.abc import Sequence
from typing import Any

from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.tasks.window_anomalies.findings import Finding, explain
from gossipfl.tasks.window_anomalies.pictures import PictureProfile, PictureScorer
from gossipfl.tasks.window_anomalies.profile import Scorer, extractor_of
from gossipfl.tasks.window_anomalies.subjects import subject_of

AnyScorer = Scorer | PictureScorer


def scorer_of(model: UsableModel) -> AnyScorer:
    """Raises ConfigError if the model has no profile."""
    if isinstance(model.state, PictureProfile):
        return PictureScorer(model, model.state)
    return Scorer.of(model)


def fit_scorer(
    model: UsableModel,
    features: Float32Array,
    groups: NDArray[Any] | None = None,
    accepted: Sequence[Float32Array] = (),
) -> AnyScorer:
    """See `fit_profile` and `with_accepted`. Raises TooFewRows."""
    return subject_of(model.manifest.schema).fit_scorer(model, features, groups, accepted)


def explain_score(scorer: AnyScorer, features: Float32Array, mode: int) -> Finding:
    """What sets one window or picture f32[f] apart from a mode."""
    if isinstance(scorer, PictureScorer):
        return scorer.explain(features, mode)
    return explain(scorer.profile, extractor_of(scorer.model), features, mode)
