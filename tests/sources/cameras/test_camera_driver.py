"""What all cameras share: options, pace, the region, faults and outages."""

import numpy as np
import pytest
import trio

from gossipfl.common.addresses import parse_source_address
from gossipfl.data.pictures.decoding import decode
from gossipfl.errors import ConfigError
from gossipfl.monitoring.alarms.outages import device_of
from gossipfl.sources.cameras import driver as camera
from gossipfl.sources.cameras.folder import FolderFrames
from gossipfl.sources.front_ends.scene import Scene
from gossipfl.sources.live.listener import Listener
from tests.pretrained import network_or_skip
from tests.sources.cameras.rig import BARS, bars, driver_of, encoded, failure_of, gate, web_camera
from tests.sources.live.sink import ListSink, connected

HIDDEN = "hunter2"


@pytest.fixture(autouse=True)
def _network():
    network_or_skip()


@pytest.fixture
def watch(monkeypatch):
    """Runs a driver without threads on the given frames. Returns the sink and each frame's time."""

    async def inline(function, *arguments, **_):
        return function(*arguments)

    async def run(frames, options="", driver=None):
        sink, times = ListSink(), []

        async def offer(self, newest, secret):
            for frame in frames:
                await newest.wanted()
                times.append(trio.current_time())
                newest.offer(frame)
            await newest.wanted()
            scope.cancel()

        monkeypatch.setattr(FolderFrames, "run", offer)
        with trio.CancelScope() as scope:
            await (driver or driver_of(f"camera:///pictures?{options}")).run(sink)
        return sink, times

    monkeypatch.setattr(trio.to_thread, "run_sync", inline)
    return run


def column(sink):
    return [value for name, value in sink.readings if name == BARS]


@pytest.mark.parametrize(
    ("address", "message"),
    [
        ("camera://pictures", "three slashes"),
        ("camera:///p?evry=3", "no option 'evry'.*every"),
        ("camera:///p?every=0", "every must be a number from 0.1"),
        ("camera:///p?region=0,0,640,480", "shares from 0 to 1"),
        ("camera:///p?region=nan,0,1,1", "shares from 0 to 1"),
        ("camera:///p?faults=wet", "faults is none, or some of dark,covered,frozen"),
        ("camera:///p?front_end=bands", "front_end must be one of scene"),
        ("serial:///dev/ttyUSB0?front_end=scene", "scene reads http://"),
        ("mqtt://host/gate/#?front_end=scene", "topic of one camera"),
        ("http:///capture", "name the camera"),
        ("https://host/log.csv?raw=1", "download this file"),
        ("rtsp:///stream", "name the camera"),
        ("http://host/a?regoin=0,0,1,1", r"write region=, or camera\.regoin="),
        ("http://host/a?authority=ca.pem", "need TLS"),
        (f"http://host/a?fingerprint={'0' * 64}", "need TLS"),
        ("https://host/a?fingerprint=", "64 hexadecimal digits"),
        ("rtsps://host/a?front_end=bands", "does not check the camera's certificate"),
        (f"http://:{HIDDEN}@host/a?user=me", "secret_as=password"),
        (f"rtsps://me:{HIDDEN}@host/stream", "does not check the camera's certificate"),
    ],
)
def test_a_wrong_address_is_refused_with_the_remedy_and_without_its_password(address, message):
    with pytest.raises(ConfigError, match=message) as caught:
        driver_of(address)
    assert HIDDEN not in str(caught.value)


async def test_pictures_are_read_at_the_given_pace_and_shown(watch, autojump_clock):
    frames, driver = [gate(), gate(is_open=True), gate()], driver_of("camera:///p?every=30")
    sink, times = await watch(frames, driver=driver)
    assert column(sink) == [*map(bars, frames)]
    assert bars(frames[0]) > bars(frames[1]) + 10
    assert np.diff(times).tolist() == [30, 30]
    assert len(driver.viewfinder.shots) == 3


async def test_only_the_region_is_read_and_the_page_can_change_it(watch, autojump_clock):
    closed, opened = (decode(gate(is_open=each), 640) for each in (False, True))
    frames = [encoded(np.hstack([closed, each]), "PNG") for each in (closed, opened)]
    driver = driver_of("camera:///p?region=0,0,0.5,1")
    assert column((await watch(frames, driver=driver))[0]) == [bars(gate())] * 2
    driver.viewfinder.region = 0.5, 0, 1, 1
    assert column((await watch(frames, driver=driver))[0])[1] == bars(gate(is_open=True))


