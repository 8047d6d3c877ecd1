"""The name of the system's time zone, from the places where systems have it."""

import pytest

from gossipfl.exports import local_zone as module
from gossipfl.exports.local_zone import local_zone


@pytest.mark.parametrize(
    ("setting", "name"),
    [
        ("Europe/Berlin", "Europe/Berlin"),
        (":America/New_York", "America/New_York"),
        ("/usr/share/zoneinfo/Asia/Tokyo", "Asia/Tokyo"),
        ("", "UTC"),
        ("CET-1CEST", None),
    ],
)
def test_the_variable_tz_names_the_zone(monkeypatch, setting, name):
    monkeypatch.setenv("TZ", setting)
    assert local_zone() == name


def test_without_the_variable_a_link_or_a_file_names_the_zone(monkeypatch, tmp_path):
    monkeypatch.delenv("TZ", raising=False)
    link, name = tmp_path / "localtime", tmp_path / "timezone"
    monkeypatch.setattr(module, "LINK", link)
    monkeypatch.setattr(module, "NAME", name)
    assert local_zone() == "UTC"
    link.write_text("a copy of the zone's data")
    assert local_zone() is None
    name.write_text("Europe/Paris\n")
    assert local_zone() == "Europe/Paris"
    link.unlink()
    link.symlink_to("/usr/share/zoneinfo/Europe/Berlin")
    assert local_zone() == "Europe/Berlin"
