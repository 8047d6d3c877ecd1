"""Finds the recordings in a folder, and tells them from tables.

A picture counts as a recording with one window. So it gets its label and group in the same ways.
"""

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final

from gossipfl.data.preprocessing.arrays import Arrays, is_from_windows
from gossipfl.data.readers.endings import EXPORTS, SUFFIXES, is_audio, is_media, is_npz, is_picture
from gossipfl.data.readers.faults import unreadable
from gossipfl.data.recordings.lists import (
    INDEXES,
    LISTS,
    first_rows,
    is_named,
    is_submission,
    names_files,
    names_folders,
    root_of,
)
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError

# Files with the rows of one recording, such as those of an accelerometer.
CAPTURES: Final = (".csv", ".tsv", ".txt", ".npy", ".mat", ".lvm", ".dat")
# Files with these endings are never captures. Others are if they have lines of numbers.
UNFINISHED: Final = (".part", ".tmp", ".bak", "~")
TRAINING: Final = ("train", "training")
TESTING: Final = ("test", "testing")
VALIDATION: Final = ("val", "valid", "validation")
# Folders that are no classes.
PARTS: Final = (*TRAINING, *TESTING, *VALIDATION)
# Folders in which sets for anomalies mark the faulty pixels of their pictures.
MASKS: Final = ("ground_truth", "mask", "masks")
NO_CAPTURES: Final = (*INDEXES, "readme", "license", "licence", "predictions")
# Copies and thumbnails of operating systems.
HIDDEN: Final = (".", "__MACOSX", "@eaDir", "$RECYCLE", "System Volume Information")
DEPTH_MAX: Final = 8
FILES_MAX: Final = 1_000_000
# Files that show what a folder has.
PROBED: Final = 2000
TABLES_MAX: Final = 20
# Beside pictures, smaller files such as classes.txt are notes, and no data.
NOTE_BYTES: Final = 4096


class NoRecordings(DataError):
    """A folder has none yet."""


def has_examples(data: Path | Arrays, schema: Schema | None = None) -> bool:
    """Whether the data have whole examples, and not the rows of one table."""
    return isinstance(data, Arrays) or is_npz(data) or has_recordings(data, schema)


def can_be_recordings(path: Path, schema: Schema) -> bool:
    """Whether each file can be read as one recording, also if the model was made from tables."""
    is_plain = len(schema.shape) == 2 and len(schema.row_columns) in (0, schema.shape[1])
    takes_signals = schema.extractor is not None and is_plain and not schema.increases
    has_tables = bool(tables_in(path)) if path.is_dir() else path.is_file() and _is_capture(path)
    return has_recordings(path, schema) or (takes_signals and has_tables)


def _takes_pictures(path: Path, schema: Schema | None) -> bool:
    """A model decides it. For a new model, the files do."""
    return has_pictures(path) if schema is None else medium_of(schema).is_pictures


