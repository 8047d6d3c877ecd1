"""What a device says about its gain and its error. Commands show these without NumPy."""

from typing import Final, Literal

from attrs import frozen

from gossipfl.learning.quality import ROWS_MIN, Basis

Verdict = Literal["gain", "no gain", "worse", "too few rows"]
"""The cautious claim about a cluster's gain, after a test of chance."""
Outcome = Literal["less", "same", "more", "unknown"]
"""What texts say about the error, compared with alone. It never claims more than the verdict."""

# Smaller shares of the error do not matter, however sure they are.
NEGLIGIBLE: Final = 0.05
# Shares of wrong classes have to differ by this much, and by this number of answers.
SHARE_MIN: Final = 0.01
ANSWERS_MIN: Final = 1.5
# Fewer new rows are too few to compare errors. Held-out rows are only a test, and need ROWS_MIN.
NEW_ROWS_MIN: Final = 10


@frozen
class Helped:
    """Anomaly detection has no right answers, so it counts those that other machines changed.

    early: the rows that were judged while a lone machine would still have been learning.
    spared: those that were normal, but would have been unusual without other machines.
    """

    early: int = 0
    spared: int = 0


@frozen(kw_only=True)
class Gain:
    """What the cluster gains one device.

    together, alone: the share of wrong classes if `is_share`, otherwise the root mean squared
        error in `unit`. None without rows.
    least, most: the range of `saving`, or None if it is unknown.
    rows: the number of rows on which both were measured.  basis: which rows these are.
    ranges_from_others: readings that only other devices have had, such as "outside below -2".
        They stay on the device.
    ranges_from_others_count: their number, which other devices get.
    classes_from_others: the classes that the model knows although the device has no row of them.
    classes_from_others_count: their number. Other devices get it without the names.
    helped: replaces the errors in anomaly detection. `rows` are then all that were judged, and the
        classes are taught words.
    """

    verdict: Verdict
    together: float | None = None
    alone: float | None = None
    least: float | None = None
    most: float | None = None
    rows: int = 0
    basis: Basis = "validation"
    is_share: bool = False
    unit: str = ""
    classes_from_others: tuple[str, ...] = ()
    classes_from_others_count: int = 0
    ranges_from_others: tuple[str, ...] = ()
    ranges_from_others_count: int = 0
    helped: Helped | None = None

    @property
    def saving(self) -> float | None:
        """The share of the error alone that the cluster saves. Negative if it adds error."""
        if self.together is None or not self.alone:
            return None
        return 1 - self.together / self.alone

    @property
    def has_few_rows(self) -> bool:
        return self.rows < (NEW_ROWS_MIN if self.basis in ("last", "recent") else ROWS_MIN)

    @property
    def outcome(self) -> Outcome:
        if self.verdict == "gain":
            return "less"
        if self.verdict == "worse":
            return "more"
        # "No gain" only excludes a large gain. The errors can still be far apart by chance.
        if self.verdict == "no gain" and not self.has_few_rows and not self._errors_differ():
            return "same"
        return "unknown"

    def _errors_differ(self) -> bool:
        if self.together is None or self.alone is None:
            return False
        difference = abs(self.together - self.alone)
        # Without rounding, 3 % would be less than a point above 2 %.
        if self.is_share and round(difference, 6) < max(SHARE_MIN, ANSWERS_MIN / self.rows):
            return False
        return difference > NEGLIGIBLE * self.alone


@frozen(kw_only=True)
class Growth:
    """A grown error. See `Gain` for the units.  rows, basis: the answers since it has grown."""

    before: float
    now: float
    rows: int
    basis: Basis = "last"
    is_share: bool = False
    unit: str = ""
