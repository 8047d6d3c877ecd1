"""The source of a node that reads a folder of pictures."""

import time
from collections import Counter, deque
from pathlib import Path
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import Float32Array
from gossipfl.data.cursors.files import is_still
from gossipfl.data.format import FileFormat
from gossipfl.data.pictures.inputs import inputs_of, read_picture
from gossipfl.data.pictures.near_equal import near_equal
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.recordings.selection import name_in
from gossipfl.data.row_keys import text_key
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.sources.folder import REFUSED_MAX
from gossipfl.sources.windows.files import Listing, Stamp
from gossipfl.sources.windows.source import WindowSource
from gossipfl.sources.windows.stream import Windows

# Pictures that each scan after the first decodes, so that it ends soon.
SCAN_MAX: Final = 100
# Of the pictures that are there at the start, this many of the newest are predicted.
OLD_PREDICTED: Final = 50
# Learnt pictures with which new ones are compared, and those whose copies are recognised.
COMPARED = 256
COPIES_MAX = 100_000


@frozen(eq=False)
class _Picture:
    """key: 64 bits, equal for copies. Once it is learnt, that of its group."""

    name: str
    label: str
    inputs: Float32Array
    key: int


class PictureFolder(WindowSource):
    """Trains on the pictures in folders of classes, and predicts all others.

    A model without labels judges all pictures, and learns those that `train` would.
    """

    def __init__(self, path: Path, schema: Schema, given: FileFormat) -> None:
        super().__init__(path, schema, given, str(path))
        assert schema.pictures is not None
        self._pictures = schema.pictures
        self._listing = Listing(path, schema, given)
        self._seen: dict[Path, tuple[Stamp, str]] = {}
        self._taken: dict[Path, tuple[Stamp, str]] = {}
        self._damaged = set[Path]()
        self._waiting: dict[str, list[_Picture] | DataError] = {}
        self._compared = deque[_Picture](maxlen=COMPARED)
        self._copies: dict[int, None] = {}
        self._has_scanned = False

    @property
    def refused(self) -> list[str]:
        return sorted(name_in(self.path, each) for each in self._damaged)[:REFUSED_MAX]

    @property
    def unknown(self) -> Counter[str]:
        """Without the classes whose pictures are gone."""
        present = {label_key(label) for _, label in self._seen.values()}
        return Counter({x: n for x, n in self._unknown.items() if label_key(x) in present})

    def fresh(self) -> list[str]:
        """Decodes new pictures. Names the damaged ones, and one of each group of near-equal ones.

        Raises DataError, and at the start ConfigError without the packages or the weights.
        """
        is_first = not self._has_scanned
        learnt = list[_Picture]()
        if is_first:
            inputs_of(self._pictures, np.zeros((1, 1, 3), np.uint8))
        due = self._due()
        self._waiting = {}
        predicted = [each for each in due if not self._seen[each][1]]
        if is_first:
            predicted = [x for x in predicted if not self._listing.is_example_of_fault(x)]
        shown = {*predicted[-OLD_PREDICTED if is_first else 0 :]}
        for path in due[: self.rows_max(2**31) if is_first else SCAN_MAX]:
            stamp, label = self._taken[path] = self._seen[path]
            is_learnt = bool(label) if self.is_supervised else path not in self._listing.faults
            if not (is_learnt or path in shown) or (picture := self._decode(path, label)) is None:
                continue
            if path in shown:
                self._predict(picture, stamp, is_old=is_first)
            # A device without any label needs a row to start.
            if (is_learnt or self.is_supervised) and self._is_new(picture):
                learnt.append(picture)
        self._waiting |= {group[0].name: group for group in self._grouped(learnt)}
        self._has_scanned = True
        return [*self._waiting]

    def read(self, name: str) -> Arrival | None:
        """The group of this picture. Raises DataError if it is damaged, once for each change."""
        group = self._waiting.pop(name)
        if isinstance(group, DataError):
            raise group
        inputs = np.stack([each.inputs for each in group])
        return self.to_learn(inputs, [each.label for each in group], group[0].key)

    def _due(self) -> list[Path]:
        """The complete pictures that are new: first those with labels, then the others by age."""
        before = self._seen
        seen = self._listing.scan()
        now_s = time.time()
        self._damaged = self._damaged & seen.keys()
        self._seen = seen
        self.notes = self._listing.notes
        self._taken = {path: x for path, x in self._taken.items() if seen.get(path) == x}
        due = [
            path
            for path, found in seen.items()
            if path not in self._taken
            and (before.get(path) == found or is_still(found[0].changed_ns, now_s))
        ]
        # Training prefers the newest rows, so one class must not come last.
        labelled = sorted(
            (x for x in due if seen[x][1]), key=lambda x: text_key(name_in(self.path, x))
        )
        others = sorted((x for x in due if not seen[x][1]), key=lambda x: seen[x][0].changed_ns)
        return [*labelled, *others]

    def _decode(self, path: Path, label: str) -> _Picture | None:
        name = name_in(self.path, path)
        self._damaged = self._damaged - {path}  # other threads read the former
        try:
            inputs = read_picture(path, self._pictures)
        except DataError as error:
            if path.exists():
                self._damaged = self._damaged | {path}
                self._waiting[name] = error
            return None
        return _Picture(name, label, inputs, text_key(label, inputs.tobytes()))

    def _predict(self, picture: _Picture, stamp: Stamp, *, is_old: bool) -> None:
        # A file that is moved here keeps its time, which may be before that of predicted ones.
        time_s = min(stamp.changed_ns / 1e9, stamp.touched_s) if is_old else stamp.touched_s
        levels = np.empty((1, 0), np.float32)
        ends = np.ones(1, np.int64)
        self.add(Windows(picture.inputs[None], levels, np.array([time_s]), ends))

    def _is_new(self, picture: _Picture) -> bool:
        """Remembers the picture, and says whether no recent one had its content and label."""
        is_new = picture.key not in self._copies
        self._copies[picture.key] = None
        if len(self._copies) > COPIES_MAX:
            del self._copies[next(iter(self._copies))]
        return is_new

    def _grouped(self, new: list[_Picture]) -> list[list[_Picture]]:
        """In a private cluster, one picture must not decide whether another is held back."""
        if not new or self.schema.independent:
            return [[each] for each in new]
        every = [*self._compared, *new]
        groups = dict[int, list[_Picture]]()
        classes = np.unique([each.label for each in every], return_inverse=True)[1]
        firsts = near_equal(np.stack([each.inputs for each in every]), classes)[-len(new) :]
        for each, first in zip(new, firsts.tolist(), strict=True):
            own = _Picture(each.name, each.label, each.inputs, every[first].key)
            groups.setdefault(first, []).append(own)
            self._compared.append(own)
        return [*groups.values()]
