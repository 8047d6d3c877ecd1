"""Opaque names hide the texts of an input, and still lead each text to its input."""

import numpy as np
import pytest
from attrs import evolve

from gossipfl.answers.local.columns import extend
from gossipfl.answers.trained import TrainedModel
from gossipfl.answers.translating import translate
from gossipfl.cluster.additions import Additions
from gossipfl.cluster.carrying import carry_over
from gossipfl.cluster.hiding import Hiding
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.cells.opaque_texts import is_opaque, opaque_name, text_key_of
from gossipfl.data.cleaning.timeline import order
from gossipfl.data.format import PLAIN
from gossipfl.data.preprocessing.features import make_features
from gossipfl.data.preprocessing.named_rows import table_of
from gossipfl.data.quality.spellings import Thing, pair_columns
from gossipfl.data.recipe import ColumnRule
from gossipfl.data.schema import Schema
from gossipfl.data.schema_inference.choices import NO_CHOICES
from gossipfl.data.schema_inference.outline import WORD_MAX, ColumnOutline, Outline, is_word
from gossipfl.jobs.calls.reading import Reader
from gossipfl.operator.definitions.common_columns import compare
from gossipfl.operator.definitions.merge import Needs, next_schema

KEY = text_key_of(bytes(32))
OTHER_KEY = text_key_of(bytes(range(32)))
STEEL = opaque_name("steel", KEY)
BRASS = opaque_name("brass", KEY)


def schema_of(*texts: str) -> Schema:
    return Schema(columns=["stock"], target="power", recipe=[ColumnRule.of_texts(texts)])


def inputs_of(schema: Schema, *texts: str) -> list[list[float]]:
    table = table_of([{"stock": text} for text in texts], schema.named_rules)
    return make_features(order(table), schema, PLAIN).values.tolist()


def grown(schema: Schema, *texts: str) -> Schema:
    return next_schema(schema, Needs(additions=Additions(texts={"stock": texts})), {}, set())


def test_a_name_never_changes_because_definitions_keep_it():
    assert STEEL == "hidden-4cb80af226d2-bfa565ae5aea"
    assert is_word(STEEL, WORD_MAX)


def test_each_cluster_has_other_names():
    assert STEEL.split("-")[2] != opaque_name("steel", OTHER_KEY).split("-")[2]


def test_hidden_texts_match_the_same_spellings_as_plain_ones():
    plain = schema_of("off", "on", "Red Oak", "Straße", "2.5", "7", '"4ms"', "4ms")
    hidden = Hiding(KEY).schema(plain)
    kept = [text for text in hidden.recipe[0].values if not is_opaque(text)]
    assert kept == ["off", "on", "7"]
    cells = "red  oak", " RED OAK ", '"Red Oak"', "STRASSE", "2.50", "7.0", "yes", "4ms", "larch"
    assert inputs_of(hidden, *cells) == inputs_of(plain, *cells)
    assert [max(row) for row in inputs_of(hidden, *cells)] == [1] * 8 + [1 / 8]


def test_a_single_row_finds_its_input_without_a_table():
    schema = schema_of(STEEL, opaque_name("brass", OTHER_KEY))
    rows = [{"stock": text} for text in ("Steel", "brass", "larch")]
    found = Reader(schema, PLAIN).read(rows, None, 0).inputs
    assert found.tolist() == [[1, 0], [0, 1], [0.5, 0.5]]


def test_a_text_keeps_the_form_that_the_definition_has():
    former = opaque_name("larch", OTHER_KEY)
    hiding = Hiding(KEY, [schema_of("Brass", former)], named=["gear"])
    assert hiding.texts("stock", ["brass", "larch", "steel", "STEEL"]) == ("Brass", former, STEEL)
    assert hiding.texts("gear", ["brass", "steel"]) == ("brass", "steel")


def test_an_opaque_name_gives_a_plain_text_no_second_input():
    assert grown(schema_of("steel", "oak"), STEEL, BRASS) == schema_of("steel", "oak", BRASS)
    offers = {
        name: Outline(columns=(ColumnOutline(name="stock", form="words", words=words),))
        for name, words in (("old", ("steel",)), ("new", (STEEL, BRASS)))
    }
    assert compare(offers, NO_CHOICES)[0].column.words == (BRASS, "steel")


def test_a_plain_text_from_release_0_11_replaces_its_opaque_name():
    assert grown(schema_of(STEEL, BRASS), "steel", "oak") == schema_of("steel", BRASS, "oak")


def test_all_releases_use_the_plain_input_if_release_0_11_has_signed_both():
    both = schema_of(STEEL, "steel")
    assert inputs_of(both, "steel", STEEL) == [[0, 1], [0, 1]]
    assert both.readable(("steel",)) == both


def test_a_column_with_another_name_is_recognised_by_its_hidden_texts():
    lacking = Thing(name="stock", kind="words", words=(STEEL, BRASS), place=0)
    gear = evolve(lacking, name="gear", words=("slow", "fast"))
    alike = evolve(lacking, name="werkstoff", words=("Steel", "larch"), place=1)
    assert [pair.further for pair in pair_columns([lacking], [gear, alike])] == [alike]


def test_a_local_definition_adds_only_texts_that_the_cluster_lacks():
    local = extend(schema_of(STEEL, BRASS), schema_of("oak", "steel"), (), ())
    assert local == schema_of(STEEL, BRASS, "oak")


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (("steel", "brass"), ("steel", "brass", opaque_name("oak", KEY))),
        ((STEEL, BRASS), ("steel", BRASS, "oak")),
        ((STEEL, BRASS), (STEEL, BRASS, "steel")),
        (("steel", "brass"), (BRASS, opaque_name("oak", KEY), STEEL)),
    ],
)
def test_a_text_keeps_its_weights_in_the_next_definition(before, after):
    old = Manifest(cluster="mills", schema=schema_of(*before), standardise="none")
    new = evolve(old, schema=schema_of(*after))
    parameters = np.random.default_rng(0).normal(size=old.parameters).astype(np.float32)
    model = TrainedModel(old, parameters, None)

    def answers(model: TrainedModel) -> np.ndarray:
        return model.outputs(np.float32(inputs_of(model.manifest.schema, "steel", "brass")))

    for continued in (
        TrainedModel(new, carry_over(old, new, parameters), None),
        translate(model, new),
    ):
        np.testing.assert_allclose(answers(continued), answers(model), rtol=1e-5)
