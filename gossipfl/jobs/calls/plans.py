"""Finds what the names in a row mean to a model, once for each set of names."""

from typing import Final, NamedTuple

from gossipfl.data.cells.words import Names
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.conversion import Conversion
from gossipfl.data.preprocessing.named_rows import (
    conversion_of,
    find_bare_unit,
    find_change,
    own_inputs,
)
from gossipfl.data.records.documents.layouts import time_key
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import DataError
from gossipfl.jobs.calls.cells import Lane, Slots
from gossipfl.jobs.calls.limits import TEXT_MAX, UNFIT, Refusal

# Spellings of the inputs that are remembered.
SPELLINGS_MAX: Final = 16
# The same for sets of names, by their size: each name counts with its characters and NAME_SIZE.
# Programs that leave out missing readings have many sets.
PLANNED_MAX: Final = 500_000
NAME_SIZE: Final = 32


class Spelling:
    """The key that rows have for each column of a schema, if they have that column.

    texts: (column, its slots) for each category.
    """

    def __init__(self, keys: tuple[str, ...], schema: Schema, given: FileFormat) -> None:
        self.lanes = [
            Lane(key, rule, find_bare_unit(key, name, rule, given))
            for key, (name, rule) in zip(keys, schema.named_rules.items(), strict=True)
        ]
        self.texts = [(place, Slots(x)) for place, x in enumerate(self.lanes) if x.rule.values]
        self._schema = schema
        self._given = given
        self._latest: tuple[Scale | None, Conversion] | None = None

    def conversion(self, scale: Scale | None) -> Conversion:
        """Any thread can ask. Raises Refusal."""
        latest = self._latest
        if latest is None or latest[0] is not scale:
            keys = [lane.key for lane in self.lanes]
            try:
                latest = scale, conversion_of(keys, self._schema, self._given, scale)
            except DataError as error:
                raise Refusal("readings", str(error), UNFIT) from None
            self._latest = latest
        return latest[1]


class Plan(NamedTuple):
    """lanes: those that the rows have.  keys: for each column of the schema, or else None.

    ignored: the keys that are no inputs.
    """

    lanes: list[Lane]
    keys: list[str | None]
    ignored: list[str]
    spelling: Spelling


class Plans:
    """All threads can use it.  known: the plans that it remembers."""

    def __init__(self, schema: Schema, given: FileFormat) -> None:
        self.known: dict[tuple[str, ...], Plan] = {}
        has_clock = any(rule.kind == "clock" for rule in schema.rules)
        self.needs_times = has_clock or bool(given.known.steps)
        self._schema = schema
        self._given = given
        self._rules = schema.named_rules
        self._inputs = own_inputs(schema, given)
        self._own_names = given.own_names(schema)
        self._spellings: dict[tuple[str, ...], Spelling] = {}
        self._checked: dict[str, str] = {}  # the last key of each column whose unit suits
        self._size = 0

    def find(self, keys: tuple[str, ...]) -> Plan:
        """Raises Refusal."""
        if (plan := self.known.get(keys)) is not None:
            return plan
        plan = self._make(keys)
        size = sum(map(len, keys)) + NAME_SIZE * (len(keys) + len(self._rules))
        if self._size + size > PLANNED_MAX:
            self.known = {}
            self._size = 0
        self._size += size
        self.known[keys] = plan
        return plan

    def _make(self, keys: tuple[str, ...]) -> Plan:
        written = Names(key for key in keys if len(key) <= TEXT_MAX or key in self._inputs)
        found: list[str | None] = []
        spelled = []
        for name in self._rules:
            own = self._own_names.get(name, name)
            key = written.find(own) if own in self._inputs else None
            if key is not None and (key == own or key not in self._inputs):
                if self._checked.get(name) != key:
                    self.change_of(key, name)
                    self._checked[name] = key
            else:
                key = None
            found.append(key)
            spelled.append(key or own)
        used = {*found}
        if self.needs_times:
            used.add(time_key(dict.fromkeys(keys)))
        ignored = [key for key in keys if key not in used]
        spelling = self._find_spelling(tuple(spelled))
        lanes = [lane for lane, key in zip(spelling.lanes, found, strict=True) if key is not None]
        return Plan(lanes, found, ignored, spelling)

    def _find_spelling(self, keys: tuple[str, ...]) -> Spelling:
        if (spelling := self._spellings.get(keys)) is None:
            if len(self._spellings) >= SPELLINGS_MAX:
                self._spellings = {}
                self.known = {}  # they would keep the spellings
                self._size = 0
            spelling = self._spellings[keys] = Spelling(keys, self._schema, self._given)
        return spelling

    def change_of(self, key: str, name: str) -> tuple[float, float]:
        """Factor and shift from a reading with this key to the cluster's column. Raises Refusal."""
        try:
            return find_change(key, name, self._rules[name], self._given)
        except DataError as error:
            raise Refusal(f"readings.{key}", str(error), UNFIT) from None
