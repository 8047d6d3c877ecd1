"""The summaries that devices compute, in C and in MicroPython."""

import numpy as np
import pytest

from gossipfl.microcontrollers.gateway.summaries.publisher import Survey
from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.devices.messages import NO_SUMMARY, SummaryPart
from tests.firmware.device import CODE, Device, Wire, check_link, plan_of, session_for
from tests.firmware.library import COMPILER, NO_COMPILER, Sizes
from tests.firmware.micropython.board import Board
from tests.firmware.test_values import FEATURES, ROWS, SCALE, SQUARED, TARGETS
from tests.firmware.values import (
    ValueBoard,
    ValueDevice,
    compile_for,
    connect,
    facts_for,
    run_rounds,
)

pytestmark = pytest.mark.skipif(COMPILER is None, reason=NO_COMPILER)
in_both_languages = pytest.mark.parametrize("language", ["c", "micropython"])


@pytest.fixture
def rng():
    return np.random.default_rng(0)


def enrolled(device, inputs: int = 5) -> Wire:
    assert device.enrol(print_code(CODE))
    return Wire(device, session_for(plan_of((inputs, 3))))


def request_part(wire: Wire, number: int) -> SummaryPart:
    wire.session.wanted_summary = number
    run_rounds(wire, 1)
    assert wire.messages[-1].number == number
    return wire.messages[-1]


def one_pass(wire: Wire, survey: Survey) -> list:
    summaries = []
    while survey.wanted != NO_SUMMARY:
        summaries.append(survey.take(request_part(wire, survey.wanted)))
    check_link(wire)
    return [summary for summary in summaries if summary]


def test_a_gateway_that_does_not_ask_gets_none(make, rng):
    wire = enrolled(make(rng.normal(size=(60, 5)), np.arange(60) % 3))
    run_rounds(wire, 3)
    assert SummaryPart not in map(type, wire.messages)


def test_a_class_needs_ten_distinct_samples(make, rng):
    places = np.tile(np.arange(19), 5)
    wire = enrolled(make(rng.normal(size=(19, 5))[places], np.where(places < 9, 0, 2)))
    for number in (0, 1, 254):
        assert request_part(wire, number) == SummaryPart(number, 0, b"")
    assert request_part(wire, 2).count == 50


def test_outliers_do_not_show_and_each_version_has_other_weights(make, rng):
    features = rng.normal(size=(12, 5))
    features[:, 0] = 0.3
    features[:4, 0] = 9, 7, -5, -6
    wire = enrolled(make(features, np.full(12, 2)))
    first, second = (np.frombuffer(request_part(wire, 2).content, "<f4") for _ in range(2))
    assert first[:2].tolist() == [np.float32(0.3), 0]
    assert np.abs(first - second)[2::2].max() > 0.02


@pytest.mark.long
@in_both_languages
def test_wide_samples_are_described_in_several_messages(language, request, tmp_path, rng):
    centres = rng.normal(size=(3, 64))
    labels = np.arange(150) % 3
    features = rng.normal(centres[labels], 0.1)
    if language == "c":
        device = Device(request.getfixturevalue("firmware"), features, labels)
    else:
        device = Board(request.getfixturevalue("interpreter"), tmp_path, features, labels, Sizes())
    survey = Survey(inputs=64, classes=3, values=0, message_max=320)
    summaries = one_pass(enrolled(device, 64), survey)
    np.testing.assert_allclose([summary.mean for summary in summaries], centres, atol=0.1)
    assert 0.08 < np.mean([summary.deviation for summary in summaries]) < 0.11


@in_both_languages
def test_groups_of_values_have_the_law_in_its_own_units(language, request, tmp_path):
    facts = facts_for(SQUARED, SCALE)
    rows = ROWS.copy()
    rows[::5, 3] = 850  # faults
    if language == "c":
        device = ValueDevice(compile_for(facts, tmp_path), facts, rows)
    else:
        device = ValueBoard(request.getfixturevalue("interpreter"), tmp_path, facts, rows)
    survey = Survey(inputs=3, classes=0, values=2, message_max=320)
    summaries = one_pass(connect(device, SQUARED), survey)
    assert len(summaries) >= 5
    errors = []
    for reading, truth in zip(FEATURES, TARGETS, strict=True):
        distances = [np.abs((reading - x.mean) / x.deviation).max() for x in summaries]
        errors.append(summaries[np.argmin(distances)].values_at(reading[None])[0] - truth)
    assert (np.abs(errors).mean(0) < 0.25 * TARGETS.std(0)).all()
