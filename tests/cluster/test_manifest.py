"""The manifest: each one has exactly one encoding and one id, and invalid ones are refused."""

import attrs
import msgpack
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.cluster.manifest import KIND, Manifest, decode_manifest, open_manifest
from gossipfl.data.recipe import ColumnRule, Grid
from gossipfl.data.schema import Schema
from gossipfl.data.windows import Windowing
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.learning.models.layers import GRU
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.settings import TrainingSettings
from gossipfl.protocol.gossip.anchored import AnchoredGossip
from gossipfl.protocol.gossip.plain import PlainGossip
from gossipfl.protocol.security.authority import Authority

SIMPLE = Manifest(cluster="home", schema=Schema(columns=("a", "b"), target="y", classes="01"))


def make(**changes: object) -> Manifest:
    return attrs.evolve(SIMPLE, **changes)


@st.composite
def manifests(draw) -> Manifest:
    columns = draw(st.integers(1, 12) | st.lists(st.text(max_size=9), min_size=1, unique=True))
    schema = Schema(
        columns=columns,
        target="the target",
        classes=draw(st.sampled_from([(), ("a", "b"), tuple("0123456789")])),
        windowing=Windowing(
            length=draw(st.integers(1, 3)),
            stride=draw(st.integers(1, 3)),
            horizon=draw(st.integers(0, 3)),
        ),
    )
    training = TrainingSettings(
        learning_rate=draw(st.sampled_from([1, 1.0, 0.05])), local_steps=draw(st.integers(1, 50))
    )
    return Manifest(
        cluster=draw(st.from_regex(r"[0-9A-Za-z][0-9A-Za-z._-]{0,62}", fullmatch=True)),
        schema=schema,
        standardise=draw(st.sampled_from(["feature", "none", "channel:1"])),
        layers=perceptron(draw(st.lists(st.integers(1, 40), max_size=3))),
        seed=draw(st.integers(0, 2**32 - 1)),
        training=training,
        **draw(st.sampled_from([{"scheme": "plain"}, {"scheme": "anchored"}, {"trust": "open"}])),
        keep_ratio=draw(st.sampled_from([1, 1.0, 0.02])),
        bits=draw(st.sampled_from([1, 2, "auto"])),
    )


@pytest.mark.long
@given(manifests())
def test_the_body_reads_back_as_the_same_manifest(manifest):
    again = decode_manifest(manifest.body)
    assert again == manifest
    assert again.body == manifest.body
    assert again.id == manifest.id


@pytest.mark.long
@given(manifests(), manifests())
def test_equal_ids_mean_equal_manifests_and_the_reverse(one, other):
    assert (one == other) == (one.id == other.id)


def test_the_id_is_the_same_on_every_device_and_in_every_run():
    assert SIMPLE.id.hex() == "bf87ec491cd6097e573fb73e2c215cf5"


def test_the_initial_model_follows_from_the_manifest():
    again = decode_manifest(SIMPLE.body)
    np.testing.assert_array_equal(again.initial(), SIMPLE.initial())
    assert not np.array_equal(make(seed=1).initial(), SIMPLE.initial())


IMAGES = Schema(columns=12, target="y", classes="01", dimensions=(4, 3))


@pytest.mark.parametrize(
    ("changes", "shape"),
    [
        ({}, (2,)),
        ({"schema": IMAGES}, (4, 3)),
        ({"schema": IMAGES, "layers": (GRU(2),)}, (4, 3)),
        ({"schema": IMAGES, "layers": (GRU(2),), "shape": (6, 2)}, (6, 2)),
        ({"schema": IMAGES, "layers": (GRU(2),), "basis": "dct1:4x3:2"}, (2, 3)),
        ({"schema": IMAGES, "basis": "dct2:4x3:5"}, (5,)),
        ({"schema": Schema(columns=2, target="y", windowing=Windowing(length=5))}, (5, 2)),
    ],
)
def test_layers_receive_examples_in_the_shape_of_the_file(changes, shape):
    assert make(**changes).model().shape == shape


CLASSES = Schema(columns=2, target="y", classes="abc")
PAIR = Schema(columns=2, target="y", classes="ab")
VALUES = Schema(columns=2, target=("u", "v"), values=2)


@pytest.mark.parametrize(
    ("loss", "schema", "found"),
    [
        ("auto", CLASSES, ("cross-entropy", 3)),
        ("auto", VALUES, ("squared-error", 2)),
        ("cross-entropy", PAIR, ("cross-entropy", 2)),
        ("binary", PAIR, ("binary", 1)),
        ("binary", VALUES, ("binary", 2)),
        ("huber", VALUES, ("huber", 2)),
    ],
)
def test_the_loss_determines_the_number_of_outputs(loss, schema, found):
    model = make(loss=loss, schema=schema).model()
    assert (model.loss, model.outputs) == found


