"""Keeps NumPy's masked arrays out of the memory of nodes, which is 1 MB.

`np.unique` and `np.median` import them only to ask whether their argument is one.
"""

import sys

import numpy as np

from gossipfl.runtime.late_openssl import postpone


def postpone_masks() -> None:
    """Answer both questions with no, until the use of any other name loads the module.

    No masked array can exist before that.
    """
    if "numpy.ma" in sys.modules or (module := postpone("numpy.ma")) is None:
        return
    vars(module).update(is_masked=_is_masked, isMaskedArray=_is_masked_array)
    vars(np)["ma"] = module


def _is_masked(array: object) -> bool:
    core = sys.modules.get("numpy.ma.core")  # a library can import it directly
    return _is_masked_array(array) and core is not None and bool(core.is_masked(array))


def _is_masked_array(array: object) -> bool:
    return isinstance(array, getattr(sys.modules.get("numpy.ma.core"), "MaskedArray", ()))
