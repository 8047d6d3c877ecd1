"""Messages that spread the signed lists of words, see `gossipfl.monitoring.teaching.lists`."""

from typing import Final

from attrs import field, frozen

from gossipfl.protocol.wire.fields import integer, octets, pair_of, tuple_of

LISTS_MAX: Final = 256
LIST_MAX: Final = 32 * 1024
EDITION_MAX: Final = 2**62
_MEMBER: Final = octets(8, 8)


@frozen
class KnownWords:
    """(member id, edition) of lists that the sender has."""

    editions: tuple[tuple[bytes, int], ...] = field(
        validator=tuple_of(pair_of(_MEMBER, integer(0, EDITION_MAX)), LISTS_MAX)
    )


@frozen
class WordsWanted:
    """Requests the lists of these members, which the receiver has announced."""

    members: tuple[bytes, ...] = field(validator=tuple_of(_MEMBER, LISTS_MAX))


@frozen
class WordsUpdate:
    """The signed list of one member."""

    signed: bytes = field(validator=octets(1, LIST_MAX))
