"""Makes a release in this clone, and uploads nothing.

Files change in a temporary clone. So a failed or interrupted release leaves this one unchanged.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[1]
VERSION: Final = r"(?:(?:0|[1-9]\d*)\.){2}(?:0|[1-9]\d*)"
# Files with the version, and a pattern of what stands before it.
VERSIONED: Final = {
    "CITATION.cff": "^version: ",
    "deploy/home-assistant/gossipfl/config.yaml": "^version: ",
    "docs/guides/protections.md": "terms, gossipfl ",
    "gossipfl/__init__.py": '^__version__ = "',
    "gossipfl/microcontrollers/firmware/idf_component.yml": '^version: "',
    "gossipfl/microcontrollers/firmware/library.json": '^  "version": "',
    "gossipfl/microcontrollers/firmware/library.properties": "^version=",
    "pyproject.toml": '^version = "',
}
# `.ci/run --all` writes the hash of the files on which it has passed into this file.
ALL_PASSED: Final = "build/all-passed"
UNRELEASED: Final = rf"^## {VERSION} \(unreleased\)$"
HEADINGS: Final = ("What a script can notice", "Added", "Changed", "Fixed")
# Freezing replaces the files of these tests, which would hide a broken promise.
PROMISES: Final = ("command_line", "settings", "python_api", "answers", "stored_state")
BUILD_SOURCES: Final = "from setuptools import build_meta; build_meta.build_sdist('dist')"


class ReleaseError(Exception):
    """Says what to do before the next attempt."""


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/release", description=__doc__)
    parser.add_argument("version", help="such as 1.2.0")
    parser.add_argument("--next", action="store_true", help="only begin this version")
    parser.add_argument("--levels", help="processors of the wheel, for a trial; default: all")
    parser.add_argument("--folder", help="a folder of fleets, as for scripts/last-release")
    arguments = parser.parse_args()
    try:
        check_ready(arguments.version, is_next=arguments.next)
        with tempfile.TemporaryDirectory(prefix="gossipfl-") as folder:
            stage = Path(folder)
            git(ROOT, "clone", "--quiet", ".", folder)
            # For the author's name, if only this clone has it.
            settings = ROOT / git(ROOT, "rev-parse", "--git-path", "config")
            git(stage, "config", "include.path", str(settings))
            set_version(stage, arguments.version)
            if arguments.next:
                begin(stage, arguments.version)
            else:
                release(stage, arguments.version, arguments.levels, arguments.folder)
    except ReleaseError as error:
        sys.exit(f"scripts/release: {error}")


def check_ready(version: str, *, is_next: bool) -> None:
    if not re.fullmatch(VERSION, version):
        raise ReleaseError(f"{version} is no version: give three numbers, such as 1.2.0")
    if git(ROOT, "status", "--porcelain"):
        raise ReleaseError("commit or remove the changes that `git status` shows")
    git(ROOT, "var", "GIT_COMMITTER_IDENT")
    if git(ROOT, "tag", "--list", f"v{version}"):
        raise ReleaseError(f"the tag v{version} exists: choose a higher version")
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    newest = max(re.findall(rf"^## ({VERSION})$", changelog, re.MULTILINE), key=numbers_of)
    if numbers_of(version) <= numbers_of(newest):
        raise ReleaseError(f"{newest} is released: choose a higher version")
    is_begun = re.search(UNRELEASED, changelog, re.MULTILINE)
    if is_next and is_begun:
        raise ReleaseError("CHANGELOG.md has an unreleased version: release that first")
    if not is_next and not is_begun:
        raise ReleaseError(f"no version is begun: run `scripts/release --next {version}`")
    if not is_next and not have_all_tests_passed():
        raise ReleaseError("not all tests have passed on this commit: run `.ci/run --all`")


def have_all_tests_passed() -> bool:
    record = ROOT / ALL_PASSED
    tree = git(ROOT, "rev-parse", "HEAD^{tree}")
    return record.exists() and record.read_text().strip() == tree.strip()


def numbers_of(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def set_version(stage: Path, version: str) -> None:
    former = tomllib.loads((stage / "pyproject.toml").read_text("utf-8"))["project"]["version"]
    for name, before in VERSIONED.items():
        replace(stage / name, f"({before}){re.escape(former)}", rf"\g<1>{version}")


def begin(stage: Path, version: str) -> None:
    section = f"## {version} (unreleased)\n\n"
    section += "".join(f"### {heading}\n\n" for heading in HEADINGS)
    replace(stage / "CHANGELOG.md", "^(?=## )", section)
    git(stage, "commit", "--all", "--message", f"Begin version {version}")
    adopt(stage)


def release(stage: Path, version: str, levels: str | None, fleets: str | None) -> None:
    today = datetime.now(UTC).date()
    replace(stage / "CHANGELOG.md", UNRELEASED, f"## {version}\n\nReleased on {today}.")
    print("Testing the promises of earlier releases ...", flush=True)
    tests = [f"tests/compatibility/test_{name}.py" for name in PROMISES]
    run(stage, sys.executable, "-m", "pytest", "-q", "-x", *tests)
    compare_with_last_release(fleets)
    print("Freezing the formats ...", flush=True)
    run(stage, sys.executable, "-m", "tests.compatibility.freeze")
    git(stage, "commit", "--all", "--message", f"Release {version}")
    print("Building the wheel and the source archive ...", flush=True)
    build(stage, levels)
    adopt(stage)
    for former in ROOT.glob("dist/gossipfl-*.whl"):  # as scripts/wheel does: images take one wheel
        former.unlink()
    shutil.copytree(stage / "dist", ROOT / "dist", dirs_exist_ok=True)
    git(ROOT, "tag", "--annotate", "--message", f"Release {version}", f"v{version}")
    print(f"Tagged v{version}. Its files are in dist/, and nothing was uploaded.")


def compare_with_last_release(fleets: str | None) -> None:
    """Runs in this clone, which keeps the downloaded fleets. It changes no tracked file."""
    options = ["--folder", fleets] if fleets else []
    command = [sys.executable, "-m", "scripts.last_release.main", *options]
    if subprocess.run(command, cwd=ROOT, check=False).returncode:
        raise ReleaseError("scripts/last-release has failed")


def build(stage: Path, levels: str | None) -> None:
    run(stage, sys.executable, "-c", BUILD_SOURCES)
    compiled = ROOT / "build/packaged"  # the machine code that scripts/wheel has kept
    compiled.mkdir(parents=True, exist_ok=True)
    (stage / "build").mkdir(exist_ok=True)
    (stage / "build/packaged").symlink_to(compiled)
    options = ["--levels", levels] if levels else []
    run(stage, sys.executable, "scripts/wheel.py", *options)


def adopt(stage: Path) -> None:
    """Moves this clone to the commit of the temporary one."""
    git(ROOT, "fetch", "--no-tags", str(stage), "HEAD")
    git(ROOT, "merge", "--ff-only", "FETCH_HEAD")


def replace(path: Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, path.read_text("utf-8"), count=1, flags=re.M)
    if not count:
        raise ReleaseError(f"nothing in {path.name} matches {pattern}: correct that file")
    path.write_text(text, "utf-8")


def git(folder: Path, *arguments: str) -> str:
    return run(folder, "git", *arguments)


def run(folder: Path, *command: str) -> str:
    """Returns the command's output. Python imports gossipfl from this folder."""
    variables = {**os.environ, "PYTHONPATH": str(folder)}
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True)
    if done.returncode:
        raise ReleaseError(f"`{' '.join(command)}` has failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


if __name__ == "__main__":
    main()
