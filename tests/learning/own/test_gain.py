"""The verdict on what the cluster gains a device, and its sentence."""

import attrs
import numpy as np
import pytest

from gossipfl.fleet.gain import describe_gain, summarise_gain
from gossipfl.fleet.vitals import Vitals, decode, encode, from_codes, to_codes
from gossipfl.learning.own.gain import (
    counted_gain,
    measure_gain,
    node_gain,
    sequence_width,
    summed_gain,
    without_shared,
)
from gossipfl.learning.verdicts import Gain, Helped


def squared_errors(rows, spread, seed):
    return np.random.default_rng(seed).normal(0, spread, rows) ** 2


@pytest.mark.parametrize(
    ("rows", "spread", "verdict"),
    [
        (400, 0.6, "gain"),
        (400, 1.6, "worse"),
        (4000, 1.0, "no gain"),
        (40, 0.95, "too few rows"),
        (12, 0.01, "gain"),
        (4, 0.01, "too few rows"),
        (0, 1.0, "too few rows"),
    ],
)
def test_the_verdict_needs_enough_rows_for_the_difference(rows, spread, verdict):
    together = squared_errors(rows, spread, 1)
    assert measure_gain(together, squared_errors(rows, 1, 2), is_share=False).verdict == verdict


@pytest.mark.parametrize(
    ("spell", "verdicts"), [(200, ["gain", "worse"]), (1, ["too few rows"] * 2)]
)
def test_a_long_spell_of_far_larger_errors_is_no_chance_but_one_row_is(spell, verdicts):
    usual = squared_errors(600, 1, 1)
    spoilt = squared_errors(600, 1, 2)
    spoilt[250 : 250 + spell] = 200 / spell * 60**2
    pairs = (usual, spoilt), (spoilt, usual)
    found = [node_gain(*pair, is_share=False, unit="", basis="last").verdict for pair in pairs]
    assert found == verdicts


def test_equally_good_models_rarely_show_a_gain_even_if_successive_rows_are_alike():
    verdicts = [
        measure_gain(
            np.repeat(squared_errors(60, 1, seed), 10),
            np.repeat(squared_errors(60, 1, 1000 + seed), 10),
            is_share=False,
        ).verdict
        for seed in range(200)
    ]
    assert verdicts.count("gain") <= 15


def test_a_few_outliers_hide_no_gain_and_the_range_agrees_with_the_verdict():
    gains = []
    for seed in range(100):
        sizes = np.random.default_rng(seed).lognormal(0, 2, 300)
        together = sizes * squared_errors(300, 0.7, 100 + seed)
        gains.append(
            measure_gain(together, sizes * squared_errors(300, 1, 200 + seed), is_share=False)
        )
    told = [gain for gain in gains if gain.verdict == "gain"]
    assert len(told) >= 75
    assert all(gain.least >= 0 for gain in told)
    assert all(gain.least <= round(gain.saving, 2) <= gain.most for gain in gains)
    assert sum(gain.least <= 0.3 <= gain.most for gain in gains) >= 85


def test_better_usual_rows_are_no_gain_if_a_few_far_worse_ones_outweigh_them():
    together = squared_errors(400, 0.4, 1)
    together[::100] = 15**2
    gain = measure_gain(together, squared_errors(400, 1, 2), is_share=False)
    assert gain.verdict != "gain"
    assert gain.least < gain.saving < 0


@pytest.mark.parametrize(("together", "alone"), [(0.019, 0.00008), (0.002, 0.0004), (0.1, 0.001)])
def test_an_error_near_zero_gets_no_ratio(together, alone):
    gain = Gain(verdict="worse", together=together, alone=alone, rows=500, is_share=True)
    assert describe_gain(gain).startswith("more error than alone on ")


def test_a_few_rows_on_which_two_classifiers_agree_exclude_no_gain():
    errors = np.arange(31) % 4 == 0
    assert measure_gain(errors * 1.0, errors * 1.0, is_share=True).verdict == "too few rows"


@pytest.mark.parametrize("first", [0, 20, 38])
def test_two_more_right_rows_are_no_gain_wherever_they_are(first):
    alone = (np.arange(41) % 2 == 0) * 1.0
    together = alone.copy()
    together[[first, first + 2]] = 0
    assert measure_gain(together, alone, is_share=True).verdict != "gain"


CHANCE = "cannot tell yet, because chance can explain the difference"
HIDDEN = "cannot tell yet, because chance can hide a difference"


