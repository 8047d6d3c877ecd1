"""The answers to rows. `reference/answers.py` names the arrays."""

from typing import Any

from gossipfl.kernels.entry_points import checked
from gossipfl.kernels.signatures import ANSWER_ROWS
from gossipfl.kernels.toolchain.native import Kernel

ROWS_KERNEL = Kernel("answers.rows.answer_rows", ANSWER_ROWS)


def answer_rows(tables: Any, level: Any, asked: Any, rooms: Any, excesses: Any, out: Any) -> int:
    found = ROWS_KERNEL.call(*tables, *level, *asked, *rooms, excesses, out)
    return checked(found, "answer_rows")
