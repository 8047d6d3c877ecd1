"""Opens what `--data` names. The code for addresses is imported only if there are any."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from gossipfl.common.addresses import Addresses, Files
from gossipfl.common.machine_names import ONLY
from gossipfl.config import NodeConfig
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.recordings.media import medium_of
from gossipfl.data.schema import Schema
from gossipfl.errors import ConfigError
from gossipfl.runtime.observer import Observer
from gossipfl.sources.source import Source
from gossipfl.sources.windows.choice import STEP_MAX_S, has_recordings, stream_of

if TYPE_CHECKING:
    from gossipfl.sources.live.recorder import Recorder

NO_DATA: Final = "say what to learn from: --data FILE, such as a .csv or .xlsx, or FOLDER"
NO_RECORDERS: Final[Mapping[str, "Recorder"]] = MappingProxyType({})


def open_recorders(
    config: NodeConfig, name: str, observer: Observer, schema: Schema | None = None
) -> Mapping[str, "Recorder"]:
    """One for each machine with addresses. They need the state directory locked.

    name: of the device.  schema: if it is known. Streams of fast signals are not recorded.
    Raises ConfigError or StateError.
    """
    if not isinstance(config.data, Addresses):
        return NO_RECORDERS
    machines = (each.data for each in config.machines.values())
    if schema and any(stream_of(x, schema) for x in machines if isinstance(x, Addresses)):
        return NO_RECORDERS
    from gossipfl.sources.live.recorder import make_recorders

    return make_recorders(config, name, observer)


def open_sources(
    config: NodeConfig,
    schema: Schema,
    recorders: Mapping[str, "Recorder"] = NO_RECORDERS,
    *,
    is_local: bool = False,
) -> dict[str, Source]:
    """The source of each machine; see `open_source`."""
    return {
        x: open_source(own, schema.for_machine(x), recorders.get(x), x, is_local=is_local)
        for x, own in config.machines.items()
    }


def open_source(
    config: NodeConfig,
    schema: Schema,
    recorder: "Recorder | None" = None,
    machine: str = ONLY,
    *,
    is_local: bool = False,
) -> Source:
    """The source that the settings of one machine name. Nothing is read yet. Raises ConfigError.

    recorder: of the addresses. Without one, the source has the rows that were recorded before.
    is_local: whether the schema is that of a local definition, beside the cluster's.
    """
    if config.data is None:
        raise ConfigError(NO_DATA)
    if config.has_only_calls:
        from gossipfl.sources.lessons.calls.source import CallSource

        source = CallSource(config, schema, machine, is_local=is_local)
        if not source.takes_results:
            raise ConfigError(NO_DATA)
        return source
    assert not isinstance(config.data, Files)
    takes_pictures = medium_of(schema).is_pictures
    if not isinstance(config.data, Addresses):
        if takes_pictures and not is_npz(config.data):
            from gossipfl.sources.windows.pictures import PictureFolder

            return PictureFolder(config.data, schema, config.format)
        if has_recordings(config.data, schema):
            from gossipfl.sources.windows.folder import RecordingFolder

            return RecordingFolder(config.data, schema, config.format)
        return Source(config.data, schema, config.format, next(iter(config.machine_names), ""))
    if takes_pictures:
        raise ConfigError("this cluster learns from pictures in files: give --data FOLDER")
    if recorder is None and (address := stream_of(config.data, schema)):
        from gossipfl.sources.windows.live import StreamSource

        return StreamSource(config, schema, address, machine)
    if schema.rate_hz * STEP_MAX_S > 1:
        raise ConfigError(
            "this model needs a fast stream, and the node records rows: give --data the address of "
            "the stream, and start the node again"
        )
    from gossipfl.sources.live.source import LiveSource

    return LiveSource(config, schema, recorder, machine)
