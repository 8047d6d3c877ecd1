"""What a model stores about the format of the files that it was trained with."""

import math

import numpy as np
import pytest

from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import NOTHING_KNOWN
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.offline_training.run import read_for_training
from gossipfl.tasks.reading import propose_schema, read_inputs
from gossipfl.tasks.registry import task_of
from tests.data.small_files import write


def known(path, given=PLAIN, **choices):
    schema = propose_schema(path, ("lamp",), choices=Choices(**choices), given=given).schema
    return read_for_training(path, task_of(schema), given)[1]


@pytest.mark.parametrize(
    ("mark", "system", "zone"),
    [
        ("Z", "Europe/Berlin", "Europe/Berlin"),
        ("", "Europe/Berlin", "Europe/Berlin"),
        ("Z", "UTC", "UTC"),
        ("", "UTC", None),  # as in a container, which is no reason to believe it
    ],
)
def test_models_with_the_time_of_day_know_its_zone(tmp_path, monkeypatch, mark, system, zone):
    monkeypatch.setenv("TZ", system)
    rows = [f"2026-03-{day:02} 10:00{mark},{day},{day % 2}\n" for day in range(1, 13)]
    path = write(tmp_path, "time,lux,lamp\n" + "".join(rows))
    assert known(path, clock=("day",)).time_zone == zone
    given = FileFormat(time_zone="Asia/Tokyo")
    assert known(path, given, clock=("day",)).time_zone == "Asia/Tokyo"
    assert known(path) == NOTHING_KNOWN


def test_models_know_the_unit_of_numbers_only_if_it_differs_from_their_own(tmp_path):
    rows = [f"{100 * n} W;{n % 2}\n" for n in range(1, 12)]
    path = write(tmp_path, "power;lamp\n" + "".join(rows))
    assert known(path).units == ()
    assert known(path, units={"power": "kW"}).units == (("power", "W"),)


def test_models_know_the_codes_of_their_inputs(tmp_path):
    outdoor = [round(10 + 25 * math.sin(n / 60), 1) for n in range(400)]
    for place in range(20, 400, 30):
        outdoor[place] = 85.0 if place % 60 == 20 else -127.0
    lines = [f"{value},{n % 7}.5\n" for n, value in enumerate(outdoor)]
    path = write(tmp_path, "outdoor,lamp\n" + "".join(lines))
    found = known(path)
    assert found.codes == found.input_codes == (("outdoor", -127.0), ("outdoor", 85.0))
    schema = propose_schema(path, ("lamp",)).schema
    filled = np.float32(schema.recipe[0].fill)
    row = write(tmp_path, "outdoor\n85.0\n", "row.csv")
    for given, value in ((PLAIN, 85.0), (PLAIN.after(found), filled)):
        assert read_inputs(row, schema, given, None).values.item() == value
        rows = stream_rows(iter(["outdoor", "85.0"]), "pipe", schema, given, None)
        assert [values.item() for _, values, *_ in rows] == [value]
