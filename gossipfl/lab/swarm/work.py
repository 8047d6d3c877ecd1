"""What `gossipfl swarm` trains: a model on parts of a file, or an app of another framework."""

from collections.abc import Set
from functools import partial
from pathlib import Path

from attrs import evolve, frozen

from gossipfl.adapters.context import NodeContext
from gossipfl.adapters.learner import guarded
from gossipfl.adapters.loading import load
from gossipfl.adapters.project import find_project
from gossipfl.adapters.spec import AppSpec
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.listing import escaped
from gossipfl.errors import ConfigError, TrainingFailed
from gossipfl.lab.spec import PartitionSpec
from gossipfl.lab.swarm.evaluation import Evaluator, OwnAccuracies, Scores
from gossipfl.lab.swarm.parts import Parts, make_parts
from gossipfl.lab.swarm.server_scores import Evaluate, ServerScores
from gossipfl.lab.swarm.swarm import from_files
from gossipfl.tasks.spec import ClusterSpec, ModelSpec


@frozen
class Work:
    """sources: flags of each node.  scores: evaluates the models.  evaluated: on which rows.
    table: how the rows are divided, or "".  parts: the rows; None for an app.
    server: runs the evaluation of an app's server, if it has one.
    """

    manifest: Agreement
    sources: list[tuple[str, ...]]
    scores: Scores
    evaluated: str
    table: str = ""
    parts: Parts | None = None
    server: ServerScores | None = None


def data_work(
    nodes: int, rows: PartitionSpec, spec: ModelSpec, cluster: ClusterSpec, directory: Path
) -> Work:
    """Divide the file among the nodes; their parts go to `directory`. Raises ConfigError."""
    if rows.data is None:
        raise ConfigError("say what to learn from: --data FILE, or an app, such as --flower")
    manifest = rows.manifest("swarm", spec, cluster)
    division = rows.partition, nodes, rows.group
    parts = make_parts(
        rows.data, rows.test, manifest.schema, *division, directory, spec.seed, spec.format
    )
    scores = Evaluator(manifest, parts.test)
    return Work(manifest, from_files(parts.files), scores, "unseen readings", parts.table, parts)


def app_work(
    nodes: int, app: AppSpec, seed: int, cluster: ClusterSpec, given: Set[str]
) -> Work | None:
    """All nodes run the same app, each with its own partition; see `AppSpec.manifest`."""
    # Flower's simulation uses these names.
    own = [(f"partition-id={number}", f"num-partitions={nodes}") for number in range(nodes)]
    apps = [evolve(app, node_config=(*app.node_config, *each)) for each in own]
    manifest = apps[0].manifest("swarm", seed, cluster, given)
    if manifest is None:
        return None
    sources = [each.node_flags() for each in apps]
    server = _open_server(app, manifest)
    return Work(manifest, sources, OwnAccuracies(), "own checks", server=server)


def _open_server(app: AppSpec, manifest: ForeignManifest) -> ServerScores | None:
    """A server that fails does not stop the swarm, because nodes do not need it."""
    _, client = app.named[0]
    project = find_project(client)
    if not project.server:
        return None
    settings = {**project.settings, **app.settings}
    context = NodeContext(node_id=0, node_config={}, run_config=settings)
    try:
        evaluate = guarded("server", _find_evaluation, project.server, context)
    except (ConfigError, TrainingFailed) as error:
        server = ServerScores(manifest, lambda number, arrays: {})
        server.failure = escaped(f"no scores of the server: {error}")
        return server
    if evaluate is None:
        return None
    return ServerScores(manifest, partial(guarded, "evaluate_fn", evaluate))


def _find_evaluation(source: str, context: NodeContext) -> Evaluate | None:
    from gossipfl.adapters.flower import flower_context  # needs flwr
    from gossipfl.adapters.flower_server import server_evaluation

    return server_evaluation(load(source), flower_context(context))
