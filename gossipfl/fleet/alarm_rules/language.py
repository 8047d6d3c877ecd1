"""The language of `--alarm`.

    clogged                          the model predicts this class
    leak                             the model predicts 1, yes or true for this target
    not ok                           the model predicts another class
    temperature > 80                 a predicted value or a reading is above this limit
    temperature > 176 °F             the same limit in another unit
    error != 0                       the other comparisons are <, >=, <= and =
    door, not door, door is open     a switch is on or off
    lock is unlocked                 a column of texts has this state; also is not, = and !=
    iced evaporator                  the machine has the fault that people have given this word
    clogged for 10 min               the condition has held for this time
    level < 10 within 2 days         a reading is beyond the limit, or is expected to be by then

A limit on a value that the model predicts watches both the prediction and the readings, whether
they come from a file or a sensor. Numbers and units are written as in data files. Without a time,
readings count at once, and predictions after SURE_S.
"""

import math
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, Literal

import numpy as np
from attrs import evolve, field, frozen
from numpy.typing import NDArray

from gossipfl.common.suggestion import is_misspelt
from gossipfl.common.vocabulary.names import key_of, name_key
from gossipfl.data.cells.numbers import NumberParser
from gossipfl.data.cells.units import conversion
from gossipfl.data.cells.words import FLAGS, is_missing
from gossipfl.data.streaming.signals import state_code
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.subjects import Subjects
from gossipfl.fleet.view import LimitScale
from gossipfl.tasks.anomaly_detection.live import CONDITION, NORMAL, UNUSUAL
from gossipfl.tasks.live.predictions import NewestRow, Prediction
from gossipfl.tasks.teaching.labels import Fault
from gossipfl.tasks.teaching.words import is_word

LENGTH_MAX: Final = 200
# Of one machine. Released viewers read this many, and a report must have room for each text twice.
RULES_MAX = 64
RULES_BYTES_MAX = 25_600
DURATION_MAX_S: Final = 30 * 86_400.0
# A model that is right in 99 % of all rows is wrong in 14 of a day's minutes, but hardly ever in
# three successive ones.
SURE_S: Final = 120.0
# The verdict on a row that lacks the value.
UNKNOWN: Final = -1
# Readings are float32, so 80.1 can be a little more than the limit 80.1.
_ROUNDING: Final = 2**-23
ONE_CONDITION: Final = "an alarm has one condition: repeat --alarm for each limit"
_NOT: Final = "not "
_FOR: Final = " for "
_WITHIN: Final = re.compile(r"(.*) within (\S+(?: \S+){0,3})", re.IGNORECASE)
WITHIN_MIN_S: Final = 60.0
# The class of the part of a rule that looks ahead.
FORESEEN: Final = "(foreseen)"
Relation = Literal["is", "not", "<", ">", "<=", ">=", "=", "!="]
Watched = Literal["reading", "prediction", "fault"]
_SIGNS: Final[dict[str, Relation]] = {
    **{"<": "<", ">": ">", "<=": "<=", ">=": ">=", "≤": "<=", "≥": ">=", "=": "=", "==": "="},
    **{"!=": "!=", " is not ": "!=", " is ": "=", " above ": ">", " below ": "<"},
    **{" is above ": ">", " is below ": "<"},
}
_SIGN: Final = re.compile("|".join(sorted(_SIGNS, key=len, reverse=True)))
_JOINED: Final = re.compile(r" (and|or|&&|\|\|) |[<>].*[<>]", re.IGNORECASE)
# Lists of conditions, and the names of machines.
_NO_WORD: Final = re.compile(r" (and|or) |[,:<>=&|]", re.IGNORECASE)
# What a machine can be without a word.
_STATES: Final = (NORMAL, UNUSUAL, "anomaly", "anomalies", "silent", "silence", "offline")
# Durations of Prometheus, Grafana and Zabbix, such as 5m.
_MINUTES: Final = re.compile(r"(?<=\d) ?m$")


