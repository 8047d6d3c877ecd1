"""Trains one model from a data file, and reports on it."""

import sys
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import attrs
import numpy as np
from attrs import frozen
from numpy.typing import NDArray
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, TextColumn, TimeRemainingColumn
from rich.progress import Progress as Bar

from gossipfl.answers.assessing.measuring import Met, with_experience
from gossipfl.answers.combined import combine
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.agreement import SEED_MAX
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset, check_trainable, joined_rows
from gossipfl.data.format import PLAIN, FileFormat
from gossipfl.data.known_format import NOTHING_KNOWN, Doubt, KnownFormat
from gossipfl.data.preprocessing.arrays import Arrays, as_windows, is_one_hot
from gossipfl.data.preprocessing.running_means import with_some_single
from gossipfl.data.quality.copies import find_copied_rows
from gossipfl.data.quality.finding import Finding
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.readers.npz_source import load_npz
from gossipfl.data.recordings.folder import has_examples, has_recordings
from gossipfl.data.schema_inference.rows import ALIKE, likeness
from gossipfl.data.transforms.history import STEPS
from gossipfl.data.transforms.pipeline import own_scale, prepare
from gossipfl.errors import DataError
from gossipfl.exports.local_zone import clock_zone
from gossipfl.learning.evaluation import evaluate_outputs, with_errors
from gossipfl.learning.learner import Evaluation
from gossipfl.learning.settings import TrainingSettings
from gossipfl.learning.trainer.baseline import Baseline, Progress, steps_per_epoch
from gossipfl.learning.trainer.training import Trainer
from gossipfl.offline_training.interleaving import FLATTERED, is_flattered
from gossipfl.offline_training.line_candidate import with_line, with_small_classes
from gossipfl.tasks.outcome import Outcome, quality
from gossipfl.tasks.registry import fitter_of, has_plain_outputs, task_of
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.sound_rows import describe, scaled_for, screen_file
from gossipfl.tasks.task import Task

FEW_ROWS: Final = 300  # see `_temperature_of`
EPOCHS: Final = 50
# Models that are combined by default. With more rows, they take long and hardly differ.
MODELS: Final = 4
COMBINED_ROWS: Final = 20_000
# Rows from which on two rows with history count as different: the shortest half-life.
HISTORY_REACH: Final = STEPS
# The rows for training and for validation, as the model sees them.
Rows = tuple[Dataset, Dataset | None]


@frozen(kw_only=True)
class TrainingLength:
    """How long to train.

    epochs: number of passes over all rows.  rounds: number of fits of `local_steps` steps. Only
    one of them is set.
    patience: number of epochs or rounds without a better validation loss after which training
    stops. 0 disables this.
    validation: share of the rows that are held back.
    models: number of models that are trained from different random numbers and combined. None: as
        many as pay.
    tries_line: whether a line may replace some of the models, see `with_line`.
    refits_small: see `with_small_classes`.
    is_solved: whether one ridge regression replaces the steps.
    sensitivity: that of the thresholds which anomaly detection measures after training.
    is_shown: whether a terminal gets a progress bar.
    """

    epochs: int | None = None
    rounds: int | None = None
    patience: int = 10
    validation: float = 0.1
    models: int | None = 1
    tries_line: bool = False
    refits_small: bool = False
    is_solved: bool = False
    sensitivity: Sensitivity = attrs.Factory(Sensitivity)
    is_shown: bool = True

    @property
    def unit(self) -> str:
        """The unit of the training's length, for messages."""
        return "round" if self.rounds is not None else "epoch"

    @property
    def fits(self) -> int:
        """Largest number of fits."""
        return self.rounds or self.epochs or EPOCHS


@frozen
class _Fitted:
    """See `Outcome`.  judged: the model of `validation`, if that is another one."""

    model: TrainedModel
    validation: Evaluation
    rate: float
    fits: int = 0
    best: int = 0
    stopped_early: bool = False
    judged: TrainedModel | None = None


