"""Prints what a demonstration has measured: its proof, its cost, a chart, and the conclusion."""

from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import fmean
from typing import TYPE_CHECKING, Final

from attrs import frozen
from rich.console import Console
from rich.text import Text

from gossipfl.cli.output.terminal import make_console

if TYPE_CHECKING:
    from gossipfl.lab.swarm.demo import ProvenRun, WearablesReport
    from gossipfl.lab.swarm.thermostats import ThermostatsReport

# Columns of the terminal: for the name of a bar, for all its texts, and for the bar itself.
NAME_WIDTH: Final = 10
TEXTS_WIDTH: Final = 21
BAR_WIDTH: Final = 58


@frozen
class Bar:
    """scores: of each device. The bar shows their mean.  style: see rich."""

    name: str
    meaning: str
    scores: Sequence[float]
    style: str


def print_wearables(report: "WearablesReport") -> None:
    console = make_console(highlight=False)
    _print_run(console, report)
    console.print("\nAccuracy on two people whose data no process has seen", style="bold")
    console.print("  For its own wearer, a watch is almost always right alone.\n")
    bars = (
        Bar("alone", "a node with only one person's data", report.lone, "yellow"),
        Bar("together", "each node's answers, tuned to its wearer", report.own, "green"),
        Bar("shared", "the model that the nodes gossip", report.mesh, "green"),
        Bar("pooled", "all data in one place", (report.pooled,), "blue"),
    )
    _print_chart(console, bars, 1.0, "{:.1%}".format)
    change = describe_change(fmean(report.lone), fmean(report.own), "{:.1%}".format)
    _conclude(
        console,
        report,
        f"the nodes' accuracy on new people {change}, and their shared model reached "
        f"{fmean(report.mesh):.1%}, against {report.pooled:.1%} with all data in one place",
    )


def print_thermostats(report: "ThermostatsReport") -> None:
    console = make_console(highlight=False)
    _print_run(console, report)
    heading = "Error of the setpoint one hour ahead, in two weeks that no home trained on"
    console.print(f"\n{heading}", style="bold")
    console.print("  Shorter is better. All homes are simulated.\n")
    bars = (
        Bar("no model", "the setpoint stays as it is", report.stays, "dim"),
        Bar("alone", "a node with only its home's data", report.lone, "yellow"),
        Bar("together", "each node's answers", report.mesh, "green"),
        Bar("pooled", "one model for all homes", report.pooled, "blue"),
    )
    _print_chart(console, bars, max(fmean(bar.scores) for bar in bars), "{:.2f} °C".format)
    change = describe_change(fmean(report.lone), fmean(report.mesh), "{:.2f} °C".format)
    _conclude(console, report, f"the error of these simulated homes {change}")


def describe_change(alone: float, together: float, write: Callable[[float], str]) -> str:
    """Such as "rose from 71% alone to 88% together". Figures that are written alike are equal."""
    if write(alone) == write(together):
        return f"was {write(alone)} both alone and together"
    verb = "rose" if together > alone else "fell"
    return f"{verb} from {write(alone)} alone to {write(together)} together"


def _print_run(console: Console, run: "ProvenRun") -> None:
    proof = run.proof
    disjoint = "no two opened the same file" if proof.files_are_disjoint else "FILES OVERLAP"
    encrypted = "all encrypted" if proof.links_are_encrypted else "NOT ALL ENCRYPTED"
    console.print("\nProof", style="bold")
    console.print(f"  {len(proof.files)} processes. According to their event logs, {disjoint}:")
    for name, path in sorted(proof.files.items()):
        console.print(f"    {name}  {Path(path).name}")
    if proof.outsiders:
        console.print(f"  OTHERS TOOK PART: {', '.join(proof.outsiders)}")
    else:
        console.print("  No server took part: each link joined two of these processes.")
    links = (proof.links + 1) // 2  # both ends log a link
    console.print(f"  {links} links were opened, {encrypted}: {', '.join(proof.ciphers)}")
    console.print(
        f"  A client without the cluster key connected to {proof.doors} nodes and received "
        f"{proof.stranger_bytes} bytes."
    )
    for engine, count in Counter(run.engines).items():
        console.print(f"  {count} processes trained with {engine.describe()}.")
    sent = fmean(run.sent_bytes)
    console.print(
        f"\nCost of {run.mesh_s:.0f} s, with {run.rounds} rounds on the fastest node", style="bold"
    )
    console.print(
        f"  sent by each process    {sent / 1000:.1f} kB, or {sent / run.model_bytes:.1f} times "
        f"the model's {run.model_bytes / 1000:.1f} kB\n"
        f"  memory of each process  {run.memory_bytes / 1e6:.0f} MB"
    )


def _print_chart(
    console: Console, bars: Sequence[Bar], full: float, write: Callable[[float], str]
) -> None:
    """All bars begin at 0.  full: the score of a bar that fills its track."""
    width = max(1, min(BAR_WIDTH, console.width - TEXTS_WIDTH))
    block, track = ("#", ".") if console.options.ascii_only else ("█", "·")
    for bar in bars:
        mean = fmean(bar.scores)
        length = round(width * mean / full)
        line = Text(f"  {bar.name:<{NAME_WIDTH}}")
        line.append(block * length, bar.style)
        line.append(track * (width - length), "dim")
        line.append(f" {write(mean)}", "bold")
        console.print(line)
        meaning = bar.meaning
        if len(bar.scores) > 1:
            meaning += f" ({write(min(bar.scores))} to {write(max(bar.scores))})"
        console.print(f"  {'':<{NAME_WIDTH}}{meaning}", style="dim")


def _conclude(console: Console, run: "ProvenRun", finding: str) -> None:
    """A run whose proof fails allows no conclusion."""
    if run.proof.holds:
        sent_kb = fmean(run.sent_bytes) / 1000
        sentence = f"With no server and {sent_kb:.0f} kB sent per node, {finding}."
        console.print(f"\n{sentence}", style="bold")
