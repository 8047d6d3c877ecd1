"""Model files: what comes back is what went in, and nothing else is believed."""

import base64

import attrs
import msgpack
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipfl.answers.trained import (
    CHECKSUM_BYTES,
    TRAINED_BYTES_MAX,
    IntegerModel,
    TrainedModel,
    _checksum,
)
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.pipeline import transform
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.model_files import decode_trained
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.models.sequential import perceptron
from gossipfl.learning.trainer.training import predict

MARK = TrainedModel.MARK
# As the first release wrote and used it: a regression whose values are learnt as they are.
OLD_REGRESSION = base64.b85decode(
    "XK!<JX>ew2AZ>4CWo#fZ3cZt*Kqex{X(G;hs%&|&N|VI`ERUySY;|*VWpbowZ*66yb7f^@0j6_fXk~3>s9|nnXm4_5WU6arW"
    "pH0|VRUJ4%RiKQ;YY3%d!%A%baSL(b#!l~baHibbf#l$Z*yg2rgLLxWo==Gr(<tyb!~2QlBaKVbYyRDa-?@@Ze*r(VRC0>bd"
    "jZSZ+B&Kr(<kkb8}^LkfwHFY;|RG0jYOsZe(wFX>MnPrfg+yXLM)*rgL<1X=G&qrEFnhWo)EuVRLk+Xm4_9dT(w3s$^+xWo~"
    "n6Z*Fstt8;W=Ze(F{WNC9{r)FhgbairNrD9=oX>+J)WMyu2X>@s}Y+-q2a&wY`rEFn&WpbrNWo~n2rFCv;baMlNrEFn&Wpbo"
    "aWlUA2b7*03Wssz7Z*y~`VRdwGsBv{+ZggpLWu$IzZe^%+a$#w1X>MnXsc&#}X>DnGWpbl)XJoBxWnpq|X>Mm<a$$63%Rjl9"
    "nVFfHny7PQXk}z|Y-OlpZ*FsRVQzG+cVTjEb#PyEbY*aJ0H|$mZDnqBb#2Q4000000001}Ze??HWpZzJ!m46nbYo~=b7^{I5"
    "UXr&V_|Gxb97~Ja|Nt-Woc(<bYEm;V_|vA0000000000sbg$ua9?h3a&5~1000000001}aB^>WX>DO_%K!iX000000Ig$eVR"
    "Lg|cV%g3XmoRssBmR+b8l{8Y=ft8a%py9bY+mOaB^vOVRU6*b97~Ja{#GkX>Mg-baifJ0K_!3@dd!hY{kD`!;rqlc~3uA>iE"
    "B59h1KR002L$s%k&0s;WPPbt*uD;afnm;O{>G06;*J#0UTY06_o%KtRL@&CE<b0000#"
)
SCHEMA = Schema(columns=("a", "b", "c", "d"), target="y", classes=("glad", "sad"))
MANIFEST = Manifest(
    cluster="home",
    schema=SCHEMA,
    layers=perceptron((3,)),
    basis="dct1:2x2:1",
    standardise="channel:2",
)
SCALE = Scale(mean=np.array([1, 2], "f4"), inverse_deviation=np.array([0.5, 2], "f4"))
MODEL = TrainedModel(MANIFEST, MANIFEST.initial(), SCALE)
PLAIN = Manifest(cluster="home", schema=SCHEMA, standardise="none")


def resealed(*fields: object) -> bytes:
    body = msgpack.packb(fields)
    return MARK + _checksum(body) + body


def test_the_trip_to_a_file_and_back():
    found = decode_trained(MODEL.encode())
    assert found.manifest == MANIFEST
    assert found.scale is not None
    np.testing.assert_array_equal(found.parameters, MODEL.parameters)
    np.testing.assert_array_equal(found.scale.mean, SCALE.mean)
    np.testing.assert_array_equal(found.scale.inverse_deviation, SCALE.inverse_deviation)
    plain = TrainedModel(PLAIN, PLAIN.initial(), None)
    assert decode_trained(plain.encode()).scale is None


def test_a_model_file_holds_the_format_of_its_data():
    known = KnownFormat(decimal=",", whole=("a",), day_first=True, time_zone="Europe/Berlin")
    for model in (MODEL, INTEGERS):
        content = attrs.evolve(model, known=known).encode()
        assert decode_trained(content).known == known
        parts = msgpack.unpackb(model.encode()[len(model.MARK) + CHECKSUM_BYTES :])
        assert len(parts) == 6


