"""Summaries are small, outlast definitions, and are validated."""

import attrs
import numpy as np
import pytest

from gossipfl.data.recipe import ColumnRule
from gossipfl.learning.rehearsal.encoding import SUMMARIES_MAX, SummaryCodec
from gossipfl.learning.rehearsal.publishing import choose_published
from tests.learning.rehearsal.rows import (
    LEAK,
    OK,
    PUMPS,
    TURBINES,
    WORN,
    log_of,
    pump,
    rehearsal_of,
    summaries_of,
    turbine,
)


def test_summaries_of_values_arrive_nearly_unchanged(rng):
    codec = SummaryCodec(TURBINES)
    summaries = summaries_of(turbine(rng, 2, 14), rng)
    content = codec.encode(summaries)
    assert len(content) < 600
    for sent, received in zip(summaries, codec.decode(content), strict=True):
        near = (sent.mean + sent.deviation)[None]
        assert received.values_at(near) == pytest.approx(sent.values_at(near), abs=1)
        assert received.loadings == pytest.approx(sent.loadings, abs=0.01)
        assert received.count == sent.count
    assert codec.encode(codec.decode(content)) == content, "a restart makes no new version"


def test_a_later_definition_can_add_drop_and_reorder_columns_and_classes(rng):
    content = SummaryCodec(PUMPS).encode(summaries_of(pump(rng, WORN, LEAK), rng))
    later = attrs.evolve(PUMPS, columns=("flow", "heat"), classes=("dry", "leak", "ok"))
    codec = SummaryCodec(later)
    summaries = codec.decode(codec.encode(codec.decode(content)))
    own = log_of(rng.normal((50, 200), size=(100, 2)), np.full(100, 2))
    rows = rehearsal_of(later, own, summaries, rng).rows
    assert set(rows.targets) == {1}
    assert rows.features.mean(0) == pytest.approx((58, 200), abs=0.5)


@pytest.mark.parametrize("has_history", [False, True])
def test_a_class_of_single_rows_is_rehearsed_with_the_history_of_the_own_rows(rng, has_history):
    def with_history(rows, value):
        features = np.pad(rows.features, ((0, 0), (0, later.history_width)), constant_values=value)
        return log_of(features, rows.targets)

    later = PUMPS.with_history(60.0)
    leaking = pump(rng, LEAK)
    schema, rows = (later, with_history(leaking, 0)) if has_history else (PUMPS, leaking)
    summaries = SummaryCodec(later).decode(SummaryCodec(schema).encode(summaries_of(rows, rng)))
    rehearsed = rehearsal_of(later, with_history(pump(rng, OK), 1), summaries, rng).rows
    assert set(rehearsed.targets) == {LEAK}
    assert (rehearsed.features[:, 2:] == 1).all()


def test_values_are_rehearsed_if_the_history_varies_around_a_mean_of_zero(rng):
    """The rounded means of a group are like that if few of its members have times."""
    schema = TURBINES.with_history(60.0)
    rows = turbine(rng, 2, 14)
    history = rng.normal(size=(len(rows), schema.history_width)).astype(np.float32)
    rows = log_of(np.hstack([rows.features, history]), rows.targets)
    summaries = summaries_of(rows, rng)
    for summary in summaries:
        summary.mean[-schema.history_width :] = 0
    codec = SummaryCodec(schema)
    for summary in codec.decode(codec.encode(summaries)):
        assert np.isfinite(summary.values_at(rows.features)).all()


def test_a_new_text_has_not_occurred_in_earlier_summaries(rng):
    def codec(*texts):
        return SummaryCodec(attrs.evolve(PUMPS, recipe=(ColumnRule(), ColumnRule.of_texts(texts))))

    rows = log_of(rng.normal((5, 0, 1), (1, 0, 0), (30, 3)), np.full(30, OK))
    (summary,) = codec("a", "b", "c").decode(codec("a", "c").encode(summaries_of(rows, rng)))
    assert summary.mean[1:].tolist() == [0, 0, 1]


@pytest.mark.parametrize(
    "change", [{"target": "speed"}, {"target_units": ("MW",)}, {"columns": ("a", "b")}]
)
def test_summaries_of_another_task_are_ignored(rng, change):
    content = SummaryCodec(TURBINES).encode(summaries_of(turbine(rng, 2, 14), rng))
    assert SummaryCodec(attrs.evolve(TURBINES, **change)).decode(content) == []


def test_damaged_content_is_ignored_or_gives_finite_rows(rng):
    codec = SummaryCodec(TURBINES)
    own = turbine(rng, 2, 7, 40)
    summaries = summaries_of(turbine(rng, 9, 14, 50), rng)
    content = codec.encode(summaries)
    assert codec.decode(codec.encode(summaries[:1] * (SUMMARIES_MAX + 1))) == []
    for place in range(len(content)):
        assert codec.decode(content[:place]) == []
        for byte in (0x00, 0x7F, 0x90, 0xC0, 0xFF):
            damaged = content[:place] + bytes([byte]) + content[place + 1 :]
            if rehearsal := rehearsal_of(TURBINES, own, codec.decode(damaged), rng):
                assert np.isfinite(rehearsal.rows.features).all()
                assert np.isfinite(rehearsal.rows.targets).all()


def test_the_class_that_no_other_device_has_is_published_first(rng):
    codec = SummaryCodec(PUMPS)
    own = summaries_of(pump(rng, OK, WORN, LEAK), rng)
    others = [summaries_of(pump(rng, OK, WORN), rng)]
    room = max(len(codec.encode([summary])) for summary in own)
    assert [summary.label for summary in choose_published(codec, own, others, room)] == [LEAK]
    assert choose_published(codec, own, others, 32_000) == own
