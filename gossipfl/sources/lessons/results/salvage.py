"""Copies all sound rows of a damaged store into an empty one.

It looks at each page, so it needs neither the header nor the root of a table. The shape of a row
tells its table, and its checksum whether it is sound. The indexes tell which rows are lost.
"""

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, BinaryIO, Final, NamedTuple

from gossipfl.sources.lessons.results import pages
from gossipfl.sources.lessons.results.checking import is_sound_drop
from gossipfl.sources.lessons.results.encoding import COLUMNS, Codec
from gossipfl.sources.lessons.results.log_file import Log, read_log
from gossipfl.sources.lessons.results.names import add_name, recover_names, spread_copies
from gossipfl.sources.lessons.results.pages import HEADER_BYTES, PAGE_BYTES, TABLE_LEAF, Record

# The tables and indexes of release 0.10 begin on these pages.
_ROOTS: Final = range(2, 10)
_INDEX_OF_REQUESTS: Final = 5
_RESULT_COLUMNS: Final = 12
_REQUEST_COLUMNS: Final = 6

StoredKey = tuple[bytes, float, float]


class Outcome(NamedTuple):
    """Numbers of results.  is_exact: otherwise more can be lost."""

    kept: int
    lost: int
    is_exact: bool


class _Found(NamedTuple):
    """Of two rows with one key, the greater counts.  page, place: where it is."""

    is_in_use: bool
    number: int
    page: int
    place: int


