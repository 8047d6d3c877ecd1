"""`gossipfl cluster`: create, list, remove and show."""

import shlex
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from textwrap import shorten
from typing import Any, Final

import attrs
import click

from gossipfl.adapters.spec import AppSpec
from gossipfl.cli.cluster_define import check_group_size
from gossipfl.cli.cluster_members import open_cluster
from gossipfl.cli.options.fields import takes
from gossipfl.cli.options.headings import APP_SECTION, LEARNING_SECTIONS, START_SECTION
from gossipfl.cli.options.shared import (
    CLUSTER,
    given_options,
    path_option,
    readings_options,
)
from gossipfl.cli.output.next_commands import join_command
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.cli.support.delivering import print_disputes
from gossipfl.cli.support.watching import ask_fleet, usual_watch_state, watch_state
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import CONTINUAL, Draft, Step
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.protection import GUARDED, MEASURES
from gossipfl.common.listing import join
from gossipfl.common.paths import expand
from gossipfl.config import FORMAT_KEYS
from gossipfl.data.cells.opaque_texts import text_key_of
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.view import PROBLEMS, DeviceView, FleetView
from gossipfl.operator.backups.reminder import BACKED_UP
from gossipfl.operator.directory import CLUSTERS, Operator
from gossipfl.operator.ledger import Member
from gossipfl.operator.places import cluster_flag, find_cluster, known_clusters, listed_states
from gossipfl.protocol.compression.plugin import check_own_codec
from gossipfl.protocol.security.identity import encode_public
from gossipfl.protocol.security.marks import new_secret
from gossipfl.runtime.state.home import is_locked
from gossipfl.tasks.conflicts import check, explained, features_of
from gossipfl.tasks.draft_options import (
    ANOMALIES,
    UNEQUAL,
    Options,
    corrected,
    for_members,
    specs_of,
    split,
)
from gossipfl.tasks.spec import SELECTORS, ClusterSpec, ModelSpec

CLASSES_LENGTH: Final = 400
TABLE_WIDTH: Final = 200


CREATE_SECTIONS: Final = {
    "Usual options": (
        *("like", "target", *SELECTORS, "model", "trust", "privacy", "secure_aggregation"),
        *("show_predictions", "devices_of", "directory"),
    ),
    "Model without a data file": ("features", "classes"),
    **START_SECTION,
    **LEARNING_SECTIONS,
    **APP_SECTION,
}
CREATE_ABSENT: Final = dict.fromkeys(
    ("--false-events", "--role"),
    "each device sets it for itself; give it to `gossipfl node` or `gossipfl train`",
)


