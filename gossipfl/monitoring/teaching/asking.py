"""Asks about the labels in a state directory, whether or not its node runs."""

import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import trio

from gossipfl.cluster.draft import Draft
from gossipfl.cluster.manifest import Manifest
from gossipfl.common.files import read_present, write_private
from gossipfl.common.systems import system
from gossipfl.data.cells.words import find_name
from gossipfl.errors import ConfigError, StateError, Untrusted
from gossipfl.monitoring.teaching.book import KeptLabel
from gossipfl.monitoring.teaching.labeller import Labeller
from gossipfl.monitoring.teaching.lists import Lists
from gossipfl.monitoring.teaching.queries import label_queries
from gossipfl.monitoring.teaching.word_store import read_lists
from gossipfl.protocol.security.admission import Admission
from gossipfl.protocol.security.signed import SIGNED_MAX
from gossipfl.runtime.credentials import DeviceCredentials
from gossipfl.runtime.environment import run_inline
from gossipfl.runtime.observer import Event, Observer
from gossipfl.runtime.state.definition import (
    current_agreement,
    further_manifests,
    newest_definition,
)
from gossipfl.runtime.state.home import UNADMITTED, Home, is_locked
from gossipfl.runtime.state.moving import ADMISSION, stored_admission
from gossipfl.runtime.status_socket import Answer, answer_with, ask
from gossipfl.tasks.registry import takes_labels, task_of
from gossipfl.tasks.teaching.words import assigned_name

# The pairs of --columns.
Renamed = Sequence[tuple[str, str]]


def zone_of_result(state: Path, word: str, machine: str | None) -> str:
    """The time zone of the data if a running node takes the word as TARGET=VALUE, or else ""."""
    if name := assigned_name(word):
        for model in ask_labels(state, "labels", machine=machine or None).get("models", ()):
            if find_name(name, model["targets"]):
                return str(model["time_zone"] or "")
    return ""


def ask_labels(
    state: Path, what: str, renamed: Renamed = (), /, **more: float | str | None
) -> Answer:
    """The answer to one of `label_queries`. It blocks. Raises ConfigError or StateError.

    renamed: tells a stopped node the names of its targets on this device.
    """
    answer = trio.run(_ask, state, what, renamed, more)
    if "error" in answer:
        is_old = str(answer["error"]).startswith("ask one of")
        old = f"the program in {state} takes no labels: restart it as `gossipfl node`"
        raise ConfigError(old if is_old else answer["error"])
    return answer


async def _ask(
    state: Path, what: str, renamed: Renamed, more: dict[str, float | str | None]
) -> Answer:
    home = _home(state)
    try:
        if is_locked(state):  # to try the lock could stop a node that starts now
            raise StateError
        home.lock()
    except StateError:
        return await ask(home.status_socket, what, "node", True, **more)
    try:
        _check_user(home.path)
        stopped = _Stopped(home, renamed)
        query = label_queries(stopped, stopped.device)[what]
        return await answer_with(lambda: query(**more))
    finally:
        home.unlock()


def _home(state: Path) -> Home:
    if not ((state / ADMISSION).exists() or (state / UNADMITTED).exists()):
        raise StateError(f"no node has run in {state}: name its directory with --state")
    return Home(state)


def _check_user(state: Path) -> None:
    """The node could not read labels that root has written, and would take them for damaged."""
    key = state / "device.key"
    with suppress(OSError):
        owner = system.owner_of(key if key.exists() else state / UNADMITTED)
        if owner not in (system.ADMINISTRATOR, system.user()):
            raise StateError(
                f"the node in {state} is stopped, and belongs to another user: start it, or begin "
                f"the command with sudo -u '#{owner}'"
            )


class _Stopped(Labeller):
    """It also knows the words that the node had received."""

    def __init__(self, home: Home, renamed: Renamed) -> None:
        events: list[Event] = []
        super().__init__(home.path, {}, Observer(events.append), run_inline, time.time)
        for event in events:  # the node will find no file, and cannot report it
            raise StateError(
                f"the file with this device's labels was damaged, and is now {event['aside']}: "
                "restore a backup, or import an export with --import"
            )
        self.device = "this device"
        self._theirs = list[tuple[str, str]]()
        self._home = home
        self._renamed = renamed
        self._admission = None
        if not home.admission.exists():  # it may have no key yet, and must not get one here
            return
        key = home.device_key()
        admission = self._admission = stored_admission(home.admission, key)
        if admission is None:
            return
        with suppress(Untrusted):  # revoked
            credentials = DeviceCredentials(
                key,
                admission,
                wall_clock=lambda: 0.0,  # its certificate can have expired
                stored_revocations=read_present(home.revocations, SIGNED_MAX),
                keep_revocations=partial(run_inline, write_private, home.revocations),
            )
            self.device = credentials.certificate.name
            self._theirs = Lists(credentials, read_lists(home.path)).uses()

    def uses(self) -> Iterable[tuple[str, str]]:
        return [*super().uses(), *self._theirs]

    async def _assign(
        self, machine: str, text: str, since_s: float | None, until_s: float | None
    ) -> str | None:
        if (name := assigned_name(text)) and self._admission is not None:
            targets = _find_targets(self._home, self._admission)
            targets += [own for column, own in self._renamed if find_name(column, targets)]
            if find_name(name, targets):
                raise ConfigError("only a running node takes TARGET=VALUE: start it, and try again")
        return None

    def _effect(self, entry: KeptLabel) -> str:
        effect = super()._effect(entry)
        if assigned_name(entry.label.word):  # settings that are not saved can rename a target
            return f"{effect}, as a word: only a running node takes TARGET=VALUE"
        return effect


def _find_targets(home: Home, admission: Admission) -> list[str]:
    """Those of the cluster's supervised tasks."""
    first = current_agreement(home, admission)
    if isinstance(first, Draft):
        return [*first.options.get("target", ())] if takes_labels(first.options) else []
    tasks = first, *further_manifests(newest_definition(home, admission)).values()
    schemas = (task.schema for task in tasks if isinstance(task, Manifest))
    return [name for schema in schemas if task_of(schema).is_supervised for name in schema.target]
