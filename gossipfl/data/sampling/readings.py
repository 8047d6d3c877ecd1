"""Stores the rows that a node has read, divided into training and validation rows."""

import math
from collections.abc import Iterator
from contextlib import contextmanager
from functools import reduce
from typing import Final
from zoneinfo import ZoneInfo

import attrs
import numpy as np

from gossipfl.common.arrays import Float64Array
from gossipfl.data.dataset import (
    FIRST_NUMBER,
    LESSONS,
    ROTATED,
    Dataset,
    file_number,
    files_of,
    joined_rows,
    moments_of_rows,
)
from gossipfl.data.preprocessing.blanks import are_blank, without_blanks
from gossipfl.data.sampling.days import DaySamples
from gossipfl.data.sampling.known_rows import KnownRows
from gossipfl.data.sampling.origin import Arrival, Origin
from gossipfl.data.sampling.quota import ClassQuota
from gossipfl.data.sampling.reservoir import Reservoir, Unanswered
from gossipfl.data.sampling.rewrites import are_among, find_changes
from gossipfl.data.sampling.split import Correction, Splitter

# Limit of the validation rows, in multiples of their share. Small files and classes have more than
# their share.
HELD_ROOM: Final = 2
# Newest validation rows that count as much as all earlier ones. So an accuracy is about the
# present, also after years.
NEWEST: Final = 400
# Rows without a target are only needed for statistics.
UNLABELLED_MAX: Final = 10_000
# Stands for the file of rows with a late result. No file has this name.
RESULTS: Final = "/results"


