"""The rows that a node has recorded: a CSV file for each day, in two folders.

STATE/recording is on the card. It gets new rows by `save`, which is rare.
STATE/latest is in memory, and survives a killed process. It has each file that is being written,
and links to all others. So it is the complete recording, which the node itself reads.

Files with other names than those of `is_recorded` belong to the owner, and are only linked.
So do days that the inventory lacks, or that were edited. They can get rows, but are never deleted.
"""

import os
import shutil
import tempfile
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from itertools import groupby
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgpack
from attrs import frozen

from gossipfl.common.files import write_private
from gossipfl.common.inventory import note_written, read_inventory
from gossipfl.common.machine_names import name_key, own_name
from gossipfl.common.systems import links, system
from gossipfl.common.time_units import DAY_S
from gossipfl.data.readers.endings import SUFFIXES
from gossipfl.data.readers.recorded import is_recorded
from gossipfl.errors import StateError
from gossipfl.runtime.state import memory_folder
from gossipfl.runtime.state.disk import REFUSALS
from gossipfl.runtime.state.written import begin_inventory, is_written, shorten_inventory
from gossipfl.sources.live.day import Day, Line, day_name, encode_lines, whole_lines
from gossipfl.sources.live.losses import LOSSES, Losses
from gossipfl.sources.live.rows import append_whole

if TYPE_CHECKING:
    from gossipfl.sources.live.needed_rows import NeededRows

RECORDING: Final = "recording"
LATEST: Final = "latest"
# A day continues in another file from this size on, or from this share of the whole recording. That
# bounds the memory, and the cost of a new column.
FILE_BYTES_MAX: Final = 2_000_000
FILE_SHARE: Final = 0.25
# Memory for rows that the card refuses. Beyond it, the oldest are dropped.
UNSAVED_BYTES_MAX: Final = 8_000_000
# Name of the note on the finished files, with which a start need not read them.
INDEX: Final = "index"
# Name of the note with the machine whose rows these are.
MACHINE: Final = "machine"
# Name of the note on the stretches that have labels, and the share of the recording up to which
# their days are kept whole.
LABELLED = "labelled"
LABELLED_SHARE = 0.5
# The share for these days and all other needed rows. The rest is for the newest rows, whose
# results are still to come.
NEEDED_SHARE: Final = 0.75
# Name of the note with the sizes of the files that have only their needed rows left.
THINNED: Final = "thinned"


def find_place(state: Path, machine: str | None, *, is_only: bool) -> str:
    """The folder below STATE/recording with the rows of a machine, or "" for that folder itself.

    A recording stays where it began, so no change of the machines moves or mixes any rows.
    """
    root = state / RECORDING
    key = name_key(machine or "")
    folders = {name_key(each.name): each.name for each in root.glob("[!.]*/") if each.is_dir()}
    owner = name_key(read_note(MACHINE, root).decode(errors="replace"))
    if not machine or key in folders:
        return folders.get(key, "") if machine else ""
    return "" if owner == key or (is_only and not (owner and folders)) else machine


def readable_folder(state: Path, place: str = "") -> Path:
    """The folder with the most rows, for processes that do not record. It may not exist."""
    return memory_folder.find_folder(state, own_name(LATEST, place)) or state / RECORDING / place


@frozen
class _Open:
    """The file to which rows are appended.  last_s: Unix time of its last row."""

    name: str
    headings: tuple[str, ...]
    last_s: float


