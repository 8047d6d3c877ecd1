"""Tries each form of line, and reports the readings of a stream to a sink."""

import re
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import lru_cache, partial
from typing import Final

from gossipfl.common.addresses import Address
from gossipfl.common.vocabulary.layouts import key_of_quantity
from gossipfl.common.vocabulary.times import names_clock
from gossipfl.data.records.documents.leaves import joined, report_document, report_limit
from gossipfl.data.records.documents.loading import INVALID, TOO_DEEP, load_json
from gossipfl.data.records.keys import unit_of_key, why_no_reading
from gossipfl.data.records.lines.columns import GREETING, TOO_WIDE, Columns, Miscounted
from gossipfl.data.records.lines.framing import (
    CORRUPT,
    LINE_BYTES_MAX,
    VICTRON,
    Framer,
    decode,
    is_overlong,
)
from gossipfl.data.records.lines.influx import INTEGER, split_protocol
from gossipfl.data.records.lines.instruments import VICTRON_UNITS, parse_instrument
from gossipfl.data.records.lines.logs import EPOCH, strip_prefixes
from gossipfl.data.records.lines.names import NAMES_MAX, Names, Senders
from gossipfl.data.records.lines.pairs import (
    headed,
    named,
    parse_pairs,
    parse_words,
    without_repeats,
)
from gossipfl.data.records.lines.patterns import BASES, UNDECIDED, Pattern, covers, propose
from gossipfl.data.records.lines.tables import Tables
from gossipfl.data.records.lines.values import Field, NotUnderstood, in_unit, is_unit, unit_name
from gossipfl.data.records.readings import Details, Readings, Sensor, Value
from gossipfl.data.records.values import TEXT, LeftOut, read_value
from gossipfl.errors import ConfigError

OPTIONS: Final = {
    "names": "Names of bare values, separated by commas. - skips a value.",
    "decimal": "The mark of decimals, point or comma, if numbers such as 1,234 occur.",
    "by": "Keys that tell the sensors of a stream apart, separated by commas. Empty: none.",
    "pattern": "A line with names in braces for its values: T {air} H {wet}. Can be repeated.",
    "end": "What ends a line beside CR and LF: a text such as ; or %04, or a pause such as 50ms.",
    "checksum": "ignore takes frames of VE.Direct and DSMR whose checksum is wrong.",
}
DOCUMENT_CHARS_MAX: Final = 65_536
SHOWN_CHARS: Final = 300
UNREAD_MAX: Final = 20
# Forms of lines that are remembered.
FORMS_MAX: Final = 200
_MARKS: Final = {"": "", ".": ".", "point": ".", ",": ",", "comma": ","}
_DOCUMENT: Final = re.compile(r"(?:([^\W\d][^\s{}\"]*?):? *)?(\{.*|\[\s*\{.*)", re.DOTALL)
_WRONG_CHECKSUM: Final = (
    "a frame has a wrong checksum or none, so it is left out; if all have, check the cable and "
    "the port's settings, or add ?checksum=ignore"
)
_unit_of_key: Final = lru_cache(1024)(unit_of_key)
_LONG_LINE: Final = LeftOut(f"longer than {LINE_BYTES_MAX // 1024} kB")
_LONG_DOCUMENT: Final = LeftOut(f"longer than {DOCUMENT_CHARS_MAX // 1024} kB")
_TORN: Final = "a torn line"
# Lines that are left out for these reasons need no pattern.
_MEANT: Final = (_TORN, "an old line", "a message of the board", "a line of a meter", "a wrong or")
STATES_MAX: Final = 50
_WORDS: Final = re.compile(r"([^\W\d]{1,24}(?: [^\W\d]{1,24}){0,2})[.!]*")
_STATE: Final = re.compile(
    r"(?i)\b(?:on|off|true|false|open(?:ed)?|closed|high|low|motion|pressed|released|idle)$"
    r"|^motion "
)
Shape = tuple[str, ...]
REMEMBERED_LINES: Final = 64
# A device that sends an odd line this often among the remembered ones means it.
REPEATS: Final = 3


