"""Passes values to the sink, by the rules for retained messages and for offline devices."""

import time
from collections.abc import Callable, Collection, Iterable
from typing import Final

import attrs
from attrs import define

from gossipfl.common.vocabulary.conditions import names_mode, names_occurrence, sense_of_name
from gossipfl.common.vocabulary.quantities import suggests_measurement
from gossipfl.data.cells.words import MISSING_NUMBERS
from gossipfl.data.records.keys import SECRET, unit_of_key, why_no_reading
from gossipfl.data.records.values import LeftOut, Quantity, read_value, sample_of
from gossipfl.sources.live.driver import Sensor, Sink, Value
from gossipfl.sources.mqtt.inherited import OFFLINE, REMOVED, Inheritance
from gossipfl.sources.mqtt.route import EVENT, Describe, Trait

COLUMNS_MAX: Final = 20_000
# One in this number more is kept for the sensors that the node needs.
SPARE_PART: Final = 100
OFFLINE_MAX: Final = 20_000
# Descriptions and scopes of one column.
_SOURCES_MAX: Final = 40
BAD_QUALITY: Final = "its quality is bad"
_NOTHING: Final = Trait()
_UNSET: Final = LeftOut("")


@define(eq=False)
class Column:
    """own: what its family or the general rules say. It is decided by the first value.

    told: topic of a description -> what that says.
    trait: both together.
    raw: the latest leaf, which is read again when a description arrives after it.
    is_live: a reading has arrived since the connection, or its device, came up.
    is_plain: numbers go to the sink as they are.
    is_ended: the sink has been told that the value is missing. It can have one from a former run.
    probe: `Route.name` and `Identities.probe_of`, if firmware can renumber its probe.
    stated_s: see `Sensor`.
    """

    sensor: Sensor
    owner: str
    own: Trait | None = None
    is_general: bool = False
    is_decided: bool = False
    told: dict[str, Trait] | None = None
    trait: Trait = _NOTHING
    scopes: tuple[str, ...] = ()
    raw: object = _UNSET
    value: Value = None
    is_live: bool = False
    is_plain: bool = False
    is_shown: bool = False
    has_words: bool = False
    is_ended: bool = False
    related: tuple[str, ...] = ()
    probe: tuple[str, ...] = ()
    stated_s: float | None = None


