"""Flags and keywords follow from the fields of a class of settings."""

import ast
from pathlib import Path
from typing import Literal

import click
import numpy as np
import pytest
from attrs import frozen
from click.testing import CliRunner

import gossipfl
from gossipfl.cli.options.fields import takes
from gossipfl.common.options import (
    Pairs,
    Within,
    keywords_in_errors,
    part,
    read_options,
    switch,
)
from gossipfl.common.toml import setting
from gossipfl.errors import ConfigError

PACKAGE = Path(gossipfl.__file__).parent


@frozen(kw_only=True)
class Link:
    delay_s: float = setting(0.5, "Seconds.", Within(0, 9))
    names: Pairs = setting((), "Names.")


@frozen(kw_only=True)
class Example:
    units: tuple[int, ...] = setting((), "Units.")
    mode: Literal["slow", "fast"] = setting("slow", "Mode.")
    is_plain: bool = switch("Plain.")
    preset: str | None = setting(None, "Preset.", presets=lambda name: {"mode": name, "units": 7})
    link: Link = part(Link)
    given: frozenset[str] = frozenset()


def from_flags(*flags: str) -> click.testing.Result:
    @click.command()
    @takes(example=Example)
    def command(example: Example) -> Example:
        return example

    return CliRunner().invoke(command, flags, standalone_mode=False)


def test_flags_and_keywords_give_the_same_instance():
    flags = "--units", "3", "--is-plain", "--delay-s", "2", "--names", "a=1"
    keywords = {"units": np.int64(3), "is_plain": True, "delay_s": 2, "names": {"a": 1}}
    link = Link(delay_s=2.0, names=(("a", "1"),))
    expected = Example(units=(3,), is_plain=True, link=link, given=frozenset(keywords))
    assert from_flags(*flags).return_value == read_options(Example, keywords) == expected


def test_none_and_what_is_off_or_empty_are_not_given():
    nothing = {"mode": None, "units": [], "is_plain": False}
    assert from_flags().return_value == read_options(Example, nothing) == Example()


def test_given_options_override_presets():
    found = read_options(Example, {"preset": "fast", "units": [1, 2]})
    assert (found.mode, found.units) == ("fast", (1, 2))


def test_the_help_shows_defaults_and_limits():
    assert "Seconds. [default: 0.5] [0<=x<=9]" in " ".join(from_flags("--help").output.split())
    assert "'--delay-s'" in from_flags("--delay-s", "10").exception.format_message()


@pytest.mark.parametrize(
    ("keywords", "said"),
    [
        ({"delay_s": 10}, "delay_s is at least 0 and at most 9, not 10.0"),
        ({"delay_s": float("nan")}, "delay_s is at least 0 and at most 9, not nan"),
        ({"delay_s": "soon"}, "delay_s: 'soon' is not a number"),
        ({"units": [1.5]}, "units: '1.5' is not a whole number"),
        ({"units": True}, "units: 'True' is not a whole number"),
        ({"mode": "quick"}, "mode: 'quick' is none of slow, fast"),
        ({"delay": 1}, "there is no option delay: did you mean delay_s?"),
        ({"link": Link()}, "there is no option link"),
    ],
)
def test_errors_in_python_name_the_keyword(keywords, said):
    with pytest.raises(ConfigError) as found, keywords_in_errors():
        read_options(Example, keywords)
    assert str(found.value) == said


def lookups(source: str) -> list[int]:
    """The lines that take an option from a dictionary by its name."""
    found = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Subscript(value=ast.Name(id=name), slice=ast.Constant(value=str())):
                pass
            case ast.Call(
                func=ast.Attribute(value=ast.Name(id=name), attr="get" | "pop" | "setdefault"),
                args=[ast.Constant(value=str()), *_],
            ):
                pass
            case _:
                continue
        found += [node.lineno] * (name in ("settings", "options", "flags", "params"))
    return found


@pytest.mark.long
def test_no_option_is_looked_up_by_string():
    assert lookups('settings["a"]\noptions.pop("b", 0)\nsettings[0]\nanswer["c"]') == [1, 2]
    parts = {"api", "cli", "lab", "offline_training", "tasks", "adapters"}
    found = {
        path.relative_to(PACKAGE): lookups(path.read_text("utf-8"))
        for part in parts
        for path in (PACKAGE / part).rglob("*.py")
    }
    assert {path.parts[0] for path in found} == parts
    assert not {name: lines for name, lines in found.items() if lines}
