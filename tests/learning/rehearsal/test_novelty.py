"""A device names a novelty only for rows that no other entry describes."""

import numpy as np
from attrs import evolve

from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.novelty import Gap, Novelty
from tests.learning.rehearsal.rows import PUMPS, TURBINES, log_of, summaries_of, turbine


def around(*centres, seed: int = 0, count: int = 200) -> list:
    rng = np.random.default_rng(seed)
    features = rng.normal(rng.choice(centres, count))
    return summaries_of(log_of(features, np.zeros(count, np.int64)), rng)


def gap_of(own, *others, schema=PUMPS) -> Gap:
    codec = SummaryCodec(schema)
    contents = {content: content for content in map(codec.encode, others)}
    return Novelty(codec, codec.encode(own)).widest_gap(contents | {b"invalid": b"\xff"})


def test_other_rows_of_the_same_kind_add_nothing():
    earlier = [around((0, 0), (9, 9), seed=seed) for seed in range(10, 26)]
    for seed, count in enumerate((40, 80, 300, 3000), 1):
        assert not gap_of(around((0, 0), (9, 9), seed=seed, count=count), *earlier).grade


def test_a_new_combination_counts_until_another_device_has_it():
    usual = around((0, 0), (9, 9))
    own = around((0, 0), (0, 9), seed=1)
    assert gap_of(own, usual).grade >= 3
    assert gap_of(own, usual, around((0, 9))).grade <= 1


def test_the_grade_grows_with_the_distance_and_the_kind_has_the_direction():
    near, far, opposite = (gap_of(around((x, 0)), around((0, 0))) for x in (4, 12, -4))
    assert 0 < near.grade < far.grade
    assert near.kind == far.kind != opposite.kind


def test_a_vague_summary_does_not_cover_all_others():
    vague = [evolve(x, mean=x.variance * 0, variance=x.variance * 256) for x in around((0, 0))]
    assert gap_of(around((9, 0)), vague).grade


def test_a_new_range_of_inputs_counts_for_values_too():
    rng = np.random.default_rng(0)
    calm, alike, storm = (summaries_of(turbine(rng, 0, high), rng) for high in (12, 12, 30))
    assert not gap_of(alike, calm, schema=TURBINES).grade
    assert gap_of(storm, calm, schema=TURBINES).grade


def without(summaries, *is_unknown: bool) -> list:
    nan = np.float32("nan")
    return [
        evolve(
            x, mean=np.where(is_unknown, nan, x.mean), variance=np.where(is_unknown, 0, x.variance)
        )
        for x in summaries
    ]


def test_a_summary_that_lacks_an_input_hides_no_novelty():
    usual = around((0, 0))
    own = around((0, 30), seed=1)
    gap = gap_of(own, usual)
    assert gap.grade >= 5
    for older in (without(usual, False, True), without(usual, True, True)):
        assert gap_of(own, usual, older) == gap_of(own, [*older, *usual]) == gap


def test_an_input_that_all_others_lack_is_a_slight_novelty_and_hides_no_larger_one():
    usual = around((0, 0))
    older = without(usual, False, True)
    far = around((30, 0))
    assert gap_of(usual, older).grade == 1
    assert gap_of(far, older).kind == gap_of(far, usual).kind
    assert not gap_of(older, older).grade
