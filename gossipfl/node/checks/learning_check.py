"""Checks for `gossipfl doctor` whether the node of a state directory has learned anything."""

from contextlib import suppress
from typing import Final

import numpy as np

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.errors import GossipFLError, StateError
from gossipfl.fleet.groups import STALLED, explain_status
from gossipfl.fleet.status import NodeStatus
from gossipfl.learning.divergence import USELESS
from gossipfl.node.checks.finding import Finding
from gossipfl.runtime.state.definition import NO_MODEL, current_agreement
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.moving import stored_admission
from gossipfl.runtime.state.reading import read_model
from gossipfl.runtime.status_socket import ask, read_answer

# During its first seconds, a node may still wait for other nodes.
STARTUP_S: Final = 60.0
DATA_REMEDY: Final = "check with `gossipfl data show` whether the inputs are related to the target"
TEACH_REMEDY: Final = (
    "start a node, on any computer, with a file that has values in the target's column"
)

Verdict = tuple[str, str]
"""(text, remedy); the remedy is empty if all is well."""


def stored_agreement(home: Home | None) -> Agreement | None:
    """That of the device's cluster. None without one, which the checks of the membership report."""
    if home is not None and (home.path / "device.key").exists():
        with suppress(GossipFLError):
            admission = stored_admission(home.admission, home.device_key())
            return None if admission is None else current_agreement(home, admission)
    return None


async def check_learning(home: Home | None) -> list[Finding]:
    """The verdict on the running node with the problems that it has noticed, or on its model."""
    agreement = stored_agreement(home)
    problems = []
    if home is None or agreement is None:
        return []
    try:
        status = read_answer(NodeStatus, await ask(home.status_socket, "status"))
        found: Verdict | None = judge_status(status)
        problems = [each.value for each in status.watched.problems]
    except StateError:  # no node answers
        found = judge_stored(home, agreement)
    return [
        *([Finding("learning", "warning" if found[1] else "ok", *found)] if found else []),
        *(Finding("node", "warning", p.problem.rstrip("."), p.advice) for p in problems),
    ]


def judge_status(status: NodeStatus) -> Verdict:
    """The verdict on the status report of a running node."""
    rounds = status.job.rounds
    uptime_s = status.uptime_s
    text = f"{rounds:,} rounds"
    if status.job.trouble == USELESS:
        return f"{text} without a gain", USELESS
    if status.job.trouble:
        return f"{text}; the latest one could not train", status.job.trouble
    if status.job.state == "recording" and status.definition:
        state = "it does not train now" if status.definition.number else "no model yet"
        return f"{state}. {status.definition.next}".rstrip(". "), ""
    if (group := status.job.group) and group.state != "training":
        if group.state in STALLED:  # the node's problems have the reason
            return "it does not train now", "see the next warning about the node"
        state, remedy = explain_status(group)
        return f"{text}. {state}".rstrip("."), remedy if status.samples else ""
    if status.job.state == "waiting":
        return f"{text}; the node waits for rows", "check that the logger writes to --data"
    if not rounds:
        if uptime_s < STARTUP_S:
            return "the node has just started", ""
        return f"no round in {uptime_s:.0f} s", "the node's log contains the reason"
    if status.job.untaught:
        return f"{text}, but no device seems to have labels", TEACH_REMEDY
    if status.job.state == "following":
        return f"{text}; it learns from the others, because it has no labels to train on", ""
    if status.job.is_useless:
        return f"{text}, but the model is no better than a fixed answer", DATA_REMEDY
    if status.slowed:
        text += f", at learning rate {status.learning_rate:.2g} since training diverged"
    return text, ""


def judge_stored(home: Home, manifest: Agreement) -> Verdict | None:
    """The verdict on the stored model, if there is one."""
    if isinstance(manifest, Draft):
        return NO_MODEL, ""
    try:
        saved = read_model(home.database, manifest.id) if home.database.exists() else None
    except StateError:  # another check reports damaged files and those of other clusters
        return None
    if saved is None:
        return None
    if isinstance(manifest, ForeignManifest) and manifest.pieces:  # only nodes load that start
        is_untrained = not saved.rounds
    else:
        is_untrained = np.array_equal(saved.vectors[-1], manifest.initial())
    if is_untrained:
        return "the stored model is untrained", "start the node, then run `gossipfl status`"
    return f"{saved.rounds:,} rounds are stored", ""
