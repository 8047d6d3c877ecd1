"""What the models say about the machines, and the alarms, as parts of the sentence at the top."""

import math
import re
from collections.abc import Sequence
from typing import Final

from attrs import evolve, frozen

from gossipfl.common.listing import NAMES_MAX, count_of, join_names
from gossipfl.common.vocabulary.answers import answer_of
from gossipfl.common.vocabulary.names import key_of, split_unit, without_unit
from gossipfl.data.cells.words import clean_text
from gossipfl.fleet.colours import WELL, meaning_of
from gossipfl.fleet.view import Condition, DeviceView, FleetView, Silent
from gossipfl.fleet.words import common_since, describe_silence, since
from gossipfl.tasks.anomaly_detection.live import NORMAL, UNUSUAL
from gossipfl.tasks.forecasting.energy import describe_day, watts_of
from gossipfl.tasks.live.deviations import describe_change, finding_of
from gossipfl.tasks.live.predictions import Prediction, reading
from gossipfl.tasks.live.registry import maker_of
from gossipfl.tasks.teaching.labels import Fault

# States and lasting changes in the sentence. Further ones are a number.
STATES_MAX: Final = 3
CHANGES_MAX: Final = 2
# Letters of a name that stand for a kind of machine. Fewer are an abbreviation.
KIND_MIN: Final = 3
# Age of the newest reading from which its state is that of the past.
PAST_S: Final = 86_400.0
# Below this probability, another class can be about as likely as the predicted one.
SURE_MIN: Final = 0.6
_TEXT_MAX: Final = 40
# The end of "clogged for 10 min". The time since then says more.
_HOLDING: Final = re.compile(r" for [\d.]+ ?\w+$")
_PAST: Final = {"is": ("was", "were"), "has": ("had", "had"), "shows": ("showed", "showed")}
# A pump is clogged, leaking or dry. It shows cavitation, and all words that can be nouns.
_ADJECTIVE: Final = re.compile(r"\w+(ed|ing|en|ty)|dry|wet|hot|cold|low|high|full|stuck|bad", re.I)
# The name of a machine without its number, as in pump3 and pump-04.
_NUMBERED: Final = re.compile(r"([^\W\d_]+)[-_. ]?\d+")


def describe_words(view: FleetView) -> list[str]:
    """A sentence for each taught word that fits a machine, the sure ones first.

    Such as "room2: iced evaporator since 10:12.", or "room2 is unusual since 10:12, looks like
    iced evaporator."
    """
    words: dict[tuple[bool, str], list[tuple[str, float]]] = {}
    for device in view.devices:
        if fault := _fault_of(device):
            key = not fault.is_sure, _shorten(fault.word)
            events = (each.since_s for each in device.predictions if each.column)
            since_s = None if fault.is_sure else next(events, None)
            words.setdefault(key, []).append((device.name, since_s or fault.since_s))
    found = []
    for (is_unsure, word), places in sorted(words.items(), key=lambda each: each[0][0]):
        names = join_names([name for name, _ in places])
        times = common_since([time_s for _, time_s in places], view.now_s)
        verb, looks = ("are", "look") if len(places) > 1 else ("is", "looks")
        alike = f"{names} {verb} unusual{times}, {looks} like {word}."
        found.append(alike if is_unsure else f"{names}: {word}{times}.")
    if len(found) > STATES_MAX:
        found[STATES_MAX - 1 :] = [f"{len(found) - STATES_MAX + 1} more faults."]
    return found


def _fault_of(device: DeviceView) -> Fault | None:
    """Of a silent device, or one without new rows, only the past is known."""
    has_no_rows = any(each.source is not Silent.SENSOR for each in device.silences)
    return None if has_no_rows or not device.is_current else device.fault


