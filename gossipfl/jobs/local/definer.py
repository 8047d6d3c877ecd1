"""Decides whether a job needs a local definition, and follows the device's rows with it."""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import trio
from attrs import frozen

from gossipfl.answers.local.columns import as_read, extend, with_machines, with_own_positions
from gossipfl.answers.local.definition import is_table, local_manifest
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.recipe import CLASS_ROWS_MIN
from gossipfl.data.schema import MACHINE
from gossipfl.errors import ConfigError, DataError
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.own.history import ROWS_MIN
from gossipfl.runtime.flags import Flag, until_set
from gossipfl.sources.source import Source

# Seconds in which a neighbour brings the cluster's definition to a device that has just started.
EXPECTED_S: Final = 3.0
# Seconds in which a cluster that grows adds what a device lacks.
PATIENCE_S: Final = 60.0
# The least seconds between two looks at the rows, and the share of the time that these may take.
LOOK_S: Final = 0.5
READING_SHARE: Final = 0.1
# Seconds between two looks at a file or a recording that no job reads yet.
POLL_S: Final = 5.0
# Rows that have changed are read again after this time, since they can have another column.
AGAIN_S: Final = 1800.0
# The signs of a device that `follows_cluster`.
_FOLLOWING: Final = "following"


@frozen
class LocalDefinition:
    """manifest: without scales.  stands_alone: whether the cluster adds nothing to it."""

    manifest: Manifest
    has_pieces: bool
    stands_alone: bool = False


