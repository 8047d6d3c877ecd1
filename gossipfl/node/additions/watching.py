"""Follows the rows of a device, and decides what to ask of its owner and of its cluster."""

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final

import numpy as np
import trio
from attrs import evolve

from gossipfl.cluster.additions import Additions
from gossipfl.common.machine_names import ONLY
from gossipfl.data.cells.machines import match_columns
from gossipfl.data.cleaning.survey import is_local
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.schema_inference.outline import Outline, coarse_range
from gossipfl.fleet.columns import describe_passing, describe_texts
from gossipfl.fleet.questions import Question
from gossipfl.jobs.concerns import NAMES
from gossipfl.jobs.context import Columns, JobContext
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.node.additions.asking import Asker
from gossipfl.node.additions.evidence import Evidence, evidence_of
from gossipfl.node.additions.finding import (
    Finder,
    UnknownTexts,
    passing_columns,
    takes_optional,
)
from gossipfl.node.additions.labels import Labels, ask_labels
from gossipfl.runtime.file_watch import FileWatch

# Least seconds between two looks at what training has noticed: usually, and while evidence arrives.
LOOK_S: Final = 10.0
QUICK_LOOK_S: Final = 0.5
# Seconds after which the rows are read again. They double up to the maximum.
READ_MIN_S: Final = 30.0
READ_MAX_S: Final = 1800.0
# The model can change an answer until this many exchanges, and is asked each time they double.
EXCHANGES_MAX: Final = 1024
# Seconds for which new labels wait for the summaries of other devices.
SUMMARIES_S: Final = 20.0
# Seconds after which the owner is told of texts that the cluster has not added.
PATIENCE_S: Final = 60.0
# The texts that the cluster's next definition, or else the local one, usually has.
_AWAITED: Final = ("asked", "refused")

_Look = tuple[list[Question], UnknownTexts]


