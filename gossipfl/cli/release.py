"""`gossipfl release`: distributes a model or settings to a running cluster in stages."""

import shlex
import sys
from pathlib import Path
from typing import Any

import click
import trio
from click.core import ParameterSource

from gossipfl.cli.options.fields import NETWORK_KEYS, config_options
from gossipfl.cli.options.local_state import find_state, program_in
from gossipfl.cli.options.shared import AS_JSON, CLUSTER, path_option, state_option, together
from gossipfl.cli.output.plain import print_json
from gossipfl.cli.status import describe_conspiracy, describe_release
from gossipfl.cli.support import delivering
from gossipfl.cli.support.lazy import Group
from gossipfl.cli.support.watching import ask_node, ask_viewer, watch_state
from gossipfl.cluster.groups import USUAL_SIZE, Groups
from gossipfl.cluster.releases.publishing import Plan
from gossipfl.common.listing import count_of
from gossipfl.common.paths import expand
from gossipfl.errors import ConfigError, StateError
from gossipfl.fleet.status import NodeStatus, ReleaseStatus
from gossipfl.node.settings import given_config
from gossipfl.operator.beside import running_member, running_states, unlabelled_devices
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import cluster_flag, find_cluster
from gossipfl.protocol.wire.groups import SIZE_MAX, SIZE_MIN
from gossipfl.protocol.wire.releases import COURSE, GROUPS, MODEL, SETTINGS
from gossipfl.runtime.state.home import GATEWAY
from gossipfl.runtime.status_socket import read_answer


@click.group(cls=Group)
def command() -> None:
    """Release a model or settings to a running cluster, as a staged rollout.

    \b
    gossipfl train --data all.csv --target activity --output better.model
    gossipfl release publish better.model --stages 5%,25%,100%
    gossipfl release publish --settings slower.toml
    gossipfl release status
    gossipfl release rollback

    With differential privacy, start a training run when all devices are admitted:

    \b
    gossipfl release course

    Clusters with secure aggregation train in groups. When all devices are admitted:

    \b
    gossipfl release groups
    """


VIA = path_option(
    "--via",
    help="State directory of a node that runs on this computer. The release is written "
    "there instead of to --output.",
)
NETWORK = config_options(*NETWORK_KEYS, mdns="in a terminal")
DELIVERY = together(
    path_option("--output", default=Path("release"), help="File to write. Default: release"),
    VIA,
    CLUSTER,
    NETWORK,
)


def parse_stages(text: str) -> tuple[float, ...]:
    """Shares of 1, from percentages such as 5%,25%,100%."""
    try:
        return tuple(float(part.strip().removesuffix("%")) / 100 for part in text.split(","))
    except ValueError:
        raise ConfigError("stages are percentages, such as 5%,25%,100%") from None