class LineReader:
    """Keeps what earlier lines have shown, such as a header, also when a port is opened again.

    readings: number of values and JSON documents that have been reported.
    mark: ends a line beside the usual ends, or b"".
    pause_s: the silence that ends a line, if the user has stated one.
    """

    def __init__(
        self,
        address: Address,
        *,
        lossy: bool,
        is_saved: bool = False,
        is_old: Callable[[str], bool] = lambda _: False,
        clock: Callable[[], float] = lambda: 0.0,
    ) -> None:
        """Raises ConfigError for wrong options.

        lossy: whether the stream can lose bytes.
        is_saved: whether the lines are of a file, which can be from a port or from a program.
        is_old: whether a line with this time of its own is too old to be a reading.
        clock: Unix time, if the lines have just arrived.
        """
        names = address.option("names")
        by = address.option("by")
        given = [each.strip() for each in names.split(",")] if names else []
        kept = [each for each in given if each not in ("", "-")]
        if len(set(kept)) < len(kept):
            raise ConfigError(f"{address.place}: names= has a name twice; give each value its own")
        if (address.option("decimal") or "") not in _MARKS:
            raise ConfigError(f"{address.place}: write decimal=point or decimal=comma")
        if address.option("checksum") not in (None, "ignore"):
            raise ConfigError(f"{address.place}: write checksum=ignore, or leave it out")
        self._verifies = not address.option("checksum")
        self._patterns = [Pattern(text) for name, text in address.options if name == "pattern"]
        self._decimal = _MARKS[address.option("decimal") or ""]
        self._columns = Columns(given, self._decimal)
        self._shapes = Shapes(lossy=lossy or is_saved, may_omit=not lossy)
        self._is_old = is_old
        self._is_first = not lossy
        self._is_victron = False
        self._document = ""
        self._clock = clock
        self._senders, self._names, self._tables = Senders(by), Names(), Tables(self._decimal)
        self._has_names, self._states, self._has_values = bool(given), States(), False
        self._without = (address.option("without") or "").split(",")
        self._unread: dict[str, str] = {}
        self._examples: dict[str, str] = {}
        self._headings: dict[tuple[str, ...], set[str]] = {}
        self._filled: set[str] = set()
        self._miscount = ""
        self.readings = 0
        end = address.option("end") or ""
        pause = re.fullmatch(r"([1-9]\d{0,3}) ?ms", end)
        self.pause_s = int(pause[1]) / 1000 if pause else None
        self.mark = b"" if pause or end in ("\\r", "\\n", "\\r\\n") else end.encode()

    @property
    def has_header(self) -> bool:
        """Whether a header or `names=` names bare values."""
        return self._columns.is_named

    def framer(self) -> Framer:
        return Framer(verifies=self._verifies, mark=self.mark)

    def read(self, line: bytes, sink: Readings) -> None:
        if line.startswith(VICTRON):  # The checksum is any byte.
            self._is_victron = True
            return
        text = decode(line)
        if line == CORRUPT:
            sink.leave_out("frames", "a wrong checksum")
            if not self.readings:
                sink.warn(_WRONG_CHECKSUM)
        elif is_overlong(line):
            self._document = ""
            report_limit(sink, "a line", _LONG_LINE, line[:SHOWN_CHARS].decode(errors="ignore"))
        elif text is None:
            self._document = ""
            sink.leave_out(repr(line[:16])[2:-1], "no text")
        elif text.strip():
            self._names.advance(len(line) - len(line.lstrip()))
            try:
                self._read(text, sink)
            except NotUnderstood as error:
                example = self._example(text[:SHOWN_CHARS])
                sink.leave_out(example, str(error))
                if str(error) == TOO_WIDE and not self.readings:
                    sink.warn(TOO_WIDE)
                if isinstance(error, Miscounted) and not (self.readings or self._miscount):
                    self._miscount = f"names= does not fit; {error} in its place"
                    sink.warn(self._miscount)
                if not str(error).startswith(_MEANT):
                    with suppress(NotUnderstood):  # the example can be a message of the board
                        self._keep_unread(example, str(error))
            self._is_first = self._is_first and text.startswith("#")

    def _keep_unread(self, line: str, reason: str) -> None:
        if len(self._unread) < UNREAD_MAX and line not in self._unread:
            text = strip_prefixes(line).text
            if any(covers(each, text) for each in self._unread.values()):
                return
            # A reason can name a simpler option.
            option = reason.partition("add ?")[2] or propose(text)
            for earlier in [x for x in self._unread if covers(option, strip_prefixes(x).text)]:
                del self._unread[earlier]
            if self._patterns and option == "pattern={v1}":  # It would match all such lines.
                option = "pattern=ITS_FIXED_DIGITS{name}"
            if option:
                self._unread[line] = option

    def details(self) -> Details | None:
        """The lines that gave no reading, each with an option that reads it."""
        if not self._unread:
            return None
        return Details(
            "Lines that are not understood",
            ("line", "option that reads it"),
            [(line.replace("\t", " "), option) for line, option in self._unread.items()],
            "Add an option to the address in quotes, as in 'ADDRESS?pattern=T {air} H {wet}'; "
            "that of - is stdin://. "
            "Name the values in the braces; {} skips any text. "
            + (
                BASES
                if any(UNDECIDED in each for each in self._unread.values())
                else "Write {name:hex} for a hexadecimal value."
            ),
        )

    def _example(self, text: str) -> str:
        """The first line of those that differ only in their numbers."""
        if len(self._examples) >= FORMS_MAX:
            self._examples.clear()
        return self._examples.setdefault(re.sub(r"\d+", "0", text), text)

    def _read(self, line: str, sink: Readings) -> None:
        if self._read_patterns(line, "", sink):
            return
        text, time, tag = strip_prefixes(self._unwrapped(line))
        if self._read_patterns(text, time, sink) or self._read_document(text, time, tag, sink):
            return
        if self._names.take_heading(text):
            sink.leave_out(text, "a heading")
            return
        if re.fullmatch(r"[-=_*+| ]{4,}", text):  # a rule
            self._names.begin("")
            return
        if protocol := split_protocol(text):
            measurement, tags, cells, stamp = protocol
            found = [Field(name, *read_value(cell)) for name, cell in cells.items()]
            if tags or stamp or (len(cells) > 1 and measurement.islower() and not time):
                before = ".".join([measurement, *(tags[key] for key in sorted(tags))])
                self._report(found, before, stamp or time, sink)
                return
        if self._read_state(text, time, tag, sink):
            return
        if (row := None if self._has_names else self._tables.parse(text)) is not None:
            self._report(row, tag, time, sink)
        elif (fields := self._fields(text, bool(time))) is not None:
            self._report_line(fields, tag, time, sink)
        elif self._columns.offer_header(text, is_first=self._is_first):
            self._names.offer(text)
            sink.leave_out(self._example(text[:SHOWN_CHARS]), "a header or a greeting")
            if len(re.findall(r"\d[\d.]+", text)) > 1 and not self._columns.is_named:
                self._keep_unread(self._example(text[:SHOWN_CHARS]), "")
        else:
            self._names.offer(text)
            raise NotUnderstood("not understood")

    def _read_state(self, text: str, time: str, tag: str, sink: Readings) -> bool:
        """Beside other readings, words are messages. After a header, `on` is a row."""
        columns = self._columns
        states = self._states
        is_row = columns.has_offer and not states.has_begun and not columns.only_name
        if self._has_values or self._patterns or (columns.is_named and not columns.only_name):
            return False
        if (is_row and text.lower() in ("on", "off", "true", "false")) or (
            value := states.parse(text)
        ) is None:
            return False
        self._unread.clear()
        self._report([Field(columns.only_name or "state", value)], tag, time, sink)
        self._has_values = False
        return True

    def _unwrapped(self, line: str) -> str:
        """Without the signs that begin and end a frame, as in `$1 2 3;`."""
        if self.mark and not line.startswith("{"):
            return re.sub(r"^[$#@!<(\[*]", "", line.removesuffix(self.mark.decode())).strip()
        return re.sub(r"^\$([-+\d].*);$", r"\1", line)

    def _read_patterns(self, text: str, time: str, sink: Readings) -> bool:
        for pattern in self._patterns:
            if fields := pattern.parse(text, self._decimal):
                self._report(fields, "", time, sink)
                return True
        return False

    def _report_line(self, fields: list[Field], tag: str, time: str, sink: Readings) -> None:
        if fields[0].name == "column1" and len(fields) == 1 and self._names.awaits_value:
            # A sketch has printed the name on a line of its own.
            own = named(self._names.take_label(), "0", "")
            fields = [Field(own.name, fields[0].value, fields[0].unit or own.unit)]
        elif fields[0].name.endswith("column1"):
            if self._patterns:
                raise NotUnderstood("no pattern matches")
            if not all(self._is_unwanted(each.name) for each in fields):
                sink.warn(
                    "the values have no names, so they are column1, column2 and so on; "
                    "add ?names=NAME,NAME to the address"
                )
        self._report(fields, tag, time, sink, by_unit=fields[0].name not in ("weight", "net"))

    def _is_unwanted(self, name: str) -> bool:
        return any(fnmatchcase(name, each) for each in self._without)

    def _fields(self, text: str, had_time: bool) -> list[Field] | None:
        """None for a line without values."""
        text = re.sub(r"^([-+]) +(?=[\d.,]+ *[^\W\d]+$)", r"\1", text)  # a padded amount
        is_row = self._columns.is_named and not re.search(r"[^\W\d] *[:=]|^\$|\d\(", text)
        found = None if is_row and not self._columns.only_name else parse_instrument(text)
        if found and found[0].name == "weight" and self._columns.only_name:
            stated = named(self._columns.only_name, "0", "")
            return [in_unit(found[0]._replace(name=stated.name), stated.unit)]
        if found is None and not is_row:
            found = self._pairs(text)
        if found is None:
            found = self._columns.parse(text, had_time=had_time)
        if found is None:
            found = parse_instrument(text) or parse_words(text, self._decimal)
            if found and self._is_victron:
                found = [each._replace(unit=VICTRON_UNITS.get(each.name, "")) for each in found]
            if found and len(found) > 1 and self._shapes.is_torn(found):
                raise NotUnderstood(_TORN)
        return without_repeats(found) if found else None

    def _pairs(self, text: str) -> list[Field] | None:
        pairs = parse_pairs(text, self._decimal)
        if pairs is None:
            return None
        fields = [f._replace(name=joined(label, f.name)) for f, label in zip(*pairs, strict=True)]
        fields = without_repeats(fields)
        if self._shapes.is_torn(pairs.fields):
            raise NotUnderstood(_TORN)
        if any(pairs.labels):
            return fields
        names = [each.name for each in fields]
        values = [each.name for each in fields if not isinstance(each.value, LeftOut)]
        names = headed(names, values, partial(self._heads, names))
        return [each._replace(name=name) for each, name in zip(fields, names, strict=True)]

    def _heads(self, names: list[str], heading: str) -> bool:
        """Whether the same names have followed another heading."""
        if len(self._headings) >= FORMS_MAX:
            self._headings.clear()
        own = tuple(each.removeprefix(f"{heading} ") for each in names)
        others = self._headings.setdefault(own, set())
        if len(others) < 2:
            others.add(heading)
        return len(others) > 1

    def _read_document(self, text: str, time: str, tag: str, sink: Readings) -> bool:
        """Whether the line is JSON, or a part of a document of several lines."""
        if self._document and re.match(r'["}\]\d-]|[{\[]$|\t', text):
            text = self._document + text
        self._document = ""
        found = _DOCUMENT.fullmatch(text)
        if found is None or re.match(r'\{\w+="', found[2]):  # labels of Prometheus
            return False
        is_open = text.count("{") + text.count("[") > text.count("}") + text.count("]")
        if is_open and ("\n" in text or found[2] in ("{", "[")) and len(text) < DOCUMENT_CHARS_MAX:
            self._document = f"{text}\n"
            return True
        document = _LONG_DOCUMENT if len(text) >= DOCUMENT_CHARS_MAX else load_json(found[2])
        if document in (_LONG_DOCUMENT, TOO_DEEP):
            report_limit(sink, "a document", document)
            return True
        if document == INVALID and '":' in text:  # Other lines in braces need a pattern.
            sink.leave_out(self._example(text[:SHOWN_CHARS]), INVALID.reason, str(document.raw))
            return True
        if isinstance(document, LeftOut):
            raise NotUnderstood(document.reason)
        name = joined(tag, (found[1] or "").replace("/", "."))
        if isinstance(document, dict):
            plain = [Field(k, v) for k, v in document.items() if isinstance(v, str | int | float)]
            name = joined(name, self._senders.name_of(plain, sink))
            time = time or _own_time(plain)
            document = {k: v for k, v in document.items() if not self._senders.is_key(k)}
        self._check_age(time)
        report_document(sink, document, name, self._clock())
        self._has_values = True
        self.readings += 1
        return True

    def _report(
        self, fields: list[Field], before: str, time: str, sink: Readings, *, by_unit: bool = False
    ) -> None:
        self._check_age(time or _own_time(fields))
        sender = self._senders.name_of(fields, sink)
        # A line of ids heads the lines below it. A model or a board's own address does not.
        is_of_ids = all(self._senders.is_key(each.name) or _is_time(each) for each in fields)
        if sender and is_of_ids and not re.search("(?i)model|mac", fields[-1].name):
            self._names.begin(sender)
        for field in map(_with_number, _of_long_table(fields)):
            name = joined(joined(before, sender), field.name) or "value"
            value = field.value
            if field.name == "value" and sender[:1].isalpha():
                name = joined(before, sender)
            if isinstance(value, str) and not isinstance(read_value(value)[0], str):
                value = TEXT
            if _is_time(field):
                sink.leave_out(field.name, "a time")
            elif self._senders.is_key(field.name):
                sink.leave_out(field.name, "an id or a name")
            elif (reason := why_no_reading(field.name, value, self._clock())) and not (
                field.unit and reason == "an id or a name"
            ):
                sink.leave_out(name, reason)
            elif isinstance(value, LeftOut):
                sink.leave_out(name, value.reason)
            elif value is None and sender and self._columns.is_named and name not in self._filled:
                sink.leave_out(field.name, "empty for some sensors")
            else:
                if sender and len(self._filled) < NAMES_MAX:
                    self._filled.add(name)
                name = self._names.name_of(name, field.unit, by_unit=by_unit)
                sink.put(Sensor(name, field.unit or _unit_of_key(field.name)), value)
                if not self.readings:
                    sink.withdraw(_WRONG_CHECKSUM)
                    sink.withdraw(self._miscount)
                self.readings, self._has_values = self.readings + 1, True
                if isinstance(value, float) and not self._is_unwanted(name):
                    self._names.watch(name, value, sink)

    def _check_age(self, time: str) -> None:
        if time and self._is_old(time):
            raise NotUnderstood("an old line")


