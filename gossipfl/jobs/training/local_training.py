"""Local training of one node: its learner, and the rows that the learner reads."""

from contextlib import suppress
from typing import TYPE_CHECKING

from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.earlier_rows import note_first_rows
from gossipfl.data.dataset import Dataset
from gossipfl.errors import LocalProtocolError, StateError
from gossipfl.gossip.links.sharing import Sharing
from gossipfl.gossip.mixing.training import Inputs, LocalTraining
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.learning.learner import Learner
from gossipfl.learning.models.personalisation import Personalisation
from gossipfl.learning.trainer.best import BestWatch
from gossipfl.learning.trainer.training import Trainer
from gossipfl.protocol.coordinator.seed_learner import SeedLearner

if TYPE_CHECKING:
    from gossipfl.cluster.privacy.learner import PrivateLearner


def open_training(context: JobContext, sharing: Sharing) -> LocalTraining:
    """Make the learner of this node's job, in the state in which it was saved.

    Raises DataError when the readings do not suit the model, StateError when the saved state does
    not.
    """
    seed = int(context.rng.integers(2**32))  # of the order of batches
    if "summed" in context.agreement.protection.rules("updates"):  # see `seed_of_rows`
        seed = 0
    job = context.job
    saved = context.saved.model
    learner = job.learner
    rows = None
    private = None
    if job.manifest is not None and job.rows:
        rows = TrainingData(context, job.rows, job.manifest, sharing)
        if job.manifest.privacy:
            learner = private = _make_private(context, job.manifest, rows)
        else:
            learner = _make_trainer(job.manifest, rows, seed, context.config.newest_rows)
    elif job.coordinator is not None:
        learner = SeedLearner(job.coordinator, job.agreement.parameters, job.agreement.whole)
    assert learner is not None
    if saved is not None:
        learner.restore(saved.trainer)
    return LocalTraining(
        learner=learner,
        inputs=rows or Inputs(),
        private=private,
        moments=sharing.moments,
        best=BestWatch(saved.best if saved else None),
        must_beat_constant=job.task.must_beat_constant,
        has_units=job.task.has_units,
        tolerated_loss=job.task.tolerated_loss,
    )


def rows_of(training: LocalTraining) -> TrainingData | None:
    """The rows of a job with sources. Apps, seeds and viewers have none."""
    return training.inputs if isinstance(training.inputs, TrainingData) else None


def _make_trainer(manifest: Manifest, inputs: TrainingData, seed: int, newest: int) -> Learner:
    trainer = Trainer(
        manifest.model(),
        inputs.train,
        inputs.held_back,
        manifest.training,
        seed=seed,
        class_prior=manifest.has_class_prior,
        gentle_prior=manifest.trust == "open",
        newest=newest,
    )
    inputs.replace_rows = trainer.replace_rows
    if manifest.personal == Personalisation() and manifest.split().is_plain:
        return trainer
    from gossipfl.learning.trainer.personal import personalise  # few clusters need it

    return personalise(trainer, manifest.split(), manifest.personal, manifest.initial_model())


def _make_private(
    context: JobContext, manifest: Manifest, inputs: TrainingData
) -> "PrivateLearner":
    # Only private clusters need them.
    from gossipfl.cluster.privacy.learner import OwnNoise, PrivateLearner
    from gossipfl.cluster.privacy.spending import RowBudget, Traces, reader_of
    from gossipfl.jobs.training.close_rows import CloseRowsNote

    if context.privacy is None:
        raise LocalProtocolError("a private cluster trains only with a ledger")
    terms = manifest.privacy.shared_by(len(context.manifests))
    learner = PrivateLearner(manifest.model(), inputs.train, inputs.held_back, terms)
    inputs.replace_rows = learner.replace_rows
    if not terms.has_days and manifest == context.manifests[0]:
        inputs.check_rows = CloseRowsNote(context, inputs).check
    records = context.privacy
    reader = reader_of(manifest.schema, is_defined=context.begins_early)

    def note_rows(train: Dataset | None) -> None:
        with records.book.lock, suppress(StateError):  # such a disk allows no step either
            note_first_rows(records, reader, Traces.of(train).spans)
            if terms.alone and not manifest.has_batches and not learner.has_ended:
                inputs.keep_lessons()

    async def weigh() -> None:
        learner.public_count = inputs.places

    note_rows(inputs.train)
    if not manifest.has_batches:
        learner.public_count = inputs.places
        inputs.after_refresh = weigh
    if manifest.has_batches or not terms.alone:  # the first batch or course starts the training
        return learner
    # In a cluster of release 0.4, privacy can come from a definition and not from the join file.
    is_promised = context.definitions is not None and context.definitions.joined.promises_privacy
    is_live = any(each.is_live for each in context.job.sources.values())
    budget = RowBudget(
        context.privacy,
        course=manifest.id.hex(),
        reader=reader,
        most=manifest.privacy.budget,
        each=1 / terms.sigma**2,
        is_live=is_live and is_promised and context.begins_early,
    )

    def use(train: Dataset | None) -> None:
        traces = Traces.of(train, repeated=inputs.find_repeated(train))
        budget.use(traces, lambda: inputs.find_twins(train, reader))

    def replace_rows(train: Dataset | None, validation: Dataset | None) -> None:
        learner.replace_rows(train, validation)
        note_rows(train)
        use(train)

    inputs.replace_rows = replace_rows
    use(inputs.train)
    learner.begin(budget, OwnNoise(terms.sigma, context.environment.random_bytes))
    return learner
