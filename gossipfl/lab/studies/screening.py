"""Screens the rows of a simulation or a comparison, as the node of each device would."""

from collections.abc import Sequence
from typing import Final

import numpy as np
from attrs import Factory, define, evolve, frozen

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import IndexArray
from gossipfl.data.dataset import Dataset
from gossipfl.data.datasets.groups import Groups
from gossipfl.data.format import FileFormat
from gossipfl.data.quality.finding import POLICY, Action
from gossipfl.data.quality.screen import Screened
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Moments, moments_of
from gossipfl.errors import DataError
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.sound_rows import describe, has_present_labels, scaled_for, screen_file

DEVICES_MIN: Final = 2
# A device is compared with this many earlier ones, or thousands would take quadratic time.
OTHERS_MAX: Final = 64
PAUSED: Final = "its node would pause until --unit converts or confirms that column"
NEEDED: Final = "it trains here only because {} devices are needed"


@define
class FleetScreen:
    """Screens devices that join in the order of the calls, so the first one sets the units.

    notes: all findings.  asking: why each device that would ask for a unit teaches nothing.
    """

    _schema: Schema
    _others: list[Moments] = Factory(list)
    notes: list[str] = Factory(list)
    asking: dict[str, str] = Factory(dict)

    def join(self, name: str, rows: Dataset, given: FileFormat) -> Screened:
        """name: "" for the only log."""
        schema = self._schema
        others = self._others
        is_supervised = task_of(schema).is_supervised
        screened = screen_file(rows, schema, others or None, given, is_supervised=is_supervised)
        prefix = f"{name}: " if name else ""
        self.notes += [prefix + describe(finding) for finding in screened.findings]
        if screened.skipped.all() or not has_present_labels(schema, is_supervised=is_supervised):
            return screened
        questions = [each.text for each in screened.findings if Action.ASK in POLICY[each.cause]]
        if questions:
            self.asking[name] = f"{questions[0]}; {PAUSED}"
        elif len(others) < OTHERS_MAX:
            self._schema = schema if others else scaled_for(screened.usable, schema)
            others += filter(None, [moments_of(screened.usable, b"", "feature")])
        return screened

    def pause(self, devices: Sequence[str], needed: int = DEVICES_MIN) -> dict[str, str]:
        """Those of `asking` to leave out. If too few devices would remain, it only notes them."""
        asking = {name: self.asking[name] for name in devices if name in self.asking}
        if len(devices) - len(asking) >= needed:
            return asking
        self.notes += [f"{name}: {PAUSED}; {NEEDED.format(needed)}" for name in asking]
        return {}


@frozen(eq=False)
class Usable:
    """The rows that teach, and their groups.  logged: see `Screened`. None without a finding."""

    rows: Dataset
    groups: Groups | None
    logged: Dataset | None = None
    notes: Sequence[str] = ()


def screen_groups(
    rows: Dataset,
    groups: Groups | None,
    manifest: Manifest,
    given: FileFormat,
    nodes: int | None,
    names: Sequence[str] = (),
) -> Usable:
    """Each group is the log of one device. Without groups, all rows are one log.

    nodes: their number, if the user has given one. Otherwise each device needs its own.
    names: of the sorted groups, if these are only numbers. Raises DataError if no row remains.
    """
    schema = manifest.schema
    has_labels = has_present_labels(schema, is_supervised=task_of(schema).is_supervised)
    if not (has_labels and manifest.protection.is_plain("scores")):
        return Usable(rows, groups)
    taught = rows.targets.copy()
    logged = rows.targets.copy()
    skipped = np.zeros(len(rows), np.bool_)
    screen = FleetScreen(schema)
    devices: dict[str, IndexArray] = {}
    owners = np.zeros(len(rows)) if groups is None else groups
    order = np.argsort(owners, kind="stable")
    labels, starts = np.unique(owners[order], return_index=True)
    senseless: dict[str, IndexArray] = {}
    for name, places in zip(names or labels, np.split(order, starts[1:]), strict=True):
        log = rows if groups is None else evolve(rows.take(places), stuck=())
        screened = screen.join("" if groups is None else str(name), log, given)
        taught[places] = screened.rows.targets
        logged[places] = screened.logged.targets
        skipped[places] = screened.skipped
        (senseless if screened.skipped.all() else devices)[str(name)] = places
    notes = screen.notes
    # A simulated node cannot run without rows.
    needed = nodes or len(labels)
    if groups is not None and devices:
        for name in [*senseless][: max(0, needed - len(devices))]:
            skipped[senseless[name]] = False
            notes.append(f"{name}: its node would teach nothing; {NEEDED.format(needed)}")
    for name in screen.pause([*devices], needed):
        skipped[devices[name]] = True
        notes.append(f"{name} is left out: {PAUSED}")
    if not notes:
        return Usable(rows, groups)
    if skipped.all():
        raise DataError(f"{rows.source}: {notes[-1]}; correct the labels")
    kept = np.flatnonzero(~skipped)
    usable = evolve(rows, targets=taught).take(kept)
    kept_groups = None if groups is None else groups[kept]
    return Usable(usable, kept_groups, evolve(usable, targets=logged[kept]), notes)