def _is_time(field: Field) -> bool:
    if field.name in ("t", "column1") and isinstance(field.value, float):
        return bool(re.fullmatch(EPOCH, f"{field.value:.0f}"))
    return names_clock(field.name)


def _with_number(field: Field) -> Field:
    """Reads `"4ms"` and `200i`. They stay text until now, because `"4B"` can name a sender."""
    text = field.value
    if not isinstance(text, str) or why_no_reading(field.name, text):
        return field
    if INTEGER.fullmatch(text):
        return field._replace(value=float(text[:-1]))
    value, unit = read_value(text)
    return Field(field.name, value, unit) if unit and isinstance(value, float) else field


def _own_time(fields: Sequence[Field]) -> str:
    values = [each.value for each in fields if _is_time(each)]
    return " ".join(f"{each:.0f}" if isinstance(each, float) else str(each) for each in values)


def _of_long_table(fields: list[Field]) -> list[Field]:
    """In `name=air value=3.1 unit=°C`, the fields describe one reading."""
    by_name = {each.name.lower(): each for each in fields}
    if "value" not in by_name:
        return fields
    label_key = key_of_quantity(by_name, "line") or ""
    label = by_name[label_key].value if label_key else ""
    own = by_name["value"]
    unit = str(by_name.get("unit", Field("", "")).value or "")
    label = f"{label:.15g}" if isinstance(label, float) else str(label or "")
    has_unit = is_unit(unit)
    named_unit = unit_name(unit) if has_unit else ""
    one = Field(label or own.name, own.value, own.unit or named_unit)
    used = ("value", "unit" if has_unit else "", label_key)
    return [one, *(each for key, each in by_name.items() if key not in used)]


