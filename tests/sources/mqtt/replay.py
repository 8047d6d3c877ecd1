"""Hands messages to a decoder, in the form `[R ]TOPIC PAYLOAD`, where R means retained."""

import json

from gossipfl.sources.live.selection import kind_of
from gossipfl.sources.mqtt.decoder import Decoder
from gossipfl.sources.mqtt.wishes import Wishes
from tests.sources.live.sink import ListSink


class Replay(ListSink):
    """Retained messages in a row are one burst, as after a subscription."""

    def __init__(self, *lines: str, pattern: str = "#", **options) -> None:
        super().__init__()
        self.decoder, self.now_s = Decoder(self, pattern, Wishes(**options)), 0.0
        self.send(*lines)

    def send(self, *lines: str) -> Replay:
        for line in lines:
            topic, _, payload = line.removeprefix("R ").partition(" ")
            if not line.startswith("R "):
                self.decoder.settle()
            self.now_s += 1
            self.decoder.take(topic, payload.encode(), line.startswith("R "), self.now_s)
        self.decoder.settle()
        return self

    @property
    def shown(self) -> dict:
        """Name -> value, or (value, unit) if it has one. Diagnostics are not included."""
        return {
            name: (value, sensor.unit) if sensor.unit else value
            for name, value in self.latest.items()
            if kind_of(sensor := self.sensors[name], name, value) != "diagnostic"
        }


def message(topic: str, document: object) -> str:
    return f"{topic} {json.dumps(document)}"


def same(found: dict, expected: dict) -> bool:
    """Tells True from 1."""

    def switches(values):
        firsts = {name: v[0] if isinstance(v, tuple) else v for name, v in values.items()}
        return {name for name, value in firsts.items() if isinstance(value, bool)}

    assert found == expected, found
    return switches(found) == switches(expected)
