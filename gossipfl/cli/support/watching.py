"""Finds and asks the node, or the `gossipfl watch` of a cluster, on this computer."""

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossipfl.cli.options.shared import WATCH
from gossipfl.common.paths import expand
from gossipfl.errors import StateError

if TYPE_CHECKING:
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
