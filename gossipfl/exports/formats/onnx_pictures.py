"""Puts the feature extractor for pictures before an exported ONNX graph, and takes it off again."""

import json
from typing import Any, Final

import numpy as np

from gossipfl.answers.trained import UsableModel
from gossipfl.common.onnx_runtime import import_runtime
from gossipfl.data.pictures.graph import INPUT as PIXELS
from gossipfl.data.pictures.graph import OUTPUT, network_file
from gossipfl.data.pictures.inputs import check_weights, inputs_of
from gossipfl.data.pictures.onnx_writer import FLOAT, UINT8, Writer
from gossipfl.data.pictures.weights import load_weights
from gossipfl.data.transforms.picture_inputs import PictureInputs
from gossipfl.exports.formats.onnx_file import PRODUCER
from gossipfl.exports.formats.parts import INPUT, difference, load_package

# The key of the metadata that has the shape of `INPUT`, where the feature extractor ends.
SHAPE_KEY: Final = "front_end_shape"
SAMPLES: Final = 8


def with_picture_input(content: bytes, pictures: PictureInputs) -> bytes:
    """The file of `onnx_file`, but with u8[n, side, side, 3] as its input. Raises ConfigError."""
    onnx = load_package("onnx")
    file = onnx.load_from_string(content)
    helper = onnx.helper
    front = onnx.load_from_string(_picture_input(pictures)).graph
    rest = file.graph
    shape = ["n", pictures.side, pictures.side, 3]
    # `gossipfl import` reads constants from the end, so those of the feature extractor come first.
    whole = helper.make_graph(
        [*front.node, helper.make_node("Identity", [OUTPUT], [INPUT]), *rest.node],
        rest.name,
        [helper.make_tensor_value_info(PIXELS, UINT8, shape)],
        rest.output,
        [*front.initializer, *rest.initializer],
    )
    file.graph.CopyFrom(whole)
    file.metadata_props.add(key=SHAPE_KEY, value=json.dumps(pictures.shape))
    found: bytes = file.SerializeToString()
    return found


def _picture_input(pictures: PictureInputs) -> bytes:
    if pictures.is_pretrained:
        check_weights(pictures)
        return network_file(load_weights(), with_maps=False)
    graph = Writer("network")
    graph.add("Div", graph.add("Cast", PIXELS, to=FLOAT), np.array(255.0), result=OUTPUT)
    return graph.file({}, {})


def remove_picture_input(file: Any) -> None:
    """The reverse of `with_picture_input`, in place on a parsed file. Other files stay as they are.

    Raises ValueError and TypeError for a damaged file.
    """
    shapes = [each.value for each in file.metadata_props if each.key == SHAPE_KEY]
    if file.producer_name != PRODUCER or not shapes:
        return
    graph = file.graph
    helper = load_package("onnx").helper
    del graph.node[: [list(node.output) for node in graph.node].index([INPUT]) + 1]
    del graph.initializer[: sum(each.name.startswith("network/") for each in graph.initializer)]
    del graph.input[:]
    graph.input.append(helper.make_tensor_value_info(INPUT, FLOAT, ["n", *json.loads(shapes[0])]))


def picture_difference(model: UsableModel, pictures: PictureInputs, content: bytes) -> float | None:
    """`difference` of the file on SAMPLES random pictures, or None without ONNX Runtime."""
    try:
        runtime = import_runtime()
    except ImportError:
        return None
    # Blocks of colours, whose features are nearer to those of photographs than those of noise.
    blocks = np.random.default_rng(0).integers(0, 256, (SAMPLES, 8, 8, 3), np.uint8)
    places = np.arange(pictures.side) * 8 // pictures.side
    pixels = np.ascontiguousarray(blocks[:, places][:, :, places])
    session = runtime.InferenceSession(content, providers=["CPUExecutionProvider"])
    (found,) = session.run(None, {PIXELS: pixels})
    return difference(model, np.stack([inputs_of(pictures, each) for each in pixels]), found)
