"""However a cluster began, it has the same model, and `cluster define` changes what is named."""

import shutil
from pathlib import Path

import numpy as np
import pytest
import trio
from attrs import evolve

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.carrying import carry_over
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.releases.settings import decode_settings
from gossipfl.config import build_config
from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import OptionError
from gossipfl.node.offering import Offering
from gossipfl.operator.backups.archive import Backup
from gossipfl.operator.backups.restoring import restore
from gossipfl.operator.backups.saving import read_files
from gossipfl.operator.definitions.chips import note_chips
from gossipfl.operator.definitions.released_settings import note_adoption
from gossipfl.operator.directory import CHOICES, Operator
from gossipfl.operator.first_node.founding import open_alone
from gossipfl.operator.places import find_cluster
from gossipfl.operator.releases.grouping import current_groups
from gossipfl.operator.viewer.offers import Standing
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.protocol.wire.releases import COURSE, GROUPS, SETTINGS
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import take_admission

WAYS = ("node", "like", "draft", "release 0.6")
DEFINE = "cluster", "define", "--no-mdns", "--yes"


def write(name: str, columns: str = "air,wet", states: str = "", scale: float = 1.0) -> str:
    rng = np.random.default_rng(1)
    lines = [f"time,{columns},watts\n"]
    for row in range(300):
        readings = rng.gamma(2, 5, columns.count(",") + 1)
        target = rng.choice(states.split()) if states else f"{scale * 9 * readings[0]:.1f}"
        when = np.datetime64("2026-01-01T00:00") + np.timedelta64(10 * row, "m")
        lines.append(",".join([str(when), *(f"{x:.2f}" for x in readings), target]) + "\n")
    Path(name).write_text("".join(lines))
    return name


def node_settings(**more):
    return build_config({"state": "first", "data": "rows.csv", "target": "watts", **more}, "test")


def begin(ok, way: str, **rows) -> Operator:
    like = write("rows.csv", **rows)
    if way == "node":
        open_alone(node_settings())
    elif way == "draft":
        ok("cluster", "create", "home", "--target", "watts")
        ok(*DEFINE, "--like", like)
    else:
        ok("cluster", "create", "home", "--target", "watts", "--like", like)
    operator = Operator(find_cluster(None))
    if way == "release 0.6":
        (operator.path / CHOICES).unlink()
    return operator


@pytest.fixture(autouse=True)
def without_devices(monkeypatch):
    monkeypatch.setattr("gossipfl.cli.support.devices.Devices.offers", lambda _: {})
    monkeypatch.setattr("gossipfl.cli.support.devices.Devices.deliver", lambda *_: [])
    monkeypatch.setattr("gossipfl.cli.support.devices.Devices.deliver_release", lambda *_: None)


def admit(operator: Operator, *names: str) -> None:
    for name in names:
        operator.admit(name, DeviceKey.generate().public, ("peer",))


def answers(manifest: Manifest, parameters: np.ndarray) -> np.ndarray:
    """For the same readings of the first two columns."""
    width = manifest.schema.inputs
    rows = np.random.default_rng(2).normal(size=(width, 20)).T.astype(np.float32)
    scale = Scale(mean=np.zeros(width, "f4"), inverse_deviation=np.ones(width, "f4"))
    return TrainedModel(manifest, parameters, scale).outputs(rows)


def trained(manifest: Manifest) -> np.ndarray:
    return np.random.default_rng(3).normal(0, 0.3, manifest.parameters).astype(np.float32)


@pytest.mark.parametrize("way", WAYS)
def test_each_beginning_has_the_model_of_the_file_and_keeps_it(ok, way):
    operator = begin(ok, way)
    first = operator.manifest
    ok("cluster", "create", "other", "--target", "watts", "--like", "rows.csv", "--directory", "o")
    expected = Operator(Path("o")).manifest
    same = evolve(first, cluster="other", show_predictions=False)
    assert evolve(same, schema=evolve(first.schema, step_s=0.0)) == expected
    assert "Nothing changes" in ok(*DEFINE, "--like", "rows.csv")
    assert operator.manifest == first


