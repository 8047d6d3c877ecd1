"""Whether a model fits into a microcontroller, and which definition would."""

from typing import Final

from gossipfl.cluster.manifest import Manifest
from gossipfl.errors import ConfigError
from gossipfl.learning.models.sizes import BYTES_PER_PARAMETER, DEVICE_PARAMETERS_MAX

# Estimated bytes of static memory that a program has left beside Wi-Fi: on the first ESP32 with
# Arduino, and on the ESP32-S3 and ESP32-C3, which have the most.
ESP32_BYTES: Final = 80_000
NEWER_ESP32_BYTES: Final = 220_000
# Anchor, residual and model. Values add the gradient.
VECTORS: Final = 3
# Of the library's buffers and the stack.
OTHER_BYTES: Final = 10_000
# The examples keep this number of samples, or fewer if they are wide.
SAMPLES: Final = 200
SAMPLES_BYTES_MAX: Final = 40_000
HIDDEN_CHOICES: Final = (32, 16, 8)


def memory_bytes(manifest: Manifest, parameters: int) -> int:
    """The memory in which the C library trains a model of this size, with its samples."""
    schema = manifest.schema
    vectors = VECTORS if schema.classes else VECTORS + 1
    samples = min(SAMPLES_BYTES_MAX, SAMPLES * BYTES_PER_PARAMETER * schema.inputs)
    return vectors * BYTES_PER_PARAMETER * parameters + samples + OTHER_BYTES


def check_size(manifest: Manifest) -> None:
    """Raises ConfigError if no firmware can hold the model."""
    if manifest.parameters > DEVICE_PARAMETERS_MAX:
        raise ConfigError(
            f"microcontrollers train models of up to {DEVICE_PARAMETERS_MAX:,} parameters, but "
            f"this one has {manifest.parameters:,}: {_remedy(manifest)}, or let the gateway train "
            "on the samples of these devices (--allow-sample-upload)"
        )


def check_memory(manifest: Manifest) -> None:
    """Raises ConfigError, for a command with --any-size, if no ESP32 can train the model."""
    needed = memory_bytes(manifest, manifest.parameters)
    if needed > NEWER_ESP32_BYTES:
        raise ConfigError(
            f"the model is too large for a microcontroller: its {manifest.parameters:,} parameters "
            f"need {needed // 1000:,} kB of memory, and an ESP32-S3 has about "
            f"{NEWER_ESP32_BYTES // 1000} kB for them. To shrink it, {_remedy(manifest)}. For a "
            "board with more memory, or one that only sends its samples, add --any-size"
        )


def memory_warning(manifest: Manifest) -> str:
    """A sentence if only the newer kinds of the ESP32 can train the model, or else ""."""
    needed = memory_bytes(manifest, manifest.parameters)
    if not ESP32_BYTES < needed <= NEWER_ESP32_BYTES:
        return ""
    return (
        f"with its samples, the firmware needs about {needed // 1000} kB. An ESP32-S3 or ESP32-C3 "
        f"has that, but the first ESP32 has only {ESP32_BYTES // 1000} kB with Arduino: for that "
        f"one, {_remedy(manifest)}"
    )


def _remedy(manifest: Manifest) -> str:
    """Names the largest usual model that fits into every ESP32."""
    schema = manifest.schema
    choices = {"": manifest.model().inputs}
    if schema.knots:
        choices[" --pieces 0"] = schema.inputs
    for pieces, inputs in choices.items():
        for hidden in HIDDEN_CHOICES:
            parameters = (inputs + 1) * hidden + (hidden + 1) * schema.outputs
            if memory_bytes(manifest, parameters) <= ESP32_BYTES:
                return f"run `gossipfl cluster define --hidden {hidden}{pieces}`"
    return "leave inputs out with `gossipfl cluster define --linear --without COLUMNS`"
