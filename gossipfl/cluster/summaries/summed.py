"""The summaries of a group with secure aggregation, on real nodes and in a simulation.

1. Each member draws rows from its own summaries, and adds these up. So a sum, or a difference of
   two, shows no real row, and covers rows that have left the files.
2. The group adds the sums under its masks, and makes one summary for each class or range.
3. It rehearses what these lack. That choice reads no member's rows, so it is the same for all.
"""

import math
from collections.abc import Iterable, Sequence
from functools import reduce
from typing import Final

import numpy as np

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.summaries.rehearsal import prepare_rehearsal
from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.statistics import Scale
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.drawing import CELLS_MAX, ROWS_MAX, draw_like
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.publishing import choose_published
from gossipfl.learning.rehearsal.regions import find_regions
from gossipfl.learning.rehearsal.summary import Summary
from gossipfl.learning.rehearsal.sums import Cells
from gossipfl.learning.trainer.rehearsed import Rehearsal
from gossipfl.protocol.gossip.summaries import CONTENT_MAX, ENTRIES_MAX

# Limits a share to 512 kB. A larger model gets no summaries.
NUMBERS_MAX: Final = 2**16
# Exact sums need no tight bounds, and the scale can be that of one calm device.
WIDENING: Final = 8.0
# Rows that are drawn from each summary of a member.
DRAWN_ROWS: Final = 256
# Of the entries from which a group rehearses. Each new session sends them to each seat.
REHEARSED_BYTES_MAX: Final = 2 * CONTENT_MAX


class SummedSummaries:
    """The `Layout` of one model.  size: the number of its sums."""

    def __init__(self, manifest: Manifest) -> None:
        self._manifest = manifest
        self._codec = SummaryCodec(manifest.schema)
        self._mean, deviation = _public_scale(manifest.schema)
        self._cells = Cells(manifest.schema, self._mean, WIDENING * deviation, is_paired=True)
        self.size = math.prod(self._cells.shape)

    def add_up(self, own: Sequence[Summary], rng: np.random.Generator) -> Float64Array:
        """A member's sums f64[size].  rng: has to be secret."""
        sums = np.zeros(self._cells.shape)
        for summary in own:
            # The sum of a few powers of two would show each of them.
            count = summary.count * rng.uniform(1.3, 1.7)
            rows = self._draw(summary, DRAWN_ROWS, rng)
            sums += count / DRAWN_ROWS * self._add_rows(rows)
        return sums.ravel()

    def _add_rows(self, rows: Dataset) -> Float64Array:
        scores, cells = self._cells.locate(rows)
        if self._cells.has_values:
            inputs, values = np.hsplit(WIDENING * scores, [self._cells.inputs])
            cells = find_regions(inputs, values[:, 0])
        return self._cells.add_up(scores, cells)

    def describe(self, sums: Float64Array) -> bytes:
        """The encoded summaries of a group's sums f64[size]. A member can have sent any numbers."""
        try:
            with np.errstate(all="ignore"):
                summaries = self._cells.summarise(sums.reshape(self._cells.shape))
                return self._codec.encode(choose_published(self._codec, summaries, (), CONTENT_MAX))
        except ValueError, np.linalg.LinAlgError:
            return b""

    def merge(self, contents: Iterable[bytes]) -> list[Summary]:
        """The summaries of a group, and the classes and ranges that only its former ones had."""
        merged: list[Summary] = []
        for content in contents:
            summaries = self._codec.decode(content)
            if not self._cells.has_values:
                labels = {summary.label for summary in merged}
                summaries = [summary for summary in summaries if summary.label not in labels]
            elif coverage := self._coverage(merged):
                summaries = [*filter(coverage.lacks, summaries)]
            merged += summaries
        return merged

    def choose(self, own: bytes, entries: Iterable[bytes]) -> tuple[bytes, ...]:
        """The entries with something that a group with the summaries `own` lacks, classes first."""
        coverage = self._coverage(self._codec.decode(own))
        if coverage is None:
            return ()
        lacking = {
            content: [*filter(coverage.lacks, self._codec.decode(content))]
            for content in sorted(set(entries) - {own})
        }
        chosen: list[bytes] = []
        for content in sorted(
            lacking, key=lambda x: not any(map(coverage.lacks_class, lacking[x]))
        ):
            if lacking[content] and sum(map(len, (*chosen, content))) <= REHEARSED_BYTES_MAX:
                chosen.append(content)
        return tuple(chosen[:ENTRIES_MAX])

    def rehearsal(
        self, own: bytes, chosen: Sequence[bytes], scale: Scale | None
    ) -> Rehearsal | None:
        """What each member of that group rehearses for the shared model."""
        coverage = self._coverage(self._codec.decode(own)) if chosen else None
        if coverage is None:
            return None
        groups = [self._codec.decode(content) for content in chosen]
        return prepare_rehearsal(self._manifest, groups, coverage, scale, np.random.default_rng(0))

    def _coverage(self, summaries: Sequence[Summary]) -> Coverage | None:
        """That of rows which are drawn from a group's summaries."""
        if not summaries:
            return None
        schema = self._manifest.schema
        rng = np.random.default_rng(0)
        total = sum(summary.count for summary in summaries)
        share = min(ROWS_MAX, CELLS_MAX / schema.inputs) / total
        parts = [self._draw(x, math.ceil(share * x.count), rng) for x in summaries]
        coverage = Coverage(schema, [reduce(joined_rows, parts)], rng)
        coverage.count = total
        for summary in summaries if schema.classes else ():
            coverage.class_counts[summary.label] = summary.count
        return coverage

    def _draw(self, summary: Summary, count: int, rng: np.random.Generator) -> Dataset:
        """Inputs that are newer than the summary get the public mean."""
        rows = draw_like(self._manifest.schema, summary, count, rng)
        np.copyto(rows.features, self._mean, where=np.isnan(rows.features))
        return rows


def summed_summaries(manifest: Manifest) -> SummedSummaries | None:
    """None if the groups of this model make no summaries."""
    schema = manifest.schema
    is_summed = manifest.shares_summaries and "summed" in manifest.protection.rules("summaries")
    has_labels = bool(schema.classes) or schema.values == len(schema.target)
    if not (is_summed and has_labels and (schema.input_scale or schema.has_features)):
        return None
    summed = SummedSummaries(manifest)
    return summed if summed.size <= NUMBERS_MAX else None


def _public_scale(schema: Schema) -> tuple[Float64Array, Float64Array]:
    """The mean and the deviation f64[inputs]. Features of pictures need none."""
    known = schema.input_scale if len(schema.input_scale) == schema.inputs else ((0.0, 1.0),)
    mean, deviation = np.resize(np.array(known, np.float64), (schema.inputs, 2)).T
    return mean, deviation
