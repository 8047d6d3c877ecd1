"""The documentation names pages, headings, commands and options that exist."""

import re
import shlex
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import click
import pytest
import yaml

from gossipfl import __version__
from gossipfl.cli.main import gossipfl
from gossipfl.errors import ConfigError
from gossipfl.learning.models.declaration import KINDS
from scripts import result
from tests.manual.pages import PARTS, anchor_of
from tests.manual.test_figures import FIGURE, RECORDED, figures_in

ROOT: Final = Path(__file__).parents[1]
CODE_COLUMNS: Final = 82  # longer lines scroll sideways on the site
RUNS_MIN: Final = 5  # behind each timing of the README, and the demo
SEEDS_MIN: Final = 3  # behind each of its claims on fleets
FLEET_PAGES: Final = "docs/measurements/fleets.md", "docs/measurements/protections.md#real-fleets"
FLEET_SUBJECT: Final = re.compile(r"\b(?:fleets|measured devices|newcomers|worse than alone)\b")
_COUNT: Final = r"(?:\d+|one|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve)"
AMOUNT: Final = re.compile(
    rf"\d %|\b(?:{_COUNT} (?:of|in) (?:the )?{_COUNT}|half|twice|(?:a|{_COUNT}) "
    r"(?:third|quarter|fifth|sixth|tenth)s?)\b",
    re.IGNORECASE,
)
README: Final = (ROOT / "README.md").read_text()
CLAIM: Final = re.compile(r"\[([^\]]*\d[^\]]*)\]\((docs/measurements/[^)]+)\)")
NUMBER: Final = re.compile(r"\d+(?:\.\d+)?")
LINK: Final = re.compile(r"\]\(([^)\s]+)\)")
FENCED: Final = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
INLINE: Final = re.compile(r"`(gossipfl [^`]+)`")
FILE: Final = re.compile(r"`((?:docs|examples|gossipfl|scripts|tests)/[\w./-]+)")
SHORT_PATH: Final = re.compile(r"`(\w[\w./-]*(?:/|\.py|\.c|\.h\.in))`")
# A command that begins a line of an example, or follows a prompt's part such as `sudo` or a pipe.
EXAMPLE: Final = re.compile(r"(?:^|[|(/$] ?|sudo )(gossipfl [a-z-].*)", re.MULTILINE)


def pages() -> list[Path]:
    folders = "deploy", "docs", "examples", "gossipfl", "scripts", "tests"
    below = [page for folder in folders for page in (ROOT / folder).rglob("*.md")]
    return sorted([*ROOT.glob("*.md"), *below])


PAGES: Final = pages()
GUIDES: Final = sorted(ROOT.glob("docs/guides/*.md"))
# The changelog also names options of releases long gone.
MANUAL: Final = [page for page in PAGES if page.name != "CHANGELOG.md"]


def title(page: Path) -> str:
    return str(page.relative_to(ROOT))


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to headings."""
    text = FENCED.sub("", page.read_text())
    found: set[str] = set()
    for heading in re.findall(r"^#{1,6} (.+)$", text, re.MULTILINE):
        anchor = name = anchor_of(heading)
        repeated = 0
        while anchor in found:
            repeated += 1
            anchor = f"{name}-{repeated}"
        found.add(anchor)
    return found


def section(page: Path, anchor: str) -> str:
    """The text between this heading and the next one."""
    for part in re.split(r"^#{1,6} ", page.read_text(), flags=re.MULTILINE):
        heading, _, text = part.partition("\n")
        if anchor_of(heading) == anchor:
            return text
    raise LookupError(f"{title(page)} has no heading #{anchor}")


def repeats(claim: str, line: str) -> bool:
    """Whether the line has all numbers of the claim in their order, rounded as in the claim.

    "8 % of" stands for the ratio 0.08.
    """
    claim = re.sub(r"(\d+) % of", lambda share: f"{int(share[1]) / 100:.2f}", claim)
    measured = iter(NUMBER.findall(line.replace(",", "")))
    return all(
        any(f"{float(each):.{len(number.partition('.')[2])}f}" == number for each in measured)
        for number in NUMBER.findall(claim.replace(",", ""))
    )


def runs_of(line: str, text: str, page: Path) -> int:
    """The fewest runs behind a line's figures, or the random seeds of its console block."""
    blocks = "".join(block for block in FENCED.findall(text) if line in block)
    runs = [RECORDED[name]["runs"] for name in figures_in(line, page)]
    runs += map(int, re.findall(r"^\$ gossipfl .* --seeds (\d+)", blocks, re.MULTILINE))
    return min(runs, default=0)


