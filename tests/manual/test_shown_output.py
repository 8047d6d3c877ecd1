"""The output that the manual shows is what its commands print.

To show output, write a `console` block as `pages.py` describes it. If its commands need files or a
running node, add the section to `PREPARATIONS` in `preparations.py`. A failure prints the output.
"""

import re
import shlex
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest

from gossipfl.kernels.toolchain.presence import DISABLED, MISSING
from gossipfl.kernels.toolchain.processor import fitting
from tests.manual.pages import DOCS, INDENTED, Command, blocks, commands, is_excerpt
from tests.manual.preparations import PREPARATIONS, Reader

TEACHING: Final = sorted([*DOCS.glob("guides/*.md"), *DOCS.glob("tutorial*.md")])
TAUGHT: Final = [block for page in TEACHING for block in blocks(page)]
# The sections with `text` blocks, and why no test of some seconds can produce them.
NOT_PRODUCED: Final = {
    "guides/alarms.md#what-happened": "an alarm that lasts for ten minutes",
    "guides/alarms.md#messages": "messages about events that last for up to a day",
    "guides/anomalies.md#anomaly-detection": "three moments of a node's first days",
    "guides/anomalies.md#lasting-changes": "a change that has lasted for a day",
    "guides/anomalies.md#other-machines": "three machines, after minutes of learning",
    "guides/chips.md#an-esp32-with-the-arduino-ide": "a board's serial monitor",
    "guides/models.md#own-models": "a node of a cluster, after minutes of learning",
    "tutorial.md#1-start-the-rooms": "needs a broker: tests/examples compares it",
}
# The first words of indented blocks, which have only commands.
PROGRAMS: Final = {
    "./scripts/demo",
    *(
        "gossipfl",
        "pip",
        "python",
        "python3",
        "micromamba",
        "micropython",
        "flwr",
        "arecord",
        "kubectl",
    ),
    *(
        "cd",
        "chmod",
        "curl",
        "export",
        "git",
        "mkdir",
        "podman",
        "scp",
        "ssh",
        "sudo",
        "tar",
        "watch",
    ),
    *("./scripts/firmware", "./scripts/install", "./scripts/setup", "scripts/wheel"),
}
# Long training magnifies differences in rounding, to tenths of a point. The figures of these
# sections are those of compiled code with 256-bit vectors. Other processors compare the words.
DEPEND_ON_ROUNDING: Final = {
    "guides/experiments.md#simulate-it",
    "guides/networks.md#fewer-bytes",
    "guides/experiments.md#simulation",
    "guides/experiments.md#compare-algorithms",
    "measurements/traffic.md#gossip-and-fedavg",
}
ROUNDS_ALIKE: Final = not (DISABLED or MISSING) and fitting()[:1] == ("x86-64-v3",)
# On all processors, only the words of these are compared.
VARYING_FIGURES: Final = {
    "guides/compare.md#together-or-alone",  # own models also depend on the processor's BLAS code
    "guides/history.md#from-the-log-to-a-c-header",  # its figures are those of own models too
    "tutorial-files.md#4-see-what-the-drill-has-learnt",  # real nodes; see tests/examples
}
# A number, or a verdict of `compare` that follows from numbers.
FIGURE: Final = re.compile(r"\d+(\.\d+)?|(?<=%  )(too few rows|about the same|.+ error)")
# A node that has just started needs some rounds. Pages show the answers that then last.
ASKS_A_NODE: Final = re.compile(r"gossipfl status.*|.* --state drill|python ask\.py")
PATIENCE_S: Final = 600.0


def sessions() -> dict[str, list[Command]]:
    """The commands of all `console` blocks of the manual, by section."""
    found = defaultdict(list)
    for page in sorted(DOCS.rglob("*.md")):
        for block in blocks(page):
            if block.language == "console":
                found[block.section] += commands(block.text)
    return found


SESSIONS: Final = sessions()


