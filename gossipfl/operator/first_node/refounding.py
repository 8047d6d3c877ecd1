"""The new cluster of a device that has left one: it continues the former tasks and models."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from attrs import evolve, frozen

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import DEFINER, Definition, Draft, Header, prevailing
from gossipfl.cluster.manifest import Manifest, open_agreement
from gossipfl.cluster.privacy.terms import parse_privacy
from gossipfl.cluster.protection import Protection
from gossipfl.cluster.releases.release import open_release
from gossipfl.config import SOURCES, NodeConfig
from gossipfl.data.cells.words import find_name
from gossipfl.errors import DataError, StateError, TooFewRows, Untrusted
from gossipfl.node.model_loading import stored_shared
from gossipfl.operator.definitions.deriving import recovered_options
from gossipfl.operator.definitions.released_settings import changed_by
from gossipfl.operator.definitions.task_list import Task, leaves_out, tasks_of, used_columns
from gossipfl.operator.directory import Operator
from gossipfl.operator.places import find_directory
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.identity import encode_public
from gossipfl.runtime.state.definition import newest_definition
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.leaving import agreements_of, former_admission, former_agreements
from gossipfl.runtime.state.moving import FORMER, stored_admission
from gossipfl.runtime.state.protections import read_promise
from gossipfl.runtime.state.reading import load, open_newest
from gossipfl.sources.registry import open_source
from gossipfl.tasks.draft_options import (
    NAMED_COLUMNS,
    UNEQUAL,
    Options,
    for_members,
    given_only,
    left_out_by,
    name_of,
    split,
)

PROTECTIONS: Final = ("privacy", "secure_aggregation")


@frozen
class Continuation:
    """name: that of the device so far.  options: of the new cluster's draft.

    replaced: the settings of the former manifest that a release had changed.
    """

    name: str
    tasks: Sequence[Task]
    options: Options
    grows: bool | None
    replaced: Options

    def joined(self, cluster: str) -> Agreement:
        """The agreement for the join files. Only they can bring a start, or an app's model."""
        first = self.tasks[0].manifest
        if first is None or (isinstance(first, Manifest) and first.start is None):
            return Draft.of(cluster, for_members(self.options))
        return evolve(first, cluster=cluster)

    @property
    def to_store(self) -> list[Task]:
        """The tasks of the first definition, or those that wait for one. An app has none."""
        first = self.tasks[0].manifest
        return list(self.tasks) if first is None or isinstance(first, Manifest) else []


def find_continuation(home: Home, config: NodeConfig) -> Continuation | None:
    """None unless the device has left a cluster whose tasks suit these settings. It blocks."""
    admission = former_admission(home)
    has_source = any(getattr(config, key) is not None for key in SOURCES)
    if admission is None or not has_source or has_other_task(home, config):
        return None
    newest = newest_definition(Home(home.path / FORMER), admission)
    tasks = _former_tasks(home, admission, newest)
    if not tasks or (config.task_options and not _suits(config, tasks[0].manifest)):
        return None
    joined = open_agreement(admission)
    for name, value in config.model_options.items():
        began_so = name not in PROTECTIONS and has_option(joined, name, value)
        if not (began_so or has_option(former_agreements(home)[0], name, value)):
            return None
    if any(_reads(task.manifest, config.without) for task in tasks):
        return None
    tasks = [_leaving_out(task, config.without) for task in tasks]
    first = _with_start(home, tasks[0].manifest)
    replaced = {}
    if isinstance(first, Manifest) and (released := _released(home, admission, first)):
        replaced = {name: getattr(first.training, name) for name in released}
        first = evolve(first, training=evolve(first.training, **released))
    tasks[0] = evolve(tasks[0], manifest=first)
    key = home.device_key()
    options = {**tasks[0].options, **config.model_options}
    options |= {UNEQUAL: True, DEFINER: encode_public(key.public)}
    grows = newest.header.grows if newest else None
    return Continuation(admission.certificate_of(key).name, tasks, options, grows, replaced)


def _released(home: Home, admission: Admission, manifest: Manifest) -> Options:
    """The released settings with which the device has trained last."""
    path = Home(home.path / FORMER).database
    with suppress(StateError, Untrusted), open_newest(path) as db:
        if snapshot := load(db, path).kept.get("settings"):
            signed, _, has_failed, adopted, *_ = snapshot  # see `Rollout.snapshot`
            release = open_release(signed, admission.authority)
            is_adopted = adopted == release.number and not has_failed
            return changed_by(release, manifest, is_adopted=is_adopted)
    return {}


def has_other_task(home: Home, config: NodeConfig) -> bool:
    """Whether the device's cluster, or else its settings, has a task that the former one lacked."""
    former = [*map(_kind_of, task_options_of(former_agreements(home)))]
    admission = stored_admission(home.admission, home.device_key())
    if admission is not None:
        wanted = task_options_of(agreements_of(home, admission))[:1]
    else:
        wanted = [*split(config.task_options)] if config.task_options else []
    return any(_kind_of(each) not in former for each in wanted)


