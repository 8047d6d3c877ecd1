"""Computed features are judged together, as readings are."""

from types import SimpleNamespace

import numpy as np
import pytest
from attrs import evolve

from gossipfl.learning.rehearsal.coverage import Coverage
from gossipfl.learning.rehearsal.publishing import choose_published
from tests.learning.rehearsal.rows import OK, PUMPS, WORN, log_of, summaries_of


@pytest.fixture(autouse=True)
def _computed_features(monkeypatch):
    monkeypatch.setattr(type(PUMPS), "has_features", property(lambda _: True))


def log(rng, fault):
    """fault: how far it moves each half of 200 features."""
    states = rng.choice([OK, WORN], 70)
    return log_of(rng.normal(np.outer(states, np.repeat(fault, 100))), states)


@pytest.mark.parametrize(
    ("fault", "is_lacking"),
    [((6, 0), False), ((6, 2), False), ((0, 5), True), ((0, 0), False)],
    ids=["same", "other machine", "other form", "outdated"],
)
def test_a_known_class_lacks_in_a_form_that_own_rows_would_mistake(rng, fault, is_lacking):
    coverage = Coverage(PUMPS, [log(rng, (6, 0))], rng)
    lacking = {
        summary.label for summary in filter(coverage.lacks, summaries_of(log(rng, fault), rng))
    }
    assert lacking == ({WORN} if is_lacking else set())


@pytest.mark.parametrize(("fault", "published"), [((6, 1), set()), ((0, 5), {WORN})])
def test_a_third_device_describes_a_class_only_in_a_new_form(rng, fault, published):
    preceding = [summaries_of(log(rng, (6, 0)), rng) for _ in range(2)]
    own = summaries_of(log(rng, fault), rng)
    schema = evolve(PUMPS, columns=200)
    codec = SimpleNamespace(schema=schema, classes=PUMPS.classes, capacity=9, encode=lambda _: b"")
    assert {summary.label for summary in choose_published(codec, own, preceding, 1)} == published
