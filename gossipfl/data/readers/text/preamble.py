"""Finds the sampling rate that an instrument states above its rows."""

import re
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

# Slower rates are those of logs, whose times count.
RATES_HZ: Final = (5.0, 1e12)
PREFIXES: Final = {"": 1.0, "k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9, "m": 1e-3, "u": 1e-6, "n": 1e-9}
_SAMPLE: Final = r"(?:sampl(?:e|es|ing)|update|scan|data|output|acquisition)[ _]?"
_SETTING: Final = re.compile(
    rf"(?<!\w)(?:(?P<rate>{_SAMPLE}(?:rate|freq(?:uency)?)|fs|odr|abtastrate)"
    rf"|{_SAMPLE}(?:interval|period)|(?:x[ _]?)?increment|xincr?|delta[ _]?[xt]|dt|time[ _]?step)"
    r"(?:[ _]*[(\[]?(?P<named>[a-z/]{1,5})[)\]]?)?[\s\"]*[:=,;\s][:=,;\s\"]*(?:CH\d:)?"
    r"(?P<number>[1-9]\d{0,2}(?:,\d00)+(?!\d)|\d*[.,]?\d+(?:e[-+]?\d{1,2})?)(?![\d:/-])"
    r"[ \t]*(?P<unit>[a-z/]*)",
    re.IGNORECASE,
)
_UNIT: Final = re.compile(r"([kKMGmun]?)(?:((?i:hz|sa?/s|sps|samples/s\w*))|s|sec|seconds?)")


def stated_rate(lines: Sequence[str]) -> float:
    """Rows a second, or 0.  lines: those above the first row."""
    if not any(re.search(r"\d", line) for line in lines):  # spares compiling the long pattern
        return 0.0
    for text in _settings([line[:1000].replace("µ", "u").replace("μ", "u") for line in lines]):
        for found in _SETTING.finditer(text):
            unit = _UNIT.fullmatch(written := found["unit"] or found["named"] or "")
            mark = "" if re.fullmatch(r"[1-9]\d*(,\d00)+", found["number"]) else "."
            number = float(found["number"].replace(",", mark))
            if not number or (written and not unit):
                continue
            number *= PREFIXES[unit[1]] if unit else 1
            rate_hz = number if (unit[2] if unit else found["rate"]) else 1 / number
            if RATES_HZ[0] < rate_hz < RATES_HZ[1]:
                return float(f"{rate_hz:.5g}")
    return 0.0


def _settings(lines: Sequence[str]) -> Iterator[str]:
    """Each line with one value, and each cell with the one below it, as Rigol writes them."""
    for line in lines:
        # After a comma that separates cells, the next comma is no decimal mark.
        yield line.replace(",", ";") if re.match(r"[^:=;\t]*,", line) else line
    for names, values in pairwise(lines):
        yield from map("=".join, zip(names.split(","), values.split(","), strict=False))
