"""Courses: noise that two members share, and how well it protects them."""

import itertools
import math
from functools import partial

import attrs
import numpy as np
import pytest

from gossipfl.cluster.privacy.accountant import sigma_of
from gossipfl.cluster.privacy.course import (
    MEMBERS_MAX,
    SALT_BYTES,
    Course,
    covariance,
    exposure,
    partner_graph,
    plan_course,
    read_course,
)
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.cluster.releases.publishing import compose_course
from gossipfl.cluster.releases.release import sign_release
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.protocol.security.authority import Authority
from gossipfl.protocol.security.identity import DeviceKey, pair_secret
from gossipfl.protocol.wire.releases import RELEASE_MAX

TERMS = Privacy(epsilon=3)
SALT = bytes(SALT_BYTES)


def keys(count):
    rng = np.random.default_rng(count)
    return [DeviceKey(rng.bytes(32)) for _ in range(count)]


def course_of(members, **changes):
    listed = [(serial, key.public) for serial, key in enumerate(members, 1)]
    return attrs.evolve(plan_course(TERMS, listed, SALT), **changes)


def noises(members, course):
    """The noise of each member, whose own part is the same bytes in all runs."""
    return [
        course.noise_of(
            key.public,
            partial(pair_secret, key.secret, purpose=course.id),
            np.random.default_rng(number).bytes,
        )
        for number, key in enumerate(members)
    ]


@pytest.mark.parametrize("count", [8, 9, 18, 19, 30])
def test_shared_noise_sums_to_exactly_zero_in_each_step(count):
    members = keys(count)
    drawn = noises(members, course_of(members))
    for step in (1, 2, STEPS):
        each = np.array([noise.shared(step, 33) for noise in drawn])
        assert (each.sum(0) == 0).all()
        assert (np.abs(each).sum(1) > 0).all()


def test_two_partners_draw_the_same_noise_and_other_steps_and_courses_other_noise():
    one, other = keys(2)
    first, second = (
        pair_secret(mine.secret, theirs.public, b"course 1")
        for mine, theirs in ((one, other), (other, one))
    )
    assert first == second
    assert pair_secret(one.secret, other.public, b"course 2") != first
    members = keys(8)
    course = course_of(members)
    noise, later = noises(members, course)[0], noises(members, attrs.evolve(course, salt=b"1" * 16))
    found = [noise.shared(1, 500), noise.shared(2, 500), later[0].shared(1, 500)]
    assert np.abs(np.corrcoef(found) - np.eye(3)).max() < 0.2


def test_a_key_that_gives_a_predictable_secret_is_refused():
    with pytest.raises(Untrusted, match="public key is not valid"):
        pair_secret(keys(1)[0].secret, bytes(32), b"course")


def test_noise_has_the_promised_covariance():
    members = keys(8)
    course = course_of(members)
    drawn = np.array([noise.blur(np.zeros(20_000), 1) for noise in noises(members, course)])
    wanted = covariance(course.graph, course.own, course.pair)
    assert np.cov(drawn) == pytest.approx(wanted, rel=0.05, abs=0.05 * wanted.max())


def without(graph, own, pair, member, conspirators):
    """What the noise of the others protects a member by, if these conspire: mu squared."""
    rest = [each for each in range(len(graph)) if each not in conspirators]
    inverse = np.linalg.inv(covariance(graph[np.ix_(rest, rest)], own, pair))
    return inverse[rest.index(member), rest.index(member)]


@pytest.mark.parametrize("seed", range(6))
def test_exposure_equals_the_worst_of_all_possible_conspirators(seed):
    rng = np.random.default_rng(seed)
    graph = np.triu(rng.random((9, 9)) < 0.5, 1)
    graph |= graph.T
    for member in range(9):
        worst = max(without(graph, 2.0, 3.0, member, {c}) for c in range(9) if c != member)
        assert exposure(graph, 2.0, 3.0, member) == pytest.approx(worst, rel=1e-9)


@pytest.mark.parametrize("count", [8, 18, 19, 40])
def test_all_members_are_protected_as_promised(count):
    course = course_of(keys(count))
    found = [exposure(course.graph, course.own, course.pair, member) for member in range(count)]
    assert 0.98 / course.sigma**2 < min(found) <= max(found) <= (1 + 1e-9) / course.sigma**2
    assert len(set(course.graph.sum(0))) == 1
    course.check(TERMS)


def test_three_conspirators_learn_little_more_and_all_others_much():
    course = course_of(keys(16))
    sets = itertools.combinations(range(1, 16), 3)
    worst = max(without(course.graph, course.own, course.pair, 0, {*each}) for each in sets)
    assert worst * course.sigma**2 < (sigma_of(3, STEPS) / sigma_of(3.25, STEPS)) ** 2
    assert 10 < course.betrayed_epsilon < 11


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"own": 3.0}, "too little noise"),
        ({"pair": 2.0}, "too little noise"),
        ({"sigma": 9.0, "own": 9.0}, "more than epsilon 3"),
    ],
)
def test_a_node_refuses_a_signed_course_that_breaks_the_promise(changes, reason):
    with pytest.raises(Untrusted, match=reason):
        course_of(keys(16), **changes).check(TERMS)


def test_clusters_whose_nodes_protect_themselves_refuse_courses():
    with pytest.raises(Untrusted, match=r"does not use .* shared noise"):
        course_of(keys(8)).check(Privacy(epsilon=3, alone=True))


def test_seven_members_are_too_few():
    with pytest.raises(ConfigError, match="8 to 1024 devices, not 7"):
        course_of(keys(7))


def test_courses_are_read_back_and_others_refused():
    course = course_of(keys(9))
    assert read_course(course.body) == course
    names = [field.name for field in attrs.fields(Course)]
    for name, value in {
        "members": course.members[::-1],
        "steps": 0,
        "own": float("nan"),
        "pair": -1.0,
        "salt": b"",
    }.items():
        from gossipfl.protocol.security.fields import pack

        fields = [value if each == name else getattr(course, each) for each in names]
        with pytest.raises(Untrusted):
            read_course(pack(*fields))


def test_the_largest_course_fits_into_a_message():
    members = tuple((2**31 - MEMBERS_MAX + i, i.to_bytes(32, "big")) for i in range(MEMBERS_MAX))
    course = Course(members=members, steps=STEPS, sigma=9.8, own=0.5, pair=3.5, salt=SALT)
    release = compose_course(2**32 - 1, bytes(16), course.body, bytes(8))
    assert len(sign_release(Authority.from_seed(bytes(32)), release)) <= RELEASE_MAX


def test_both_ends_of_a_pair_agree_on_the_graph():
    members = [bytes([i]) for i in range(40)]
    graph = partner_graph(members, SALT)
    assert (graph == graph.T).all()
    assert not graph.diagonal().any()
    assert (graph != partner_graph(members, b"1")).any()
    assert math.isclose(graph.sum() / 40, 16)
