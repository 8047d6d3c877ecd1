"""Loads a model from a file, from the running node, or from the files of a stopped one."""

import base64
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import attrs
import numpy as np

from gossipfl.answers.measured.experience import Experience
from gossipfl.answers.trained import NO_SHARED, TrainedModel, UsableModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Definition, Draft, gives_positions, without_model
from gossipfl.cluster.manifest import Manifest, open_agreement
from gossipfl.common.arrays import decode_vector
from gossipfl.common.files import read_bytes
from gossipfl.common.machine_names import ONLY, kept_prefix, name_key, own_name
from gossipfl.common.paths import readable
from gossipfl.common.warn import warn_caller
from gossipfl.data.known_format import KnownFormat
from gossipfl.data.schema import MACHINE
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, StateError
from gossipfl.exports.model_files import read_model_file
from gossipfl.fleet.columns import ColumnProblem, warnings_of
from gossipfl.jobs.answering.snapshot import FixedModel, Snapshot
from gossipfl.jobs.answering.stored import (
    carry_answers,
    decode_base,
    read_experience,
    read_local,
    read_snapshot,
)
from gossipfl.jobs.concerns import CONCERNS, read_concern
from gossipfl.learning.own.own_model import OwnModel
from gossipfl.learning.trainer.offsets import with_offsets
from gossipfl.monitoring.machines.choice import choose_machine
from gossipfl.protocol.security.admission import JOIN_FILE_MAX, open_with
from gossipfl.runtime.blocking_client import ask_blocking
from gossipfl.runtime.state.carried import find_learnt
from gossipfl.runtime.state.commands import start_command
from gossipfl.runtime.state.definition import (
    MACHINES,
    NO_MODEL,
    find_task,
    first_agreement,
    newest_definition,
)
from gossipfl.runtime.state.format_file import FormatFile
from gossipfl.runtime.state.home import UNADMITTED, Home
from gossipfl.runtime.state.moving import ADMISSION, FORMER
from gossipfl.runtime.state.reading import (
    Damaged,
    OtherCluster,
    read_kept,
    read_learnt,
    read_model,
    refuse_unknown_format,
)
from gossipfl.runtime.state.saved import ANSWERING_BASE, LOCAL_MODEL, Saved
from gossipfl.runtime.state.shared_model import stored_scale
from gossipfl.runtime.state.unadmitted import stored_draft
from gossipfl.tasks.conflicts import refuse
from gossipfl.tasks.live.registry import live_task
from gossipfl.tasks.registry import task_of


class Switching(StateError):
    """The running node has a model, but not yet that of the newest definition."""


def find_model(
    file: Path | None,
    state: Path,
    *,
    task: str | None = None,
    machine: str | None = None,
    best: bool = False,
    int8: bool = False,
    shared: bool = False,
    warn: Callable[[Iterable[str]], None] = warn_caller,
) -> UsableModel:
    """The model in `file`, or that of the node with the state directory `state`.

    task: one of the node's cluster. Default: the first.
    machine: one of the node's, whose thresholds, intervals and format of files the model gets.
    best: the model with the best result on the node's validation rows, not the newest.
    int8: in 8-bit integers.
    shared: the cluster's model, and not the node's own.
    warn: gets the node's doubts about its answers.
    Raises StateError if there is no readable model or the node gives no answers, and
    ConfigError if it was not trained for int8, or needs the name of a machine.
    """
    if shared and best:
        refuse("shared", "best")
    model: UsableModel
    if file is None:
        model, concerns = _model_of_node(readable(state), task, machine, best, shared)
        model = for_machine(model, machine)
        if not shared:
            _refuse_if_asking(concerns)
            warn(warnings_of(concerns))
    elif best or task is not None:
        refuse("best" if best else "task", "trained model")
    else:
        model = read_model_file(file)
        if shared and isinstance(model, TrainedModel):
            model = model.as_shared()
    return model.integers() if int8 else model


def _model_of_node(
    state: Path, task: str | None, machine: str | None, best: bool, shared: bool
) -> tuple[TrainedModel, list[ColumnProblem]]:
    draft = stored_draft(Home(state)) if (state / UNADMITTED).exists() else None
    has_left = draft is None and not (state / ADMISSION).exists()
    if has_left and not (state / FORMER / ADMISSION).exists():
        raise StateError(
            f"there is no model in {state}. Name a model file with --model, or the directory of a "
            "node with --state"
        )
    device = Home(state)
    home = Home(state / FORMER) if has_left else device
    agreed = _read_agreed(device, home) if draft is None else (draft, None)
    task, manifest = find_task(*agreed, task)
    folder, which = (home.of_job(manifest.id), {"task": task}) if task else (home.path, {})
    which |= {"machine": machine} if machine else {}
    database = folder / home.database.name
    answer = None
    if not has_left:
        with suppress(StateError):  # no node is running
            answer = ask_blocking(home.status_socket, "model", **which)
    if answer is None:
        refuse_unknown_format(database)
        alone = None if best or shared else _stored_alone(database, manifest)
        if alone is not None:
            is_first = gives_positions(manifest, device.device_key().public)
            return attrs.evolve(alone, gives_positions=is_first), []
        model, key = _stored(device, database, _of_layers(manifest), machine, best, shared)
        stored = _stored_concerns(home, first_agreement(*agreed).id)
        concerns = [fields for name, _, *fields in stored if name == key]
    else:
        former = None if best or shared else former_model(answer, home, manifest, machine)
        model = former or answered_model(answer, manifest, best=best, shared=shared)
        key = answer.get("machine", ONLY)
        concerns = answer.get("concerns", ())
    model = with_known_format(model, device, folder if task else device.path, key)
    return model, [*map(read_concern, concerns)]


