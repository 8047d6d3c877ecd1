"""Runs all cases at all dates, and collects their findings."""

import sys
from collections import defaultdict
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from typing import Final

import numpy as np
from attrs import evolve, frozen
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from gossipfl.common.arrays import Float64Array
from gossipfl.common.listing import join
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.lab.gains.cases import Losses, Tested, Trial, every_second
from gossipfl.lab.gains.evidence import Dated
from gossipfl.lab.gains.findings import Case, CaseName, Device, Findings
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.runtime.kernels import prepare_model, warm_kernels
from gossipfl.tasks.holdout import Holdout

# An input reveals a class if it leaves this share of the mistakes of a fixed answer, and a value if
# it leaves this share of its variance. Wind leaves more of a turbine's power.
MISTAKES_LEFT: Final = 0.05
VARIANCE_LEFT: Final = 0.005
# With fewer mistakes of a fixed answer, or fewer later values, chance can do that.
CASES_MIN: Final = 10
# Several inputs reveal a value if a weighted sum of them leaves this share of its variance. No
# sensor is that precise.
SUM_LEAVES: Final = 1e-5


@frozen
class _Run:
    """One simulation, and the tests of its models."""

    case: CaseName
    date: int
    test: Callable[[], Tested]


def compare(
    fleet: Fleet, rounds: int, protected: Fleet | None = None, *, logs: bool = False
) -> Findings:
    """Train and score all models. Raises DataError and TrainingDiverged.

    protected: see `with_protection`.  logs: see `show_runs`.
    """
    for each in filter(None, (fleet, protected)):  # compiling has a bar of its own
        prepare_model(each.manifest)
        warm_kernels(manifest=each.manifest)
    found = defaultdict[tuple[CaseName, str], dict[int, Losses]](dict)
    with closing(show_runs([*_plan(fleet, rounds, protected)], logs=logs)) as runs:
        for run in runs:
            for name, losses in run.test():
                if fleet.is_tested(name, run.date):
                    found[run.case, name].setdefault(run.date, {}).update(losses)
    tested = defaultdict[CaseName, dict[str, Dated]](dict)
    for name in fleet.holdouts:
        for case in ("history", "few_rows", "no_labels"):
            if dates := found[case, name]:
                tested[case][name] = [*dates.values()]
    return _findings(fleet, rounds, tested)


def _plan(fleet: Fleet, rounds: int, protected: Fleet | None) -> Iterator[tuple[str, _Run]]:
    for date in range(fleet.dates):
        trial = Trial(evolve(fleet, holdouts=fleet.at(date)), rounds)
        when = f", date {date + 1}" if fleet.dates > 1 else ""
        yield f"devices with their history{when}", _Run("history", date, trial.with_history)
        if protected is not None:
            test = partial(trial.with_protection, protected)
            yield f"devices with the protection{when}", _Run("history", date, test)
        for new in every_second(fleet.holdouts):
            test = partial(trial.with_few_rows, new)
            yield f"new devices with few rows{when}", _Run("few_rows", date, test)
        for new in () if _needs_labels(fleet) else every_second(fleet.holdouts):
            test = partial(trial.without_labels, new)
            yield f"new devices without labels{when}", _Run("no_labels", date, test)


def _needs_labels(fleet: Fleet) -> str:
    """Why a device cannot answer without labels, or ""."""
    if fleet.holdout_kind.is_series:
        return "a forecast needs the device's own readings"
    return (
        "" if fleet.manifest.is_shared_whole else "personal layers learn from the device's labels"
    )


def _findings(
    fleet: Fleet, rounds: int, tested: Mapping[CaseName, Mapping[str, Dated]]
) -> Findings:
    schema = fleet.manifest.schema
    is_share = bool(schema.classes) or fleet.manifest.loss == "binary"
    holdouts = [*fleet.holdouts.values()]
    revealing = find_revealing(schema, holdouts)
    newest = fleet.at(fleet.dates - 1)
    devices = [
        Device(name, holdout.rows, holdout.rule, _classes_from_others(fleet, name))
        for name, holdout in newest.items()
    ]
    kind = fleet.holdout_kind
    no_rows = "no device has enough readings just before its test rows"
    return Findings(
        devices=devices,
        history=Case("history", tested["history"], is_share),
        few_rows=Case("few_rows", tested["few_rows"], is_share, no_rows),
        no_labels=Case("no_labels", tested["no_labels"], is_share, _needs_labels(fleet)),
        measure=_measure(fleet, is_share=is_share),
        unit=schema.units[0] if len(schema.units) == 1 and not is_share else "",
        few=kind.few,
        simple=kind.name_simple(is_share=is_share),
        rounds=rounds,
        left_out=fleet.left_out,
        inputs=schema.row_columns,
        revealing=revealing,
        summands=() if revealing else find_summands(schema, holdouts),
        means=fleet.history,
    )


def _classes_from_others(fleet: Fleet, name: str) -> tuple[str, ...]:
    newest = fleet.at(fleet.dates - 1)
    own = newest[name].earlier
    if not own.classification:
        return ()
    seen = np.concatenate([each.earlier.targets for each in newest.values()])
    places = np.setdiff1d(seen, own.targets)
    return tuple(fleet.manifest.schema.classes[int(place)] for place in places)


def _measure(fleet: Fleet, *, is_share: bool) -> str:
    targets = fleet.manifest.schema.target
    if is_share:
        return "share of wrong classes"
    scale = ", in standard deviations" if len(targets) > 1 else ""
    return f"root mean squared error of {join(targets)}{scale}"


