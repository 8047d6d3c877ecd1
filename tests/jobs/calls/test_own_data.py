"""Calls on a device whose log has other units than the cluster."""

from contextlib import nullcontext
from decimal import Decimal
from types import SimpleNamespace
from uuid import UUID

import numpy as np
import pytest

import gossipfl
from gossipfl.cli.support import result_import
from gossipfl.data.format import FileFormat
from gossipfl.data.results.matching import Result
from gossipfl.data.schema import Schema
from gossipfl.errors import DataError
from gossipfl.jobs.calls.answerer import Answerer
from gossipfl.jobs.calls.client import encode
from gossipfl.jobs.calls.reading import Reader
from gossipfl.sources.lessons.result_values import check_value
from gossipfl.sources.lessons.results.joining import Joiner
from gossipfl.sources.source import Source


def write_log(path, unit, factor):
    lines = [f"inlet [{unit}],grain,outlet [{unit}]\n"]
    for row, inlet in enumerate(np.random.default_rng(0).uniform(2, 3, 120)):
        grain = ("wheat", "rye", "oat", "")[row % 4]
        lines.append(f"{inlet * factor},{grain},{(3 * inlet + row % 4) * factor}\n")
    path.write_text("".join(lines))
    return path


@pytest.fixture(scope="module")
def model(tmp_path_factory):
    path = write_log(tmp_path_factory.mktemp("founder") / "log.csv", "bar", 1)
    return gossipfl.train(path, target="outlet").trained


@pytest.fixture
def source(model, tmp_path):
    source = Source(write_log(tmp_path / "log.csv", "kPa", 100), model.manifest.schema)
    assert source.read("log.csv")
    return source


@pytest.fixture
def answerer(model, source):
    return Answerer(model, Reader(source.schema, source.own_format))


def ask(answerer, readings):
    return answerer.answer([{"readings": readings, "explain": True}], 2e9)[0][0]


def test_inputs_have_the_names_and_units_of_the_log(answerer):
    inlet, _ = answerer.description["inputs"]
    assert (inlet["name"], inlet["unit"]) == ("inlet [kPa]", "kPa")
    assert 200 < inlet["example"] < 300
    answer = ask(answerer, {"inlet": 2.5, "grain": "rye"})
    assert answer["outside"] == ["inlet [kPa]"]
    assert answer["contributions"].keys() == {"inlet [kPa]", "grain"}
    assert (answer["target"], answer["unit"]) == ("outlet [bar]", "bar")


def test_neither_an_example_nor_a_marked_gap_is_an_unknown_text(answerer):
    assert answerer.reader.inputs["grain"].marked
    usual = {column["name"]: column["example"] for column in answerer.description["inputs"]}
    answers = [ask(answerer, usual | own) for own in ({}, {"grain": None}, {"grain": "rice"})]
    assert [answer["outside"] for answer in answers] == [[], [], ["grain"]]
    assert [answer["missing"] for answer in answers] == [[], ["grain"], []]


def test_a_result_for_an_id_has_the_unit_of_the_log(source):
    result = Result(2e9, 2e9, (850.0,), id="a", readings=({"inlet": 250.0, "grain": "rye"},))
    (arrival,) = Joiner(source).join_lessons([result]).additions
    assert arrival.dataset.targets.tolist() == [[8.5]]


def test_a_code_is_refused_if_it_is_far_from_the_usual_values(source):
    assert check_value(999, source) == 999
    assert check_value(-9998, source) == -9998
    for code, unit in (-9999, ""), ("6553.5", ""), (999, "bar"):
        with pytest.raises(DataError, match="code for no reading"):
            check_value(code, source, unit=unit)


@pytest.mark.parametrize(
    ("target", "number", "others", "is_real"),
    [
        ("PM25", 185, [], True),
        ("power [W]", 999, [], True),
        ("PM25", 999, [12.0, 870.0], True),
        ("PM25", 999, [12.0, 999.0], False),
        ("oven [°C]", 185, [170.0], True),
        ("room [°C]", 85, [21.0], False),
    ],
)
def test_a_scale_from_quiet_hours_makes_no_code_of_a_value(target, number, others, is_real):
    schema = Schema(columns=("x",), target=target, target_scale=[(15, 4)])
    naming = SimpleNamespace(schema=schema, own_targets=(target,), own_format=FileFormat())
    with nullcontext() if is_real else pytest.raises(DataError, match="code for no reading"):
        assert check_value(number, naming, others=others) == number


def test_the_owner_decides_what_a_code_is(source):
    source.format = FileFormat(missing=(("outlet", ""),))
    assert check_value(-9999, source) == -9999
    source.format = FileFormat(missing=(("outlet", "7"),))
    with pytest.raises(DataError, match="as --missing says"):
        check_value(7, source)


def test_an_import_counts_the_rows_without_a_value(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(result_import, "call_node", lambda state, name, requests: requests)
    cells = enumerate(["4.5", "5.5", "", "NaN", "n/a"])
    path = tmp_path / "lab.csv"
    path.write_text("time,y\n" + "".join(f"2026-01-01 10:0{row},{cell}\n" for row, cell in cells))
    models = [{"targets": ["y"], "time_zone": "UTC", "day_first": None}]
    assert result_import.import_results(tmp_path, path, None, models)
    assert "3 rows without a time or a value" in capsys.readouterr().err


def test_python_sends_decimals_and_uuids():
    name = UUID(int=7)
    assert encode([Decimal("8.20"), name]) == encode([8.2, str(name)])
