"""Answers the requests of members for classes and columns, within an allowance for each."""

import json
import math
from collections.abc import Iterator, Sequence, Set
from contextlib import suppress
from typing import Final

import trio
from attrs import evolve

from gossipfl.cluster.additions import Additions, Ratios, open_additions
from gossipfl.cluster.draft import Definition, Step, prevailing
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.releases.release import open_release
from gossipfl.common.files import read_present, write_private
from gossipfl.common.listing import first_names
from gossipfl.common.vocabulary.names import without_unit
from gossipfl.data.cells.words import find_name
from gossipfl.data.preprocessing.labels import label_key
from gossipfl.data.quality.sizes import lanes_of
from gossipfl.data.transforms.statistics import MomentSet
from gossipfl.errors import ConfigError, DataError, RemoteProtocolError, StateError
from gossipfl.node.device import Device
from gossipfl.operator.definitions.changes import changes
from gossipfl.operator.definitions.chips import note_served_chips, outdated_chips
from gossipfl.operator.definitions.history_votes import can_all_follow, follow_votes
from gossipfl.operator.definitions.released_settings import describe_losses, note_adoption
from gossipfl.operator.definitions.task_list import Task, define, extended, schemas_of, tasks_of
from gossipfl.operator.directory import Operator
from gossipfl.operator.ledger import Member
from gossipfl.operator.places import NODES, cluster_flag
from gossipfl.protocol.wire.releases import SETTINGS
from gossipfl.runtime.environment import RunBlocking
from gossipfl.runtime.state.home import Home

# File in the cluster's directory with the definitions and names that each device has caused.
SPENT: Final = "additions.json"
SPENT_BYTES_MAX: Final = 1_000_000
# The allowance of one device: definitions, and classes and columns in all of them.
DEFINITIONS_MAX: Final = 12
NAMES_MAX: Final = 128
# Seconds after a device's first definition. Each further one doubles them.
PAUSE_S: Final = 10.0
# Seconds between two looks at a request that waits for chips.
DEFERRED_S: Final = 60.0
# Columns and changes that the log names.
NAMED_MAX: Final = 12
UNINFORMED: Final = (
    "the key is from a backup, and no other member is in reach. They are added when one is back, "
    "or when all others are revoked"
)
# For each definition of a series: the seconds without a further device for which it waits.
CALM_S: Final = (0.0, 2.0, 8.0, 32.0)
# A request begins a new series if the last definition is this old.
SERIES_S: Final = 60.0
WAIT_MAX_S: Final = 120.0


class Collecting:
    """Decides how long requests wait for further ones, since each definition restarts all nodes.

    A lone request is due at once. Those of a crowd are due when no more arrive.
    """

    def __init__(self) -> None:
        self._askers: Set[int] = frozenset()
        self._place = 0
        self._defined_s = -math.inf
        self._first_s = -math.inf
        self._latest_s = -math.inf

    @property
    def due_s(self) -> float:
        return min(self._latest_s + CALM_S[self._place], self._first_s + WAIT_MAX_S)

    def note_askers(self, askers: Set[int], now_s: float) -> None:
        """askers: the serial numbers of all devices that have an open request."""
        if askers and not self._askers:
            self._first_s = now_s
            if now_s - self._defined_s >= SERIES_S:
                self._place = 0
        if askers - self._askers:
            self._latest_s = now_s
        self._askers = askers

    def note_definition(self, now_s: float) -> None:
        """It ends all requests."""
        self._askers = frozenset()
        self._defined_s = now_s
        self._place = min(self._place + 1, len(CALM_S) - 1)


