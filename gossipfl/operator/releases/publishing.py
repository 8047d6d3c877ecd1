"""Releases of models and settings to a running cluster, and their withdrawal."""

import os
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossipfl.answers.trained import TrainedModel, UsableModel
from gossipfl.cluster.agreement import Agreement
from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.cluster.offer import scale_in
from gossipfl.cluster.privacy.course import MEMBERS_MIN, Course, plan_course, read_course
from gossipfl.cluster.privacy.course import SALT_BYTES as COURSE_SALT_BYTES
from gossipfl.cluster.privacy.terms import STEPS, Privacy
from gossipfl.cluster.releases.courses import WITH_DEFINITION, came_with_definition
from gossipfl.cluster.releases.envelope import FILE_MAX
from gossipfl.cluster.releases.publishing import Plan, compose, compose_course, compose_settings
from gossipfl.cluster.releases.release import SALT_BYTES, Release
from gossipfl.cluster.releases.settings import (
    REASONS,
    change_settings,
    encode_settings,
    read_values,
)
from gossipfl.common.files import read_bytes, write_output, write_private
from gossipfl.common.paths import expand
from gossipfl.common.toml import check_keys, read_toml
from gossipfl.data.transforms.statistics import Scale
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.fleet.releases import HeldRelease, to_take_back
from gossipfl.node.model_loading import find_model
from gossipfl.operator.beside import running_states
from gossipfl.operator.definitions.chips import protected_learners
from gossipfl.operator.definitions.released_settings import as_flags
from gossipfl.operator.directory import RELEASES, Operator
from gossipfl.operator.places import admission_in, cluster_flag, listed_states
from gossipfl.operator.releases.fitting import fitted
from gossipfl.protocol.membership.records import id_of
from gossipfl.protocol.wire.releases import COURSE, MODEL, SETTINGS
from gossipfl.runtime.state.definition import NO_MODEL
from gossipfl.runtime.state.home import Home
from gossipfl.runtime.state.privacy_ledger import read_account
from gossipfl.tasks.conflicts import check, refuse
from gossipfl.tasks.registry import task_of


def release_model(
    operator: Operator, model: UsableModel, plan: Plan, offers: Mapping[str, bytes] | None = None
) -> bytes:
    """The file of a release of this model to all devices that learn.

    offers: of the devices that answer. They have the scale of the cluster's inputs.
    Raises ConfigError if the model would not keep its answers, and for an invalid plan.
    """
    manifest = _defined(operator)
    check({"model release", *manifest.protection.features})
    if isinstance(manifest, Manifest) and not manifest.schema.classes:
        check({"regression release", *manifest.protection.features})
    if operator.manifests[1:] or operator.draft:
        check({"defined release", *manifest.protection.features})
    vector = _shared(manifest, model, _find_scale(operator, offers or {}))
    members = _learners(operator)
    salt = os.urandom(SALT_BYTES)
    return operator.release(
        MODEL,
        lambda number, _: compose(number, manifest.id, vector, members, salt, plan),
    )


def release_settings(operator: Operator, changes: dict[str, Any], plan: Plan) -> bytes:
    """The file of a release of the cluster's training settings with these changes.

    If the release fails, devices return to the settings of the previous release, unless that was
    withdrawn. Raises ConfigError for settings that a release cannot change, and for an invalid
    plan.
    """
    manifest = _defined(operator)
    if not isinstance(manifest, Manifest):
        refuse("app", "settings release")
    check({"settings release", *task_of(manifest.schema).features, *manifest.protection.features})
    settings = encode_settings(change_settings(manifest.training, changes))
    agreed = encode_settings(manifest.training)
    members = _learners(operator)
    salt = os.urandom(SALT_BYTES)

    def composed(number: int, newest: Release | None) -> tuple[Release, bytes]:
        former = newest.settings if newest and newest.manifest_id == manifest.id else agreed
        return compose_settings(number, manifest.id, settings, former, members, salt, plan)

    return operator.release(SETTINGS, composed)


