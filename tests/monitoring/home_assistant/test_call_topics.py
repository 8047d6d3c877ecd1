"""Calls by MQTT that wait when the broker goes, or the node stops."""

from types import SimpleNamespace

import trio

from gossipfl.errors import Unreachable
from gossipfl.monitoring.home_assistant.call_topics import CallTopics

NODE = SimpleNamespace(id=SimpleNamespace(topics=SimpleNamespace(prefix="a")), calls=["learn"])


async def serve(lessons, *, broker_s, node_s):
    """Each call takes a second. Returns the served lessons and the warnings."""
    served = []
    warnings = []

    async def post(_):
        if trio.current_time() > broker_s:
            raise Unreachable("it has gone")

    async def call(_, body):
        await trio.sleep(1)
        served.append(int(body))

    calls = CallTopics(warnings.append)
    calls.begin_session(SimpleNamespace(post=post, skipped=0), NODE)
    for number in range(lessons):
        calls.take(SimpleNamespace(topic="a/learn", payload=b"%d" % number, retained=False))
    with trio.move_on_after(node_s):
        await calls.run(call)
    return served, warnings


async def test_waiting_lessons_teach_after_the_broker_has_gone(autojump_clock):
    served, (warning,) = await serve(10, broker_s=3.5, node_s=60)
    assert served == [*range(10)]
    assert warning.startswith("7 calls by MQTT were served, but got no reply")


async def test_a_node_that_stops_counts_the_lessons_that_it_drops(autojump_clock):
    served, (warning,) = await serve(10, broker_s=60, node_s=4.5)
    assert len(served) == 4
    assert warning.startswith("6 calls by MQTT were dropped, because the node stops")
