"""The defaults and the rival of a classifier."""

import numpy as np
from numpy.typing import NDArray

from gossipfl.data.dataset import Dataset
from gossipfl.learning.training_fields import TUNED_FOR_CLASSES
from gossipfl.tasks.fitter import Fitter
from gossipfl.tasks.naive import Guess


class ClassFitter(Fitter):
    """See `Fitter`."""

    tuned_training = TUNED_FOR_CLASSES

    def naive_guess(
        self, train: Dataset, held: Dataset, reference: NDArray[np.float64] | None
    ) -> Guess | None:
        """The most frequent class."""
        most = int(np.bincount(train.targets.astype(np.int64)).argmax())
        share = float((held.targets == most).mean())
        return Guess(what=f"always {self.schema.classes[most]!r}", accuracy=share)
