"""What a private cluster promises, and what its nodes do to keep the promise."""

import math
from typing import Final

import attrs

from gossipfl.cluster.privacy.accountant import best_attack, epsilon_of, mu_of, sigma_of
from gossipfl.cluster.privacy.ledger import Book, Budget
from gossipfl.common.limits import STEPS as STEPS
from gossipfl.errors import ConfigError

EPSILON_LIMIT: Final = 10.0
# Rounds from one step to the next. The exchanges in between mix what the nodes have learned.
ROUNDS_A_STEP: Final = 4
MOMENTUM: Final = 0.9
# The last step has this share of the first one's learning rate.
LAST_RATE: Final = 0.1
# Rounds after the last step until the models are mixed.
MIXING_ROUNDS: Final = 60
# Share of wrong suspicions for which the promise is described.
FALSE_ALARMS: Final = 0.01

HELP: Final = "write --privacy epsilon=3, or epsilon=8,alone; add ,per=day to protect whole days"
ROW: Final = "row"
DAY: Final = "day"


def _check_epsilon(_: object, __: object, value: float) -> None:
    if not isinstance(value, (int, float)) or not 0 <= value < math.inf:
        raise ConfigError(f"epsilon is a number above 0, not {value!r}: {HELP}")
    if value > EPSILON_LIMIT:
        raise ConfigError(
            f"an epsilon above {EPSILON_LIMIT:g} protects almost nothing: choose 8 or less"
        )


@attrs.frozen(kw_only=True)
class Privacy:
    """The promise of a cluster to each unit of rows.

    epsilon: limit of what others can learn about one unit, with a delta of 1e-5. 0: no promise.
    alone: whether each node adds all the noise that its rows need, so that it trusts no other.
        Otherwise members share most of their noise, see `Course`.
    per: the unit, which is one row, or all rows that a device has of one day.
    Raises ConfigError.
    """

    epsilon: float = attrs.field(default=0.0, converter=float, validator=_check_epsilon)
    alone: bool = attrs.field(default=False, validator=attrs.validators.instance_of(bool))
    per: str = attrs.field(default=ROW, validator=attrs.validators.in_((ROW, DAY)))

    def __bool__(self) -> bool:
        return self.epsilon > 0

    @property
    def has_days(self) -> bool:
        return self.per == DAY

    @property
    def shares_noise(self) -> bool:
        """Whether the operator can start training runs."""
        return bool(self) and not (self.alone or self.has_days)

    @property
    def text(self) -> str:
        """What `parse_privacy` reads, or "" without a promise."""
        parts = [f"epsilon={self.epsilon:g}"]
        if self.alone:
            parts.append("alone")
        if self.has_days:
            parts.append(f"per={DAY}")
        return ",".join(parts) if self else ""

    @property
    def budget(self) -> float:
        """The budget of a unit, as mu squared."""
        return mu_of(self.epsilon) ** 2

    @property
    def sigma(self) -> float:
        """Standard deviation of the noise, for gradients of length 1."""
        return sigma_of(self.epsilon, STEPS)

    def shared_by(self, tasks: int) -> Privacy:
        """The terms of one of this many tasks, which divide the budget of each row equally."""
        if tasks <= 1:
            return self
        return attrs.evolve(self, epsilon=epsilon_of(math.sqrt(self.budget / tasks)))

    def describe(self) -> str:
        """One line about what the promise means."""
        found = 100 * best_attack(mu_of(self.epsilon), FALSE_ALARMS)
        trust = "; most devices must not help an attacker" if self.shares_noise else ""
        return (
            f"epsilon {self.epsilon:g}: of 100 {self.per}s that a device has, others can find at "
            f"most {found:.0f}, if 1 of 100 suspicions may be wrong{trust}"
        )

    def open_budget(self, book: Book, course: str) -> Budget:
        """The budget of a device that adds all its noise alone.  course: id of the manifest."""
        return Budget(book, course=course, most=self.budget, each=self.budget / STEPS)

    def rate(self, step: int, steps: int = STEPS) -> float:
        """The learning rate of a step, which are numbered from 1 to `steps`.

        More noise needs smaller steps.
        """
        falling = 1 - (1 - LAST_RATE) * (step - 1) / steps
        return 4 * math.pow(self.epsilon, 2 / 3) * (1 - MOMENTUM) * falling


def parse_privacy(text: str) -> Privacy:
    """The promise in "epsilon=8,alone,per=day". Raises ConfigError."""
    first, *others = text.replace(" ", "").split(",")
    name, _, number = first.partition("=")
    try:
        epsilon = float(number)
    except ValueError:
        epsilon = math.nan
    alone = "alone" in others
    if alone:
        others.remove("alone")
    if name != "epsilon" or not epsilon > 0 or others not in ([], [f"per={ROW}"], [f"per={DAY}"]):
        raise ConfigError(f"{HELP}, not {text[:60]!r}")
    return Privacy(epsilon=epsilon, alone=alone, per=DAY if f"per={DAY}" in others else ROW)
