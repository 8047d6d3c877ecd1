"""`gossipfl seed`: coordinates nodes that have too few neighbours."""

from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.node import REST
from gossipfl.cli.options.fields import config_options, flags_of
from gossipfl.cli.support.running import CONFIG, EVENTS, JOIN, run_device, warn_of_replaced
from gossipfl.cli.support.sections import SectionedCommand
from gossipfl.node.seeding import NODE_KEYS, STATE, coordinator_opener, load_settings
from gossipfl.node.settings import check_addresses
from gossipfl.protocol.coordinator.settings import CoordinatorSettings

SECTIONS: Final = {
    "Usual options": ("join", "config", "state", "events", "listen", "peer", "mdns", "preset"),
    "Rounds and averaging": (
        *("quorum", "deadline_s", "cohort", "over_selection", "buffer", "rule", "optimizer"),
        *("learning_rate", "tau", "clip_norm", "staleness_max", "samples_max", "clients_max"),
    ),
    "Network": (
        *("advertise", "interface", "hints", "listen_web", "web_authority", "bytes_per_day"),
    ),
}


@click.command(cls=SectionedCommand, sections=SECTIONS, rest=REST)
@CONFIG
@JOIN
@EVENTS
@config_options(*NODE_KEYS, state=str(STATE))
@flags_of(CoordinatorSettings)
def command(config: Path | None, join: Path | None, events: str, **flags: Any) -> None:
    """Run a seed node: an optional server for a cluster.

    It introduces nodes to each other, sends new nodes the model, and averages the updates of nodes
    that have too few neighbours (FedAvg). It has no readings of its own.

    The seed runs until Ctrl-C or SIGTERM. After a restart it continues where it stopped, even
    after kill -9.

    \b
    operator  gossipfl cluster invite --role seed
    seed      gossipfl seed --join INVITATION
    nodes     gossipfl node --data readings.csv --peer ATTIC:7411
    """
    given = {key: value for key, value in flags.items() if value not in (None, ())}
    settings, coordination = load_settings(config, given)
    check_addresses(given, config, settings)
    warn_of_replaced(config, flags)
    run_device(
        settings,
        join,
        events,
        opener=coordinator_opener(coordination),
        links_max=coordination.clients_max,
    )