class _Image:
    """The pages of a file with its log. Doubtful ones of the log get negative numbers."""

    def __init__(self, file: BinaryIO, log: Log) -> None:
        self._file = file
        self._logged = log.pages | {-1 - place: x for place, x in enumerate(log.doubtful)}
        count = -(-file.seek(0, 2) // PAGE_BYTES)
        self.numbers = sorted({*range(2, count + 1), *self._logged} - {1})
        self._usable_bytes = pages.usable_bytes(self._read_whole(1))

    def read(self, number: int) -> bytes:
        return self._read_whole(number)[: self._usable_bytes]

    def _read_whole(self, number: int) -> bytes:
        if number in self._logged or number < 1:
            return self._logged.get(number, b"")
        try:
            self._file.seek((number - 1) * PAGE_BYTES)
            page = self._file.read(PAGE_BYTES)
        except OSError:  # the card cannot read this block
            return b""
        return page and page.ljust(PAGE_BYTES, b"\0")

    def read_tree_page(self, number: int) -> bytes:
        """A wrong first byte would cost all rows of a page, so it is taken for a table's leaf."""
        page = self.read(number)
        if page and page[0] and page[0] not in HEADER_BYTES:
            return bytes([TABLE_LEAF]) + page[1:]
        return page if page and page[0] else b""

    def is_complete(self, number: int) -> bool:
        """Whether it is a page of a table or an index, and all its records are readable."""
        page = self.read(number)
        if not page or page[0] not in HEADER_BYTES:
            return False
        if page[0] == pages.TABLE_BRANCH:  # it has no records, and its children are checked
            return True
        readable = sum(1 for _ in pages.read_records(page, self.read))
        return readable == pages.number_at(page, 3, 2)


def salvage(path: Path, fresh: sqlite3.Connection) -> Outcome:
    """fresh: has empty tables. Raises OSError and sqlite3.Error."""
    log = read_log(path)
    with path.open("rb", buffering=0) as file, fresh:
        image = _Image(file, log)
        reached, breaks = _walk(image, [*_ROOTS, *_find_later_roots(image)])
        listed = pages.read_free_pages(image.read)
        free = {*(listed or ())}
        if listed is None and not breaks:
            free = {number for number in image.numbers if number > 0} - reached
        rows = _Rows(image, is_whole=not (breaks or log.doubtful))
        # Free pages can have rows that were withdrawn, corrected or dropped since.
        for number in image.numbers:
            if number in reached or number not in free:
                rows.scan(number, is_in_use=number not in free)
        kept, lost = rows.write(fresh)
    return Outcome(kept, lost, is_exact=breaks <= 1 and not log.doubtful)


def _walk(image: _Image, roots: Iterable[int]) -> tuple[set[int], int]:
    """The pages that the roots lead to, and how many of them are missing or incomplete."""
    reached = set()
    breaks = 0
    waiting = [*roots]
    while waiting:
        number = waiting.pop()
        if number not in reached:
            reached.add(number)
            page = image.read_tree_page(number)
            breaks += not image.is_complete(number)
            waiting += pages.children(page) if page else ()
    return reached, breaks


def _find_later_roots(image: _Image) -> Iterator[int]:
    """Those of the copies of names and of the index of withdrawals can be anywhere."""
    for number in image.numbers:
        if page := image.read_tree_page(number):
            match next(pages.read_records(page, image.read), None):
                case (_, Record(int(), (_, _, _, _)) | Record(None, (int(), int()))):
                    yield number


class _Rows:
    """What the pages have. Results and requests stay on the disk until they are written.

    is_whole: whether no page is missing. A row that differs from its index then has a wrong bit.
    """

    def __init__(self, image: _Image, *, is_whole: bool) -> None:
        self._image = image
        self._is_whole = is_whole
        self._names: list[tuple[int, bytes, int]] = []
        self._spare_names: list[tuple[int, bytes, int]] = []
        self._results: dict[StoredKey, _Found] = {}
        self._requests: dict[StoredKey, _Found] = {}
        self._dropped: list[tuple[Any, ...]] = []
        self._imported: list[tuple[str, int]] = []
        self._indexed: dict[StoredKey, int] = {}
        self._withdrawn: set[int] = set()
        self._of_requests, _ = _walk(image, [_INDEX_OF_REQUESTS])

    def scan(self, page_number: int, *, is_in_use: bool) -> None:
        page = self._image.read_tree_page(page_number)
        if not page:
            return
        for place, (number, values) in pages.read_records(page, self._image.read):
            if number is None:
                if is_in_use and page_number not in self._of_requests:
                    self._note_entry(values)
            elif len(values) in (_RESULT_COLUMNS, _REQUEST_COLUMNS):
                table = self._results if len(values) == _RESULT_COLUMNS else self._requests
                found = _Found(is_in_use, number, page_number, place)
                if key := _as_key(*values[-5:-2]):
                    table[key] = max(found, table.get(key, found))
            else:
                self._note_row(number, values)

    def _note_entry(self, values: tuple[Any, ...]) -> None:
        match values:
            case (name, until_s, since_s, int(number)) if key := _as_key(name, until_s, since_s):
                self._indexed[key] = max(number, self._indexed.get(key, 0))
            case (int(number), int()):
                self._withdrawn.add(number)

    def _note_row(self, number: int, values: tuple[Any, ...]) -> None:
        match values:
            case (None, bytes(name), int(checksum)):
                self._names.append((number, name, checksum))
            case (int(own), bytes(name), int(checksum), None):
                self._spare_names.append((own, name, checksum))
            case (str(name), int(checksum)):
                self._imported.append((name, checksum))
            case (label, count, until_s) if is_sound_drop(label, count, until_s):
                self._dropped.append(values)

    def write(self, db: sqlite3.Connection) -> tuple[int, int]:
        """Returns the numbers of kept and of lost results."""
        for number, name in sorted(recover_names(self._names, self._spare_names).items()):
            add_name(db, number, name)
        codec = Codec()
        codec.follow(db)
        db.executemany("REPLACE INTO dropped VALUES(?, ?, ?)", self._dropped)
        db.executemany("INSERT INTO imported VALUES(?, ?)", self._imported)
        for key, _, values in self._read(self._requests):
            row = *key, *values[-2:]
            if codec.summarise(row):
                db.execute(f"INSERT INTO requests({COLUMNS}) VALUES(?, ?, ?, ?, ?)", row)
        kept, lost = self._write_results(db, codec)
        spread_copies(db, 0, kept)
        return kept, lost

    def _write_results(self, db: sqlite3.Connection, codec: Codec) -> tuple[int, int]:
        kept = 0
        sound = set()
        unsound = set()
        misplaced = []
        indexed_numbers = {*self._indexed.values()}
        for key, number, values in self._read(self._results):
            _, arrival, _, _, label, *_, body, checksum = values
            summary = codec.summarise((*key, body, checksum))
            is_withdrawal = label is None and body is None
            if summary is None and not is_withdrawal:
                unsound.add(self._indexed.get(key, number))
                continue
            if self._indexed.get(key, 0) > number and not self._is_whole:
                continue  # its correction or withdrawal is lost
            sound.add(number)
            is_listed = self._indexed.pop(key, None) is not None
            if is_withdrawal and not is_listed and number in indexed_numbers:
                continue  # its key has no checksum, and the index has another one
            given_s, label, readings = summary or (0.0, None, 0)
            row = _as_count(arrival), 0, given_s, label, readings, None, *key, body, checksum
            if not _insert(db, number, row):
                misplaced.append(row)
            kept += not is_withdrawal
        # These stay as withdrawn, so that their ids do not fall back to earlier lots.
        missing = {key: number for key, number in self._indexed.items() if number not in sound}
        # Without its root, the index of requests looks like that of results.
        missing = {
            key: number
            for key, number in missing.items()
            if key not in self._requests or self._requests[key].number != number
        }
        for key, number in missing.items():
            _insert(db, number, (number, 0, 0.0, None, 0, None, *key, None, None))
        for row in misplaced:
            _insert(db, None, row)
        return kept, len((unsound | {*missing.values()}) - self._withdrawn)

    def _read(
        self, table: dict[StoredKey, _Found]
    ) -> Iterator[tuple[StoredKey, int, tuple[Any, ...]]]:
        """The key, the number and the values of each row, the oldest first."""
        image = self._image
        for key in sorted(table, key=lambda key: table[key].number):
            found = table[key]
            page = image.read_tree_page(found.page)
            if record := pages.read_record(page, found.place, image.read):
                yield key, found.number, record.values


def _insert(db: sqlite3.Connection, number: int | None, row: tuple[Any, ...]) -> bool:
    """Returns False if a wrong bit has given two rows this number."""
    with suppress(sqlite3.IntegrityError):
        db.execute("INSERT INTO results VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", (number, *row))
        return True
    return False


def _as_key(name: object, until_s: object, since_s: object) -> StoredKey | None:
    """SQLite stores whole times as integers."""
    match name, until_s, since_s:
        case (bytes(name), float(until) | int(until), float(since) | int(since)):
            return name, float(until), float(since)
    return None


def _as_count(value: object) -> int:
    return value if isinstance(value, int) else 0
