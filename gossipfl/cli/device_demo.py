"""`gossipfl device demo`."""

import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from gossipfl.cli.options.shared import one_file, path_option
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.support.addressed import Addressed
from gossipfl.cli.support.interrupts import treat_signals_as_ctrl_c
from gossipfl.cli.support.tolerant_output import tolerate_lost_readers
from gossipfl.common.systems import refuse_on_windows

if TYPE_CHECKING:
    from rich.table import Table

    from gossipfl.lab.swarm.microcontrollers import DeviceView, MicrocontrollersReport

# Characters of the bar for an error that equals that of "the same as now".
BAR = 36
KINDS = {
    "c": "the C library, compiled for this computer",
    "micropython": "the MicroPython package, in MicroPython's Unix port",
    "python": "the MicroPython package, in Python",
}


@click.command("demo", cls=Addressed)
@path_option(
    "--data",
    multiple=True,
    callback=one_file,
    help="Data file whose rows the devices learn from. Needs --target.",
)
@click.option("--target", help="Column of that file to predict.")
@click.option(
    "--forecast",
    is_flag=True,
    help="Predict --target an hour ahead from its own past. The file needs dates and times.",
)
@click.option(
    "--device",
    "kind",
    type=click.Choice(list(KINDS)),
    help="Program of the devices. Without it, the C library if there is a compiler.",
)
@click.option("--seed", type=int, default=0, show_default=True, help="Random seed of the demo.")
@path_option("--keep", help="Directory in which to keep the state and logs of all processes.")
@click.option("--json", "as_json", is_flag=True, help="Print the report as JSON.")
def demo(
    data: Path | None,
    target: str | None,
    forecast: bool,
    kind: str | None,
    seed: int,
    keep: Path | None,
    as_json: bool,
) -> None:
    """Let three emulated microcontrollers learn, without a board.

    Starts a node, a gateway and three devices on this computer. Each device has the smartwatch
    readings of one person, and learns to recognise seven exercises. It tests its model on two
    persons whose readings no device has. Takes about a minute.

    With --data, the devices and the node share the rows of your own file instead, except for a
    fifth, on which each device tests its model. The target can be a class or a number.

    \b
    gossipfl device demo --data readings.csv --target activity
    gossipfl device demo --data room.csv --target temperature --forecast
    """
    refuse_on_windows("`gossipfl device demo`")
    from rich.console import Console
    from rich.markup import escape

    from gossipfl.lab.swarm.liveview import LiveTable
    from gossipfl.lab.swarm.microcontrollers import available_kind, run_microcontrollers

    if (data is None) != (target is None):
        raise click.UsageError("--data and --target belong together: name the file and its column")
    own = None if data is None or target is None else (data, target)
    treat_signals_as_ctrl_c()
    tolerate_lost_readers()
    if forecast:
        if own is None or (kind or available_kind()) != "c":
            raise click.UsageError(
                "--forecast needs --data, --target, and the C library with a compiler"
            )
        _forecast(*own, seed, keep, as_json=as_json)
        return
    kind = kind or available_kind()
    log = Console(stderr=True, highlight=False)
    log.print(f"Each device is a process with {KINDS[kind]}.")
    log.print("Compiling the firmware, and on the first start also the numerical code ...")
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as temporary, LiveTable(log) as live:
        report = run_microcontrollers(
            (keep or Path(temporary)).resolve(),
            kind,
            seed,
            lambda devices: live.update(_table(devices), _summary(devices)),
            own=own,
        )
    if as_json:
        print_json(report)
    else:
        console = Console(highlight=False)
        judged = "rows" if own else "two persons whose readings"
        measure = "Accuracy"
        computer = _percent(report.computer)
        if report.unit is not None:
            measure = "Root mean squared error" + f" in {report.unit}" * bool(report.unit)
            computer = _number(report.computer)
        console.print(f"\n[bold]{escape(measure)} on {judged} no device has[/]")
        console.print(_table(report.devices, report.alone))
        console.print(
            "\nbefore: the model that the device got first. alone: what it learns without the "
            f"others.\nThe computer's node has {computer}. The model has "
            f"{report.model_bytes:,} bytes.\nEach device was a process with {KINDS[report.kind]}."
        )
    if not report.has_learnt:
        raise click.ClickException(
            "not every device has learnt: run the demo with --keep DIRECTORY to read the logs"
        )
    if not as_json:
        click.echo(f"\n{_conclude(report)}")


