"""Links a kernel's object code, and loads it into this process.

LLVM's own loader adds tens of megabytes to each process, more than the rest of a node. So on Linux
this module links the code. Kernels use the large code model, which refers to everything by 64-bit
addresses and has only one type of relocation on x86-64 and seven on AArch64. Other types, and
other systems, use LLVM's loader.
"""

import contextlib
import ctypes
import os
import struct
import sys
from collections.abc import Callable, Mapping

from attrs import frozen

from gossipfl.kernels.toolchain.elf import Elf
from gossipfl.kernels.toolchain.executable import place

ENTRY = "kernel"
_JUMP_BYTES_MAX = 16
_engines: list[object] = []  # LLVM's; they own the memory of the code that they loaded

Place = Callable[[bytearray, int, int, int], None]
"""Writes an address: (image, offset to write at, address to write, address of that offset)."""


def _word(image: bytearray, offset: int, value: int, _: int) -> None:
    struct.pack_into("<Q", image, offset, value)


def _move(part: int) -> Place:
    """For MOVZ and MOVK of AArch64, which hold 16 bits of the address; part 0 is the lowest."""

    def write(image: bytearray, offset: int, value: int, _: int) -> None:
        (code,) = struct.unpack_from("<I", image, offset)
        bits = value >> 16 * part & 0xFFFF
        struct.pack_into("<I", image, offset, code & ~(0xFFFF << 5) | bits << 5)

    return write


def _branch(image: bytearray, offset: int, value: int, here: int) -> None:
    """For B and BL of AArch64, which hold the distance in instructions."""
    (code,) = struct.unpack_from("<I", image, offset)
    distance = (value - here) >> 2 & 0x3FFFFFF
    struct.pack_into("<I", image, offset, code & ~0x3FFFFFF | distance)


@frozen
class Machine:
    """places: the relocation types of the large code model (System V ABI of the processor).

    jump: code that jumps to the address stored behind it. AArch64 needs it, because a call reaches
    128 MiB only.
    """

    places: dict[int, Place]
    jump: bytes = b""


MACHINES = {
    "x86_64": Machine({1: _word}),
    "aarch64": Machine(
        {
            **{257: _word, 264: _move(0), 266: _move(1), 268: _move(2), 269: _move(3)},
            **{282: _branch, 283: _branch},
        },
        jump=struct.pack("<II", 0x58000050, 0xD61F0200),  # LDR X16, 8;  BR X16
    ),
}


def load(code: bytes) -> int:
    """Load object code, for the rest of the process. Returns the address of its function ENTRY."""
    machine = MACHINES.get(os.uname().machine) if sys.platform == "linux" else None
    if machine is not None:
        elf = Elf(code)
        if all(kind in machine.places for _, kind, *_ in elf.relocations()):
            return _load_here(elf, machine)
    return _load_by_llvm(code)


def _load_here(elf: Elf, machine: Machine) -> int:
    library, outside = ctypes.CDLL(None, use_errno=True), elf.outside()
    found = {name: _address(library, name) for name in outside}
    size = len(elf.image) + _JUMP_BYTES_MAX * (len(outside) + 1)
    start = place(size, lambda start: link(elf, machine, found, start))
    if os.uname().machine == "aarch64":  # its instruction cache does not notice written memory
        # Linux clears the cache for pages that become executable, so this is a precaution.
        with contextlib.suppress(OSError, AttributeError):
            ctypes.CDLL("libgcc_s.so.1").__clear_cache(
                ctypes.c_void_p(start), ctypes.c_void_p(start + size)
            )
    return start + elf.symbol(ENTRY)


def _address(library: ctypes.CDLL, name: str) -> int:
    """The address of a function of the C library or of Python."""
    return ctypes.cast(getattr(library, name), ctypes.c_void_p).value or 0


def link(elf: Elf, machine: Machine, outside: Mapping[str, int], start: int) -> bytes:
    """The image with all addresses filled in, for memory at `start`.

    outside: addresses of the external functions.
    """
    image, jumps = bytearray(elf.image), dict(outside)
    if machine.jump:
        image.extend(bytes(-len(image) % _JUMP_BYTES_MAX))
        for name, address in outside.items():
            jumps[name] = start + len(image)
            image.extend(machine.jump + struct.pack("<Q", address))
    for offset, kind, name, inside, addend in elf.relocations():
        value = (jumps[name] if inside is None else start + inside) + addend
        machine.places[kind](image, offset, value, start + offset)
    return bytes(image)


def _load_by_llvm(code: bytes) -> int:
    from llvmlite import binding

    binding.initialize_native_target()
    binding.initialize_native_asmprinter()
    machine = binding.Target.from_default_triple().create_target_machine()
    engine = binding.create_mcjit_compiler(binding.parse_assembly(""), machine)
    engine.add_object_file(binding.ObjectFileRef.from_data(code))
    engine.finalize_object()
    _engines.append(engine)
    return int(engine.get_function_address(ENTRY))
