"""Answers questions with one model, in the JSON form that all callers get. It has no I/O."""

import copy
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from http import HTTPStatus
from typing import Any

import numpy as np
from attrs import evolve

from gossipfl.answers.assessing.assessment import (
    Reasons,
    RowAssessment,
    assess,
    explain,
    importance,
)
from gossipfl.answers.assessing.columns import Columns
from gossipfl.answers.assessing.in_kernel import RowAssessor, Units
from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.cells.opaque_texts import spelled_out
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.jobs.calls.limits import UNFIT, Document, Refusal
from gossipfl.jobs.calls.reading import Examples, Reader
from gossipfl.jobs.calls.requests import Question, read_question
from gossipfl.tasks.registry import has_plain_outputs, task_name


def check_task(schema: Schema) -> None:
    """Raises Refusal unless the model gives classes or values for named readings."""
    name = task_name(schema)
    if not has_plain_outputs(schema):
        what = f"is for {name.replace('_', ' ')}"
    elif not schema.has_readings_as_inputs or schema.is_signal:
        what = "takes signals, pictures or arrays"
    else:
        return
    reason = f"calls are for classes and values of named readings, and this model {what}"
    raise Refusal("task", f"{reason}: use `gossipfl predict` or `status`", HTTPStatus.CONFLICT)


