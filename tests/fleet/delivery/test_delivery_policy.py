"""The delivery policy keeps its promises, also across restarts and changes of the clock."""

from datetime import datetime
from itertools import pairwise
from zoneinfo import ZoneInfo

import numpy as np
import pytest

from gossipfl.config import build_config
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Change, Step
from gossipfl.fleet.alarm_rules.message import Origin
from gossipfl.fleet.delivery.messages import describe_group, describe_held
from gossipfl.fleet.delivery.orders import parse_order, parse_payload
from gossipfl.fleet.delivery.restart import decode, encode
from gossipfl.fleet.delivery.state import Now, State
from gossipfl.fleet.delivery.step import deliver
from gossipfl.monitoring.alarms.policy import check_policy, policy_of

BERLIN = ZoneInfo("Europe/Berlin")
NIGHT = "22:00-07:00 Europe/Berlin"
URLS = {"alarm_url": ["https://a.example/"], "alarm_receiver": ["guard=https://b.example/"]}


class Node:
    """sent: local time, receiver, event and rule of each message."""

    def __init__(self, start: str = "2027-01-15 21:00", **settings) -> None:
        self.policy = policy_of(build_config(URLS | settings, "test"))
        self.wall_s = datetime.fromisoformat(start).replace(tzinfo=BERLIN).timestamp()
        self.state, self.steady_s, self.more = State(), 0.0, {}
        self.sent, self.log = [], []

    @property
    def now(self) -> Now:
        return Now(wall_s=self.wall_s, steady_s=self.steady_s, **self.more)

    def step(self, *news) -> None:
        self.state, posts = deliver(self.policy, self.state, self.now, news)
        for post in posts:
            parts = [describe_held(x, Origin(cluster="c"), self.wall_s) for x in post.parts]
            hour = f"{datetime.fromtimestamp(self.wall_s, BERLIN):%H:%M}"
            event, rules = describe_group(parts)["event"], "+".join(x["rule"] for x in parts)
            self.sent.append(f"{hour} {post.receiver} {event.removeprefix('alarm.')} {rules}")
            self.log += [(self.now, post.receiver, x["rule"], x["event"]) for x in parts]

    def change(self, rule: str, step: Step = Step.BEGAN) -> None:
        self.step(Change(device="m", rule=rule, step=step, since_s=self.wall_s, row_s=self.wall_s))

    def order(self, action: str, **keys: str) -> None:
        self.step(parse_order("m", {"action": action, **keys}))

    def wait(self, minutes: int, step: int = 1) -> None:
        for _ in range(minutes // step):
            self.wall_s, self.steady_s = self.wall_s + 60 * step, self.steady_s + 60 * step
            self.step()

    def restart(self) -> None:
        self.state, steady_s = decode(encode(self.state, self.now), self.wall_s)
        self.steady_s = steady_s or self.steady_s


def test_reminders_come_until_the_alarm_is_acknowledged_and_its_end_is_still_sent():
    node = Node(alarm_repeat_interval="20 min")
    node.change("a")
    node.wait(45)
    node.order("acknowledge")
    node.restart()
    node.wait(60)
    node.change("a", Step.ENDED)
    events = ["21:00 default began", "21:20 default reminder", "21:40 default reminder"]
    assert node.sent == [f"{each} a" for each in (*events, "22:45 default ended")]


def test_quiet_hours_let_urgent_rules_pass_and_keep_only_what_still_matters():
    node = Node("2027-01-15 23:00", alarm=["leak; urgent; to guard"], alarm_quiet_hours=[NIGHT])
    for rule in ("brief", "lasting", "leak"):
        node.change(rule)
    node.change("brief", Step.ENDED)
    node.wait(600, 10)
    assert node.sent == ["23:00 guard began leak", "07:00 default began lasting"]


def test_alarms_that_begin_together_are_one_message():
    node = Node(alarm_group_wait="2 min")
    for rule in "ab":
        node.change(rule)
        node.wait(1)
    node.change("c")
    node.wait(5)
    assert node.sent == ["21:02 default group a+b", "21:04 default began c"]


def test_a_rule_applies_only_in_its_hours_and_not_if_its_condition_has_just_ceased():
    node = Node(alarm=[f"{rule}; during Fri {NIGHT}" for rule in "ab"])
    node.change("a")
    node.change("b")
    node.more = {"fading": [("m", "b")]}
    node.wait(48 * 60, 30)
    assert node.sent == ["22:00 default began a", "07:00 default ended a"]


def test_maintenance_holds_an_alarm_back_until_its_end():
    node = Node()
    node.more = {"maintenance": {"m": [(node.wall_s, node.wall_s + 600)]}}
    node.change("a")
    node.wait(20)
    assert node.sent == ["21:10 default began a"]


@pytest.mark.parametrize(("jump_s", "hour"), [(0, "21:30"), (-7200, "19:30"), (7200, "23:01")])
def test_a_snooze_ends_with_a_reminder_and_no_jump_of_the_clock_prolongs_it(jump_s, hour):
    node = Node()
    node.change("a")
    node.order("snooze", **{"for": "30 min"})
    node.wall_s += jump_s
    node.restart()
    node.wait(200)
    assert node.sent[1:] == [f"{hour} default reminder a"]


def live(seed: int, *, restarts: bool) -> Node:
    """Random events around a change of summer time. At the end, all alarms end."""
    rng, on = np.random.default_rng(seed), set()
    node = Node(
        ("2027-03-27 18:00", "2027-10-30 18:00")[seed % 2],
        alarm=["a", "b; urgent; to guard, default", "c; during 02:00-09:00 Europe/Berlin"],
        alarm_repeat_interval="1 h",
        alarm_quiet_hours=[NIGHT],
        alarm_group_wait=("off", "5 min")[seed // 2 % 2],
    )
    for kind, rule, size in rng.integers(0, [9, 3, 7], (120, 3)).tolist():
        name = "abc"[rule]
        if kind < 2:
            node.change(name, Step.ENDED if name in on else Step.BEGAN)
            on ^= {name}
        elif kind == 2 and size < 4:
            node.order("snooze" if size % 2 else "acknowledge", rule=name)
        elif kind == 3:
            node.wall_s += 1800 * (size - 3)
        node.wait(10 * size, 10)
        if restarts:
            node.restart()
    for name in sorted(on):
        node.change(name, Step.ENDED)
    node.wait(24 * 60, 60)
    return node


@pytest.mark.parametrize("seed", range(12))
def test_promises_hold_whatever_the_clock_does_and_restarts_change_nothing(seed):
    node = live(seed, restarts=False)
    assert node.sent == live(seed, restarts=True).sent
    assert node.state == State()
    assert any(event == "alarm.reminder" for *_, event in node.log)
    for now, _, rule, _ in node.log:
        assert rule == "b" or 7 <= datetime.fromtimestamp(now.wall_s, BERLIN).hour < 22
    for key in {each[1:3] for each in node.log}:
        own = [event.removeprefix("alarm.")[0] for _, *rest, event in node.log if (*rest,) == key]
        assert "".join(own).replace("r", "") == "be" * own.count("b")
        assert all(pair != ("e", "r") for pair in pairwise(["e", *own]))


@pytest.mark.parametrize("jump_s", [-86_400, -1800, 1800, 86_400])
def test_a_jump_of_the_date_neither_repeats_nor_postpones_a_reminder(jump_s):
    node = Node(alarm_repeat_interval="1 h")
    node.change("a")
    node.wall_s += jump_s
    node.wait(150, 10)
    assert [now.steady_s for now, *_ in node.log] == [0, 3600, 7200]


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"alarm": ["a; urgnet"]}, "is no option"),
        ({"alarm": ["a; to gard"]}, "did you mean 'guard'"),
        ({"alarm": ["a; during Mo-Fr"]}, "no day of the week"),
        ({"alarm": ["a"]}, "no rule sends to guard"),
        ({"alarm_quiet_hours": ["22-7"]}, "no time interval"),
        ({"alarm_repeat_interval": "0 s"}, "too short"),
    ],
)
def test_a_wrong_setting_is_refused_with_its_remedy(settings, words):
    with pytest.raises(ConfigError, match=words):
        check_policy(build_config(URLS | settings, "test"), is_viewer=False)


@pytest.mark.parametrize(
    "payload",
    [b"mute", b"\xff", b'{"action": "snooze", "rules": "a"}', b'{"action": "snooze", "for": 5}'],
)
def test_a_command_that_is_not_understood_mutes_nothing(payload):
    with pytest.raises(ConfigError):
        parse_payload("m", payload)
