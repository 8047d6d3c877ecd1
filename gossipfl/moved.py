"""Former names of modules, functions and classes, so that programs for earlier releases still run.

`import OLD` and `from OLD import name` return the object at its new place. It is imported only
when a program uses the old name. Type checkers know the new names only.
"""

import sys
from collections.abc import Sequence
from functools import partial
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any, Final

# Folders with the modules that have moved into them from the folder above.
_GROUPED: Final = {
    "cli.output": "devices durations fleet_list machine_list models pictures proposals reports",
    "cli.support": "interrupts lazy running sections systemd tolerant_output",
    "data.cells": "wallclock zones",
    "data.cleaning": (
        "codes date_parts gaps identifiers increases measures meters recent survey timeline wide"
    ),
    "data.datasets": "groups partition",
    "data.preprocessing": "arrays examples features filling inputs labels",
    "data.quality": "comparison drift standstill",
    "data.readers": (
        "common_format endings excel faults homeassistant npz_archive npz_source opendocument "
        "packed parquet_source shown text workbook"
    ),
    "data.resampling": "changes scattered",
    "data.sampling": "origin readings reservoir split",
    "data.schema_inference": "hints proposal",
    "data.streaming": "growing newest stream stream_header",
    "data.transforms": "basis coarse outliers pieces pipeline statistics targets",
    "learning.trainer": (
        "baseline best class_prior execution model_rows offsets personal rate_control sampling "
        "snapshot training trial"
    ),
    "cluster": "agreement manifest privacy releases start trained",
    "common": "conditions encodings paths suggestion toml",
    "fleet": "audit notes page",
    "lab": "plots simulation studies swarm",
    "learning": "int8 models",
    "node.links": "connector mesh network relaying session sharing",
    "node.runtime": "durations eventlog kernels memory observer outfile starting",
    "operator": "scan viewer",
    "operator.definitions": (
        "changes chips common_columns deriving evidence first_file growth "
        "proposing recovered stated_ranges summed_ranges task_list"
    ),
    "operator.first_node": "alone first_app founding refounding",
    "operator.members": "contacts forgetting merging syncing",
    "operator.releases": "arranging differences fitting grouping publishing",
    "operator.viewer": "inviting_viewer",
    "protocol": "compression coordinator devices membership security wire",
}
# Folders with the parts of `node` that have moved into them.
_FROM_NODE: Final = {
    "gossip": "groups links loop mixing",
    "jobs": "context definitions job rollouts training",
    "microcontrollers": "gateway",
    "monitoring": "alarms home_assistant machines own_fleet own_page teaching viewed vitals_report",
    "runtime": "credentials mqtt state",
}
_ROLLOUTS: Final = "model_track release_track releases settings_track"
_EXCHANGE: Final = (
    "activity allowance anchored distances exchange guard health link mix plain pull_sketch "
    "replica robust_mixing scheme"
)
# Modules with all their parts, and MODULE:NAME for single functions and classes. MODULE:* is for
# a module that has become a package.
MOVED: Final = {
    **{
        ".".join(("gossipfl", *folder.split(".")[:-1], name)): f"gossipfl.{folder}.{name}"
        for folder, names in _GROUPED.items()
        for name in names.split()
    },
    **{
        f"gossipfl.node.{name}": f"gossipfl.{folder}.{name}"
        for folder, names in _FROM_NODE.items()
        for name in names.split()
    },
    **{f"gossipfl.gossip.{x}": f"gossipfl.protocol.gossip.{x}" for x in _EXCHANGE.split()},
    **{f"gossipfl.node.{x}": f"gossipfl.jobs.rollouts.{x}" for x in _ROLLOUTS.split()},
    "gossipfl.node.context:Context": "gossipfl.jobs.context:JobContext",
    "gossipfl.node.context:NO_LINKS": "gossipfl.runtime.context:NO_LINKS",
    "gossipfl.node.jobs": "gossipfl.jobs",
    "gossipfl.gossip.links.revoking": "gossipfl.jobs.topics.revocations",
    "gossipfl.jobs.defining": "gossipfl.jobs.topics.definitions",
    "gossipfl.jobs.reconciling": "gossipfl.jobs.topics.certificates",
    "gossipfl.monitoring.teaching.spreading": "gossipfl.monitoring.teaching.word_store",
    "gossipfl.node.links.defining": "gossipfl.jobs.topics.definitions",
    "gossipfl.operator.backups.merging": "gossipfl.operator.members.merging",
    "gossipfl.node.links.viewing": "gossipfl.monitoring.viewing",
    "gossipfl.node.loop.undefined": "gossipfl.jobs.undefined",
    "gossipfl.node.machines.past": "gossipfl.sources.past",
    "gossipfl.node.microcontrollers": "gossipfl.microcontrollers",
    "gossipfl.node.runtime": "gossipfl.runtime",
    "gossipfl.runtime.memory": "gossipfl.common.systems.memory",
    "gossipfl.runtime.open_files": "gossipfl.common.systems.processes",
    "gossipfl.node.sensors": "gossipfl.runtime.conditions",
    "gossipfl.data.readers.text.pairs": "gossipfl.data.records.rows",
    "gossipfl.sources.windows.values": "gossipfl.data.records.samples",
    "gossipfl.sources.lines": "gossipfl.data.records.lines",
    "gossipfl.sources.live.documents": "gossipfl.data.records.documents.leaves",
    **{f"gossipfl.sources.live.{x}": f"gossipfl.data.records.{x}" for x in ("keys", "values")},
    **{
        f"gossipfl.sources.live.{name}": f"gossipfl.data.records.documents.{name}"
        for name in ("identities", "layouts", "turns")
    },
    "gossipfl.node.sources": "gossipfl.sources",
    "gossipfl.fleet.alarms": "gossipfl.fleet.alarm_rules",
    "gossipfl.fleet.page": "gossipfl.monitoring.page",
    "gossipfl.api.options": "gossipfl.common.options",
    "gossipfl.cli.apps": "gossipfl.adapters.spec",
    "gossipfl.cli.demo_pumps": "gossipfl.cli.demo_machines",
    "gossipfl.cli.learning_options": "gossipfl.tasks.spec",
    "gossipfl.cli.live": "gossipfl.lab.studies.live",
    "gossipfl.cli.manifests": "gossipfl.tasks.manifests",
    "gossipfl.cli.reading_options": "gossipfl.tasks.spec",
    "gossipfl.cli.runs": "gossipfl.lab.studies.tables",
    "gossipfl.cli.starts": "gossipfl.tasks.manifests",
    "gossipfl.cli.swarm_task": "gossipfl.lab.swarm.work",
    "gossipfl.cli.variants": "gossipfl.lab.studies.cases",
    "gossipfl.cli.worlds": "gossipfl.lab.spec",
    "gossipfl.cli.options:*": "gossipfl.cli.options.shared",
    "gossipfl.operator.continuing": "gossipfl.operator.definitions.merge",
    **{
        f"gossipfl.operator.directory:{name}": f"gossipfl.operator.places:{name}"
        for name in ("cluster_flag", "find_cluster", "known_clusters", "suits_usual_place")
    },
    "gossipfl.operator.extending": "gossipfl.operator.definitions.task_list",
    "gossipfl.operator.succession": "gossipfl.operator.directory",
    "gossipfl.lab.swarm.keyless_client": "gossipfl.lab.swarm.demo",
    "gossipfl.lab.swarm.convergence": "gossipfl.lab.swarm.run",
    "gossipfl.lab.swarm.faults": "gossipfl.lab.swarm.run",
    "gossipfl.lab.swarm.homes": "gossipfl.lab.swarm.thermostats",
    "gossipfl.lab.studies.in_process": "gossipfl.lab.studies.engine",
    "gossipfl.lab.plots.png": "gossipfl.lab.plots.picture",
    "gossipfl.lab.simulation.arrays.memory": "gossipfl.lab.simulation.arrays.links",
    "gossipfl.lab.simulation.arrays.mail": "gossipfl.lab.simulation.arrays.links",
    "gossipfl.lab.simulation.arrays.switches": "gossipfl.lab.simulation.arrays.links",
    "gossipfl.lab.simulation.envelope": "gossipfl.lab.simulation.baselines.dense",
    "gossipfl.lab.swarm.gateway": "gossipfl.lab.swarm.swarm",
    "gossipfl.jobs.training.examiner": "gossipfl.jobs.answering.examiner",
    "gossipfl.gossip.loop.attendance": "gossipfl.jobs.answering.quality",
    "gossipfl.data.sampling.stamps": "gossipfl.data.sampling.rewrites",
    **{
        f"gossipfl.data.sampling.stamps:{name}": f"gossipfl.data.dataset:{name}"
        for name in ("FIRST_NUMBER", "ROTATED", "file_number", "files_of")
    },
    "gossipfl.data.steps": "gossipfl.data.known_format",
    "gossipfl.data.quality.steps": "gossipfl.data.known_format",
    "gossipfl.learning.own.copies": "gossipfl.learning.own.networks",
    "gossipfl.learning.own.frame": "gossipfl.learning.own.lone",
    "gossipfl.learning.own.mixture": "gossipfl.learning.own.own_model",
    "gossipfl.learning.own.rare": "gossipfl.learning.own.unmet.rare",
    "gossipfl.learning.own.weighing": "gossipfl.learning.own.choice",
    "gossipfl.learning.own.comparison": "gossipfl.learning.answers.scoring",
    "gossipfl.api.own_code": "gossipfl.api.comparison",
    "gossipfl.cli.device_library": "gossipfl.cli.device",
    "gossipfl.lab.plots.scored_mesh": "gossipfl.lab.plots.charts",
    "gossipfl.lab.swarm.views": "gossipfl.lab.swarm.evaluation",
    "gossipfl.lab.swarm.seed": "gossipfl.lab.swarm.swarm",
    "gossipfl.learning.anomalies.errors": "gossipfl.tasks.anomaly_detection.detectors.forecasts",
    "gossipfl.learning.anomalies.judge": "gossipfl.tasks.anomaly_detection.detectors.scorer",
    "gossipfl.learning.anomalies.usual": (
        "gossipfl.tasks.anomaly_detection.detectors.normal_profile"
    ),
    "gossipfl.learning.anomalies": "gossipfl.tasks.anomaly_detection.detectors",
    "gossipfl.standalone.source": "gossipfl.node.model_loading",
    "gossipfl.standalone.device_header": "gossipfl.microcontrollers.header",
    "gossipfl.standalone.device_library": "gossipfl.microcontrollers.library",
    "gossipfl.standalone.device_samples": "gossipfl.microcontrollers.samples",
    "gossipfl.node.runtime.local_zone": "gossipfl.standalone.local_zone",
    "gossipfl.cluster.forecasts": "gossipfl.tasks.forecasting.forecasts",
    "gossipfl.cluster.privacy.records": "gossipfl.cluster.privacy.used_rows",
    "gossipfl.cluster.privacy.refusals": "gossipfl.cluster.manifest",
    "gossipfl.tasks.manifests:make_manifests": (
        "gossipfl.operator.definitions.first_file:make_manifests"
    ),
    "gossipfl.cluster.trained:decode_trained": "gossipfl.standalone.model_files:decode_trained",
    "gossipfl.standalone.evaluation": "gossipfl.tasks.reports",
    "gossipfl.cluster.unusual_readings": "gossipfl.cluster.assessing.out_of_range",
    "gossipfl.tasks.out_of_range": "gossipfl.cluster.assessing.out_of_range",
    "gossipfl.cluster.usual": "gossipfl.tasks.anomaly_detection.fitting",
    "gossipfl.data.ahead": "gossipfl.tasks.forecasting",
    "gossipfl.data.ahead_examples": "gossipfl.tasks.forecasting.examples",
    "gossipfl.data.judged_columns": "gossipfl.tasks.anomaly_detection.columns",
    "gossipfl.data.measured_series": "gossipfl.tasks.forecasting.readings",
    "gossipfl.data.naive": "gossipfl.tasks.naive",
    "gossipfl.data.balance": "gossipfl.data.dataset",
    "gossipfl.data.file_report": "gossipfl.data.store.examples",
    "gossipfl.data.readers.text.cells": "gossipfl.data.cells.content",
    "gossipfl.data.readers.text.days": "gossipfl.data.cursors.days",
    "gossipfl.data.streaming.growing": "gossipfl.data.store.examples",
    "gossipfl.data.streaming.newest": "gossipfl.data.store.recent",
    "gossipfl.sources.followed_file": "gossipfl.data.cursors.files",
    "gossipfl.sources.tail": "gossipfl.data.store.readings",
    "gossipfl.data.leaks": "gossipfl.data.schema_inference.hints",
    "gossipfl.data.readers.text.marks": "gossipfl.data.readers.text.precedents",
    "gossipfl.data.datasets.homes.weather": "gossipfl.data.datasets.homes.home",
    "gossipfl.standalone.reading": "gossipfl.standalone.baseline",
    "gossipfl.standalone.formats.c_int8": "gossipfl.standalone.formats.c_layers",
    "gossipfl.standalone.formats.onnx_int8": "gossipfl.standalone.formats.onnx_layers",
    "gossipfl.standalone.formats.tflite_int8": "gossipfl.standalone.formats.tflite_layers",
    "gossipfl.standalone.imports.onnx_runtime": "gossipfl.standalone.imports.onnx_reader",
    "gossipfl.standalone.imports.tflite_options": "gossipfl.standalone.imports.tflite_operators",
    "gossipfl.data.quality.comparison": "gossipfl.data.quality.checks.units",
    "gossipfl.data.quality.standstill": "gossipfl.data.quality.checks.stuck",
    "gossipfl.jobs.training.column_watch": "gossipfl.jobs.training.screening",
    "gossipfl.data.next_rows": "gossipfl.tasks.anomaly_detection.features",
    "gossipfl.data.usual_day": "gossipfl.tasks.regression.seasonal_baseline",
    "gossipfl.learning.ranges": "gossipfl.tasks.forecasting.intervals",
    "gossipfl.standalone.formats.c_judge": "gossipfl.tasks.anomaly_detection.export",
    "gossipfl.standalone.formats.c_inputs": "gossipfl.standalone.formats.c_steps",
    "gossipfl.standalone.formats.onnx_inputs": "gossipfl.standalone.formats.onnx_steps",
    "gossipfl.standalone.formats.tflite_inputs": "gossipfl.standalone.formats.tflite_steps",
    "gossipfl.standalone.hours": "gossipfl.tasks.forecasting.evaluation",
    "gossipfl.standalone.hours_output": "gossipfl.tasks.forecasting.output",
    "gossipfl.standalone.judged_output": "gossipfl.tasks.anomaly_detection.output",
    "gossipfl.standalone.judging": "gossipfl.tasks.anomaly_detection.scoring",
    "gossipfl.standalone.known_events": "gossipfl.tasks.anomaly_detection.evaluation",
    "gossipfl.standalone.output": "gossipfl.tasks.output",
    "gossipfl.standalone.predictions": "gossipfl.tasks.predictions",
    "gossipfl.fleet.forecast_message": "gossipfl.tasks.forecasting.energy",
    "gossipfl.fleet.page.guesses": "gossipfl.monitoring.page.guards",
    "gossipfl.fleet.page.local_user": "gossipfl.monitoring.page.guards",
    "gossipfl.fleet.predictions": "gossipfl.tasks.live.predictions",
    "gossipfl.fleet.targets": "gossipfl.tasks.live.targets",
    "gossipfl.node.anomalies": "gossipfl.tasks.anomaly_detection.online",
    "gossipfl.node.anomalies.service": "gossipfl.tasks.anomaly_detection.online.predictor",
    "gossipfl.tasks.anomaly_detection.online.unlearning": (
        "gossipfl.tasks.anomaly_detection.online.upkeep"
    ),
    "gossipfl.node.groups.calls": "gossipfl.protocol.groups.round",
    "gossipfl.node.predictions.history": "gossipfl.tasks.live.history",
    "gossipfl.node.predictions.hours": "gossipfl.tasks.forecasting.predictor",
    "gossipfl.node.predictions.remembered": "gossipfl.tasks.forecasting.past_errors",
    "gossipfl.node.predictions.rows": "gossipfl.tasks.live.rows",
    "gossipfl.node.workload.data_source": "gossipfl.sources.training_rows",
    "gossipfl.node.workload.opening": "gossipfl.jobs.opening",
    "gossipfl.node.predictions": "gossipfl.jobs",
    "gossipfl.node.predictions.newest": "gossipfl.jobs.predictions",
    "gossipfl.node.workload": "gossipfl.sources",
    "gossipfl.adapters.surroundings": "gossipfl.adapters.context",
    "gossipfl.compression.packing:complaint": (
        "gossipfl.protocol.compression.packing:error_for_code"
    ),
    "gossipfl.compression.packing:make_out": (
        "gossipfl.protocol.compression.packing:make_payload_buffer"
    ),
    "gossipfl.data.csv_source": "gossipfl.data.sources",
    "gossipfl.data.cells.content:is_value": "gossipfl.data.cells.content:content_of",
    "gossipfl.data.csv_source:infer_csv_schema": "gossipfl.data.sources:infer_schema",
    "gossipfl.data.csv_source:read_csv_lines": "gossipfl.standalone.in_memory:read_csv_lines",
    "gossipfl.data.in_memory": "gossipfl.standalone.in_memory",
    "gossipfl.data.sources:*": "gossipfl.tasks.reading",
    "gossipfl.data.sources:check_trainable": "gossipfl.data.dataset:check_trainable",
    "gossipfl.data.sources:open_file": "gossipfl.data.schema_inference.opening:open_file",
    "gossipfl.data.sources:read_csv": "gossipfl.standalone.in_memory:read_csv",
    "gossipfl.data.sources:read_npz": "gossipfl.data.readers.npz_source:read_npz",
    "gossipfl.data.sources:read_parquet": "gossipfl.tasks.reading:read",
    "gossipfl.data.sources:split_validation": "gossipfl.data.dataset:split_validation",
    "gossipfl.data.sources:survey_file": "gossipfl.data.schema_inference.opening:survey_file",
    "gossipfl.data.csv_table": "gossipfl.data.sources",
    "gossipfl.data.parquet_source:infer_parquet_schema": "gossipfl.data.sources:infer_schema",
    "gossipfl.data.parquet_source:read_parquet": "gossipfl.data.sources:read_parquet",
    "gossipfl.data.rows": "gossipfl.data.sources",
    "gossipfl.data.rows:make_examples": "gossipfl.standalone.in_memory:make_examples",
    "gossipfl.learning.execution:Course": "gossipfl.learning.trainer.execution:StepRunner",
    "gossipfl.node.cli": "gossipfl.cli",
    "gossipfl.node.harness": "gossipfl.lab.swarm",
    "gossipfl.node.drawing": "gossipfl.lab.plots",
    # Leads on by the former names in `gossipfl.studies`.
    "gossipfl.node.simulations": "gossipfl.studies",
    "gossipfl.node.models": "gossipfl.standalone",
    "gossipfl.central": "gossipfl.protocol.coordinator",
    "gossipfl.node.loop.pauses": "gossipfl.gossip.loop.rest",
    "gossipfl.node.runtime.last_service": "gossipfl.runtime.service",
    "gossipfl.node.runtime.lateness": "gossipfl.runtime.durations",
    "gossipfl.node.coordination": "gossipfl.gossip.loop.seed_service",
    "gossipfl.protocol.membership.health": "gossipfl.protocol.membership.detector",
    "gossipfl.protocol.security.pair_secret": "gossipfl.protocol.security.identity",
    "gossipfl.node.course": "gossipfl.gossip.links.topology_view",
    "gossipfl.node.doctor": "gossipfl.node.checks.doctor",
    "gossipfl.node.folder": "gossipfl.sources.folder",
    "gossipfl.node.gateway.broker": "gossipfl.runtime.mqtt.broker",
    "gossipfl.node.gateway.broker_session": "gossipfl.runtime.mqtt.session",
    "gossipfl.node.gateway.throttled_events": "gossipfl.runtime.throttled_events",
    "gossipfl.node.growth": "gossipfl.jobs.training.folder_watcher",
    "gossipfl.node.inputs": "gossipfl.jobs.training.training_data",
    "gossipfl.node.lateness": "gossipfl.runtime.durations",
    "gossipfl.node.lead": "gossipfl.gossip.loop.seed_fallback",
    "gossipfl.node.learners": "gossipfl.jobs.opening",
    "gossipfl.node.mqtt.home_assistant": "gossipfl.monitoring.home_assistant.publisher",
    "gossipfl.node.mqtt.newest_prediction": "gossipfl.jobs.predictions",
    "gossipfl.node.mqtt.own_id": "gossipfl.monitoring.home_assistant.own_id",
    "gossipfl.node.mixer": "gossipfl.gossip.mixing.mixer",
    "gossipfl.node.neighbourhood": "gossipfl.gossip.links.membership",
    "gossipfl.node.operator": "gossipfl.operator.directory",
    "gossipfl.node.publishing": "gossipfl.operator.releases.publishing",
    "gossipfl.node.rounds": "gossipfl.gossip.loop.rounds",
    "gossipfl.node.status": "gossipfl.runtime.status_socket",
    "gossipfl.node.supply": "gossipfl.sources.training_rows",
    "gossipfl.node.surroundings": "gossipfl.runtime.environment",
    "gossipfl.fallback": "gossipfl.protocol.coordinator",
    "gossipfl.fallback.policy": "gossipfl.protocol.coordinator.fallback",
    "gossipfl.security.noise_patterns": "gossipfl.protocol.security.noise",
    "gossipfl.simulation.faults:without_meaning": "gossipfl.lab.simulation.faults:notes_on_events",
    "gossipfl.studies.telling": "gossipfl.lab.studies.case_messages",
    "gossipfl.studies.telling:tell": "gossipfl.lab.studies.case_messages:run_case",
    "gossipfl.studies.telling:understand": "gossipfl.lab.studies.case_messages:read_message",
    "gossipfl.transports.dns": "gossipfl.transports.mdns_records",
    "gossipfl.transports.multicast:outward_addresses": (
        "gossipfl.transports.interfaces:outward_addresses"
    ),
    "gossipfl.transports.multicast:own_addresses": "gossipfl.transports.interfaces:own_addresses",
    "gossipfl.adapters.arrays": "gossipfl.cluster.arrays",
    "gossipfl.adapters.manifest": "gossipfl.cluster.foreign",
    "gossipfl.data.signals.front_end": "gossipfl.data.signals.extractor",
    "gossipfl.data.signals.front_end:FrontEnd": "gossipfl.data.signals.extractor:FeatureExtractor",
    "gossipfl.data.schema_inference.front_ends": "gossipfl.data.schema_inference.extractors",
    "gossipfl.data.schema_inference.front_ends:with_front_end": (
        "gossipfl.data.schema_inference.extractors:with_extractor"
    ),
    "gossipfl.datasets": "gossipfl.data.datasets",
    "gossipfl.faults": "gossipfl.transports.fault_scripts",
    "gossipfl.homeassistant": "gossipfl.data.readers.homeassistant",
}
_PACKAGE: Final = "gossipfl."
_LACK_NAMES: Final = {place.partition(":")[0] for place in MOVED if ":" in place}


