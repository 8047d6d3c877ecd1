"""A viewer ends with its node, also if the revoking copy of the key learns of it only later."""

import shutil
import time

import pytest

from gossipfl.cluster.draft import Draft
from gossipfl.common.time_units import DAY_S
from gossipfl.config import build_config
from gossipfl.operator.backups.succession import succeed
from gossipfl.operator.directory import Operator
from gossipfl.operator.members.merging import Signed, merge
from gossipfl.operator.places import list_state
from gossipfl.protocol.security.identity import DeviceKey
from gossipfl.runtime.state.home import Home


@pytest.mark.parametrize(
    ("signer", "admitted_days", "ends"), [("copy", 0, True), ("saw", 0, False), ("copy", 9, False)]
)
def test_a_viewer_that_the_backup_lacks(tmp_path, monkeypatch, signer, admitted_days, ends):
    saw = Operator.create(tmp_path / "saw", Draft.of("saw", {}))
    key = DeviceKey.generate().public
    saw.admit("saw", key, ("peer",))
    copy = Operator(shutil.copytree(saw.path, tmp_path / "copy"))
    list_state(saw.path, saw.members[0].serial, tmp_path / "node")
    now_s = time.time()
    with monkeypatch.context() as patch:
        patch.setattr("time.time", lambda: now_s + admitted_days * DAY_S)
        saw.admit(f"viewer-saw-at-{key.hex()[:8]}", DeviceKey.generate().public, ("viewer",))
    revocations = Operator(tmp_path / signer).revoke("saw")
    merge(copy, Signed((revocations,), None, ()), now_s)  # revocations travel first
    merged = merge(copy, Signed((), None, tuple(saw.ledger.signed)), now_s)
    merge(saw, merged, now_s)
    assert [member.revoked for member in saw.members] == [True, ends]
    assert merge(copy, merged, now_s).revocations == merged.revocations


def test_a_successor_with_the_folder_of_a_card_names_the_viewer(tmp_path, monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "saw")
    saw = Operator.create(tmp_path / "saw", Draft.of("saw", {}))
    key = DeviceKey.generate().public
    viewer = f"viewer-saw-at-{key.hex()[:8]}"
    saw.admit("saw", key, ("peer",))
    saw.admit(viewer, DeviceKey.generate().public, ("viewer",))
    list_state(saw.path, saw.members[0].serial, tmp_path / "node")
    copy = Operator(shutil.copytree(saw.path, tmp_path / "copy"))
    said = []
    succeed(Home(tmp_path / "node"), build_config({}, "test"), copy, said.append)
    assert any(f"gossipfl cluster revoke {viewer}" in sentence for sentence in said)