@pytest.mark.parametrize(
    ("frame", "why"),
    [
        (3, "the camera is dark"),
        (150, "the camera is covered or blinded"),
        (b"<html>", camera.DAMAGED),
    ],
)
async def test_a_fault_makes_the_readings_missing_until_it_ends(watch, autojump_clock, frame, why):
    if isinstance(frame, int):
        frame = encoded(np.full((120, 160, 3), frame, np.uint8))
    driver = driver_of("camera:///p")
    sink, _ = await watch([frame, frame, gate()], driver=driver)
    assert column(sink) == [None, None, bars(gate())]
    assert sink.why == dict.fromkeys(sink.sensors, why)
    assert [each.partition(";")[0] for each in sink.healed] == [why]
    assert (sink.warnings, len(driver.viewfinder.shots)) == ([], 1)


async def test_a_frozen_camera_is_reported_unless_that_is_switched_off(watch, autojump_clock):
    sink, _ = await watch([gate()] * 5, "every=60")
    assert (sink.latest[BARS], sink.why[BARS]) == (None, "the camera's picture is frozen")
    sink, _ = await watch([gate()] * 5, "every=60&faults=dark,covered")
    assert (sink.latest[BARS], sink.warnings) == (bars(gate()), [])


async def test_two_torn_pictures_in_a_row_are_skipped_and_a_third_is_a_fault(watch, autojump_clock):
    torn = gate()[:900]
    sink, _ = await watch([gate(), torn, torn, gate(), torn, torn, torn])
    assert column(sink) == [bars(gate()), bars(gate()), None]
    assert sink.warnings == [f"{camera.DAMAGED}; the JPEG picture is damaged or incomplete"]


async def test_missing_weights_do_not_end_the_node_and_are_not_requested_in_a_loop(
    watch, autojump_clock, monkeypatch
):
    def refuse(self, picture):
        raise ConfigError("cannot download")

    driver, began_s = driver_of("camera:///p"), trio.current_time()
    with monkeypatch.context() as patch:
        patch.setattr(Scene, "read", refuse)
        with pytest.raises(camera.Unreachable, match="cannot download"):
            await driver.run(ListSink())
    sink, times = await watch([gate()], driver=driver)
    assert (column(sink), times) == ([bars(gate())], [began_s + camera.NETWORK_RETRY_S])


async def test_a_folder_gives_each_new_picture(tmp_path):
    assert "cannot be read" in str(await failure_of(f"camera://{tmp_path}/absent"))
    async with connected(f"camera://{tmp_path}?every=0.1") as sink:
        for name, frame in ("b.jpg", gate()), ("c.JPG", gate(is_open=True)):
            (tmp_path / name).write_bytes(frame)
            await sink.until(lambda wanted=bars(frame): sink.latest.get(BARS) == wanted)  # noqa: B008
    assert len(column(sink)) == 2


async def test_two_cameras_join_one_machine_and_one_comes_back_after_an_outage(tmp_path):
    statuses, notices, rows = [200, 500], [], []

    def answer(request):
        request.reply(statuses.pop(0) if statuses else 200, gate(is_open=not statuses))

    (tmp_path / "a.jpg").write_bytes(gate())
    with web_camera(answer) as place:
        given = f"http://me:{HIDDEN}@{place}/a?every=0.1", f"camera://{tmp_path}?prefix=yard"
        addresses = [*map(parse_source_address, given)]
        listener = Listener(addresses, row_s=0.1, on_notice=notices.append, on_row=rows.append)
        wanted = {BARS: bars(gate(is_open=True)), f"yard.{BARS}": bars(gate())}
        async with trio.open_nursery() as nursery:
            nursery.start_soon(listener.run)
            await ListSink().until(lambda: rows and wanted.items() <= rows[-1].values.items())
            nursery.cancel_scope.cancel()
    assert "the status 500" in str(notices[0])
    # A fault of one camera is one silence, and so one message.
    assert {device_of(x, feed) for feed in listener.feeds for x in feed.tracks} == {
        "scene@v1.*",
        "yard.scene@v1.*",
    }
    assert listener.feeds[0].connections == 2
    assert HIDDEN not in f"{notices}{listener.encode()}{addresses}"
