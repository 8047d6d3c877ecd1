"""`gossipfl cluster define`: the operator changes what a cluster learns, and how."""

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from gossipfl.cli.options.fields import config_options, option
from gossipfl.cli.options.headings import LEARNING_SECTIONS
from gossipfl.cli.options.shared import CLUSTER, path_option, together
from gossipfl.cli.support.addressed import SectionedAddressed
from gossipfl.cluster.draft import Step, is_growing
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import write_output
from gossipfl.common.options import options_of
from gossipfl.config import FORMAT_KEYS
from gossipfl.data.cleaning.timeline import order
from gossipfl.errors import ConfigError, StateError
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import cluster_flag, find_cluster
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.protocol.wire.releases import COURSE, GROUPS
from gossipfl.tasks.spec import ClusterSpec, ModelSpec

if TYPE_CHECKING:
    from gossipfl.data.schema_inference.outline import Outline
    from gossipfl.operator.definitions.task_list import Plan, Task
    from gossipfl.operator.releases.grouping import GroupPlan

# The options of `cluster create` that a definition can change. No trained model fits into one.
OPTIONS: Final = {
    name: field
    for name, field in options_of(ModelSpec, ClusterSpec).items()
    if name not in (*FORMAT_KEYS, "start", "train", "secure_aggregation")
}
CORRECTIONS: Final = (*OPTIONS, "secure_aggregation", "range", "states", "show_predictions")
NO_PRIVACY: Final = "off"
SECTIONS: Final = {
    "Usual options": (
        *("cluster", "yes", "now", "target", "column", "without", "hidden", "secure_aggregation"),
        *("privacy", "add", "drop", "grow", "like", "peer"),
    ),
    **LEARNING_SECTIONS,
    "Model": ("model", *LEARNING_SECTIONS["Model"]),
    "Columns of protected clusters": ("range", "states"),
    "Messages": (*options_of(ClusterSpec), "show_predictions", "seed"),
}


