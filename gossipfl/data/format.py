"""How the files of this device are written.

These settings are local and not part of the agreement.

A row such as `1.512;3/4/2026` has several meanings. These decide, in this order: the user's
settings; cells with only one meaning, such as 13/2/2026; what earlier files have shown; rules such
as "commas between semicolons are decimal marks".
"""

import codecs
import math
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, Literal
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import attrs

from gossipfl.common.options import POSITIVE, Pairs
from gossipfl.common.toml import setting
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.day_first import DayFirst
from gossipfl.data.cells.opaque_texts import hidden_among
from gossipfl.data.cells.units import conversion, stated_unit, unit_of_name
from gossipfl.data.cells.words import Names
from gossipfl.data.known_format import NAMES_MAX, NOTHING_KNOWN, KnownFormat
from gossipfl.errors import ConfigError

if TYPE_CHECKING:
    from gossipfl.data.recipe import ColumnRule
    from gossipfl.data.schema import Schema

SEPARATORS: Final = {",": ",", ";": ";", "|": "|", "tab": "\t", "\t": "\t", "blank": " ", " ": " "}


@attrs.frozen(kw_only=True)
class FormatFields:
    """The settings of `FileFormat`. They are settings of a node, and options of all commands and
    functions that read files.
    """

    columns: Pairs = setting(
        (),
        "Name that a column of the cluster has in your files; repeatable. With warmth=temp, your "
        "column temp is the cluster's column warmth. A column that you name here, even as "
        "material=material, has its text values sent to other members without hashing.",
    )
    labels: Pairs = setting(
        (),
        "Meaning of a label in your files, such as 1=open; repeatable. An empty meaning, as in "
        "'test=', leaves out the rows with that label.",
    )
    unit: Pairs = setting(
        (),
        "Unit to convert a column to, such as power=kW; repeatable. Numbers without a unit are "
        "assumed to be in that unit already. If they are in another, name both, as in power=W:kW. "
        "You can also give a factor, as in power=0.001.",
    )
    missing: Pairs = setting(
        (),
        "Number that marks a missing reading in a column, such as temp=-50; repeatable, also for "
        "the same column. With temp= and no number, every number counts as a real reading.",
    )
    separator: str | None = setting(
        None, "Separator between the cells of a file: , ; | tab or blank."
    )
    decimal: Literal[".", ","] | None = setting(None, "Decimal mark in numbers.")
    encoding: str | None = setting(None, "Encoding of text files, such as cp1250.")
    header: int | None = setting(
        None, "Number of the line with the column names. The first line is 1."
    )
    sheet: str | None = setting(None, "Sheet to read from a workbook.")
    day_first: bool | None = setting(None, "Read 3/4/2025 as 3 April.")
    time_zone: str | None = setting(
        None, "Time zone of the times in files, such as Europe/Berlin. Default: the system's."
    )
    rate: float | None = setting(
        None,
        "Sampling rate of a fast signal such as vibration, in rows per second. It applies to "
        "tables, arrays and streams.  [default: from their times]",
        POSITIVE,
        metavar="HZ",
    )
    where: Pairs = setting(
        (),
        "Filter for the rows to read, such as register=import; repeatable. A row must match one "
        "of the given values in each named column.",
    )


