"""Reads the windows of fast signals. Their features are also their targets."""

from itertools import compress
from pathlib import Path

import attrs
import numpy as np

from gossipfl.common.listing import first_names
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.cleaning.timeline import Timeline
from gossipfl.data.dataset import Dataset
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import Doubt
from gossipfl.data.preprocessing.arrays import Arrays, as_windows, read_arrays
from gossipfl.data.preprocessing.examples import Examples
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.npz_source import load_npz
from gossipfl.data.recordings.folder import has_recordings, without_masks
from gossipfl.data.recordings.media import medium_of
from gossipfl.tasks.window_anomalies.labels import (
    Labels,
    describe_left_out,
    find_normal,
    given_labels,
    inner_folders,
    is_listed,
    labels_of_clips,
)


class WindowBuilder(ExampleBuilder):
    """Labels are never learnt. They only say which windows are normal."""

    def completed(self, windows: Dataset) -> Dataset:
        """The autoencoder of pictures has only their statistics as targets, and no patches."""
        own = windows.features[:, : self.schema.values]
        return attrs.evolve(windows, targets=np.ascontiguousarray(own))

    def examples(
        self,
        timeline: Timeline,
        given: FileFormat,
        *,
        needs_target: bool = True,
        first_row: int = 0,
    ) -> Examples:
        found = super().examples(timeline, given, needs_target=False, first_row=first_row)
        return attrs.evolve(found, dataset=self.completed(found.dataset))

    def read(self, path: Path | Arrays, given: FileFormat = PLAIN) -> Dataset:
        """If a class has a name such as "normal", only its windows. Other classes are modes."""
        windows, labels = self.labelled(path, given)
        is_normal = find_normal(labels)
        if len(names := np.unique(labels[~is_normal]).tolist()) < 2 and not is_normal.any():
            return windows
        if not is_normal.any():
            note = f'no class is called "normal", so all count as normal: {first_names(names, 5)}'
            return attrs.evolve(windows, notes=(*windows.notes, Doubt(note)))
        left = [describe_left_out(names)] * bool(names)
        return attrs.evolve(windows.take(np.flatnonzero(is_normal)), notes=(*windows.notes, *left))

    def labelled(
        self, path: Path | Arrays, given: FileFormat, field: str | None = None
    ) -> tuple[Dataset, Labels]:
        """All windows, and the class of each or "". Those of tables have none.

        field: of recordings, such as name2, that has their classes.
        """
        if isinstance(path, Arrays) or is_npz(path):
            arrays = path if isinstance(path, Arrays) else load_npz(path, needs_target=False)
            arrays = as_windows(arrays.at_rate(given.rate), self.schema)
            windows = read_arrays(arrays.unlabelled(), schema=self.schema)
            labels = np.full(len(windows), "")
            if arrays.targets.size == len(windows):
                texts = (
                    np.char.mod("%g", arrays.targets)
                    if arrays.targets.dtype.kind in "biuf"
                    else arrays.targets
                )
                labels = texts.astype(np.str_).ravel()
            return self.completed(attrs.evolve(windows, groups=arrays.groups)), labels
        if has_recordings(path, self.schema):
            from gossipfl.data.recordings.clips import find_recordings
            from gossipfl.data.recordings.examples import read_clips

            found = find_recordings(path, given, target=[field] if field else ())
            medium = medium_of(self.schema)
            if medium.has_masks:
                kept = {*without_masks(Path(), [Path(clip.name) for clip in found.clips])}
                found = attrs.evolve(found, clips=[x for x in found.clips if Path(x.name) in kept])
            unlabelled = [attrs.evolve(clip, labels=()) for clip in found.clips]
            windows = read_clips(
                attrs.evolve(found, clips=unlabelled), self.schema, needs_target=False
            )
            names = [clip.name for clip in found.clips]
            labels = given_labels(found) if field else labels_of_clips(found, dict(given.labels))
            if not (field or is_listed(found)):
                is_normal = find_normal(labels) | (not any(labels))
                if inner := inner_folders([*compress(names, is_normal)]):
                    note = f"these count as normal too: {first_names(inner, 5)}; move faults out"
                    windows = attrs.evolve(windows, notes=(*windows.notes, Doubt(note)))
            labels = labels[windows.recordings]
            return self.completed(medium.grouped(windows)), labels
        windows = self.read_examples(path, given).dataset
        return windows, np.full(len(windows), "")
