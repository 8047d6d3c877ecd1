"""Finds the sensor that a limit means, among those that the addresses have shown so far."""

import math
from collections.abc import Iterable, Mapping
from itertools import takewhile

from attrs import evolve, frozen

from gossipfl.common.listing import first_names, join
from gossipfl.common.suggestion import suggest
from gossipfl.common.vocabulary.names import name_key, name_words
from gossipfl.data.cells.machines import without_machine
from gossipfl.data.cells.units import conversion, stated_unit
from gossipfl.data.cells.words import FLAGS, Names
from gossipfl.data.streaming.signals import state_code
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.language import Rule, parse_rule, parse_waiting
from gossipfl.fleet.alarm_rules.subjects import Subjects
from gossipfl.monitoring.alarms.senses import in_plain_words, refusal
from gossipfl.sources.live.driver import Value
from gossipfl.sources.live.names import find_sensor
from gossipfl.sources.live.tracks import Track

NAMED_MAX = 8
FOUND_MAX = 200


class NoSensor(ConfigError):
    """No sensor has the name, but one can still appear."""


@frozen
class Binding:
    """rule: as it reads for this sensor.  scale: factor and offset to the unit of the rule.

    rivals: sensors that have come to fit the name too.
    """

    track: Track
    rule: Rule
    scale: tuple[float, float]
    rivals: tuple[str, ...] = ()

    def number(self, value: Value) -> float:
        """What `Rule.judge` takes for a reading."""
        if isinstance(value, str):
            return state_code(value) if self.rule.is_text else FLAGS.get(name_key(value), math.nan)
        return math.nan if value is None else value * self.scale[0] + self.scale[1]


def bind(
    text: str,
    tracks: Mapping[str, Track],
    *,
    machine: str | None = None,
    aliases: Mapping[str, str] = {},
    units: Mapping[str, str] = {},
    kept: str = "",
) -> Binding:
    """Raises NoSensor, or ConfigError if several sensors fit, or none with this name.

    aliases: the cluster's name of a column -> the own one.
    units: of the recorded columns. A sensor can have changed its own since.
    kept: the sensor that the rule has watched. Only one with the very name takes its place.
    """
    waiting = parse_waiting(text)
    given = waiting.subject
    alias = aliases.get(Names(aliases).find(given) or "")
    names = [
        alias or find_sensor(given, tracks, [machine]) or given,
        *([without_machine(given, machine)] if machine else []),
    ]
    fitting = next(filter(None, (_named(name, tracks) for name in names)), [])
    found, refusals = _try(text, waiting, fitting, units)
    is_exact = len(fitting) == 1 and any(map(Names([fitting[0].name]).find, names))
    is_named = any(f" {name_words(each)} " in f" {name_words(kept)} " for each in names)
    if kept in tracks and is_named and not is_exact:
        for own in _try(text, waiting, [tracks[kept]], units)[0]:
            return evolve(own, rivals=tuple(x.track.name for x in found if x.track.name != kept))
    if len(found) == 1:
        return found[0]
    if found:
        # The shortest names are the likeliest.
        names = sorted((each.track.name for each in found), key=lambda each: each.count("_"))
        several = join(names) if len(names) <= NAMED_MAX else first_names(names, NAMED_MAX)
        raise ConfigError(f"{given!r} can mean {several}: write the whole name, in one rule each")
    if refusals:
        raise ConfigError(refusals[0])
    hint = f"; {suggest(given, list(tracks))[:300]}" if tracks else ""
    raise NoSensor(f"no sensor {given!r} has appeared so far{hint}")


def _try(
    text: str, waiting: Rule, tracks: Iterable[Track], units: Mapping[str, str]
) -> tuple[list[Binding], list[str]]:
    """The sensors that suit a rule, up to FOUND_MAX, and why the others do not."""
    found = list[Binding]()
    refusals = []
    for track in takewhile(lambda _: len(found) < FOUND_MAX, tracks):
        try:
            found.append(_binding(text, waiting, track, units.get(track.name) or track.unit))
        except ConfigError as error:
            refusals.append(str(error))
    return found, refusals


def _named(name: str, tracks: Mapping[str, Track]) -> list[Track]:
    """The sensor with this name, or else those that end with its words, or else contain them."""
    if exact := Names(tracks).find(name):
        return [tracks[exact]]
    words = f" {name_words(name)} "
    spelt = [(f" {name_words(each)} ", track) for each, track in tracks.items()]
    return _measured(track for own, track in spelt if own.endswith(words)) or _measured(
        track for own, track in spelt if words in own
    )


def _measured(tracks: Iterable[Track]) -> list[Track]:
    """`air` does not mean `air.battery` if there is `air.temperature`."""
    tracks = list(tracks)
    return [each for each in tracks if each.in_rows] or tracks


def _binding(text: str, waiting: Rule, track: Track, unit: str) -> Binding:
    """Raises ConfigError if the rule does not suit this sensor."""
    name = waiting.subject
    words = track.words
    unit = stated_unit(unit) or unit
    own = stated_unit(track.unit) or track.unit
    scale = conversion(own, unit)
    if words and not all(name_key(each) in FLAGS for each in words):
        return Binding(track, parse_rule(text, Subjects(texts={name: ()})), (1.0, 0.0))
    # Many devices send 0 and 1 for a switch.
    is_binary = bool(words) or {*track.recent} <= {0.0, 1.0}
    is_switch = waiting.is_switch and is_binary
    subjects = Subjects(readings={name: unit if scale else own}, switches=(name,) * is_switch)
    try:
        rule = parse_rule(in_plain_words(text, track.sense) if is_binary else text, subjects)
        return Binding(track, evolve(rule, text=waiting.text), scale or (1.0, 0.0))
    except ConfigError:
        if (track.is_switch or (track.sense and is_binary)) and (
            why := refusal(text, name, track.sense)
        ):
            raise ConfigError(why) from None
        if track.is_number or track.is_switch or track.unit:
            raise
    return Binding(track, parse_rule(text, Subjects(texts={name: ()})), (1.0, 0.0))
