"""What a running node reports to its owner. It is imported by the first query."""

import math
import time
from collections.abc import Sequence
from typing import Final

import trio
from attrs import evolve

from gossipfl import __version__
from gossipfl.common.listing import NAMES_MAX, first_names, join_names
from gossipfl.common.systems.memory import peak_bytes
from gossipfl.config import NodeConfig
from gossipfl.data.schema import Schema
from gossipfl.data.transforms.targets import deviations_of
from gossipfl.fleet.groups import group_problem
from gossipfl.fleet.status import (
    BudgetStatus,
    DefinitionStatus,
    EngineStatus,
    HistoryStatus,
    JobStatus,
    NeighbourStatus,
    NodeStatus,
    NoRoomStatus,
    PaceStatus,
    TaskStatus,
)
from gossipfl.gossip.links.peers import Peers
from gossipfl.gossip.mixing.model import NodeModel
from gossipfl.jobs.answering.quick_report import report_quick_layer
from gossipfl.jobs.context import JobContext
from gossipfl.jobs.dropped_report import report_dropped
from gossipfl.jobs.privacy_report import report_privacy
from gossipfl.jobs.running import RunningJob
from gossipfl.kernels import engine
from gossipfl.learning.quality import beats_largest_class
from gossipfl.monitoring.machines.machines import Machines
from gossipfl.monitoring.machines.report import report_machines
from gossipfl.protocol.wire.releases import MODEL, SETTINGS
from gossipfl.tasks.registry import task_name

LONE_MODEL: Final = "its own, from the rows of this device alone"


def report_status(
    jobs: Sequence[RunningJob], peers: Peers, machines: Machines, started_s: float
) -> NodeStatus:
    """started_s: `time.monotonic` at the node's start."""
    first = jobs[0]
    context = first.context
    mixer = first.model.mixer
    training = first.model.training
    replica = mixer.replica
    best = training.best.kept
    progress = context.progress
    certificate = context.credentials.certificate
    releases = first.releases
    # With groups, the weight of the model is that of the whole group, or of a follower.
    claims_rows = context.agreement.protection.is_plain("row count")
    samples = replica.samples if claims_rows else training.learner.samples
    if training.private is not None and context.agreement.protection.privacy.has_days:
        samples = len(training.private.own_rows()[0])  # its weight counts days
    firsts = (each.context.progress.oldest_row_s for each in machines.values())
    oldest_s = min(filter(None, firsts), default=None)
    members = peers.counts()
    is_refused = context.credentials.is_revoked
    out_of_reach = members["living"] if is_refused else peers.count_out_of_reach()
    return NodeStatus(
        version=__version__,
        name=certificate.name,
        roles=list(certificate.roles),
        address=peers.address,
        cluster=context.agreement.cluster,
        definition=_definition(context),
        joining=context.joining.text if context.joining else None,
        buttons=_advise_on_buttons(context.config),
        uptime_s=round(time.monotonic() - started_s, 1),
        watched=report_machines(context, machines, replica.rounds),
        job=_job(first),
        mode=progress.mode.value,
        private=list(context.agreement.private),
        privacy=report_privacy(jobs),
        course=releases.courses.course_status() if releases.courses else None,
        history=[*filter(None, map(_history, jobs))],
        samples=samples if training.inputs.teaches and training.learner.samples else 0,
        loss=None if math.isnan(progress.loss) else progress.loss,
        best_validation_loss=best.loss if best else None,
        best_round=best.round if best else None,
        best_error=_best_error(context, first.model),
        best_rows=training.best.rows,
        recognised=_recognised(first),
        errors=_errors(first),
        learning_rate=progress.learning_rate,
        slowed=progress.slowed,
        pause=progress.pause,
        pace=_pace(context),
        residual=replica.guard.residual,
        links_seeded=mixer.planted,
        traffic=context.traffic.total(),
        budget=_budget(context),
        memory_bytes=peak_bytes(),
        engine=_engine(context),
        lateness=context.lateness.statistics(),
        exchange=mixer.latencies.statistics(),
        events=dict(sorted(context.observer.counts.items())),
        release=releases.status(MODEL),
        settings_release=releases.status(SETTINGS),
        members=members,
        members_out_of_reach=out_of_reach,
        no_room=[dropped for job in jobs for dropped in _no_room(job) if dropped.devices],
        dropped=[dropped for job in jobs for dropped in report_dropped(job)],
        neighbours=_neighbours(peers, first.model),
        tasks=[_task(job, oldest_s) for job in jobs if job.context.job.has_model],
    )


