"""`gossipfl release groups`, and what the other commands of the operator say about groups."""

import shutil
import sys
from pathlib import Path

import pytest

from gossipfl.cluster.groups import divide
from gossipfl.errors import ConfigError
from gossipfl.fleet.groups import explain_group
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_cluster
from gossipfl.operator.releases.grouping import current_groups, plan_groups, release_groups
from gossipfl.protocol.security.identity import DeviceKey, encode_public
from gossipfl.protocol.wire.releases import GROUPS

CREATE = "cluster", "create", "home", "--secure-aggregation"
SMALL = *CREATE, "--features", "3", "--classes", "2"
RELEASE = "release", "groups"


def operator() -> Operator:
    return Operator(find_cluster(None))


def admit(names: str, role: str = "peer") -> None:
    """Each letter is a device."""
    for name in names:
        operator().admit(name, DeviceKey.generate().public, (role,))


def released() -> tuple[str, str]:
    """The groups, and the devices with consent."""
    found = current_groups(operator())
    members = [each for group in found.groups for each in group]
    groups = " ".join("".join(name for *_, name in group) for group in found.groups)
    return groups, "".join(sorted(name for serial, _, name in members if serial in found.consent))


def test_any_number_of_devices_is_divided_without_rest():
    for count in range(3, 70):
        for size in range(3, 9):
            groups = divide(count, size)
            assert [each for group in groups for each in group] == [*range(count)]
            assert all(3 <= len(each) <= 8 for each in groups)
    assert [*map(len, divide(7, 4))] == [7]
    assert [*map(len, divide(9, 8))] == [4, 5]
    with pytest.raises(ConfigError, match="at least 3 devices"):
        divide(2)


def test_no_default_group_is_large_enough_for_two(ok):
    assert {len(each) for count in range(3, 70) for each in divide(count)} == {3, 4, 5}
    assert [*map(len, divide(16))] == [4] * 4
    ok(*SMALL)
    admit("abcdef")
    ok(*RELEASE)
    admit("uvwxyz")
    ok(*RELEASE, "--size", "4")
    assert released() == ("abc def uvwxyz", "")


@pytest.mark.parametrize("reason", ["no_rows", "no_budget"])
@pytest.mark.parametrize(
    ("devices", "idle", "groups"),
    [("abcd", "d", "abc"), ("abcde", "ad", "bce"), ("abcdef", "b", "defac")],
)
def test_the_advised_command_leaves_out_the_devices_with_nothing_to_add(
    ok, reason, devices, idle, groups
):
    ok(*SMALL)
    admit(devices)
    ok(*RELEASE)
    advice = explain_group("waiting", [(name, reason) for name in idle])[1]
    command = advice.split("`")[-2].split()[1:]
    for _ in range(2):
        assert "any device" not in ok(*command)
        assert released()[0] == groups
    ok(*explain_group("other")[1].split("`")[-2].split()[1:])
    assert set(idle) <= set(released()[0])


def test_only_devices_that_learn_form_groups_and_a_repetition_signs_nothing(ok, refused):
    assert "gossipfl release groups" in ok(*SMALL)
    admit("abx")
    admit("s", "seed")
    admit("v", "viewer")
    assert "No device trains without a group" in ok("cluster", "revoke", "x")
    assert "has 2: admit more with `gossipfl cluster invite" in refused(*RELEASE)
    admit("cdef")
    assert "group 2: d (host), e, f" in ok(*RELEASE, "--size", "3")
    Path("groups").unlink()
    assert "Nothing changes" in ok(*RELEASE)
    assert Path("groups").read_bytes() == (operator().path / "groups").read_bytes()
    assert operator().newest_release(GROUPS).number == 1
    assert "group 1: a (host), b, c" in ok("cluster", "show")


@pytest.mark.parametrize(
    ("new", "revoked", "flags", "groups", "exposed", "consent"),
    [
        ("", "d", "", "abc efgh", "d", "abc"),
        ("x", "d", "", "abcx efgh", "d and x", "abc"),
        ("xyz", "d", "", "abc efgh xyz", "d", "abc"),
        ("", "cd", "", "efghab", "a, b, c and d", "abefgh"),
        ("", "", "--group h,a,b,c,d", "efg habcd", "h", "abcdefgh"),
        ("", "", "--group a,b,c", "efgh abc", "d", "abc"),
    ],
)
def test_a_change_needs_consent_and_names_the_devices_that_it_exposes(
    ok, refused, new, revoked, flags, groups, exposed, consent
):
    ok(*SMALL)
    admit("abcdefgh")
    ok(*RELEASE)
    admit(new)
    for name in revoked:
        assert "Group 1 does not train without" in ok("cluster", "revoke", name)
    assert refused(*RELEASE, *flags.split()).endswith(f"of {exposed}. To consent, add --regroup")
    assert released() == ("abcd efgh", "")
    assert f"rows of {exposed}." in ok(*RELEASE, *flags.split(), "--regroup")
    assert released() == (groups, consent)


