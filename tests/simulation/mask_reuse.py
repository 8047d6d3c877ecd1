"""Counts masks that are used twice, while whole nodes are killed, lose power and are restored.

The nodes run in virtual time, with the system's randomness. Each key stream is recorded where it is
made, with the seat that uses it and the numbers that it covers.

Clusters are steady where faults have to hit many sums.
"""

import os
import shutil
from collections import defaultdict
from contextlib import ExitStack, nullcontext
from itertools import cycle, islice
from pathlib import Path
from typing import Any, Final
from unittest.mock import patch

import attrs
import numpy as np
import trio
import trio.testing

from gossipfl.common.arrays import IndexArray
from gossipfl.protocol.groups.census import Census
from gossipfl.protocol.groups.masks import Masks
from gossipfl.runtime.environment import Environment
from tests.simulation.cluster import Cluster, SteadyCluster
from tests.simulation.device import Device
from tests.simulation.grouped import SECURE, more_sums
from tests.simulation.readings import clouds, skewed
from tests.transports.memory import Faults

FATES: Final = ("kill", "power cut", "restore")
SIZE: Final = 3
# Bytes that identify a key stream.
NAME_BYTES: Final = 16


@attrs.frozen
class Count:
    """streams: of all seats and pairs.  reused: those that have covered different numbers."""

    streams: int
    reused: int


async def count_reuses(folder: Path, faults: int, *, repeats_nonces: bool) -> Count:
    """repeats_nonces: plants a fault. Each start of a node draws the same random bytes."""
    uses: dict[tuple[int, bytes], set[bytes]] = defaultdict(set)
    cover = Masks.cover
    masked = Census.masked

    def note(masks: Masks, use: bytes, content: bytes) -> None:
        for stream in masks.streams(use, NAME_BYTES):  # each seat of a pair has its sign
            uses[stream].add(content)

    def noting_cover(masks: Masks, use: bytes, numbers: IndexArray) -> IndexArray:
        note(masks, use, numbers.tobytes())
        return cover(masks, use, numbers)

    def noting_masked(census: Census, masks: Masks, use: bytes, inputs: int) -> bytes:
        note(masks, use, census.numbers)
        return masked(census, masks, use, inputs)

    def environment(**parts: Any) -> Environment:
        draw = np.random.default_rng(0).bytes if repeats_nonces else os.urandom
        return Environment(**parts | {"random_bytes": draw})

    with ExitStack() as stack:
        stack.enter_context(patch.object(Masks, "cover", noting_cover))
        stack.enter_context(patch.object(Census, "masked", noting_masked))
        stack.enter_context(patch("tests.simulation.cluster.Environment", environment))
        await _torment(folder, faults, must_recover=not repeats_nonces)
    return Count(len(uses), sum(len(contents) > 1 for contents in uses.values()))


async def _torment(folder: Path, faults: int, *, must_recover: bool) -> None:
    """Each fault hits some members of a group, or all. A restored device comes with other rows."""
    rng = np.random.default_rng(5)
    slow = Faults(delay_s=0.05, jitter_s=0.1)  # so that faults also hit open calls
    cluster = SteadyCluster(folder, [*skewed(rng, SIZE)], manifest=SECURE, faults=slow)
    devices = cluster.devices
    backups: dict[Device, list[Path]] = defaultdict(list)
    async with cluster.open():
        for number, fate in enumerate(islice(cycle(FATES), faults)):
            stopped = [each for each in devices if each.agent is None]
            await cluster.start(*stopped)
            await _give_groups(cluster)
            for device in devices:
                copy = folder / "backups" / device.name / str(number)
                backups[device].append(shutil.copytree(device.directory, copy))
            if rng.random() < 0.7:  # otherwise the fault hits a session that begins
                with nullcontext() if must_recover else trio.move_on_after(5):
                    await more_sums(devices, 2, within_s=300)
            await trio.sleep(rng.exponential(0.5))
            is_worst = number == FATES.index("restore")  # all return to their first backup
            chosen = [each for each in devices if rng.random() < 0.5 and not is_worst] or devices
            if fate == "kill":
                for device in chosen:
                    await cluster.kill(device)
            else:
                await cluster.cut_power(*chosen)
            for device in chosen if fate == "restore" else ():
                shutil.rmtree(device.directory)
                backup = backups[device][0 if is_worst else rng.integers(number + 1)]
                shutil.copytree(backup, device.directory, ignore=shutil.ignore_patterns("*-shm"))
                device.readings = clouds(rng, 40)


async def _give_groups(cluster: Cluster) -> None:
    """Unless a device has them."""
    if not any(each.status()["group"]["number"] for each in cluster.devices):
        await cluster.devices[0].running.take_release(cluster.grouping(1, cluster.devices))
