"""The web page of one node."""

from functools import partial
from pathlib import Path
from typing import Final

import numpy as np
import trio

from gossipfl.answers.assessing.measuring import sample_of
from gossipfl.answers.assessing.profile import Profile, find_profile
from gossipfl.answers.trained import TrainedModel
from gossipfl.cluster.manifest import Manifest
from gossipfl.config import NodeConfig
from gossipfl.data.dataset import Dataset, mixed_rows
from gossipfl.data.streaming.curves import Curves, with_targets
from gossipfl.errors import StateError
from gossipfl.fleet.view import SensorView
from gossipfl.jobs.answering.examiner import scorer_of
from gossipfl.jobs.answering.lone import LoneModel
from gossipfl.jobs.answering.model import AnsweringModel, reads_alike
from gossipfl.jobs.running import RunningJob
from gossipfl.jobs.training.training_data import TrainingData
from gossipfl.monitoring.disclosing import Disclosing
from gossipfl.monitoring.machines.machine import Machine
from gossipfl.monitoring.machines.sensors import SensorAnswers
from gossipfl.monitoring.own_fleet import OwnFleet, ShownNode
from gossipfl.monitoring.page.answer_routes import DeviceAnswers, answer_routes
from gossipfl.monitoring.page.call_routes import call_routes
from gossipfl.monitoring.page.curve_routes import MachinePast, curve_routes
from gossipfl.monitoring.page.fleet_routes import FleetRoutes
from gossipfl.monitoring.page.messages import Routes
from gossipfl.monitoring.page.profile_routes import profile_routes
from gossipfl.monitoring.page.server import NoteGuess, PageServer
from gossipfl.monitoring.page.steering_routes import change_route, outflow_routes
from gossipfl.monitoring.teaching.service import Teaching
from gossipfl.runtime.gate import WhenReady
from gossipfl.runtime.observer import Observer
from gossipfl.runtime.throttled_events import ThrottledEvents
from gossipfl.tasks.teaching.labels import NORMAL

# One device changes rarely, so its alarms need not wait for other changes.
UPDATE_S: Final = 0.1


def guess_reporter(observer: Observer) -> NoteGuess:
    """Emits events about wrong passwords, at most one for each source in a few seconds."""
    throttled = ThrottledEvents(observer)
    return lambda source: throttled.emit("page.guessed", source, source=source)


