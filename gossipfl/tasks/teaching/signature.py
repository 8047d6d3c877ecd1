"""How a labelled stretch departs from normal: the only thing about a label's rows that is sent.

A pattern that mainly calms one column also fits if that column is stuck. A coarser sensor stops
altogether. Signatures of release 0.4 describe frozen sensors in this way, and have the same format.
"""

import hashlib
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
from attrs import frozen

from gossipfl.common.arrays import stretches
from gossipfl.data.streaming.curves import Curves
from gossipfl.errors import DataError
from gossipfl.tasks.teaching.baseline import (
    COLUMNS_MAX,
    DEPARTURE_MAX,
    HISTORY_ROWS_MIN,
    Baseline,
    Normal,
    select,
)
from gossipfl.tasks.teaching.matching import MEMORY, PROOF, Space, Template, steadiness
from gossipfl.tasks.teaching.usual import usual_peak, usual_size
from gossipfl.tasks.teaching.windows import (
    BLOCKS,
    RESIDUAL,
    ROUGHNESS,
    SPANS_S,
    TRAITS,
    Flags,
    Floats,
)

# Departures are rounded to multiples of this.
GRAIN: Final = 0.5
DIRECTIONS_MAX: Final = 6
# A direction needs this share of the first one's variance.
DIRECTION_MIN: Final = 0.05
# A roughness that departs this far is that of a stuck reading.
STUCK_MIN: Final = 0.75 * DEPARTURE_MAX
_VERSION: Final = 3
_KEY_BYTES: Final = 4
SIGNATURE_BYTES_MAX: Final = 4 + COLUMNS_MAX * (_KEY_BYTES + (1 + DIRECTIONS_MAX) * len(TRAITS))
# The longest windows that fit twice into a label are tried. The shortest of them is taken that
# recognises this share of what the best one does: it gives the word soonest, and ends it soonest.
SPANS_TRIED: Final = 4
ENOUGH: Final = 0.75
# Windows reach beyond a fault, so long ones seem to cover more of a wide label. This number of
# them is discounted.
SMEAR: Final = 6
# A label swings if its levels are less steady than this, in the share SWINGING of its windows.
STEADINESS_MAX: Final = 0.5
SWINGING: Final = 0.1
# A swinging pattern also fits the opposite fault. So it must recognise this multiple of what the
# steady one does.
BETTER: Final = 1.2
# A fault is followed beyond both ends of its label, for this multiple of the label's length.
FURTHER: Final = 2
# A pattern must be this multiple of what normal stretches of its length reach by chance.
BEYOND_CHANCE: Final = 1.3


class TeachesNothing(DataError):
    """A stretch gives no signature. The message says why, with the remedy."""


def _key(name: str) -> bytes:
    return hashlib.sha256(name.encode(errors="replace")).digest()[:_KEY_BYTES]


@frozen
class Pattern:
    """The departures of one fault in windows of one length.

    span_s: the length of the windows in which the fault shows, one of SPANS_S.
    swings: the number of directions in which the fault swings both ways, or 0 if it is steady.
    grains: i8[directions, columns, TRAITS], the departures in GRAINs.
    """

    span_s: int
    swings: int
    grains: bytes

    @classmethod
    def of(cls, span_s: int, swings: int, departures: Floats) -> Pattern:
        grains = np.round(departures.clip(-DEPARTURE_MAX, DEPARTURE_MAX) / GRAIN)
        return cls(span_s, swings, grains.astype(np.int8).tobytes())

    @property
    def departures(self) -> Floats:
        grains = np.frombuffer(self.grains, np.int8)
        return GRAIN * grains.reshape(max(self.swings, 1), -1, len(TRAITS))

    def variants(self) -> Iterator[Pattern]:
        """Yield this pattern and, if it mainly calms one column, that of the column being stuck.

        A coarser sensor then stops altogether.
        """
        yield self
        departures = self.departures[0]
        column = departures[:, ROUGHNESS].argmin()
        calm = -departures[column, ROUGHNESS]
        mainly_calms = calm > 0 and calm == np.abs(departures).max()
        if not self.swings and mainly_calms and calm < STUCK_MIN:
            departures[:, RESIDUAL] = 0
            departures[column, ROUGHNESS] = -DEPARTURE_MAX
            yield Pattern.of(self.span_s, 0, departures)


