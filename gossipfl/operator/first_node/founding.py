"""A device that is in no cluster creates one."""

from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

from attrs import evolve

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import CONTINUAL, DEFINER, Draft, Step
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.manifest import open_agreement
from gossipfl.cluster.privacy.course import MEMBERS_MIN
from gossipfl.common.addresses import Addresses
from gossipfl.common.files import write_private
from gossipfl.common.options import flag_of
from gossipfl.common.paths import expand
from gossipfl.common.systems import system
from gossipfl.config import NodeConfig
from gossipfl.data.cells.words import find_name
from gossipfl.data.readers.faults import file_errors
from gossipfl.errors import ConfigError, OptionError, StateError, TooFewRows
from gossipfl.jobs.own_classes import check_own_classes
from gossipfl.node.joining.joining import default_name
from gossipfl.node.opened_device import check_alarms
from gossipfl.node.settings import check_data_exists
from gossipfl.operator.backups.succession import (
    describe_others,
    describe_refusal,
    find_vacant,
    succeed,
)
from gossipfl.operator.definitions.first_file import with_models
from gossipfl.operator.definitions.named_texts import named_by_owner
from gossipfl.operator.definitions.own_texts import hide_in_tasks, hiding_of
from gossipfl.operator.definitions.released_settings import as_flags
from gossipfl.operator.definitions.task_list import Task, define, remember, tasks_of, usual_options
from gossipfl.operator.directory import CLUSTERS, IN_STATE, PEER, Operator
from gossipfl.operator.first_node.own_cluster import newest_admission, noted_path, own_operator
from gossipfl.operator.first_node.published import TEXTS_LEFT_OUT, describe_published
from gossipfl.operator.first_node.refounding import (
    Continuation,
    find_continuation,
    has_option,
    task_options_of,
)
from gossipfl.operator.places import cluster_flag, suits_usual_place
from gossipfl.protocol.security.identity import encode_public
from gossipfl.protocol.wire.groups import SIZE_MIN
from gossipfl.protocol.wire.releases import COURSE, GROUPS
from gossipfl.runtime.state.commands import state_flag
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.leaving import agreements_of
from gossipfl.runtime.state.moving import take_admission
from gossipfl.runtime.state.protections import check_protections
from gossipfl.runtime.state.weights_file import write_weights
from gossipfl.sources.live.drivers import open_driver
from gossipfl.tasks.draft_options import (
    NAMED_COLUMNS,
    OF_TASK,
    UNEQUAL,
    Options,
    corrected,
    for_members,
    left_out_by,
    specs_of,
    split,
    suited,
)

_LEARNERS_MIN: Final = {GROUPS: SIZE_MIN, COURSE: MEMBERS_MIN}
ONLY_FORMER_COLUMNS: Final = (
    "only the former key knows which columns were left out, so the model gains a column only with "
    "`{command} --use-column NAME`"
)


def open_alone(
    config: NodeConfig,
    say: Callable[[str], None] = lambda _: None,
    warn: Callable[[str], None] | None = None,
) -> None:
    """Give a device that is in no cluster its own, for an app, addresses, or files and a task.

    It joins a restored cluster that is vacant, or continues one that it has left.
    Call this after a join file was taken.
    say: gets sentences for the owner.  warn: gets those on ignored options instead.
    Raises ConfigError, DataError or StateError.
    """
    home = Home(config.state)
    asked = config.task_options
    for each in split(asked) if asked else ():
        specs_of(corrected({}, {**each, **config.model_options}), has_rows=has_example(config))
    if not home.admission.exists():
        has_source = config.data is not None or bool(config.app_options)
        may_found = has_source and config.may_be_alone
        if may_found and (vacant := find_vacant(home)) is not None:
            _check_succession(home, config, vacant)
            succeed(home, config, vacant, say)
        elif (continuation := find_continuation(home, config)) is not None:
            _continue(home, config, continuation, say)
        elif not may_found:
            return
        elif config.app_options:
            _create_for_app(home, config, say)
        else:
            _create(home, config, say)
    if asked and own_operator(home) is None and not _has_tasks(home, asked):
        raise OptionError(
            f"--{next(iter(asked))} is only for a device in a cluster of its own. Here the "
            "operator chooses the task: leave it out, or first leave the cluster with "
            f"`gossipfl leave{state_flag(home.path)}`"
        )
    if asked and config.has_only_calls and not _has_tasks(home, asked):
        raise OptionError(
            "--target: this device's cluster predicts something else. Choose another --state, or "
            f"first leave the cluster with `gossipfl leave{state_flag(home.path)}`"
        )
    _check_model_options(home, config, warn or say)