@pytest.mark.parametrize("way", WAYS)
def test_more_units_and_a_column_change_no_answer(ok, way):
    operator = begin(ok, way)
    old = operator.manifest
    more = "--like", write("more.csv", "air,wet,dust"), "--use-column", "dust", "--hidden", "50"
    said = ok(*DEFINE, *more)
    new = operator.manifest
    assert "adds dust" in said
    assert "keep what the model has learnt" in said
    assert (new.layers[0].units, new.training) == (50, old.training)
    assert new.schema.knots[:2] == old.schema.knots
    assert len(new.schema.knots[2]) == len(old.schema.knots[0])
    carried = carry_over(old, new, trained(old))
    assert answers(new, carried) == pytest.approx(answers(old, trained(old)), abs=1e-2)
    assert "begin a new model" in ok(*DEFINE, "--hidden", "8", "--hidden", "8")
    assert operator.manifest.schema == new.schema


@pytest.mark.parametrize("way", WAYS)
def test_a_class_is_added_and_none_is_lost(ok, way):
    operator = begin(ok, way, states="low mid")
    assert "adds the classes top" in ok(*DEFINE, "--like", write("new.csv", states="low top"))
    assert operator.manifest.schema.classes == ("low", "mid", "top")


def test_an_addition_keeps_all_classes_and_a_list_names_those_that_it_removes(ok, refused):
    operator = begin(ok, "draft", states="hot ok")
    define = *DEFINE, "--now", "--like", "rows.csv", "--categories"
    assert "removes" not in ok(*define, "watts+=shake") + ok(*define, "watts+=dry")
    assert set(operator.manifest.schema.classes) == {"hot", "ok", "shake", "dry"}
    said = ok(*define, "watts=hot,ok,wet")
    assert "removes the classes dry and shake" in said
    assert "--categories watts+=dry,shake" in said
    assert "adds only classes" in refused(*define, "air+=low,high")


def test_a_wider_range_of_the_target_changes_no_answer(ok):
    operator = begin(ok, "node")
    old = operator.manifest
    assert "widens the range of watts" in ok(*DEFINE, "--like", write("large.csv", scale=100))
    new = operator.manifest
    carried = carry_over(old, new, trained(old))
    assert answers(new, carried) == pytest.approx(answers(old, trained(old)), abs=0.1)


def test_a_renamed_column_and_another_target_keep_the_pieces(ok):
    operator = begin(ok, "node")
    knots = operator.manifest.schema.knots
    renamed = "--like", write("new.csv", "air,humidity")
    assert "adds humidity, drops wet" in ok(*DEFINE, *renamed).replace(" and ", ", ")
    assert "begin a new model" in ok(*DEFINE, *renamed, "--target", "humidity")
    schema = operator.manifest.schema
    assert (schema.row_columns, schema.knots[0]) == (("air", "watts"), knots[0])
    assert all(schema.knots)


def test_a_cluster_of_an_earlier_release_keeps_its_settings_and_what_it_left_out(ok):
    chosen = "--without", "wet", "--learning-rate", "0.02", "--pieces", "5", "--keep-ratio", "0.3"
    ok("cluster", "create", "home", "--target", "watts", "--like", write("rows.csv"), *chosen)
    operator = Operator(find_cluster(None))
    (operator.path / CHOICES).unlink()
    old = operator.manifest
    assert "--use-column adds it" in ok(*DEFINE, "--like", "rows.csv", "--batch-size", "8")
    assert operator.manifest == evolve(old, training=evolve(old.training, batch_size=8))


def test_a_model_without_named_columns_can_change_its_layers_only(ok, refused):
    ok("cluster", "create", "home", "--features", "3", "--classes", "2")
    assert "Nothing changes" in ok(*DEFINE)
    assert "add --like FILE" in refused(*DEFINE, "--window", "4")
    assert "parameters instead of" in ok(*DEFINE, "--hidden", "5")