def has_recordings(data: Path | Arrays, schema: Schema | None = None) -> bool:
    """Whether this is a recording, a folder of them, or a list of them.

    Several tables in one folder are parts of one table, unless the schema was made from captures.
    """
    if isinstance(data, Arrays):
        return False
    if _takes_pictures(data, schema):
        return not is_npz(data)
    takes_captures = schema is not None and (schema.captures or _has_samples(data, schema))
    if not os.path.isdir(data):
        return is_audio(data) or (takes_captures and _is_capture(data)) or is_list(data, schema)
    if schema is not None and len(schema.shape) != 2 and tables_in(data):
        return False
    files = [*islice(_walk(data), PROBED)]
    tables = [each for each in tables_in(data) if each.stem.lower() not in NO_CAPTURES]
    if audio := [*filter(is_audio, files)]:
        sounds = {each.stem for each in map(Path, _entries(data)) if is_audio(each)}
        tables = [x for x in tables if x.suffix != ".txt" or x.stem not in sounds]  # label tracks
        # A few sounds beside the logs of a device do not replace these.
        is_sorted = len({each.parent for each in audio}) > 1 or audio[0].parent == data
        is_main = is_sorted and len(audio) > len(tables)
        return not tables or is_main or any(_names(each, audio) for each in tables[:8])
    captures = [*filter(_is_capture, files)]
    if takes_captures or not captures:
        return bool(captures)
    if any(_names(each, captures) for each in tables_in(data) if each.stem.lower() in INDEXES):
        return True
    exports = [each for each in files if each.suffix.lower() in EXPORTS]
    endings = {each.suffix.lower() for each in (*captures, *exports)}
    if lists_in(data) or (not tables and endings <= {".npy", ".mat"}):
        return True
    # No table is read from files with other endings, such as 2004.02.12.10.32.39 of NASA's IMS.
    is_bare = not any({*map(str.lower, x.suffixes)} & {*CAPTURES, *SUFFIXES} for x in captures)
    is_bare &= not exports and (schema is None or len(schema.shape) == 2)
    return not tables and (is_bare or len({each.parent for each in captures}) > 1)


def has_pictures(data: Path | Arrays) -> bool:
    """Whether this is a picture, a folder or a list of them. Charts beside data do not count."""
    if isinstance(data, Arrays):
        return False
    if not os.path.isdir(data):
        return is_picture(data) or (is_list(data) and has_pictures(root_of(data)))
    files = [*islice(_walk(data), PROBED)]
    pictures = [*filter(is_picture, files)]
    if not pictures or any(map(is_audio, files)):
        return False
    lists = lists_in(data)
    others = [x for x in {*files, *tables_in(data)} - {*pictures, *lists} if _is_data(x)]
    notes = [x for x in others if x.suffix.lower() not in SUFFIXES and _size(x) < NOTE_BYTES]
    stems = {each.with_suffix("") for each in pictures}
    beside = [each for each in notes if each.with_suffix("") in stems]
    if any(map(_is_numbers, beside)):
        return False  # short captures, each with its chart
    is_main = len(pictures) > len(notes) - len(beside)
    return is_main and all(_names(each, pictures) for each in {*others} - {*notes})


def _is_data(path: Path) -> bool:
    is_table = path.suffix.lower() in (*SUFFIXES, *EXPORTS, ".log")
    return path.stem.lower() not in NO_CAPTURES and (is_table or _is_capture(path))


def _size(path: Path) -> int:
    return path.stat().st_size if path.is_file() else 0


def _has_samples(path: Path, schema: Schema) -> bool:
    """Whether a model from whole windows gets a signal, and not a window in each line."""
    if not is_from_windows(schema):
        return False
    files = islice(_walk(path), PROBED) if os.path.isdir(path) else [path]
    first = next((x for x in files if is_npz(x) or (x.is_file() and _is_capture(x))), None)
    if first is None or is_npz(first):
        return False
    try:
        with first.open("rb") as file:
            lines = [file.readline(2**22) for _ in range(8)]
    except OSError as error:
        raise unreadable(first, error) from None
    cells = max(len(re.findall(rb"[^,;\s]+", line)) for line in lines)
    return lines[0].startswith(b"\x93NUMPY") or 0 < 2 * cells < schema.readings


def is_list(path: Path, schema: Schema | None = None) -> bool:
    """Whether a file stands for the recordings that it names.

    With more than a name and a label, it can be a table of their features instead.
    """
    if schema is not None and len(schema.shape) != 2 and not medium_of(schema).is_pictures:
        return False
    is_index = schema is not None or root_of(path) != path.parent or path.stem.lower() in INDEXES
    return names_files(path) if is_index else names_files(path, 2)


