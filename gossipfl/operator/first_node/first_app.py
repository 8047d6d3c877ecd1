"""The agreement of a cluster whose first node runs an app."""

from collections.abc import Callable

from gossipfl.adapters.spec import AppSpec
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.config import NodeConfig
from gossipfl.errors import ConfigError
from gossipfl.jobs.apps.needs import check_room
from gossipfl.jobs.opening import open_job
from gossipfl.node.opened_device import check_alarms
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.protections import check_protections
from gossipfl.tasks.spec import ClusterSpec


def propose_app(
    home: Home, config: NodeConfig, name: str, say: Callable[[str], None]
) -> ForeignManifest:
    """The app trains once, so that its errors leave no cluster behind.

    say: gets sentences for the owner. Raises ConfigError or TrainingFailed.
    """
    app = AppSpec(
        run_config=config.run_config, node_config=config.node_config, **config.app_options
    )
    scheme = config.model_options.get("scheme", "anchored")
    cluster = ClusterSpec(scheme=scheme, secure_aggregation=config.secure_aggregation)
    try:
        manifest = app.manifest(name, 0, cluster, {*config.task_options, *config.model_options})
    except ConfigError as error:
        if "--arrays" not in str(error):
            raise
        raise ConfigError(f"{error}. That is an option of `gossipfl cluster create`") from None
    assert manifest is not None
    check_protections(config, home, manifest)
    check_alarms(config, manifest)
    if manifest.is_large:
        check_room(config, manifest)
    open_job(config, manifest, home.device_key().public, Observer())
    for note in app.differences():
        say(note)
    return manifest
