"""`gossipfl swarm`."""

import tempfile
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

import attrs
import click
import trio

from gossipfl.adapters.spec import AppSpec
from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.headings import APP_SECTION, LEARNING_SECTIONS, START_SECTION
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.cli.support.interrupts import treat_signals_as_ctrl_c
from gossipfl.cli.support.swarm_page import open_page
from gossipfl.cli.support.tolerant_output import tolerate_lost_readers
from gossipfl.common.options import Within, switch
from gossipfl.common.paths import expand
from gossipfl.common.systems.processes import raise_file_limit
from gossipfl.common.toml import setting
from gossipfl.lab.spec import (
    PRIVATE_ROUNDS,
    ROUNDS,
    SELECTION,
    TOPOLOGY,
    PartitionSpec,
    share_or_file,
)
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN
from gossipfl.runtime.outfile import check_place, write_whole
from gossipfl.tasks.conflicts import check, features_of
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

if TYPE_CHECKING:
    from gossipfl.lab.studies.study import Study
    from gossipfl.lab.swarm.own_classes import OwnClasses
    from gossipfl.lab.swarm.record import Result
    from gossipfl.lab.swarm.work import Work

# The nodes read the file that starts their course up to 10 s after the start.
PRIVATE_SWARM_ROUNDS: Final = PRIVATE_ROUNDS + 60
# On a busy computer, apps start this far apart. With a learning rate that only averaging makes
# stable, the first node would meanwhile ruin its model alone, and the others would take it over.
APP_SETTLE_S: Final = 30
PRINTED: Final = Path("-")
SECTIONS: Final = {
    "Usual options": (
        *("data", "target", "model", "partition", "group", "test", "topology", "view", "rounds"),
        *("interval_s", "with_seed", "selection", "rule"),
    ),
    "Results": ("page", "baseline", "plot", "json", "report", "keep"),
    "Network and faults": ("churn", "network", "faults"),
    "Secure aggregation": ("secure_aggregation", "group_size"),
    **START_SECTION,
    **APP_SECTION,
    **LEARNING_SECTIONS,
}


@attrs.frozen(kw_only=True)
class SwarmOptions:
    """The options that concern neither the model nor its data."""

    topology: str | None = setting(
        None, f"{TOPOLOGY}  Default: each node keeps --view random links."
    )
    view: int = setting(4, "Number of links per node, without --topology.", Within(1, 64))
    rounds: int | None = setting(
        None,
        "Number of rounds of the slowest node after which the swarm stops. It stops earlier once "
        "the models stop improving, except with --privacy.  "
        f"[default: {ROUNDS}, the Flower project's, or {PRIVATE_SWARM_ROUNDS} with --privacy]",
        Within(1),
    )
    group_size: int | None = setting(
        None,
        "Number of nodes in a group of --secure-aggregation. Groups are larger if it does not "
        "divide the number of nodes.  [default: 4, or 3 to 5]",
        Within(SIZE_MIN, SIZE_MAX),
    )
    with_seed: bool = switch("Run a seed as well. The nodes exchange with it instead of gossiping.")
    selection: str | None = setting(None, SELECTION, metavar="NAME")
    rule: str | None = setting(
        None,
        "Aggregation rule: one of `gossipfl seed`, a plug-in's name, or FILE.py:Class. Nodes send "
        "whole models, and merge them by this rule. With --with-seed, the seed uses it instead of "
        "the mean, and needs --trust open.",
        metavar="NAME",
    )
    interval_s: float = setting(0.2, "Mean seconds between two rounds of a node.")
    keep: Path | None = setting(None, "Directory in which to keep the nodes' state and logs.")
    network: Literal["loopback", "namespaces"] = setting(
        "loopback",
        "Network between the nodes: loopback, or a network namespace per node with a switch "
        "between them (Linux, root).",
    )
    churn: float | Path = setting(
        0.0,
        "Share of the time for which each node is offline, for ten rounds on average. Or a CSV "
        "file with the online times: node (from 0), from_s, to_s.",
        metavar="SHARE|FILE",
        parse=share_or_file,
    )
    faults: Path | None = setting(None, "TOML file with faults and their times, as shown above.")
    json: Path | None = setting(
        None, "File for the result and the learning curve as JSON; - prints them."
    )
    report: Path | None = setting(None, "HTML file for a report with curves, faults and topology.")
    page: str | None = setting(
        None,
        "Port on this computer for the page of `gossipfl watch`, which shows the nodes learn. In a "
        "terminal, it stays for ten minutes after the run.",
        metavar="PORT",
    )
    baseline: str | None = setting(
        None,
        "Algorithms to simulate afterwards with the same parts of --data, the same churn and "
        "no faults: gossip, fedavg, alone, central, or others of `gossipfl simulate`.",
        metavar="NAME,...",
    )
    plot: Path | None = setting(
        None,
        "File, .png, .svg or .pdf, for a chart of accuracy, spread and an app's metrics over "
        "bytes and rounds. Needs gossipfl[plot].",
    )


