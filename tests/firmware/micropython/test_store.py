"""The power of a board is cut at each byte that it writes to files, and files are damaged."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from gossipfl.protocol.devices.keys import print_code
from gossipfl.protocol.gossip.link import Resynced
from tests.firmware.device import CODE, Wire, check_link, copied, device_for, plan_of, session_for
from tests.firmware.micropython.board import Board, Interpreter
from tests.firmware.test_store import run_until_dead

WIDTHS = (5, 4, 3)
# Long runs test each byte.
EVERY_BYTE = pytest.mark.parametrize("stride", [61, pytest.param(1, marks=pytest.mark.soak)])


def wire_in(interpreter: Interpreter, directory: Path) -> tuple[Board, Wire]:
    """A device that is not enrolled yet, and its gateway."""
    directory.mkdir(exist_ok=True)
    board = device_for(lambda *rows: Board(interpreter, directory, *rows), WIDTHS)
    assert isinstance(board, Board)
    return board, Wire(board, session_for(plan_of(WIDTHS)))


@pytest.fixture
def running(interpreter: Interpreter, tmp_path: Path) -> tuple[Board, Wire]:
    """A device after its third exchange."""
    board, wire = wire_in(interpreter, tmp_path)
    board.enrol(print_code(CODE))
    wire.run_until(lambda look: look.exchanges == 3 and look.phase == "resting")
    return board, wire


@EVERY_BYTE
def test_a_board_survives_power_cuts_during_enrolment_and_download(
    interpreter: Interpreter, tmp_path: Path, stride: int
) -> None:
    cut = 0
    while True:
        board, wire = wire_in(interpreter, tmp_path / str(cut))
        board.cut_after(cut)
        board.enrol(print_code(CODE))
        for _ in range(25):
            wire.step()
        if not board.dead:
            break
        board.reset()
        wire.incoming = b""
        if board.look().phase == "unenrolled":
            assert board.enrol(print_code(CODE))
        wire.run_until(lambda look: look.exchanges >= 1 and look.phase == "resting")
        check_link(wire)
        cut += stride
    assert cut > 400


@EVERY_BYTE
def test_a_board_survives_power_cuts_during_exchanges_and_checkpoints(
    running: tuple[Board, Wire], tmp_path: Path, stride: int
) -> None:
    """No exchange is lost or repeated, and the anchor is not downloaded again."""
    board, wire = running
    session, found = wire.session, set[int]()
    shutil.copytree(board.state, tmp_path / "kept")
    for cut in range(0, 1800, stride):
        shutil.rmtree(board.state)
        shutil.copytree(tmp_path / "kept", board.state)
        board.reset()
        wire.incoming, wire.session = b"", copied(session)
        board.cut_after(cut)
        run_until_dead(wire)
        board.reset()
        wire.incoming = b""
        reached = board.look().sequence
        assert wire.session.state.sequence in (reached, reached + 1)
        wire.run_until(lambda look: look.phase == "resting")
        check_link(wire)
        found.add(reached)
    assert sum(isinstance(record, Resynced) for record in wire.records) == 1
    assert not wire.errors
    assert len(found) > 4


def test_a_board_starts_with_damaged_files(
    running: tuple[Board, Wire],
) -> None:
    board, _ = running
    rng = np.random.default_rng(0)
    assert any(board.state.iterdir())
    for path in board.state.iterdir():
        whole = path.read_bytes()
        for place in range(0, len(whole), 23):
            damaged = bytearray(whole)
            damaged[place] ^= 1 << rng.integers(8)
            path.write_bytes(damaged[: None if place % 2 else place + 1])
            board.reset()
            assert board.look().phase in ("unenrolled", "keying", "greeting")
        path.write_bytes(whole)


def test_a_board_with_a_full_filesystem_stops_and_sends_nothing(
    running: tuple[Board, Wire],
) -> None:
    board, wire = running
    board.fill()
    sent = len(wire.sent)
    for _ in range(10):
        wire.step()
    assert board.look().phase == "failed"
    assert len(wire.sent) == sent
    board.reset()
    look = wire.run_until(lambda look: look.sequence == 5 and look.phase == "resting")
    assert look.sequence == wire.session.state.sequence
    check_link(wire)