class OwnPage:
    """Only nodes with the setting `page` load this module."""

    def __init__(self, config: NodeConfig) -> None:
        """Raises ConfigError if the page needs a password."""
        assert config.page is not None
        is_proxied = config.page_url is not None
        self._server = PageServer(config.page, config.page_password_file, is_proxied=is_proxied)
        self._address = ""

    async def run(
        self,
        agent: ShownNode,
        log: Path,
        lasting: trio.Nursery,
        when_ready: WhenReady,
        *,
        task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Show the node until cancelled. Raises ConfigError if the address cannot be used.

        log: the node's event log.  lasting: gets the server, which also serves later agents.
        """
        self._call = agent.call
        fleet = OwnFleet(agent, log, shows_readings=True)
        clock = agent.context.environment.wall_clock
        async with trio.open_nursery() as nursery:
            nursery.start_soon(fleet.run)
            nursery.start_soon(_read_ahead, agent)
            first = agent.machines.first
            accept = first.accept if first.can_accept and len(agent.machines) == 1 else None
            teaching = agent.teaching if isinstance(agent.teaching, Teaching) else None
            disclosing = Disclosing(agent.context, teaching)
            calls = call_routes(lambda name, body: when_ready(lambda: self._call(name, body)))
            routes = FleetRoutes(
                fleet,
                self._server.token,
                accept=accept,
                update_s=UPDATE_S,
                labelling=agent.teaching,
                obey=lambda order: agent.machines.find(order.machine).obey(order),
                curves=curve_routes(partial(_read_past, agent), clock),
                answers=answer_routes(partial(_read_answers, agent)),
                profile=profile_routes(partial(_read_profile, agent)),
                outflow=outflow_routes(disclosing.describe, disclosing.change),
                pictures=_offer_pictures(agent, nursery),
                calls=calls if _can_be_tried(agent) else None,
            ).routes()
            answers = SensorAnswers(agent.machines)
            routes = {**routes, **calls}
            for path, act in (("/replace-sensor", answers.replace), ("/deny-sensor", answers.deny)):
                routes["POST", path] = change_route(act, "name", "column", "sensor")
            note_guess = guess_reporter(agent.context.observer)
            self._server.show(routes, note_guess)
            try:
                if not self._address:
                    self._address = await lasting.start(self._server.serve, routes, note_guess)
                agent.context.observer.emit("page.ready", address=self._address)
                task_status.started()
                await trio.sleep_forever()
            finally:
                self._server.withdraw()

    async def pause(self, patience_s: float) -> None:
        """See `PageServer.pause`."""
        await self._server.pause(patience_s)


def _offer_pictures(agent: ShownNode, nursery: trio.Nursery) -> Routes | None:
    """Starts to keep the pictures of events, and returns their routes. None without a camera."""
    if not any(each.framing for each in agent.machines.values()):
        return None
    from gossipfl.monitoring.page.picture_routes import picture_routes
    from gossipfl.monitoring.pictures.album import Album

    album = Album(agent)
    if agent.jobs:  # a starting node has neither events nor labels
        nursery.start_soon(album.run)
    return picture_routes(album)


async def _read_ahead(agent: ShownNode) -> None:
    """So the first opening does not wait for the files of a month."""
    for machine in agent.machines.values():
        if machine.predictions:  # otherwise the node is still reading the same files
            await machine.curves()


def _supervised(agent: ShownNode) -> RunningJob | None:
    """The first job that learns from labelled rows."""
    return next((job for job in agent.jobs if job.answering.own or job.local), None)


def _can_be_tried(agent: ShownNode) -> bool:
    job = _supervised(agent)
    if job is not None and not job.context.job.has_model:  # a local model can come at any time
        return True
    manifest = None if job is None else job.context.job.manifest
    return manifest is not None and manifest.schema.has_readings_as_inputs


def _read_answers(agent: ShownNode) -> DeviceAnswers | None:
    job = _supervised(agent)
    if job is None or (manifest := job.answering.rows_manifest) is None:
        return None
    return DeviceAnswers(
        schema=manifest.schema,
        scorer=scorer_of(manifest),
        answers=job.context.progress.answers,
        basis=job.context.progress.basis,
        is_one_series=len(agent.machines) == 1,
    )


async def _read_profile(agent: ShownNode) -> Profile | None:
    job = _supervised(agent)
    return None if job is None else await read_profile(job.answering)


async def _with_targets(agent: ShownNode, machine: Machine, curves: Curves) -> Curves:
    """Curves are read like the inputs of a model, so the targets come from the training rows."""
    job = _supervised(agent)
    inputs = None if job is None else job.answering.rows
    if job is None or inputs is None or (manifest := job.answering.rows_manifest) is None:
        return curves
    add = partial(with_targets, curves, manifest.schema)
    return await inputs.read(lambda readings: add(readings.kept()), machine.context.machine)


def _sensors_of(machine: Machine) -> dict[str, SensorView]:
    """By the cluster's name of their column."""
    job = machine.context.job
    if job.recorder is None:
        return {}
    from gossipfl.sources.live.report import sensor_views  # files need no such code

    names = {} if job.source is None else {own: x for x, own in job.source.own_names.items()}
    return {names.get(each.name, each.name): each for each in sensor_views(job.recorder)}


async def _read_past(
    agent: ShownNode, name: str, since_s: float, until_s: float
) -> MachinePast | None:
    machine = agent.machines.titled(name)
    if machine is None:
        return None
    labels = await agent.teaching.labels(name)
    return MachinePast(
        recent=await machine.curves(),
        wanted=await _with_targets(agent, machine, await machine.curves(since_s, until_s)),
        episodes=machine.episodes(),
        faults=agent.teaching.recognised(machine.name),
        limits=machine.alarms.limits if machine.alarms else (),
        sensors=_sensors_of(machine),
        labelled=[(each.since_s, each.until_s) for each in labels if each.word != NORMAL],
    )


async def read_profile(answering: AnsweringModel) -> Profile | None:
    """Finds the profile of a running job's answer. Only the device's own page asks for it.

    None if there is nothing to draw. The work is done in a thread.
    """
    manifest = answering.rows_manifest
    inputs = answering.rows
    if manifest is None or inputs is None or not (answering.rounds and _can_be_drawn(manifest)):
        return None
    try:
        model = answering.model(is_corrected=False)  # the twin has no quick layer either
    except StateError:  # there is none yet, or training has diverged
        return None
    if not reads_alike(model.manifest, manifest):  # a release is on trial
        return None
    lone = answering.lone
    if lone is not None and not reads_alike(lone.manifest, manifest):
        lone = None
    return await inputs.hold(partial(_find, inputs, model, lone))


def _can_be_drawn(manifest: Manifest) -> bool:
    schema = manifest.schema
    has_several_labels = manifest.claims_probabilities and not schema.classes
    is_table = schema.has_readings_as_inputs and not schema.pictures
    return is_table and not (has_several_labels or schema.windowing.horizon)


def _find(inputs: TrainingData, model: TrainedModel, lone: LoneModel | None) -> Profile | None:
    rows = _sample_rows(inputs, model.manifest.schema.width)
    if rows is None:
        return None
    extent = None if model.experience is None else model.experience.extent
    alone = None if lone is None else lone.outputs
    return find_profile(model.manifest.schema, rows, extent, model.outputs, alone)


def _sample_rows(inputs: TrainingData, width: int) -> Dataset | None:
    """Without faulty rows. Those at the ends of each input are kept, since they show its range."""
    parts = []
    for machine, source in inputs.machines.items():
        for kept in source.readings.kept_once():
            present = inputs.screening.present(machine, kept)
            if present and (sound := inputs.screening.answerable(machine, present)):
                parts.append(sound)
    total = sum(map(len, parts))
    chosen = []
    for rows in parts:
        drawn = sample_of(np.arange(len(rows)), total, rows.features.shape[1])
        latest = rows.features[:, -width:]  # of a window, the last row
        chosen.append(np.unique(np.concatenate([drawn, latest.argmin(0), latest.argmax(0)])))
    return mixed_rows(parts, chosen)