def train_baseline(
    manifest: Manifest, data: Path | Arrays, course: TrainingLength, given: FileFormat = PLAIN
) -> Outcome:
    """Train like a node that has all of `data`. Prints progress to standard error.

    Raises DataError or TrainingDiverged.
    """
    task = task_of(manifest.schema)
    fitter = fitter_of(manifest.schema)
    readings, known, reference = read_for_training(data, task, given)
    readings = fitter.usable_rows(readings)
    rng = np.random.default_rng(manifest.seed)
    groups = data.groups if isinstance(data, Arrays) and readings.groups is None else None
    findings: Sequence[Finding] = ()
    logged = None
    if isinstance(data, Path):  # arrays need not be in the order of time
        screened = screen_file(readings, manifest.schema, is_supervised=task.is_supervised)
        findings = screened.findings
        if screened.skipped.all():
            raise DataError(f"{data}: all are {findings[-1].text}; correct the labels")
        if screened.skipped.any() or screened.limited.any():
            readings = screened.usable
            logged = screened.logged.take(screened.places) if screened.limited.any() else None
            reference = None if reference is None else reference[screened.places]
            if manifest.start is None:
                manifest = attrs.evolve(manifest, schema=scaled_for(readings, manifest.schema))
    kept, later = fitter.split(_as_series(readings), course.validation, rng, groups)
    train = readings
    held = None
    shown = None  # limited values would hide the largest errors
    naive = None
    if kept.size and later.size:
        train = readings.take(kept)
        held = readings.take(later)
        shown = None if logged is None else logged.take(later)
        reference = None if reference is None else reference[later]
        naive = fitter.naive_guess(train, shown or held, reference)
    fitted = _fit(manifest, train, held, course, known, shown)
    model, assessment = fitter.finish(
        fitted.model, readings, held, data, given, sensitivity=course.sensitivity
    )
    validation = fitted.validation
    schema = manifest.schema
    warnings = check_trainable(readings, schema.classes, channels=schema.extractor_channels)
    warnings += map(describe, findings)
    if len(schema.shape) == 1 and not schema.has_features and likeness(readings.features) > ALIKE:
        hint = "each row looks like a whole signal; --front-end full usually learns these better"
        warnings.append(Doubt(f"{readings.source}: {hint}"))
    is_array = isinstance(data, Arrays) or is_npz(data)
    if is_array and not schema.classes and is_one_hot(readings.targets):
        hint = "y is one-hot, but is learnt as several values; for one class, say --predict class"
        warnings += [Doubt(f"{readings.source}: {hint}")] * (manifest.loss != "binary")
    if (rate := fitted.rate) != (usual := manifest.training.learning_rate):
        warnings.append(f"training diverged at learning rate {usual:g} and went on at {rate:.2g}")
    if schema.is_tabular and is_flattered(readings, kept, later):
        warnings.append(FLATTERED)
    wholes = None
    held_groups = set[str]()
    if held is not None and isinstance(data, Path) and has_recordings(data, schema):
        from gossipfl.tasks.recordings import count_wholes

        assert held.recordings is not None
        assert train.recordings is not None
        if not np.isin(held.recordings, train.recordings).all():  # otherwise only their ends
            wholes = count_wholes(fitted.judged or fitted.model, held)
        if held.groups is not None and train.groups is not None:
            held_groups = {*map(str, np.setdiff1d(held.groups, train.groups))}
    return Outcome(
        model=attrs.evolve(model, temperature=_temperature_of(fitted, train)).folded(),
        fits=fitted.fits,
        best=fitted.best,
        stopped_early=fitted.stopped_early,
        validation=validation,
        held=held,
        naive=naive,
        linear=_judge_linear(manifest, train, held, course, shown) if schema.is_tabular else None,
        assessment=assessment,
        learning_rate=rate,
        warnings=tuple(warnings),
        given=given,
        wholes=wholes,
        held_groups=tuple(sorted(held_groups)),
    )


def train_examples(
    manifest: Manifest, examples: Dataset, course: TrainingLength
) -> tuple[TrainedModel, Dataset | None]:
    """The model of `train_baseline` without its task's state, and the rows that validated it.

    Raises DataError or TrainingDiverged.
    """
    rng = np.random.default_rng(manifest.seed)
    kept, later = fitter_of(manifest.schema).split(
        _as_series(examples), course.validation, rng, None
    )
    is_split = kept.size and later.size
    train = examples.take(kept) if is_split else examples
    held = examples.take(later) if is_split else None
    fitted = _fit(manifest, train, held, course, NOTHING_KNOWN)
    return attrs.evolve(fitted.model, temperature=_temperature_of(fitted, train)).folded(), held


