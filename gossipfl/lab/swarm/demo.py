"""The demonstration `wearables`: eight devices learn to recognise exercises, and the report
proves how.
"""

import json
import os
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import attrs
import numpy as np
import trio
from attrs import asdict, field, frozen

from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.arrays import Float32Array
from gossipfl.data import datasets
from gossipfl.data.dataset import Dataset, joined_targets
from gossipfl.errors import ConfigError, GossipFLError, PeerError
from gossipfl.exports.sizes import exported_bytes
from gossipfl.fleet.status import EngineStatus
from gossipfl.lab.swarm.alone import answer_alone
from gossipfl.lab.swarm.evaluation import Evaluator, Scores, percent
from gossipfl.lab.swarm.page import SwarmPage
from gossipfl.lab.swarm.run import Convergence, run_swarm
from gossipfl.lab.swarm.swarm import Swarm, from_files
from gossipfl.node.model_loading import answered_model
from gossipfl.offline_training.run import train_examples
from gossipfl.offline_training.spec import TrainSpec
from gossipfl.protocol.security.noise import LINK_PROTOCOL
from gossipfl.runtime.kernels import prepare_window_classifier
from gossipfl.tasks import manifests
from gossipfl.tasks.reading import read
from gossipfl.tasks.spec import ModelSpec
from gossipfl.transports.tcp import TcpTransport

WATCH: Final = Path(datasets.__file__).parent / "watch"
TRAINED_ON: Final = range(1, 9)
JUDGED_ON: Final = range(9, 11)
TESTED_ON: Final = "two other people"
VALIDATION: Final = 0.1
ROUNDS_MIN: Final = 90
ROUNDS_MAX: Final = 110
INTERVAL_S: Final = 0.12
VIEW: Final = 4
PATIENCE_S: Final = 2.0
# The length of a real first handshake message: an ephemeral key and an empty, encrypted payload.
FIRST_MESSAGE_BYTES: Final = 48


@frozen(kw_only=True)
class Proof:
    """The evidence for the demonstration's claims.

    files: the file that each node process opened, from its event log.
    links, ciphers: number of links and their protocols, from the event logs of both ends.
    doors: number of addresses that were tested. stranger_bytes: number of bytes that a client
        without the cluster key received from all of them.
    outsiders: other ends of links than the processes with a file, such as a server.
    """

    files: dict[str, str] = field(factory=dict)
    links: int = 0
    ciphers: tuple[str, ...] = ()
    doors: int = 0
    stranger_bytes: int = 0
    outsiders: tuple[str, ...] = ()

    @property
    def files_are_disjoint(self) -> bool:
        """Whether each process opened a different file."""
        return len(set(self.files.values())) == len(self.files)

    @property
    def links_are_encrypted(self) -> bool:
        """Whether there were links, and all of them used Noise."""
        return self.links > 0 and self.ciphers == (LINK_PROTOCOL,)

    @property
    def holds(self) -> bool:
        """Whether all claims are true."""
        is_closed = self.stranger_bytes == 0 and not self.outsiders
        return self.files_are_disjoint and self.links_are_encrypted and is_closed


@frozen(kw_only=True)
class ProvenRun:
    """The costs of a run, and its proof.

    mesh_s: seconds that it took.  engines: what each node has trained with, from its status.
    """

    sent_bytes: tuple[int, ...]
    model_bytes: int
    rounds: int
    mesh_s: float
    memory_bytes: int
    engines: tuple[EngineStatus, ...] = ()
    proof: Proof


@frozen(kw_only=True)
class WearablesReport(ProvenRun):
    """The accuracy on people whose data no node has.

    mesh: of the shared model on each node.  own: of the model with which each node answers.
    lone: of the lone twin of each node.  pooled: of one model on all data.
    """

    mesh: tuple[float, ...]
    own: tuple[float, ...] = ()
    lone: tuple[float, ...]
    pooled: float
    exported_bytes: int


def make_manifest(seed: int) -> Manifest:
    """The default for windows of 4 s with 6 axes: a linear model behind the full extractor."""
    return manifests.make_manifest("wearables", ModelSpec(seed=seed), like=WATCH / "wearer-1.npz")


