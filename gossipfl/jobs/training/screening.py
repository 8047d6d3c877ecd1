"""Keeps what the screen finds in each machine's rows, and reports it.

In protected clusters it only warns of units and stuck sensors, because others would notice a device
that stops.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from attrs import Factory, define, evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Vector
from gossipfl.data.dataset import Dataset, moments_of_rows
from gossipfl.data.quality.checks.jumps import Jump
from gossipfl.data.quality.checks.nonsense import WILD_MIN
from gossipfl.data.quality.checks.units import SETTLED_ROWS, OtherUnit
from gossipfl.data.quality.finding import POLICY, Action, Cause, Finding, Reference
from gossipfl.data.quality.screen import Screen, Screened
from gossipfl.data.quality.sizes import is_comparable, lanes_of, outgrown_ranges
from gossipfl.data.sampling.readings import Readings
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import OWNER_BYTES
from gossipfl.errors import StateError
from gossipfl.fleet.columns import (
    ColumnProblem,
    describe_lack,
    describe_nonsense,
    describe_outdated_unit,
    describe_stuck,
    describe_unit,
)
from gossipfl.fleet.questions import Question, ask_change, ask_unit
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.doubts import contradicts, missed_inputs, stands_still
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.sound_rows import describe, has_present_labels

# Rounds between two looks at the shared model.
REVIEW_ROUNDS: Final = 4


@define(eq=False)
class _Machine:
    """is_new, stuck: see `Reference`.  findings: those that concern some of its rows.

    skipped, limited: numbers of its kept rows.  told: the rows that were reported for each cause.
    ranges: of the sound values of each target that has outgrown its scale.
    missed: the inputs that it lacks, although its answers depend on them.
    unknown_texts: number of rows with a text that is missing, or that the model does not know.
    """

    readings: Readings
    screen: Screen
    is_new: bool
    missed: Sequence[str] = ()
    stuck: Sequence[tuple[str, str]] = ()
    findings: Sequence[Finding] = ()
    skipped: int = 0
    limited: int = 0
    told: dict[Cause, int] = Factory(dict)
    ranges: Mapping[str, tuple[float, float]] = Factory(dict)
    unknown_texts: int = 0

    def must(self, action: Action) -> bool:
        return any(action in POLICY[finding.cause] for finding in self.findings)

    def with_former_rows(self, question: Question) -> Question:
        """A unit applies to all rows, so no answer suits those on both sides of a jump."""
        for finding in self.findings:
            if finding.cause is Cause.FORMER_UNIT:
                loss = f"{describe(finding)}, unless you convert them in the files"
                return evolve(question, text=f"{question.text} Either way, {loss}.")
        return question


class Screening:
    """Screens the rows of one job before they are used.

    waits: whether the device's statistics stay here until it has compared them with the cluster's.
    """

    def __init__(
        self,
        context: JobContext,
        manifest: Manifest,
        sharing: Sharing,
        readings: Mapping[str, Readings],
    ) -> None:
        self._context = context
        self._manifest = manifest
        self._sharing = sharing
        self._concerns = context.concerns
        schema = manifest.schema
        self._lanes = lanes_of(schema, manifest.groups) if sharing.pooled else ()
        self._may_hold = manifest.protection.is_plain("scores")
        self._has_labels = has_present_labels(schema, is_supervised=task_of(schema).is_supervised)
        definer = context.definitions and context.definitions.definer
        has_learnt = context.saved.model or context.saved.carried
        is_new = not has_learnt and definer != context.own_key
        self._machines = {
            name: _Machine(own, self._open_screen(), is_new or name in self._concerns.had_question)
            for name, own in readings.items()
        }
        may_wait = self._lanes and self._may_hold and definer not in (None, context.own_key)
        self.waits = bool(may_wait) and self.is_new
        self._compared: bytes | None = None
        for name, machine in self._machines.items():
            folder = context.job.rows[name].folder
            machine.stuck = () if folder is None else folder.runs.spans()
            self.look(name)
        self.compare()

    def _open_screen(self) -> Screen:
        manifest = self._manifest
        judges_rows = self._has_labels and self._may_hold
        return Screen(manifest.schema, self._lanes, manifest.standardise, judges_rows=judges_rows)

    def look(self, name: str, new: int | None = None) -> None:
        """Screen the rows of a machine. It blocks.  new: how many were added, if only that."""
        machine = self._machines[name]
        readings = machine.readings
        rows = readings.train or readings.unlabelled.rows
        if rows is None:
            self._machines[name] = _Machine(readings, self._open_screen(), machine.is_new)
        else:
            parts = [machine.screen.look(rows, new)]
            parts += map(machine.screen.apply, readings.kept_once()[1:])
            machine.missed = () if readings.can_train else machine.missed
            machine.findings = parts[0].findings
            machine.skipped = sum(int(part.skipped.sum()) for part in parts)
            machine.limited = sum(int(part.limited.sum()) for part in parts)
            usable = parts[0].usable
            machine.ranges = outgrown_ranges(usable, self._manifest.schema)
            machine.unknown_texts = _count_unknown_texts(usable, self._manifest.schema)
        self._compared = None

    def note_stuck(self, name: str, stuck: Sequence[tuple[str, str]]) -> None:
        """Report what the reader of a machine's files has found."""
        if stuck != self._machines[name].stuck:
            self._machines[name].stuck = stuck
            self._compared = None
            self.compare()

    def apply(self, name: str, rows: Dataset, *, is_training: bool = True) -> Screened:
        """Follow the findings in all training rows of a machine, or in others."""
        return self._machines[name].screen.apply(rows, are_checked=is_training)

    def present(self, name: str, rows: Dataset | None) -> Dataset | None:
        """Those rows of a machine that are not from before a change of a unit."""
        for finding in self._machines[name].findings:
            if rows is not None and finding.cause is Cause.FORMER_UNIT and finding.among:
                return Screened.of(rows).after(finding, finding.among(rows.without_history())).sound
        return rows

    def compare(self) -> None:
        """Compare the machines with the cluster, if either has changed, and report the result."""
        moments = self._sharing.moments
        if moments.digest() == self._compared:
            return
        self._compared = moments.digest()
        owner = self._context.own_key[:OWNER_BYTES]
        others = [x for x in moments.entries() if is_comparable(x) and x.owner != owner]
        for name, machine in self._machines.items():
            reference = Reference(
                others=others,
                published=moments.of(owner) if len(self._machines) == 1 else None,
                is_new=machine.is_new,
                given=self._context.of_machine(name).config.format,
                sized=self._concerns.note_sizes(name, ()),
                stuck=machine.stuck,
            )
            self._report(name, [*machine.findings, *machine.screen.compare(reference)])
            units = machine.screen.units
            self._concerns.note_sizes(name, units.sized)
            if not others and units.moments:  # alone, the first machine stands for the cluster
                others = [units.moments]
        progress = self._context.progress
        progress.rows_left_out = sum(machine.skipped for machine in self._machines.values())
        progress.rows_limited = sum(machine.limited for machine in self._machines.values())

    def _report(self, name: str, findings: Sequence[Finding]) -> None:
        machine = self._machines[name]
        context = self._context.of_machine(name)
        schema = self._manifest.schema
        # In anomaly detection, a huge factor can be the very fault that needs an alarm.
        may_ask = self._may_hold and (machine.is_new or task_of(schema).is_supervised)
        questions: dict[str, Question] = {}
        problems: list[ColumnProblem] = []
        for finding in findings:
            action = POLICY[finding.cause]
            column = finding.column
            is_input = column in schema.row_columns
            count = 0 if finding.rows is None else int(finding.rows.sum())
            match finding.evidence:
                case _ if Action.WARN not in action:
                    if count > 2 * machine.told.get(finding.cause, 0):
                        machine.told[finding.cause] = count
                        context.observer.emit("data.warning", warning=describe(finding))
                case OtherUnit() as unit if may_ask and Action.ASK in action:
                    questions[column] = ask_unit(unit, is_of_input=is_input)
                case OtherUnit() as unit:
                    problems.append(describe_unit(unit))
                case Jump(factor=factor) if context.config.format.converts(column):
                    problems.append(describe_outdated_unit(column, factor, is_of_input=is_input))
                case Jump(factor=factor):
                    questions[column] = ask_change(column, factor, is_of_input=is_input)
                case _ if Action.PAUSE in action:
                    is_all = finding.cause is Cause.SENSELESS
                    problems.append(describe_nonsense(column, machine.skipped, is_all=is_all))
                case _:
                    problems.append(describe_stuck(finding))
        asked = self._concerns.ask(name, [*map(machine.with_former_rows, questions.values())])
        finder = f"rows {self._context.task}".strip()
        self._concerns.note(name, finder, [*asked, *problems, *map(describe_lack, machine.missed)])

    def begin(self) -> None:
        """The rounds begin, so the statistics of the cluster are as complete as they get."""
        self.waits = False
        for name, machine in self._machines.items():
            machine.is_new &= not self.is_sound(name) or machine.readings.seen < SETTLED_ROWS

    def is_sound(self, name: str) -> bool:
        """Whether the machine's readings are known to mean what the cluster's do."""
        return self._concerns.question(name) is None

    def teaches(self, name: str) -> bool:
        """Whether the machine has neither an open question nor broken labels."""
        return self.is_sound(name) and not self._machines[name].must(Action.PAUSE)

    @property
    def is_new(self) -> bool:
        """Whether a machine has taught nothing so far."""
        return any(each.is_new for each in self._machines.values())

    @property
    def is_held(self) -> bool:
        """Whether the labels of all machines that have some are broken."""
        labelled = [each for each in self._machines.values() if each.readings.can_train]
        return bool(labelled) and all(each.must(Action.PAUSE) for each in labelled)

    @property
    def leaves_out(self) -> bool:
        """Whether some rows are left out. Which ones these are can change with each row."""
        return any(machine.must(Action.SKIP) for machine in self._machines.values())

    @property
    def limits(self) -> bool:
        """Whether some values are limited."""
        return any(machine.limited for machine in self._machines.values())

    @property
    def state(self) -> dict[str, tuple[bool, set[Cause]]]:
        """`is_sound`, and the causes for which other rows than new ones are left out."""
        causes = Cause.SENSELESS, Cause.FORMER_UNIT, Cause.FROZEN, Cause.INTERLUDE
        return {
            name: (self.is_sound(name), {x.cause for x in machine.findings if x.cause in causes})
            for name, machine in self._machines.items()
        }

    @property
    def ranges(self) -> dict[str, tuple[float, float]]:
        """The range of each target that has outgrown its scale, on the machines that teach."""
        found: dict[str, tuple[float, float]] = {}
        for name, machine in self._machines.items():
            if self._has_labels and self.teaches(name):
                for target, (low, high) in machine.ranges.items():
                    known = found.get(target, (low, high))
                    found[target] = min(low, known[0]), max(high, known[1])
        return found

    @property
    def unknown_texts(self) -> int:
        return sum(each.unknown_texts for each in self._machines.values())

    def answerable(self, name: str, rows: Dataset) -> Dataset | None:
        """Those of these new rows whose labels can judge an answer."""
        return self.apply(name, rows, is_training=False).answerable if self.teaches(name) else None

    def may_change_findings(self, name: str, rows: Dataset) -> bool:
        """Whether these new rows could begin or end a stretch of nonsense. This is quick."""
        nonsense = self._machines[name].screen.labels.nonsense
        if len(rows) < WILD_MIN or not rows.is_labelled:
            return False
        return nonsense.is_broken or nonsense.has_wrong_stretch(rows.without_history())

    def find_left_out(self, name: str, rows: Dataset) -> dict[float, str]:
        """The moments of those of these new rows that teach nothing, each with the reason."""
        machine = self._machines[name]
        if not machine.must(Action.SKIP):
            return {}
        moments = moments_of_rows(rows)
        pausing = [each for each in machine.findings if Action.PAUSE in POLICY[each.cause]]
        if pausing:
            reason = f"the labels in {pausing[0].column} do not follow from the readings"
            return dict.fromkeys(moments.tolist(), reason)
        screened = self.apply(name, rows, is_training=False)
        skipping = [each for each in screened.findings if Action.SKIP in POLICY[each.cause]]
        if not skipping:
            return {}
        return dict.fromkeys(moments[screened.skipped].tolist(), f"it is among {skipping[0].text}")

    def wants_model(self, rounds: int) -> bool:
        """Whether `review` is due. Only the shared model can judge some machines."""
        machines = self._machines.values()
        needs = any(not x.readings.can_train or x.screen.labels.is_doubtful for x in machines)
        return self._has_labels and self._may_hold and needs and not rounds % REVIEW_ROUNDS

    def review(self, complete: Callable[[], Vector], rounds: int) -> None:
        """Look at the answers of the shared model f32[d]. It blocks."""
        scale = self._sharing.moments.scale() if self._manifest.groups else None
        try:
            model = TrainedModel(self._manifest, complete(), scale)
        except StateError:  # training has diverged
            return
        for name, machine in self._machines.items():
            rows = machine.readings.train
            labels = machine.screen.labels
            if rows is not None and labels.is_doubtful and not labels.is_senseless:
                is_off = labels.nonsense.is_constant and stands_still(model, rows)
                if not is_off and contradicts(model, rows, are_slow=labels.nonsense.is_slow):
                    labels.is_senseless = True
                    self.look(name)
            elif rows is None and (rows := self.present(name, machine.readings.unlabelled.rows)):
                left_out = self._context.of_machine(name).config.format.left_out
                missed = [
                    *missed_inputs(model, rows, left_out, self._concerns.lacking.get(name, ()))
                ]
                if missed != machine.missed and self.is_sound(name):
                    machine.missed = missed
                    self._compared = None


def _count_unknown_texts(rows: Dataset, schema: Schema) -> int:
    """Such a text has a share of each known one."""
    rules = zip(schema.rules, schema.places, strict=True)
    places = [own[0] - schema.width for rule, own in rules if rule.kind == "category"]
    if not (places and schema.has_readings_as_inputs):
        return 0
    shares = rows.features[:, places]
    return int(((shares > 0) & (shares < 1)).any(1).sum())
