"""What the first files of a device or a model have shown about their format.

Later files are read alike, even if they leave it open whether 1.512 is 1512.
"""

from collections.abc import Iterable
from typing import Final, Literal

import attrs
import msgpack
from attrs.validators import max_len

from gossipfl.common.conversion import Reader
from gossipfl.data.cells.words import clean_text

NAMES_MAX: Final = 4096
# Headers of different logs in one folder.
HEADERS_MAX: Final = 16
STEPS_MAX: Final = 256
SOURCES_MAX: Final = 8


class OtherStep(str):
    """A note that a file's rows are not as far apart as the model expects."""

    __slots__ = ()


class Converted(str):
    """A note that a column was converted between two stated units. It is no warning in Python."""

    __slots__ = ()


class Doubt(str):
    """A note on a guess that changes results, or on a file that contradicts earlier ones.

    Commands that print only results show it as well.
    """

    __slots__ = ()


def doubts(notes: Iterable[str]) -> list[str]:
    """The notes that matter to a user who only wants results."""
    return [note for note in notes if isinstance(note, Doubt)]


@attrs.frozen
class Header:
    """The column names of a text file, for logs that go on without them.

    file: name of the last file that had them.
    """

    file: str
    separator: str
    names: tuple[str, ...] = attrs.field(validator=max_len(NAMES_MAX))


@attrs.frozen
class Step:
    """A lasting change of a column's level, as after the replacement of a sensor.

    column: its name in the cluster.  since_s: time of the first changed row, as in the file.
    size: by how much the readings are higher since then.
    """

    column: str
    since_s: float
    size: float


@attrs.frozen(kw_only=True)
class KnownFormat:
    """The facts that are stored on the device or in the model's file. None and () mean unknown.

    decimal: decimal mark.
    whole: columns of whole numbers, in which 1.512 is 1512 whatever the decimal mark is.
    day_first: whether 3/4/2025 is in April.
    time_zone: the local time.
    units: pairs of a column and the unit of its numbers.
    codes: pairs of a column and a number that stands for its missing readings.
    input_codes: those of a model's inputs and those of `--missing`, by the cluster's names.
    lesson_codes: the same for well-known codes in lessons. They can be real readings.
    steps: are subtracted from the inputs of the model. Only files of releases up to 0.7 have any.
    sources: words in the paths of all recordings of the training, such as Accelerometer.
    texts: those of the device's own rows that the model has under opaque names.
    """

    decimal: Literal[".", ","] | None = None
    whole: tuple[str, ...] = attrs.field(default=(), validator=max_len(NAMES_MAX))
    day_first: bool | None = None
    time_zone: str | None = None
    units: tuple[tuple[str, str], ...] = attrs.field(default=(), validator=max_len(NAMES_MAX))
    codes: tuple[tuple[str, float], ...] = attrs.field(default=(), validator=max_len(NAMES_MAX))
    headers: tuple[Header, ...] = attrs.field(default=(), validator=max_len(HEADERS_MAX))
    steps: tuple[Step, ...] = attrs.field(default=(), validator=max_len(STEPS_MAX))
    sources: tuple[str, ...] = attrs.field(default=(), validator=max_len(SOURCES_MAX))
    texts: tuple[str, ...] = attrs.field(default=(), validator=max_len(NAMES_MAX))
    input_codes: tuple[tuple[str, float], ...] = attrs.field(
        default=(), validator=max_len(NAMES_MAX)
    )
    lesson_codes: tuple[tuple[str, float], ...] = attrs.field(
        default=(), validator=max_len(NAMES_MAX)
    )

    def then(self, later: KnownFormat) -> KnownFormat:
        """These facts, and those that only a later file has shown."""
        shown = {(each.separator, each.names) for each in later.headers}
        headers = [each for each in self.headers if (each.separator, each.names) not in shown]
        return KnownFormat(
            decimal=self.decimal or later.decimal,
            whole=tuple(dict.fromkeys((*self.whole, *later.whole)))[:NAMES_MAX],
            day_first=later.day_first if self.day_first is None else self.day_first,
            time_zone=self.time_zone or later.time_zone,
            units=tuple((dict(later.units) | dict(self.units)).items())[:NAMES_MAX],
            codes=tuple(dict.fromkeys((*self.codes, *later.codes)))[:NAMES_MAX],
            headers=(*headers, *later.headers)[-HEADERS_MAX:],  # the latest one is the last
            steps=tuple(dict.fromkeys((*self.steps, *later.steps)))[:STEPS_MAX],
            sources=self.sources or later.sources,
            texts=tuple(dict.fromkeys((*self.texts, *later.texts)))[:NAMES_MAX],
            input_codes=later.input_codes or self.input_codes,
            lesson_codes=tuple(dict.fromkeys(self.lesson_codes + later.lesson_codes))[:NAMES_MAX],
        )

    def encode(self) -> bytes:
        known = attrs.asdict(self, filter=lambda _, value: value not in (None, ()))
        return bytes(msgpack.packb(known))


NOTHING_KNOWN: Final = KnownFormat()


def decode_known(packed: bytes) -> KnownFormat:
    """The reverse of `encode`, without facts that only later releases know. Raises ValueError."""
    try:
        return _READER.read(KnownFormat, msgpack.unpackb(packed))
    except ValueError, TypeError:
        raise ValueError("not a known format") from None


def _text(value: object) -> str:
    if not isinstance(value, str):
        raise TypeError("not a text")
    return value if value.isspace() else clean_text(value)  # a separator can be a tab


_READER: Final = Reader({str: _text})