def has_option(agreement: Agreement, name: str, value: Any) -> bool:
    """Whether it is as this one of `NodeConfig.model_options` would make it."""
    if isinstance(agreement, Draft):
        return bool(agreement.options.get(name) == value)
    if name == "privacy":
        return agreement.protection.privacy == parse_privacy(value)
    if name == "scheme" and value == agreement.codec.partition("/")[2]:
        return True  # the name of an installed codec, without its package
    return bool(recovered_options(agreement).get(name) == value)


def _reads(manifest: Agreement | None, columns: Sequence[str]) -> bool:
    inputs = manifest.schema.row_columns if isinstance(manifest, Manifest) else ()
    return any(find_name(column, inputs) for column in columns)


def _leaving_out(task: Task, columns: Sequence[str]) -> Task:
    without = tuple(dict.fromkeys((*task.options.get("without", ()), *columns)))
    return evolve(task, options={**task.options, **left_out_by(without)})


def _kind_of(options: Options) -> tuple[str, bool]:
    return name_of(options).casefold(), bool(options.get("ahead"))


def task_options_of(agreements: Sequence[Agreement]) -> list[Options]:
    if agreements and isinstance(draft := agreements[0], Draft):
        return [*split(draft.options)]
    return [*map(recovered_options, agreements)]


def _former_tasks(home: Home, admission: Admission, newest: Definition | None) -> list[Task]:
    """With the operator's options if its directory is here, or else with those that are known."""
    agreements = former_agreements(home)
    if not agreements:
        return []
    joined = open_agreement(admission)
    chosen: dict[str, Options] = {}
    is_current = False
    if directory := find_directory(Home(home.path / FORMER), admission.authority):
        with suppress(StateError):
            operator = Operator(directory)
            chosen = {task.name: task.options for task in tasks_of(operator)}
            is_current = prevailing(operator.definition, newest) == operator.definition
    if isinstance(agreements[0], Draft):
        tasks = [Task(chosen.get(name_of(each), each)) for each in task_options_of(agreements)]
    else:
        tasks = [Task(_known_options(each, joined, chosen), each) for each in agreements]
    header = newest.header if newest else Header()
    if not is_current:
        limits = {NAMED_COLUMNS: header.leaves_out and used_columns(tasks), "states": header.states}
        tasks = [evolve(each, options={**each.options, **given_only(limits)}) for each in tasks]
    promised = read_promise(home, admission.authority) or joined.protection
    if any(promised.lost_in(each.protection) for each in agreements):
        # The device has refused this definition, which a thief of the key may have signed.
        options = _without_protection(task_options_of(agreements)[0])
        options[NAMED_COLUMNS] = leaves_out(tasks[0].options) and used_columns(tasks)
        options["without"] = tasks[0].options.get("without")
        return [Task(given_only(options) | _options_for(promised))]
    return tasks


def _known_options(agreement: Agreement, joined: Agreement, chosen: dict[str, Options]) -> Options:
    options = recovered_options(agreement)
    options.pop(NAMED_COLUMNS, None)
    if stored := chosen.get(agreement.task_name):  # a thief can sign other ones
        shows = stored.get("show_predictions") and options.get("show_predictions")
        options = _without_protection(stored) | _options_for(agreement.protection)
        return given_only({**options, "show_predictions": shows})
    drafted = split(joined.options) if isinstance(joined, Draft) else []
    first = next((each for each in drafted if _kind_of(each) == _kind_of(options)), {})
    return _without_protection(first) | options


def _options_for(protection: Protection) -> dict[str, Any]:
    privacy = protection.privacy.text or None
    return given_only({"privacy": privacy, "secure_aggregation": protection.secure_aggregation})


def _without_protection(options: Options) -> dict[str, Any]:
    """The newest manifest decides on these."""
    decided = *PROTECTIONS, "show_predictions"
    return {key: value for key, value in options.items() if key not in decided}


def _suits(config: NodeConfig, manifest: Agreement | None) -> bool:
    """Whether the first machine's file has the columns of the model. Other sources may have."""
    machine = next(iter(config.machines.values()))
    if not (isinstance(manifest, Manifest) and isinstance(machine.data, Path)):
        return True
    source = open_source(machine, manifest.schema)
    try:
        if source.single is not None:
            source.read(source.single)
    except DataError as error:
        return isinstance(error, TooFewRows)
    finally:
        source.close()
    return True


def _with_start(home: Home, manifest: Agreement | None) -> Agreement | None:
    """Members of a protected cluster begin with the same model, so its join files have it."""
    if isinstance(manifest, Manifest) and manifest.protection.measures:
        with suppress(StateError):
            model = stored_shared(Home(home.path / FORMER), manifest)
            return evolve(manifest, start=model.start())
    return manifest
