"""`gossipfl release`: what the operator signs, refused releases, and the output."""

from pathlib import Path

import attrs
import numpy as np
import pytest

from gossipfl.answers.trained import TrainedModel
from gossipfl.cli import release as cli
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.course import read_course
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.releases.content import Content
from gossipfl.cluster.releases.envelope import FILE_MAX, decode_file, encode_file
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.cluster.releases.release import CONTENT_MAX, open_release
from gossipfl.cluster.releases.settings import decode_settings
from gossipfl.common.json_records import from_json
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError, StateError
from gossipfl.fleet.releases import describe_effect
from gossipfl.fleet.status import ReleaseStatus
from gossipfl.learning.models.sequential import perceptron
from gossipfl.operator.directory import Operator
from gossipfl.operator.releases.publishing import (
    deliver,
    read_changes,
    release_course,
    release_model,
    release_settings,
    withdraw_release,
)
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.wire.releases import RELEASE_MAX, SETTINGS
from gossipfl.runtime.state.home import Home

MANIFEST = Manifest(
    cluster="home",
    schema=Schema(columns=3, target="y", classes="01"),
    standardise="none",
    layers=perceptron((4,)),
)
PLAN = Plan(stages=(0.1, 1.0), judge_s=5)


@pytest.fixture
def operator(tmp_path: Path) -> Operator:
    operator = Operator.create(tmp_path / ".gossipfl" / "clusters" / "home", MANIFEST)
    for number in range(5):
        operator.admit(f"pi-{number}", DeviceKey.generate().public, ("peer",))
    return operator


def trained(manifest: Manifest = MANIFEST, value: float = 0.5) -> TrainedModel:
    size = manifest.model().parameters
    return TrainedModel(manifest, np.full(size, value, np.float32), None)


def test_a_release_contains_the_gossiped_parameters(operator: Operator) -> None:
    operator.admit("roof", DeviceKey.generate().public, ("seed",))
    operator.revoke("pi-4")
    signed, content = decode_file(release_model(operator, trained(), PLAN))
    release = open_release(signed, operator._authority.public)
    assert release == operator.newest_release()
    assert (release.number, release.manifest_id) == (1, MANIFEST.id)
    assert sum(stage.quorum for stage in release.stages) == 1 + 2
    model = Content(release, content).model(MANIFEST.parameters)
    assert model is not None
    assert (model == 0.5).all()


def test_a_rollback_is_a_release_with_the_next_number(operator: Operator) -> None:
    with pytest.raises(ConfigError, match="there is no release yet"):
        withdraw_release(operator)
    for _ in range(2):
        release_model(operator, trained(), PLAN)
    withdraw_release(operator)
    newest = operator.newest_release()
    assert newest is not None
    assert (newest.number, newest.withdraws) == (3, 2)
    with pytest.raises(ConfigError, match="release 2 is already withdrawn"):
        withdraw_release(operator)


def test_a_released_model_is_converted_to_the_target_scale_of_the_cluster(tmp_path: Path) -> None:
    """The model was trained on another file than the one that defined the cluster's scale."""
    schema = Schema(columns=3, target="power", target_scale=((1400, 700),))
    manifest = Manifest(cluster="home", schema=schema, standardise="none", layers=())
    operator = Operator.create(tmp_path / "home", manifest)
    operator.admit("pi", DeviceKey.generate().public, ("peer",))
    other = attrs.evolve(manifest, schema=attrs.evolve(schema, target_scale=((1000, 350),)))
    signed, content = decode_file(release_model(operator, trained(other), PLAN))
    release = open_release(signed, operator._authority.public)
    model = Content(release, content).model(manifest.parameters)
    assert model is not None
    rows = np.eye(3, dtype=np.float32)
    released = TrainedModel(manifest, model, None).outputs(rows)
    np.testing.assert_allclose(released, trained(other).outputs(rows), rtol=1e-5)


def test_models_of_another_architecture_are_refused(operator: Operator) -> None:
    for change, named in (
        ({"layers": perceptron((5,))}, "layers are Dense 5, ReLU, not Dense 4, ReLU"),
        ({"loss": "binary"}, "loss is binary, not auto"),
        ({"basis": "dct1:3x1:2"}, "basis is dct1:3x1:2, not identity"),
    ):
        with pytest.raises(ConfigError, match=named):
            release_model(operator, trained(attrs.evolve(MANIFEST, **change)), PLAN)
    elsewhere = attrs.evolve(MANIFEST, cluster="train", seed=7)
    release_model(operator, trained(elsewhere), PLAN)


