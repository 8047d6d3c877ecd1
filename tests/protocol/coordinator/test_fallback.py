"""A node uses a seed if it lacks neighbours, and returns when it has had enough of them."""

import pytest
from attrs import evolve
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.protocol.coordinator.fallback import (
    PATIENCE_MAX,
    FallbackPolicy,
    FallbackSettings,
    Mode,
    Observation,
    Switch,
)

SETTINGS = FallbackSettings(below=2, after_s=10.0, return_s=20.0)
FED = Observation(living=3, others=9, stalled=False, has_seed=True)
STARVED = evolve(FED, living=1)
LEFT = evolve(STARVED, has_seed=False)
STALLED = evolve(FED, stalled=True)
SILENT = evolve(FED, silent_s=13.0)
FIRST = evolve(LEFT, living=0, others=0)
STEP_S = 1.0


def play(policy: FallbackPolicy, *phases: tuple[Observation, int]) -> list[tuple[float, Switch]]:
    """Each observation lasts for its seconds. Returns the switches with their times."""
    found, now_s = [], 0.0
    for observed, seconds in phases:
        for _ in range(seconds):
            switch = policy.update(observed, now_s)
            if switch is not None:
                found.append((now_s, switch))
            now_s += STEP_S
    return found


CASES = {
    "enough neighbours": ([(FED, 100)], []),
    "too few for a moment": ([(FED, 5), (STARVED, 9), (FED, 50)], []),
    "too few": ([(FED, 5), (STARVED, 30)], [(15, Mode.CENTRAL)]),
    "too few, no seed": ([(LEFT, 30)], [(10, Mode.ALONE)]),
    "a seed comes": ([(LEFT, 30), (STARVED, 30)], [(10, Mode.ALONE), (30, Mode.CENTRAL)]),
    "the seed goes": ([(STARVED, 30), (LEFT, 30)], [(10, Mode.CENTRAL), (40, Mode.ALONE)]),
    "the seed blinks": ([(STARVED, 30), (LEFT, 9), (STARVED, 30)], [(10, Mode.CENTRAL)]),
    "neighbours return": ([(STARVED, 30), (FED, 50)], [(10, Mode.CENTRAL), (50, Mode.GOSSIP)]),
    "they blink": ([(STARVED, 20), (FED, 19), (STARVED, 5), (FED, 19)], [(10, Mode.CENTRAL)]),
    "none answers": ([(STALLED, 50)], [(20, Mode.CENTRAL)]),
    "none says a word": ([(FED, 5), (SILENT, 30)], [(15, Mode.CENTRAL)]),
    "they fall silent and speak": ([(SILENT, 9), (FED, 9)] * 3, []),
    "one answers at times": ([(STALLED, 15), (FED, 1)] * 4, []),
    "the cluster has no more": ([(evolve(FED, living=1, others=1), 100)], []),
    "the first members link": ([(FIRST, 9), (LEFT, 5), (FED, 50)], []),
    "the first members do not link": ([(FIRST, 9), (LEFT, 30)], [(19, Mode.ALONE)]),
    "the first members come with a seed": ([(FIRST, 9), (STARVED, 30)], [(10, Mode.CENTRAL)]),
    "nobody is known": ([(evolve(FED, living=0, others=0), 30)], [(10, Mode.CENTRAL)]),
}


@pytest.mark.parametrize("name", CASES)
def test_switches_at_the_expected_times(name):
    phases, expected = CASES[name]
    assert [(s, switch.mode) for s, switch in play(FallbackPolicy(SETTINGS), *phases)] == expected


def test_every_switch_has_a_reason():
    switches = play(FallbackPolicy(SETTINGS), (STARVED, 20), (FED, 60), (STALLED, 60), (LEFT, 60))
    reasons = [switch.reason for _, switch in switches]
    assert reasons == [
        "1 of 2 neighbours for 10.0 s",
        "3 neighbours for 20.0 s",
        "no reply from 3 neighbours for 20.0 s",
        "no seed for 10.0 s",
    ]


def test_a_node_without_other_members_misses_no_neighbour():
    ((_, switch),) = play(FallbackPolicy(SETTINGS), (evolve(LEFT, living=0, others=0), 30))
    assert switch.reason == "no other member is online"


def test_a_long_time_of_gossip_resets_the_waiting_time():
    policy = FallbackPolicy(SETTINGS)
    play(policy, (STARVED, 20), (FED, 1000), (STARVED, 20))
    assert policy.mode is Mode.CENTRAL
    (returned,) = play(policy, (FED, 21))
    assert returned[1].mode is Mode.GOSSIP


sights = st.builds(
    Observation,
    living=st.integers(0, 4),
    others=st.integers(0, 9),
    stalled=st.booleans(),
    has_seed=st.booleans(),
)


def test_a_node_that_prefers_seeds_gossips_only_without_one():
    policy = FallbackPolicy(evolve(SETTINGS, prefers_seed=True))
    gone = evolve(FED, has_seed=False)
    switches = play(policy, (gone, 9), (FED, 50), (gone, 9), (FED, 9), (gone, 30), (FED, 9))
    expected = [(9, Mode.CENTRAL), (87, Mode.GOSSIP), (107, Mode.CENTRAL)]
    assert [(now_s, switch.mode) for now_s, switch in switches] == expected


@given(st.lists(st.tuples(sights, st.integers(1, 60)), max_size=60))
def test_the_mode_never_changes_faster_than_the_settings_allow(phases):
    settings, last_s = SETTINGS, None
    mode = Mode.GOSSIP
    for now_s, switch in play(FallbackPolicy(settings), *phases):
        assert switch.mode is not mode
        if Mode.GOSSIP in (mode, switch.mode):
            least_s = settings.after_s if mode is Mode.GOSSIP else settings.return_s
            assert last_s is None or now_s - last_s >= least_s
            last_s = now_s
        mode = switch.mode


def test_repeated_fallbacks_increase_the_time_until_a_return():
    """Neighbours that come for 50 s and go for 11: once they must stay for 80, it is over."""
    switches = play(FallbackPolicy(SETTINGS), *[(FED, 50), (STARVED, 11)] * 40)
    there_and_back = [Mode.CENTRAL, Mode.GOSSIP]
    assert [switch.mode for _, switch in switches] == [*there_and_back * 2, Mode.CENTRAL]


def test_the_waiting_time_has_a_maximum():
    """Neighbours are there for 50 s and away for 11 s. When 80 s are needed for a return, the
    switching ends.
    """
    policy = FallbackPolicy(SETTINGS)
    play(policy, *[(FED, int(PATIENCE_MAX * SETTINGS.return_s)), (STARVED, 11)] * 10)
    assert policy.mode is Mode.CENTRAL
    (returned,) = play(policy, (FED, int(PATIENCE_MAX * SETTINGS.return_s) + 1))
    assert returned[1].mode is Mode.GOSSIP
