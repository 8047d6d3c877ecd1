"""A device never uses a counter twice, whatever happens to its storage.

The counter is the nonce of a frame. Two frames with one nonce would reveal their content.
"""

from collections.abc import Callable

import numpy as np
import pytest
from attrs import evolve

from tests.firmware.device import (
    Device,
    Make,
    Wire,
    c_devices,
    check_link,
    copied,
    device_for,
    plan_of,
    session_for,
    wire_for,
)
from tests.firmware.library import SMALL, built
from tests.firmware.micropython.board import Board

WIDTHS = (5, 4, 3)
# The content of a slot after damage, from a former content and the present one.
Damage = Callable[[bytes, bytes, np.random.Generator], bytes]


def read_slot(device: Device | Board, slot: int) -> bytes:
    if isinstance(device, Board):
        return (device.state / str(slot)).read_bytes()
    return bytes(device.flash(2 * SMALL.slot)[slot * SMALL.slot :][: SMALL.slot]).rstrip(b"\xff")


def write_slot(device: Device | Board, slot: int, content: bytes) -> None:
    if isinstance(device, Board):
        (device.state / str(slot)).write_bytes(content)
    else:
        whole = np.frombuffer(content.ljust(SMALL.slot, b"\xff"), np.uint8)
        device.flash(2 * SMALL.slot)[slot * SMALL.slot :][: SMALL.slot] = whole


def lose(_: bytes, __: bytes, ___: np.random.Generator) -> bytes:
    return b""


def flip_a_bit(_: bytes, content: bytes, rng: np.random.Generator) -> bytes:
    changed = bytearray(content)
    changed[rng.integers(len(content))] ^= 1 << rng.integers(8)
    return bytes(changed)


def roll_back(former: bytes, _: bytes, __: np.random.Generator) -> bytes:
    """Records are missing at the end, or the whole checkpoint. No checksum shows it."""
    return former


def restart(wire: Wire, steps: int) -> None:
    """Resets the device and continues for some steps."""
    wire.device.reset()
    wire.incoming = b""
    for _ in range(steps):
        wire.step()


def test_counters_increase_over_resets(make: Make) -> None:
    wire, rng = wire_for(make, WIDTHS), np.random.default_rng(0)
    for _ in range(20):
        restart(wire, int(rng.integers(20)))
    found = wire.counters()
    assert len(found) > 20
    assert found == sorted(set(found))


@pytest.mark.parametrize("damage", [lose, flip_a_bit, roll_back])
def test_no_damage_to_one_slot_repeats_a_counter(make: Make, damage: Damage) -> None:
    """The next damage comes at any time after the first, also before another checkpoint."""
    wire, rng = wire_for(make, WIDTHS), np.random.default_rng(1)
    wire.run_until(lambda look: look.exchanges == 3)
    for _ in range(15):
        slot = int(rng.integers(2))
        former = read_slot(wire.device, slot)
        restart(wire, int(rng.integers(25)))
        write_slot(wire.device, slot, damage(former, read_slot(wire.device, slot), rng))
        restart(wire, int(rng.integers(1, 6)))
    found = wire.counters()
    assert len(found) > 50
    assert found == sorted(set(found))
    wire.run_until(lambda look: look.sequence > 3 and look.phase == "resting")
    check_link(wire)


@pytest.mark.parametrize("stride", [101, pytest.param(1, marks=pytest.mark.soak)])
def test_power_cuts_while_a_slot_is_repaired_repeat_no_counter(make: Make, stride: int) -> None:
    wire, rng = wire_for(make, WIDTHS), np.random.default_rng(2)
    wire.run_until(lambda look: look.exchanges == 3 and look.phase == "resting")
    slots, session, sent = [read_slot(wire.device, i) for i in range(2)], wire.session, wire.sent
    for cut in range(0, 1500, stride):
        for slot, content in enumerate(slots):
            write_slot(wire.device, slot, content)
        write_slot(wire.device, cut % 2, slots[cut % 2][: rng.integers(len(slots[cut % 2]))])
        wire.session, wire.sent = copied(session), sent.copy()
        wire.device.reset()
        wire.device.cut_after(cut)
        wire.run_until(lambda _: wire.device.dead or len(wire.sent) > len(sent) + 9)
        restart(wire, 5)
        write_slot(wire.device, int(rng.integers(2)), b"")
        restart(wire, 5)
        found = wire.counters()
        assert found == sorted(set(found))


@pytest.mark.long
@pytest.mark.parametrize("parameters", [40, 200], ids=["larger", "smaller"])
def test_firmware_with_other_slots_keeps_key_and_counter(tmp_path_factory, parameters) -> None:
    """The checkpoint of the large model does not fit into a small slot."""
    large = evolve(SMALL, parameters=200, units=23, slot=3072)
    before, after = (large, SMALL) if parameters == 200 else (SMALL, large)
    widths = (5, 20, 3) if parameters == 200 else WIDTHS
    wire = wire_for(c_devices(built(tmp_path_factory, before)), widths)
    wire.run_until(lambda look: look.sequence > 70)
    flashed = device_for(c_devices(built(tmp_path_factory, after)), WIDTHS)
    common = 2 * SMALL.slot
    flashed.flash(common)[:] = wire.device.flash(common)
    flashed.reset()
    session = session_for(plan_of(WIDTHS))
    session.keyring = wire.session.keyring
    again = Wire(flashed, session)
    again.run_until(lambda _: session.state.sequence > 2)
    assert not again.errors
    assert min(again.counters()) > max(wire.counters())
