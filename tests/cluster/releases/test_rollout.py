"""The steps of one node in a release."""

import attrs
import numpy as np
import pytest

from gossipfl.cluster.releases.bounds import ModelBounds
from gossipfl.cluster.releases.comparison import Comparison, compare
from gossipfl.cluster.releases.release import open_release, place_of, slice_of
from gossipfl.cluster.releases.reports import Finding
from gossipfl.cluster.releases.rollout import Rollout
from gossipfl.errors import Untrusted
from gossipfl.learning.learner import Evaluation
from tests.cluster.releases.members import MANIFEST_ID, PARAMETERS, Cluster, Reporter

CLUSTER = Cluster(10)
RELEASE, SIGNED, CONTENT = CLUSTER.release()
BOUNDS = ModelBounds(MANIFEST_ID, PARAMETERS)
BETTER, WORSE = Comparison(False, 0.1), Comparison(True, -0.5)


def slice_number(reporter: Reporter) -> int:
    return slice_of(RELEASE.stages, place_of(RELEASE.salt, reporter.id))


FIRST = [reporter for reporter in CLUSTER.reporters if slice_number(reporter) == 0]
SECOND = [reporter for reporter in CLUSTER.reporters if slice_number(reporter) == 1]


def rollout_of(reporter: Reporter, *, whole: bool = True) -> Rollout:
    rollout = Rollout(reporter.id, BOUNDS)
    assert rollout.take(SIGNED, RELEASE, CONTENT if whole else b"")
    return rollout


def hear(rollout: Rollout, reporters: list[Reporter], *, worse: bool = False) -> None:
    for reporter in reporters:
        finding = Finding(RELEASE.id, slice_number(reporter), worse, 0)
        rollout.reports.add(CLUSTER.read_report(reporter.sign(finding)))


def test_without_a_release_no_step_is_due() -> None:
    rollout = Rollout(FIRST[0].id, BOUNDS)
    assert (rollout.phase, rollout.step(0), rollout.in_use, rollout.number) == (
        "none",
        None,
        None,
        0,
    )


def test_the_first_slice_tries_judges_and_reports() -> None:
    rollout = rollout_of(FIRST[0])
    assert rollout.step(100) == "judge"
    assert rollout.in_use is None
    assert rollout.note_judged(BETTER, 100) is None
    assert rollout.in_use is not None
    assert rollout.step(109) is None
    assert rollout.step(110) == "judge"
    finding = rollout.note_judged(BETTER, 110)
    assert finding == Finding(RELEASE.id, 0, False, 100)
    assert rollout.phase == "judged"
    assert rollout.step(200) is None
    assert rollout.in_use is not None


def test_a_worse_release_is_reported_at_once_and_not_used() -> None:
    rollout = rollout_of(FIRST[0])
    rollout.step(100)
    finding = rollout.note_judged(WORSE, 100)
    assert finding is not None
    assert finding.worse
    assert (rollout.in_use, rollout.phase) == (None, "judged")


def test_without_validation_rows_a_release_is_used_and_not_reported() -> None:
    rollout = rollout_of(FIRST[0])
    rollout.step(0)
    assert rollout.note_judged(None, 0) is None
    assert rollout.in_use is not None
    assert rollout.note_judged(None, 10) is None
    assert rollout.phase == "judged"


def test_later_slices_wait_for_earlier_ones() -> None:
    rollout = rollout_of(SECOND[0])
    assert (rollout.phase, rollout.step(0)) == ("waiting", None)
    hear(rollout, FIRST[:1])
    assert rollout.step(50) == "judge"


def test_incomplete_releases_are_not_used() -> None:
    rollout = rollout_of(FIRST[0], whole=False)
    assert (rollout.phase, rollout.step(0), rollout.in_use) == ("fetching", None, None)


def test_all_nodes_adopt_after_all_slices_and_undo_after_a_later_failure() -> None:
    rollout = rollout_of(SECOND[0])
    hear(rollout, FIRST[:1])
    hear(rollout, SECOND[:4])
    assert (rollout.phase, rollout.step(0)) == ("passed", "adopt")
    rollout.note_done("adopt")
    assert (rollout.phase, rollout.step(0), rollout.in_use) == ("adopted", None, None)
    hear(rollout, SECOND[4:7], worse=True)
    assert (rollout.phase, rollout.step(0)) == ("rolled-back", "undo")
    rollout.note_done("undo")
    assert (rollout.adopted, rollout.step(0)) == (0, None)


def test_a_failed_release_ends_for_all_nodes_and_stays_failed() -> None:
    rollout = rollout_of(SECOND[0])
    hear(rollout, FIRST[:1], worse=True)
    hear(rollout, FIRST[1:], worse=True)
    assert (rollout.phase, rollout.step(0)) == ("rolled-back", None)
    assert not rollout.take(SIGNED, RELEASE, CONTENT)
    assert rollout.phase == "rolled-back"


