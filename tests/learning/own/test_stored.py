"""A stored own model is read again, and damaged values never are."""

import numpy as np
import pytest

from gossipfl.common.arrays import pack_floats
from gossipfl.learning.own import stored
from tests.learning.own.devices import CLASSES, classes, own_model

SHARED = CLASSES.initial(0)


@pytest.fixture(scope="module")
def present():
    vector = own_model(classes(40, 0), SHARED).vector
    return {stored.OWN_VECTOR: pack_floats(vector), stored.OWN_TEMPERATURE: 0.5}


def test_an_own_model_is_read_as_it_was_stored(present):
    own = stored.read_own(present, CLASSES)
    assert (pack_floats(own.vector), own.temperature) == tuple(present.values())


def test_damaged_values_give_no_model_or_a_usable_one(present):
    rng = np.random.default_rng(0)
    rows = classes(3, 0)
    for _ in range(300):
        values = dict(present)
        noise = rng.bytes(rng.integers(4 * len(SHARED)))
        damages = noise, [noise], b"\xff" * 4 * len(SHARED), -1.0, "text", (1, 2), ((),) * 6
        values[[*values][rng.integers(2)]] = damages[rng.integers(len(damages))]
        own = stored.read_own(values, CLASSES)
        assert own is None or np.isfinite(own.outputs(rows)).all()


def test_a_vector_without_a_temperature_is_used_as_it_is(present):
    values = {stored.OWN_VECTOR: present[stored.OWN_VECTOR]}
    assert stored.read_own(values, CLASSES).temperature == 1
