"""A device's questions to its owner, and the commands that answer them."""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal

from attrs import frozen

from gossipfl.common.options import Pairs
from gossipfl.common.toml import write_pair
from gossipfl.data.cells.units import conversion
from gossipfl.data.quality.checks.units import OtherUnit
from gossipfl.fleet.columns import ColumnProblem, describe_change, describe_unit, describe_wait
from gossipfl.fleet.vitals import Trouble

Option = Literal["columns", "labels", "unit"]
OPTIONS: Final[tuple[Option, ...]] = ("columns", "labels", "unit")
# Questions that a problem spells out. Its commands answer all.
NAMED_MAX: Final = 4


@frozen(kw_only=True)
class Question:
    """Whether something of a device is another spelling of something of the cluster.

    same, other: the values of `option` that say so, and that deny it.
    is_likely: whether the readings suggest the former.
    is_of_input: whether predictions depend on the answer.
    """

    column: str
    text: str
    option: Option
    same: Pairs
    other: Pairs
    is_likely: bool = True
    is_of_input: bool = False


def ask_unit(found: OtherUnit, *, is_of_input: bool) -> Question:
    """The question for a column that units or a factor explain."""
    unit = found.setting
    if found.is_stated:  # a file's own unit has priority over --unit, even if it is wrong
        factor, shift = conversion(found.here, found.there) or (1.0, 0.0)
        unit = unit if shift or factor == 1 else f"{factor:g}"
    return Question(
        column=found.column,
        text=describe_unit(found).problem,
        option="unit",
        same=((found.column, unit),),
        other=((found.column, "1"),),
        is_of_input=is_of_input,
    )


def ask_change(column: str, factor: float, *, is_of_input: bool) -> Question:
    """The question for a column whose newer numbers differ by this factor from its own."""
    return Question(
        column=column,
        text=f"{describe_change(column, factor)}: another unit?",
        option="unit",
        same=((column, f"{1 / factor:g}"),),
        other=((column, "1"),),
        is_of_input=is_of_input,
    )


@frozen
class Command:
    """How the owner changes the settings of one machine.

    start: the command without the answer.  given: the device's present values of OPTIONS.
    machine: its name, if the device has several.
    """

    start: str
    given: Mapping[Option, Pairs]
    machine: str = ""

    def answering(self, answers: Iterable[tuple[Option, Pairs]]) -> str:
        """A flag replaces all its saved values, so the command repeats the present ones."""
        prefix = f"{self.machine}:" if self.machine else ""
        values: dict[Option, dict[str, str]] = {}
        for option, pairs in answers:
            own = values.setdefault(option, dict(self.given[option]))
            own |= {prefix + name: text for name, text in pairs}
        flags = (
            f"--{option} {shlex.quote(write_pair(name, text))}"
            for option, own in values.items()
            for name, text in own.items()
        )
        return f"{self.start} {' '.join(flags)} --save"


def describe_questions(questions: Sequence[Question], command: Command) -> ColumnProblem:
    """All questions of a machine as one problem. Its first command is the likelier answer."""
    likely = command.answering((x.option, x.same if x.is_likely else x.other) for x in questions)
    unlikely = command.answering((x.option, x.other if x.is_likely else x.same) for x in questions)
    condition = "For the likeliest answers"
    if len({each.is_likely for each in questions}) == 1:
        condition = "If so" if questions[0].is_likely else "If not"
    withholds = any(each.is_of_input for each in questions)
    texts = [each.text for each in questions[:NAMED_MAX]]
    if len(questions) > NAMED_MAX:
        texts.append(f"There are {len(questions) - NAMED_MAX} more such questions.")
    return ColumnProblem(
        questions[0].column,
        f"{' '.join(texts)} {describe_wait(withholds=withholds)}",
        f"{condition}, run `{likely}` on the device. Otherwise run `{unlikely}`.",
        Trouble.QUESTION,
        withholds,
        doubts_target=not all(each.is_of_input for each in questions),
    )