def test_the_file_of_the_largest_model_is_within_the_limit():
    columns = tuple(f"pixel{number}" for number in range(784))
    schema = Schema(columns=columns, target="y", classes=("glad", "sad"))
    manifest = Manifest(cluster="large", schema=schema, layers=perceptron((1270,)))
    scale = Scale(mean=np.ones(784, "f4"), inverse_deviation=np.ones(784, "f4"))
    content = TrainedModel(manifest, manifest.initial(), scale).encode()
    assert 3_990_000 < len(content) < TRAINED_BYTES_MAX
    assert decode_trained(content).manifest == manifest


def test_a_model_file_holds_private_layers_too():
    manifest = attrs.evolve(MANIFEST, personal=Personalisation(private=("head",)))
    model = TrainedModel(manifest, manifest.initial_model(), SCALE)
    np.testing.assert_array_equal(decode_trained(model.encode()).parameters, model.parameters)
    with pytest.raises(StateError, match="parameters do not suit"):
        TrainedModel(manifest, manifest.initial(), SCALE)


def test_outputs_are_those_of_a_node():
    features = np.random.default_rng(0).normal(size=(5, 4)).astype(np.float32)
    inputs = transform(MANIFEST.input_basis(), features, SCALE)
    expected = predict(MANIFEST.model(), MODEL.parameters, inputs)
    np.testing.assert_array_equal(MODEL.outputs(features), expected)


@pytest.mark.parametrize(
    ("manifest", "parameters", "scale", "said"),
    [
        (MANIFEST, MANIFEST.initial()[1:], SCALE, "parameters do not suit"),
        (MANIFEST, MANIFEST.initial().astype("f8"), SCALE, "parameters do not suit"),
        (MANIFEST, MANIFEST.initial() * np.float32(np.nan), SCALE, "not finite"),
        (MANIFEST, MANIFEST.initial(), None, "statistics do not suit"),
        (PLAIN, PLAIN.initial(), SCALE, "statistics do not suit"),
        (
            MANIFEST,
            MANIFEST.initial(),
            Scale(mean=SCALE.mean[:1], inverse_deviation=SCALE.mean),
            "means do not suit",
        ),
        (
            MANIFEST,
            MANIFEST.initial(),
            Scale(mean=SCALE.mean, inverse_deviation=SCALE.mean * np.float32(np.inf)),
            "deviations are not finite",
        ),
    ],
)
def test_parts_that_do_not_belong_together(manifest, parameters, scale, said):
    with pytest.raises(StateError, match=said):
        TrainedModel(manifest, parameters, scale)


@given(st.integers(0, len(MODEL.encode()) - 1), st.integers(1, 255))
def test_any_changed_byte_is_noticed(place, change):
    content = bytearray(MODEL.encode())
    content[place] ^= change
    with pytest.raises(StateError):
        decode_trained(bytes(content))


@given(st.binary(max_size=200))
def test_junk_is_refused(content):
    with pytest.raises(StateError):
        decode_trained(content)
    with pytest.raises(StateError):
        decode_trained(MARK + _checksum(content) + content)


@pytest.mark.parametrize("cut", [0, len(MARK), len(MARK) + CHECKSUM_BYTES, -1])
def test_a_file_cut_short_is_refused(cut):
    with pytest.raises(StateError):
        decode_trained(MODEL.encode()[:cut])


VECTOR = MODEL.parameters.tobytes()


@pytest.mark.parametrize(
    "fields",
    [
        (),
        (MANIFEST.body, VECTOR),
        (7, VECTOR, None),
        (b"", VECTOR, None),
        (MANIFEST.body, 7, None),
        (MANIFEST.body, VECTOR[:-1], None),
        (MANIFEST.body, VECTOR[:-4], [SCALE.mean.tobytes()] * 2),
        (MANIFEST.body, VECTOR, None),
        (MANIFEST.body, VECTOR, 7),
        (MANIFEST.body, VECTOR, [7, 7]),
        (MANIFEST.body, VECTOR, [SCALE.mean.tobytes()]),
        (MANIFEST.body, VECTOR, [SCALE.mean.tobytes()] * 3),
        (PLAIN.body, VECTOR, None),
        (PLAIN.body, PLAIN.initial().tobytes(), None, 7),
        (PLAIN.body, PLAIN.initial().tobytes(), None, b"\x07"),
        (PLAIN.body, PLAIN.initial().tobytes(), None, b"\x80", b"\x80"),
    ],
)
def test_a_right_checksum_alone_proves_nothing(fields):
    with pytest.raises(StateError):
        decode_trained(resealed(*fields))


ROUNDED = attrs.evolve(MANIFEST, quantise="int8")
INTEGERS = TrainedModel(ROUNDED, ROUNDED.initial_model(), SCALE).integers()


def test_integers_go_to_a_file_and_back():
    found = decode_trained(INTEGERS.encode())
    assert isinstance(found, IntegerModel)
    assert found.integers() is found
    assert found.size == INTEGERS.size < MODEL.size
    features = np.random.default_rng(0).normal(size=(5, 4)).astype(np.float32)
    np.testing.assert_array_equal(found.outputs(features), INTEGERS.outputs(features))