def _check_model_options(home: Home, config: NodeConfig, say: Callable[[str], None]) -> None:
    """Names those that have no effect. Raises OptionError for a protection that is lacking."""
    admission = newest_admission(home)
    if admission is None or not config.model_options:
        return
    joined = open_agreement(admission)
    present, *_ = agreements_of(home, admission) or [joined]
    for key, value in config.model_options.items():
        if has_option(joined, key, value) or has_option(present, key, value):
            continue
        problem = (
            f"{flag_of(key)} is only for a new cluster, and this device is in {joined.cluster}"
        )
        advice = (
            f"run `gossipfl cluster define {as_flags({key: value})}` where the cluster's key is"
        )
        if Draft.of(joined.cluster, {key: value}).protection.lost_in(present.protection):
            raise OptionError(f"{problem}: leave it out, and {advice}")
        say(f"{problem}, so it is ignored. To change the cluster, {advice}")


def _check_succession(home: Home, config: NodeConfig, vacant: Operator) -> None:
    """Raises ConfigError for a typing error, or a task that the cluster has never had."""
    check_data_exists(config)
    joined = vacant.joined
    apps = {joined.framework.replace("-", "_")} if isinstance(joined, ForeignManifest) else set()
    if apps != config.app_options.keys():
        raise ConfigError(describe_refusal(vacant, home))
    if apps:
        return
    known = [tasks_of(vacant)]
    if vacant.draft is not None:
        known.append([*map(Task, split(vacant.draft.options))])
    if not any(with_tasks(tasks, config.task_options) == tasks for tasks in known):
        raise ConfigError(describe_refusal(vacant, home))


def _create(home: Home, config: NodeConfig, say: Callable[[str], None]) -> None:
    """Continues an attempt that a power cut has interrupted."""
    with home.locked():
        name = default_name(config)
        key = home.device_key().public
        # The owner of the first device is also the operator, who wants to see its predictions.
        is_protected = bool(config.privacy or config.secure_aggregation)
        usual = {"show_predictions": not is_protected, UNEQUAL: True, DEFINER: encode_public(key)}
        given = {**config.task_options, **config.model_options, **left_out_by(config.without)}
        options = corrected({**usual, CONTINUAL: is_protected}, given)
        joined = partial(Draft.of, options=for_members(options))
        tasks = _try_out(home, config, joined(name), [*map(Task, split(options))], say)
        for sentence in describe_others(home):
            say(sentence)
        first = next(iter(config.machines.values()))  # its file has given the models
        _found(home, name, joined, tasks, say, named=named_by_owner([first]))
        if is_protected:
            for sentence in (TEXTS_LEFT_OUT, *describe_published(tasks)):
                say(sentence)


def _create_for_app(home: Home, config: NodeConfig, say: Callable[[str], None]) -> None:
    from gossipfl.operator.first_node.first_app import (
        propose_app,  # other nodes do not load the adapters
    )

    with home.locked():
        name = default_name(config)
        manifest = propose_app(home, config, name, say)
        for sentence in describe_others(home):
            say(sentence)
        write_weights(home.path, manifest)
        _found(home, name, lambda cluster: evolve(manifest, cluster=cluster), (), say)


def _continue(
    home: Home, config: NodeConfig, former: Continuation, say: Callable[[str], None]
) -> None:
    with home.locked():
        check_data_exists(config)
        check_protections(config, home, former.joined(former.name))
        say(
            "this device makes a new cluster, which continues the tasks of the one that it has left"
        )
        path = _found(home, former.name, former.joined, former.to_store, say, former.grows)
        command = f"gossipfl cluster define{cluster_flag(path)}"
        if former.replaced:
            say(
                "it keeps the settings of the last release. If a thief of the key has signed that, "
                f"run `{command} {as_flags(former.replaced)}`"
            )
        if any(each.options.get(NAMED_COLUMNS) for each in former.to_store):
            say(ONLY_FORMER_COLUMNS.format(command=command))


