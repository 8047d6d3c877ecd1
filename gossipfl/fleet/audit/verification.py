"""Verifies a chain, and names what does not fit."""

from collections.abc import Iterator, Sequence

from attrs import frozen

from gossipfl.fleet.audit.chain import ChainEntry, History, Span, decode, fold
from gossipfl.fleet.audit.trail import NO_HASH


@frozen(kw_only=True)
class Stored:
    """A chain as it is stored.

    entries: (number, bytes), in order.  history: of folded entries; None if there are none.
    model: hash of the stored model, or NO_HASH.
    """

    entries: Sequence[tuple[int, bytes]]
    history: bytes | None
    model: bytes


@frozen(kw_only=True)
class Problem:
    """Something that does not verify.  entry: its number; 0: the history of folded entries."""

    entry: int
    text: str


@frozen(kw_only=True)
class VerifiedChain:
    """The result of a verification.

    entries: those that can be read. spans: all known rounds, joined where the terms are equal.
    """

    entries: tuple[ChainEntry, ...]
    spans: tuple[Span, ...]
    history: History | None
    problems: tuple[Problem, ...]

    def find(self, noted: str) -> ChainEntry | None:
        """The entry whose hash begins with these hexadecimal digits."""
        return next((each for each in self.entries if each.hash.hex().startswith(noted)), None)


def verify(stored: Stored) -> VerifiedChain:
    """Checks each entry against the one before it, and the last one against the model."""
    problems: list[Problem] = []
    history = None
    if stored.history is not None:
        try:
            history = decode(History, stored.history)
        except ValueError as error:
            problems.append(Problem(entry=0, text=f"the summary of older entries: {error}"))
    entries = []
    for number, data in stored.entries:
        try:
            entry = decode(ChainEntry, data)
        except ValueError as error:
            problems.append(Problem(entry=number, text=f"entry {number} was changed: {error}"))
            continue
        entries.append(entry)
        if entry.number != number:
            text = f"entry {number} was changed: it has the number {entry.number}"
            problems.append(Problem(entry=number, text=text))
    problems += _check_links(history, entries)
    problems += _check_history(stored, history, entries)
    if entries and entries[-1].model != stored.model:
        text = f"the stored model is not the one of the last entry, {entries[-1].number}"
        problems.append(Problem(entry=entries[-1].number, text=text))
    spans = fold(history, entries).spans if entries else history.spans if history else ()
    return VerifiedChain(
        entries=tuple(entries), spans=spans, history=history, problems=tuple(problems)
    )


def _check_links(history: History | None, entries: Sequence[ChainEntry]) -> Iterator[Problem]:
    before: ChainEntry | History | None = history
    for entry in entries:
        number = 0 if before is None else before.number
        if entry.number != number + 1:
            first, last = number + 1, entry.number - 1
            text = f"entries {first} to {last} are missing" if first < last else ""
            text = text or (
                f"entry {first} is missing" if first == last else "entries are in disorder"
            )
            yield Problem(entry=entry.number, text=text)
        elif entry.before != (NO_HASH if before is None else before.hash):
            text = f"entry {number} was changed after entry {entry.number} had begun"
            yield Problem(entry=number, text=text)
        elif before is not None and entry.found != before.model:
            text = (
                f"the model changed between entries {number} and {entry.number}: its file was "
                "edited, or a version of gossipfl without this chain ran"
            )
            yield Problem(entry=entry.number, text=text)
        before = entry


def _check_history(
    stored: Stored, history: History | None, entries: Sequence[ChainEntry]
) -> Iterator[Problem]:
    known = next((each.history for each in reversed(entries) if each.history != NO_HASH), None)
    if stored.history is None:
        if known is not None:
            yield Problem(entry=0, text="the summary of older entries is missing")
    elif history is not None and history.digest != known:
        yield Problem(entry=0, text="the summary of older entries was changed")
