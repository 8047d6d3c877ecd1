"""`gossipfl simulate`."""

import math
import sys
from pathlib import Path
from typing import Any, Final

import click
from attrs import evolve

from gossipfl.adapters.spec import APPS
from gossipfl.cli.options.fields import flags_of
from gossipfl.cli.options.headings import LEARNING_SECTIONS, START_SECTION
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.cli.support.sections import USUAL
from gossipfl.common.class_files import split_class_file
from gossipfl.common.options import flag_of, keyword_of, options_of, read_options, read_value
from gossipfl.errors import ConfigError
from gossipfl.lab.simulation.scenario import Conditions
from gossipfl.lab.spec import NODES_MAX, PartitionSpec, SimulationSpec

SECTIONS: Final = {
    USUAL: (
        *("data", "target", "partition", "topology", "baseline", "rounds", "churn", "loss"),
        *("seeds", "sweep", "plot"),
    ),
    "Data and model": ("model", "group", "test", "held_back"),
    "Runs": ("selection", "rule", "seed", "workers", "ray", "resume"),
    "Nodes": (
        *("renew_s", "repair_s", "mixing", "interval_s", "resend_s", "speed_spread", "away_s"),
        *("faults", "own_validation", "attack", "attackers", "group_size"),
    ),
    "Links": (*options_of(Conditions), "bytes_per_day", "max_message_bytes"),
    "Results": ("evaluate_every", "reach", "output", "json", "parquet", "latex"),
    **START_SECTION,
    **LEARNING_SECTIONS,
}
REST: Final = "Messages and trust"
# These concern the rows, which all runs share. --seeds varies the random seed.
FIXED: Final = ("seed", "data", "test", "group", "held_back")
FILE: Final = click.Path(path_type=Path, dir_okay=False)

ABSENT: Final = dict.fromkeys(
    map(flag_of, APPS), "an app needs real processes: use `gossipfl swarm`"
)


