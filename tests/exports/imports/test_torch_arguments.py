"""Each known module of PyTorch is computed exactly or refused, whatever its arguments are."""

import inspect
from typing import Any, Final

import pytest

import gossipfl
from gossipfl.errors import ConfigError
from gossipfl.exports.imports import comparison
from gossipfl.exports.imports.torch_modules import PLAIN, SOFTMAX

torch: Any = pytest.importorskip("torch")
nn: Any = torch.nn

VECTOR: Final = ((6,), {})
POOLED: Final = {"kernel_size": 3}
CONVOLUTION: Final = {"in_channels": 2, "out_channels": 4, "kernel_size": 3}
# Shape of an example, and the required arguments.
MODULES: Final[dict[str, tuple[tuple[int, ...], dict[str, Any]]]] = {
    **dict.fromkeys((*PLAIN, *SOFTMAX), VECTOR),
    "Flatten": ((2, 9), {}),
    "Linear": ((6,), {"in_features": 6, "out_features": 3}),
    "Conv1d": ((2, 9), CONVOLUTION),
    "Conv2d": ((2, 9, 9), CONVOLUTION),
    "MaxPool1d": ((2, 10), POOLED),
    "MaxPool2d": ((2, 10, 10), POOLED),
    "AvgPool1d": ((2, 10), POOLED),
    "AvgPool2d": ((2, 10, 10), POOLED),
    "AdaptiveAvgPool1d": ((2, 9), {"output_size": 1}),
    "AdaptiveAvgPool2d": ((2, 9, 9), {"output_size": 1}),
    "BatchNorm1d": ((6,), {"num_features": 6}),
    "BatchNorm2d": ((2, 9, 9), {"num_features": 2}),
    "LayerNorm": ((6,), {"normalized_shape": 6}),
    "GroupNorm": ((4, 9), {"num_groups": 2, "num_channels": 4}),
}
# Other values for each argument with a default.
OTHERS: Final[dict[str, tuple[Any, ...]]] = {
    "affine": (False,),
    "bias": (False,),
    "ceil_mode": (True,),
    "count_include_pad": (False,),
    "device": (),
    "dilation": (2,),
    "dim": (0, 1, -1),
    "divisor_override": (2,),
    "dtype": (torch.float64,),
    "elementwise_affine": (False,),
    "end_dim": (1,),
    "eps": (0.5,),
    "groups": (2,),
    "inplace": (True,),
    "momentum": (0.5,),
    "p": (0.9,),
    "padding": (1,),
    "padding_mode": ("reflect",),
    "return_indices": (True,),
    "start_dim": (0, 2),
    "stride": (1, 2),
    "track_running_stats": (False,),
}


def variants() -> list[tuple[str, dict[str, Any]]]:
    found = []
    for kind in MODULES:
        given = inspect.signature(getattr(nn, kind)).parameters.values()
        names = [each.name for each in given if each.default is not inspect.Parameter.empty]
        others = [{name: value} for name in names for value in OTHERS[name]]
        found += [(kind, changed) for changed in ({}, *others)]
    return found


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(("kind", "changed"), variants(), ids=str)
def test_a_module_is_exact_or_refused(
    kind: str, changed: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The comparison with the module would refuse the rest."""
    notes, compare = list[str](), comparison.compare

    def compare_strictly(*given: Any, **more: Any) -> tuple[str, ...]:
        try:
            notes.extend(compare(*given, **more))
        except ConfigError as error:
            raise AssertionError(str(error)) from None
        return ()

    monkeypatch.setattr(comparison, "compare", compare_strictly)
    shape, arguments = MODULES[kind]
    module = getattr(nn, kind)(**arguments | changed)
    for parameter in module.parameters():
        nn.init.uniform_(parameter, 0.5, 2)
    try:
        gossipfl.Model.from_torch(nn.Sequential(module), shape=shape)
    except ConfigError:
        assert changed
    else:
        assert "differs from PyTorch" in notes[0]