def release_course(
    operator: Operator, steps: int = STEPS, *, has_new_rows: bool = False, switches_on: bool = False
) -> tuple[bytes, Course]:
    """The file that starts a course of private training on all devices that learn.

    has_new_rows: whether devices have rows that took part in no course yet.
    switches_on: whether it comes with the definition that switches privacy on.
    Raises ConfigError if the cluster has no courses, too few devices, or spent rows.
    """
    manifest = _defined(operator)
    terms = manifest.protection.privacy
    if not terms:
        raise ConfigError(
            "this cluster has no differential privacy, so it trains without this command. To "
            "switch it on, run "
            f"`gossipfl cluster define --privacy epsilon=3{cluster_flag(operator.path)}`"
        )
    check({"training run", *manifest.protection.features})
    if terms.alone:
        raise ConfigError(
            "each device of this cluster adds all its noise, and trains without this command"
        )
    members = [
        (each.serial, bytes.fromhex(each.public_key)) for each in protected_learners(operator)
    ]
    check_members(operator, terms)
    newest = operator.newest_release(COURSE)
    if newest is not None and steps == STEPS and not has_new_rows:
        former = read_course(newest.settings)
        is_begun = came_with_definition(newest) and newest.manifest_id == manifest.id
        if is_begun and set(members) == set(former.members):
            return read_bytes(operator.path / RELEASES[COURSE], FILE_MAX), former
        _refuse_spent(former, newest.number, members)
    if manifest.has_batches and not switches_on:
        _refuse_batches(operator)
    share = terms.shared_by(len(operator.manifests))  # all tasks follow this course
    course = plan_course(share, members, os.urandom(COURSE_SALT_BYTES), steps)

    def composed(number: int, _: Release | None) -> tuple[Release, bytes]:
        salt = WITH_DEFINITION if switches_on else os.urandom(SALT_BYTES)
        return compose_course(number, manifest.id, course.body, salt), b""

    return operator.release(COURSE, composed), course


def check_members(operator: Operator, terms: Privacy) -> None:
    """Raises ConfigError if the cluster's devices are too few to share the noise of a course."""
    count = len(protected_learners(operator))
    if count < MEMBERS_MIN and operator.manifest.has_batches:
        raise ConfigError(
            f"sharing the noise needs at least {MEMBERS_MIN} devices, and this cluster has "
            f"{count}: each adds its own noise, and trains without this command"
        )
    if count < MEMBERS_MIN:
        flag = cluster_flag(operator.path)
        raise ConfigError(
            f"differential privacy with shared noise needs at least {MEMBERS_MIN} devices, and "
            f"this cluster has {count}: admit more with `gossipfl cluster invite{flag}` or "
            f"`gossipfl cluster admit NAME --public-key KEY{flag}`, or let "
            "each device add all the noise, with "
            f"`gossipfl cluster define --privacy epsilon={terms.epsilon:g},alone{flag}`"
        )


def lacking_releases(operator: Operator) -> list[str]:
    """The commands of `gossipfl release` without which no device trains.

    Groups hold for all definitions, and a course for one.
    """
    manifest = operator.manifest
    lacking = []
    for subject, name in manifest.first_releases.items():
        if subject == COURSE and manifest.has_batches:
            continue
        newest = operator.newest_release(subject)
        if newest is None or (subject == COURSE and newest.manifest_id != manifest.id):
            lacking.append(name)
    return lacking


def _refuse_batches(operator: Operator) -> None:
    """A device that has made a batch joins no course, and its partners' noise would not cancel.

    Only the ledgers on this computer are known. The first node is the first to begin a batch.
    """
    names = {each.public_key: each.name for each in protected_learners(operator)}
    for state in listed_states(operator.path):
        with suppress(StateError, Untrusted):  # such a node makes no steps at all
            if admission_in(state) is None:
                continue
            home = Home(state)
            name = names.get(home.device_key().public.hex())
            if name is not None and read_account(home).count_batches():
                raise ConfigError(
                    f"no training run begins: {name} has begun to train with its own noise, which "
                    "has spent the privacy budget of its rows. All devices go on in that way, "
                    "without this command. Devices wait for a run only in a cluster from `gossipfl "
                    "cluster create`, or while one invitation for all of them is open"
                )


def _refuse_spent(former: Course, number: int, members: list[tuple[int, bytes]]) -> None:
    """Without rows to learn from, a course would only add noise to the model."""
    if former.steps == STEPS and set(members) <= set(former.members):
        raise ConfigError(
            f"training run {number} spends the whole privacy budget of the rows that these devices "
            "had: wait until most of them have new rows, then add --new-rows. If it has stopped "
            "early, --steps N spends the rest"
        )


def read_changes(path: Path) -> dict[str, Any]:
    """The table [training] of a TOML file. Raises ConfigError."""
    tables = read_toml(path)
    for name in tables:
        if name in REASONS:
            raise ConfigError(f"{path}: a release cannot change {name}: it {REASONS[name]}")
    check_keys(tables, ["training"], str(path))
    changes = tables.get("training")
    if not isinstance(changes, dict) or not changes:
        raise ConfigError(
            f"{path}: write the changes in a table [training], such as learning_rate = 0.05"
        )
    return changes


class AlreadyEnded(ConfigError):
    """The settings to withdraw are not in force, and protected devices take no withdrawal."""


