"""What browsers and programs that watch services receive."""

import json
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from importlib.resources import files
from typing import Any

import trio
from attrs import evolve

from gossipfl.fleet.view import Alarm, Condition
from gossipfl.monitoring.page.feed import Feed
from gossipfl.monitoring.page.fleet_routes import UPDATE_S, FleetRoutes
from gossipfl.monitoring.page.server import PageServer
from gossipfl.monitoring.page.static_files import read_static_files
from gossipfl.tasks.live.predictions import Prediction
from tests.monitoring.page.client import ask, serving
from tests.monitoring.page.rooms import Rooms
from tests.monitoring.page.standin import NOW_S, Recorder, StandIn, make_device, make_fleet

HOSTILE = "</script><script>alert(1)</script>{token}"


@asynccontextmanager
async def showing(
    fleet: StandIn, steering: Recorder | None = None
) -> AsyncIterator[tuple[PageServer, int]]:
    async with serving(lambda server: FleetRoutes(fleet, server.token, steering).routes()) as found:
        yield found


def content(page: str) -> dict[str, Any]:
    """The data in a page, as a browser finds it."""
    found = re.search(r'<script type="application/json" id="fleet">(.*?)</script>', page, re.DOTALL)
    assert found
    return dict(json.loads(found[1]))


async def test_the_page_has_its_first_content_and_a_token() -> None:
    async with showing(StandIn(make_fleet(3)), Recorder()) as (server, port):
        answer = await ask(port)
        assert answer.headers["cache-control"] == "no-store"
        assert f'name="token" content="{server.token}"' in answer.text
        assert [each["name"] for each in content(answer.text)["devices"]] == [
            "attic",
            "bath",
            "cellar",
        ]
        paths = re.findall(r'(?:src|href)="([^"]+)"', answer.text)
        assert paths
        for path in paths:
            file = await ask(port, f"/{path}")
            assert file.status == 200
            assert "immutable" in file.headers["cache-control"]


async def test_hostile_names_stay_data() -> None:
    async with showing(StandIn([make_device(HOSTILE, problem=HOSTILE)])) as (_, port):
        page = (await ask(port)).text
        assert content(page)["devices"][0]["problem"] == HOSTILE
        assert page.count("</script>") == read_static_files().content["index.html"].count(
            b"</script>"
        )


