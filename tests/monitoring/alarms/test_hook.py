"""Messages about alarms arrive once and in order, also after failures."""

import pytest
import trio

from gossipfl.errors import ConfigError
from gossipfl.monitoring.alarms import hook as module
from gossipfl.monitoring.alarms.hook import KEPT_S, WAITING_MAX, Hook
from gossipfl.runtime.observer import Observer
from tests.equipment.web_hook import ACCEPTED, WebHook

pytestmark = pytest.mark.smoke
BUSY, WRONG = (f"HTTP/1.1 {status} No\r\n\r\n".encode() for status in (503, 404))


@pytest.fixture(autouse=True)
def impatient(monkeypatch):
    monkeypatch.setattr(module, "PAUSE_S", 0.01)
    for name in ("http_proxy", "https_proxy", "all_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


def message(number: int, time_s: float = 0.0) -> tuple[float, bytes]:
    return time_s, b'{"text": "hot", "cluster": "pumps", "number": %d}' % number


async def sent(
    server: WebHook, nursery: trio.Nursery, count: int, expected: int, now_s: float = 0.0
) -> Observer:
    """The events, after so many requests of a hook with so many messages."""
    port = await nursery.start(server.serve)
    hook, observer = Hook(f"http://127.0.0.1:{port}/secret", None), Observer()
    hook.put(map(message, range(count)))
    done = trio.Event()

    def note_sent() -> None:
        if not hook.waiting:
            done.set()

    nursery.start_soon(hook.run, observer, lambda: now_s, note_sent)
    await server.wait(expected)
    await done.wait()
    return observer


async def test_a_message_is_repeated_until_the_server_accepts_it(nursery):
    server = WebHook([BUSY, BUSY, ACCEPTED])
    observer = await sent(server, nursery, 2, 4)
    assert [each["number"] for each in server.documents] == [0, 0, 0, 1]
    assert observer.counts == {"alarm.unsent": 1, "alarm.sent": 2}


async def test_an_address_is_an_outage_until_it_takes_a_message(nursery):
    port = await nursery.start(WebHook([BUSY, ACCEPTED]).serve)
    outages = []
    observer = Observer(lambda _: outages.append(dict(observer.outages)))
    hook = Hook(f"http://127.0.0.1:{port}/secret", None)
    hook.put([message(0)])
    done = trio.Event()
    nursery.start_soon(hook.run, observer, lambda: 0.0, done.set)
    await done.wait()
    ((problem, _),) = outages[0].values()
    assert problem.startswith(f"127.0.0.1:{port} did not get the last message about an alarm")
    assert outages[1] == {}


async def test_a_message_is_given_up_after_a_day(nursery):
    server = WebHook([WRONG, ACCEPTED])
    observer = await sent(server, nursery, 2, 2, now_s=KEPT_S)
    assert [each["number"] for each in server.documents] == [0, 1]
    assert observer.counts == {"alarm.unsent": 1, "alarm.sent": 1}
    assert (
        observer.recent[0]["reason"] == "it answers with status 404: check the path in the address"
    )
    assert "secret" not in str(observer.recent)


async def test_a_server_without_an_answer_is_tried_again(nursery, monkeypatch):
    monkeypatch.setattr(module, "POST_S", 0.2)
    (silent,) = await trio.open_tcp_listeners(0, host="127.0.0.1")
    reported = trio.Event()
    observer = Observer(lambda _: reported.set())
    async with silent:
        hook = Hook(f"http://127.0.0.1:{silent.socket.getsockname()[1]}", None)
        hook.put([message(0)])
        nursery.start_soon(hook.run, observer, lambda: 0.0, lambda: None)
        await reported.wait()
    assert observer.recent[0]["reason"] == "no answer within 0.2 s"
    assert list(hook.waiting) == [message(0)]


def test_a_long_failure_keeps_the_newest_messages():
    hook = Hook("https://ntfy.example/pumps", None)
    hook.put(map(message, range(WAITING_MAX + 5)))
    assert (hook.waiting[0], len(hook.waiting)) == (message(5), WAITING_MAX)


def test_a_wrong_address_is_found_at_the_start():
    with pytest.raises(ConfigError, match="write https://HOST/PATH"):
        Hook("ntfy.example/pumps", None)
