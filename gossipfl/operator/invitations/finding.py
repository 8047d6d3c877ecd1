"""Finds the program on this computer that will answer the invitations of a cluster."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import trio
from attrs import frozen

from gossipfl.errors import StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.invitations.terms import Terms
from gossipfl.operator.places import cluster_flag, listed_states
from gossipfl.runtime.state.home import is_locked
from gossipfl.runtime.status_socket import ask, read_answer

# Seconds to wait for a node that is starting. Its first start compiles the kernels.
START_S: Final = 180.0
RETRY_S: Final = 0.5


@frozen
class Appointment:
    """state: of the program that answers, or None.  addresses: for an invitation.

    refusals: a sentence for each program that cannot answer.  terms: if the program knows them.
    """

    state: Path | None
    addresses: Sequence[str] = ()
    refusals: Sequence[str] = ()
    terms: Terms | None = None


async def appoint(
    operator: Operator, states: Sequence[Path], on_wait: Callable[[Path], None]
) -> Appointment:
    """Let the first running node or viewer of the cluster answer.

    states: absolute paths of the state directories to try.
    on_wait: called for a program that is still starting.
    """
    refusals = []
    for candidate in dict.fromkeys(states):
        try:
            found = await _appoint(candidate, operator.path.absolute(), on_wait)
        except StateError as error:
            refusals.append(f"The node in {candidate} cannot: {error}.")
            continue
        if found is not None:
            return found
    return Appointment(None, refusals=refusals)


def describe_absence(operator: Operator, refusals: Sequence[str]) -> str:
    """The error if nothing can answer."""
    return " ".join(
        [
            f"no node of cluster {operator.manifest.cluster} runs on this computer to answer an "
            "invitation.",
            *refusals,
            _advise(operator),
        ]
    )


async def _appoint(
    state: Path, directory: Path, on_wait: Callable[[Path], None]
) -> Appointment | None:
    """That of the program in `state`, or None if none runs. Raises StateError."""
    deadline_s = trio.current_time() + START_S
    has_waited = False
    while trio.current_time() < deadline_s:
        try:
            reply = await ask(state / "status.sock", "invite", directory=str(directory))
        except StateError:
            if not is_locked(state):
                return None
            reply = {}
        if "addresses" in reply:
            terms = read_answer(Terms, reply["terms"]) if "terms" in reply else None
            return Appointment(state, list(reply["addresses"]), terms=terms)
        if "error" in reply:
            raise StateError(reply["error"])
        if not has_waited:
            has_waited = True
            on_wait(state)
        await trio.sleep(RETRY_S)
    raise StateError("it does not answer")


def _advise(operator: Operator) -> str:
    if listed := listed_states(operator.path):
        return f"Start the node of {listed[0]} again"
    return (
        "If one runs, name its directory with --state. Otherwise start one with a join file: "
        f"`gossipfl cluster admit NAME --public-key $(gossipfl key){cluster_flag(operator.path)}`, "
        "then `gossipfl node --join NAME.join --data FILE`"
    )
