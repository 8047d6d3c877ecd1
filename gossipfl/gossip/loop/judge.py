"""What the rounds need in order to measure a model. jobs/answering/quality.py provides it."""

from typing import Protocol


class Judge(Protocol):
    """Writes the quality of the model with which the node answers into its `Progress`."""

    async def measure(self, *, may_train: bool, is_starting: bool = False) -> None:
        """Judge the averaged model, between two fits. Raises TrainingFailed.

        may_train: whether the own model may be fitted now.
        is_starting: whether the shared model should get all of the processor that can be spared.
        """

    def report_round(self, *, neighbours: int) -> None:
        """Emit the event `round` with the latest results."""
