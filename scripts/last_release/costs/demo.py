"""The time from a clean clone to the end of the demo, for both versions."""

import resource
from typing import Final

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.figures import Figures, progress
from scripts.bench.subjects.speed.clone import download_wheels, time_demo

SHARE_MAX: Final = 1.1


def compare_demo(figures: Figures, commit: str) -> None:
    """Of this checkout, only what is committed counts."""
    download_wheels()
    enter_own_namespace()
    walls_s = []
    for version, name in (("now", "HEAD"), ("earlier", commit)):
        progress(f"scripts/demo, {version}")
        before_s = _children_s()
        walls_s.append(time_demo(name))
        figures.note(f"clone-{version}", walls_s[-1:], "s")
        figures.note(f"clone-processor-{version}", [_children_s() - before_s], "s")
    figures.add("clone", walls_s[0] / walls_s[1], "x", "<=", SHARE_MAX)


def _children_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
