"""Divides rows with values among the 16 cells of a group's sums, by public numbers alone.

Ranges of the value are not enough: where a law rises and falls, each has rows from both slopes.

| a row with | falls into a cell for |
| --- | --- |
| a far value | the range of that value |
| else a far input | the direction of its farthest input |
| neither | that direction too; with more than three inputs, the range of its value |

No cell's number enters its summary. So sums can be added even if their rows were divided by another
rule.
"""

from typing import Final

import numpy as np

from gossipfl.common.arrays import Float64Array, IndexArray

# All in deviations of the public scale, which can be that of one calm device.
FAR: Final = 2.5
FAR_EDGES: Final = np.array([-20, -7, 0, 7, 20])
NEAR_EDGES: Final = np.array([-1.5, -0.7, 0, 0.7, 1.5])

FAR_VALUE_CELLS: Final = np.array([4, 5, 6, 9, 10, 11])
FAR_INPUT_CELLS: Final = np.array([0, 15, 1, 14])
NEAR_CELLS: Final = np.array([2, 3, 7, 8, 12, 13])


def find_regions(inputs: Float64Array, value: Float64Array) -> IndexArray:
    """The cells i64[n] of rows with these inputs f64[n, inputs] and first values f64[n]."""
    farthest = np.abs(inputs).argmax(axis=1)
    reading = inputs[np.arange(len(inputs)), farthest]
    direction = 2 * farthest + (reading > 0)
    has_few_inputs = 2 * inputs.shape[1] <= len(NEAR_CELLS)
    near = NEAR_CELLS[direction if has_few_inputs else np.searchsorted(NEAR_EDGES, value)]
    far_input = FAR_INPUT_CELLS[direction % len(FAR_INPUT_CELLS)]
    far_value = FAR_VALUE_CELLS[np.searchsorted(FAR_EDGES, value)]
    return np.select([np.abs(value) > FAR, np.abs(reading) > FAR], [far_value, far_input], near)