class Recording:
    """Its methods block, and only one may run at a time.

    folder: has all rows.  is_in_memory: whether writing to it is free.
    set_aside: new names of files that another program has changed. The reader empties this list.
    losses: of all runs.
    """

    def __init__(
        self,
        state: Path,
        bytes_max: float,
        place: str = "",
        *,
        needed: "Callable[[], NeededRows] | None" = None,
    ) -> None:
        """Continues after a killed process or a power cut. Raises StateError.

        place: see `find_place`.  needed: returns what finds the rows that a full recording keeps.
        """
        self._needed = needed
        self._state = state
        self._bytes_max = bytes_max
        self.card = state.absolute() / RECORDING / place
        self._latest = own_name(LATEST, place)
        self.set_aside: list[str] = []
        self._open: _Open | None = None
        # The event loop reads these at any time, so they are replaced to add or remove a file.
        self._counts: dict[str, int] = {}  # rows by file
        self._spans: dict[str, tuple[float, float]] = {}
        with suppress(OSError):
            system.make_private_folder(self.card, parents=True, exist_ok=True)
        begin_inventory(self.card)
        self._edited: set[str] = set()  # days in the inventory that were found to be edited
        self._thinned: set[str] = set()  # days that have lost rows before they were saved
        # The content of the files that only `folder` has, because a logout can delete that.
        self._copies: dict[str, bytearray] = {}
        self.folder, self.is_in_memory = self._find_folder()
        self.losses = Losses.decode(read_note(LOSSES, self.folder, self.card))
        with suppress(OSError):
            for name in self._unsaved() if self.is_in_memory else ():
                self._copies[name] = bytearray((self.folder / name).read_bytes())
        self.link()
        self._read_index()
        for name in _recorded(self.folder):
            if name not in self._counts:
                with suppress(OSError):
                    self._mend(name)

    @property
    def rows(self) -> int:
        return sum(self._counts.values())

    @property
    def first_s(self) -> float | None:
        """Unix time of the first row."""
        return min((first_s for first_s, _ in self._spans.values()), default=None)

    def last_s(self, until_s: float) -> float | None:
        """Unix time of the newest row. Files that begin later are from a wrong clock."""
        spans = self._spans.values()
        return max((last_s for first_s, last_s in spans if first_s <= until_s), default=None)

    def _find_folder(self) -> tuple[Path, bool]:
        own = self._state / self._latest
        if memory_folder.find_folder(self._state, self._latest):
            if own.is_symlink():
                memory_folder.hold(own)
            return own, own.is_symlink()
        with suppress(StateError):
            memory_folder.make_folder(self._state, UNSAVED_BYTES_MAX, self._latest)
            return own, True
        with suppress(OSError):  # there is no file system in memory
            memory_folder.make_on_disk(own)
            return own, False
        for place in (memory_folder.MEMORY, None):  # the card refuses even a link
            with suppress(OSError):
                return Path(tempfile.mkdtemp(prefix="gossipfl-rows-", dir=place)), bool(place)
        raise StateError(
            f"cannot write in {self._state}: free some space, or choose another --state"
        )

    def _read_index(self) -> None:
        with suppress(ValueError, TypeError):  # there is none, or it is damaged
            for name, size, rows, first_s, last_s in msgpack.unpackb(read_note(INDEX, self.card)):
                if is_recorded(name) and self._finished_size(name) == size:
                    self._spans[name] = float(first_s), float(last_s)
                    self._counts[name] = int(rows)

    def _encode_index(self) -> bytes:
        # Without the newest file, it changes only once a day.
        names = sorted(self._spans)[:-1]
        sizes = ((name, size) for name in names if (size := self._finished_size(name)))
        rows = [(name, size, self._counts[name], *self._spans[name]) for name, size in sizes]
        return bytes(msgpack.packb(rows))

    def _finished_size(self, name: str) -> int | None:
        """None unless the file is only on the card."""
        path = self.folder / name
        return path.stat().st_size if links.is_link(path) and path.exists() else None

    def _mend(self, name: str) -> None:
        """Count the rows of a file, and remove a torn last line."""
        content = (self.folder / name).read_bytes()
        if not self.is_in_memory and (self.card / name).exists():
            # This folder is not synced, so a power cut can leave less in it than was saved.
            saved = (self.card / name).read_bytes()
            if saved != content and saved.startswith(whole_lines(content)):
                self._write(name, content := saved)
        whole = whole_lines(content)
        if whole != content and _decoded(content) and self._may_mend(name):
            self._write(name, whole)
        self._count(name, whole)

    def _may_mend(self, name: str) -> bool:
        """In the owner's file, a last line without a line end is a row."""
        return not links.is_link(self.folder / name) or self._is_own(name)

    def _is_own(self, name: str) -> bool:
        path = self.card / name
        return not path.exists() or is_written(path)

    def _count(self, name: str, content: bytes) -> None:
        header, _, rest = content.partition(b"\n")
        self._counts = self._counts | {name: rest.count(b"\n")}
        ends = rest.partition(b"\n")[0], rest[:-1].rpartition(b"\n")[2]
        with suppress(ValueError):
            times = Day.decode(b"\n".join([header, *ends, b""])).rows
            self._spans = self._spans | {name: (min(times), max(times))}

    def link(self) -> None:
        """Follow files that have been put on the card or deleted there."""
        with suppress(OSError):  # `save` reports it
            self._revive()
            self._link()

    def _link(self) -> None:
        present = {
            each.name
            for each in (self.card.iterdir() if self.card.is_dir() else ())
            # Excel marks an open file by one that begins with ~$.
            if each.name.lower().endswith(SUFFIXES) and not each.name.startswith((".", "~$"))
        }
        known = {each.name: links.is_link(each) for each in self.folder.iterdir()}
        for name in present - known.keys():
            links.make_link(self.folder / name, self.card / name)
        for name in filter(known.get, present):
            links.refresh_link(self.folder / name, self.card / name)
        for name in known.keys() - present:
            if known[name]:
                self._forget(name)

    def _revive(self) -> None:
        """Some systems delete a user's files in memory at the logout."""
        is_gone = not self.folder.is_dir()
        with suppress(StateError):
            if is_gone and self.folder.is_symlink():
                memory_folder.make_folder(self._state, UNSAVED_BYTES_MAX, self._latest)
        if not self.folder.is_dir():
            memory_folder.make_on_disk(self.folder)
        for name, content in self._copies.copy().items():
            path = self.folder / name
            # A row can have been appended to a file that had just been deleted.
            if not path.exists() or (is_recorded(name) and _size(path) < len(content)):
                self._write(name, bytes(content))
        if is_gone:
            self._link()

    def _forget(self, name: str) -> None:
        self._copies.pop(name, None)
        links.remove_link(self.folder / name)
        self._counts = {key: each for key, each in self._counts.items() if key != name}
        self._spans = {key: each for key, each in self._spans.items() if key != name}

    def add(self, headings: Sequence[str], lines: Sequence[Line], *, is_history: bool) -> None:
        """Add rows in ascending order; see `Day.merge`. Raises StateError."""
        try:
            try:
                self._add(headings, lines, is_history=is_history)
            except FileNotFoundError:  # the folder has been deleted just now
                self._add(headings, lines, is_history=is_history)
        except OSError as error:
            self._open = None
            raise _refused(self.folder, error) from None

    def _add(self, headings: Sequence[str], lines: Sequence[Line], *, is_history: bool) -> None:
        self._revive()
        if is_history or not self._append(headings, lines):
            self._merge(headings, lines, is_history=is_history)

    def erase(self, column: str, time_s: float) -> None:
        """Empty one cell, also on the card. Raises StateError."""
        self.save()
        names = [name for name, span in self._spans.items() if span[0] <= time_s <= span[1]]
        try:
            for name in filter(self._is_own, names):
                day = self._read(name)
                if day.erase(column, time_s):
                    self._replace_saved(name, day.encode())
        except OSError as error:
            raise _refused(self.card, error) from None

    def _append(self, headings: Sequence[str], lines: Sequence[Line]) -> bool:
        """Returns False if the rows do not simply continue the open file."""
        known = self._open
        if known is None or not lines or lines[0][0] <= known.last_s + 1e-3:
            return False
        path = self.folder / known.name
        last_s = lines[-1][0]
        is_same = day_name(last_s) == day_name(known.last_s) and {*headings} <= {*known.headings}
        if not is_same or links.is_link(path) or self._is_full(known.name) is not False:
            return False
        content = encode_lines(known.headings, lines)
        with path.open("ab") as file:
            file.write(content)
        if known.name in self._copies:
            self._copies[known.name] += content
        self._open = _Open(known.name, known.headings, last_s)
        self._counts[known.name] += len(lines)
        self._spans[known.name] = self._spans[known.name][0], last_s
        return True

    def _is_full(self, name: str) -> bool | None:
        """None if the file is missing."""
        with suppress(FileNotFoundError):
            size = (self.folder / name).stat().st_size
            return size >= min(FILE_BYTES_MAX, FILE_SHARE * self._bytes_max)
        return None

    def _merge(self, headings: Sequence[str], lines: Sequence[Line], *, is_history: bool) -> None:
        names = _recorded(self.folder)
        by_file = defaultdict(list)
        for start_s, of_day in groupby(lines, lambda line: line[0] // DAY_S * DAY_S):
            first = day_name(start_s)
            end = day_name(start_s + DAY_S)
            parts = [each for each in names if first < each < end]
            for line in of_day:
                last = day_name(line[0], is_part=True) if parts else first
                name = max((each for each in parts if each <= last), default=first)
                is_later = line[0] >= self._spans.get(name, (0, line[0]))[1] + 1
                if is_later and self._is_full(name):
                    parts.append(name := day_name(line[0], is_part=True))
                by_file[name].append(line)
        for name, own in by_file.items():
            day = self._read(name)
            day.merge(headings, own, replaces=not is_history)
            self._write(name, content := day.encode())
            self._count(name, content)
            if not is_history or (self._open and self._open.name == name):
                self._open = _Open(name, tuple(day.headings), max(day.rows))
        self._drop_unsaved()

    def _read(self, name: str) -> Day:
        try:
            day = _decoded((self.folder / name).read_bytes())
        except FileNotFoundError:
            return _decoded(bytes(self._copies.get(name, b""))) or Day()
        if day is None and links.is_link(self.folder / name):
            self._set_aside(name)
        return day or Day()

    def _set_aside(self, name: str) -> None:
        """A file that a spreadsheet has saved cannot be continued. It becomes the owner's."""
        stem = name.replace("day-", "edited-").removesuffix(".csv")
        number = 1
        while (aside := self.card / f"{stem}{f'-{number}' * (number > 1)}.csv").exists():
            number += 1
        (self.card / name).rename(aside)
        self.set_aside.append(aside.name)

    def _write(self, name: str, content: bytes) -> None:
        fresh = self.folder / f".{name}.new"
        fresh.write_bytes(content)
        links.replace_link(fresh, self.folder / name)
        if self.is_in_memory:
            self._copies[name] = bytearray(content)

    def _unsaved(self) -> list[str]:
        return [name for name in _recorded(self.folder) if not links.is_link(self.folder / name)]

    def _drop_unsaved(self) -> None:
        """Free the memory of rows that the card refuses. Needed ones go last."""
        sizes = {name: _size(self.folder / name) for name in self._unsaved()}
        for keeps_needed in True, False:
            for name in [*sizes][:-1]:
                is_done = not sizes[name] or (keeps_needed and name in self._thinned)
                if not is_done and sum(sizes.values()) > UNSAVED_BYTES_MAX:
                    sizes[name] = self._drop_rows(name, keeps_needed=keeps_needed)

    def _drop_rows(self, name: str, *, keeps_needed: bool) -> int:
        """Those of a file that are only in memory. Returns the bytes that stay there."""
        day = self._read(name)
        path = self.card / name
        content = path.read_bytes() if path.exists() else b""
        saved = (_decoded(content) or Day()).rows.keys()
        unsaved = Day(day.headings, {x: row for x, row in day.rows.items() if x not in saved})
        kept: set[float] = set()
        results = 0
        with suppress(StateError):  # the memory has to be freed in any case
            kept, results = self._find_needed(name, unsaved)
        if keeps_needed and kept:
            dropped = unsaved.rows.keys() - kept
            self._count_loss(0, len(dropped), max(dropped, default=0.0))
            day.rows = {time_s: row for time_s, row in day.rows.items() if time_s not in dropped}
            self._write(name, content := day.encode())
            self._count(name, content)
            self._thinned.add(name)
            return len(content)
        self._count_loss(results, len(unsaved.rows), max(unsaved.rows, default=0.0))
        self._forget(name)
        if content:
            self._link_saved(name)
            self._count(name, content)
        return 0

    def save(self) -> None:
        """Bring the card up to date, and keep it within the limit. Raises StateError."""
        try:
            self._revive()
            system.make_private_folder(self.card, parents=True, exist_ok=True)
            begin_inventory(self.card)
            with suppress(StateError):  # no row expires while a store of results is unreadable
                self._keep_limit()
            for name in self._unsaved():
                self._save(name)
                if self._open is None or name != self._open.name:
                    if self._is_own(name):  # from now on, any edit shows
                        note_written(self.card / name, (self.folder / name).read_bytes())
                    self._link_saved(name)
            if self.losses.until_s:
                self.save_note(LOSSES, self.losses.encode())
            if len(self._spans) > 1:
                self.save_note(INDEX, self._encode_index())
        except OSError as error:
            raise _refused(self.card, error) from None

    def _save(self, name: str) -> None:
        path = self.card / name
        content = (self.folder / name).read_bytes()
        saved = path.read_bytes() if path.exists() else b""
        if saved == content:
            return
        if saved and content.startswith(saved):
            with path.open("ab", buffering=0) as file:
                append_whole(file, content[len(saved) :], syncs=True)
            return
        if saved:
            before = _decoded(saved)
            after = _decoded(content)
            is_contained = before and after and after.contains(before)
            if not (is_contained and self._is_own(name)):  # such as a column of labels
                self._set_aside(name)
        try:
            write_private(path, content)
        except StateError as error:
            raise StateError(f"{error}; free some space, or check the card") from None
        note_written(path, content)

    def _keep_limit(self) -> None:
        """The oldest files lose all but their needed rows, and these only if they are too many."""
        listed = read_inventory(self.card)
        names = [name for name in _recorded(self.folder) if name not in self._edited]
        if listed is not None:
            names = [name for name in names if name in listed or not (self.card / name).exists()]
        sizes = {name: _size(self.folder / name) for name in names}
        if sum(sizes.values()) <= self._bytes_max:
            return
        labelled = self._labelled(sizes)
        room = NEEDED_SHARE * self._bytes_max - sum(sizes.get(name, 0) for name in labelled)
        spared = {*labelled, self._open and self._open.name}
        old = [name for name in names[:-1] if name not in spared]
        noted = read_thinned(self.card)
        thinned = {name for name in old if noted.get(name) == sizes[name]}
        whole = [name for name in old if name not in thinned]
        while sum(sizes.values()) > self._bytes_max:
            are_too_many = bool(thinned) and sum(sizes[name] for name in thinned) > room
            if not (are_too_many or whole):
                return
            name = min(thinned) if are_too_many else whole.pop(0)
            thinned.discard(name)
            if not self._is_own(name):
                self._edited.add(name)
                del sizes[name]
                continue
            if self._expire(name, keeps_needed=not are_too_many):
                thinned.add(name)
            sizes[name] = _size(self.folder / name)

    def _expire(self, name: str, *, keeps_needed: bool) -> bool:
        """Delete a file, or its rows that are not needed. Returns whether only those stay."""
        day = self._read(name)
        kept, results = self._find_needed(name, day)
        if not (keeps_needed and kept):
            self._count_loss(results, 0, max(kept, default=0.0))
            (self.card / name).unlink(missing_ok=True)
            self._forget(name)
            shorten_inventory(self.card)
            return False
        day.rows = {time_s: row for time_s, row in day.rows.items() if time_s in kept}
        sizes = {key: size for key, size in read_thinned(self.card).items() if key in self._counts}
        content = day.encode()
        try:
            self.save_note(THINNED, msgpack.packb(sizes | {name: len(content)}))
            self._replace_saved(name, content)
        except StateError:  # the disk is full. Deleting other files makes room for the next try.
            return False
        return True

    def _find_needed(self, name: str, day: Day) -> tuple[set[float], int]:
        """See `NeededRows.find`."""
        if self._needed is None:
            return set(), 0
        is_thinned = name in self._thinned or name in read_thinned(self.card)
        return self._needed().find(name, day, self._read_labels(), is_thinned=is_thinned)

    def _count_loss(self, results: int, rows: int, until_s: float) -> None:
        self.losses = self.losses.plus(results, rows, until_s)
        if self.losses.until_s:
            self.note(LOSSES, self.losses.encode())

    def _replace_saved(self, name: str, content: bytes) -> None:
        """Raises OSError or StateError."""
        path = self.card / name
        try:
            write_private(path, content)
        finally:  # until then, the inventory would take the owner's edit for the node's
            with suppress(OSError):
                note_written(path, path.read_bytes())
        self._link_saved(name)
        self._count(name, content)

    def _link_saved(self, name: str) -> None:
        links.make_link(self.folder / name, self.card / name)
        self._copies.pop(name, None)

    def _read_labels(self) -> list[tuple[float, float]]:
        with suppress(ValueError, TypeError):  # there is no note, or it is damaged
            stretches = msgpack.unpackb(read_note(LABELLED, self.card))
            return [(float(since), float(until)) for since, until in stretches]
        return []

    def _labelled(self, sizes: dict[str, int]) -> set[str]:
        """The files with labelled rows, which stay whole. Of too many, the newest."""
        found = set()
        room = LABELLED_SHARE * self._bytes_max
        stretches = self._read_labels()
        for name, (first_s, last_s) in sorted(self._spans.items(), reverse=True):
            has_label = any(since <= last_s and first_s <= until for since, until in stretches)
            if has_label and (room := room - sizes.get(name, 0)) >= 0:
                found.add(name)
        return found

    def protect(self, stretches: Sequence[tuple[float, float]]) -> None:
        """Keep the rows between these Unix times longer. It may run beside other methods."""
        self.save_note(LABELLED, msgpack.packb(stretches))

    def note(self, name: str, content: bytes) -> None:
        """Keep a small hidden file beside the rows, as long as the memory lasts.

        It can be called while another method runs.
        """
        with suppress(OSError):
            self._write(f".{name}", content)

    def save_note(self, name: str, content: bytes) -> None:
        """The same on the card. Raises StateError."""
        if content != read_note(name, self.card):
            write_private(self.card / f".{name}", content)

    @property
    def is_kept(self) -> bool:
        """Whether the next start finds `folder` again, unless it is released."""
        return self.folder == self._state / self._latest

    def release(self) -> None:
        """Free the memory, with all rows that are not saved."""
        if self.is_kept:
            memory_folder.remove_folder(self._state, self._latest)
        else:
            shutil.rmtree(self.folder, ignore_errors=True)


def _recorded(folder: Path) -> list[str]:
    return sorted(filter(is_recorded, os.listdir(folder)))


def _decoded(content: bytes) -> Day | None:
    """None if another program has written it."""
    with suppress(ValueError):
        return Day.decode(content)
    return None


def _size(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0


def read_note(name: str, *folders: Path) -> bytes:
    """The content in the first folder that has any, or b""."""
    for folder in folders:
        with suppress(OSError):
            if content := (folder / f".{name}").read_bytes():
                return content
    return b""


def read_thinned(card: Path) -> dict[str, int]:
    """The size of each file that has only its needed rows left."""
    with suppress(ValueError, TypeError):  # there is no note, or it is damaged
        return dict(msgpack.unpackb(read_note(THINNED, card)))
    return {}


def _refused(folder: Path, error: OSError) -> StateError:
    remedy = REFUSALS.get(error.errno or 0, "check its owner")
    return StateError(f"cannot write in {folder}: {error.strerror}; {remedy}")
