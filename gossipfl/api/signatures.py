"""Shows the options of the specs in the signatures and the help of the public names.

`scripts/reference` writes the same options for editors (keywords.py) and for the manual.
"""

import inspect
import textwrap
from pkgutil import resolve_name
from typing import Any, Final

from gossipfl.common.options import Field, options_of, with_keywords
from gossipfl.common.signatures import signature_of

_MODEL: Final = "gossipfl.tasks.spec:ModelSpec"
_TRAIN: Final = "gossipfl.offline_training.spec:TrainSpec"
_SIMULATION: Final = "gossipfl.lab.spec:SimulationSpec"
# They are named, so that a program loads only those of the functions that it uses.
SPECS: Final = {
    "load": ("gossipfl.data.format:FileFormat",),
    "read": (_MODEL,),
    "train": (_TRAIN,),
    "compare_devices": (_TRAIN,),
    "replay": (_MODEL, "gossipfl.tasks.sensitivity:Sensitivity"),
    "simulate": (_SIMULATION,),
    "compare": (_SIMULATION,),
    "GossipClassifier": (_SIMULATION,),
    "GossipRegressor": (_SIMULATION,),
    "Node": ("gossipfl.config:NodeConfig",),
}
_HEADING: Final = "All further options:"


def further_options(name: str, public: Any) -> dict[str, Field]:
    """Those that a function or class takes by `**`."""
    function = inspect.unwrap(public.__init__ if inspect.isclass(public) else public)
    code = function.__code__
    named = code.co_varnames[: code.co_argcount + code.co_kwonlyargcount]
    options = options_of(*map(resolve_name, SPECS[name]))
    is_estimator = hasattr(public, "fit")  # which gets the data
    left_out = (*named, "data") if is_estimator else named
    return {key: field for key, field in options.items() if key not in left_out}


def help_of(field: Field) -> str:
    return with_keywords(" ".join(field.metadata["help"].split()))


def show_options(name: str, public: Any) -> None:
    """Add them to the signature and the docstring of a public name, if it takes any."""
    if name not in SPECS or _HEADING in (public.__doc__ or ""):
        return
    options = further_options(name, public)
    signature = signature_of(public)
    *named, rest = signature.parameters.values()
    lines = [inspect.cleandoc(public.__doc__ or ""), "", _HEADING]
    for key, field in options.items():
        named.append(inspect.Parameter(key, inspect.Parameter.KEYWORD_ONLY, default=field.default))
        text = f"{key}: {help_of(field)}"
        lines += textwrap.wrap(text, 96, initial_indent=" " * 4, subsequent_indent=" " * 8)
    public.__doc__ = "\n".join(lines)
    # scikit-learn expects an attribute for each argument in the signature of an estimator.
    if not hasattr(public, "fit"):
        public.__signature__ = signature.replace(parameters=[*named, rest])
