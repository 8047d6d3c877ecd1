"""Which columns of a maintenance log have the machine, the fault, its start and its end?"""

import re
from typing import Final

_HEADING_MAX: Final = 40
# For each column: the main words of its headings, the best first, and words that can go with them.
_OF_TIMES: Final = "date|time|timestamp|at|utc|local|fault|failure|event|label|anomaly|of|[()/]"
HEADINGS: Final = {
    "machine": ("machine asset equipment room device", "name|id|no|nr|number|code|tag"),
    "word": (
        "word label fault failure tag tags class cause problem event anomaly fail failed faulty",
        "code|type|mode|name|class|category|description|root|machine|is|has|flag|[?]",
    ),
    "start": ("start since from begin started datetime timestamp date time", _OF_TIMES),
    "end": ("end until to stop ended", _OF_TIMES),
}


def places_of(name: str, keys: list[str]) -> list[int]:
    """The columns whose headings fit, the best first.  keys: from `key_of`."""
    mains, others = HEADINGS[name]
    return [
        at
        for main in mains.split()
        for at in sorted(range(len(keys)), key=lambda at: keys[at] != main)
        if len(keys[at]) <= _HEADING_MAX and re.fullmatch(f"({others})*{main}({others})*", keys[at])
    ]
