"""Reads the file of registers: CSV with a header, as a spreadsheet saves it."""

import re
import struct
from collections.abc import Sequence
from fractions import Fraction
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.files import read_bytes
from gossipfl.common.listing import first_names
from gossipfl.common.suggestion import find_closest, suggest
from gossipfl.data.kinds import KINDS, ColumnKind
from gossipfl.data.readers.text.written import read_rows
from gossipfl.data.records.keys import unit_of_key
from gossipfl.errors import ConfigError, StateError
from gossipfl.sources.live.driver import Sensor
from gossipfl.sources.modbus.places import Ambiguous, has_prefix, parse_place, parse_table
from gossipfl.sources.modbus.registers import FLOATS, ORDERS, TYPES, Register, Span, Table

BYTES_MAX: Final = 512 * 1024
REGISTERS_MAX: Final = 1000
# Characters in the title of a column.
TITLE_MAX: Final = 200
# Different faults in one message.
FAULTS_MAX = 12
COLUMNS: Final = (
    *("name", "address", "type", "scale", "unit", "missing", "offset", "table", "unit_id"),
    *("order", "bits", "scale_register", "divisor", "combine", "kind", "size", "comment"),
)
# What manuals and other programs write. "int" and "long" are left out, since their widths vary.
_COLUMN_NAMES: Final = {
    **{"register": "address", "data_type": "type", "missing_code": "missing", "bit": "bits"},
    **{"slave": "unit_id", "slave_id": "unit_id", "word_order": "order", "byte_order": "order"},
    **{"description": "comment", "note": "comment", "notes": "comment", "units": "unit"},
    **{"factor": "scale", "multiplier": "scale", "division_factor": "divisor", "title": "name"},
    **dict.fromkeys(("function", "function_code", "register_type", "input_type"), "table"),
    **dict.fromkeys(("access", "r/w", "rw", "min", "max", "range", "default"), "comment"),
    **dict.fromkeys(("length", "len", "words", "quantity", "count", "registers"), "size"),
    **dict.fromkeys(("res", "mult", "coefficient", "auflösung"), "scale"),
    **dict.fromkeys(("parameter", "variable", "signal", "tag", "label", "bezeichnung"), "name"),
    **dict.fromkeys(("addr", "adresse", "reg", "start", "register_number"), "address"),
    **dict.fromkeys(("datatype", "datentyp", "typ", "format", "size_of_variable"), "type"),
    **dict.fromkeys(("scaling", "scale_factor", "scaling_factor", "resolution", "faktor"), "scale"),
    **dict.fromkeys(("einheit", "uom", "unit_of_measurement", "engineering_unit"), "unit"),
    **{"divider": "divisor", "teiler": "divisor", "fc": "table", "slave_address": "unit_id"},
}
# Titles that stand for the name if no other does, the likeliest first.
_OTHER_NAMES: Final = ("description", "quantity", "measurement", "measurand", "item", "meaning")
_TYPE_NAMES: Final = {
    **{f"{short}{bits}": f"int{bits}" for short in "si" for bits in (8, 16, 32, 48, 64)},
    **{f"{short}{bits}": f"uint{bits}" for short in ("u", "acc") for bits in (8, 16, 32, 48, 64)},
    **{f"int{bits}u": f"uint{bits}" for bits in (8, 16, 32, 64)},
    **{"float": "float32", "real": "float32", "f32": "float32", "word": "uint16", "bit": "bool"},
    **{"double": "float64", "lreal": "float64", "f64": "float64", "dword": "uint32"},
    **{"dint": "int32", "udint": "uint32", "boolean": "bool", "sunssf": "int16"},
    **{"short": "int16", "ushort": "uint16", "single": "float32", "fp32": "float32"},
    **{"enum16": "uint16", "bitfield16": "uint16", "bitfield32": "uint32", "bcd": "bcd16"},
}
# Half of a register: its low byte, or with h its high byte.
_BYTE: Final = re.compile(r"(u?int)8([lh]?)")
_TEXT: Final = re.compile(r"(str|string|ascii|utf-?8|text|char|date_?time)[ (\[0-9\])]*", re.I)
_ORDER_NAMES: Final = {
    **{"AB": "ABCD", "BA": "BADC"},
    **dict(zip(("ABCDEFGH", "GHEFCDAB", "BADCFEHG", "HGFEDCBA"), ORDERS, strict=True)),
}
_NUMBER: Final = re.compile(
    r"[+-]?([0-9]{1,20}/[1-9][0-9]{0,19}|([0-9]{1,40}\.?[0-9]{0,40}|\.[0-9]{1,40})(e[+-]?\d\d?)?)"
)