def report_start(
    context: JobContext, peers: Peers, machines: Machines, started_s: float
) -> NodeStatus:
    """The same for a node that has not loaded its model yet."""
    certificate = context.credentials.certificate
    agreement = context.agreement
    job = JobStatus(
        manifest=agreement.id.hex(),
        model=agreement.summary(),
        description=_describe_model(context),
        state="starting",
        rounds=0,
        exchanges=0,
        readings=None,
        accuracy=None,
        error=None,
        validation_loss=None,
    )
    return NodeStatus(
        version=__version__,
        name=certificate.name,
        roles=list(certificate.roles),
        address="",
        cluster=agreement.cluster,
        definition=_definition(context),
        buttons=_advise_on_buttons(context.config),
        uptime_s=round(time.monotonic() - started_s, 1),
        watched=report_machines(context, machines, 0),
        job=job,
        mode=context.progress.mode.value,
        private=list(agreement.private),
        samples=0,
        loss=None,
        best_validation_loss=None,
        best_round=None,
        residual=0.0,
        links_seeded=0,
        traffic=context.traffic.total(),
        memory_bytes=peak_bytes(),
        lateness=context.lateness.statistics(),
        exchange=context.lateness.statistics(),  # nothing has been measured yet
        events=dict(sorted(context.observer.counts.items())),
        release=None,
        settings_release=None,
        members=peers.counts(),
        neighbours=[],
    )


def _advise_on_buttons(config: NodeConfig) -> str | None:
    if config.mqtt is None:
        return None
    from gossipfl.monitoring.home_assistant.call_rights import NEEDS_LOGIN, takes_commands

    return None if takes_commands(config) else NEEDS_LOGIN


def _no_room(job: RunningJob) -> list[NoRoomStatus]:
    task = job.context.agreement.task_name
    return [
        NoRoomStatus(task, "summaries", *job.summaries.left_out()),
        NoRoomStatus(task, "input statistics", *job.sharing.moments.left_out()),
    ]


def _pace(context: JobContext) -> PaceStatus | None:
    progress = context.progress
    if not progress.interval_s:
        return None
    return PaceStatus(round(progress.interval_s, 3), progress.interval_reason)


def _describe_model(context: JobContext) -> str:
    definitions = context.definitions
    if not context.job.has_model and definitions is not None and definitions.newest is not None:
        return "not training, because the newest definition is not in use"
    return context.agreement.describe()


def _describe_aim(schema: Schema) -> str:
    """Such as "state (classification: clogged, fine)"."""
    task = task_name(schema).replace("_", " ")
    if schema.classes:
        task += f": {first_names(schema.classes, NAMES_MAX)}"
    return f"{join_names(schema.target)} ({task})" if schema.target else task


def _job(job: RunningJob) -> JobStatus:
    context = job.context
    model = job.model
    progress = context.progress
    local = job.answering.local
    of_rows = progress if local is None else local.progress
    manifest = job.answering.rows_manifest
    exports_own = not context.agreement.promises_privacy
    is_alone = job.predictions.lone_manifest is not None
    return JobStatus(
        manifest=context.agreement.id.hex(),
        model=context.agreement.summary(),
        description=LONE_MODEL if is_alone else _describe_model(context),
        learns=_describe_aim(manifest.schema) if manifest else "",
        state=progress.state,
        rounds=job.rounds_made,
        exchanges=model.mixer.applied,
        readings=model.training.inputs.seen if local is None else local.inputs.seen,
        accuracy=progress.accuracy,
        error=progress.error,
        validation_loss=progress.validation_loss,
        validation_rows=progress.validation_rows,
        rows_left_out=of_rows.rows_left_out,
        rows_limited=of_rows.rows_limited,
        quick_layer=report_quick_layer(job.answering),
        basis=progress.basis,
        growth=progress.growth,
        metrics={name: metric.value for name, metric in progress.metrics.items()},
        metric_rows={name: metric.rows for name, metric in progress.metrics.items()},
        metrics_left_out=list(progress.metrics_left_out),
        constant_loss=progress.constant_loss,
        beats_largest_class=beats_largest_class(progress.hits),
        group=progress.group,
        untaught=progress.is_untaught,
        is_held=not model.training.inputs.teaches and context.concerns.holds,
        unknown_classes=dict(context.unknown_classes),
        trouble=progress.trouble,
        gain=progress.gain,
        learns_alone=is_alone,
        own_model_bytes=progress.own.vector.nbytes if progress.own and exports_own else None,
        has_tables=context.job.task.is_continuous,
    )


