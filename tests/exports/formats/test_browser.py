"""ONNX files give the same results in a web page, with every layer and with 8-bit integers."""

import json
import sys
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest

from gossipfl.answers.trained import UsableModel
from gossipfl.exports.formats.onnx_file import onnx_file
from gossipfl.exports.formats.parts import difference, sample_rows
from tests.exports.formats.models import INTEGERS, LAYERS, WHOLE, trained
from tests.monitoring.page.browser import PROGRAM, Tab, open_browser

NODE_MODULES = Path(sys.prefix) / "node_modules"
PAGE = """<!doctype html>
<script src="node_modules/onnxruntime-web/dist/ort.wasm.min.js"></script>
<script>
async function run(file, shape, numbers) {
  const model = await ort.InferenceSession.create(file);
  const features = new ort.Tensor("float32", Float32Array.from(numbers), shape);
  const results = await model.run({ features });
  return Array.from(Object.values(results)[0].data);
}
</script>
"""


class Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        """Prints nothing."""


@pytest.fixture
def address(tmp_path: Path) -> Iterator[str]:
    """A page that runs the files beside it, in `tmp_path`."""
    pytest.importorskip("onnx")
    if PROGRAM is None or not (NODE_MODULES / "onnxruntime-web").exists():
        pytest.skip("needs Chromium, and onnxruntime-web from scripts/test-adapters")
    (tmp_path / "node_modules").symlink_to(NODE_MODULES)
    (tmp_path / "index.html").write_text(PAGE)
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Quiet, directory=tmp_path)) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()
        thread.join()


def write(model: UsableModel, folder: Path) -> str:
    """Browsers keep files, so each model has a name of its own."""
    name = f"{len(list(folder.iterdir()))}.onnx"
    (folder / name).write_bytes(onnx_file(model))
    return name


async def run_in(tab: Tab, model: UsableModel, rows: np.ndarray, folder: Path) -> np.ndarray:
    """The results of the page."""
    shape = [len(rows), *model.manifest.schema.shape]
    arguments = write(model, folder), shape, rows.ravel().tolist()
    found = await tab.run(f"run({', '.join(map(json.dumps, arguments))})")
    return np.array(found, np.float32).reshape(len(rows), -1)


async def test_a_browser_predicts_the_same(address: str, tmp_path: Path) -> None:
    floats = [*WHOLE.values(), *(trained((layer,), shape) for layer, shape in LAYERS)]
    integers = [trained(layers, shape, quantise="int8").integers() for layers, shape in INTEGERS]
    async with open_browser() as tab:
        await tab.call("Page.navigate", url=address)
        await tab.wait("window.run && window.ort")
        for model in floats:
            rows = sample_rows(model)[:8]
            assert difference(model, rows, await run_in(tab, model, rows, tmp_path)) <= 1e-5
        for model in integers:
            rows = sample_rows(model)[:64]
            found = await run_in(tab, model, rows, tmp_path)
            np.testing.assert_array_equal(found, model.outputs(rows))
