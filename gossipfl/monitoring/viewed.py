"""What viewers get of a node's machines, and what they can do with their labels."""

from typing import Final

from attrs import define, evolve

from gossipfl.common.vocabulary.names import name_words
from gossipfl.errors import GossipFLError
from gossipfl.fleet.fleet import Labelling
from gossipfl.fleet.report import TASK_BYTES, DeviceReport, MachineReport, encode_label
from gossipfl.fleet.shown_predictions import with_predictions
from gossipfl.fleet.vitals import SILENCES, Trouble, Vitals
from gossipfl.jobs.context import JobContext
from gossipfl.learning.quality import USEFUL_ROUNDS
from gossipfl.monitoring.alarms.link import address_key, public_page
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.vitals_report import VitalsReport
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.wire.viewing import LABELS_MAX, SENTENCE_MAX, LabelAnswer, LabelRequest
from gossipfl.tasks.forecasting.energy import describe_day

# Seconds after the end of an event for which its answer is shown.
ANSWER_S: Final = 86_400.0
NO_VIEWER: Final = (
    "only a viewer can give labels from another computer: admit this one with `gossipfl cluster "
    "admit NAME --role viewer`"
)
HIDDEN: Final = "this device keeps its predictions and labels to itself: run `gossipfl label` there"


@define(eq=False)
class Viewed:
    """Only nodes with a viewer load this module."""

    _context: JobContext
    _machines: Machines
    _vitals: VitalsReport
    _labelling: Labelling

    async def report(self, reader: Certificate) -> DeviceReport:
        """Alarms, faults and answers tell as much as predictions, and are shown like these."""
        config = self._context.config
        alarms = self._machines.first.alarms
        is_shown = self._context.shows_predictions_to(reader)
        only = self._machines.first
        has_words = self._context.agreement.protection.is_plain("signatures")
        is_released = reader.is_viewer and self._context.protection.is_released("alarms")
        describe = self._report_alarms if is_released else self._report
        has_questions = reader.is_viewer and self._context.agreement.protection.is_plain("scores")
        machines = []
        for machine in self._machines.values():
            asked = self._context.concerns.question(machine.context.machine)
            question = (asked.problem, asked.advice) if asked and has_questions else None
            # Its command repeats the device's --columns.
            is_sent = question is not None and self._may_leave(" ".join(question))
            described = await describe(machine, reader)
            if machine.alarms is not None and (is_shown or is_released):
                ended = machine.alarms.ended.of(audience=self._context.alarm_audience)
                described = evolve(described, ended=ended)
            machines.append(evolve(described, question=question if is_sent else None))
        rules = alarms.rules if alarms is not None and (is_shown or is_released) else ()
        return DeviceReport(
            machines=tuple(map(self._without_left_out, machines)),
            releases=self._vitals.releases(),
            releases_alarms=is_released,
            withholds_alarms=reader.is_viewer and not (is_shown or is_released),
            title=only.title if len(self._machines) == 1 and only.title != only.name else "",
            words=self._machines.words if has_words else (),
            page=await self._context.run_blocking(public_page, config),
            rules=tuple(filter(self._may_leave, rules)),
            # Other members could test their guesses of a secret address with them.
            addresses=tuple(map(address_key, config.alarm_url or ())) if reader.is_viewer else (),
        )

    def _may_leave(self, rule: str) -> bool:
        """Whether an alarm rule names no column that the owner leaves out."""
        machines = self._context.config.machines.values()
        names = (name for each in machines for name in each.format.left_out)
        words = f" {name_words(rule)} "
        return not any(f" {name_words(name)} " in words for name in names)

    def _without_left_out(self, machine: MachineReport) -> MachineReport:
        return evolve(
            machine,
            alarms=tuple(each for each in machine.alarms if self._may_leave(each.rule)),
            acknowledged=tuple(filter(self._may_leave, machine.acknowledged)),
            ended=tuple(each for each in machine.ended if self._may_leave(each.rule)),
        )

    async def _report_alarms(self, machine: Machine, reader: Certificate) -> MachineReport:
        """A silence can hide any alarm, so it is released with them."""
        found = await self._report(machine, reader)
        own = await self._vitals.read(machine)
        troubles = found.vitals.troubles | own.troubles & SILENCES
        alarms = () if machine.alarms is None else machine.alarms.shown
        return evolve(
            found,
            vitals=evolve(found.vitals, troubles=troubles, silent_s=own.silent_s),
            # The owner has released only whether an alarm is on, and since when.
            alarms=tuple(evolve(each, record=None) for each in alarms),
            acknowledged=_acknowledged(machine),
        )

    async def _report(self, machine: Machine, reader: Certificate) -> MachineReport:
        vitals = await self._vitals.read_public(reader, machine)
        is_only = len(self._machines) == 1
        own = Vitals(troubles=vitals.troubles, reading_s=vitals.reading_s, silent_s=vitals.silent_s)
        found = MachineReport() if is_only else MachineReport(name=machine.name, vitals=own)
        if not self._context.shows_predictions_to(reader):
            return found
        tasks = []
        for place, job in enumerate(machine.predictions):
            # The vitals have the first task of a single machine, unless its rows are silent.
            is_sent = place or not is_only or Trouble.NO_ROWS in own.troubles
            newest = await job.for_others() if is_sent else None
            if newest is not None and job.shown_targets is not None:
                # Further rounds would only make each report differ from the last one.
                said = with_predictions(
                    Vitals(rounds=min(job.rounds, USEFUL_ROUNDS)),
                    job.shown_targets,
                    newest.predictions,
                )
                tasks.append((job.manifest_id[:TASK_BYTES], said))
                if not place:  # the folder is read more rarely
                    found = evolve(found, vitals=evolve(own, reading_s=newest.row_s))
        latest = (
            each for job in machine.predictions if job.latest for each in job.latest.predictions
        )
        return evolve(
            found,
            outlooks=tuple(
                (each.target, describe_day(each))
                for each in latest
                if each.ahead and each.value is not None
            ),
            tasks=tuple(tasks),
            alarms=() if machine.alarms is None else machine.alarms.shown,
            acknowledged=_acknowledged(machine),
            fault=machine.fault,
            answer=await self._answer_of(machine),
        )

    async def _answer_of(self, machine: Machine) -> str:
        """The word for the latest event. Labels of earlier events do not answer a new one."""
        now_s = self._context.environment.wall_clock()
        events = [(each.since_s, each.until_s or now_s) for each in machine.episodes()]
        events += [
            (each.since_s, now_s) for each in (machine.alarms.shown if machine.alarms else ())
        ]
        since_s, until_s = max(events, default=(now_s - ANSWER_S, now_s))
        labels = sorted(await self._labelling.labels(machine.name), key=lambda each: each.given_s)
        recent_s = now_s - ANSWER_S
        words = [
            each.word
            for each in labels
            if each.until_s >= since_s and max(until_s, each.until_s) >= recent_s
        ]
        return words[-1] if words else ""

    async def answer(self, request: LabelRequest, reader: Certificate) -> LabelAnswer:
        """Do what a viewer asks for."""
        if not self._context.shows_predictions_to(reader):
            return LabelAnswer(request.ticket, False, HIDDEN if reader.is_viewer else NO_VIEWER)
        labelling = self._labelling
        times = (request.since_s, request.until_s)
        try:
            machine = self._machines.find(request.machine).name
            match request.action:
                case "labels":
                    labels = (await labelling.labels(machine))[-LABELS_MAX:]
                    return LabelAnswer(request.ticket, True, "", tuple(map(encode_label, labels)))
                case "label":
                    done = await labelling.label(machine, request.word or "", *times)
                case "correct":
                    done = await labelling.correct(machine, request.number, request.word, *times)
                case _:
                    done = await labelling.withdraw(machine, request.number)
        except GossipFLError as error:
            return LabelAnswer(request.ticket, False, str(error)[:SENTENCE_MAX])
        return LabelAnswer(request.ticket, True, done[:SENTENCE_MAX])


def _acknowledged(machine: Machine) -> tuple[str, ...]:
    alarms = () if machine.alarms is None else machine.alarms.desk.delivery.alarms
    return tuple(alarm.subject for alarm in alarms if alarm.is_acknowledged)
