"""How nodes recognise a viewer: a member that only watches.

A viewer shows what it is by the start of its instance id, which is otherwise random.
"""

from typing import Final

import numpy as np

_MARK: Final = b"view".hex()
_RANDOM_BYTES: Final = 4


def viewer_instance(rng: np.random.Generator) -> str:
    """A new instance id for a viewer."""
    return _MARK + rng.bytes(_RANDOM_BYTES).hex()


def is_viewer(instance: str) -> bool:
    """Whether the instance id is that of a viewer."""
    return instance.startswith(_MARK)
