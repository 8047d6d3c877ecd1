"""Runs the evaluation of a Flower app's server on the mean of all nodes' arrays.

Nodes have no common rounds, so a round counts as complete when the slowest node has made it.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

import numpy as np
import trio

from gossipfl.adapters.running_statistics import names_for_app
from gossipfl.cluster.arrays import Array
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.listing import escaped
from gossipfl.errors import StateError, TrainingFailed
from gossipfl.lab.swarm.member import Member
from gossipfl.node.app_results import trained_arrays

Arrays = dict[str, Array]
# Returns the scores of a round's arrays. Raises TrainingFailed.
Evaluate = Callable[[int, Arrays], dict[str, float]]
POLL_S: Final = 0.05
# Limits of the models that wait for a slow evaluation. Beyond them, rounds are left out.
WAITING_MAX: Final = 20
WAITING_BYTES_MAX: Final = 100_000_000


class ServerScores:
    """The curve of one run.  failure: why the evaluation has ended early, or ""."""

    def __init__(self, manifest: ForeignManifest, evaluate: Evaluate) -> None:
        self.failure = ""
        self._manifest = manifest
        self._evaluate = evaluate
        self._scores: dict[int, dict[str, float]] = {}
        self._is_last = False
        self._has_ended = trio.Event()

    @property
    def history(self) -> list[dict[str, Any]]:
        return [{"round": number, "scores": scores} for number, scores in self._scores.items()]

    async def run(self, members: Sequence[Member]) -> None:
        """Evaluate the first arrays as round 0, and then each round until `finish`."""
        layout = self._manifest.layout
        first = layout.join(self._manifest.initial(), layout.local())
        waiting = min(WAITING_MAX, WAITING_BYTES_MAX // layout.bytes)
        sender, receiver = trio.open_memory_channel[tuple[int, Arrays]](waiting)
        async with trio.open_nursery() as nursery, sender:
            nursery.start_soon(self._score, receiver)
            await sender.send((0, dict(zip(names_for_app(layout.names), first, strict=True))))
            await self._collect(members, sender)
        self._has_ended.set()

    async def finish(self) -> None:
        """Evaluate the arrays that the nodes have now, and wait for all evaluations."""
        self._is_last = True
        await self._has_ended.wait()

    async def _score(self, receiver: trio.MemoryReceiveChannel[tuple[int, Arrays]]) -> None:
        async for number, arrays in receiver:
            if self.failure:
                continue
            try:
                scores = await trio.to_thread.run_sync(
                    self._evaluate, number, arrays, abandon_on_cancel=True
                )
            except TrainingFailed as error:
                self.failure = escaped(f"no scores of the server from round {number} on: {error}")
                continue
            if scores:
                self._scores[number] = scores

    async def _collect(
        self, members: Sequence[Member], sender: trio.MemorySendChannel[tuple[int, Arrays]]
    ) -> None:
        collected = 0
        is_last = False
        while not is_last and not self.failure:
            await trio.sleep(POLL_S)
            is_last = self._is_last
            running = [x for x in members if x.can_answer]
            with suppress(StateError):  # a fault has stopped a node meanwhile
                states = [await member.ask("rounds") for member in running]
                training = [state for state in states if not state["fails"]] or states
                number = min((state["rounds"] for state in training), default=0)
                if number > collected or (is_last and number):
                    weights = [state["samples"] for state in states]
                    await self._store(running, is_first=not collected)
                    arrays = await trio.to_thread.run_sync(_mean_arrays, running, weights)
                    await sender.send((number, arrays))
                    collected = number

    async def _store(self, members: Sequence[Member], *, is_first: bool) -> None:
        """Tied weights and running statistics are read from the nodes' checkpoints."""
        if self._manifest.has_long_vector:  # `trained_arrays` has it stored
            return
        if is_first or self._manifest.layout.local_specs:
            for member in members:
                await member.ask("save")


def _mean_arrays(members: Sequence[Member], weights: Sequence[int]) -> Arrays:
    """The mean by rows, as of FedAvg. Integers are those of the first node. Raises StateError."""
    mean = trained_arrays(members[0].home)
    total = weights[0]
    for member, weight in zip(members[1:], weights[1:], strict=True):
        total += weight
        for name, array in trained_arrays(member.home).items():
            if weight and array.dtype.kind == "f":
                mean[name] = np.asarray(mean[name] + weight / total * (array - mean[name]))
    return mean
