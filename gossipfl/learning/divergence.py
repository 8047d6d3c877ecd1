"""Decides from an app's evaluations whether its training has diverged, or is useless.

The unit of an app's loss is unknown. So a model is compared with the best one and the initial one.
"""

import math
from typing import Final

from gossipfl.learning.learner import Evaluation

# Successive rounds with a doubled loss. With a high learning rate, shorter setbacks are usual.
SETBACK_ROUNDS: Final = 5
# A diverged model has kept at most this share of what the loss had gained since the start.
GAIN_KEPT: Final = 0.1
# An overfitted classifier has a high loss too. But it avoids more than this share of the initial
# model's mistakes.
MISTAKES_AVOIDED: Final = 0.3
# Unlike rows of other nodes can also raise the loss on this node's rows, but that levels off. So a
# loss has to grow by this further factor.
GROWTH: Final = 30.0
# Rounds in which a model may begin to learn, and then the successive ones in which it is useless.
USELESS_ROUNDS: Final = 5
# The accuracy of guessing between two classes. A better initial model is a pretrained one.
CHANCE_MAX: Final = 0.5
# Two models that guess differ by up to this many standard errors, and by this share of their
# accuracy, because classes are not equally frequent.
CHANCE_ERRORS: Final = 3.0
CHANCE_SPREAD: Final = 0.2
# The share of the initial loss by which a useful model without an accuracy is better.
GAIN_MIN: Final = 0.01
# The first words of troubles with which training goes on.
DIVERGED: Final = "training has diverged"
OVERSIZED: Final = "the weights are too large for compressed exchanges"
USELESS: Final = (
    "the model is hardly better than before training: unless it only needs more rounds, check the "
    "labels, and start anew with a lower learning rate"
)
LASTING: Final = DIVERGED, OVERSIZED, USELESS


def is_setback(loss: float, best_loss: float) -> bool:
    """Whether the loss has doubled. It can be negative."""
    return loss > best_loss + abs(best_loss)


def has_lost_all(present: Evaluation, initial: Evaluation, best_loss: float) -> bool:
    """Whether a model is far worse than the best one, and hardly better than the initial one."""
    if not is_setback(present.loss, best_loss):
        return False
    if present.accuracy is not None and initial.accuracy is not None:
        avoided = present.accuracy - initial.accuracy
        if avoided > MISTAKES_AVOIDED * (1 - initial.accuracy):
            return False
    return present.loss >= initial.loss - GAIN_KEPT * (initial.loss - best_loss)


def has_collapsed(present: Evaluation, initial: Evaluation, best: Evaluation) -> bool:
    """Whether the accuracy confirms `has_lost_all`.

    A model that began with most of its best score, as a pretrained one does, loses "all" by a small
    setback. So unless training had halved the loss, half of the best accuracy has to be gone.
    """
    if present.accuracy is None or best.accuracy is None:
        return False
    return is_setback(initial.loss, best.loss) or present.accuracy < best.accuracy / 2


def may_be_chance(present: Evaluation, chance: float = CHANCE_MAX) -> bool:
    """Whether guesses that are right with this probability can explain the accuracy, if any."""
    if present.accuracy is None:
        return True
    accuracy = present.accuracy
    variance = (accuracy * (1 - accuracy) + chance * (1 - chance)) / max(present.samples, 1)
    margin = CHANCE_ERRORS * math.sqrt(variance) + CHANCE_SPREAD * chance
    return accuracy <= chance + min(margin, MISTAKES_AVOIDED * (1 - chance))


def is_useless(present: Evaluation, initial: Evaluation) -> bool:
    """Whether a model only guesses, or without an accuracy, whether it has the initial loss."""
    if present.accuracy is None or initial.accuracy is None:
        return present.loss > initial.loss - GAIN_MIN * abs(initial.loss)
    return may_be_chance(present, min(initial.accuracy, CHANCE_MAX))


def describe_divergence(loss: float, best_loss: float, best_round: int) -> str:
    return (
        f"{DIVERGED}: the loss rose from {best_loss:.3g} to {loss:.3g}, so the node keeps the "
        f"model of round {best_round}; export it, and start anew with a lower learning rate"
    )
