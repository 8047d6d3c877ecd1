"""Prints a page of docs/reference from the code: `settings` or `conflicts`."""

import re
import sys
from collections.abc import Iterable, Mapping, Sequence

import attrs

from gossipfl.cli import node
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.protection import RELEASABLE, Protection
from gossipfl.common.options import FLAGS, flag_of, options_of
from gossipfl.config import KEYS, NodeConfig
from gossipfl.data.format import FileFormat
from gossipfl.fleet.audit.outflow import FLOWS, Flow, Need
from gossipfl.lab.spec import SimulationSpec
from gossipfl.microcontrollers.gateway.settings import AGENT_KEYS, GatewayConfig
from gossipfl.node.seeding import NODE_KEYS
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.tasks.conflicts import ABSENT, CONFLICTS, label
from gossipfl.tasks.sensitivity import Sensitivity
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

HEAD = """# Settings

This page lists the settings of nodes, models and simulations. `scripts/reference` makes it from
the code.

The flag `--interval-s 2` is `interval_s = 2` in a TOML file (`--config FILE`), and `interval_s=2`
in [Python](python.md). A row gives the key or keyword only where it does not follow this rule.
Flags override the file, and replace its lists. A node can also
[save its flags](node.md#saved-settings).

The sections before [Seeds](#seeds) are for `gossipfl node` and `gossipfl.Node`.
"""
MODELS_INTRO = (
    "For the commands that make a model, and for `read`, `train`, `compare_devices`, `replay`, "
    "`simulate` and `compare` in Python. These and `load` also take the settings for "
    "[files](#how-files-are-written)."
)
TRAINING_INTRO = (
    "For `gossipfl train`, and for `train` and `compare_devices` in Python. They and `replay` "
    "also take the settings for [anomaly detection](#anomaly-detection)."
)
MESSAGES_INTRO = "For `gossipfl cluster create`, `swarm` and simulations."
SIMULATIONS_INTRO = (
    "For `gossipfl simulate`, and for `simulate`, `compare` and the estimators in Python."
)
CONFLICTS_HEAD = """# Features that do not combine

The main features combine as follows, however a cluster began. All take invitations.

| a cluster with | secure aggregation | differential privacy | a seed | microcontrollers |
| --- | --- | --- | --- | --- |
| classes or values | yes | yes | yes | yes |
| anomaly detection | yes, without help from siblings | no | yes | no |
| forecasts | yes | no | yes | no; [chips have their own](firmware.md#forecasts) |
| secure aggregation | | yes | yes, with `mean` | only with `--start` or `--standardise none` |
| differential privacy | yes | | yes | no |

Commands and Python functions refuse the pairs below. Each message gives the reason and a remedy.
`scripts/reference` makes this page from the code.

## Protections

An *impossible* pair would break a promise, or contradicts itself. One with *no gain* was measured,
and does not help. Further pairs are [not built](#not-built).

| feature | with | kind | reason |
| --- | --- | --- | --- |"""
# An owner weighs these before any command has refused them, so the page has their reasons.
PROTECTIONS = ("--privacy", "--secure-aggregation")
CONFLICT_SECTIONS = {
    "impossible": (
        "Each of these other features contradicts those after its colon, within one model. "
        "So `train` and `simulate` refuse `--anomalies` with `--target` or `--ahead`, while "
        "`node`, `cluster create` and `cluster define` make "
        "[two tasks](../guides/cluster.md#several-tasks) of them."
    ),
    "not built": "These are refused only because no code combines them yet.",
}

SHARED = ("scheme", "keep_ratio", "exchange_basis", "privacy", "trust")
Fields = Mapping[str, "attrs.Attribute[object]"]


def print_settings() -> None:
    """Print one table for each section of the commands' help."""
    print(HEAD)
    fields = {name: each for name, each in attrs.fields_dict(NodeConfig).items() if name in KEYS}
    print_sections(fields, {**node.SECTIONS, node.REST: ()}, node.REST)
    seed_intro = f"For `gossipfl seed`, which also takes a node's {listed(NODE_KEYS)}."
    print_section("Seeds", seed_intro, attrs.fields_dict(CoordinatorSettings))
    gateway_intro = f"For `gossipfl gateway run`, which also takes a node's {listed(AGENT_KEYS)}."
    print_section("Gateways", gateway_intro, attrs.fields_dict(GatewayConfig))

    model = other_than(options_of(ModelSpec), options_of(FileFormat))
    print_section("Models and training", MODELS_INTRO, model)
    training = other_than(options_of(TrainSpec), options_of(ModelSpec, Sensitivity))
    print_section("Training on one computer", TRAINING_INTRO, training)
    messages = {name: attrs.fields_dict(ClusterSpec)[name] for name in SHARED}
    print_section("Messages of a cluster", MESSAGES_INTRO, messages)
    simulation = other_than(options_of(SimulationSpec), options_of(ModelSpec) | messages)
    print_section("Simulations", SIMULATIONS_INTRO, simulation)


