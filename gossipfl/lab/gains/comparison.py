"""Runs all cases at all dates, and collects their findings."""

import sys
from collections import defaultdict
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial

import numpy as np
from attrs import evolve, frozen
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn

from gossipfl.common.listing import join
from gossipfl.lab.gains.cases import Losses, Tested, Trial, every_second
from gossipfl.lab.gains.evidence import Dated
from gossipfl.lab.gains.findings import Case, CaseName, Device, Findings
from gossipfl.lab.gains.fleet import Fleet
from gossipfl.lab.gains.inputs import find_revealing, find_summands
from gossipfl.runtime.kernels import prepare_model, warm_kernels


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
