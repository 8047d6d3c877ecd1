"""Lists the tasks, and finds that of a schema. A task's code is imported when it is first used."""

from functools import cache
from importlib import import_module
from typing import TYPE_CHECKING, Final

from gossipfl.common.options import values_of
from gossipfl.errors import ConfigError
from gossipfl.tasks.conflicts import refuse

if TYPE_CHECKING:  # `--help` lists the options of all tasks, and must not load NumPy
    from gossipfl.data.schema import Schema
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.tasks.sensitivity import Sensitivity
    from gossipfl.tasks.task import Task

# Folder -> its class in `task.py`, and the fields of `Schema` and of `Choices` that select it. The
# first one wins. Without a choice, the cells of the target decide between the last two.
TASKS: Final = {
    "forecasting": ("Forecasting", "ahead", "ahead_h"),
    "anomaly_detection": ("AnomalyDetection", "anomalies", "anomalies"),
    "window_anomalies": ("WindowAnomalies", "window_anomalies", ""),
    "reinforcement": ("Reinforcement", "environment", ""),
    "classification": ("Classification", "classes", ""),
    "regression": ("Regression", "values", ""),
}


@cache
def task_class(name: str) -> "type[Task]":
    """The class of a key of `TASKS`."""
    found: type[Task] = getattr(import_module(f"gossipfl.tasks.{name}.task"), TASKS[name][0])
    return found


def task_of(schema: "Schema") -> "Task":
    """The task for which a model of this schema is trained. Raises ConfigError."""
    name = next(name for name, (_, field, _) in TASKS.items() if getattr(schema, field))
    return task_class(name)(schema)


def chosen_task(choices: "Choices") -> "type[Task]":
    """The task that proposes a file's schema. Raises ConfigError if several are chosen."""
    names = [name for name, (*_, field) in TASKS.items() if field and getattr(choices, field)]
    if len(names) > 1:
        raise ConfigError(f"a model has one task: choose {' or '.join(names).replace('_', ' ')}")
    return task_class(names[0] if names else "regression")


def check_sensitivity(sensitivity: "Sensitivity", *schemas: "Schema") -> None:
    """Raises ConfigError for a setting that the task of none of these schemas uses."""
    chosen = [field.name for field, value in values_of(sensitivity) if value]
    if chosen and not any(task_of(each).name == "anomaly_detection" for each in schemas):
        refuse(chosen[0], "other task")
