"""The pretrained network, on the real pictures that docs/measurements/tasks.md describes."""

import os
import re
from pathlib import Path

import pytest

from tests.examples.conftest import Run
from tests.examples.printed import after


@pytest.mark.soak
def test_each_node_recognises_the_classes_that_it_lacks(shell: Run) -> None:
    pytest.importorskip("torch")
    folder = Path(os.environ.get("GOSSIPFL_PICTURES", ""), "steel").absolute()
    if not folder.is_dir():
        pytest.skip("needs the set steel in GOSSIPFL_PICTURES")
    app = f"--torch fine_tuning:task --run-config pictures={folder}"
    output = shell(f"gossipfl swarm 3 {app} --rounds 8")
    print(output)
    found = re.search(r"worst node ([\d.]+)%", after(output, "own checks:"))
    assert found
    assert float(found[1]) > 70  # alone, a node reaches at most 67 %
