"""The state of each device, as pages, metrics and home automation show it."""

import re
from collections.abc import Iterable
from enum import StrEnum
from typing import Final

from attrs import evolve, field, frozen

from gossipfl.fleet.succession import Succession
from gossipfl.learning.verdicts import Gain
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.teaching.labels import Fault

# Of one alarm.
GAPS_MAX: Final = 10
# The unit in which a limit is written, with the factor and offset from it to that of the readings.
type LimitScale = tuple[str, float, float]
# Of one machine.
ENDED_MAX: Final = 32


@frozen(kw_only=True)
class AlarmRecord:
    """What the readings did during the alarm of a limit. All times are whole Unix times.

    value, value_s: the reading that has raised the alarm. None for a switch, a text, and if a
        prediction has raised it.
    extreme, extreme_s: the reading furthest beyond the limit, which is the lowest if `is_below`.
    crossings: how often the readings have crossed the limit.
    until_s: when they came back within it, or None while they are beyond it.
    gaps: start and end of the stretches without readings.  unread_s: start of one that lasts.
    """

    column: str = ""
    unit: str = ""
    limit_scale: LimitScale | None = None
    is_below: bool = False
    value: float | None = None
    value_s: float | None = None
    extreme: float | None = None
    extreme_s: float | None = None
    crossings: int = 0
    until_s: float | None = None
    gaps: tuple[tuple[float, float], ...] = ()
    unread_s: float | None = None

    def without_readings(self) -> AlarmRecord:
        return evolve(self, value=None, value_s=None, extreme=None, extreme_s=None)


@frozen(kw_only=True)
class Alarm:
    """A condition of the owner that holds now.

    rule: as the owner has written it, such as "clogged for 10 min".
    since_s: Unix time at which it began to hold.
    quiet_since_s: Unix time of the newest row, if rows have stopped coming. Then nothing shows
        whether the alarm lasts.
    record: only of a limit on readings. Viewers get its times, and no readings.
    """

    rule: str
    since_s: float
    quiet_since_s: float | None = None
    record: AlarmRecord | None = None


@frozen
class EndedAlarm:
    """since_s, until_s: whole Unix times.  is_seen: a person has acknowledged or muted it."""

    rule: str
    since_s: float
    until_s: float
    is_seen: bool = False


@frozen(kw_only=True)
class OpenAlarm:
    """An alarm or a silence that people can acknowledge.

    subject: its rule, or "silent".  is_held: a message about it is held back.
    repeat_s: seconds between its reminders, or None without any.
    """

    subject: str
    since_s: float
    is_acknowledged: bool = False
    is_held: bool = False
    repeat_s: float | None = None


@frozen(kw_only=True)
class Delivery:
    """What becomes of the messages about one machine. All times are Unix times.

    snoozes: subject and end of each. The subject "" stands for all alarms.
    maintenance: start and end of the present window and of the planned ones.
    is_quiet: whether it is in the quiet hours.
    """

    alarms: tuple[OpenAlarm, ...] = ()
    snoozes: tuple[tuple[str, float], ...] = ()
    maintenance: tuple[tuple[float, float], ...] = ()
    is_maintained: bool = False
    is_quiet: bool = False


@frozen(kw_only=True)
class Limit:
    """A rule for the readings of one column, as the machine's own page draws it.

    value: in the unit of the column. None for a switch or a text.
    alarms: Unix times at which each began and ended. One that lasts ends with None.
    records: of each of these alarms. None if the alarm was stored without one.
    """

    rule: str
    column: str
    value: float | None
    alarms: tuple[tuple[float, float | None], ...] = ()
    records: tuple[AlarmRecord | None, ...] = ()


class Silent(StrEnum):
    """What can be silent: a whole device, all its rows, or one sensor while others continue."""

    DEVICE = "device"
    ROWS = "rows"
    SENSOR = "sensor"


@frozen
class Silence:
    """A source that has been silent for much longer than usual.

    since_s: Unix time of its last sign of life.
    column: that of a sensor, or the address that is down. It stays on the device.
    why: the reason, if a front end knows it. The silence is the same one if that changes.
    """

    source: Silent
    since_s: float
    column: str = ""
    why: str = field(default="", eq=False)