def show_runs[Run](runs: Sequence[tuple[str, Run]], *, logs: bool) -> Generator[Run]:
    """Yields each run while its label is shown.  logs: print lines if there is no terminal."""
    console = Console(file=sys.stderr)
    label_column = TextColumn("{task.description}", markup=False)
    columns = BarColumn(bar_width=30), MofNCompleteColumn(), TimeElapsedColumn(), label_column
    is_hidden = not console.is_terminal
    with Progress(*columns, console=console, transient=True, disable=is_hidden) as bar:
        task = bar.add_task("", total=len(runs))
        for done, (label, run) in enumerate(runs):
            bar.update(task, description=label, completed=done)
            if logs and is_hidden:
                print(f"run {done + 1} of {len(runs)}: {label}", file=sys.stderr, flush=True)
            yield run


def find_revealing(schema: Schema, holdouts: Sequence[Holdout]) -> list[str]:
    """The names of such columns. Windows and forecasts have the target's own past as an input.

    All models are then almost always right, and a comparison of them says nothing. Each input
    predicts the later rows of each device by itself. So one that only moves with the time reveals
    nothing.
    """
    if schema.inputs != schema.width or holdouts[0].is_series or not schema.row_columns:
        return []
    reveals = _reveals_class if schema.classes else _reveals_value
    names = []
    for name, rule, places in zip(schema.row_columns, schema.rules, schema.places, strict=True):
        # A column can also give the target away by where it is empty.
        parts = [places[:-1], places[-1:]] if rule.marked else [places]
        if rule.kind != "clock" and any(reveals(holdouts, part) for part in parts):
            names.append(name)
    return names


def find_summands(schema: Schema, holdouts: Sequence[Holdout]) -> list[str]:
    """The columns of which the target is a weighted sum on most devices, such as its parts."""
    if schema.classes or schema.inputs != schema.width or holdouts[0].is_series:
        return []
    columns = zip(schema.row_columns, schema.rules, schema.places, strict=False)
    needed = {name: places[0] for name, rule, places in columns if rule.kind == "number"}
    if not _add_up(holdouts, [*needed.values()]):
        return []
    for name in [*needed]:
        if _add_up(holdouts, [place for other, place in needed.items() if other != name]):
            del needed[name]
    return [*needed] if len(needed) > 1 else []


def _add_up(holdouts: Sequence[Holdout], places: list[int]) -> bool:
    shares = []
    for holdout in holdouts:
        earlier, later = holdout.earlier, holdout.later
        truth = later.targets[:, 0].astype(np.float64)
        if len(truth) >= CASES_MIN and truth.var():
            known = earlier.targets[:, 0].astype(np.float64)
            weights = np.linalg.lstsq(_with_ones(earlier, places), known, rcond=None)[0]
            errors = _with_ones(later, places) @ weights - truth
            shares.append(np.square(errors).mean() / truth.var())
    return bool(shares) and bool(np.median(shares) <= SUM_LEAVES)


def _with_ones(rows: Dataset, places: list[int]) -> Float64Array:
    return np.column_stack([rows.features[:, places], np.ones(len(rows))])


def _reveals_class(holdouts: Sequence[Holdout], places: range) -> bool:
    mistakes = 0
    fixed_mistakes = 0
    for holdout in holdouts:
        known = holdout.earlier.class_indices
        truth = holdout.later.class_indices
        votes = np.eye(len(holdout.schema.classes))[known]
        mistakes += int((_look_up(holdout, places, votes).argmax(axis=1) != truth).sum())
        fixed_mistakes += len(truth) - int(np.bincount(truth).max())
    return fixed_mistakes >= CASES_MIN and mistakes <= MISTAKES_LEFT * fixed_mistakes


def _reveals_value(holdouts: Sequence[Holdout], places: range) -> bool:
    """On most devices. Each can have a law of its own, such as its price for the energy."""
    shares = [share for holdout in holdouts for share in _variance_left(holdout, places)]
    return bool(shares) and bool(np.median(shares) <= VARIANCE_LEFT)


def _variance_left(holdout: Holdout, places: range) -> Iterator[float]:
    """The least share of any target, unless the later rows cannot tell."""
    known = holdout.earlier.targets.astype(np.float64)
    truth = holdout.later.targets.astype(np.float64)
    varies = truth.var(axis=0) > 0
    if len(truth) < CASES_MIN or not varies.any():
        return
    answers = [_look_up(holdout, places, known)]
    readings = _readings(holdout.earlier, places)
    if np.ptp(readings):  # a line also holds outside of the earlier range
        middle = readings.mean()
        slopes, intercepts = np.polyfit(readings - middle, known, 1)
        answers.append(np.outer(_readings(holdout.later, places) - middle, slopes) + intercepts)
    errors = np.square(np.array(answers) - truth).mean(axis=1)
    yield float((errors[:, varies] / truth.var(axis=0)[varies]).min())


def _look_up(holdout: Holdout, places: range, targets: Float64Array) -> Float64Array:
    """For each later row, the mean of the earlier targets f64[n, k] at the nearest reading."""
    values, rows = np.unique(_readings(holdout.earlier, places), return_inverse=True)
    sums = np.zeros((len(values), targets.shape[1]))
    np.add.at(sums, rows, targets)
    means: Float64Array = sums / np.bincount(rows)[:, None]
    borders = (values[1:] + values[:-1]) / 2
    return means[borders.searchsorted(_readings(holdout.later, places))]


def _readings(rows: Dataset, places: range) -> Float64Array:
    """f64[n]: a column's numbers, or the places of its texts."""
    features = rows.features[:, places]
    return np.asarray(features[:, 0] if len(places) == 1 else features.argmax(axis=1), np.float64)
