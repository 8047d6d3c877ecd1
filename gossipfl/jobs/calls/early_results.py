"""Takes the results for times of one machine while its device has no model."""

from collections.abc import Collection, Sequence
from math import inf, nextafter

import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.results.matching import Cell, Result, find_owners, find_rows
from gossipfl.jobs.calls.by_time import Stretch
from gossipfl.jobs.calls.lessons import check_ended, refuse_unmatched
from gossipfl.jobs.calls.requests import Truth
from gossipfl.jobs.context import JobContext
from gossipfl.sources.lessons.results.joining import Joined, find_overruled
from gossipfl.sources.lessons.results.store import Overflow, open_timed_only


class EarlyResults:
    """store: only `append` changes it.  labels: see `ResultStore.read_first_labels`."""

    def __init__(self, context: JobContext, targets: Sequence[str]) -> None:
        """context: of the machine.  targets: with the cluster's names."""
        self._context = context
        assert context.own_data is not None
        self._data = context.own_data
        self.store = open_timed_only(self._data.results_path(context.machine, targets))
        self.labels: list[Cell] = []
        self._times: Sequence[Float64Array] = ()  # of the rows of each log, for the present call

    def read_labels(self) -> None:
        """It blocks, and raises StateError."""
        self.labels = self.store.read_first_labels()

    async def read_times(self, stretches: Collection[Stretch]) -> None:
        """Read those of the rows that the results of a call can be for. Raises StateError."""
        context = self._context
        self._times = ()
        if not stretches or context.config.has_only_calls:
            return
        since_s = min(since_s for since_s, _ in stretches)
        until_s = max(until_s for _, until_s in stretches)
        if (recorder := context.job.recorder) is not None:
            await recorder.save_until(until_s)
        read = self._data.read_times
        self._times = await context.run_blocking(read, context.machine, since_s, until_s)

    def match(self, truth: Truth, values: tuple[Cell, ...]) -> Result:
        """Raises Refusal unless it has rows."""
        now_s = self._context.environment.wall_clock()
        check_ended(truth, max([now_s, *(times[-1] for times in self._times if len(times))]))
        result = Result(truth.since_s, truth.until_s, values, now_s)
        if not any(np.less(*find_rows(times, [result]))[0] for times in self._times):
            raise refuse_unmatched(result, "")
        return result

    def join(self, results: Sequence[Result]) -> Joined:
        """Count the rows of each result. Without a definition, they give no examples."""
        latest = [*{result.key: result for result in reversed(results)}.values()][::-1]
        joined = Joined()
        for times in self._times if latest else ():
            for result, first, end in zip(latest, *find_rows(times, latest), strict=True):
                joined.rows[result.key] += int(end - first)
            owners = find_owners(times, latest)
            joined.overruled.update(find_overruled(times, latest, latest, owners))
        return joined

    def append(self, results: Sequence[Result]) -> Overflow | None:
        """A later one counts, also if the clock went back. It blocks, and raises StateError."""
        self.store.count()
        given_s = self.store.tally.given_s
        latest = []
        for result in results:
            given_s = max(result.given_s, nextafter(given_s, inf))
            latest.append(result._replace(given_s=given_s))
        overflow = self.store.append(latest)
        self.read_labels()
        return overflow