def _found(
    home: Home,
    name: str,
    joined: Callable[[str], Agreement],
    tasks: Sequence[Task],
    say: Callable[[str], None],
    grows: bool | None = None,
    *,
    named: Collection[str] | None = None,
) -> Path:
    """name: of the device.  joined: makes the agreement of the join files for a cluster's name.

    named: see `Hiding`. None if the models are from an earlier definition, and not from rows.
    """
    path = noted_path(home)
    if path is None or not (path / "authority.key").exists():
        path = _claim_directory(name) if suits_usual_place(home.path) else home.path / IN_STATE
        write_private(home.own_cluster, bytes(path.absolute()))
    if not (path / "authority.key").exists():
        Operator.create(path, joined(name if path.name == IN_STATE else path.name))
    operator = Operator(path)
    if tasks and tasks[0].manifest is not None:
        tasks = [_of_cluster(each, operator.manifest.cluster) for each in tasks]
        if named is not None:
            tasks = hide_in_tasks(hiding_of(operator, named), tasks)
        define(operator, tasks, Step.AUTOMATIC, grows=grows)
    elif tasks:
        remember(operator, tasks)
    take_admission(home, operator.admit(name, home.device_key().public, (PEER,)))
    for subject, release in operator.manifest.first_releases.items():
        if subject == COURSE and operator.manifest.has_batches:
            continue
        least = _LEARNERS_MIN[subject]
        command = f"gossipfl release {release}{cluster_flag(path)}"
        is_by_itself = operator.manifest.protection.is_continual
        condition = "" if is_by_itself else f", and after `{command}`"
        say(f"training begins when at least {least} devices have joined{condition}")
    return path


def _try_out(
    home: Home, config: NodeConfig, draft: Draft, tasks: list[Task], say: Callable[[str], None]
) -> list[Task]:
    """Raises for a typing error, which must not leave a cluster behind.

    Returns the tasks with their models, unless these need more rows.
    """
    check_protections(config, home, draft)
    check_own_classes(config, draft)
    if isinstance(config.data, Addresses):
        for address in config.data:
            open_driver(address)
        return tasks
    for machine in config.machines.values():
        assert isinstance(machine.data, Path)
        with file_errors(machine.data):
            machine.data.stat()
    made = tasks
    if has_example(config):
        with suppress(TooFewRows):
            made = with_models(draft.cluster, tasks, config, say=say)
    manifests = [each.manifest for each in made if each.manifest is not None]
    check_alarms(config, *(manifests or [draft]))
    if not draft.protection.measures:
        return made
    from gossipfl.operator.first_node.hidden_scales import hide_scales, rows_of_file
    from gossipfl.operator.first_node.private.tasks import for_new_cluster

    with suppress(TooFewRows):
        if not draft.protection.privacy:
            return hide_scales(made, (), partial(rows_of_file, config))
        if has_example(config):
            return for_new_cluster(draft.cluster, made, config, say)
    return tasks


def _of_cluster(task: Task, name: str) -> Task:
    assert task.manifest is not None
    return evolve(task, manifest=evolve(task.manifest, cluster=name))


def has_example(config: NodeConfig) -> bool:
    """Whether the first machine has a file to itself. --machine can select among its columns."""
    return not (isinstance(config.data, Addresses) or config.machine or config.has_only_calls)


def _has_tasks(home: Home, asked: Options) -> bool:
    """Whether the device's cluster has these tasks or began with them, so the options can stay."""
    admission = newest_admission(home)
    if admission is None:
        return False
    for agreements in ([open_agreement(admission)], agreements_of(home, admission)):
        tasks = [*map(Task, task_options_of(agreements))]
        if all(_find_task(tasks, each) for each in split(asked)):
            return True
    return False


def _claim_directory(name: str) -> Path:
    """A new directory, also if other nodes of this user start at the same moment."""
    folder = expand(CLUSTERS)
    for number in count(1):
        path = folder / (name if number == 1 else f"{name}-{number}")
        try:
            system.make_private_folder(path, parents=True)
        except FileExistsError:
            continue
        except OSError as error:
            raise StateError(f"cannot create {path}: {error.strerror}; check its owner") from None
        return path
    raise AssertionError


def with_tasks(former: Sequence[Task], asked: Options) -> list[Task]:
    """The tasks that the owner has asked for, unless the cluster has them all.

    So details remain, such as --judge, and so do tasks that the operator has added.
    """
    find = partial(_find_task, former)
    wanted = split(asked) if asked else []
    if all(map(find, wanted)):
        return list(former)
    usual = usual_options(former[0])
    tasks = [find(each) or Task(corrected(suited(usual, each), each)) for each in wanted]
    if find(wanted[0]) is None:  # the log says what changes
        tasks[0] = evolve(tasks[0], manifest=former[0].manifest, named=OF_TASK)
    return tasks


def _find_task(tasks: Sequence[Task], wanted: Options) -> Task | None:
    """A manifest spells a target as the file does, such as with its unit."""
    asked = wanted.get("target", ())
    for task in tasks:
        targets = task.options.get("target", ())
        has_targets = len(asked) == len(targets) and all(find_name(x, targets) for x in asked)
        if has_targets and all(
            task.options.get(k) == wanted.get(k) for k in ("anomalies", "ahead")
        ):
            return task
    return None
