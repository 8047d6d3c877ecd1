"""What becomes of the lessons that a device has taken before it knew its cluster's target."""

import json
from collections.abc import Sequence
from contextlib import closing

from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import Names
from gossipfl.data.results.matching import Result
from gossipfl.runtime.observer import Observer
from gossipfl.sources.calls.places import UNNAMED, database_path, lessons_path
from gossipfl.sources.results.store import open_lessons


def name_lessons(config: NodeConfig, target: str) -> None:
    """Move those without a target to this one. A repetition completes it. Raises StateError."""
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
    return lesson._replace(readings=readings, spellings=spellings)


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
    if count:
        target = "an unnamed target" if former == UNNAMED else " and ".join(former)
        observer.emit("lessons.unused", lessons=count, target=target)
