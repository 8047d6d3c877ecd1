"""`gossipfl predict`: predicts the target for new readings."""

import os
import sys
from functools import partial
from pathlib import Path
from time import time as now
from typing import TYPE_CHECKING, Final, TextIO

import attrs
import click

from gossipfl.cli.options.fields import FORMAT_SECTION, takes
from gossipfl.cli.options.model_choice import ModelForm
from gossipfl.cli.options.shared import all_files, path_option, refuse_tables
from gossipfl.cli.output.plain import check_text_ending, print_note, write_text
from gossipfl.cli.support.addressed import SectionedAddressed, listening, record, tell
from gossipfl.cli.support.interrupts import treat_signals_as_ctrl_c
from gossipfl.common.addresses import Address
from gossipfl.data.format import FileFormat
from gossipfl.data.known_format import NOTHING_KNOWN
from gossipfl.data.readers.device_formats import NodeFormat
from gossipfl.data.readers.endings import JSON
from gossipfl.errors import ConfigError
from gossipfl.runtime.outfile import check_place
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.registry import has_plain_outputs, task_of

if TYPE_CHECKING:
    from gossipfl.answers.trained import UsableModel
    from gossipfl.tasks.output import Output


SECTIONS: Final = {
    "Usual options": (
        *("model", "output", "time", "sure", "level", "explain", "top", "whole", "as_json"),
        *("state", "machine", "task", "best", "shared", "int8"),
    ),
    **FORMAT_SECTION,
}