def test_new_devices_wait_until_they_are_three_and_consent_lasts(ok):
    ok(*SMALL)
    admit("abcd")
    ok(*RELEASE)
    key = encode_public(DeviceKey.generate().public)
    assert "x gets the model but does not" in ok("cluster", "admit", "x", "--public-key", key)
    assert "Admit 2 more" in ok(*RELEASE)
    assert released() == ("abcd", "")
    assert "rows of x." in ok(*RELEASE, "--regroup")
    admit("pqr")
    assert "sums" not in ok(*RELEASE)
    assert "sums" not in ok(*RELEASE, "--group", "r,p,q")  # only another host
    assert released() == ("abcdx rpq", "abcd")


def test_two_changes_together_expose_what_neither_does_alone(ok):
    ok(*SMALL)
    admit("abcdef")
    ok(*RELEASE, "--size", "6")
    assert "still over at least 3" in ok(*RELEASE, "--group", "a,b,c", "--regroup")
    assert "still over at least 3" in ok(*RELEASE, "--group", "a,b,c,d,e,f", "--regroup")
    assert "rows of a, b, c, d, e and f." in ok(*RELEASE, "--group", "a,b,d", "--regroup")


@pytest.mark.parametrize(("answer", "groups"), [("y", "abc"), ("", "abcd")])
def test_a_terminal_asks_and_its_default_is_no(ok, run, monkeypatch, answer, groups):
    ok(*SMALL)
    admit("abcd")
    ok(*RELEASE)
    operator().revoke("d")
    monkeypatch.setattr(sys.stdin, "isatty", lambda: True)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda _: answer)
    assert "rows of d." in run(*RELEASE)[1]
    assert released()[0] == groups


def test_a_restored_directory_drops_earlier_consent_and_outnumbers_lost_releases(ok):
    ok(*SMALL)
    admit("abcde")
    ok(*RELEASE)
    ok(*RELEASE, "--group", "a,b,c,d", "--regroup")
    path = operator().path
    shutil.copytree(path, "backup")
    ok(*RELEASE, "--group", "a,b,c", "--regroup")
    path.rename("lost")
    Path("backup").rename(path)
    assert "restored from a backup" in ok(*RELEASE)
    assert released() == ("abcd", "")
    assert operator().newest_release(GROUPS).number > 3
    assert "rows of any device" in ok(*RELEASE, "--group", "a,b,c,d", "--regroup")
    assert released() == ("abcd", "abcd")


def test_a_plan_is_refused_if_the_groups_changed_while_it_waited_for_consent(ok):
    ok(*SMALL)
    admit("abcdef")
    plan = plan_groups(operator())
    ok(*RELEASE, "--size", "3")
    with pytest.raises(ConfigError, match="run this one again"):
        release_groups(operator(), plan)


def test_wrong_groups_are_refused(ok, refused):
    ok(*SMALL)
    admit("abcde")
    assert "3 to 8 devices, not 2" in refused(*RELEASE, "--group", "a,b")
    assert "named 'z'" in refused(*RELEASE, "--group", "a,b,z")
    assert "name c once" in refused(*RELEASE, "--group", "a,b,c", "--group", "c,d,e")
    assert "--without: no admitted" in refused(*RELEASE, "--without", "z")
    assert "has 2 others" in refused(*RELEASE, "--without", "a,b", "--without", "c")
    assert "both name a" in refused(*RELEASE, "--without", "a", "--group", "a,b,c")
    ok("cluster", "create", "plain", "--features", "3")
    assert "has no secure aggregation" in refused(*RELEASE, "--cluster", "plain")


def test_a_private_cluster_asks_for_both_releases_and_neither_overwrites_the_other(ok):
    assert "with both commands" in ok(*SMALL, "--privacy", "epsilon=3")
    admit("abcdefgh")
    assert "only after `gossipfl release course`" in ok(*RELEASE)
    assert "only after" not in ok("release", "course")
    assert Path("groups").read_bytes() != Path("release").read_bytes()


