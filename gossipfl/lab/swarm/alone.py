"""What a device of a demo would answer without its cluster."""

from gossipfl.answers.local.definition import is_separate
from gossipfl.answers.local.training import Knowledge
from gossipfl.answers.own_models import recipe_of, twin_outputs
from gossipfl.answers.trained import TrainedModel
from gossipfl.common.arrays import Float32Array
from gossipfl.data.dataset import Dataset
from gossipfl.data.transforms.pipeline import prepare
from gossipfl.lab.simulation.own_fit import fit_locally
from gossipfl.learning.own.history import ROWS_MIN, History
from gossipfl.learning.own.twin import fit_twin
from gossipfl.learning.trainer.model_rows import model_rows
from gossipfl.learning.trainer.training import class_weights
from gossipfl.tasks.registry import task_of


def answer_alone(
    shared: TrainedModel, rows: Dataset, readings: Float32Array
) -> Float32Array | None:
    """The outputs of the lone twin of a device with these rows. None if its node has none.

    shared: the cluster's model. The twin takes its layers, and undoes its scales.
    """
    manifest = shared.manifest
    if not task_of(manifest.schema).is_supervised or len(rows) < ROWS_MIN:
        return None
    if is_separate(manifest):
        local = fit_locally(manifest, Knowledge(), rows, None, rounds=0)
        return None if local is None else local.model.outputs(readings)
    spec = manifest.model()
    prepared = prepare(manifest.input_basis(), rows, shared.scale)
    train, _ = model_rows(spec, prepared, None, class_weights(spec, manifest.training))
    recipe = recipe_of(manifest)
    twin = fit_twin(History(train), recipe)
    return twin_outputs(twin, manifest, shared.scale, readings)
