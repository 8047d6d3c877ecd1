"""The gossip engine is free of sensors, pages and file formats, also through what it imports."""

import subprocess
import sys
from collections.abc import Iterable

from tests.test_layers import PACKAGE, imports

FILES = sorted((PACKAGE / "gossip").rglob("*.py"))
ALLOWED = (
    *("gossip", "runtime", "transports", "cluster", "protocol", "learning", "topologies"),
    *("kernels", "common", "errors", "moved", "config", "__version__"),
    # Training rows as arrays, and the schema that a manifest signs.
    *(f"data.{x}" for x in ("dataset", "kinds", "recipe", "schema", "transforms", "windows")),
    *("data.signals.extractor", "data.signals.holdout"),
    # `NodeConfig` has all settings of a node, and checks their units and times.
    *("data.format", "data.known_format", "data.cells", "tasks.sensitivity"),
    # The audit trail of the store, the mark of a viewer, and why a group waits.
    *("fleet.audit", "fleet.viewers", "fleet.groups"),
)
PREFIXES = tuple(f"{name}." for name in ALLOWED)
# Folders that Python imports on the way to the modules above.
PARENTS = {name.rpartition(".")[0] for name in ALLOWED}


def foreign(names: Iterable[str]) -> set[str]:
    own = {name.partition(".")[2] for name in names if name.startswith("gossipfl.")}
    return {name for name in own - PARENTS if not f"{name}.".startswith(PREFIXES)}


def loaded_by(*modules: str) -> list[str]:
    program = f"import sys, {', '.join(modules)}; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, check=True)
    return done.stdout.decode().split()


def test_the_engine_loads_no_source_reader_task_or_page() -> None:
    paths = (path.relative_to(PACKAGE.parent).with_suffix("") for path in FILES)
    assert not foreign(loaded_by(*(".".join(x.parts) for x in paths if x.name != "__init__")))


def test_nor_does_it_import_one_inside_a_function() -> None:
    assert len(FILES) > 20
    assert not foreign(name for path in FILES for name in imports(path))


def test_readers_and_pages_count_as_foreign() -> None:
    names = {"data.readers.excel", "data.datasets", "monitoring.page", "sources", "tasks.task"}
    assert foreign(f"gossipfl.{name}" for name in (*names, "data", "data.dataset")) == names


def test_the_tour_names_only_files_that_exist() -> None:
    words = (PACKAGE / "gossip" / "__init__.py").read_text().split()
    named = [word.rstrip(".") for word in words if "/" in word and word[0].islower()]
    assert len(named) > 10
    assert not [x for x in named if not (any(PACKAGE.glob(x)) or any(PACKAGE.glob(f"gossip/{x}")))]