@click.command(
    cls=SectionedAddressed,
    sections=CREATE_SECTIONS,
    rest="Messages and random seed",
    absent=CREATE_ABSENT,
)
@click.argument("name")
@path_option(
    "--directory",
    help="Directory for the cluster's keys and member list. Default: ~/.gossipfl/clusters/NAME",
)
@click.option(
    "--show-predictions/--hide-predictions",
    default=None,
    help="Let viewers see what the model says about each device, such as on the page of "
    "`gossipfl watch`. Owners can refuse that with `gossipfl node --hide-predictions`. Default: "
    "only the device itself shows it, except with anomaly detection and without --like.",
)
@click.option(
    "--devices-of",
    metavar="CLUSTER",
    help="Admit the devices of this cluster, and write their join files to the folder NAME-join. "
    "They stay in their cluster until they start with these files.",
)
@readings_options
@takes(spec=ModelSpec, cluster=ClusterSpec, app=AppSpec)
def create(
    name: str,
    directory: Path | None,
    show_predictions: bool | None,
    devices_of: str | None,
    like: Path | None,
    features: int | None,
    classes: int,
    spec: ModelSpec,
    cluster: ClusterSpec,
    app: AppSpec,
) -> None:
    """Create the cluster NAME: its signing key, and the model that its devices train.

    Without --like, the devices first record. Then `gossipfl cluster define` offers their columns.
    --anomalies with --target makes two tasks. `gossipfl cluster define --add` adds more.

    \b
    gossipfl cluster create cold --anomalies
    gossipfl cluster create cold --anomalies --target power --ahead 24
    gossipfl cluster create home --like readings.csv --target activity
    gossipfl cluster create home --start trained.model --train head
    gossipfl cluster create lab --environment rig:make
    gossipfl cluster create lab --flower quickstart.client_app:app --arrays quickstart.task:Net
    """
    from gossipfl.cli.output.models import print_agreement
    from gossipfl.cli.output.plans import print_first_releases
    from gossipfl.cli.output.proposals import print_proposal
    from gossipfl.cluster.hiding import Hiding
    from gossipfl.exports.model_files import read_model_file
    from gossipfl.operator.definitions import own_texts, task_list
    from gossipfl.operator.definitions.first_file import make_manifests
    from gossipfl.operator.definitions.named_texts import named_by_operator
    from gossipfl.tasks.manifests import (
        continued_manifest,
        extractor_hints,
        make_manifest,
        scale_hints,
    )

    path = directory or expand(CLUSTERS) / name
    former = None if devices_of is None else Operator(find_cluster(devices_of))
    given = spec.given | (given_options() & {"like", "features", "classes"})
    manifest: Agreement | None = _without_rows(name, spec, cluster, app, given)
    for note in app.notes():  # first, because a note can explain a conflict
        click.echo(f"note: {note}", err=True)
    manifest = manifest or app.manifest(name, spec.seed, cluster, given | cluster.given)
    if manifest is None and cluster.start is not None:
        start = read_model_file(Path(cluster.start))
        manifest = continued_manifest(name, start, spec, cluster, given)
        if start.manifest.schema.history_s and spec.history is None:
            remedy = "" if cluster.privacy else "; --history keeps its running means"
            click.echo(f"The cluster begins with the model's answers to single rows{remedy}.")
    check_own_codec(cluster.scheme)
    options = _options_of(spec.given | cluster.given)
    is_continual = _is_continual(cluster)
    if is_continual:
        options[CONTINUAL] = True
    drafted: Options = {}
    if manifest is None and like is None and features is None and "classes" not in given:
        drafted = _draft_options(name, options, show_predictions)
        manifest = Draft.of(name, for_members(drafted))
        show_predictions = drafted.get("show_predictions")
    manifests: Sequence[Agreement]
    tasks = split(options)
    if manifest is not None:
        manifests = [manifest]
    elif like is not None and features is None:
        manifests = make_manifests(name, tasks, like, print_proposal)
        if len(manifests) == 1:
            for hint in extractor_hints(like, spec, manifests[0].schema, cluster):
                click.echo(f"warning: {hint}", err=True)
    else:
        manifests = [
            make_manifest(name, spec, cluster, like=like, features=features, classes=classes)
        ]
    for built in (each for each in manifests if isinstance(each, Manifest) and manifest is None):
        for hint in scale_hints(spec, built):
            click.echo(f"warning: {hint}", err=True)
    flags: dict[str, Any] = {"continual": is_continual}
    if show_predictions:
        flags.update(show_predictions=True)
    with explained():
        manifests = [
            attrs.evolve(each, **flags) if isinstance(each, Manifest) else each
            for each in manifests
        ]
    if former is not None and manifests[0].has_groups:
        check_group_size(former)
    cluster_key = new_secret("cluster key")
    hiding = Hiding(text_key_of(cluster_key), named=named_by_operator(spec, options))
    manifests = [own_texts.hide_in_manifest(hiding, each) for each in manifests]
    operator = Operator.create(path, manifests[0], cluster_key)
    if manifest is None and features is None:
        pairs = zip(tasks, manifests, strict=True)
        made = [task_list.Task(_lasting(own, each, show_predictions), each) for own, each in pairs]
        if len(made) > 1:
            task_list.define(operator, made, Step.AUTOMATIC)
        else:
            task_list.remember(operator, made)
    elif drafted.get("without"):
        task_list.remember(operator, [*map(task_list.Task, split(drafted))])
    click.echo(f"Created cluster {name} in {path}")
    for each in manifests:
        print_agreement(each)
        _print_limits(each)
    for line in _describe_tasks(operator):
        click.echo(line)
    if show_predictions:
        click.echo("Viewers see what the model says about each device, unless its owner refuses.")
    if former is None:
        click.echo("Next: run `gossipfl key` on each device, then here")
        click.echo(f"      gossipfl cluster admit NAME --public-key KEY{cluster_flag(path)}")
    else:
        _admit_devices(former, operator, Path(f"{path.name}-join"))
    if operator.draft is not None:
        click.echo("The devices record at first. After an hour, confirm the columns")
        click.echo(f"      gossipfl cluster define{cluster_flag(path)}")
    releases = [*operator.manifest.first_releases.values()]
    if operator.draft is not None and operator.draft.has_groups:
        releases.remove("groups")  # `cluster define` forms them
    print_first_releases(operator, releases)
    if "course" in releases:
        click.echo("Or let each device learn its rows by itself, also with fewer than 8 devices")
        terms = operator.manifest.protection.privacy.text
        click.echo(f"      gossipfl cluster define --privacy {terms}{cluster_flag(path)}")


