"""The former command of `scripts/last-release --only costs`.

Run it as scripts/bench/speed earlier [--quick] [--commit COMMIT] [--only PART].
scripts/last_release/costs/comparison.py describes the parts.
"""

from scripts.bench.common.environments import ROOT
from scripts.bench.common.figures import make_parser
from scripts.bench.common.versions import unpack, variables_of, warm
from scripts.last_release import history
from scripts.last_release.costs.comparison import PARTS, USUAL_PARTS, compare

__all__ = ["main", "unpack", "variables_of", "warm"]


def main() -> None:
    parser = make_parser(__doc__, "one random seed and fewer repetitions: about a minute")
    parser.add_argument("--commit", help="the earlier code; default: the last release")
    parser.add_argument("--only", choices=PARTS, help="run only this part")
    arguments = parser.parse_args()
    commit = arguments.commit or history.last_release(ROOT)
    parts = [arguments.only] if arguments.only else USUAL_PARTS
    compare(commit, parts, quick=arguments.quick).finish()
