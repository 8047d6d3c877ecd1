"""`gossipfl demo`."""

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from gossipfl.cli.options.shared import given_options, path_option
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.interrupts import treat_signals_as_ctrl_c
from gossipfl.cli.support.swarm_page import open_page
from gossipfl.cli.support.tolerant_output import tolerate_lost_readers

if TYPE_CHECKING:
    from gossipfl.lab.swarm.demo import WearablesReport
    from gossipfl.lab.swarm.page import SwarmPage
    from gossipfl.lab.swarm.thermostats import ThermostatsReport

ROOMS = "rooms"
PUMPS = "pumps"
CAMERAS = "cameras"
# The default if options are given. Scripts rely on it.
WITH_OPTIONS: Final = "wearables"
FREE_PORT: Final = "127.0.0.1:0"
SUBJECTS: Final = {
    ROOMS: "Two processes look after five simulated cold rooms. A fault is named in one room, and "
    "recognised in another.",
    PUMPS: "Five processes learn to tell the state of a pump. Each has the readings of one "
    "simulated pump.",
    CAMERAS: "Two processes watch a drawn gate each, in time-lapse. An open gate is named on one, "
    "and recognised on the other.",
    "wearables": "Eight processes learn to recognise exercises. Each has the real smartwatch "
    "recordings of one person.",
    "thermostats": "Ten processes learn to predict a thermostat. Each has the data of one "
    "simulated home.",
}


@click.command()
@click.argument("name", type=click.Choice(list(SUBJECTS)), required=False)
@click.option("--seed", type=int, default=0, show_default=True, help="Random seed of the demo.")
@path_option("--keep", help="Directory in which to keep the nodes' state and logs.")
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
def command(name: str | None, seed: int, keep: Path | None, as_json: bool) -> None:
    """See what several devices learn together. Processes on this computer play the devices.

    rooms: two devices monitor five cold rooms, whose readings come from a simulated PLC. You see
    the results here, and as charts on web pages. One room behaves unusually. The owner names an
    earlier fault in another room, and the first room's device then recognises that fault.
    Afterwards you can name a fault yourself.

    pumps: five water pumps learn from a column of labels. One pump clogs while you watch. Its own
    readings have no labels, but it recognises the fault because it has learnt from the others.

    cameras: two devices each watch a simulated gate. One is taught "gate open", and the other then
    recognises it by day and by night. This takes about a minute, and needs gossipfl[pictures].

    wearables: eight processes learn to recognise seven exercises. Each one has the smartwatch data
    of one person. A test on two other people compares learning alone, learning together, and
    training on all data in one place. This takes under a minute.

    thermostats: ten processes learn to predict the setpoint of a thermostat one hour ahead. Each
    one has two weeks of a simulated home, as recorded by Home Assistant. They are tested with the
    two weeks after.

    Each demo prints the address of its web page. If you run it in a terminal without options, the
    page stays available for ten minutes.

    Without arguments, it runs the demo "rooms". With options but no name, it runs "wearables". In a
    clone of the repository, the first run also compiles the numerical code, which takes 10 to 15
    seconds.
    """
    from rich.console import Console

    treat_signals_as_ctrl_c()
    tolerate_lost_readers()
    if name is None:
        name = WITH_OPTIONS if given_options() else ROOMS
    console = Console(stderr=True)
    console.print(SUBJECTS[name])
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as temporary:
        if name in (ROOMS, PUMPS, CAMERAS):
            from gossipfl.cli.demo_machines import show_machines

            show_machines(name, keep or Path(temporary), seed, as_json=as_json)
            return
        from gossipfl.lab.swarm.demo import TESTED_ON

        tested_on = TESTED_ON if name == "wearables" else ""
        may_stay = given_options() <= {"name"}  # a script can run several seeds in a terminal
        with open_page(None if as_json else FREE_PORT, tested_on, may_stay=may_stay) as page:
            _print(_run(name, keep or Path(temporary), seed, page), as_json=as_json)


def _print(report: "WearablesReport | ThermostatsReport", *, as_json: bool) -> None:
    if as_json:
        print_json(report)
    else:
        from gossipfl.cli.output.demo_reports import print_thermostats, print_wearables
        from gossipfl.lab.swarm.demo import WearablesReport

        if isinstance(report, WearablesReport):
            print_wearables(report)
        else:
            print_thermostats(report)
    if not report.proof.holds:
        raise click.ClickException(
            "a check failed: run the demo with --keep DIRECTORY to read the nodes' logs"
        )


def _run(
    name: str, directory: Path, seed: int, page: "SwarmPage | None"
) -> "WearablesReport | ThermostatsReport":
    if name == "thermostats":
        from gossipfl.lab.swarm.thermostats import run_thermostats

        return run_thermostats(directory, seed, page=page)
    from gossipfl.lab.swarm.demo import run_demo

    return run_demo(directory, seed, page)
