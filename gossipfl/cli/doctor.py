"""`gossipfl doctor`: finds problems that would affect a node on this device."""

import sys
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click
import trio

from gossipfl.cli.options.fields import config_options
from gossipfl.cli.options.sensors import SECONDS
from gossipfl.cli.options.shared import path_option
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.node_settings import load_node
from gossipfl.config import FORMAT_KEYS

if TYPE_CHECKING:
    from gossipfl.node.checks.finding import Finding

_COLOURS: Final = {"ok": "green", "warning": "yellow", "failed": "red"}


@click.command()
@path_option("--config", help="TOML file with the node's settings. Default: its saved ones.")
@click.option("--json", "as_json", is_flag=True, help="Print the results as JSON.")
@click.option(
    "--for",
    "seconds",
    type=SECONDS,
    default=5,
    show_default=True,
    help="Seconds to listen to the addresses of --data.",
)
@config_options("data", "machine", "state", "listen", "interface", "mdns", "peer", "web_authority")
@config_options("train_when", *FORMAT_KEYS)
def command(config: Path | None, as_json: bool, seconds: float, **flags: Any) -> None:
    """Check whether a node can run on this device.

    The command prints a remedy for each problem. It changes nothing, so it is safe while a node
    runs. The exit status is 1 if a check fails.
    """
    settings = load_node(config, flags)

    from gossipfl.node.checks.doctor import examine

    findings = trio.run(examine, settings, time.time(), seconds)
    (print_json if as_json else _print)(findings)
    if any(finding.verdict == "failed" for finding in findings):
        sys.exit(1)


def _print(findings: "list[Finding]") -> None:
    for finding in findings:
        mark = click.style(f"{finding.verdict:<8}", fg=_COLOURS[finding.verdict])
        remedy = f": {finding.remedy}" if finding.remedy else ""
        click.echo(f"{mark} {finding.check:<12} {finding.text}{remedy}")
    verdicts = {finding.verdict for finding in findings}
    if "failed" in verdicts:
        click.echo("\nA node cannot work here until you have solved what failed.")
    else:
        click.echo("\nA node can run here." + " Read the warnings." * ("warning" in verdicts))
