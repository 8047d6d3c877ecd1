"""Lets the nodes of a gateway follow the definitions of their cluster.

A node is opened again for each new first task. While no chip can train that task, the node runs
without a model, so that it gets the next definition.
"""

from typing import Final

import trio

from gossipfl.jobs.defined import PASS_ON_S, RETRY_S
from gossipfl.jobs.definitions import Definitions
from gossipfl.microcontrollers.gateway.learner import DeviceLearner
from gossipfl.microcontrollers.gateway.service import DEVICE
from gossipfl.node.agent import Agent
from gossipfl.node.device import Device
from gossipfl.protocol.gossip.scheme import Scheme
from gossipfl.transports.address import format_address, parse_address

NO_MODEL: Final = "the cluster has no model yet, or no member has sent it"


def make_agent(device: Device) -> Agent:
    """It has a link for a chip also without one, because that tells others what it serves."""
    learner = device.job.learner
    scheme: Scheme = device.manifest.make_scheme()
    if isinstance(learner, DeviceLearner):
        scheme = learner.plan.replayed()
    return device.make_agent({DEVICE: scheme})


def bound_address(agent: Agent) -> str:
    """Where the next node should listen. Peers know this port, also if the system has chosen it."""
    host, _ = parse_address(agent.context.config.listen)
    return format_address(host, agent.peers.handshakes.port)


def obstacle_of(device: Device) -> str:
    """Why the node has no model for chips, or ""."""
    return "" if device.job.has_model else device.definitions.obstacle or NO_MODEL


async def wait_for_other_model(definitions: Definitions, present: bytes) -> None:
    """Returns when the first task is no longer the one with this id."""
    while definitions.manifest_id == present:
        with trio.move_on_after(RETRY_S):
            await definitions.changed.wait()
        await definitions.store_again()
    await trio.sleep(PASS_ON_S)
