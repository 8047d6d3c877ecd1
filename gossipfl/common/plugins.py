"""Finds tasks, sources, codecs and the like by name: built in, or from installed packages.

A package offers a class under an entry point. A name is only ever looked up among these, so no
manifest or address can make a node import code that its owner has not installed. Only
`Registry.load` also takes a file or a class, and it is for the owner's own options.
"""

import inspect
import re
import traceback
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from functools import cache
from pkgutil import resolve_name
from types import FrameType
from typing import TYPE_CHECKING, Final

from attrs import frozen

from gossipfl.common.class_files import load_class, place_in_files, split_class_file
from gossipfl.common.suggestion import suggest
from gossipfl.errors import ConfigError

if TYPE_CHECKING:
    from importlib.metadata import EntryPoint

# How an owner selects a plug-in: its name, FILE.py:Class, or the class.
Given = str | type
# NAME or PACKAGE/NAME. Messages repeat the package in a command, so it has no special characters.
_NAME: Final = re.compile(r"(?:([a-z0-9][a-z0-9-]{0,63})/)?([a-z][a-z0-9._+-]{0,63})")
# The package of each top-level module from which a plug-in has been loaded.
_PACKAGES: Final[dict[str, str]] = {}


class PluginError(ConfigError):
    """A name gives no usable class."""


class NotInstalled(PluginError):
    """Nothing built in or installed has this name."""


@frozen
class Plugin[T]:
    """A class that was loaded, and the errors that name it.

    title: such as "the rule lab/clipped".  is_own: whether it was given as a file or a class.
    """

    kind: type[T]
    title: str
    is_own: bool = False

    def create(self, **arguments: object) -> T:
        """A new object, which gets the arguments by position. Raises PluginError."""
        try:
            return self.kind(*arguments.values())
        except Exception as error:  # a plug-in can raise anything
            is_in_call = error.__traceback__ and not error.__traceback__.tb_next
            if isinstance(error, TypeError) and is_in_call:
                wanted = ", ".join(["self", *arguments])
                raise self.fault(f"needs __init__({wanted}), or none") from error
            raise self.failure(error) from error

    def failure(self, error: Exception) -> PluginError:
        """The error for an exception of its code."""
        return self.fault(f"has failed: {self.describe(error)}")

    def fault(self, problem: str) -> PluginError:
        """problem: a sentence without its subject, such as "must return bytes"."""
        if self.is_own:
            return PluginError(f"{self.title}{_defined_at(self.kind)} {problem}")
        return PluginError(f"{self.title} {problem}. Update that package")

    def describe(self, error: Exception) -> str:
        """See `describe_failure`."""
        bases = (each for each in self.kind.__mro__ if not each.__module__.startswith("gossipfl."))
        members = (member for base in bases for member in vars(base).values())
        files = {each.__code__.co_filename for each in members if inspect.isfunction(each)}
        return describe_failure(error, files)


def _defined_at(kind: type) -> str:
    """Its file and line in parentheses. A class of a notebook has none."""
    with suppress(OSError, TypeError):
        return f" ({inspect.getfile(kind)}:{inspect.getsourcelines(kind)[1]})"
    return ""


