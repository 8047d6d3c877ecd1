"""How far a correction changes the answers to a device's stored rows, for its owner."""

from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.learning.quick.correction import Correction
from gossipfl.learning.quick.outlook import Outlook

# A value counts as changed from this many usual errors on.
NOTICEABLE: Final = 2.0
# The least share of changed rows that is shown.
SHARE_MIN: Final = 0.1


@frozen
class Effect:
    """share: of the stored rows whose answer it changes, from 0 to 1.

    size: the mean absolute change of these values, None for classes.  lane: the place of the value.
    """

    share: float
    size: float | None = None
    lane: int = 0


def find_effect(outlook: Outlook, correction: Correction) -> Effect | None:
    """That on the value with the most changed rows. None if they are few."""
    answers = outlook.stored.answers
    corrected = answers + correction.outputs(outlook.stored.readings)
    if outlook.has_classes:
        share = float(np.mean(corrected.argmax(1) != answers.argmax(1)))
        return Effect(share) if share >= SHARE_MIN else None
    if correction.bounds is not None:
        corrected = corrected.clip(*correction.bounds)
    sizes = np.abs(corrected - answers)
    # Exact targets have almost no usual error.
    least = np.maximum(NOTICEABLE * outlook.usual, 0.1 * answers.std(0))
    is_changed = sizes > least
    lane = int(is_changed.sum(0).argmax())
    share = float(is_changed[:, lane].mean())
    if share < SHARE_MIN:
        return None
    return Effect(share, float(sizes[is_changed[:, lane], lane].mean()), lane)
