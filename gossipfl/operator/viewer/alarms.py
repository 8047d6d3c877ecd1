"""The alarms of `gossipfl watch`, which apply to all devices of the cluster, and their silence."""

import math
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import attrs
import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.absence import Absences
from gossipfl.fleet.alarm_rules.board import Board, Change, Step
from gossipfl.fleet.alarm_rules.language import Rule, parse_silence
from gossipfl.fleet.alarm_rules.lapse import MODEL, Coverage, Key, Lapse, Watch
from gossipfl.fleet.alarm_rules.message import Origin, SilenceChange
from gossipfl.fleet.delivery.notices import Notice
from gossipfl.fleet.delivery.orders import Action, Order
from gossipfl.fleet.delivery.routes import rule_text
from gossipfl.fleet.roster import Roster
from gossipfl.fleet.shown_predictions import NOT_A_VIEWER
from gossipfl.fleet.view import Delivery, DeviceView, FleetView, Silent, sort_devices, unseen
from gossipfl.jobs.context import JobContext
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.monitoring.alarms.link import is_local
from gossipfl.monitoring.alarms.outlets import Outlets
from gossipfl.monitoring.alarms.policy import written_rules
from gossipfl.monitoring.alarms.reporter import Reporter
from gossipfl.monitoring.alarms.rules import open_rules
from gossipfl.monitoring.alarms.service import KEEP_S
from gossipfl.operator.viewer.reported_alarms import log_alarms
from gossipfl.runtime.state.saved import Kept
from gossipfl.tasks.live.predictions import NewestRow

# Seconds between two looks at the devices. They report their predictions more rarely.
INTERVAL_S: Final = 5.0
# Name under which the store keeps the silences, and the usual pauses of devices.
KEPT: Final = "absences"
# The same for the rules that have watched, and those that have stopped.
WATCHED: Final = "watched"