@pytest.mark.parametrize("way", WAYS)
def test_each_cluster_takes_both_protections_and_says_what_has_left(ok, refused, way):
    operator = begin(ok, way)
    old = operator.manifest
    admit(operator, "a")
    assert "needs 3 devices" in refused(*DEFINE, "--secure-aggregation")
    admit(operator, "b", "c")
    said = ok(*DEFINE, "--like", "rows.csv", "--secure-aggregation")
    assert "may already have each device's updates" in said
    assert "group 1: " in said
    new = operator.manifest
    assert new.has_groups
    assert not new.show_predictions
    assert (new.parameters, new.schema.knots) == (old.parameters, old.schema.knots)
    assert carry_over(old, new, old.initial()) is None

    assert "--allow-downgrade" in ok(*DEFINE, "--no-secure-aggregation")
    private = *DEFINE, "--like", "rows.csv", "--privacy", "epsilon=3"
    admit(operator, *"defgh")
    assert "release course" not in ok(*private, "--now")
    course = operator.newest_release(COURSE)
    assert course.manifest_id == operator.manifest.id
    assert "has begun already" in ok("release", "course")
    assert operator.newest_release(COURSE) == course
    assert operator.manifest.privacy.epsilon == 3
    assert "--allow-downgrade" not in ok(*DEFINE, "--privacy", "epsilon=2")
    assert "--allow-downgrade" in ok(*DEFINE, "--privacy", "epsilon=2.5")
    assert "--allow-downgrade" in ok(*DEFINE, "--privacy", "off")
    assert operator.manifest.parameters == old.parameters


def test_groups_leave_out_a_chip_but_not_a_later_gateway(ok, refused):
    operator = begin(ok, "like")
    protect = *DEFINE, "--like", "rows.csv", "--secure-aggregation"
    admit(operator, "a", "b", "board")
    note_chips(operator, [operator.members[-1].public_key])
    assert "cannot take part (board)" in refused(*protect)
    admit(operator, "c")
    assert "group 1: a (host), b, c\n" in ok(*protect)
    assert "Nothing changes" in ok("release", "groups")
    admit(operator, "d", "e", "gateway")
    note_chips(operator, [operator.members[-1].public_key])
    assert "group 2: d (host), e, gateway\n" in ok("release", "groups")


def test_two_devices_are_not_sent_into_secure_aggregation(ok, refused):
    admit(begin(ok, "like"), "a", "b")
    create = "cluster", "create", "safe", "--secure-aggregation", "--devices-of", "home"
    assert "needs 3 devices" in refused(*create)
    assert "safe" not in ok("cluster", "list")


def test_a_definition_names_the_chips_that_need_new_firmware_first(ok):
    operator = begin(ok, "node")
    admit(operator, "lamp")
    note_chips(operator, [operator.members[-1].public_key])
    assert "firmware" not in ok(*DEFINE, "--hide-predictions")
    before_plan, _ = ok(*DEFINE, "--like", write("more.csv", "air,wet,dust")).split("The new def")
    assert "need new firmware, and stop learning until then: lamp." in before_plan


@pytest.mark.parametrize(
    "options",
    [{"privacy": "epsilon=3"}, {"secure_aggregation": True}, {"hidden": [7], "without": ["wet"]}],
)
def test_a_first_node_takes_options_of_create_only_for_a_new_cluster(ok, options):
    write("rows.csv")
    for _ in range(2):
        open_alone(node_settings(**options))
    made = Operator(find_cluster(None)).manifest
    assert made.protection.features == options.keys() - {"hidden", "without"}
    assert ("wet" in made.schema.columns) != ("without" in options)
    said = []
    open_alone(node_settings(hidden=[9, 4]), said.append)
    assert "`gossipfl cluster define --hidden 9 --hidden 4`" in said[0]
    with pytest.raises(OptionError, match="define --privacy epsilon=1`"):
        open_alone(node_settings(privacy="epsilon=1"))
    if "secure_aggregation" not in options:
        with pytest.raises(OptionError, match="define --secure-aggregation`"):
            open_alone(node_settings(secure_aggregation=True))


