"""Each test file can be imported with only the packages that `scripts/test` installs.

The quick tests import few files, and the developer's environment has more packages.
"""

import ast
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from importlib import metadata
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]


def installed_for_tests() -> set[str]:
    """The names of the top-level modules."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    lines = [*project["dependencies"], *project["optional-dependencies"]["test"]]
    declared = {canonicalize_name(Requirement(line).name) for line in lines}
    modules = {
        module
        for module, distributions in metadata.packages_distributions().items()
        if declared.intersection(map(canonicalize_name, distributions))
    }
    # Numba is not installed on every processor. pytest brings `packaging`.
    return modules | declared | {"gossipfl", "packaging", *sys.stdlib_module_names}


def imported_by(statement: ast.stmt) -> list[str]:
    if isinstance(statement, ast.Import):
        return [alias.name for alias in statement.names]
    if isinstance(statement, ast.ImportFrom) and statement.module:
        members = [f"{statement.module}.{alias.name}" for alias in statement.names]
        return [statement.module, *members]
    return []


@cache
def unguarded_imports(path: Path) -> list[str]:
    """The imports at the top level, up to the first statement that can skip the file."""
    names = []
    for statement in ast.parse(path.read_bytes()).body:
        is_definition = isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)
        if not is_definition and "importorskip(" in ast.unparse(statement):
            break
        names += imported_by(statement)
    return names


def needed_packages(path: Path, seen: set[Path]) -> Iterator[str]:
    """Also those of the helpers that the file imports."""
    seen.add(path)
    for name in unguarded_imports(path):
        package = name.partition(".")[0]
        helper = ROOT / f"{name.replace('.', '/')}.py"
        if package not in ("tests", "scripts"):
            yield package
        elif helper not in seen and helper.exists():
            yield from needed_packages(helper, seen)


def test_a_file_that_needs_a_further_package_is_skipped_without_it():
    installed = installed_for_tests()
    files = [*(ROOT / "tests").rglob("test_*.py"), *(ROOT / "tests").rglob("conftest.py")]
    assert len(files) > 500
    needs = {(str(path), name) for path in files for name in needed_packages(path, set())}
    assert sorted(need for need in needs if need[1] not in installed) == []
