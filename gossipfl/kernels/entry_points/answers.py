"""The answer to one row. `reference/answers.py` names the arrays."""

from typing import Any

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import ANSWER_ROW
from gossipfl.kernels.toolchain.native import Kernel

ROW_KERNEL = Kernel("answers.row.answer_row", ANSWER_ROW)


def answer_row(tables: Any, level: tuple[Any, float], row: Any, work: Any, out: Any) -> int:
    return checked(ROW_KERNEL.call(*tables, *level, row, work, out), "answer_row")
