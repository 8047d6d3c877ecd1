"""Turns observations into rows, and numbers actions. Names say how, so a model needs no Gymnasium.

An entry of an array, a tuple or a dictionary is named by its path, such as "x.0" or "x.room.2". A
discrete entry has a column of 0 or 1 for each of its values, such as "x.mode=3". An action
is named by its value, such as "action_-1" or "action_[0,2]".
"""

import itertools
import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np

from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.data.transforms.basis import SCALED_MAX
from gossipfl.errors import ConfigError, DataError

ROOT = "x"
ACTION = "action"
INPUTS_MAX = 1024
ACTIONS_MAX = 256
VALUE_MAX: Final = 1e30
# Bounds that are this many times as wide as the deviation of the observations only mean "any",
# like those beyond WIDTH_MAX without observations.
LOOSE = 200.0
WIDTH_MAX = 1e9
# Bounds that are wider than this many deviations would squeeze the observations into a small part
# of the scale. Observations that fill their bounds evenly give 3.5.
GENEROUS: Final = 16.0
# Scaled observations with a smaller deviation hardly reach the model. An even fill gives 1.15.
SQUEEZED: Final = 1 / 16
# A column of an action mask inside the observation. Discrete entries are allowed if they are 1.
MASK: Final = re.compile(r".*\.action_mask(\.\d+)+(=1)?")

Column = tuple[str, float, float]
"""The name and the declared bounds of one input."""


def columns_of(space: Any) -> list[Column]:
    """The inputs for a space of Gymnasium. Raises ConfigError."""
    found = list(itertools.islice(_columns(space, ROOT), INPUTS_MAX + 1))
    if not 0 < len(found) <= INPUTS_MAX:
        raise ConfigError(
            f"an observation has 1 to {INPUTS_MAX:,} inputs, and {space!s:.80} does not: "
            "reduce it to a few measurements with gymnasium.wrappers.TransformObservation"
        )
    return found


def _columns(space: Any, path: str) -> Iterator[Column]:
    from gymnasium import spaces

    if isinstance(space, spaces.Discrete):
        yield from ((f"{path}={space.start + value}", 0, 1) for value in range(space.n))
    elif isinstance(space, spaces.Box):
        for (name, low), high in zip(_entries(space.low, path), space.high.flat, strict=True):
            yield name, float(low), float(high)
    elif isinstance(space, spaces.MultiBinary):
        yield from _columns(spaces.Box(0, 1, space.shape), path)
    elif isinstance(space, spaces.MultiDiscrete):
        for (name, count), start in zip(_entries(space.nvec, path), space.start.flat, strict=True):
            yield from _columns(spaces.Discrete(count, start=start), name)
    elif isinstance(space, spaces.Dict | spaces.Tuple):
        for key, part in space.items() if isinstance(space, Mapping) else enumerate(space):
            yield from _columns(part, f"{path}.{key}")
    else:
        raise ConfigError(
            f"observations of the space {space!s:.80} have no fixed numbers: use Box, Discrete, "
            "MultiDiscrete or MultiBinary of gymnasium.spaces, or a Dict or Tuple of them"
        )


def _entries(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping | tuple):
        for key, part in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _entries(part, f"{path}.{key}")
    elif np.ndim(value):
        yield from ((f"{path}.{place}", each) for place, each in enumerate(np.ravel(value)))
    else:
        yield path, value


class Flattener:
    """Makes the row f32[inputs] of an observation."""

    def __init__(self, columns: Sequence[str]) -> None:
        self._columns = columns
        self._places = {name: place for place, name in enumerate(columns)}
        self._entries = {name.rpartition("=")[0] or name for name in columns}
        self._mask = [place for place, name in enumerate(columns) if MASK.fullmatch(name)]

    def masks(self, row: Float32Array) -> list[Float32Array]:
        """The entry "action_mask" of a row's observation, if it has one."""
        return [row[self._mask]] if self._mask else []

    def __call__(self, observation: Any) -> Float32Array:
        """Raises DataError. An array with one number for each column is taken as it is."""
        try:
            is_row = isinstance(observation, np.ndarray | list)
            if is_row and np.size(observation) == len(self._columns):
                row = np.asarray(observation, np.float64).ravel()
            else:
                row = self._gather(observation)
        except TypeError, ValueError, OverflowError:
            raise DataError(
                f"the observation {' '.join(repr(observation).split()):.80} does not fit the "
                f"observation_space, with the inputs {self._columns[0]} to {self._columns[-1]}"
            ) from None
        place = int(np.abs(row).argmax())  # that of a NaN, if there is one
        if not abs(row[place]) < VALUE_MAX:
            raise DataError(f"the observation has {row[place]} at {self._columns[place]}")
        return row.astype(np.float32)

    def _gather(self, observation: Any) -> Any:
        row = np.zeros(len(self._columns))
        entries = dict(_entries(observation, ROOT))
        for name in entries.keys() - self._entries:  # a number for an array of one, or the reverse
            other = f"{name}.0" if f"{name}.0" in self._entries else name.removesuffix(".0")
            entries[other] = entries.pop(name)
        if entries.keys() != self._entries:
            raise ValueError
        for name, value in entries.items():
            if name in self._places:
                row[self._places[name]] = float(value)
            elif value == int(value) and f"{name}={int(value)}" in self._places:
                row[self._places[f"{name}={int(value)}"]] = 1
            else:
                raise ValueError
        return row


