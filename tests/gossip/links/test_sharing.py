"""A node outside the sample of a large fleet still decides on the statistics under its name."""

from types import SimpleNamespace

import numpy as np
import pytest
from attrs import evolve

from gossipfl.gossip.links.sharing import Sharing
from gossipfl.protocol.gossip.spreading import Contact
from gossipfl.protocol.wire.messages import MomentsUpdate
from tests.protocol.gossip.test_room import OWNERS, statistics

LAST = 199
FAULTY = evolve(statistics(LAST, (1, 1e8)), count=500).rounded()


def outside_the_sample() -> Sharing:
    plain = SimpleNamespace(is_plain=lambda _: True)
    context = SimpleNamespace(
        agreement=SimpleNamespace(
            groups=2,
            group_rounding=(0.0, False),
            given_scale=None,
            pools_statistics=True,
            protection=plain,
        ),
        saved=SimpleNamespace(model=None, carried=None),
        own_key=OWNERS[LAST],
    )
    sharing = Sharing(context, None)
    for place in range(sharing.moments.limit):
        receive(sharing, statistics(place, (1, 0)))
    return sharing


def receive(sharing: Sharing, moments) -> None:
    sharing.take_moments(SimpleNamespace(contact=Contact()), MomentsUpdate((moments.encode(),)))


@pytest.mark.parametrize("was_stored", [False, True])
async def test_withdrawn_statistics_do_not_return_when_a_place_becomes_free(was_stored):
    sharing = outside_the_sample()
    if was_stored:
        sharing.moments.add(FAULTY)
    sharing.note_own(FAULTY)
    receive(sharing, statistics(100, (1, 1)))
    sharing.withdraw()
    for moments in (statistics(100, (1, 0), version=1), FAULTY):
        receive(sharing, moments)
        assert sharing.moments.scale().inverse_deviation[1] == 1


async def test_a_stale_own_version_from_a_neighbour_is_replaced():
    sharing = outside_the_sample()
    sharing.note_own(statistics(LAST, (1, 0)))
    receive(sharing, evolve(FAULTY, version=3))
    assert sharing.moments.of(OWNERS[LAST]).version == 4
    assert sharing.moments.scale().inverse_deviation[1] == 1


async def test_an_exact_constant_that_release_0_11_has_published_is_replaced():
    sharing = outside_the_sample()
    first = sharing.moments.entries()[0].owner
    exact = evolve(statistics(0, (1, 0)), owner=first, mean=np.float32([0, 48.137154]), version=1)
    sharing.moments.add(exact)
    sharing.note_own(exact)
    assert sharing.moments.of(first).mean[1] == 48.25