@pytest.mark.parametrize("plan", [Plan(stages=(0.5,)), Plan(quorum=2.0), Plan(judge_s=-1)])
def test_invalid_plans_are_refused(operator: Operator, plan: Plan) -> None:
    with pytest.raises(ConfigError):
        release_model(operator, trained(), plan)
    assert operator.newest_release() is None


def test_a_release_needs_an_admitted_device(tmp_path: Path) -> None:
    empty = Operator.create(tmp_path / "empty", MANIFEST)
    with pytest.raises(ConfigError, match="no device is admitted"):
        release_model(empty, trained(), PLAN)


def test_release_files_have_a_header_and_a_limited_size() -> None:
    assert decode_file(encode_file(b"s", b"c")) == (b"s", b"c")
    longest = encode_file(bytes(RELEASE_MAX), bytes(CONTENT_MAX))
    assert len(longest) <= FILE_MAX
    for junk in (b"", b"gossipfl release 1\n", encode_file(b"s", b"c")[:-1], longest + b"x"):
        with pytest.raises(Exception, match="not a release file"):
            decode_file(junk)


def test_a_release_is_written_to_a_file_or_to_a_local_node(tmp_path: Path) -> None:
    assert deliver(b"x", tmp_path / "release", None).read_bytes() == b"x"
    home = Home(tmp_path / "node")
    with pytest.raises(ConfigError, match="not a node's state directory"):
        deliver(b"x", tmp_path / "release", home.path)
    home.admission.write_bytes(b"")
    assert deliver(b"y", tmp_path / "other", home.path) == home.release
    assert home.release.read_bytes() == b"y"


def test_publish_and_rollback_print_the_next_step(
    ok, refused, operator: Operator, tmp_path: Path
) -> None:
    (tmp_path / "a.model").write_bytes(trained().encode())
    said = ok("release", "publish", "a.model", "--stages", "20%,100%")
    assert said == (
        "Release 1 in 2 stages\n"
        "Wrote release. Copy it to one running device, as ~/.gossipfl/node/release\n"
        "No device has confirmed it yet. `gossipfl watch --text` looks for them, and sends it.\n"
    )
    assert "Release 2 takes release 1 back" in ok("release", "rollback")
    assert (tmp_path / "release").read_bytes() == (operator.path / "release").read_bytes()
    assert "such as 5%,25%,100%" in refused("release", "publish", "a.model", "--stages", "x")
    assert "cannot read" in refused("release", "publish", "none.model")
    (tmp_path / "junk.model").write_bytes(b"junk")
    assert "junk.model" in refused("release", "publish", "junk.model")
    assert "either a model file or" in refused("release", "publish")
    with pytest.raises(StateError, match="no node runs"):
        cli.status.main(["--state", str(tmp_path / "n")], standalone_mode=False)


def test_settings_can_be_released_and_withdrawn(ok, refused, operator: Operator, tmp_path) -> None:
    file = tmp_path / "slower.toml"
    file.write_text("[training]\nlearning_rate = 0.01\n")
    said = ok("release", "publish", "--settings", "slower.toml", "--stages", "20%,100%")
    assert said.startswith("Settings release 1 in 2 stages")
    first = operator.newest_release(SETTINGS)
    assert first is not None
    agreed = MANIFEST.training
    assert decode_settings(first.former, agreed) == agreed
    assert decode_settings(first.settings, agreed) == attrs.evolve(agreed, learning_rate=0.01)
    file.write_text("[training]\nlocal_steps = 9\n")
    ok("release", "publish", "--settings", "slower.toml")
    second = operator.newest_release(SETTINGS)
    assert second is not None
    assert second.former == first.settings
    assert "Release 3 takes release 2 back" in ok("release", "rollback", "--settings")
    last = operator.newest_release(SETTINGS)
    assert last is not None
    assert (last.settings, last.withdraws) == (first.settings, 2)
    assert operator.newest_release() is None
    assert "there is no release yet" in refused("release", "rollback")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("[[layers]]\nlayer = 'GRU'", "a release cannot change layers: it defines the vector"),
        ("keep_ratio = 0.1", "a release cannot change keep_ratio: it affects traffic"),
        ("[training]\noptimizer = 'adam'", "a release cannot change optimizer: it has state"),
        ("[training]\nlearning_rat = 1", "did you mean 'learning_rate'"),
        ("[trainin]\nlearning_rate = 1", "did you mean 'training'"),
        ("training = 3", r"in a table \[training\]"),
        ("", r"in a table \[training\]"),
    ],
)
def test_settings_that_a_release_cannot_change_are_refused(
    operator: Operator, tmp_path, text, reason
) -> None:
    file = tmp_path / "settings.toml"
    file.write_text(text)
    with pytest.raises(ConfigError, match=reason):
        release_settings(operator, read_changes(file), PLAN)
    assert operator.newest_release(SETTINGS) is None