@pytest.mark.parametrize(
    ("verdict", "together", "summary", "start"),
    [
        ("gain", 1.64, "18 % less error", "18 % less error than alone"),
        ("no gain", 2.06, "about the same", "about the same error as alone"),
        ("worse", 4, "100 % more error", "100 % more error than alone"),
    ],
)
def test_the_sentence_claims_what_the_verdict_carries(verdict, together, summary, start):
    numbers = {"together": together, "alone": 2.0, "least": -9.0, "most": 0.7, "rows": 140}
    gain = Gain(verdict=verdict, basis="last", unit="K", **numbers)
    errors = f"{together:#.3g} K with the cluster, 2.00 K alone"
    assert summarise_gain(gain) == summary
    assert describe_gain(gain) == f"{start} on the last 140 rows ({errors})"
    assert from_codes(decode(encode(to_codes(Vitals(gain=gain)), {}), {})).gain == gain


@pytest.mark.parametrize(
    ("verdict", "together", "rows", "summary", "start"),
    [
        ("too few rows", 0.8, 140, "cannot tell yet", CHANCE),
        ("too few rows", 1.94, 140, "cannot tell yet", CHANCE),
        ("too few rows", 2.0, 140, "cannot tell yet", HIDDEN),
        ("too few rows", 4, 10, "cannot tell yet", CHANCE),
        ("no gain", 1.84, 140, "cannot tell yet", CHANCE),
        ("no gain", 2.5, 140, "cannot tell yet", CHANCE),
        ("too few rows", 0.8, 9, "too few rows", "too few rows to tell"),
        ("no gain", 2.0, 9, "too few rows", "too few rows to tell"),
    ],
)
def test_any_other_sentence_has_the_reason_and_the_errors(verdict, together, rows, summary, start):
    gain = Gain(verdict=verdict, together=together, alone=2.0, rows=rows, basis="last", unit="K")
    errors = f"{together:#.3g} K with the cluster, 2.00 K alone"
    assert summarise_gain(gain) == summary
    assert describe_gain(gain) == f"{start}: error {errors}, on the last {rows} rows"


@pytest.mark.parametrize(("wrong", "is_same"), [(2, False), (3, True), (5, True), (6, False)])
def test_one_wrong_answer_makes_no_difference(wrong, is_same):
    gain = Gain(verdict="no gain", together=wrong / 40, alone=0.1, rows=40, is_share=True)
    assert gain.outcome == ("same" if is_same else "unknown")


@pytest.mark.parametrize(("together", "outcome"), [(0.021, "same"), (0.02, "unknown")])
def test_less_than_a_point_of_wrong_answers_makes_no_difference(together, outcome):
    gain = Gain(verdict="no gain", together=together, alone=0.03, rows=1000, is_share=True)
    assert gain.outcome == outcome


def test_rows_that_are_too_few_to_say_show_no_loss():
    together = squared_errors(30, 5, 1)
    alone = squared_errors(30, 1, 2)
    assert measure_gain(together, alone, is_share=False).verdict == "worse"
    gain = measure_gain(together[:28], alone[:28], is_share=False)
    assert gain.verdict == "too few rows"
    assert describe_gain(gain).startswith("too few rows to tell: error ")
    assert describe_gain(attrs.evolve(gain, basis="last")).startswith(CHANCE)


def test_the_range_mostly_has_the_truth_from_the_first_rows_on():
    for rows in (1, 5, 40, 400):
        losses = [
            (squared_errors(rows, 0.8, x), squared_errors(rows, 1, 999 - x)) for x in range(99)
        ]
        gains = [measure_gain(*pair, is_share=False) for pair in losses]
        assert sum(gain.least <= 0.2 <= gain.most for gain in gains) >= 85


def test_the_sentence_names_or_counts_the_classes_of_others():
    gain = measure_gain(np.zeros(500), np.zeros(500), is_share=True)
    counted = attrs.evolve(gain, classes_from_others_count=2)
    named = attrs.evolve(counted, classes_from_others=("iced", "leak"))
    assert "as alone on 500 validation rows (0.0 % with the cluster" in describe_gain(counted)
    assert describe_gain(counted).endswith("; knows 2 classes only from others")
    assert "; has learnt these cases only from others: iced" in describe_gain(named)


@pytest.mark.parametrize("rows", [0, 412])
def test_viewers_get_rounded_errors_and_no_names_of_classes(rows):
    gain = measure_gain(np.full(rows, 1.234e5**2), np.full(rows, 4e10), is_share=False, unit="W")
    gain = attrs.evolve(gain, classes_from_others=("iced",), classes_from_others_count=1)
    message = encode(to_codes(Vitals(gain=gain)), {})
    received = from_codes(decode(message, {})).gain
    assert b"iced" not in message
    assert (received.verdict, received.classes_from_others_count) == (gain.verdict, 1)
    if rows:
        assert "(123,000 W with the cluster, 200,000 W alone)" in describe_gain(received)