class Growth:
    """Runs on each node that has the cluster's signing key."""

    def __init__(self, operator: Operator, device: Device, run: RunBlocking) -> None:
        self._operator = operator
        self._device = device
        self._run = run
        self._next_s: dict[int, float] = {}
        self._refused: dict[int, str] = {}
        self._collecting = Collecting()
        self._reports: dict[str, Ratios] = {}
        self._reported_for = 0

    @property
    def wait_s(self) -> float:
        """Seconds until collected requests are due, or infinity."""
        wait_s = self._collecting.due_s - trio.current_time()
        return wait_s if wait_s > 0 else math.inf

    def classes(self) -> list[str]:
        """The labels of all requests, for the first definition."""
        requests = (additions.classes for _, additions in self._requests())
        labels = (label for classes in requests for own in classes.values() for label in own)
        return [*{label_key(label): label for label in labels}.values()][:NAMES_MAX]

    async def extend(self) -> None:
        """Sign one definition for all requests that are due. Raises ConfigError or StateError."""
        now_s = trio.current_time()
        if not self._device.definitions.grows:
            return
        note_served_chips(self._operator, self._device)
        if await self.add_history():
            return
        requests = [*self._requests()]
        self._collecting.note_askers({member.serial for member, _ in requests}, now_s)
        due = [x for x in requests if now_s >= self._next_s.get(x[0].serial, -math.inf)]
        if not due or now_s < self._collecting.due_s:
            return
        if self._may_be_behind():
            for member, _ in due:
                self._refuse(member, UNINFORMED)
            return
        pending = self._device.definitions.requests
        keys = [bytes.fromhex(member.public_key) for member, _ in due]
        taken = {key: pending.pop(key) for key in keys}
        try:
            # Several nodes on one computer must not answer the same request.
            with Home(self._operator.path / NODES).locked():
                deferred = await self._answer(due, now_s)
        except StateError:  # a command or another node can hold the lock
            pending.update(taken | pending)
            raise
        for key in deferred:
            pending.setdefault(key, taken[key])

    async def add_history(self) -> bool:
        """Returns whether the devices' reports have led to a definition. See `extend`."""
        self._take_reports()
        if not self._reports:
            return False
        operator = self._operator
        agent = self._device.agent
        reports = {x.public_key: self._reports.get(x.public_key, {}) for x in operator.learners}
        if not (agent and can_all_follow(operator, agent, self._reports)):
            return False
        with Home(operator.path / NODES).locked():
            former = await self._read_tasks()
            tasks = [await self._run(follow_votes, each, reports) for each in former]
            if tasks == former or not self._is_current or tasks_of(operator) != former:
                return False
            await self._sign(former, tasks, self._read_spent(), operator.learners)
        return True

    def _take_reports(self) -> None:
        """A mere report counts against no allowance, and delays no request."""
        definitions = self._device.definitions
        if self._reported_for != definitions.number:
            self._reported_for = definitions.number
            self._reports = {}
        for member, additions in [*self._requests(with_seeds=True)]:
            if additions.history is not None:
                self._reports[member.public_key] = additions.history
                if not additions.names:
                    del definitions.requests[bytes.fromhex(member.public_key)]

    @property
    def _is_current(self) -> bool:
        """Whether the directory has the node's newest definition. It follows within seconds."""
        signed = self._operator.definition
        return prevailing(signed, self._device.definitions.newest) == signed

    async def _read_tasks(self) -> list[Task]:
        # The directory follows the node with a delay, and can lack a recent adoption of settings.
        if (known := self._device.definitions.releases.get(SETTINGS)) is not None:
            await self._run(_note_adoption, self._operator, *known)
        return tasks_of(self._operator)

    def _may_be_behind(self) -> bool:
        """Whether the key is restored, and only members out of reach know what came later."""
        agent = self._device.agent
        if not self._operator.ledger.numbers_from or (agent and any(agent.peers.mesh)):
            return False
        # The first device is usually dead, but not always revoked.
        own = self._device.key.public, self._device.definitions.definer
        return any(bytes.fromhex(each.public_key) not in own for each in self._operator.devices)

    async def _answer(self, due: Sequence[tuple[Member, Additions]], now_s: float) -> list[bytes]:
        """Returns the keys of the members whose requests have to wait, such as for chips."""
        deferred = []
        usual = await self._usual_readings() if any(x.columns or x.lacking for _, x in due) else {}
        spent = self._read_spent()
        command = f"gossipfl cluster define{cluster_flag(self._operator.path)}"
        tasks = former = await self._read_tasks()
        for member, additions in due:
            count, names = spent.get(member.serial, (0, 0))
            self._next_s[member.serial] = now_s + PAUSE_S
            try:
                more = await self._run(extended, tasks, additions, usual)
            except (ConfigError, DataError) as error:
                self._refuse(member, str(error))
                continue
            if more == tasks:
                continue
            names += count_names(more) - count_names(tasks)
            if count >= DEFINITIONS_MAX or names > NAMES_MAX:
                self._refuse(member, f"it has asked for too many. Check them with `{command}`")
                continue
            if chips := outdated_chips(self._operator, former[0].manifest, more[0].manifest):
                names_of_chips = first_names(chips, NAMED_MAX)
                reason = f"{names_of_chips} would need new firmware. Add them with `{command}`"
                self._refuse(member, reason)
                deferred.append(bytes.fromhex(member.public_key))
                self._next_s[member.serial] = now_s + DEFERRED_S
                continue
            tasks = more
            spent[member.serial] = count + 1, names
            self._next_s[member.serial] = now_s + PAUSE_S * 2**count
        # After a definition by the operator, the devices ask again.
        is_current = self._is_current
        if tasks != former and is_current and tasks_of(self._operator) == former:
            await self._sign(former, tasks, spent, [member for member, _ in due])
            return []
        if not is_current:
            return [bytes.fromhex(member.public_key) for member, _ in due]
        return deferred

    async def _sign(
        self,
        former: Sequence[Task],
        tasks: Sequence[Task],
        spent: dict[int, tuple[int, int]],
        members: Sequence[Member],
    ) -> None:
        newest = await define_by_itself(self._operator, self._device, tasks, self._run)
        self._collecting.note_definition(trio.current_time())
        await self._run(write_private, self._operator.path / SPENT, json.dumps(spent).encode())
        news: list[str] = []
        for old, new in zip(former, tasks, strict=True):
            if isinstance(old.manifest, Manifest) and isinstance(new.manifest, Manifest):
                news += changes(self._readable(old.manifest), self._readable(new.manifest))
        self._device.observer.emit(
            "definition.made",
            number=newest.ordinal,
            columns=name_columns(tasks),
            changes="; ".join([*dict.fromkeys(news)][:NAMED_MAX]),
            devices=first_names([each.name for each in members], NAMED_MAX),
        )
        await self._device.definitions.adopt(newest.signed)

    def _readable(self, manifest: Manifest) -> Manifest:
        """With the texts that this device has asked for, instead of their opaque names."""
        return evolve(manifest, schema=manifest.schema.readable(self._device.definitions.own_texts))

    def _requests(self, *, with_seeds: bool = False) -> Iterator[tuple[Member, Additions]]:
        """Those of the devices that learn, and are not revoked."""
        requests = self._device.definitions.requests
        if not requests:
            return
        for member in self._operator.devices if with_seeds else self._operator.learners:
            if sealed := requests.get(bytes.fromhex(member.public_key)):
                try:
                    yield member, open_additions(sealed, self._operator.box_key)
                except RemoteProtocolError as error:
                    self._refuse(member, f"it {error}")

    async def _usual_readings(self) -> dict[str, float]:
        """The mean of each input in the cluster, or else its middle on this device."""
        usual: dict[str, float] = await self._run(_stored_means, self._device)
        for job in self._device.agent.jobs if self._device.agent else ():
            if job.context.job.manifest is not None:
                usual |= _means(job.context.job.manifest, job.sharing.moments)
        if self._device.offering is None:
            return usual
        outline = await self._device.offering.outline(self._run)
        machines = reversed([outline, *outline.machines.values()])
        columns = (x for machine in machines for x in machine.columns if x.form != "empty")
        own = {each.name: sum(each.bounds) / 2 for each in columns}
        # The statistics are in the cluster's units, and those of a device may not be.
        return {name: x for name, x in own.items() if not find_name(name, usual)} | usual

    def _read_spent(self) -> dict[int, tuple[int, int]]:
        path = self._operator.path / SPENT
        try:
            stored = json.loads(read_present(path, SPENT_BYTES_MAX) or "{}")
            return {int(key): (int(count), int(names)) for key, (count, names) in stored.items()}
        except ValueError, TypeError, AttributeError:
            raise StateError(f"{path} is damaged: delete it") from None

    def _refuse(self, member: Member, reason: str) -> None:
        if self._refused.get(member.serial) != reason:
            self._refused[member.serial] = reason
            warning = f"the classes and columns of {member.name} are not added: {reason}"
            self._device.observer.emit("data.warning", warning=warning)