def has_named_classes(data: Path | Arrays, target: Sequence[str]) -> bool:
    """Whether the tables of one folder are recordings with their labels in their names.

    target: the user's, or (). Then only the names CLASS.ID.csv of Edge Impulse count.
    """
    if isinstance(data, Arrays) or not os.path.isdir(data):
        return False
    if target and not all(re.fullmatch(r"name\d+", each) for each in target):
        return False
    files = [*filter(_is_capture, islice(_walk(data), PROBED))]
    header = {cell.lower() for each in files[:1] for row in first_rows(each)[:1] for cell in row}
    if target:
        return bool(files) and not header & {*target}
    found = [re.search(r"([^\d.-][^.]*)\.[^.]*[a-z][^.]*\.\w+$", each.name) for each in files]
    classes = {each[1] for each in found if each}
    has_target = "y" in header and "x" not in header
    return all(found) and 2 <= len(classes) <= len(files) / 2 and not has_target


def recordings_in(path: Path, schema: Schema | None = None) -> list[Path]:
    """The files in the order of their names. Beside audio, text files are no recordings.

    Raises DataError.
    """
    if not path.is_dir():
        try:
            path.stat()
        except OSError as error:
            raise unreadable(path, error) from None
        return [path]
    files = [*islice(_walk(path), FILES_MAX + 1)]
    if len(files) > FILES_MAX:
        raise DataError(f"{path}: more than {FILES_MAX:,} files; name a folder with fewer")
    if _takes_pictures(path, schema):
        if found := [*filter(is_picture, files)]:
            has_masks = schema is not None and medium_of(schema).has_masks
            return without_masks(path, found) if has_masks else found
        raise NoRecordings(f"{path}: no pictures; put some in, as JPEG, PNG, WebP or BMP")
    found = [*filter(is_audio, files)]
    if not found or (schema is not None and schema.captures):
        lists = lists_in(path)
        found = [each for each in files if _is_capture(each) and each not in lists] or found
    if not found:
        raise NoRecordings(f"{path}: no recordings; put some in, such as healthy/1.wav")
    return found


def without_masks(root: Path, pictures: list[Path]) -> list[Path]:
    """Masks have the names of other pictures. Beside only one other folder, they are a class."""
    masks = {x for x in pictures if {*MASKS} & {*map(str.lower, x.relative_to(root).parts)}}
    others = [each for each in pictures if each not in masks]
    has_twins = {x.stem.removesuffix("_mask") for x in masks} <= {x.stem for x in others}
    return others if has_twins and len({each.parent for each in others}) > 1 else pictures


def testing_part(data: Path | Arrays) -> Path | None:
    """The folder test/ of recordings, if there is also train/, or a list such as test.txt."""
    if isinstance(data, Arrays) or not os.path.isdir(data):
        return None
    inner = [Path(each) for each in _entries(data) if each.is_dir()]
    tables = [each for each in index_tables(data) if root_of(each) == data]
    if any(picture_part(each.name) in TRAINING for each in inner) and has_pictures(data):
        return _tested_pictures({picture_part(each.name): each for each in inner}, tables)
    folders = {each.name.lower(): each for each in inner}
    found = next((folders[name] for name in TESTING if name in folders), None)
    if found and folders.keys() & {*TRAINING} and has_recordings(data) and any(_walk(found)):
        return found
    tests = [each for each in _labelled(tables) if is_named(each, "test")]
    return tests[0] if tests and has_recordings(data) else None


def picture_part(folder: str) -> str:
    """The name in lower case, and "train" for train_images.

    Recordings keep such names as fields, because existing commands can refer to them.
    """
    return re.sub("_(set|data|images)$", "", folder.lower())


def _tested_pictures(folders: dict[str, Path], tables: list[Path]) -> Path | None:
    """Competitions have no labels for their test/. Many sets have only val/."""
    trained = next(folders[name] for name in TRAINING if name in folders)
    has_list = any(is_named(each, "train") and names_files(each) for each in tables)
    if has_list and not _is_sorted(trained) and not _labelled(tables):
        return None
    parts = (folders[name] for name in (*TESTING, *VALIDATION) if name in folders)
    return next((x for x in parts if any(_walk(x)) and _is_sorted(x) >= _is_sorted(trained)), None)


