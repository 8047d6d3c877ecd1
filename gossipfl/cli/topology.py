"""`gossipfl topology`: shows, compares and draws topologies."""

import io
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal

import click
from attrs import frozen

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.shared import path_option, together
from gossipfl.cli.support.lazy import Group
from gossipfl.common.options import Within
from gossipfl.common.toml import setting
from gossipfl.errors import ConfigError
from gossipfl.topologies.members import members_for
from gossipfl.topologies.mixing import Mixing
from gossipfl.topologies.summary import FAILURES, Summary, summarise

NODES_MAX: Final = 2000
FLOAT_BYTES: Final = 4


@frozen(kw_only=True)
class Mesh:
    """The options that make a graph of a topology."""

    nodes: int | None = setting(
        None, "Number of nodes.  [default: 16, or the number in an edge list]", Within(1, NODES_MAX)
    )
    seed: int = setting(0, "Random seed of the topology.", Within(0))
    mixing: Literal["own", "metropolis", "uniform"] = setting(
        "own", "Weights of the neighbours' models.  own: those of the topology."
    )


_CSV = click.option("--csv", "as_csv", is_flag=True, help="Print comma-separated values.")


_measure_options = together(
    click.option(
        "--tolerance",
        type=click.FloatRange(0, 1, min_open=True, max_open=True),
        default=1e-6,
        show_default=True,
        help="Share of the variance between nodes that may remain in consensus.",
    ),
    click.option(
        "--parameters",
        type=click.IntRange(1),
        help="Number of parameters of a model, to show the bytes until consensus as well.",
    ),
    _CSV,
    takes(mesh=Mesh),
)


@click.group(cls=Group)
def command() -> None:
    """Show and compare topologies.

    A topology defines which nodes exchange models. `swarm` and `simulate` take its name as
    --topology.

    \b
    gossipfl topology list
    gossipfl topology compare ring torus random:4 base:2 --nodes 96
    gossipfl topology draw small-world:6:0.1 --nodes 60 --output mesh.svg

    NAME is a name from `gossipfl topology list`, with its numbers after colons, or edges:FILE.
    """


@command.command("list")
def list_names() -> None:
    """List all topologies with their parameters."""
    from gossipfl.topologies.named import EDGES, KINDS

    rows = [[kind.usage(name), kind.summary] for name, kind in KINDS.items()]
    rows.append([f"{EDGES}FILE", "a graph from a file: .csv, .json or .graphml"])
    _show(("name", "neighbours of a node"), rows, as_csv=False)


@command.command()
@click.argument("name")
@takes(mesh=Mesh)
@click.option("--epoch", type=click.IntRange(0), default=0, help="Round of a schedule to show.")
@_CSV
def show(name: str, epoch: int, as_csv: bool, mesh: Mesh) -> None:
    """Show the neighbours of each node in one round, with their weights.

    --csv prints one link per line. `edges:FILE` can read the first two columns.
    """
    mixing, ids = _mixing(name, mesh)
    rows = mixing.rows(epoch)
    if as_csv:
        links = [[ids[j], ids[i], f"{w:g}"] for i, row in enumerate(rows) for j, w in row.items()]
        _show(("source", "target", "weight"), links, as_csv=True)
        return
    lines = []
    for own, row in zip(ids, rows, strict=True):
        taken = "  ".join(f"{ids[j]} ({weight:.3f})" for j, weight in row.items())
        lines.append([own, f"{1 - sum(row.values()):.3f}", taken])
    _show(("node", "keeps", "takes"), lines, as_csv=False)


@command.command()
@click.argument("name")
@_measure_options
def analyse(name: str, tolerance: float, parameters: int | None, as_csv: bool, mesh: Mesh) -> None:
    """Show all measures of one topology."""

    mixing, _ = _mixing(name, mesh)
    _show(("measure", name), _lines(summarise(mixing, tolerance), tolerance, parameters), as_csv)


@command.command()
@click.argument("names", nargs=-1)
@_measure_options
def compare(
    names: tuple[str, ...], tolerance: float, parameters: int | None, as_csv: bool, mesh: Mesh
) -> None:
    """Compare topologies, one per line. Without NAMES, all are shown.

    \b
    peers          number of neighbours of a node
    sends          models that a node sends in a round
    hears all      rounds until news of one node has reached all others (diameter)
    gap            spectral gap; higher: models mix faster
    rounds         until all nodes have nearly the same model (see --tolerance)
    models sent    by each node until then
    resistance     mean effective resistance; lower: more ways between two nodes
    30 % fail      share of the other nodes that stay connected if 30 % fail at random
    30 % aimed at  the same if those with the most links fail
    """
    from gossipfl.topologies.named import KINDS

    rows: list[list[str]] = []
    for name in names or KINDS:
        cells = _cells(summarise(_mixing(name, mesh)[0], tolerance), parameters)
        rows.append([name, *cells.values()])
    _show(("topology", *cells), rows, as_csv)


