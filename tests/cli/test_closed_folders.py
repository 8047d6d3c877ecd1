"""A folder that the user may not read is never called missing or empty."""

import os
import shutil
import subprocess
import sys

import pytest

# Root reads everything, unless it drops these capabilities.
ORDINARY = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"]
IS_ROOT = os.geteuid() == 0
PROGRAM = """
import gossipfl
from click.testing import CliRunner
from gossipfl.cli.main import gossipfl as command
from gossipfl.errors import GossipFLError

def message(function, *arguments, **keywords):
    try:
        function(*arguments, **keywords)
    except GossipFLError as error:
        return str(error)

for path in ("./closed", "closed/inner"):
    for words in (
        "predict rows.csv --state", "export a.npz --state", "audit --state", "leave --state",
        "label --state", "alarm list --state", "cluster show --cluster", "data show",
        "train --target a --data", "predict rows.csv --model",
    ):
        result = CliRunner().invoke(command, [*words.split(), path])
        said = f"{result.exception} {result.output}"
        assert "cannot read" in said or "not readable" in said, (words, path, said)
    assert "cannot read" in message(gossipfl.load, state=path)
    assert "cannot read" in message(gossipfl.load_arrays, state=path)
    assert "cannot read" in message(gossipfl.train, path, target="a")
for path in (".", "closed/inner"):
    result = CliRunner().invoke(command, ["scan", path])
    assert result.exit_code == 2 and "not scanned: Permission" in result.output, result.output
"""


@pytest.mark.long
@pytest.mark.skipif(IS_ROOT and not shutil.which("setpriv"), reason="root may read everything")
def test_commands_and_functions_say_that_they_cannot_read_it(tmp_path):
    (tmp_path / "rows.csv").write_text("a,b\n1,2\n")
    closed = tmp_path / "closed"
    (closed / "inner").mkdir(parents=True)
    closed.chmod(0)
    words = [*(ORDINARY if IS_ROOT else ()), sys.executable, "-c", PROGRAM]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    closed.chmod(0o700)
    assert done.returncode == 0, done.stderr