class Columns:
    """keeps: whether a name is read although a rule leaves it out.

    retained: the topics of descriptions that the broker is known to retain.
    """

    def __init__(self, sink: Sink, keeps: Callable[[str], bool]) -> None:
        self._sink = sink
        self._keeps = keeps
        self._columns: dict[str, Column] = {}
        self._watching: dict[str, list[Column]] = {}
        self._offline: set[str] = set()
        self._held: dict[Column, None] = {}
        self._off_at_s: dict[Column, float] = {}
        self._now_s = 0.0
        self.inheritance = Inheritance()
        self.retained = set[str]()
        self._gone_offline: set[str] = set()  # since the last `settle`

    def find(self, name: str, owner: str) -> Column | None:
        """The column with this name, which can be new. None beyond the limit."""
        column = self._columns.get(name)
        if column is None and self._has_room(name):
            probe = self.inheritance.probes.get(name, ())
            column = self._columns[name] = Column(Sensor(name), owner, probe=probe)
        return column

    def _has_room(self, name: str) -> bool:
        """A flood of names must not lock out a sensor that the node needs."""
        beyond = len(self._columns) - COLUMNS_MAX
        return beyond < 0 or (beyond < COLUMNS_MAX // SPARE_PART and self._sink.uses(Sensor(name)))

    def is_needed(self, column: Column) -> bool:
        """Whether the sink keeps its sensor, or it has a description or a retained value."""
        return bool(column.told) or column in self._held or self._sink.has(column.sensor.name)

    def forget_unneeded(self, spared: Collection[Column]) -> None:
        """Their next values make them anew."""
        kept = [each for each in self._columns.values() if each in spared or self.is_needed(each)]
        self._columns = {each.sensor.name: each for each in kept}
        self._watching = {}
        for column in kept:
            for scope in column.scopes:
                self._watching.setdefault(scope, []).append(column)

    def decide(
        self, column: Column, describe: Describe | None, raw: object, beside: Collection[str]
    ) -> None:
        """Applies the family's table, or else the general rules.  beside: its message's keys."""
        if raw is None and column.own is not None:
            return
        name = column.sensor.name
        found = read_value(raw)[0]
        value = str(raw) if isinstance(found, LeftOut) else found
        own = describe(name, value, beside) if describe else None
        column.is_general = own is None
        column.is_decided = raw is not None
        if own is None:
            reason = why_no_reading(name, value, time.time())
            unit = "" if reason or isinstance(value, bool) else unit_of_key(name, beside)
            own = Trait(unit, reason=reason) if reason or unit else _NOTHING
        column.own = own
        column.has_words |= names_mode(name)
        self._merge(column, raw)

    def tell(self, column: Column, origin: str, trait: Trait | None, *, exists: bool) -> None:
        """Adds, replaces or removes what the topic `origin` says about a column."""
        told = column.told or {}
        before = (column.sensor, column.trait)
        if trait is None:
            told.pop(origin, None)
        elif origin in told or len(told) < _SOURCES_MAX:
            told[origin] = trait
        column.told = told
        self._merge(column)
        if trait is None and not told:
            self.end(column)
        elif not column.is_live:
            if column.raw is not _UNSET or (exists and not column.trait.reason):
                self._held[column] = None
        elif before != (column.sensor, column.trait):
            self._read_again(column)

    def watch(self, column: Column, scopes: Iterable[str]) -> None:
        for scope in scopes:
            if scope not in column.scopes and len(column.scopes) < _SOURCES_MAX:
                column.scopes += (scope,)
                self._watching.setdefault(scope, []).append(column)

    def put(self, column: Column, raw: object) -> None:
        """A reading. It counts also if the device is said to be offline, as that may be old."""
        column.raw = raw
        column.is_live = True
        if column.trait.reason:
            return
        if column.trait.off_s is not None:
            self._put_pulse(column, column.trait.off_s)
            return
        if type(raw) is Quantity and raw.unit == column.sensor.unit:
            raw = raw.raw
        if column.is_plain and (type(raw) is float or type(raw) is int):
            column.value = float(raw) if abs(raw) < 1e300 else None
            self._sink.put(column.sensor, column.value)
            return
        value = self._read(column)
        trait = column.trait
        if not isinstance(value, LeftOut):
            column.value, column.is_shown, column.is_ended = value, True, value is None
            column.is_plain |= type(value) is float and not (_computes(trait) or trait.words)
            if value is None:
                self._sink.miss(column.sensor, _why_missing(column.raw))
            else:
                self._sink.put(column.sensor, value)

    def _put_pulse(self, column: Column, off_s: float) -> None:
        """Such sensors share a topic with others, whose payloads say nothing about them."""
        value = self._read(column)
        if isinstance(value, bool):
            column.value, column.is_shown = value, True
            self._sink.put(column.sensor, value)
            self._off_at_s.pop(column, None)
            if value == column.trait.words[0][1]:
                self._off_at_s[column] = self._now_s + off_s

    def advance(self, now_s: float) -> None:
        """Switches off what has been on for its time."""
        self._now_s = now_s
        for column in [each for each, at_s in self._off_at_s.items() if at_s <= now_s]:
            del self._off_at_s[column]
            if isinstance(column.value, bool) and column.trait.off_s is not None:
                column.raw, column.value = column.trait.words[1]
                self._sink.put(column.sensor, column.value)

    def refresh(self, column: Column) -> None:
        """A message without its key shows that a sensor with `expire_after` is alive."""
        if column.value is not None:
            self._sink.put(column.sensor, column.value)

    def hold(self, column: Column, raw: object, stated_s: float | None) -> None:
        """A value of unknown age. It waits for `settle`, as its unit and status can follow it."""
        if not column.is_live:
            column.raw = raw
            column.stated_s = stated_s
            self._held[column] = None

    def settle(self) -> None:
        """Old numbers reveal their columns. Old switches and modes count, unless offline."""
        held = self._held
        self._held = {}
        for column in held:
            if column.is_live:
                continue
            value = None if column.raw is _UNSET else self._read(column)
            if isinstance(value, LeftOut) or column.trait.reason:
                continue
            column.is_shown = True
            is_past = column.trait.off_s is not None and value == column.trait.words[0][1]
            self._sink.reveal(column.sensor, value)  # so that it is known to be old
            if self.is_offline(column):
                self._miss(column, OFFLINE)
            elif isinstance(value, bool | str) and not (is_past or self._is_repeat(column, value)):
                column.value = value
                old = attrs.evolve(column.sensor, is_retained=True, stated_s=column.stated_s)
                self._sink.put(old, value)
        self._end_inherited()

    def _is_repeat(self, column: Column, value: Value) -> bool:
        """A retained copy of the last value must not postpone its `expire_after`."""
        if column.value is None and not column.is_ended:
            column.value = self.inheritance.value_of(column.sensor.name)
        return column.trait.valid_s is not None and value == column.value

    def _end_inherited(self) -> None:
        def is_described(name: str) -> bool:
            return name in self._columns and bool(self._columns[name].told)

        if self._gone_offline:
            self.inheritance.end_offline(self._gone_offline)
            self._gone_offline.clear()
        for name in self.inheritance.end_removed(self._now_s, is_described):
            if (column := self._columns.get(name)) and not column.is_live:
                self.end(column, REMOVED)

    def end(self, column: Column, why: str = "its topic no longer has it") -> None:
        """Its value is missing from now on."""
        column.raw = _UNSET
        column.is_live = False
        self._miss(column, why)

    def retire(self, column: Column) -> None:
        """Its values have other names from now on."""
        column.raw, column.value, column.is_live, column.is_shown = _UNSET, None, False, False
        self._held.pop(column, None)
        self._sink.retire(column.sensor.name)

    def set_online(self, scope: str, is_online: bool) -> None:
        if is_online and scope not in self._offline:
            return
        if is_online:
            self._offline.remove(scope)
        elif len(self._offline) < OFFLINE_MAX:
            self._offline.add(scope)
            self._gone_offline.add(scope)
        for column in self._watching.get(scope, ()):
            if column.trait.sleeps:
                continue
            if is_online:
                if column.raw is not _UNSET:
                    self._held[column] = None
            elif column.is_live:
                self.end(column, OFFLINE)
            else:
                self._miss(column, OFFLINE)

    def is_offline(self, column: Column) -> bool:
        return not column.trait.sleeps and not self._offline.isdisjoint(column.scopes)

    def has_readings(self, scope: str, beside: Collection[Column]) -> bool:
        return any(each.is_live and each not in beside for each in self._watching.get(scope, ()))

    def is_down(self, scope: str) -> bool:
        return scope in self._offline

    def forget_values(self) -> None:
        """A new connection gets all that the broker has retained again."""
        self._offline.clear()
        self.inheritance.reconnected()
        for column in self._columns.values():
            column.raw = _UNSET
            column.is_live = False

    def _miss(self, column: Column, why: str) -> None:
        is_untold = column.is_shown and not (column.is_ended or column.trait.reason)
        if column.value is not None or is_untold:
            column.value, column.is_ended = None, True
            self._sink.miss(column.sensor, why)

    def _read_again(self, column: Column) -> None:
        value = self._read(column)
        if isinstance(value, LeftOut):
            self._miss(column, value.reason or column.trait.reason)
        elif (value, type(value)) != (column.value, type(column.value)) or column.trait.off_s:
            self.put(column, column.raw)
        else:
            self._sink.reveal(column.sensor)

    def _merge(self, column: Column, raw: object = _UNSET) -> None:
        """Descriptions are applied in the order of their topics, so their arrival is irrelevant."""
        trait = column.own or _NOTHING
        told = column.told or {}
        # A value as it is sent has priority over what a template computes from it.
        for origin in sorted(told, key=lambda each: (told[each].formula is None, each)):
            other = told[origin]
            # A unit shows that a value which is called `time` or `Id` is a measurement.
            is_overruled = column.is_general and other.unit and trait is column.own
            trait = _merged(trait, other, "" if is_overruled else trait.reason)
            self.watch(column, other.scopes)
        pulses = {each.words for each in told.values() if each.off_s is not None}
        if len(pulses) > 1:  # a receiver with a code for each remote sensor
            trait = attrs.evolve(trait, reason=EVENT, off_s=None)
        name = column.sensor.name
        if self._keeps(name) and trait.reason not in ("", SECRET):
            trait = attrs.evolve(trait, reason="")
        if trait.reason != column.trait.reason and trait.reason:
            self._sink.leave_out(name, trait.reason, sample_of(raw))
        column.trait = trait
        column.is_plain = False
        column.sensor = Sensor(
            *(name, trait.unit, trait.kind),
            places=trait.places,
            valid_s=trait.valid_s,
            sense=trait.sense or sense_of_name(name),
            hardware=trait.hardware,
            cycle=column.sensor.cycle,
            topics=column.sensor.topics,
            measured_s=column.sensor.measured_s,
            is_sample=column.sensor.is_sample,
            is_invalid=column.sensor.is_invalid,
            memo=(
                () if trait.sleeps else column.scopes,
                tuple(each for each in told if each in self.retained),
                column.related,
                column.probe,
            ),
        )

    def _read(self, column: Column) -> Value | LeftOut:
        """The value of the latest leaf. Updates the unit, if the leaf has one."""
        trait = column.trait
        raw = column.raw
        if trait.reason:
            return _UNSET
        value, unit = read_value(raw)
        text = raw.raw if isinstance(raw, Quantity) else raw
        if trait.words:
            spelling = f"{value:g}" if isinstance(value, float) else str(text).strip('"').lower()
            value = dict(trait.words).get(spelling, value)
        if trait.formula is not None and value is not None:
            value = read_value(
                trait.formula.apply(text.raw if isinstance(text, LeftOut) else text)
            )[0]
            value = float(f"{value:.12g}") if isinstance(value, float) else value
            unit = unit if trait.formula.keeps_scale else ""
        if isinstance(value, float):
            if trait.factor != 1:
                return float(f"{value * trait.factor:.12g}")
            if unit and unit != column.sensor.unit:
                column.sensor = attrs.evolve(column.sensor, unit=unit)
            return value
        if isinstance(value, LeftOut) and not column.is_shown:
            self._sink.leave_out(column.sensor.name, value.reason, sample_of(raw))
            return value
        is_number = column.sensor.unit or column.is_plain
        if isinstance(value, LeftOut) or (isinstance(value, str) and is_number):
            return None
        is_mode = column.has_words or trait.has_modes or trait.kind == "state"
        if isinstance(value, str) and not is_mode and _is_no_number(value, column.sensor.name):
            return None
        column.has_words |= isinstance(value, str) and not trait.words
        has_modes = trait.has_modes or (column.has_words and not trait.words)
        is_mode = isinstance(value, bool) and isinstance(text, str) and has_modes
        return str(text).strip('"') if is_mode else value


def _computes(trait: Trait) -> bool:
    return trait.factor != 1 or trait.formula is not None


def _merged(trait: Trait, other: Trait, reason: str) -> Trait:
    """What `other` says replaces what is known."""
    only_rounds = other.formula is not None and other.formula.keeps_scale
    scaling = other if other.unit or (_computes(other) and not only_rounds) else trait
    return Trait(
        unit=scaling.unit,
        factor=scaling.factor,
        formula=scaling.formula or (None if _computes(scaling) else other.formula),
        kind="diagnostic" if trait.kind == "diagnostic" else other.kind or trait.kind,
        reason=other.reason or reason,
        words=other.words or trait.words,
        has_modes=other.has_modes or trait.has_modes,
        sleeps=trait.sleeps,
        places=other.places or trait.places,
        reset=other.reset or trait.reset,
        off_s=other.off_s if other.words else trait.off_s,
        valid_s=other.valid_s or trait.valid_s,
        sense=other.sense or trait.sense,
        hardware=other.hardware or trait.hardware,
    )


def _is_no_number(word: str, name: str) -> bool:
    """Whether a word, before any other value, stands for a number. Python writes `None` for one."""
    if word.lower() not in MISSING_NUMBERS:
        return False
    key = name.rpartition(".")[2]
    is_none = word in ("none", "NONE") and not suggests_measurement(key)
    return not is_none and not (word.lower() == "none" and names_occurrence(key))


def _why_missing(raw: object) -> str:
    if isinstance(raw, Quantity) and raw.is_bad:
        return BAD_QUALITY
    inner = raw.raw if isinstance(raw, Quantity) else raw
    sent = raw.reason if isinstance(raw, LeftOut) else "null" if inner is None else sample_of(inner)
    return f"it sent {sent or 'nothing'}"