def fleet_claims(text: str) -> list[str]:
    """The sentences that state an amount for real fleets, in digits or in words."""
    sentences = re.split(r"(?<=\.)\s+|\n\n|\n(?=[-|])", FENCED.sub("", text))
    return [line for line in sentences if FLEET_SUBJECT.search(line) and AMOUNT.search(line)]


def examples(page: Path) -> list[str]:
    """Whole command lines of code blocks, without comments."""
    text = page.read_text().replace("\\\n", " ")
    blocks = [block.partition("\n")[2] for block in FENCED.findall(text)]
    blocks += [line[4:] for line in text.splitlines() if line.startswith("    ")]
    return [without_comment(line) for block in blocks for line in EXAMPLE.findall(block)]


def mentions(page: Path) -> list[str]:
    """Commands in running text, which may lack arguments."""
    running = re.sub(r"\s*\n\s*", " ", FENCED.sub("", page.read_text()))
    return [without_comment(line) for line in INLINE.findall(running)]


def without_comment(line: str) -> str:
    # A > in quotes, with an even number of them behind it, is part of an argument.
    # So is a ) before the only remaining single quote.
    end = r"""\s#\s|\s[|>]\s(?=(?:[^"]*"[^"]*")*[^"]*$)|\)(?![^']*'$)|\s{3,}\("""
    return re.split(end, line)[0]


def commands(command: click.Command, name: str) -> Iterator[str]:
    """The names of all commands that are no groups."""
    if not isinstance(command, click.Group):
        yield name
        return
    context = click.Context(command)
    for inner in command.list_commands(context):
        found = command.get_command(context, inner)
        assert found is not None
        yield from commands(found, f"{name} {inner}")


def mistake(line: str) -> str | None:
    """The first word of a command line that the program does not know."""
    command: click.Command = gossipfl
    context = click.Context(command, info_name="gossipfl")
    for word in shlex.split(line)[1:]:
        if word.startswith("-") and word != "-" and not word[1].isdigit():
            known = {name for each in command.params for name in (*each.opts, *each.secondary_opts)}
            if word.partition("=")[0] not in known | {"--help", "--help-all", "--version"}:
                return word
        elif isinstance(command, click.Group):
            if word.isupper():  # such as `gossipfl NAME --help`
                return None
            inner = command.get_command(context, word)
            if inner is None:
                return word
            command, context = inner, click.Context(inner, info_name=word, parent=context)
    return None


def refusal(line: str) -> str | None:
    """Why the program does not accept the options and arguments of a command line.

    Files need not exist.
    """
    command: click.Command = gossipfl
    context = click.Context(command, info_name="gossipfl")
    words = shlex.split(line)[1:]
    while isinstance(command, click.Group) and words:
        inner = command.get_command(context, words.pop(0))
        assert inner is not None, line
        command, context = inner, click.Context(inner, parent=context)
    try:
        command.make_context(command.name, words, parent=context.parent)
    except click.UsageError as error:
        return error.format_message()
    except click.exceptions.Exit, ConfigError:  # of --help; of a file that is not there
        pass
    return None


def navigation(entry: str | list | dict) -> list[str]:
    """The pages of a part of MkDocs' navigation."""
    if isinstance(entry, str):
        return [entry]
    parts = entry.values() if isinstance(entry, dict) else entry
    return [page for part in parts for page in navigation(part)]


def test_the_searches_of_these_tests_find_their_cases():
    """Another layout of the pages must not leave the tests with little to check."""
    text = "".join(page.read_text() for page in MANUAL)
    assert len(PAGES) > 80
    assert len(GUIDES) > 18
    assert len(LINK.findall(text)) > 1000
    assert len(FILE.findall(text)) > 250
    assert sum(len(examples(page)) for page in MANUAL) > 250
    assert sum(len(mentions(page)) for page in MANUAL) > 450


def test_the_manual_stays_short():
    texts = [page.read_text() for page in ROOT.glob("docs/**/*.md")]
    assert len(texts) <= 90, "give each subject one guide and one reference page"
    assert sum(len(text.split()) for text in texts) <= 130_000, "cut before you add"


def test_every_page_is_in_the_navigation_of_the_site():
    listed = navigation(yaml.safe_load((ROOT / "mkdocs.yml").read_text())["nav"])
    written = {page.relative_to(ROOT / "docs").as_posix() for page in ROOT.glob("docs/**/*.md")}
    assert not written - set(listed), "add these pages to nav in mkdocs.yml"