@attrs.frozen(kw_only=True)
class FileFormat(FormatFields):
    """Settings that are not given are derived from the file.

    A column whose name in the file is "" is not in the file.
    known: what earlier files have shown, if the settings do not say it. This is no setting.
    before_s: a whole file is loaded only up to this Unix time. This is no setting either.
    sample: whether a long log is loaded only in part; see `readers/sample.py`. "rare" keeps rare
        values. With "blind", no cell decides which rows stay. "start" is the beginning of a text
        file. This is no setting.
    is_of_folder: whether the file is one of many, which can be from before a column was renamed.
    machine_names: choose the lines in a file with the results of several machines.
    Raises ConfigError.
    """

    known: KnownFormat = NOTHING_KNOWN
    before_s: float | None = None
    sample: Literal["", "rare", "blind", "start"] = ""
    is_of_folder: bool = False
    machine_names: tuple[str, ...] = attrs.field(default=(), eq=False)

    def __attrs_post_init__(self) -> None:
        if self.separator is not None and self.separator not in SEPARATORS:
            raise ConfigError(f'a separator is , ; | tab or blank, not "{self.separator[:20]}"')
        if self.decimal not in (None, ".", ","):
            raise ConfigError(f'the decimal mark is . or , and not "{str(self.decimal)[:20]}"')
        for name, unit in self.unit:
            if factor_in(unit):
                continue
            here, _, there = unit.partition(":")
            if not stated_unit(here) or (there and not stated_unit(there)):
                raise ConfigError(
                    f"unit {name[:40]}={unit[:20]}: write one like °C or kWh, or a factor"
                )
            if conversion(stated_unit(here), stated_unit(there)) is None:
                raise ConfigError(f"unit {name[:40]}={unit[:20]}: {here} cannot become {there}")
        for name, code in self.missing:
            try:
                float(code or 0)
            except ValueError:
                raise ConfigError(f"missing {name[:40]}={code[:20]}: not a number") from None
        if self.header is not None and self.header < 1:
            raise ConfigError("header is the number of a line, from 1")
        if self.encoding is not None:
            _check_encoding(self.encoding)
        if self.time_zone is not None:
            _zone(self.time_zone)

    @property
    def left_out(self) -> tuple[str, ...]:
        """The columns that are not read, whether or not the files have them."""
        return tuple(name for name, own in self.columns if not own)

    def own_names(self, schema: "Schema") -> dict[str, str]:
        """The cluster's name of a column -> its name in this device's files.

        Case, blanks and units do not matter in the settings.
        """
        known = Names((*schema.row_columns, *schema.target))
        return {known.find(name) or name: own for name, own in self.columns}

    def left_out_features(self, schema: "Schema") -> tuple[str, ...]:
        """Names of the features from the cluster's columns that this device does not read."""
        own = self.own_names(schema)
        rules = schema.named_rules.items()
        return tuple(x for name, rule in rules if own.get(name) == "" for x in rule.names(name))

    def own(self, names: Iterable[str], schema: "Schema") -> list[str]:
        """The names in this device's files of columns of the cluster."""
        own = self.own_names(schema)
        return [own.get(name, name) for name in names]

    def written_names(self, schema: "Schema") -> dict[str, str]:
        """Like `own_names`, for all columns, with the spelling and the unit of earlier files."""
        renamed = self.own_names(schema)
        names = {name: renamed.get(name) or name for name in (*schema.row_columns, *schema.target)}
        headers = (name for header in self.known.headers for name in header.names)
        find_written = Names((*headers, *dict(self.known.units))).find
        find_own = Names(names.values()).find
        for name, own in names.items():
            written = find_written(own)
            if written and find_own(written) == own:  # it can be another column's name
                names[name] = written
        return names

    def former_names(self, written: Iterable[str]) -> dict[str, str]:
        """For a file that still has the cluster's name of a column: that -> the present name.

        A column that also needs a unit may have had another one then.
        """
        if not self.is_of_folder:
            return {}
        find = Names(written).find
        taken = {find(own) for _, own in self.columns if own}
        renamed = ((find(x), own) for x, own in self.columns if own and not self.has_unit(x))
        return {x: own for x, own in renamed if x and x not in taken and not find(own)}

    def without_foreign_unit(self, name: str) -> str:
        """A unit that only the cluster's name of a column has must not overrule --unit."""
        headers = (each for header in self.known.headers for each in header.names)
        is_own = name in (*headers, *dict(self.known.units), *dict(self.columns).values())
        is_overruled = not is_own and unit_of_name(name) and self.has_unit(name)
        return without_unit(name) if is_overruled else name

    def has_unit(self, column: str) -> bool:
        """Whether the owner has stated the unit or the factor of a column of the cluster."""
        return self._unit_of(column) is not None

    def converts(self, column: str) -> bool:
        """Whether that unit or factor changes the numbers."""
        unit = self._unit_of(column) or ""
        return ":" in unit or factor_in(unit) not in (0.0, 1.0)

    def factor_of(self, column: str) -> float:
        """What the numbers of a column are multiplied by, before any conversion of units."""
        return factor_in(self._unit_of(column) or "") or 1.0

    def _unit_of(self, column: str) -> str | None:
        """A setting can have the cluster's name of the column, or the file's."""
        find = Names((column,)).find
        others = (x for pair in self.columns if any(map(find, pair)) for x in pair)
        find = Names((column, *others)).find
        return next((text for name, text in self.unit if find(name)), None)

    def codes(self, names: Iterable[str]) -> dict[str, list[float]]:
        """The codes for missing readings of those columns that a setting names. NaN: none."""
        own = dict(self.columns)
        find = Names(names).find
        found = dict[str, list[float]]()
        for name, code in self.missing:
            if (column := find(own.get(name, name))) is not None:
                found.setdefault(column, []).append(float(code or "nan"))
        return found

    def after(self, known: KnownFormat) -> FileFormat:
        """The same settings for files after those that have shown this."""
        return attrs.evolve(self, known=self.known.then(known))

    def with_texts(self, texts: Iterable[str], rules: Iterable["ColumnRule"]) -> FileFormat:
        """The same settings, which also know those texts that the rules have as opaque names."""
        hidden = hidden_among((*self.known.texts, *texts), (rule.values for rule in rules))
        is_known = {*hidden} <= {*self.known.texts}
        return self if is_known else self.after(KnownFormat(texts=hidden))

    def known_for(self, schema: "Schema") -> KnownFormat:
        """What is known, as far as it matters to read the columns of this schema."""
        own = self.own_names(schema)
        units = dict(zip(schema.row_columns, (rule.unit for rule in schema.recipe), strict=False))
        units |= dict(zip(schema.target, schema.target_units, strict=False))
        names = (*schema.row_columns, *schema.target)
        usual = {own.get(name, name): units.get(name) or unit_of_name(name) for name in names}
        known = self.known
        find = Names(usual).find
        return attrs.evolve(
            known,
            whole=tuple(name for name in known.whole if find(name)),
            codes=tuple((name, code) for name, code in known.codes if find(name)),
            input_codes=self._input_codes(schema),
            lesson_codes=self._lesson_codes(schema),
            texts=hidden_among(known.texts, (rule.values for rule in schema.recipe)),
            units=tuple(
                (name, unit)
                for name, unit in known.units
                if conversion(unit, usual.get(find(name) or "", "")) != (1.0, 0.0)
            ),
        )

    def _input_codes(self, schema: "Schema") -> tuple[tuple[str, float], ...]:
        """See `KnownFormat`. A setting names all codes of its column."""
        columns = schema.row_columns
        inputs = dict(zip(self.own(columns, schema), columns, strict=True))
        find = Names(inputs).find
        found: dict[str, list[float]] = {}
        for name, code in self.known.codes:
            if own := find(name):
                found.setdefault(own, []).append(code)
        found |= self.codes(inputs)
        pairs = ((inputs[own], code) for own, codes in found.items() for code in codes)
        return tuple(dict.fromkeys(pair for pair in pairs if math.isfinite(pair[1])))[:NAMES_MAX]

    def _lesson_codes(self, schema: "Schema") -> tuple[tuple[str, float], ...]:
        """See `KnownFormat`. A setting names all codes of its column."""
        pairs = self.known.lesson_codes
        names = {name for name, _ in pairs}
        settled = {name for name in names if self.codes(self.own([name], schema))}
        return tuple(pair for pair in pairs if pair[0] not in settled)

    @property
    def date_order(self) -> DayFirst:
        """Whether 3/4/2025 is in April, as far as it is known before a file is read."""
        return DayFirst(self.day_first, self.known.day_first)

    @property
    def zone(self) -> ZoneInfo | None:
        """The time zone, or None for the system's."""
        name = self.time_zone or self.known.time_zone
        return None if name is None else _zone(name)


PLAIN: Final = FileFormat()


def factor_in(unit: str) -> float:
    """The factor that a value of --unit is, or 0."""
    is_number = re.fullmatch(r"[\d.]{1,20}(e[+-]?\d\d?)?", unit) and unit.count(".") < 2
    return float(unit) if is_number and unit.partition("e")[0] != "." else 0.0


def _zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise ConfigError(
            f"{name[:40]!r} is no time zone known here; write one like Europe/Berlin"
        ) from None


def _check_encoding(name: str) -> None:
    """Allows only Unicode and single-byte encodings.

    Others could run code, or expand the text without limit.
    """
    if not re.fullmatch(r"(?i)(utf|cp|windows|latin|iso|koi8|mac|shift|big5|gb|euc)[\w-]*", name):
        raise ConfigError(f"{name[:40]!r} is no text encoding; write one like utf-8 or cp1252")
    try:
        codecs.lookup(name)
    except LookupError:
        raise ConfigError(f"{name[:40]!r} is not known here; write utf-8 or cp1252") from None