class Answerer:
    """It never changes, so all threads can use it. Its rows take one kernel, if the model suits.

    base: the model without further units, which has the same inputs and outputs.
    sure: the probability below which a class is unknown.
    """

    def __init__(self, model: UsableModel, reader: Reader, sure: float = 0.0) -> None:
        schema = model.manifest.schema
        self.reader = reader
        self.base = model
        self.assessor = RowAssessor.of(model)
        self._make_model: Callable[[], UsableModel] = lambda: model
        self._row_scale = model.row_scale
        self._sure = sure
        self.classes = schema.classes
        # Values are in the cluster's unit, so their names must not have that of the files.
        self._targets = [reader.own_names.get(name, name) for name in schema.value_names]
        self._units = schema.units

    @property
    def model(self) -> UsableModel:
        return self._make_model()

    def with_model(self, model: UsableModel) -> Answerer:
        """model: of the same schema."""
        return Answerer(model, self.reader, self._sure)

    def corrected(self, units: Units, make_model: Callable[[], UsableModel]) -> Answerer:
        """That of this model with further units.  make_model: for rows that need the whole one."""
        other = copy.copy(self)
        other.assessor = self.assessor and self.assessor.with_units(units)
        other._make_model = make_model
        other.__dict__.pop("description", None)
        return other

    def read(self, readings: Sequence[Any], now_s: float) -> Examples:
        """See `Reader.read`."""
        return self.reader.read(readings, self._row_scale, now_s)

    def outputs(self, rows: Float32Array, *, is_chain: bool = False) -> Float32Array:
        """`UsableModel.outputs`, within rounding. See `RowAssessor.outputs`."""
        outputs = None if self.assessor is None else self.assessor.outputs(rows, is_chain=is_chain)
        return self.model.outputs(rows) if outputs is None else outputs

    def answer(
        self, requests: Sequence[Any], now_s: float, *, moves: bool = True
    ) -> list[tuple[Document, Question | None]]:
        """A reply to each request, with its question unless it is refused. See `Reader.read`."""
        replies: dict[int, tuple[Document, Question | None]] = {}
        questions: dict[int, Question] = {}
        for place, request in enumerate(requests):
            try:
                questions[place] = read_question(request, self.reader.zone)
            except Refusal as refusal:
                replies[place] = refusal.reply(request), None
        readings = [requests[place]["readings"] for place in questions]
        answers = self._answer_questions([*questions.values()], readings, now_s, moves=moves)
        for (place, question), reply in zip(questions.items(), answers, strict=True):
            named = reply if question.id is None else {"id": question.id} | reply
            replies[place] = named, None if "error" in reply else question
        return [replies[place] for place in range(len(requests))]

    def _answer_questions(
        self, questions: Sequence[Question], readings: Sequence[Any], now_s: float, *, moves: bool
    ) -> list[Document]:
        """All are read as one batch, whatever their options, because they share their history."""
        if not questions:
            return []
        times_s = [question.time_s for question in questions]
        examples = self.reader.read(readings, self._row_scale, now_s, times_s, moves=moves)
        groups: dict[tuple[float, bool], list[int]] = {}
        for place, question in enumerate(questions):
            groups.setdefault((question.level, question.explains), []).append(place)
        replies: dict[int, Document] = {}
        for (level, explains), places in groups.items():
            own = examples if len(groups) == 1 else examples.take(places)
            replies.update(zip(places, self._answer_examples(own, level, explains), strict=True))
        return [replies[place] for place in range(len(questions))]

    def answer_rows(
        self,
        readings: Sequence[Any],
        level: float,
        explains: bool,
        now_s: float,
        times_s: Sequence[float | None] = (),
    ) -> list[Document]:
        """A reply to the readings of each request, as one batch. See `Reader.read`.

        level: a valid "range".
        """
        if not readings:
            return []
        examples = self.reader.read(readings, self._row_scale, now_s, times_s)
        return self._answer_examples(examples, level, explains)

    def _answer_examples(self, examples: Examples, level: float, explains: bool) -> list[Document]:
        refusals = examples.refusals
        replies = []
        for place, assessed in enumerate(self._assess(examples, level)):
            if place in refusals:
                replies.append(refusals[place].reply())
                continue
            try:
                own = self._with_reasons(assessed, examples.inputs[place]) if explains else assessed
                replies.append(self._write(own, examples.ignored[place]))
            except Refusal as refusal:
                replies.append(refusal.reply())
        return replies

    def _assess(self, examples: Examples, level: float) -> Iterator[RowAssessment]:
        """NumPy takes other models, and batches with numbers near the limit of float32."""
        if self.assessor is not None:
            found = self.assessor.assess(examples.inputs, examples.states, level)
            if found is not None:
                return found
        gaps = self.reader.gaps_of(examples.states)
        with np.errstate(all="ignore"):  # `_brief` refuses what overflows
            assessment = assess(self.model, examples.inputs, gaps=gaps, level=level)
        return map(assessment.of_row, range(len(examples.inputs)))

    def _with_reasons(self, assessed: RowAssessment, inputs: Float32Array) -> RowAssessment:
        outputs = partial(self.outputs, is_chain=True)
        try:
            with np.errstate(all="ignore"):
                return evolve(assessed, reasons=explain(self.base, inputs[None], outputs))
        except ConfigError as error:
            raise Refusal("explain", str(error), UNFIT) from None

    def _write(self, assessed: RowAssessment, ignored: list[str]) -> Document:
        """The one place that says what an answer contains."""
        if self.classes:
            reply = self._write_class(assessed)
        else:
            reply = self._write_value(assessed, 0)
            if len(self._targets) > 1:
                places = range(len(self._targets))
                reply["targets"] = [self._write_value(assessed, place) for place in places]
        reply["missing"] = self._own(assessed.missing) if assessed.missing else []
        reply["outside"] = self._own(assessed.outside) if assessed.outside else []
        if ignored:
            reply["ignored"] = [*ignored]
        return reply

    def _write_class(self, assessed: RowAssessment) -> Document:
        assert assessed.confidence is not None
        probability = _brief(assessed.confidence)
        reply = {
            "target": self._targets[0],
            "class": self.classes[assessed.likeliest] if probability >= self._sure else None,
            "probability": probability,
        }
        if assessed.reasons is not None:
            reply |= self._write_reasons(assessed.reasons, assessed.likeliest)
        return reply

    def _write_value(self, assessed: RowAssessment, place: int) -> Document:
        interval = None
        if assessed.low:
            interval = [_brief(assessed.low[place]), _brief(assessed.high[place])]
        reply = {
            "target": self._targets[place],
            "value": _brief(assessed.answers[place]),
            "unit": self._units[place],
            "interval": interval,
        }
        if assessed.reasons is not None:
            reply |= self._write_reasons(assessed.reasons, place)
        return reply

    def _write_reasons(self, reasons: Reasons, place: int) -> Document:
        sizes = map(_brief, reasons.contributions[0, :, place].tolist())
        schema = self.reader.schema
        own = schema.reason_names(self.reader.written_names)
        of_history = {*map(schema.history_reason, schema.history_places)}
        pairs = [
            (own.get(name, name), size)
            for name, size in zip(reasons.columns, sizes, strict=True)
            if size or name not in of_history  # a single row has none
        ]
        contributions = dict(sorted(pairs, key=lambda pair: -abs(pair[1])))
        return {"baseline": _brief(reasons.baseline[place]), "contributions": contributions}

    @cached_property
    def description(self) -> Document:
        """What the model takes and gives. It takes as long as the reasons for 16 rows."""
        schema = self.base.manifest.schema
        weights: dict[str, float] = {}
        with suppress(ConfigError):  # it has too many columns
            weights = importance(self.base, partial(self.outputs, is_chain=True))
        usual = np.median(Columns(self.base).background, axis=0)[-schema.width :]
        inputs = []
        for name, places in zip(schema.row_columns, schema.places, strict=True):
            if self.reader.own_names.get(name, name) in self.reader.inputs:
                of_history = weights.get(schema.history_reason(name), 0.0)
                weight = _brief(weights[name] + of_history) if weights else None
                inputs.append(self._describe_input(name, usual[places]) | {"importance": weight})
        return {
            "targets": self._targets,
            "classes": [*self.classes],
            "rows": self.reader.rows_needed,
            "inputs": inputs,
        }

    def _describe_input(self, name: str, usual: Float32Array) -> Document:
        rule = self.reader.schema.named_rules[name]
        own = self.reader.written_names[name]
        factor, shift = self.reader.change_of(own, name)
        example: float | str = _brief((float(usual[0]) + rule.offset - shift) / factor)
        texts = spelled_out(rule.values, (*self.reader.given.known.texts, *self.base.known.texts))
        if texts:
            example = texts[int(usual[: len(texts)].argmax())]
        elif rule.kind == "flag":
            example = bool(usual[0] > 0.5)
        elif not rule.offset:
            example = float(f"{example:.4g}")
        return {
            "name": own,
            "kind": rule.kind,
            "unit": self.reader.unit_of(name),
            "values": [*texts],
            "example": example,
        }

    def _own(self, names: Iterable[str]) -> list[str]:
        return [self.reader.written_names.get(name, name) for name in names]


def _brief(number: float) -> float:
    """With the digits that float32 has. Raises Refusal, because JSON has only finite numbers."""
    number = float(f"{number:.7g}")
    if not math.isfinite(number):
        raise Refusal("readings", "they are too large for the model: check their units", UNFIT)
    return number
