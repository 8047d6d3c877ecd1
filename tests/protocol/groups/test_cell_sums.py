"""A group adds the sums behind its summaries with each edition."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.errors import RemoteProtocolError
from gossipfl.protocol.groups.cell_sums import add_sums, sums_bytes
from gossipfl.protocol.groups.census import read_totals
from gossipfl.protocol.groups.host import Host
from tests.protocol.groups.group import Group, make_terms


class Plain:
    size = 10

    def describe(self, sums):
        return sums.tobytes()


@pytest.fixture
def group() -> Group:
    rng = np.random.default_rng(0)
    group = Group(terms=evolve(make_terms(), layout=Plain()))
    group.sums = list(rng.normal(0, 1000, (group.size, Plain.size)))
    return group


def test_only_all_shares_together_give_a_sum(group):
    group.step()
    shares = [group.answer(place, group.call()).body[-sums_bytes(Plain()) :] for place in range(4)]
    assert not any(add_sums(Plain(), shares[:count]) for count in (1, 2, 3))
    assert np.frombuffer(add_sums(Plain(), shares)) == pytest.approx(sum(group.sums), abs=1e-5)


def test_a_host_that_requests_an_edition_again_gets_the_same_sum(group):
    group.step()
    group.step()
    withheld = read_totals(group.call().totals)
    group.sums[1] += 1
    group.restart(1)
    group.host = Host(group.terms, group.id, group.size)
    assert group.train().host.totals.summaries == withheld.summaries != b""


def test_a_seat_that_withholds_its_summaries_leaves_the_group_without_any(group):
    group.sums[1] = None
    assert not group.train().host.totals.summaries


def test_all_seats_get_new_entries_in_the_same_call_and_store_none(group):
    group.train().host.rehearsed = (b"storm",)
    for seat in group.train(2).seats:
        assert seat.totals.rehearsed == (b"storm",)
        assert b"storm" not in seat.census.totals


def test_a_host_refuses_a_seat_that_knows_no_summaries(group):
    group.seats[1].terms = make_terms()
    with pytest.raises(RemoteProtocolError, match="statistics for another model"):
        group.train()
