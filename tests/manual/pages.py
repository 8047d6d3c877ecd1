"""Finds the output that pages show, and compares it with what a command prints.

A `console` block has commands behind `$ `, each followed by an excerpt of its output. `...` stands
for omitted lines, or for the rest of a line. A `text` block has output that no test can produce.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final, NamedTuple

DOCS: Final = Path(__file__).parents[2] / "docs"
PARTS: Final = re.compile(
    r"^#+ (?P<heading>[^\n]+)$"
    r"|^```(?P<language>\w*)\n(?P<fenced>.*?)^```$"
    r"|(?<=\n\n)(?P<indented>(?:    [^\n]*\n)+)",
    re.MULTILINE | re.DOTALL,
)
INDENTED: Final = "indented"
_DAY: Final = r"(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? \d+ [A-Z][a-z]+(?: \d{4})?"
# What differs between two runs of one command. All other figures have to be equal.
VARYING: Final = {
    "<date>": rf"\d{{4}}-\d\d-\d\d|{_DAY}",
    "<time>": r"\b\d\d:\d\d(?::\d\d)?",
    "<hash>": r"\b[0-9a-f]{16,}\b",
    "<version>": r"(?<=gossipfl )\d+\.\d+\.\d+",
    "<port>": r"(?<=127\.0\.0\.1:)\d+",
    # These depend on how long a running node has trained before the command asks it.
    "<progress>": r"[\d,]+ rounds?, up [\d.]+ \w+",
    "<confidence>": r"(?<=<time> )\(\d+ %\)",
}


class Block(NamedTuple):
    """section: page and anchor, as in a link.  language: of the fence, or INDENTED."""

    section: str
    language: str
    text: str


class Command(NamedTuple):
    line: str
    shown: str


def anchor_of(heading: str) -> str:
    """The anchor that GitHub gives to a heading."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def blocks(page: Path) -> Iterator[Block]:
    section = name = page.relative_to(DOCS).as_posix()
    for part in PARTS.finditer(page.read_text("utf-8")):
        if part["heading"]:
            section = f"{name}#{anchor_of(part['heading'])}"
        elif part["indented"]:
            yield Block(section, INDENTED, part["indented"].strip())
        else:
            yield Block(section, part["language"], part["fenced"])


def join_continued(text: str) -> str:
    """Joins each line that ends with a backslash to the next one."""
    return re.sub(r" *\\\n *", " ", text)


def typed_lines(markdown: str) -> list[str]:
    """The commands of all `sh` and `console` blocks, without comments."""
    lines = []
    for part in PARTS.finditer(markdown):
        if part["language"] == "sh":
            lines += join_continued(part["fenced"]).splitlines()
        elif part["language"] == "console":
            lines += [command.line for command in commands(part["fenced"])]
    return [line.partition(" # ")[0].strip() for line in lines if not line.startswith("#")]


def commands(console: str) -> list[Command]:
    before, *parts = re.split(r"(?m)^\$ ", join_continued(console))
    assert not before, f"a console block begins with a command: {before}"
    return [Command(*part.partition("\n")[::2]) for part in parts]


def is_excerpt(shown: str, printed: str) -> bool:
    """Whether the lines of `shown` follow each other in `printed`, whatever their alignment."""
    lines = (
        r"(?:.*\n)*?" if line == "..." else re.escape(line).replace(re.escape("..."), ".*") + "\n"
        for line in _steady_lines(shown)
    )
    text = "".join(f"{line}\n" for line in _steady_lines(printed))
    return re.search("^" + "".join(lines), text, re.MULTILINE) is not None


def _steady_lines(text: str) -> list[str]:
    for name, pattern in VARYING.items():
        text = re.sub(pattern, name, text)
    # The last digits of a float32 depend on the width of the processor's vectors.
    text = re.sub(r"\d+\.\d{5,}", lambda number: f"{float(number[0]):.3g}", text)
    return [" ".join(line.split()) for line in text.splitlines() if line.strip()]
