"""What a gateway requests, accepts and keeps of a chip's summaries."""

import numpy as np
import pytest

from gossipfl.data.schema import Schema
from gossipfl.errors import RemoteProtocolError
from gossipfl.learning.rehearsal.encoding import SummaryCodec
from gossipfl.learning.rehearsal.memory import PAST_MAX
from gossipfl.microcontrollers.gateway.summaries.publisher import PAUSE_ROUNDS, ChipMemory, Survey
from gossipfl.protocol.devices.messages import NO_SUMMARY, SummaryPart

CODEC = SummaryCodec(Schema(columns=("speed",), target=("flow",), values=1, target_scale=((0, 1),)))


def read(*numbers: float, count: int = 20):
    """numbers: mean, variance, level and slope."""
    survey = Survey(inputs=1, classes=0, values=1, message_max=128)
    return survey.take(SummaryPart(0, count, np.array(numbers, "<f4").tobytes()))


@pytest.mark.parametrize(
    "numbers", [(), (0, 1, 0, 0, 0), (np.nan, 1, 0, 0), (0, -1, 0, 0), (0, 1e38, 0, 1e38)]
)
def test_invalid_numbers_are_refused(numbers):
    with pytest.raises(RemoteProtocolError):
        read(*numbers)


def test_small_and_constant_groups_are_dropped():
    assert read(3, 1, 0, 0, count=9) is None
    assert read(3, 0, 0, 0) is None


@pytest.mark.parametrize(("samples", "rounds"), [(100, 2 * PAUSE_ROUNDS), (200, 1)])
def test_the_next_pass_waits_unless_the_samples_have_doubled(samples, rounds):
    survey = Survey(inputs=1, classes=2, values=0, message_max=128)
    for number in range(2):
        survey.note_round(100)
        survey.take(SummaryPart(number, 0, b""))
    for _ in range(rounds):
        assert survey.wanted == NO_SUMMARY
        survey.note_round(samples)
    assert survey.wanted == 0


def test_a_changed_law_replaces_its_range_and_no_other():
    memory = ChipMemory(CODEC, (), 0)
    assert memory.add(read(0, 1, 5, 0), 1)
    assert memory.add(read(10, 1, 6, 0), 2)
    assert not memory.add(read(10.3, 1, 6.1, 0), 3)
    assert memory.add(read(11.5, 1, 8, 0), 4)
    assert [summary.level[0] for summary in memory.times_s] == [5, 8]
    assert [*ChipMemory(CODEC, memory.encode(), 2).times_s.values()] == [4]


def test_a_full_memory_keeps_a_distant_range():
    memory = ChipMemory(CODEC, (), 0)
    for mean in (-1000, *range(0, 200, 5)):
        memory.add(read(mean, 1, 0, 0), 1)
    assert len(memory.times_s) == PAST_MAX
    assert next(iter(memory.times_s)).mean == -1000