@pytest.mark.parametrize(
    ("index", "pattern"),
    [
        ("docs/README.md", "docs/guides/*.md"),
        ("docs/design/README.md", "docs/design/*.md"),
        ("docs/measurements/README.md", "docs/measurements/*.md"),
    ],
)
def test_an_index_links_to_all_its_pages(index, pattern):
    page = ROOT / index
    linked = {(page.parent / link.partition("#")[0]) for link in LINK.findall(page.read_text())}
    # gossip.md is the index of the pages that its benchmark writes.
    wanted = {each for each in ROOT.glob(pattern) if not each.name.startswith("gossip-")}
    assert wanted - {page}
    assert not wanted - linked - {page}, f"link to these pages in {index}"


def test_only_one_guide_teaches_clusters_without_a_first_node():
    teaching = [*GUIDES, *ROOT.glob("docs/tutorial*.md"), *ROOT.glob("examples/*.sh")]
    teaching += [ROOT / "README.md", ROOT / "docs/README.md"]
    command = re.compile(r"cluster\s+(create|admit)\b")
    found = [title(page) for page in teaching if command.search(page.read_text())]
    assert found == ["docs/guides/cluster.md"], "use a first node and invitations"


def test_code_blocks_of_the_readme_and_its_links_have_a_language_and_fit_the_page():
    linked = {link.partition("#")[0] for link in LINK.findall(README)}
    names = ["README.md", *sorted(name for name in linked if name.endswith(".md"))]
    assert len(names) > 20
    for name in names:
        for part in PARTS.finditer((ROOT / name).read_text("utf-8")):
            if not part["heading"]:
                assert part["language"], f"{name}: put this into a fence such as ```sh\n{part[0]}"
                widest = max(part["fenced"].splitlines(), key=len)
                assert len(widest) <= CODE_COLUMNS, name


@pytest.mark.parametrize(("claim", "link"), CLAIM.findall(README), ids=lambda text: text[:40])
def test_figures_of_the_readme_are_those_of_the_measurements(claim, link):
    """The text of a link to measurements has figures of one line of the linked section.

    That line has recorded figures, or is the output of a command that tests/manual runs.
    """
    name, _, anchor = link.partition("#")
    text = section(ROOT / name, anchor)
    lines = [x for x in text.splitlines() if repeats(claim, FIGURE.sub(r"\1", x))]
    assert lines, f"{link} has no line with: {claim}"
    runs = max(runs_of(line, text, ROOT / name) for line in lines)
    runs_min = SEEDS_MIN if link.startswith(FLEET_PAGES) else RUNS_MIN
    assert runs >= runs_min, "measure it again, with --record"


@pytest.mark.parametrize("claim", fleet_claims(README), ids=lambda text: text[:40])
def test_claims_of_the_readme_on_fleets_can_be_repeated(claim):
    links = [link for link in LINK.findall(claim) if link.startswith(FLEET_PAGES) and "#" in link]
    assert links, "link this claim to the section with its figures"
    for link in links:
        name, _, anchor = link.partition("#")
        lines = section(ROOT / name, anchor).splitlines()
        figures = [figure for line in lines for figure in figures_in(line, ROOT / name)]
        assert figures, f"{link} has no recorded figure"
        for figure in figures:
            assert RECORDED[figure]["runs"] >= SEEDS_MIN, f"record {figure} with --seeds 3"
            assert "FOLDER" not in RECORDED[figure]["command"], f"record {figure} with downloads"


def test_claims_on_fleets_are_found_also_in_words():
    claims = [
        "Six of eight held-out fleets hardly gained.",
        "A fifth of measured devices did worse.",
        "It cost newcomers two fifths of their gain.",
        "On real fleets, [20 %](fleets.md#all) did worse.",
    ]
    others = ["On real fleets, a cluster helps.", "It takes half a minute."]
    assert fleet_claims(" ".join([*others, *claims])) == claims
    assert fleet_claims(README)


def test_the_picture_of_the_demo_has_the_recorded_figures():
    assert (ROOT / "docs/images/result.svg").read_text() == f"{result.draw()}\n", "scripts/result"


def test_the_readme_has_no_figure_without_its_measurement():
    assert not re.findall(r"\d (?:%|kB|MB|points|times|of )", CLAIM.sub("", README))


def test_a_repeated_figure_may_be_rounded_but_not_changed():
    row = "| all | 1.10 | 73.4 % | 12274.9 |"
    assert repeats("1.1 events, 73 % and 12,275 kB", row)
    assert not any(repeats(claim, row) for claim in ("1.2 events", "73.0 %", "73 % and 1.1"))
    assert repeats("110 % of the error", row)
    assert not any(repeats(claim, row) for claim in ("73 % of the error", "110 %"))


