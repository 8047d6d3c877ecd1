"""`gossipfl evaluate`: compares a model's predictions with the true values."""

import json
from functools import partial
from pathlib import Path
from typing import Final

import click

from gossipfl.cli.options.fields import FORMAT_SECTION, takes
from gossipfl.cli.options.model_choice import ModelForm
from gossipfl.cli.options.shared import AS_JSON
from gossipfl.cli.output.plain import print_note
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.data.format import FileFormat
from gossipfl.data.matching import read_matched
from gossipfl.tasks.registry import task_of

SECTIONS: Final = {
    "Usual options": ("model", "events", "as_json", "state", "task", "best", "shared", "int8"),
    **FORMAT_SECTION,
}
# The accuracy by which the shared model has to beat the own one for a note.
LEAD_MIN: Final = 0.2


@click.command(cls=SectionedAddressed, sections=SECTIONS, rest="Other options", reads_input=True)
@click.argument("file", type=click.Path(path_type=Path))
@takes(chosen=ModelForm)
@click.option(
    "--events",
    metavar="COLUMN",
    help="Column that says which rows are anomalies, to evaluate anomaly detection. "
    "For recordings, it can be a part of their names, such as name2. "
    'Default: a column with a name such as "anomaly" or "fault".',
)
@AS_JSON
@takes(given=FileFormat)
def command(
    file: Path, chosen: ModelForm, events: str | None, as_json: bool, given: FileFormat
) -> None:
    """Evaluate a model on FILE, which must contain the target column.

    FILE can be a folder of daily files, and "-" is CSV on standard input. Without --model, it is
    read with the node's saved names, labels and units.

    For classes, the command prints the accuracy, the confusion matrix, and recall, precision and F1
    of each class. Rows of a class that the model lacks count as wrong in the first line.

    For values it prints the root mean squared error and R squared; --json adds the mean absolute
    error. For anomaly detection, it prints how many of the known events are found, and the false
    alarms. Forecasts are backtested against the seasonal baseline, and it prints how often their
    prediction interval held. The first week of FILE is only their history.

    \b
    gossipfl evaluate held-back.csv
    gossipfl evaluate held-back.csv --model baseline.model --json
    """
    from gossipfl.answers.trained import TrainedModel
    from gossipfl.cli.output.reports import print_lines
    from gossipfl.sources.standard_input import file_of

    trained = chosen.prepared()
    task = task_of(trained.manifest.schema)
    given = chosen.format_of(given, print_note).after(trained.known)
    with file_of(file) as copy:
        found = read_matched(
            lambda own: task.evaluate(trained, copy, own, events, print_note),
            *(copy, trained.manifest.schema, given, chosen.machine, print_note),
        )
        notable = found.plain.get("accuracy", 1.0) + LEAD_MIN
        if notable <= 1 and isinstance(trained, TrainedModel) and trained.has_shared:
            schema = trained.as_shared().manifest.schema
            evaluate = partial(task_of(schema).evaluate, trained.as_shared(), copy)
            shared = read_matched(evaluate, copy, schema, given, chosen.machine)
            if shared.plain["accuracy"] >= notable:
                accuracy = shared.plain.get("accuracy_with_unknown") or shared.plain["accuracy"]
                print_note(
                    f"the cluster's shared model has {100 * accuracy:.1f} % here: use --shared for "
                    "readings that are unlike this device's own"
                )
    print_lines([json.dumps(found.plain, indent=2)] if as_json else found.lines)
