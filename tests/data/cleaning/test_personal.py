"""Texts that look like names stay on their device. Materials, modes and states do not."""

import numpy as np
import pytest

from gossipfl.data.cleaning.identifiers import is_personal
from gossipfl.data.format import FileFormat
from gossipfl.data.schema_inference.choices import Choices
from gossipfl.data.table import Column
from gossipfl.tasks.reading import propose_schema


def column(name: str, texts: str) -> Column:
    words = tuple(texts.split("|"))
    return Column(name=name, kind="words", values=np.arange(len(words)), words=words)


@pytest.mark.parametrize(
    ("name", "texts"),
    [
        *((name, "northmill|southmill") for name in ("customer", "Kunde", "clientName", "name")),
        *((name, "ab|cd") for name in ("operator", "shift lead", "checked_by", "asset_id")),
        *((name, "ab|cd") for name in ("customer2", "USERNAME", "Seriennummer", "e-mail")),
        ("note", "Anna Quill|none"),
        ("note", "Quill, Anna|none"),
        ("note", "A. Quill|B. Reed"),
        ("note", "alice|bob"),
        *(("note", f"{word}|dry") for word in ("Aaron", "Zoe", "José", "Müller", "jsmith")),
        ("note", "Northmill GmbH|Southmill"),
        ("note", "12 Mill Road|none"),
        ("note", "Mühlenstraße 12|none"),
        ("note", "10.0.0.7|10.0.0.8"),
        ("unit", "SN-4821|SN-4822"),
        ("unit", "A7K2-93XF1|B7K2-93XF2"),
        ("unit", "WX482130|WX482131"),
        ("ack", "jsmith|rquill"),
        ("truck", "B-KX 4821|M-A 77"),
        ("truck", "AB12 CDE|AB13 CDF"),
        ("mode", "eco|someone@example.org"),
        ("material", "steel|Anna Quill"),
        ("state", "idle|+49 30 1234567"),
    ],
)
def test_names_and_identifiers_are_recognised(name, texts):
    assert is_personal(column(name, texts))


@pytest.mark.parametrize(
    ("name", "texts"),
    [
        ("material", "Stainless Steel|Red Oak|S235JR|1.4301|Ti-6Al-4V|X5CrNi18-10"),
        ("stock", "Stainless Steel|Red Oak|S235JR|PA66|AlMg3|EN AW-6061"),
        ("operator mode", "manual|auto"),
        ("customer_type", "private|business"),
        ("program name", "Eco 40|Max Power"),
        ("error code", "E10042|E10043"),
        ("customer present", "yes|no"),
        ("month", "April|May|June|August"),
        ("shift", "early|late|night"),
        ("load", "5 kg|10 kg"),
        ("gear", "low|high|N|R"),
        ("fluid", "water|oil|glycol"),
    ],
)
def test_materials_modes_and_states_are_not(name, texts):
    assert not is_personal(column(name, texts))


@pytest.mark.parametrize(
    ("choices", "columns", "inputs"),
    [
        (Choices(), (), ("load", "stock")),
        (Choices(columns=("customer",)), (), ("load", "stock", "customer")),
        (Choices(), (("customer", "customer"),), ("load", "stock", "customer")),
        (Choices(), (("stock", ""),), ("load",)),
        (Choices(without=("stock",)), (("stock", ""),), ("load",)),
        (Choices(), (("wood", "stock"), ("stock", "")), ("load", "wood")),
    ],
)
def test_a_model_gets_names_only_on_request_and_no_left_out_column(
    tmp_path, choices, columns, inputs
):
    rows = (f"{row % 7}.5,{'ab'[row % 2]},{'xyz'[row % 3]},{row % 11}.5\n" for row in range(60))
    path = tmp_path / "rows.csv"
    path.write_text("load,stock,customer,power\n" + "".join(rows))
    found = propose_schema(path, ("power",), choices=choices, given=FileFormat(columns=columns))
    assert found.schema.row_columns == inputs
