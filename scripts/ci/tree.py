"""Digests of the work tree, which show what has changed since a test passed.

They depend on the files' contents alone, so a shallow clone or a rebased commit has the same ones.
"""

import hashlib
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path, PurePosixPath
from typing import Final

from scripts.ci.times import SLOW_TESTS

PASSED: Final = ".ci/passed.json"
_WHOLE_NODES: Final = "gossipfl/gossip/", "gossipfl/jobs/", "gossipfl/node/", "gossipfl/protocol/"
_FORMATS: Final = (
    "gossipfl/runtime/state/",
    "gossipfl/sources/lessons/results/",
    "gossipfl/protocol/wire/",
)
_GUIDES: Final = "docs/guides/installation.md", "docs/guides/deployment.md", "scripts/wheel"
# What is tested, if that is not the folder of the same name in the package. The first match counts.
SUBJECTS: Final = {
    "tests/bench/": ("scripts/bench/",),
    "tests/compatibility/": (*_FORMATS, "gossipfl/answers/", "gossipfl/cluster/", "gossipfl/api/"),
    "tests/deploy/test_aarch64.py": (
        *("gossipfl/kernels/", "scripts/machine_code.py", "scripts/wheel"),
        "constraints.txt",  # has the versions of Numba and LLVM
    ),
    "tests/deploy/test_deployment.py": (*_GUIDES, "deploy/", "gossipfl/cli/service.py"),
    "tests/deploy/test_installation.py": (*_GUIDES, "gossipfl/kernels/", "constraints.txt"),
    "tests/deploy/test_release.py": ("scripts/release", "scripts/wheel", "gossipfl/kernels/"),
    "tests/deploy/": ("deploy/", "scripts/last_release/", "pyproject.toml"),
    "tests/examples/": ("examples/", "README.md", "docs/tutorial"),
    "tests/firmware/": ("gossipfl/microcontrollers/",),
    "tests/life/": (*_WHOLE_NODES, "gossipfl/operator/"),
    "tests/loopback/": (*_WHOLE_NODES, "gossipfl/transports/"),
    "tests/manual/": ("docs/guides/", "docs/sources/"),
    "tests/simulation/": (*_WHOLE_NODES, "gossipfl/config.py"),
    "tests/starts/": ("gossipfl/node/",),
    "tests/systems/": ("gossipfl/common/systems/",),
}


class Tree:
    """The files that Git tracks or would add, as they are now, without the records of CI."""

    def __init__(self, root: Path) -> None:
        command = "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"
        listed = subprocess.check_output(command, cwd=root, text=True).split("\0")
        names = sorted(set(listed) - {"", PASSED, SLOW_TESTS})
        self._digests = {
            name: _digest_of_file(root / name) for name in names if os.path.lexists(root / name)
        }
        self._folders = {str(folder) for name in names for folder in PurePosixPath(name).parents}
        self.digest = self._digest_of(self._digests)

    def digest_of_test(self, file: str) -> str:
        return self._digest_of([file])

    def digest_of_subject(self, file: str) -> str:
        prefixes = self._subject_of(file)
        return self._digest_of(name for name in self._digests if name.startswith(prefixes))

    def _subject_of(self, file: str) -> tuple[str, ...]:
        for place, prefixes in SUBJECTS.items():
            if file.startswith(place):
                return prefixes
        mirror = PurePosixPath("gossipfl", *PurePosixPath(file).parts[1:])
        return next((f"{folder}/",) for folder in mirror.parents if str(folder) in self._folders)

    def _digest_of(self, names: Iterable[str]) -> str:
        lines = "".join(f"{name} {self._digests.get(name)}\n" for name in names)
        return hashlib.blake2b(lines.encode(), digest_size=6).hexdigest()


def _digest_of_file(path: Path) -> str:
    content = os.readlink(path).encode() if path.is_symlink() else path.read_bytes()
    return hashlib.blake2b(content, digest_size=16).hexdigest()