class FleetAlarms:
    """Judges what the devices report, and reports what changes.

    revision: increases with each change.
    problem: why a rule does not suit the newest definition, or "".
    """

    def __init__(self, context: JobContext, roster: Roster) -> None:
        """Raises ConfigError."""
        self._is_viewer = context.credentials.certificate.is_viewer
        self._config = context.config
        self._observer = context.observer
        tasks = () if context.is_drafted else context.manifests
        agreements = tasks or (context.agreement,)
        self._board = Board(open_rules(self._config, *agreements, has_readings=False))
        self._roster = roster
        self._cluster = context.agreement.cluster
        self._wall_clock = context.environment.wall_clock
        self._outlets = Outlets(context, self._origin_of, self._is_sent)
        self._reporter = Reporter(context, self._board, self._outlets)
        self._ended = self._reporter.ended
        roster.on_report = partial(log_alarms, context, self._board, self._ended)
        after_s = parse_silence(context.config.silence)
        self._absences = Absences(after_s, context.saved.kept.get(KEPT))
        self._journal = context.journal
        self._coverage = Coverage(self._cluster, context.saved.kept.get(WATCHED))
        self._acknowledged_on_devices: set[tuple[str, str]] = set()
        self.revision = 0
        self.problem = ""
        if self._config.alarm and not self._is_viewer:
            self.note_tasks(tasks)

    def note_tasks(self, manifests: Sequence[Manifest]) -> None:
        """The cluster has a new definition. Rules that do not suit it rest until the next one."""
        rules: dict[str, Rule] = {}
        watches: dict[Key, Watch] = {}
        self.problem = ""
        for text in self._config.alarm:
            alone = attrs.evolve(self._config, alarm=(text,))
            try:
                if not self._is_viewer:
                    raise ConfigError(NOT_A_VIEWER.removesuffix("."))
                rules |= {e.text: e for e in open_rules(alone, *manifests, has_readings=False)}
            except ConfigError as error:
                reason = str(error).removeprefix("alarm: ").removeprefix(f"alarm {text!r}: ")
                self.problem = f"The alarm “{text}” watches nothing: {reason}."
                self._observer.emit("alarm.unbound", rule=text, reason=reason)
                watches |= {
                    (rule_text(each), True): Watch(lack=reason) for _, each in written_rules(alone)
                }
        watches |= {(text, True): Watch(column=MODEL) for text in rules}
        lapses = self._coverage.look(watches, 0.0, self._wall_clock())
        self._journal.put(Kept(WATCHED, self._coverage.encode()))
        self._reporter.report([*self._board.use([*rules.values()]), *lapses])
        self.revision += 1

    def add_to(self, view: FleetView) -> FleetView:
        """The view with the alarms and silences of each device."""
        return attrs.evolve(view, devices=sort_devices(map(self._add, view.devices)))

    def deliveries(self) -> dict[str, Delivery]:
        """For each machine, and each device with several, what becomes of the messages."""
        devices = self._view().devices
        names = dict.fromkeys(name for each in devices for name in (each.device, each.name) if name)
        return {name: self._outlets.dispatcher.describe(name) for name in names}

    async def acknowledge(self, order: Order) -> list[str]:
        """Stop the viewer's reminders. Returns a sentence for each alarm. Raises ConfigError."""
        if order.action is not Action.ACKNOWLEDGE:
            raise ConfigError(
                f"`gossipfl watch` can only acknowledge alarms: give {order.action} to a node"
            )
        meant = [
            (name, subject)
            for name, delivery in self.deliveries().items()
            for subject in {x.subject: x for x in delivery.alarms} | unseen(self._ended.of(name))
            if order.machine in ("", name) and order.subject.casefold() in ("", subject.casefold())
        ]
        if not meant:
            raise ConfigError("no such alarm is on: `gossipfl alarm list` shows the present ones")
        self.revision += 1
        for name, subject in meant:
            self._ended.see(name, subject)
            self._stop_reminders(name, subject)
        await self._journal.save()
        return [f"{name}: acknowledged “{subject}”" for name, subject in meant]

    def _stop_reminders(self, name: str, subject: str) -> None:
        order = Order(action=Action.ACKNOWLEDGE, machine=name, subject=subject)
        self._outlets.dispatcher.take([order])
        self._observer.emit("alarm.acknowledged", peer=name, rule=subject)

    def _follow_acknowledgements(self) -> None:
        """Each one counts once. Otherwise a device's last report would mute its own absence."""
        reported = self._roster.acknowledged()
        for name, subject in sorted(reported - self._acknowledged_on_devices):
            alarms = self._outlets.dispatcher.describe(name).alarms
            if any(alarm.subject == subject and not alarm.is_acknowledged for alarm in alarms):
                self._stop_reminders(name, subject)
        self._acknowledged_on_devices = reported

    async def run(self) -> None:
        """Watch until cancelled."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._outlets.run)
            seen: set[str] = set()
            kept_s = -math.inf
            while True:
                view = self._view()
                now_s = trio.current_time()
                present = {device.name for device in view.devices}
                left = seen - present
                changes = self._board.forget(left)
                seen = present
                untrained = self._roster.untrained(USEFUL_ROUNDS)
                for device in view.devices:
                    found = self._board.look(device.name, _newest(device, untrained), now_s)
                    found = [_with_column(each, device) for each in found]
                    changes += self._board.name(device.name, device.fault, found)
                silences = _once(self._absences.look(view, now_s), view)
                self._reporter.report([*silences, *changes])
                self._ended.forget(left)
                self._follow_acknowledgements()
                self.revision += len(silences) + len(changes)
                if silences or now_s - kept_s >= KEEP_S:
                    self._journal.put(Kept(KEPT, self._absences.encode(), can_wait=not silences))
                    self._reporter.store(can_wait=True)
                    kept_s = now_s
                await trio.sleep(INTERVAL_S)

    def _view(self) -> FleetView:
        return self._roster.view(self._wall_clock())

    def _is_sent(self, change: Notice, address: int) -> bool:
        """The device's own message is the better one, because it has the readings."""
        if isinstance(change, Lapse):
            return False
        report = self._roster.report_of(change.device)
        if isinstance(change, Change):
            return address in report.addresses and change.rule in report.rules
        return address in report.addresses and change.silence.source is not Silent.DEVICE

    def _origin_of(self, machine: str) -> Origin:
        device = ""
        page = self._roster.report_of(machine).page
        with suppress(ConfigError):  # it has left the cluster
            device = self._roster.locate(machine)[1]
        return Origin(cluster=self._cluster, device=device, page=page, is_local=is_local(page))

    def _add(self, device: DeviceView) -> DeviceView:
        present = {each.rule: each for each in (*self._board.of(device.name), *device.alarms)}
        rules = dict.fromkeys((*device.alarm_rules, *self._board.texts))
        device = self._absences.add_to(device)
        device = attrs.evolve(device, ended_alarms=self._ended.of(device.name))
        return attrs.evolve(device, alarms=tuple(present.values()), alarm_rules=tuple(rules))


def _once(changes: Sequence[SilenceChange], view: FleetView) -> list[SilenceChange]:
    """A device that does not answer is reported once, and not for each of its machines."""
    devices = {each.name: each.device or each.name for each in view.devices}
    found = (
        attrs.evolve(e, device=devices[e.device]) if e.silence.source is Silent.DEVICE else e
        for e in changes
    )
    return list(dict.fromkeys(found))


def _with_column(change: Change, device: DeviceView) -> Change:
    if change.step is not Step.BEGAN:
        return change
    column = next((each.column for each in device.predictions if each.column), "")
    return attrs.evolve(change, column=column)


def _newest(device: DeviceView, untrained: set[tuple[str, str]]) -> NewestRow | None:
    is_useful = (device.rounds or 0) >= USEFUL_ROUNDS
    found = tuple(e for e in device.predictions if (device.name, e.target) not in untrained)
    if device.reading_s is None or not found or not is_useful:
        return None
    return NewestRow(row_s=device.reading_s, predictions=found, fault=device.fault)