def describe_alarms(view: FleetView) -> list[str]:
    """A sentence for each rule that holds, such as "Alarm at pump3: clogged since 10:12."."""
    rules: dict[str, dict[str, float]] = {}
    for device in view.devices:
        fault = _fault_of(device)
        said = {key_of(each) for each in (UNUSUAL, fault.word)} if fault else set()
        for alarm in device.alarms:
            condition = _HOLDING.sub("", clean_text(alarm.rule))
            if key_of(condition) not in said:
                places = rules.setdefault(condition, {})
                places[device.name] = min(alarm.since_s, places.get(device.name, math.inf))
    return [
        f"Alarm at {join_names([*places])}: {condition}"
        f"{common_since([*places.values()], view.now_s)}."
        for condition, places in rules.items()
    ]


def describe_changes(view: FleetView) -> list[str]:
    """A sentence for each machine, such as "At pump3, flow has been higher since Tuesday."."""
    found = []
    for device in view.devices:
        changes = [change for each in device.predictions for change in each.changes]
        if changes and not device.is_silent:
            newest = max(changes, key=lambda each: each.since_s)
            others = len(changes) - 1
            what = describe_change(_shorten(newest.column), newest.way)
            more = f", with {count_of(others, 'earlier change')}" if others else ""
            day = since(newest.since_s, view.now_s)
            found.append(f"At {device.name}, {what} since {day}{more}.")
    if len(found) > CHANGES_MAX:
        found[CHANGES_MAX - 1 :] = [f"{len(found) - CHANGES_MAX + 1} more machines have changed."]
    return found


def describe_doubts(view: FleetView) -> list[str]:
    """A sentence for each `LiveTask.doubt`. A silence says more, so its machine is left out."""
    doubts: dict[str, list[str]] = {}
    for device in (each for each in view.devices if not each.is_silent):
        for doubt in {maker_of(each).doubt(each) for each in device.predictions} - {""}:
            doubts.setdefault(doubt, []).append(device.name)
    return [f"{join_names(names)}: {doubt}." for doubt, names in doubts.items()]


def describe_silences(view: FleetView) -> list[str]:
    """A sentence for each kind of source, such as "Silence at attic: no new rows since 10:12."."""
    found = []
    answering = [each for each in view.devices if each.is_current]
    for source, what in ((Silent.ROWS, "no new rows"), (Silent.SENSOR, "silent sensors")):
        silent = [(d.name, each) for d in answering for each in d.silences if each.source is source]
        names = [*dict.fromkeys(name for name, _ in silent)]
        if len(silent) == 1:
            silence = evolve(silent[0][1], column=_shorten(silent[0][1].column))
            found.append(f"Silence at {names[0]}: {describe_silence(silence, view.now_s)}.")
        elif silent:
            times = common_since([each.since_s for _, each in silent], view.now_s)
            found.append(f"Silence at {join_names(names)}: {what}{times}.")
    return found


def describe_machines(view: FleetView, *, are_odd: bool = False) -> str:
    """Such as "3 pumps are ok, pump3 is off since 10:12". Empty without predictions.

    are_odd: describes the machines whose state needs attention, instead of the others.
    Devices with an alarm, a fault or only a lasting change are left out, because that says more.
    So are silent devices, and those with silent rows or sensors, of which only the past is known.
    """
    present = [each for each in view.devices if each.condition is not Condition.SERVING]
    machines = [each for each in present if each.predictions and not each.alarms]
    machines = [
        evolve(each, predictions=_worst(each.predictions))
        for each in machines
        if not (each.is_silent or each.fault)
    ]
    machines = [each for each in machines if not _is_only_changed(each.predictions[0])]
    # A task that has not begun on some machines must not hide the states of the others.
    machines = [each for each in machines if _is_state(each.predictions[0])] or machines
    labels = *view.classes, *(each.predictions[0].label or "" for each in machines)
    knows_well = any(meaning_of(each) == WELL for each in labels)
    machines = [each for each in machines if _is_odd(each, knows_well, view.now_s) == are_odd]
    if not machines:
        return ""
    if not _is_state(machines[0].predictions[0]):
        return _describe_values(machines, view.now_s)
    names_states = any(_is_word(each) and meaning_of(each) is not None for each in labels)
    found: dict[_State, list[DeviceView]] = {}
    for each in machines:
        day = past_day(each, view.now_s)
        found.setdefault(_state_of(each.predictions, names_states, day), []).append(each)
    states = sorted(found, key=lambda state: -len(found[state]))
    parts = [_describe_state(state, found[state], view.now_s) for state in states]
    most = found[states[0]]
    is_counted = states[0].is_usual or (len(states) == 1 and not are_odd)
    if len(most) > (1 if is_counted else NAMES_MAX):
        count = _count(len(most), len(present), is_rest_described=len(states) > 1)
        parts[0] = f"{count} {_kind(present)} {states[0].several} {states[0].text}"
    if len(parts) > STATES_MAX:
        others = sum(len(found[state]) for state in states[STATES_MAX - 1 :])
        parts[STATES_MAX - 1 :] = [f"{others} are in other states"]
    return ", ".join(parts)