@frozen(kw_only=True)
class AddressView:
    """address: without user and options.  text: "connected", or why it is not."""

    address: str
    connected: bool
    text: str


@frozen(kw_only=True)
class SensorView:
    """value: None without a valid reading.  text: the same in words, with its unit.

    reading_s: Unix time at which the last reading arrived, or that a retained one states.
    is_recorded: False for diagnostics.
    """

    name: str
    value: float | bool | str | None
    unit: str
    text: str
    reading_s: float | None
    is_recorded: bool


class Condition(StrEnum):
    """The state of a device in one word, the worst first.

    SILENT: it does not answer. TROUBLED: it reports a problem, or its certificate ends soon.
    ALONE: it has no neighbours. WAITING: it is starting, or has not answered this viewer yet.
    RESTING: it pauses training. LEARNING: a node. SERVING: a seed.
    """

    SILENT = "silent"
    TROUBLED = "troubled"
    ALONE = "alone"
    WAITING = "waiting"
    RESTING = "resting"
    LEARNING = "learning"
    SERVING = "serving"


SEVERITY = {condition: place for place, condition in enumerate(Condition)}
# These need attention.
PROBLEMS = frozenset({Condition.SILENT, Condition.TROUBLED, Condition.ALONE})


_NUMBER: Final = re.compile(r"([0-9]+)")


@frozen(kw_only=True)
class DeviceView:
    """One device. A value that is unknown is None.

    name: unique in the cluster. serial: of its certificate.
    problem, advice: a sentence each, or empty. A WAITING device with a problem has not answered.
    heard_s, reading_s, certificate_until_s: Unix time of the last sign of life, of the newest
        reading, and of the certificate's end.
    was_seen: if False, `heard_s` is only the time of its record, which can be days too early.
    accuracy, drift, battery: from 0 to 1.
    error: root mean squared error of predicted values.  naive_error: that of "the same as now".
    validation_rows: number of rows behind accuracy and error.  faulty_rows: see `Vitals`.
    weakest_share: share of its rows that the model recognises, for the class with the lowest one.
    gain: what the cluster gains the device.  has_grown_error: it is clearly larger than before.
    others_accuracy: that of the other devices. Only if this one has too few rows to say.
    release: number and phase of the newest model release.  release_state: see `describe_held`.
    trend: accuracies, or else losses or errors, at equal distances, the newest last.
    neighbours: names of the devices to which it has links.
    predictions: for each target of the model. Empty if the device keeps them to itself.
    alarm_rules: all alarms that the owner wants, and `alarms` those that hold now.
    ended_alarms: the newest of those that have ended, the oldest first.
    hides_alarms: this computer does not get its alarms, so their absence says nothing.
    silences: what has been silent for much longer than usual.
    tells_silence: whether the device has told this viewer if its rows or sensors are silent.
    group, waits_for: see `Vitals`.
    sources, sensors, successions: only on the device's own page.
    device: if a device has several machines, each has a view with its own `name`, and this is the
        name of the device. Otherwise "".
    fault: the word that people have taught for the present state of the machine.
    answer: the word, or NORMAL, that people have given to its latest event of the last day, or "".
    page: the address of the device's own page, or "".
    delivery: only the device itself knows it.
    quick_layer: how far the newest lessons change its answers, or "". Only on its own page.
    """

    name: str
    serial: int
    condition: Condition
    roles: tuple[str, ...] = ("peer",)
    problem: str = ""
    advice: str = ""
    heard_s: float | None = None
    was_seen: bool = True
    reading_s: float | None = None
    certificate_until_s: float | None = None
    version: str | None = None
    mode: str | None = None
    release: str | None = None
    release_state: str = ""
    rounds: int | None = None
    exchanges: int | None = None
    accuracy: float | None = None
    error: float | None = None
    naive_error: float | None = None
    loss: float | None = None
    validation_rows: int | None = None
    faulty_rows: int | None = None
    weakest_share: float | None = None
    gain: Gain | None = None
    has_grown_error: bool = False
    others_accuracy: float | None = None
    drift: float | None = None
    drift_feature: str | None = None
    sent_bytes: int | None = None
    received_bytes: int | None = None
    battery: float | None = None
    disk_free_bytes: int | None = None
    trend: tuple[float, ...] = ()
    neighbours: tuple[str, ...] = ()
    predictions: tuple[Prediction, ...] = ()
    alarms: tuple[Alarm, ...] = ()
    alarm_rules: tuple[str, ...] = ()
    ended_alarms: tuple[EndedAlarm, ...] = ()
    hides_alarms: bool = False
    silences: tuple[Silence, ...] = ()
    tells_silence: bool = False
    group: str | None = None
    waits_for: tuple[tuple[str, str], ...] = ()
    sources: tuple[AddressView, ...] = ()
    sensors: tuple[SensorView, ...] = ()
    successions: tuple[Succession, ...] = ()
    device: str = ""
    fault: Fault | None = None
    answer: str = ""
    page: str = ""
    delivery: Delivery | None = None
    quick_layer: str = ""

    @property
    def device_name(self) -> str:
        return self.device or self.name

    @property
    def is_current(self) -> bool:
        """Whether the device answers. Otherwise its values are the last known ones."""
        is_awaited = self.condition is Condition.WAITING and bool(self.problem)
        return self.condition is not Condition.SILENT and not is_awaited

    @property
    def is_silent(self) -> bool:
        """Whether the device, its rows or a sensor is silent, so that its machine is not known."""
        return not self.is_current or bool(self.silences)

    @property
    def is_unusual(self) -> bool:
        """Whether the newest row is unusual, in clusters without labels."""
        return any(each.column for each in self.predictions)


