"""Finds the node on this computer that will answer the invitations of a cluster."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

import trio

from gossipfl.errors import StateError
from gossipfl.operator.directory import IN_STATE, Operator, cluster_flag
from gossipfl.operator.places import NODES, read_path
from gossipfl.protocol.invitations.text import ADDRESSES_MAX
from gossipfl.runtime.state.home import is_locked
from gossipfl.runtime.status_socket import ask

# Seconds to wait for a node that is starting. Its first start compiles the kernels.
START_S: Final = 180.0
RETRY_S: Final = 0.5


async def appoint_node(
    operator: Operator, state: Path, on_wait: Callable[[Path], None]
) -> list[str]:
    """Let a running node of the cluster answer, and return the addresses for an invitation.

    state: absolute path of the first state directory to try.
    on_wait: called for a node that is still starting.
    Raises StateError if no such node runs.
    """
    registered = _registered_states(operator)
    refusals = []
    for candidate in dict.fromkeys([state, *registered]):
        try:
            addresses = await _appoint(candidate, operator.path.absolute(), on_wait)
        except StateError as error:
            refusals.append(f" The node in {candidate} cannot: {error}.")
            continue
        if addresses is not None:
            # Addresses of IPv6 would double the length of the line.
            short = [address for address in addresses if not address.startswith("[")]
            return short[:ADDRESSES_MAX] or addresses[:1]
    raise StateError(
        f"no node of cluster {operator.manifest.cluster} runs on this computer to answer an "
        f"invitation.{''.join(refusals)} {_advise(operator, registered)}"
    )


def _registered_states(operator: Operator) -> list[Path]:
    states = [operator.path.absolute().parent] if operator.path.name == IN_STATE else []
    for member in operator.devices:
        state = read_path(operator.path / NODES / str(member.serial))
        if state is not None:
            states.append(state)
    return states


async def _appoint(
    state: Path, directory: Path, on_wait: Callable[[Path], None]
) -> list[str] | None:
    """The addresses of the node in `state`, or None if none runs. Raises StateError."""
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
            return list(reply["addresses"])
        if "error" in reply:
            is_unknown = reply["error"].startswith("ask one of")
            raise StateError("it is of an older version" if is_unknown else reply["error"])
        if not has_waited:
            has_waited = True
            on_wait(state)
        await trio.sleep(RETRY_S)
    raise StateError("it does not answer")


def _advise(operator: Operator, registered: list[Path]) -> str:
    if registered:
        return f"Start the node of {registered[0]} again"
    return (
        "If one runs, name its directory with --state. Otherwise start one: `gossipfl cluster "
        f"admit first --public-key $(gossipfl key){cluster_flag(operator.path)}`, then `gossipfl "
        "node --join first.join --data FILE`"
    )