def _as_series(rows: Dataset) -> Dataset:
    """Neighbours share their running means, so such rows are held back in stretches."""
    return attrs.evolve(rows, reach=HISTORY_REACH) if rows.history_width else rows


def _temperature_of(fitted: _Fitted, train: Dataset) -> float:
    """A small file has hardly any validation rows, so its training rows limit the certainty too."""
    manifest = fitted.model.manifest
    temperature = fitted.validation.temperature
    if not manifest.claims_probabilities or len(train) > FEW_ROWS:
        return temperature
    outputs = fitted.model.outputs(train.features)
    targets = train.targets.reshape(len(train), -1).astype(np.float32)
    return max(temperature, evaluate_outputs(manifest.model().loss, outputs, targets).temperature)


def _fit(
    manifest: Manifest,
    train: Dataset,
    held: Dataset | None,
    course: TrainingLength,
    known: KnownFormat,
    shown: Dataset | None = None,
) -> _Fitted:
    """shown: `held` as it was logged, if screening has limited values."""
    learnt = with_some_single(train)
    scale = manifest.given_scale or own_scale(manifest.standardise, learnt)
    basis = manifest.input_basis()
    finished = attrs.evolve(manifest, start=None)
    rows = prepare(basis, learnt, scale), None if held is None else prepare(basis, held, scale)
    first = TrainedModel(finished, manifest.initial_model(), scale, known)
    fitted = _solve(first, rows) if course.is_solved else _descend(manifest, first, rows, course)
    judged = fitted.judged or fitted.model
    fitted = attrs.evolve(fitted, validation=_as_logged(fitted.validation, judged, shown))
    if not has_plain_outputs(manifest.schema):
        return fitted
    before = [] if manifest.start is None else [Met.unknown(manifest.schema)]
    experience = with_experience(judged, train, shown or held, before).experience
    return attrs.evolve(fitted, model=attrs.evolve(fitted.model, experience=experience))


def _as_logged(evaluation: Evaluation, model: TrainedModel, shown: Dataset | None) -> Evaluation:
    if shown is None or evaluation.error is None:
        return evaluation
    return with_errors(evaluation, model.outputs(shown.features), shown.targets.astype(np.float32))


def _solve(first: TrainedModel, rows: Rows) -> _Fitted:
    """Ridge regression. It needs no best epoch, so the last fit has the validation rows too."""
    manifest = first.manifest
    (train, held) = rows
    trainer = Trainer(manifest.model(), train, held, manifest.training, seed=manifest.seed)
    parameters = trainer.solved()
    validation = trainer.evaluate(parameters)
    judged = attrs.evolve(first, parameters=parameters)
    if held is not None:
        trainer.replace_rows(joined_rows(train, held), None)
        parameters = trainer.solved()
    model = attrs.evolve(first, parameters=parameters)
    return _Fitted(model, validation, manifest.training.learning_rate, judged=judged)


def _descend(
    manifest: Manifest, first: TrainedModel, rows: Rows, course: TrainingLength
) -> _Fitted:
    """Trains one model or several in steps, and keeps the best epoch of each."""
    settings = manifest.training
    train = rows[0]
    steps = settings if course.rounds else steps_per_epoch(settings, train)
    count = course.models or (MODELS if len(train) <= COMBINED_ROWS else 1)
    models = list[TrainedModel]()
    runs = list[tuple[Baseline, Progress]]()
    for number in range(count):
        other = attrs.evolve(manifest, seed=(manifest.seed + number) % (SEED_MAX + 1))
        judge = Trainer(manifest.model(), *rows, steps, seed=other.seed)
        baseline = Baseline(judge, other.initial_model(), course.patience)
        runs.append((baseline, _watch(baseline, course, f"model {number + 1}, " * (count > 1))))
        models.append(attrs.evolve(first, parameters=baseline.parameters))
    baseline, last = max(runs, key=lambda run: run[1].number)
    if course.tries_line and len(train) <= COMBINED_ROWS:
        models = [*with_line(models, *judge.own_rows())]
    if course.refits_small:
        models = [*with_small_classes(models, *judge.own_rows())]
    model = combine(models)
    rate = baseline.rates.rate
    assert rate is not None
    if model.manifest.layers != manifest.layers:
        judge = Trainer(model.manifest.model(), *rows, steps, seed=manifest.seed)
    validation = judge.evaluate(model.parameters)
    return _Fitted(model, validation, rate, last.number, last.best, baseline.stopped_early)