def _is_continual(cluster: ClusterSpec) -> bool:
    """With shared noise, scripts start a training run later, which needs the whole budget."""
    if cluster.privacy:
        return not parse_privacy(cluster.privacy).shares_noise
    return cluster.secure_aggregation


def _lasting(options: Options, manifest: Agreement, show_predictions: bool | None) -> Options:
    """The options of a task for later definitions. How one file is written does not last."""
    kept = {key: each for key, each in options.items() if key == "unit" or key not in FORMAT_KEYS}
    if isinstance(manifest, Manifest) and ANOMALIES not in kept:
        kept.setdefault("target", manifest.schema.target)
    return corrected({}, {**kept, "show_predictions": show_predictions, UNEQUAL: True})


# The options that describe rows, and their features in the table of conflicts.
_SHAPES: Final = {"like": "data file", "features": "features", "classes": "features"}


def _without_rows(
    name: str, spec: ModelSpec, cluster: ClusterSpec, app: AppSpec, given: frozenset[str]
) -> Manifest | None:
    """The manifest, if the selected task learns from code. This gets the context of an app."""
    from gossipfl.adapters.context import NodeContext, parse_settings

    if not (spec.task and spec.task.interaction) or cluster.start or app.named:
        return None
    check(features_of(spec) | {_SHAPES[each] for each in given & _SHAPES.keys()})
    own = {"partition-id": 0, "num-partitions": 1} | parse_settings(
        "--node-config", app.node_config
    )
    context = NodeContext(0, own, parse_settings("--run-config", app.run_config))
    return spec.task.interaction.manifest(name, spec, cluster, context, may_act=False)


def _options_of(given: frozenset[str]) -> dict[str, Any]:
    """The values of these options on this command line."""
    return {
        # `cluster define` can run in another folder.
        key: str(Path(value).absolute()) if key == "model" else value
        for key, value in click.get_current_context().params.items()
        if key in given
    }


def _draft_options(name: str, given: dict[str, Any], show_predictions: bool | None) -> Options:
    """The options of a cluster without a file, for `cluster define`."""
    protection = Draft.of(name, given).protection
    if show_predictions is None:  # `watch` is there to show which machine is unusual
        show_predictions = protection.is_plain("predictions") and ANOMALIES in corrected({}, given)
    if show_predictions:
        check({"show_predictions", *protection.features})
    options = corrected({}, {**given, "show_predictions": show_predictions, UNEQUAL: True})
    for each in split(options):
        specs_of(each)
    return options


def _describe_tasks(operator: Operator) -> list[str]:
    """One line for each task, if the cluster has several."""
    from gossipfl.cli.output.models import describe_subject
    from gossipfl.operator.definitions.task_list import tasks_of

    tasks = tasks_of(operator)
    return [
        f"task {each.name}: {describe_subject(each.manifest.schema)}"
        if isinstance(each.manifest, Manifest)
        else f"task {each.name}: no model yet"
        for each in (tasks if len(tasks) > 1 else ())
    ]


