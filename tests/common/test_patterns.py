import copy
import re
from importlib import import_module
from pathlib import Path

import pytest

from gossipfl.common.patterns import LatePattern, regex

ROOT = Path(__file__).parents[2]


def test_a_pattern_is_compiled_at_its_first_use():
    wrong = regex("(")
    assert wrong.pattern == "("
    with pytest.raises(re.error):
        wrong.match("")


def test_a_pattern_and_its_copy_keep_their_flags():
    word = regex("a+", re.IGNORECASE)
    assert word.sub("-", "bAab") == "b-b"
    assert copy.deepcopy(word).findall("A a") == ["A", "a"]


def test_the_patterns_of_all_modules_compile():
    users = [x for x in ROOT.glob("gossipfl/**/*.py") if "patterns import regex" in x.read_text()]
    patterns = []
    for path in users:
        module = import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
        patterns += [value for value in vars(module).values() if isinstance(value, LatePattern)]
    assert len(patterns) >= len(users) > 0
    assert all(pattern.groups >= 0 for pattern in patterns)
