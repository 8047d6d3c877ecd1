"""The chain shows which terms were in force, and any change of an entry is found."""

import attrs
import pytest

from gossipfl.fleet.audit.chain import (
    ENTRY_S,
    SPANS_MAX,
    ChainEntry,
    decode,
    encode,
    extend,
    fold,
)
from gossipfl.fleet.audit.trail import NO_HASH, Terms, Trail, hash_of
from gossipfl.fleet.audit.verification import Stored, verify

TERMS = Terms(manifest="ab" * 16, release=0, settings=0, privacy="", version="1")
START_S = 1_800_000_000


def trail(hour, *, run=b"run", **terms):
    return Trail(
        run=run,
        time_s=START_S + int(hour * ENTRY_S),
        rounds=int(hour * 100),
        trace=hash_of(b"%g" % hour),
        terms=attrs.evolve(TERMS, **terms),
    )


def grow(*trails):
    """The entries after these checkpoints, each with a new model."""
    entries, model = [], NO_HASH
    for number, each in enumerate(trails):
        last = entries[-1] if entries else None
        entry = extend(last, None, each, model)
        model = hash_of(b"%d" % number)
        if last is not None and entry.number == last.number:
            entries.pop()
        entries.append(attrs.evolve(entry, model=model))
    return entries


def stored(entries, history=None):
    rows = [(each.number, encode(each)) for each in entries]
    packed = None if history is None else encode(history)
    return Stored(entries=rows, history=packed, model=entries[-1].model)


def problems(entries, history=None):
    return [each.text for each in verify(stored(entries, history)).problems]


def test_an_entry_ends_after_an_hour_a_restart_or_a_change_of_terms():
    entries = grow(
        *(trail(hour / 4) for hour in range(5)),  # the last one is an hour after the first
        trail(1.25, run=b"other"),
        trail(1.5, run=b"other", release=3),
        trail(1.75, run=b"other", release=3),
    )
    assert [each.span.last_round for each in entries] == [75, 100, 125, 175]
    report = verify(stored(entries))
    assert not report.problems
    assert [(span.terms.release, span.last_round) for span in report.spans] == [(0, 125), (3, 175)]


def test_each_changed_byte_is_found():
    entries = grow(*map(trail, range(4)))
    rows = [(each.number, encode(each)) for each in entries]
    data = rows[1][1]
    for place in range(len(data)):
        changed = data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :]
        found = verify(
            Stored(entries=[rows[0], (2, changed), *rows[2:]], history=None, model=NO_HASH)
        )
        assert any(each.entry in (1, 2, 3) for each in found.problems), place


def test_problems_name_the_entry():
    entries = grow(*map(trail, range(5)))
    assert problems(entries) == []
    span = attrs.evolve(entries[1].span, terms=attrs.evolve(TERMS, release=9))
    changed = [entries[0], attrs.evolve(entries[1], span=span), *entries[2:]]
    assert problems(changed) == ["entry 2 was changed after entry 3 had begun"]
    assert problems([*entries[:1], *entries[2:]]) == ["entry 2 is missing"]
    assert problems([*entries[:1], *entries[3:]]) == ["entries 2 to 3 are missing"]
    assert problems(entries[2:]) == ["entries 1 to 2 are missing"]


def test_a_model_from_elsewhere_is_found():
    entries = grow(trail(0), trail(1))
    report = verify(attrs.evolve(stored(entries), model=hash_of(b"other")))
    assert "stored model is not the one" in report.problems[0].text
    after = extend(entries[-1], None, trail(2), hash_of(b"other"))
    assert "changed between entries 2 and 3" in problems([*entries, after])[0]


def test_folded_entries_leave_their_terms_and_stay_protected():
    entries = grow(*(trail(hour, release=hour // 3) for hour in range(9)))
    history = fold(None, entries[:5])
    marked = attrs.evolve(entries[-1], history=history.digest)
    kept = [*entries[5:-1], marked]
    report = verify(stored(kept, history))
    assert not report.problems
    assert [span.terms.release for span in report.spans] == [0, 1, 2]
    assert report.spans[0].first_s == START_S
    span = attrs.evolve(history.spans[0], first_round=7)
    forged = attrs.evolve(history, spans=(span, *history.spans[1:]))
    assert problems(kept, forged) == ["the summary of older entries was changed"]
    assert "the summary of older entries is missing" in problems(kept)


def test_the_history_is_limited():
    entries = grow(*(trail(hour, release=hour) for hour in range(SPANS_MAX + 9)))
    assert len(fold(None, entries).spans) == SPANS_MAX


def test_a_noted_hash_is_found_by_its_first_digits():
    entries = grow(*map(trail, range(3)))
    report = verify(stored(entries))
    assert report.find(entries[1].hash.hex()[:8]) == entries[1]
    assert report.find("0" * 64) is None


@pytest.mark.parametrize(
    "data", [b"", b"\x00", b"\x91\x01", b"\xc1", encode(grow(trail(0))[0])[:-1]]
)
def test_damaged_bytes_are_refused(data):
    with pytest.raises(ValueError, match="it "):
        decode(ChainEntry, data)


def test_an_entry_covers_all_rounds_since_the_one_before():
    """The first checkpoint of a run comes after several rounds."""
    first = extend(None, None, attrs.evolve(trail(0), rounds=10), NO_HASH)
    assert (first.span.first_round, first.span.last_round) == (1, 10)
    later = attrs.evolve(trail(2), rounds=30)
    assert extend(first, None, later, first.model).span.first_round == 11
    assert extend(None, fold(None, [first]), later, first.model).span.first_round == 11
    # The rounds before the chain are unknown.
    assert extend(None, None, later, hash_of(b"model")).span.first_round == 30
