"""Says once what the protection of single rows leaves open, if these lie minutes apart."""

from typing import Final

import numpy as np

from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.runtime.state.saved import Kept

# The name under which the store keeps that it was said.
SAID: Final = "said close rows"
CLOSE_S: Final = 1800
ROWS_MIN: Final = 20
ROWS_MAX: Final = 1000
PROBLEM: Final = (
    "Differential privacy protects each single row, but this device's rows lie only minutes apart. "
    "Other members can still learn of events that fill many rows, such as an hour away from home."
)
ADVICE: Final = (
    "To protect whole days, the operator runs `gossipfl cluster define --privacy {terms},per=day`."
)


class CloseRowsNote:
    def __init__(self, context: JobContext, inputs: TrainingData) -> None:
        self._context = context
        self._inputs = inputs
        self._is_said = bool(context.saved.kept.get(SAID))
        self._refreshes = -1

    def check(self) -> None:
        rows = self._inputs.train
        if self._is_said or self._refreshes == self._inputs.refreshes:
            return
        self._refreshes = self._inputs.refreshes
        if rows is None or rows.spans is None:
            return
        times = rows.spans[-ROWS_MAX:, 1]
        steps = np.diff(np.unique(times[np.isfinite(times)]))
        if len(steps) < ROWS_MIN or np.median(steps) > CLOSE_S:
            return
        self._is_said = True
        context = self._context
        context.journal.put(Kept(SAID, True, can_wait=True))
        manifest = context.job.manifest
        assert manifest is not None
        advice = ADVICE.format(terms=manifest.privacy.text) if manifest.can_have_days else ""
        context.observer.emit("privacy.close_rows", problem=PROBLEM, advice=advice)
