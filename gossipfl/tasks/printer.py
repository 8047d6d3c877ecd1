"""The part of a task that writes the results of `gossipfl predict`."""

from functools import partial
from pathlib import Path
from typing import Final

from gossipfl.answers.assessing.assessment import assess, explained_columns, importance
from gossipfl.answers.trained import UsableModel
from gossipfl.data.builder import ExampleBuilder
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.inputs import notes_on_absent, notes_on_blank
from gossipfl.data.recordings.folder import has_recordings
from gossipfl.tasks.details import Details
from gossipfl.tasks.output import Output, PredictionWriter
from gossipfl.tasks.predictions import Stream, predict_inputs, predict_stream
from gossipfl.tasks.sound_rows import notes_on_jumps

ONLY_VALUES: Final = "--range is for values and forecasts; classes have --sure and --top"
NO_INTERVALS: Final = (
    "this model has no prediction intervals: they take the errors of nine rows that it had not "
    "learnt. Train it again, or ask a node with labels, without --shared and --best"
)


class Printer:
    """`Task.printer` names the class. Its methods raise DataError."""

    def __init__(self, model: UsableModel, output: Output) -> None:
        self.model = model
        self.output = output
        self.schema = model.manifest.schema
        self._assess = partial(assess, level=output.level, explains=output.explains)

    def writer(self) -> PredictionWriter:
        """What turns the model's outputs into the columns of `predict`."""
        return PredictionWriter(
            self.output, self.schema.value_names, is_binary=self.model.manifest.loss == "binary"
        )

    def predict_file(self, builder: ExampleBuilder, path: Path, given: FileFormat) -> None:
        """Write the predictions for a file. An invalid one leaves no header in the output."""
        if self.output.whole or has_recordings(path, self.schema):
            from gossipfl.tasks.recordings import predict_recordings

            if self.output.has_range:
                self.output.note("recordings get no prediction intervals")
            predict_recordings(self.model, path, given, self.writer())
            return
        inputs = builder.read_inputs(path, given, self.model.row_scale)
        for note in (*inputs.notes, *notes_on_jumps(inputs, self.schema)):
            self.output.note(note)
        absent = notes_on_absent(inputs, self.model.local_columns)
        for note in (*notes_on_blank(inputs.blank), *absent):
            self.output.note(note)
        if self.output.times and (later := self.schema.windowing.horizon):
            self.output.note(f"each time is that of the input; the predicted row is {later} later")
        details = self._details(given)
        self.writer().adding(details).write(predict_inputs(self.model, inputs, self._assess))
        for note in details.notes(inputs.blank):
            self.output.note(note)

    def predict_stream(self, stream: Stream, given: FileFormat) -> None:
        """Write the prediction for each row when it arrives, if `answers_each_row`."""
        details = self._details(given)
        batches = predict_stream(self.model, stream, given, self.output.note, self._assess)
        self.writer().adding(details).write(batches, live=True)
        for note in details.notes():
            self.output.note(note)

    def _details(self, given: FileFormat) -> Details:
        """Also notes which inputs matter, and why requested intervals are lacking."""
        model = self.model
        output = self.output
        has_intervals = bool(model.experience and model.experience.intervals)
        if output.has_range and not has_intervals:
            output.note(ONLY_VALUES if model.manifest.claims_probabilities else NO_INTERVALS)
        explained = explained_columns(model) if output.explains else ()
        has_range = output.has_range and has_intervals
        own = self.schema.reason_names(given.own_names(self.schema))
        details = Details(self.schema, own, has_range, explained)
        if output.explains:
            sizes = importance(model)
            pairs = zip(details.own([*sizes]), sizes.values(), strict=True)
            output.note("importance: " + ", ".join(f"{name} {size:.3g}" for name, size in pairs))
        return details