@pytest.mark.parametrize("page", PAGES, ids=title)
def test_links_lead_to_a_page_and_a_heading(page):
    for link in LINK.findall(FENCED.sub("", page.read_text())):
        if "://" in link or link.startswith("mailto:"):
            continue
        name, _, anchor = link.partition("#")
        target = (page.parent / name).resolve() if name else page
        assert target.exists(), f"{title(page)} links {link}"
        if anchor:
            assert anchor in anchors(target), f"{title(page)} links {link}"


@pytest.mark.parametrize("page", MANUAL, ids=title)
def test_files_exist(page):
    named = [name for name in FILE.findall(page.read_text()) if "NAME" not in name]
    assert not [name for name in named if not (ROOT / name).exists()]


def test_short_paths_in_the_pages_for_developers_exist():
    """These pages leave out the first folders, as in `links/session.py`."""
    folders = (ROOT / name for name in ("gossipfl", "scripts", "tests", "examples", "deploy"))
    paths = [path for folder in folders for path in (folder, *folder.rglob("*"))]
    sources = [path for path in paths if path.is_file() and "__pycache__" not in path.parts]
    listing = "".join(f"/{title(path)}\n" for path in sources)
    design = [ROOT / "ARCHITECTURE.md", ROOT / "CONTRIBUTING.md", *ROOT.glob("docs/design/*.md")]
    named = {name for page in design for name in SHORT_PATH.findall(page.read_text())}
    assert len(named) > 100
    missing = {name for name in named if f"/{name}" not in listing and "NAME" not in name}
    assert missing <= {"former/"}  # in a node's directory


@pytest.mark.parametrize("page", MANUAL, ids=title)
def test_commands_and_options_exist(page):
    lines = examples(page) + mentions(page)
    wrong = {line: word for line in lines if (word := mistake(line)) is not None}
    assert not wrong


@pytest.mark.parametrize("page", MANUAL, ids=title)
def test_examples_have_all_arguments_and_right_values(page):
    wrong = {line: reason for line in examples(page) if (reason := refusal(line)) is not None}
    assert not wrong


def test_a_wrong_value_or_a_missing_argument_is_found():
    assert refusal("gossipfl simulate many --data digits.npz") is not None
    assert refusal("gossipfl swarm --data digits.npz") == "Missing argument 'NODES'."
    assert refusal("gossipfl simulate 8 --data digits.npz --seeds 3") is None


def test_a_misspelt_command_or_option_is_found():
    assert mistake("gossipfl cluster admitt pi") == "admitt"
    assert mistake("gossipfl node --dta readings.csv") == "--dta"
    assert mistake("gossipfl node --data readings.csv --no-mdns") is None


def test_examples_are_found_in_the_readme():
    assert any(line.startswith("gossipfl node --") for line in examples(ROOT / "README.md"))


def test_all_commands_are_listed():
    listed = (ROOT / "docs/reference/commands.md").read_text()
    assert not [name for name in commands(gossipfl, "gossipfl") if f"| `{name}` |" not in listed]


def test_all_events_are_explained():
    emitted = {
        name
        for path in (ROOT / "gossipfl").rglob("*.py")
        for name in re.findall(r"""emit\(\s*"([a-z]+\.[a-z_]+)\"""", path.read_text())
    }
    explained = (ROOT / "docs/reference/events.md").read_text()
    assert len(emitted) > 100
    assert not {name for name in emitted if f"`{name}`" not in explained}


def test_all_extras_are_listed():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = project["optional-dependencies"].keys() - {"test", "check", "docs"}
    listed = section(ROOT / "docs/guides/installation.md", "extras")
    assert not {name for name in extras if f"`{name}`" not in listed}


def test_all_layers_are_listed():
    page = (ROOT / "docs/reference/models.md").read_text()
    assert not {name for name in KINDS if f"`{name}`" not in page} - {"FakeQuantise"}  # --quantise


@pytest.mark.parametrize("name", ["settings", "conflicts"])
def test_generated_pages_are_as_the_code_has_them(name: str) -> None:
    command = [sys.executable, ROOT / "scripts/reference.py", name]
    made = subprocess.run(command, capture_output=True, text=True, check=True)
    page = (ROOT / f"docs/reference/{name}.md").read_text("utf-8")
    assert made.stdout == page, "run scripts/reference"


def test_citations_name_the_version():
    cited = re.search(r"^version: (.*)$", (ROOT / "CITATION.cff").read_text(), re.MULTILINE)
    assert cited is not None
    assert cited[1] == __version__
