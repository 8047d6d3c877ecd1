"""Decides when a node tests whether running means would lower the error of a job."""

from functools import partial
from typing import Final

import trio

from gossipfl.cluster.manifest import Manifest
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.local_training import rows_of
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.runtime.environment import has_threads, run_abandonable

# The labelled rows for the first test. The next is due when they have doubled, or grown this much.
FIRST_ROWS: Final = 150
GROWTH_ROWS: Final = 30_000
# The machines with the most labelled rows are tested.
MACHINES_MAX: Final = 7
# Seconds for which the first test waits for the first round, and between two looks at it.
ROUND_S: Final = 60.0
LOOK_S: Final = 2.0


async def watch_history(context: JobContext, model: NodeModel) -> None:
    """Keeps `Progress.history` up to date until cancelled."""
    manifest = context.job.manifest
    inputs = rows_of(model.training)
    progress = context.progress
    if manifest is None or inputs is None or not manifest.schema.lacks_history:
        return
    rounds = model.rounds
    due = FIRST_ROWS
    while True:
        stirred = progress.stirred
        counts = {name: each.readings.seen_labelled for name, each in inputs.machines.items()}
        if (count := max(counts.values())) >= due:
            progress.tests_history = True
            with trio.move_on_after(ROUND_S):
                while model.rounds == rounds:  # noqa: ASYNC110  rounds set no event
                    await trio.sleep(LOOK_S)
            fullest = sorted(counts, key=counts.__getitem__)[-MACHINES_MAX:]
            # After its last round, a node ends before a test would.
            if not 0 < (context.config.rounds or 0) <= model.rounds:
                await _test(context, manifest, inputs, fullest)
            due = count + min(count, GROWTH_ROWS)
            progress.tests_history = False
            if context.definitions is not None:
                context.definitions.wake()
        await stirred.wait()


async def _test(
    context: JobContext, manifest: Manifest, inputs: TrainingData, machines: list[str]
) -> None:
    # Imported here, because these modules would delay the first round.
    from gossipfl.answers.history_trial import HistoryGain, can_try, find_gain
    from gossipfl.jobs.training.history_rows import read_sample

    if not can_try(manifest):
        return
    reads = (partial(read_sample, inputs, name, manifest.schema) for name in machines)
    samples = [sample for read in reads if (sample := await inputs.glance(read))]
    # The samples are small copies, so training goes on meanwhile.
    run = run_abandonable if has_threads(context.run_blocking) else context.run_blocking
    # A node tests again and again, so a lucky fit would switch history on in the end.
    gain = await run(partial(find_gain, manifest, samples, confirms=True))
    # A device has one vote, which is that of most of its machines.
    gain = gain and HistoryGain([(gain.half_life_s, gain.ratio)])
    former = context.progress.history
    context.progress.history = gain
    if gain is not None and (former is None or former.is_clear != gain.is_clear):
        context.observer.emit("history.tested", summary=gain.describe())