@frozen
class Notation:
    """What the options say about a whole file. `table` and `order` apply to lines without one.

    has_prefixes: whether the file has an address such as 4x0001.
    """

    numbering: str | None = None
    table: Table | None = None
    order: str | None = None
    has_prefixes: bool = False


class RegisterFile:
    """texts: names of the lines whose type is a text or date.
    ignored: titles of the columns that are not known.
    """

    def __init__(self, path: Path, unit_id: int) -> None:
        self._path = path
        self._unit_id = unit_id
        self._lines: dict[int, dict[str, str]] = {}
        self.texts: list[str] = []
        self.ignored: list[str] = []
        self._faults: list[tuple[int, ConfigError]] = []
        lines = _lines(path)
        number, cells = lines[0] if lines else (0, [])
        names = _meanings(cells)
        if lines and not {"name", "address"} <= set(names):
            unknown = [repr(a[:40]) for a, b in zip(cells, names, strict=True) if b not in COLUMNS]
            raise ConfigError(
                f"{path}, line {number}: begin with a header such as name,address,type,scale,unit. "
                f"No column is the {' or '.join(e for e in COLUMNS[:2] if e not in names)}"
                + (f"; not understood: {first_names(unknown, 12)}" if unknown else "")
            )
        titles = dict(zip(names, cells, strict=True))
        header = self._header(number, cells)
        for number, cells in lines[1:]:
            try:
                if _TEXT.fullmatch((line := _named(header, cells))["type"]):
                    self.texts.append(line["name"])
                else:
                    self._lines[number] = _as_titled(line, titles)
            except ConfigError as error:
                self._faults.append((number, error))
        if not self._lines:
            self._raise(self._faults)
        if not 0 < len(self._lines) <= REGISTERS_MAX:
            raise ConfigError(
                f"{path} has {len(self._lines)} registers. Write the header name,address,type,"
                f"scale,unit, and 1 to {REGISTERS_MAX} lines such as air,0,int16,0.1,°C"
            )

    def _header(self, number: int, cells: list[str]) -> list[str]:
        names = _meanings(cells)
        absent = [each for each in COLUMNS if each not in (*names, "size", "comment")]
        for at, (title, name) in enumerate(zip(cells, names, strict=True)):
            fault = ""
            if name == "gain":
                fault = "vendors multiply or divide by a gain; name the column scale or divisor"
            elif name not in ("", "size", "comment") and name in COLUMNS and name in names[:at]:
                fault = f"{title[:40]!r} is a second column for {name!r}; name one of them comment"
            elif name and name not in COLUMNS:
                if close := find_closest(name[:40], absent, 0.8):
                    fault = f"the column {title[:40]!r} is unknown; did you mean {close!r}?"
                self.ignored.append(title[:40])
            if fault:
                self._faults.append((number, ConfigError(fault)))
        return [each if not each or each in COLUMNS else "comment" for each in names]

    def states(self, column: str) -> bool:
        return any(line[column] for line in self._lines.values())

    def registers(self, notation: Notation, without: tuple[str, ...] = ()) -> list[Register]:
        """Raises ConfigError, which names the line.  without: columns that count as empty."""
        found: list[Register] = []
        faults = list(self._faults)
        sensors: dict[str, Sensor] = {}
        has_prefixes = any(has_prefix(line["address"]) for line in self._lines.values())
        notation = evolve(notation, has_prefixes=has_prefixes)
        for number, line in self._lines.items():
            try:
                register = _register(line | dict.fromkeys(without, ""), self._unit_id, notation)
                name = line["name"]
                if name in sensors and not register.combine:
                    raise ConfigError(f"{name[:40]!r} occurs twice; rename one, or use combine")
                if register.combine and not (
                    found
                    and found[-1].sensor.name == name
                    and found[-1].span.unit_id == register.span.unit_id
                ):
                    raise ConfigError("combine needs the name and unit_id of the line above")
                sensor = sensors.setdefault(name, register.sensor)
                found.append(evolve(register, sensor=sensor))
            except ConfigError as error:
                faults.append((number, error))
        starts = {(each.span.unit_id, each.span.table, each.span.start) for each in found}
        for (number, line), each in zip(self._lines.items(), [] if faults else found, strict=False):
            span = each.span
            inner = {(span.unit_id, span.table, at) for at in range(span.start + 1, span.end)}
            if line["size"] and inner & starts:
                fault = "the size overlaps another line; if it counts bytes, name its column bytes"
                faults.append((number, ConfigError(fault)))
        self._raise(faults)
        return found

    def _raise(self, faults: list[tuple[int, ConfigError]]) -> None:
        """Names all faults at once. One option settles all addresses with several meanings."""
        unclear = [each for each in faults if isinstance(each[1], Ambiguous)]
        others = [each for each in faults if not isinstance(each[1], Ambiguous)]
        lines: dict[str, list[str]] = {}
        for number, error in sorted(others + unclear[:1], key=lambda each: each[0]):
            lines.setdefault(str(error), []).append(str(number))
        told = [f"line {first_names(at, 5)}: {fault}" for fault, at in lines.items()]
        if len(told) > FAULTS_MAX:
            told[FAULTS_MAX:] = [f"and {len(told) - FAULTS_MAX} more faults"]
        if told:
            raise (ConfigError if others else Ambiguous)(f"{self._path}, " + "\n  ".join(told))


