"""Lists the tasks, and finds that of a schema. A task's code is imported when it is first used."""

from collections.abc import Mapping
from functools import cache
from typing import TYPE_CHECKING, Any, Final

from attrs import evolve

from gossipfl.common.options import values_of
from gossipfl.common.plugins import Registry
from gossipfl.errors import ConfigError, OptionError
from gossipfl.tasks.conflicts import refuse

if TYPE_CHECKING:  # `--help` lists the options of all tasks, and must not load NumPy
    from gossipfl.data.schema import Schema
    from gossipfl.data.schema_inference.choices import Choices
    from gossipfl.tasks.fitter import Fitter
    from gossipfl.tasks.outcome import Reporter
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
REGISTRY: Final["Registry[Task]"] = Registry(
    "task",
    "gossipfl.tasks",
    "gossipfl.tasks.task:Task",
    {name: f"gossipfl.tasks.{name}.task:{kind}" for name, (kind, *_) in TASKS.items()},
)


@cache
def task_class(name: str) -> "type[Task]":
    """The class of a key of `TASKS`, or of an installed plug-in. Raises ConfigError."""
    return REGISTRY.find(name)


def task_name(schema: "Schema") -> str:
    """A key of `TASKS`, or the PACKAGE/NAME of a plug-in."""
    return schema.plugin or next(name for name, (_, x, _) in TASKS.items() if getattr(schema, x))


def task_of(schema: "Schema") -> "Task":
    """The task for which a model of this schema is trained. Raises ConfigError."""
    return task_class(task_name(schema))(schema)


def has_plain_outputs(schema: "Schema") -> bool:
    """Whether the outputs are classes or values as they are, which answers/assessing/ can judge."""
    plain = "classification" if schema.classes else "regression"
    if not schema.plugin:
        return task_name(schema) == plain and not schema.chip_forecast
    task = task_of(schema)
    return task.is_supervised and task.answers is task_class(plain).answers


def fitter_of(schema: "Schema") -> "Fitter":
    return task_of(schema).fitter(schema)


def reporter_of(schema: "Schema") -> "Reporter":
    return task_of(schema).reporter(schema)


def chosen_task(choices: "Choices") -> "type[Task]":
    """The task that proposes a file's schema. Raises ConfigError if several are chosen."""
    names = [name for name, (*_, field) in TASKS.items() if field and getattr(choices, field)]
    if choices.plugin in TASKS:
        raise OptionError(f"{choices.plugin} is built in: leave --plugin out")
    names += filter(None, [choices.plugin])
    if len(names) > 1:
        raise ConfigError(f"a model has one task: choose {' or '.join(names).replace('_', ' ')}")
    return task_class(names[0] if names else "regression")


def takes_labels(options: Mapping[str, Any]) -> bool:
    """Whether a supervised task would get the target among these options of `cluster create`."""
    # Anomaly detection has no target, so it leaves that to a second task.
    fields = {name: field for name, (_, field, _) in TASKS.items() if field != "anomalies"}
    chosen = (task_class(name) for name, field in fields.items() if options.get(field))
    return all(task.is_supervised for task in chosen)


def with_plugin(schema: "Schema", choices: "Choices") -> "Schema":
    """A proposed schema, for the chosen plug-in if there is one. Raises ConfigError."""
    if not choices.plugin:
        return schema
    return evolve(chosen_task(choices).adapt(schema), plugin=REGISTRY.full_name(choices.plugin))


def check_sensitivity(sensitivity: "Sensitivity", *schemas: "Schema") -> None:
    """Raises ConfigError for a setting that the task of none of these schemas uses."""
    chosen = [field.name for field, value in values_of(sensitivity) if value]
    if chosen and not any(task_name(each) == "anomaly_detection" for each in schemas):
        refuse(chosen[0], "other task")
