"""The first example of docs/guides/models.md runs as written, with the files in examples/."""

from pathlib import Path

import pytest

from tests.examples.conftest import EXAMPLES, Run

GUIDE = (EXAMPLES.parent / "docs" / "guides" / "models.md").read_text()
SECTION = GUIDE.partition("## Train and predict\n")[2].partition("\n## ")[0]


@pytest.mark.smoke
def test_the_commands_train_and_predict(shell: Run) -> None:
    commands = [line for line in SECTION.splitlines() if line.startswith("gossipfl ")]
    predicted = shell("\n".join(commands)).splitlines()[-10:]
    assert {line.split(",")[1] for line in predicted} == {"rest", "run", "walk"}


@pytest.mark.long
def test_the_program_does_the_same(shell: Run, folder: Path) -> None:
    (folder / "own.py").write_text(SECTION.partition("```python")[2].partition("```")[0])
    accuracy, *predicted = shell("python own.py").splitlines()
    assert float(accuracy) > 0.9
    assert "'rest'" in " ".join(predicted)
