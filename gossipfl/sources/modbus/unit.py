"""Polls the registers of one unit. A fault makes as few of them missing as possible."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from attrs import define, evolve

from gossipfl.common.listing import join_names
from gossipfl.errors import Unreachable
from gossipfl.sources.live.driver import Sensor, Sink
from gossipfl.sources.modbus.doubts import is_doubtful, line_remedies, line_remedy, shown
from gossipfl.sources.modbus.link import Link, Refused, Silent
from gossipfl.sources.modbus.registers import Register, Span, combined
from gossipfl.sources.modbus.settings import Settings

BITS_PER_REGISTER: Final = 16
# Codes of exceptions. Devices use 2, 3 and 4 alike for a request that is too long or has a gap.
SPLITTING: Final = (2, 3, 4)
UNIT_ABSENT: Final = (10, 11)
_CHECK: Final = "check address, type, table and numbering"
COMPARE: Final = "`gossipfl data show` compares other addresses, tables and word orders"
_REMEDIES: Final = {
    1: "it lacks this table; try holding instead of input, or the reverse",
    2: f"no such address; {_CHECK}",
    3: f"it refuses the request; {_CHECK}",
    4: f"it failed to read; check the unit id and the device, and {_CHECK}",
    5: "it is busy; if this lasts, add pause=0.5",
    6: "it is busy; if this lasts, add pause=0.5",
    10: "the gateway has no route to it; check the unit id and the gateway's settings",
    11: "it does not answer the gateway; check the unit id, its power and its wires",
}


@define(eq=False)
class RegisterBlock:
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

    def halves(self) -> list[RegisterBlock]:
        middle = len(self.parts) // 2
        return [RegisterBlock(self.parts[:middle]), RegisterBlock(self.parts[middle:])]


def plan_blocks(registers: Iterable[Register], most: int) -> list[RegisterBlock]:
    """Joins registers that touch each other, up to `most` in a block.

    Gaps are not read, because some devices answer them with zeros for the whole block. The
    exception is the gap between a value and its exponent: these change together.
    """
    groups: list[RegisterBlock] = []
    for register in registers:
        whole = RegisterBlock(sorted(set(register.spans)))
        groups += [whole] if whole.span.count <= most or not register.exponent else whole.halves()
    blocks: list[RegisterBlock] = []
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


def explain(refusal: Refused) -> str:
    return f"{refusal}, {_REMEDIES.get(refusal.code, 'which its manual explains')}"


class Unit:
    """silence: why the last poll got no answer at all, or None.
    doubts: of the lines whose latest value is implausible, what it was at first.
    is_suspect: whether another numbering, table or order could mend the last poll.
    """

    def __init__(self, registers: Sequence[Register], settings: Settings) -> None:
        self.silence: str | None = None
        self.id = registers[0].span.unit_id
        self._registers = registers
        self._settings = settings
        self._blocks = plan_blocks(registers, settings.block)
        self.doubts: dict[Register, str] = {}
        self.is_suspect = False
        self._trusted: set[Register] = set()
        self._lines: dict[Sensor, list[Register]] = {}
        for register in registers:
            self._lines.setdefault(register.sensor, []).append(register)
        self._waiting: dict[Sensor, str] = {}  # why each has no value in this poll
        self._faults: list[str] = []

    async def poll(self, link: Link, sink: Sink, answered: Callable[[], None]) -> list[str]:
        """Puts a value or None for each register, and returns the faults. Raises Unreachable.

        answered: is called after each answer, before its values are put.
        """
        self._waiting = dict.fromkeys(self._lines, "no answer")
        self._faults = []
        self.is_suspect = False
        try:
            await self._poll(link, sink, answered)
        except Unreachable:
            self._put_missing(sink)
            raise
        self._put_missing(sink)
        self.is_suspect |= not (self._trusted or self.doubts or self.silence)  # zeros and codes
        return [self.silence] if self.silence else [*self.doubts.values(), *self._faults]

    async def _poll(self, link: Link, sink: Sink, answered: Callable[[], None]) -> None:
        received: dict[Span, list[int]] = {}
        queue = list(self._blocks)
        has_answer = False
        was_off = False
        silence = None
        while queue:
            block = queue.pop(0)
            try:
                words = await self._read(link, block, sink)
            except Silent as error:
                silence = f"unit {self.id} does not answer: {error}"
                if block.silences and len(block.parts) == 1:
                    self._faults.append(f"unit {self.id} ignores {self._names(block)}; {_CHECK}")
                self._postpone(block)
                break  # A dead unit costs one timeout, however many blocks it has.
            except Refused as refusal:
                if refusal.code in UNIT_ABSENT:
                    silence = f"unit {self.id}: {explain(refusal)}"
                    self._postpone(block)
                    break
                has_answer = True
                answered()
                if refusal.code in SPLITTING and len(block.parts) > 1:
                    queue[:0] = self._split(block)
                else:
                    for each in self._registers_in(block):
                        if each.sensor in self._waiting:
                            self._waiting[each.sensor] = str(refusal)
                    block.was_refused |= refusal.code in SPLITTING
                    self.is_suspect |= refusal.code in (1, *SPLITTING)
                    self._faults.append(f"unit {self.id}, {self._names(block)}: {explain(refusal)}")
                continue
            has_answer = True
            answered()
            was_off |= block.was_refused or (block.silences > 0 and not block.has_answered)
            block.has_answered = True
            block.silences = 0
            parts = block.divide(words)
            received |= parts
            self._put(sink, parts)
        self._put(sink, received)  # those whose exponent is in another block
        self.silence = None if has_answer else silence
        if was_off:  # so the blocks were split without need
            self._blocks = plan_blocks(self._registers, self._settings.block)

    async def _read(self, link: Link, block: RegisterBlock, sink: Sink) -> list[int]:
        """A single lost frame is no failed poll."""
        try:
            return await link.read(block.span, self._settings)
        except Silent:
            if self.silence or block.silences:
                raise
        for each in () if block.has_answered else self._registers_in(block):
            sink.miss(each.sensor, f"no answer of unit {self.id} yet")
        return await link.read(block.span, self._settings)

    def _postpone(self, block: RegisterBlock) -> None:
        """Some devices ignore what they should refuse. Such a block must not hold up the others."""
        block.silences += 1
        self._blocks.remove(block)
        self._blocks.append(block)
        # A block that has worked is not split, since its unit is more likely off.
        if block.silences >= 2 and not block.has_answered and len(block.parts) > 1:
            self._split(block)

    def _split(self, block: RegisterBlock) -> list[RegisterBlock]:
        at = self._blocks.index(block)
        halves = block.halves()
        self._blocks[at : at + 1] = halves
        return halves

    def _put_missing(self, sink: Sink) -> None:
        for sensor, why in self._waiting.items():
            sink.miss(sensor, why)

    def _put(self, sink: Sink, parts: Mapping[Span, list[int]]) -> None:
        for sensor in list(self._waiting):
            lines = self._lines[sensor]
            if not all(span in parts for each in lines for span in each.spans):
                continue
            del self._waiting[sensor]
            values = []
            for line in lines:
                value = line.decode(*(parts[each] for each in line.spans))
                self._judge(line, parts[line.span], value)
                if value is None:
                    raw = " ".join(f"{word:04X}" for each in line.spans for word in parts[each])
                    sink.miss(sensor, f"{raw} stands for no reading")
                    break
                values.append((line, value))
            else:
                sink.put(sensor, combined(values))

    def _judge(self, register: Register, words: list[int], value: float | None) -> None:
        if is_doubtful(register, words, is_first=register not in self._trusted):
            remedy = line_remedies(register, words)
            self.is_suspect |= not line_remedy(register, words) or "uint8" in remedy
            sentence = f"{register.sensor.name} is {shown(register, value)}, which is implausible"
            self.doubts.setdefault(register, f"{sentence}; {remedy or COMPARE}")
        elif value:
            self._trusted.add(register)
            self.doubts.pop(register, None)

    def _registers_in(self, block: RegisterBlock) -> list[Register]:
        return [each for each in self._registers if {*each.spans} & {*block.parts}]

    def _names(self, block: RegisterBlock) -> str:
        names = [each.sensor.name for each in self._registers_in(block)]
        return f"{join_names(names)} ({block.span.table.name} address {block.span.start})"
