"""Settings of the training between two exchanges."""

from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.errors import ConfigError
from gossipfl.kernels import layout
from gossipfl.learning.training_fields import SCHEDULE_STEPS_MAX, TrainingFields

# Ridge needs no kernel. It has the settings of SGD, and no state either.
OPTIMIZERS: dict[str, int] = {
    "sgd": layout.SGD,
    "adam": layout.ADAM,
    "adamw": layout.ADAM,
    "ridge": layout.SGD,
}
# A step of ridge needs memory by the square of its batch, and time by the cube.
RIDGE_BATCH_MAX: Final = 1024


Pace = tuple[NDArray[np.float64], float]
FLOOR: Final = 0.01

_Steps = NDArray[np.int64]
_Factors = NDArray[np.float64]
_Schedule = Callable[[_Steps], _Factors]
"""Number of earlier steps, i64[n] -> factor of the learning rate for the next step, f64[n]."""

ADVICE: Final = "constant, cosine:STEPS, step:STEPS:FACTOR or inverse:STEPS"


@attrs.frozen(kw_only=True)
class TrainingSettings(TrainingFields):
    """The local optimizer and its work per round.

    Adam has beta 0.9 and 0.999, and epsilon 1e-8. For SGD on standardised inputs, learning rates
    from 0.05 to 0.5 are usual, for Adam about 0.001. Momentum makes steps 1 / (1 - momentum) times
    as large. All nodes use the same class weights, whatever classes their rows have.
    """

    def __attrs_post_init__(self) -> None:
        if self.optimizer not in OPTIMIZERS:
            raise ConfigError(f"optimizer is {' or '.join(OPTIMIZERS)}, not {self.optimizer!r}")
        if self.is_implicit and (self.momentum or self.clip_norm):
            raise ConfigError("ridge has no momentum and no clip_norm: choose the optimizer sgd")
        if self.is_implicit and self.batch_size > RIDGE_BATCH_MAX:
            raise ConfigError(f"ridge takes a batch_size of at most {RIDGE_BATCH_MAX}: lower it")
        if self.optimizer != "sgd" and self.momentum:
            raise ConfigError(f"{self.optimizer} has a momentum of its own: leave momentum at 0")
        if self.nesterov and not self.momentum:
            raise ConfigError("nesterov is a way of using momentum: give sgd a momentum above 0")
        if self.learning_rate * self.weight_decay > 1:
            raise ConfigError("learning_rate times weight_decay is at most 1: lower weight_decay")
        parse_schedule(self.schedule)

    @property
    def is_implicit(self) -> bool:
        """Whether each step solves its batch, see `trainer/ridge.py`."""
        return self.optimizer == "ridge"

    def explicit(self) -> TrainingSettings:
        """These settings for a device that can only take gradient steps."""
        if not self.is_implicit:
            return self
        usual = TrainingSettings()
        return attrs.evolve(
            self, optimizer="sgd", batch_size=usual.batch_size, local_steps=usual.local_steps
        )

    @property
    def kernel(self) -> int:
        """The optimizer's number in `layout`: SGD, NESTEROV or ADAM."""
        return layout.NESTEROV if self.nesterov else OPTIMIZERS[self.optimizer]

    @property
    def state_vectors(self) -> int:
        """Number of state vectors that the optimizer keeps between steps."""
        if self.kernel == layout.ADAM:
            return 2
        return 1 if self.momentum else 0

    def moved(self, step: int, steps: int) -> float:
        """Sum of the learning rates of `steps` steps after the first `step` ones."""
        return self.pace(step, steps)[1]

    def encode(self, step: int, steps: int) -> NDArray[np.float64]:
        """f64[steps, SETTINGS] in the kernels' format, for the steps after the first `step` ones.

        Read-only, because calls with equal results share the array.
        """
        return self.pace(step, steps)[0]

    def pace(self, step: int, steps: int) -> Pace:
        """`encode` and `moved`.

        If all steps are alike, the result is reused, because computing it takes longer than
        training small models.
        """
        found = self._kept.get(steps)
        if found is None:
            found = self._rows(step, steps), float(self.rates(step, steps).sum())
            if self.is_steady:
                self._kept[steps] = found
        return found

    @property
    def is_steady(self) -> bool:
        """Whether all steps have the same settings in the kernels' format."""
        return self.schedule == "constant" and not self.warmup_steps and self.kernel != layout.ADAM

    @cached_property
    def _kept(self) -> dict[int, Pace]:
        return {}

    def rates(self, step: int, steps: int) -> NDArray[np.float64]:
        """f64[steps]: the learning rates of `steps` steps after the first `step` ones."""
        return self.learning_rate * self._schedule(np.arange(step, step + steps))

    def _rows(self, step: int, steps: int) -> NDArray[np.float64]:
        rows = np.empty((steps, layout.SETTINGS))
        rows[:] = self._row
        rates = self.rates(step, steps)
        clock = np.arange(step + 1, step + steps + 1)
        rows[:, layout.LEARNING_RATE] = rates
        if self.kernel == layout.ADAM:
            rows[:, layout.FIRST_SCALE] = 1 / (1 - layout.BETA1**clock)
            rows[:, layout.SECOND_SCALE] = 1 / (1 - layout.BETA2**clock)
        if self.optimizer == "adamw":
            rows[:, layout.KEPT] = 1 - rates * self.weight_decay
        return rows

    @cached_property
    def _row(self) -> NDArray[np.float64]:
        """The settings that all steps have in common."""
        row = np.zeros(layout.SETTINGS)
        row[layout.PROXIMAL] = self.proximal
        row[layout.CLIP_NORM] = self.clip_norm
        row[layout.DECAY] = 0 if self.optimizer == "adamw" else self.weight_decay
        row[layout.KEPT] = 1
        row[layout.MOMENTUM] = self.momentum
        return row

    @cached_property
    def _schedule(self) -> _Schedule:
        return warmed(parse_schedule(self.schedule), self.warmup_steps)