def _admit_devices(former: Operator, operator: Operator, folder: Path) -> None:
    names = operator.admit_all(former.devices, folder)
    if not names:
        raise ConfigError(f"{former.path.name} has no devices; admit them one by one")
    click.echo(
        f"Wrote the join files of {', '.join(names)} to {folder}. Copy each to its device, and run"
    )
    roles = next(device.roles for device in operator.devices if device.name == names[0])
    command = join_command(operator, f"{names[0]}.join", roles)
    click.echo(f"      {command}")
    click.echo(f"Until then, the devices stay in {former.path.name}.")
    for line in _describe_losses(former.manifest, operator.manifest):
        click.echo(f"warning: {line}", err=True)


def _describe_losses(old: Agreement, new: Agreement) -> Iterator[str]:
    """How the new cluster protects rows less."""
    for name in sorted(old.protection.measures - new.protection.measures):
        yield (
            f"{old.cluster} has {MEASURES[name]}, and {new.cluster} has not. To keep it, run "
            f"`gossipfl cluster remove {new.cluster}`, and create it again with --{name}."
        )
    if GUARDED & (old.protection.promises - new.protection.promises):
        yield "devices refuse these join files, unless their owners add --allow-downgrade."
    before = old.protection.privacy
    now = new.protection.privacy
    if now and before.has_days and not now.has_days:
        yield f"{old.cluster} protects whole days, and {new.cluster} only rows: add ,per=day."
    if before and now and now.epsilon > before.epsilon:
        yield f"epsilon {now.epsilon:g} protects less than {before.epsilon:g} in {old.cluster}."


def _print_limits(manifest: Agreement) -> None:
    """Devices can have classes that the file of the cluster lacks."""
    if isinstance(manifest, Manifest) and manifest.schema.classes:
        classes = shorten(", ".join(manifest.schema.classes), CLASSES_LENGTH, placeholder=" ...")
        where = "" if manifest.protection.is_plain("signatures") else ", to one device at a time"
        teaching = f" `gossipfl label` teaches further faults{where}." * (
            not manifest.schema.rate_hz
        )
        click.echo(f"Classes: {classes}.{teaching}")


@click.command("list")
def list_clusters() -> None:
    """List the clusters on this computer, with their directories and numbers of devices."""
    from gossipfl.operator.definitions.task_list import tasks_of

    known = known_clusters()
    width = max((len(path.name) for path in known), default=0)
    for path in known:
        try:
            operator = Operator(path)
            names = [each.name for each in tasks_of(operator)]
            tasks = f", tasks {join(names)}" if len(names) > 1 else ""
            devices = f"{_devices(operator)} in {path}{tasks}"
        except GossipFLError as error:
            devices = str(error)
        click.echo(f"{path.name:<{width}}  {devices}")
    if not known:
        click.echo("No clusters on this computer. The first node makes one:")
        click.echo("      gossipfl node --data FILE --target COLUMN --save")


def _devices(operator: Operator) -> str:
    count = len(operator.devices)
    return "1 device" if count == 1 else f"{count} devices"


@click.command()
@click.argument("name")
@click.option("--yes", is_flag=True, help="Remove it without asking.")
def remove(name: str, yes: bool) -> None:
    """Remove the cluster NAME from this computer.

    Its devices continue to train. The directory with the keys is renamed, not deleted. The command
    says how to erase it.
    """

    operator = Operator(find_cluster(name))
    if not yes:
        if not sys.stdin.isatty():
            raise ConfigError(f"removing {name} needs --yes without a terminal")
        click.confirm(f"Remove cluster {name} with {_devices(operator)}?", abort=True)
    path = operator.path
    states = listed_states(path)
    viewer = usual_watch_state(operator)
    aside = operator.remove()
    erased = [aside, viewer] if viewer.exists() else [aside]
    click.echo(f"Removed {name}; its keys are in {aside}")
    click.echo(f"To erase its keys here: rm -r {shlex.join(map(str, erased))}")
    if not (aside / BACKED_UP).exists():
        click.echo("No backup was made of it. Without the key, no one can invite or revoke.")
    if any(map(is_locked, states)):
        click.echo("Restart the node of this computer, which has the key in its memory.")
    click.echo(f"To bring it back: mv {shlex.quote(str(aside))} {shlex.quote(str(path))}")


