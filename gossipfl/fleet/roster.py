"""What a viewer knows about each device, and the view and the events that follow from it.

All times are Unix times.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

import msgpack
from attrs import define, evolve, field, fields_dict

from gossipfl.errors import ConfigError, RemoteProtocolError
from gossipfl.fleet.feed import INTERVAL_S
from gossipfl.fleet.quality import with_others_accuracy
from gossipfl.fleet.release_log import Log, ReleaseLog
from gossipfl.fleet.releases import HeldRelease, describe_held, to_take_back
from gossipfl.fleet.report import (
    LISTED_MAX,
    DeviceReport,
    MachineReport,
    decode_report,
    encode_report,
)
from gossipfl.fleet.shown_predictions import SOME_UNSHOWN, predictions_in
from gossipfl.fleet.states import (
    AWAITED,
    NEVER_SEEN,
    QUESTION,
    SILENT,
    UNREACHED,
    State,
    judge,
    judge_certificate,
)
from gossipfl.fleet.timeline import Timeline
from gossipfl.fleet.trend import Trend
from gossipfl.fleet.view import (
    PROBLEMS,
    Condition,
    DeviceView,
    FleetView,
    Silence,
    Silent,
    sort_devices,
)
from gossipfl.fleet.vitals import (
    NEIGHBOUR_BYTES,
    Activity,
    Codes,
    Trouble,
    Vitals,
    decode,
    from_codes,
)
from gossipfl.protocol.membership.records import Id
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.tasks.live.predictions import STEP_S, Prediction
from gossipfl.tasks.live.targets import Targets

DEVICES_MAX: Final = 10_000
# Seconds that a viewer can take to reach a device that has joined.
JOINING_S: Final = 30.0
# Values of a device that views contain unchanged.
_SHOWN_AS_SENT: Final = fields_dict(Vitals).keys() & fields_dict(DeviceView).keys() - {
    "release",
    "neighbours",
}


@define
class Device:
    """heard_s: the last sign of life, or None.  is_silent: it has not answered since.

    predictions, reported: those in its vitals, and those of each machine in its report.
    has_answered, is_named: since the viewer's start, it has answered, or a member has reported a
        link to it. Stored values and signed records do not show that it still runs.
    named_every_s: the interval of that member's messages, which a daily limit makes longer.
    """

    name: str
    serial: int = 0
    roles: tuple[str, ...] = ("peer",)
    until_s: float | None = None
    heard_s: float | None = None
    is_silent: bool = False
    codes: Codes = field(factory=dict)
    vitals: Vitals = field(factory=Vitals)
    trend: Trend = field(factory=Trend)
    problem: str = ""
    predictions: tuple[Prediction, ...] = ()
    report: DeviceReport = field(factory=DeviceReport)
    reported: Mapping[str, tuple[Prediction, ...]] = field(factory=dict)
    has_answered: bool = False
    is_named: bool = False
    named_every_s: float = 0.0
    joined_s: float = 0.0

    @property
    def releases(self) -> tuple[HeldRelease, ...]:
        """Vitals have less of them, but come first."""
        number = self.vitals.release
        if self.report.releases or not number:
            return self.report.releases
        return (HeldRelease(number, self.vitals.release_phase or ""),)


class Roster:
    """All devices that the viewer knows, by their member id.

    revision: increases with each change, except for newer signs of life.
    on_report: gets a machine's name, its last report and its new one, unless that hides alarms.
    """

    def __init__(
        self,
        cluster: str,
        log: Log,
        targets: Targets | None = None,
        unshown: str = "",
        *,
        hides_alarms: bool = False,
        adds_noise_alone: bool = False,
    ) -> None:
        """targets: what the models of the cluster predict.  unshown: see `explain_unshown`.

        hides_alarms: whether devices send no alarms, unless their owners release them.
        adds_noise_alone: see `explain_group`.
        """
        self._hides_alarms = hides_alarms
        self._adds_noise_alone = adds_noise_alone
        self._cluster = cluster
        self._log = log
        self._targets = targets
        self._unshown = unshown
        self._tasks: Mapping[bytes, Targets] = {}
        self._devices: dict[Id, Device] = {}
        # Serial numbers of revoked devices that have been reported. Others may still name them.
        self._excluded: frozenset[int] = frozenset()
        # The last member with a link to each unknown device, and when it has reported that.
        self._named: dict[bytes, tuple[Id, float]] = {}
        self.revision = 0
        self.timeline = Timeline()
        self._release_log = ReleaseLog(self.timeline, log)
        self.on_report: Callable[[str, MachineReport, MachineReport], None] = lambda *_: None

    def __len__(self) -> int:
        return len(self._devices)

    def is_silent(self, member: Id) -> bool:
        """Whether the device did not answer."""
        device = self._devices.get(member)
        return device is not None and device.is_silent

    def held_model(self, member: Id) -> HeldRelease | None:
        """The newest model release of the device."""
        device = self._devices.get(member)
        if device is None or not device.vitals.release:
            return None
        # A report can be that of the viewer's last run.
        models = [each for each in device.report.releases if not each.is_settings]
        models.append(HeldRelease(device.vitals.release, device.vitals.release_phase or ""))
        return max(models, key=lambda each: (each.number, each.phase == "rolled-back"))

    def _revocable(self) -> int:
        answering = (member for member, each in self._devices.items() if not each.is_silent)
        held = [*filter(None, map(self.held_model, answering))]
        return to_take_back(max(held, key=lambda each: each.number), held) if held else 0

    def unlabelled(self) -> list[Id]:
        """The devices whose rows have no labels."""
        following = Activity.FOLLOWING
        return [id for id, each in self._devices.items() if each.vitals.activity is following]

    def interval_s(self, member: Id) -> float:
        """The longest time between two messages of the device."""
        device = self._devices.get(member)
        return float((device and device.vitals.interval_s) or INTERVAL_S)

    def awaited(self) -> list[Id]:
        """Devices that were seen once, and have neither answered nor been found silent."""
        return [
            member
            for member, each in self._devices.items()
            if each.heard_s is not None and not each.has_answered and not each.is_silent
        ]

    def quiet(self, now_s: float, started_s: float = 0.0) -> list[Id]:
        """Devices that were seen once, and not during the last two intervals.

        started_s: Unix time at which the viewer had its first links. Devices that were not seen
        after that get little more than one interval, and none if no member has a link to them.
        """
        members = []
        for member, device in self._devices.items():
            if device.is_silent or device.heard_s is None:
                continue
            is_earlier = device.heard_s < started_s
            is_gone = is_earlier and not device.has_answered and not device.is_named
            interval_s = self.interval_s(member)
            if not device.has_answered:
                interval_s = max(interval_s, device.named_every_s)
            patience_s = (1.2 if is_earlier else 2) * interval_s
            if is_gone or now_s - device.heard_s > patience_s:
                members.append(member)
        return members

    def locate(self, name: str) -> tuple[Id, str, str]:
        """The id and name of the device behind a view, and its own name for that machine, or "".

        The name of a device finds it, too. Raises ConfigError.
        """
        for shown, member, device, machine in self._machines():
            if name in (shown, device.name):
                return member, device.name, machine.name if name == shown else ""
        raise ConfigError(f"no device or machine is named {name[:70]!r}")

    def report_of(self, name: str) -> DeviceReport:
        """The newest report of the device behind a view."""
        found = (each.report for shown, _, each, _ in self._machines() if shown == name)
        return next(found, DeviceReport())

    def acknowledged(self) -> set[tuple[str, str]]:
        """(name of a view, subject) of the alarms that are acknowledged on their devices."""
        return {
            (name, subject)
            for name, _, _, machine in self._machines()
            for subject in machine.acknowledged
        }

    def untrained(self, rounds: int) -> set[tuple[str, str]]:
        """(name of a view, target) of the reported predictions whose model has fewer rounds."""
        return {
            (name, target)
            for name, _, _, machine in self._machines()
            for task, said in machine.tasks
            if task in self._tasks and (said.rounds or 0) < rounds
            for target in self._tasks[task].names
        }

    def _machines(self) -> Iterator[tuple[str, Id, Device, MachineReport]]:
        """With the names of their views. One that is not unique begins with that of its device."""
        devices = self._devices
        counts = Counter(each.name for each in devices.values())
        reports = [each.report for each in devices.values()]
        counts.update(each.name or own.title for own in reports for each in own.machines)
        for member, device in devices.items():
            for each in device.report.machines:
                own = each.name or device.report.title
                name = own if counts[own] == 1 else f"{device.name}/{own}"
                yield name if own else device.name, member, device, each

    def note_tasks(self, tasks: Mapping[bytes, Targets], unshown: str) -> None:
        """The cluster has a new definition.  tasks: see `MachineReport`, the first one first."""
        self._tasks, self._unshown = tasks, unshown
        self._targets = next(iter(tasks.values()), None)
        for device in self._devices.values():
            self._read_report(device, device.report)
        self.revision += 1

    def note_report(self, member: Id, report: DeviceReport, now_s: float) -> None:
        """What the member says about its machines and releases."""
        if (device := self._devices.get(member)) is None:
            return
        before = {each.name: each for each in device.report.machines}
        releases = device.report.releases
        self._read_report(device, report)
        present = (x for e in self._devices.values() if not e.is_silent for x in e.report.releases)
        self._release_log.note(releases, report.releases, present, now_s)
        for name, sender, _, machine in self._machines():
            if sender == member and not report.withholds_alarms:
                self.on_report(name, before.get(machine.name, MachineReport()), machine)

    def _read_report(self, device: Device, report: DeviceReport) -> None:
        """Tasks of other definitions are left out."""
        tasks = self._tasks
        device.report = report
        device.reported = {
            machine.name: tuple(
                each
                for task, said in machine.tasks
                for each in (predictions_in(said, tasks[task]) if task in tasks else ())
            )
            for machine in report.machines
        }
        self.revision += 1

    def note_admitted(self, member: Id, device: Device) -> None:
        """The operator has admitted this device, which may not have started yet.

        A device that was revoked before has a new serial number.
        """
        known = self._devices.get(member)
        if known is None or known.serial < device.serial:
            self._devices[member] = device
            self.revision += 1

    def note_revoked(self, serials: frozenset[int], now_s: float) -> None:
        """Remove the devices with these serial numbers."""
        left = {id: each for id, each in self._devices.items() if each.serial not in serials}
        if len(left) < len(self._devices):
            for device in self._devices.values():
                if device.serial in serials - self._excluded:
                    self.timeline.curves.pop(device.name, None)
                    self.timeline.mark(now_s, "revoked", device.name)
                    self._log.emit("link.revoked", peer=device.name)
            self._excluded = serials
            self._devices = left
            self.revision += 1

    def note_certificate(self, member: Id, certificate: Certificate) -> None:
        """A member has shown its certificate, itself or in its record."""
        device = self._devices.get(member)
        if device is None:
            if len(self._devices) >= DEVICES_MAX:
                return
            device = self._devices[member] = Device(certificate.name)
        device.name, device.serial = certificate.name, certificate.serial
        device.roles = certificate.roles
        device.until_s = max(certificate.not_after_s, device.until_s or 0.0)
        self.revision += 1

    def note_signed(self, member: Id, signed_s: float) -> None:
        """The member has signed its record at this time."""
        device = self._devices.get(member)
        if device is None:
            return
        if device.heard_s is None:
            self._note_life(device, signed_s)
        elif device.heard_s < signed_s:
            device.heard_s = signed_s
            self.revision += 1
        # Vitals name a neighbour before its record arrives.
        if named := self._named.pop(member[:NEIGHBOUR_BYTES], None):
            self._note_named(member, *named)

    def note_heard(self, member: Id, now_s: float) -> None:
        """The member itself has sent something."""
        device = self._devices.get(member)
        if device is None:
            return
        if not device.has_answered:
            self.revision += 1
            self.timeline.note_found(now_s)
        device.has_answered = True
        self._note_life(device, now_s)

    def _note_named(self, member: Id, neighbour: Id, named_s: float) -> None:
        """The neighbour has reported a link to the member."""
        device = self._devices[member]
        heard_s = device.heard_s or 0.0
        # A neighbour may notice a failure later than the viewer, but not one of long ago.
        is_recent = named_s - heard_s <= 2 * self.interval_s(member)
        if device.is_silent and (device.has_answered or device.is_named or is_recent):
            return
        self.revision += not device.is_named and not device.has_answered
        device.is_named = True
        device.named_every_s = self.interval_s(neighbour)
        self._note_life(device, max(heard_s, named_s))

    def _note_life(self, device: Device, now_s: float) -> None:
        if device.heard_s is None:
            self._log.emit("member.joined", peer=device.name, by=None)
            self.timeline.mark(now_s, "joined", device.name)
            device.joined_s = now_s
        elif device.is_silent:
            self.timeline.mark(now_s, "back", device.name)
            self._log.emit("member.revived", peer=device.name, by=None, since_s=int(now_s))
        self.revision += device.heard_s is None or device.is_silent
        device.heard_s = now_s
        device.is_silent = False

    def note_silent(self, member: Id) -> None:
        """The member did not answer. Without a sign of life before, it has never been seen."""
        device = self._devices.get(member)
        if device is None or device.is_silent or device.heard_s is None:
            return
        device.is_silent = True
        self.revision += 1
        self.timeline.mark(device.heard_s, "silent", device.name)
        self._log.emit("member.died", peer=device.name, by=None, since_s=int(device.heard_s))

    def silent_among(self, starts: Iterable[bytes]) -> list[Id]:
        """The silent devices whose ids begin like this."""
        known = self._starts()
        found = (known[start] for start in starts if start in known)
        return [member for member in found if self._devices[member].is_silent]

    def note_vitals(self, member: Id, body: bytes, now_s: float) -> tuple[bytes, ...]:
        """Apply a message of the member. Returns the first bytes of its neighbours' ids.

        Raises RemoteProtocolError if the message is malformed.
        """
        device = self._devices.get(member)
        if device is None:
            return ()
        device.codes = decode(body, device.codes)
        device.vitals = vitals = from_codes(device.codes)
        device.predictions = self._predictions_in(vitals)
        self.revision += 1
        self.timeline.note(device.name, vitals, now_s)
        value = vitals.loss if vitals.accuracy is None else vitals.accuracy
        value = vitals.error if value is None else value  # microcontrollers report no loss
        if value is not None:
            device.trend.add(value, now_s)
        known = self._starts()
        for start in vitals.neighbours:
            if start in known:
                self._note_named(known[start], member, now_s)
            elif len(self._named) < DEVICES_MAX:
                self._named[start] = member, now_s
        return vitals.neighbours

    def _predictions_in(self, vitals: Vitals) -> tuple[Prediction, ...]:
        return () if self._targets is None else predictions_in(vitals, self._targets)

    def _starts(self) -> dict[bytes, Id]:
        return {member[:NEIGHBOUR_BYTES]: member for member in self._devices}

    def tell_problems(self, now_s: float) -> None:
        """Emit events for problems that have begun or ended since the last call."""
        for device in self._devices.values():
            state = self._judge(device, now_s)
            problem = state.problem if state.condition in PROBLEMS else ""
            if device.is_silent or problem == device.problem:
                continue
            if problem:
                self._log.emit(
                    "fleet.problem", peer=device.name, problem=problem, advice=state.advice
                )
            else:
                self._log.emit("fleet.recovered", peer=device.name)
            device.problem = problem

    def view(self, now_s: float) -> FleetView:
        """All devices at this moment."""
        starts = self._starts()
        devices = [
            self._show(name, device, machine, starts, now_s)
            for name, _, device, machine in self._machines()
        ]
        # Devices that are away can still name a word that was withdrawn.
        answering = (each for each in self._devices.values() if not each.is_silent)
        words = dict.fromkeys(word for each in answering for word in each.report.words)
        targets = [*self._tasks.values()] or filter(None, [self._targets])
        lacking = any(
            each.condition is Condition.LEARNING and each.rounds and not each.predictions
            for each in devices
        )
        withholding = sorted(
            each.name
            for each in self._devices.values()
            if each.report.withholds_alarms and "seed" not in each.roles
        )
        return FleetView(
            cluster=self._cluster,
            now_s=now_s,
            devices=sort_devices(with_others_accuracy(devices)),
            classes=tuple(dict.fromkeys(name for each in targets for name in each.classes)),
            words=tuple(words)[:LISTED_MAX],
            unshown=self._unshown or (SOME_UNSHOWN if self._targets and lacking else ""),
            withholding=() if self._hides_alarms else tuple(withholding),
            releases=tuple(self.timeline.releases),
            revocable=self._revocable(),
        )

    def _judge(self, device: Device, now_s: float) -> State:
        if device.heard_s is None:
            return NEVER_SEEN
        if device.is_silent:
            return SILENT
        if not device.has_answered:
            is_new = now_s - device.joined_s < JOINING_S
            return UNREACHED if device.is_named and not is_new else AWAITED
        has_others = any(
            each.name != device.name and each.heard_s is not None and "viewer" not in each.roles
            for each in self._devices.values()
        )
        state = judge(
            device.vitals,
            is_seed="seed" in device.roles,
            has_others=has_others,
            adds_noise_alone=self._adds_noise_alone,
        )
        if state.condition in PROBLEMS or device.until_s is None:
            return state
        return judge_certificate(device.until_s, now_s) or state

    def _show(
        self,
        name: str,
        device: Device,
        machine: MachineReport,
        starts: Mapping[bytes, Id],
        now_s: float,
    ) -> DeviceView:
        own = machine.vitals
        reported = device.reported.get(machine.name, ())
        if machine.name:
            vitals = evolve(
                device.vitals, troubles=own.troubles, reading_s=own.reading_s, silent_s=own.silent_s
            )
            device = evolve(device, vitals=vitals, predictions=())
        elif device.report.releases_alarms:
            troubles = device.vitals.troubles | own.troubles
            vitals = evolve(device.vitals, troubles=troubles, silent_s=own.silent_s)
            device = evolve(device, vitals=vitals)
        has_machines = not {"seed", "viewer"} & {*device.roles}
        near = (self._devices[starts[x]] for x in device.vitals.neighbours if x in starts)
        names = [each.name for each in near if not each.is_silent]
        alarms = machine.alarms
        outlooks = dict(machine.outlooks)
        predictions = (*device.predictions, *reported)
        state = self._judge(device, now_s)
        shown = show_device(device, state, names)
        if not shown.is_current:
            shown = evolve(shown, neighbours=())
            outlooks = {}
            predictions = tuple(_aged(each, device, now_s) for each in predictions)
            # Nothing shows whether they last.
            alarms = tuple(
                evolve(e, quiet_since_s=e.quiet_since_s or device.heard_s) for e in alarms
            )
        if state is QUESTION and machine.question:
            shown = evolve(shown, problem=machine.question[0], advice=machine.question[1])
        return evolve(
            shown,
            name=name,
            device="" if name == device.name else device.name,
            predictions=tuple(
                evolve(each, outlook=outlooks.get(each.target, "")) for each in predictions
            ),
            alarms=alarms,
            alarm_rules=device.report.rules,
            hides_alarms=self._hides_alarms and has_machines and not device.report.releases_alarms,
            fault=machine.fault,
            answer=machine.answer,
            page=device.report.page,
            was_seen=device.has_answered or device.is_named or bool(device.codes),
        )

    def encode(self) -> bytes:
        """What to keep until the next start."""
        rows = [
            (
                *(id, each.name, each.serial, each.roles, each.until_s, each.heard_s),
                *(each.is_silent, dict(each.codes), each.trend.points, each.trend.distance_s),
                encode_report(each.report),
            )
            for id, each in self._devices.items()
        ]
        packed: bytes = msgpack.packb(rows)
        return packed

    def restore(self, stored: bytes) -> None:
        """Continue with what `encode` returned. Damaged content is ignored."""
        try:
            rows: Any = msgpack.unpackb(stored, use_list=False, strict_map_key=False)
            for row in rows:
                id, name, serial, roles, until_s, heard_s, silent = row[:7]
                codes, points, step_s, report = row[7:]
                vitals = from_codes(codes)
                trend = Trend(list(points), step_s)
                known = name, serial, roles, until_s, heard_s, silent
                predictions = self._predictions_in(vitals)
                self._devices[id] = Device(*known, codes, vitals, trend, predictions=predictions)
                self._read_report(self._devices[id], decode_report(report))
        except ValueError, TypeError, RemoteProtocolError, msgpack.UnpackException:
            return


def show_device(device: Device, state: State, neighbours: Iterable[str]) -> DeviceView:
    """What pages and metrics show of a device.

    neighbours: names of the devices to which it has links.
    """
    vitals = device.vitals
    return DeviceView(
        name=device.name,
        serial=device.serial,
        condition=state.condition,
        roles=device.roles,
        problem=state.problem,
        advice=state.advice.replace("NAME", device.name),
        heard_s=device.heard_s,
        certificate_until_s=device.until_s,
        mode=None if vitals.exchanging is None else vitals.exchanging.name.lower(),
        release=f"{vitals.release}, {vitals.release_phase}" if vitals.release else None,
        release_state=describe_held(device.releases),
        trend=tuple(device.trend.points),
        neighbours=tuple(sorted(neighbours)),
        predictions=device.predictions,
        silences=_silences(vitals),
        has_grown_error=Trouble.ERROR_GROWN in vitals.troubles,
        tells_silence=vitals.silent_s is not None,
        **{name: getattr(vitals, name) for name in _SHOWN_AS_SENT},
    )


def _aged(prediction: Prediction, device: Device, now_s: float) -> Prediction:
    """The day of a device that does not answer has a gap at its end.

    As on the device, a day ends now, or with the newest row if that is older than a day.
    """
    day = prediction.day
    present = int(now_s // STEP_S)
    heard = int((device.heard_s or now_s) // STEP_S)
    newest = int((device.vitals.reading_s or now_s) // STEP_S)
    if present - newest >= len(day):
        return prediction
    gap = min(len(day), max(0, present - heard))
    return evolve(prediction, day=day[gap:] + (None,) * gap)


def _silences(vitals: Vitals) -> tuple[Silence, ...]:
    sources = {Trouble.NO_ROWS: Silent.ROWS, Trouble.NO_READINGS: Silent.SENSOR}
    found = (source for trouble, source in sources.items() if trouble in vitals.troubles)
    return tuple(Silence(source, vitals.silent_s) for source in found if vitals.silent_s)