@frozen
class Registry[T]:
    """The classes of one kind. A built-in name always means the built-in class.

    kind: what messages call one of them.  group: of the entry points.
    base, built_in: their base class, and gossipfl's own classes by name, as "module:Class".
    """

    kind: str
    group: str
    base: str
    built_in: Mapping[str, str]

    def names(self) -> list[str]:
        """The built-in names, and then the installed ones. No plug-in is imported."""
        return [*self.built_in, *sorted(_installed(self.group).keys() - self.built_in.keys())]

    def find(self, name: str) -> type[T]:
        """The class of a NAME or a PACKAGE/NAME. Raises PluginError."""
        if name in self.built_in:
            built_in: type[T] = resolve_name(self.built_in[name])
            return built_in
        package, entry = self._entry(name)
        what = f"the {self.kind} {entry.name!r} of the package {package}"
        try:
            found = entry.load()
        except Exception as error:  # another package's import can raise anything
            remedy = _remedy(error, [entry.module.partition(".")[0]])
            raise PluginError(
                f"{what} cannot be loaded: {type(error).__name__}: {error}. {remedy}"
            ) from error
        found = self._checked(found, what, entry.value)
        for module in {x.partition(".")[0] for x in (entry.module, found.__module__)}:
            if module != "gossipfl":
                _PACKAGES[module] = package
        return found

    def load(self, given: Given) -> Plugin[T]:
        """Like `find`, but it also takes FILE.py:Class and a class. Raises ConfigError.

        It runs that file, so `given` must never come from another device.
        """
        found: object = given
        if file := split_class_file(given):
            found = load_class(*file)
        elif isinstance(given, str):
            if given.endswith(".py"):
                raise PluginError(f"name the {self.kind}'s class too: {given}:Class")
            if re.fullmatch(r"[\w/.]+:[A-Z]\w*", given):
                whole = given.replace(":", ".py:")
                raise PluginError(f"name the {self.kind}'s file with its ending: {whole}")
            return Plugin(self.find(given), f"the {self.kind} {self.full_name(given)}")
        elif isinstance(given, resolve_name(self.base)):
            raise PluginError(
                f"give the class {type(given).__name__}, and not an object of it. "
                "For other parameters, make a subclass"
            )
        name = getattr(found, "__name__", f"{found!r:.40}")
        title = f"the {self.kind} {name}"
        return Plugin(self._checked(found, title, str(given) if file else name), title, True)

    def _checked(self, found: object, what: str, source: str) -> type[T]:
        if not (isinstance(found, type) and issubclass(found, resolve_name(self.base))):
            base = self.base.rpartition(":")[2]
            raise PluginError(f"{what} is broken: {source} is no subclass of {base}")
        if lacking := ", ".join(sorted(getattr(found, "__abstractmethods__", ()))):
            raise PluginError(f"{what} is incomplete: {source} has to define {lacking}")
        return found

    def full_name(self, name: str) -> str:
        """PACKAGE/NAME for a plug-in, which tells other devices what to install. See `find`."""
        if name in self.built_in:
            return name
        package, entry = self._entry(name)
        return f"{package}/{entry.name}"

    def _entry(self, name: str) -> "tuple[str, EntryPoint]":
        """The package that offers a name, and its entry point."""
        parts = _NAME.fullmatch(name)
        if parts is None or parts[2] in self.built_in:
            raise NotInstalled(f"{name[:80]!r} cannot be the name of a {self.kind}'s plug-in")
        wanted, own = parts.groups()
        offers = _installed(self.group).get(own, {})
        if not offers and (misplaced := _misplaced(own)) and wanted in (None, misplaced[0]):
            raise PluginError(
                f"the package {misplaced[0]} has {own!r} in the entry point group {misplaced[1]}, "
                f"but a {self.kind} has to be in {self.group}. Correct that, and install it again"
            )
        if wanted and wanted not in offers:
            raise NotInstalled(
                f"the {self.kind} {own!r} is not installed here. It is a plug-in: install or "
                f"update the package {wanted}, from the same place as the cluster's operator"
            )
        if not offers:
            raise NotInstalled(
                f"no {self.kind} {own!r} is installed; {suggest(own, self.names())}"
                " (or install its package)"
            )
        if not wanted and len(offers) > 1:
            packages = " and ".join(sorted(offers))
            raise PluginError(f"{packages} each have a {self.kind} {own!r}: uninstall one")
        package = wanted or next(iter(offers))
        return package, offers[package]


@cache
def _installed(group: str) -> "dict[str, dict[str, EntryPoint]]":
    """The entry points of a group, by their name and their package's normalised name (PEP 503)."""
    from importlib.metadata import entry_points  # slow, and a node without plug-ins needs none

    found: dict[str, dict[str, EntryPoint]] = {}
    for entry in entry_points(group=group):
        found.setdefault(entry.name, {})[_package(entry)] = entry
    return found


def _package(entry: "EntryPoint") -> str:
    return re.sub(r"[-_.]+", "-", entry.dist.name if entry.dist else "").lower()


def _misplaced(name: str) -> tuple[str, str] | None:
    """Package and group of an entry point with this name that seems to be meant for gossipfl."""
    from importlib.metadata import distributions

    entries = (each for package in distributions() for each in package.entry_points)
    meant = (x for x in entries if x.name == name and "gossip" in x.group.lower())
    return next(((_package(each), each.group) for each in meant), None)


def package_of(module: str) -> str | None:
    """The package of a module, if a plug-in has been loaded from it."""
    return _PACKAGES.get(module.partition(".")[0])


def place_in_plugin(frames: Iterable[tuple[FrameType, int]]) -> tuple[str, str] | None:
    """Package and FILE:LINE of the first of these frames that is a plug-in's."""
    for frame, line in frames:
        if package := package_of(frame.f_globals.get("__name__", "")):
            return package, f"{frame.f_code.co_filename}:{line}"
    return None


def is_full_name(name: str) -> bool:
    """Whether this has the form PACKAGE/NAME."""
    return "/" in name and _NAME.fullmatch(name) is not None


def describe_failure(error: BaseException, files: Collection[str] = ()) -> str:
    """An error and its place in a plug-in. Its text can quote a peer's bytes, so it is cleaned.

    files: those of a plug-in that has no package.
    """
    text = re.sub(r"[^!-~]+", " ", str(error)[:200])
    in_package = place_in_plugin(reversed([*traceback.walk_tb(error.__traceback__)]))
    place = in_package[1] if in_package else place_in_files(error, files)
    where = f" at {place}" if place else ""
    return f"{type(error).__name__}{where}: {text}"


def blame(error: BaseException) -> str | None:
    """One line about an error that has passed through the code of a plug-in, or None."""
    found = place_in_plugin(reversed([*traceback.walk_tb(error.__traceback__)]))
    what = f"{type(error).__name__}: {' '.join(str(error).split()):.300}"
    remedy = _remedy(error, _PACKAGES)
    return found and f"the package {found[0]} has failed at {found[1]}: {what}. {remedy}"


def _remedy(error: BaseException, own: Iterable[str]) -> str:
    """own: the plug-in's top-level modules. If it lacks one of these, it is broken itself."""
    missing = error.name if isinstance(error, ModuleNotFoundError) else None
    if missing and missing.partition(".")[0] not in ("gossipfl", *own):
        return f"Install the package that has the module {missing!r}, in gossipfl's environment"
    return "Update that package"