def other_than(fields: Fields, printed: Fields) -> Fields:
    return {name: field for name, field in fields.items() if name not in printed}


def print_section(heading: str, intro: str, fields: Fields) -> None:
    print(f"## {heading}\n\n{intro}\n")
    print_table(fields)


def print_conflicts() -> None:
    """Print a table of the protections' conflicts, then one line for each other feature."""
    sections: dict[str, dict[str, list[str]]] = {kind: {} for kind in CONFLICT_SECTIONS}
    print(CONFLICTS_HEAD)
    for conflict in CONFLICTS:
        feature = named(conflict.first)
        others = "; ".join(map(named, conflict.seconds))
        if feature.startswith(PROTECTIONS) and conflict.kind != "not built":
            cells = feature, others, conflict.kind, conflict.reason
            print(f"| {' | '.join(map(with_code, cells))} |")
        else:
            sections[conflict.kind].setdefault(feature, []).append(others)
    for kind, features in sections.items():
        print(f"\n## {kind.capitalize()}\n\n{CONFLICT_SECTIONS[kind]}\n")
        for feature, refused in features.items():
            print(f"- **{with_code(feature)}**: {with_code('; '.join(refused))}")


def named(feature: str) -> str:
    return "without " * feature.startswith(ABSENT) + label(feature.removeprefix(ABSENT))


def with_code(text: str) -> str:
    """The text with its flags and their values as code."""
    return re.sub(
        r"--[a-z-]+( (?!(out|and|be|name|with|for|or|other)\b)\w+(:\w+)?)?", r"`\g<0>`", text
    )


def print_sections(fields: Fields, sections: Mapping[str, Sequence[str]], rest: str) -> None:
    """Prints the settings under the headings of the help.

    Settings without a heading are in the section `rest`.
    """
    named = {name for names in sections.values() for name in names}
    others = [name for name in fields if name not in named]
    for heading, names in sections.items():
        print(f"## {heading}\n")
        chosen = others if heading == rest else names
        print_table({name: fields[name] for name in chosen if name in fields})


def print_outflow() -> None:
    """The table of SECURITY.md, in Markdown."""
    private = Protection(Privacy(epsilon=1), is_continual=True)
    columns = Protection(), private, Protection(secure_aggregation=True, is_continual=True)
    lines = [
        "| what | to whom | ordinary | `--privacy` | `--secure-aggregation` | carried by |",
        "| --- | --- | --- | --- | --- | --- |",
    ]
    for flow in FLOWS:
        to = f"{flow.to}, only {flow.need}" if flow.need else flow.to
        carriers = ", ".join(each for each in flow.carriers.split() if "/" not in each)
        cells = flow.what, to, *(outflow_cell(flow, each) for each in columns), carriers
        lines.append(f"| {' | '.join(cells)} |")
    print("\n".join(lines))


def outflow_cell(flow: Flow, protection: Protection) -> str:
    if flow.need is Need.GROUPS and not protection.secure_aggregation:
        return "never"
    if flow.item is None:
        return "plain"
    if flow.need is Need.BOARD and not protection.is_plain(flow.item):
        return "never"  # a gateway requests only what may leave as it is
    if flow.item in RELEASABLE and not protection.is_plain(flow.item):
        return f"only if released, to {flow.to}"
    return " and ".join(protection.rules(flow.item))


def print_table(fields: Fields) -> None:
    """Flag, default and help of each setting."""
    print("| setting (default) | meaning |\n| --- | --- |")
    for name, field in fields.items():
        print(f"| {names_of(name)}{default(field)} | {meaning(field)} |")
    print()


def listed(names: Iterable[str]) -> str:
    return ", ".join(f"`{flag_of(name)}`" for name in names)


def names_of(name: str) -> str:
    """The flag, and the key if it does not follow from the flag."""
    return f"`{flag_of(name)}`, key `{name}`" if name in FLAGS else f"`{flag_of(name)}`"


def default(field: attrs.Attribute[object]) -> str:
    """The default in brackets, or an empty text."""
    value = field.default
    if value in (None, (), "", attrs.NOTHING) or value is False:
        return ""
    if isinstance(value, tuple):
        value = ",".join(value)
    return " (on)" if value is True else f" (`{value}`)"


def meaning(field: attrs.Attribute[object]) -> str:
    """The help text, escaped for a table cell."""
    return escaped(field.metadata["help"])


def escaped(text: object) -> str:
    return str(text).replace("  ", " ").replace("|", "\\|")


if __name__ == "__main__":
    pages = {"settings": print_settings, "conflicts": print_conflicts, "outflow": print_outflow}
    pages[sys.argv[1]]()
