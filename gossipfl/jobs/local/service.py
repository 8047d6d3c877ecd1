"""Runs the local learner of a job while it needs one. Links and rounds never notice a change."""

from typing import TYPE_CHECKING, Final

import trio

from gossipfl.answers.local.columns import additions_of
from gossipfl.answers.local.definition import is_table
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import NAMES_MAX, first_names
from gossipfl.errors import GossipFLError
from gossipfl.gossip.links.mesh import Mesh
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.model import AnsweringModel, can_learn_locally
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.local.definer import LocalDefiner, LocalDefinition
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.rehearsing import Rehearsing
from gossipfl.runtime.environment import has_threads, run_abandonable
from gossipfl.runtime.kernels import compile_model
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.service import running

if TYPE_CHECKING:
    from gossipfl.jobs.local.learner import LocalLearner
    from gossipfl.jobs.local.rows import LabelsOf, LocalReader

OPENING_S: Final = 20.0


class LocalLearning:
    """A `Service`."""

    def __init__(
        self,
        context: JobContext,
        mesh: Mesh,
        *,
        model: NodeModel,
        answering: AnsweringModel,
        rehearsing: Rehearsing | None,
        labels_of: "LabelsOf",
    ) -> None:
        self._labels_of = labels_of
        self._context = context
        self._mesh = mesh
        self._model = model
        self._answering = answering
        self._rehearsing = rehearsing
        self._definer = LocalDefiner(context, answering, rows_of(model.training))
        self._reader: LocalReader | None = None
        self._learner: LocalLearner | None = None
        self._warning = ""

    async def follow_results(self) -> None:
        """Returns when the local rows have the lessons and results that were just stored."""
        self._definer.wake()
        if self._reader is not None:
            await self._reader.follow_results()

    async def update_answers(self) -> None:
        """Update the own model now. After a start, that has to wait until its rows are read."""
        answering = self._answering
        due_s = trio.current_time() + OPENING_S
        while answering.has_local_rows and not (self._learner and answering.local):
            if trio.current_time() >= due_s:
                return
            await trio.sleep(0.1)
        if self._learner is not None:
            await self._learner.update()

    async def run(self) -> None:
        """Run until cancelled."""
        definition = await self._definer.wait_for_change(None)
        while True:
            reader = None if definition is None else await self._open(definition)
            if definition is None or reader is None:
                await self._answering.use(None)
                if self._definer.follows_cluster:
                    await self._answering.forget_local()
                definition = await self._definer.wait_for_change(None)
            else:
                definition = await self._learn(reader, definition)

    async def _learn(
        self, reader: "LocalReader", definition: LocalDefinition
    ) -> LocalDefinition | None:
        """Returns the next definition."""
        from gossipfl.jobs.local.learner import LocalLearner  # most nodes need none

        learner = LocalLearner(
            self._context,
            reader,
            model=self._model,
            answering=self._answering,
            rehearsing=self._rehearsing,
        )
        self._report(reader.definition)
        reader.labels_of = self._labels_of
        self._reader = reader
        self._learner = learner
        try:
            async with running(reader, learner):
                return await self._definer.wait_for_change(definition)
        finally:
            self._reader = self._learner = None

    async def _open(self, definition: LocalDefinition) -> "LocalReader | None":
        from gossipfl.jobs.local.learner import read_knowledge
        from gossipfl.jobs.local.rows import LocalReader

        context = self._context
        run = run_abandonable if has_threads(context.run_blocking) else context.run_blocking
        await run(compile_model, definition.manifest, Observer())
        knowledge = read_knowledge(context, self._model, self._answering)
        covered = [] if definition.stands_alone else knowledge.encodings
        try:
            return await LocalReader.open(context, self._mesh, definition, covered)
        except GossipFLError as error:
            self._warn(f"this device cannot learn from all its own columns: {error}")
        plain = self._definer.without_additions()
        return None if plain is None or plain == definition else await self._open(plain)

    def _warn(self, warning: str) -> None:
        if warning != self._warning:
            self._warning = warning
            self._context.observer.emit("data.warning", warning=warning)

    def _report(self, definition: LocalDefinition) -> None:
        cluster = None if definition.stands_alone else self._context.job.manifest
        if sentence := _describe(definition.manifest, cluster):
            self._context.observer.emit("definition.local", summary=sentence)


def may_need_local(context: JobContext, answering: AnsweringModel) -> bool:
    """Whether a job predicts a target from single rows, or is going to."""
    if not can_learn_locally(context):
        return False
    if context.job.has_model:
        return answering.own is not None and answering.own.adapts and is_table(context.agreement)
    return context.definitions is not None and bool(context.definitions.targets())


def _describe(local: Manifest, cluster: Manifest | None) -> str:
    """What a local definition has beyond the cluster's, or "" if only its cleaning and scales."""
    if cluster is None:
        columns = first_names(local.schema.row_columns, NAMES_MAX)
        return f"it learns alone so far, from {columns}"
    inputs, classes = additions_of(cluster.schema, local.schema)
    parts = []
    if inputs:
        parts.append(f"reads {first_names(inputs, NAMES_MAX)}")
    if classes:
        parts.append(f"knows {first_names(classes, NAMES_MAX)}")
    return f"its own model also {', and '.join(parts)}, unlike the cluster's" if parts else ""