async def define_by_itself(
    operator: Operator, device: Device, tasks: Sequence[Task], run: RunBlocking
) -> Definition:
    """No owner reads a plan, so the log says which of their releases ends."""
    losses = [*describe_losses(operator, tasks[0].manifest)]
    newest: Definition = await run(define, operator, tasks, Step.AUTOMATIC)
    for warning in losses:
        device.observer.emit("data.warning", warning=warning)
    return newest


def _note_adoption(operator: Operator, signed: bytes, is_adopted: bool) -> None:
    release = open_release(signed, operator.authority.public)
    with operator.locked():
        note_adoption(operator, release, is_adopted=is_adopted)


def _means(manifest: Manifest, moments: MomentSet) -> dict[str, float]:
    if not moments.entries():
        return {}
    means = moments.scale().mean
    return {x.name: float(means[x.place]) for x in lanes_of(manifest.schema, manifest.groups)}


def _stored_means(device: Device) -> dict[str, float]:
    """The stored model stays while the device cannot use it, as after the loss of a column."""
    manifest = next(iter(device.definitions.manifests()), None)
    stored = device.saved.model or device.saved.carried
    if manifest is None or stored is None or not device.definitions.obstacle:
        return {}
    moments = MomentSet(manifest.groups)
    with suppress(RemoteProtocolError):  # of another definition
        for entry in stored.moments:
            moments.add(moments.decode(entry))
    return _means(manifest, moments)


def name_columns(tasks: Sequence[Task]) -> str:
    """The first inputs of these tasks, for the log."""
    schemas = schemas_of(tasks)
    names = dict.fromkeys(without_unit(name) for each in schemas for name in each.row_columns)
    return first_names([*names], NAMED_MAX)


def count_names(tasks: Sequence[Task]) -> int:
    """The number of different classes, inputs and texts."""
    schemas = schemas_of(tasks)
    columns = {name for each in schemas for name in each.row_columns}
    rules = (pair for each in schemas for pair in each.named_rules.items())
    texts = {(name, text) for name, rule in rules for text in rule.values}
    return len(columns) + len(texts) + sum(len(each.classes) for each in schemas)
