"""Carries out what people ask about alarms: on the page, with `gossipfl alarm`, and over MQTT."""

from collections.abc import Collection, Mapping

import trio
from attrs import evolve

from gossipfl.common.listing import join_names, shortened
from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError, StateError
from gossipfl.fleet.alarm_rules.message import SILENT
from gossipfl.fleet.delivery.orders import Action, Order
from gossipfl.fleet.delivery.windows import Window, plan
from gossipfl.fleet.view import Delivery, unseen
from gossipfl.fleet.words import moment, stretch
from gossipfl.jobs.context import JobContext
from gossipfl.monitoring.alarms.dispatcher import Dispatcher
from gossipfl.monitoring.alarms.ended import EndedAlarms
from gossipfl.runtime.state.maintenance import MaintenanceFile


class Desk:
    """Carries out the owner's orders for the alarms of one machine."""

    def __init__(
        self,
        context: JobContext,
        dispatcher: Dispatcher,
        rules: Collection[str],
        ended: EndedAlarms,
    ) -> None:
        """context: of the machine.  rules: their texts."""
        self._context = context
        self._dispatcher = dispatcher
        self._rules = rules
        self._ended = ended
        self._name, self._lock = context.title, trio.Lock()
        self._file = MaintenanceFile(context.config.state, context.machine)
        try:
            dispatcher.maintenance[self._name] = self._file.load()
        except StateError as error:
            context.observer.emit("data.warning", warning=str(error))

    @property
    def delivery(self) -> Delivery:
        return self._dispatcher.describe(self._name)

    @property
    def windows(self) -> tuple[Window, ...]:
        """Those of maintenance, also past ones."""
        return self._dispatcher.maintenance.get(self._name, ())

    async def changed(self) -> None:
        """Returns when `delivery` can have changed."""
        await self._dispatcher.changed()

    def is_meant(self, order: Order) -> bool:
        """Whether an order for all machines has an effect on this one."""
        subjects = {"", *self._subjects()}
        if order.action is Action.ACKNOWLEDGE:
            subjects = {x for each in self._open() for x in ("", each.casefold())}
        return order.subject.casefold() in subjects

    async def obey(self, order: Order) -> str:
        """Returns a sentence once the order would survive a power cut. Raises GossipFLError."""
        order = evolve(order, machine=self._name, subject=self._spelt(order.subject))
        if order.action is Action.MAINTENANCE:
            return await self._maintain(order)
        sentence = (self._snooze if order.action is Action.SNOOZE else self._acknowledge)(order)
        if not await self._context.journal.save():
            sentence += ". The disk refuses writes, so a restart would forget this"
        return sentence

    def _open(self) -> Collection[str]:
        """The subjects that a person can acknowledge."""
        return {each.subject: each for each in self.delivery.alarms} | unseen(self._ended.of())

    def _subjects(self) -> Mapping[str, str]:
        found = *self._rules, SILENT, *self._open(), *dict(self.delivery.snoozes)
        return {each.casefold(): each for each in found if each}

    def _spelt(self, subject: str) -> str:
        known = self._subjects()
        if subject and subject.casefold() not in known:
            hint = shortened(suggest(subject, known.values()), 300)
            raise ConfigError(f"{self._name} has no alarm {subject!r}: {hint}")
        return subject if subject in self._rules else known.get(subject.casefold(), "")

    def _acknowledge(self, order: Order) -> str:
        found = [each for each in self._open() if order.subject in ("", each)]
        if not found:
            what = f"“{order.subject}” is not on" if order.subject else "no alarm is on"
            raise ConfigError(f"{self._name}: {what}, so there is nothing to acknowledge")
        self._dispatcher.take([order])
        self._dispatcher.note_change()
        for each in found:
            self._ended.see("", each)
            self._context.observer.emit("alarm.acknowledged", peer=self._name, rule=each)
        return f"{self._name}: acknowledged {join_names([f'“{each}”' for each in found])}"

    def _snooze(self, order: Order) -> str:
        before = dict(self.delivery.snoozes)
        if not order.for_s and order.subject and "" in before:
            raise ConfigError(f"all alarms of {self._name} are snoozed: end that, without a rule")
        self._dispatcher.take([order])
        now_s = self._context.environment.wall_clock()
        what = f"“{order.subject}”" if order.subject else "all alarms"
        until_s = round(now_s + order.for_s)
        observer = self._context.observer
        rule = order.subject or "all alarms"
        if not order.for_s:
            observer.emit("alarm.unsnoozed", peer=self._name, rule=rule)
            return f"{self._name}: ended the snooze of {what}"
        observer.emit("alarm.snoozed", peer=self._name, rule=rule, until_s=until_s)
        return f"{self._name}: snoozed {what} until {moment(until_s, now_s)}"

    async def _maintain(self, order: Order) -> str:
        context = self._context
        async with self._lock:
            now_s = context.environment.wall_clock()
            before = self.windows
            windows = plan(before, order, now_s)
            if windows == before and not order.for_s:
                raise ConfigError(f"{self._name} has no maintenance that could end")
            await context.run_blocking(self._file.save, windows)
            self._dispatcher.maintenance[self._name] = windows
        self._dispatcher.note_change()
        if not order.for_s:
            context.observer.emit("maintenance.ended", peer=self._name)
            is_cancelled = len(windows) < len(before)
            return f"{self._name}: {'cancelled' if is_cancelled else 'ended'} the maintenance"
        start_s = max(now_s, order.at_s or now_s)
        since_s, until_s = max(each for each in windows if each[0] <= start_s)
        context.observer.emit(
            "maintenance.set", peer=self._name, since_s=round(since_s), until_s=round(until_s)
        )
        return (
            f"{self._name}: maintenance {stretch(since_s, until_s, now_s)}. Its alarms send no "
            "messages then, and its rows teach nothing"
        )
