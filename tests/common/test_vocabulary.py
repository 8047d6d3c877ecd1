"""What names suggest. Each row of the table has a name, a question and its answer."""

from collections.abc import Callable

import pytest

from gossipfl.common.vocabulary import names, positions

TABLE: list[tuple[str, Callable[[str], object], object]] = [
    # words
    ("sensor.BatteryLevel [%]", names.name_words, "sensor battery level"),
    ("energy_kWh", names.name_words, "energy kwh"),
    ("Temp, °C", names.split_unit, ("Temp", "°C")),
    ("Temp1_max", names.word_set, {"temp", "max"}),
    # times
    # quantities and units
    # positions
    ("GPS Latitude (deg)", positions.is_coordinate, True),
    ("latency", positions.is_coordinate, False),
]


@pytest.mark.parametrize(("name", "question", "answer"), TABLE)
def test_a_name_gets_its_answer(
    name: str, question: Callable[[str], object], answer: object
) -> None:
    assert question(name) == answer