@frozen(kw_only=True)
class Rule:
    """One alarm.

    text: as the owner has written it, without "for 0 s".
    subject: name of a target or of a column.
    is_predicted: whether it is a target.  is_word: whether it is instead the word of a fault.
    relation: "is" and "not" compare a class, the others a value.
    label, limit: the class, or the limit of the value in the unit of its column.
    unit: of the value, or "".  is_switch: whether the value is on or off.
    bare_unit: that in which a limit without a unit is meant, or "". None for other rules.
    is_text: whether the value is a text. Then `limit` is its `state_code`.
    for_s: seconds for which the condition has to hold.
    measured_s: the same for readings of a predicted value, if they count too.
    within_s: seconds for which a limit on readings looks ahead.
    doubt: why the rule may be misspelt, or "".
    """

    text: str
    subject: str
    relation: Relation
    is_predicted: bool = True
    is_word: bool = False
    label: str = ""
    limit: float = 0.0
    unit: str = field(default="", eq=False)
    bare_unit: str | None = field(default=None, eq=False)
    limit_scale: LimitScale | None = field(default=None, eq=False)
    is_switch: bool = False
    is_text: bool = False
    for_s: float = 0.0
    measured_s: float | None = None
    within_s: float = 0.0
    doubt: str = field(default="", eq=False)

    @property
    def parts(self) -> tuple[Rule, ...]:
        """The rules of which one has to hold: this one, and perhaps one for readings or for
        what is expected.
        """
        if self.within_s:
            return self, evolve(self, is_predicted=True, relation="is", label=FORESEEN)
        if self.measured_s is None:
            return (self,)
        for_readings = evolve(self, is_predicted=False, is_word=False, measured_s=None)
        return self, evolve(for_readings, for_s=self.measured_s)

    @property
    def watched(self) -> tuple[Watched, ...]:
        """What can make the alarm begin."""
        kinds = set[Watched]()
        for part in self.parts:
            if part.is_word:
                kinds.add("fault")
            else:
                kinds.add("prediction" if part.is_predicted else "reading")
        return tuple(sorted(kinds, reverse=True))

    @property
    def is_unusual(self) -> bool:
        """Whether it holds for anomalies."""
        is_class = self.subject == CONDITION and self.label in (NORMAL, UNUSUAL)
        return is_class and (self.relation == "is") == (self.label == UNUSUAL)

    def is_about(self, fault: Fault | None) -> bool:
        """Whether it has the word of this fault, which is sure."""
        if fault is None or not fault.is_sure:
            return False
        return self.is_word and key_of(fault.word) == key_of(self.label)

    def judge(self, values: NDArray[np.float64], classes: Sequence[str] = ()) -> NDArray[np.int8]:
        """i8[n]: 1 where the condition holds, 0 where it does not, or UNKNOWN.

        values: f64[n], values or places in `classes`. Others stand for unknown classes.
        """
        is_known = ~np.isnan(values)
        if self.relation in ("is", "not"):
            is_known &= values < len(classes)
            applies = (values == classes.index(self.label)) == (self.relation == "is")
        else:
            rounding = _ROUNDING * min(abs(self.limit), 1e4)
            above = values - self.limit > rounding
            below = self.limit - values > rounding
            applies = {
                **{">": above, "<": below, "!=": above | below},
                **{"<=": ~above, ">=": ~below, "=": ~(above | below)},
            }[self.relation]
        return np.where(is_known, applies, UNKNOWN).astype(np.int8)

    def applies(self, row: NewestRow) -> bool | None:
        """Whether the condition holds in this row. None if the row lacks the value."""
        if self.is_word:
            return self.is_about(row.fault)
        prediction = self._prediction(row)
        if self.relation in ("is", "not"):
            if prediction is None or prediction.label is None:
                return None
            return (prediction.label == self.label) == (self.relation == "is")
        value = row.readings.get(self.subject)
        if self.is_predicted:
            value = None if prediction is None else prediction.value
        if value is None or math.isnan(value):
            return None
        return bool(self.judge(np.array([value]))[0])

    def is_unsure(self, row: NewestRow) -> bool:
        """Whether no class is as probable as the owner wants."""
        prediction = self._prediction(row)
        return prediction is not None and prediction.is_unsure

    def since_s(self, row: NewestRow) -> float:
        """A time since which the condition holds without a break, if it applies to this row."""
        if self.is_word and row.fault is not None:
            return row.fault.since_s
        prediction = self._prediction(row)
        if prediction is None or prediction.since_s is None:
            return row.row_s
        return prediction.since_s

    def _prediction(self, row: NewestRow) -> Prediction | None:
        found = (each for each in row.predictions if each.target == self.subject)
        return next(found, None) if self.is_predicted else None


def parse_rules(
    texts: Sequence[str], subjects: Subjects, *, may_wait: bool = False
) -> tuple[Rule, ...]:
    """Raises ConfigError with the wrong rule and the remedy.

    may_wait: sensors or a model can appear later; see `parse_waiting`.
    """
    if len(texts) > RULES_MAX:
        raise ConfigError(
            f"{len(texts)} alarms are too many: a machine can have {RULES_MAX}. Divide the sensors "
            "among several machines with --machine NAME, and write each rule as 'NAME: RULE'"
        )
    rules: dict[str, Rule] = {}
    for text in texts:
        try:
            rule = (_parse_or_wait if may_wait else _parse_or_word)(text, subjects)
        except ConfigError as error:
            raise ConfigError(f"alarm {text[:LENGTH_MAX]!r}: {error}") from None
        rules[rule.text] = rule
    if len("".join(rules).encode(errors="replace")) > RULES_BYTES_MAX:
        raise ConfigError(f"the alarms have more than {RULES_BYTES_MAX} bytes: shorten their names")
    return tuple(rules.values())


