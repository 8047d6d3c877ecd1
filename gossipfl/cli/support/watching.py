"""Finds and asks the node, or the `gossipfl watch` of a cluster, on this computer."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossipfl.cli.options.shared import WATCH
from gossipfl.common.paths import expand
from gossipfl.errors import StateError

if TYPE_CHECKING:
    from gossipfl.config import NodeConfig
    from gossipfl.fleet.view import FleetView
    from gossipfl.operator.directory import Operator

WATCH_NAME_MAX: Final = 16


def watch_state(operator: "Operator") -> Path:
    """The state directory of `gossipfl watch` for a cluster that was created here."""
    from gossipfl.operator.directory import IN_STATE

    if operator.path.name == IN_STATE and (operator.path.parent / "device.key").exists():
        return operator.path / "watch"
    return usual_watch_state(operator)


def usual_watch_state(operator: "Operator") -> Path:
    """The same outside the cluster's directory. Socket paths are limited, so long names are cut."""
    name = operator.path.name
    if len(name) > WATCH_NAME_MAX:
        name = f"{name[:WATCH_NAME_MAX]}-{operator.cluster_id.hex()[:8]}"
    return expand(WATCH) / name


def with_contacts(config: "NodeConfig", operator: "Operator | None") -> "NodeConfig":
    """A viewer's settings, with the addresses from its invitation or from a backup as peers."""
    from attrs import evolve

    from gossipfl.operator.members.contacts import read_contacts
    from gossipfl.operator.places import admission_in
    from gossipfl.protocol.security.authority import cluster_id_of
    from gossipfl.runtime.state.home import Home
    from gossipfl.runtime.state.moving import noted_inviter

    contacts = [] if operator is None else read_contacts(operator.path)
    if (admission := admission_in(config.state)) is not None:
        noted = noted_inviter(Home(config.state), cluster_id_of(admission.authority))
        contacts += (noted or "").split()
    return evolve(config, peer=tuple(dict.fromkeys((*config.peer, *contacts))))


def ask_node(
    state: Path, what: str, starts: str = "node", *, works: bool = False, **more: Any
) -> dict[str, Any]:
    """The answer of the program with this state directory. Raises StateError if none runs."""
    import trio

    from gossipfl.runtime.state.home import Home
    from gossipfl.runtime.status_socket import ask

    return trio.run(partial(ask, Home(expand(state)).status_socket, what, starts, works, **more))


def ask_viewer(state: Path, what: str, **arguments: Any) -> dict[str, Any] | None:
    """The answer of a viewer with this state directory, or None if none runs."""
    try:
        return ask_node(state, what, **arguments)
    except StateError:
        return None


def ask_fleet(state: Path) -> "FleetView | None":
    """The devices as a running viewer knows them. Raises StateError if another program answers."""
    from gossipfl.fleet.view import FleetView
    from gossipfl.runtime.status_socket import read_answer

    answer = ask_viewer(state, "fleet")
    return None if answer is None else read_answer(FleetView, answer)
