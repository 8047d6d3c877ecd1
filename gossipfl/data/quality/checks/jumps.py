"""Finds columns whose numbers have become a thousand times as large or as small in a log.

That is a new logger with another unit, if no other column has moved. A machine that begins to run
moves several columns, by different factors. Numbers that have returned to their size can also be
those of a standby, so they count only if the law of the other rows confirms the factor.
"""

import math
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any, Final

import numpy as np
from attrs import evolve, frozen
from numpy.typing import NDArray

from gossipfl.common.arrays import Float64Array, Mask
from gossipfl.data.dataset import Dataset
from gossipfl.data.quality.checks.nonsense import find_nonsense
from gossipfl.data.quality.finding import Cause, Check, Finding, Reference
from gossipfl.data.quality.law import LAWFUL, WIDTH_MAX, Law, spread, stretches
from gossipfl.data.quality.sizes import SHAPE, THOUSANDFOLD, Lane, sizes_of
from gossipfl.data.schema import Schema
from gossipfl.data.table import count_rows
from gossipfl.data.transforms.statistics import COUNT_MIN

# The median of this many readings at each end shows a jump as soon as it has COUNT_MIN rows.
END_ROWS: Final = 2 * COUNT_MIN - 1
# Share of the readings on each side of the jump that has to be of that side's size.
PURE: Final = 0.9
# Fewer readings before it can be those of a machine that has not run yet.
EARLIER_MIN: Final = 40
# The other columns stay within this factor.
STEADY: Final = 2.0


@frozen(kw_only=True)
class Jump:
    """place: among the features, or among the targets.  border: between the two sizes.

    factor: the power of a thousand by which the newer readings differ.
    is_return: whether the log also begins with the newer size.
    """

    column: str
    place: int
    is_target: bool
    border: float
    factor: float
    is_return: bool

    def leaves(self, usual_size: float) -> bool:
        """Whether the newer readings are farther from this size than the former ones."""
        return (usual_size < self.border) == (self.factor > 1)

    def is_former(self, rows: Dataset) -> Mask:
        """Which rows, in the order of time, have the size from before the jump.

        A 0 suits both sizes, so an input's 0 stays. A target's 0 goes with the rows around it.
        Otherwise only the nights of a solar plant would remain, and bias answers and errors.
        """
        sizes = np.abs((rows.targets if self.is_target else rows.features)[:, self.place])
        is_former = (sizes < self.border) == (self.factor > 1)
        places = np.flatnonzero(sizes)
        if not (self.is_target and places.size):
            return np.asarray(is_former & (sizes > 0))
        return np.asarray(np.interp(np.arange(len(sizes)), places, is_former[places]) == 1)


@frozen(eq=False)
class _Sizes:
    """The two sizes of a column, see `Jump`.  is_former: bool[n]."""

    is_former: Mask
    border: float
    factor: float
    is_lasting: bool


class Jumps(Check):
    def __init__(self, schema: Schema, lanes: Sequence[Lane]) -> None:
        self._schema = schema
        self._lanes = lanes
        self._jumps: tuple[Jump, ...] = ()

    def look(self, rows: Dataset, new: int | None) -> Iterator[Finding]:
        if self._schema.windowing.length == 1:
            self._jumps = find_jumps(rows, self._lanes, self._schema.value_names)
        for jump in self._jumps[:1]:
            flags = _are_former(self._jumps, rows)
            factor = max(jump.factor, 1 / jump.factor)
            count = count_rows(int(flags.sum()))
            change = f"before {jump.column} changes"
            if jump.is_return:
                change = f"in which {jump.column} is off"
            yield Finding(
                cause=Cause.FORMER_UNIT,
                column=jump.column,
                text=f"{count} {change} by a factor of {factor:,.0f}",
                evidence=jump,
                rows=flags,
                among=partial(_are_former, self._jumps),
            )

    def compare(self, reference: Reference) -> Iterator[Finding]:
        if reference.others is None:
            return
        for jump in self._jumps:
            name = jump.column
            lanes = (lane for lane in self._lanes if lane.name == name)
            sizes = [math.hypot(*x) for lane in lanes for x in sizes_of(lane, reference.others)]
            if jump.is_target and self._schema.target_scale:
                sizes = [math.hypot(*self._schema.target_scale[jump.place])]
            departs = not reference.given.has_unit(name)
            if sizes:  # without these, only the owner knows which side is right
                departs |= reference.given.converts(name)
                departs &= jump.leaves(float(np.median(sizes)))
            if departs and not jump.is_return:
                text = f"{name} has left the unit of the other devices"
                yield Finding(cause=Cause.CHANGED_UNIT, column=name, text=text, evidence=jump)


def _are_former(jumps: Sequence[Jump], rows: Dataset) -> Mask:
    return np.asarray(np.any([jump.is_former(rows) for jump in jumps], axis=0))


