"""Exported models run with the programs in docs/guides/exports.md."""

import re
from pathlib import Path

import pytest

from tests.examples.conftest import EXAMPLES, Run

GUIDE = (EXAMPLES.parent / "docs" / "guides" / "exports.md").read_text()
TRAIN = "gossipfl train --data readings.csv --target activity --output my.model"


@pytest.mark.long
@pytest.mark.parametrize(
    ("ending", "packages"),
    [
        ("onnx", ("onnx", "onnxruntime")),
        ("tflite", ("tflite", "ai_edge_litert")),
        ("npz", ()),
        ("py", ()),
    ],
)
def test_the_program_in_the_guide_runs(
    ending: str, packages: tuple[str, ...], shell: Run, folder: Path
) -> None:
    for package in packages:
        pytest.importorskip(package)
    programs = re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)
    mention = "import activity" if ending == "py" else f"activity.{ending}"
    (program,) = (text for text in programs if mention in text)
    (folder / "use.py").write_text(program)
    export = f"gossipfl export activity.{ending} --model my.model"
    assert export in GUIDE
    told = shell(f"{TRAIN}\n{export}\necho predicted:\npython use.py").partition("predicted:")[2]
    assert re.findall("rest|run|walk", told) == ["run", "rest"]
