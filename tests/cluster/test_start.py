"""The trained model with which a cluster begins: its hash is signed, the join file brings it."""

from pathlib import Path

import attrs
import numpy as np
import pytest

import gossipfl
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.arrays import describe, start_of
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import Manifest, decode_manifest, open_agreement
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.cluster.start import Start
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, Untrusted
from gossipfl.exports.model_files import decode_trained
from gossipfl.learning.models.layers import Dense, ReLU
from gossipfl.learning.models.sequential import PARAMETERS_MAX
from gossipfl.operator.directory import Operator
from gossipfl.operator.releases.publishing import release_model
from gossipfl.protocol.security.admission import START_MAX, open_with
from gossipfl.protocol.security.identity import DeviceKey
from tests.exports.formats.models import trained

MODEL = trained((), (4,), ("a", "b"))
MANIFEST = attrs.evolve(MODEL.manifest, start=MODEL.start())


def test_a_join_file_brings_the_start(tmp_path: Path) -> None:
    device, operator = DeviceKey.generate(), Operator.create(tmp_path / "cluster", MANIFEST)
    admission = open_with(device, operator.admit("pi", device.public, ("peer",)))
    manifest = open_agreement(admission)
    assert isinstance(manifest, Manifest)
    assert manifest == operator.manifest == MANIFEST
    np.testing.assert_array_equal(manifest.initial(), MODEL.parameters)
    assert manifest.given_scale is not None
    assert not manifest.pools_statistics
    np.testing.assert_array_equal(manifest.given_scale.mean, MODEL.scale.mean)
    with pytest.raises(Untrusted, match="the join file lacks the model"):
        open_agreement(attrs.evolve(admission, start=admission.start[:-1] + b"\0"))


def test_the_largest_model_fits_into_a_join_file() -> None:
    assert START_MAX >= 16 * PARAMETERS_MAX


def test_the_manifest_has_only_its_hash() -> None:
    assert len(MANIFEST.body) < len(MODEL.manifest.body) + 50
    known = decode_manifest(MANIFEST.body)
    assert (known.start, known.id) == (MANIFEST.start, MANIFEST.id)
    with pytest.raises(Untrusted, match="only the hash"):
        known.initial()


def test_a_start_of_other_layers_is_refused() -> None:
    other = trained((), (5,), ("a", "b"))
    with pytest.raises(ConfigError, match="other layers or inputs"):
        attrs.evolve(MANIFEST, start=other.start())
    with pytest.raises(ConfigError, match="not finite"):
        Start.of(np.array([np.nan], "f4"))
    with pytest.raises(ConfigError, match="give --start MODEL"):
        attrs.evolve(MODEL.manifest, trains=("head",))


def test_model_files_of_such_clusters_can_be_read_by_older_releases() -> None:
    model = TrainedModel(MANIFEST, MODEL.parameters, MODEL.scale)
    assert not model.is_initial
    assert decode_trained(model.encode()).manifest == MODEL.manifest


def test_apps_begin_with_their_arrays() -> None:
    arrays = {
        "weight": np.array([[1.0, 2.0], [3.0, 4.5]], "f4"),
        "norm.running_var": np.array([0.5, 2.0], "f4"),
        "steps": np.array([3, 9]),
    }
    agreed = ForeignManifest(
        cluster="lab",
        framework="torch",
        arrays=describe(arrays),
        start=start_of(arrays),
    )
    (*found,) = agreed.layout.join(agreed.initial(), agreed.layout.local())
    for array, given in zip(found, arrays.values(), strict=True):
        np.testing.assert_array_equal(array, given)
    with pytest.raises(ConfigError, match="other arrays"):
        attrs.evolve(agreed, arrays=agreed.arrays[:1])


def test_the_operator_starts_a_cluster_with_a_model(ok, refused, tmp_path: Path) -> None:
    (tmp_path / "trained.model").write_bytes(MODEL.encode())
    start = ("cluster", "create", "home", "--start", "trained.model")
    assert "leave --hidden out" in refused(*start, "--hidden", "8")
    created = ok(*start, "--keep-ratio", "0.5", "--learning-rate", "0.01")
    assert "starts with a trained model, which adds " in created
    manifest = Operator(tmp_path / ".gossipfl" / "clusters" / "home").manifest
    assert isinstance(manifest, Manifest)
    assert manifest.training.learning_rate == 0.01
    assert manifest.keep_ratio == 0.5
    assert manifest.schema == MODEL.manifest.schema


def test_a_private_cluster_can_start_with_a_trained_model(ok, refused, tmp_path: Path) -> None:
    (tmp_path / "trained.model").write_bytes(MODEL.encode())
    start = (
        "cluster",
        "create",
        "home",
        "--start",
        "trained.model",
        "--privacy",
        "epsilon=8,alone",
    )
    assert "noised steps train all layers" in refused(*start, "--train", "head")
    ok(*start)
    manifest = Operator(tmp_path / ".gossipfl" / "clusters" / "home").manifest
    assert manifest.promises_privacy
    assert manifest.given_scale is not None


def test_a_cluster_takes_the_length_of_its_forecasts_only_from_its_start(refused, tmp_path):
    times = np.datetime64("2026-01-05T00:00") + np.arange(11 * 24).astype("timedelta64[h]")
    power = np.random.default_rng(0).normal(5, 1, len(times)).round(2)
    rows = "".join(f"{time},{value}\n" for time, value in zip(times, power, strict=True))
    (tmp_path / "home.csv").write_text(f"time,y\n{rows}")
    gossipfl.train(tmp_path / "home.csv", ahead=24, rounds=1).save(tmp_path / "day.model")
    said = refused("cluster", "create", "home", "--start", "day.model", "--ahead", "12")
    assert said.startswith("--start cannot be combined with --ahead")


def test_a_swarm_can_start_with_a_trained_model(refused, tmp_path: Path) -> None:
    (tmp_path / "trained.model").write_bytes(MODEL.encode())
    start = ("swarm", "2", "--data", "nothing.csv", "--separator", ";", "--start", "trained.model")
    assert refused(*start, "--linear") == (
        "--start cannot be combined with --linear: its model has its own layers and columns; "
        "leave --linear out"
    )
    assert "nothing.csv" in refused(*start, "--learning-rate", "0.01")


def test_a_release_keeps_the_layers_that_do_not_train(tmp_path: Path) -> None:
    model = trained((Dense(3), ReLU()), (4,), ("a", "b"))
    manifest = attrs.evolve(model.manifest, start=model.start(), trains=("head",))
    operator, plan = Operator.create(tmp_path / "cluster", manifest), Plan()
    operator.admit("pi", DeviceKey.generate().public, ("peer",))
    release_model(operator, model, plan)
    changed = attrs.evolve(model, parameters=model.parameters + np.float32(1))
    with pytest.raises(ConfigError, match="other layers differ from the cluster's frozen"):
        release_model(operator, changed, plan)


def test_clusters_without_a_start_keep_their_ids() -> None:
    plain = Manifest(cluster="home", schema=Schema(columns=4, target="y", classes="01"))
    assert b"start" not in plain.body
    assert b"trains" not in plain.body