def new_module(name: str) -> str | None:
    """The new name of a module, or None if it did not move."""
    head = name
    tail = ""
    while head:
        if head in MOVED:
            return MOVED[head] + tail
        head, _, last = head.rpartition(".")
        tail = f".{last}{tail}"
    return None


def find(module: str, name: str) -> Any:
    """The object that was called `name` in a module. Raises AttributeError."""
    place = MOVED.get(f"{module}:{name}")
    moved_to = new_module(module) or MOVED.get(f"{module}:*")
    if place is None and moved_to is not None and not name.startswith("__"):
        place = f"{moved_to}:{name}"
    if place is None:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    new, _, new_name = place.partition(":")
    return getattr(import_module(new), new_name)


class _Loader(SourceFileLoader):
    """Loads a module from which names have moved. For a module that is gone, the path is empty."""

    def exec_module(self, module: ModuleType) -> None:
        if self.path:
            super().exec_module(module)
        vars(module)["__getattr__"] = partial(find, module.__name__)


class OldPlaces:
    """A finder for modules in `MOVED`."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Called by `import`. None leaves the module to the next finder."""
        if not name.startswith(_PACKAGE):
            return None
        moved_to = new_module(name)
        if moved_to is not None:
            is_package = hasattr(import_module(moved_to), "__path__")
            return ModuleSpec(name, _Loader(name, ""), is_package=is_package)
        spec = PathFinder.find_spec(name, path) if name in _LACK_NAMES else None
        if spec is not None and isinstance(spec.loader, SourceFileLoader):
            spec.loader = _Loader(name, spec.loader.path)
        return spec


def install() -> None:
    """Add the former names to the import system."""
    sys.meta_path.insert(0, OldPlaces())