def find_jumps(rows: Dataset, lanes: Sequence[Lane], targets: Sequence[str]) -> tuple[Jump, ...]:
    """For single rows in the order of time.  targets: the names of their values, if any."""
    columns = [(lane.name, lane.place, False) for lane in lanes if not lane.offset]
    if rows.is_labelled and not rows.classification:
        columns += [(name, place, True) for place, name in enumerate(targets)]
    readings = [(rows.targets if x else rows.features)[:, place] for _, place, x in columns]
    found = {at: each for at, own in enumerate(readings) if (each := _jump_in(own)) is not None}
    lasting = {at: each for at, each in found.items() if each.is_lasting}
    found = lasting or found
    if not found:
        return ()
    is_former = min((each.is_former for each in found.values()), key=np.count_nonzero)
    others = (own for at, own in enumerate(readings) if at not in found)
    moves = (_log_size(own[is_former]) - _log_size(own[~is_former]) for own in others)
    if any(abs(move) > math.log(STEADY) for move in moves):
        return ()
    jumps = []
    for at, sizes in found.items():
        name, place, is_target = columns[at]
        jumps.append(
            Jump(
                column=name,
                place=place,
                is_target=is_target,
                border=sizes.border,
                factor=sizes.factor,
                is_return=not lasting,
            )
        )
    is_unit = _follows_former_law if lasting else _is_confirmed
    return tuple(jumps) if is_unit(rows, jumps, is_former) else ()


def _jump_in(readings: NDArray[Any]) -> _Sizes | None:
    places = np.flatnonzero(readings)
    sizes = np.abs(readings[places]).astype(np.float64)
    if len(sizes) < 3 * COUNT_MIN or sizes.max() < THOUSANDFOLD / SHAPE * sizes.min():
        return None
    newest = sizes[-END_ROWS:]
    is_lasting = _differ(sizes[:END_ROWS], newest)
    oldest = sizes[:END_ROWS] if is_lasting else _farthest_block(sizes)
    if not _differ(oldest, newest):
        return None
    old, new = np.median(oldest), np.median(newest)
    border = math.sqrt(old * new)
    is_new = (sizes > border) == (new > old)
    votes = np.where(is_new, -1.0, 1.0)
    is_former = np.zeros(len(readings), np.bool_)
    if not is_lasting:
        for stretch in stretches(votes, COUNT_MIN):
            is_former[places[stretch]] = True
    elif EARLIER_MIN <= (start := int(votes.cumsum().argmax()) + 1) < len(sizes):
        is_former[: places[start]] = True
    is_old = is_former[places]
    if is_old.all() or not is_old.any():
        return None
    if min(1 - is_new[is_old].mean(), is_new[~is_old].mean()) < PURE:
        return None
    before, after = sizes[is_old], sizes[~is_old]
    if (np.diff(after) < 0).mean() > PURE:  # a smoothed reading decays after a switch-off
        return None
    apart = _log_size(after) - _log_size(before)
    shapes = [each.std() / each.mean() for each in (before, after)]
    if abs(apart) < math.log(THOUSANDFOLD) or max(shapes) > SHAPE * min(shapes):
        return None
    return _Sizes(is_former, border, 1000.0 ** round(apart / math.log(1000)), is_lasting)


def _farthest_block(sizes: Float64Array) -> Float64Array:
    """The successive sizes that are least like the newest ones."""
    blocks = sizes[len(sizes) % END_ROWS :].reshape(-1, END_ROWS)
    levels = np.log(blocks).mean(1)
    return np.asarray(blocks[np.abs(levels - levels[-1]).argmax()])


def _differ(first: NDArray[Any], last: NDArray[Any]) -> bool:
    """A few readings need not be typical, so this asks for less than the jump itself."""
    ratio = float(np.median(last)) / float(np.median(first))
    return abs(math.log(ratio)) > math.log(THOUSANDFOLD / SHAPE)


def _log_size(readings: NDArray[Any]) -> float:
    return math.log(float(np.square(readings, dtype=np.float64).mean()) + 1e-60) / 2


def _follows_former_law(rows: Dataset, jumps: Sequence[Jump], is_former: Mask) -> bool:
    """Whether converted values are sound. Those of a broken meter can be as large by chance."""
    if not any(each.is_target for each in jumps):
        return True
    found = find_nonsense(_converted(rows, jumps, is_former), rows.targets.shape[1]).rows
    return found is None or bool(found[~is_former].mean() < 0.5)


def _is_confirmed(rows: Dataset, jumps: Sequence[Jump], is_former: Mask) -> bool:
    """Whether the law of the other rows explains the former ones, but only if converted."""
    if not rows.is_labelled or rows.features.shape[1] > WIDTH_MAX:
        return False
    outputs = int(rows.targets.max()) + 1 if rows.classification else rows.targets.shape[1]
    law = Law.of(rows, ~is_former, outputs)
    former = rows.take(spread(np.flatnonzero(is_former)))
    converted = _converted(former, jumps, np.ones(len(former), np.bool_))
    before, after = (
        np.square(each.target_matrix(outputs) - law.answer(each.features)).sum(1).mean()
        for each in (former, converted)
    )
    variance = converted.target_matrix(outputs).var(0).sum()
    return bool(after < LAWFUL * min(before, variance))


def _converted(rows: Dataset, jumps: Sequence[Jump], is_former: Mask) -> Dataset:
    converted = evolve(rows, features=rows.features.copy(), targets=rows.targets.copy())
    for each in jumps:
        readings = converted.targets if each.is_target else converted.features
        readings[is_former, each.place] *= np.float32(each.factor)
    return converted