def withdraw_release(
    operator: Operator, subject: int = MODEL, held: Collection[HeldRelease] = (), meant: str = ""
) -> bytes:
    """The file that ends a release, see `to_take_back`. Raises ConfigError if there is none.

    held: what the devices have.  meant: the number that the operator has confirmed, if any.
    """
    manifest_id = operator.manifest.id

    def withdrawal(number: int, newest: Release | None) -> tuple[Release, bytes]:
        if newest is None:
            raise ConfigError("there is no release yet: see `gossipfl release publish --help`")
        phase = "withdrawn" if newest.withdraws else ""
        ended = to_take_back(HeldRelease(newest.number, phase, withdraws=newest.withdraws), held)
        if newest.withdraws and not ended:
            raise ConfigError(f"release {newest.withdraws} is already withdrawn")
        if meant not in ("", str(ended or newest.number)):
            raise ConfigError("the releases have changed meanwhile, so nothing was taken back")
        former = newest.former if newest.manifest_id == manifest_id else _undone(operator, newest)
        made = Release(
            number=number,
            manifest_id=manifest_id,
            salt=os.urandom(SALT_BYTES),
            withdraws=ended or newest.number,
            subject=subject,
            settings=former,
            former=former,
        )
        return made, b""

    return operator.release(subject, withdrawal)


def _undone(operator: Operator, release: Release) -> bytes:
    """The present settings without those that a definition has taken over from this release.

    Raises ConfigError if no release can take it back.
    """
    manifest = operator.manifest
    ended = f"release {release.number} cannot be taken back: the model was redefined since"
    if release.subject != SETTINGS or not isinstance(manifest, Manifest):
        raise ConfigError(f"{ended}. Publish another model instead")
    before = read_values(release.former)
    changes = {
        name: before[name]
        for name, value in read_values(release.settings).items()
        if value != before[name] and value == getattr(manifest.training, name)
    }
    if manifest.privacy or (manifest.has_groups and not changes):
        raise AlreadyEnded(f"A definition has ended release {release.number}: no device uses it.")
    if not changes:
        return encode_settings(manifest.training)
    if manifest.has_groups:
        flags = as_flags(changes) + cluster_flag(operator.path)
        raise ConfigError(
            f"{ended}. For the former settings, run `gossipfl cluster define {flags}`"
        )
    return encode_settings(change_settings(manifest.training, changes))


def _defined(operator: Operator) -> Agreement:
    """The cluster's manifest. Raises ConfigError if it has only a draft."""
    if isinstance(manifest := operator.manifest, Draft):
        raise ConfigError(NO_MODEL)
    return manifest


def _learners(operator: Operator) -> list[bytes]:
    """The ids of all devices that learn."""
    return [id_of(bytes.fromhex(member.public_key)) for member in operator.learners]


def deliver(file: bytes, output: Path, via: Path | None, name: str = "release") -> Path:
    """Write the file to `output`, or to the node with the state directory `via`. Returns its path.

    name: of the file in a state directory.
    Raises ConfigError if `via` is not a node's state directory.
    """
    if via is None:
        write_output(output, file)
        return output
    home = Home(expand(via))
    if not home.admission.exists():
        raise ConfigError(f"{via} is not a node's state directory: omit --via, and copy the file")
    write_private(home.path / name, file)
    return home.path / name


def _find_scale(operator: Operator, offers: Mapping[str, bytes]) -> Scale | None:
    """The scale on which the nodes have agreed: from an offer, or a node on this computer."""
    manifest = operator.manifest
    if not manifest.pools_statistics:
        return None
    for offer in offers.values():
        if scale := scale_in(offer, manifest.id, manifest.groups):
            return scale
    for state in (*running_states(operator), *listed_states(operator.path)):
        with suppress(ConfigError, StateError, Untrusted):
            model = find_model(None, state, shared=True)
            # Before the first statistics, a node has the identity.
            if model.manifest.id == manifest.id and model.scale and model.scale.mean.any():
                return model.scale
    return None


def _shared(manifest: object, model: UsableModel, scale: Scale | None) -> NDArray[np.float32]:
    """The part of a model that the cluster gossips."""
    if not isinstance(manifest, Manifest):
        raise ConfigError("this cluster trains a model of another framework: release it there")
    if not isinstance(model, TrainedModel):
        raise ConfigError(
            "a model in 8-bit integers cannot be trained: release the model from which it was made"
        )
    found = fitted(model, manifest, scale)
    fixed = manifest.split().fixed
    if (found[fixed] != manifest.initial_model()[fixed]).any():
        raise ConfigError(
            "the cluster trains only some layers, and the model's other layers differ from the "
            "cluster's frozen ones: make a new cluster"
        )
    return manifest.split().exchanged(found)