def test_a_value_in_force_keeps_the_start_of_a_protected_model(ok):
    first = begin(ok, "like")
    admit(first, "a", "b", "c")
    ok(*DEFINE, "--secure-aggregation")
    scale = Scale(mean=np.zeros(2, "f4"), inverse_deviation=np.ones(2, "f4"))
    start = TrainedModel(first.manifest, trained(first.manifest), scale).start()
    moved = Operator.create(Path("moved"), evolve(first.manifest, start=start))
    admit(moved, "a", "b", "c")
    define = *DEFINE, "--cluster", "./moved", "--like", "rows.csv", "--learning-rate"
    rate = moved.manifest.training.learning_rate
    assert "Only the groups are new" in ok(*define, str(rate))
    assert moved.manifest.start == start
    said = ok(*define, "0.125")
    assert f"trains with --learning-rate 0.125 instead of {rate}." in said


def test_a_device_with_a_later_definition_is_not_called_absent(ok, monkeypatch):
    admit(begin(ok, "like"), "a")
    monkeypatch.setattr(
        "gossipfl.cli.support.devices.Devices.deliver",
        lambda _, sent: [Standing("a", sent.number + 1, True)],
    )
    said = ok(*DEFINE, "--hidden", "99")
    assert "is already followed by a later one on a." in said
    assert "not yet" not in said


def write_hours(header: str) -> None:
    """The last column is a meter."""
    rng = np.random.default_rng(1)
    lines = [f"time,{header}\n"]
    for row in range(600):
        when = np.datetime64("2026-01-01T00:00") + np.timedelta64(row, "h")
        first, second, use = rng.random(3)
        lines.append(f"{when},{first:.2f},{second:.2f},1,{2 * row + use:.2f}\n")
    Path("rows.csv").write_text("".join(lines))


@pytest.mark.parametrize("power", ["watts", "watts (kW)"])
@pytest.mark.parametrize("task", [{}, {"ahead": 2}, {"target": None, "anomalies": True}])
def test_offers_of_the_same_rows_change_nothing_that_is_not_named(ok, monkeypatch, power, task):
    write_hours(f"{power},air (°C),stage,energy (kWh)")
    config = node_settings(**task)
    open_alone(config)
    operator = Operator(find_cluster(None))
    old = operator.manifest
    offer = trio.run(Offering(config, {}).encoded, run_inline, operator.text_key)
    offers = {operator.members[0].name: offer}
    monkeypatch.setattr("gossipfl.cli.support.devices.Devices.offers", lambda _: offers)
    assert "Nothing changes" in ok(*DEFINE)
    assert "keep what the model has learnt" in ok(*DEFINE, "--hidden", "200")
    assert operator.manifest.schema == old.schema
    admit(operator, "b", "c")
    ok(*DEFINE, "--secure-aggregation", "--now")
    assert len(operator.manifest.schema.input_scale) == old.schema.width


@pytest.mark.parametrize("power", ["watts", "Watts (kW)"])
@pytest.mark.parametrize("task", [{}, {"ahead": 2}, {"target": None, "anomalies": True}])
def test_a_member_takes_only_the_task_that_its_cluster_has(ok, power, task):
    write_hours(f"{power},air,stage,energy")
    config = node_settings(**task)
    open_alone(config)
    home = Home(config.state)
    other = Operator.create(Path("other"), Operator(find_cluster(None)).manifest)
    take_admission(home, other.admit("a", home.device_key().public, ("peer",)))
    open_alone(config)
    with pytest.raises(OptionError, match="gossipfl leave"):
        open_alone(node_settings(target="watts", ahead=5))


def test_a_column_that_the_file_left_out_is_used_only_by_its_name(ok):
    write_hours("watts,air,stage,energy (kWh)")
    open_alone(node_settings())
    ok(*DEFINE, "--like", "rows.csv", "--use-column", "energy")
    assert Operator(find_cluster(None)).manifest.schema.row_columns == ("air", "energy")


def write_layers(units: int) -> str:
    layers = f'[[layers]]\nlayer = "Dense"\nunits = {units}\n[[layers]]\nlayer = "Tanh"\n'
    Path("layers.toml").write_text(layers)
    return "layers.toml"


