"""Each address gets all messages, with a link that a phone can open, also after a restart."""

from types import SimpleNamespace

import pytest
import trio

from gossipfl.config import build_config
from gossipfl.errors import ConfigError
from gossipfl.fleet.alarm_rules.board import Change, Step
from gossipfl.jobs.context import ALARMS
from gossipfl.monitoring.alarms import link
from gossipfl.monitoring.alarms.outlets import MESSAGES, Outlets, open_outlets
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.migrations.steps import find_changes
from gossipfl.runtime.state.saved import Saved
from tests.equipment.web_hook import WebHook
from tests.monitoring.alarms.test_hook import WRONG, impatient

__all__ = ["impatient"]  # a fixture

NOW_S = 1_800_000_000
HOT = Change(device="room2", rule="air > 8", step=Step.BEGAN, since_s=NOW_S, row_s=NOW_S)


def open_with(kept: dict, **settings) -> Outlets:
    """kept: the store, which it changes."""
    context = SimpleNamespace(
        name="pi1",
        config=build_config(settings, "test"),
        agreement=SimpleNamespace(cluster="cold"),
        saved=SimpleNamespace(kept=dict(kept)),
        journal=SimpleNamespace(put=lambda item: kept.update({item.name: item.value})),
        environment=SimpleNamespace(wall_clock=lambda: NOW_S),
        observer=Observer(),
    )
    return Outlets(context)


async def test_a_corrected_address_gets_what_it_missed_and_no_other_gets_it_twice(nursery):
    good, bad, kept = WebHook(), WebHook([WRONG]), {}
    one, other = [f"http://127.0.0.1:{await nursery.start(x.serve)}" for x in (good, bad)]
    outlets = open_with(kept, alarm_url=[f"{other}/typo", f"{one}/first"])
    outlets.announce([HOT])
    async with trio.open_nursery() as running:
        running.start_soon(outlets.run)
        while all(messages for _, messages in kept[MESSAGES]):  # noqa: ASYNC110
            await trio.sleep(0.01)
        running.cancel_scope.cancel()
    assert "typo" not in str(kept)
    outlets = open_with(kept, alarm_url=[f"{one}/corrected", f"{one}/first"])
    nursery.start_soon(outlets.run)
    await outlets.wait_until_done()
    assert [head.split()[1] for head in good.heads] == [b"/first", b"/corrected"]
    assert {(each["device"], each["machine"]) for each in good.documents} == {("pi1", "room2")}
    assert kept[MESSAGES] is None


async def test_messages_that_an_earlier_release_has_stored_are_sent_once(nursery):
    server = WebHook()
    url = f"http://127.0.0.1:{await nursery.start(server.serve)}"
    stored = b'{"text": "hot", "event": "alarm.began", "cluster": "cold"}'
    kept = find_changes(2, Saved(None, {}, [], {ALARMS: ((), ((NOW_S, stored),))}), None)
    outlets = open_with(kept, alarm_url=url)
    nursery.start_soon(outlets.run)
    await outlets.wait_until_done()
    assert [each["text"] for each in server.documents] == ["hot"]
    assert kept == {ALARMS: (), MESSAGES: None}


@pytest.mark.parametrize(
    ("settings", "page", "is_local"),
    [
        ({}, "", False),
        ({"page": ":0"}, "", False),
        ({"page": ":8080"}, "http://192.0.2.7:8080/", False),
        ({"page": "8080"}, "http://127.0.0.1:8080/", True),
        ({"page": "[::1]:8080"}, "http://[::1]:8080/", True),
        ({"page": ":8080", "page_url": "https://a.example/pi"}, "https://a.example/pi/", False),
    ],
)
def test_links_have_the_address_at_which_others_reach_the_page(
    monkeypatch, settings, page, is_local
):
    monkeypatch.setattr(link, "outward_addresses", lambda: ["2001:db8::7", "192.0.2.7"])
    found = link.public_page(build_config(settings, "test"))
    assert (found, link.is_local(found)) == (page, is_local)


@pytest.mark.parametrize(
    "settings",
    [
        {"page_url": "https://me:secret@home.example/"},
        {"page_url": "https://home.example/?token=secret"},
        {"alarm_url": ["https://a.example/", "secret"]},
        {"alarm_url": [["https://a.example/secret"]]},
    ],
)
def test_a_wrong_setting_is_refused_without_its_secret(settings):
    with pytest.raises(ConfigError, match=next(iter(settings))) as refusal:
        open_outlets(build_config(settings, "test"))
    assert "secret" not in str(refusal.value)