def parse_rule(text: str, subjects: Subjects) -> Rule:
    """Raises ConfigError with the remedy."""
    text, condition, for_s = _split_duration(text, subjects)
    condition, within_s = _split_within(condition)
    if not within_s:
        return _parse_condition(condition, subjects, text, for_s)
    measured = evolve(subjects, classes={}, predicted={}, measured=())
    name = _split(condition, measured)[0]
    if not subjects.has_readings or (subjects.find_value(name) and not measured.find_value(name)):
        raise ConfigError(
            f"'within' needs readings of {name!r}: use it on the device that has them"
        )
    return evolve(_parse_condition(condition, measured, text, for_s), within_s=within_s)


def parse_waiting(text: str) -> Rule:
    """A rule about a name that is not known yet. Raises ConfigError if no name can make it right.

    Only these fields count: `text`, `for_s`, `within_s`, `subject` as it is written, and
    `is_switch` for a name without a limit.
    """
    text, condition, for_s = _split_duration(text, Subjects())
    condition, within_s = _split_within(condition)
    name = condition.removeprefix(_NOT)
    signs = list(_SIGN.finditer(condition, 1))
    if signs:
        if _JOINED.search(condition, signs[0].start()):
            raise ConfigError(ONE_CONDITION)
        name = condition[: signs[-1].start()].strip()
        limit = condition[signs[-1].end() :].strip()
        if _SIGNS[signs[-1][0]] not in ("=", "!=") and _parse_number(limit, None) is None:
            raise ConfigError(f"{limit!r} is no number: write one, such as 80")
    return Rule(
        text=text,
        subject=name,
        relation="=",
        is_predicted=False,
        is_switch=not signs,
        for_s=for_s or 0.0,
        within_s=within_s,
    )


def _parse_or_wait(text: str, subjects: Subjects) -> Rule:
    with suppress(ConfigError):
        rule = parse_rule(text, subjects)
        if rule.is_predicted:
            return rule
    waiting = parse_waiting(text)
    word = _as_word(waiting, subjects)
    return waiting if word is None else evolve(word, measured_s=waiting.for_s)


def _parse_or_word(text: str, subjects: Subjects) -> Rule:
    try:
        return parse_rule(text, subjects)
    except ConfigError:
        with suppress(ConfigError):
            if word := _as_word(parse_waiting(text), subjects):
                return word
        raise


def _as_word(waiting: Rule, subjects: Subjects) -> Rule | None:
    """The rule for a word that people can teach. None if it is more likely a mistake."""
    name = waiting.subject
    if not waiting.is_switch or waiting.text.startswith(_NOT) or _NO_WORD.search(name):
        return None
    if not is_word(name) or subjects.resembles(name) or is_misspelt(name, _STATES):
        return None
    return evolve(waiting, relation="is", label=name, is_predicted=True, is_word=True)


def _split_duration(text: str, subjects: Subjects) -> tuple[str, str, float | None]:
    """The text to show, its condition, and the seconds if it has any. Raises ConfigError."""
    text = " ".join(text.split())
    if not 0 < len(text) <= LENGTH_MAX or not text.isprintable():
        raise ConfigError(f"write 1 to {LENGTH_MAX} printable characters, such as 'clogged'")
    condition = text
    for_s = None
    if _FOR in text and not _names_class(text, subjects):
        condition, _, duration = text.rpartition(_FOR)
        for_s = parse_duration(duration)
    # "for 0 s" says nothing to those who read about the alarm.
    return text if for_s else condition, condition, for_s


def _split_within(condition: str) -> tuple[str, float]:
    """The condition without `within`, and its seconds or 0. Raises ConfigError."""
    found = _WITHIN.fullmatch(condition)
    signs = [*_SIGN.finditer(found[1], 1)] if found else []
    if not (found and signs and _parse_number(found[1][signs[-1].end() :], None) is not None):
        return condition, 0.0  # a class or a state can have the word
    if _SIGNS[signs[-1][0]] in ("=", "!="):
        raise ConfigError("'within' needs a limit with < or >, such as 'level < 10 within 2 days'")
    within_s = parse_duration(found[2])
    if within_s < WITHIN_MIN_S:
        raise ConfigError("'within' needs at least 1 min")
    return found[1], within_s


def _names_class(text: str, subjects: Subjects) -> bool:
    """Names of classes can contain any word, such as `ready for use`."""
    return any(subjects.find_class(each) for each in (text, text.removeprefix(_NOT)))


