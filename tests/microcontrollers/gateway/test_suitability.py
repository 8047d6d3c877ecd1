"""Which definitions chips can follow, and which models fit into them."""

import re

import pytest
from attrs import evolve, fields_dict

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.microcontrollers.gateway.suitability import (
    fingerprint_of,
    needs_new_firmware,
    obstacle_for_chips,
)
from gossipfl.microcontrollers.room import check_memory, memory_warning
from gossipfl.protocol.devices.messages import Hello

SCHEMA = Schema(columns=("a", "b"), target="state", classes=("idle", "busy"))
MANIFEST = Manifest(cluster="home", schema=SCHEMA)


@pytest.mark.parametrize(
    ("changes", "is_needed"),
    [
        ({"cluster": "shed"}, False),
        ({"training": TrainingSettings(learning_rate=0.01)}, False),
        ({"layers": perceptron((8,))}, False),
        ({"layers": perceptron((33,))}, True),
        ({"layers": perceptron((4, 4))}, True),
        ({"schema": evolve(SCHEMA, columns=("b", "a"))}, True),
        ({"schema": evolve(SCHEMA, classes=("busy", "idle"))}, True),
        ({"schema": evolve(SCHEMA, knots=((-1, 0, 1), ()))}, True),
        ({"secure_aggregation": True}, True),
    ],
)
def test_firmware_lasts_until_inputs_or_outputs_change_or_the_model_grows(changes, is_needed):
    assert needs_new_firmware(MANIFEST, evolve(MANIFEST, **changes)) == is_needed


def test_the_fingerprint_that_chips_have_stays_the_same():
    assert fingerprint_of(MANIFEST) == 16236


def test_earlier_firmware_with_room_for_many_parameters_states_no_fingerprint():
    stated = dict.fromkeys(fields_dict(Hello), 1) | {"message_max": 320, "digest": bytes(8)}
    hello = Hello(**stated | {"parameters_max": 100_000, "classes": 2})
    assert (hello.parameters, hello.fingerprint) == (100_000, 0)


def test_an_obstacle_names_the_definition_that_removes_it():
    assert not obstacle_for_chips(MANIFEST)
    large = evolve(MANIFEST, layers=perceptron((300, 300)))
    assert "`gossipfl cluster define --hidden 32`" in obstacle_for_chips(large)


def test_the_advised_model_fits_into_every_esp32():
    wide = evolve(MANIFEST, schema=evolve(SCHEMA, columns=150), layers=perceptron((128,)))
    with pytest.raises(ConfigError, match="too large") as refusal:
        check_memory(wide)
    hidden = int(re.findall(r"--hidden (\d+)", str(refusal.value))[0])
    assert not memory_warning(evolve(wide, layers=perceptron((hidden,))))
    assert "ESP32-S3" in memory_warning(evolve(wide, layers=perceptron((2 * hidden,))))