def _labelled(tables: list[Path]) -> list[Path]:
    """The lists with at least the columns of train.csv. That of a competition lacks the label."""
    training = [each for each in tables if is_named(each, "train")]
    width = min((len(row) for each in training for row in first_rows(each)[:1]), default=0)
    others = (x for x in tables if x not in training and not is_submission(x) and names_files(x))
    return [each for each in others if len(first_rows(each)[0]) >= width]


def _is_sorted(folder: Path) -> bool:
    return any(each.is_dir() for each in _entries(folder))


def tables_in(folder: Path) -> list[Path]:
    """The data files directly in a folder."""
    return [Path(each) for each in _entries(folder) if each.name.lower().endswith(SUFFIXES)]


def index_tables(folder: Path) -> list[Path]:
    """The tables that can describe the recordings of a folder."""
    folders = [folder]
    if folder.resolve().name.lower() in (*PARTS, "audio"):
        folders.append(folder.resolve().parent)
    folders += [
        Path(each) for one in folders for each in _entries(one) if each.name.lower() in INDEXES
    ]
    files = (Path(x) for each in folders for x in _entries(each) if x.name.lower().endswith(LISTS))
    found = [each for each in files if each.is_file()]
    # Among many captures, only a name tells a table of labels.
    named = re.compile("(?i)label|meta|index|list|annot|train|test|val")
    return sorted(found, key=lambda x: x.parent == folder and not named.search(x.name))[:TABLES_MAX]


def lists_in(folder: Path) -> list[Path]:
    """Those of `index_tables` that evidently name files or folders."""
    return [x for x in index_tables(folder) if names_files(x) or names_folders(x)]


def _is_capture(path: Path) -> bool:
    if path.stem.lower() in NO_CAPTURES or path.parent.name.lower() in INDEXES:
        return False
    if path.suffix.lower() in CAPTURES:
        return True
    return _is_numbers(path)


def _is_numbers(path: Path) -> bool:
    """Whether a file has lines of numbers."""
    with suppress(OSError):
        if path.is_file() and not path.name.lower().endswith(UNFINISHED) and not is_media(path):
            with path.open("rb") as file:
                lines = file.read(4096).splitlines()[-9:-1]
            return len(lines) == 8 and bool(re.fullmatch(rb"[-+.\deE,;\s]{8,}", b"".join(lines)))
    return False


def _names(table: Path, files: list[Path]) -> bool:
    """Whether the start of a table has the name of one of the files."""
    try:
        with table.open("rb") as file:
            start = file.read(2**17).replace(b"\0", b"")  # also UTF-16
    except OSError as error:
        raise unreadable(table, error) from None
    names = (each.stem if len(each.stem) > 5 else each.name for each in files[:100])
    return any(os.fsencode(name) in start for name in names)


def _entries(folder: Path) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(folder) as entries:
            found = [each for each in entries if not each.name.startswith(HIDDEN)]
    except NotADirectoryError, FileNotFoundError:
        return []
    except OSError as error:
        if folder.name == "lost+found":
            return []
        raise DataError(f"cannot read {folder}: {error.strerror}; check its rights") from None
    return sorted(found, key=lambda each: each.name)


def _walk(folder: Path, above: tuple[Path, ...] = ()) -> Iterator[Path]:
    """All files. Links are followed, unless they lead in a circle."""
    if len(above) > DEPTH_MAX or folder.resolve() in above:
        return
    for entry in _entries(folder):
        if os.path.isdir(entry):
            yield from _walk(Path(entry), (*above, folder.resolve()))
        elif os.path.isfile(entry) or not os.path.exists(entry):  # a pipe would block
            yield Path(entry)
