"""Reads and writes the files of trained models."""

import shlex
from pathlib import Path
from typing import Final

from gossipfl.answers.trained import TRAINED_BYTES_MAX, UsableModel, decode_model_file
from gossipfl.common.files import read_bytes, write_output
from gossipfl.errors import StateError
from gossipfl.tasks.registry import task_of

# Endings of files from other programs.
FOREIGN: Final = (".onnx", ".tflite", ".npz")


def decode_trained(content: bytes) -> UsableModel:
    """The model in the bytes of a file. Raises StateError."""
    return decode_model_file(content, lambda schema: task_of(schema).decode_state)


def read_model_file(path: Path) -> UsableModel:
    """Raises StateError with one line that names the file."""
    if path.suffix.lower() in FOREIGN and path.exists():
        files = shlex.join([str(path), str(path.with_suffix(".model"))])
        raise StateError(
            f"{path} is a model of another program: first run "
            f"`gossipfl import {files}`, and use its result"
        )
    content = read_bytes(path, TRAINED_BYTES_MAX)
    try:
        return decode_trained(content)
    except StateError as error:
        raise StateError(f"{path}: {error}") from None


def write_model_file(path: Path, model: UsableModel) -> None:
    """After a crash, the old or the new file is complete. Raises StateError."""
    write_output(path, model.encode())