class RowWatch:
    """Reads the files only when training has noticed something, or rarely while they grow."""

    def __init__(self, context: JobContext, jobs: Sequence[RunningJob], columns: Columns) -> None:
        assert context.definitions is not None
        self._context = context
        self._definitions = context.definitions
        self._jobs = [job for job in jobs if job.context.job.manifest is not None]
        self._screenings = [x.screening for job in self._jobs if (x := rows_of(job.training))]
        self._columns = columns
        self._seen: object = None
        self._evidence: object = None
        self._written: object = None
        self._read_pause_s = READ_MIN_S
        self._due_s = -math.inf
        self._started_s = trio.current_time()
        self._needs_evidence = False
        self._lacks_summaries = False
        self._texts_asked_s = math.inf
        self._local: set[str] = set()
        self._passing: dict[str, list[str]] = {}
        self._questions: dict[str, list[Question]] = {}

    def watch_files(self) -> FileWatch:
        """The argument of `wait`. The files of several machines are polled."""
        context = self._context
        return FileWatch(context.watched_paths if len(context.job.sources) == 1 else (), LOOK_S)

    async def wait(self, files: FileWatch, *, is_asking: bool) -> None:
        """Wait until the next `look`.  is_asking: whether the device has an open request."""
        now_s = trio.current_time()
        if self._needs_evidence and now_s - self._started_s < READ_MIN_S:
            await trio.sleep(QUICK_LOOK_S)
            return
        # Training stirs when it has taken new rows, which can be long after they were written.
        wakers = [job.context.progress.stirred.wait for job in self._jobs]
        await files.wait(
            self._definitions.changed.wait,
            *wakers,
            is_busy=is_asking or self._needs_evidence,
            within_s=math.inf if self._written == self._writing() else self._due_s - now_s,
        )

    async def look(self) -> Additions | None:
        """What the definition lacks, or None if nothing has changed."""
        now_s = trio.current_time()
        is_due = now_s >= self._due_s and self._written != self._writing()
        has_evidence = self._needs_evidence and self._evidence != self._evidence_signs()
        if not (is_due or has_evidence) and self._seen == self._signs():
            return None
        self._written = self._writing()
        signs = self._signs()
        evidence = self._evidence_signs()
        additions = await self._find()
        self._context.concerns.note_unused([x.name for x in additions.columns], sorted(self._local))
        self._seen = signs
        self._evidence = evidence
        self._due_s = trio.current_time() + self._read_pause_s
        if is_due:
            self._read_pause_s = min(2 * self._read_pause_s, READ_MAX_S)
        return additions

    def _writing(self) -> object:
        """A value that stays equal while the rows certainly do."""
        sources = self._context.job.sources.values()
        if sources and not any(each.has_log for each in sources):
            return [each.taught.novel for each in sources]
        if sources and all(each.single for each in sources):
            return [(each.written_s(), each.taught.novel) for each in sources]
        return trio.current_time()

    def _signs(self) -> object:
        """What calls for a look at the rows when it changes."""
        labels = (pair for own in self._unknown_labels().values() for pair in own.items())
        is_overdue = trio.current_time() - self._texts_asked_s >= PATIENCE_S
        return (
            self._definitions.number,
            {label for label, rows in labels if rows >= CLASS_ROWS_MIN},
            [(x.unknown_texts // CLASS_ROWS_MIN).bit_length() for x in self._screenings],
            [(each.state, [*each.ranges]) for each in self._screenings],
            [each.refused for each in self._context.job.sources.values()],
            [
                (x.taught.novel // CLASS_ROWS_MIN).bit_length()
                for x in self._context.job.sources.values()
            ],
            # The page counts these lessons down, so each one can be the last.
            [x.taught.typed for x in self._context.job.sources.values()],
            is_overdue,
            self._knows_all_texts,
        )

    @property
    def _knows_all_texts(self) -> bool:
        """Whether local definitions have the texts that the cluster lacks."""
        rows = (job.answering.rows for job in self._jobs)
        return all(x and x.screening.unknown_texts < CLASS_ROWS_MIN for x in rows)

    def _evidence_signs(self) -> object:
        exchanges = (min(job.model.mixer.applied, EXCHANGES_MAX) for job in self._jobs)
        statistics = [len(job.sharing.moments.entries()).bit_length() for job in self._jobs]
        has_begun = [job.model.rounds > 0 for job in self._jobs]
        summaries = self._awaits_summaries(), [job.summaries.edition for job in self._jobs]
        counts = statistics, [each.bit_length() for each in exchanges]
        return self._is_settling, has_begun, counts, summaries

    def _awaits_summaries(self) -> bool:
        """Whether those of other devices are still to come. No class can be taken back."""
        is_early = trio.current_time() - self._started_s < SUMMARIES_S
        has_joined = self._definitions.definer != self._context.own_key
        lacks = any(job.rehearsing and not job.summaries.others() for job in self._jobs)
        return is_early and has_joined and lacks

    @property
    def _is_settling(self) -> bool:
        """Whether the statistics of the cluster are still to come."""
        return any(job.context.progress.state == "settling" for job in self._jobs)

    def _unknown_labels(self) -> dict[tuple[str, str], Counter[str]]:
        """The training rows that are left out, by machine and target. Recordings have them too."""
        unknown = {}
        # A job outlives its definition for a moment. No later one would end a needless request.
        newest = self._definitions.manifests()
        for job in (each.context.job for each in self._jobs):
            if job.manifest and job.manifest in newest and job.manifest.schema.classes:
                for machine, rows in job.rows.items():
                    unknown[machine, job.manifest.schema.target[0]] = Counter(rows.unknown)
        return unknown

    async def _find(self) -> Additions:
        context = self._context
        draft = self._definitions.draft
        options = draft.options if draft and not self._definitions.number else {}
        manifests = self._definitions.manifests()
        # The device's own protection outlasts a definition that its owner has not accepted.
        protections = [self._definitions.without_model.protection]
        protections += [each.protection for each in manifests]
        if not all(each.is_plain("texts") for each in protections):
            for name in context.config.machines:
                self._tell(name, [], {})
            return Additions()
        schemas = [each.schema for each in manifests]
        targets = () if "ahead" in options else options.get("target", ())
        finder = Finder(schemas, targets, context.credentials.text_key)
        running = {job.context.agreement.id: evidence_of(job) for job in self._jobs}
        evidence = [running.get(each.id) or Evidence(each) for each in manifests]
        outlines: Mapping[str, Outline] = {}
        has_rows = all(each.readings.seen for each in context.job.rows.values())
        if targets or not (has_rows and context.job.rows) or any(map(takes_optional, schemas)):
            async with context.bulk:
                outline = await self._columns.outline(context.run_blocking, anew=True)
            outlines = outline.machines or {ONLY: outline}
        self._needs_evidence = False
        self._lacks_summaries = self._awaits_summaries()
        used = used_columns(evidence)
        for name in context.config.machines:
            async with context.bulk:
                found = await context.run_blocking(
                    self._examine, name, outlines.get(name), evidence, finder
                )
            self._tell(name, *found)
            if (own := outlines.get(name)) is not None and own.rows:
                names = [each.name for each in own.columns]
                context.concerns.lacking[name] = match_columns(used, names).missing
        ranges = {name: own for x in self._screenings for name, own in x.ranges.items()}
        coarse = {name: coarse_range(np.array(own)) for name, own in ranges.items()}
        # Until its first round, the device compares its size with the present scale.
        has_begun = all(job.model.rounds for job in self._jobs[:1])
        self._needs_evidence |= bool(ranges) and not has_begun
        return evolve(finder.additions(), ranges=coarse if has_begun else {})

    def _examine(
        self, name: str, outline: Outline | None, evidence: Sequence[Evidence], finder: Finder
    ) -> _Look:
        """The questions of one machine. Without any, the finder gets what it has. It blocks."""
        given = self._context.config.machines[name].format
        table = None if outline is None or not outline.rows else self._columns.read_table(name)
        unknown = {
            x: own for (machine, x), own in self._unknown_labels().items() if machine == name
        }
        table = table or None  # the file can have been emptied since its outline
        if outline is None or table is None:
            questions = self._ask_without_table(name, unknown)
        else:
            used = used_columns(evidence)
            former = self._questions.get(name, ())
            askers = [Asker(table, outline, given, x, used, former=former) for x in evidence]
            questions = [*dict.fromkeys(x for asker in askers for x in asker.questions())]
            self._questions[name] = questions
            self._needs_evidence |= any(each.has_pairs for each in askers)
            waits = self._lacks_summaries and any(unknown.values())
            self._needs_evidence |= waits
            if waits or (self._is_settling and self._needs_evidence):
                return [], {}
        self._needs_evidence |= bool(questions)
        schemas = [each.manifest.schema for each in evidence]
        may_grow = any(map(takes_optional, schemas))
        self._passing[name] = passing_columns(table, schemas) if table and may_grow else []
        if questions or self._has_question_of_units(name):
            return questions, {}
        for target, counts in unknown.items():
            finder.add_labels(target, counts, given)
        if lessons := self._columns.read_lessons(name):
            finder.add_machine(*lessons, given)
        for rows in filter(None, (table, lessons and lessons[0])):
            self._local.update(x.name for x in rows.columns if is_local(x))
        texts = finder.add_machine(table, outline, given) if table and outline else {}
        self._local.update(x for x, (_, reason) in texts.items() if reason == "refused")
        return [], texts

    def _has_question_of_units(self, name: str) -> bool:
        concerns = self._context.concerns
        return concerns.question(name, NAMES) is None and concerns.question(name) is not None

    def _ask_without_table(self, name: str, unknown: Mapping[str, Counter[str]]) -> list[Question]:
        """For recordings and pictures, whose folders are their labels."""
        questions = []
        for job in (each.context.job for each in self._jobs):
            assert job.manifest is not None
            schema = job.manifest.schema
            rows = job.rows.get(name)
            if rows is not None and not rows.readings.seen:
                counts = unknown.get(schema.target[0], Counter())
                meant = dict(self._context.config.machines[name].format.labels)
                questions += ask_labels(schema, Labels(counts, (), (), meant), {})
        return questions

    def _tell(self, name: str, questions: list[Question], texts: UnknownTexts) -> None:
        if questions and self._is_settling:  # the statistics can still answer them
            return
        concerns = self._context.concerns
        concerns.note(name, NAMES, concerns.ask(name, questions))
        if self._knows_all_texts:
            texts = {name: own for name, own in texts.items() if own[1] != "refused"}
        if any(reason in _AWAITED for _, reason in texts.values()):  # a definition ends this agent
            self._texts_asked_s = min(self._texts_asked_s, trio.current_time())
        is_overdue = trio.current_time() - self._texts_asked_s >= PATIENCE_S
        problems = [
            describe_texts(column, rows, reason)
            for column, (rows, reason) in texts.items()
            if is_overdue or reason not in _AWAITED
        ]
        if passing := self._passing.get(name):
            problems.append(describe_passing(passing))
        concerns.note(name, "texts", problems)


def used_columns(evidence: Sequence[Evidence]) -> list[str]:
    """The inputs and targets of all tasks."""
    schemas = (each.manifest.schema for each in evidence)
    return [*dict.fromkeys(x for each in schemas for x in (*each.row_columns, *each.target))]
