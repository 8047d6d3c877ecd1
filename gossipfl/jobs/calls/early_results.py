"""Takes the results for times of one machine while its device has no model."""

from collections.abc import Sequence
from math import inf, nextafter

from gossipfl.common.arrays import Float64Array
from gossipfl.data.results.matching import Cell, Result, find_rows
from gossipfl.jobs.calls.lessons import check_ended, refuse_unmatched
from gossipfl.jobs.calls.requests import Truth
from gossipfl.jobs.context import JobContext
from gossipfl.sources.lessons.results.store import open_timed_only


class EarlyResults:
    """store: only `append` changes it.  labels: see `ResultStore.read_first_labels`."""

    def __init__(self, context: JobContext, targets: Sequence[str]) -> None:
        """context: of the machine.  targets: with the cluster's names."""
        self._context = context
        assert context.own_data is not None
        self._data = context.own_data
        self.store = open_timed_only(self._data.results_path(context.machine, targets))
        self.labels: list[Cell] = []

    def read_labels(self) -> None:
        """It blocks, and raises StateError."""
        self.labels = self.store.read_first_labels()

    async def read_times(self, truths: Sequence[Truth]) -> Sequence[Float64Array]:
        """Those of the rows that these can be for. Raises StateError."""
        context = self._context
        if not truths or context.config.has_only_calls:
            return ()
        since_s = min(truth.since_s for truth in truths)
        until_s = max(truth.until_s for truth in truths)
        if (recorder := context.job.recorder) is not None:
            await recorder.save_until(until_s)
        read = self._data.read_times
        times: Sequence[Float64Array] = await context.run_blocking(
            read, context.machine, since_s, until_s
        )
        return times

    def match(
        self, truth: Truth, values: tuple[Cell, ...], times: Sequence[Float64Array]
    ) -> tuple[Result, int]:
        """The result, and the number of its rows.  times: from `read_times`. Raises Refusal."""
        now_s = self._context.environment.wall_clock()
        check_ended(truth, max([now_s, *(own[-1] for own in times if len(own))]))
        result = Result(truth.since_s, truth.until_s, values, now_s)
        places = (find_rows(own, [result]) for own in times)
        rows = sum(int(ends[0] - firsts[0]) for firsts, ends in places)
        if not rows:
            raise refuse_unmatched(result, "")
        return result, rows

    def append(self, results: Sequence[Result]) -> None:
        """A later one counts, also if the clock went back. It blocks, and raises StateError."""
        self.store.count()
        given_s = self.store.tally.given_s
        latest = []
        for result in results:
            given_s = max(result.given_s, nextafter(given_s, inf))
            latest.append(result._replace(given_s=given_s))
        self.store.append(latest)
        self.read_labels()