def test_models_of_floats_have_no_integers():
    with pytest.raises(ConfigError, match='trained with quantise = "int8"'):
        MODEL.integers()


@given(st.integers(0, len(INTEGERS.encode()) - 1), st.integers(1, 255))
def test_any_changed_byte_of_integers_is_noticed(place, change):
    content = bytearray(INTEGERS.encode())
    content[place] ^= change
    with pytest.raises(StateError):
        decode_trained(bytes(content))


@pytest.mark.parametrize(
    ("manifest", "learnt"),
    [
        (ROUNDED, INTEGERS.network.encode()[:-1]),
        (ROUNDED, 7),
        (MANIFEST, INTEGERS.network.encode()),
        (ROUNDED, bytes(INTEGERS.size)),
    ],
)
def test_sealed_integers_that_do_not_suit_are_refused(manifest, learnt):
    vectors = [SCALE.mean.tobytes(), SCALE.inverse_deviation.tobytes()]
    body = msgpack.packb([manifest.body, learnt, vectors])
    with pytest.raises(StateError):
        decode_trained(IntegerModel.MARK + _checksum(body) + body)


def test_models_without_a_target_scale_predict_as_ever():
    model = decode_trained(OLD_REGRESSION)
    assert model.manifest.id.hex() == "50cdb4aefbe8ea06ff05c0fb740e8add"
    found = model.outputs(np.array([[5, 1], [12, 0], [-9, 20]], np.float32))
    expected = [[19.571258544921875], [8.848451614379883], [33.11964797973633]]
    np.testing.assert_allclose(found, expected, rtol=1e-6)


@pytest.mark.parametrize("scale", [(), ((250.0, 900.0), (1013.0, 8.0))])
def test_a_model_can_be_converted_to_another_scale_of_its_values(scale):
    """As a release does, whose model was trained on another file than the cluster was made from."""
    schema = Schema(columns=2, target=("u", "v"), values=2, target_scale=((40, 3), (1000, 20)))
    manifest = Manifest(cluster="home", schema=schema, standardise="none")
    model = TrainedModel(manifest, manifest.initial_model(), None)
    other = attrs.evolve(manifest, schema=attrs.evolve(schema, target_scale=scale))
    converted = TrainedModel(other, model.learnt_at(scale), None)
    features = np.random.default_rng(0).normal(size=(20, 2)).astype(np.float32)
    np.testing.assert_allclose(converted.outputs(features), model.outputs(features), rtol=1e-5)
    assert np.ptp(model.outputs(features)[:, 1]) > 5


FEATURES = np.random.default_rng(0).normal(size=(50, 4)).astype(np.float32)


@pytest.mark.parametrize("model", [MODEL, INTEGERS])
def test_files_have_the_corrected_probabilities_in_the_form_of_earlier_releases(model):
    warm = attrs.evolve(model, temperature=1.7)
    np.testing.assert_allclose(1.7 * warm.outputs(FEATURES), model.outputs(FEATURES), rtol=1e-5)
    found = decode_trained(warm.encode())
    assert found.temperature == 1
    np.testing.assert_allclose(found.outputs(FEATURES), warm.outputs(FEATURES), rtol=1e-5)


def test_integers_keep_the_temperature_of_their_model():
    plain = TrainedModel(ROUNDED, ROUNDED.initial_model(), SCALE)
    found = attrs.evolve(plain, temperature=1.7).integers()
    np.testing.assert_allclose(1.7 * found.outputs(FEATURES), INTEGERS.outputs(FEATURES), rtol=1e-5)


def test_a_cluster_starts_with_the_plain_model():
    assert attrs.evolve(MODEL, temperature=1.7).start() == MODEL.start()


def test_files_of_private_clusters_contain_nothing_that_follows_from_the_rows_of_a_device():
    schema = attrs.evolve(SCHEMA, independent=True)
    privacy = Privacy(epsilon=8, alone=True)
    private = attrs.evolve(PLAIN, schema=schema, standardise="row", layers=(), privacy=privacy)
    model = TrainedModel(private, private.initial_model(), None)
    assert attrs.evolve(model, temperature=1.7).encode() == model.encode()


def test_a_layer_that_does_not_train_stays_as_it_is():
    """Otherwise the cluster would refuse a release of the file."""
    start = TrainedModel(PLAIN, PLAIN.initial_model(), None).start()
    fixed = attrs.evolve(PLAIN, start=start, trains=(PLAIN.model().names[0],))
    model = TrainedModel(fixed, fixed.initial_model(), None)
    found = decode_trained(attrs.evolve(model, temperature=1.7).encode())
    np.testing.assert_array_equal(found.parameters, model.parameters)
