"""A node beside the signing key puts new devices into new groups. It never changes a group."""

import math
from contextlib import suppress
from typing import Final

import trio

from gossipfl.cluster.groups import Group
from gossipfl.errors import GossipFLError
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.operator.directory import PEER, Operator
from gossipfl.operator.invitations.book import Book
from gossipfl.operator.releases import grouping
from gossipfl.operator.releases.arranging import new_groups
from gossipfl.protocol.wire.groups import SIZE_MIN

# Groups are hard to change. So they form only after this many intervals without a further device,
# within these limits in seconds. Until then, the operator can choose them.
QUIET_INTERVALS: Final = 12
QUIET_MIN_S: Final = 20.0
QUIET_MAX_S: Final = 60.0
# The same while an invitation is open, or an admitted device does not run.
EXPECTING_S: Final = 600.0


class GroupForming:
    def __init__(self, operator: Operator, device: Device) -> None:
        self._operator = operator
        self._device = device
        quiet_s = QUIET_INTERVALS * device.config.usual_interval_s
        self._quiet_s = min(max(quiet_s, QUIET_MIN_S), QUIET_MAX_S)
        self._present: Group = ()
        self._since_s = 0.0

    async def look(self) -> float:
        """Form the groups that are due. Returns the seconds after which more can be, or inf."""
        agent = self._device.agent
        if agent is None or not agent.context.job.has_model:  # `cluster define` forms these groups
            return self._quiet_s
        if not agent.context.agreement.has_groups:
            return math.inf
        with suppress(GossipFLError):  # a command has signed first, or the disk refuses
            await self._spread(agent)
            return await self._form(agent)
        return self._quiet_s

    async def _form(self, agent: Agent) -> float:
        run = self._device.run_blocking
        status = agent.context.progress.group
        newcomers: Group = await run(grouping.find_newcomers, self._operator)
        if len(newcomers) < SIZE_MIN:
            return math.inf
        running = _running_keys(agent)
        present = tuple(member for member in newcomers if member[1] in running)
        if not set(present) <= set(self._present):
            self._since_s = trio.current_time()
        self._present = present
        expects_more = present != newcomers or await run(self._is_inviting)
        due_s = self._since_s + (EXPECTING_S if expects_more else self._quiet_s)
        if due_s > trio.current_time():
            return min(self._quiet_s, due_s - trio.current_time())
        if groups := new_groups(present, status.unlabelled if status else ()):
            await run(grouping.add_groups, self._operator, groups)
            await self._spread(agent)
        return self._quiet_s

    def _is_inviting(self) -> bool:
        invitations = Book(self._operator, self._device.clock).current()
        return any(issued.end is None and PEER in issued.roles for issued in invitations)

    async def _spread(self, agent: Agent) -> None:
        """The node can have stopped after it has signed."""
        track = agent.releases.groups
        assert track is not None
        file = await self._device.run_blocking(grouping.added_after, self._operator, track.number)
        if file is not None and agent is self._device.agent:
            await agent.take_release(file)


def _running_keys(agent: Agent) -> set[bytes]:
    living = (member.record for member in agent.peers.overlay.members if member.obituary is None)
    return {agent.context.own_key, *(record.certificate.public_key for record in living)}
