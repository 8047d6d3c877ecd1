"""A node rehearses what it has not met, and claims it only if its answers are right."""

import attrs
import numpy as np
import pytest

from gossipfl.data.dataset import joined_rows
from gossipfl.data.recipe import ColumnRule
from gossipfl.learning.models.layers import Dense
from gossipfl.learning.models.sequential import Sequential
from gossipfl.learning.rehearsal.claims import draw_claims
from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.trainer.model_rows import ModelRows
from gossipfl.learning.trainer.rehearsed import RehearsedRows
from gossipfl.learning.trainer.training import Trainer, TrainingSettings
from tests.learning.rehearsal.rows import (
    CENTRES,
    LEAK,
    OK,
    PUMPS,
    TURBINES,
    WORN,
    log_of,
    power,
    pump,
    rehearsal_of,
    summaries_of,
    turbine,
)

OF_VALUES = Sequential(
    Dense(1), shape=(2,), loss="squared-error", target_scale=TURBINES.target_scale
)


def test_a_rare_state_far_from_the_usual_values_is_rehearsed_with_its_own_value(rng):
    own = turbine(rng, 3, 9)
    other = turbine(rng, 3, 9)
    other.features[:15, 1] += 900
    other.targets[:15] = 300 - 17 * 300
    trainer = Trainer(OF_VALUES, own, None, TrainingSettings(), seed=0)
    trainer.rehearse(rehearsal_of(TURBINES, own, summaries_of(other, rng), rng))
    assert trainer.rehearsed.rows.targets == pytest.approx(-17, abs=0.1)


def test_only_the_lacking_class_is_drawn_with_its_correlations(rng):
    other = pump(rng, OK, WORN, LEAK, count=900)
    other.features[other.targets == LEAK, 1] += 3 * (other.features[other.targets == LEAK, 0] - 10)
    rehearsal = rehearsal_of(PUMPS, pump(rng, OK, WORN), summaries_of(other, rng), rng)
    assert set(rehearsal.rows.targets) == {LEAK}
    assert rehearsal.share == pytest.approx(0.25, abs=0.05)
    assert rehearsal.rows.features.mean(0) == pytest.approx(CENTRES[LEAK], abs=0.8)
    assert np.corrcoef(rehearsal.rows.features.T)[0, 1] == pytest.approx(0.95, abs=0.04)


def test_a_lacking_class_is_drawn_with_heavier_tails_than_a_normal_distribution_has(rng):
    others = summaries_of(pump(rng, LEAK, count=30), rng)
    drawn = rehearsal_of(PUMPS, pump(rng, OK, WORN), others, rng).rows.features
    scores = (drawn - drawn.mean(0)) / drawn.std(0)
    assert np.mean(scores**4) > 4  # the kurtosis of a normal distribution is 3


def test_devices_that_have_met_the_same_rehearse_nothing_whatever_their_laws(rng):
    others = summaries_of(pump(rng, OK, WORN), rng)
    assert rehearsal_of(PUMPS, pump(rng, OK, WORN), others, rng) is None
    others = summaries_of(turbine(rng, 2, 14, factor=2), rng)
    assert rehearsal_of(TURBINES, turbine(rng, 2, 14), others, rng) is None


def test_a_class_that_has_got_another_name_is_not_rehearsed(rng):
    own = pump(rng, OK, LEAK)
    own.targets[own.targets == LEAK] = WORN
    assert rehearsal_of(PUMPS, own, summaries_of(pump(rng, OK, LEAK), rng), rng) is None


def test_an_unmet_range_is_drawn_with_its_law(rng):
    others = summaries_of(turbine(rng, 2, 14), rng)
    rows = rehearsal_of(TURBINES, turbine(rng, 2, 7), others, rng).rows
    assert np.mean(rows.features[:, 0] > 7) > 0.98
    assert np.abs(rows.targets - power(rows.features[:, :1])).mean() < 25


@pytest.mark.parametrize(("lowest", "level", "kept"), [(2, 9000, 0), (11, 9000, 9000), (2, 99, 99)])
def test_a_range_gets_the_own_level_if_common_conditions_clearly_show_it(rng, lowest, level, kept):
    other = turbine(rng, lowest, 14)
    other.targets[:] += level
    rows = rehearsal_of(TURBINES, turbine(rng, 2, 7), summaries_of(other, rng), rng).rows
    assert np.mean(rows.targets - power(rows.features[:, :1])) == pytest.approx(kept, abs=30)


def test_a_new_combination_of_ordinary_readings_is_drawn(rng):
    def usual():
        return log_of(rng.normal(rng.uniform(2, 10, (400, 1)), 0.4, (400, 2)), rng.choice(2, 400))

    clogged = log_of(rng.normal((4, 8), 0.4, (100, 2)), np.full(100, 1))
    others = summaries_of(joined_rows(usual(), clogged), rng)
    rows = rehearsal_of(PUMPS, usual(), others, rng).rows
    assert set(rows.targets) == {1}
    assert rows.features.mean(0) == pytest.approx((4, 8), abs=0.4)


