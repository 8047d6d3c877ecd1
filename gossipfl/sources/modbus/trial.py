"""Reads a file under the other numberings, tables and orders, and says which of them fit.

Only `data show` does this. A node never asks for an address that its file does not name.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from itertools import product
from string import ascii_uppercase
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.listing import first_names
from gossipfl.errors import ConfigError
from gossipfl.sources.live.driver import Details
from gossipfl.sources.modbus.doubts import is_doubtful, line_remedy, other_type, shown
from gossipfl.sources.modbus.link import Link, Refused, Silent
from gossipfl.sources.modbus.places import other_numberings
from gossipfl.sources.modbus.register_file import RegisterFile
from gossipfl.sources.modbus.registers import ORDERS, Register, Span, Table, pattern_of, unpack
from gossipfl.sources.modbus.settings import Settings
from gossipfl.sources.modbus.unit import SPLITTING, plan_blocks

# Some devices ignore what they lack, and `data show` ends after 10 s.
TIMEOUT_S: Final = 1.0
# An alternative is given up after this number of refused lines.
REFUSALS_MAX: Final = 8
# Alternatives in the table, and in the message.
COLUMNS_MAX = 10
NAMED_MAX = 4
# Of two alternatives that fit, the one without these is more likely.
_RARE: Final = ("numbering=-1", "order=BADC", "order=DCBA")
_DECIDE: Final = (
    "Compare all digits in the table with the device's display, add the one that agrees"
)


@frozen
class Cell:
    """One line under one alternative.  words: None if the device did not give them."""

    register: Register
    words: Sequence[int] | None
    exponent: Sequence[int] = (0,)

    @property
    def value(self) -> float | None:
        return None if self.words is None else self.register.decode(self.words, self.exponent)

    @property
    def is_wrong(self) -> bool:
        return self.words is None or is_doubtful(self.register, self.words)

    @property
    def is_evidence(self) -> bool:
        """Unused registers are 0, so a 0 fits anywhere."""
        return bool(self.value) and not self.is_wrong

    @property
    def is_unexplained(self) -> bool:
        return self.words is None or (self.is_wrong and not line_remedy(self.register, self.words))

    @property
    def fit(self) -> float:
        """1 for a plausible value, less if it needs another type or says nothing, or -1."""
        if self.is_unexplained:
            return -1
        # Any half of a float beside an unused word looks like an integer.
        return 0.75 * (self.register.type != "float32") if self.is_wrong else self.is_evidence

    @property
    def is_round(self) -> bool:
        """A float with a neighbour's low word has 7 or 8 digits. An unused word gives few too."""
        if not self.words or self.register.type != "float32" or not self.is_evidence:
            return False
        raw = unpack(self.words, "float32", self.register.order)
        return (
            float(f"{raw:.6g}") == raw and pattern_of(self.words, self.register.order) % 65536 > 0
        )

    @property
    def meaning(self) -> tuple[int, int, str]:
        """Equal for cells that will always agree. Many devices mirror their tables."""
        span = self.register.span
        return span.start, pattern_of(range(1, span.count + 1), self.register.order), str(self)

    def __str__(self) -> str:
        if self.value is None:
            return "none" if self.words is None else "missing"
        return shown(self.register, self.value) + ("?" if self.is_wrong else "")


@frozen
class Alternative:
    """without: columns of the file that would override the options."""

    options: tuple[str, ...]
    without: tuple[str, ...]
    cells: list[Cell]

    @property
    def cost(self) -> float:
        is_usual = "numbering=modicon" in self.options
        return sum(2 if each in _RARE else 1 for each in self.options) - is_usual / 2

    @property
    def faults(self) -> int:
        return sum(each.is_unexplained for each in self.cells)

    @property
    def fit(self) -> float:
        return sum(each.fit for each in self.cells) / max(len(self.cells), 1)

    def __str__(self) -> str:
        columns = " and ".join(self.without)
        return "&".join(self.options) + (f" without the file's column {columns}" * bool(columns))


