"""Prints results of simulations and swarms as tables."""

import math
import statistics
from collections.abc import Callable, Mapping, Sequence

from rich.console import Console
from rich.table import Column, Table

from gossipfl.lab.simulation.experiment import Result
from gossipfl.lab.studies.run_history import History, history_of
from gossipfl.lab.studies.study import Study, bytes_until
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.task import Task


def _text(table: Table, width: int) -> str:
    """Names in the table are never read as markup."""
    console = Console(width=width, markup=False, emoji=False, highlight=False)
    with console.capture() as capture:
        console.print(table)
    return capture.get()


def _task(result: Result) -> Task:
    return task_of(result.experiment.manifest.schema)


def summary(study: Study, reach: float | None = None) -> str:
    """The learning curve and the traffic of a single run.  reach: see `compare`."""
    (result,) = study.results
    reached = (f"\n{heading}: {cell}" for heading, cell in _reach_cells([result], reach).items())
    return learning_curve(history_of(result)) + _cost(result, study) + "".join(reached)


def learning_curve(history: History) -> str:
    """A table of a dozen or so evaluations, with the first and the last one."""
    headings = (Column(each, justify="right") for each in _headings(history))
    table = Table(*headings, box=None, pad_edge=False)
    last = len(history.rounds) - 1
    for place in (*range(0, last, max(1, (last + 1) // 12)), last):
        table.add_row(*_cells(history, place))
    return _text(table, 100)


def _headings(history: History) -> list[str]:
    return ["round", "kB per node", *(each.heading for each in history.quantities if each.heading)]


def _cells(history: History, place: int) -> list[str]:
    values = ((each.values[place], each.write) for each in history.quantities if each.heading)
    cells = ("-" if math.isnan(value) else write(value) for value, write in values)
    return [f"{history.rounds[place]:.0f}", f"{history.sent_bytes[place] / 1000:.1f}", *cells]


def _cost(result: Result, study: Study) -> str:
    nodes = len(result.sent_bytes)
    sent = sum(result.sent_bytes)
    model_bytes = 4 * result.experiment.manifest.model().parameters
    agreement = result.agreement_bytes
    lines = [
        f"sent per node: {sent / nodes / model_bytes:.2f} of the model's {model_bytes:,} bytes, "
        f"{(sent - nodes * agreement) / max(1, result.frames):.0f} bytes a frame"
        + (f", and {agreement / 1000:.1f} kB for input statistics" if agreement else ""),
        _rate(study),
        *_errors(result, study),
    ]
    made = round(result.curve[-1].rounds)
    asked = result.experiment.rounds
    if not asked <= made <= 1.1 * asked:
        lines.append(
            f"{made} of {asked} rounds: --rounds sets the duration; nodes train at random "
            "times, and not while they wait or are offline"
        )
    if sums := result.group_sums:
        groups = f"{len(sums)} groups made {min(sums)} to" if len(sums) > 1 else "one group made"
        lines.append(f"secure aggregation: {groups} {max(sums)} sums")
    if privacy := result.experiment.manifest.privacy:
        lines.append(f"privacy: {privacy.describe()}")
    if result.diverged:
        lines.append(
            f"{result.diverged} rounds diverged; their nodes continued with lower learning rates"
        )
    if result.warning:
        lines.append(f"warning: {result.warning}")
    return "\n".join(lines)


def _errors(result: Result, study: Study) -> list[str]:
    """The error that corresponds to R squared, in the unit of the value."""
    schema = result.experiment.manifest.schema
    if result.experiment.manifest.model().loss not in ("squared-error", "huber"):
        return []
    line = f"validation, test and worst node: {_task(result).score.name}"
    if not _task(result).score.is_share:
        return [line]
    if trial := task_of(schema).trial:
        found = result.trials.get(trial.key, {})
        if not found or "problem" in found:
            lines = [f"not judged on successive rows: {found['problem']}"] if found else []
        else:
            lines = trial.lines(found, schema)
        return [f"{line} of the network alone, which can be negative in a good model", *lines]
    if schema.values == 1:
        deviation = float(study.cases[0].rows.test.targets.std(dtype="f8"))
        errors = [deviation * (1 - score) ** 0.5 for score in result.scores]
        line += (
            f"; root mean squared error at the end {statistics.mean(errors):.4g} in "
            f"{schema.value_names[0]}, worst node {max(errors):.4g}"
        )
    return [line]


def _tried_cells(results: Sequence[Result]) -> dict[str, str]:
    """Further columns of a comparison: means of the median nodes."""
    trial = task_of(results[0].experiment.manifest.schema).trial
    runs = [each.trials.get(trial.key) if trial else None for each in results]
    found = [each for each in runs if each and "problem" not in each]
    return trial.cells(found) if trial and len(found) == len(runs) else {}


def _reach_cells(results: Sequence[Result], reach: float | None) -> dict[str, str]:
    """The column of the mean kB until this test score, if one is given."""
    if reach is None:
        return {}
    heading = f"kB until {_task(results[0]).score.write(reach)}"
    costs = [bytes_until(result, reach) for result in results]
    sent = [cost for cost in costs if cost is not None]
    if len(sent) == len(costs):
        cell = f"{statistics.mean(sent) / 1000:.1f}"
        is_lost = any(result.curve[-1].average.test.mean < reach for result in results)
        return {heading: f"{cell}, then lost" if is_lost else cell}
    # A mean of only the successful runs would flatter the setting.
    return {heading: f"{len(sent)} of {len(costs)} runs" if sent else "not reached"}


def final_scores(runs: Mapping[str, History]) -> list[list[str]]:
    """The headings, and the last evaluation of each run. All runs have the same columns."""
    rows = ([name, *_cells(history, -1)] for name, history in runs.items())
    return [["run", *_headings(next(iter(runs.values())))], *rows]


def compare_ends(runs: Mapping[str, History]) -> str:
    """`final_scores` as text."""
    (first, *headings), *rows = final_scores(runs)
    columns = (Column(each, justify="right") for each in headings)
    table = Table(first, *columns, box=None, pad_edge=False)
    for row in rows:
        table.add_row(*row)
    return _text(table, 120)


def warnings_of(study: Study) -> list[str]:
    """A line for each setting that has a warning, and for each run that has failed."""
    warnings = [
        f"warning: {setting}: {found[0]}".replace(": :", ":")
        for setting, several in study.by_setting.items()
        if (found := [result.warning for result in several if result.warning])
    ]
    return warnings + [f"failed: {label}: {error}" for label, error in study.failed.items()]


def _rate(study: Study) -> str:
    return f"{study.node_rounds} node-rounds in {study.wall_s:.1f} s: {study.rate:.0f} a second"


def compare(study: Study, reach: float | None = None) -> str:
    """One line per run, and the mean of each setting over its random seeds.

    reach: a test score, for a column with the bytes that a node has sent until then.
    """
    more = [*dict.fromkeys(name for result in study.results for name in _tried_cells([result]))]
    more.extend(_reach_cells(study.results, reach))
    headings = "kB per node", "validation", "test", "worst node", *more
    columns = (Column(each, justify="right") for each in headings)
    table = Table("run", *columns, box=None, pad_edge=False)
    for case, result in zip(study.cases, study.results, strict=True):
        table.add_row(case.label, *_row([result], more, reach))
    if len(study.by_setting) < len(study.results):
        table.add_section()
        for setting, several in study.by_setting.items():
            table.add_row(f"mean {setting}".rstrip(), *_row(several, more, reach))
    return _text(table, 120) + "\n".join([_rate(study), *warnings_of(study)])


def _row(results: Sequence[Result], more: Sequence[str], reach: float | None) -> list[str]:
    """Means, with the standard deviation over random seeds if there are several."""
    looks = [result.curve[-1] for result in results]
    scores = [
        [look.average.validation.mean for look in looks],
        [look.average.test.mean for look in looks],
        [look.average.test.worst for look in looks],
    ]
    sent = statistics.mean(look.sent_bytes for look in looks) / 1000
    tried = _tried_cells(results) | _reach_cells(results, reach)
    cells = (_spread(each, _task(results[0]).score.write) for each in scores)
    return [f"{sent:.1f}", *cells, *(tried.get(name, "") for name in more)]


def _spread(values: Sequence[float], write: Callable[[float], str]) -> str:
    mean = write(statistics.mean(values))
    return f"{mean} ± {write(statistics.stdev(values))}" if len(values) > 1 else mean