@pytest.mark.parametrize(
    ("loss", "schema", "message"),
    [
        ("binary", CLASSES, "2 classes, not 3"),
        ("huber", PAIR, "for values"),
        ("squared-error", PAIR, "for values"),
        ("cross-entropy", VALUES, "for classes"),
        ("hinge", PAIR, "loss is auto or cross-entropy"),
    ],
)
def test_a_loss_has_to_suit_the_target(loss, schema, message):
    with pytest.raises(ConfigError, match=message):
        make(loss=loss, schema=schema)


def test_the_number_of_class_weights_must_match_the_classes():
    weighted = TrainingSettings(class_weights=(1, 2, 4))
    manifest = make(schema=CLASSES, training=weighted)
    assert decode_manifest(manifest.body) == manifest
    with pytest.raises(ConfigError, match="2 classes, not 3"):
        make(schema=PAIR, training=weighted)


@pytest.mark.parametrize(("scheme", "kind"), [("anchored", AnchoredGossip), ("plain", PlainGossip)])
def test_both_schemes_can_be_made(scheme, kind):
    assert type(make(scheme=scheme).make_scheme()) is kind


def test_only_the_first_weights_are_scaled_and_other_manifests_keep_their_bytes():
    usual, small = make(), make(first_scale=0.25)
    (_, _, end), *_ = usual.model().tensors
    np.testing.assert_array_equal(small.initial()[:end], usual.initial()[:end] / 4)
    np.testing.assert_array_equal(small.initial()[end:], usual.initial()[end:])
    assert b"first_scale" not in usual.body
    assert decode_manifest(small.body) == small


def test_older_nodes_refuse_only_clusters_with_an_exchange_basis():
    """They refuse unknown keys."""
    assert "exchange_basis" not in msgpack.unpackb(SIMPLE.body)
    manifest = make(exchange_basis="dct1:2x1")
    assert msgpack.unpackb(manifest.body)["exchange_basis"] == "dct1:2x1"
    assert decode_manifest(manifest.body) == manifest
    assert manifest.summary() == f"{SIMPLE.summary()}, exchange basis dct1:2x1"


def test_only_the_authority_can_sign():
    authority, other = Authority.create(), Authority.create()
    signed = authority.sign(KIND, SIMPLE.body)
    assert open_manifest(signed, authority.public) == SIMPLE
    forged = other.sign(KIND, SIMPLE.body)
    wrong_kind = authority.sign("revocations", SIMPLE.body)
    damaged = signed[:-1] + bytes([signed[-1] ^ 1])
    for bad in (forged, wrong_kind, damaged, signed[:50], b""):
        with pytest.raises(Untrusted):
            open_manifest(bad, authority.public)


def changed(**changes: object) -> bytes:
    return bytes(msgpack.packb(msgpack.unpackb(SIMPLE.body) | changes))


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\xc1",
        SIMPLE.body[:-1],
        SIMPLE.body + b"\0",
        msgpack.packb(None),
        msgpack.packb(5),
        msgpack.packb([1, 2]),
        msgpack.packb("text"),
        msgpack.packb({}),
        msgpack.packb({1: 2}),
        changed(cluster=None),
        changed(cluster="../up"),
        changed(schema=None),
        changed(schema={}),
        changed(layers=["32"]),
        changed(layers=[{"layer": "Dense", "units": 0}]),
        changed(layers=[{"layer": "Dense", "units": "32"}]),
        changed(layers=[{"layer": "Dense", "units": 10**9}]),
        changed(layers=[{"layer": "Dense", "units": 1}] * 1000),
        changed(layers=[{"layer": "Dense"}]),
        changed(layers=[{"layer": "Dense", "units": 3, "bias": 1}]),
        changed(layers=[{"layer": "Sequential"}]),
        changed(layers="Dense"),
        changed(shape=[3]),
        changed(shape=["2"]),
        changed(seed=-1),
        changed(seed=2**40),
        changed(seed=float("inf")),
        changed(seed="0"),
        changed(keep_ratio=float("nan")),
        changed(keep_ratio=1),
        changed(bits=3),
        changed(scheme="other"),
        changed(trust="blind"),
        changed(trust="open", scheme="plain"),
        changed(basis="dct2:9x9:4"),
        changed(standardise="channel:0"),
        changed(training={"optimizer": "lion"}),
        msgpack.packb(dict(reversed(msgpack.unpackb(SIMPLE.body).items()))),
    ],
)
def test_a_body_of_another_version_is_untrusted(body):
    with pytest.raises(Untrusted, match="ask for a new one"):
        decode_manifest(body)


