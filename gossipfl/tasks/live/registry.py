"""Finds the part of a task that running nodes, viewers and `gossipfl status` use."""

from importlib import import_module
from typing import TYPE_CHECKING

from gossipfl.errors import ConfigError
from gossipfl.tasks.live.live_task import LiveTask
from gossipfl.tasks.live.predictions import Prediction
from gossipfl.tasks.registry import TASKS, task_class, task_of

if TYPE_CHECKING:
    from gossipfl.cluster.manifest import Manifest


def live_class(name: str) -> type[LiveTask]:
    """That of a task's name. Raises ConfigError.

    It does not load a built-in `Task`, which would slow down `status`.
    """
    is_own = name in TASKS
    found: type[LiveTask] = (
        import_module(f"gossipfl.tasks.{name}.live").Live if is_own else task_class(name).live
    )
    return found


def live_task(manifest: "Manifest | None") -> LiveTask:
    """manifest: None for the app of another framework. Raises ConfigError."""
    found: LiveTask = LiveTask() if manifest is None else task_of(manifest.schema).live(manifest)
    return found


def maker_of(prediction: Prediction) -> type[LiveTask]:
    """The task that has the words for a prediction, or plain words if it is not installed here."""
    try:
        return live_class(prediction.task)
    except ConfigError:
        return LiveTask