@frozen
class ReleaseStep:
    """time_s: Unix time at which the viewer learnt of it.  release: such as "release 4".

    phase: see `ReleaseLog`.  voters: the number of those in the text.
    """

    time_s: float
    release: str
    phase: str
    text: str
    voters: int


@frozen(kw_only=True)
class FleetView:
    """All devices of a cluster at one moment, the worst first.

    now_s: Unix time.
    classes: all that the model can predict, in the order of its outputs. Empty if it has none.
    unshown: why some devices show no predictions, and how to get them. Empty if all show them.
    notice: what the operator can do for the whole cluster, such as confirm its columns.
    words: those that people have taught, the most used first.
    privacy: a sentence on what the device has spent of its privacy budget. Only on its own page.
    withholding: the devices that send no alarms, because the operator or their owner hides
        predictions. Those of a protected cluster have `hides_alarms` instead.
    releases: what has become of each, the oldest first.  revocable: see `to_take_back`.
    """

    cluster: str
    now_s: float
    devices: tuple[DeviceView, ...]
    classes: tuple[str, ...] = ()
    unshown: str = ""
    notice: str = ""
    words: tuple[str, ...] = ()
    privacy: str = ""
    withholding: tuple[str, ...] = ()
    releases: tuple[ReleaseStep, ...] = ()
    revocable: int = 0


def unseen(alarms: Iterable[EndedAlarm]) -> dict[str, list[EndedAlarm]]:
    """Those that no person has seen, by their rule."""
    found: dict[str, list[EndedAlarm]] = {}
    for each in alarms:
        if not each.is_seen:
            found.setdefault(each.rule, []).append(each)
    return found


def sort_devices(devices: Iterable[DeviceView]) -> tuple[DeviceView, ...]:
    """Those with an alarm first, then silent ones, then unusual ones, then the worst, and equal
    ones by name: attic-2 comes before attic-10.
    """

    def place(device: DeviceView) -> tuple[tuple[bool, ...], int, list[str | int], str]:
        calm = not device.alarms, not device.is_silent, not (device.is_unusual or device.fault)
        return calm, SEVERITY[device.condition], _parts(device.name), device.name

    return tuple(sorted(devices, key=place))


def by_device(machines: Iterable[DeviceView]) -> tuple[DeviceView, ...]:
    """One view for each device, with its name: that of its machine in the worst condition."""
    found: dict[str, DeviceView] = {}
    for each in machines:
        name = each.device_name
        if name not in found or SEVERITY[each.condition] < SEVERITY[found[name].condition]:
            found[name] = evolve(each, name=name, device="")
    return tuple(found.values())


def _parts(name: str) -> list[str | int]:
    """Texts and numbers in turns."""
    return [int(part) if place % 2 else part for place, part in enumerate(_NUMBER.split(name))]
