"""Rules that combine the updates of one round.

`Mean` adds up updates as they arrive, so its memory does not grow with their number. The other
rules compare updates and store all of them.
"""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress

import numpy as np
from numpy.typing import NDArray

from gossipfl.common.plugins import Given, NotInstalled, is_full_name
from gossipfl.errors import ConfigError
from gossipfl.protocol.compression.delta import Delta
from gossipfl.protocol.coordinator.names import RULES

Sum = NDArray[np.float64]


class Rule(ABC):
    """Combines updates of vectors of length `size`."""

    def __init__(self, size: int) -> None:
        self._size = size
        self.count = 0

    def add(self, delta: Delta, samples: float, factor: float) -> None:
        """Add an update.

        samples: its weight, which robust rules ignore. factor: factor that shortens the update.
        """
        self.count += 1
        self._add(delta, samples, factor)

    def finish(self) -> Sum:
        """The combined update, float64[size]. The next call of `add` starts a new round.

        There must be at least one update.
        """
        self.count = 0
        return self._finish()

    @abstractmethod
    def _add(self, delta: Delta, samples: float, factor: float) -> None: ...

    @abstractmethod
    def _finish(self) -> Sum: ...


class Mean(Rule):
    """The mean weighted by samples: FedAvg (McMahan et al. 2017, arXiv:1602.05629)."""

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self._sum = np.zeros(size)
        self._samples = 0.0

    def _add(self, delta: Delta, samples: float, factor: float) -> None:
        self._sum[delta.indices] += (samples * factor) * delta.values.astype(np.float64)
        self._samples += samples

    def _finish(self) -> Sum:
        found: Sum = self._sum / self._samples
        self._sum = np.zeros(self._size)
        self._samples = 0.0
        return found


class Collecting(Rule):
    """Base class of rules that need all updates at once. All updates have the same weight."""

    def __init__(self, size: int) -> None:
        super().__init__(size)
        self._updates: list[tuple[Delta, float]] = []

    def _add(self, delta: Delta, samples: float, factor: float) -> None:
        self._updates.append((delta, factor))

    def _finish(self) -> Sum:
        rows = np.zeros((len(self._updates), self._size), np.float32)
        for row, (delta, factor) in zip(rows, self._updates, strict=True):
            row[delta.indices] = np.float32(factor) * delta.values
        self._updates = []
        return self._combine(rows)

    @abstractmethod
    def _combine(self, rows: NDArray[np.float32]) -> Sum:
        """Combine updates float32[n, size], with n at least 1."""


class TrimmedMean(Collecting):
    """The mean of each parameter without the largest and the smallest `share` of its values.

    Yin et al. 2018 (arXiv:1803.01498). With a share of 0.5 it is the median.
    """

    def __init__(self, size: int, share: float) -> None:
        super().__init__(size)
        self._share = share

    def _combine(self, rows: NDArray[np.float32]) -> Sum:
        # Keep at least one row, or two if their number is even.
        trimmed = min(math.ceil(self._share * len(rows)), (len(rows) - 1) // 2)
        rows.sort(axis=0)
        found: Sum = rows[trimmed : len(rows) - trimmed].mean(axis=0, dtype=np.float64)
        return found


class MultiKrum(Collecting):
    """The mean of the `kept` updates that are closest to their neighbours. Krum keeps one.

    Blanchard et al. 2017 (arXiv:1703.02757). It tolerates `attackers` malicious updates of n, if n
    is at least 2 attackers + 3. With fewer updates, it assumes fewer malicious ones.
    """

    def __init__(self, size: int, attackers: int, kept: int) -> None:
        super().__init__(size)
        self._attackers = attackers
        self._kept = kept

    def _combine(self, rows: NDArray[np.float32]) -> Sum:
        attackers = max(0, min(self._attackers, (len(rows) - 3) // 2))
        near = max(1, len(rows) - attackers - 2)
        # The distances of each update to its nearest others, without the one to itself.
        distances = np.sort(_squared_distances(rows), axis=1)[:, 1 : near + 1]
        best = np.argsort(distances.sum(axis=1), kind="stable")
        found: Sum = rows[best[: min(self._kept, len(rows) - attackers)]].mean(
            axis=0, dtype=np.float64
        )
        return found


class Installed(Collecting):
    """The rule of a plug-in, which gets the weights too; see `plugin.py`."""

    def __init__(self, size: int, combine: Callable[[NDArray[np.float32], Sum], Sum]) -> None:
        super().__init__(size)
        self._plugin = combine
        self._samples: list[float] = []

    def _add(self, delta: Delta, samples: float, factor: float) -> None:
        super()._add(delta, samples, factor)
        self._samples.append(samples)

    def _combine(self, rows: NDArray[np.float32]) -> Sum:
        samples = np.array(self._samples, np.float64)
        self._samples = []
        return self._plugin(rows, samples / samples.sum())


def _squared_distances(rows: NDArray[np.float32]) -> NDArray[np.float64]:
    """float64[n, n], computed row by row to avoid n * n * size numbers."""
    found = [((rows - row).astype(np.float64) ** 2).sum(axis=1) for row in rows]
    for number, row in enumerate(found):
        row[number] = -1.0  # sorts before all others, even if two updates are equal
    return np.array(found)


def validate_rule(text: Given) -> None:
    """Raises ConfigError unless the setting gives a rule."""
    make_rule(text, 1, np.random.default_rng(0))


def make_rule(text: Given, size: int, rng: np.random.Generator) -> Rule:
    """The rule for a setting such as `trimmed:0.2`, and vectors of `size`. Raises ConfigError.

    The setting has to be the owner's, see `Registry.load`. A plug-in can keep state, so each node
    or seed needs its own result.
    rng: for a plug-in.
    """
    if not isinstance(text, str):
        return _installed(text, size, rng)
    match text.split(":"):
        case ["mean"]:
            return Mean(size)
        case ["median"]:
            return TrimmedMean(size, 0.5)
        case ["trimmed", share]:
            with suppress(ValueError):
                if 0 <= float(share) < 0.5:
                    return TrimmedMean(size, float(share))
                raise ConfigError(f"rule {text!r}: the share removed at each end must be below 0.5")
        case ["krum", attackers]:
            return MultiKrum(size, _count(text, attackers, 0), 1)
        case ["multi-krum", attackers, kept]:
            return MultiKrum(size, _count(text, attackers, 0), _count(text, kept, 1))
    return _installed(text, size, rng)


def _installed(name: Given, size: int, rng: np.random.Generator) -> Rule:
    from gossipfl.protocol.coordinator.plugin import PLUGIN_RULES, open_rule

    try:
        return Installed(size, open_rule(name, rng))
    except NotInstalled:
        if is_full_name(str(name)):
            raise
    plugins = ", ".join(PLUGIN_RULES.names()) or "none"
    raise ConfigError(
        f"unknown rule {name!r}; write {RULES}, or FILE.py:Class. Installed plug-ins: {plugins}"
    )


def _count(rule: str, text: str, least: int) -> int:
    if not text.isascii() or not text.isdecimal() or not least <= int(text) <= 1000:
        raise ConfigError(f"rule {rule!r}: counts must be whole numbers from {least} to 1000")
    return int(text)