@pytest.mark.parametrize(
    ("rows", "helped", "words", "sentence"),
    [
        (5, Helped(), (), "too few rows to tell: judged 10 rows as it would alone"),
        (50_001, Helped(), (), "no gain: judged 100,000 rows as it would alone"),
        (
            450,
            Helped(early=300),
            (),
            "judged 900 rows, 600 of them before it could have done so alone",
        ),
        (450, Helped(spared=6), (), "judged 900 rows, 12 as normal that would be unusual alone"),
        (
            450,
            Helped(),
            ("iced",),
            "judged 900 rows as it would alone; knows 1 fault only from others",
        ),
    ],
)
def test_viewers_get_the_changed_answers_of_both_machines(rows, helped, words, sentence):
    gain = summed_gain([counted_gain(rows, helped)] * 2, words)
    message = encode(to_codes(Vitals(gain=gain)), {})
    assert describe_gain(from_codes(decode(message, {})).gain) == sentence


@pytest.mark.parametrize("code", [b"h", b"h" + bytes(5), b"h\x09" + bytes(13)])
def test_malformed_counts_are_no_gain_at_all(code):
    assert from_codes({31: code}).gain is None


@pytest.mark.parametrize(
    ("basis", "rows", "ratio", "verdict"),
    [
        ("newest", 12, 0.7, "gain"),
        ("last", 12, 0.7, "too few rows"),
        ("recent", 12, 0.7, "too few rows"),
        ("last", 40, 0.7, "gain"),
        ("newest", 6, 1.4, "too few rows"),
        ("newest", 40, 1.4, "worse"),
        ("last", 1000, 0.89, "gain"),
        ("last", 1000, 0.92, "no gain"),
        ("newest", 1000, 0.95, "no gain"),
    ],
)
def test_a_node_allows_for_repeated_looks_and_the_luck_of_a_fit(basis, rows, ratio, verdict):
    gain = node_gain(np.full(rows, ratio**2), np.ones(rows), is_share=False, unit="", basis=basis)
    assert gain.verdict == verdict


def test_the_range_is_wider_on_the_first_rows_and_for_each_further_set_of_rows():
    assert sequence_width(1000, 1) == pytest.approx(3.28, abs=0.01)
    assert sequence_width(30, 1) > sequence_width(1000, 20) > 4


def test_a_gain_of_a_model_without_the_shared_one_is_not_the_clusters():
    better = measure_gain(np.ones(100), np.full(100, 4.0), is_share=False)
    assert (better.verdict, better.together, better.alone) == ("gain", 1, 2)
    assert (better.least, better.most) == (0.48, 0.52)
    lone = without_shared(better)
    assert (lone.verdict, lone.alone, lone.least, lone.most) == ("no gain", 1, None, None)
    worse = measure_gain(np.full(100, 4.0), np.ones(100), is_share=False)
    assert without_shared(worse).verdict == "worse"


@pytest.mark.parametrize(
    ("ratio", "verdict"), [(0.94, "gain"), (0.96, "no gain"), (1.04, "no gain"), (1.06, "worse")]
)
def test_a_sure_difference_of_less_than_a_twentieth_does_not_matter(ratio, verdict):
    assert measure_gain(np.full(900, ratio**2), np.ones(900), is_share=False).verdict == verdict


@pytest.mark.parametrize(
    ("older", "newer", "is_told"), [(0.8, 0.93, True), (0.6, 0.97, False), (0.97, 0.88, False)]
)
def test_a_gain_is_a_tenth_on_all_rows_and_still_a_twentieth_on_the_recent_ones(
    older, newer, is_told
):
    together = np.tile([older, newer], 500) ** 2
    weights = np.tile([0.0, 1.0], 500)
    gain = node_gain(
        together, np.ones(1000), is_share=False, unit="", basis="last", weights=weights
    )
    assert (gain.verdict == "gain") is is_told


@pytest.mark.parametrize(("wrong", "verdict"), [(5, "too few rows"), (0, "gain")])
def test_a_node_takes_two_wrong_classes_less_for_chance(wrong, verdict):
    together, alone = np.zeros((2, 93))
    together[: 10 * wrong : 10] = 1
    alone[:70:10] = 1
    assert node_gain(together, alone, is_share=True, unit="", basis="validation").verdict == verdict