@pytest.fixture
def utc() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "UTC")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.long
@pytest.mark.usefixtures("utc")
@pytest.mark.parametrize("section", SESSIONS)
def test_commands_print_what_the_manual_shows(
    section: str, run: Callable[..., tuple[int, str, str]]
) -> None:
    def type_in(line: str, shown: str = "") -> str:
        program, *arguments = shlex.split(line, comments=True)
        may_be_early = ASKS_A_NODE.fullmatch(line)
        if program != "gossipfl":
            command = [sys.executable if program == "python" else program, *arguments]
            done = subprocess.run(command, capture_output=True, text=True, check=not may_be_early)
            return done.stderr + done.stdout
        with pytest.MonkeyPatch.context() as terminal:
            if arguments[0] == "status":  # a pipe would get more rows than the reader sees
                terminal.setattr(sys.stdout, "isatty", lambda: True)
                terminal.setenv("TERM", "dumb")
                terminal.setenv("COLUMNS", "80")
            status, output, errors = run(*arguments)
        may_fail = may_be_early or shown.startswith("gossipfl: ")
        assert status in (0, 1) or may_fail, errors  # 1 reports a finding
        return errors + output

    def agrees(shown: str, printed: str) -> bool:
        if section in VARYING_FIGURES or (section in DEPEND_ON_ROUNDING and not ROUNDS_ALIKE):
            return is_excerpt(FIGURE.sub("0", shown), FIGURE.sub("0", printed))
        return is_excerpt(shown, printed)

    with pytest.MonkeyPatch.context() as patch, ExitStack() as stack:
        patch.setenv("COLUMNS", "200")
        patch.setattr("gossipfl.runtime.status_socket.TIMEOUT_S", PATIENCE_S)
        patch.setattr("gossipfl.monitoring.teaching.service.ANSWER_S", PATIENCE_S)
        if prepare := PREPARATIONS.get(section):
            prepare(Reader(type_in, stack, patch))
        for line, shown in SESSIONS[section]:
            end_s = time.monotonic() + (PATIENCE_S if ASKS_A_NODE.fullmatch(line) else 0)
            while not agrees(shown, printed := type_in(line, shown)):
                if time.monotonic() >= end_s:
                    pytest.fail(f"{section} shows\n{shown}\nbut `{line}` prints\n{printed}", False)
                time.sleep(0.5)


def test_the_curve_of_the_readme_is_drawn_from_the_measured_command() -> None:
    (measured,) = SESSIONS["measurements/traffic.md#gossip-and-fedavg"]
    assert f"{measured.line} --json" in (DOCS.parent / "scripts/curve").read_text()


def test_each_command_behind_a_prompt_is_run() -> None:
    text = "".join(page.read_text("utf-8") for page in DOCS.rglob("*.md"))
    assert sum(map(len, SESSIONS.values())) == len(re.findall(r"(?m)^ *\$ ", text))


def test_all_preparations_are_used() -> None:
    assert PREPARATIONS.keys() | DEPEND_ON_ROUNDING | VARYING_FIGURES <= SESSIONS.keys()


def test_output_that_no_test_produces_is_listed() -> None:
    assert {block.section for block in TAUGHT if block.language == "text"} == NOT_PRODUCED.keys()


@pytest.mark.parametrize("page", TEACHING, ids=lambda page: page.name)
def test_no_output_hides_in_a_block_without_a_language(page: Path) -> None:
    unmarked = [
        block
        for block in blocks(page)
        if not block.language
        or (block.language == INDENTED and block.text.split()[0] not in PROGRAMS)
    ]
    assert not unmarked, "use ```console for output, and name the language of files"


@pytest.mark.parametrize(
    ("shown", "is_right"),
    [
        ("saw  idle since 14:02 (98 %)\nquality  accuracy 95.5 %", True),
        ("saw idle ...\n...\n673,20.203773", True),
        ("saw idle since 14:02 (98 %)\n673,20.203773", False),
        ("quality accuracy 66.7 %", False),
        ("quality accuracy 95.6 %", False),
        ("quality accuracy 95", False),
        ("accuracy 95.5 %", False),
        ("saw off since 14:02 (98 %)", False),
        ("673,20.303773", False),
        ("673,20.203773\nquality accuracy 95.5 %", False),
    ],
)
def test_only_varying_parts_may_differ(shown: str, is_right: bool) -> None:
    printed = "saw       idle since 09:41 (91 %)\nquality   accuracy 95.5 %\n\n673,20.203801\n"
    assert is_excerpt(shown, printed) == is_right
