"""The benchmarks of each subject.

A subject has one name for its command scripts/bench/NAME, which is a link to `run`, and its folder
scripts/bench/subjects/NAME. The command runs the benchmark that its first argument names, or else
the one with the subject's name. A new benchmark needs an entry in SUBJECTS, and one in
docs/measurements/README.md beside the page with its results.

Modules are imported only when they run, so that a benchmark needs no packages of the others.
"""

import os
import subprocess
import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from typing import Any, Final

from attrs import frozen

from scripts.bench.common.figures import SMOKE, Figures, Measure, Unavailable, measure_parts


@frozen
class Parts:
    """A benchmark whose parts are in several modules.

    parts: value of --only -> "module:function", which takes the figures and --quick.
    """

    about: str
    parts: Mapping[str, str]


# A text is the "module:function" of a benchmark that reads its own options.
SUBJECTS: Final[Mapping[str, Mapping[str, str | Parts]]] = {
    "anomaly-detection": {"anomaly-detection": "anomaly_detection.healthy:main"},
    "apps": {"apps": "apps.beside_flower:main", "pauses": "apps.pauses:main"},
    "attacks": {"attacks": "attacks.byzantine:main"},
    "calls": {"calls": "calls.calls:main"},
    "fleets": {"fleets": "fleets.gains:main", "nodes": "fleets.nodes:main"},
    "forecasting": {"forecasting": "forecasting.clusters:main"},
    "gossip": {"gossip": "gossip.frontier:main"},
    "interfaces": {"interfaces": "interfaces.interfaces:main"},
    "microcontrollers": {"microcontrollers": "microcontrollers.firmware:main"},
    "pictures": {
        "pictures": Parts(
            "Measures what devices learn from pictures.",
            {
                "classes": "pictures.folders:measure_classes",
                "pixels": "pictures.folders:measure_pixels",
                "anomalies": "pictures.folders:measure_anomalies",
                "mesh": "pictures.folders:measure_mesh",
                "front-end": "pictures.network_time:measure",
            },
        ),
    },
    "privacy": {
        "privacy": "privacy.differential_privacy:main",
        "private-fleets": "privacy.private_fleets:main",
    },
    "reinforcement": {"reinforcement": "reinforcement.classic:main"},
    "secure-aggregation": {
        "secure-aggregation": Parts(
            "Measures what secure aggregation costs, and what it hides.",
            {
                "mesh": "secure_aggregation.groups:mesh",
                "flower": "secure_aggregation.groups:flower",
                "processes": "secure_aggregation.groups:processes",
                "attacks": "secure_aggregation.curious_host:attacks",
            },
        ),
    },
    "signals": {"signals": "signals.signals:main"},
    "simulation": {
        "published": "simulation.published.contest:main",
        "simulator": "simulation.simulator:main",
    },
    "speed": {
        "aarch64": "speed.aarch64:main",
        "codec": "speed.codec:main",
        "kernels": "speed.kernels:main",
    },
    "tables": {"tables": "tables.accuracy:main", "screening": "tables.screening:main"},
    "teaching": {"teaching": "teaching.planted:main"},
    "traffic": {
        "fallback": Parts(
            "Measures a seed node, which coordinates the nodes that cannot gossip.",
            {"digits": "traffic.fallback.digits:measure"},
        ),
        "mesh": "traffic.mesh:main",
    },
}
SUBJECT_OF: Final = {name: subject for subject, names in SUBJECTS.items() for name in names}
# These have a process for each core or node, so each process uses one thread.
ONE_THREAD: Final = (
    "anomaly-detection",
    "codec",
    "fallback",
    "fleets",
    "gossip",
    "private-fleets",
    "nodes",
    "reinforcement",
    "screening",
    "secure-aggregation",
    "signals",
    "tables",
    "teaching",
)
# Shell commands that install what a benchmark needs. --smoke uses what is installed.
INSTALLS: Final = {
    "aarch64": ".venv/bin/python -m pip install --quiet unicorn==2.1.4 capstone==5.0.9 >&2",
    "apps": "scripts/test-adapters --install",
    "microcontrollers": "scripts/firmware --tools",
    "pauses": "scripts/test-adapters --install",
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
    print("docs/measurements/README.md says where their results are.", file=sys.stderr)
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
        parts = {part: _lazily(at) for part, at in benchmark.parts.items()}
        measure_parts(benchmark.about, parts)
    except Unavailable as error:
        print(f"{name} needs {error}", file=sys.stderr)
        sys.exit(Unavailable.STATUS)


if __name__ == "__main__":
    main()
