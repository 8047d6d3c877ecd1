"""Words in a rule mean what they mean for its switch."""

import numpy as np
import pytest
import trio

from gossipfl.errors import ConfigError
from gossipfl.monitoring.alarms.binding import bind
from gossipfl.sources.live.driver import Sensor
from tests.monitoring.alarms.test_live import node as node
from tests.sources.live.bench import Bench


def bound(rule, value=True, **described):
    return bind(rule, Bench().put("x", value, **described).listener.table.tracks).rule


@pytest.mark.parametrize(
    ("rule", "sense", "watched"),
    [
        ("x is open", "not door", 0),
        ("x = Closed for 2 min", "not door", 1),
        ("x is not closed", "not door", 0),
        ("x is open", "door", 1),
        ("x is open", "", 1),
        ("x != dry", "moisture", 1),
        ("x is not running", "running", 0),
        ("x is vacant", "occupancy", 0),
        *((rule, "not door", 1) for rule in ("x", "x is on", "x = 1", "x = true")),
    ],
)
@pytest.mark.parametrize("value", [True, 1.0])
def test_a_word_stands_for_the_value_of_the_sense(rule, sense, watched, value):
    found = bound(rule, value, sense=sense)
    assert (found.text, [*np.flatnonzero(found.judge(np.arange(2.0)))]) == (rule, [watched])


@pytest.mark.parametrize(("sense", "remedy"), [("", "x is on"), ("door", "x is open")])
def test_a_word_of_another_sense_is_refused(sense, remedy):
    with pytest.raises(ConfigError, match=f"is wet: write '{remedy}'"):
        bound("x is wet", sense=sense)


@pytest.mark.parametrize(("unit", "limit"), [("Δ°C", 5), ("°C", -12.78)])
def test_a_limit_on_a_difference_has_no_offset(unit, limit):
    assert bound("x > 9 °F", 1.0, unit=unit).limit == pytest.approx(limit, abs=0.01)


async def test_a_doubtful_rule_says_once_what_it_watches(node, autojump_clock):
    senses = {"door": "not door", "leak": "moisture", "gate": ""}
    async with node.watch("door is open", "leak is wet", "gate is open"):
        for value in (True, True, False):
            for name, sense in senses.items():
                node.feed.put(Sensor(name, sense=sense), value)
            await trio.sleep(1)
            assert ("door is open" in node.on) == (not value)
    told = [(e["column"], e["watched"], e["present"]) for e in node.named("alarm.sense")]
    assert told == [("door", "0 (open)", "1 (closed)"), ("gate", "1", "1")]