def _is_odd(device: DeviceView, knows_well: bool, now_s: float) -> bool:
    """knows_well: a class such as "ok" exists. Only beside it is "clogged" taken for a fault."""
    label = device.predictions[0].label or ""
    if past_day(device, now_s):
        return False
    is_fault = knows_well and _is_word(label) and meaning_of(label) is None
    return is_fault or label == UNUSUAL or device.is_unusual


def _is_only_changed(prediction: Prediction) -> bool:
    return bool(prediction.changes) and prediction.label == NORMAL


def _is_state(prediction: Prediction) -> bool:
    return prediction.label is not None or prediction.is_learning or prediction.is_unsure


def _worst(predictions: tuple[Prediction, ...]) -> tuple[Prediction, ...]:
    """Those of the task that has the worst to say. Targets with yes or no are one task."""
    answers = tuple(
        each
        for each in predictions
        if each.learnt is None and _is_state(each) and not _is_word(each.label or "")
    )
    others = [(each,) for each in predictions if _is_state(each) and each not in answers]

    def rank(task: tuple[Prediction, ...]) -> tuple[bool, ...]:
        labels = [each.label for each in task if each.label is not None]
        is_calm = all(meaning_of(each) is not None for each in labels)
        is_named = len(task) > 1 or (task[0].learnt is None and task is not answers)
        # A fault with a name says more than "unusual", and "normal" more than "running".
        return is_calm, not labels, is_named == is_calm, task is answers

    return min([*others, *([answers] if answers else [])], key=rank, default=predictions)


def _count(found: int, present: int, *, is_rest_described: bool) -> str:
    if found == present:
        return "Both" if present == 2 else f"All {present}"
    return str(found) if is_rest_described else f"{found} of {present}"


@frozen
class _State:
    """one, several: the verb after the names of one device, and of several.

    is_usual: machines in this state are counted rather than named.
    """

    one: str
    several: str
    text: str
    is_usual: bool = False


def past_day(device: DeviceView, now_s: float) -> str:
    """The day of the newest reading, or an empty text if that is not older than a day."""
    reading_s = device.reading_s
    return since(reading_s, now_s) if reading_s and now_s - reading_s > PAST_S else ""


