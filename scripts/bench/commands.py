"""The benchmarks of each subject.

A subject has one name for its command scripts/bench/NAME, which is a link to `run`, its folder
scripts/bench/subjects/NAME and its page docs/measurements/NAME.md. The command runs the benchmark
that its first argument names, or else the one with the subject's name. A new benchmark needs an
entry in SUBJECTS. docs/measurements/README.md lists those whose names differ from their
subjects'.

Modules are imported only when they run, so that a benchmark needs no packages of the others.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any, Final

from attrs import frozen

from scripts.bench.common.counters import enter_own_namespace
from scripts.bench.common.figures import SMOKE, Figures, Measure, Unavailable, measure_parts, small


@frozen
class Parts:
    """A benchmark whose parts are in several modules.

    parts: value of --only -> "module:function", which takes the figures and --quick.
    repeats: parts that run the code of another one with other numbers. --smoke leaves them out.
    is_apart: whether it runs in a network namespace of its own, to count bytes.
    """

    about: str
    parts: Mapping[str, str]
    repeats: tuple[str, ...] = ()
    is_apart: bool = False


# A text is the "module:function" of a benchmark that reads its own options.
SUBJECTS: Final[Mapping[str, Mapping[str, str | Parts]]] = {
    "anomaly-detection": {
        "anomaly-detection": "anomaly_detection.detection:main",
        "healthy": "anomaly_detection.healthy.healthy:main",
    },
    "apps": {"apps": "apps.beside_flower:main"},
    "attacks": {"attacks": "attacks.byzantine:main"},
    "calls": {"calls": "calls.calls:main"},
    "device-costs": {
        "idle": "device_costs.idle:main",
        "protected": "device_costs.protected:main",
        "light": "device_costs.installation:main",
        "many": Parts(
            "Measures README's cluster with many devices.",
            {
                "crowd": "device_costs.many.processes:measure_crowd",
                "day": "device_costs.many.day:measure",
                "definitions": "device_costs.many.definitions:measure",
                "node": "device_costs.many.processes:measure_node",
            },
        ),
        "network": "device_costs.network:main",
        "owner": Parts(
            "Measures what the owner of a machine notices.",
            {
                "alarms": "device_costs.owner:measure_alarms",
                "columns": "device_costs.owner:measure_columns",
                "joining": "device_costs.joining:measure",
                "latency": "device_costs.owner:measure",
                "traffic": "device_costs.monthly:measure",
                "unlabelled": "device_costs.monthly:measure_unlabelled",
            },
        ),
        "watching": Parts(
            "Measures what it costs to watch a fleet, and how soon a change is shown.",
            {
                "energy": "device_costs.energy:measure",
                "page": "device_costs.viewer:measure_page",
                "viewer": "device_costs.viewer:measure",
                "vitals": "device_costs.viewer:measure_vitals",
            },
        ),
        "years": Parts(
            "Measures what a node costs in a day, and how well it predicts over months.",
            {
                "small": "device_costs.daily:measure_small",
                "large": "device_costs.daily:measure_large",
                "gateway": "device_costs.daily:measure_gateway",
                "months": "device_costs.months:measure",
                "habits": "device_costs.months:measure_habits",
                "resting": "device_costs.daily:measure_resting",
                "rounds": "device_costs.months:measure_rounds",
                "log": "device_costs.installation:measure_log",
            },
            repeats=("large", "resting"),
            is_apart=True,
        ),
    },
    "exports": {"exports": "exports.runtimes:main"},
    "fleets": {
        "fleets": "fleets.gains:main",
        "claims": "fleets.claims:main",
        "months": "fleets.months:main",
        "nodes": "fleets.nodes:main",
        "trust": "fleets.trust:main",
    },
    "forecasting": {"forecasting": "forecasting.clusters:main"},
    "gossip": {"gossip": "gossip.pages:main"},
    "interfaces": {"interfaces": "interfaces.interfaces:main"},
    "microcontrollers": {
        "devices": Parts(
            "Measures gateways and microcontrollers.",
            {
                "accelerations": "microcontrollers.accelerations:measure",
                "gateway": "microcontrollers.gateway:measure",
                "malformed": "microcontrollers.gateway:measure_malformed",
                "own-rows": "microcontrollers.firmware:measure_guide",
            },
        ),
        "firmware": "microcontrollers.firmware:main",
        "fixed": "microcontrollers.firmware:compare_fixed_point",
    },
    "own-models": {
        "own-models": "own_models.one_law:main",
        "own-ablation": "own_models.ablation:main",
    },
    "pictures": {
        "pictures": Parts(
            "Measures what devices learn from pictures.",
            {
                "classes": "pictures.folders:measure_classes",
                "pixels": "pictures.folders:measure_pixels",
                "anomalies": "pictures.folders:measure_anomalies",
                "mesh": "pictures.folders:measure_mesh",
                "front-end": "pictures.network_time:measure",
                "scenes": "pictures.scenes:measure",
                "new-cameras": "pictures.scenes:measure_new",
                "scene-events": "pictures.scenes:measure_events",
                "compressors": "pictures.plant:measure_compressors",
                "memory": "pictures.plant:measure_memory",
            },
        ),
    },
    "privacy": {
        "privacy": "privacy.differential_privacy:main",
        "private-fleets": "privacy.private_fleets:main",
        "private-series": "privacy.private_series:main",
    },
    "rehearsal": {"rehearsal": "rehearsal.absence:main"},
    "reinforcement": {"reinforcement": "reinforcement.classic:main"},
    "secure-aggregation": {
        "secure-aggregation": Parts(
            "Measures what secure aggregation costs, and what it hides.",
            {
                "mesh": "secure_aggregation.groups:mesh",
                "seed": "secure_aggregation.groups:with_seed",
                "flower": "secure_aggregation.groups:flower",
                "absent": "secure_aggregation.groups:absent",
                "lost": "secure_aggregation.groups:lost",
                "private": "secure_aggregation.groups:private",
                "sizes": "secure_aggregation.groups:sizes",
                "processes": "secure_aggregation.groups:processes",
                "attacks": "secure_aggregation.curious_host:attacks",
                "masks": "secure_aggregation.masks:measure",
            },
        ),
    },
    "shown": {"shown": "shown.shown:main", "false-gains": "shown.false_gains:main"},
    "signals": {"signals": "signals.signals:main"},
    "simulation": {
        "published": "simulation.published.contest:main",
        "simulator": "simulation.simulator:main",
    },
    "sources": {
        "sources": Parts(
            "Measures nodes that read a broker and a PLC.",
            {
                "latency": "sources.reaction:measure_latency",
                "rate": "sources.load:measure_rate",
                "memory": "sources.load:measure_memory",
                "card": "sources.card:measure",
                "restarts": "sources.restarts:measure",
                "commands": "sources.reaction:measure_commands",
                "protection": "sources.protection:measure",
            },
        ),
    },
    "speed": {
        "aarch64": "speed.aarch64:main",
        "codec": "speed.codec:main",
        "kernels": "speed.kernels:main",
        "membership": "speed.membership.membership:main",
        "scale": "speed.many_nodes:main",
    },
    "tables": {
        "tables": "tables.accuracy:main",
        "calibration": "tables.calibration:main",
        "screening": "tables.screening:main",
    },
    "teaching": {"teaching": "teaching.teaching:main"},
    "traffic": {
        "fallback": Parts(
            "Measures seed nodes, which coordinate the nodes that cannot gossip.",
            {
                "digits": "traffic.fallback.digits:measure",
                "clients": "traffic.fallback.clients:measure",
                "aggregator": "traffic.fallback.clients:measure_aggregator",
                "bridge": "traffic.fallback.bridge:measure",
            },
        ),
        "large": "traffic.large_model:main",
        "large-app": "traffic.large_app:main",
        "mesh": "traffic.mesh:main",
        "pretrained": "traffic.pretrained:main",
        "web": "traffic.reverse_proxy:main",
    },
}
SUBJECT_OF: Final = {name: subject for subject, names in SUBJECTS.items() for name in names}
# These have a process for each core or node, so each process uses one thread.
ONE_THREAD: Final = (
    "anomaly-detection",
    "codec",
    "fallback",
    "claims",
    "fleets",
    "gossip",
    "many",
    "membership",
    "months",
    "private-fleets",
    "nodes",
    "pretrained",
    "reinforcement",
    "scale",
    "screening",
    "secure-aggregation",
    "signals",
    "tables",
    "teaching",
    "watching",
)
# Shell commands that install what a benchmark needs. --smoke uses what is installed.
INSTALLS: Final = {
    "aarch64": ".venv/bin/python -m pip install --quiet unicorn==2.1.4 capstone==5.0.9 >&2",
    "apps": "scripts/test-adapters --install",
    "devices": "scripts/firmware --tools",
    "firmware": "scripts/firmware --tools",
    "fixed": "scripts/firmware --tools",
    "web": "scripts/web-servers --tools",
    "exports": (
        "scripts/setup onnx,tflite && .venv/bin/python -m pip install --quiet "
        "--disable-pip-version-check onnxruntime ai-edge-litert tflite-micro >&2"
    ),
}


def find(place: str) -> Callable[..., Any]:
    """The function "module:function" of scripts/bench/subjects."""
    module, _, name = place.partition(":")
    return getattr(import_module(f"scripts.bench.subjects.{module}"), name)


def _lazily(place: str) -> Measure:
    def measure(figures: Figures, quick: bool) -> None:
        find(place)(figures, quick)

    return measure


def command_of(name: str) -> str:
    """The command of a benchmark, such as "scripts/bench/traffic mesh"."""
    subject = SUBJECT_OF[name]
    return f"scripts/bench/{name}" if name == subject else f"scripts/bench/{subject} {name}"


def choose(link: str, words: list[str]) -> tuple[str, list[str]]:
    """The benchmark that a command line means, and its options. Exits if it names none."""
    names = SUBJECTS[link]
    if words and words[0] in names:
        return words[0], words[1:]
    if link in names:
        return link, words
    print(f"usage: scripts/bench/{link} {{{','.join(names)}}} [OPTION...]", file=sys.stderr)
    print(f"docs/measurements/{link}.md has their results.", file=sys.stderr)
    sys.exit(0 if "--help" in words else 2)


def prepare(name: str) -> None:
    if name in INSTALLS and not SMOKE:
        subprocess.run(INSTALLS[name], shell=True, check=True)
    if name in ONE_THREAD:
        os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", MKL_NUM_THREADS="1")


def main() -> None:
    name, options = choose(sys.argv[1], sys.argv[2:])
    sys.argv[:] = [command_of(name), *options]
    benchmark = SUBJECTS[SUBJECT_OF[name]][name]
    prepare(name)
    try:
        if isinstance(benchmark, str):
            find(benchmark)()
            return
        if benchmark.is_apart:
            enter_own_namespace()
        skipped = small((), benchmark.repeats)
        parts = {part: _lazily(at) for part, at in benchmark.parts.items() if part not in skipped}
        measure_parts(benchmark.about, parts)
    except Unavailable as error:
        print(f"{name} needs {error}", file=sys.stderr)
        sys.exit(Unavailable.STATUS)


if __name__ == "__main__":
    main()
