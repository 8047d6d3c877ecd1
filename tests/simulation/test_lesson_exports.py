"""The exports of a node that has only lessons know its codes, and lack a passing correction."""

import numpy as np
import pytest
import trio

from gossipfl.exports.export import export_model
from gossipfl.exports.formats.onnx_file import run_onnx
from gossipfl.node.model_loading import find_model, with_known_format
from tests.exports.formats.test_missing import in_c, in_python
from tests.simulation import test_any_order
from tests.simulation.drafted import Drafted
from tests.simulation.test_any_order import INPUTS, ROWS, SETTLING_S, Law, Rows, answers_of, tell
from tests.simulation.test_lessons import call, only_calls
from tests.simulation.test_one_answer import model_of

pytest.importorskip("onnx")
pytest.importorskip("onnxruntime")
node_with = test_any_order.node_with


def running_model(node):
    return with_known_format(model_of(node), node.home, node.home.path, "")


def assert_exports_answer(model, rows, expected, folder, tolerance):
    """The first column can have a further feature, which marks missing readings."""
    schema = model.manifest.schema
    features = np.zeros((len(rows.readings), schema.width), np.float32)
    features[:, [schema.row_names.index(name) for name in INPUTS]] = rows.readings
    export_model(model, folder / "node.onnx")
    same = pytest.approx(expected, abs=tolerance)
    assert run_onnx((folder / "node.onnx").read_bytes(), features).ravel() == same
    for run in in_python, in_c:
        assert run(model.faded(), features, folder).ravel() == same


@pytest.mark.parametrize("way", ["list", "single"])
async def test_a_code_in_lessons_is_missing_in_exports(autojump_clock, node_with, tmp_path, way):
    law = Law(np.random.default_rng(0), has_classes=False)
    rows = law.draw(ROWS)
    rows.readings[5::40, 0] = -127
    rows.readings[:, 1] += 75
    rows.readings[7, 1] = 85  # a well-known code, but here a usual reading
    rows.readings[-1, 2] = 6553.5
    asked = Rows(np.array([[-127, 84, 11], [11, 85, 6553.5], [11, 85, 9]]), np.zeros(3))
    async with node_with("told") as (cluster, node):
        await tell(node, rows.lessons(), way)
        await trio.sleep(SETTLING_S)
        replies = await call(node, "predict", asked.questions())
        assert [reply.get("missing", []) for reply in replies] == [[INPUTS[0]], [INPUTS[2]], []]
        expected = await answers_of(node, asked)
        tolerance = 0.1 * law.deviation
        assert_exports_answer(running_model(node), asked, expected, tmp_path, tolerance)
        await cluster.stop(node)
        stopped = find_model(None, node.home.path)
        assert_exports_answer(stopped, asked, expected, tmp_path, tolerance)


async def test_a_stated_code_is_missing_in_exports(autojump_clock, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    cluster = Drafted(tmp_path, monkeypatch)
    settings = only_calls(cluster, "told") | {"missing": [f"{INPUTS[0]}=45"]}
    node = cluster.found_by("told", target="target", **settings)
    law = Law(np.random.default_rng(0), has_classes=False)
    asked = Rows(np.array([[45.0, 9, 11]]), np.zeros(1))
    async with cluster.open():
        await tell(node, law.draw(ROWS).lessons(), "list")
        await trio.sleep(SETTLING_S)
        expected = await answers_of(node, asked)
        assert_exports_answer(running_model(node), asked, expected, tmp_path, 0.1 * law.deviation)


async def test_exports_lack_a_passing_correction(autojump_clock, node_with, tmp_path):
    law = Law(np.random.default_rng(0), has_classes=False)
    asked = law.draw(20)
    holiday = law.draw(10)
    offset = 5 * law.deviation
    holiday.targets += offset
    async with node_with("told") as (_, node):
        await tell(node, law.draw(ROWS).lessons(), "list")
        await trio.sleep(SETTLING_S)
        usual = await answers_of(node, asked)
        await tell(node, holiday.lessons(), "single")
        assert np.mean(await answers_of(node, asked) - usual) > 0.5 * offset
        assert_exports_answer(running_model(node), asked, usual, tmp_path, 0.1 * offset)
