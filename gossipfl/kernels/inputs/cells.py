"""From cells to the inputs of a model. `reference/cells.py` names the arrays."""

import math

import numpy as np
from numba.extending import register_jitable

from gossipfl.kernels.calls import at, kernel
from gossipfl.kernels.inputs.imputation import estimate, fits_imputer
from gossipfl.kernels.reference.cells import (
    BASE,
    CATEGORY,
    CLOCK,
    FACTOR,
    FAR,
    FILL,
    FLAG,
    GAP,
    INVERSE,
    KIND,
    MARKED,
    MEAN,
    NEUTRAL,
    OFFSET,
    PLACE,
    READ,
    SHIFT,
    SIZE,
    TOO_LARGE,
    UNKNOWN,
    WORK_WIDTHS,
)
from gossipfl.kernels.signatures import MAKE_INPUTS, UNEQUAL


@kernel(MAKE_INPUTS)
def make_inputs(lanes, sizes, codes, steps, imputer, cells, times, work, states, out):
    rounded_max, largest = sizes
    rows, width = out.shape
    fits = cells.shape == states.shape == (rows, len(lanes)) and len(work) == WORK_WIDTHS * width
    fits &= steps.shape[1] == 3 and (len(steps) == 0 or len(times) == rows)
    if not (fits and _fits_plan(lanes, codes, width) and fits_imputer(imputer, width)):
        return UNEQUAL
    inputs = at(work, 0)
    gaps = at(work, width)
    unfit = 0
    for row in range(rows):
        has_reading = False
        has_gap = False
        is_too_large = False
        for column in range(len(lanes)):
            cell = cells[row, column]
            kind = lanes[column, KIND]
            own = at(inputs, int(lanes[column, PLACE]))
            if kind == CLOCK:
                state = _write_clock(lanes, column, cell, own)
            elif kind == CATEGORY:
                state = _write_category(lanes, column, cell, own)
            else:
                if abs(cell) <= rounded_max:
                    cell = np.float64(np.float32(cell))
                number = _read_number(lanes, column, cell)
                for step in range(len(steps)):
                    if steps[step, 0] == column and times[row] >= steps[step, 1]:
                        number -= np.float32(steps[step, 2])
                own[0] = number
                state = _judge_number(lanes, codes, column, cell, number)
            _write_gap(lanes, column, state == GAP, inputs, gaps)
            has_gap |= state == GAP
            has_reading |= state != GAP and kind != CLOCK
            is_too_large |= abs(cell) > largest
            states[row, column] = TOO_LARGE if abs(cell) > largest else state
        if has_gap:
            estimate(imputer, gaps, inputs, at(work, 2 * width))
        for place in range(width):
            out[row, place] = inputs[place]
        unfit += is_too_large or not has_reading
    return unfit


@register_jitable
def _fits_plan(lanes, codes, width):
    """The lanes have to fill a row, one after the other."""
    settled, stated, suspects, limits, _ = codes
    if lanes.shape[1] != INVERSE + 1:
        return False
    fits = len(settled) == len(stated) == len(suspects) == len(lanes)
    fits &= suspects.shape[1] == len(limits) > 0
    place = 0
    for column in range(len(lanes)):
        least = 2 if lanes[column, KIND] == CLOCK else 1
        fits &= lanes[column, PLACE] == place and least <= lanes[column, SIZE] <= width
        place += int(lanes[column, SIZE]) + (lanes[column, MARKED] != 0)
    return fits and place == width


@register_jitable
def _read_number(lanes, column, cell):
    offset = lanes[column, OFFSET]
    number = cell - (offset - lanes[column, BASE])
    if lanes[column, KIND] == FLAG and number == number:
        number = 1.0 if number != 0 else 0.0
    if lanes[column, FACTOR] != 1 or lanes[column, SHIFT] != 0:
        number = (number + offset) * lanes[column, FACTOR] + lanes[column, SHIFT] - offset
    return np.float32(number)


@register_jitable
def _judge_number(lanes, codes, column, cell, number):
    settled, stated, suspects, limits, reach = codes
    if number != number:
        return GAP
    for code in range(settled.shape[1]):
        if cell == settled[column, code]:
            return GAP
    for code in range(stated.shape[1]):
        if np.float32(cell + lanes[column, BASE] - lanes[column, OFFSET]) == stated[column, code]:
            return GAP
    distance = abs(number - np.float32(lanes[column, MEAN])) * np.float32(lanes[column, INVERSE])
    for code in range(len(limits) if distance > limits[0] else 0):
        if cell == suspects[column, code] and distance > limits[code]:
            return GAP
    return FAR if distance > reach else READ


@register_jitable
def _write_category(lanes, column, slot, out):
    neutral = lanes[column, NEUTRAL]
    for place in range(int(lanes[column, SIZE])):
        out[place] = neutral if slot < 0 else 1.0 if slot == place else 0.0
    if slot != slot:
        return GAP
    return UNKNOWN if slot < 0 and neutral < 1 else READ


@register_jitable
def _write_clock(lanes, column, seconds, out):
    period = lanes[column, FACTOR]
    angle = 2 * math.pi * ((seconds + lanes[column, SHIFT]) % period) / period
    out[0] = math.sin(angle)
    out[1] = math.cos(angle)
    return READ


@register_jitable
def _write_gap(lanes, column, is_gap, inputs, gaps):
    first = int(lanes[column, PLACE])
    end = first + int(lanes[column, SIZE])
    for place in range(first, end):
        gaps[place] = is_gap
        if is_gap:
            inputs[place] = lanes[column, FILL]
    if lanes[column, MARKED] != 0:
        gaps[end] = is_gap
        inputs[end] = is_gap
