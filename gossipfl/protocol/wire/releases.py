"""Messages about releases, see `gossipfl.cluster.releases`.

Releases of models, settings, courses and groups have separate numbers. Only models have parts.
"""

from attrs import field, frozen
from attrs.validators import instance_of

from gossipfl.protocol.wire.fields import integer, octets, tuple_of

# Subjects.
MODEL = 0
SETTINGS = 1
COURSE = 2
GROUPS = 3
SUBJECT_MAX = GROUPS
# A course lists the keys of all its members. Other releases are below 2 KiB.
RELEASE_MAX = 64 * 1024
REPORT_MAX = 1024
REPORTS_MAX = 64
DIGESTS_MAX = 1024
PART_MAX = 64 * 1024  # see `part_bytes` in `gossipfl.cluster.releases.release`
WANTED_MAX = 8
_NUMBER_MAX = 2**32 - 1
_INDEX_MAX = 63
# A `KnownRelease` with this number is a question: every node answers a higher number with its own.
QUESTION = _NUMBER_MAX


@frozen
class KnownRelease:
    """The newest release that the sender knows.

    number: its number, or 0. whole: whether the sender has the complete model.
    adopted: number of the release that the sender's model has adopted, or 0.
    digests: digests of the reports that the sender has; empty if they were sent before.
    """

    number: int = field(validator=integer(0, _NUMBER_MAX))
    whole: bool = field(validator=instance_of(bool))
    adopted: int = field(validator=integer(0, _NUMBER_MAX))
    digests: tuple[bytes, ...] = field(validator=tuple_of(octets(8, 8), DIGESTS_MAX))
    subject: int = field(default=MODEL, validator=integer(0, SUBJECT_MAX))


@frozen
class ReleaseUpdate:
    """A signed release that the receiver lacks, or nothing; and reports about release `number`."""

    number: int = field(validator=integer(1, _NUMBER_MAX))
    signed: bytes = field(validator=octets(0, RELEASE_MAX))
    reports: tuple[bytes, ...] = field(validator=tuple_of(octets(1, REPORT_MAX), REPORTS_MAX))
    subject: int = field(default=MODEL, validator=integer(0, SUBJECT_MAX))


@frozen
class PartsWanted:
    """Requests these parts of the model of release `number`."""

    number: int = field(validator=integer(1, _NUMBER_MAX))
    indices: tuple[int, ...] = field(validator=tuple_of(integer(0, _INDEX_MAX), WANTED_MAX))


@frozen
class ReleasePart:
    """One part of the model of release `number`."""

    number: int = field(validator=integer(1, _NUMBER_MAX))
    index: int = field(validator=integer(0, _INDEX_MAX))
    body: bytes = field(validator=octets(1, PART_MAX))


ReleaseMessage = KnownRelease | ReleaseUpdate | PartsWanted | ReleasePart