@frozen
class Signature:
    """The patterns of one labelled fault, with the columns that they refer to.

    keys: for each column, four bytes of the hash of its name.
    patterns: a steady one, one that swings, or both.
    """

    keys: tuple[bytes, ...]
    patterns: tuple[Pattern, ...]

    @classmethod
    def steady(cls, names: Sequence[str], departures: Floats) -> Signature:
        """Make a signature of one steady pattern, from its departures f64[names * TRAITS]."""
        return cls(tuple(map(_key, names)), (Pattern.of(SPANS_S[0], 0, departures),))

    def encode(self) -> bytes:
        """The signature in at most SIGNATURE_BYTES_MAX bytes.

        They are the version, the number of columns, the keys, and the patterns. One byte before the
        grains of each pattern has its span and its swings.
        """
        parts = [bytes([_VERSION, len(self.keys)]), *self.keys]
        for pattern in self.patterns:
            head = SPANS_S.index(pattern.span_s) + len(SPANS_S) * pattern.swings
            parts.append(bytes([head]) + pattern.grains)
        return b"".join(parts)

    @classmethod
    def decode(cls, data: bytes) -> Signature:
        """Read a signature. Raises ValueError unless `encode` can have made these bytes."""
        if not 2 < len(data) <= SIGNATURE_BYTES_MAX:
            raise ValueError(f"a signature cannot have {len(data)} bytes")
        version, columns = data[:2]
        if version != _VERSION or not 0 < columns <= COLUMNS_MAX:
            raise ValueError("a signature has an unknown version or number of columns")
        keys_end = 2 + columns * _KEY_BYTES
        keys = tuple(data[start : start + _KEY_BYTES] for start in range(2, keys_end, _KEY_BYTES))
        patterns = tuple(_decode_patterns(data[keys_end:], columns))
        swinging = [pattern.swings > 0 for pattern in patterns]
        if swinging not in ([False], [True], [False, True]):
            raise ValueError("a signature has no pattern, or too many")
        if len(set(keys)) < len(keys):
            raise ValueError("a signature has a column twice")
        return cls(keys, patterns)

    def arrange(self, pattern: Pattern, names: Sequence[str]) -> Floats:
        """A pattern's departures in the columns of these names, f64[directions, names * TRAITS].

        They are NaN in columns that the signature lacks.
        """
        place_of = {key: place for place, key in enumerate(self.keys)}
        # Place -1 is an added column of NaN.
        padded = np.pad(pattern.departures, ((0, 0), (0, 1), (0, 0)), constant_values=np.nan)
        places = [place_of.get(_key(name), -1) for name in names]
        return padded[:, places].reshape(len(padded), -1)


def _decode_patterns(data: bytes, columns: int) -> Iterator[Pattern]:
    """Read the patterns that follow the keys of a signature. Raises ValueError."""
    direction_bytes = columns * len(TRAITS)
    start = 0
    while start < len(data):
        swings, span = divmod(data[start], len(SPANS_S))
        end = start + 1 + max(swings, 1) * direction_bytes
        if swings > DIRECTIONS_MAX or end > len(data):
            raise ValueError("a signature has an incomplete pattern")
        pattern = Pattern(SPANS_S[span], swings, data[start + 1 : end])
        if not 0 < np.abs(pattern.departures).max() <= DEPARTURE_MAX:
            raise ValueError("a signature has departures out of range")
        yield pattern
        start = end