@pytest.mark.parametrize(("withdraws", "due"), [(1, "undo"), (2, None)])
def test_a_withdrawal_undoes_the_release_that_it_names(withdraws: int, due: str | None) -> None:
    rollout = rollout_of(FIRST[0])
    hear(rollout, FIRST)
    hear(rollout, SECOND)
    rollout.note_done("adopt")
    withdrawal, signed = CLUSTER.withdrawal(3, withdraws)
    assert rollout.take(signed, withdrawal)
    assert (rollout.phase, rollout.step(0)) == ("withdrawn", due)


@pytest.mark.parametrize(("withdraws", "due"), [(1, None), (2, "adopt")])
def test_a_passed_release_outlasts_later_ones_unless_it_is_withdrawn(withdraws, due) -> None:
    rollout = rollout_of(FIRST[0])
    hear(rollout, [*FIRST, *SECOND])
    newer, signed, content = CLUSTER.release(number=2, model=2.0)
    rollout.take(signed, newer, content)
    withdrawal, signed = CLUSTER.withdrawal(3, withdraws)
    rollout.take(signed, withdrawal)
    assert rollout.step(0) == due


def test_only_newer_releases_replace_the_present_one() -> None:
    rollout = rollout_of(FIRST[0])
    newer, signed, content = CLUSTER.release(number=2, model=2.0)
    assert rollout.take(signed, newer, content)
    assert not rollout.take(SIGNED, RELEASE, CONTENT)
    model = rollout.value()
    assert model is not None
    assert (model == 2).all()


def test_releases_for_other_manifests_or_models_are_refused() -> None:
    rollout = Rollout(FIRST[0].id, attrs.evolve(BOUNDS, parameters=PARAMETERS - 1))
    with pytest.raises(Untrusted, match="another size"):
        rollout.take(SIGNED, RELEASE, CONTENT)
    rollout = Rollout(FIRST[0].id, attrs.evolve(BOUNDS, manifest_id=bytes(16)))
    with pytest.raises(Untrusted, match="another manifest"):
        rollout.take(SIGNED, RELEASE, CONTENT)


@pytest.mark.parametrize("worse", [True, False])
def test_a_restarted_node_continues_with_the_release(worse: bool) -> None:
    rollout = rollout_of(FIRST[0])
    rollout.step(0)
    rollout.note_judged(WORSE if worse else BETTER, 0)
    if not worse:
        rollout.note_judged(BETTER, 10)
    hear(rollout, FIRST, worse=worse)
    hear(rollout, SECOND, worse=False)
    again = restarted(rollout)
    for one in (rollout, again):
        assert one.phase == ("rolled-back" if worse else "passed")
    assert again.snapshot() == rollout.snapshot()
    assert again.comparison == rollout.comparison


def restarted(rollout: Rollout) -> Rollout:
    again = Rollout(FIRST[0].id, BOUNDS)
    again.restore(
        rollout.snapshot(),
        rollout.content.encode(),
        lambda blob: open_release(blob, CLUSTER.authority.public),
        CLUSTER.read_report,
    )
    return again


def test_a_release_stays_failed_if_the_reporting_nodes_are_revoked() -> None:
    rollout = rollout_of(FIRST[0])
    hear(rollout, FIRST, worse=True)
    again = Rollout(FIRST[0].id, BOUNDS)

    def revoked(blob: bytes) -> None:
        raise Untrusted("revoked")

    read = lambda blob: open_release(blob, CLUSTER.authority.public)  # noqa: E731
    again.restore(rollout.snapshot(), b"", read, revoked)
    assert again.phase == "rolled-back"


def evaluation(accuracy: float | None, loss: float = 1.0, samples: int = 10) -> Evaluation:
    return Evaluation(loss=loss, accuracy=accuracy, error=None, samples=samples)


@pytest.mark.parametrize(
    ("before", "after", "worse"),
    [
        (evaluation(0.9, samples=1000), evaluation(0.86, samples=1000), False),
        (evaluation(0.9, samples=1000), evaluation(0.83, samples=1000), True),
        (evaluation(0.9, samples=16), evaluation(0.83, samples=16), False),  # one row
        (evaluation(0.9, samples=16), evaluation(0.6, samples=16), True),
        (evaluation(0.9, 1.0), evaluation(0.95, 9.0), False),
        (evaluation(None, 1.0), evaluation(None, 1.04), False),
        (evaluation(None, 1.0), evaluation(None, 1.06), True),
        (evaluation(None, 0.0), evaluation(None, 0.0), False),
        (evaluation(None, 0.0), evaluation(None, 1.0), True),
        (evaluation(None, np.inf), evaluation(None, 1.0), False),
        (evaluation(0.1), evaluation(0.9, np.nan), True),
        (evaluation(None, 1.0), evaluation(None, np.inf), True),
    ],
)
def test_comparisons_allow_for_tolerance_and_sampling_noise(
    before: Evaluation, after: Evaluation, worse: bool
) -> None:
    comparison = compare(before, after, tolerance=50)
    assert comparison is not None
    assert comparison.worse == worse
    assert -1 <= comparison.change <= 1


def test_without_validation_rows_there_is_no_comparison() -> None:
    assert compare(evaluation(None, 0, 0), evaluation(None, 0, 0), 0) is None