@click.command(
    cls=SectionedAddressed, sections=SECTIONS, rest="Other options", listens=True, reads_input=True
)
@click.argument(
    "file",
    type=click.Path(path_type=Path),
    nargs=-1,
    required=True,
    callback=partial(all_files, joins=False),
)
@takes(chosen=ModelForm)
@click.option(
    "--top",
    type=click.IntRange(1),
    default=1,
    show_default=True,
    help="Number of classes to print per row, most likely first.",
)
@click.option(
    "--sure",
    type=click.FloatRange(1, 100, min_open=True),
    help="Confidence threshold, in percent. A less certain class is written as an empty cell, or "
    "as null in JSON.  [default: the most probable class always counts]",
)
@click.option(
    "--range",
    "level",
    type=click.FloatRange(50, 99),
    default=90.0,
    show_default=True,
    help="Percentage of the true values that each prediction interval should contain.",
)
@click.option(
    "--explain", is_flag=True, help="Also write how much each input contributed to each prediction."
)
@click.option(
    "--whole", is_flag=True, help="Write one line for each recording: the mean of its windows."
)
@click.option("--json", "as_json", is_flag=True, help="Write JSON lines instead of CSV.")
@click.option("--time", is_flag=True, help="Also write the time of each input row.")
@path_option(
    "-o", "--output", help="File to write when all predictions are made.  [default: print them]"
)
@takes(given=FileFormat)
def command(
    file: Path,
    chosen: ModelForm,
    top: int,
    sure: float | None,
    level: float,
    explain: bool,
    whole: bool,
    as_json: bool,
    time: bool,
    output: Path | None,
    given: FileFormat,
) -> None:
    """Predict the target for each row of FILE; "-" is standard input.

    Without --model, the command uses the model of this device's node, which need not be running.
    FILE can have any format that `gossipfl data show` reads, or be a folder of daily files. Columns
    are matched by name, and the node's saved --columns and --unit apply. FILE does not need the
    target column.

    The output has one line for each row, in the order of FILE. If the model reads windows of rows,
    it has one line for each complete window. FILE can also be recordings such as .wav files, or a
    folder of them. Each line then names the file and the start of its window.

    A note says how many rows have a reading that is far from all training data. With --json,
    "unusual" names the column of that reading, "missing" names the readings that were estimated,
    and "intervals" holds the prediction intervals. To get the intervals in CSV, add --range. For
    rows with such readings, "confidence" is lower than the model's "probability". --sure uses it.

    Anomaly detection (--anomalies) gives each row an anomaly score, "level", and names the column
    that contributes most. A score of 1 is the device's threshold.

    Forecasting (--ahead) predicts the hours after the newest reading of FILE, with a prediction
    interval for each.

    When it reads from a pipe, the command reloads the node's model as it learns. With --json, input
    lines can be requests such as {"id": 7, "readings": {"flow": 8.2}}, and each answer repeats the
    "id".

    FILE can also be the addresses of live sensors. The command then predicts each new row as soon
    as it is complete.

    A model for sound or vibration predicts each window of a stream. The stream can be WAV, raw
    samples, or text with one line of numbers per row.

    \b
    gossipfl predict new.csv --output predictions.csv
    sensor-reader | gossipfl predict - --json --top 3
    gossipfl predict alsa:// --model my.model
    gossipfl predict mqtt://pi --model my.model
    """
    from gossipfl.data.recordings.folder import can_be_recordings, has_recordings
    from gossipfl.tasks.output import Output

    check_place(output)
    as_json |= output is not None and output.suffix.lower() in JSON
    check_text_ending(output, as_json=as_json)
    trained = chosen.prepared()
    if trained.is_initial and trained.state is None:
        remedy = "`gossipfl doctor` says why" if chosen.model is None else "train it anew"
        click.echo(
            f"warning: the model is untrained, so its predictions mean nothing; {remedy}", err=True
        )
    given = chosen.format_of(given, print_note).after(trained.known)
    if sure is not None and not trained.manifest.schema.classes:
        refuse("sure", "values")
    if sure is not None and top > 1:
        refuse("sure", "top")
    if not (whole or has_recordings(file, trained.manifest.schema)):
        refuse_tables()
    if whole and not can_be_recordings(file, trained.manifest.schema):
        raise ConfigError("--whole is for files with recordings, such as a .wav or a folder")
    schema = trained.manifest.schema
    is_table = schema.noun == "rows" and not has_recordings(file, schema)
    if explain and not (is_table and has_plain_outputs(schema)):
        raise ConfigError(
            "--explain is for classes and values from the columns of a table: omit it"
        )
    source = click.get_current_context().get_parameter_source("level")
    has_range = source is not click.core.ParameterSource.DEFAULT
    if top > 1 and not schema.classes:
        click.echo("warning: --top has no effect: this model does not predict classes", err=True)

    def write(place: TextIO) -> None:
        how = Output(
            file=place,
            note=print_note,
            now_s=now(),
            as_json=as_json,
            times=time or listening() is not None,
            top=top,
            sure=(sure or 0) / 100,
            level=level,
            has_range=has_range,
            explains=explain,
            whole=whole,
        )
        _predict(trained, file, given, how, chosen)

    try:
        write_text(output, write)
    except BrokenPipeError:  # the reader has stopped early, like `head`
        # Otherwise the interpreter would raise another error when it flushes at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def _predict(
    model: "UsableModel", file: Path, given: FileFormat, output: "Output", chosen: ModelForm
) -> None:
    from gossipfl.cli.support.piped import (
        answer_requests,
        answers_all_ids,
        follow,
        has_requests,
        note_all_ids,
        noting_ids,
    )
    from gossipfl.data.matching import read_matched
    from gossipfl.sources.standard_input import (
        NAME,
        STANDARD_INPUT,
        file_of,
        read_start,
        spooled,
        typed_lines,
    )
    from gossipfl.sources.windows.choice import is_fast, stream_of
    from gossipfl.tasks.predictions import Stream

    task = task_of(model.manifest.schema)
    sensors = listening()
    schema = model.manifest.schema
    start = None
    machine = chosen.machine

    def of_stream() -> FileFormat:
        """Lines cannot be read a second time, so the node's settings always apply to them."""
        return given.as_node(None, machine) if isinstance(given, NodeFormat) else given

    if is_fast(schema) and (sensors is not None or file == STANDARD_INPUT):
        from gossipfl.cli.support.signal_stream import is_table, predict_windows
        from gossipfl.sources.windows.ports import begin_input

        address = (
            Address(scheme="stdin") if sensors is None else stream_of(sensors.addresses, schema)
        )
        start = begin_input() if sensors is None else None
        if address is not None and not (start and is_table(start)):
            treat_signals_as_ctrl_c()
            seconds = None if sensors is None else sensors.seconds
            predict_windows(model, address, of_stream(), output, start, seconds)
            return
    printer = task.printer(model, output)
    if sensors is not None and task.answers_each_row:
        treat_signals_as_ctrl_c()
        own = attrs.evolve(of_stream(), known=NOTHING_KNOWN)  # It describes files, not these lines.
        rows = sensors.lines(model.manifest.schema, own, tell)
        printer.predict_stream(Stream(rows, str(sensors.addresses), 0, follow(model, chosen)), own)
        return
    if sensors is not None:
        record()
    if file == STANDARD_INPUT and task.answers_each_row:
        start = read_start(earlier=start)
    if start is not None and output.as_json and has_requests(start.content, schema):
        with typed_lines(start, "utf-8") as (lines, _):
            answer_requests(lines, model, chosen, of_stream(), output)
    elif start is None or start.ended or not task.answers_each_row:
        if start is not None and output.as_json:
            # No caller waits for a line of a whole log, so skipped rows get none, as in a file.
            note_all_ids(start.content, output)
        with file_of(file) if start is None else spooled(start) as copy:
            read = partial(printer.predict_file, task.builder, copy)
            read_matched(read, copy, model.manifest.schema, given, machine, print_note)
    else:
        own = of_stream()
        output.ids.answers_all = answers_all_ids(schema, own)
        with typed_lines(start, own.encoding) as (lines, ready):
            noted = noting_ids(lines, output, ready) if output.as_json else lines
            printer.predict_stream(Stream(noted, NAME, ready, follow(model, chosen)), own)