@click.command("define", cls=SectionedAddressed, sections=SECTIONS, rest="Reaching the devices")
@CLUSTER
@click.option("--yes", is_flag=True, help="Confirm without being asked, if enough is known.")
@click.option(
    "--now",
    is_flag=True,
    help="Define without waiting for more rows or devices. If --privacy with --yes switches "
    "privacy on for a model of 8 or more devices, this also starts their first training run. It "
    "does not hasten a cluster that is private already.",
)
@click.option(
    "--add",
    is_flag=True,
    help="Add the task that --anomalies or --target selects. The other tasks keep their models.",
)
@click.option("--drop", multiple=True, metavar="NAME", help="Task to remove; repeatable.")
@click.option(
    "--grow/--no-grow",
    default=None,
    help="Let a node beside the key add the classes and columns that devices gain. At first, only "
    "a cluster that a node has made does so.",
)
@together(*map(option, OPTIONS.values()))
@click.option(
    "--secure-aggregation/--no-secure-aggregation",
    default=None,
    help="Switch secure aggregation on, which forms groups of at least 3 devices, or off. Each "
    f"device's owner has to accept less protection, also with `--privacy {NO_PRIVACY}`.",
)
@click.option(
    "--range",
    multiple=True,
    metavar="COLUMN=LOW:HIGH",
    help="Usual readings of a column, which private clusters keep on the devices; repeatable.",
)
@click.option(
    "--categories",
    "states",
    multiple=True,
    metavar="COLUMN=A,B,...",
    help="States or classes of a column, if the cluster keeps them on the devices; repeatable. "
    "TARGET+=C adds a class, and keeps the others.",
)
@click.option(
    "--show-predictions/--hide-predictions",
    default=None,
    help="Let viewers see what the model says about each device, as in `cluster create`.",
)
@path_option(
    "--like",
    help="File with rows of one device, such as from `gossipfl data record`. It is used instead of "
    "asking the devices.",
)
@path_option(
    "--output",
    help="File to write the signed definition to, for devices that this computer cannot reach.",
)
@config_options("peer", "mdns", "interface", "web_authority", "preset")
def define(
    cluster: str | None,
    yes: bool,
    now: bool,
    add: bool,
    drop: tuple[str, ...],
    grow: bool | None,
    like: Path | None,
    output: Path | None,
    **flags: Any,
) -> None:
    """Change what the cluster learns: its columns, classes, layers, protection or tasks.

    The command asks the devices for their columns, and shows what would change. After your
    confirmation it sends them the definition. All that you do not name stays, and so does what the
    model has learnt, where that is possible. It takes the options of `gossipfl cluster create`.

    \b
    gossipfl cluster define
    gossipfl cluster define --without door --hidden 128
    gossipfl cluster define --secure-aggregation
    gossipfl cluster define --add --target state
    """
    from gossipfl.cli.output.definitions import print_columns, print_standings
    from gossipfl.cli.output.plans import print_first_releases
    from gossipfl.cli.status import describe_conspiracy
    from gossipfl.cli.support.devices import Devices
    from gossipfl.operator.definitions import own_texts, task_list
    from gossipfl.operator.definitions.chips import note_chips
    from gossipfl.operator.definitions.stated_classes import with_present_classes
    from gossipfl.operator.releases import grouping, publishing
    from gossipfl.operator.viewer.proposals import plan_for, read_offers

    operator = Operator(find_cluster(cluster))
    given = _read_corrections({key: flags.pop(key) for key in CORRECTIONS})

    def revised(tasks: "Sequence[Task]") -> "Sequence[Task]":
        options = given | {"states": with_present_classes(given["states"], tasks)}
        return task_list.revised(
            tasks, given=options, add=add, drop=drop, has_file=like is not None
        )

    is_fixed = all(each.is_fixed for each in revised(task_list.tasks_of(operator)))
    if grow and all(each.is_fixed for each in task_list.tasks_of(operator)):
        raise ConfigError(
            "a model from your own code or from --train cannot grow: leave out --grow"
        )
    devices = Devices(operator, flags)
    stays_grouped = operator.manifest.has_groups and given["secure_aggregation"] is not False
    forms_groups = stays_grouped and not grouping.current_groups(operator).groups
    if forms_groups:
        _form_groups(operator, yes=yes)
    hiding = None
    if like is not None:
        tasks = revised(task_list.tasks_of(operator))
        offers = _read_example(like, [x for task in tasks for x in task.options.get("target", ())])
        hiding, offers = own_texts.hide_in_example(operator, offers, tasks, given)
        absent = list[str]()
    else:
        offers, absent = ({}, []) if is_fixed else read_offers(operator, devices.offers())
        if targets := own_texts.hidden_targets(offers, revised(task_list.tasks_of(operator))):
            offers, absent = read_offers(operator, devices.offers(targets))
        if offers:  # they can hold sums of ranges
            grouping.note_sent(operator)
    step = devices.step
    if step == Step.UNINFORMED:
        click.echo(
            "No device has answered that would know later definitions by other holders of the key. "
            "These would undo this one. To reach a device, add --peer HOST:PORT."
        )
    while True:
        # The devices can have had a newer definition, from another holder of the key.
        former = task_list.tasks_of(operator)
        tasks = revised(former)
        if given["secure_aggregation"] and not operator.manifest.has_groups:
            note_chips(operator, ())  # completes the entries that release 0.7 has stored
            check_group_size(operator)
        plan = plan_for(operator, offers, absent, tasks, like)
        print_columns(plan.proposal, offers)
        first = _first_releases(operator, plan, absent, is_unchecked=yes and not now)
        groups = _plan_first_groups(operator) if GROUPS in first else None
        is_new = _confirm(
            operator,
            former,
            tasks,
            plan,
            has_answers=bool(offers),
            yes=yes,
            now=now,
            grow=grow,
            forms_groups=forms_groups,
        )
        if task_list.tasks_of(operator) == former:
            break
        click.echo("A newer definition has arrived meanwhile. This is the change to that one:")
    tasks = plan.tasks if hiding is None else own_texts.hide_in_tasks(hiding, plan.tasks)
    newest = task_list.define(operator, tasks, step, grows=grow) if is_new else operator.definition
    if newest is None:
        return
    signed = []
    if groups is not None:
        grouping.release_groups(operator, groups)
        signed.append(GROUPS)
    if COURSE in first:
        _, course = publishing.release_course(operator, switches_on=True)
        click.echo(describe_conspiracy(len(course.members), course.betrayed_epsilon))
        signed.append(COURSE)
    standings = devices.deliver(newest)
    for subject in signed:
        devices.deliver_release(subject)
    try:
        if output is not None:
            write_output(output, newest.signed)
    except StateError:
        print_standings(operator, standings, newest, None)
        raise
    print_standings(operator, standings, newest, output)
    if is_new and plan.renewed:
        print_first_releases(operator, publishing.lacking_releases(operator))


