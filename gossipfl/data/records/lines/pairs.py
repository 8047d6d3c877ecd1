"""Parses lines in which each value has a name.

`split_pairs` finds the names for all readers. A stream's line is understood completely, or not at
all. Files and fast signals are more lenient, because they compare a line with all others.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache
from itertools import chain, islice
from typing import Final, NamedTuple

from gossipfl.common.vocabulary.conditions import names_state
from gossipfl.common.vocabulary.names import split_unit
from gossipfl.data.cells.units import find_unit, quantity_of
from gossipfl.data.records.keys import why_no_reading
from gossipfl.data.records.lines.logs import MOMENT
from gossipfl.data.records.lines.values import (
    NUMBER,
    UNIT,
    Field,
    NotUnderstood,
    in_unit,
    is_unit,
    parse_value,
    unit_name,
)
from gossipfl.data.records.values import TEXT, LeftOut


class Pair(NamedTuple):
    """Its parts as they are written.  label: the words that head it, as in "Gyro: x=1", or ""."""

    label: str
    name: str
    text: str


class Pairs(NamedTuple):
    """labels: for each field the word that heads it, as in "Gyro: x=1 y=2", or ""."""

    fields: list[Field]
    labels: list[str]


PREFIX_WORDS: Final = 8
FORMS_MAX: Final = 256
# In the form of a line, each number is its place, written in these bold digits of Unicode.
_PLACES: Final = "".join(map(chr, range(0x1D7CE, 0x1D7D8)))
_TO_PLACE: Final = str.maketrans("0123456789", _PLACES)
# The digits of names, times and dates belong to the form.
_DIGITS: Final = re.compile(rf"((?<!\w)(?<!\d[-:/])\d++(?![-:/]\d)|[{_PLACES}]++)")
# Of a value and the next name. It bounds the time that the patterns take.
PART_CHARS_MAX = 250
TEXT_CHARS_MAX = 2000
_NAME: Final = re.compile(
    # Of names with a digit first, only rails and codes: the others are the remains of a value.
    r"(?:[+/]?[^\W\d]|@|[-+]?\d+(?:\.\d+)? ?V)[^:=,;|\t\"{}]{0,59}"
    r"|[\da-fA-F][\da-fA-F-]{11,}|\d[A-Z]\d"
)
# Within these, a colon separates no pair. "Sensor 1:21.5" has no time.
_WHOLE: Final = re.compile(
    rf"\"[^\"]*\"|(?:(?<=[:= ,;|\t])|^)"
    r"(?!(?<=[^\W\d] )(?:\d:\d++(?!:)|\d\d:\d\d[\d.%]))"
    rf"(?:(?:[\da-fA-F]{{2}}:){{5,7}}[\da-fA-F]{{2}}|{MOMENT.pattern})"
    r"|([:=]>?)"
)
_MARK: Final = re.compile(r" *(?:[;|\t&]|,(?!\d)|(?<!\d),| [-/] (?=\D))[ ,;|\t]*")
_AMOUNT: Final = rf"(?:{NUMBER}|(?i:nan|inf|ovf))"
# Several values with units can follow one name: 21 °C 70 °F
_WITH_UNIT: Final = re.compile(rf"{_AMOUNT} ?{UNIT}")
_BETWEEN: Final = re.compile(r"(?<=\D)(?:,? +(?:[~/] )?|/)\(?(?=[-+]?\d)")
# Limits and other remarks behind a value: 45 °C (high = 80 °C)
_REMARK: Final = re.compile(
    r"(?<=\d)([^\d:=,;|(\[]{0,12}?) +(\([^\W\d][^()]*\)|\[[^\[\]]*\])(?! *[:=])(?:  +sensor = .*)?"
)
# Most values are such numbers, which no rule for codes, lists or units has to see.
_USUAL: Final = re.compile(r"-?[0-9]{1,9}(?:\.[0-9]{1,9})?")
_LISTED: Final = re.compile(r"(?<![-+.\w])[-+.\deE]++[,; ] ?")
_LAST_NUMBER: Final = re.compile(r"[-+]?\d[-+.\deE]* ")
_LIST: Final = re.compile(r"[(\[]?([-+.\deE]+(?:(?:, ?| +)[-+.\deE]+)+)[)\]]?")
# Units that can also be the first word of a name.
_WORDS: Final = {"in", "min", "grad", "sec", "amp", "bar"}
_PLAIN: Final = re.compile(rf"{_AMOUNT}{UNIT}?|ON|OFF")
_GLUED: Final = re.compile(r"[#$]?(?:[A-Za-z][-+]?\d+(?:\.\d+)?[ ,;]?){2,}")
_MESSAGE: Final = re.compile(r"(?i)^\w+(?:ing|ed) |\b(?:in|for|to|at|after|every|wait|took)\b")
# Other ways to write a pair
_SPELLINGS: Final = (
    (re.compile(r"(?<=[^\W\d]) +(?:->|-) +(?=[-+]?\d\S*(?: \S+)?$)"), ":"),  # air -> 3
    (re.compile(r"^([^.]+)\.{4,} (?=\S)"), r"\1:"),  # air...... 3
    (re.compile(r"(?<=\w)\[([-+]?[\d.]+)\](?= +\w|$)"), r":\1"),  # air[3]
    (re.compile(r"^/dev/(\w+): [^:]+:"), r"\1:"),  # /dev/sda: MODEL: 35°C
)


def parse_pairs(line: str, decimal: str) -> Pairs | None:
    """The values of `split_pairs`, or None. Raises NotUnderstood."""
    pairs, remarks = split_pairs(line)
    found = Pairs([], [])
    for label, name, text in pairs:
        fields = _fields(_name(name), text, decimal)
        found.fields.extend(fields)
        found.labels.extend([label and _name(label)] * len(fields))
    for remark in remarks[:1]:
        found.fields.append(Field(re.sub(r"[-+]?\d[\d.]*", "…", remark), LeftOut("a remark")))
        found.labels.append("")
    return found if pairs else None


def split_pairs(line: str, *, is_lenient: bool = False) -> tuple[list[Pair], list[str]]:
    """Of `a:1,b:2`, `a=1 b=2` or `Temp: 21.5 °C  Humidity: 40%`, and the remarks with numbers.

    No pair if the line has no colon or equals sign. Raises NotUnderstood.
    is_lenient: whether texts can be longer, and lists of numbers of any length.
    """
    remarks = [found[2] for found in _REMARK.finditer(line) if re.search(r"\d", found[2])]
    # In "Sensor 1 (x=1, y=2)", the brackets have the values.
    if re.search(r"[:=]", re.split(r"[(\[]", line.lstrip("["))[0]):
        line = _REMARK.sub(r"\1", line)
    else:
        remarks = []
    for other, usual in _SPELLINGS:
        line = other.sub(usual, line)
    cuts = [found.span(1) for found in _WHOLE.finditer(line) if found[1]]
    if not cuts:
        return [], []
    starts = [0, *(end for _, end in cuts)]
    ends = [*(start for start, _ in cuts), len(line)]
    first, *middle, last = (line[a:b].strip() for a, b in zip(starts, ends, strict=True))
    parts = (_LISTED.sub("", x) if is_lenient else x for x in (first, *middle, last))
    if max(map(len, parts)) > (TEXT_CHARS_MAX if is_lenient else PART_CHARS_MAX):
        raise NotUnderstood("not understood")
    *heads, name = _MARK.split(re.sub(r"^\[([\w .-]+)\] *(?=.)", r"\1,", first))
    if len(heads) > 1:
        raise NotUnderstood("not understood")
    label = _checked(heads[0]) if heads else ""
    found = list[Pair]()
    text: str | None
    for part in (*middle, None):
        if part is None:
            text = re.sub(r"[ ,;|\t]+$|(?<=[^\d.])\.$", "", last)
            following = ""
        else:
            text, following = _split(part)
        if text is None:
            label = _checked(name)
        else:
            found.append(Pair(label, _checked(name), text))
        name = following
    return found, remarks


def find_pairs(line: str) -> tuple[str, list[Pair]]:
    """The words that a logger has written before the pairs of a line, and the pairs, if any.

    Lines that differ only in their numbers are split once, because a signal has thousands a second.
    """
    parts = _DIGITS.split(line.replace("\0", " "))
    form = _form if len(line) <= TEXT_CHARS_MAX else _form.__wrapped__
    before, *texts = form(tuple(parts[::2])).format(*parts[1::2]).split("\0")
    return before, [*map(Pair, texts[::3], texts[1::3], texts[2::3], strict=False)]


@lru_cache(FORMS_MAX)
def _form(fixed: tuple[str, ...]) -> str:
    """A format string for the result of `find_pairs`.  fixed: the texts between the numbers."""
    line = fixed[0] + "".join(str(at).translate(_TO_PLACE) + x for at, x in enumerate(fixed[1:]))
    found = [line]
    for word in islice(re.finditer(r"\S+", line), 1 + PREFIX_WORDS):
        with suppress(NotUnderstood):
            found = [
                line[: word.start()],
                *chain(*split_pairs(line[word.start() :], is_lenient=True)[0]),
            ]
            break
    escaped = "\0".join(found).replace("{", "{{").replace("}", "}}")
    return re.sub(f"[{_PLACES}]+", lambda place: f"{{{int(place[0])}}}", escaped)


def split_values(text: str) -> list[str]:
    """The values behind one name: a list of numbers, several amounts with units, or one text."""
    if not re.search("[ ,/]", text):
        return [text]
    if listed := _listed(text):
        return listed
    amounts = [each.rstrip(")") for each in _BETWEEN.split(text)]
    return amounts if len(amounts) > 1 and all(map(_WITH_UNIT.fullmatch, amounts)) else [text]


def _listed(text: str) -> list[str]:
    listed = _LIST.fullmatch(text)
    # "21,5" is one number, and "1 234" and "1,234,567" can be one.
    one = r"[-+]?[\d.]+,\d+|\d+ \d{3}\S*|[1-9]\d{0,2}(?:,\d{3})+(?:\.\d+)?"
    return re.split(r", ?| +", listed[1]) if listed and not re.fullmatch(one, text) else []


def headed(
    names: Sequence[str], values: Sequence[str], is_known: Callable[[str], bool]
) -> list[str]:
    """In "Rotation X: 1, Y: 2", the first word belongs to all names.

    values: those names that have one.  is_known: whether other lines show that it is a heading.
    """
    heading = names[0].rpartition(" ")[0]
    # In "Temp in: 3, Temp out: 4", each name is complete.
    if not heading or all(each.startswith(heading) for each in values):
        return [*names]
    own = [each.removeprefix(f"{heading} ") for each in names]
    is_heading = is_known(heading) or max(map(len, own)) <= 1 or heading[-1].isdecimal()
    return [f"{heading}.{each}" if each else heading for each in own] if is_heading else [*names]


def _split(part: str) -> tuple[str | None, str]:
    """The value of a pair, and the name of the next one. No value if the last name was a label."""
    quoted = re.fullmatch(r"(\"[^\"]*\")[ ,;|\t]+(.*)", part)
    if quoted:
        return quoted[1], quoted[2]
    marks = list(_MARK.finditer(part))
    name = part[marks[-1].end() :] if marks else ""
    # In "acc: 1, 2, 3 gyro: 4", no mark stands before the name.
    if marks and not (_LAST_NUMBER.match(name) and not _NAME.match(name)):
        return part[: marks[-1].start()], name
    wide = re.fullmatch(r"(.*\S) {2,}(\D.*)", part)
    if wide:
        return wide[1], wide[2]
    words = part.split(" ")
    if len(words) == 1:
        return None, part
    used = 1
    while used < len(words) - 1 and _belongs_to_value(words[used]):
        used += 1
    return " ".join(words[:used]), " ".join(words[used:])


def _belongs_to_value(word: str) -> bool:
    if word.lower() in _WORDS:
        return word == "bar"
    is_letter = len(word) == 1 and not find_unit(word)
    return not word.isalpha() or (is_unit(word) and not is_letter)


def _checked(name: str) -> str:
    _name(name)
    return name


@lru_cache(1024)
def _name(text: str) -> str:
    text = re.sub(r"^(?:the )| is$", "", text.strip(" '\""), flags=re.IGNORECASE)
    if not _NAME.fullmatch(text):
        raise NotUnderstood("not understood")
    return " ".join(text.split())


def named(name: str, text: str, decimal: str) -> Field:
    """A field whose unit follows its name or its value. Raises NotUnderstood."""
    if MOMENT.fullmatch(text):
        return Field("time", text)
    value, unit = parse_value(text, decimal)
    if text == "OL" and names_state(name):  # A UPS is "on line".
        return Field(name, text)
    bare, behind = split_unit(name)
    # In "Current (A)" and "Current (B)", the letters can be phases.
    if len(behind) == 1 and behind in "ABC" and unit:
        return Field(name, value, unit)
    if is_unit(behind) and (len(behind) > 1 or find_unit(behind)):
        return in_unit(Field(bare, value, unit), unit_name(behind))
    return Field(name, value, unit)


@lru_cache(1024)
def _of_name(name: str) -> Field:
    return named(name, "0", "")


def _fields(name: str, text: str, decimal: str) -> list[Field]:
    if decimal != "," and _USUAL.fullmatch(text):
        bare = _of_name(name)
        return [Field(bare.name, float(text), bare.unit)]
    if re.fullmatch(r"\"[^\"]*\"|(?:[\da-fA-F]{2}:){5,7}[\da-fA-F]{2}|[\da-fA-F-]{12,}", text) and (
        not re.fullmatch(rf"\"?{NUMBER}\"?", text)
    ):
        return [Field(name, text.strip('"'))]
    is_no_reading = why_no_reading(name, 0.0)
    if is_no_reading and not re.fullmatch(rf"[-+]?\d+(?:\.\d+)? ?{UNIT}?|[\w-]*", text):
        return [Field(name, text)]
    if re.fullmatch(r"[^\W\d]+(?: [^\W\d]+)+", text) and not text.lower().startswith("nan "):
        return [Field(name, text if names_state(name) else TEXT)]
    if listed := _listed(text):
        return [named(f"{name}.{place}", cell, ".") for place, cell in enumerate(listed, 1)]
    text = re.sub(r"(?<=\S) +\([^\W\d]\D{2,}\)$", "", text)  # a remark, as in "on (manual)"
    # A printer's "210 /215" is a temperature and its target, and 120/80 are two pressures.
    if two := re.fullmatch(rf"({NUMBER}) ?/ ?({NUMBER})( ?{UNIT})?", text):
        return [named(f"{name}.{n}", two[n] + (two[3] or ""), decimal) for n in (1, 2)]
    fields = [named(name, each, decimal) for each in split_values(text)]
    if len({each.unit for each in fields}) < len(fields):
        return [each._replace(name=f"{each.name}.{n}") for n, each in enumerate(fields, 1)]
    return fields


def without_repeats(fields: list[Field]) -> list[Field]:
    """Leaves out a value that a line repeats in another unit. Raises NotUnderstood."""
    first: dict[str, Field] = {}
    kept = []
    for field in fields:
        known = first.setdefault(field.name, field)
        if known is not field and field.name != "time":
            if known.unit == field.unit:  # Two lines have become one.
                raise NotUnderstood("a name twice in a line")
            if quantity_of(known.unit) == quantity_of(field.unit) != "":
                repeat = LeftOut("the same in another unit")
                kept.append(Field(f"{field.name} [{field.unit}]", repeat))
                continue
        kept.append(field)
    return kept


def parse_words(line: str, decimal: str) -> list[Field] | None:
    """Names and values without a sign between them: `temp 21.5 hum 40`, or a name, a tab and a
    value. None for other lines.
    """
    cells = re.split(r"[\t;]|,(?!\d)|(?<!\d),|(?<=\d),(?=\d+[.,])", line.rstrip(",;\t"))
    if len(cells) == 2 and "\t" in line and re.fullmatch(r"[^\W\d][\w#]{0,15}", cells[0]):
        is_plain = re.fullmatch(rf"{NUMBER}|ON|OFF|On|Off|-+", cells[1])
        return [named(cells[0], cells[1], decimal)] if is_plain else None
    glued = re.findall(r"([A-Za-z])([-+]?\d+(?:\.\d+)?)", line)
    # "A0 A1" and "T1,H1" are headers.
    if _GLUED.fullmatch(line) and ("." in line or len(glued) > 4 > len(cells) + line.count(" ")):
        return [named(name, text, decimal) for name, text in glued]
    words = [word for cell in cells for word in cell.split()]
    found: list[Field] = []
    while words:
        at = next((n for n, word in enumerate(words) if _PLAIN.fullmatch(word)), 0)
        name = " ".join(words[:at])
        (text, *words) = words[at:]
        if words and is_unit(words[0]) and not (len(words) > 1 and re.match(_AMOUNT, words[1])):
            size = 2 if len(words) > 1 and is_unit(" ".join(words[:2])) else 1
            text = " ".join([text, *words[:size]])
            words = words[size:]
        if not 0 < at <= 4 or not _NAME.fullmatch(name):
            return None
        field = named(_name(name).replace("/", "."), text, decimal)
        # Without a unit, several words before a number are a message.
        is_sure = field.unit or name.endswith(" is") or "\t" in line
        if at > 1 and (_MESSAGE.search(name) or not is_sure):
            return None
        found.append(field)
    return found or None
