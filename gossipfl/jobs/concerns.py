"""What keeps the machines of a device from teaching or answering, over all its tasks."""

from collections.abc import Collection, Sequence
from pathlib import Path
from shlex import quote
from typing import Final

from attrs import evolve

from gossipfl.fleet.columns import ColumnProblem
from gossipfl.fleet.questions import OPTIONS, Command, Question, describe_questions
from gossipfl.fleet.vitals import Trouble
from gossipfl.runtime.context import Context
from gossipfl.runtime.flags import Flag
from gossipfl.runtime.state.saved import Kept
from gossipfl.runtime.state.settings_file import find_settings_file

# Name under which the store keeps them: machine, finder, and the fields of each problem.
CONCERNS: Final = "concerns"
# Likewise the result of `note_sizes` for each machine.
SIZES: Final = "sizes"
SIZES_MAX: Final = 256
# The finder of other names. Its questions come first, and include those about units.
NAMES: Final = "names"
CONVERT_IN_PROGRAM: Final = (
    "--unit converts no stored lesson. So if the calling program has changed its unit, let it send "
    "the former one again: its next lessons end this question."
)


class Concerns:
    """Collects what several finders say, and reports each change once, also after a restart.

    had_question: the machines that had one when the node last ran.
    lacking: for each machine, the columns that its newest files lack, as far as that is known.
    unused: the device's columns that it has asked its cluster to add.
    local: its columns that the cluster never gets in full, such as a fixed position.
    changed: set, and then replaced, when these or the problems change.
    changes: counts those of the problems, also of their words.
    """

    def __init__(self, context: Context, tasks: Collection[str] = ()) -> None:
        """context: of the first job.  tasks: the names of the further ones."""
        self.lacking: dict[str, Collection[str]] = {}
        self.unused: tuple[str, ...] = ()
        self.local: tuple[str, ...] = ()
        self.changed = Flag()
        self.changes = 0
        self._context = context
        self._sizes: dict[str, Sequence[str]] = dict(context.saved.kept.get(SIZES) or {})
        self._found: dict[str, dict[str, tuple[ColumnProblem, ...]]] = {}
        self._reported: dict[tuple[str, str], tuple[ColumnProblem, ...]] = {}
        for machine, finder, *fields in context.saved.kept.get(CONCERNS) or ():
            known = self._reported.get((machine, finder), ())
            self._reported[machine, finder] = (*known, read_concern(fields))
        # No finder would ever end the problems of a task that was dropped.
        self._gone = [x for x in self._reported if x[1].partition(" ")[2] not in ("", *tasks)]
        self.had_question = {
            machine
            for (machine, _), problems in self._reported.items()
            if any(each.trouble is Trouble.QUESTION for each in problems)
        }

    def of(self, machine: str) -> tuple[ColumnProblem, ...]:
        """Those of one machine, by its key in a job."""
        found = self._found.get(machine, {})
        if not any(found.values()):
            return ()
        if self.question(machine, NAMES) is not None:
            return found[NAMES]
        return tuple(dict.fromkeys(each for own in found.values() for each in own))

    def question(self, machine: str, finder: str | None = None) -> ColumnProblem | None:
        """The open question of a machine, from this finder or from any."""
        own = self.of(machine) if finder is None else self._found.get(machine, {}).get(finder, ())
        return next((each for each in own if each.trouble is Trouble.QUESTION), None)

    @property
    def holds(self) -> bool:
        """Whether a machine teaches nothing for now."""
        troubles = {each.trouble for machine in self._found for each in self.of(machine)}
        return not troubles.isdisjoint({Trouble.QUESTION, Trouble.NONSENSE})

    def withholds(self, machine: str) -> bool:
        """Whether the machine gives no answers."""
        return any(each.withholds for each in self.of(machine))

    def doubts_target(self, machine: str) -> bool:
        """Whether a question of the machine is about the name, unit or labels of a target."""
        return any(each.doubts_target for each in self.of(machine))

    def note_sizes(self, machine: str, columns: Collection[str]) -> Collection[str]:
        """All columns that have differed because the machine has another size.

        Its target shows that only until the cluster's scale has grown for it.
        """
        known = self._sizes.get(machine, ())
        if more := [each for each in columns if each not in known]:
            self._sizes[machine] = (*known, *more)[-SIZES_MAX:]
            self._context.journal.put(Kept(SIZES, dict(self._sizes)))
        return self._sizes.get(machine, ())

    def ask(self, machine: str, questions: Sequence[Question]) -> list[ColumnProblem]:
        """The problem for these questions, or none."""
        if not questions:
            return []
        config = self._context.config
        from gossipfl.runtime.state.commands import state_flag  # few nodes ask

        start = f"gossipfl node{state_flag(config.state.absolute())}"
        needs_data = not config.has_only_calls and find_settings_file(config.state) is None
        if isinstance(config.data, Path) and needs_data:
            start += f" --data {quote(str(config.data.absolute()))}"
        command = Command(start, {key: getattr(config, key) for key in OPTIONS}, machine)
        problem = describe_questions(questions, command)
        if config.has_only_calls and any(each.option == "unit" for each in questions):
            return [evolve(problem, advice=f"{problem.advice} {CONVERT_IN_PROGRAM}")]
        return [problem]

    def note_unused(self, columns: Collection[str], local: Collection[str] = ()) -> None:
        if (tuple(columns), tuple(local)) != (self.unused, self.local):
            self.unused = tuple(columns)
            self.local = tuple(local)
            self._announce()

    def _announce(self) -> None:
        self.changed.set()
        self.changed = Flag()

    def note(self, machine: str, finder: str, problems: Sequence[ColumnProblem]) -> None:
        """Replace what this finder has said about the machine."""
        while self._gone:
            self.note(*self._gone.pop(), ())
        own = self._found.setdefault(machine, {})
        if [*map(_effect, own.get(finder, ()))] != [*map(_effect, problems)]:
            self._announce()
        self.changes += own.get(finder, ()) != tuple(problems)
        own[finder] = tuple(problems)
        former = self._reported.get((machine, finder), ())
        # The numbers in a problem change with each row, and its advice only with its cause.
        known = {(each.column, each.advice) for each in former}
        if known == {(each.column, each.advice) for each in problems}:
            return
        observer = self._context.observer
        observer = observer.adding(machine=machine) if machine else observer
        for each in problems:
            if (each.column, each.advice) not in known:
                observer.emit(
                    "data.doubtful", column=each.column, problem=each.problem, advice=each.advice
                )
        for column in sorted({x.column for x in former} - {x.column for x in problems}):
            observer.emit("data.plausible", column=column)
        self._reported[machine, finder] = tuple(problems)
        rows = [(*key, *write_concern(x)) for key, found in self._reported.items() for x in found]
        self._context.journal.put(Kept(CONCERNS, rows or None))


def _effect(problem: ColumnProblem) -> tuple[bool, bool]:
    return problem.withholds, problem.doubts_target


def write_concern(each: ColumnProblem) -> tuple[str, str, str, int, bool]:
    return each.column, each.problem, each.advice, int(each.trouble), each.withholds


def read_concern(fields: Sequence[object]) -> ColumnProblem:
    column, problem, advice, trouble, withholds, *_ = fields
    kind = Trouble(int(str(trouble)))
    return ColumnProblem(str(column), str(problem), str(advice), kind, bool(withholds))