def test_the_status_shows_phase_stages_and_judges(capsys) -> None:
    stage = {
        "quorum": 2,
        "alarm": 2,
        "reports": 3,
        "worse": ["pi-1"],
        "median_change": -0.012,
        "effect": describe_effect(-0.012, is_share=False),
        "passed": True,
    }
    release = {"number": 3, "phase": "judged", "slice": 1, "stages": [stage]}
    release |= {"withdraws": None, "adopted": None, "used": True, "judge_s": 60}
    release |= {"bytes": 900, "fetched_bytes": 900}
    cli._print("release", from_json(ReleaseStatus, release))
    shown = capsys.readouterr().out
    assert "release 3 has been tested; 1 of 1 stages passed, this node is in stage 1" in shown
    assert "pi-1" in shown
    assert "the error rose by 1.2 %" in shown
    cli._print("release", None)
    assert "no release" in capsys.readouterr().out
    release |= {"number": 4, "phase": "withdrawn", "withdraws": 3, "stages": []}
    cli._print("release", from_json(ReleaseStatus, release))
    assert "release 3 was taken back" in capsys.readouterr().out


def private_cluster(directory: Path, terms: str, devices: int) -> Operator:
    schema = attrs.evolve(MANIFEST.schema, independent=True)
    manifest = attrs.evolve(
        MANIFEST, schema=schema, standardise="row", layers=(), privacy=parse_privacy(terms)
    )
    operator = Operator.create(directory, manifest)
    for number in range(devices):
        operator.admit(f"pi-{number}", DeviceKey.generate().public, ("peer",))
    return operator


def test_a_course_lists_all_devices_that_learn(tmp_path: Path) -> None:
    operator = private_cluster(tmp_path / "home", "epsilon=3", 9)
    operator.admit("roof", DeviceKey.generate().public, ("seed",))
    operator.revoke("pi-4")
    file, course = release_course(operator)
    assert [serial for serial, _ in course.members] == [1, 2, 3, 4, 6, 7, 8, 9]
    release = open_release(decode_file(file)[0], operator._authority.public)
    assert read_course(release.settings) == course


def test_a_second_course_needs_new_rows_or_devices(tmp_path: Path) -> None:
    operator = private_cluster(tmp_path / "home", "epsilon=3", 8)
    release_course(operator)
    with pytest.raises(ConfigError, match=r"run 1 spends the whole privacy budget .* --new-rows"):
        release_course(operator)
    release_course(operator, has_new_rows=True)
    release_course(operator, steps=20)
    operator.admit("another", DeviceKey.generate().public, ("peer",))
    release_course(operator)


@pytest.mark.parametrize(
    ("terms", "devices", "reason"),
    [
        ("epsilon=3", 7, "at least 8 devices, and this cluster has 7: admit more"),
        ("epsilon=3,alone", 9, "trains without this command"),
    ],
)
def test_clusters_without_courses_say_why(
    tmp_path: Path, terms: str, devices: int, reason: str
) -> None:
    with pytest.raises(ConfigError, match=reason):
        release_course(private_cluster(tmp_path / "home", terms, devices))


def test_private_clusters_take_models_that_were_trained_elsewhere(tmp_path: Path) -> None:
    operator = private_cluster(tmp_path / "home", "epsilon=3", 8)
    elsewhere = attrs.evolve(MANIFEST, standardise="row", layers=())
    release_model(operator, trained(elsewhere), PLAN)
    with pytest.raises(ConfigError, match="--privacy cannot be combined with a release of set"):
        release_settings(operator, {"learning_rate": 0.1}, PLAN)
