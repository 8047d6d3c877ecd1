"""`gossipfl watch`: shows all devices of a cluster."""

from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
from attrs import evolve, frozen

from gossipfl.cli.options.fields import config_options
from gossipfl.cli.options.shared import AS_JSON, CLUSTER, WATCH, path_option
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.running import (
    CONFIG,
    JOIN,
    prepare_to_stay,
    take_join,
    warn_of_replaced,
    warn_of_unused,
)
from gossipfl.cli.support.watching import ask_fleet, ask_viewer, watch_state
from gossipfl.common.paths import expand
from gossipfl.config import NodeConfig, load_beside
from gossipfl.errors import ConfigError
from gossipfl.node.settings import check_addresses
from gossipfl.node.unused_security import find_unused

PAGE: Final = "127.0.0.1:7480"
# The settings of a node that a viewer has too.
NETWORK_KEYS: Final = ("peer", "mdns", "interface", "web_authority", "preset")
ALARM_KEYS: Final = (
    *("alarm", "alarm_url", "alarm_command", "silence"),
    *("alarm_receiver", "alarm_quiet_hours", "alarm_group_wait"),
)
KEYS: Final = ("state", "page", "page_password_file", *NETWORK_KEYS, *ALARM_KEYS)

if TYPE_CHECKING:
    from gossipfl.fleet.fleet import Steering
    from gossipfl.fleet.view import FleetView
    from gossipfl.monitoring.page.server import PageServer
    from gossipfl.operator.directory import Operator
    from gossipfl.operator.viewer.viewer import Viewer


@frozen(kw_only=True)
class Watched:
    """The cluster and the state directory, if the user has named them."""

    cluster: str | None = None
    state: Path | None = None


@click.command()
@CONFIG
@CLUSTER
@click.option(
    "--text", is_flag=True, help="Print the list once and exit, instead of serving the page."
)
@AS_JSON
@JOIN
@path_option(
    "--state",
    help="Directory for the viewer's key and log. Default: ~/.gossipfl/watch. If the cluster's "
    "signing key is on this computer, it is a subdirectory named after the cluster.",
)
@click.option(
    "--page",
    help="Address of the web page, or only its port. Addresses that other computers can reach "
    f"need a password.  [default: {PAGE}]",
)
@path_option("--page-password-file", help="File whose first line is the password of the page.")
@config_options(*NETWORK_KEYS)
@config_options(*ALARM_KEYS)
def command(
    config: Path | None, text: bool, as_json: bool, join: Path | None, **flags: Any
) -> None:
    """Show all machines of a cluster: which have an alarm, which are silent, and what to do.

    The command serves the list as a web page on this computer, until you press Ctrl-C. With secure
    aggregation or differential privacy, a device's alarms appear only after you have run `gossipfl
    disclose alarms` on it.

    This computer joins the cluster as a viewer. It does not train, and no device opens a port for
    it. If the cluster's signing key is on this computer, nothing else is needed. Otherwise the
    operator invites it:

    \b
    operator  gossipfl cluster invite --role viewer
    here      gossipfl watch --join INVITATION
    """
    from gossipfl.kernels.toolchain.executable import decline

    decline("a viewer does not train")
    from gossipfl.cli.output.fleet_list import print_fleet

    settings, operator = _load(config, flags, joins=join is not None)
    warn_of_replaced(config, flags)
    warn_of_unused(find_unused(evolve(settings, page=settings.page or PAGE)))
    once = text or as_json
    prepare_to_stay(prints_events=not once)
    view = ask_fleet(settings.state) if once else None
    if view is None:
        server = None if once else _make_server(settings)
        if (running := ask_viewer(settings.state, "page")) is not None:
            hint = (
                f"open {running['address']}" if running["address"] else "`--text` prints its list"
            )
            raise ConfigError(f"`gossipfl watch` already runs on this computer: {hint}")
        settings = evolve(settings, page=None, page_password_file=None)  # `server` has the page
        view = _watch(settings, operator, join, server)
    if view is not None:
        (print_json if as_json else print_fleet)(view)


def load_service(path: Path | None, flags: dict[str, Any]) -> NodeConfig:
    """The settings of a viewer that runs without its join file. Raises ConfigError."""
    settings, _ = _load(path, flags, joins=False)
    _make_server(settings)
    return settings


def _load(
    path: Path | None, flags: dict[str, Any], *, joins: bool
) -> "tuple[NodeConfig, Operator | None]":
    """The settings, and the cluster if its signing key is here. Raises ConfigError."""
    given = {key: value for key, value in flags.items() if value not in (None, ())}
    # The default state directory depends on the cluster, which the file can name.
    settings, watched = load_beside(Watched, KEYS, {"state": Path()}, path, given)
    check_addresses(given, path, settings)
    operator = None if joins else _find_operator(watched.cluster)
    state = watched.state or (watch_state(operator) if operator else expand(WATCH))
    return evolve(settings, state=state), operator


def _make_server(settings: NodeConfig) -> "PageServer":
    from gossipfl.monitoring.page.server import PageServer

    return PageServer(settings.page or PAGE, settings.page_password_file)


def _find_operator(cluster: str | None) -> "Operator | None":
    """The cluster whose signing key is here. None if there is none, and none is named."""
    from gossipfl.operator.directory import Operator
    from gossipfl.operator.places import find_cluster, is_abandoned, known_clusters

    if cluster is None and all(map(is_abandoned, known_clusters())):
        return None
    return Operator(find_cluster(cluster))


def _watch(
    settings: NodeConfig,
    operator: "Operator | None",
    join: Path | None,
    server: "PageServer | None",
) -> "FleetView | None":
    """Run a viewer with its page. Without a page, returns what the viewer shows."""
    import trio

    from gossipfl.fleet.shown_predictions import NOT_A_VIEWER
    from gossipfl.monitoring.own_page import guess_reporter
    from gossipfl.monitoring.page.fleet_routes import FleetRoutes
    from gossipfl.operator.viewer.inviting_viewer import ViewerInviter
    from gossipfl.operator.viewer.opening import ViewerDevice, admit_itself, run_viewer
    from gossipfl.operator.viewer.proposals import update_notice, watch_offers

    if join is not None:
        take_join(settings, join, role="viewer")
    elif operator is not None:
        admit_itself(settings.state, operator)
    device = ViewerDevice(settings, operator)
    inviter = None if operator is None or server is None else ViewerInviter(operator, device)
    device.custody = inviter
    found: FleetView | None = None

    async def use(viewer: "Viewer", steering: "Steering | None") -> None:
        nonlocal found
        if server is None:
            await viewer.try_all()
            if operator is not None and operator.draft is not None:
                await update_notice(operator, viewer)
            found = viewer.view()
            return
        if inviter is not None:
            inviter.viewer = viewer
        routes = FleetRoutes(
            viewer,
            server.token,
            steering,
            labelling=viewer.links.labelling,
            obey=viewer.obey,
            timeline=viewer.timeline,
        ).routes()
        async with trio.open_nursery() as nursery:
            note_guess = guess_reporter(viewer.context.observer)
            address = await nursery.start(server.serve, routes, note_guess)
            viewer.page = address
            if operator is not None:
                nursery.start_soon(watch_offers, operator, viewer)
            click.echo(f"{viewer.view().cluster}: {address}")
            if not viewer.context.credentials.certificate.is_viewer:
                click.echo(f"gossipfl: warning: {NOT_A_VIEWER}", err=True)

    trio.run(run_viewer, device, operator, use)
    return found
