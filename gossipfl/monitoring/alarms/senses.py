"""Gives words such as "open" and "wet" in a rule the meaning that they have for its switch."""

import math
import re
from typing import Final

import numpy as np

from gossipfl.common.vocabulary.names import name_key, without_unit
from gossipfl.data.cells.senses import INVERSE, words_of
from gossipfl.fleet.alarm_rules.language import Rule
from gossipfl.jobs.context import JobContext

# A sign of equality, and the words behind it.
_STATE: Final = re.compile(r"(?: is not | is |=) ?(?P<word>[^\W\d][\w -]*?)(?= for |$)")


def in_plain_words(text: str, sense: str) -> str:
    """The rule with `on` or `off` in place of a word of the sense. On is any value but 0."""
    text = " ".join(text.split())
    found = _STATE.search(text)
    side = _side(text, sense)
    if found is None or side is None:
        return text
    return f"{text[: found.start('word')]}{('off', 'on')[side]}{text[found.end() :]}"


def refusal(text: str, name: str, sense: str) -> str:
    """Why a switch does not know the word of a rule, or "" if the rule has no word."""
    found = _STATE.search(" ".join(text.split()))
    off, on = (each[0] for each in words_of(sense)) if words_of(sense)[0] else ("off", "on")
    remedy = f"write '{name} is {on}' or '{name} is {off}'"
    return f"its source does not say when {name!r} is {found['word']}: {remedy}" if found else ""


def _side(text: str, sense: str) -> int | None:
    """The value that the word of a rule stands for."""
    found = _STATE.search(text)
    word = name_key(found["word"]) if found else ""
    return next((at for at, words in enumerate(words_of(sense)) if word in words), None)


class Doubts:
    """Says once what a rule on a switch watches, if its owner can have meant the opposite.

    That includes each rule on an inverse switch, where "open" is 0 and its owner may expect 1.
    """

    def __init__(self, context: JobContext) -> None:
        self._context = context
        self._told: dict[str, tuple[str, str]] = {}

    def tell(self, rule: Rule, column: str, value: float, sense: str = "") -> None:
        """value: the present one, or NaN."""
        if not rule.is_switch or self._told.get(rule.text) == (column, sense):
            return
        self._told[rule.text] = column, sense
        if not sense.startswith(INVERSE) and _side(rule.text, sense) is not None:
            return
        names = [
            f"{at} ({each[0]})" if each else str(at) for at, each in enumerate(words_of(sense))
        ]
        holds = rule.judge(np.arange(2.0))
        present = "unknown" if math.isnan(value) else f"{value:g}"
        self._context.observer.emit(
            "alarm.sense",
            rule=rule.text,
            column=without_unit(column),
            watched=" or ".join(names[at] for at in (0, 1) if holds[at]) or "neither 0 nor 1",
            present=names[int(value)] if value in (0, 1) else present,
        )
