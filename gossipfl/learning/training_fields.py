"""The settings of the training between two exchanges: names, limits and help texts.

Commands load this file to show their help, so it does not import NumPy.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any, Final, Literal

import attrs

from gossipfl.common.options import Within
from gossipfl.common.toml import setting
from gossipfl.errors import ConfigError

BATCH_MAX: Final = 4096
STEPS_MAX: Final = 100_000
SCHEDULE_STEPS_MAX: Final = 10**9
# Squared errors can make steps longer and longer. With a deviation of 1, gradients are below this
# limit unless that happens. With the limit, windows of 200 inputs learn at the default rate.
VALUES_CLIP_NORM: Final = 4.0
# The hidden units and the settings that are tuned on tables (scripts/bench/tables).
UNITS: Final = 32
TUNED_FOR_CLASSES: Final[Mapping[str, Any]] = MappingProxyType(
    {"learning_rate": 0.2, "batch_size": 32, "local_steps": 10}
)
TUNED_FOR_VALUES: Final[Mapping[str, Any]] = MappingProxyType(
    {"learning_rate": 0.2, "batch_size": 32, "weight_decay": 0.002, "clip_norm": 1.0}
)


def check_flag(_: object, attribute: attrs.Attribute[bool], value: bool) -> None:
    """Validator: true or false."""
    if type(value) is not bool:
        raise ConfigError(f"{attribute.name} is true or false, not {value!r}")


@attrs.frozen(kw_only=True)
class TrainingFields:
    """The fields of `TrainingSettings`."""

    optimizer: Literal["sgd", "adam", "adamw", "ridge"] = setting(
        "sgd",
        "Optimizer of the local steps.  ridge: each step solves a ridge regression on its batch; "
        "for linear models, and the default behind a feature extractor.",
    )
    learning_rate: float = setting(
        0.1, "Learning rate, before the schedule lowers it.", Within(0, 10, open_low=True)
    )
    schedule: str = setting(
        "constant",
        "Decay of the learning rate over a node's own steps: constant, cosine:STEPS, "
        "inverse:STEPS (half after STEPS) or step:STEPS:FACTOR. It stays above a hundredth of "
        "the learning rate.",
    )
    warmup_steps: int = setting(
        0,
        "Number of first steps in which the learning rate rises to its full value.",
        Within(0, SCHEDULE_STEPS_MAX),
    )
    momentum: float = setting(
        0.0, "Momentum of SGD, from 0 to below 1.", Within(0, 1, open_high=True)
    )
    nesterov: bool = setting(False, "Use Nesterov momentum with SGD.", check_flag, is_switch=True)
    batch_size: int = setting(16, "Number of examples per training step.", Within(1, BATCH_MAX))
    local_steps: int = setting(5, "Number of training steps per round.", Within(1, STEPS_MAX))
    weight_decay: float = setting(
        0.0,
        "Factor of the L2 regularisation.  adamw decouples it from the gradient.",
        Within(0, 1),
    )
    clip_norm: float = setting(
        0.0,
        "Largest norm of a gradient; longer ones are scaled down. 0 disables it.  [default: "
        f"{VALUES_CLIP_NORM:g} if the file shows that the target is a value, else 0]",
        Within(0, 1e6),
    )
    proximal: float = setting(
        0.0,
        "Weight of FedProx's proximal term (mu), for nodes with very different data. 0 disables "
        "it.",
        Within(0, 1000),
    )
    class_weights: tuple[float, ...] = attrs.field(
        default=(),
        converter=tuple[float, ...],
        validator=attrs.validators.deep_iterable(Within(1e-3, 1e3)),
    )