def test_an_edited_architecture_counts_and_outlasts_a_protection(ok):
    operator = begin(ok, "like")
    for units in (5, 6):
        ok(*DEFINE, "--architecture", write_layers(units))
        assert operator.manifest.layers[0].units == units
    layers = operator.manifest.layers
    for epsilon in (3, 2):
        ok(*DEFINE, "--like", "rows.csv", "--privacy", f"epsilon={epsilon},alone")
        assert operator.manifest.layers == layers


@pytest.mark.parametrize("has_options", [True, False])
def test_one_setting_leaves_the_others_of_its_group(ok, has_options):
    chosen = "--class-weights", "balanced", "--batch-size", "8", "--private", "head"
    like = write("rows.csv", states="low top top")
    ok("cluster", "create", "home", "--target", "watts", "--like", like, *chosen)
    operator = Operator(find_cluster(None))
    if not has_options:
        (operator.path / CHOICES).unlink()
    old = operator.manifest
    ok(*DEFINE, "--optimizer", "adam", "--fine-tune", "3")
    new = operator.manifest
    assert (new.training.optimizer, new.training.batch_size) == ("adam", 8)
    assert new.training.class_weights == old.training.class_weights != ()
    assert new.personal == evolve(old.personal, fine_tune=3)


def test_an_option_of_another_task_is_refused(ok, refused):
    begin(ok, "node")
    assert "--judge is for anomaly detection" in refused(*DEFINE, "--judge", "changes")


def test_a_hidden_layer_ends_the_ridge_regression_that_was_not_chosen(ok):
    noise = np.random.default_rng(1).normal(size=8000)
    states = np.arange(8000) // 1000 % 2
    lines = (f"{x + x * state:.2f},{'ab'[state]}" for x, state in zip(noise, states, strict=True))
    Path("fast.csv").write_text("\n".join(["x,state", *lines, ""]))
    windows = "--window", "128", "--front-end", "full"
    ok("cluster", "create", "home", "--target", "state", "--like", "fast.csv", *windows)
    operator = Operator(find_cluster(None))
    assert operator.manifest.training.optimizer == "ridge"
    ok(*DEFINE, "--hidden", "9")
    assert operator.manifest.training.optimizer == "sgd"


def test_a_restored_directory_forms_no_groups_without_a_question(ok, refused):
    ok("cluster", "create", "home", "--target", "watts", "--secure-aggregation")
    operator = Operator(find_cluster(None))
    admit(operator, "a", "b", "c")
    backup = Backup(name="home", made_s=1, files=dict(read_files(operator.path)))
    shutil.rmtree(operator.path)
    restore(backup, Path("state").absolute())
    assert "enter no group unseen" in refused(*DEFINE, "--like", write("rows.csv"))


def test_yes_puts_no_silent_device_into_a_group(ok, monkeypatch):
    operator = begin(ok, "node")
    admit(operator, "b", "never")
    offer = trio.run(Offering(node_settings(), {}).encoded, run_inline, text_key_of(bytes(32)))
    offers = {operator.members[0].name: offer, "b": offer}
    monkeypatch.setattr("gossipfl.cli.support.devices.Devices.offers", lambda _: offers)
    said = ok(*DEFINE, "--secure-aggregation")
    assert "do not answer: never" in said
    assert operator.newest_release(GROUPS) is None
    assert "group 1: " in ok(*said.splitlines()[-1].split()[1:])


def test_a_cluster_without_batches_gets_them_only_when_its_owner_repeats_the_terms(ok):
    terms = "--privacy", "epsilon=3"
    ok("cluster", "create", "home", "--target", "watts", "--like", write("rows.csv"), *terms)
    operator = Operator(find_cluster(None))
    admit(operator, *"abc")
    ok(*DEFINE, "--hidden", "8")
    old = operator.manifest
    assert not old.has_batches
    assert not old.shares_summaries
    assert "learn new rows by themselves" in ok(*DEFINE, *terms)
    new = operator.manifest
    assert new.has_batches
    assert new.shares_summaries
    assert b"continual" not in new.body, "earlier releases refuse an unknown key"
    parameters = trained(old)
    np.testing.assert_allclose(carry_over(old, new, parameters), parameters, atol=1e-6)