@command.command()
@click.argument("name")
@takes(mesh=Mesh)
@path_option("--output", required=True, help="Picture to write, .svg or .png.")
def draw(name: str, output: Path, mesh: Mesh) -> None:
    """Draw a topology. For a schedule, each round is drawn, up to twelve.

    .png needs pip install 'gossipfl[plot]'.
    """
    from gossipfl.lab.plots.meshes import draw_topology
    from gossipfl.lab.plots.picture import write

    mixing, ids = _mixing(name, mesh)
    write(draw_topology(name, mixing, ids), output)
    click.echo(f"wrote {output}", err=True)


def _mixing(name: str, mesh: Mesh) -> tuple[Mixing, list[str]]:
    """The mixing of the topology, and the labels of its nodes."""
    from gossipfl.data.readers.edge_file import read_topology

    topology = read_topology(name, mesh.seed)
    nodes = mesh.nodes or (len(topology.ids) if topology.ids else 16)
    if nodes > NODES_MAX:
        raise ConfigError(f"{name} has {nodes} nodes; at most {NODES_MAX} are looked at")
    members = members_for(topology, nodes)
    labels = [str(int(id)) if id.isdigit() else id for id in members]
    return Mixing(topology, members, mesh.mixing), labels


def _cells(found: Summary, parameters: int | None) -> dict[str, str]:
    """By their headings."""
    sent = {"kB sent": f"{found.sent * parameters * FLOAT_BYTES / 1000:.0f}"} if parameters else {}
    return {
        "period": str(found.period or "never"),
        "peers": "-".join(map(str, sorted({found.peers_min, found.peers_max}))),
        "sends": f"{found.sends_mean:.2f}",
        "hears all": f"{found.hears_all:.0f}",
        "gap": f"{found.gap:.4f}",
        "rounds": f"{found.rounds:.0f}",
        "models sent": f"{found.sent:.0f}",
        **sent,
        "resistance": f"{found.resistance:.3g}",
        "30 % fail": f"{found.random[1]:.0%}",
        "30 % aimed at": f"{found.targeted[1]:.0%}",
    }


def _lines(found: Summary, tolerance: float, parameters: int | None) -> list[tuple[str, str]]:

    lines = [
        ("nodes", str(found.nodes)),
        ("rounds until the schedule repeats", str(found.period or "never")),
        ("peers of a node: least", str(found.peers_min)),
        ("peers of a node: mean", f"{found.peers_mean:.2f}"),
        ("peers of a node: most", str(found.peers_max)),
        ("models a node sends in a round: mean", f"{found.sends_mean:.2f}"),
        ("models a node sends in a round: most", str(found.sends_max)),
        ("rounds until all have heard of all (diameter)", f"{found.hears_all:.0f}"),
        ("spectral gap of a round", f"{found.gap:.6f}"),
        (f"rounds to consensus ({tolerance:g} of the variance)", f"{found.rounds:.0f}"),
        ("models that a node has sent until then", f"{found.sent:.1f}"),
    ]
    if parameters is not None:
        sent = found.sent * parameters * FLOAT_BYTES / 1000
        lines.append((f"kB until then, {parameters} parameters", f"{sent:.1f}"))
    lines.append(("mean effective resistance", f"{found.resistance:.4g}"))
    for kind, shares in (("at random", found.random), ("with most links", found.targeted)):
        for failing, left in zip(FAILURES, shares, strict=True):
            lines.append((f"still connected after {failing:.0%} fail {kind}", f"{left:.1%}"))
    return lines


def _show(head: Sequence[str], rows: Sequence[Sequence[str]], as_csv: bool) -> None:
    """Print a table as text or as CSV."""
    if as_csv:
        from gossipfl.data.cells.spreadsheets import write_rows

        text = io.StringIO()
        write_rows(text, [head, *rows])
        click.echo(text.getvalue(), nl=False)
        return
    from gossipfl.cli.output.terminal import make_console, make_table

    shown = make_table(head) if len(head) <= 3 else make_table(head[:1], head[1:])
    for row in rows:
        shown.add_row(*row)
    console = make_console(width=200, highlight=False)
    with console.capture() as capture:
        console.print(shown)
    click.echo("\n".join(line.rstrip() for line in capture.get().splitlines()))