def _conclude(report: "MicrocontrollersReport") -> str:
    from statistics import fmean

    from gossipfl.cli.output.demo_reports import describe_change

    measure, write = ("accuracy", _percent) if report.unit is None else ("error", _number)
    scores = (device.accuracy if report.unit is None else device.error for device in report.devices)
    together = fmean(score for score in scores if score is not None)
    return f"The devices' mean {measure} {describe_change(fmean(report.alone), together, write)}."


def _forecast(data: Path, target: str, seed: int, keep: Path | None, *, as_json: bool) -> None:
    from gossipfl.lab.swarm.chip_forecasts import Point, read_replay, run_forecasts

    def show(point: Point) -> None:
        share = point.error / point.naive_error
        bar = "#" * min(round(BAR * share), 3 * BAR // 2)
        numbers = f"{point.rounds:5} {point.error:9.3g} {point.naive_error:12.3g} {share:6.0%}"
        click.echo(f"{numbers}  {bar}", err=as_json)

    replay = read_replay(data, target)
    click.echo(
        f"Three processes with {KINDS['c']}, predict {replay.forecast.describe()}.\n"
        f"Each replays {replay.days:.0f} other days. Only models and errors reach the gateway.\n",
        err=True,
    )
    for warning in replay.warnings:
        click.echo(f"Warning: {warning}\n", err=True)
    click.echo(f"round {'error':>9} {'same as now':>12} {'share':>6}", err=as_json)
    with tempfile.TemporaryDirectory(prefix="gossipfl-") as temporary:
        curve = run_forecasts((keep or Path(temporary)).resolve(), replay, seed, show)
    if as_json:
        print_json({"forecast": replay.forecast, "curve": curve, "warnings": replay.warnings})
    else:
        click.echo("\nErrors are root mean squared errors over about the last day of each chip.")
        click.echo(_conclude_forecast(curve[-1].error / curve[-1].naive_error))


def _conclude_forecast(share: float) -> str:
    """share: the chips' last error, divided by that of "same as now"."""
    verdict = "predict better" if round(share, 2) < 1 else "predict no better"
    return f'In the end, the chips {verdict} than "same as now", with {share:.0%} of its error.'


def _summary(devices: "Sequence[DeviceView]") -> str:
    return "; ".join(
        f"{each.name} {_scores(each)[-1]} after {each.exchanges} exchanges" for each in devices
    )


def _table(devices: "Sequence[DeviceView]", alone: Sequence[float] = ()) -> "Table":
    from rich.box import SIMPLE_HEAD
    from rich.table import Column, Table

    headings = ["rows", "exchanges", "before", *["alone"] * bool(alone), "now", "sent", "memory"]
    numbers = (Column(each, justify="right") for each in headings)
    table = Table("device", *numbers, box=SIMPLE_HEAD, show_edge=False, padding=(0, 1))
    for number, each in enumerate(devices):
        table.add_row(
            each.name,
            str(each.rows),
            str(each.exchanges),
            *_scores(each, *alone[number : number + 1]),
            f"{each.sent_bytes / 1000:.1f} kB",
            f"{each.memory_bytes / 1000:.1f} kB",
        )
    return table


def _scores(device: "DeviceView", *between: float) -> list[str]:
    """The device's first and present accuracy or error, and others between them."""
    if device.error is None:
        return [*map(_percent, (device.before, *between, device.accuracy))]
    return [*map(_number, (device.error_before, *between, device.error))]


def _number(error: float | None) -> str:
    return "-" if error is None else f"{error:.3g}"


def _percent(share: float | None) -> str:
    return "-" if share is None else f"{share:.0%}"