def _lines(path: Path) -> list[tuple[int, list[str]]]:
    """The number and the cells of the header, and of each line below it that is no comment."""
    try:
        content = read_bytes(path, BYTES_MAX)
    except StateError as error:
        raise ConfigError(str(error)) from None
    rows = read_rows(content, _count_columns)
    if any("\0" in row.text for row in rows):
        raise ConfigError(f"{path} is no text file; save it as CSV")
    below = [row for row in rows[1:] if not row.text.startswith("#")]
    return [(row.line, row.cells) for row in rows[:1] + below]


def _count_columns(cells: Sequence[str]) -> int:
    """A line that names both required columns wins over all lines that do not."""
    names = {*_meanings([cell[:TITLE_MAX] for cell in cells])}.intersection(COLUMNS)
    return len(COLUMNS) if names >= {"name", "address"} else len(names)


def _meanings(cells: Sequence[str]) -> list[str]:
    """A column with our own name wins over its synonyms, which then count as unknown."""
    titles = [re.sub(r"[ .-]+", "_", each.lower()).strip("_") for each in cells]
    names = []
    for title in titles:
        # "Modbus start address (dec)" is an address.
        bare = re.sub(r"_?[(\[].*", "", title)
        bare = re.sub(r"^(?:(?:modbus|register|start|signal|parameter|variable|tag)_)+", "", bare)
        bare = re.sub(r"_(?:hex|dec)(?:(?:adec)?imal)?$|^(?:hex|dec)_", "", bare)
        is_size = re.fullmatch(
            r"(?:(?:size|length|n[or]|num\w*?)_(?:of_|in_)?)?(?:bytes|regs|registers|words)", bare
        )
        name = _COLUMN_NAMES.get(title) or _COLUMN_NAMES.get(bare, bare or title)
        name = "size" if is_size else name
        names.append(f"other {title}" if name != "comment" and title != name in titles else name)
    for title in _OTHER_NAMES:
        if title in titles and "name" not in names:
            names[titles.index(title)] = "name"
    return names


