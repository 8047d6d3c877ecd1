"""The requests of a crowd make few definitions, and a lone one does not wait."""

import pytest

from gossipfl.operator.definitions.growth import WAIT_MAX_S, Collecting


def answer(arrivals_s) -> dict[int, int]:
    """For the second at which each device asks, that of its definition."""
    collecting = Collecting()
    answered = {}
    for now_s in range(max(arrivals_s) + 200):
        askers = {each for each in arrivals_s if each <= now_s and each not in answered}
        collecting.note_askers(askers, now_s)
        if askers and now_s >= collecting.due_s:
            answered |= dict.fromkeys(askers, now_s)
            collecting.note_definition(now_s)
    return answered


@pytest.mark.parametrize(("apart_s", "most"), [(1, 2), (5, 4), (20, 10)])
def test_forty_devices_cause_few_definitions_and_none_waits_long(apart_s, most):
    arrivals_s = range(0, 40 * apart_s, apart_s)
    answered = answer(arrivals_s)
    assert len(set(answered.values())) <= most
    assert max(answered[each] - each for each in arrivals_s) <= WAIT_MAX_S


def test_a_lone_request_is_due_at_once_before_and_after_a_crowd():
    answered = answer([0, *range(100, 200, 5), 300])
    assert (answered[0], answered[300]) == (0, 300)
