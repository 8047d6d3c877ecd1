"""Chooses the slow tests of one run, and deals all parts into shards.

Both depend only on the tree, never on the date or the commit. So CI runs what a developer has run.
"""

from collections.abc import Collection, Iterable, Mapping
from enum import IntEnum
from typing import Final

from scripts.ci.passes import CHECKS, Pass
from scripts.ci.times import AFTER_EACH_CHANGE, SCRIPTS, WAITING_S, SlowFile
from scripts.ci.tree import Tree

SHARDS: Final = 8
# All times are processor seconds, or seconds of waiting.
CHECKS_S: Final = 1500
FRAMEWORKS_S: Final = 150  # to install them
# This fraction of a share goes to the files that have waited longest, whatever has changed.
OLDEST_FRACTION: Final = 0.25


class Change(IntEnum):
    """What has changed since the slow tests of a file passed, most urgent first."""

    TEST = 0
    SUBJECT = 1
    NOTHING = 2


def cost_s(parts: Collection[str], times: Mapping[str, SlowFile]) -> float:
    """The recorded time of these parts in one run."""
    files = [part for part in parts if part != CHECKS]
    total_s = sum(sum(times[file].seconds.values()) for file in files)
    total_s += sum(SCRIPTS[file][1] for file in files if file in SCRIPTS)
    total_s += sum(WAITING_S.get(file, 0) for file in files)
    if any(times[file].needs_frameworks for file in files):
        total_s += FRAMEWORKS_S
    if CHECKS in parts:
        total_s += CHECKS_S
    return total_s


def change_of(file: str, last: Pass, tree: Tree) -> Change:
    if last.test != tree.digest_of_test(file):
        return Change.TEST
    if last.subject != tree.digest_of_subject(file):
        return Change.SUBJECT
    return Change.NOTHING


def choose_share(
    times: Mapping[str, SlowFile], passes: Mapping[str, Pass], tree: Tree, budget_s: float
) -> list[str]:
    """Files that together fit the budget: changed ones, and those that have waited longest."""
    changes = {file: change_of(file, passes[file], tree) for file in times}
    chosen: list[str] = []

    def fill(files: Iterable[str], limit_s: float) -> None:
        for file in files:
            if file not in chosen and cost_s([*chosen, file], times) <= limit_s:
                chosen.append(file)

    def urgency(file: str) -> tuple[Change, int, float, str]:
        return changes[file], passes[file].turn, cost_s([file], times), file

    changed = [file for file in times if changes[file] is not Change.NOTHING]
    if AFTER_EACH_CHANGE in changed:
        chosen.append(AFTER_EACH_CHANGE)
    fill(sorted(changed, key=urgency), budget_s * (1 - OLDEST_FRACTION))
    fill(sorted(times, key=lambda file: (passes[file].turn, file)), budget_s)
    return sorted(chosen)


def deal(parts: Iterable[str], times: Mapping[str, SlowFile]) -> list[list[str]]:
    """Divides the parts into shards of about equal time. Few parts leave some shards empty."""
    shards: list[list[str]] = [[] for _ in range(SHARDS)]
    for part in sorted(parts, key=lambda part: (-cost_s([part], times), part)):
        min(shards, key=lambda shard: cost_s(shard, times)).append(part)
    return [sorted(shard) for shard in shards]