def answered_warnings(answer: dict[str, Any]) -> list[str]:
    """The doubts of a running node about the answers of its model."""
    return warnings_of(map(read_concern, answer.get("concerns", ())))


def _read_agreed(device: Home, home: Home) -> tuple[Agreement, Definition | None]:
    """The agreement of the join file in `home`, and the newest definition."""
    admission = open_with(device.device_key(), read_bytes(home.admission, JOIN_FILE_MAX))
    return open_agreement(admission), newest_definition(home, admission)


def for_machine(model: TrainedModel, machine: str | None) -> TrainedModel:
    """The model with the answers of this machine. Raises ConfigError if it needs a name."""
    schema = model.manifest.schema
    names = [name.removeprefix(MACHINE) for name in schema.machine_columns]
    if names and not machine:
        raise ConfigError(f"this device's machines differ: give --machine {' or '.join(names)}")
    for name in (name for name in names if name_key(name) == name_key(machine or "")):
        manifest = attrs.evolve(model.manifest, schema=schema.for_machine(name))
        return attrs.evolve(model, manifest=manifest)
    return model


def with_known_format(model: TrainedModel, home: Home, folder: Path, machine: str) -> TrainedModel:
    """The model with what the node knows about a machine's files.  folder: of its job.

    It also gets the texts of the device's other machines.
    """
    known = FormatFile(folder / own_name(home.format.name, machine)).load()
    for path in sorted(folder.glob(own_name(home.format.name, "*"))):
        known = known.then(KnownFormat(texts=FormatFile(path).load().texts))
    return attrs.evolve(model, known=known)


def former_model(
    answer: dict[str, Any], home: Home, agreement: Agreement, machine: str | None
) -> TrainedModel | None:
    """The model that answers while a running node prepares this definition, or cannot use it."""
    wanted = agreement.id.hex()
    running = answer.get("manifest", None if "no_model" in answer else wanted)
    if running == wanted or answer.get("is_local") or not isinstance(agreement, Manifest):
        return None
    saved = _find_former(home, agreement)
    return None if saved is None else _model_in(saved, agreement, machine)[0]


def _find_former(home: Home, manifest: Manifest) -> Saved | None:
    """What the node will begin this definition with, if a former model can answer for it."""
    first = [home.database] if home.database.exists() else []
    kept = find_learnt(home, manifest, carry_answers, *first)
    return Saved(None, {}, [], kept) if _has_fixed(kept) else None


def _has_fixed(kept: Mapping[str, Any]) -> bool:
    return bool(kept.get(ANSWERING_BASE) or kept.get(LOCAL_MODEL))


def _stored_alone(database: Path, agreement: Agreement) -> TrainedModel | None:
    """The local model of a stopped node whose cluster has no definition."""
    if isinstance(agreement, Draft) and database.exists():
        with suppress(StateError):
            kept = read_learnt(database, agreement.id).kept
            return _standing_alone(agreement, *read_local(agreement, kept))
    return None


def _standing_alone(
    agreement: Agreement, local: FixedModel | None, experience: Experience | None
) -> TrainedModel:
    """Raises StateError without a local model."""
    nothing = np.zeros(0, np.float32)
    models = Snapshot(parameters=nothing, scale=None, fixed=local, experience=experience)
    return models.answering(without_model(agreement, agreement.protection))


def _stored_concerns(home: Home, first: bytes) -> Sequence[Sequence[object]]:
    """first: the id of the first task, whose database has those of all."""
    with suppress(StateError):
        return read_kept(home.database, first, CONCERNS) or ()
    return ()


def _refuse_if_asking(concerns: Iterable[ColumnProblem]) -> None:
    for each in concerns:
        if each.withholds:
            raise StateError(f"the node has a question. {each.problem} {each.advice}".rstrip("."))


def _of_layers(manifest: Agreement) -> Manifest:
    if isinstance(manifest, Draft):
        raise StateError(NO_MODEL)
    if not isinstance(manifest, Manifest):
        raise StateError(
            f"a {manifest.summary()} predicts in its own framework only: "
            "`gossipfl export FILE.npz` writes its arrays"
        )
    return manifest


