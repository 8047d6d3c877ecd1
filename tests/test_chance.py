"""No test depends on unseeded chance."""

import os
import random
import re
import secrets
import sys
from pathlib import Path

import nacl.bindings
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipfl.common.files import write_private
from gossipfl.protocol.security.identity import DeviceKey
from tests import chance

TESTS = Path(__file__).parent
# These reach the system's randomness on paths that `tests/chance.py` cannot replace.
UNSEEDED = re.compile(
    r"\bRandom\(\)|\.seed\(\)|getrandom\(|/dev/u?random|use_true_random=True|derandomize=False"
    r"|nacl\.bindings\.\w*keypair\(\)"
)
SOURCES = {
    "os": lambda: os.urandom(16),
    "secrets": secrets.token_hex,
    "numpy": lambda: np.random.default_rng().bytes(16),
    "keys of the product": lambda: DeviceKey.generate().public,
}


@pytest.mark.parametrize("draw", SOURCES.values(), ids=SOURCES)
def test_the_systems_randomness_follows_from_a_name(draw):
    def drawn(name):
        with chance.seeded(name):
            return draw(), draw()

    assert drawn("one") == drawn("one")
    assert len({*drawn("one"), *drawn("other")}) == 4


@pytest.mark.parametrize("draw", SOURCES.values(), ids=SOURCES)
def test_writing_a_file_shifts_no_other_random_number(draw, tmp_path):
    with chance.seeded("one"):
        without = draw()
    with chance.seeded("one"):
        write_private(tmp_path / "file", b"")
        assert draw() == without


def test_each_test_begins_with_seeded_generators(request):
    drawn = os.urandom(16)
    with chance.seeded(request.node.name):
        assert os.urandom(16) == drawn
    assert random.random() == random.Random(chance.SEED).random()
    assert np.random.random() == np.random.RandomState(chance.SEED).random()


def test_no_module_has_imported_the_systems_randomness_before_it_was_replaced():
    modules = [each for name, each in sys.modules.items() if name.startswith("gossipfl")]
    found = [vars(each)[name] for each in modules for name in {"randombytes"} & set(vars(each))]
    assert set(found) == {nacl.bindings.randombytes} == {os.urandom}


def test_examples_of_properties_do_not_depend_on_imported_modules():
    if not settings().derandomize:
        pytest.skip("this run looks for new examples")
    given(st.integers())(lambda number: None)()
    assert len(chance.providers._local_constants) == 0


def test_no_test_creates_an_unseeded_generator():
    files = [path for path in TESTS.rglob("*.py") if path != Path(__file__)]
    assert len(files) > 500
    assert [str(path) for path in files if UNSEEDED.search(path.read_text("utf-8"))] == []