def test_a_script_chooses_how_much_privacy_budget_it_spends(ok):
    operator = begin(ok, "like")
    admit(operator, *"abcdefgh")
    assert "gossipfl release course" in ok(*DEFINE, "--like", "rows.csv", "--privacy", "epsilon=3")
    assert operator.newest_release(COURSE) is None
    assert "run 1 with 8 devices, 10 steps" in ok("release", "course", "--steps", "10")
    assert "replaces run 1" in ok("release", "course", "--steps", "10")


@pytest.mark.parametrize("answer", ["y", "n"])
def test_a_confirmation_starts_the_first_private_run(ok, run, monkeypatch, answer):
    operator = begin(ok, "like")
    admit(operator, *"abcdefgh")
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda _: answer)
    _, said, _ = run(*DEFINE[:-1], "--like", "rows.csv", "--privacy", "epsilon=3")
    assert "spends the whole privacy budget" in said
    assert bool(operator.newest_release(COURSE)) == (answer == "y")


def test_rows_that_were_spent_alone_start_no_run(ok):
    operator = begin(ok, "like")
    admit(operator, *"abcdefgh")
    for terms in ("epsilon=3,alone", "epsilon=3"):
        ok(*DEFINE, "--now", "--like", "rows.csv", "--privacy", terms)
    assert operator.manifest.has_courses
    assert operator.newest_release(COURSE) is None


def release_slower(ok, monkeypatch, way: str, *, is_adopted: bool = True) -> Operator:
    monkeypatch.setattr("gossipfl.cli.support.devices.catch_up", lambda *_: set())
    operator = begin(ok, way)
    admit(operator, "a", "b", "c")
    ok(*DEFINE, "--learning-rate", "0.25", "--local-steps", "4")
    Path("slower.toml").write_text("[training]\nlearning_rate = 0.02\nlocal_steps = 9\n")
    ok("release", "publish", "--settings", "slower.toml")
    note_adoption(operator, operator.newest_release(SETTINGS), is_adopted=is_adopted)
    return operator


@pytest.mark.parametrize("way", WAYS)
def test_released_settings_last_until_the_owner_ends_them(ok, monkeypatch, way):
    operator = release_slower(ok, monkeypatch, way)
    assert "A release has set --learning-rate 0.02" in ok(*DEFINE)
    said = ok(*DEFINE, "--hidden", "9", "--local-steps", "4")
    assert "settings stay: --learning-rate 0.02." in said
    assert "settings end: --local-steps 9." in said
    ok(*DEFINE, "--batch-size", "7")
    training = operator.manifest.training
    assert (training.learning_rate, training.local_steps) == (0.02, 4)
    ok("release", "rollback", "--settings")
    former = evolve(training, learning_rate=0.25)
    assert decode_settings(operator.newest_release(SETTINGS).settings, training) == former
    assert "rollback" not in ok(*DEFINE)  # a second one is refused
    ok(*DEFINE, "--hidden", "12")
    assert operator.manifest.training == former


def test_settings_that_have_not_passed_enter_no_definition(ok, monkeypatch):
    operator = release_slower(ok, monkeypatch, "like", is_adopted=False)
    assert "Settings release 1 ends" in ok(*DEFINE, "--hidden", "9")
    assert operator.manifest.training.learning_rate == 0.25
    ok("release", "rollback", "--settings")
    training = operator.manifest.training
    assert decode_settings(operator.newest_release(SETTINGS).settings, training) == training


def test_a_protected_cluster_needs_no_rollback_of_ended_settings(ok, monkeypatch):
    operator = release_slower(ok, monkeypatch, "like", is_adopted=False)
    ok(*DEFINE, "--like", "rows.csv", "--secure-aggregation")
    assert "no device uses it" in ok("release", "rollback", "--settings")
    assert operator.newest_release(SETTINGS).number == 1


def test_groups_get_their_former_settings_with_the_printed_command(ok, refused, monkeypatch):
    operator = release_slower(ok, monkeypatch, "like")
    ok(*DEFINE, "--like", "rows.csv", "--secure-aggregation")
    command = refused("release", "rollback", "--settings").split("`")[1]
    ok(*command.split()[1:], "--yes", "--no-mdns")
    assert operator.manifest.training.learning_rate == 0.25