def _read_corrections(given: dict[str, Any]) -> dict[str, Any]:
    """False removes an option. Raises ConfigError."""
    from gossipfl.protocol.compression.plugin import check_own_codec

    if given["privacy"] == NO_PRIVACY:
        given["privacy"] = False
    check_own_codec(given["scheme"])
    if given["model"]:  # the next definition can be made in another folder
        given["model"] = str(Path(given["model"]).absolute())
    return given


def check_group_size(operator: Operator) -> None:
    """Raises ConfigError if its devices are too few to train with secure aggregation."""
    from gossipfl.operator.definitions.chips import chip_names, protected_learners

    learners = len(protected_learners(operator))
    if learners < SIZE_MIN:
        chips = ", ".join(chip_names(operator))
        besides = f", since microcontrollers cannot take part ({chips})" if chips else ""
        raise ConfigError(
            f"secure aggregation needs {SIZE_MIN} devices that learn, and cluster "
            f"{operator.manifest.cluster} has {learners}{besides}: add {SIZE_MIN - learners} more "
            f"first, with `gossipfl cluster invite{cluster_flag(operator.path)}`"
        )


def _first_releases(
    operator: Operator, plan: "Plan", absent: Sequence[str], *, is_unchecked: bool
) -> set[int]:
    """The subjects that come with the protections which the plan switches on. Prints their terms.

    is_unchecked: whether the owner neither reads these terms first, nor has given --now.
    """
    from gossipfl.cluster.privacy.course import MEMBERS_MIN
    from gossipfl.operator.definitions.chips import protected_learners

    old = operator.manifest
    new = plan.tasks[0].manifest
    subjects = set() if new is None else new.first_releases.keys() - old.first_releases.keys()
    if not isinstance(old, Manifest) or old.privacy or operator.newest_release(COURSE):
        subjects.discard(COURSE)  # the rows can be too few so far, or spent
    if is_unchecked:
        # Spent budget never returns, and a script can go on to add devices, or to choose --steps.
        subjects.discard(COURSE)
    names = [each.name for each in protected_learners(operator)]
    if len(names) < MEMBERS_MIN:
        subjects.discard(COURSE)
    elif is_unchecked and new is not None and new.has_courses and not old.has_courses:
        click.echo(
            "Devices soon begin to train with their own noise. To let them share it instead, run "
            f"`gossipfl release course{cluster_flag(operator.path)}` now."
        )
    silent = [name for name in names if name in absent]
    if subjects and silent:
        click.echo(
            f"Protected training needs all its devices, and these do not answer: "
            f"{', '.join(silent)}. That is hard to change later, so first revoke those that are "
            "gone for good."
        )
        if is_unchecked:
            return set()
    if COURSE in subjects:
        click.echo(
            "This starts a training run, which spends the whole privacy budget of the present rows "
            f"on {', '.join(names)}. With --yes and without --now, you start it later."
        )
    return subjects


def _plan_first_groups(operator: Operator) -> "GroupPlan | None":
    """Prints the groups with which secure aggregation begins. None if earlier ones hold."""
    from gossipfl.operator.releases import grouping

    earlier = grouping.current_groups(operator)
    plan = None if earlier.groups else grouping.plan_groups(operator, by_define=True)
    for line in grouping.describe_groups(operator, plan.groups if plan else earlier):
        click.echo(line)
    return plan


