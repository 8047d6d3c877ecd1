"""Gives the tasks of a private cluster their models, at its founding or on its running node.

All of it blocks, and raises TooFewRows, ConfigError, DataError or StateError.
"""

import math
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.batches.days import TEACHING_S, ended_days
from gossipfl.cluster.privacy.used_rows import PrivacyRecords
from gossipfl.config import NodeConfig
from gossipfl.errors import DataError
from gossipfl.node.device import Device
from gossipfl.node.offering import GROWTH, Offering
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.task_list import Task
from gossipfl.operator.first_node.private.mechanisms import TooFewUnits
from gossipfl.operator.first_node.private.models import PrivateModel
from gossipfl.operator.first_node.published import can_hide
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.privacy_ledger import note_start, open_ledger, open_used_rows

COUNTS_SOON: Final = "the node counts its days after a minute, so that a history can arrive first"


def for_new_cluster(
    cluster: str, tasks: Sequence[Task], config: NodeConfig, say: Callable[[str], None]
) -> list[Task]:
    """tasks: with the models that the file would get without noise, if it gets any."""
    (task,) = tasks
    offering = Offering(config, {}, taught=lambda: [task.options["target"]])
    home = Home(config.state)
    note_start(home, has_unused_rows=config.unused_rows)
    model = PrivateModel(task, config, offering, _open_records(home))
    manifest = _define(model, cluster, task)
    for note in model.notes:
        say(note)
    return [Task(task.options, manifest)]


class PrivateTasks:
    """has_example: see the function of this name."""

    def __init__(self, device: Device, has_example: bool) -> None:
        self._device = device
        self._has_example = has_example
        self._waits: dict[int | None, str] = {}  # the last one, by `_age`

    def make(self, tasks: Sequence[Task], running_s: float) -> tuple[list[Task], list[str]]:
        """The tasks with a model for each that needs one, and notes for the owner.

        running_s: the seconds since the node's start.
        """
        if self._has_days and not self._has_example and running_s < TEACHING_S:
            raise TooFewUnits(COUNTS_SOON)
        age = self._age()
        if age is not None and age in self._waits:
            raise TooFewUnits(self._waits[age])
        notes: list[str] = []
        try:
            return [self._with_model(task, notes) for task in tasks], notes
        except TooFewUnits as error:
            self._waits = {age: str(error)}
            raise

    @property
    def _has_days(self) -> bool:
        return self._device.definitions.joined.protection.privacy.has_days

    def _age(self) -> int | None:
        """A look can read months of rows. It is repeated when this changes, or always for None."""
        if self._has_days:
            return ended_days(time.time())
        rows = sum(recorder.rows for recorder in self._device.recorders.values())
        return int(math.log(rows, GROWTH)) if rows else None

    def _with_model(self, task: Task, notes: list[str]) -> Task:
        if task.manifest is not None and not task.is_corrected:
            return task
        device = self._device
        cluster = device.definitions.joined.cluster
        plain = Task(task.options)
        if self._has_example:
            with suppress(DataError):
                (plain,) = with_models(cluster, [task], device.config)
        # A running job would overwrite a line that its own copy of the ledger lacks.
        records = device.agent.context.privacy if device.agent else None
        assert device.offering is not None
        model = PrivateModel(
            task, device.config, device.offering, records or _open_records(device.home)
        )
        manifest = _define(model, cluster, plain)
        notes += model.notes
        return Task(task.options, manifest)


def _define(model: PrivateModel, cluster: str, plain: Task) -> Manifest:
    """Signals, pictures and arrays keep their plain scales, and their owner is told so."""
    manifest = plain.manifest
    if not isinstance(manifest, Manifest) or can_hide(manifest):
        return model.make(cluster)
    return model.count_classes(manifest) if manifest.schema.classes else manifest


def _open_records(home: Home) -> PrivacyRecords:
    return PrivacyRecords(open_ledger(home), open_used_rows(home))