def _state_of(predictions: Sequence[Prediction], names_states: bool, day: str) -> _State:
    """names_states: the classes are those of machines, such as "ok". Other classes, such as "walk"
        and "1", make sense only behind the name of their target.
    day: of the past in which the machine was in this state.
    """
    if day:
        state = _state_of(predictions, names_states, "")
        text = f"{state.text} {day if day == 'yesterday' else f'on {day}'}"
        return _State(*_PAST[state.one], text, state.is_usual)
    if len(predictions) > 1:
        present = [
            _shorten(each.target)
            for each in predictions
            if each.label is not None and answer_of(each.label) is not False
        ]
        return _State("has", "have", join_names(present) or "no label")
    if predictions[0].is_learning:
        return _State("is", "are", "learning what is normal", is_usual=True)
    if predictions[0].is_unsure:
        return _State("is", "are", "in an unclear state")
    target = predictions[0].target
    label = _shorten(predictions[0].label or "")
    first = predictions[0]
    if finding := finding_of(first.column, first.measured, first.expected):
        return _State("is", "are", f"{label} ({clean_text(finding)})")
    if predictions[0].column:
        return _State("is", "are", f"{label} in {_shorten(without_unit(predictions[0].column))}")
    if label == NORMAL and predictions[0].learnt is not None and predictions[0].is_young:
        return _State("is", "are", "normal so far (still unsure)", is_usual=True)
    if names_states and _is_word(label):
        is_usual = meaning_of(label) is not None
        is_adjective = is_usual or label == UNUSUAL or _ADJECTIVE.fullmatch(label)
        if not is_usual and first.share is not None and first.share < SURE_MIN:
            label += " (only a guess)"
        return _State(*(("is", "are") if is_adjective else ("shows", "show")), label, is_usual)
    return _State("has", "have", f"{_shorten(target)} {label}")


def _is_word(label: str) -> bool:
    return label[:1].isalpha() and answer_of(label) is None


def _describe_state(state: _State, devices: Sequence[DeviceView], now_s: float) -> str:
    verb = state.several if len(devices) > 1 else state.one
    # Of several targets, each has its own time.
    is_known = len(devices[0].predictions) == 1 and not past_day(devices[0], now_s)
    # "Normal" has no start worth a word: it is that of the strip, or the end of an odd row.
    is_known &= not (state.is_usual and devices[0].predictions[0].learnt is not None)
    times = [each.predictions[0].since_s if is_known else None for each in devices]
    names = join_names([each.name for each in devices])
    return f"{names} {verb} {state.text}{common_since(times, now_s)}"


def _describe_values(devices: Sequence[DeviceView], now_s: float) -> str:
    """Of the first target. Such as "5 devices predict 18.2 to 23.1 °C for temperature".

    Of several devices, only those with present rows count. A span over other days says nothing.
    """
    if len(devices) > 1:
        devices = [each for each in devices if not past_day(each, now_s)]
    if not devices:
        return ""
    first = devices[0].predictions[0]
    values = [each.predictions[0].value for each in devices]
    known = sorted(each for each in values if each is not None and math.isfinite(each))
    if not known:
        return ""
    names = [each.name for each in devices]
    start = f"{names[0]} predicts" if len(names) == 1 else f"{len(names)} {_kind(devices)} predict"
    if len(names) == 1 and (day := describe_day(first)):
        if watts_of(first) is not None:
            return f"{names[0]} needs {day}"
        return f"{start} {day} for {_shorten(split_unit(first.target)[0])}"
    low = reading(known[0])
    high = reading(known[-1])
    span = low if low == high else f"{low} to {high}"
    if maker_of(first).is_measured:
        return f"The {_shorten(first.target)} is {span}"
    what = f"{span} for {_shorten(first.target)}"
    if first.unit:
        what = f"{span} {first.unit} for {_shorten(split_unit(first.target)[0])}"
    day = past_day(devices[0], now_s)
    return f"{start} {what}, from rows of {day}" if day else f"{start} {what}"


def _kind(devices: Sequence[DeviceView]) -> str:
    """What all devices are called, such as "pumps" for pump1 and pump2, or "devices"."""
    found = {match[1] if (match := _NUMBERED.fullmatch(each.name)) else "" for each in devices}
    kind = found.pop()
    if found or len(kind) < KIND_MIN:
        return "machines" if any(each.device for each in devices) else "devices"
    return f"{kind}{'es' if kind.endswith(('s', 'x', 'ch', 'sh')) else 's'}"


def _shorten(text: str) -> str:
    clean = clean_text(text)
    return clean if len(clean) <= _TEXT_MAX else f"{clean[: _TEXT_MAX - 1]}…"
