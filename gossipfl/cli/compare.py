"""`gossipfl compare`: shows what a cluster would gain each device."""

from pathlib import Path
from typing import Any, Final

import click

from gossipfl.cli.options.fields import flags_of
from gossipfl.cli.options.headings import LEARNING_SECTIONS
from gossipfl.cli.options.shared import AS_JSON, data_file, path_option
from gossipfl.cli.output.plain import print_json, print_note
from gossipfl.cli.support.sections import USUAL, SectionedCommand
from gossipfl.common.listing import escaped
from gossipfl.common.options import read_options
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.errors import ConfigError
from gossipfl.lab.defaults import ROUNDS
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.runtime.outfile import check_place, write_whole
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

SECTIONS: Final = {
    USUAL: ("target", "group", "ahead", "plot", "as_json", "rounds"),
    "Cost of a protection": ("secure_aggregation", "privacy"),
    **LEARNING_SECTIONS,
}
ABSENT: Final = {
    "--data": "name the folder or the file without it",
    "--test": "the later rows of each device are the test",
    "--output": "--plot FILE.svg draws the result, and --json prints it",
}


@click.command(cls=SectionedCommand, sections=SECTIONS, rest="Other options", absent=ABSENT)
@click.argument("data", type=data_file, nargs=-1, required=True, metavar="FOLDER|FILE|DEVICE...")
@click.option("--group", metavar="COLUMN", help="Column of FILE with the device of each row.")
@path_option("--plot", metavar="FILE.svg", help="File for a chart of the three answers.")
@AS_JSON
@click.option(
    "--rounds",
    type=click.IntRange(1),
    default=ROUNDS,
    show_default=True,
    help="Number of training rounds of each simulated node. Real nodes set their own pace.",
)
@click.option(
    "--secure-aggregation",
    is_flag=True,
    help="Also simulate the cluster with secure aggregation, in the column `protected`.",
)
@click.option(
    "--privacy",
    metavar="TERMS",
    help="The same with differential privacy, such as epsilon=3 or epsilon=8,alone.",
)
@flags_of(ModelSpec)
def command(
    data: tuple[Path | Arrays, ...],
    group: str | None,
    plot: Path | None,
    as_json: bool,
    rounds: int,
    secure_aggregation: bool,
    privacy: str | None,
    **flags: Any,
) -> None:
    """Find out whether your devices would learn better together than alone.

    It simulates a cluster from copies of the devices' files, and answers three questions:

    \b
    1. Do my devices gain, with the history that they have?
    2. Does a new device gain, with a few labelled rows?
    3. How good is a new device without labels, compared with a fixed answer?

    It tests at three dates, each time on rows that no model has learnt. It claims a gain or a
    loss only if the newest date shows it, no date contradicts it, and chance cannot explain it.
    A table shows these errors:

    \b
    fixed     the device's most common class, or its mean value
    ridge     a ridge or logistic regression on the device's rows
    train     `gossipfl train` on the device's rows
    alone     the device's node without any neighbour
    together  the device's node in the cluster
    pooled    `gossipfl train` on the rows of all devices, as in a cloud

    FOLDER has one DEVICE for each device, or recordings or pictures as DEVICE/CLASS/FILE. A DEVICE
    is a file, a folder of daily files, or a node's state directory or saved.toml. One FILE can
    also have the rows of all devices. Then --group names the column with the device.

    \b
    gossipfl compare watch
    gossipfl compare pumps/ --target state --plot gain.svg
    gossipfl compare patients.csv --group hospital --target disease
    gossipfl compare homes/ --target power --ahead 24
    """
    from gossipfl.lab.gains.chart import draw_chart
    from gossipfl.lab.gains.comparison import compare
    from gossipfl.lab.gains.fleet import read_fleet
    from gossipfl.lab.gains.plain import as_plain
    from gossipfl.lab.gains.protected import with_protection
    from gossipfl.lab.gains.table import write_table

    if plot is not None and plot.suffix.lower() != ".svg":
        raise ConfigError(f"{plot}: the chart is SVG; end the name with .svg")
    check_place(plot)
    paths = [Path(each.source) if isinstance(each, Arrays) else each for each in data]
    cluster = ClusterSpec(privacy=privacy, secure_aggregation=secure_aggregation)
    spec = read_options(TrainSpec, flags)
    spec = spec.without_overlap() if privacy else spec
    fleet = read_fleet(data[0] if len(data) == 1 else paths, group, spec, cluster)
    for note in fleet.notes:
        print_note(escaped(note))
    protected = with_protection(fleet, cluster) if privacy or secure_aggregation else None
    findings = compare(fleet, rounds, protected, logs=True)
    if as_json:
        print_json(as_plain(findings))
    else:
        click.echo(write_table(findings))
    if plot is not None:
        write_whole(plot, lambda path: path.write_text(draw_chart(findings), "utf-8"))
        click.echo(f"wrote {plot}", err=True)


# These come with the options of all tasks. They stay known, so that their refusal gives a reason.
for option in command.params:
    hidden = (*SECTIONS["Anomaly detection"], *SECTIONS["Reinforcement"])
    if isinstance(option, click.Option) and option.name in hidden:
        option.hidden = True
