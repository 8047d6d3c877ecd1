"""What the page, `watch` and `/healthz` begin with: what needs attention, or that all is well."""

from collections.abc import Iterator, Sequence
from typing import Final

from attrs import frozen

from gossipfl.common.listing import join_names
from gossipfl.data.cells.words import clean_text
from gossipfl.fleet.shown_predictions import NOT_A_VIEWER
from gossipfl.fleet.view import (
    PROBLEMS,
    Condition,
    DeviceView,
    EndedAlarm,
    FleetView,
    by_device,
    unseen,
)
from gossipfl.fleet.words import common_since, describe_ended
from gossipfl.monitoring.page.machines import (
    describe_alarms,
    describe_changes,
    describe_doubts,
    describe_machines,
    describe_silences,
    describe_words,
)

# What a device that is well can do instead of learning.
_PAUSES: Final = {Condition.RESTING: "paused training", Condition.WAITING: "not begun to learn"}
_DISCLOSE: Final = "The cluster keeps them private. `gossipfl disclose alarms` there shows them."
_NONE_VISIBLE: Final = "No problem is visible from here."
_WITHHELD: Final = (
    "Alarms of {names} would not appear here, because the cluster or the device hides predictions."
)
_ADMIT: Final = "Only viewers get them. Admit it again as a viewer, as described below."


@frozen
class Concern:
    """A sentence about something that needs attention.

    names: the devices or machines whose own problem and advice it states.
    is_urgent: it is a silence, an alarm or a fault.
    is_alarm: it is a present alarm, or an ended one.
    unseen: machine and rule of the ended alarms that a person can mark as seen.
    """

    text: str
    advice: str = ""
    names: tuple[str, ...] = ()
    is_urgent: bool = False
    is_alarm: bool = False
    unseen: tuple[tuple[str, str], ...] = ()


@frozen
class Headline:
    """concerns: the most important first.  well: a sentence if there are none, otherwise "".

    rest: what the other machines and devices do, or "".
    wait: a sentence in place of `well`, while a device has no model.
    """

    concerns: tuple[Concern, ...]
    well: str = ""
    rest: str = ""
    wait: str = ""

    @property
    def text(self) -> str:
        """All sentences, without advice."""
        sentences = *(each.text for each in self.concerns), self.well, self.wait, self.rest
        return " ".join(filter(None, sentences))


def make_headline(view: FleetView) -> Headline:
    """Days and hours are those of this computer's time zone."""
    if not view.devices:
        advice = "If none is found, name one: `gossipfl watch --peer HOST:PORT`."
        return Headline((Concern("No device has been seen yet.", "" if view.notice else advice),))
    concerns = tuple(_find_concerns(view))
    devices = by_device(view.devices)
    machines = describe_machines(view)
    rest = [f"{machines}."] if machines else []
    if view.withholding:
        rest.append(_WITHHELD.format(names=join_names(view.withholding)))
    waiting = [each for each in devices if each.condition is Condition.WAITING]
    unready = {each.name for each in waiting if not each.predictions}
    if not (concerns or unready):
        well = _NONE_VISIBLE if view.withholding else _describe_well(devices)
        return Headline((), well, " ".join([*rest, *_describe_pauses(devices)]))
    if not (view.withholding or any(each.predictions for each in view.devices)):
        doubtful = (each for each in view.devices if needs_attention(each) or each.is_silent)
        unwell = {each.device or each.name for each in doubtful} | unready
        if count := len(devices) - len(unwell):
            rest.append(f"{count} of {len(devices)} devices {'is' if count == 1 else 'are'} well.")
    wait = "" if concerns else " ".join(_describe_pauses(waiting))
    return Headline(concerns, rest=" ".join(rest), wait=wait)


def describe_fleet(view: FleetView) -> str:
    """Such as "attic is silent. 3 of 4 pumps are ok."."""
    return make_headline(view).text


def describe_faults(view: FleetView) -> list[str]:
    """What is silent for unusually long, faults, and alarms, also hidden ones."""
    away = [each for each in view.devices if each.condition is Condition.SILENT and each.silences]
    absence = [_describe_absence(away, view.now_s)] if away else []
    return [*absence, *_describe_events(view), *_describe_hidden(view)]