@command.command()
@click.argument("model", type=click.Path(path_type=Path), required=False)
@path_option(
    "--settings", help="TOML file with a table [training], which contains the settings to change."
)
@click.option(
    "--stages",
    type=parse_stages,
    metavar="PERCENT,...",
    default="5%,25%,100%",
    show_default=True,
    help="Shares of the devices that have received the release after each stage.",
)
@click.option(
    "--judge-s",
    type=int,
    default=600,
    show_default=True,
    help="Seconds for which a device tests the release before it reports.",
)
@click.option(
    "--tolerance",
    type=click.FloatRange(0, 1),
    default=0.02,
    show_default=True,
    help="Loss of accuracy, 0 to 1, above which a device reports that the release is worse. "
    "For models that predict values: relative increase of the loss. 1 accepts any model.",
)
@click.option(
    "--quorum",
    type=float,
    default=0.5,
    show_default=True,
    help="Share of a stage's reports that are needed before the next stage starts.",
)
@DELIVERY
def publish(
    model: Path | None,
    settings: Path | None,
    stages: tuple[float, ...],
    judge_s: int,
    tolerance: float,
    quorum: float,
    output: Path,
    via: Path | None,
    cluster: str | None,
    **flags: Any,
) -> None:
    """Sign the model file MODEL, or training settings, for all devices of the cluster.

    The model is converted to the cluster's inputs, and refused if that changes its answers.
    Settings that the file does not name are those of the cluster's definition.

    The command sends it to the devices. If none answers, copy the written file to one of them, as
    ~/.gossipfl/node/release, or into the directory of its --state.
    """
    from gossipfl.cli.support.devices import Devices
    from gossipfl.exports.model_files import read_model_file
    from gossipfl.operator.releases.publishing import (
        read_changes,
        release_model,
        release_settings,
    )

    if (model is None) == (settings is None):
        raise ConfigError("name either a model file or --settings FILE")
    operator = _open(cluster, flags)
    plan = Plan(
        stages=stages,
        quorum=quorum,
        judge_s=judge_s,
        tolerance=round(1000 * tolerance),
        unlabelled=_unlabelled(operator),
    )
    if settings is not None:
        file = release_settings(operator, read_changes(settings), plan)
    else:
        assert model is not None
        trained = read_model_file(model)
        needs_scale = operator.manifest.pools_statistics and not running_member(operator)
        is_told = needs_scale and delivering.catch_up(operator, flags)
        offers = Devices(operator, flags).offers() if is_told else {}
        file = release_model(operator, trained, plan, offers)
    subject = SETTINGS if settings else MODEL
    newest = operator.newest_release(subject)
    assert newest is not None
    what = "settings release" if settings else "release"
    click.echo(f"{what.capitalize()} {newest.number} in {count_of(len(newest.stages), 'stage')}")
    if len(operator.manifests) > 1:
        click.echo(f"It concerns only the cluster's first task, {operator.manifest.task_name}.")
    _send(operator, flags, subject, file, output, via)


def _unlabelled(operator: Operator) -> list[bytes]:
    """The devices without labels, which cannot test a release, as `gossipfl watch` knows them."""
    answer = ask_viewer(watch_state(operator), "unlabelled") or {}
    return [bytes.fromhex(member) for member in answer.get("members", ())]


@command.command()
@click.option(
    "--settings",
    is_flag=True,
    help="Withdraw the newest release of training settings, not of a model.",
)
@DELIVERY
def rollback(
    settings: bool, output: Path, via: Path | None, cluster: str | None, **flags: Any
) -> None:
    """Withdraw the newest release, also from devices that use it already.

    If that one has failed or is withdrawn, the command withdraws the model that is still in use.
    It reaches the devices as with `gossipfl release publish`.
    """
    from gossipfl.operator.releases.publishing import AlreadyEnded, withdraw_release

    operator = _open(cluster, flags)
    subject = SETTINGS if settings else MODEL
    held = [] if settings else delivering.find_held(operator, flags)
    try:
        file = withdraw_release(operator, subject, held)
    except AlreadyEnded as ended:
        click.echo(ended)
        return
    newest = operator.newest_release(subject)
    assert newest is not None
    click.echo(f"Release {newest.number} takes release {newest.withdraws} back")
    _send(operator, flags, subject, file, output, via)


def _open(cluster: str | None, flags: dict[str, Any]) -> Operator:
    """The cluster, with what other holders of its key have signed. It completes the flags."""
    operator = Operator(find_cluster(cluster))
    given_config(None, flags)  # a typing error is refused before anything is signed
    flags.update(mdns=_searches(operator, **flags))
    if operator.ledger.has_copies:
        delivering.catch_up(operator, flags)
    return operator


def _searches(operator: Operator, mdns: bool | None, **_: Any) -> bool:
    if mdns is None:
        return sys.stdout.isatty() and not running_states(operator)
    return mdns


def _send(
    operator: Operator,
    flags: dict[str, Any],
    subject: int,
    file: bytes,
    output: Path,
    via: Path | None,
) -> None:
    """Through the node of --via, one that runs beside the key, or the members that answer."""
    from gossipfl.operator.releases.publishing import deliver

    name = "groups" if subject == GROUPS else "release"
    is_staged = subject in (MODEL, SETTINGS)
    node = via or (None if is_staged else running_member(operator))
    if node is None:
        has_arrived = delivering.deliver(operator, flags, delivering.news_of_release(subject))
    else:
        has_arrived = True
        deliver(file, output, node, name)
        status = "release status" if is_staged else "status"
        state = shlex.quote(str(expand(node)))
        click.echo(f"Handed to the node in {node}: see `gossipfl {status} --state {state}`")
    if via is None:
        delivering.write_copy(operator, file, output, name, has_arrived=has_arrived)


