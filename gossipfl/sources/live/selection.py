"""Decides which sensors of an address are used, and how their columns are named."""

import re
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Final

from gossipfl.common.addresses import Address
from gossipfl.common.vocabulary.kinds import names_diagnostic
from gossipfl.common.vocabulary.names import name_words
from gossipfl.common.vocabulary.quantities import names_direction
from gossipfl.data.cells.machines import UNNAMED, belongs, is_of_sibling, without_machine
from gossipfl.data.cells.unit_table import METERED
from gossipfl.data.cells.units import quantity_of, stated_unit, unit_of_name
from gossipfl.data.kinds import ColumnKind
from gossipfl.sources.live.driver import Sensor, TopicName, Value
from gossipfl.sources.live.names import loose, spellings
from gossipfl.sources.live.tracks import printable

NAME_LENGTH_MAX: Final = 120
# Beginnings of names without the machine's that are read nevertheless, because a key of their JSON
# can have it. Beyond this number, the other topics of a large broker are skipped.
UNDECIDED_MAX: Final = 500
OTHER_MACHINE: Final = "of another machine"


class Selection:
    """Applies `only`, `without`, `prefix` and the machine's name.

    machine: None selects all sensors.
    rank: above 1, the number at the end of its columns; see `assign_ranks`.
    """

    def __init__(
        self,
        address: Address,
        machine: str | None,
        others: Sequence[str] = (),
        borrowed: Sequence[str] = (),
    ) -> None:
        """others: the other machines.  borrowed: sensors to select without the machine's name."""
        self._owns_all = bool(address.option("machine"))
        self.machine = machine
        self.rank = 1
        # `fridge_2_air` has the name of `fridge`, but belongs to `fridge 2`.
        self._longer = [each for each in others if machine and belongs(each, machine)]
        self._borrowed = {form for each in borrowed for form in spellings(loose(each))}
        self._prefix = address.option("prefix") or ""
        if self._prefix[-1:].isalnum():
            self._prefix += "."
        self.only = _patterns(address, "only")
        self._without = _patterns(address, "without")
        self._undecided: set[int] = set()

    def borrow(self, names: Iterable[str]) -> None:
        """Select the sensors with these whole names, although they lack the machine's."""
        self._borrowed |= {*map(loose, names)}

    def full_name(self, name: str) -> str:
        return printable(self._prefix + name, NAME_LENGTH_MAX) or UNNAMED

    def column(self, name: str) -> str:
        full = self.full_name(name)
        return without_machine(full, self.machine) if self.machine else full

    def refusal(self, sensor: Sensor) -> str | None:
        """Why a sensor is not used, or None."""
        if not self._is_own(self.full_name(sensor.name), sensor.places):
            return OTHER_MACHINE
        if self._matching(self._without, sensor.name, _places(sensor)):
            return "named by without="
        if self.only and not self._matching(self.only, sensor.name, _places(sensor)):
            return "not named by only="
        return None

    def _is_own(self, name: str, places: Sequence[str]) -> bool:
        if not self.machine or self._owns_all or loose(name) in self._borrowed:
            return True
        is_taken = any(belongs(name, each, places) for each in self._longer)
        return not is_taken and belongs(name, self.machine, places)

    def is_named(self, sensor: Sensor) -> bool:
        """Whether `only` names this very sensor, as `*.battery` does and `room2*` does not."""
        last = name_words(sensor.name).rpartition(" ")[2]
        patterns = self._matching(self.only, sensor.name, _places(sensor))
        return any(last in name_words(each).split() for each in patterns)

    def matches(self, pattern: str, sensor: Sensor) -> bool:
        """pattern: as in `only`."""
        return bool(self._matching([pattern], sensor.name, _places(sensor)))

    def wants(self, start: str, places: Sequence[str]) -> bool:
        """False if no sensor whose name begins like this is used."""
        if not (self.machine or self.only or self._without):
            return True
        if self._matching(self._without, start, places):
            return False
        forms = self._forms(start, places)
        full = self.full_name(start)
        heads = [_key(each).partition("*")[0] for each in self.only]
        can_match = any(a.startswith(b) or b.startswith(a) for a in forms for b in heads)
        is_machine = self.machine is not None and self.column(start) == UNNAMED
        if heads and not can_match and not is_machine:
            return False
        if not self.machine or self._is_own(full, places):
            return True
        if any(each.startswith(f"{loose(full)}.") for each in self._borrowed):
            return True
        if is_of_sibling(full, self.machine):
            return False
        if len(self._undecided) < UNDECIDED_MAX:
            self._undecided.add(hash(start))
        return hash(start) in self._undecided

    def _forms(self, name: str, places: Sequence[str]) -> set[str]:
        """Users copy names from tables with and without prefix and machine."""
        forms = (name[:NAME_LENGTH_MAX], self.full_name(name), self.column(name))
        return {_key(each) for each in (*forms, *places)}

    def _matching(self, patterns: Sequence[str], name: str, places: Sequence[str]) -> list[str]:
        """The patterns that match the name or a place, or their beginning up to a dot."""
        if not patterns:
            return []
        # `*.state` is about names, and must not match all topics of ESPHome.
        plain = self._forms(name, [each for each in places if not isinstance(each, TopicName)])
        with_topics = plain | {*map(_key, places)}
        return [
            pattern
            for pattern in patterns
            for glob in [re.sub(r"[\[?]", r"[\g<0>]", _key(pattern))]
            for forms in [with_topics if "/" in pattern else plain]
            if any(fnmatchcase(form, glob) or fnmatchcase(form, f"{glob}.*") for form in forms)
        ]


def _places(sensor: Sensor) -> tuple[str, ...]:
    return (*sensor.places, *map(TopicName, sensor.topics))


def _key(text: str) -> str:
    return loose(text)[:NAME_LENGTH_MAX]


def _patterns(address: Address, option: str) -> list[str]:
    given = ",".join(value for name, value in address.options if name == option)
    return [each.casefold() for each in given.split(",") if each.strip()]


def kind_of(sensor: Sensor, column: str, value: Value) -> ColumnKind | None:
    """The kind that the driver states, or that name, unit and first value show."""
    if sensor.kind is not None:
        return sensor.kind
    quantity = quantity_of(stated_unit(sensor.unit) or unit_of_name(column))
    number = value if isinstance(value, float | int) else 0.0
    if sensor.unit == "dBm" or names_diagnostic(column, quantity, number):
        return "diagnostic"
    if quantity == "angle" or (sensor.unit in ("", "°", "deg") and names_direction(column)):
        return "angle"
    return "total" if quantity in METERED else None