def _parse_condition(condition: str, subjects: Subjects, text: str, for_s: float | None) -> Rule:
    sure_s = SURE_S if for_s is None else for_s
    if found := subjects.find_class(condition):
        return Rule(text=text, subject=found[0], relation="is", label=found[1], for_s=sure_s)
    other = condition.removeprefix(_NOT)
    if other != condition and (found := subjects.find_class(other)):
        return Rule(text=text, subject=found[0], relation="not", label=found[1], for_s=sure_s)
    given, relation, limit = _split(condition, subjects)
    value = subjects.find_value(given)
    if value is None:
        found = subjects.find_class(limit)
        if found and relation in ("=", "!=") and name_key(given) == name_key(found[0]):
            return _parse_condition(_NOT * (relation == "!=") + limit, subjects, text, for_s)
        if _JOINED.search(condition):
            raise ConfigError(ONE_CONDITION)
        state_text = limit.strip("\"'")
        if (column := subjects.find_text(given)) and relation in ("=", "!=") and state_text:
            if is_missing(state_text):
                raise ConfigError(f"{limit!r} is no reading: it is reported as silence anyway")
            return Rule(
                text=text,
                subject=column,
                is_predicted=False,
                relation=relation,
                limit=state_code(state_text),
                is_text=True,
                doubt=subjects.doubt_state(column, state_text),
                for_s=for_s or 0.0,
            )
        if subjects.find_class(given):
            raise ConfigError(f"{given!r} is a class, which has no limit: write '{given}'")
        raise ConfigError(subjects.explain_unknown(given))
    name, unit, is_predicted = value
    state = FLAGS.get(name_key(limit)) if relation in ("=", "!=") else None
    if state:  # all numbers but 0 are on
        relation = "!=" if relation == "=" else "="
    return Rule(
        text=text,
        subject=name,
        is_predicted=is_predicted,
        relation=relation,
        limit=_parse_limit(limit, unit) if state is None else 0.0,
        unit=unit,
        bare_unit=None if _parse_number(limit, "") is None else unit,
        limit_scale=_find_scale(limit, unit),
        is_switch=state is not None or name in subjects.switches,
        for_s=sure_s if is_predicted else for_s or 0.0,
        measured_s=(for_s or 0.0) if name in subjects.measured else None,
    )


def _split(condition: str, subjects: Subjects) -> tuple[str, Relation, str]:
    """Name, relation and limit. Raises ConfigError."""
    for given in (condition, condition.removeprefix(_NOT)):
        if value := subjects.find_value(given):
            if value[0] not in subjects.switches:
                raise ConfigError(f"{given!r} has no limit: write '{given} > N'")
            return given, "=", "on" if given == condition else "off"
    signs = list(_SIGN.finditer(condition, 1))
    if not signs:
        raise ConfigError(subjects.explain_unknown(condition.removeprefix(_NOT)))
    sign = signs[-1]  # names can contain signs
    return condition[: sign.start()].strip(), _SIGNS[sign[0]], condition[sign.end() :].strip()


def _parse_limit(text: str, unit: str) -> float:
    value = _parse_number(text, unit)
    if value is not None:
        return value
    if _parse_number(text, None) is None:
        raise ConfigError(f"{text!r} is no number: write one, such as 80")
    remedy = f"use {unit}" if unit else "write the number as in your files, without a unit"
    raise ConfigError(f"the unit in {text!r} does not fit this column: {remedy}")


def _find_scale(limit: str, unit: str) -> LimitScale | None:
    """None unless both the limit and its column have a unit."""
    parser = NumberParser()
    parser.parse([limit])
    scale = conversion(parser.unit, unit)
    return (parser.unit, *scale) if parser.unit and unit and scale else None


def parse_silence(text: str) -> float | None:
    """The seconds of `--silence`: None for "auto", and infinite for "off". Raises ConfigError."""
    if text in ("auto", "off"):
        return None if text == "auto" else math.inf
    try:
        if seconds := parse_duration(text):
            return seconds
    except ConfigError:
        pass
    raise ConfigError(
        f"silence: write auto, off, or a duration such as '10 min', not {text[:40]!r}"
    )


def parse_duration(text: str) -> float:
    """Seconds. Raises ConfigError."""
    text = _MINUTES.sub(" min", text)
    # Files have durations such as "1 hour 0 s", and numbers such as "1.5 h".
    cells = () if text[-1:].isdigit() else (f"{text} 0 s", text)
    numbers = (_parse_number(cell, "s") for cell in cells)
    found = next((each for each in numbers if each is not None), -1.0)
    if not 0 <= found <= DURATION_MAX_S:
        raise ConfigError(f"{text!r} is no duration up to 30 days: write it as 30 s, 10 min or 2 h")
    return found


def _parse_number(text: str, unit: str | None) -> float | None:
    """A number in this unit, or None if the text has none. Without a unit, any one is accepted."""
    parser = NumberParser(unit=unit or "")
    value = float(parser.parse([text])[0])
    return None if math.isnan(value) or unit not in (None, parser.unit) else value
