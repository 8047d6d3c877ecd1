"""Times gossipfl through the interfaces that users call, each beside a peer in the same run.

answers  `ask` and `predict` of a node in Python, beside river and LightGBM
lessons  `learn` of a node in Python, beside river, and beside river with SQLite
models   `Model.predict` of frames, arrays and dicts, beside scikit-learn
files    commands and a node's first start on large files, beside pandas and LightGBM
life     time and memory of a node during 100,000 single lessons and more; only with --only life

Each ratio is processor time, divided by that of the peer. All threads count.
The benchmark runs in an environment of its own, which has gossipfl and the peers.
"""

import os
import sys
import tempfile
from importlib import import_module
from pathlib import Path
from typing import Final

from scripts.bench.common.environments import ONE_THREAD, ROOT, environment
from scripts.bench.common.figures import Figures, Unavailable, make_parser, measure_part

PEERS: Final = (
    "lightgbm==4.7.0",
    "pandas==3.1.2",
    "pyarrow==27.0.0",
    "river==0.28.0",
    "scikit-learn==1.9.1",
)
PARTS: Final = "answers", "lessons", "models", "files"
# It takes a quarter of an hour, and the peak memory of other parts would hide its own.
LONG_PART: Final = "life"


def _restart_with_peers() -> None:
    """Returns only in their environment."""
    python = environment("interfaces", f"--editable={ROOT}", *PEERS)
    if python is None:
        raise Unavailable("the peers, which a run without --smoke installs")
    if Path(sys.executable) != python:
        os.execve(python, [python, *sys.orig_argv[1:]], os.environ | ONE_THREAD)


def main() -> None:
    parser = make_parser(__doc__, "a tenth of the rows of files, and of the lessons of a life")
    parser.add_argument("--only", choices=[*PARTS, LONG_PART], help="run only this part")
    parser.add_argument("--seed", type=int, default=2, help="random seed of the rows (default: 2)")
    asked = parser.parse_args()
    _restart_with_peers()
    figures = Figures()
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as home:
        os.environ["HOME"] = home  # for the keys of the clusters
        for name in [asked.only] if asked.only else PARTS:
            part = import_module(f"{__package__}.{name}")
            measure_part(name, lambda part=part: part.measure(figures, asked.seed, asked.quick))
    figures.finish()