def needs_attention(device: DeviceView) -> bool:
    """Whether it has a problem, an alarm or an anomaly, or hides its alarms."""
    has_alarm = bool(device.alarms or unseen(device.ended_alarms))
    has_event = has_alarm or bool(device.fault) or device.is_unusual
    return device.hides_alarms or has_event or device.condition in PROBLEMS


def _find_concerns(view: FleetView) -> Iterator[Concern]:
    """Silence leads, because it can hide any fault."""
    if away := [each for each in view.devices if each.condition is Condition.SILENT]:
        yield _with_advice(_describe_absence(away, view.now_s), away, is_urgent=True)
    for text in (*describe_silences(view), *describe_words(view)):
        yield Concern(text, is_urgent=True)
    for text in describe_alarms(view):
        yield Concern(text, is_urgent=True, is_alarm=True)
    yield from _find_unseen(view)
    if odd := describe_machines(view, are_odd=True):
        yield Concern(f"{odd}.")
    yield from _find_problems(view)
    yield from map(Concern, describe_doubts(view))
    yield from map(Concern, describe_changes(view))
    for text in _describe_hidden(view):
        yield Concern(text, _ADMIT if view.unshown == NOT_A_VIEWER else _DISCLOSE)


def _find_unseen(view: FleetView) -> Iterator[Concern]:
    """One for each rule with ended alarms that no person has seen, unless it holds again."""
    rules: dict[str, dict[str, list[EndedAlarm]]] = {}
    for device in view.devices:
        for rule, alarms in unseen(device.ended_alarms).items():
            if all(each.rule != rule for each in device.alarms):
                rules.setdefault(rule, {})[device.name] = alarms
    for rule, places in rules.items():
        times = describe_ended([each for own in places.values() for each in own], view.now_s)
        text = f"Ended alarm at {join_names([*places])}: {clean_text(rule)} {times}."
        yield Concern(text, is_alarm=True, unseen=tuple((name, rule) for name in places))


def _find_problems(view: FleetView) -> Iterator[Concern]:
    """One for all devices that have the same problem, apart from silence."""
    groups: dict[tuple[Condition, str], list[DeviceView]] = {}
    for device in view.devices:
        has_silence = device.silences and device.is_current
        is_described = has_silence or device.condition is Condition.SILENT
        if not is_described and (device.problem or device.condition in PROBLEMS):
            groups.setdefault((device.condition, device.problem), []).append(device)
    for (condition, problem), devices in groups.items():
        # Only troubles can be those of a single machine.
        subjects = devices if condition is Condition.TROUBLED else by_device(devices)
        names = join_names([each.name for each in subjects])
        yield _with_advice(f"{names}: {clean_text(problem) or f'{condition}.'}", devices)


def _with_advice(text: str, devices: Sequence[DeviceView], *, is_urgent: bool = False) -> Concern:
    if len({each.advice for each in devices}) > 1:
        return Concern(text, is_urgent=is_urgent)
    return Concern(text, devices[0].advice, tuple(each.name for each in devices), is_urgent)


def _describe_events(view: FleetView) -> list[str]:
    return [*describe_silences(view), *describe_words(view), *describe_alarms(view)]


def _describe_hidden(view: FleetView) -> list[str]:
    names = sorted(each.name for each in by_device(view.devices) if each.hides_alarms)
    return [f"This computer cannot see the alarms of {join_names(names)}."] if names else []


def _describe_absence(machines: Sequence[DeviceView], now_s: float) -> str:
    devices = by_device(machines)
    names = join_names([each.name for each in devices])
    times = [each.heard_s if each.was_seen else None for each in devices]
    clause = f"{names} {'are' if len(devices) > 1 else 'is'} silent"
    # A laptop that looks once a week does not know when the device failed.
    if unseen_since := common_since(times, now_s):
        return f"{clause}: not seen from here{unseen_since}."
    return f"{clause}."


def _describe_well(devices: Sequence[DeviceView]) -> str:
    if len(devices) == 1:
        return f"{devices[0].name} is well."
    return f"{'Both' if len(devices) == 2 else f'All {len(devices)}'} devices are well."


def _describe_pauses(devices: Sequence[DeviceView]) -> Iterator[str]:
    for condition, words in _PAUSES.items():
        if names := [each.name for each in devices if each.condition is condition]:
            yield f"{join_names(names)} {'have' if len(names) > 1 else 'has'} {words}."
