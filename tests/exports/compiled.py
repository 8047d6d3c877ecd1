"""Runs exported headers."""

import shutil

import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.exports.c_source import c_header
from gossipfl.exports.formats.c_run import COMPILER, compile_and_run

WARNINGS = (
    *("-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wdouble-promotion", "-pedantic"),
    "-Werror",
)


def has_compiler() -> bool:
    return shutil.which(COMPILER) is not None


def run_in_c(model: UsableModel, features: np.ndarray) -> np.ndarray:
    """The outputs of a program that compiles without any warning."""
    return compile_and_run(c_header(model, "net").text.encode(), "net", features, WARNINGS)
