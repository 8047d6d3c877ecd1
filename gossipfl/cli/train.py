"""`gossipfl train`: trains one model on one machine."""

from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import attrs
import click

from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.headings import LEARNING_SECTIONS
from gossipfl.cli.options.shared import all_files, data_file, data_option
from gossipfl.cli.output.plain import print_json, print_note
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.errors import ConfigError
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.tasks.registry import task_of
from gossipfl.tasks.spec import SELECTORS

if TYPE_CHECKING:
    from gossipfl.data.preprocessing.arrays import Arrays
    from gossipfl.data.schema_inference.proposal import Proposal
    from gossipfl.data.schema_inference.recordings import FolderProposal

SECTIONS: Final = {
    "Usual options": (
        *("data", "target", *SELECTORS, "test", "output", "model", "start", "epochs", "rounds"),
        *("validation", "patience", "models", "as_json"),
    ),
    **LEARNING_SECTIONS,
    "Anomaly detection": (*LEARNING_SECTIONS["Anomaly detection"], "false_events", "role"),
}
ABSENT: Final = {
    "--privacy": "differential privacy is for clusters; use `gossipfl simulate` or `cluster define`"
}


@click.command(cls=SectionedAddressed, sections=SECTIONS, rest="Other options", absent=ABSENT)
@click.argument("file", type=data_file, nargs=-1, callback=all_files)
@data_option("--data", "The same as FILE.", all_files)
@click.option("--json", "as_json", is_flag=True, help="Print the results as JSON.")
@takes(spec=TrainSpec)
def command(
    file: "Path | Arrays | None", data: "Path | Arrays | None", as_json: bool, spec: TrainSpec
) -> None:
    """Train one model on all rows of FILE, without a cluster.

    FILE is a table, such as a .csv, .xlsx or .parquet, several of them, or a folder. It can
    also be a folder of recordings or pictures, such as healthy/*.wav and worn/*.wav. The name
    "watch" selects a built-in data set: smartwatch readings of ten people who exercise.

    The command uses the same model, optimizer and data preparation as a cluster, so its result is a
    baseline for one. With --quantise int8, it also trains an unquantised model, to show how much
    accuracy is lost.

    \b
    gossipfl train readings.csv --target activity --test held-back.csv --output all.model
    gossipfl predict new.csv --model all.model
    """
    from gossipfl.cli.output.models import describe_layers
    from gossipfl.cli.output.reports import print_lines, print_rounding
    from gossipfl.data.recordings.folder import has_recordings, testing_part
    from gossipfl.exports.model_files import write_model_file
    from gossipfl.exports.rounding import compare
    from gossipfl.offline_training.run import train_baseline
    from gossipfl.runtime.kernels import prepare_model
    from gossipfl.tasks.manifests import extractor_hints
    from gossipfl.tasks.reading import read

    if (file is None) == (data is None):
        several = "; before several files, leave out --data" * (file is not None)
        raise ConfigError(f"name one file or folder to train on, such as readings.csv{several}")
    data = data if file is None else file
    assert data is not None
    hints = list[str]()
    doubts = list[str]()

    def show(proposal: "Proposal | FolderProposal") -> None:
        hints.extend(proposal.hints)
        doubts.extend(getattr(proposal, "doubts", ()))
        for note in proposal.remarks:
            click.echo(f"note: {note}", err=True)

    manifest, given = spec.begin(data, show, print_note)
    hints += extractor_hints(data, spec, manifest.schema)
    course = spec.plan(manifest)
    test = spec.test or testing_part(data)
    output = spec.output
    click.echo(describe_layers(manifest), err=True)
    prepare_model(manifest)
    outcome = train_baseline(manifest, data, course, given)
    if outcome.naive and (outcome.validation.accuracy or 0) <= (outcome.naive.accuracy or -1):
        hints += doubts
    if outcome.naive and not manifest.schema.extractor and manifest.schema.noun == "windows":
        right = outcome.validation.accuracy
        guessed = outcome.naive.accuracy
        if right is not None and guessed is not None and right < (1 + guessed) / 2:
            hints.append("raw windows are hard to learn; --front-end full computes their features")
    if spec.test and isinstance(data, Path) and has_recordings(spec.test, manifest.schema):
        from gossipfl.data.recordings.media import medium_of
        from gossipfl.data.recordings.selection import shared_files

        if count := shared_files(data, spec.test, given, manifest.schema):
            noun = medium_of(manifest.schema).files
            hints.append(
                f"{count:,} {noun} of --test are also trained on; a list named test.txt in "
                "their folder keeps them out"
            )
    hints = [each for each in hints if not any(each in x for x in outcome.warnings)]
    for warning in (*outcome.warnings, *hints):
        click.echo(f"warning: {warning}", err=True)
    if output is not None:
        write_model_file(output, outcome.model)
        size = outcome.model.manifest.model().parameters
        if size != manifest.model().parameters:
            click.echo(f"The ensemble of such models has {size:,} parameters", err=True)
        click.echo(f"wrote {output}", err=True)
    task = task_of(manifest.schema)
    model = outcome.model
    report = None if test is None else task.test(model, data, test, given.after(model.known))
    rounding = None
    if manifest.quantise != "none":
        rows = outcome.held
        if test is not None:
            rows = read(test, schema=manifest.schema, given=outcome.given.after(model.known))
        if rows is not None:
            unrounded = attrs.evolve(manifest, quantise="none")
            plain = train_baseline(unrounded, data, course, outcome.given)
            rounding = compare(plain.model, model, rows)
    reporter = task.reporter(model.manifest.schema)
    if as_json:
        found: dict[str, Any] = {f"{course.unit}s": outcome.fits, "best": outcome.best}
        found |= {"stopped_early": outcome.stopped_early, "learning_rate": outcome.learning_rate}
        found |= reporter.plain_outcome(outcome) | ({"test": report.plain} if report else {})
        print_json(found | ({"rounding": rounding.plain()} if rounding else {}))
        return
    early = ", stopped early" if outcome.stopped_early else ""
    kept = f"the model of {course.unit} {outcome.best} of {outcome.fits}{early}"
    kept = kept if outcome.fits else "a ridge regression, in the end on all rows"
    print_lines(reporter.describe_outcome(outcome, kept, report.lines if report else ()))
    if rounding is not None:
        print_rounding(rounding, "accuracy" if model.manifest.claims_probabilities else "R squared")


# These come with the options of all tasks. They stay known, so that their refusal gives a reason.
for option in command.params:
    if isinstance(option, click.Option) and option.name in ("environment", "discount"):
        option.hidden = True
