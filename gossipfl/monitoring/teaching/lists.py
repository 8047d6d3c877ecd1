"""The signed lists of words and signatures, one for each device that teaches. It does no I/O.

A list contains its author's certificate, so any member can pass it on. A higher edition replaces a
lower one. An empty list remains, so that a device that was away cannot bring back the one before.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final

from attrs import field, frozen

from gossipfl.common.vocabulary.names import key_of
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.membership.records import Id, id_of, open_statement
from gossipfl.protocol.security.certificates import Certificate
from gossipfl.protocol.security.fields import check_size, check_whole, pack, unpack, whole
from gossipfl.protocol.wire.teaching import EDITION_MAX, LIST_MAX, LISTS_MAX
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.tasks.teaching.labels import NORMAL
from gossipfl.tasks.teaching.words import is_word

KIND: Final = "words"
LESSONS_MAX: Final = 100
# Bytes of the lessons of one list. The rest is for the certificate and the signature.
BODY_MAX: Final = LIST_MAX - 1024

# The number of a label, its word, and its signature.
Lesson = tuple[int, str, bytes]


def _check_lessons(_: object, __: object, lessons: tuple[Lesson, ...]) -> None:
    if type(lessons) is not tuple or len(lessons) > LESSONS_MAX:
        raise ConfigError(f"at most {LESSONS_MAX} lessons are allowed")
    for lesson in lessons:
        if type(lesson) is not tuple or len(lesson) != 3 or type(lesson[1]) is not str:
            raise ConfigError("a lesson is a number, a word and a signature")
        check_whole("the number of a label", lesson[0], 1, EDITION_MAX)
        check_size("a signature", lesson[2], 1, BODY_MAX)


@frozen
class Edition:
    """What a device signs."""

    number: int = field(validator=whole(1, EDITION_MAX))
    lessons: tuple[Lesson, ...] = field(validator=_check_lessons)


@frozen
class WordList:
    """A list with a valid signature.

    lessons: without words that this device cannot show. Its author can know a later Unicode.
    """

    author: Certificate
    edition: int
    lessons: tuple[Lesson, ...]
    signed: bytes = field(repr=False)

    @property
    def id(self) -> Id:
        """The member id of its author."""
        return id_of(self.author.public_key)


def choose_lessons(lessons: Iterable[Lesson]) -> tuple[Lesson, ...]:
    """Those that fit into a list: the newest of each word, then the second newest, and so on."""
    seen: Counter[str] = Counter()
    ranked = []
    for lesson in sorted(lessons, reverse=True):
        seen[key := key_of(lesson[1])] += 1
        ranked.append((seen[key], lesson))
    chosen = []
    size = 0
    for _, lesson in sorted(ranked, key=lambda each: each[0])[:LESSONS_MAX]:
        if (size := size + len(pack(*lesson))) <= BODY_MAX:
            chosen.append(lesson)
    return tuple(sorted(chosen))


class Lists:
    """The newest list of each member. Of too many, those of the members admitted first remain."""

    def __init__(self, credentials: DeviceCredentials, stored: Iterable[bytes]) -> None:
        """stored: signed lists. Damaged ones and those of another cluster are skipped."""
        self._credentials = credentials
        self._own_id = id_of(credentials.certificate.public_key)
        self._by_id: dict[Id, WordList] = {}
        for signed in stored:
            with suppress(Untrusted):
                self.take(signed)

    def __iter__(self) -> Iterator[WordList]:
        """In the order in which their authors were admitted."""
        return iter(sorted(self._by_id.values(), key=lambda each: (each.author.serial, each.id)))

    def __len__(self) -> int:
        return len(self._by_id)

    @property
    def own(self) -> WordList | None:
        """This device's list."""
        return self.get(self._own_id)

    def get(self, member: Id) -> WordList | None:
        """The list of a member."""
        return self._by_id.get(member)

    def uses(self) -> list[tuple[str, str]]:
        """The name of the author and the word of each lesson of other devices."""
        others = (each for each in self if each.id != self._own_id)
        return [(each.author.name, word) for each in others for _, word, _ in each.lessons]

    def lacks(self, member: Id, edition: int) -> bool:
        """Whether this edition is newer than the one here."""
        known = self.get(member)
        return known is None or known.edition < edition

    def take(self, signed: bytes) -> bool:
        """Returns whether the list is kept. Raises Untrusted unless a member has signed it.

        The certificate may have expired: a device that is off for good has still taught its words.
        """
        author, body = open_statement(KIND, signed, self._credentials.read_certificate, LIST_MAX)
        edition = unpack("a list of words", body, Edition, ("number", "lessons"))
        lessons = tuple(each for each in edition.lessons if is_word(each[1]) and each[1] != NORMAL)
        found = WordList(author, edition.number, lessons, signed)
        is_excluded = self._is_revoked(found) or author.only_watches
        if is_excluded or not self.lacks(found.id, found.edition):
            return False
        self._by_id[found.id] = found
        if len(self) > LISTS_MAX:
            del self._by_id[[each.id for each in self if each.id != self._own_id][-1]]
        return found.id in self._by_id

    def sign(self, edition: int, lessons: tuple[Lesson, ...]) -> bool:
        """Make these this device's lessons. Returns whether they differ from those before.

        edition: the least one to use.
        """
        own = self.own
        if lessons == (own.lessons if own else ()):
            return False
        edition = min(max(edition, own.edition + 1 if own else 1), EDITION_MAX)
        return self.take(self._credentials.sign_statement(KIND, Edition(edition, lessons)))

    def drop_revoked(self) -> bool:
        """Returns whether there was a list of a revoked device."""
        revoked = [each.id for each in self._by_id.values() if self._is_revoked(each)]
        for member in revoked:
            del self._by_id[member]
        return bool(revoked)

    def _is_revoked(self, found: WordList) -> bool:
        return found.author.serial in self._credentials.revocations.serials