def test_a_node_names_what_its_version_lacks():
    schema = msgpack.unpackb(SIMPLE.body)["schema"]
    for body in (changed(invented=1), changed(schema=schema | {"invented": 1})):
        with pytest.raises(Untrusted, match="uses 'invented', which this version lacks: update"):
            decode_manifest(body)


@given(st.data())
def test_a_damaged_body_is_untrusted_or_another_manifest(data):
    body = bytearray(SIMPLE.body)
    for _ in range(data.draw(st.integers(1, 4))):
        body[data.draw(st.integers(0, len(body) - 1))] = data.draw(st.integers(0, 255))
    try:
        manifest = decode_manifest(bytes(body))
    except Untrusted:
        return
    assert manifest.body == bytes(body)


@given(st.binary(max_size=200))
def test_a_body_of_random_bytes_is_untrusted(body):
    with pytest.raises(Untrusted):
        decode_manifest(body)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"layers": perceptron((400_000,))}, "at most 1,000,000 parameters; layer 1, Dense1"),
        ({"layers": perceptron((1,) * 32)}, "1 to 64 layers"),
        (
            {"layers": perceptron((60_000, 2)), "quantise": "int8"},
            "each output adds 60,000 products",
        ),
        ({"layers": perceptron((0,))}, "positive integer"),
        ({"shape": (3,)}, r"shape \(3,\) has 3 entries, but an example has 2"),
        ({"cluster": "two words"}, "cluster is 1 to 63"),
        ({"cluster": ".."}, "cluster is 1 to 63"),
        ({"cluster": ""}, "cluster is 1 to 63"),
        ({"seed": -1}, "seed must be a whole number"),
        ({"keep_ratio": 0.0}, "keep_ratio is above 0"),
        ({"keep_ratio": float("nan")}, "keep_ratio is above 0"),
        ({"bits": 3}, "bits is 1 or 2 or auto"),
        ({"scheme": "choco"}, "scheme is anchored or plain"),
        ({"trust": "blind"}, "trust is closed or open"),
        ({"trust": "open", "scheme": "plain"}, "needs the scheme"),
        ({"standardise": "channel:3"}, "multiple"),
        ({"basis": "dct1:9x9:3"}, "81"),
        ({"basis": "wavelet"}, "wavelet"),
        ({"exchange_basis": "dct2:9x9"}, "the first layer has 2 inputs"),
        ({"exchange_basis": "dct1:2x1", "scheme": "plain"}, "take the same bytes"),
    ],
)
def test_settings_outside_their_range_are_config_errors(changes, said):
    with pytest.raises(ConfigError, match=said):
        make(**changes)


def test_names_too_long_to_sign_are_refused_before_signing():
    columns = tuple(f"{i:0>60}" for i in range(1100))
    with pytest.raises(ConfigError, match="shorten them"):
        make(schema=Schema(columns=columns, target="y", classes="01"), layers=perceptron((4,)))


RULES = (
    ColumnRule(fill=20.5, unit="°C", marked=True),
    ColumnRule(kind="category", values=("home", "away")),
)


def test_new_schema_fields_are_signed_only_where_they_are_used():
    plain = msgpack.unpackb(SIMPLE.body)["schema"]
    assert not {"recipe", "grid", "target_scale"} & plain.keys()
    schema = Schema(
        columns=("temperature", "mode"),
        target="power",
        recipe=RULES,
        grid=Grid(step_s=300, hold_s=3600),
        target_scale=((350.0, 120.5),),
    )
    manifest = make(schema=schema)
    assert decode_manifest(manifest.body) == manifest
    assert schema.names == ("temperature", "temperature missing", "mode=home", "mode=away")
    assert manifest.model().inputs == 4


@pytest.mark.parametrize(
    "parts",
    [
        {"recipe": RULES[:1]},
        {"target_scale": ((0.0, 0.0),)},
        {"target_scale": ((0.0, 1.0), (0.0, 1.0))},
        {"classes": "01", "target_scale": ((0.0, 1.0),)},
    ],
)
def test_a_recipe_and_a_scale_must_suit_the_columns(parts):
    with pytest.raises(ConfigError):
        Schema(columns=("a", "b"), target="y", **parts)