@click.command()
@click.argument("name", required=False)
@CLUSTER
def show(name: str | None, cluster: str | None) -> None:
    """Show the model and all admitted devices of the cluster NAME, or of the only one."""
    from rich.table import Table
    from rich.text import Text

    from gossipfl.cli.output.fleet_list import WIDTH, describe_folded
    from gossipfl.cli.output.models import describe_subject
    from gossipfl.cli.output.terminal import make_console

    if name is not None and cluster is not None:
        raise ConfigError("name the cluster once: leave out --cluster")
    operator = open_cluster(name or cluster)
    manifest = operator.manifest
    # Keys and ids are copied, so a narrow terminal breaks lines, not cells. Scripts parse this
    # output, so a pipe gets unbroken lines.
    people = sys.stdout.isatty()
    console = make_console(soft_wrap=True, width=WIDTH if people else None)
    console.print(f"cluster {manifest.cluster}, id {operator.cluster_id.hex()}")
    if manifest == operator.draft:
        console.print(f"no model yet: see `gossipfl cluster define{cluster_flag(operator.path)}`")
    else:
        console.print(f"model {manifest.describe()}; manifest {manifest.id.hex()}")
    if (definition := operator.definition) is not None:
        console.print(f"definition {definition.ordinal}")
    for line in (tasks := _describe_tasks(operator)):
        console.print(line, highlight=False, markup=False)
    if people and isinstance(manifest, Manifest):
        if not tasks:
            console.print(describe_subject(manifest.schema), highlight=False)
        if manifest.show_predictions:
            console.print("viewers see each device's predictions, unless its owner refuses")
        else:
            console.print("predictions for a device are shown only there")
    if people and (privacy := manifest.protection.privacy):
        console.print(f"differential privacy: {privacy.text}", highlight=False)
    table = Table(box=None, pad_edge=False)
    for heading in ("device", "no.", "roles", "public key", ""):
        table.add_column(heading, overflow="fold", no_wrap=people or heading == "public key")
    view = ask_fleet(watch_state(operator))
    members = operator.members
    listed = _fold_members(members, view) if people and view is not None else members
    for member in listed:
        key = encode_public(bytes.fromhex(member.public_key))
        mark = Text("revoked" if member.revoked else "", "red")
        table.add_row(member.name, str(member.serial), ", ".join(member.roles), key, mark)
    if not people:  # a long name must not break the word "revoked"
        console.width = max(console.width, TABLE_WIDTH)
    console.print(table)
    if len(listed) < len(members):
        click.echo(describe_folded(len(members) - len(listed)))
    if manifest.has_groups:
        from gossipfl.operator.releases.grouping import current_groups, describe_groups

        for line in describe_groups(operator, current_groups(operator)):
            click.echo(line)
    print_disputes(operator)
    _print_problems(operator, view, people=people)


def _fold_members(members: Sequence[Member], view: FleetView) -> list[Member]:
    """Those that `watch` lists, in its order. Viewers and revoked devices come last."""
    from gossipfl.fleet.folding import fold_devices
    from gossipfl.fleet.states import NEVER_SEEN

    seen = {machine.device_name for machine in view.devices}
    active = [member for member in members if not member.revoked and "viewer" not in member.roles]
    unseen = [
        DeviceView(
            name=member.name,
            serial=member.serial,
            condition=NEVER_SEEN.condition,
            problem=NEVER_SEEN.problem,
        )
        for member in active
        if member.name not in seen
    ]
    folding = fold_devices([*view.devices, *unseen])
    listed = [member for name in folding.listed for member in active if member.name == name]
    return listed + [member for member in members if member not in active]


def _print_problems(operator: Operator, view: FleetView | None, *, people: bool) -> None:
    """What a running viewer knows about the devices. Programs get only the list on stdout."""
    if view is None:
        if people:
            click.echo(f"`gossipfl watch{cluster_flag(operator.path)}` shows how they are.")
        return
    for device in view.devices:
        if device.condition in PROBLEMS:
            text = f"{device.name}: {device.problem} {device.advice}"
            click.echo(text, err=not people)