def make_signature(curves: Curves, baseline: Baseline, since_s: float, until_s: float) -> Signature:
    """Describe how a labelled stretch departs from normal. Raises TeachesNothing.

    baseline: of the same machine, without this stretch.
    """
    curves = select(curves, baseline.names)
    marked = curves.between(since_s, until_s)
    if not np.isfinite(marked.values).any():
        raise TeachesNothing("the machine has no rows in this stretch; check the times")
    # The fault can have begun before its label, and can outlast it.
    length_s = until_s - since_s
    further_s = FURTHER * length_s
    baseline = baseline.without((since_s - further_s, until_s + further_s))
    fitting_s = [span_s for span_s in baseline.spans_s if 2 * span_s <= length_s]
    spans_s = fitting_s[-SPANS_TRIED:] or baseline.spans_s[:1]

    candidates: list[tuple[float, Pattern]] = []
    is_known = np.zeros(len(baseline.names), np.bool_)
    for normal in filter(None, map(baseline.normal, spans_s)):
        is_known |= normal.gauge.is_known[:: len(TRAITS)]
        span_s = normal.gauge.span_s
        around = curves.between(since_s - further_s - span_s, until_s + further_s + span_s)
        candidates += _candidates(around, normal, since_s, until_s)
    _check_candidates(candidates, len(marked.times))

    place_of = {_key(baseline.names[place]): place for place in np.flatnonzero(is_known)}
    keys = tuple(sorted(place_of))
    places = [place_of[key] for key in keys]
    patterns = tuple(
        Pattern.of(pattern.span_s, pattern.swings, pattern.departures[:, places])
        for pattern in _choose(candidates)
    )
    return Signature(keys, patterns)


def _candidates(
    curves: Curves, normal: Normal, since_s: float, until_s: float
) -> Iterator[tuple[float, Pattern]]:
    """Patterns of a stretch in windows of one length, each after how well it recognises it."""
    span_s = normal.gauge.span_s
    block_s = span_s / BLOCKS
    ends, departures = normal.gauge.read(curves, in_hindsight=True)
    is_marked = (ends >= since_s + block_s) & (ends <= until_s + block_s)
    space = Space.of(normal, normal.gauge.is_known)
    # A wide label begins best with its unusual windows. But those can be its edges alone.
    is_unusual = is_marked & (space.squares(departures) > 1.2 * usual_peak(space.usual))
    attempts = ((False, is_unusual), (False, is_marked), (True, is_marked))
    for swings, shows in attempts:
        share, directions = _pattern_of(departures, is_marked, shows, normal, space, swings=swings)
        yield share, Pattern.of(span_s, len(directions) if swings else 0, directions)


def _check_candidates(candidates: Sequence[tuple[float, Pattern]], marked_rows: int) -> None:
    """Raise TeachesNothing unless some pattern recognises the stretch."""
    if not candidates:
        raise TeachesNothing(
            "the machine has too few normal rows to compare with; wait until it has "
            f"{HISTORY_ROWS_MIN} outside of events and labelled faults"
        )
    if max(share for share, _ in candidates):
        return
    if marked_rows < BLOCKS:
        raise TeachesNothing(f"this stretch is too short; mark at least {BLOCKS} rows")
    raise TeachesNothing(
        "this stretch does not differ from the machine's normal rows; "
        "mark the time in which the fault shows in the readings"
    )


def _choose(candidates: Sequence[tuple[float, Pattern]]) -> Iterator[Pattern]:
    """Yield a steady pattern, and one that swings if it recognises clearly more of the stretch.

    candidates: how well each pattern recognises the stretch, the shortest window first.
    """
    share_to_beat = 0.0
    for swings in (False, True):
        of_kind = [
            (share, pattern) for share, pattern in candidates if bool(pattern.swings) == swings
        ]
        best = max((share for share, _ in of_kind), default=0)
        if best > share_to_beat:
            yield next(pattern for share, pattern in of_kind if share >= ENOUGH * best)
            share_to_beat = best * BETTER


