"""What the node of a large app does before it opens its job."""

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.config import NodeConfig
from gossipfl.jobs.apps.needs import check_room, needs_of
from gossipfl.jobs.opening import app_context, named_app
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.weights_file import WeightsFile


def prepare_large(
    config: NodeConfig,
    manifest: ForeignManifest,
    credentials: DeviceCredentials,
    observer: Observer,
) -> WeightsFile | None:
    """The first weights, with all pieces that the app makes by itself, such as a pretrained body.

    It blocks. Raises ConfigError or StateError.
    """
    check_room(config, manifest)
    observer.emit("app.large", needs=needs_of(manifest).describe(config.view_max))
    if not manifest.pieces:
        return None
    file = WeightsFile(config.state, manifest)
    certificate = credentials.certificate
    if file.missing and not certificate.is_seed:
        from gossipfl.adapters.first_weights import WeightSearch
        from gossipfl.adapters.frameworks import check_masking

        check_masking(manifest, named_app(config, manifest))
        search = WeightSearch(
            framework=manifest.framework,
            source=named_app(config, manifest),
            context=app_context(config, certificate.public_key),
            seed=manifest.seed,
        )
        own = search.own_weights(manifest)
        if own is not None:
            file.fill(own)
    return file
