"""What a running node reports about the model of a job."""

import base64
from typing import Final

from gossipfl.cluster.draft import gives_positions
from gossipfl.common.arrays import encode_vector
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.model import AnsweringModel
from gossipfl.jobs.answering.stored import encode_base
from gossipfl.jobs.predictions import Predictions
from gossipfl.runtime.context import Context
from gossipfl.runtime.status_socket import Answer

# Prime numbers, so that a sample meets all rows and columns of the arrays.
STRIDES: Final = (1, 11, 101, 1009)
SAMPLE_MAX: Final = 20_000


def report_sample(model: NodeModel) -> Answer:
    """Some parameters, or all of a small model. Their distances estimate those between models."""
    parameters = model.mixer.replica.parameters
    stride = next((x for x in STRIDES if len(parameters) <= x * SAMPLE_MAX), STRIDES[-1])
    return {"sample": encode_vector(parameters[::stride] * stride**0.5)}


def report_model(
    context: Context, model: NodeModel, answering: AnsweringModel, predictions: Predictions
) -> Answer:
    """The model, and the input statistics that it needs.

    usual, ranges: see `LiveTask.state_key`. Programs expect both keys from all tasks.
    temperature: corrects the probabilities of `average`, see learning/calibration.py.
    offsets: what `average` has in its last biases for this device, see `offsets.py`.

    average: the whole model to predict with; a release on trial takes its place.
    own: the device's own model, which takes its place if there is one. It can be wider.
    base: the shared model, manifest and scale that `own` was built on; see `FixedModel`.
    is_local: whether these are of a local definition.  has_shared: False if only they count.
    gives_positions: see `TrainedModel`.
    experience: see `Experience`.
    parameters: the gossiped part in its present state.
    best: the whole model with the lowest validation loss.
    """
    replica = model.mixer.replica
    best = model.training.best.kept
    models = answering.snapshot()
    base = own = None
    if models.fixed is not None:
        base = base64.b64encode(encode_base(models.fixed.base, context.agreement)).decode()
        own = models.fixed.own
    scale = models.scale
    return {
        "manifest": context.agreement.id.hex(),
        "rounds": replica.rounds,
        "average": encode_vector(models.adapted),
        "own": None if own is None else encode_vector(own.parameters()),
        "base": base,
        "is_local": models.fixed is not None and models.fixed.is_local,
        "has_shared": context.job.has_model,
        "gives_positions": gives_positions(context.agreement, context.own_key),
        "experience": models.experience and base64.b64encode(models.experience.encode()).decode(),
        "parameters": encode_vector(replica.parameters),
        "best": None if best is None else encode_vector(best.parameters),
        "mean": None if scale is None else encode_vector(scale.mean),
        "inverse_deviation": None if scale is None else encode_vector(scale.inverse_deviation),
        "temperature": models.temperature,
        "offsets": models.offsets.tolist(),
        **{"usual": None, "ranges": None} | predictions.model_state(),
    }
