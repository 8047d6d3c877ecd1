"""The own model that the local learner of a real node would fit; see jobs/local/."""

from attrs import evolve

from gossipfl.answers.local.definition import local_manifest, measure
from gossipfl.answers.local.training import FIRST_ROUNDS, Knowledge, LocalTraining
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset, joined_rows
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.learning.own.training import Moment


def fit_locally(
    cluster: Manifest, knowledge: Knowledge, train: Dataset, held: Dataset | None, rounds: int
) -> tuple[TrainedModel, bool] | None:
    """The model for these raw rows, and whether it uses the shared one. None with too few rows."""
    shared = knowledge.shared
    rows = train if held is None else joined_rows(train, held)
    encoding = measure(
        local_manifest(cluster, cluster.schema),
        rows,
        knowledge.encodings,
        has_pieces=cluster.schema.is_tabular,
    )
    training = LocalTraining(encoding, cluster, lambda: rows.features)
    training.knowledge = knowledge
    basis = encoding.manifest.input_basis()
    judged = None if held is None else prepare(basis, held, encoding.scale)
    training.replace_rows(prepare(basis, train, encoding.scale), judged)
    now = Moment(
        rounds=FIRST_ROUNDS + rounds,
        judges_held=False,
        has_company=shared is not None,
        has_gaps=True,
        has_shared=shared is not None,
    )
    training.own.finish(training.shared(), now)
    own = training.own.model
    if own is None:
        return None
    return evolve(training.as_model(own), parameters=own.parameters()), own.uses_shared
