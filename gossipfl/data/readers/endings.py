"""The kinds of data files, by the endings of their names."""

from pathlib import Path
from typing import Final

from attrs import frozen


@frozen(kw_only=True)
class Kind:
    """A kind of data file.

    reader: MODULE:FUNCTION of a function like `read_text`, or "" for arrays without column names.
    in_folders: whether such files are used in a folder. A file that is named explicitly always is.
    package, extra: the optional dependency that reads it, and the extra that installs this.
    """

    endings: tuple[str, ...]
    reader: str = ""
    in_folders: bool = False
    package: str = ""
    extra: str = ""


# Files with any other ending are text as well.
TEXT: Final = Kind(
    endings=(".csv", ".tsv", ".jsonl", ".ndjson"),
    reader="gossipfl.data.readers.text.reader:read_text",
    in_folders=True,
)
ARRAYS: Final = Kind(endings=(".npz",), in_folders=True)
# These only get a remedy: libsndfile cannot read them.
OTHER_AUDIO: Final = (".m4a", ".aac", ".wma", ".webm", ".amr", ".3gp")
AUDIO: Final = Kind(
    endings=(
        *(".wav", ".wave", ".bwf", ".rf64", ".w64", ".flac", ".ogg", ".oga", ".opus", ".mp3"),
        *(".aif", ".aiff", ".aifc", ".au", ".caf", *OTHER_AUDIO),
    )
)
DECODED_PICTURES: Final = (".jpg", ".jpeg", ".jfif", ".png", ".webp", ".bmp")
# The decoder refuses these with a remedy. Otherwise they would be left out in silence.
OTHER_PICTURES: Final = (".heic", ".heif", ".avif", ".gif", ".tif", ".tiff", ".jxl", ".pgm", ".ppm")
PICTURES: Final = Kind(endings=(*DECODED_PICTURES, *OTHER_PICTURES))
PACKED: Final = (".gz", ".bz2", ".xz", ".zst", ".zip")
KINDS: Final = (
    TEXT,
    Kind(
        endings=(".xlsx", ".xlsm"),
        reader="gossipfl.data.readers.workbook:read_workbook",
        package="openpyxl",
        extra="excel",
    ),
    Kind(endings=(".ods",), reader="gossipfl.data.readers.workbook:read_workbook"),
    Kind(
        endings=(".parquet",),
        reader="gossipfl.data.readers.parquet_source:read_parquet_table",
        in_folders=True,
        package="pyarrow",
        extra="parquet",
    ),
    ARRAYS,
    AUDIO,
    PICTURES,
    Kind(endings=PACKED, reader="gossipfl.data.readers.packed:read_packed"),
)
SUFFIXES: Final = tuple(ending for kind in KINDS if kind.in_folders for ending in kind.endings)
# Read in a folder that has none of those. Beside tables, they are usually settings or reports.
EXPORTS: Final = (".json", ".xlsx", ".ods")
JSON: Final = (".json", ".jsonl", ".ndjson")
_BINARY: Final = (".npy", ".mat", ".xls", ".h5", ".feather", ".db", ".sqlite", ".raw", ".pcm")
# The name of a temporary folder with numbered links to several files begins with this.
LINKS: Final = "gossipfl-files-"


def kind_of(path: Path) -> Kind:
    ending = path.suffix.lower()
    return next((kind for kind in KINDS if ending in kind.endings), TEXT)


def is_npz(path: Path) -> bool:
    """Whether a file is a NumPy archive."""
    return kind_of(path) is ARRAYS


def is_audio(path: Path) -> bool:
    """Whether a file has the ending of an audio file."""
    return kind_of(path) is AUDIO


def is_picture(path: Path) -> bool:
    """Whether a file has the ending of a picture."""
    return kind_of(path) is PICTURES


def is_media(path: Path) -> bool:
    """Whether a file has sound or a picture, and so no columns."""
    return kind_of(path) in (AUDIO, PICTURES)


def is_text(path: Path) -> bool:
    """Whether a file is plain text, so that rows can be appended to it."""
    return kind_of(path) is TEXT


def names_other_format(path: Path, *, as_json: bool = False) -> bool:
    """Whether other programs would not read a file of this name as CSV, or as JSON lines."""
    ending = path.suffix.lower()
    return not is_text(path) or ending in _BINARY or (not as_json and ending in (*JSON, ".tsv"))