class Trial:
    """dead: units that do not answer. Their lines are not compared."""

    def __init__(self, file: RegisterFile, link: Link, settings: Settings, dead: set[int]) -> None:
        self._file = file
        self._link = link
        self._settings = copy(settings)
        self._dead = dead
        self._settings.timeout_s = settings.trial_timeout_s or TIMEOUT_S
        self._words: dict[Span, list[int] | None] = {}

    async def run(self, written: Sequence[Register]) -> tuple[str | None, Details]:
        """The advice if an alternative fits, and the values side by side. Raises Unreachable.

        written: empty if the file cannot be read without a numbering.
        """
        own = await self._cells(written, len(written))
        found: dict[tuple[object, ...], Alternative] = {}
        tried = [
            Alternative(options, without, await self._cells(registers, REFUSALS_MAX))
            for options, without, registers in self._alternatives(written)
        ]
        for each in sorted(tried, key=lambda each: each.cost):
            found.setdefault(tuple(cell.meaning for cell in each.cells), each)
        found.pop(tuple(cell.meaning for cell in own), None)
        ranked = sorted(found.values(), key=self._evidence, reverse=True)
        fitting = []
        if best := next((each for each in ranked if _fits(each, own)), None):
            # Plausibility cannot tell these from the best one, so none of them is withheld.
            fitting = [
                each
                for each in ranked
                if each.fit > max(best.fit - 0.5, 0) and 4 * each.faults <= len(each.cells)
            ]
        shows_all = self._settings.compare or not fitting
        others = [e for e in ranked if shows_all and len(e.options) == 1 and e not in fitting]
        return _advice(fitting), _details(own, (fitting + others)[:COLUMNS_MAX], fitting)

    def _evidence(self, alternative: Alternative) -> float:
        cells = alternative.cells
        # A block that the device gives begins and ends with a whole value.
        is_at_edge = any(
            self._words.get(evolve(span, start=span.start + step), ()) is None
            for span in (each.register.span for each in cells if each.words)
            for step in (-1, 1)
        )
        roundness = sum(each.is_round for each in cells) / max(len(cells), 1)
        return 10 * alternative.fit + 5 * roundness + is_at_edge - alternative.cost

    def _alternatives(
        self, written: Sequence[Register]
    ) -> Iterator[tuple[tuple[str, ...], tuple[str, ...], list[Register]]]:
        given = self._settings.notation
        numberings = [None] if written else ["hex"]
        seen = set()
        for numbering, table, order in product(
            (*numberings, *other_numberings(given.numbering)),
            (None, Table.input, Table.holding),
            (None, *ORDERS),
        ):
            named = {"numbering": numbering, "table": table and table.name, "order": order}
            without = tuple(
                each for each in ("table", "order") if named[each] and self._file.states(each)
            )
            notation = evolve(
                given,
                numbering=numbering or given.numbering,
                table=table or given.table,
                order=order or given.order,
            )
            with suppress(ConfigError):
                registers = self._file.registers(notation, without)
                key = tuple((each.span, each.order) for each in registers)
                if key not in seen:
                    seen.add(key)
                    options = tuple(f"{name}={value}" for name, value in named.items() if value)
                    yield options, without, registers

    async def _cells(self, registers: Sequence[Register], refusals: int) -> list[Cell]:
        registers = [each for each in registers if each.span.unit_id not in self._dead]
        unknown = [each for each in registers if not self._words.keys() >= {*each.spans}]
        for unit_id in {each.span.unit_id for each in unknown}:
            await self._read([each for each in unknown if each.span.unit_id == unit_id], refusals)
        cells = []
        for each in registers:
            exponent = self._words[each.exponent] if each.exponent else (0,)
            cells.append(Cell(each, exponent and self._words[each.span], exponent or (0,)))
        return cells

    async def _read(self, registers: Sequence[Register], refusals: int) -> None:
        self._words |= {span: self._words.get(span) for each in registers for span in each.spans}
        queue = plan_blocks(registers, self._settings.block)
        while queue and refusals:
            block = queue.pop(0)
            try:
                words = await self._link.read(block.span, self._settings)
            except Silent:
                return
            except Refused as refusal:
                if refusal.code in SPLITTING and len(block.parts) > 1:
                    queue[:0] = block.halves()
                else:
                    refusals -= 1
            else:
                self._words |= block.divide(words)


def _advice(fitting: Sequence[Alternative]) -> str | None:
    ways = [f"{e} ({first_names([str(cell) for cell in e.cells], 2)})" for e in fitting[:NAMED_MAX]]
    if not ways:
        return None
    wrong = [each.register.sensor.name for each in fitting[0].cells if each.is_wrong]
    rest = f", and correct {first_names(wrong, 3)} as noted below the table" if wrong else ""
    if len(ways) == 1:
        return f"{'most' if wrong else 'all'} values are plausible with {ways[0]}; add it{rest}"
    more = f" or {len(fitting) - len(ways)} more" if len(fitting) > len(ways) else ""
    return f"several options fit, the likeliest first: {' or '.join(ways)}{more}. {_DECIDE}{rest}"


def _fits(alternative: Alternative, own: Sequence[Cell]) -> bool:
    """Most lines are plausible, and the alternative explains more than it disturbs."""
    cells = alternative.cells
    if 4 * alternative.faults > len(cells) or alternative.fit <= 0:
        return False
    if not any(each.is_evidence or each.is_unexplained for each in own):
        # Codes for "no value", as of an inverter at night, look like numbers in another order.
        codes = {each.register.span for each in own if each.value is None}
        is_misread = any(each.is_evidence and each.register.span in codes for each in cells)
        return alternative.fit >= 0.5 and not is_misread and not any(x.is_wrong for x in own)
    pairs = list(zip(own, cells, strict=True))
    mended = sum(old.is_unexplained and new.fit > 0 for old, new in pairs)
    changed = sum(old.is_evidence and old.value != new.value for old, new in pairs)
    is_worse = any(old.is_evidence and new.fit <= 0 for old, new in pairs)
    return mended > 0 and changed <= 2 * mended and not is_worse


def _details(own: list[Cell], columns: list[Alternative], fitting: list[Alternative]) -> Details:
    rows = []
    for at, cell in enumerate(own or (columns[0].cells if columns else ())):
        span = cell.register.span
        raw = " ".join(f"{each:04X}" for each in cell.words or ())
        written = [f"{span.table.name} {span.start}", raw, str(cell)] if own else []
        rows.append([cell.register.sensor.name, *written, *(str(e.cells[at]) for e in columns)])
    letters = ascii_uppercase[: len(columns)]
    notes = [
        f"{letter}: {each}" + (" (fits)" if each in fitting else "")
        for letter, each in zip(letters, columns, strict=True)
    ]
    cells, place = (fitting[0].cells, " in A") if fitting else (own, "")
    notes += [
        f"{each.register.sensor.name}{place}: "
        + ((each.words and other_type(each.register, each.words)) or "check address, type, scale")
        for each in cells
        if each.is_wrong
    ][:COLUMNS_MAX]
    notes.append("? marks an implausible value. none: the device does not give this address.")
    if len(fitting) > 1:
        notes.append(
            "A wrong option can differ only in the last digits. Without a display, look up the "
            "first address and the word order in the manual."
        )
    if not fitting and any(each.is_unexplained for each in own):
        notes.append("No option fixes the whole file. Check type, scale and address of such lines.")
    header = ["name", *(["address", "raw", "as written"] if own else []), *letters]
    return Details("The file under other options", header, rows, "\n".join(notes))
