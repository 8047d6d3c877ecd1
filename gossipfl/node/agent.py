"""One node: puts its services together, starts them and stops them."""

from functools import partial
from typing import TYPE_CHECKING, Final

import trio
from attrs import evolve

from gossipfl.cluster.foreign import ForeignManifest
from gossipfl.cluster.releases.envelope import decode_file
from gossipfl.errors import ConfigError, GossipFLError
from gossipfl.fleet.states import RECORDING, UNFIT
from gossipfl.gossip.links.job_links import JobLinks, Lane
from gossipfl.gossip.links.network import Network
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.links.session import Handlers
from gossipfl.gossip.links.spreading import Spreading
from gossipfl.gossip.loop.rounds import Rounds
from gossipfl.jobs.concerns import write_concern
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.report import report_model, report_sample
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.topics.certificates import CertificateTopic
from gossipfl.jobs.topics.definitions import DefinitionTopic
from gossipfl.jobs.topics.revocations import RevocationTopic
from gossipfl.learning.divergence import USELESS
from gossipfl.monitoring.machines.alarm_queries import alarm_queries
from gossipfl.monitoring.machines.choice import choose_machine
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.machines.sensors import SensorAnswers
from gossipfl.node.parts import Parts
from gossipfl.node.settings import read_own_topology
from gossipfl.node.words import WordTopic
from gossipfl.protocol.membership.records import Record
from gossipfl.runtime.durations import watch_lateness
from gossipfl.runtime.service import running
from gossipfl.runtime.status_socket import Answer, Query
from gossipfl.transports.address import format_address, parse_address
from gossipfl.transports.interfaces import ANY_HOST

if TYPE_CHECKING:
    from gossipfl.fleet.status import NodeStatus
    from gossipfl.jobs.apps.services import AppService
    from gossipfl.monitoring.teaching.service import Teaching
    from gossipfl.monitoring.vitals_report import VitalsReport
    from gossipfl.node.additions.requests import Requests

from gossipfl.common.time_units import DAY_S
from gossipfl.fleet.states import judge_certificate
from gossipfl.gossip.links.membership import MembershipService
from gossipfl.runtime.context import Context

# Seconds that a status waits for new predictions on a slow or busy device.
PREDICTIONS_S: Final = 2.0


class _CertificateWatch:
    """Publishes a renewed certificate of this node, and warns of one that ends."""

    def __init__(self, context: Context, membership: MembershipService) -> None:
        self._context = context
        self._membership = membership
        self._shown = context.credentials.signed_certificate

    async def run(self) -> None:
        """Run until cancelled."""
        credentials = self._context.credentials
        while True:
            self._warn()
            with trio.move_on_after(DAY_S):
                while True:
                    if self._shown != credentials.signed_certificate:
                        self._shown = credentials.signed_certificate
                        self._membership.show_certificate(self._shown)
                    await credentials.changed.wait()

    def _warn(self) -> None:
        context = self._context
        until_s = context.credentials.certificate.not_after_s
        state = judge_certificate(until_s, context.environment.wall_clock())
        if state is not None and not context.credentials.is_revoked:
            context.observer.emit("certificate.ending", problem=state.problem, advice=state.advice)


