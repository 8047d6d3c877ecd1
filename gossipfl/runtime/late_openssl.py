"""Keeps OpenSSL out of the memory of nodes that do not use TLS, which is 5 MB.

Links are encrypted by libsodium. But trio imports `ssl`, and `hashlib` imports OpenSSL's versions
of hash functions that Python has itself.
"""

import sys
from importlib import import_module
from importlib.util import find_spec, module_from_spec
from threading import RLock
from types import ModuleType
from typing import Any, Final

# Python's own hash functions. Some distributions leave them out.
OWN: Final = ("_md5", "_sha1", "_sha2", "_sha3", "_blake2")
# NumPy, trio and shutil import these, but most nodes never use them. They take 1 MB.
# Each has the module without which its import fails, as it does in some builds of Python.
UNUSED: Final = {"idna": "idna", "pickle": "pickle", "bz2": "_bz2", "lzma": "_lzma"}
_loading: Final = RLock()
_late: Final[list[ModuleType]] = []


class LateModule(ModuleType):
    """A module that is executed when a program first uses one of its names.

    `importlib.util.LazyLoader` would already execute it at the second import.
    """

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # the import system asks for such names
            raise AttributeError(name)
        with _loading:  # other threads wait until all names exist
            if self in _late:
                _late.remove(self)
                assert self.__spec__ is not None
                assert self.__spec__.loader is not None
                self.__spec__.loader.exec_module(self)
        if name not in vars(self):
            raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")
        return vars(self)[name]


def postpone(name: str) -> ModuleType | None:
    """Let imports of this module find a `LateModule`, and return it. None if it does not exist."""
    spec = find_spec(name)
    if spec is None:
        return None
    module = sys.modules[name] = module_from_spec(spec)
    module.__class__ = LateModule
    _late.append(module)
    return module


def postpone_openssl() -> None:
    """Load OpenSSL with the first use of TLS. Does nothing if it is loaded already.

    Must be called before `hashlib` and trio are imported. Not for processes that run code of
    others, which may need more of `hashlib`.
    """
    if "hashlib" in sys.modules or "ssl" in sys.modules or not _has_own_hashes():
        return
    if postpone("ssl") is not None:
        sys.modules["_hashlib"] = None  # type: ignore[assignment]  # its import fails


def postpone_unused() -> None:
    """Must be called before these libraries are imported."""
    for name, needed in UNUSED.items():
        if name not in sys.modules and find_spec(needed):
            postpone(name)


def import_asyncio() -> None:
    """Import asyncio, which some drivers need, without its TLS if OpenSSL is postponed."""
    with _loading:
        late = sys.modules.get("ssl")
        if late in _late and "asyncio" not in sys.modules:
            sys.modules["ssl"] = None  # type: ignore[assignment]
            try:
                import_module("asyncio")
            finally:
                sys.modules["ssl"] = late


def _has_own_hashes() -> bool:
    return all(map(find_spec, OWN))
