"""Commands from a broker become labels or clear refusals, and words suit Home Assistant."""

import pytest

from gossipfl.errors import ConfigError
from gossipfl.fleet.label_entities import label_values
from gossipfl.monitoring.home_assistant.shown import parse_command
from gossipfl.tasks.teaching.labels import Fault


@pytest.mark.parametrize(
    ("payload", "order"),
    [
        (" Tür offen\n", ("Tür offen", None, None)),
        ('"iced"', None),
        ('{"word": "iced", "since": "60", "until": "1970-01-01 01:02+01:00"}', ("iced", 60, 120)),
        ('{"word": "iced", "start": 60}', None),
        ('{"word": "iced", "since": 1798119000500}', ("iced", 1798119000.5, None)),
        ('{"word": "iced", "since": null}', None),
        ('{"word": "iced", "since": NaN}', None),
        ('{"word": "iced", "since": "06:30"}', None),
        ('{"word": 1}', None),
        ("{'word': 'iced'}", None),
        ("[" * 1000, None),
        ("a" * 2000, None),
    ],
    ids=lambda each: str(each)[:30],
)
def test_a_command_is_understood_exactly_or_refused(payload, order):
    if order is not None:
        assert parse_command(payload.encode()) == order
        return
    with pytest.raises(ConfigError, match=r"send a word|is no time"):
        parse_command(payload.encode())


@pytest.mark.parametrize(
    ("word", "is_sure", "state"),
    [("iced", True, "iced"), ("iced", False, "looks like iced"), ("None", True, "None (fault)")],
)
def test_only_a_sure_fault_has_its_bare_word_as_the_state(word, is_sure, state):
    found = label_values(Fault(word=word, is_sure=is_sure, since_s=1), "gone", [word], "a" * 300)
    assert (found["fault"], found["word"], found["label"]) == (state, word, None)
    assert len(found["answer"]) == 255