def answered_model(
    answer: dict[str, Any], agreement: Agreement, *, best: bool = False, shared: bool = False
) -> TrainedModel:
    """The model in a running node's answer. Raises StateError."""
    if "no_model" in answer:
        raise StateError(str(answer["no_model"]))
    is_switching = answer.get("manifest", agreement.id.hex()) != agreement.id.hex()
    if answer.get("is_local") and not answer["has_shared"] and (best or shared):
        raise StateError(NO_SHARED)
    is_local = answer.get("is_local") and not (best or shared)
    if is_local and (is_switching or not answer["has_shared"]):
        alone = _standing_alone(agreement, *_answered_local(answer, agreement))
        return attrs.evolve(alone, gives_positions=bool(answer.get("gives_positions")))
    if is_switching:
        raise Switching("the node is switching to another definition: ask again in a moment")
    manifest = _of_layers(agreement)
    try:
        if best and answer["best"] is None:
            raise _nothing_judged()
        parameters = decode_vector(answer["best" if best else "average"])
        scale = None
        offsets = np.array(() if best else answer.get("offsets", ()), np.float32)
        if answer["mean"] is not None:
            mean = decode_vector(answer["mean"])
            inverse = answer["inverse_deviation"]
            scale = Scale(mean=mean, inverse_deviation=decode_vector(inverse))
        packed = answer.get(live_task(manifest).state_key)
        task = task_of(manifest.schema)
        state = task.decode_state(base64.b64decode(packed)) if packed else None
        temperature = float(answer.get("temperature", 1))
        common = with_offsets(parameters, -offsets)
        models = Snapshot(parameters=common, scale=scale, offsets=offsets, temperature=temperature)
        model = models.shared(manifest)
        if not (best or shared):
            fixed, experience = _answered_fixed(answer, model)
            model = attrs.evolve(models, fixed=fixed, experience=experience).answering(manifest)
        return attrs.evolve(model, state=state)
    except KeyError, TypeError, ValueError:
        raise StateError("the running node is of another version: restart it") from None


def _answered_fixed(
    answer: dict[str, Any], shared: TrainedModel
) -> tuple[FixedModel | None, Experience | None]:
    if answer.get("is_local"):
        return _answered_local(answer, shared.manifest)
    packed = answer.get("base")
    base = decode_base(base64.b64decode(packed), shared.manifest) if packed else shared
    experience = _answered_experience(answer, shared.manifest)
    if answer.get("own"):
        own = OwnModel(base.manifest.model(), decode_vector(answer["own"]))
        return FixedModel(base, own), experience
    return FixedModel(base) if packed else None, experience


def _answered_local(
    answer: dict[str, Any], agreement: Agreement
) -> tuple[FixedModel, Experience | None]:
    base = decode_base(base64.b64decode(answer["base"]), agreement)
    model = attrs.evolve(base, parameters=decode_vector(answer["own"]))
    return FixedModel.of_local(model), _answered_experience(answer, model.manifest)


def _answered_experience(answer: dict[str, Any], manifest: Manifest) -> Experience | None:
    return read_experience(manifest, base64.b64decode(answer.get("experience") or ""))


def _nothing_judged() -> StateError:
    return StateError("the node has judged no model, which takes validation rows: leave out --best")


def stored_shared(home: Home, manifest: Manifest) -> TrainedModel:
    """The shared model of the first task, without what is the device's own. Raises StateError."""
    saved = read_model(home.database, manifest.id)
    if saved is None:
        raise StateError(f"the node in {home.path} has learnt nothing yet")
    scale = stored_scale(saved.moments, manifest)
    return TrainedModel(manifest, manifest.whole(saved.vectors[2]), scale)


def _stored(
    home: Home, database: Path, manifest: Manifest, machine: str | None, best: bool, shared: bool
) -> tuple[TrainedModel, str]:
    """The model that was stored last, and the key of its machine."""
    saved = _read_saved(home, database, manifest)
    if saved is None or (shared and saved.model is None):
        raise StateError(
            f"the node in {home.path} has learnt nothing yet. Start it with "
            f"{start_command(home.path)}, or wait for its first rounds"
        )
    return _model_in(saved, manifest, machine, best=best, shared=shared)


def _model_in(
    saved: Saved,
    manifest: Manifest,
    machine: str | None,
    *,
    best: bool = False,
    shared: bool = False,
) -> tuple[TrainedModel, str]:
    models = read_snapshot(manifest, saved)
    if best:
        if saved.model is None or saved.model.best is None:
            raise _nothing_judged()
        models = attrs.evolve(models, parameters=saved.model.best.parameters)
    model = models.shared(manifest) if best or shared else models.answering(manifest)
    task = live_task(manifest)
    key = choose_machine(machine, saved.kept.get(MACHINES) or (), task)
    rounds = saved.model.rounds if saved.model else 0
    state = task.stored_state(model, lambda name: saved.kept.get(kept_prefix(key) + name), rounds)
    return attrs.evolve(model, state=state), key


def _read_saved(home: Home, database: Path, manifest: Manifest) -> Saved | None:
    """None if the node has no model for this manifest. Raises StateError."""
    try:
        saved = read_learnt(database, manifest.id) if database.exists() else None
    except Damaged as error:
        raise StateError(f"{error}; start the node, which repairs it, or give --model") from None
    except OtherCluster:  # the node has not switched yet
        if (former := _find_former(home, manifest)) is None:
            raise
        return former
    if saved is not None and (saved.model or _has_fixed(saved.kept)):
        return saved
    return _find_former(home, manifest)
