"""The manifest and the rows of a cluster whose nodes are real devices."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import attrs

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.listing import first_names
from gossipfl.common.systems.links import show_file
from gossipfl.data.datasets.devices import DeviceRows, device_files, labelled_files, largest_device
from gossipfl.data.format import FileFormat
from gossipfl.data.preprocessing.arrays import Arrays
from gossipfl.data.readers.device_formats import DividedFormat
from gossipfl.data.readers.endings import LINKS
from gossipfl.data.recordings.folder import has_examples
from gossipfl.errors import DataError
from gossipfl.tasks.holdout import Holdout
from gossipfl.tasks.manifests import DEFAULT_CLUSTER, Show, make_manifest
from gossipfl.tasks.registry import chosen_task
from gossipfl.tasks.spec import ClusterSpec, ModelSpec
from gossipfl.tasks.task import Task


def notes_on_rows(devices: Sequence[DeviceRows]) -> Iterator[str]:
    """What reading has left out or converted. A note names its devices, unless all have it."""
    names_by_note = dict[str, list[str]]()
    for device in devices:
        for note in device.examples.notes if device.examples else ():
            names_by_note.setdefault(note, []).append(device.name)
    for note, names in names_by_note.items():
        yield note if len(names) == len(devices) else f"{first_names(names, 3)}: {note}"


def holdout_of(task: Task | type[Task]) -> type[Holdout] | None:
    """How to test the task's models on later rows. None if rows have no right answers."""
    if task.trial is not None and task.trial.holdout is not None:
        return task.trial.holdout
    return Holdout if task.is_supervised else None


def manifest_of_devices(
    name: str,
    data: Path | Arrays,
    column: str | None,
    spec: ModelSpec,
    cluster: ClusterSpec = DEFAULT_CLUSTER,
    show: Show | None = None,
) -> Manifest:
    """The manifest with the columns that all devices have, and the classes that any has.

    column: see `read_devices`. Raises ConfigError and DataError.
    """
    if column is not None:
        spec = attrs.evolve(spec, without=(*spec.without, column))
    holdout = holdout_of(chosen_task(spec.choices()))
    is_table = isinstance(data, Path) and not has_examples(data)
    if isinstance(data, Path) and is_table and holdout is not None and holdout.is_series:
        file, given = largest_device(data, column, spec.format)
        return make_manifest(name, attrs.evolve(spec, format=given), cluster, like=file, show=show)
    try:
        own = _divided(spec, column, device_files(data).values()) if is_table else spec
        return make_manifest(name, own, cluster, like=data, show=show)
    except DataError:
        if not isinstance(data, Path) or not is_table:
            raise
        # A folder is read with the columns that all its files have.
        labelled = labelled_files(data, spec.target[0], spec.format)
        if len(labelled) in (0, len(device_files(data))):
            raise
    with _folder_of(labelled) as folder:
        own = _divided(spec, column, labelled)
        return make_manifest(name, own, cluster, like=folder, show=show)


def _divided(spec: ModelSpec, column: str | None, files: Iterable[Path]) -> ModelSpec:
    settings = {x.name: getattr(spec.format, x.name) for x in attrs.fields(FileFormat)}
    given = DividedFormat(**settings, device_column=column, device_files=tuple(files))
    return attrs.evolve(spec, format=given)


@contextmanager
def _folder_of(files: list[Path]) -> Iterator[Path]:
    with TemporaryDirectory(prefix=LINKS) as folder:
        for file in files:
            show_file(Path(folder, file.name), file.resolve())
        yield Path(folder)