@command.command()
@click.option(
    "--steps",
    type=click.IntRange(1, 50),
    default=50,
    show_default=True,
    help="Number of clipped, noised gradient steps of each device. With 50, the rows that take "
    "part spend their whole privacy budget. With fewer, the rest remains for later runs.",
)
@click.option(
    "--new-rows",
    is_flag=True,
    help="Confirms that most devices have rows that took part in no training run yet.",
)
@DELIVERY
def course(
    steps: int, new_rows: bool, output: Path, via: Path | None, cluster: str | None, **flags: Any
) -> None:
    """Start a training run with differential privacy, with all devices that are admitted now.

    In a run, 8 or more devices share their noise, which is more accurate. Their new rows then wait
    for the next run. A new run ends the previous one.

    It reaches the devices as with `gossipfl release publish`.
    """
    from gossipfl.cluster.privacy.terms import STEPS
    from gossipfl.cluster.releases.courses import came_with_definition
    from gossipfl.operator.releases.publishing import release_course

    operator = _open(cluster, flags)
    before = operator.newest_release(COURSE)
    file, begun = release_course(operator, steps, has_new_rows=new_rows)
    newest = operator.newest_release(COURSE)
    assert newest is not None
    click.echo(
        f"Training run {newest.number} with {len(begun.members)} devices, {steps} steps each"
    )
    if newest == before:
        click.echo("It has begun already. When most devices have new rows, add --new-rows.")
    elif before is not None:
        click.echo(f"It replaces run {before.number}. Privacy budget that was spent stays spent.")
        if came_with_definition(before) and begun.steps < STEPS and not new_rows:
            click.echo(
                f"warning: `gossipfl cluster define` began run {before.number} with the whole "
                f"budget, so --steps {steps} adds to the steps that devices have made since. To "
                "choose the steps first, define with --yes and without --now.",
                err=True,
            )
    click.echo(describe_conspiracy(len(begun.members), begun.betrayed_epsilon))
    if operator.manifest.has_batches:
        click.echo("A device that has begun to train with its own noise goes on by itself instead.")
    _send(operator, flags, COURSE, file, output, via)
    _tell_lacking(operator)


def _warn_of_labels(operator: Operator, groups: Groups, *, asks: bool) -> None:
    """A node on this computer knows which of its neighbours lack labels."""
    from gossipfl.operator.releases.grouping import describe_unlabelled

    names = trio.run(unlabelled_devices, operator)
    is_continual = operator.manifest.protection.is_continual
    sentences = describe_unlabelled(groups, names, allows_idle=is_continual)
    for sentence in sentences:
        click.echo(f"warning: {sentence}", err=True)
    if sentences and asks:
        click.confirm("Form the groups nevertheless?", default=True, abort=True)


def _tell_lacking(operator: Operator) -> None:
    """Private clusters with secure aggregation need two releases."""
    from gossipfl.operator.releases.publishing import lacking_releases

    flag = cluster_flag(operator.path)
    for name in lacking_releases(operator):
        click.echo(f"The devices train only after `gossipfl release {name}{flag}` as well.")


