"""What becomes of the lessons and results that a device has taken before it knew its task."""

import json
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path

from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import Names
from gossipfl.data.results.marks import with_hashes
from gossipfl.data.results.matching import Result
from gossipfl.data.schema import Schema
from gossipfl.errors import StateError
from gossipfl.jobs.definitions import Definitions
from gossipfl.runtime.observer import Observer
from gossipfl.sources.lessons.calls.places import (
    UNNAMED,
    database_path,
    early_results_path,
    lessons_path,
    results_path,
)
from gossipfl.sources.lessons.results.store import open_lessons, open_timed_only


def assign_early(config: NodeConfig, definitions: Definitions) -> None:
    """Move them to the stores of the present tasks. A repetition completes it."""
    schemas = {each.schema.target: each.schema for each in definitions.manifests()}
    with suppress(StateError, OSError):  # the next start tries again
        for targets in definitions.targets():
            if len(targets) == 1:
                _name_lessons(config, targets[0])
            _move_results(config, targets, schemas.get(targets))


def _name_lessons(config: NodeConfig, target: str) -> None:
    own = dict(config.format.columns).get(target) or target
    for machine in config.machines:
        path = lessons_path(config.state, machine, UNNAMED)
        if not database_path(path).exists():
            continue
        with (
            closing(open_lessons(path)) as unnamed,
            closing(open_lessons(lessons_path(config.state, machine, [target]))) as named,
        ):
            for part in unnamed.read_parts():
                named.append([_named(lesson, own) for lesson in part])
            named.save_requests([_named(each, own) for each in unnamed.read_requests()], ())
        database_path(path).unlink()


def _move_results(config: NodeConfig, targets: Sequence[str], schema: Schema | None) -> None:
    """schema: None while the task has no definition."""
    for machine in config.machines:
        named = early_results_path(config.state, machine, targets)
        if len(targets) == 1:
            _move(early_results_path(config.state, machine, UNNAMED), named)
        if schema is not None:
            _move(named, results_path(config.state, machine, schema))


def _move(source: Path, target: Path) -> None:
    if database_path(source).exists():
        with closing(open_timed_only(source)) as former, closing(open_timed_only(target)) as store:
            for part in former.read_parts():
                store.append(part)
        database_path(source).unlink()


def _named(lesson: Result, target: str) -> Result:
    """Its readings can have the target too."""
    readings = tuple(
        {name: cell for name, cell in row.items() if name != Names(row).find(target)}
        for row in lesson.readings
    )
    spellings = lesson.spellings
    if len(spellings) > 1:
        of_values = json.loads(spellings[1]) | {"targets": [target]}
        spellings = spellings[0], json.dumps(of_values, separators=(",", ":"))
    return with_hashes(lesson)._replace(readings=readings, spellings=spellings)


def warn_of_unused(
    config: NodeConfig, former: Sequence[str], taught: Sequence[Sequence[str]], observer: Observer
) -> None:
    """former: the targets for which lessons were taken.  taught: those of the present tasks."""
    count = 0
    for machine in config.machines:
        path = lessons_path(config.state, machine, former)
        if all(path != lessons_path(config.state, machine, targets) for targets in taught):
            with closing(open_lessons(path, writes=False)) as store:
                count += store.count()
            timed = early_results_path(config.state, machine, former)
            with closing(open_timed_only(timed, writes=False)) as store:
                count += store.count()
    if count:
        target = "an unnamed target" if former == UNNAMED else " and ".join(former)
        observer.emit("lessons.unused", lessons=count, target=target)
