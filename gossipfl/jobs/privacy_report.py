"""What a device has spent of its privacy budget, in all its tasks together."""

import math
from collections.abc import Sequence

from gossipfl.cluster.privacy.accountant import epsilon_of
from gossipfl.cluster.privacy.terms import STEPS
from gossipfl.fleet.status import PrivacyStatus
from gossipfl.jobs.running import RunningJob


def report_privacy(jobs: Sequence[RunningJob]) -> PrivacyStatus | None:
    """None unless a job trains with private steps."""
    private = [(job.context, job.training.private) for job in jobs if job.training.private]
    if not private:
        return None
    context = private[0][0]
    assert context.privacy is not None
    promised = context.agreement.protection.privacy.epsilon
    budgets = [learner.budget for _, learner in private if learner.budget is not None]
    account = context.privacy.book.account
    of_batches = [job.batches.epsilon for job in jobs if job.batches is not None]
    # Other steps leave out each row that would exceed the promise, so their sums are only bounds.
    # Between two courses no rows are known, so each counts as if all steps had used it.
    of_all = epsilon_of(math.sqrt(sum(account.by_course().values())))
    bound = max((each.epsilon for each in budgets), default=of_all)
    epsilon = max([min(bound, promised), *of_batches])
    return PrivacyStatus(
        steps=sum(each.steps for each in budgets),
        planned_steps=sum(each.planned for each in budgets) + STEPS * (len(private) - len(budgets)),
        epsilon=round(epsilon, 4),
        promised_epsilon=promised,
        tasks=len(private),
        machines=len(context.machines),
        waits=any(each.waits for each in budgets),
        batches=[job.batches.status() for job in jobs if job.batches is not None],
    )
