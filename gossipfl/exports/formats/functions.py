"""The functions that the step `Apply` can name, and how each format writes them."""

from typing import Final, NamedTuple


class Function(NamedTuple):
    """c, numpy: expressions of x, with {} for the operand.  onnx, tflite: operators."""

    c: str
    onnx: str
    tflite: str
    numpy: str


FUNCTIONS: Final = {
    "add": Function("x + {}", "Add", "ADD", "x + {}"),
    "subtract": Function("x - {}", "Sub", "SUB", "x - {}"),
    "multiply": Function("x * {}", "Mul", "MUL", "x * {}"),
    "divide": Function("x / {}", "Div", "DIV", "x / {}"),
    "round": Function("rintf(x)", "Round", "ROUND", "np.rint(x)"),
    "relu": Function("x > 0 ? x : 0", "Relu", "RELU", "np.maximum(x, 0)"),
    "tanh": Function("tanhf(x)", "Tanh", "TANH", "np.tanh(x)"),
    "logistic": Function("@NAME@_logistic(x)", "Sigmoid", "LOGISTIC", "logistic(x)"),
    # Along the last axis. C headers return logits instead.
    "softmax": Function("", "Softmax", "SOFTMAX", "softmax(x)"),
}
