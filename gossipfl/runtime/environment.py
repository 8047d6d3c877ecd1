"""What differs between a device and its simulation."""

import os
from collections.abc import Awaitable, Callable, Collection, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import trio
from attrs import Factory, frozen

from gossipfl.cluster.privacy.noise import RandomBytes
from gossipfl.common.conditions.values import DeviceValues
from gossipfl.runtime.clock import NodeStart
from gossipfl.runtime.conditions.device import DeviceSensors
from gossipfl.runtime.lasting_work import LastingWork
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.own_knocks import OwnKnocks
from gossipfl.transports.base import Link, Transport
from gossipfl.transports.discovery import Discovery
from gossipfl.transports.interfaces import Interface

# Runs a function outside of the event loop, and completes it even if the caller is cancelled.
RunBlocking = Callable[..., Awaitable[Any]]
# Measures the device: the names of the values, and the Unix time. It blocks.
ReadDevice = Callable[[Collection[str], float], DeviceValues]


@frozen(kw_only=True)
class Environment:
    """All connections of an agent to the world outside of it.

    run_blocking: runs a function outside of the event loop, and completes it even if the caller is
        cancelled. Under virtual time it runs the function directly.
    wall_clock: Unix time in seconds. The clocks of all nodes agree roughly.
    processor_clock: processor seconds that this process has used. Virtual time uses none.
    interfaces: the present network interfaces of this device.
    random_bytes: for the noise of private steps, which no other node may be able to predict.
    read_device: measures what the conditions of `--train-when` need.
    moved: returns when the interfaces may have changed, at the latest after the given seconds.
    watches_files: whether to ask the system for the changes of files; see `FileWatch`.
    earlier_requests: for each store of lessons, the time of its last request before the node's
        start. It outlives the agent.
    answer_knock: serves the link of an invited device, after its first frame.
    own_knocks: those that `answer_knock` knows.
    start: that of the node. It outlives the agent.
    inviter_address: of the node that has admitted this device by an invitation.
    lasting_work: runs the tasks that outlive the agent. None if no agent can follow this one.
    """

    transport: Transport
    discovery: Discovery | None
    run_blocking: RunBlocking
    observer: Observer
    rng: np.random.Generator
    wall_clock: Callable[[], float]
    interfaces: Callable[[], Sequence[Interface]]
    moved: Callable[[float], Awaitable[None]] = trio.sleep
    processor_clock: Callable[[], float] = lambda: 0.0
    watches_files: bool = False
    earlier_requests: dict[Path, float] = Factory(dict)
    random_bytes: RandomBytes = os.urandom
    read_device: ReadDevice = Factory(lambda: DeviceSensors().read)
    answer_knock: Callable[[Link, bytes], Awaitable[None]] | None = None
    own_knocks: OwnKnocks = Factory(OwnKnocks)
    start: NodeStart = Factory(NodeStart)
    inviter_address: str | None = None
    lasting_work: LastingWork | None = None


async def run_in_thread(function: Callable[..., Any], *args: Any) -> Any:
    """`Environment.run_blocking` on a device."""
    # Shielded, because trio starts no thread for a task that is already cancelled.
    with trio.CancelScope(shield=True):
        return await trio.to_thread.run_sync(function, *args)


async def run_abandonable(function: Callable[..., Any], *args: Any) -> Any:
    """Like `run_in_thread`, but a cancelled caller does not wait for the thread."""
    return await trio.to_thread.run_sync(function, *args, abandon_on_cancel=True)


async def run_inline(function: Callable[..., Any], *args: Any) -> Any:
    """`Environment.run_blocking` for many small agents in one process, where threads cost more."""
    return function(*args)


def has_threads(run_blocking: RunBlocking) -> bool:
    """Whether each call wakes a thread. Work below about a millisecond is cheaper without."""
    return run_blocking is run_in_thread
