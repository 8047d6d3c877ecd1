"""A node leaves the standard library and other packages as they are."""

import pytest

from tests.compatibility.nodes import LOCAL, running

# Its login derives a key as those of PostgreSQL and Kafka do.
DRIVER = """
import hashlib, pathlib, sys, trio
from gossipfl.plugins import Driver

class Historian(Driver):
    async def run(self, sink):
        hashlib.pbkdf2_hmac("sha256", b"password", b"salt", 1)
        replaced = [
            name
            for name, module in sys.modules.copy().items()
            if module is None or type(module).__module__.startswith("gossipfl")
        ]
        pathlib.Path("replaced.part").write_text(repr(replaced))
        pathlib.Path("replaced.part").rename("replaced")
        await trio.sleep_forever()
"""


@pytest.mark.long
def test_a_driver_has_all_of_hashlib_and_finds_no_module_replaced(tmp_path_factory):
    home = tmp_path_factory.mktemp("h")
    (home / "historian.py").write_text(DRIVER)
    info = home / "historian-1.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: historian\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[gossipfl.sources]\nhistorian = historian:Historian\n")
    options = "--data", "historian://plant", "--listen", "127.0.0.1:0", *LOCAL
    with running(home, "node", *options) as node:
        node.until((home / "replaced").exists)
    assert (home / "replaced").read_text() == "[]"
