"""Headings in the help of the commands that make a model, for `SectionedCommand`."""

from typing import Final

from gossipfl.adapters.spec import AppSpec
from gossipfl.cli.options.fields import FORMAT_SECTION
from gossipfl.common.options import options_of
from gossipfl.learning.training_fields import TrainingFields
from gossipfl.tasks.spec import TASK_OPTIONS, ReadingSpec

LEARNING_SECTIONS: Final = {
    **{
        name.replace("_", " ").capitalize(): tuple(options_of(kind))
        for name, kind in TASK_OPTIONS.items()
    },
    **FORMAT_SECTION,
    "Columns and examples": tuple(options_of(ReadingSpec)),
    "Model": (
        "hidden",
        "linear",
        "loss_function",
        "standardise",
        "basis",
        "front_end",
        "pieces",
        "history",
        "quantise",
    ),
    "Training": (*options_of(TrainingFields), "class_weights"),
    "Personal layers": ("private", "private_steps", "fine_tune"),
}
APP_SECTION: Final = {"Apps of other frameworks, instead of a model": tuple(options_of(AppSpec))}
START_SECTION: Final = {"Pretrained model": ("start", "train")}
