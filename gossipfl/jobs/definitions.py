"""The newest definition that a device holds. It outlives the agents of the device."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, Final

import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Definition, Draft, is_growing, open_definition, without_model
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.protection import Protection
from gossipfl.errors import GossipFLError, StateError, Untrusted
from gossipfl.fleet.states import RECORDING, UNFIT, UNFIT_ADVICE, State
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.state.definition import first_agreement, further_manifests
from gossipfl.tasks.registry import task_of

# A device cannot know whether a definition exists until it has reached a member.
AWAITS: Final = (
    "It records, and gets the shared model from its neighbours. If the cluster has none yet, the "
    "operator defines it with `gossipfl cluster define`."
)
AWAITS_FIRST: Final = (
    "It gets the shared model from the cluster's first device, whose `gossipfl status` says when."
)
CONSENT: Final = (
    "Only this device's owner can accept less protection: {how}, or let the operator restore it"
)
OTHERS_RUN: Final = "Its other tasks continue. Correct this, or let the operator drop the task."


class Definitions:
    """Verifies and stores definitions.

    joined: the agreement in the join file.
    promised: the protection that the device's rows have had. None if it has no rows.
    changed: set, and then replaced, when there is a newer definition.
    obstacle: why the device cannot run the first task of the newest one, or "".
    obstacles: the same for each further task that it cannot run, by its name.
    waiting: what the owner is told while there is none, instead of the usual sentence.
    lacks_rows: whether this device would define a private model, but has too few rows for that.
    is_alone: whether the device is known to be the only one that has been admitted.
    is_left_out_here: whether the cluster is known to leave out only what this device's owner does.
    requests: on the node that extends the definitions, the sealed additions that the newest one
        lacks, by the public key of their device.  requested: like `changed`, for a new request.
    releases: the newest signed one of each subject, and whether it is adopted, for a directory with
        the key.  released: like `changed`, for these.
    """

    def __init__(
        self,
        joined: Agreement,
        authority: bytes,
        stored: Definition | None,
        *,
        keep: Callable[[bytes], Awaitable[Any]],
        observer: Observer,
        how_to_consent: str = "use --allow-downgrade",
    ) -> None:
        """keep: stores a signed definition so that it survives a power cut; raises StateError."""
        self.joined = joined
        self.newest = stored
        self.promised: Protection | None = None
        self.how_to_consent = how_to_consent
        self.draft = joined if isinstance(joined, Draft) else None
        self.obstacles: dict[str, str] = {}
        self.changed = trio.Event()
        self.refused = trio.Event()  # once the disk has refused a definition
        self.weights_arrived = trio.Event()  # once a large app has fetched its first weights
        self.obstacle = self.waiting = ""
        self.lacks_rows = False
        self.is_alone = False
        self.is_left_out_here = False
        self.requests: dict[bytes, bytes] = {}
        self.own_texts: tuple[str, ...] = ()  # the plain forms of those in its own request
        self.requested = trio.Event()
        # On the device that defines a model from its lessons: the number at which it does.
        self.lessons_due: int | None = None
        self.releases: dict[int, tuple[bytes, bool]] = {}
        self.released = trio.Event()
        self._authority = authority
        self._keep = keep
        self._observer = observer
        self._unsaved: Definition | None = None
        self._decoded: tuple[Definition | None, Agreement] | None = None
        self._lock = trio.Lock()

    @property
    def number(self) -> int:
        """That of the newest definition, or 0."""
        return 0 if self.newest is None else self.newest.number

    @property
    def ordinal(self) -> int:
        """The same for people."""
        return 0 if self.newest is None else self.newest.ordinal

    @property
    def terms(self) -> str:
        """What an owner accepts with --allow-downgrade. The manifest has the protection."""
        return f"{self._authority.hex()} {self.number} {self.manifest_id.hex()}"

    @property
    def grows(self) -> bool:
        return is_growing(self.joined, self.newest)

    @property
    def may_add_columns(self) -> bool:
        """Whether the operator is known to have left out no column that this device still reads."""
        if self.newest is None:  # a file has given the columns of the join file
            return False
        return self.is_left_out_here or not self.newest.header.leaves_out

    @property
    def manifest_id(self) -> bytes:
        """The id of the first task's agreement, also if the device cannot use it."""
        return self.newest.manifest_id if self.newest else self.joined.id

    @property
    def further(self) -> dict[str, bytes]:
        """The encoded manifests of the tasks after the first one, by their names."""
        newest = self.newest
        return {} if newest is None else dict(zip(newest.names[1:], newest.bodies[1:], strict=True))

    def agreement(self) -> Agreement:
        """That of the first task. Raises Untrusted if it needs a newer version."""
        return self._first_of(self.newest)

    def _first_of(self, definition: Definition | None) -> Agreement:
        """Keeps the last result, because a start alone asks for it nine times."""
        decoded = self._decoded
        if decoded is None or decoded[0] is not definition:
            decoded = definition, first_agreement(self.joined, definition)
            self._decoded = decoded
        return decoded[1]

    def accepted(self, definition: Definition | None) -> Agreement:
        """The first task of a definition, or without one the agreement in the join file.

        Raises Untrusted if it needs a newer version, or protects the rows less than so far.
        """
        agreement = self._first_of(definition)
        if self.promised and (lost := self.promised.lost_in(agreement.protection)):
            raise Untrusted(f"it has {lost}. {CONSENT.format(how=self.how_to_consent)}")
        return agreement

    def update_promise(self, *, may_weaken: bool = False) -> None:
        """Hold later definitions to the protection of the newest one, unless that is weaker."""
        with suppress(Untrusted):
            if self.promised:
                agreement = self.agreement() if may_weaken else self.accepted(self.newest)
                self.promised = agreement.protection

    @property
    def shows_predictions(self) -> bool:
        """The operator's newest choice, also if the device cannot run that definition."""
        try:
            agreement = self.accepted(self.newest)
        except Untrusted:
            return False
        if isinstance(agreement, Draft):
            return bool(agreement.options.get("show_predictions"))
        return isinstance(agreement, Manifest) and agreement.show_predictions

    @property
    def without_model(self) -> Draft:
        """The agreement of the device while it cannot use the first task."""
        return without_model(self.joined, self.promised or self.joined.protection)

    @property
    def starting(self) -> Agreement:
        """The agreement that a device has to be able to run in order to start."""
        is_joined = self.manifest_id == self.joined.id
        is_kept = self.promised in (None, self.joined.protection)
        return self.joined if is_joined and is_kept and not self.grows else self.without_model

    def manifests(self) -> tuple[Manifest, ...]:
        """Those of all tasks that this version can read."""
        first = None
        with suppress(Untrusted):
            first = self.agreement()
        found = first, *further_manifests(self.newest).values()
        return tuple(each for each in found if isinstance(each, Manifest))

    @property
    def definer(self) -> bytes | None:
        """See `Draft.definer`."""
        return None if self.draft is None else self.draft.definer

    def note_request(self, author: bytes, sealed: bytes) -> None:
        self.requests[author] = sealed
        self.wake()

    def wake(self) -> None:
        """There is a request, or something that can lead to one or to a definition."""
        self.requested.set()
        self.requested = trio.Event()

    def targets(self) -> list[tuple[str, ...]]:
        """Those of each task that lessons can teach, also before it has a model."""
        if self.newest is None and self.draft is not None:
            options = self.draft.options
            is_taught = options.get("target") and not options.keys() & {"ahead", "horizon"}
            return [tuple(options["target"])] if is_taught else []
        schemas = (each.schema for each in self.manifests())
        supervised = (each for each in schemas if task_of(each).is_supervised)
        return [x.target for x in supervised if not (x.has_measured_target or x.windowing.horizon)]

    def note_lessons(self, count: int) -> None:
        """A machine has this many now."""
        if self.lessons_due is not None and count >= self.lessons_due:
            self.wake()

    def note_release(self, subject: int, signed: bytes, *, is_adopted: bool) -> None:
        self.releases[subject] = signed, is_adopted
        self.released.set()
        self.released = trio.Event()

    def give_up(self, task: str, error: GossipFLError, observer: Observer) -> None:
        """Note and report why a further task cannot run."""
        self.obstacles[task] = str(error)
        observer.emit("task.unusable", task=task, reason=str(error))

    @property
    def problems(self) -> list[State]:
        """`obstacles`, as only the device itself may show them."""
        return [_unfit(*each) for each in list(self.obstacles.items())]

    @property
    def next_step(self) -> str:
        """What happens next, for the owner of a device without a model."""
        if self.newest is not None:
            return "" if self.obstacle else "It has its columns, and prepares the model."
        return self.waiting or (AWAITS_FIRST if self.definer else AWAITS)

    def explain(self, state: State) -> State:
        """The state with what only the device itself may show."""
        if state is RECORDING:
            return State(state.condition, advice=self.next_step)
        if state is UNFIT and self.newest is not None and self.further:
            return _unfit(self.newest.names[0], self.obstacle)
        if state is UNFIT:
            problem = f"It cannot use definition {self.ordinal}: {self.obstacle.rstrip('.')}."
            return State(state.condition, problem, UNFIT_ADVICE)
        return state

    async def adopt(self, signed: bytes) -> None:
        """Adopt a definition if it is newer. Raises Untrusted unless the authority signed it."""
        await self._store(open_definition(signed, self._authority))

    async def take(self, signed: bytes) -> None:
        """Adopt a definition from the operator. Raises Untrusted also if it is outdated."""
        given = open_definition(signed, self._authority)
        if self.newest is not None and given.edition < self.newest.edition:
            raise Untrusted(
                f"this is definition {given.ordinal}, but the device has definition {self.ordinal}"
            )
        await self._store(given)

    async def store_again(self) -> None:
        """Adopt a definition that the disk has refused, if there is one."""
        if self._unsaved is not None:
            await self._store(self._unsaved)

    async def _store(self, given: Definition) -> None:
        """The disk comes first: after a restart, the stored model has to match the definition."""
        async with self._lock:
            if self.newest is not None and given.edition <= self.newest.edition:
                return
            try:
                await self._keep(given.signed)
            except StateError as error:
                if self._unsaved is None or self._unsaved.edition < given.edition:
                    self._unsaved = given
                    self.refused.set()
                    self._observer.emit("state.write_failed", error=str(error))
                return
            self.newest = given
            self.requests.clear()
            self._observer.emit("definition.adopted", number=given.ordinal)
            self.changed.set()
            self.changed = trio.Event()


def _unfit(task: str, obstacle: str) -> State:
    problem = f"It cannot run the task {task}: {obstacle.rstrip('.')}."
    return State(UNFIT.condition, problem, OTHERS_RUN)