def _named(header: list[str], cells: list[str]) -> dict[str, str]:
    cells = ["" if each in ("-", "–", "N/A", "n/a") else each for each in cells]
    line = dict.fromkeys(COLUMNS, "") | dict(zip(header, cells, strict=False))
    if any(cells[len(header) :]) or line.get(""):
        raise ConfigError("a cell has no column in the header; write 0.1 for 0,1")
    if any("\n" in cell for name, cell in line.items() if name != "comment"):
        raise ConfigError("a cell has several lines; close its quote")
    return line


def _as_titled(line: dict[str, str], titles: dict[str, str]) -> dict[str, str]:
    """Applies "(hex)" in a title, and a size to "Signed". The size stays only if it is used."""
    if "hex" in titles["address"].lower() and re.fullmatch(r"(?i)[\da-f]{1,4}", line["address"]):
        line["address"] = f"{line['address']}h"
    size = line["size"]
    line["size"] = ""
    form = re.fullmatch(r"(?i)(?:(u)n)?signed(?: int(?:eger)?)?|(u?)int(?:eger)?", line["type"])
    if form and re.fullmatch(r"[1-8]", size):
        bits = int(size) * (8 if "byte" in titles["size"].lower() else 16)
        line |= {"type": f"{form[1] or form[2] or ''}int{bits}", "size": size}
    return line


def _register(line: dict[str, str], unit_id: int, notation: Notation) -> Register:
    if not line["name"]:
        raise ConfigError("the name is empty; write one such as air")
    if line["unit"].isdecimal():
        raise ConfigError("unit is for text such as °C; a device's number belongs into unit_id")
    stated = parse_table(line["table"]) if line["table"] else None
    can_be_bit = not line["bits"] and (not line["type"] or _type(line["type"])[0] == "bool")
    table, start = _place(line["address"], stated, notation, can_be_bit=can_be_bit)
    type, byte = _type(line["type"] or ("bool" if table.has_bits else ""))
    if table.has_bits and (type != "bool" or line["bits"]):
        raise ConfigError(f"{table.name} {start} is a single bit; write the type bool without bits")
    unit_id = parse_unit_id(line["unit_id"]) if line["unit_id"] else unit_id
    span = Span(unit_id, table, start, TYPES[type])
    if span.end > 2**16:
        raise ConfigError(f"a {type} at {start} ends after the last address, 65535")
    if byte and line["bits"]:
        raise ConfigError("bits are counted in the whole register; write the type uint16")
    bits = byte or _bits(line["bits"], type)
    scale = _number(line["scale"] or "1")
    offset = _number(line["offset"] or "0")
    divisor = _number(line["divisor"] or "1")
    if not scale or not divisor:
        raise ConfigError("the scale 0 would erase the value; leave it empty for 1")
    scale = scale / divisor
    exponent = None
    if line["scale_register"]:
        exponent = Span(unit_id, table, _place(line["scale_register"], stated, notation)[1], 1)
    register = Register(
        sensor=Sensor(
            line["name"], line["unit"] or unit_of_key(line["name"]), _kind(line["kind"]), holds=True
        ),
        span=span,
        type=type,
        order=parse_order(line["order"] or notation.order or "ABCD"),
        bits=bits,
        scale=scale,
        offset=offset,
        missing=frozenset(_code(each, type) for each in line["missing"].replace("|", " ").split()),
        exponent=exponent,
        combine=line["combine"].lower(),
    )
    if register.combine not in ("", "add", "sign"):
        raise ConfigError("combine must be add, sign or empty")
    if register.is_switch and (scale != 1 or offset or exponent):
        raise ConfigError("a switch cannot be scaled; leave scale and offset empty")
    return register