def _form_groups(operator: Operator, *, yes: bool) -> None:
    """Groups add the ranges, so the first ones come before the columns. Raises ConfigError."""
    from gossipfl.operator.invitations.book import Book
    from gossipfl.operator.releases import grouping

    plan = grouping.plan_groups(operator, by_define=True)
    asks = not yes and sys.stdin.isatty()
    # A backup has no invitations, and neither has the directory of another holder of the key.
    may_have_invited = Book(operator).has_issued() or operator.ledger.has_copies
    flag = cluster_flag(operator.path)
    if may_have_invited and not asks:
        raise ConfigError(
            f"invited devices enter no group unseen: check `gossipfl cluster show{flag}`, run "
            f"`gossipfl release groups{flag}`, and repeat this command"
        )
    for line in grouping.describe_groups(operator, plan.groups):
        click.echo(line)
    if not yes:
        if not sys.stdin.isatty():
            raise ConfigError("a definition needs --yes without a terminal")
        click.echo(f"Groups are hard to change. `gossipfl release groups{flag}` has other choices.")
        click.confirm("Form these groups?", default=True, abort=True)
    grouping.release_groups(operator, plan)


def _read_example(path: Path, targets: list[str]) -> "dict[str, Outline]":
    """The outline of a table. Recordings, pictures and arrays have none."""
    from gossipfl.data.readers.endings import is_npz
    from gossipfl.data.recordings.folder import has_pictures, has_recordings
    from gossipfl.data.schema_inference.opening import open_file
    from gossipfl.data.schema_inference.outline import outline_of

    if is_npz(path) or has_pictures(path) or has_recordings(path):
        return {}
    return {path.name: outline_of(order(open_file(path, targets=tuple(targets))), {})}


def _confirm(
    operator: Operator,
    former: "Sequence[Task]",
    asked: "Sequence[Task]",
    plan: "Plan",
    *,
    has_answers: bool,
    yes: bool,
    now: bool,
    grow: bool | None,
    forms_groups: bool,
) -> bool:
    """Whether to sign the plan. Otherwise the present definition stays. Raises ConfigError."""
    from gossipfl.cli.output.plans import print_plan
    from gossipfl.operator.definitions.released_settings import as_flags
    from gossipfl.operator.definitions.task_list import restricts

    found = plan.proposal
    if found.problem:
        raise ConfigError(found.problem)
    is_corrected = [each.options for each in asked] != [each.options for each in former]
    is_lacking = found.manifest is None and not all(each.is_fixed for each in asked)
    if plan.tasks[0].manifest is None or (is_corrected and is_lacking):
        raise ConfigError(
            "no columns are known yet. Admit the devices and start their nodes. If they run, name "
            "one with --peer HOST:PORT, or give rows of one with --like FILE"
            if not has_answers
            else "too little is known yet: run this again later"
        )
    has_same_tasks = [each.name for each in former] == [each.name for each in plan.tasks]
    if grow not in (None, is_growing(operator.joined, operator.definition)):
        click.echo(f"Devices {'can now' if grow else 'no longer'} add classes and columns.")
    elif not plan.renewed and restricts(former, plan.tasks):
        click.echo("Later definitions leave these columns out too.")
    elif not plan.renewed and _count_declined(asked) > _count_declined(former):
        click.echo("Later definitions get no running means by themselves.")
    elif not plan.renewed and has_same_tasks:
        if not is_lacking:
            click.echo("Only the groups are new." if forms_groups else "Nothing changes.")
        if former[0].released:
            publish = f"gossipfl release publish --settings FILE{cluster_flag(operator.path)}"
            click.echo(f"A release has set {as_flags(former[0].released)}. `{publish}` changes it.")
        return False
    print_plan(operator, former, plan)
    has_new_columns = has_answers and any(_reads_anew(each, former) for each in plan.renewed)
    is_early = bool(found.waits) and has_new_columns and not now
    if yes and is_early:
        raise ConfigError(
            f"too little is known yet ({found.waits[0].reason}): run this again later, or add --now"
        )
    if not yes:
        if not sys.stdin.isatty():
            raise ConfigError("a definition needs --yes without a terminal")
        question = "Define it without waiting?" if is_early else "Define it?"
        click.confirm(question, default=not is_early, abort=True)
    return True


def _count_declined(tasks: "Sequence[Task]") -> int:
    return sum(each.options.get("history") is False for each in tasks)


def _reads_anew(new: Manifest, former: "Sequence[Task]") -> bool:
    """Groups correct the scale of the inputs later, whereas a private model keeps it."""
    from gossipfl.operator.definitions.changes import is_alike
    from gossipfl.operator.definitions.task_list import schemas_of

    if new.has_groups and not new.privacy:
        return not any(is_alike(schema, new.schema) for schema in schemas_of(former))
    return new.schema not in schemas_of(former)
