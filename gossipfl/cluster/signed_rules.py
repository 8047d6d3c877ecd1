"""The rule of a column in a signed manifest.

Releases up to 0.8 refuse a manifest with an unknown key, and `--fill` must not shut them out. So an
offset of -0.0 stands for `is_fill_given`: they compute with it as with 0, and sign it again.
Only a column with a true offset, such as a large counter, needs the key.
"""

import math
from typing import Any

from attrs import evolve

from gossipfl.common.conversion import Reader, Writer
from gossipfl.data.recipe import ColumnRule


def write_rule(rule: ColumnRule) -> dict[str, Any]:
    plain = Writer({float: float}).write(rule)
    if not rule.is_fill_given:
        del plain["is_fill_given"]
    elif not rule.offset:
        del plain["is_fill_given"]
        plain["offset"] = -0.0
    return plain


def read_rule(plain: object) -> ColumnRule:
    """Raises InvalidValue."""
    rule = Reader({}).read(ColumnRule, plain)
    is_negative_zero = not rule.offset and math.copysign(1.0, rule.offset) < 0
    return evolve(rule, offset=0.0, is_fill_given=True) if is_negative_zero else rule