def parse_unit_id(text: str) -> int:
    if not re.fullmatch(r"[0-9]{1,3}", text) or int(text) > 255:
        raise ConfigError(f"{text[:20]!r} is no unit id; write a number from 0 to 255")
    return int(text)


def _place(
    text: str, stated: Table | None, notation: Notation, *, can_be_bit: bool = False
) -> tuple[Table, int]:
    numbering = notation.numbering
    among = notation.has_prefixes
    table, start = parse_place(text, stated, numbering, can_be_bit=can_be_bit, among_prefixes=among)
    return (table if stated or table.has_bits else notation.table or table), start


def _type(text: str) -> tuple[str, tuple[int, int] | None]:
    """The type, and its bits if it is half of a register."""
    type = re.sub(r"(?<=\d)[ _-]?bits?$|[ _-]", "", text.lower())
    type = re.sub(r"^(?:(u)n)?signed(?:int(?:eger)?)?(?=\d)", r"\1int", type)
    type = _TYPE_NAMES.get(type, type)
    if byte := _BYTE.fullmatch(type):
        return f"{byte[1]}16", (8, 15) if byte[2] == "h" else (0, 7)
    if type not in TYPES:
        raise ConfigError(f"{text[:20]!r} is no type; write one of {', '.join(TYPES)}")
    return type, None


def parse_order(text: str) -> str:
    order = text.upper().replace(" ", "")
    order = _ORDER_NAMES.get(order, order)
    if order not in ORDERS:
        raise ConfigError(f"{text[:20]!r} is no order; write one of {', '.join(ORDERS)}")
    return order


def _kind(text: str) -> ColumnKind | None:
    kind = next((each for each in KINDS if each == text.lower()), None)
    if text and kind is None:
        raise ConfigError(f"{text[:20]!r} is no kind; {suggest(text, KINDS)}")
    return kind


def _bits(text: str, type: str) -> tuple[int, int] | None:
    if not text:
        return None
    if not type.startswith(("int", "uint", "bool")):
        raise ConfigError(f"a {type} has no single bits; write a type such as uint16")
    # Spreadsheets turn 4-7 into a date, so 4..7 is accepted too.
    found = re.fullmatch(r"([0-9]{1,2})(?:(?:-|\.\.)([0-9]{1,2}))?", text)
    last = 16 * TYPES[type] - 1
    ends = sorted(map(int, (found[1], found[2] or found[1]))) if found else []
    if not ends or ends[1] > last:
        raise ConfigError(f"{text[:20]!r} are no bits; write 3 or 4..7, from 0 to {last}")
    return ends[0], ends[1]


def _number(text: str) -> Fraction:
    if re.fullmatch(r"[+-]?[1-9][0-9]{0,2},[0-9]{3}", text):
        raise ConfigError(
            f"{text} has two meanings; write {text.replace(',', '')} or {text.replace(',', '.')}"
        )
    plain = text.lower().replace(",", ".").replace("−", "-")
    if not _NUMBER.fullmatch(plain):
        raise ConfigError(f"{text[:20]!r} is no number; write one such as 0.1 or 1/60")
    return Fraction(plain)


def _code(text: str, type: str) -> int:
    """The bit pattern of a code. For 16 bits, -1, 65535 and 0xFFFF are the same."""
    size = 1 << 16 * TYPES[type]
    if re.fullmatch(r"0x[0-9a-f]{1,16}", text.lower()):
        code = Fraction(int(text, 16))
    elif type.startswith("float"):
        try:
            value = float("nan") if text.lower() == "nan" else float(_number(text))
            return int.from_bytes(struct.pack(f">{FLOATS[type]}", value))
        except OverflowError:
            code = Fraction(size)
    else:
        code = _number(text)
    if code.denominator != 1 or not -size // 2 <= code < size:
        raise ConfigError(f"a {type} is never {text}; write the missing code before scaling")
    return int(code) % size