class Readings:
    """Training rows and validation rows. A row never changes sides.

    For a new file, the choice depends on the node, the file's name and its rows. Later it is
    remembered. Blank rows take their places like others, and only `with_blanks` returns them.

    unlabelled: a sample of the rows that have no target yet. If they arrive again with one, they
        count as new.
    days: for privacy per day, or None. It has rows of both sides, since other days move the split.
    unused: number of windows that overlap validation rows, and so serve neither side.
    removed: number of kept rows that were later corrected or deleted in their file.
    removed_span: the first and the last moment of those of the latest such change.
    """

    def __init__(
        self,
        validation: float,
        rows_max: int,
        seed: bytes,
        known: KnownRows | None = None,
        *,
        blind: bool = False,
        is_supervised: bool = False,
        has_former_split: bool = False,
        has_days: bool = False,
    ) -> None:
        """validation: share of the validation rows.  rows_max: limit of the training rows. seed:
        random seed of this node.  known: rows of earlier runs.  blind: see `Splitter`; the
        rows then also keep their times.  is_supervised: whether rows keep stamps, follow the
        corrections of their file, and wait to be answered.  has_former_split: whether the model has
        learnt rows that `known` lacks. The newest ones are then not held out as a block.
        """
        self.known = KnownRows() if known is None else known
        held_max = math.ceil(rows_max * min(1.0, HELD_ROOM * validation))
        self._splitter = Splitter(
            validation, seed, self.known, blind=blind, is_supervised=is_supervised
        )
        # Under privacy, no class may decide whether another row is kept.
        keeps_rare = is_supervised and not blind
        quota = ClassQuota(rows_max, self._splitter.rng("quota")) if keeps_rare else None
        self._train = Reservoir(rows_max, self._splitter.rng("training"), quota)
        # They get no quota, so that the measured quality is that on all rows.
        self._held_back = Reservoir(max(1, held_max), self._splitter.rng("validation"))
        self.unlabelled = Reservoir(UNLABELLED_MAX, self._splitter.rng("unlabelled"))
        self._newest: Dataset | None = None  # validation rows
        self.validation = validation
        self.rows_max = rows_max
        self.days = DaySamples() if has_days else None
        self.unused = 0
        self.removed = 0
        self.removed_span = math.inf, -math.inf
        self._is_blind = blind
        self._has_blanks = False
        self._is_supervised = is_supervised
        self._is_first_start = not len(self.known)
        self._draws_block = is_supervised and self._is_first_start and not has_former_split
        self._next_number = FIRST_NUMBER
        self._unanswered = Unanswered()
        self._relabelled: Float64Array = np.zeros(0)  # moments for which the files do not count
        self._unlabelled_splitter = Splitter(0.0, seed, KnownRows())

    @property
    def can_train(self) -> bool:
        """Whether `train` has rows. It is quick enough to ask in each round."""
        if self._has_blanks and (rows := self._train.rows):
            return not are_blank(rows).all()
        return len(self._train) > 0

    @property
    def places(self) -> int:
        """The number of kept training rows, including blank ones."""
        return len(self._train)

    def with_blanks(self) -> tuple[Dataset | None, Dataset | None]:
        """All kept training rows, and validation rows. See `train`."""
        return self._train.rows, self._held_back.rows

    def _usable(self, rows: Dataset | None) -> Dataset | None:
        return without_blanks(rows) if self._has_blanks else rows

    @property
    def train(self) -> Dataset | None:
        """Rows for training, or None.

        Their features are views, which the next `add` can change.
        """
        return self._usable(self._train.rows)

    @property
    def held_back(self) -> Dataset | None:
        """Rows for validation, or None.

        If there are many, half of them are the newest ones. Not in private clusters, where the
        number of other rows may not decide which ones are used.
        """
        held = self._usable(self._held_back.rows)
        if held is None or self._newest is None or len(held) <= 2 * NEWEST or self._is_blind:
            return held
        earlier = held.take(np.linspace(0, len(held) - 1, NEWEST).astype(np.int64))
        return self._usable(joined_rows(earlier, self._newest))

    @property
    def seen(self) -> int:
        """Number of rows received, including those that were dropped."""
        return self.seen_labelled + self.unlabelled.seen

    @property
    def seen_labelled(self) -> int:
        """The same for those with a target."""
        return self._train.seen + self._held_back.seen

    @property
    def seen_training(self) -> int:
        """Number of training rows received, including those that were dropped."""
        return self._train.seen

    @property
    def seen_held_back(self) -> int:
        """Number of validation rows received, including those that were dropped."""
        return self._held_back.seen

    def rename(self, former: str, name: str) -> None:
        """Remember the rows of a file under its new name."""
        self._splitter.rename(former, name)
        self._restamp(file_number(former), file_number(name))
        if self.days is not None:
            self.days.rename(file_number(former), file_number(name))

    def take_unanswered(self) -> tuple[Dataset | None, int]:
        """The labelled rows that are new to the node's models since the last call, and their
        number. The rows can be a sample.
        """
        return self._unanswered.take()

    def kept(self) -> list[Dataset]:
        """All labelled rows, in up to three parts. The last can repeat rows. See `train`."""
        return [*filter(None, map(self._usable, self._parts()))]

    def _parts(self) -> list[Dataset]:
        return [*filter(None, (*self.with_blanks(), self._newest))]

    def kept_once(self) -> list[Dataset]:
        """The parts of `kept` that are random samples, and repeat no row."""
        return [*filter(None, map(self._usable, self.with_blanks()))]

    @property
    def is_sample(self) -> bool:
        """Whether labelled rows were dropped for lack of room."""
        return any(each.seen > len(each) for each in (self._train, self._held_back))

    @contextmanager
    def adding_many(self) -> Iterator[None]:
        """Makes many calls of `add` faster. The rows are not valid meanwhile."""
        with self._train.deferring(), self._held_back.deferring(), self.unlabelled.deferring():
            yield

    def add(
        self,
        arrived: Arrival | Dataset,
        name: str,
        *,
        zone: ZoneInfo | None = None,
        newest_share: float | None = None,
        is_rotated: bool = False,
    ) -> Dataset | None:
        """Add the rows of one file. Returns the new ones, or None.

        name: of the file, without its folder.  zone: of its local times; None for the system's.
        newest_share: only at the start of a node; see `shares_of_files`.
        is_rotated: whether the rows have left the file of this name, so its edits spare them.
        """
        arrival = Arrival(arrived) if isinstance(arrived, Dataset) else arrived
        rows = arrival.dataset
        if not rows.is_labelled:
            return self._add_unlabelled(arrival, name)
        if self._is_blind:
            rows = attrs.evolve(rows, spans=arrival.spans)
        correction = None
        if self._is_supervised:
            file = ROTATED if is_rotated else file_number(name)
            rows = attrs.evolve(rows, stamps=self._stamps(arrival, file, zone))
            correction = self._correct(arrival, rows, name)
            if self.days is not None and arrival.rewrite is not None:
                self.days.remove_file(file, float(moments_of_rows(rows).min()))
            self._add_to_days(arrival, rows, without=self._relabelled)
        return self._add_labelled(arrival, rows, name, correction, newest_share)

    def relabel(
        self,
        moments: Float64Array,
        arrival: Arrival | None,
        *,
        zone: ZoneInfo | None = None,
        is_start: bool = False,
    ) -> Dataset | None:
        """Replace the rows of these Unix times, whichever file they are from. Returns new ones.

        arrival: the rows with late results that take their place.
        """
        if self.days is not None:
            self.days.remove_moments(moments)
        if arrival is None:
            self._mark_relabelled(moments, moments[:0])
            self._remove(moments)
            self._train_on_held_back()
            return None
        rows = self._stamp_results(arrival, zone, RESULTS)
        own = moments_of_rows(rows)
        changed = own[~are_among(rows, filter(None, self.with_blanks()))]
        was_blank = np.zeros(len(own), np.bool_)
        for part in self._parts() if self._has_blanks else ():
            was_blank |= np.isin(own, moments_of_rows(part)[are_blank(part)])
        self._add_to_days(arrival, rows)
        trained, held = self._remove(np.union1d(changed, np.setdiff1d(moments, own)))
        was_held = np.isin(own, held)
        was_known = was_held | np.isin(own, trained)
        is_new = np.isin(own, changed)
        if self.is_sample:  # a row that was dropped gets no second chance by a repeated result
            is_new &= was_known | ~np.isin(own, self._relabelled)
        self._mark_relabelled(moments, own)
        correction = Correction(is_new, was_known, was_held, is_whole=True, was_blank=was_blank)
        return self._add_labelled(arrival, rows, RESULTS, correction, 0.0 if is_start else None)

    def add_lessons(
        self, arrival: Arrival, *, zone: ZoneInfo | None = None, is_start: bool = False
    ) -> Dataset | None:
        """Like `relabel`, for rows whose times no other row has. It looks at no earlier row."""
        rows = self._stamp_results(arrival, zone, LESSONS)
        self._add_to_days(arrival, rows)
        origin = arrival.origin
        is_plain = self.places > 0 and not is_start and not are_blank(rows)[0]
        if origin and len(origin.lines) == 1 and is_plain:
            self._add_lesson(origin, rows)
            return rows
        none = np.zeros(len(arrival), np.bool_)
        correction = Correction(~none, none, none, is_whole=True)
        return self._add_labelled(arrival, rows, RESULTS, correction, 0.0 if is_start else None)

    def _add_lesson(self, origin: Origin, row: Dataset) -> None:
        """`_add_labelled` for one row, in a fifth of the time."""
        is_held, is_known = self._splitter.split_row(origin, RESULTS)
        if is_held:
            self._hold_back(row)
        else:
            self._train.add(row)
        if self._is_supervised and not is_known:
            self._unanswered.add(row)

    def _add_to_days(
        self, arrival: Arrival, rows: Dataset, without: Float64Array | None = None
    ) -> None:
        origin = arrival.origin
        if self.days is None or origin is None:
            return
        if arrival.budget_times is not None:
            rows = attrs.evolve(rows, spans=np.tile(arrival.budget_times[:, None], 2))
        counts = origin.fresh[origin.ends] | (arrival.rewrite is not None)
        counts &= ~are_blank(rows)
        if without is not None:
            counts &= ~np.isin(moments_of_rows(rows), without)
        if counts.any():
            self.days.add(rows.take(np.flatnonzero(counts)))

    def _hold_back(self, rows: Dataset) -> None:
        self._held_back.add(rows)
        latest = rows.newest(NEWEST)
        known = self._newest
        self._newest = latest if known is None else joined_rows(known, latest).newest(NEWEST)

    def _stamp_results(self, arrival: Arrival, zone: ZoneInfo | None, file: str) -> Dataset:
        stamps = self._stamps(arrival, file_number(file), zone)
        spans = arrival.spans if self._is_blind else None
        return attrs.evolve(arrival.dataset, stamps=stamps, spans=spans)

    def _mark_relabelled(self, former: Float64Array, present: Float64Array) -> None:
        """It keeps them in ascending order, without sorting all of them again."""
        kept = self._relabelled[~np.isin(self._relabelled, np.concatenate([former, present]))]
        present = np.unique(present)
        self._relabelled = np.insert(kept, np.searchsorted(kept, present), present)

    def _remove(self, moments: Float64Array) -> list[Float64Array]:
        """Returns those of these moments that training rows had, and validation rows."""
        sides = []
        for reservoir in (self._train, self._held_back):
            rows = reservoir.rows
            own = np.zeros(0) if rows is None else moments_of_rows(rows)
            is_gone = np.isin(own, moments)
            sides.append(own[is_gone])
            reservoir.remove(is_gone)
        gone = np.concatenate(sides)
        if gone.size:
            self.removed += gone.size
            self.removed_span = float(gone.min()), float(gone.max())
            self._newest = self._held_back.rows and self._held_back.rows.newest(NEWEST)
            self.take_unanswered()  # they can be among the removed rows
        return sides

    def _add_labelled(
        self,
        arrival: Arrival,
        rows: Dataset,
        name: str,
        correction: Correction | None,
        newest_share: float | None,
    ) -> Dataset | None:
        is_blank = are_blank(rows)
        self._has_blanks |= bool(is_blank.any())
        block_share = newest_share if self._draws_block else None
        split = self._splitter.split(arrival, name, block_share, correction)
        kept = split.kept
        held = split.held
        held_back = split.held_back
        if not kept.size and not len(self._train):
            kept = split.new
            held = held[:0]
            held_back = np.zeros_like(held_back)
        self.known.note(split.keys, held_back)
        self.unused += max(0, split.new.size - kept.size - held.size)
        if self._relabelled.size and name != RESULTS:
            counts = ~np.isin(moments_of_rows(rows), self._relabelled)
            kept = kept[counts[kept]]
            held = held[counts[held]]
        if kept.size:
            self._train.add(rows.take(kept))
        if held.size:
            self._hold_back(rows.take(held))
        if correction is not None:
            self._train_on_held_back()
        new = np.sort(np.concatenate([kept, held]))
        new = new[~is_blank[new]]
        is_remembered = split.keys.size and not self._is_first_start
        if self._is_supervised and (newest_share is None or is_remembered):
            is_later = new >= split.first_unknown
            if correction is not None:  # the models know the former versions
                was_learnt = correction.was_known & ~correction.was_blank
                is_later &= new > np.flatnonzero(was_learnt).max(initial=-1)
            self._unanswered.add(rows, new[is_later])
        return rows.take(new) if new.size else None

    def _stamps(self, arrival: Arrival, file: float, zone: ZoneInfo | None) -> Float64Array:
        moments = arrival.unix_times(zone)
        if moments is None:
            moments = np.arange(len(arrival), dtype=np.float64) + self._next_number
            self._next_number += len(arrival)
        stamps = np.full((len(arrival), 2), file, np.float64)
        stamps[:, 1] = moments
        return stamps

    def _restamp(self, former: float, file: float) -> None:
        for rows in self._parts() if self._is_supervised else ():
            files = files_of(rows)
            files[files == former] = file

    def _correct(self, arrival: Arrival, present: Dataset, name: str) -> Correction | None:
        """Remove the rows that a rewritten file no longer has."""
        if arrival.rewrite is None:
            return self._undo_deletion(present) if self.removed and arrival.is_timed else None
        file = file_number(name)
        sides = [(each, each.rows) for each in (self._train, self._held_back)]
        found = [
            (each, rows, np.flatnonzero(files_of(rows) == file)) for each, rows in sides if rows
        ]
        found = [(each, rows, places) for each, rows, places in found if places.size]
        if not found:
            return None
        former = reduce(joined_rows, (rows.take(places) for _, rows, places in found))
        changes = find_changes(former, present, arrival.rewrite, is_sample=self.is_sample)
        if changes is None:
            self._restamp(file, ROTATED)
            return None
        moments = moments_of_rows(present)
        was_held = np.zeros(len(present), np.bool_)
        start = 0
        for reservoir, rows, places in found:
            part = slice(start, start + len(places))
            start = part.stop
            if reservoir is self._held_back:
                was_held = np.isin(moments, moments_of_rows(rows)[places])
            files_of(rows)[places[changes.is_rotated[part]]] = ROTATED
            is_gone = np.zeros(len(rows), np.bool_)
            is_gone[places] = changes.is_gone[part]
            reservoir.remove(is_gone)
        if changes.is_gone.any():
            self._newest = self._held_back.rows and self._held_back.rows.newest(NEWEST)
        if changes.lost:
            self.removed += changes.lost
            gone = moments_of_rows(former)[changes.is_gone]
            self.removed_span = float(gone.min()), float(gone.max())
            self.take_unanswered()  # they can be among the removed rows
        is_back = changes.is_back & ~are_among(present, self._parts())  # other files can overlap
        return Correction(is_back, np.isin(moments, moments_of_rows(former)), was_held)

    def _train_on_held_back(self) -> None:
        """A file can lose all rows but the held-out ones."""
        held = None if len(self._train) else self._held_back.rows
        if held is not None:
            self._train.add(held)
            self._held_back.remove(np.ones(len(held), np.bool_))
            self._newest = None

    def _undo_deletion(self, appended: Dataset) -> Correction | None:
        """Rows that were deleted at the end of a file can be appended again."""
        if self.is_sample or not (parts := self._parts()):
            return None
        kept = np.concatenate([*map(moments_of_rows, parts)])
        none = np.zeros(len(appended), np.bool_)
        return Correction(~np.isin(moments_of_rows(appended), kept), none, none)

    def _add_unlabelled(self, arrival: Arrival, name: str) -> Dataset | None:
        split = self._unlabelled_splitter.split(arrival, name)
        self._unlabelled_splitter.known.note(split.keys, split.held_back)
        if not split.new.size:
            return None
        rows = arrival.dataset.take(split.new)
        self.unlabelled.add(rows)
        return rows