def parse_schedule(text: str) -> _Schedule:
    """The schedule for "constant", "cosine:STEPS", "step:STEPS:FACTOR" or "inverse:STEPS".

    No schedule falls below FLOOR, so a node always adapts to new readings.

    Raises ConfigError.
    """
    with suppress(ValueError):
        match text.split(":") if isinstance(text, str) else []:
            case ["constant"]:
                return lambda steps: np.ones(len(steps))
            case ["cosine", length]:
                return _cosine(_whole(length))
            case ["inverse", length]:
                return _inverse(_whole(length))
            case ["step", length, factor] if 0 < float(factor) < 1:
                return _step(_whole(length), float(factor))
    raise ConfigError(f"schedule is {ADVICE}, not {text!r:.80}")


def warmed(schedule: _Schedule, warmup_steps: int) -> _Schedule:
    """The schedule after a linear increase to the full rate in `warmup_steps` steps."""
    if not warmup_steps:
        return schedule

    def factors(steps: _Steps) -> _Factors:
        rising = np.minimum((steps + 1) / warmup_steps, 1.0)
        return rising * schedule(np.maximum(steps - warmup_steps, 0))

    return factors


def _cosine(length: int) -> _Schedule:
    """Half a cosine down to FLOOR, without restarts.

    Loshchilov and Hutter 2017, arXiv:1608.03983.
    """

    def factors(steps: _Steps) -> _Factors:
        fallen = 0.5 * (1 - np.cos(np.pi * np.minimum(steps / length, 1.0)))
        found: _Factors = 1 - (1 - FLOOR) * fallen
        return found

    return factors


def _inverse(length: int) -> _Schedule:
    """length / (length + steps): one half after `length` steps, one third after twice as many."""
    return lambda steps: np.maximum(length / (length + steps), FLOOR)


def _step(length: int, factor: float) -> _Schedule:
    """Multiplies the rate by `factor` after every `length` steps."""
    return lambda steps: np.maximum(factor ** (steps // length), FLOOR)


def _whole(text: str) -> int:
    number = int(text)
    if not 1 <= number <= SCHEDULE_STEPS_MAX:
        raise ValueError
    return number