def test_what_does_not_combine_is_refused_with_its_reason(ok, refused):
    Path("slow.toml").write_text("[training]\nlearning_rate = 0.01\n")
    for arguments, reason in (
        ((*SMALL, "--trust", "open"), "poisoned update"),
        ((*SMALL, "--show-predictions"), "predictions reveal"),
        ((*CREATE, "--anomalies", "--show-predictions"), "predictions reveal"),
        ((*CREATE, "--features", "16001", "--linear"), "do not fit into a message"),
    ):
        assert reason in refused(*arguments)
    ok(*SMALL)
    assert "at least 3 devices" in refused("cluster", "define", "--add", "--anomalies")
    assert "train differently" in refused("release", "publish", "--settings", "slow.toml")


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("node --data d.csv --topology ring", "the groups determine the links"),
        ("node --data d.csv --bytes-per-day 100000", "each sum needs all"),
        ("seed --rule median", "poisoned update"),
    ],
)
def test_a_device_refuses_settings_that_do_not_combine(ok, run, command, reason):
    ok(*SMALL)
    Path("d.csv").write_text("a,b,c,y\n" + "".join(f"{i},{i % 3},1,{i % 2}\n" for i in range(30)))
    key, role = ok("key", "--state", "s").split()[0], "seed" if "seed" in command else "peer"
    ok("cluster", "admit", "a", "--public-key", key, "--role", role)
    own = "--state", "s", "--join", "a.join", "--no-mdns", "--listen", "127.0.0.1:0"
    status, _, errors = run(*command.split(), *own)
    assert (status, reason in errors) == (2, True)


@pytest.mark.parametrize(
    ("unit", "standardise"), [(1e-12, "example"), (1, "feature"), (4e18, "example")]
)
@pytest.mark.parametrize("mode", [(), ("--standardise", "feature")])
def test_a_column_that_sums_cannot_hold_is_scaled_by_the_example(run, unit, standardise, mode):
    rows = "".join(f"{i % 7 + 0.5},{unit * (1 + i / 50):.4e},{'ab'[i % 2]}\n" for i in range(50))
    Path("d.csv").write_text("air,density,y\n" + rows)
    create = *CREATE, "--like", "d.csv", "--target", "y"
    status, _, errors = run(*create, *mode)
    assert (status, operator().manifest.standardise) == (0, standardise)
    assert ("aggregation: density" in errors) == (bool(mode) and standardise == "example")
    assert operator().manifest.schema.input_scale[0][0] == 3.5  # 3.44, rounded


def test_hints_about_groups_and_labels_are_given_where_they_apply(ok):
    assert "further faults, to one device at a time." in ok(*SMALL)
    for role in ("seed", "viewer", "peer"):
        key = encode_public(DeviceKey.generate().public)
        said = ok("cluster", "admit", role, "--public-key", key, "--role", role)
        assert ("without a group" in said) == (role == "peer")


def test_a_new_cluster_for_the_same_devices_warns_if_it_protects_less(ok, run):
    plain = "--features", "3", "--classes", "2", "--standardise", "none"
    ok(*CREATE, *plain, "--privacy", "epsilon=3")
    admit("abc")

    def create(name, *flags):
        status, _, errors = run("cluster", "create", name, *plain, "--devices-of", "home", *flags)
        assert status == 0
        return errors

    said = create("open")
    assert "home has secure aggregation, and open has not" in said
    assert "home has differential privacy" in said
    assert "--allow-downgrade" in said
    assert "8 protects less than 3" in create("weak", CREATE[-1], "--privacy", "epsilon=8")
    assert not create("same", CREATE[-1], "--privacy", "epsilon=3")


def test_a_size_without_effect_gets_a_warning_whose_command_applies_it(ok, run):
    ok(*SMALL)
    admit("abcdef")
    ok(*RELEASE)
    assert not run(*RELEASE, "--size", "3")[2]
    status, _, warning = run(*RELEASE, "--size", "6")
    assert (status, released()) == (0, ("abc def", ""))
    ok(*warning.split("`")[1].split()[1:])
    assert released() == ("abcdef", "abcdef")


def test_regrouping_applies_the_size_at_once_also_with_a_new_device(ok, run):
    ok(*SMALL)
    admit("abcdef")
    ok(*RELEASE)
    admit("g")
    status, _, warning = run(*RELEASE, "--size", "6", "--regroup")
    assert (status, released()[0]) == (0, "abcdefg")
    assert "--size" not in warning


def test_it_names_the_devices_without_which_a_group_cannot_train(ok, run, monkeypatch):
    async def unlabelled(_):
        return ["a", "e"]

    monkeypatch.setattr("gossipfl.cli.release.unlabelled_devices", unlabelled)
    ok(*SMALL)
    admit("abcdefg")
    *_, errors = run(*RELEASE, "--group", "a,b,c", "--group", "d,e,f,g")
    assert "group 1 cannot train while there are too few labelled rows on a." in errors
    assert "group 2" not in errors
