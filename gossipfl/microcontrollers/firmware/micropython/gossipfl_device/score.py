"""How well a board predicts values that it has not trained on yet."""

import struct

# A day of forecasts for an hour ahead.
_MEMORY = 96
# Five times the usual error is unusual, once this number of predictions has shown what is usual.
_UNUSUAL_SQUARE, _CHECKED_MIN = 25, 24
_SQUARE_MAX = 3e38
_LAYOUT = "<IIIffBIi"
SCORE_BYTES = 29


class Score:
    """checked: predictions that were compared with the truth.
    left_out: readings or samples that were faults.
    unusual: predictions that were far from the truth.  is_unusual: the last one was.
    squares: the mean squared error of about the last 96 predictions.
    naive_squares: the same for "the same as now"; 0 unless the board forecasts, like the next two.
    unchanged_s: for how long the reading has been the same, once that is four times the time ahead.
    outside: the number of the last readings that were all above the range; negative: below it.
    """

    def __init__(self, content: bytes = bytes(SCORE_BYTES)) -> None:
        """content: from `encode`."""
        found = struct.unpack(_LAYOUT, content)
        self.checked, self.left_out, self.unusual, self.squares, self.naive_squares = found[:5]
        self.is_unusual, self.unchanged_s, self.outside = bool(found[5]), found[6], found[7]

    def add(self, square: float, naive_square: float = 0.0, harmless: float = 0.0) -> None:
        """Adds the squared errors of one prediction.  harmless: one that is never unusual."""
        if not square + naive_square < _SQUARE_MAX:
            return
        limit = max(harmless, _UNUSUAL_SQUARE * self.squares)
        self.is_unusual = self.checked >= _CHECKED_MIN and square > limit
        self.unusual += self.is_unusual
        self.checked += 1
        count = min(self.checked, _MEMORY)
        self.squares += (square - self.squares) / count
        self.naive_squares += (naive_square - self.naive_squares) / count

    def encode(self, skipped: int = 0) -> bytes:
        """The fields of the message REPORT.  skipped: adds to `left_out`."""
        fields = [self.checked, self.left_out + skipped, self.unusual, self.squares]
        fields += [self.naive_squares, self.is_unusual, self.unchanged_s, self.outside]
        return struct.pack(_LAYOUT, *fields)
