"""What the owner of a device sees of its addresses. No other member gets any of it."""

from typing import Final

from gossipfl.fleet.view import AddressView, SensorView
from gossipfl.sources.live.feed import Feed
from gossipfl.sources.live.recorder import Recorder
from gossipfl.sources.live.tracks import Track

SHOWN_MAX: Final = 200


def address_views(recorder: Recorder) -> tuple[AddressView, ...]:
    return tuple(map(_address_view, recorder.listener.feeds))


def _address_view(feed: Feed) -> AddressView:
    is_up = feed.connected_s is not None
    lack = "the input has ended" if feed.has_ended else "connecting"
    text = "connected" if is_up else feed.problem or lack
    return AddressView(address=feed.name, connected=is_up, text=text)


def sensor_views(recorder: Recorder) -> tuple[SensorView, ...]:
    """The first SHOWN_MAX, diagnostics last."""
    now_s = recorder.listener.now_s()
    tracks = sorted(recorder.listener.table, key=lambda each: not each.in_rows)
    return tuple(_view(each, now_s) for each in tracks[:SHOWN_MAX])


def _view(track: Track, now_s: float) -> SensorView:
    value = track.value_at(now_s)
    if track.at_s is None:
        text = "no reading yet"
    elif value is None:
        text = "reported as missing" if track.value is None else "no reading"
        text += track.why_missing and f": {track.why_missing}"
    elif isinstance(value, bool):
        text = "on" if value else "off"
    else:
        text = value if isinstance(value, str) else f"{value:.8g} {track.unit}".strip()
    if value is not None and track.is_late:
        text += ", for the earlier row of its time stamp"
    reading_s = track.at_s
    if value is not None and track.retained and track.retained.until_s is None:
        reading_s = track.retained.stated_s
        text += ", kept by the broker" + ("" if reading_s else ", of unknown age")
    return SensorView(
        name=track.name,
        value=value,
        unit=track.unit,
        text=text,
        reading_s=reading_s,
        is_recorded=track.in_rows,
    )
