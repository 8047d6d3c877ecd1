"""A flood of new topics delays no sensor at work, and loses no message."""

from gossipfl.sources.mqtt import reader
from gossipfl.sources.mqtt.decoder import Decoder
from tests.sources.live.sink import ListSink


def test_known_and_repeating_topics_overtake_a_flood_that_is_decoded_later(monkeypatch):
    monkeypatch.setattr(reader, "FLOOD", 1)
    monkeypatch.setattr(reader, "WAITING_MAX", 3)
    sink = ListSink()
    queue = reader.Newcomers(Decoder(sink))
    for value, topic in enumerate(["air", "a", "b", "water", "air", "water", "c", "d"], 2):
        queue.take(topic, b"%d" % value, False, 1.0)
    assert sink.readings == [("air", 2), ("air", 6), ("water", 5), ("water", 7), ("a", 3)]
    while queue:
        queue.decode_oldest(2.0)
    queue.take("later", b"10", False, 20.0)
    assert sink.readings[5:] == [("b", 4), ("c", 8), ("d", 9), ("later", 10)]