@command.command()
@click.option(
    "--size",
    type=click.IntRange(SIZE_MIN, SIZE_MAX),
    default=USUAL_SIZE,
    help="Number of devices in a new group. Those that are left over make groups larger. A larger "
    f"group hides a device better, and waits more often. Default: {USUAL_SIZE}, or 3 to 5.",
)
@click.option(
    "--group",
    multiple=True,
    metavar="NAME,NAME,...",
    help="Devices that form one group; repeatable. The first one is its host, which sends the "
    "most. Default: in the order of their admission.",
)
@click.option(
    "--without",
    multiple=True,
    metavar="NAME,NAME,...",
    help="Devices that get no group, such as those without labels. They still get the model.",
)
@click.option(
    "--regroup",
    is_flag=True,
    help="Consent to change existing groups: leave revoked devices out, and add waiting ones. "
    "A member that compares sums from before and after can compute the updates of those devices.",
)
@path_option("--output", default=Path("groups"), help="File to write. Default: groups")
@VIA
@CLUSTER
@NETWORK
def groups(
    size: int,
    group: tuple[str, ...],
    without: tuple[str, ...],
    regroup: bool,
    output: Path,
    via: Path | None,
    cluster: str | None,
    **flags: Any,
) -> None:
    """Form the groups of secure aggregation, of all admitted devices that learn.

    A group trains while three of its devices have about 25 labelled rows each. A node beside the
    signing key forms new groups by itself, until you choose a size or devices here.

    Run it again after you have admitted or revoked devices. Existing groups stay, and three or
    more new devices form new ones. Any other change needs your consent, unless `gossipfl cluster
    define` has formed the groups and no device has them yet.

    \b
    gossipfl release groups
    gossipfl release groups --group attic,bath,cellar --group shed,porch,garage
    gossipfl release groups --regroup
    gossipfl release groups --without shed

    The command sends it to the devices. If none answers, copy the written file to one of them, as
    ~/.gossipfl/node/groups, or into the directory of its --state.
    """
    from gossipfl.operator.releases import grouping

    operator = _open(cluster, flags)
    chosen = [[name.strip() for name in each.split(",")] for each in group]
    left_out = [name.strip() for each in without for name in each.split(",")]
    source = click.get_current_context().get_parameter_source("size")
    wanted = None if source is ParameterSource.DEFAULT else size
    plan = grouping.plan_groups(operator, wanted, chosen, regroup=regroup, without=left_out)
    if plan.consequence and not regroup and not sys.stdin.isatty():
        raise ConfigError(f"{plan.consequence} To consent, add --regroup")
    for line in grouping.describe_groups(operator, plan.groups):
        click.echo(line)
    _warn_of_labels(operator, plan.groups, asks=plan.is_new and not regroup and sys.stdin.isatty())
    if plan.consequence:
        click.echo(plan.consequence)
        if not regroup:
            click.confirm("Change the groups?", abort=True)
    elif plan.is_restored:
        click.echo(grouping.RESTORED)
    elif not plan.is_new:
        click.echo("Nothing changes.")
    if plan.ignores_size:
        again = f"gossipfl release groups --size {wanted} --regroup{cluster_flag(operator.path)}"
        click.echo(
            f"warning: --size {wanted} has no effect on existing or named groups. `{again}` "
            "divides all devices anew.",
            err=True,
        )
    _send(operator, flags, GROUPS, grouping.release_groups(operator, plan), output, via)
    _tell_lacking(operator)


@command.command()
@state_option()
@AS_JSON
def status(state: Path, as_json: bool) -> None:
    """Show the stages and reports of the newest release, as the node on this device knows them."""
    state = find_state(state)
    answer = ask_node(state, "status", program_in(state))
    if state == GATEWAY and not answer.get("seat"):
        raise StateError(f"{state} is a gateway: choose a device with --state {state}/devices/NAME")
    node = read_answer(NodeStatus, answer.get("seat") or answer)
    found = {"release": node.release, "settings release": node.settings_release}
    if as_json:
        print_json(found)
    else:
        for what, release in found.items():
            _print(what, release)


def _print(what: str, release: ReleaseStatus | None) -> None:
    from gossipfl.cli.output.terminal import UncutTable, make_console

    console = make_console(soft_wrap=True)
    console.print(f"{what} {describe_release(release)}" if release else f"no {what} is known here")
    if release is None or not release.stages:
        return
    table = UncutTable("stage", "reports", "needed", "worse", "fails at", "median result", "")
    for number, stage in enumerate(release.stages, 1):
        table.add_row(
            str(number),
            str(stage.reports),
            str(stage.quorum),
            ", ".join(stage.worse),
            str(stage.alarm),
            stage.effect,
            "passed" if stage.passed else "",
        )
    console.print(table)
    if release.phase in ("judged", "waiting"):
        console.print("A stage waits for devices that are offline, lack rows or are still testing.")
