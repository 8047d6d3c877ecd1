"""Finds what the last release did better than this checkout.

fleets   measures the errors of both packages on each real fleet, in each case of that benchmark
figures  names the recorded figures that were not measured since the release, and never fails

Fix each difference, or list it with its reason in tests/compatibility/differences.toml.
Otherwise the exit status is 1.
"""

import argparse
import subprocess
import sys
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from scripts.bench.common.figures import Unavailable
from scripts.last_release import fleets, history
from scripts.release import ROOT, ReleaseError

LISTED: Final = ROOT / "tests/compatibility/differences.toml"
PARTS: Final = ("fleets", "figures")


def main() -> None:
    asked = make_parser().parse_args()
    try:
        commit = asked.commit or history.last_release(ROOT)
        version = history.version_at(ROOT, commit)
        print(f"Comparing with {version}, commit {commit}", flush=True)
        differences = compare(commit, asked)
    except Unavailable as error:
        sys.exit(f"scripts/last-release needs {error}")
    except (ReleaseError, subprocess.CalledProcessError) as error:
        sys.exit(f"scripts/last-release: {error}")
    reasons = tomllib.loads(LISTED.read_text("utf-8")).get(version, {})
    if unexplained(differences, reasons):
        sys.exit(f'Fix these, or give reasons under ["{version}"] in {LISTED.relative_to(ROOT)}')
    print("No difference lacks a reason.")


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "scripts/last-release",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("--commit", help="the released commit; default: the newest release of CHANGELOG.md")
    add("--only", nargs="+", choices=PARTS, default=PARTS, help="the parts to run")
    add("--fleets", nargs="+", help="names of fleets; default: all")
    add("--folder", type=Path, help="a folder of fleets, in place of the benchmark's downloads")
    add("--seeds", type=int, default=1, help="number of random seeds for each fleet")
    add("--quick", action="store_true", help="four devices of each fleet, and fewer repetitions")
    return parser


def compare(commit: str, asked: argparse.Namespace) -> dict[str, str]:
    """Maps the name of each difference to its description."""
    differences = {}
    if "fleets" in asked.only:
        sources = fleets.find_sources(asked.folder, asked.fleets)
        differences |= fleets.compare(commit, sources, asked.seeds, quick=asked.quick)
    if "figures" in asked.only:
        for command, count in sorted(history.stale_figures(ROOT, commit).items()):
            print(f"stale figures: {count:3} of {command}")
    return differences


def unexplained(differences: Mapping[str, str], reasons: Mapping[str, str]) -> list[str]:
    """Prints all differences, and returns those without a reason."""
    names = []
    for name, description in sorted(differences.items()):
        if reasons.get(name):
            print(f"listed   {name}: {reasons[name]}")
        else:
            print(f"DIFFERS  {name}: {description}")
            names.append(name)
    return names


if __name__ == "__main__":
    main()
