"""Screens the rows of a simulation, as the node of each device would."""

from collections.abc import Sequence

import numpy as np
from attrs import evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.groups import Groups
from gossipfl.errors import DataError
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.sound_rows import describe, has_present_labels, screen_file


@frozen(eq=False)
class Usable:
    """The rows that teach, and their groups.  logged: see `Screened`. None without a finding."""

    rows: Dataset
    groups: Groups | None
    logged: Dataset | None = None
    notes: Sequence[str] = ()


def screen_groups(
    rows: Dataset, groups: Groups | None, manifest: Manifest, names: Sequence[str] = ()
) -> Usable:
    """Each group is the log of one device. Without groups, all rows are one log.

    names: of the sorted groups, if these are only numbers. Raises DataError if no row remains.
    """
    schema = manifest.schema
    has_labels = has_present_labels(schema, is_supervised=task_of(schema).is_supervised)
    if not (has_labels and manifest.protection.is_plain("scores")):
        return Usable(rows, groups)
    taught = rows.targets.copy()
    logged = rows.targets.copy()
    skipped = np.zeros(len(rows), np.bool_)
    notes = list[str]()
    owners = np.zeros(len(rows)) if groups is None else groups
    order = np.argsort(owners, kind="stable")
    labels, starts = np.unique(owners[order], return_index=True)
    for name, places in zip(names or labels, np.split(order, starts[1:]), strict=True):
        log = rows if groups is None else evolve(rows.take(places), stuck=())
        screened = screen_file(log, schema, is_supervised=True)
        taught[places] = screened.rows.targets
        logged[places] = screened.logged.targets
        skipped[places] = screened.skipped
        prefix = "" if groups is None else f"{name}: "
        notes += [prefix + describe(finding) for finding in screened.findings]
    if not notes:
        return Usable(rows, groups)
    if skipped.all():
        raise DataError(f"{rows.source}: {notes[-1]}; correct the labels")
    kept = np.flatnonzero(~skipped)
    usable = evolve(rows, targets=taught).take(kept)
    kept_groups = None if groups is None else groups[kept]
    return Usable(usable, kept_groups, evolve(usable, targets=logged[kept]), notes)
