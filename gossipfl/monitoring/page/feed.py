"""The state of a fleet as JSON, of which only changes are repeated."""

import json
import math
from typing import Any, Final

import attrs

from gossipfl.common.local_time import local_time
from gossipfl.fleet.colours import choose_colours
from gossipfl.fleet.folding import fold_devices
from gossipfl.fleet.gain import (
    count_others,
    describe_estimate,
    describe_gain,
    describe_others,
    summarise_gain,
    write_error,
)
from gossipfl.fleet.quality import describe_score
from gossipfl.fleet.states import judge_certificate
from gossipfl.fleet.view import DeviceView, FleetView
from gossipfl.fleet.words import describe_alarm, time_left
from gossipfl.learning.quality import name_rows
from gossipfl.learning.verdicts import Gain
from gossipfl.monitoring.page.sentence import describe_faults, make_headline, needs_attention
from gossipfl.tasks.forecasting.energy import ask_unit, describe_day
from gossipfl.tasks.forecasting.live import describe_quality
from gossipfl.tasks.live.deviations import compared, describe_change
from gossipfl.tasks.live.entities import significant
from gossipfl.tasks.live.registry import maker_of

# Points of a trend. More are not visible.
TREND_MAX: Final = 60
# Seconds after which a newer sign of life is sent without another change. Devices give several per
# minute, and the page says "now" during the first minute.
HEARD_S: Final = 30.0


class Feed:
    """What one browser has received."""

    def __init__(self) -> None:
        self._sent: dict[str, DeviceView] = {}
        self._day = 0

    def encode(self, view: FleetView) -> str:
        """The view as one line of JSON, with those devices that differ from the last call.

        It is free of "<", so that it can stand in a page.
        """
        if (day := local_time(view.now_s).toordinal()) != self._day:
            self._day, self._sent = day, {}  # "21:17" has become "yesterday 21:17"
        changed = [each for each in view.devices if self._is_news(each)]
        self._sent |= {each.name: each for each in changed}
        self._sent = {each.name: self._sent[each.name] for each in view.devices}
        headline = make_headline(view)
        news = {
            "cluster": view.cluster,
            "now_s": view.now_s,
            "utc_offset": f"{local_time(view.now_s):%z}",
            "summary": headline.text,
            "headline": attrs.asdict(headline),
            "alarm": " ".join(describe_faults(view)),
            "problems": sum(needs_attention(each) for each in view.devices),
            "colours": choose_colours(view),
            "unshown": view.unshown,
            "withholding": view.withholding,
            "notice": view.notice,
            "privacy": view.privacy,
            "words": view.words,
            "releases": [{"time_s": each.time_s, "text": each.text} for each in view.releases],
            "revocable": view.revocable,
            "order": list(self._sent),
            "folded": fold_devices(view.devices).folded,
            "devices": [_describe(each, view.now_s) for each in changed],
        }
        return json.dumps(news, separators=(",", ":")).replace("<", "\\u003c")

    def _is_news(self, device: DeviceView) -> bool:
        known = self._sent.get(device.name)
        if known is None or (device.heard_s or 0) - (known.heard_s or 0) > HEARD_S:
            return True
        return attrs.evolve(device, heard_s=known.heard_s) != known


def _describe(device: DeviceView, now_s: float) -> dict[str, Any]:
    fields = attrs.asdict(device, value_serializer=_finite)
    fields["trend"] = [_brief(each) for each in device.trend[-TREND_MAX:] if math.isfinite(each)]
    fields |= {"is_current": device.is_current, "is_silent": device.is_silent}
    until_s = device.certificate_until_s
    fields["certificate_left"] = time_left(until_s, now_s)
    fields["is_certificate_due"] = bool(until_s and judge_certificate(until_s, now_s))
    fields["score"] = describe_score(device)
    for each, alarm in zip(fields["alarms"], device.alarms, strict=True):
        each["text"] = describe_alarm(alarm, now_s)
    for each, prediction in zip(fields["predictions"], device.predictions, strict=True):
        each["probability"] = each["share"]  # its name in openapi.json, and in all other answers
        each["outlook"] = "; ".join(filter(None, (describe_day(prediction), ask_unit(prediction))))
        each["doubt"] = maker_of(prediction).doubt(prediction)
        each["quality"] = prediction.ahead and describe_quality(prediction.ahead)
        if prediction.value is None:  # the hours of a forecast are over
            each["ahead"] = None
        each["day"] = [_brief(step) for step in each["day"]]
        each["numbers"] = compared(prediction.measured, prediction.expected)
        for change in each["changes"]:
            change["text"] = describe_change(change["column"], change["way"])
    if device.gain is not None:
        fields["gain"] |= _gain_texts(device.gain)
    return fields


def _gain_texts(gain: Gain) -> dict[str, Any]:
    errors = (error for error in (gain.together, gain.alone) if error is not None)
    return {
        "outcome": gain.outcome,
        "sentence": describe_gain(gain),
        "summary": summarise_gain(gain),
        "estimate": describe_estimate(gain),
        "tested": name_rows(gain.rows, gain.basis),
        "others": describe_others(gain),
        "counted": count_others(gain),
        "texts": [write_error(error, gain) for error in errors],
    }


def _finite(_: object, __: object, value: Any) -> Any:
    """JSON has no infinite numbers, so they are None."""
    return None if isinstance(value, float) and not math.isfinite(value) else value


def _brief(value: str | float | None) -> str | float | None:
    """Curves show no more than four digits."""
    return significant(value) if isinstance(value, float) else value