def test_the_only_storm_of_a_long_log_has_a_summary(rng):
    log = joined_rows(turbine(rng, 2, 7, 60_000), turbine(rng, 20, 24, 15))
    rows = rehearsal_of(TURBINES, turbine(rng, 2, 7), summaries_of(log, rng), rng).rows
    assert rows.features[:, 0].mean() == pytest.approx(22, abs=1)
    assert rows.targets.mean() == pytest.approx(1000, abs=20)


def test_an_unmet_text_is_drawn_as_a_whole_one(rng):
    def heater(*modes):
        chosen = rng.choice(modes, 400)
        wind = rng.uniform(0, 10, 400)
        return log_of(np.c_[wind, np.eye(3)[chosen]], np.float32(wind + 20 * chosen)[:, None])

    rules = ColumnRule(), ColumnRule.of_texts(("eco", "day", "boost"))
    schema = attrs.evolve(TURBINES, columns=("wind", "mode"), recipe=rules)
    rows = rehearsal_of(schema, heater(0, 1), summaries_of(heater(0, 1, 2), rng), rng).rows
    assert (rows.features[:, 1:] == (0, 0, 1)).all()
    assert rows.targets[:, 0] == pytest.approx(rows.features[:, 0] + 40, abs=0.5)


@pytest.mark.parametrize("steps", [2, 50])
def test_drawn_rows_take_their_share_of_each_batch(rng, steps):
    numbers = np.arange(1, 101, dtype=np.float32)[:, None]
    own = ModelRows(OF_VALUES, np.tile(numbers, 2), numbers)
    drawn = ModelRows(OF_VALUES, -own.features, -own.targets)
    wanted = rng.integers(100, size=(steps, 32))
    rows, batches = RehearsedRows(drawn, 0.25, seed=0).mix(own, wanted, 640)
    targets = rows.targets[batches, 0]
    assert (rows.features[batches, 0] == targets).all()
    assert ((targets < 0).sum(1) == 8).all()
    assert (targets[targets > 0] == wanted[targets > 0] + 1).all()


def claims_of(schema, own, other, rng):
    return draw_claims(summaries_of(other, rng), Coverage(schema, [own], rng), rng)


def test_a_class_is_claimed_only_by_a_model_that_answers_with_it(rng):
    (claim,) = claims_of(PUMPS, pump(rng, OK, WORN), pump(rng, OK, LEAK), rng)
    spec = Sequential(Dense(3), shape=(2,), loss="cross-entropy")
    logits = -np.square(claim.rows.features[:, None] - CENTRES).sum(2)
    assert (claim.subject, claim.is_class) == ("leak", True)
    assert claim.holds(spec, logits)
    assert not claim.holds(spec, logits - (0, 0, 1000))


def test_a_range_is_claimed_only_by_a_model_that_knows_its_values(rng):
    own = turbine(rng, 5, 7)
    own.features[:2, 0] = 5, 7
    above, below = claims_of(TURBINES, own, turbine(rng, 0, 14), rng)
    assert (above.subject, below.subject) == ("wind above 7", "wind below 5")
    wind = above.rows.features[:, :1]
    assert above.holds(OF_VALUES, power(wind))
    assert not above.holds(OF_VALUES, power(np.minimum(wind, 7)))


def knows_all(rows):
    return power(rows[:, :1])


def knows_calm(rows):
    return power(np.minimum(rows[:, :1], 7))


def test_a_range_that_the_device_knows_alone_needs_no_others(rng):
    above, _ = claims_of(TURBINES, turbine(rng, 5, 7), turbine(rng, 0, 14), rng)
    assert above.is_learnt(OF_VALUES, knows_all, knows_calm)
    assert not above.is_learnt(OF_VALUES, knows_all, lambda rows: 1.01 * knows_all(rows))


def test_a_range_of_an_input_without_an_effect_is_not_learnt(rng):
    other = turbine(rng, 8, 14)
    other.features[:, 1] += 100
    claims = claims_of(TURBINES, turbine(rng, 5, 7), other, rng)
    learnt = [
        claim.subject for claim in claims if claim.is_learnt(OF_VALUES, knows_all, knows_calm)
    ]
    assert len(claims) == 2
    assert [subject.split()[0] for subject in learnt] == ["wind"]


def test_readings_just_beyond_the_own_ones_are_no_claim(rng):
    own = turbine(rng, 2, 14)
    own.features[:, 1] = np.resize([-0.99, 45], len(own))
    other = turbine(rng, 2, 14)
    other.features[:, 1] = rng.uniform(-1.01, -1, len(other))
    assert not claims_of(TURBINES, own, other, rng)


def test_equal_readings_and_a_lacking_sensor_are_no_claim(rng):
    without_air = turbine(rng, 2, 14)
    without_air.features[:, 1] = -5
    assert not claims_of(TURBINES, without_air, turbine(rng, 2, 14), rng)
    assert not claims_of(TURBINES, turbine(rng, 2, 14), without_air, rng)