@click.command(cls=SectionedAddressed, sections=SECTIONS, rest=REST, absent=ABSENT)
@click.argument("nodes", type=click.IntRange(1, NODES_MAX), required=False)
@click.option(
    "--seeds",
    type=click.IntRange(1),
    default=1,
    help="Number of runs, with successive random seeds from --seed.",
)
@click.option(
    "--sweep",
    multiple=True,
    metavar="FLAG=VALUE,...",
    help="Option with several values, as in keep-ratio=0.01,0.02, and one run for each; "
    "repeatable.",
)
@click.option(
    "--workers", type=click.IntRange(1), help="Number of simultaneous runs. Default: one per core."
)
@click.option(
    "--ray",
    metavar="ADDRESS",
    help="Ray cluster for the runs: auto for the one of this machine, HOST:PORT of its head, or "
    "local to start one here. All its machines need gossipfl[ray].",
)
@click.option(
    "--json",
    type=click.Path(path_type=Path, dir_okay=False, allow_dash=True),
    help="File for all results as JSON: settings, random seeds, curves, and bytes per node; "
    "- prints them.",
)
@click.option(
    "--parquet",
    type=FILE,
    help="File for a table with one row per evaluation and run. Needs gossipfl[parquet].",
)
@click.option(
    "--plot",
    type=FILE,
    help="File, .png, .svg or .pdf, for a chart of accuracy and spread over bytes and rounds. "
    "Needs gossipfl[plot].",
)
@click.option(
    "--output",
    type=FILE,
    help="Model file for the final model of the first node, or of the server. For a single run.",
)
@click.option(
    "--reach",
    type=float,
    metavar="SCORE",
    help="Test score, such as 0.95. The table and --json show what a node sends until then.",
)
@click.option("--latex", type=FILE, help="File for the final scores in LaTeX.")
@click.option(
    "--resume",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="FOLDER",
    help="Folder for finished runs. After an interruption, the same command continues there.",
)
@flags_of(SimulationSpec)
def command(  # noqa: PLR0913
    nodes: int | None,
    seeds: int,
    sweep: tuple[str, ...],
    workers: int | None,
    ray: str | None,
    json: Path | None,
    parquet: Path | None,
    plot: Path | None,
    latex: Path | None,
    reach: float | None,
    output: Path | None,
    resume: Path | None,
    seed: int | None,
    data: str | None,
    test: str | None,
    group: str | None,
    partition: str | None,
    **flags: Any,
) -> None:
    """Simulate a cluster of NODES nodes, to compare algorithms and settings.

    The simulation runs the code of real nodes. The rows of one data file are divided among them.
    Equal arguments give identical results.

    Without NODES, each real device is a node: each file of a folder, or each value of the column
    --group. `gossipfl compare` shows what such devices gain.

    \b
    gossipfl simulate --data homes/ --target power --ahead 24
    gossipfl simulate 64 --data watch --partition dirichlet:0.3 --loss 0.2 --churn 0.3
    gossipfl simulate 16 --data watch --sweep baseline=gossip,fedavg,dpsgd,choco --seeds 3
    gossipfl simulate 16 --data watch --sweep keep-ratio=0.01,0.02,0.05 --seeds 5 \\
        --plot ratios.svg --parquet ratios.parquet
    gossipfl simulate 50 --data watch --churn sessions.csv --speed-spread 8 --loss 0.1 \\
        --latency-s 0.2 --latency-spread 4 --bandwidth 2000
    gossipfl simulate 16 --data watch --attack signflip --attackers 0.19 --trust open \\
        --topology random:8
    gossipfl simulate 16 --data readings.csv --start trained.model --train head
    gossipfl simulate 16 --data watch --secure-aggregation --sweep group-size=3,4,8
    """
    from gossipfl.exports.model_files import write_model_file
    from gossipfl.lab.studies.cases import make_run, variants
    from gossipfl.lab.studies.live import run_here, run_shown
    from gossipfl.lab.studies.outputs import Outputs, as_json
    from gossipfl.lab.studies.processes import local_engine
    from gossipfl.lab.studies.ray_cluster import RayCluster
    from gossipfl.lab.studies.study import Case, Study, distinct_cases
    from gossipfl.lab.studies.tables import compare, summary
    from gossipfl.tasks.registry import task_of

    printed = json == Path("-")
    outputs = Outputs(json=None if printed else json, parquet=parquet, plot=plot, latex=latex)
    rows = read_options(PartitionSpec, {"data": data, "test": test})  # once for all runs
    has_devices = group or not (isinstance(rows.data, Path) and rows.data.is_file())
    if nodes is None and rows.data is not None and has_devices:
        partition = partition or "by-group"
    flags |= {"data": rows.data, "test": rows.test, "group": group, "partition": partition}
    cases = distinct_cases(
        Case(*make_run(read_options(SimulationSpec, flags | values), nodes), labels)
        for labels, values in variants(dict(map(_axis, sweep)), seed or 0, seeds)
    )
    for name in sorted(frozenset.intersection(*(case.unused for case in cases))):
        click.echo(f"note: {flag_of(name)} affects none of these runs", err=True)
    if output and (len(cases) > 1 or ray or resume):
        raise ConfigError(
            "--output saves the model of one run on this machine: "
            "leave out --sweep, --seeds, --ray and --resume"
        )
    if reach is not None:
        is_share = task_of(cases[0].experiment.manifest.schema).score.is_share
        if not math.isfinite(reach) or (is_share and reach > 1):
            raise ConfigError(f"no run can reach a score of {reach:g}: write --reach 0.95 for 95 %")
    click.echo(cases[0].experiment.manifest.model().summary(), err=True)
    if output is None:
        engine = RayCluster(ray) if ray else local_engine()
        study = run_shown(cases, engine, workers, resume, logs=True)
    else:
        result, models, wall_s = run_here(cases[0], logs=True)
        study = Study(cases=cases, results=[result], wall_s=wall_s)
        write_model_file(output, models.shared(0))
        click.echo(f"wrote {output}", err=True)
    study = evolve(study, reach=reach)
    outputs.write(study)
    if printed:
        click.echo(as_json(study))
    else:
        click.echo(summary(study, reach) if len(cases) == 1 else compare(study, reach))
    if study.failed:
        sys.exit(1)


def _axis(text: str) -> tuple[str, list[tuple[Any, Any]]]:
    """The option in the text of a --sweep, and the label and the value of each of its values."""
    name, equals, values = text.partition("=")
    name = keyword_of(f"--{name}")
    field = options_of(SimulationSpec).get(name)
    if not (equals and values) or name in FIXED or field is None:
        raise ConfigError(
            f"--sweep {text[:60]!r}: write an option and its values, such as keep-ratio=0.01,0.02"
        )
    (option,) = (each for each in command.params if each.name == name)
    if option.multiple or field.type is bool:
        raise ConfigError(
            f"--sweep {text[:60]!r}: options without a value, or with several, cannot change"
        )
    texts = values.split(",")
    context = click.get_current_context()
    found = [read_value(field, option.type_cast_value(context, each)) for each in texts]
    labels = (
        x if isinstance(x, int | float) else each
        for x, each in zip(found, _short_names(texts), strict=True)
    )
    return name, list(zip(labels, found, strict=True))


def _short_names(texts: list[str]) -> list[str]:
    """FILE.py:Class without the file, unless two values would then be alike."""
    names = [parts[1] if (parts := split_class_file(text)) else text for text in texts]
    return names if len({*names}) == len(names) else texts
