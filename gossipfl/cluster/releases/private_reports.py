"""Reports on how well a release does, with noise that hides each validation row."""

import math
from typing import Final

from gossipfl.cluster.privacy.ledger import DEFINED, REPORTS, Book, Budget, earlier_lines
from gossipfl.cluster.privacy.noise import RandomBytes, standard_normal
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.releases.comparison import CHANGE_MAX, Comparison
from gossipfl.learning.learner import Evaluation

# Standard deviation of the noise, in right answers. One row changes their number by at most 1.
SIGMA: Final = 5.0
# Reports of a device with secure aggregation and no epsilon. Many would average their noise away.
REPORTS_MAX: Final = 50


def open_report_budget(terms: Privacy, book: Book, *, has_other_tasks: bool = False) -> Budget:
    """The budget of the validation rows. Their task never trains on them, so it is separate.

    It is empty if tasks from a definition, which choose other rows, can train or have trained.
    So it is if a former device can have trained on them.
    """
    each = 1 / SIGMA**2
    has_other_tasks |= any(entry.reader.startswith(DEFINED) for entry in book.account.entries)
    has_earlier_rows = bool(earlier_lines(book.account.entries))
    most = 0 if has_other_tasks or has_earlier_rows else math.floor(terms.budget / each)
    return Budget(book, course=REPORTS, most=terms.budget, each=each, steps_max=most)


def compare_privately(
    before: Evaluation, after: Evaluation, tolerance: int, random_bytes: RandomBytes
) -> Comparison:
    """Compare the numbers of right answers, with noise.

    Both evaluations are of a classification with at least one row. tolerance: permitted decrease of
    the accuracy in thousandths. The expected error of chance and noise is added to it.
    """
    rows = after.samples
    noise = SIGMA * float(standard_normal(1, random_bytes)[0])
    change = round(gained_answers(before, after) + noise) / rows
    # The variance of an answer is at most 1/4, and two answers of each row are compared. The actual
    # variance depends on the rows.
    error = math.sqrt(rows / 2 + SIGMA**2) / rows
    return Comparison(
        worse=change < -tolerance / 1000 - error, change=min(max(change, -CHANGE_MAX), CHANGE_MAX)
    )


def gained_answers(before: Evaluation, after: Evaluation) -> float:
    """How many more answers are right with the release."""
    assert before.accuracy is not None
    assert after.accuracy is not None
    return (after.accuracy - before.accuracy) * after.samples