class LocalDefiner:
    """Reads the rows only when they have grown much, or training has met something unknown."""

    def __init__(
        self, context: JobContext, answering: AnsweringModel, inputs: TrainingData | None
    ) -> None:
        """inputs: the cluster's rows, if its definition can be used."""
        assert context.own_data is not None
        self._context = context
        self._data = context.own_data
        self._answering = answering
        self._inputs = inputs
        self._manifest = context.job.manifest
        self._woken = Flag()
        self._looked: object = None
        self._looked_s = -math.inf
        self._seen = 0
        self._pause_s = LOOK_S
        fixed = answering.fixed
        # What the device has added so far. Its newest rows need not show all of it.
        self._former = fixed.base.manifest.schema if fixed and fixed.is_local else None
        switches = self._former.machine_columns if self._former else ()
        self._unlike = tuple(name.removeprefix(MACHINE) for name in switches)
        self._compared: object = None
        self._due_s = -math.inf if self._former else math.inf
        self._alone_s = -math.inf if self._former else trio.current_time() + self._wait_s()

    def _wait_s(self) -> float:
        definitions = self._context.definitions
        can_get_one = definitions is not None and definitions.newest is None
        is_near = can_get_one and self._context.has_cluster and not self._is_definer
        return EXPECTED_S if is_near else 0.0

    @property
    def _is_definer(self) -> bool:
        definitions = self._context.definitions
        return definitions is not None and definitions.definer == self._context.own_key

    def wake(self) -> None:
        """Lessons were stored. The cluster's rows announce theirs, if there are any."""
        if self._inputs is None:
            self._woken.set()

    async def wait_for_change(self, present: LocalDefinition | None) -> LocalDefinition | None:
        """Returns another definition than the present one. The first call can return the same.

        So can the one during which `follows_cluster` begins.
        """
        context = self._context
        while True:
            self._woken = Flag()
            local = self._answering.local
            flags = [self._woken, context.progress.stirred, context.concerns.changed]
            flags += [local.progress.stirred] if local else []
            signs = await self._read_signs()
            if signs != self._looked or self._is_stale():
                is_first = self._looked is None
                self._looked = signs
                wanted = await self._look()
                if wanted != present or is_first or signs == _FOLLOWING:
                    return wanted
            await trio.sleep(self._pause_s)
            self._pause_s = LOOK_S
            # The local rows, on which machines are compared, come after their definition.
            awaits_rows = present is not None and local is None and len(context.machines) > 1
            with until_set(*flags), trio.move_on_after(POLL_S if awaits_rows else math.inf):
                await trio.sleep_until(self._next_look_s())

    def _next_look_s(self) -> float:
        now_s = trio.current_time()
        due_s = min(each if each > now_s else math.inf for each in (self._due_s, self._alone_s))
        if self._stands_alone and self._answering.local is None:
            return min(due_s, now_s + min(POLL_S, self._context.config.folder_interval_s))
        return due_s

    @property
    def _stands_alone(self) -> bool:
        """With a question about an input, the cluster's model cannot read the device's rows.

        If the unit of its values is in doubt too, no model can answer in the cluster's unit.
        """
        if self._manifest is None:
            return True
        if self._doubts_target and not self._manifest.schema.classes:
            return False
        return all(map(self._context.concerns.withholds, self._context.job.machines))

    @property
    def _doubts_target(self) -> bool:
        return any(map(self._context.concerns.doubts_target, self._context.job.machines))

    @property
    def follows_cluster(self) -> bool:
        """Whether a local model could answer in another unit, or with other names of classes."""
        return self._doubts_target and not (self._stands_alone or self._answering.is_separate)

    @property
    def _takes_any_column(self) -> bool:
        """In a cluster that does not grow, no request names the device's further columns."""
        definitions = self._context.definitions
        return definitions is not None and definitions.may_add_columns and not definitions.grows

    def _is_stale(self) -> bool:
        rows = self._answering.rows
        is_read = self._answering.local is not None or self._takes_any_column
        has_changed = is_read and rows is not None and rows.seen != self._seen
        return has_changed and trio.current_time() - self._looked_s >= AGAIN_S

    async def _read_signs(self) -> object:
        """A value that changes when the rows call for another look."""
        context = self._context
        now_s = trio.current_time()
        if self.follows_cluster:
            return _FOLLOWING
        if self._stands_alone and self._answering.local is None:
            if now_s < self._alone_s:
                return "waiting"
            return await context.run_blocking(self._data.read_changes)
        rows = self._answering.rows
        assert rows is not None
        lacks = _count_lacks(rows)
        if any(count >= CLASS_ROWS_MIN for count in lacks) or context.concerns.unused:
            grows = context.definitions is not None and context.definitions.grows
            self._due_s = min(self._due_s, now_s + PATIENCE_S * grows)
        await self._compare_machines(rows)
        if context.concerns.local or self._unlike:  # so it need not wait for the cluster
            self._due_s = min(self._due_s, now_s)
        looks_at_once = self._answering.is_separate or self._stands_alone or self._takes_any_column
        if not (looks_at_once or now_s >= self._due_s):
            return "nothing to add"
        counts = _count_labelled(rows), *(count // CLASS_ROWS_MIN for count in lacks)
        recorded = [each.columns for each in context.job.recorders.values()]
        sizes = [count.bit_length() for count in counts]
        return self._stands_alone, sizes, self._allowed_columns(), recorded, self._unlike

    async def _compare_machines(self, rows: TrainingData) -> None:
        """Each time the labelled rows of one have doubled."""
        manifest = self._answering.rows_manifest
        sizes = [each.readings.seen_training.bit_length() for each in rows.machines.values()]
        # Under a protection, this work must not delay the cluster's rows.
        may_read = self._answering.local is not None or not self._answering.is_separate
        if manifest is None or len(sizes) < 2 or sizes == self._compared or not may_read:
            return
        from gossipfl.jobs.local.machines import find_unlike  # most devices have one

        def compare() -> tuple[str, ...]:
            trained = ((name, each.readings.train) for name, each in rows.machines.items())
            sound = {name: own and rows.screening.answerable(name, own) for name, own in trained}
            return find_unlike({name: own for name, own in sound.items() if own}, manifest.schema)

        self._compared = sizes
        self._unlike = await rows.glance(compare)

    async def _look(self) -> LocalDefinition | None:
        if isinstance(self._looked, str):
            return None
        start_s = self._looked_s = trio.current_time()
        rows = self._answering.rows
        self._seen = 0 if rows is None else rows.seen
        look = self._define_alone if self._stands_alone else self._extend
        wanted: LocalDefinition | None = await self._context.run_blocking(look)
        self._pause_s = max(LOOK_S, (trio.current_time() - start_s) / READING_SHARE)
        return wanted

    def _extend(self) -> LocalDefinition | None:
        """It blocks."""
        from gossipfl.jobs.local.proposing import Limits, propose_beside  # most nodes need none

        manifest = self._manifest
        assert manifest is not None
        assert self._inputs is not None
        labelled = _count_labelled(self._inputs) + sum(_count_lacks(self._inputs))
        if labelled < ROWS_MIN and self._former is None:
            return None
        base = manifest.schema
        columns = self._allowed_columns(), self._fixed_columns(), self._barred_columns()
        limits = Limits(*columns, machines=self._unlike)
        schema = as_read(base)
        if self._former is not None and self._former.target == base.target:
            kept = {*self._former.optional} - {*self._former.machine_columns}
            kept = kept if limits.columns != () else set()
            schema = extend(base, self._former, kept, limits.fixed)
            is_local = self._answering.is_separate or self._context.concerns.local
            schema = with_own_positions(schema, self._former, base.row_columns if is_local else ())
        schema = propose_beside(schema, self._data.read_tables(), limits)
        self._former = schema
        if schema == as_read(base) and not self._answering.is_separate:
            return None
        with suppress(ConfigError):  # it would be too large
            return LocalDefinition(local_manifest(manifest, schema), bool(base.knots))
        return self.without_additions()

    def without_additions(self) -> LocalDefinition | None:
        """For rows that cannot be read with them."""
        manifest = self._manifest
        if manifest is None or self._stands_alone or not self._answering.is_separate:
            return None
        return LocalDefinition(
            local_manifest(manifest, manifest.schema), manifest.schema.is_tabular
        )

    def _allowed_columns(self) -> Sequence[str] | None:
        """See `Limits`. Members are not told which columns the operator has left out."""
        definitions = self._context.definitions
        if definitions is None or not definitions.may_add_columns:
            return ()
        if self._answering.is_separate or self._takes_any_column:
            return None
        former = self._former.optional if self._former else ()
        concerns = self._context.concerns
        return sorted({*concerns.unused, *concerns.local, *former})

    def _barred_columns(self) -> list[str]:
        """The classes of other tasks, which a cluster that grows does not add either."""
        definitions = self._context.definitions
        if definitions is None or self._answering.is_separate:
            return []
        schemas = (each.schema for each in definitions.manifests())
        return [name for schema in schemas if schema.classes for name in schema.target]

    def _fixed_columns(self) -> list[str]:
        definitions = self._context.definitions
        newest = None if definitions is None else definitions.newest
        return [text.partition("=")[0] for text in newest.header.states] if newest else []

    def _define_alone(self) -> LocalDefinition | None:
        """It blocks."""
        from gossipfl.jobs.local.alone import define_alone  # most nodes never stand alone

        context = self._context
        definitions = context.definitions
        if definitions is None:
            return None
        is_first = definitions.newest is None and self._manifest is None
        if is_first and self._is_definer and not context.agreement.protection.measures:
            return None  # the cluster gets the same definition
        try:
            manifest = define_alone(definitions, self._manifest, self._data.read_tables)
        except ConfigError, DataError:  # the cluster's definer says why
            return None
        if manifest is None or not is_table(manifest):
            return None
        schema = with_machines(manifest.schema, manifest.schema, self._unlike)
        unscaled = local_manifest(manifest, schema)
        return LocalDefinition(unscaled, manifest.schema.is_tabular, stands_alone=True)


def _count_labelled(rows: TrainingData) -> int:
    return sum(each.readings.seen_labelled for each in rows.machines.values())


def _count_lacks(rows: TrainingData) -> tuple[int, ...]:
    """The rows with an unknown text, the lessons with anything new, and the rows of new classes."""
    machines = rows.machines.values()
    classes = sorted(pair for each in machines for pair in each.unknown.items())
    taught = (each.folder.taught for each in machines if isinstance(each.folder, Source))
    novel = sum(each.novel for each in taught)
    return rows.screening.unknown_texts, novel, *(count for _, count in classes)
