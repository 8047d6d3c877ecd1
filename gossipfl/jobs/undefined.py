"""What a node has in the place of learner and rounds, while it has no model."""

from typing import Final

import trio

from gossipfl.cluster.draft import gives_positions
from gossipfl.gossip.mixing.checkpoints import Checkpoints
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.context import JobContext
from gossipfl.protocol.coordinator.seed_learner import IdleLearner

# Seconds between two writes of the known members, with which a node finds the mesh again.
KEEP_S: Final = 900.0
# Seconds between two looks whether the device has an own model.
LOOK_S: Final = 1.0


class NoLearner(IdleLearner):
    """A `Learner` for the placeholder of a `Draft`."""

    samples = 0
    size = 1


class NoRounds:
    """Waits until the device replaces its agent.

    made: the intervals in which a private first node has had an own model, and too few rows for a
        shared one. They count as its rounds, so that programs that wait for some go on.
    """

    def __init__(
        self, context: JobContext, checkpoints: Checkpoints, answering: AnsweringModel
    ) -> None:
        context.progress.state = "recording"
        self.made = 0
        self._answering = answering
        self._context = context
        self._checkpoints = checkpoints

    async def run(self) -> None:
        """Run until cancelled, or until `made` is the configured number of rounds."""
        definitions = self._context.definitions
        if definitions is not None and definitions.newest is None:
            self._context.observer.emit("definition.awaited", advice=definitions.next_step)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._keep_members)
            if gives_positions(self._context.agreement, self._context.own_key):
                await self._count()
                nursery.cancel_scope.cancel()

    async def _count(self) -> None:
        config = self._context.config
        definitions = self._context.definitions
        assert definitions is not None
        while not config.rounds or self.made < config.rounds:
            await trio.sleep(config.usual_interval_s)
            if definitions.lacks_rows and self._answering.fixed is not None:
                self.made += 1
            else:
                await trio.sleep(LOOK_S)

    async def _keep_members(self) -> None:
        while True:
            await trio.sleep(KEEP_S)
            self._checkpoints.write_members()
            await self._context.journal.save()
