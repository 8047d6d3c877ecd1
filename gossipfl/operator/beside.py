"""Finds the clusters and the running nodes on this computer."""

from contextlib import suppress
from pathlib import Path

from gossipfl.cluster.agreement import Agreement
from gossipfl.common.paths import expand
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.operator.directory import IN_STATE, Operator
from gossipfl.operator.places import NODES, admission_in, known_clusters, listed_states, read_path
from gossipfl.runtime.state.definition import current_agreement
from gossipfl.runtime.state.home import Home, is_locked
from gossipfl.runtime.status_socket import ask


def local_agreements() -> list[Agreement]:
    """The first task of the node in the usual place, and of each known cluster."""
    agreements = []
    with suppress(ConfigError, StateError, Untrusted):
        state = expand(NodeConfig().state)
        if admission := admission_in(state):
            agreements.append(current_agreement(Home(state), admission))
    for directory in known_clusters():
        with suppress(StateError, Untrusted):
            agreements.append(Operator(directory).manifest)
    return agreements


def running_states(operator: Operator) -> list[Path]:
    """State directories in which a node runs that can belong to the cluster."""
    states = [operator.path.absolute().parent] if operator.path.name == IN_STATE else []
    with suppress(OSError, StateError):
        states += filter(None, map(read_path, sorted((operator.path / NODES).iterdir())))
    with suppress(ConfigError):  # a folder that was copied here lists no node of this computer
        states.append(expand(NodeConfig().state))
    return [each for each in dict.fromkeys(states) if is_locked(each)]


def running_member(operator: Operator) -> Path | None:
    """The first of these that is known to belong to the cluster."""
    listed = [state.absolute() for state in listed_states(operator.path)]
    return next((each for each in running_states(operator) if each.absolute() in listed), None)


async def unlabelled_devices(operator: Operator) -> list[str]:
    """Those of which that member knows that they have too few labelled rows."""
    with suppress(StateError):
        if state := running_member(operator):
            status = await ask(state / "status.sock", "status")
            group = status.get("group") or {}
            mates = [name for name, why in group.get("waits_for", {}).items() if why == "no_rows"]
            return [*group.get("unlabelled", ()), *mates]
    return []


async def local_addresses(operator: Operator) -> tuple[str, ...]:
    """Where a viewer can dial the first of these nodes that answers; empty if none does."""
    for state in running_states(operator):
        with suppress(StateError):
            answer = await ask(state / "status.sock", "addresses")
            if answer.get("cluster") == operator.cluster_id.hex() and answer["addresses"]:
                return tuple(answer["addresses"])
    return ()
