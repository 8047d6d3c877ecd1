"""`gossipfl node`: runs the node on this device."""

from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.fields import FORMAT_SECTION, config_options
from gossipfl.cli.options.shared import given_options
from gossipfl.cli.support.node_settings import load_node, uses_saved
from gossipfl.cli.support.running import CONFIG, EVENTS, JOIN, run_device
from gossipfl.cli.support.sections import SectionedCommand
from gossipfl.config import CLASS_KEYS, KEYS, NodeConfig

SECTIONS: Final = {
    "Usual options": (
        *("join", "data", "target", "machine", "alarm", "page", "save", "config", "state"),
        *("privacy", "secure_aggregation", "peer", "preset"),
    ),
    "A new cluster (more in `gossipfl cluster define`)": ("anomalies", "ahead", "hidden"),
    "Rounds and log": ("interval_s", "train_when", "events"),
    **FORMAT_SECTION,
    "Readings and evaluation": (
        *("without", "validation", "rows_max", "newest_rows", "own_offsets", "folder_interval_s"),
        *("drift_warning", "stop_after", "rounds"),
        *("row_s", "checkpoint_interval_s", "seed"),
    ),
    "Apps of other frameworks, instead of --data": (
        *("flower", "numpy_client", "sklearn", "torch", "run_config", "node_config"),
    ),
    "Reinforcement learning, instead of --data": ("environment", "explore", "step_timeout_s"),
    "Predictions and alarms": (
        *("sure", "alarm_url", "alarm_command", "alarm_hide_values", "silence"),
    ),
    "Delivery of alarms": (
        *("alarm_repeat_interval", "alarm_quiet_hours", "alarm_group_wait", "alarm_receiver"),
    ),
    "Anomaly detection": ("false_events", "role"),
    "Protection of the rows": ("require", "allow_downgrade", "unused_rows"),
    "Web page": ("page_password_file", "page_url", "pictures_mb", "hide_predictions"),
    "Network": (
        *("listen", "mdns"),
        *("advertise", "interface", "hints", "listen_web", "web_authority", "view", "view_max"),
        *("topology", "bytes_per_day", "max_message_bytes"),
    ),
    "Home Assistant and MQTT": (
        *("mqtt", "mqtt_user", "mqtt_password_file", "mqtt_authority", "mqtt_plain"),
    ),
    "Own gossip algorithms": CLASS_KEYS,
    "Seed nodes": ("prefer_seed", "fallback_below", "fallback_after_s", "fallback_return_s"),
}
REST: Final = "Timing and limits"
# Options of `train` and `data show` that belong to the cluster's definition.
ABSENT: Final = {
    flag: f"start the node without it, and then run `gossipfl cluster define {flag} ...`"
    for flag in (
        *("--use-column", "--increase", "--kind", "--fill", "--clock", "--every", "--predict"),
        *("--window", "--stride", "--horizon"),
    )
}


@click.command(
    cls=SectionedCommand,
    sections=SECTIONS,
    rest=REST,
    absent=ABSENT,
    # Installed systemd units of release 0.11 and earlier can contain --no-own-offsets.
    context_settings={"token_normalize_func": lambda x: x.replace("own-offsets", "own-models")},
    short_help="Run a node, which trains on this device's readings.",
)
@CONFIG
@JOIN
@EVENTS
@click.option(
    "--save",
    is_flag=True,
    help="Save these flags, so that later starts and the service need none. They are stored in "
    "the state directory, with secrets in a private file. A running node applies --columns, "
    "--labels and --unit at once.",
)
@config_options(*KEYS)
def command(config: Path | None, join: Path | None, events: str, save: bool, **flags: Any) -> None:
    """Train with this device's readings, together with the rest of the cluster.

    The node runs until Ctrl-C or SIGTERM. After a restart it continues where it stopped, even after
    kill -9.

    \b
    First device:  gossipfl node --data readings.csv --target state --save
    Others:        gossipfl node --join INVITATION --data readings.csv --save
    Live sensors:  gossipfl node --data mqtt://pi --save
    Afterwards:    gossipfl node
    Watch it:      gossipfl status
    """
    if not (save or uses_saved(config, **flags)):
        run_device(load_node(config, flags), join, events)
        return
    from gossipfl.cli.support.saved_start import read_start
    from gossipfl.node.saved_settings.writing import check_savable

    start = read_start(config, flags).without_former_task(joins=join is not None)
    if join is None:
        start = start.after_leaving()
    chosen_events = events if "events" in given_options() else start.saved.events

    def after_join() -> NodeConfig:
        nonlocal start
        start = start.after_leaving()
        return start.settings

    def on_open() -> None:
        if save:
            start.save(chosen_events)

    if save:
        check_savable(start.settings)
        if join is None and start.is_answer():
            on_open()
            start.send_answer()
            return
    run_device(start.settings, join, chosen_events or events, on_open, after_join if join else None)