def _judge_linear(
    manifest: Manifest,
    train: Dataset,
    held: Dataset | None,
    course: TrainingLength,
    shown: Dataset | None,
) -> Evaluation | None:
    """The result of the simplest rival for a table: a weighted sum of its columns."""
    if held is None or not manifest.layers:
        return None
    given = manifest.training
    settings = TrainingSettings(class_weights=given.class_weights, clip_norm=given.clip_norm)
    linear = Manifest(
        cluster=manifest.cluster,
        schema=attrs.evolve(manifest.schema, knots=()),
        layers=(),
        loss=manifest.loss,
    )
    scale = own_scale(linear.standardise, train)
    rows, judged = (prepare(linear.input_basis(), each, scale) for each in (train, held))
    steps = steps_per_epoch(settings, train)
    trainer = Trainer(linear.model(), rows, judged, steps, seed=manifest.seed)
    baseline = Baseline(trainer, linear.initial_model(), course.patience)
    deque(baseline.run(min(course.fits, EPOCHS)), maxlen=0)
    model = TrainedModel(linear, baseline.parameters, scale)
    return _as_logged(trainer.evaluate(baseline.parameters), model, shown)


def _watch(baseline: Baseline, course: TrainingLength, name: str = "") -> Progress:
    """Train to the end, with a progress bar if standard error is a terminal."""
    columns = (
        TextColumn("{task.description}"),
        BarColumn(),
        MofNCompleteColumn(),
        TimeRemainingColumn(),
    )
    console = Console(file=sys.stderr)
    with Bar(
        *columns, console=console, disable=not (course.is_shown and console.is_terminal)
    ) as bar:
        task = bar.add_task(course.unit, total=course.fits)
        for progress in baseline.run(course.fits):
            state = f"{progress.number}: loss {progress.loss:.4g}{quality(progress.evaluation)}"
            bar.update(task, advance=1, description=f"{name}{course.unit} {state}")
    return progress


def read_for_training(
    data: Path | Arrays, task: Task, given: FileFormat
) -> tuple[Dataset, KnownFormat, NDArray[np.float64] | None]:
    """All examples, their format as far as the model needs it, and `Fitter.reference`.

    Raises DataError.
    """
    if task.schema.extractor and (isinstance(data, Arrays) or is_npz(data)):
        return _with_groups(data, task, given), NOTHING_KNOWN, None
    if isinstance(data, Path) and has_recordings(data, task.schema):
        from gossipfl.data.recordings.selection import select
        from gossipfl.data.recordings.sensors import shared_words

        sources = shared_words(select(data, given, task.schema).fields, given)
        return task.builder.read(data, given), KnownFormat(sources=sources), None
    if isinstance(data, Arrays) or has_examples(data, task.schema):
        return task.builder.read(data, given), NOTHING_KNOWN, None
    examples = task.builder.read_examples(data, given=given, to_learn=True)
    timeline = examples.timeline
    known = given.after(timeline.table.known).known_for(task.schema)
    zone = clock_zone(task.schema, given, utc=timeline.utc)
    known = attrs.evolve(known, time_zone=zone, headers=())
    reference = task.fitter(task.schema).reference(examples, given)
    if task.is_supervised and task.schema.has_single_rows and timeline.times is None:
        return _without_copies(examples.dataset), known, reference
    return examples.dataset, known, reference


def _without_copies(rows: Dataset) -> Dataset:
    """A copy among the validation rows would flatter the model."""
    is_copy = find_copied_rows(rows)
    if not is_copy.any():
        return rows
    note = f"{is_copy.sum():,} of {len(rows):,} rows copy an earlier one, and count only once"
    return attrs.evolve(rows.take(np.flatnonzero(~is_copy)), notes=(*rows.notes, note))


def _with_groups(data: Path | Arrays, task: Task, given: FileFormat) -> Dataset:
    """Windows from arrays, with the groups that validation keeps apart."""
    arrays = data if isinstance(data, Arrays) else load_npz(data, needs_target=task.is_supervised)
    rows = task.builder.read(arrays, given)
    groups = arrays.groups
    if groups is None:
        return rows
    groups = as_windows(arrays.at_rate(given.rate), task.schema).groups
    assert groups is not None
    return attrs.evolve(rows, groups=groups, recordings=np.unique(groups, return_inverse=True)[1])