def actions_of(space: Any) -> tuple[str, ...]:
    """The names of all actions in a space of Gymnasium. Raises ConfigError."""
    from gymnasium import spaces

    is_binary = isinstance(space, spaces.MultiBinary)
    sizes = np.asarray(getattr(space, "nvec", getattr(space, "n", 0)))
    sizes = np.full(space.shape, 2) if is_binary else sizes
    first = getattr(space, "start", 0)
    if not 2 <= math.prod(sizes.ravel().tolist()) <= ACTIONS_MAX:
        bins = "gymnasium.wrappers.DiscretizeAction(env, bins=5)"
        own = "an ActionWrapper that numbers the choices, with its own action_masks() for any masks"
        raise ConfigError(
            f"its action_space is {space!s:.80}, not Discrete, MultiDiscrete or MultiBinary with 2 "
            f"to {ACTIONS_MAX} actions: give an environment function (module:function) that "
            f"wraps it in {bins if hasattr(space, 'low') else own}"
        )
    values = (first + np.reshape(each, sizes.shape) for each in np.ndindex(*sizes.flat))
    return tuple(f"{ACTION}_{each.tolist()}".replace(" ", "") for each in values)


class Actions:
    """The actions with these names, by their numbers from 0.  dtype: that of their arrays."""

    def __init__(self, names: Sequence[str], dtype: Any = np.int64) -> None:
        self.names, self._all, self._dtype = names, np.ones(len(names), np.bool_), dtype
        self._values = np.array([json.loads(each.partition("_")[2]) for each in names])
        parts = (self._values - self._values[0]).reshape(len(names), -1)
        sizes = parts[-1] + 1
        # A mask has the values of each part of an action in turn, as in Stable-Baselines3.
        self._places = parts + sizes.cumsum() - sizes
        self._size = sizes.sum()

    def __getitem__(self, action: int) -> Any:
        """The environment's own value: an int, or an array."""
        value = self._values[action]
        return value.astype(self._dtype) if value.ndim else int(value)

    def allowed(self, masks: Sequence[Any], *, may_be_none: bool = False) -> Mask:
        """The actions that all masks allow. Raises DataError.  may_be_none: none stands for all."""
        found = self._all
        for mask in masks:
            found = found & self._read(mask)
        if masks and not (found.any() or may_be_none):
            raise DataError("the action mask allows no action: give one that allows one")
        return self._all if may_be_none and not found.any() else found

    def _read(self, mask: Any) -> Any:
        has_parts = self._values.ndim > 1
        count = len(self.names)
        with suppress(ValueError):  # parts of unequal lengths
            found = np.hstack(mask) if has_parts and isinstance(mask, tuple) else np.ravel(mask)
            if len(found) in (self._size, count) and ((found == 0) | (found == 1)).all():
                flags = found.astype(np.bool_)
                return flags[self._places].all(1) if len(found) == self._size else flags
        what = "actions"
        if has_parts:
            what = "values of an action's parts, part after part"
            what += f", or of {count} combinations" if count != self._size else ""
        raise DataError(
            f"an action mask is 0 or 1 for each of the {self._size} {what}, not "
            f"{' '.join(str(mask).split()):.80}; a wrapper that changes the actions needs its own "
            'action_masks() or info["action_mask"]'
        )


def scale_of(
    columns: Sequence[Column], rows: Float32Array | None, *, are_true: bool = False
) -> tuple[tuple[float, float], ...]:
    """(mean, deviation) of each input, from its bounds, or else from the rows f32[n, inputs].

    Bounds that hold come first, because random actions reach only a part of all states. With
    generous ones, the scale follows the rows as far as no value within the bounds is cut off.
    are_true: the bounds are known not to be generous.
    """
    found = []
    for place, (name, low, high) in enumerate(columns):
        mean = 0.0
        deviation = 0.5
        widest = WIDTH_MAX
        if rows is not None:
            seen = rows[:, place].astype(np.float64)
            mean = float(seen.mean())
            deviation = float(seen.std())
            is_beyond = max(low - seen.min(), seen.max() - high) > (high - low) / 2
            widest = 0 if is_beyond else LOOSE * deviation or widest
        if "=" in name:  # only one of these columns is not 0
            found.append((0.0, 1 / min(SCALED_MAX, math.sqrt(len(columns)))))
        elif rows is not None and not are_true and 0 < GENEROUS * deviation < high - low < widest:
            found.append((mean, max(2 * deviation, max(high - mean, mean - low) / SCALED_MAX)))
        elif 0 < high - low < widest:
            found.append(((low + high) / 2, (high - low) / 4))
        else:
            found.append((mean, 2 * deviation or abs(mean) or 1.0))
    # Short numbers keep the manifest small.
    return tuple((float(f"{mean:.7g}"), float(f"{each:.3g}")) for mean, each in found)


def find_squeezed(columns: Sequence[str], inputs: Float32Array) -> tuple[str, ...]:
    """The readings that vary, but little on their scale.  inputs: scaled, f32[n, inputs]."""
    pairs = zip(columns, inputs.std(0, dtype=np.float64), strict=True)
    return tuple(name for name, each in pairs if 0 < each < SQUEEZED and "=" not in name)
