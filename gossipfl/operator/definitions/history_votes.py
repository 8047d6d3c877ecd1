"""Gives a task running means if most devices have gained by them, and all members can follow."""

from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING

from gossipfl.answers.history_trial import HistoryGain, can_try
from gossipfl.cluster.additions import Ratios
from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.operator.definitions.chips import chip_names
from gossipfl.operator.definitions.task_list import Task, with_history
from gossipfl.operator.directory import Operator

if TYPE_CHECKING:
    from gossipfl.node.agent import Agent


def can_all_follow(operator: Operator, agent: "Agent", reports: Mapping[str, Ratios]) -> bool:
    """reports: by the hexadecimal key of their device. Raises StateError."""
    living = (each.record for each in agent.peers.overlay.members if each.obituary is None)
    online = {each.certificate.public_key.hex() for each in living} | {agent.context.own_key.hex()}
    able = online & reports.keys()
    release = operator.newest_release()
    is_on_trial = release and release.manifest_id == operator.manifest.id and not release.withdraws
    has_release = is_on_trial or agent.context.progress.release
    is_fixed = has_release or operator.manifest.start is not None or chip_names(operator)
    return not is_fixed and all(each.public_key in able for each in operator.devices)


def follow_votes(task: Task, reports: Mapping[str, Ratios]) -> Task:
    """The task with running means if they are due, and otherwise as it is."""
    manifest = task.manifest
    votes = [each[task.name] for each in reports.values() if task.name in each]
    if not (votes and isinstance(manifest, Manifest)) or task.options.get("history") is False:
        return task
    if manifest.protection.measures or not can_try(manifest):
        return task
    gain = HistoryGain(votes)
    with suppress(ConfigError):  # the model would be too large, which must stop no other request
        return with_history(task, gain.half_life_s) if gain.is_clear else task
    return task