def _pattern_of(
    departures: Floats,
    is_marked: Flags,
    shows: Flags,
    normal: Normal,
    space: Space,
    *,
    swings: bool,
) -> tuple[float, Floats]:
    """How well the stretch is recognised by its own pattern, from 0 to 1, and the pattern.

    Labels are sloppy. So the pattern selects the windows that show it, and is made anew of them.
    shows: the windows of which it is made first.
    """
    nothing = 0.0, np.zeros(0)
    if not shows.any():
        return nothing
    for _ in range(3):
        shown = departures[shows]
        before = departures[: shows.argmax()][-MEMORY:]
        pattern = _swings(shown, space) if swings else _steady(shown, before)
        template = Template.of(pattern, normal, space, swings=swings)
        strengths = template.strengths(departures)
        shows = np.zeros_like(shows)
        for first, end in stretches(strengths > template.gate):
            shows[first:end] = is_marked[first:end].any()
        if not shows.any():
            return nothing
    if shows.sum() < PROOF or np.abs(pattern).max() < GRAIN:
        return nothing
    if swings and np.quantile(steadiness(departures[shows], MEMORY), SWINGING) > STEADINESS_MAX:
        return nothing
    if not _differs(departures[shows], normal, space, swings=swings):
        return nothing
    fits = space.fits(space.squares(departures), strengths)[shows & is_marked]
    discount = shows.sum() / (shows.sum() + SMEAR)
    share = discount * (fits**2).sum() / is_marked.sum()
    return float(share), pattern


def _steady(departures: Floats, before: Floats) -> Floats:
    """The departure that lasts, without what was there before, such as a warm week."""
    middle = np.median(departures, axis=0)
    # A trait that swings both ways within the fault belongs less to its pattern.
    swing = np.abs(departures - middle).mean(axis=0)
    pattern = np.sign(middle) * np.maximum(np.abs(middle) - 0.4 * swing, 0)
    earlier = np.median(before, axis=0) if len(before) else 0
    old = pattern.clip(np.minimum(earlier, 0), np.maximum(earlier, 0))
    new = pattern - old
    # If little is new, the fault itself was there before.
    is_much_new = new @ new > pattern @ pattern / 4
    return np.atleast_2d(new if is_much_new else pattern)


def _swings(departures: Floats, space: Space) -> Floats:
    """The principal directions of the departures, each with its usual size."""
    whitened = departures @ space.whitening
    # Otherwise the few largest windows would decide.
    weights = 1 / np.sqrt(np.linalg.norm(whitened, axis=1, keepdims=True) + 1)
    loadings, sizes, _ = np.linalg.svd(whitened * weights, full_matrices=False)
    # With as many directions as columns, every swing would fit.
    columns = whitened.shape[1] // len(TRAITS)
    count_max = np.clip(columns // 2, 1, DIRECTIONS_MAX)
    count = (sizes[:count_max] ** 2 >= DIRECTION_MIN * sizes[0] ** 2).sum()
    directions = loadings[:, :count].T @ (departures * weights)
    return np.asarray(directions / np.linalg.norm(weights))


def _differs(departures: Floats, normal: Normal, space: Space, *, swings: bool) -> bool:
    # A few days of another season raise the limits of chance, but hardly those of one window.
    """Whether these windows depart further than normal ones do by chance."""
    (square,) = space.squares(departures.mean(axis=0, keepdims=True))
    if not swings and square > (BEYOND_CHANCE * normal.doubt) ** 2 * usual_peak(space.usual):
        return True
    views = [(departures, normal.usual)]
    if swings:
        size = np.abs(normal.usual).mean(axis=0)
        views = [(np.abs(departures) - size, np.abs(normal.usual) - size)]
    # A trait can keep its usual values, and yet leave the traits that it varies with. Whitening
    # shows that, if there are enough windows to estimate it.
    elif len(normal.usual) > 2 * BLOCKS * space.whitening.shape[1]:
        views.append((departures @ space.whitening, normal.usual @ space.whitening))
    return not all(_is_chance(marked, usual, normal.doubt) for marked, usual in views)


def _is_chance(departures: Floats, usual: Floats, doubt: float) -> bool:
    """Whether normal stretches of this length depart as far. Each of them fits its own pattern."""
    count = min(len(departures), len(usual) // 4)
    sums = np.cumsum(usual, axis=0)
    means = (sums[count:] - sums[:-count]) / count
    unit = np.sqrt(usual_size(means) ** 2 + 0.1)
    # The fourth power finds a fault in one column of fifty.
    chance = usual_peak(np.linalg.norm(means / unit, 4, axis=1))
    size = np.linalg.norm(departures.mean(axis=0) / unit, 4)
    return bool(size < BEYOND_CHANCE * doubt * chance)
