"""The operator's commands reach real nodes without a copied file."""

import shutil

import numpy as np

from tests.loopback.computers import Computer
from tests.loopback.test_processes import directory

__all__ = ["directory"]


def test_a_node_beside_the_key_and_an_old_copy_on_a_laptop_deliver_revocations(directory):
    hall, shed, laptop = (Computer(directory / name) for name in ("hall", "shed", "laptop"))
    rows = directory / "rows.csv"
    values = np.random.default_rng(0).normal(size=200)
    rows.write_text("ampere,state\n" + "".join(f"{x:.2f},{'ab'[int(x > 0)]}\n" for x in values))
    hall.run("cluster", "create", "pumps", "--like", str(rows), "--target", "state")
    shutil.copytree(hall.home / ".gossipfl", laptop.home / ".gossipfl")

    def admit(name: str, key: str) -> str:
        return hall.run("cluster", "admit", name, "--public-key", key.strip())

    for computer in (hall, shed):
        assert "The admission" not in admit(computer.home.name, computer.run("key"))
    assert not (hall.home / ".gossipfl" / "watch").exists()  # scripts stay fast
    node = "node", "--data", str(rows), "--join"
    with hall.serving(*node, "hall.join") as hall_event:
        address = hall_event("node.ready")["address"]
        with shed.serving(*node, str(hall.home / "shed.join"), "--peer", address) as shed_event:
            shed_event("exchange.first")
            assert "The admission is on hall, shed." in admit("spare", laptop.run("key"))

            output = laptop.run("cluster", "revoke", "shed", "--peer", address)
            assert "The revocation is on hall." in output
            assert "The revocation is not yet on spare." in output
            shed_event("node.revoked")
            again = laptop.run("cluster", "revoke", "shed", "--peer", address)
            assert "The revocation is on hall." in again
            assert "gossipfl leave" in shed.run("status")
        assert "The revocation is on hall." in hall.run("cluster", "revoke", "spare")
        assert hall.run("cluster", "show").count("revoked") == 2
