"""Prints a page of docs/reference from the code: `settings` or `conflicts`."""

import re
import sys
from collections.abc import Iterable, Mapping, Sequence

import attrs

from gossipfl.cli import node
from gossipfl.cluster.privacy.terms import Privacy
from gossipfl.cluster.protection import RELEASABLE, Protection
from gossipfl.common.options import flag_of
from gossipfl.config import KEYS, NodeConfig
from gossipfl.fleet.audit.outflow import FLOWS, Flow, Need
from gossipfl.microcontrollers.gateway.settings import AGENT_KEYS, GatewayConfig
from gossipfl.node.seeding import NODE_KEYS
from gossipfl.protocol.coordinator.settings import CoordinatorSettings
from gossipfl.tasks.conflicts import ABSENT, CONFLICTS, label
from gossipfl.tasks.spec import ClusterSpec

HEAD = """# Settings

A setting is a flag of a command, such as `--interval-s 2`, or a key of its TOML file
(`--config FILE`), such as `interval_s = 2`. Flags override the file. If the file has a list
for a setting, the flag replaces that whole list, and the command prints the entries that it
ignores. If these can hold secrets, it prints only their number.
A node can also [save its flags](node.md#saved-settings).
`scripts/reference` makes this page from the code.

The first sections are settings of `gossipfl node`. [Seeds](#seeds) and [gateways](#gateways) take
some of them, and have others of their own. All nodes of a cluster share the settings of its
[messages](#messages-of-a-cluster).
"""
CONFLICTS_HEAD = """# Features that do not combine

The main features combine as follows, however a cluster began. All take invitations.

| a cluster with | secure aggregation | differential privacy | a seed | microcontrollers |
| --- | --- | --- | --- | --- |
| classes or values | yes | yes | yes | yes |
| anomaly detection | yes, without help from siblings | no | yes | no |
| forecasts | yes | no | yes | no; [chips have their own](chip-forecasts.md) |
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
        "`node`, `cluster create` and `cluster define` make [two tasks](../guides/tasks.md) of "
        "them."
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
    print("## Seeds\n\nSettings of `gossipfl seed`.\n")
    print_table(attrs.fields_dict(CoordinatorSettings))
    print(f"It also takes these settings of a node: {listed(NODE_KEYS)}.\n")
    print("## Gateways\n\nSettings of `gossipfl gateway run`.\n")
    print_table(attrs.fields_dict(GatewayConfig))
    print(f"It also takes these settings of a node: {listed(AGENT_KEYS)}.\n")
    print("## Messages of a cluster\n")
    print("Options of `gossipfl cluster create`, `swarm` and `simulate`.\n")
    print("| option | default | |\n| --- | --- | --- |")
    for name in SHARED:
        field = attrs.fields_dict(ClusterSpec)[name]
        print(f"| `{flag_of(name)}` | {default(field)} | {meaning(field)} |")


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
    """Key, default and help of each setting."""
    print("| key | default | |\n| --- | --- | --- |")
    for name, field in fields.items():
        print(f"| `{name}` | {default(field)} | {meaning(field)} |")
    print()


def listed(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def default(field: attrs.Attribute[object]) -> str:
    """The default as in TOML, or an empty text."""
    value = field.default
    if value in (None, ()):
        return ""
    return f"`{str(value).lower() if isinstance(value, bool) else value}`"


def meaning(field: attrs.Attribute[object]) -> str:
    """The help text, escaped for a table cell."""
    return escaped(field.metadata["help"])


def escaped(text: object) -> str:
    return str(text).replace("  ", " ").replace("|", "\\|")


if __name__ == "__main__":
    pages = {"settings": print_settings, "conflicts": print_conflicts, "outflow": print_outflow}
    pages[sys.argv[1]]()