class Agent:
    """A node that is ready to run: everything that blocks has been done.

    The order of construction is the order of dependence: each service knows only earlier ones.

    jobs: one for each task that this device can run. The first one is always there, also without a
        model. `context`, `training`, `model`, `releases` and `predictions` are those of the first.
    started: set once all services run.
    """

    def __init__(self, context: JobContext) -> None:
        """Raises DataError when the readings do not suit the cluster's model."""
        self.context = context
        self.started = trio.Event()
        topology = read_own_topology(context.config.topology, context.name, context.agreement.seed)
        self.peers = Peers(context, topology)
        first = RunningJob(context, self.peers)
        self.jobs = [first, *_run_further(context, self.peers, first)]
        self.training = first.training
        self.model = first.model
        self.releases = first.releases
        self.predictions = first.predictions
        self.journal = context.journal
        self.mixer = first.model.mixer
        self.machines = Machines(context, [job.machines for job in self.jobs])
        self.parts = Parts(context, self.peers, self.jobs, self.machines)
        self._certificate_watch = _CertificateWatch(context, self.peers.membership)
        self._requests = _open_requests(context, self.jobs, self.peers)
        self._revocations = RevocationTopic(context, self.peers.mesh, self.records)
        definitions = DefinitionTopic(context)
        certificates = CertificateTopic(context, self._revocations, definitions, self.records)
        words = WordTopic(context, self.parts.teaching)
        self._spreading = Spreading(
            self.peers.mesh, self._revocations, definitions, certificates, words, self._requests
        )
        lanes = (Lane(each.context.agreement, each.mesh, each.messages) for each in self.jobs[1:])
        self._of_app = _open_app_services(context, self.peers)
        services = {each.job: each for each in self._of_app}
        further = JobLinks(lanes, (job.summaries for job in self.jobs), services)
        handlers = Handlers(first.messages, further, self._spreading, self.parts.serve_viewer)
        known = context.definitions
        self.network = Network(
            context, self.peers, handlers, lambda: bool(known and known.is_alone)
        )

    @property
    def teaching(self) -> "Teaching":
        return self.parts.teaching.get()

    @property
    def vitals_report(self) -> "VitalsReport":
        return self.parts.vitals.get()

    async def run(self, *, task_status: trio.TaskStatus[str] = trio.TASK_STATUS_IGNORED) -> None:
        """Run until cancelled, or until the first job has done the configured number of rounds.

        Reports the bound address once peers can dial this node. Writes the model at the end.
        """
        context = self.context
        (first, *further) = self.jobs
        lateness = partial(watch_lateness, context.lateness, context.config.lateness_interval_s)
        async with running(
            *self.jobs,
            self._spreading,
            self._requests,
            *self._of_app,
            self.parts.teaching,
            self.parts.calls,
            self.network if context.has_cluster else None,  # after all that take its messages
            self._certificate_watch,
            lateness if context.config.lateness_interval_s else None,
            self.machines,
            writers=[job.context.journal.run for job in self.jobs],
        ):
            if context.joining is None:  # scripts take the event for the end of --join
                context.observer.emit("node.ready", name=context.name, address=self.peers.address)
            task_status.started(self.peers.address)
            self.started.set()
            async with running(*(job.rounds for job in further)):
                await first.rounds.run()

    def answers(self) -> dict[str, Query]:
        """The answers to queries of the status socket, by name."""
        return {
            "addresses": self._answer_addresses,
            "latencies": self.latencies,
            **self.parts.queries(),
            **alarm_queries(self.machines),
            **SensorAnswers(self.machines).queries(),
            **self.parts.status.queries(["status"], lambda _: {"status": self.status}),
            "model": self.report_model,
            "sample": lambda: report_sample(self.model),
            "save": self._save,
            "normal": self._accept,
            "rounds": self._answer_rounds,
            "finish": self._finish,
        }

    async def call(self, name: str, body: object, origin: str = "") -> object:
        """See `Calls.call`."""
        return await self.parts.call(name, body, origin)

    def records(self) -> list[Record]:
        """Those of all known members."""
        return [member.record for member in self.peers.overlay.members]

    def _answer_addresses(self) -> Answer:
        """Where a viewer on this computer can dial this node."""
        addresses = []
        if self.peers.handshakes.port:
            host, port = parse_address(self.peers.address)
            own = format_address("127.0.0.1" if host in ANY_HOST else host, port)
            # The others serve a node in a container, or in another network namespace.
            addresses = list(dict.fromkeys((own, *self.network.addresses())))
        return {"cluster": self.context.credentials.cluster_id.hex(), "addresses": addresses}

    async def _save(self) -> Answer:
        """A long vector fits into no answer, so programs read it from the database."""
        if self.context.job.has_model:
            await self.model.checkpoints.save()
        return {"saved": not self.journal.is_refused}

    def _answer_rounds(self) -> Answer:
        """Far cheaper than the status, so that a swarm can notice each round of an app."""
        return {
            "rounds": self.model.rounds,
            "samples": self.model.training.learner.samples,
            "fails": self.model.progress.trouble not in (None, USELESS),
        }

    def _finish(self) -> Answer:
        """Ends the rounds of an app. A swarm repeats this query until its scores are final."""
        rounds = self.jobs[0].rounds
        if self.context.job.manifest is not None or not isinstance(rounds, Rounds):
            return {"finished": True, "failure": None}
        rounds.finish()
        return {"finished": rounds.has_finished, "failure": rounds.last_error}

    async def _accept(self, from_s: float | None = None, machine: str | None = None) -> Answer:
        if not any(job.context.job.has_model for job in self.jobs):
            return {"error": self._why_no_model()}
        is_time = from_s is None or isinstance(from_s, int | float)
        try:
            chosen = self.machines.find(machine)
            before = chosen.episodes()
            sentence = await chosen.accept(from_s if is_time else None)
            left = {(each.since_s, each.column) for each in chosen.episodes()}
            gone = (x for x in before if (x.since_s, x.column) not in left)
            events = [(x.since_s, None if x.is_lasting else x.until_s, x.column) for x in gone]
            return {"accepted": sentence, "machine": chosen.name, "events": events}
        except ConfigError as error:
            return {"error": str(error)}

    async def status(self) -> "NodeStatus":
        """The status, with predictions for rows that have just arrived."""
        with trio.move_on_after(PREDICTIONS_S):
            for machine in self.machines.values():
                await machine.newest()
        return self.report_status()

    def report_status(self) -> "NodeStatus":
        """The same at once, with the predictions that were made last."""
        report = self.parts.status.get()
        return report()

    def latencies(self) -> Answer:
        """Milliseconds from request to reply, for the newest exchanges that this node opened."""
        return {"exchange_ms": [round(each, 3) for each in self.model.mixer.latencies.newest_ms]}

    def _why_no_model(self) -> str:
        definitions = self.context.definitions
        assert definitions is not None
        state = definitions.explain(UNFIT if definitions.obstacle else RECORDING)
        return f"this device has no model yet. {state.problem or state.advice}".rstrip(".")

    def report_model(self, task: str = "", machine: str | None = None) -> Answer:
        """The model of the further job with this name, or of the first job.

        machine: whose thresholds or intervals it gets.
        """
        if not (task or self.context.job.has_model or self.jobs[0].answering.fixed):
            return {"no_model": self._why_no_model()}
        if self.context.agreement.has_long_vector:
            return {"no_model": "the model is too large for an answer: use `gossipfl export`"}
        for job in self.jobs:
            if job.context.task == task:
                try:
                    name = choose_machine(machine, self.context.machines, job.context.job.task)
                except ConfigError as error:
                    return {"no_model": str(error), "manifest": job.context.agreement.id.hex()}
                predictions = job.machines[name or self.context.name]
                withholds = job.answering.withholds(name)
                concerns = [
                    write_concern(evolve(each, withholds=withholds and each.withholds))
                    for each in self.context.concerns.of(name)
                ]
                answer = report_model(job.context, job.model, job.answering, predictions)
                return answer | {"machine": name, "concerns": concerns}
        obstacles = self.context.definitions.obstacles if self.context.definitions else {}
        reason = obstacles.get(str(task), "it is about to begin it; ask again in a moment")
        return {"no_model": f"this device does not run the task {task}: {reason}"}

    async def take_revocations(self, signed: bytes) -> None:
        """Adopt a list that the operator copied here. Raises Untrusted unless it is authentic."""
        await self._revocations.take_by_hand(signed)

    async def take_release(self, file: bytes) -> None:
        """Adopt a release that the operator copied here. Raises Untrusted unless it is new."""
        await self.releases.publish(*decode_file(file))


def _open_app_services(context: JobContext, peers: Peers) -> "list[AppService]":
    if context.weights is None and not isinstance(context.agreement, ForeignManifest):
        return []
    from gossipfl.jobs.apps.services import open_services

    return open_services(context, peers.mesh)


def _open_requests(context: JobContext, jobs: list[RunningJob], peers: Peers) -> "Requests | None":
    if context.definitions is None or not context.definitions.grows:
        return None
    from gossipfl.node.additions.requests import Requests  # other clusters do without it

    return Requests(context, jobs, peers)


def _run_further(context: JobContext, peers: Peers, first: RunningJob) -> list[RunningJob]:
    """A job that fails is reported, and stops no other."""
    found = []
    for each in context.further:
        try:
            found.append(RunningJob(context.of_further(each), peers.for_further_job(), first))
        except GossipFLError as error:
            assert context.definitions is not None
            context.definitions.give_up(each.task, error, context.observer)
    return found
