"""Groups the registers of one unit into requests."""

from collections.abc import Iterable
from typing import Final

from attrs import define, evolve

from gossipfl.sources.modbus.registers import Register, Span

BITS_PER_REGISTER: Final = 16


@define(eq=False)
class Block:
    """One request.

    parts: in ascending order. None is ever divided, since the halves could be of different times.
    silences: unanswered polls since its last answer.
    """

    parts: list[Span]
    has_answered: bool = False
    was_refused: bool = False
    silences: int = 0

    @property
    def span(self) -> Span:
        first = self.parts[0]
        return evolve(first, count=max(each.end for each in self.parts) - first.start)

    def divide(self, words: list[int]) -> dict[Span, list[int]]:
        first = self.parts[0].start
        return {each: words[each.start - first : each.end - first] for each in self.parts}

    def halves(self) -> list[Block]:
        middle = len(self.parts) // 2
        return [Block(self.parts[:middle]), Block(self.parts[middle:])]


def plan_blocks(registers: Iterable[Register], most: int) -> list[Block]:
    """Joins registers that touch each other, up to `most` in a block.

    Gaps are not read, because some devices answer them with zeros for the whole block. The
    exception is the gap between a value and its exponent: these change together.
    """
    groups: list[Block] = []
    for register in registers:
        whole = Block(sorted(set(register.spans)))
        groups += [whole] if whole.span.count <= most or not register.exponent else whole.halves()
    blocks: list[Block] = []
    for group in sorted((each for each in groups if each.parts), key=lambda each: each.span):
        span = group.span
        last = blocks[-1].span if blocks else None
        limit = most * BITS_PER_REGISTER if span.table.has_bits else most
        touches = last and last.table == span.table and span.start <= last.end
        if last and touches and span.end - last.start <= limit:
            blocks[-1].parts = sorted({*blocks[-1].parts, *group.parts})
        else:
            blocks.append(group)
    return blocks