class States:
    """Recognises devices that print only words, such as `open` or `Motion detected`.

    has_begun: whether a line has been a state.
    """

    def __init__(self) -> None:
        self._seen: set[str] = set()
        self.has_begun = False

    def parse(self, line: str) -> Value:
        """None for other lines. Unusual words can be a greeting, so they count once they repeat."""
        found = _WORDS.fullmatch(line)
        if found is None or (GREETING.search(found[1]) and not self.has_begun):
            return None
        value = read_value(found[1])[0]
        if not isinstance(value, bool | str):
            return None
        self.has_begun |= found[1] in self._seen or bool(_STATE.search(found[1]))
        if len(self._seen) < STATES_MAX:
            self._seen.add(found[1])
        return value if self.has_begun else None


class Shapes:
    """Recognises lines that have lost bytes and still parse, by comparing them with earlier lines.

    The names of recent lines.

    lossy: whether bytes can be lost. A pipe loses none.
    may_omit: whether the lines can be those of a program, which may omit some names.
    """

    def __init__(self, *, lossy: bool, may_omit: bool) -> None:
        self._lossy = lossy
        self._may_omit = may_omit
        self._recent: deque[Shape] = deque()
        self._whole: set[Shape] = set()

    def is_torn(self, fields: Sequence[Field]) -> bool:
        shape = tuple(field.name for field in fields)
        self._remember(shape)
        unit = fields[-1].unit
        # In "a=1 b=2 cu", the beginning of a name looks like a unit.
        if len(unit) > 1 and any(n.startswith(unit) for each in self._whole for n in each):
            shape += (unit,)
            self._remember(shape)
        if shape in self._whole:
            return False
        is_rare = self._recent.count(shape) < REPEATS
        if is_rare and any(self._is_part(shape, e) for e in self._whole):
            return True
        self._whole.add(shape)
        return False

    def _remember(self, shape: Shape) -> None:
        self._recent.append(shape)
        if len(self._recent) > REMEMBERED_LINES:
            oldest = self._recent.popleft()
            if oldest not in self._recent:
                self._whole.discard(oldest)

    def _is_part(self, shape: Shape, whole: Shape) -> bool:
        # Devices with one pair on each line send all their names before they repeat one.
        if len(whole) == 1 and (self._recent.count(whole) < 2 or not self._lossy):
            return False
        strangers = [name for name in shape if name not in whole]
        if not strangers:
            return not self._may_omit and len(shape) < len(whole)
        stranger, *others = strangers
        is_alone = len(shape) == 1 and not self._lossy
        is_joined = any(stranger.startswith(n) and stranger[len(n) :] in whole for n in whole)
        is_piece = is_joined or any(_is_piece(stranger, name) for name in whole)
        return not others and not is_alone and is_piece


def _is_piece(stranger: str, name: str) -> bool:
    """Whether a name has lost its beginning or end, or follows the remains of another line."""
    is_glued = len(name) > 2 and stranger.endswith(name) and stranger[-len(name) - 1].isalpha()
    return is_glued or name.endswith(stranger) or name.startswith(stranger)
