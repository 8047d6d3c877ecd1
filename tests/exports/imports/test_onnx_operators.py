"""Each ONNX operator is computed exactly or refused, whatever its attributes are."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest
from attrs import Factory, frozen

from gossipfl.errors import ConfigError
from gossipfl.exports.imports import importing
from gossipfl.exports.imports.comparison import compare
from gossipfl.exports.imports.importing import import_model
from gossipfl.exports.imports.onnx_operators import OPERATORS

onnx: Any = pytest.importorskip("onnx")
OPSET: Final = 21
RNG: Final = np.random.default_rng(0)
Arrays = tuple[np.ndarray, ...]


@frozen(eq=False)
class Case:
    """An operator whose first input is an example of this shape, followed by constants.

    shape: empty if all inputs are constants. The result is then added to the example.
    output: place of the result.
    """

    shape: tuple[int, ...] = ()
    constants: Arrays = ()
    attributes: dict[str, Any] = Factory(dict)
    output: int = 0


def floats(*shape: int) -> np.ndarray:
    return RNG.uniform(0.5, 2, shape).astype(np.float32)


def integers(*numbers: int) -> np.ndarray:
    return np.array(numbers, np.int64)


VECTOR: Final = Case((4,))
IMAGE: Final = (2, 9, 9)
POOL: Final = Case(IMAGE, attributes={"kernel_shape": [3, 3], "strides": [3, 3]})
SOFT: Final = {"coefficients": floats(12).tolist(), "intercepts": floats(3).tolist()}
CASES: Final[dict[str, Case]] = {
    **dict.fromkeys(("Add", "Sub", "Mul", "Div"), Case((4,), (floats(4),))),
    **dict.fromkeys(("Identity", "Dropout", "Relu", "Tanh", "Sigmoid", "Clip"), VECTOR),
    **dict.fromkeys(("Softmax", "LogSoftmax", "Normalizer"), VECTOR),
    "Cast": Case((4,), attributes={"to": 1}),
    "Gemm": Case((4,), (floats(4, 4), floats(4))),
    "MatMul": Case((4,), (floats(4, 3),)),
    "Conv": Case(IMAGE, (floats(4, 2, 3, 3), floats(4))),
    "MaxPool": POOL,
    "AveragePool": POOL,
    "GlobalAveragePool": Case(IMAGE),
    "ReduceMean": Case(IMAGE, (integers(2, 3),)),
    "BatchNormalization": Case((4,), tuple(floats(4) for _ in range(4))),
    "LayerNormalization": Case((4,), (floats(4), floats(4))),
    "GroupNormalization": Case((4, 5), (floats(4), floats(4)), {"num_groups": 2}),
    "GRU": Case(
        (6, 3),
        (floats(1, 15, 3) - 1, floats(1, 15, 5) - 1, floats(1, 30) - 1),
        {"hidden_size": 5, "linear_before_reset": 1},
        output=1,
    ),
    "Reshape": Case((2, 3), (integers(0, 6),)),
    "Flatten": Case((2, 3)),
    "Transpose": Case((2, 3), attributes={"perm": [0, 2, 1]}),
    "Squeeze": Case((1, 3), (integers(1),)),
    "Unsqueeze": Case((3,), (integers(1),)),
    "Gather": Case((4,), (integers(3, 2, 1, 0),), {"axis": 1}),
    "Slice": Case((4,), (integers(-1), integers(-5), integers(1), integers(-1))),
    "Concat": Case((), (floats(1, 2), floats(1, 2)), {"axis": 1}),
    "ConstantOfShape": Case((), (integers(4),)),
    "Expand": Case((), (floats(1), integers(4))),
    "Constant": Case((), (), {"value_floats": [1.0, 2.0, 3.0, 4.0]}),
    "Shape": Case((), (floats(1, 2, 3, 4),)),
    "Scaler": Case((4,), attributes={"offset": floats(4).tolist(), "scale": floats(4).tolist()}),
    "LinearClassifier": Case(
        (4,), (), {**SOFT, "post_transform": "SOFTMAX", "classlabels_ints": [0, 1, 2]}, output=1
    ),
    "LinearRegressor": Case((4,), (), {**SOFT, "targets": 3}),
}
TENSOR: Final = onnx.helper.make_tensor("value", onnx.TensorProto.FLOAT, [1], [2.5])
# Other values for each attribute that the operators have.
OTHERS: Final[dict[str, tuple[Any, ...]]] = {
    "activation_alpha": ([0.5, 0.5],),
    "activation_beta": ([0.5, 0.5],),
    "activations": (["Sigmoid", "Tanh"], ["Relu", "Tanh"], ["Sigmoid", "Relu"]),
    "allowzero": (1,),
    "alpha": (0.5,),
    "auto_pad": ("SAME_UPPER", "SAME_LOWER", "VALID"),
    "axis": (0, 1, -1, 2),
    "beta": (0.5,),
    "ceil_mode": (1,),
    "classlabels_ints": ([3, 2, 1],),
    "classlabels_strings": (["a", "b", "c"],),
    "clip": (0.1,),
    "coefficients": (floats(12).tolist(),),
    "count_include_pad": (1,),
    "dilations": ([2, 2],),
    "direction": ("reverse", "bidirectional"),
    "end": (2,),
    "epsilon": (0.5,),
    "group": (2,),
    "hidden_size": (5,),
    "intercepts": (floats(3).tolist(),),
    "keepdims": (0,),
    "kernel_shape": ([3, 3], [2, 2]),
    "layout": (1,),
    "linear_before_reset": (0,),
    "momentum": (0.1,),
    "multi_class": (1,),
    "noop_with_empty_axes": (1,),
    "norm": ("L1", "L2", "MAX"),
    "num_groups": (1, 4),
    "offset": ([1.0],),
    "pads": ([1, 1, 1, 1], [1, 0, 0, 0]),
    "perm": ([0, 1, 2], [1, 0, 2]),
    "post_transform": ("NONE", "LOGISTIC", "SOFTMAX", "SOFTMAX_ZERO", "PROBIT"),
    "round_mode": ("down",),
    "saturate": (0,),
    "scale": ([3.0],),
    "seed": (3,),
    "sparse_value": (),
    "start": (1,),
    "stash_type": (1,),
    "storage_order": (1,),
    "strides": ([1, 1], [2, 2]),
    "targets": (1,),
    "to": (1, 11, 10, 7, 6, 9, 8),
    "training_mode": (1,),
    "transA": (1,),
    "transB": (1,),
    "value": (TENSOR,),
    "value_float": (2.5,),
    "value_floats": ([4.0, 3.0, 2.0, 1.0],),
    "value_int": (2,),
    "value_ints": ([4, 3, 2, 1],),
    "value_string": (),
    "value_strings": (),
}


def schema_of(operator: str) -> Any:
    for domain, version in (("", OPSET), ("ai.onnx.ml", 3)):
        if onnx.defs.has(operator, version, domain):
            return onnx.defs.get_schema(operator, version, domain)
    raise AssertionError(operator)


def variants() -> Iterator[tuple[str, dict[str, Any]]]:
    for operator, case in CASES.items():
        yield operator, case.attributes
        for name in schema_of(operator).attributes:
            for value in OTHERS[name]:
                kept = {} if operator == "Constant" else case.attributes
                yield operator, kept | {name: value}


def make_file(operator: str, case: Case, attributes: dict[str, Any]) -> Any:
    """A model x -> operator -> y, or x -> x + operator."""
    helper, domain = onnx.helper, schema_of(operator).domain
    names = [f"constant{place}" for place in range(len(case.constants))]
    before, after, given = [], [], "x"
    results = [f"r{place}" for place in range(case.output + 1)]
    if operator == "GRU":  # has the batch second
        before, given = [helper.make_node("Transpose", ["x"], ["t"], perm=[1, 0, 2])], "t"
        after = [helper.make_node("Squeeze", [results[-1], "zero"], ["y"])]
    elif not case.shape:
        if operator == "Shape":
            after = [helper.make_node("Cast", [results[-1]], ["c"], to=1)]
            results.append("c")
        after.append(helper.make_node("Add", ["x", results[-1]], ["y"]))
        results = results[: case.output + 1]
    else:
        results[-1] = "y"
    inputs = [*([given] if case.shape else []), *names]
    node = helper.make_node(operator, inputs, results, domain=domain, **attributes)
    constants = dict(zip(names, case.constants, strict=True)) | {"zero": integers(0)}
    shape = case.shape or (4,)
    graph = helper.make_graph(
        [*before, node, *after],
        "g",
        [helper.make_tensor_value_info("x", 1, ["n", *shape])],
        [helper.make_tensor_value_info("y", 1, None)],
        [onnx.numpy_helper.from_array(array, name) for name, array in constants.items()],
    )
    opsets = [helper.make_opsetid("", OPSET), helper.make_opsetid("ai.onnx.ml", 3)]
    return helper.make_model(graph, opset_imports=opsets)


def test_every_operator_and_attribute_is_tested() -> None:
    assert CASES.keys() == OPERATORS.keys()
    known = {name for operator in CASES for name in schema_of(operator).attributes}
    assert known <= OTHERS.keys(), "give them another value in OTHERS"


@pytest.mark.long
@pytest.mark.parametrize(("operator", "attributes"), [*variants()], ids=str)
def test_an_operator_is_exact_or_refused(
    operator: str, attributes: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The comparison with the file would refuse the rest, but only with a runtime."""

    def compare_strictly(*given: Any, **more: Any) -> tuple[str, ...]:
        try:
            return compare(*given, **more)
        except ConfigError as error:
            raise AssertionError(str(error)) from None

    monkeypatch.setattr(importing, "compare", compare_strictly)
    case, path = CASES[operator], tmp_path / "model.onnx"
    path.write_bytes(make_file(operator, case, attributes).SerializeToString())
    try:
        (note, *_) = import_model(path).notes
    except ConfigError as error:
        note = str(error)
    if attributes == case.attributes and operator not in ("Clip", "Normalizer"):
        assert "differs from" in note
