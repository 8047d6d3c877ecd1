"""Prints as JSON the bytes that a node sends in a day once it has learnt, by kind of message.

Five nodes run in virtual time. `idle.py` runs this, with the hours to watch. The model has the
size of that for the digits. Its rows are noisy, so it soon stops improving.
Own models send nothing, so the nodes have none.
"""

import json
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
import trio
import trio.testing

from gossipfl.cluster.manifest import Manifest
from gossipfl.data.dataset import Dataset
from gossipfl.data.schema import Schema
from gossipfl.gossip.links.mesh import Neighbour
from gossipfl.learning.models.sequential import perceptron
from gossipfl.protocol.wire.messages import Message
from gossipfl.transports.base import HEADER_BYTES
from tests.simulation.cluster import Cluster

NODES = 5
ROWS = 20_000
CLASSES = 10
COLUMNS = tuple(f"x{place}" for place in range(64))
HOUR_S = 3600.0
LEARNING_S = 1800.0
SEALING_BYTES = 21
SETTINGS = {"interval_s": None, "resend_s": 10.0, "validation": 0.0}


def make_rows(node: int) -> Dataset:
    centres = np.random.default_rng(0).normal(scale=0.2, size=(CLASSES, len(COLUMNS)))
    rng = np.random.default_rng([1, node])
    targets = rng.integers(CLASSES, size=ROWS)
    features = rng.normal(centres[targets]).astype(np.float32)
    return Dataset(features=features, targets=targets, columns=COLUMNS, source="clouds")


async def watch(folder: Path, patch: pytest.MonkeyPatch, hours: float) -> Counter[str]:
    sent = Counter[str]()
    paid_frames = Neighbour.paid_frames

    def count(neighbour: Neighbour, message: Message) -> Sequence[bytes]:
        frames = paid_frames(neighbour, message)
        sent[type(message).__name__] += sum(len(x) + SEALING_BYTES + HEADER_BYTES for x in frames)
        return frames

    patch.setattr(Neighbour, "paid_frames", count)
    schema = Schema(columns=COLUMNS, target="y", classes=tuple(map(str, range(CLASSES))))
    manifest = Manifest(cluster="clouds", schema=schema, layers=perceptron((32,)))
    rows = [make_rows(node) for node in range(NODES)]
    cluster = Cluster(folder, [*rows], manifest=manifest, **SETTINGS)

    def line_bytes() -> int:
        return sum(each.running.context.traffic.total().line_bytes for each in cluster.devices)

    async with cluster.open():
        await cluster.start()
        await trio.sleep(min(LEARNING_S, hours * HOUR_S))
        sent.clear()
        before = line_bytes()
        await trio.sleep(hours * HOUR_S)
        sent["acknowledgements"] = line_bytes() - before - sent.total()
    return Counter({kind: round(size * 24 / hours / NODES) for kind, size in sent.items()})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name, pytest.MonkeyPatch.context() as patching:
        clock = trio.testing.MockClock(autojump_threshold=0)
        hours = float(sys.argv[1])
        print(json.dumps(trio.run(watch, Path(name), patching, hours, clock=clock)))