def _task(job: RunningJob, oldest_s: float | None) -> TaskStatus:
    """Its `trouble` is any reason why it does not learn.  oldest_s: Unix time of the first row."""
    context = job.context
    own = _job(job)
    obstacles = filter(None, (source.obstacle() for source in context.job.sources.values()))
    trouble = own.trouble or next(obstacles, None) or group_problem(own.group)
    begins_s = 0.0
    if own.state == "waiting" and oldest_s is not None:
        begins_s = oldest_s + context.job.task.span_min_s()
    return TaskStatus(
        name=context.agreement.task_name,
        job=evolve(own, trouble=trouble),
        begins_s=begins_s if begins_s > context.environment.wall_clock() else None,
        neighbours=len(job.mesh.alike),
    )


def _budget(context: JobContext) -> BudgetStatus | None:
    if context.daily_limit is None:
        return None
    budget = context.daily_limit.budget
    return BudgetStatus(limit=budget.limit, sent=budget.sent, needed=budget.needed)


def _engine(context: JobContext) -> EngineStatus | None:
    """None if the node has loaded no kernels."""
    if not context.job.has_model or context.job.is_viewer:
        return None
    return EngineStatus(engine.NAME, engine.vector_bits())


def _definition(context: JobContext) -> DefinitionStatus | None:
    """None if the cluster was created with its columns, and has gained no task."""
    definitions = context.definitions
    if definitions is None or not (definitions.draft or definitions.number):
        return None
    next_step = "" if context.job.has_model else definitions.next_step
    return DefinitionStatus(number=definitions.ordinal, next=next_step)


def _history(job: RunningJob) -> HistoryStatus | None:
    gain = job.context.progress.history
    if gain is None or not gain.is_clear:
        return None
    note = f"{gain.describe()}; `gossipfl cluster define --history` adds them"
    return HistoryStatus(
        task=job.context.agreement.task_name, share=round(gain.share, 2), note=note
    )


def _best_error(context: JobContext, own: NodeModel) -> float | None:
    """Root mean squared error of the best model; None unless it predicts exactly one value."""
    best = own.training.best.kept
    manifest = context.job.manifest
    if best is None or manifest is None or manifest.schema.values != 1:
        return None
    model = manifest.model()
    if model.loss != "squared-error" or not context.job.task.has_units:
        return None
    return float(best.loss**0.5 * deviations_of(model.target_scale, 1)[0])


def _errors(job: RunningJob) -> dict[str, float]:
    errors = job.context.progress.errors
    manifest = job.answering.rows_manifest
    if manifest is None or not errors:
        return {}
    return dict(zip(manifest.schema.value_names, errors, strict=True))


def _recognised(job: RunningJob) -> dict[str, tuple[int, int]]:
    hits = job.context.progress.hits
    manifest = job.answering.rows_manifest
    if manifest is None or len(hits) != len(manifest.schema.classes):
        return {}
    return dict(zip(manifest.schema.classes, hits, strict=True))


def _neighbours(peers: Peers, model: NodeModel) -> list[NeighbourStatus]:
    now_s = trio.current_time()
    return [
        NeighbourStatus(
            name=neighbour.name,
            serial=neighbour.link.identity.serial,
            address=neighbour.address,
            dialled=neighbour.dialled,
            central=neighbour.is_central,
            exchanges=neighbour.exchanges,
            cipher=neighbour.link.protocol,
            granted=round(model.mixer.granted(neighbour.key), 2),
            silent_s=round(now_s - neighbour.heard_s, 1),
        )
        for neighbour in peers.mesh
    ]