@click.command(cls=SectionedAddressed, sections=SECTIONS, rest="Messages, trust and random seed")
@click.argument("nodes", type=click.IntRange(2, 200))
@takes(options=SwarmOptions, rows=PartitionSpec, spec=ModelSpec, cluster=ClusterSpec, app=AppSpec)
def command(
    nodes: int,
    options: SwarmOptions,
    rows: PartitionSpec,
    spec: ModelSpec,
    cluster: ClusterSpec,
    app: AppSpec,
) -> None:
    """Run a cluster of NODES node processes on this machine.

    The rows of one data file are divided among the nodes. Each node reads only its part.

    \b
    gossipfl swarm 8 --data watch --partition dirichlet:0.5 --hidden 32
    gossipfl swarm 6 --data readings.csv --target activity --topology ring
    gossipfl swarm 6 --data readings.csv --start trained.model --train head
    gossipfl swarm 8 --data watch --baseline fedavg,alone,central --plot curves.svg
    gossipfl swarm 8 --data watch --secure-aggregation
    gossipfl swarm 4 --flower quickstart.client_app:app --arrays quickstart.task:Net

    With an app, node i gets the settings partition-id=i and num-partitions=NODES, and evaluates
    its own model.

    --faults reads a file like this. Times are seconds after the start of the last node. The swarm
    runs at least until the last fault:

    \b
    [[events]]
    at_s = 10
    do = "kill"        # or pause, resume, restart; clock, with jump_s
    nodes = [0, "4-6"]

    \b
    [[events]]
    at_s = 20
    do = "cut"         # or heal; loss, with share; links or nodes instead of groups
    groups = [["0-3"], ["4-7"]]

    \b
    [[events]]
    at_s = 30
    do = "slow"        # on all links, unless links, nodes or groups are given
    delay_s = 0.1      # or jitter_s, bytes_per_s

    The faults cut, heal, slow and loss need --network namespaces.
    """
    treat_signals_as_ctrl_c()
    tolerate_lost_readers()
    raise_file_limit()
    from gossipfl.cluster.groups import divide
    from gossipfl.data.readers.edge_file import read_topology
    from gossipfl.lab.studies.outputs import check_plot
    from gossipfl.lab.swarm.absences import plan_churn
    from gossipfl.lab.swarm.comparison import Baselines
    from gossipfl.lab.swarm.namespaces import Namespaces
    from gossipfl.lab.swarm.network import Network
    from gossipfl.lab.swarm.own_classes import OwnClasses
    from gossipfl.lab.swarm.run import Convergence, run_swarm
    from gossipfl.lab.swarm.swarm import Swarm
    from gossipfl.lab.swarm.work import app_work, data_work
    from gossipfl.runtime.kernels import warm_kernels
    from gossipfl.transports.fault_scripts.script import QUIET, read_script

    # Mistakes are reported before anything takes time.
    own = OwnClasses.of(
        cluster.scheme, options.selection, None if options.with_seed else options.rule
    )
    for note in app.notes():  # first, because a note can explain a conflict
        click.echo(f"note: {note}", err=True)
    cluster = app.protect(cluster)
    rounds, app_flags = app.plan_swarm(options.rounds) if app.named else (options.rounds, [])
    _check_options(options, cluster, own)
    cluster = own.with_scheme(cluster)
    check({"swarm"} | (features_of(spec) & {"environment"}))
    size = options.group_size
    if cluster.secure_aggregation:
        divide(nodes, size)
    graph = read_topology(options.topology, spec.seed) if options.topology else None
    script = read_script(options.faults) if options.faults else QUIET
    script.check(nodes)
    plan = plan_churn(options.churn, nodes, options.interval_s, spec.seed)
    for place in (options.json, options.report):
        check_place(None if place == PRINTED else place)
    check_plot(options.plot)
    hosts = nodes + options.with_seed
    network = Network() if options.network == "loopback" else Namespaces(hosts, spec.seed)
    network.check(script)
    with (
        tempfile.TemporaryDirectory(prefix="gossipfl-") as temporary,
        open_page(options.page) as page,
    ):
        directory = expand(options.keep).resolve() if options.keep else Path(temporary)
        work = app_work(nodes, app, spec.seed, cluster, rows.given | spec.given | cluster.given)
        if work is None:
            work = data_work(nodes, rows, spec, cluster, directory / "parts")
        baselines = None
        if options.baseline:
            shape = options.topology or f"random:{min(options.view, nodes - 1)}"
            baselines = Baselines.of(work, options.baseline, shape, size, plan, own)
        if work.table:
            click.echo(work.table, err=True)
        click.echo(f"Model: {work.manifest.summary()}\nStarting the nodes.", err=True)
        warm_kernels(manifest=work.manifest)
        swarm = Swarm(
            directory,
            work.manifest,
            work.sources,
            network,
            group_size=size,
            is_temporary=not options.keep,
        )
        if options.with_seed or cluster.secure_aggregation:
            rule = options.rule or "mean"
            swarm.link_by_peers(view=options.view, with_seed=options.with_seed, rule=rule)
        elif options.topology is None or graph is None:
            swarm.link_by_mdns(view=options.view)
        elif graph.ids is None:
            swarm.link_by_named_topology(options.topology)
        else:
            swarm.link_by_topology(graph)
        is_private = work.manifest.promises_privacy  # it has a fixed number of steps
        rounds = rounds or (PRIVATE_SWARM_ROUNDS if is_private else ROUNDS)
        convergence = Convergence(rounds if is_private else rounds // 2, rounds)
        flags = ["--interval-s", str(options.interval_s), "--seed", str(spec.seed), *own.flags]
        if app.named:
            for member in swarm.members:  # a seed lacks these options
                member.arguments += ["--settle-s", str(APP_SETTLE_S), *app_flags]
        links = "groups" if cluster.secure_aggregation else options.topology or "random links"
        title = f"{nodes} nodes, {links}{' and a seed' if options.with_seed else ''}"
        result, views, _ = trio.run(
            run_swarm,
            swarm,
            work.scores,
            convergence,
            flags,
            title,
            trio.lowlevel.checkpoint,
            script,
            work.server,
            page,
            plan,
        )
        study = baselines.run(result) if baselines else None
        _write(result, work, study, options)
    if not any(view.status.job.rounds for view in views):
        reasons = "; ".join([*result.describe_groups(), *result.warnings])
        raise click.ClickException(f"no node has made a round. {reasons}".strip())
    if study is not None and study.failed:
        raise click.ClickException("; ".join(map(": ".join, study.failed.items())))


def _check_options(options: SwarmOptions, cluster: ClusterSpec, own: "OwnClasses") -> None:
    """Raises ConfigError for options that do not combine."""
    from gossipfl.protocol.coordinator.settings import CoordinatorSettings

    features = features_of(options, own.with_scheme(cluster)) - {"rule", "selection"}
    features |= own.features
    if options.with_seed:
        features.add("swarm seed")
    seed_rule = options.rule if options.with_seed and options.rule else "mean"
    if seed_rule != "mean":
        features.add("robust rule")
    check(features)
    CoordinatorSettings(rule=seed_rule).check_trust(cluster.trust)


def _write(result: "Result", work: "Work", study: "Study | None", options: SwarmOptions) -> None:
    """Write the requested files and print the result.  study: the baselines."""
    from gossipfl.lab.studies import plot, tables
    from gossipfl.lab.studies.origin import describe_origin
    from gossipfl.lab.swarm.comparison import as_json, beside
    from gossipfl.lab.swarm.metrics import metric_lines, server_lines
    from gossipfl.lab.swarm.report import as_html
    from gossipfl.lab.swarm.swarm_history import history_by_rounds, swarm_history

    history = swarm_history(result, work.manifest)
    runs = beside(history, study)
    if options.report is not None:
        page = as_html(result, work.evaluated, tables.final_scores(runs) if study else ())
        write_whole(options.report, lambda path: path.write_text(page, "utf-8"))
    if options.json is not None and options.json != PRINTED:
        text = as_json(result, study) + "\n"
        write_whole(options.json, lambda path: path.write_text(text, "utf-8"))
    if options.plot is not None:
        drawn = beside(history_by_rounds(result), study) if result.history else runs
        lines = {name: [run] for name, run in drawn.items()}
        origin = study.origin if study else describe_origin(())
        write_whole(options.plot, lambda path: plot.save(plot.draw_histories(lines), origin, path))
    if options.json == PRINTED:
        click.echo(as_json(result, study))
        return
    sent = sum(result.sent_bytes) / len(result.sent_bytes)
    size = result.model_bytes
    click.echo(tables.learning_curve(history) + result.quality(work.evaluated))
    click.echo(f"rounds: {min(result.rounds)} to {max(result.rounds)}")
    click.echo(
        f"sent per node: {sent / 1000:.1f} kB, {sent / size:.2f} of the model's {size:,} bytes"
    )
    scores = *metric_lines(result), *server_lines(result)
    for line in (*result.describe_groups(), *scores, *result.warnings):
        click.echo(line)
    if study is not None:
        click.echo("\n".join(["", tables.compare_ends(runs).rstrip(), *tables.warnings_of(study)]))
