"""No module outside `common/vocabulary` has words with which it guesses what a name means."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "gossipfl"
VOCABULARY = PACKAGE / "common" / "vocabulary"
# These have the fixed words of the table of quantities, of published data sets, or of a protocol.
FIXED_WORDS = (
    *("data/cells/unit_table.py", "data/cells/units.py", "data/quality/checks/units.py"),
    *("data/datasets/", "sources/homeassistant/entities.py"),
)
# A list that guesses has several spellings of one meaning. Options and fields have only one.
MEANINGS = (
    "time timestamp ts datetime date epoch zeit datum millis",
    "id uid uuid guid mac serial sn imei eui",
    "device dev sensor node machine station meter asset equipment room site location",
    "pass password passwd pwd psk token secret credential",
    "ok okay good normal healthy fine nominal",
    "fault failure fail error err alarm anomaly defect fehler",
    "lat latitude lon lng longitude northing easting",
    "temp temperature hum humidity press pressure power volt voltage energy flow speed druck",
    "rssi snr lqi uptime heap wifi battery",
    "total sum counter cumulative accumulated odometer",
    "direction dir heading azimuth bearing richtung",
    "year yr yyyy jahr month monat hour hr stunde",
    "start begin onset from since von",
    "label class category target condition",
    "outdoor outside ambient weather solar sun wind rain",
)
SPELLINGS_MIN = 3
# With these, the vocabulary makes questions from words.
BUILDERS = {"has_word", "ends_with", "is_only", "is_bare", "has_part"}


def words_in(node: ast.AST) -> set[str]:
    """The words of a pattern with alternatives, or of a collection of names."""
    texts = []
    if isinstance(node, ast.Set | ast.Tuple | ast.List | ast.Dict):
        items = node.keys if isinstance(node, ast.Dict) else node.elts
        for item in items:
            inner = getattr(item.value, "elts", []) if isinstance(item, ast.Starred) else [item]
            texts += [each.value for each in inner if isinstance(each, ast.Constant)]
    elif isinstance(node, ast.Constant) and "|" in str(node.value):
        texts = re.split(r"\\.|[^\w ]", str(node.value))
    elif isinstance(node, ast.Attribute) and node.attr == "split":
        texts = re.split("[ ,]", str(getattr(node.value, "value", "")))
    return {text.strip().lower() for text in texts if isinstance(text, str)}


def lists_in(source: str) -> Iterator[int]:
    """The lines at which lists of name words begin."""
    for node in ast.walk(ast.parse(source)):
        words = words_in(node)
        spellings = max(len(words.intersection(each.split())) for each in MEANINGS) if words else 0
        is_builder = isinstance(node, ast.alias) and node.name in BUILDERS
        if is_builder or spellings >= SPELLINGS_MIN:
            yield node.lineno


def test_only_the_vocabulary_has_lists_of_name_words():
    found = [
        f"{name}:{line}"
        for path in sorted(PACKAGE.rglob("*.py"))
        if path.parent != VOCABULARY
        if not (name := path.relative_to(PACKAGE).as_posix()).startswith(FIXED_WORDS)
        for line in lists_in(path.read_text("utf-8"))
    ]
    assert not found, f"ask a question of gossipfl.common.vocabulary instead: {found}"


@pytest.mark.parametrize(
    "source",
    [
        '_CLOCKS = ("Time", "timestamp", "ts")',
        '_IDS = {*("uuid", "mac"), *("imei", "badge")}',
        '_SECRET = re.compile(r"(?i)\\b(?:pass|pwd|token)$")',
        'if label in "ok good healthy".split(): pass',
        '_UNITS = {"temp": "°C", "humidity": "%", "pressure": "hPa"}',
        "from gossipfl.common.vocabulary.names import has_word",
    ],
)
def test_a_new_list_is_found(source):
    assert [*lists_in(source)] == [1]


def test_the_fields_of_a_request_are_no_such_list():
    assert not [*lists_in('FIELDS = ("id", "time", "machine", "label", "since", "until")')]
