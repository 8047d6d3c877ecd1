"""Checks for `gossipfl doctor` whether a node can learn from the data of this device."""

from collections.abc import Iterator
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.cluster.manifest import Manifest
from gossipfl.common.addresses import Files
from gossipfl.common.listing import count_of
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import check_trainable
from gossipfl.data.known_format import doubts
from gossipfl.data.preprocessing.blanks import without_blanks
from gossipfl.data.quality.checks.stuck import Stuck
from gossipfl.data.quality.finding import Reference
from gossipfl.data.readers.endings import is_npz
from gossipfl.data.recordings.folder import has_pictures, recordings_in
from gossipfl.data.sampling.origin import Arrival
from gossipfl.data.schema_inference.opening import open_file
from gossipfl.errors import ConfigError, DataError
from gossipfl.fleet.columns import describe_stuck
from gossipfl.fleet.states import UNKNOWN_ADVICE
from gossipfl.jobs.opening import check_unlabelled
from gossipfl.node.checks.finding import Finding
from gossipfl.node.checks.learning_check import stored_agreement
from gossipfl.runtime.state.home import Home
from gossipfl.sources.registry import open_source
from gossipfl.sources.source import Source
from gossipfl.tasks.reading import infer_schema

REMEDY: Final = "`gossipfl data show` shows how the file is read"


def check_data(config: NodeConfig, home: Home | None) -> Iterator[Finding]:
    """Reads the source as the node of this device does."""
    if isinstance(config.data, Files):
        for file in config.data:
            yield from check_data(evolve(config, data=file), home)
        return
    assert isinstance(config.data, Path)
    try:
        data = config.data
        manifest = stored_agreement(home)
        if isinstance(manifest, Manifest):  # an app reads its data itself
            yield from _read(open_source(config, manifest.schema), manifest)
        elif is_npz(data):
            infer_schema(data)
            yield Finding("data", "ok", f"{data} can be read")
        elif has_pictures(data):
            yield Finding("data", "ok", f"{data} has {len(recordings_in(data)):,} pictures")
        else:
            table = open_file(data, config.format)
            yield Finding("data", "ok", f"{data} has the columns {', '.join(table.names)}")
            yield from (Finding("data", "warning", each, REMEDY) for each in doubts(table.notes))
    except (ConfigError, DataError) as error:
        yield Finding("data", "failed", str(error), REMEDY)


def _read_parts(source: Source, names: list[str]) -> Iterator[Arrival | None]:
    for name in names:
        yield source.read(name)
        yield from (later for later, _, _ in source.later_parts(name))


def _read(source: Source, manifest: Manifest) -> Iterator[Finding]:
    schema = manifest.schema
    data = source.recording
    rows = 0
    has_labels = False
    names = source.fresh()
    for arrival in _read_parts(source, names if source.single is None else [source.single]):
        if arrival is None or (usable := without_blanks(arrival.dataset)) is None:
            continue
        rows += len(usable)
        has_labels |= usable.is_labelled
        notes = usable.notes
        remarks = check_trainable(
            usable,
            schema.classes,
            is_live=source.is_live,
            channels=schema.extractor_channels,
            optional=(*schema.optional_names, *source.format.left_out_features(schema)),
        )
        # A recording always has one class.
        for doubt in (*doubts(notes), *remarks[len(notes) :]) if source.has_rows_in_files else ():
            yield Finding("data", "warning", doubt, REMEDY)
    for state in source.problems():
        yield Finding("data", "warning", state.problem.rstrip("."), state.advice.rstrip("."))
    for each in map(describe_stuck, Stuck().compare(Reference(stuck=source.runs.spans()))):
        yield Finding("data", "warning", each.problem.rstrip("."), each.advice.rstrip("."))
    for label, count in source.unknown.items():
        text = f"the cluster does not know the class {label!r}, found in {count_of(count, 'row')}"
        yield Finding("data", "warning", text, UNKNOWN_ADVICE)
    if rows and has_labels:
        yield Finding("data", "ok", f"{rows:,} rows in {data} can be used")
    elif rows:
        check_unlabelled(manifest)
        text = f"{rows:,} rows in {data}, none with a label: this device learns from the others"
        yield Finding("data", "ok", text)
    else:
        yield Finding("data", "failed", f"{data} has no rows that can be used", REMEDY)
