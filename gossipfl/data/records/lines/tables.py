"""Parses tables with one sensor or device in each line, as ipmitool, smartctl and df print them."""

import re
from typing import Final

from gossipfl.common.vocabulary.layouts import key_of_quantity, key_of_value
from gossipfl.common.vocabulary.names import name_words
from gossipfl.data.records.lines.pairs import named
from gossipfl.data.records.lines.values import NUMBER, Field, is_unit, unit_name
from gossipfl.data.records.values import TEXT, LeftOut

_ABSENT: Final = re.compile(r"(?i)n/?a|no reading|disabled|not readable")
_AMOUNT: Final = re.compile(rf"({NUMBER}) *(.*?)(?: *\(.*\)| / .*)?")
_BESIDE: Final = LeftOut("beside the reading in a table")
NAMES_MAX: Final = 2000


class Tables:
    def __init__(self, decimal: str) -> None:
        self._decimal = decimal
        self._has_bars = False
        self._header: list[str] = []
        self._counts: dict[str, int] = {}

    def parse(self, line: str) -> list[Field] | None:
        """None for other lines, and no field for a header. Raises NotUnderstood."""
        has_bars = "|" in line
        if re.search(r"[^\W\d] *=|: .*:", line) or (has_bars and ":" in line):
            return None
        if has_bars:
            cells = [cell.strip() for cell in line.strip("|").split("|")]
        else:
            cells = line.replace("Mounted on", "Mounted").split()
        is_padded = " |" in line if has_bars else "  " in line
        wide = re.split(r"  +", line)
        # A name, words such as "OK", and a value with its unit
        last = _AMOUNT.fullmatch(wide[-1])
        is_plain = len(wide) > 2 and not re.search(r"[\d:]", "".join(wide[1:-1]))
        if is_plain and not has_bars and ":" not in line and last and is_unit(last[2]):
            return self._without_header(wide)
        if not is_padded or len(cells) < 2:
            return None
        if not any(re.fullmatch(NUMBER, c.split(" ")[0]) or _ABSENT.fullmatch(c) for c in cells):
            if has_bars and not _places(cells):
                return None
            if len(cells) > 2 or has_bars:
                self._header = cells
                self._has_bars = has_bars
                self._counts = {}
            return [] if _places(cells) else None
        header = self._header if has_bars == self._has_bars else []
        if places := _places(header):
            cells = cells if has_bars else line.split(None, len(header) - 1)
            if len(cells) != len(header):
                return None
            units = (c for h, c in zip(header, cells, strict=True) if h.lower()[:4] == "unit")
            return self._reading(cells, *places, next(units, ""))
        return self._without_header(cells) if has_bars else self._of_device(header, cells)

    def _without_header(self, cells: list[str]) -> list[Field] | None:
        """The name is first. The reading has a unit, or comes second."""
        amounts = [_AMOUNT.fullmatch(cell) for cell in cells]
        # "04h" is the number of a sensor.
        with_unit = [n for n, a in enumerate(amounts) if n and a and a[2] != "h" and is_unit(a[2])]
        is_named = re.search(r"[^\W\d]", cells[0]) and not re.fullmatch(NUMBER, cells[0])
        if not is_named or len(with_unit) > 1 or (len(cells) > 2 and all(amounts[1:])):
            return None
        if with_unit:
            return self._reading(cells, 0, with_unit[0], "")
        if re.fullmatch(r"[\dA-F]{2}h", cells[1]):
            return self._reading(cells, 0, len(cells) - 1, "")
        unit = cells[2] if len(cells) > 2 else ""
        return None if _AMOUNT.fullmatch(unit) else self._reading(cells, 0, 1, unit)

    def _reading(self, cells: list[str], name_at: int, value_at: int, unit: str) -> list[Field]:
        name = self._distinct(cells[name_at])
        text = cells[value_at]
        amount = _AMOUNT.fullmatch(text)
        field = Field(name, TEXT)
        if amount:
            field = named(name, f"{amount[1]} {amount[2]}", self._decimal or ".")
        elif _ABSENT.fullmatch(text):
            field = Field(name, None)
        if is_unit(unit) and unit != "ns":  # ipmitool's "no status"
            field = field._replace(unit=unit_name(unit))
        others = [
            c for n, c in enumerate(cells) if n not in (name_at, value_at) and c[:1].isdigit()
        ]
        return [field, Field("limits, ids and other numbers", _BESIDE)] if others else [field]

    def _distinct(self, name: str) -> str:
        """Servers have several sensors called "Temp". A table restarts at its first name."""
        if name == next(iter(self._counts), None) or len(self._counts) > NAMES_MAX:
            self._counts = {}
        count = self._counts[name] = self._counts.get(name, 0) + 1
        return name if count == 1 else f"{name}_{count}"

    def _of_device(self, header: list[str], cells: list[str]) -> list[Field] | None:
        """A name, and a value below each heading."""
        label, *values = cells
        names = header[: len(values)] if label.endswith(":") else header[1:]
        if len(names) != len(values) or len(values) < 2 or not re.match(r"[^\W\d]|/", label):
            return None
        if not re.match(NUMBER, values[0]) or not re.match(NUMBER, values[1]):
            return None
        label = self._distinct(label.strip(":/").replace("/", "."))
        fields = []
        for name, text in zip(names, values, strict=True):
            name = f"{label}.{name}"
            is_number = re.fullmatch(rf"{NUMBER}\D*", text)
            fields.append(named(name, text, self._decimal) if is_number else Field(name, TEXT))
        return fields


def _places(header: list[str]) -> tuple[int, int] | None:
    """Of the name and the reading, if a header has both."""
    words = [name_words(cell) for cell in header]
    name = key_of_quantity(words, "printed")
    value = key_of_value(words, "printed")
    return (words.index(name), words.index(value)) if name and value else None
