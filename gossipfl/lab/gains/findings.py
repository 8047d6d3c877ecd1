"""The result of a comparison: the losses of each case, and what they show."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Final, Literal

from attrs import evolve, frozen

from gossipfl.lab.gains.cases import Column
from gossipfl.lab.gains.evidence import Dated, Errors, Evidence, error_of, mean_errors, weigh
from gossipfl.learning.quality import ROWS_MIN
from gossipfl.learning.verdicts import NEGLIGIBLE, Verdict
from gossipfl.offline_training.history_choice import HistoryChoice

CaseName = Literal["history", "few_rows", "no_labels"]
# In the order of the table.
COLUMNS: Final[tuple[Column, ...]] = (
    *("fixed", "simple", "train", "alone"),
    *("together", "protected", "pooled"),
)
SIMPLE_RIVALS: Final[tuple[Column, ...]] = ("fixed", "simple")


@frozen(eq=False)
class Case:
    """One of the three questions.

    tested: by the name of each device.  untested: the reason if there is none.
    is_share: whether errors are shares of wrong classes.
    """

    name: CaseName
    tested: Mapping[str, Dated]
    is_share: bool
    untested: str = ""

    @property
    def rival(self) -> Column:
        """The model with which the cluster is compared."""
        return "fixed" if self.name == "no_labels" else "alone"

    @cached_property
    def evidence(self) -> Evidence:
        """For the whole fleet."""
        evidence = weigh([*self.tested.values()], self.rival, is_share=self.is_share)
        if evidence.reason == "chance" and self.with_verdict("gain") and self.with_verdict("worse"):
            return evolve(evidence, reason="devices differ")
        return evidence

    @cached_property
    def of_devices(self) -> dict[str, Evidence]:
        return {
            name: weigh([device], self.rival, is_share=self.is_share)
            for name, device in self.tested.items()
        }

    def with_verdict(self, verdict: Verdict) -> list[str]:
        """The names of these devices."""
        return [name for name, each in self.of_devices.items() if each.verdict == verdict]

    def test_rows(self, name: str) -> int:
        return sum(len(losses["together"]) for losses in self.tested[name])

    def errors(self, name: str) -> dict[Column, float]:
        """Of all models that were tested on this device, in the order of the table."""
        device = self.tested[name]
        columns = [column for column in COLUMNS if column in device[0]]
        return {column: error_of(device, column, is_share=self.is_share) for column in columns}

    def mean_errors(self, model: Column, rival: Column) -> Errors:
        return mean_errors([*self.tested.values()], model, rival, is_share=self.is_share)

    @property
    def as_good(self) -> list[Column]:
        """The simple rivals whose mean error the cluster does not lower by more than 5 %."""
        rivals = SIMPLE_RIVALS if self.tested and self.rival == "alone" else ()
        return [rival for rival in rivals if not self.mean_errors("together", rival).is_less]

    def has_failed(self, name: str) -> bool:
        """Whether all models are worse than a fixed answer on this device."""
        errors = self.errors(name)
        fixed = errors.pop("fixed")
        return self.test_rows(name) >= ROWS_MIN and min(errors.values()) > (1 + NEGLIGIBLE) * fixed


@frozen
class Device:
    """rows: the number from which it learns at the newest date.  rule: see `Holdout`."""

    name: str
    rows: int
    rule: str
    classes_from_others: tuple[str, ...] = ()


@frozen(kw_only=True)
class Findings:
    """The result of a comparison.

    measure: what the errors are, such as "root mean squared error of power".  unit: theirs.
    few, simple: see `Holdout.few` and `Holdout.name_simple`.
    left_out: see `Fleet`.
    inputs: the columns that the models get, if these have names.  revealing: see `find_revealing`.
    summands: see `find_summands`.  means: what the test of running means has found.
    """

    devices: Sequence[Device]
    history: Case
    few_rows: Case
    no_labels: Case
    measure: str
    unit: str
    few: str
    simple: tuple[str, str]
    rounds: int
    left_out: Mapping[str, str]
    inputs: Sequence[str] = ()
    revealing: Sequence[str] = ()
    summands: Sequence[str] = ()
    means: HistoryChoice | None = None

    @property
    def cases(self) -> tuple[Case, Case, Case]:
        return self.history, self.few_rows, self.no_labels