def run_demo(directory: Path, seed: int, page: SwarmPage | None = None) -> WearablesReport:
    """Run the demonstration in an empty directory. Progress goes to standard error."""
    prepare_window_classifier()  # once, for all nodes
    manifest = make_manifest(seed)
    schema = manifest.schema
    test = join([read(WATCH / f"wearer-{i}.npz", schema=schema) for i in JUDGED_ON])
    judge = Evaluator(manifest, test)
    files = [WATCH / f"wearer-{i}.npz" for i in TRAINED_ON]
    swarm = Swarm(directory, manifest, from_files(files))
    swarm.link_by_mdns(view=VIEW)
    convergence = Convergence(ROUNDS_MIN, ROUNDS_MAX)
    title = "the shared model of eight wearables, no server"
    run, models = run_proven(swarm, judge, convergence, INTERVAL_S, seed, title, page)
    course = attrs.evolve(TrainSpec(seed=seed).plan(manifest), is_shown=False)

    def share_right(outputs: Float32Array | None) -> float:
        assert outputs is not None
        return float(np.mean(outputs.argmax(1) == test.targets.ravel()))

    def accuracy(model: TrainedModel) -> float:
        return share_right(model.outputs(test.features))

    def accuracy_alone(rows: Dataset) -> float:
        return share_right(answer_alone(models[0].as_shared(), rows, test.features))

    # Only now, after all nodes have stopped, this process trains on their data.
    parts = [read(file, schema=schema) for file in files]
    report = WearablesReport(
        mesh=tuple(accuracy(model.as_shared()) for model in models),
        own=tuple(map(accuracy, models)),
        lone=tuple(map(accuracy_alone, parts)),
        pooled=accuracy(train_examples(manifest, join(parts), course)[0]),
        exported_bytes=exported_bytes(max(models, key=lambda model: len(model.parameters))),
        **asdict(run, recurse=False),
    )
    if page is not None:
        scores = zip(swarm.members, report.mesh, report.lone, strict=True)
        errors = {node.name: (1 - shared, 1 - lone) for node, shared, lone in scores}
        page.conclude(conclude(report), errors)
    return report


def conclude(report: WearablesReport) -> str:
    """The sentence above the page's chart."""
    shared = 1 - float(np.mean(report.mesh))
    alone = 1 - float(np.mean(report.lone))
    verdict = "helps" if shared < alone else "does not help"
    errors = f"{percent(shared)} wrong with the shared model, {percent(alone)} alone"
    return f"The cluster {verdict}: {errors}."


def run_proven(
    swarm: Swarm,
    judge: Scores,
    convergence: Convergence,
    interval_s: float,
    seed: int,
    title: str,
    page: SwarmPage | None = None,
) -> tuple[ProvenRun, list[TrainedModel]]:
    """Run the nodes until they have converged. Gather the proof, and the models that answer.

    interval_s: mean seconds between two rounds of a node.
    """
    flags = "--interval-s", str(interval_s), "--seed", str(seed), "--validation", str(VALIDATION)
    manifest = swarm.manifest
    assert isinstance(manifest, Manifest)

    async def inspect() -> tuple[list[TrainedModel], dict[str, int]]:
        models = [answered_model(await member.ask("model"), manifest) for member in swarm.members]
        return models, await count_replies(swarm.addresses())

    started_s = time.monotonic()
    size = manifest.model().parameters
    _, views, (models, doors) = trio.run(
        partial(run_swarm, page=page), swarm, judge, convergence, flags, title, inspect
    )
    run = ProvenRun(
        sent_bytes=tuple(view.status.traffic.sent_bytes for view in views),
        model_bytes=4 * size,
        rounds=max(view.status.job.rounds for view in views),
        mesh_s=time.monotonic() - started_s,
        memory_bytes=max(view.status.memory_bytes for view in views),
        engines=tuple(view.status.engine for view in views if view.status.engine),
        proof=gather_proof(swarm, doors),
    )
    return run, models


def join(parts: list[Dataset]) -> Dataset:
    """The rows of several files, in one data set."""
    return attrs.evolve(
        parts[0],
        features=np.concatenate([part.features for part in parts]),
        targets=joined_targets(parts),
        source=", ".join(part.source for part in parts),
    )


def gather_proof(swarm: Swarm, doors: dict[str, int]) -> Proof:
    """Collect the evidence from the event logs of a swarm.

    doors: number of bytes that a client without the cluster key received, by address.
    """
    files: dict[str, str] = {}
    links: list[dict[str, Any]] = []
    for member in swarm.members:
        events = read_events(member.events)
        opened = [event["path"] for event in events if event["event"] == "data.opened"]
        if len(opened) != 1:
            raise GossipFLError(f"{member.name} has opened {len(opened)} files instead of 1")
        files[member.name] = opened[0]
        links += [event for event in events if event["event"] == "link.up"]
    return Proof(
        files=files,
        links=len(links),
        ciphers=tuple(sorted({link["cipher"] for link in links})),
        doors=len(doors),
        stranger_bytes=sum(doors.values()),
        outsiders=tuple(sorted({link["peer"] for link in links} - files.keys())),
    )


def read_events(path: Path) -> list[dict[str, Any]]:
    return [json.loads(line) for line in path.read_text("utf-8").splitlines()]


async def count_replies(addresses: Sequence[str]) -> dict[str, int]:
    """The number of bytes that each node sent to a client that knows the protocol but not the
    cluster key.
    """
    answers = dict.fromkeys(addresses, 0)

    async def count(address: str) -> None:
        with trio.move_on_after(PATIENCE_S), suppress(PeerError, ConfigError):
            async with await TcpTransport().dial(address) as link:
                await link.send(os.urandom(FIRST_MESSAGE_BYTES))
                answers[address] = len(await link.receive())

    async with trio.open_nursery() as nursery:
        for address in addresses:
            nursery.start_soon(count, address)
    return answers
