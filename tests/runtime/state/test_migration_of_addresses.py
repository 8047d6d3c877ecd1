"""What releases up to 0.5 have stored about an address still belongs to it."""

import json

import msgpack
import pytest

from gossipfl.common.addresses import parse_source_address, stored_text
from gossipfl.runtime.state.migrations.addresses import migrate_note, migrate_outages

CAMERA = parse_source_address("rtsp://nvr/hof-süd?prefix=gate")
BROKER = parse_source_address("mqtt://hub/cellar")


def notes(write):
    """The notes `columns` and `unfinished`, with each address written by this function."""
    texts = [write(CAMERA), write(BROKER)]
    settings = repr([None, "pi", *texts])
    listener = json.dumps({"settings": [60.0, None, "pi", *texts]}).encode()
    columns = settings, [{"name": "air"}]
    unfinished = settings, listener, 0.0, [None, 5.0], [(7.0, {"air": "4"})]
    return [msgpack.packb(columns), msgpack.packb(unfinished)]


def test_notes_with_whole_addresses_become_those_of_today():
    assert notes(str) != notes(stored_text)
    for former in notes(str), notes(stored_text):
        assert [migrate_note(note, [CAMERA, BROKER]) for note in former] == notes(stored_text)


@pytest.mark.parametrize("note", [b"", b"\xc1", msgpack.packb(5), msgpack.packb((1, 2))])
def test_a_damaged_note_stays(note):
    assert migrate_note(note, [CAMERA]) == note


def test_an_outage_is_found_under_the_name_of_its_address():
    def outages(name):
        return [("sensor", 5.0, name), ("sensor", 6.0, "air")], (), [(name, 5.0, 90.0)]

    addresses = {"rtsp://nvr (gate)": CAMERA}
    assert migrate_outages(outages(CAMERA.location), addresses) == outages("rtsp://nvr (gate)")
    assert migrate_outages(None, addresses) is None