def test_a_definition_is_sent_although_its_file_cannot_be_written(ok, run, monkeypatch):
    operator = begin(ok, "like")
    sent = []
    deliver = "gossipfl.cli.support.devices.Devices.deliver"
    monkeypatch.setattr(deliver, lambda _, definition: sent.append(definition) or [])
    status, *_ = run(*DEFINE, "--hidden", "9", "--output", "rows.csv/signed")
    assert status
    assert sent == [operator.definition]


def test_a_node_says_that_it_does_not_join_a_created_cluster(ok):
    operator = begin(ok, "like")
    said = []
    open_alone(node_settings(), said.append)
    (sentence,) = said
    assert "does not join home" in sentence
    assert find_cluster(sentence.split("`")[1].split()[-1]) == operator.path


@pytest.mark.parametrize("is_sent", [False, True])
@pytest.mark.parametrize("flags", [("--size", "6"), ("--group", "a,b,c,d,e,f")])
def test_the_groups_of_a_definition_change_freely_until_they_are_sent(ok, refused, flags, is_sent):
    operator = begin(ok, "like")
    admit(operator, *"abcdef")
    assert "group 2" in ok(*DEFINE, "--like", "rows.csv", "--secure-aggregation")
    if is_sent:
        ok("release", "groups")
        assert "add --regroup" in refused("release", "groups", *flags)
        flags += ("--regroup",)
    assert "a (host), b, c, d, e, f" in ok("release", "groups", *flags)
    assert bool(current_groups(operator).consent) == is_sent


@pytest.mark.parametrize("is_sent", [False, True])
def test_groups_of_a_second_define_also_change_freely_until_they_are_sent(ok, run, is_sent):
    operator = begin(ok, "like")
    admit(operator, *"abcdef")
    assert "group 1" not in ok(*DEFINE, "--secure-aggregation")
    said = ok(*DEFINE, "--secure-aggregation", "--now", "--like", "rows.csv")
    assert "Only the groups are new" in said
    if is_sent:
        ok("release", "groups")
    run("release", "groups", "--size", "6")
    assert len(current_groups(operator).groups) == (2 if is_sent else 1)


def test_fewer_steps_after_the_run_of_a_definition_get_a_warning(ok, run):
    admit(begin(ok, "like"), *"abcdefgh")
    ok(*DEFINE, "--now", "--like", "rows.csv", "--privacy", "epsilon=3")
    status, _, errors = run("release", "course", "--steps", "20")
    assert status == 0
    assert "without --now" in errors


@pytest.mark.parametrize("way", ["like", "draft"])
def test_the_fill_of_a_definition_outlasts_the_next_one(ok, way):
    operator = begin(ok, way)
    for change in (("--fill", "wet=50"), ("--hidden", "9")):
        said = ok(*DEFINE, "--like", "rows.csv", *change)
        assert ("fills gaps in wet with 50" in said) == ("--fill" in change)
        air, wet = operator.manifest.schema.recipe
        assert (air.is_fill_given, wet.is_fill_given, wet.fill) == (False, True, 50)


def test_a_switch_takes_a_fill_and_a_text_says_that_it_does_not(run, refused):
    modes = "eco", "boost", "away"
    rows = (f"{('on', 'off')[n % 2]},{modes[n % 3]},{n * 7 % 41 / 3:.2f}\n" for n in range(90))
    Path("rows.csv").write_text("fan,mode,watts\n" + "".join(rows))
    create = "cluster", "create", "home", "--like", "rows.csv", "--target", "watts"
    assert "0 (off) or 1 (on)" in refused(*create, "--fill", "fan=off")
    _, said, errors = run(*create, "--fill", "fan=1", "--fill", "mode=1")
    assert "--fill has no effect on mode" in said + errors
    fan = Operator(find_cluster(None)).manifest.schema.named_rules["fan"]
    assert (fan.kind, fan.fill, fan.is_fill_given) == ("flag", 1, True)
