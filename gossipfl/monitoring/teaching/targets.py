"""Lets labels teach the targets of the node's models, through their late results."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.conditions import means_normal
from gossipfl.data.cells.units import unit_of_name
from gossipfl.data.cells.words import find_name
from gossipfl.data.table import count_rows
from gossipfl.errors import ConfigError, DataError
from gossipfl.fleet.words import in_zone, moment, stretch
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.late_results import LateResults
from gossipfl.monitoring.teaching.book import Book
from gossipfl.tasks.teaching.labels import NORMAL, Label
from gossipfl.tasks.teaching.words import assigned_name

if TYPE_CHECKING:
    from gossipfl.data.results.matching import Result


class TargetLabels:
    """A label whose word is a class gives that class to its rows, for as long as it exists."""

    def __init__(self, jobs: Sequence[RunningJob]) -> None:
        self._jobs = jobs
        self._rows: dict[LateResults, dict[int, int]] = {}

    def _of(self, machine: str) -> Iterator[LateResults]:
        return filter(None, (job.late_results_of(machine) for job in self._jobs))

    def models(self, machine: str) -> list[dict[str, object]]:
        """The targets of each model that takes results, and how the machine writes its times."""
        return [_describe_model(late, machine) for late in self._of(machine)]

    async def follow(self, book: Book, machine: str) -> None:
        """Bring the training rows of a machine in line with its labels."""
        # "This was normal" dismisses an alarm. It does not say that the target was "ok".
        labels = [entry.label for entry in book.of(machine) if entry.is_fault or not entry.is_event]
        for late in self._of(machine):
            pairs = ((label.number, _result_of(label, late)) for label in labels)
            results = {number: result for number, result in pairs if result is not None}
            rows = await late.follow_labels(tuple(results.values()))
            self._rows[late] = dict(zip(results, rows, strict=True))

    def teaches(self, number: int) -> bool:
        """Whether this label gives its class to any rows."""
        return any(rows.get(number) for rows in self._rows.values())

    def describe(self, label: Label) -> Iterator[str]:
        """A sentence for each model with a target."""
        for late in self._of(label.machine):
            target = late.source.own_targets[0]
            classes = late.source.schema.classes
            rows = self._rows.get(late, {}).get(label.number)
            refusal = f"It does not teach the target {target}"
            if rows:
                yield f"The model of {target} learns it from {count_rows(rows)}"
            elif rows == 0:
                yield f"{refusal}, because no readings match its times"
            elif not classes:
                yield f"{refusal}, which takes a label such as {target}=12.5"
            elif _result_of(label, late) is None:
                from gossipfl.sources.lessons.result_values import NEW_CLASS

                yield f"{refusal}, whose classes are {first_names(classes, 8)}. {NEW_CLASS}"
            if rows is not None:
                yield from _warn_of_zone(label, late)

    def find_taker(self, machine: str, text: str) -> LateResults | None:
        """The results of the model whose target a text TARGET=VALUE names."""
        name = assigned_name(text)
        takers = (late for late in self._of(machine) if find_name(name, late.source.own_targets))
        return next(takers, None) if name else None

    async def assign(
        self, machine: str, text: str, since_s: float | None, until_s: float | None, now_s: float
    ) -> str | None:
        """Learn TARGET=VALUE. Returns a sentence, or None for other texts. Raises GossipFLError."""
        late = self.find_taker(machine, text)
        if late is None:
            return None
        from gossipfl.data.results.matching import Result
        from gossipfl.sources.lessons.result_values import check_value

        name, _, value = (part.strip() for part in text.rpartition("="))
        if len(late.source.own_targets) > 1:
            raise ConfigError("this model has several targets: give all in a file, with --import")
        if since_s is None:
            raise ConfigError(f"say when {name} had this value, with --since")
        try:
            values = (check_value(value, late.source),)
        except DataError as error:
            raise ConfigError(f"{name}: {error}") from None
        end_s = since_s if until_s is None else min(until_s, now_s)
        result = Result(since_s, end_s, values, now_s)
        joined = await late.learn([result]) if since_s <= end_s else None
        when = stretch(since_s, end_s, now_s) if until_s else f"at {moment(since_s, now_s)}"
        if joined is None or not joined.rows[result.key]:
            raise ConfigError(f"{machine} has no readings {when}: check the date and the time zone")
        rows = count_rows(joined.rows[result.key])
        sentence = f"The model learns that {name} was {value} {when} ({rows})"
        if offset := late.source.clock.foreign_offset(late.source.format):
            sentence += (
                f". The log has {offset}: if you meant that, withdraw it and set --time-zone"
            )
        return "; ".join([sentence, *(overflow.note for overflow in joined.overflows)])


def _describe_model(late: LateResults, machine: str) -> dict[str, object]:
    from gossipfl.sources.lessons.results.files import machine_names

    source = late.source
    given = source.format
    return {
        "targets": source.written_targets,
        "units": [*_written_units(late)],
        "has_classes": bool(source.schema.classes),
        "machines": [*machine_names(source), machine],
        "clock": [*source.clock],
        "time_zone": late.time_zone,
        "is_zone_set": given.time_zone is not None,
        "day_first": given.day_first,
        "log_day_first": given.known.day_first,
    }


def _written_units(late: LateResults) -> Iterator[str | None]:
    """Of each target in the log. None if only a setting that converts it says so."""
    source = late.source
    schema = source.schema
    for place, written in enumerate(source.written_targets):
        stated = dict(source.format.known.units).get(written) or unit_of_name(written)
        if stated or source.format.converts(schema.target[place]):
            yield stated or None
        else:
            yield "" if schema.classes else schema.units[place]


def _warn_of_zone(label: Label, late: LateResults) -> Iterator[str]:
    """The times of a label are in the zone in which it was typed, unlike those of results."""
    typed = stretch(label.since_s, label.until_s, label.given_s)
    with in_zone(late.time_zone or ""):
        logged = stretch(label.since_s, label.until_s, label.given_s)
    if logged != typed:
        yield f"In the time zone of the data, that is {logged}: correct it if you meant other rows"


def _result_of(label: Label, late: LateResults) -> "Result | None":
    """A number alone can be the code of a fault, so it teaches no value."""
    classes = late.source.schema.classes
    if not classes or not label.until_s:
        return None
    from gossipfl.data.results.matching import Result
    from gossipfl.sources.lessons.result_values import check_value

    word = label.word
    normal = [*filter(means_normal, classes)]
    if word == NORMAL and normal:
        if len(normal) > 1:  # the label has not kept which of them was typed
            return None
        word = normal[0]
    with suppress(DataError):
        return Result(
            label.since_s, label.until_s, (check_value(word, late.source),), label.given_s
        )
    return None