async def test_changes_arrive_and_are_sent_once() -> None:
    fleet = StandIn(make_fleet(12))
    async with (
        showing(fleet) as (_, port),
        await trio.open_tcp_stream("127.0.0.1", port) as browser,
    ):
        await browser.send_all(b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n")
        received = b""
        while received.count(b"data: ") < 1 or not received.endswith(b"\n\n\r\n"):
            received += await browser.receive_some()
        fleet.change("bath-1", condition=Condition.SILENT)
        received = b""
        with trio.fail_after(5):
            while not received.endswith(b"\n\n\r\n"):
                received += await browser.receive_some()
        news = json.loads(received.partition(b"data: ")[2].partition(b"\n\n")[0])
        assert [(each["name"], each["condition"]) for each in news["devices"]] == [
            ("bath-1", "silent")
        ]
        assert len(news["order"]) == 12


async def test_a_change_while_the_view_is_sent_is_not_missed(autojump_clock) -> None:
    fleet, times_s = StandIn(make_fleet(12)), []

    async def send(_: bytes) -> None:
        times_s.append(trio.current_time())
        fleet.change("bath-1", condition=Condition.SILENT)

    with trio.move_on_after(1.5 * UPDATE_S):
        await FleetRoutes(fleet, "token")._send_changes(send)
    assert times_s == [0, UPDATE_S]


async def test_the_journal_of_a_device() -> None:
    async with showing(StandIn(make_fleet(3))) as (_, port):
        notes = json.loads((await ask(port, "/notes?name=attic")).text)
        assert notes[1]["advice"] == "Run `gossipfl doctor`."
        assert (await ask(port, "/notes?name=nobody")).text == "[]"
        assert (await ask(port, "/notes")).text == "[]"


async def test_a_device_that_has_not_answered_yet_is_named_but_raises_no_alert() -> None:
    fleet = StandIn(make_fleet(3))
    fleet.change("bath", condition=Condition.WAITING, problem="Not seen yet.")
    async with showing(fleet) as (_, port):
        health = await ask(port, "/healthz")
        assert health.status == 200
        assert health.text == "bath: Not seen yet. 2 of 3 devices are well.\n"
        assert json.loads((await ask(port, "/fleet")).text)["problems"] == 0


async def test_health_is_a_status_and_a_line() -> None:
    fleet = StandIn(make_fleet(3))
    async with showing(fleet) as (_, port):
        answer = await ask(port, "/healthz")
        assert (answer.status, answer.text) == (200, "All 3 devices are well.\n")
        fleet.change("bath", condition=Condition.TROUBLED)
        answer = await ask(port, "/healthz")
        assert (answer.status, answer.text) == (503, "bath: troubled. 2 of 3 devices are well.\n")
        fleet.change("bath", condition=Condition.LEARNING, hides_alarms=True)
        answer = await ask(port, "/healthz")
        assert (answer.status, answer.text) == (
            503,
            "This computer cannot see the alarms of bath. 2 of 3 devices are well.\n",
        )


def test_numbers_that_json_lacks_are_unknown() -> None:
    nan = float("nan")
    fleet = StandIn([make_device("attic", loss=nan, trend=(0.5, nan, 0.123456))])
    device = json.loads(Feed().encode(fleet.view()))["devices"][0]
    assert device["loss"] is None
    assert "nan" not in device["score"]
    assert device["trend"] == [0.5, 0.1235]


async def test_changes_are_answered_with_a_sentence() -> None:
    steering = Recorder()
    async with showing(StandIn(make_fleet(3)), steering) as (server, port):

        async def post(path: str, body: bytes = b"") -> tuple[int, str]:
            answer = await ask(port, path, "POST", body, x_gossipfl_token=server.token)
            return answer.status, answer.text

        assert await post("/revoke?name=attic") == (200, "Done: revoke attic.\n")
        assert await post("/revoke?name=lost") == (409, "lost is no device of this cluster\n")
        assert await post("/renew?name=bath") == (200, "Done: renew bath.\n")
        assert await post("/publish", b"model") == (200, "Done: publish model.\n")
        assert await post("/roll-back?name=6") == (200, "Done: roll back 6.\n")
        assert (await ask(port, "/revoke?name=attic")).status == 405


async def test_labels_need_the_token_and_sound_numbers() -> None:
    rooms = Rooms()
    async with serving(rooms.routes) as (server, port):

        async def post(path: str, token: str = server.token) -> int:
            return (await ask(port, path, "POST", x_gossipfl_token=token)).status

        assert await post("/label?name=room1&word=leak", "guessed") == 403
        assert (await ask(port, "/label?name=room1&word=leak")).status == 405
        for query in ("since=nan", "until=1e99", "since=-1", "since=noon"):
            assert await post(f"/label?name=room1&word=leak&{query}") == 400
        assert await post("/withdraw?name=room1") == 400
        assert await post("/label?name=room1&word=refused") == 409
        assert rooms.given == {}
        assert await post("/label?name=room1&word=a%26b&since=5&until=7.5") == 200
        assert await post("/correct?name=room1&number=1&until=9") == 200
        (label,) = json.loads((await ask(port, "/labels?name=room1")).text)
        assert (label["word"], label["since_s"], label["until_s"]) == ("a&b", 5, 9)


async def test_without_steering_the_page_has_no_token() -> None:
    async with showing(StandIn(make_fleet(3))) as (server, port):
        assert server.token not in (await ask(port)).text
        answer = await ask(port, "/revoke?name=attic", "POST", x_gossipfl_token=server.token)
        assert answer.status == 404


def test_an_alarm_is_sent_again_with_its_day_after_midnight() -> None:
    alarm = Alarm(rule="air > 8", since_s=NOW_S)
    view, feed = StandIn([make_device("attic", alarms=(alarm,))]).view(), Feed()
    for now_s, names_day in ((NOW_S, False), (NOW_S + 86_400, True)):
        (device,) = json.loads(feed.encode(evolve(view, now_s=now_s)))["devices"]
        assert device["alarms"][0]["text"].startswith("since yesterday ") == names_day


def test_signs_of_life_are_rarely_sent_again() -> None:
    fleet, feed = StandIn([make_device("attic", heard_s=NOW_S)]), Feed()
    sent = []
    for later_s in (0, 5, 29, 31, 40, 62):
        fleet.change("attic", heard_s=NOW_S + later_s)
        sent += [
            each["heard_s"] - NOW_S for each in json.loads(feed.encode(fleet.view()))["devices"]
        ]
    assert sent == [0, 31, 62]
    fleet.change("attic", heard_s=NOW_S + 63, condition=Condition.SILENT)
    (device,) = json.loads(feed.encode(fleet.view()))["devices"]
    assert device["heard_s"] == NOW_S + 63


def test_the_fleet_has_each_key_that_openapi_describes() -> None:
    description = (files("gossipfl.monitoring.page") / "static/openapi.json").read_text()
    schemas = json.loads(description)["components"]["schemas"]
    worn = Prediction(target="state", label="worn", share=0.75)
    fleet = json.loads(Feed().encode(StandIn([make_device("mill", predictions=(worn,))]).view()))
    (device,) = fleet["devices"]
    (prediction,) = device["predictions"]
    for name, sent in (("Fleet", fleet), ("Device", device), ("Prediction", prediction)):
        assert schemas[name]["properties"].keys() <= sent.keys()
    assert prediction["probability"] == prediction["share"] == 0.75
