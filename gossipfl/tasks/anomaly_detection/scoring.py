"""Scores how anomalous the rows of a file or a pipe are, in their order."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Final

import attrs
import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import UsableModel
from gossipfl.common.arrays import Float32Array, Mask
from gossipfl.common.durations import describe_exactly
from gossipfl.data.cleaning.timeline import in_given_order, join_clock, order_all
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.features import CHECK_UNIT
from gossipfl.data.preprocessing.inputs import Inputs
from gossipfl.data.resampling.pace import StreamPace, counted_as_learnt
from gossipfl.data.streaming.stream import stream_rows
from gossipfl.data.table import Column, Table, count_rows, joined
from gossipfl.errors import StateError
from gossipfl.tasks.anomaly_detection.between import Spikes, find_spikes, rows_between
from gossipfl.tasks.anomaly_detection.builder import NextRowBuilder
from gossipfl.tasks.anomaly_detection.detectors.detector import Scores
from gossipfl.tasks.anomaly_detection.detectors.forecasts import forecast_errors
from gossipfl.tasks.anomaly_detection.detectors.normal_profile import NormalProfile
from gossipfl.tasks.anomaly_detection.detectors.scorer import Scorer, expected_of, offsets
from gossipfl.tasks.anomaly_detection.expectations import possible, possible_ends
from gossipfl.tasks.anomaly_detection.features import CIRCLE, angles
from gossipfl.tasks.anomaly_detection.readings import (
    Measured,
    lane_places,
    reading_scale,
    scored_names,
    scores_readings,
)
from gossipfl.tasks.predictions import Stream

BATCH: Final = 4096


@attrs.frozen(eq=False)
class ScoredBatch:
    """Successive rows that have a forecast from the rows before, or are anomalous.

    rows, lines: i64[n], the place of each in its table, and its line number.
    times: of each, if the file has times.
    scores: the anomaly scores.
    expected: f64[n, k], for `scored_names`: the forecast readings, or what is normal for a column
        that is blamed. NaN if the reading is missing, and for switches.
    """

    rows: NDArray[np.int64]
    lines: NDArray[np.int64]
    times: Column | None
    scores: Scores
    expected: NDArray[np.float64]


def score_inputs(model: UsableModel, inputs: Inputs) -> ScoredBatch:
    """The rows of a file. Raises StateError if the model does not know what is normal."""
    return _score_part(model, inputs, Scorer(profile_of(model)))


def score_parts(
    model: UsableModel, parts: Iterable[Inputs], note: Callable[[str], None]
) -> Iterator[ScoredBatch]:
    """The same for successive parts of a file. Raises StateError at once.

    note: is told at the end which rows are in no batch.
    """
    scorer = Scorer(profile_of(model))

    def batches() -> Iterator[ScoredBatch]:
        count = 0
        lines = list[int]()
        has_between = False
        length = model.manifest.schema.windowing.length
        later = 0
        for inputs in parts:
            found = _score_part(model, inputs, scorer)
            left = np.delete(inputs.table.lines, found.rows)[inputs.before :]
            later += len(left if count else np.setdiff1d(left, inputs.table.lines[:length]))
            count = count + len(left)
            lines = [*lines, *left[:1].tolist()]
            assert isinstance(inputs.observed, Measured)
            has_between |= inputs.observed.between is not None
            yield found
        if not (count and scores_readings(model.manifest.schema)):
            return
        if later or count != length or profile_of(model).readings is None:
            why = _why(model, has_between=has_between)
            note(f"no line for {count_rows(count)}, the first in line {lines[0]:,}: {why}")
        else:
            note(f"no line for the first {count_rows(count)}: no forecast yet, and nothing unusual")

    return batches()


def _why(model: UsableModel, *, has_between: bool = True) -> str:
    """Says which rows get no line."""
    schema = model.manifest.schema
    rows = f"the first {schema.windowing.length} rows of a file or after a pause, empty rows"
    if schema.step_s and has_between:
        rows += f", rows between the model's steps of {describe_exactly(schema.step_s)}"
    if profile_of(model).readings is None:
        return f"rows without a forecast are not scored ({rows})"
    return f"rows without a forecast are scored, but printed only if unusual ({rows})"


def _score_part(model: UsableModel, inputs: Inputs, scorer: Scorer) -> ScoredBatch:
    assert inputs.places is not None
    assert isinstance(inputs.observed, Measured)
    # Files can be in another order than that of time, and repeat rows.
    places, first, own = np.unique(inputs.places, return_index=True, return_inverse=True)
    measured = inputs.observed.take(first)
    parts = [first[start : start + BATCH] for start in range(0, len(first), BATCH)]
    outputs = [model.outputs(inputs.values[part]) for part in parts]
    errors = measured.inputs
    if outputs:
        errors = forecast_errors(np.concatenate(outputs), measured.forecast, places)
    # The scorer has seen the first rows with the part before.
    seen = int(np.count_nonzero(inputs.rows[first] < inputs.before))
    errors = errors[seen:]
    measured = measured.take(slice(seen, None))
    own = own - seen
    scores = scorer.scores(errors, measured.lanes, measured.whole)
    kept = np.flatnonzero(own >= 0)
    kept = kept[_is_scored(scorer.profile, scores, errors)[own[kept]]]
    times = inputs.times
    found = ScoredBatch(
        inputs.rows[kept],
        inputs.lines[kept],
        None if times is None else times.take(kept),
        scores.take(own[kept]),
        _expected(model, scores, errors, measured)[own[kept]],
    )
    spikes = find_spikes(inputs.observed.between, model.manifest.schema, scorer.profile)
    return found if spikes is None else _with_spikes(model, found, spikes, inputs)


def _with_spikes(
    model: UsableModel, found: ScoredBatch, spikes: Spikes, inputs: Inputs
) -> ScoredBatch:
    """Both kinds of rows, in the order of the file."""
    places = order_all(inputs.table)[1]
    rows = inputs.before + np.flatnonzero(np.isin(places[inputs.before :], spikes.places))
    own = np.searchsorted(spikes.places, places[rows])
    rows, order = np.unique(np.append(found.rows, rows), return_index=True)
    merged = attrs.evolve(inputs, rows=rows)
    scores = Scores.joined([found.scores, spikes.scores.take(own)]).take(order)
    expected = np.concatenate([found.expected, _expected_in(model, spikes)[own]])[order]
    return ScoredBatch(rows, merged.lines, merged.times, scores, expected)


def _expected_in(model: UsableModel, spikes: Spikes) -> NDArray[np.float64]:
    errors = np.full_like(spikes.measured.inputs, np.nan)
    return _expected(model, spikes.scores, errors, spikes.measured)


def _is_scored(profile: NormalProfile, scores: Scores, errors: Float32Array) -> Mask:
    """bool[n]: the rows to report."""
    found = np.asarray(np.isfinite(errors).any(axis=1))
    return found if profile.readings is None else found | scores.is_anomaly


def _expected(
    model: UsableModel, scores: Scores, errors: Float32Array, measured: Measured
) -> NDArray[np.float64]:
    """See `ScoredBatch`."""
    schema = model.manifest.schema
    count = errors.shape[1]
    off = offsets(profile_of(model), scores, errors, measured.lanes)
    found = np.full((len(errors), len(scored_names(schema))), np.nan)
    found[:, :count] = measured.readings
    found[:, count:] = measured.lanes[:, count : found.shape[1]]
    if schema.offsets:
        found[:, count:] += np.array(schema.offsets)[lane_places(schema)[count : found.shape[1]]]
    readings = found[:, : off.shape[1]]
    ends = possible_ends(schema, profile_of(model).readings)
    readings[:] = possible(expected_of(readings, off), readings, ends[:, : off.shape[1]])
    found[:, off.shape[1] :] = np.nan
    found[:, np.flatnonzero(angles(schema))] %= CIRCLE
    return found


def score_stream(
    model: UsableModel, stream: Stream, given: FileFormat, note: Callable[[str], None]
) -> Iterator[ScoredBatch]:
    """The same for lines of text, immediately for each row; see `predict_stream`."""
    schema = model.manifest.schema
    scale = model.row_scale
    scorer = Scorer(profile_of(model))
    length = schema.windowing.length
    # Gaps and changes in a window depend on the rows before it.
    recent = deque[Table](maxlen=2 * length + 3 if scores_readings(schema) else length + 1)
    # Without a recipe, missing readings would be replaced within the rows that arrive.
    whole = attrs.evolve(schema, recipe=schema.rules)
    pace = StreamPace(schema, given)
    far = reading_scale(schema, scale)

    def report(text: str) -> None:
        """A wrong unit shows in the first row. Later ones that are far off are anomalies."""
        note(text.removesuffix(CHECK_UNIT) if recent else text)

    rows = stream_rows(
        stream.lines, stream.name, whole, given, far, stream.ready, report, exact_increases=True
    )
    for number, (arrived, *_) in enumerate(rows):
        if not number and scores_readings(schema):
            note(f"not each row gets a line: {_why(model)}")
        if recent and any(column.count_s for column in arrived.columns):
            pair = joined(stream.name, [recent[-1], arrived])  # one row shows no step
            arrived = counted_as_learnt(pair, schema).take(slice(1, None))
        if (row := pace.take(arrived)) is None:
            both = in_given_order(joined(stream.name, [recent[-1], arrived]))
            between = rows_between(both, np.array([True, False]), schema, given, scale)
            if (spikes := find_spikes(between, schema, scorer.profile)) is not None:
                where = np.array([number]), arrived.lines, join_clock(arrived)[1]
                yield ScoredBatch(*where, spikes.scores, _expected_in(model, spikes))
            continue
        recent.append(row)
        timeline = in_given_order(joined(stream.name, recent))
        lasts, examples, measured = NextRowBuilder(schema).cut(timeline, given, scale, most=2)
        if not len(lasts) or lasts[-1] != len(recent) - 1:
            continue
        errors = forecast_errors(model.outputs(examples.values), measured.forecast, lasts)[-1:]
        measured = measured.take(slice(-1, None))
        scores = scorer.scores(errors, measured.lanes, measured.whole)
        if _is_scored(scorer.profile, scores, errors)[0]:
            expected = _expected(model, scores, errors, measured)
            yield ScoredBatch(np.array([number]), row.lines, join_clock(row)[1], scores, expected)


def profile_of(model: UsableModel) -> NormalProfile:
    """The normal profile of this device. Raises StateError if that is not known yet."""
    if not isinstance(model.state, NormalProfile):
        raise StateError(
            "the model does not know yet what is normal on this device: let its node learn, or "
            "train one with `gossipfl train --anomalies`"
        )
    return model.state
