"""The learner of a device's agent. Training happens on the device, or on samples that it sends."""

from typing import Final

import msgpack
from attrs import evolve

from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset
from gossipfl.errors import StateError
from gossipfl.learning.learner import NOT_JUDGED, Evaluation, Fit
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.coordinator.seed_learner import IdleLearner
from gossipfl.protocol.devices.messages import FromDevice, Hello, Offer, Report, Sleep
from gossipfl.protocol.devices.plan import DevicePlan
from gossipfl.protocol.devices.uploads import Uploads
from gossipfl.protocol.wire.messages import SAMPLES_MAX
from gossipfl.tasks.conflicts import refuse

# After this number of rounds without an exchange of the device, the agent assumes that it sleeps.
ROUNDS_MAX: Final = 8
# The newest rows that are kept of a device.
ROWS_MAX: Final = 2000


class Proxy:
    """Training on the gateway, for devices that cannot train but may send their samples.

    Trains on all samples received so far.  seed: random seed for the order of batches.
    """

    def __init__(self, plan: DevicePlan, seed: int) -> None:
        """Raises ConfigError if the model predicts values."""
        if plan.has_values:
            refuse("sample upload", "values")
        self.uploads = Uploads(plan.widths[0], plan.widths[-1], ROWS_MAX)
        self._plan = plan
        self._seed = seed
        self._trainer: Trainer | None = None
        self._trained_on = 0

    @property
    def samples(self) -> int:
        """Rows received so far."""
        return len(self.uploads.labels)

    @property
    def step_size(self) -> float:
        return 0.0 if self._trainer is None else self._trainer.step_size

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """See Learner.fit. Requires at least one sample."""
        wanted = self.uploads.wanted
        if self._trainer is None:
            plan = self._plan
            self._trainer = Trainer(plan.spec, self._rows(), None, plan.settings, seed=self._seed)
        elif wanted != self._trained_on:
            self._trainer.replace_rows(self._rows(), None)
        self._trained_on = wanted
        return self._trainer.fit(parameters, correction)

    def _rows(self) -> Dataset:
        features = self.uploads.features
        columns = tuple(f"x{number}" for number in range(features.shape[1]))
        return Dataset(
            features=features, targets=self.uploads.labels, columns=columns, source="uploads"
        )


class DeviceLearner(IdleLearner):
    """Reports the device's samples and step size to the agent, but does not train.

    Until the device has connected, it counts as one sample, the minimum. So its agent mainly
    follows the other nodes.

    proxy: trains on samples that the device sends; None unless the operator permits it.
    report: the newest one of a device that predicts values.
    """

    def __init__(self, plan: DevicePlan, proxy: Proxy | None = None) -> None:
        self.plan = plan
        self.proxy = proxy
        self.report: Report | None = None
        self._device_samples = 1
        self.size = plan.spec.parameters
        self._idle_rounds = self._silent_rounds = ROUNDS_MAX

    @property
    def samples(self) -> int:
        """Rows on the device, or rows that it has sent."""
        return self._by_proxy.samples if self._by_proxy else self._device_samples

    @property
    def _by_proxy(self) -> Proxy | None:
        return self.proxy if self.proxy is not None and self.proxy.samples else None

    @property
    def step_size(self) -> float:
        """0 switches the control variate off: while the device does not train, and for values.

        A device reacts to the control variate later than a node, so models of values oscillate.
        """
        if self._by_proxy:
            return self._by_proxy.step_size
        is_used = self._idle_rounds < ROUNDS_MAX and not self.plan.has_values
        return self.plan.step_size if is_used else 0.0

    @property
    def is_learning(self) -> bool:
        return self._idle_rounds < ROUNDS_MAX if self.plan.has_values else self.step_size > 0

    @property
    def is_collecting(self) -> bool:
        """Without samples, a device that predicts values reports in place of each round."""
        return self.plan.has_values and self._silent_rounds < ROUNDS_MAX and not self.is_learning

    def note(self, message: FromDevice) -> None:
        """Updates samples and activity from a message of the device."""
        self._silent_rounds = ROUNDS_MAX if isinstance(message, Sleep) else 0
        if isinstance(message, Offer):
            self._idle_rounds = 0
        elif isinstance(message, Sleep):
            self._idle_rounds = ROUNDS_MAX
        elif isinstance(message, Report):
            self.report = message
        if isinstance(message, Hello | Offer):
            self._device_samples = message.samples

    def fit(self, parameters: Vector, correction: Vector) -> Fit:
        """Returns the parameters unchanged, since the device's training arrives over its link.

        Only a proxy trains.
        """
        if self._by_proxy:
            return self._by_proxy.fit(parameters, correction)
        self._idle_rounds += 1
        self._silent_rounds += 1
        return super().fit(parameters, correction)

    def evaluate(self, parameters: Vector) -> Evaluation:
        """The error that the device has reported. It has no rows, because it is not that of
        `parameters`, and must not decide on a best model or a release.
        """
        if self.report is None:
            return NOT_JUDGED
        return evolve(NOT_JUDGED, error=self.report.error, naive_error=self.report.naive_error)

    def snapshot(self) -> bytes:
        """The device's number of samples."""
        return bytes(msgpack.packb(self._device_samples))

    def restore(self, snapshot: bytes) -> None:
        """The reverse of `snapshot`. Raises StateError if the content is damaged."""
        try:
            samples = msgpack.unpackb(snapshot)
        except ValueError, msgpack.UnpackException:
            samples = None
        if type(samples) is not int or not 1 <= samples <= SAMPLES_MAX:
            raise StateError("the stored number of a device's samples is damaged")
        self._device_samples = samples
