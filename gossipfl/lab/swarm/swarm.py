"""Many real nodes on one machine: a new cluster with one process per node."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

import trio

from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.common.files import write_private
from gossipfl.common.systems import IS_LINUX
from gossipfl.errors import StateError
from gossipfl.lab.simulation.private import shares_noise
from gossipfl.lab.swarm.evaluation import View, view_of
from gossipfl.lab.swarm.member import Member, NodeDied
from gossipfl.lab.swarm.network import LOOPBACK, Network
from gossipfl.microcontrollers.gateway.register import Register
from gossipfl.node.device import take_join_file
from gossipfl.operator.definitions.chips import protected_learners
from gossipfl.operator.directory import Operator
from gossipfl.operator.releases.grouping import plan_groups, release_groups
from gossipfl.operator.releases.publishing import release_course
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.weights_file import write_weights
from gossipfl.topologies.base import Topology
from gossipfl.topologies.links import both_ways
from gossipfl.topologies.members import members_for
from gossipfl.transports.fault_scripts.events import Clock
from gossipfl.transports.fault_scripts.script import Condition, FaultScript

START_TIMEOUT_S: Final = 120.0
# A node first completes the training that is running.
FINISH_TIMEOUT_S: Final = 600.0


class Swarm:
    """A cluster in a directory. Its nodes are admitted and ready to start.

    left_out: the error of each node whose app has failed at the start.
    """

    def __init__(
        self,
        directory: Path,
        manifest: Agreement,
        sources: Sequence[tuple[str, ...]],
        network: Network | None = None,
        names: Sequence[str] = (),
        group_size: int | None = None,
        is_temporary: bool = False,
    ) -> None:
        """Create the authority and admit all nodes.

        sources: for each node, the flags that define its data; see `from_files`.
        network: between the nodes; loopback by default.
        names: of the nodes. Default: node-0, node-1 and so on.
        group_size: for secure aggregation.
        is_temporary: whether the directory is deleted when the command ends.
        """
        self.directory = directory
        self.network = network or Network()
        self.manifest = manifest
        self._addresses: set[str] = set()
        self._group_size = group_size
        self._is_temporary = is_temporary
        self.seed: Member | None = None
        self.left_out: list[NodeDied] = []
        self.operator = Operator.create(directory / "cluster", manifest)
        names = names or [f"node-{number}" for number in range(len(sources))]
        self.members = [self.admit(*each) for each in zip(names, sources, strict=True)]

    def admit(self, name: str, flags: Sequence[str], role: str = "peer") -> Member:
        """A process with a state directory of its own, which is ready to start."""
        home = self.directory / name
        join_file = self.directory / f"{name}.join"
        write_private(join_file, self.operator.admit(name, Home(home).device_key().public, (role,)))
        take_join_file(home, join_file)
        write_weights(home, self.manifest)
        command = ("node",) if role == "peer" else (role,)
        arguments = ["--state", str(home), *flags]
        return Member(name, home, arguments, command=command, is_temporary=self._is_temporary)

    def prepare(self, script: FaultScript) -> None:
        """Prepare for a fault script before the start. Raises ConfigError if it is impossible
        here.
        """
        script.check(len(self.members))
        self.network.check(script)
        for event in script.of_kind(Clock):
            for number in event.nodes:
                self.members[number].own_clock = True

    def link_by_mdns(self, *, view: int) -> None:
        self._introduce()
        for member in self.members:
            member.arguments += ["--view", str(view), "--view-max", str(2 * view)]

    def link_by_peers(self, *, view: int, with_seed: bool = False, rule: str = "mean") -> None:
        """Give each node the addresses of the next two. It learns the others from them.

        with_seed: whether they exchange with a seed, which takes one more place in the network.
        rule: by which the seed combines their updates.
        """
        count = len(self.members)
        addresses = self.network.addresses(count + with_seed)
        for number, member in enumerate(self.members):
            member.arguments += ["--listen", addresses[number], "--no-mdns"]
            member.arguments += ["--view", str(view), "--view-max", str(2 * view)]
            for address in (*addresses[number + 1 : count][:2], *addresses[count:]):
                member.arguments += ["--peer", address]
            member.arguments += ["--prefer-seed"] if with_seed else []
        if with_seed:
            flags = "--listen", addresses[-1], "--no-mdns", "--rule", rule
            self.seed = self.admit("seed", flags, "seed")

    @property
    def _processes(self) -> list[Member]:
        return self.members if self.seed is None else [*self.members, self.seed]

    def link_by_named_topology(self, topology: str) -> None:
        """Let the nodes find each other by mDNS, and link according to the topology of this
        name.
        """
        self._introduce()
        for member in self.members:
            member.arguments += ["--topology", topology]

    def _introduce(self) -> None:
        """Only on Linux, mDNS is known to work on loopback. Elsewhere nodes get two addresses."""
        if IS_LINUX:
            for number, member in enumerate(self.members):
                member.arguments += self.network.options(number)
            return
        addresses = self.network.addresses(len(self.members))
        for number, member in enumerate(self.members):
            member.arguments += ["--listen", addresses[number], "--no-mdns"]
            for address in addresses[number + 1 :][:2]:
                member.arguments += ["--peer", address]

    def link_by_topology(self, topology: Topology) -> None:
        """Give the nodes exactly the links of a graph. They search for no others."""
        ids = members_for(topology, len(self.members))
        links = both_ways(topology.adjacency(ids, epoch=0))
        addresses = self.network.addresses(len(ids))
        self._addresses.update(addresses)
        for number, (member, near) in enumerate(zip(self.members, links, strict=True)):
            member.arguments += ["--listen", addresses[number]]
            member.arguments += ["--no-mdns", "--no-hints"]
            member.arguments += ["--view", str(len(near)), "--view-max", str(len(near))]
            # Only one end opens each link.
            for other in near:
                if other > number:
                    member.arguments += ["--peer", addresses[other]]

    @asynccontextmanager
    async def running(self, *extra: str) -> AsyncIterator[None]:
        """Run all nodes within the context, and stop them at its end.

        In a private cluster whose nodes share noise, this also starts a course. With secure
        aggregation, it forms the groups.
        """
        if self.manifest.has_groups:
            file = release_groups(self.operator, plan_groups(self.operator, self._group_size))
            for member in self.members:  # a fault can stop any one before it has read the file
                write_private(Home(member.home).groups, file)
        if shares_noise(self.manifest, len(protected_learners(self.operator))):
            file, _ = release_course(self.operator)
            write_private(Home(self.members[0].home).release, file)
        async with self.network.running():
            try:
                for member in self._processes:
                    await self.start(member, *extra)
                await self._wait_for_answers()
                yield
            finally:
                with trio.CancelScope(shield=True):
                    await self.stop()

    async def _wait_for_answers(self) -> None:
        """Wait until all nodes respond. Raises StateError after START_TIMEOUT_S."""
        for member in self._processes:
            with trio.move_on_after(START_TIMEOUT_S) as waiting:
                await self._wait_or_leave_out(member)
            if waiting.cancelled_caught:
                raise StateError(
                    f"{member.name} has not answered for {START_TIMEOUT_S:.0f} s: too many nodes "
                    f"for this machine? ({member.where_to_look})"
                )

    async def _wait_or_leave_out(self, member: Member) -> None:
        """Many apps raise an error for no rows or one class. It ends the run only if all do."""
        try:
            await member.wait_for_answer()
        except NodeDied as error:
            if not isinstance(self.manifest, ForeignManifest) or member is self.seed:
                raise
            member.condition = Condition.DOWN
            self.left_out.append(error)
            if len(self.left_out) == len(self.members):
                raise self.left_out[0] from None

    async def start(self, member: Member, *extra: str) -> None:
        """Start one node, or start it again."""
        await member.start(self.network.enter(self._processes.index(member)), *extra)

    async def stop(self) -> None:
        """Send SIGTERM to all nodes, and SIGKILL to those that do not end."""
        async with trio.open_nursery() as nursery:
            for member in self._processes:
                nursery.start_soon(member.stop)

    async def finish(self) -> list[str]:
        """Let the nodes of an app end their rounds, and evaluate the models that they will store.

        Returns a line for each node that could not. Raises NodeDied.
        """
        waiting = [x for x in self.members if x.can_answer]
        failures = []
        with trio.move_on_after(FINISH_TIMEOUT_S):
            while waiting:
                for member in list(waiting):
                    try:
                        answer = await member.ask("finish")
                    except StateError:
                        raise member.died() from None
                    if answer["finished"]:
                        waiting.remove(member)
                        if answer["failure"]:
                            failures.append(f"{member.name} has no score: {answer['failure']}")
                await trio.sleep(0.1)
        return [*failures, *(f"{x.name} has the score of an earlier round" for x in waiting)]

    async def views(self) -> list[View]:
        """The state of all running nodes. Raises NodeDied if one has ended by itself."""
        found = [await self.view(member) for member in self.members if member.can_answer]
        return [view for view in found if view is not None]

    def addresses(self) -> list[str]:
        """The addresses on which the nodes accept links."""
        return sorted(self._addresses)

    async def view(self, member: Member) -> View | None:
        """The state of one node; None if a fault has stopped it meanwhile."""
        # Only its nodes can evaluate an app. To encode its whole model would delay their rounds.
        query = "sample" if isinstance(self.manifest, ForeignManifest) else "model"
        try:
            status = await member.ask("status")
            model = await member.ask(query)
        except StateError:
            if member.can_answer:
                raise member.died() from None
            return None
        view = view_of(status, model)
        self._addresses.add(view.status.address)
        return view


def from_files(data: Sequence[Path]) -> list[tuple[str, ...]]:
    """The sources of nodes that each have a data file."""
    return [("--data", str(path)) for path in data]


def enrol_devices(swarm: Swarm, names: Sequence[str], *flags: str) -> tuple[Member, dict[str, str]]:
    """A gateway that is ready to start, and the code of each device.

    flags: of `gossipfl gateway run`, at least those of its connections to devices.
    """
    home = swarm.directory / "gateway"
    register = Register(home)
    codes = {}
    for name in names:
        place, codes[name] = register.enrol(name)
        join_file = swarm.directory / f"{name}.join"
        key = place.home.device_key().public
        write_private(join_file, swarm.operator.admit(name, key, ("peer",)))
        register.admit(join_file, any_size=True)
    arguments = ["--state", str(home), "--listen", f"{LOOPBACK}:0", "--interface", LOOPBACK]
    return Member("gateway", home, [*arguments, *flags], command=("gateway", "run")), codes
