import pytest

from gossipfl.common.backlog import Backlog


def times_of_passes(rows: int, arrivals_s: list[float]) -> list[float]:
    backlog = Backlog()
    passes_s = []
    for now_s in arrivals_s:
        rows += 1
        backlog.add(1)
        if backlog.is_due(now_s):
            backlog.note_pass(rows, now_s)
            passes_s.append(now_s)
    return passes_s


@pytest.mark.parametrize(("rows", "pause_s"), [(2000, 10), (100_000, 30)])
def test_a_steady_stream_waits_in_proportion_to_all_rows_up_to_a_limit(
    rows: int, pause_s: float
) -> None:
    passes_s = times_of_passes(rows, [*range(100)])
    assert passes_s[:3] == [0, 1, 2]
    assert passes_s[-1] - passes_s[-2] == pytest.approx(pause_s, abs=1)


def test_rows_without_a_pause_cause_passes_in_proportion_to_their_growth() -> None:
    assert len(times_of_passes(1000, [0.0] * 1000)) == pytest.approx(10, abs=1)


def test_a_burst_leaves_no_debt_beyond_one_pause() -> None:
    assert times_of_passes(1000, [*[0.0] * 1000, 10.1])[-1] == 10.1


def test_a_correction_never_waits() -> None:
    backlog = Backlog()
    for _ in range(4):
        backlog.note_pass(5000, 0.0)
    assert not backlog.is_due(1.0)
    backlog.hurry()
    assert backlog.is_due(1.0)
