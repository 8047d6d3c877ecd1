"""What a device says about a column that cannot be right."""

from collections.abc import Iterable, Sequence
from shlex import quote
from typing import Final, Literal

from attrs import frozen

from gossipfl.data.quality.checks.units import TEMPERATURES, OtherUnit
from gossipfl.data.quality.finding import Finding
from gossipfl.data.recipe import CATEGORIES_MAX
from gossipfl.fleet.vitals import Trouble

TextReason = Literal["asked", "numbers", "unlabelled", "refused"]
_TEXT_ADVICE: Final[dict[TextReason, str]] = {
    "asked": "A node with the cluster's key adds them while it runs, or says in its log why not.",
    "numbers": "The cluster has numbers there. Write these instead, or leave it out with {option}.",
    "unlabelled": "Their answers are guesses, until a device with labels has these texts too.",
    "refused": f"A cluster has at most {CATEGORIES_MAX} texts of a column and no names, and this "
    "device cannot add them. Write fewer different ones, or leave the column out with {option}.",
}


@frozen
class ColumnProblem:
    """problem, advice: sentences.  withholds: whether the cluster's model gives no answers.

    doubts_target: whether its values or labels may not be the cluster's. It is not stored.
    """

    column: str
    problem: str
    advice: str
    trouble: Trouble = Trouble.COLUMN
    withholds: bool = False
    doubts_target: bool = False


def warnings_of(problems: Iterable[ColumnProblem]) -> list[str]:
    """The sentences that go with each answer of a machine."""
    return [each.problem for each in problems if each.trouble in (Trouble.QUESTION, Trouble.DOUBT)]


def describe_unit(found: OtherUnit) -> ColumnProblem:
    """Such as "pressure is 14.5 times that of the other devices: psi instead of bar?" """
    units = f"{found.here} instead of {found.there}" if found.here else "another unit"
    if found.here in TEMPERATURES:
        amount = f"{_short(found.mean)} on average, and {_short(found.usual)} on the other devices"
    elif found.times >= 1:
        amount = f"{_short(found.times)} times that of the other devices"
    else:
        amount = f"{_short(1 / found.times)} times smaller than on the other devices"
    option = quote(f"{found.column}={found.setting}")
    advice = "Convert it in the file, or check the sensor."
    if found.here:
        advice = f"If so, start this device with --unit {option}."
    advice += f" --unit {quote(f'{found.column}=1')} says that it is right."
    return ColumnProblem(found.column, f"{found.column} is {amount}: {units}?", advice)


def describe_nonsense(target: str, rows: int, *, is_all: bool = False) -> ColumnProblem:
    """For a machine whose newest labels are nonsense.  rows: the number of all such."""
    needed = "enough" if is_all else "30"
    return ColumnProblem(
        target,
        f"Its labels in {target} do not follow from its readings, so it teaches nothing. "
        f"{rows:,} rows are left out.",
        f"Check the meter or program that writes them. The device teaches again when {needed} new "
        "rows are sound, or when the file is corrected.",
        Trouble.NONSENSE,
    )


def describe_change(column: str, factor: float) -> str:
    """For a column whose newer numbers differ by this factor. It has no full stop."""
    if factor > 1:
        return f"{column} has become {_short(factor)} times as large"
    return f"{column} has become {_short(1 / factor)} times smaller"


def describe_outdated_unit(column: str, factor: float, *, is_of_input: bool) -> ColumnProblem:
    """For such a column that a setting converts already."""
    return ColumnProblem(
        column,
        f"{describe_change(column, factor)}: is its --unit still right? "
        f"{describe_wait(withholds=is_of_input)}",
        f"Correct that setting; --unit {quote(f'{column}=1')} converts nothing. If it is right, "
        "move the earlier rows away.",
        Trouble.QUESTION,
        withholds=is_of_input,
        doubts_target=not is_of_input,
    )


def describe_lack(column: str) -> ColumnProblem:
    """For a device without labels that lacks an input which matters."""
    return ColumnProblem(
        column,
        f"It has no readings of {column}, on which the answers depend. So they are guesses.",
        f"Add that sensor, or name it with --columns {quote(f'{column}=NAME')}. "
        f"--columns {quote(f'{column}=')} accepts the guesses.",
        Trouble.DOUBT,
    )


def describe_texts(column: str, rows: int, reason: TextReason) -> ColumnProblem:
    """For rows with texts that the model has not learnt."""
    problem = f"{column} has texts that the model does not know, in {rows:,} rows."
    option = f"--columns {quote(f'{column}=')}"
    return ColumnProblem(column, problem, _TEXT_ADVICE[reason].format(option=option))


def describe_passing(names: Sequence[str]) -> ColumnProblem:
    """For a log whose columns come and go.  names: of those that have gone."""
    return ColumnProblem(
        names[0],
        f"Its columns come and go: {len(names):,} have ended, such as {names[0]}. So the cluster "
        "gets no new ones from it.",
        "Let the logger write the same columns in all rows. --columns NAME=NAME adds a single one.",
    )


def _short(number: float) -> str:
    """Three digits, and all of a larger number."""
    return f"{number:,.0f}" if abs(number) >= 100 else f"{number:.3g}"


def describe_stuck(finding: Finding) -> ColumnProblem:
    return ColumnProblem(finding.column, f"{finding.text}.", "Check the sensor and its cable.")


def describe_wait(*, withholds: bool) -> str:
    """What an open question stops.  withholds: whether that includes its answers."""
    effect = "neither trains nor uses" if withholds else "does not train"
    return f"Until you answer, it {effect} the shared model."
